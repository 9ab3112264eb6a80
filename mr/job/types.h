/* types.h - the option --type COLUMN=text|number|time[:FORMAT] (cells/time_format.h).
 *
 * A cell with a type has a key that memcmp() orders. Sorting, conditions, min and max all compare such keys. For
 * groups and joins, equal values also have one spelling. */
#ifndef QFS_MR_JOB_TYPES_H
#define QFS_MR_JOB_TYPES_H

#include "mr/job/format.h"
#include "mr/job/columns.h"

struct mr_figure;

struct mr_type {
    enum mr_kind { MR_KIND_TEXT, MR_KIND_NUMBER, MR_KIND_TIME } kind;
    uint32_t column;               /* of the file */
    struct mr_time_format *format; /* NULL: the times of date.h */
    bool counts_seconds;           /* The format is %s, so among those times, every number counts seconds. */
    const char *text;              /* as the user wrote it */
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
/* Finds their columns in a header, which may be empty. Returns 0, or -EINVAL and `why` if some column is unknown. Such
 * a type has the column 0. Free them in either case. */
int mr__types_open(struct mr_types *t, const struct format *f, struct dialect d, struct slice header, struct buf *why);
/* The same for one table of a planned join. A number counts the joined columns, and a column of --on that has no type
 * takes that of its partner. */
int mr__types_of_join(struct mr_types *t, const struct format *f, enum mr_join_side side, struct buf *why);
void mr__types_free(struct mr_types *t);
#define SCOPED_TYPES __attribute__((cleanup(mr__types_free))) struct mr_types
/* Returns the last type that was given for a column, or NULL. */
const struct mr_type *mr__type_of(const struct mr_types *t, uint32_t column);
/* The same for a field of a selection, which may be empty. A period has no type. */
const struct mr_type *mr__type_of_field(const struct mr_types *t, const struct selection *s, uint32_t field);

/* The types of the fields that a job selects, for those who sort them after its mapper. */
struct mr_field_types {
    struct mr_types types;
    struct selection columns;
};

struct mr_field_types *mr__field_types_new(const struct format *f);
void mr__field_types_free(struct mr_field_types *t);
/* Returns the type of a field in the result of a summary. Keys other than periods keep theirs, as do min and max. */
const struct mr_type *mr__type_of_figure(const struct mr_field_types *t, const struct mr_query *q, uint32_t field);
/* Returns the format of the times in a figure, or NULL. `t` may be NULL too. */
const struct mr_time_format *mr__format_of_figure(const struct mr_field_types *t, const struct mr_query *q,
                                                  const struct mr_figure *figure);

/* `type` may be NULL. Returns true if equal values of its column may be written in several ways. */
static inline bool mr__type_spells(const struct mr_type *type) { return type && type->kind != MR_KIND_TEXT; }
/* Likewise. Returns true if its cells are no numbers, so that min and max need them ranked. */
static inline bool mr__type_ranks(const struct mr_type *type) { return type && type->kind != MR_KIND_NUMBER; }
/* The options of a sort key override the type of its field, except that t needs the format of a time. */
static inline bool mr__key_takes_type(const struct sort_key *key, uint32_t flags, const struct mr_type *type)
{
    if (!type || key->from.character > 1 || key->to.character) return false;
    if (type->kind == MR_KIND_TIME && (type->format || key->to.field <= key->from.field)) flags &= ~(uint32_t)SORT_TIME;
    return mr__sorts_plainly(flags) || mr__sorts_by_value(flags);
}
/* Returns the type by which a sort key with these flags orders its field of a selection, or NULL. */
static inline const struct mr_type *mr__type_of_key(const struct mr_types *t, const struct selection *s,
                                                    const struct sort_key *key, uint32_t flags)
{
    const struct mr_type *type = t->n ? mr__type_of_field(t, s, key->from.field) : NULL;
    return mr__key_takes_type(key, flags, type) ? type : NULL;
}

enum mr_spelling {
    MR_SPELL_ORDER,  /* bytes for memcmp() */
    MR_SPELL_GROUP,  /* 5 for 5.0, and a time in its format */
    MR_SPELL_COMMON, /* the same, but a time as in ISO 8601, so that two formats agree */
};

struct mr_typed {
    struct slice text; /* without quotes */
    struct slice rest; /* the fields of a log in which a time may continue; may be zeroed */
    struct slice more; /* instead, those of a range such as day,time, which all belong to a time with a format */
    bool is_reversed;
    enum mr_spelling spelling;
    enum mr_time_fault fault; /* becomes that of a time */
    struct mr_time time;      /* likewise */
};

/* Returns false if the format lacks the day or the month that the period would print. */
bool mr__type_has_period(const struct mr_type *type, enum mr_period period);
/* Sets the time of the cell. */
enum mr_time_fault mr__type_time(const struct mr_type *type, struct mr_typed *cell);
/* Appends the key of a cell, whose number must be plain. Empty cells come last. Returns false if it has another type.
 */
bool mr__type_key(const struct mr_type *type, struct mr_typed *cell, struct buf *out);
/* The same for the value of a condition. A time may also be one of date.h, which needs an offset if its column has a
 * zone. Returns false and `why` if it has no certain value. */
bool mr__type_bound(const struct mr_type *type, struct mr_typed *bound, struct buf *out, struct buf *why);
/* Appends the reason why such a cell was refused. */
void mr__type_complain(const struct mr_type *type, const struct mr_typed *cell, struct buf *why);

/* For min and max, a ranked cell is this byte, its key, the text to print, and the u32 length of that text with
 * these flags. */
#define MR_RANKED           '\1'
#define MR_RANKED_REPEATS   (1U << 31) /* The clocks show its time twice. */
#define MR_RANKED_CONTESTED (1U << 30) /* Another time of that hour may be the real extreme. */
#define MR_RANKED_FLAGS     (MR_RANKED_REPEATS | MR_RANKED_CONTESTED)

static inline bool mr__is_ranked(struct slice text) { return text.n > sizeof(uint32_t) && text.p[0] == MR_RANKED; }

static inline struct slice mr__ranked_text(struct slice ranked)
{
    size_t end = ranked.n - sizeof(uint32_t), length = min_u64(load_u32(ranked.p + end) & ~MR_RANKED_FLAGS, end);
    return slice_sub(ranked, end - length, length);
}

/* Makes `cell` the minimum or maximum if it beats `best`, which may be empty. */
void mr__ranked_offer(struct buf *best, struct slice cell, bool smallest);
/* Returns false for an extreme that is contested. */
bool mr__ranked_is_certain(struct slice cell);
#define MR_CONTESTED_TEXT "lies in an hour that the clocks repeat, as does another time; " MR_REPEAT_ADVICE

#endif
