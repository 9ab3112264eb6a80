/* account.h - what became of the rows of a table.
 *
 * A row that was read is either used or has exactly one of the causes up to MR_ROWS_SKIPPED. A task's account is part
 * of its counters, so only the attempt that counts adds to the job's. */
#ifndef QFS_MR_JOB_ACCOUNT_H
#define QFS_MR_JOB_ACCOUNT_H

#include "mr/job/counters.h"
#include "mr/job/format.h"

/* Journals store the causes in this order. */
enum mr_cause {
    MR_ROWS_HEADER,
    MR_ROWS_BLANK,
    MR_ROWS_FILTERED,
    MR_ROWS_UNMATCHED,
    MR_ROWS_SKIPPED,
    MR_OTHER_SKIPPED, /* in the other table of a join */
    MR_CELLS_MISSING,
    MR_CELLS_NUMBER,
    MR_CELLS_SIGN,
    MR_CELLS_FORMULA,
    MR_CAUSES
};

/* The start of a row in one of the files of a map task. For MR_CELLS_FORMULA, `offset` is a line of the part. */
struct mr_place {
    uint32_t task, file;
    uint64_t offset;
};

struct mr_example {
    struct mr_place place;
    char cell[48]; /* its start; empty if the whole row is meant */
};

/* What a task has seen of the numbers in one column of a file. Only all splits together decide what 1.234 means. */
struct mr_evidence {
    uint32_t column;           /* of the file */
    uint32_t role;             /* 0, unless it is the evidence of forms.h */
    uint32_t form;             /* likewise */
    uint8_t shows;             /* enum mr_shows */
    struct mr_example example; /* for MR_SHOWS_BOTH */
};

/* What is counted for each condition of --where, for JSON Lines and for logs. Journals store these values. */
enum mr_tally_kind {
    MR_TALLY_FILTERED,                     /* rows that fail this condition and no earlier one */
    MR_TALLY_EQUAL,                        /* the first cell of a task that equals its text */
    MR_TALLY_OBJECTS = MR_TALLY_EQUAL + 2, /* valid lines; there is only one such tally */
    MR_TALLY_ABSENT,                       /* those that lack this path */
    MR_TALLY_BROKEN,  /* bad rows that --where could not even test; this and the next kinds have one tally */
    MR_TALLY_SHORT,   /* rows in which --field-separator blanks has read a missing field as empty */
    MR_TALLY_SHIFTED, /* the first time of a task that was converted to UTC */
    MR_TALLY_KINDS = MR_TALLY_SHIFTED + 3 /* Old journals have two further kinds. */
};

#define MR_TALLIES_MAX 1000U /* of one kind */

struct mr_row_tally {
    uint64_t count;
    struct mr_example first;
};

struct mr_account {
    uint64_t read;
    bool has_data;       /* With --skip-bad, some row was taken that is neither blank nor without any value to sum. */
    uint64_t other_used; /* rows of the other table, in a join that shuffles */
    uint64_t counts[MR_CAUSES];
    struct mr_example examples[MR_CAUSES]; /* the first in the order of the input */
    struct buf evidence;                   /* struct mr_evidence */
    struct buf tallies[MR_TALLY_KINDS];    /* struct mr_row_tally */
};

/* Returns true if the job reports an account. */
bool mr__reads_table(const struct format *f);
/* Returns the task's account, which it adds if necessary, or NULL if the job does not count rows. */
struct mr_account *mr__account_of(struct counters *c, const struct format *f);
void mr__account_free(struct mr_account *a);
/* Frees what the account holds, and zeroes it. */
void mr__account_clear(struct mr_account *a);

struct mr_example mr__example(struct mr_place place, struct slice cell);
void mr__account_note(struct mr_account *a, enum mr_cause cause, uint64_t count, struct mr_place place,
                      struct slice cell);
/* Adds everything but the evidence. Tasks must be added in their order. */
void mr__account_add(struct mr_account *into, const struct mr_account *from);
uint64_t mr__account_used(const struct mr_account *a);

/* Adds empty tallies until there are at least `count` of that kind. */
void mr__tallies_extend(struct mr_account *a, enum mr_tally_kind kind, size_t count);

static inline size_t mr__tallies(const struct mr_account *a, enum mr_tally_kind kind)
{
    return a->tallies[kind].n / sizeof(struct mr_row_tally);
}

static inline struct mr_row_tally *mr__tally(const struct mr_account *a, enum mr_tally_kind kind, size_t index)
{
    check(index * sizeof(struct mr_row_tally) < a->tallies[kind].n);
    return (struct mr_row_tally *)a->tallies[kind].p + index;
}

static inline void mr__tally_note(struct mr_row_tally *tally, const struct mr_place *place, struct slice cell)
{
    if (tally->count++ == 0) tally->first = mr__example(*place, cell);
}

void mr__account_encode(struct buf *b, const struct mr_account *a);
struct mr_account *mr__account_decode(struct reader *r);

/* Appends each counter as a member of a JSON object, after `separator`. */
void mr__account_json(struct buf *b, const struct mr_account *a, const char *separator);
bool mr__account_has_counter(const char *name);
/* Appends the counts for a job's summary, such as "; 5 rows read: 1 header, 4 used". */
void mr__account_summary(struct buf *b, const struct mr_account *a, bool is_join);
/* Appends a phrase such as "2 rows without a match". */
void mr__account_describe(struct buf *b, const struct mr_account *a, enum mr_cause cause);

#endif
