/* collect.h - where a map task's pairs gather: in memory up to a budget, folded where that is allowed, spilled in
 * sorted runs beyond it; at the end one run file (shuffle.h) with all partitions. */
#ifndef QFS_MR_COLLECT_H
#define QFS_MR_COLLECT_H

#include "mr/job/format.h"
#include "mr/job/sorted.h"

struct collect_options {
    uint32_t parts;                    /* partitions, by mr__format_part() */
    const struct format *format;
    uint32_t only_part;                /* in a map-only job, the partition of every pair */
    struct mr_account *account;        /* gets the forms of sort keys; may be NULL */
    uint64_t memory;
    enum mr_fold fold;                 /* A summary is always folded. */
    uint32_t buckets;                  /* mr__fold_buckets(), for a file in the form of fold.h; otherwise 0 */
    const char *dir, *name;            /* spill files: DIR/NAME-spill-N */
    /* Combines a sorted stream into `out`; NULL: none. Returns 0 or a negative error. */
    int (*combine)(void *arg, struct sorted *in, struct sink *out);
    void (*touch)(void *arg);          /* called now and then while files are merged */
    void *arg;
};

struct collect;
struct collect *mr__collect_new(const struct collect_options *o);
void mr__collect_free(struct collect *c);      /* and removes what was spilled */
/* Errors (disk full, a value that is no number under MR_FOLD_SUM, an oversize pair) are kept: mr__collect_error(). */
void mr__collect_pair(struct collect *c, struct slice key, struct slice value);
void mr__collect_number(struct collect *c, struct slice key, int64_t n);
/* Returns the table that adds up the values (fold.h), or NULL. Rows that go straight to it are not counted. */
struct mr_folder *mr__collect_folder(const struct collect *c);
/* Takes a pair that is in the stored form of fold.h. */
void mr__collect_stored(struct collect *c, uint32_t part, struct slice key, struct slice value);
/* Keeps an error with this text, unless there is one already. */
void mr__collect_refuse(struct collect *c, const char *what);
int mr__collect_error(const struct collect *c, struct slice *what);    /* what: a text, or empty */
/* Returns that error, and describes it unless `why` has a combiner's own words. */
int mr__collect_result(const struct collect *c, struct buf *why);
/* Writes everything to `path`; *digest is the file's (shuffle.h), *pairs how many pairs it holds. */
int mr__collect_finish(struct collect *c, const char *path, uint64_t *digest, uint64_t *pairs);
uint64_t mr__collect_pairs(const struct collect *c);   /* taken in */
/* Returns true, and counts the pair, if --limit pairs are known to come before this key. Its value is then not needed. */
bool mr__collect_drops(struct collect *c, struct slice key);
/* Counts pairs that the caller has folded or dropped. */
void mr__collect_count(struct collect *c, uint64_t pairs);

#endif
