/* fold.h - the totals of a map task.
 *
 * The task adds rows in a table (groups.h) while keys repeat, and divides what remains into buckets by hash. It sorts
 * nothing: a chunk of a bucket travels as one ordinary pair, whose key has the bucket's number. The reducer thus gets
 * each bucket whole (unfold.h). In a chunk, a group is the used bytes of its head, its key, and each word of its state
 * as a count and so many bytes, with the sign in the lowest bit.
 *
 * Dates and long numbers have totals of their own (mr/job/totals.h), which become one pair for each key. So do all
 * groups of a job that does not suit. */
#ifndef QFS_MR_SHUFFLE_FOLD_H
#define QFS_MR_SHUFFLE_FOLD_H

#include "mr/decimal.h"
#include "mr/job/job.h"

/* The first byte of a stored key. A member is a key with one cell whose distinct values are counted. A task that has
 * any ordinary pair gives each part an empty notice, so that the reducer knows it before the chunks. */
enum mr_fold_kind { MR_FOLD_MEMBERS, MR_FOLD_LONG_MEMBER, MR_FOLD_NOTICE, MR_FOLD_CHUNK, MR_FOLD_PAIR };

/* Returns true if the map outputs of the job have this form. */
bool mr__fold_suits(const struct job *j);
/* Returns the buckets of each part, or 0 if the job does not suit. All its tasks agree, whatever their --memory. */
uint32_t mr__fold_buckets(const struct job *j);

struct mr_fold_options {
    const struct format *format;
    uint32_t parts, buckets; /* `buckets` is that of mr__fold_buckets() */
    uint64_t memory;
    bool drops_repeats;                                                             /* MR_FOLD_DISTINCT */
    void (*stored)(void *arg, uint32_t part, struct slice key, struct slice value); /* takes a key with its kind */
    void (*pair)(void *arg, struct slice key, struct slice value);                  /* takes an ordinary pair */
    void *arg;
};

struct mr_folder;
struct mr_folder *mr__fold_new(const struct mr_fold_options *o);
/* `f` may be NULL. */
void mr__fold_free(struct mr_folder *f);
/* Emits all that it holds. */
void mr__fold_flush(struct mr_folder *f);

/* Adds to the one value of a job that is no summary. */
void mr__fold_term(struct mr_folder *f, struct slice key, struct mr_term term);
/* Counts the words of a text as wc does, and returns their number. */
uint64_t mr__fold_words(struct mr_folder *f, struct slice text);
/* Keeps one of equal pairs, with `drops_repeats`. */
void mr__fold_once(struct mr_folder *f, struct slice key, struct slice value);

/* A value of a row. Its text is empty unless it is a date or a long number, or its distinct values are counted. */
struct mr_cell {
    struct mr_term term;
    struct slice text;
};

/* Adds a row with a cell for each value. */
void mr__fold_row(struct mr_folder *f, struct slice key, const struct mr_cell *cells);
/* Adds 1 to the distinct count of a member, which the reducer has seen for the first time. Returns false if it is
 * invalid. */
bool mr__fold_count_member(struct mr_folder *f, struct slice member);

#endif
