/* sortkey.h - keys in the notation of sort(1), and their encoding as bytes that memcmp() orders correctly. */
#ifndef QFS_MR_JOB_SORTKEY_H
#define QFS_MR_JOB_SORTKEY_H

#include "base/codec.h"
#include "mr/cells/fields.h"
#include "mr/job/forms.h"
#include "mr/cells/number.h"

struct decimal;
struct mr_type;
struct mr_typed;

#define MR_SORT_KEYS_MAX 16U

/* The values are stored in job descriptions. */
enum sort_flag {
    SORT_NUMERIC = 1 << 0,    /* n */
    SORT_GENERAL = 1 << 1,    /* g */
    SORT_HUMAN = 1 << 2,      /* h */
    SORT_MONTH = 1 << 3,      /* M */
    SORT_REVERSE = 1 << 4,    /* r */
    SORT_FOLD = 1 << 5,       /* f */
    SORT_DICTIONARY = 1 << 6, /* d */
    SORT_PRINTABLE = 1 << 7,  /* i */
    SORT_BLANKS = 1 << 8,     /* b after the first position */
    SORT_END_BLANKS = 1 << 9, /* b after the second position */
    SORT_VERSION = 1 << 10,   /* V */
    SORT_RANDOM = 1 << 11,    /* R */
    SORT_CELL = 1 << 12,      /* With n, g or h, other text and then empty cells follow the numbers. */
    SORT_TIME = 1 << 13,      /* t: times, other text and empty cells, in this order */
    /* The next bit has no meaning, but occurs in the descriptions of finished jobs. */
};

#define SORT_OPTIONS "bdfghiMnRrtV"
#define SORT_NUMBERS (SORT_NUMERIC | SORT_GENERAL | SORT_HUMAN)

/* Returns true if the flags choose no order, but at most its direction. */
static inline bool mr__sorts_plainly(uint32_t flags) { return !(flags & ~(uint32_t)SORT_REVERSE); }

/* SORT_CELL alone orders times or numbers by their values, and then other text and empty cells. */
static inline bool mr__sorts_by_value(uint32_t flags) { return (flags & ~(uint32_t)SORT_REVERSE) == SORT_CELL; }

/* A key without flags takes those of the whole sort. */
static inline bool mr__sorts_numbers(uint32_t flags, bool numeric_sort)
{
    return flags ? flags & (SORT_NUMERIC | SORT_GENERAL) || mr__sorts_by_value(flags) : numeric_sort;
}

/* Fields and characters count from 1. A character of 0 means the whole field. */
struct sort_position {
    uint32_t field, character;
};

struct sort_key {
    struct sort_position from, to; /* to.field is 0 for the end of the line */
    uint32_t flags;
};

static inline bool mr__key_is_field(const struct sort_key *key)
{
    return key->to.field == key->from.field && key->from.character <= 1 && !key->to.character;
}

/* Parses F[.C][OPTS][,F[.C][OPTS]]. Returns 0, or -EINVAL and `why`, which may be NULL. */
int mr__sort_key_parse(const char *text, struct sort_key *out, struct buf *why);
/* Makes the key of whole fields. Returns false if the fields or the options do not suit each other. */
bool mr__sort_key_make(uint32_t from, uint32_t to, struct slice options, struct sort_key *out);
/* Returns the name in NAME, NAME:OPTS or NAME,NAMEOPTS, where no header is known. */
struct slice mr__sort_key_name(const char *text, struct slice *options);
void mr__sort_key_code(struct codec c, struct sort_key *key);

/* Builds encoded keys. Start with a zeroed one and set the first five fields. */
struct collator {
    struct dialect dialect;
    enum number_style numbers; /* for SORT_CELL, unless the mapper has made the numbers plain */
    bool pads;                 /* A field that the line lacks is empty. */
    bool has_limit;            /* --limit hides the rows that would show a mistaken order. */
    struct mr_forms forms;
    struct slice rest;            /* the fields in which the time that was last selected may continue */
    struct mr_field_types *types; /* NULL unless its user needs them; it owns them */
    struct buf out;
    struct buf problem; /* why a key has no certain place. The caller checks and clears it. */
    bool is_ambiguous;  /* --skip-bad must not hide that problem */
    struct buf unquoted, filtered, scratch, next;
};

void mr__collator_free(struct collator *c);

/* Returns the text of `line` that `key` selects. It is valid until the next call. */
struct slice mr__collator_select(struct collator *c, const struct sort_key *key, struct slice line);

/* Returns bytes that compare as `text` does under `flags`, apart from SORT_REVERSE. They are valid until the next call.
 */
struct slice mr__collator_transform(struct collator *c, uint32_t flags, struct slice text);

/* Appends the transformed text to c->out with a terminator, so that a further key can follow it. */
void mr__collator_append(struct collator *c, uint32_t flags, struct slice text);

/* Returns the first text that was so appended without flags, in its encoded form and without its terminator. */
struct slice mr__collated_first(struct slice encoded);

/* The same as mr__collator_append() for the sort key `index`, whose flags have SORT_CELL or SORT_TIME. */
void mr__collator_append_cell(struct collator *c, size_t index, uint32_t flags, struct slice cell);

#define MR_HEAD_ZERO 0x80 /* the first byte of the number 0; that of a negative number is lower */

/* The same for a cell whose type is known. The number must be plain, and the text may be empty. */
void mr__collate_number(struct buf *out, const struct decimal *number, bool is_reversed);
void mr__collate_time(struct buf *out, const struct mr_time *time, bool is_reversed);
/* Returns the minutes of a time that was so encoded, and not reversed. */
int64_t mr__collated_minutes(struct slice encoded);
void mr__collate_text(struct buf *out, struct slice text, bool is_reversed);

/* Selects the cell of a key with a type, and the further fields that belong to its time. Returns false if the key has
 * further fields which do not. */
bool mr__collator_select_typed(struct collator *c, const struct sort_key *key, uint32_t flags, struct slice line,
                               struct mr_typed *out);

/* Selects the sort key `index` from a line and appends it, if its first field has this type. */
void mr__collator_append_typed(struct collator *c, size_t index, const struct mr_type *type, const struct sort_key *key,
                               struct slice line);

/* The same as mr__collator_append_cell() for any flags. */
void mr__collator_append_key(struct collator *c, size_t index, uint32_t flags, struct slice text);

/* Sets the problem, unless there is one. `fault` is a predicate for the cell. */
void mr__collator_refuse(struct collator *c, struct slice cell, const char *fault, const char *advice);

#endif
