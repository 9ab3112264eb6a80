/* layout.h - finds the separator and the header of a table from the names of the columns that a job asks for.
 *
 * If the first line has those names exactly, divided at the default or given separator, that is the reading. Otherwise
 * the header is the one line near the start that has them in any letter case, with one of the usual separators. Only
 * comments and lines with fewer cells may stand above it. Without names, only blank lines and sep= may. */
#ifndef QFS_MR_JOB_LAYOUT_H
#define QFS_MR_JOB_LAYOUT_H

#include "mr/job/format.h"

struct layout {
    uint8_t separator;
    bool other_separator; /* it is neither the default nor the given one */
    bool other_case;      /* some name differs in its letter case */
    uint32_t line;        /* of the header, from 1; 0 if the job names no column and skips no line */
    size_t start, end;    /* of the header in the text, with its line end */
};

/* Returns true if the job names columns, by which it finds the layout of each file. */
bool mr__layout_applies(const struct format *f);

/* Examines the start of a file, which is all of it if `whole` is set. If no line has all names, the result is the line
 * that has the most. Returns 1 if it has all, 0 if it lacks some or is cut off, or -EINVAL and `why`. */
int mr__layout_find(const struct format *f, const char *path, struct slice text, bool whole, struct layout *out,
                    struct buf *why);

/* Returns true if the job finds columns in the header. */
bool mr__layout_uses_names(const struct format *f);
/* Compares the header, with its line end, to the first rows in the text below it. Returns 0, or -EINVAL and `why`. */
int mr__layout_check_rows(const struct format *f, const char *path, struct slice header, struct slice text, bool whole,
                          struct buf *why);

/* Adds a warning for each assumption. */
void mr__layout_report(const struct layout *layout, const char *path, struct buf *warnings);

#endif
