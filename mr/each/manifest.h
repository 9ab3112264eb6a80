/* manifest.h - what `mr each --update` has made from each input. It is stored as a log of entries, in which the last
 * one for an input counts (manifest.c). Nothing here does I/O. */
#ifndef QFS_MR_EACH_MANIFEST_H
#define QFS_MR_EACH_MANIFEST_H

#include <sys/stat.h>

#include "base/base.h"

/* A result as it was published. */
struct mr_made {
    const char *name; /* relative to the output */
    bool is_directory;
    uint64_t size;
    int64_t mtime_ns;
    struct slice encoded; /* It also covers the mtime, so it differs once somebody edits or replaces the file. */
};

void mr__made_put(struct buf *list, const char *name, const struct stat *st);
/* Takes the next result off a list. Returns false at its end, or if the rest is invalid. */
bool mr__made_next(struct slice *list, struct mr_made *out);

/* Appends the result as it comes back from an archive that keeps only whole seconds, as tar does. */
void mr__made_put_restored(struct buf *list, const struct mr_made *made);
/* Returns true if the file is still that result, or has been restored from it. */
bool mr__made_matches(const struct mr_made *made, const struct stat *st);

/* The recipe of an input that only a plain job has converted. Its results are among those of the input "". */
#define MR_PLAIN_RECIPE 1U

struct mr_manifest_entry {
    const char *input;               /* its relative name; "" stands for an earlier job without --update */
    uint64_t stamp, version, digest; /* of the input (each.h) */
    uint64_t recipe, scripts;        /* of the job (job.h); the recipe is 0 while the results are being changed */
    struct slice results;            /* a list, in which directories precede their contents */
    struct slice origin;             /* origin.h; empty in the entries of release 0.7.0 */
};

/* An entry without a recipe and without results removes its input from the manifest. */
void mr__manifest_put(struct buf *log, const struct mr_manifest_entry *e);

struct mr_manifest;
struct mr_manifest *mr__manifest_new(void);
void mr__manifest_free(struct mr_manifest *m);

/* Applies the records of `log`, and takes the buffer. Returns false if it stopped at a torn or invalid one. */
bool mr__manifest_apply(struct mr_manifest *m, struct buf *log);

/* An entry stays valid as long as the manifest. A cursor starts at 0. */
bool mr__manifest_find(const struct mr_manifest *m, const char *input, struct mr_manifest_entry *out);
bool mr__manifest_next(const struct mr_manifest *m, size_t *cursor, struct mr_manifest_entry *out);

/* Returns true if so many records are outdated that the log should be written anew. */
bool mr__manifest_is_bloated(const struct mr_manifest *m);

#endif
