/* select.h - the patterns of --include and --exclude, and the account of the files that were not selected. */
#ifndef QFS_MR_PLAN_SELECT_H
#define QFS_MR_PLAN_SELECT_H

#include "base/base.h"
#include "mr/settings.h"

struct mr_candidate {
    const char *path;    /* as the user would write it */
    const char *name;    /* the end of `path` that lies below the input directory */
    size_t shared_bytes; /* the start of `path` that names the directory which holds all inputs */
};

bool mr__select_takes(const struct mr_selection *s, const struct mr_candidate *file);

/* Returns true if --exclude covers everything in this directory. */
bool mr__select_excludes_directory(const struct mr_selection *s, const struct mr_candidate *directory);

/* Counts a file under its extension. */
void mr__select_count(struct omap *extensions, const char *path);

/* Appends the most frequent extensions, as in "12 .xmp, 3 .JPG", and removes them from the map. */
void mr__select_describe(struct omap *extensions, struct buf *out);

/* Returns true if the pattern matches a relative name, or a directory above it. Only ** matches several levels. */
bool mr__select_matches_deep(const char *pattern, const char *name);

#endif
