/* types.h - the option --type COLUMN=text|number|time[:FORMAT[@YEAR]].
 *
 * A cell with a type has a key that memcmp() orders. Sorting, conditions, min and max all compare such keys. */
#ifndef QFS_MR_TABLES_TYPES_H
#define QFS_MR_TABLES_TYPES_H

#include "mr/job/format.h"

struct mr_type {
    enum mr_kind { MR_KIND_TEXT, MR_KIND_NUMBER, MR_KIND_TIME } kind;
    uint32_t column;  /* of the file */
    char *format;     /* for strptime(3); NULL: the times of date.h */
    int year;         /* of a format that has none */
    const char *text; /* as the user wrote it */
};

/* A zeroed one is empty. */
struct mr_types {
    struct mr_type *v;
    size_t n;
};

/* Takes the next --type off a list with NULs. Returns NULL at its end. `name` keeps its quotes. */
const char *mr__type_next(struct slice *list, struct slice *name);

/* Checks the types of a new job. Returns 0, or -EINVAL and `why`. */
int mr__types_check(const struct format *f, struct buf *why);
/* Finds their columns in a header, which may be empty. Returns 0, or -EINVAL and `why`. Free them in either case. */
int mr__types_open(struct mr_types *t, const struct format *f, struct slice header, const char *path, struct buf *why);
void mr__types_free(struct mr_types *t);
/* Returns the last type that was given for a column, or NULL. */
const struct mr_type *mr__type_of(const struct mr_types *t, uint32_t column);

struct mr_typed {
    struct slice text; /* without quotes */
    struct slice rest; /* the fields of a log in which a time may continue; may be zeroed */
    bool is_reversed;
    size_t taken; /* becomes the bytes of `rest` that belong to the cell */
};

/* Returns false if the format lacks the day or the month that the period would print. */
bool mr__type_has_period(const struct mr_type *type, enum mr_period period);
enum mr_time_fault mr__type_time(const struct mr_type *type, struct mr_typed *cell, struct mr_time *out);
/* Appends the key of a cell, whose number must be plain. Empty cells come last. Returns false if it has another type.
 */
bool mr__type_key(const struct mr_type *type, struct mr_typed *cell, struct buf *out);
/* Appends the reason and the remedy for such a cell. */
void mr__type_complain(const struct mr_type *type, struct slice cell, struct buf *why);

/* For min and max, a ranked cell is this byte, its key, the text to print, and the u32 length of that text. */
#define MR_RANKED '\1'

static inline bool mr__is_ranked(struct slice text) { return text.n > sizeof(uint32_t) && text.p[0] == MR_RANKED; }

static inline struct slice mr__ranked_text(struct slice ranked)
{
    size_t end = ranked.n - sizeof(uint32_t), length = min_u64(load_u32(ranked.p + end), end);
    return slice_sub(ranked, end - length, length);
}

#endif
