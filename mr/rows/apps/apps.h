/* apps.h - the applications that come with the program. */
#ifndef QFS_MR_APPS_H
#define QFS_MR_APPS_H

#include <string.h>

#include "mr/mr.h"

extern const struct mr_app mr__app_wc;             /* word count */
extern const struct mr_app mr__app_ii;             /* inverted index: word -> documents */
extern const struct mr_app mr__app_grep;           /* lines that match */
extern const struct mr_app mr__app_sort;           /* lines in order */
extern const struct mr_app mr__app_sum;            /* reduce only: the sum of the values */
extern const struct mr_app mr__app_count, mr__app_min, mr__app_max, mr__app_mean; /* combine and reduce only */
extern const struct mr_app mr__app_summary;        /* several figures for each key of a table */
extern const struct mr_app mr__app_identity;       /* every pair as it is */

/* These applications take text in blocks, and handle CRLF and a missing final newline themselves. */
static inline bool mr__app_scans_text(const struct mr_app *app)
{
    return app == &mr__app_wc || app == &mr__app_ii || app == &mr__app_grep;
}

/* `end` frees the state of these applications and clears `user`, so they also need it after a failure. */
static inline bool mr__app_always_ends(const struct mr_app *app)
{
    return app == &mr__app_summary || app == &mr__app_sort || app == &mr__app_ii || app == &mr__app_grep;
}

/* Reads a parameter (--set) that is a switch.
 * False: it is set, but neither to 1 (yes, true) nor to 0 (no, false); that is told. */
static inline bool flag_of(struct mr_ctx *c, const char *app, const char *name, bool *out)
{
    const char *v = c->param(c, name);
    *out = v && (strcmp(v, "1") == 0 || strcmp(v, "yes") == 0 || strcmp(v, "true") == 0);
    if (!v || *out || strcmp(v, "0") == 0 || strcmp(v, "no") == 0 || strcmp(v, "false") == 0) return true;
    c->fail(c, "%s: --set %s= requires 1 or 0, not '%s'", app, name, v);
    return false;
}

#endif
