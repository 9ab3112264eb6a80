/* totals.h - the exact count, sum, minimum and maximum of some cells, which may be added and merged in any order.
 *
 * Numbers of up to 18 digits need only integer arithmetic. Longer ones, exponents and dates are kept apart. */
#ifndef QFS_MR_JOB_TOTALS_H
#define QFS_MR_JOB_TOTALS_H

#include "mr/cells/time_format.h"
#include "mr/job/query.h"

/* A term with such a scale is a packed time (date.h) of the first layout, and the next scales have the others. */
#define MR_TERM_TIME MR_TERM_DIGITS /* The point of a number takes the place of one digit. */
/* This is the scale of a packed time with a format (time_format.h). */
#define MR_TERM_FORMATTED (MR_TERM_TIME + MR_TIME_LAYOUTS)

static inline bool mr__term_parse_time(struct slice cell, struct mr_term *out)
{
    int layout = mr__time_pack(cell, &out->units);
    if (layout >= 0) out->scale = (uint8_t)((int)MR_TERM_TIME + layout);
    return layout >= 0;
}

/* A zeroed one is empty. */
struct mr_totals {
    __int128 sum __attribute__((packed, aligned(8)));
    int64_t min, max;
    uint64_t count;
    struct mr_long_totals *rest; /* of the cells that are no terms; may be NULL */
    uint8_t sum_scale, min_scale, max_scale;
    bool has_terms;
};

/* The functions that add return an upper bound for the memory that they have allocated. */
size_t mr__totals_add_slowly(struct mr_totals *t, struct mr_term term);
/* `text` must be a number, a date or a ranked cell (types.h). */
size_t mr__totals_add_text(struct mr_totals *t, struct slice text);
size_t mr__totals_add_time(struct mr_totals *t, struct mr_term term);

static inline size_t mr__totals_add(struct mr_totals *t, struct mr_term term)
{
    __int128 sum;
    if (term.scale >= MR_TERM_TIME) return term.scale == MR_TERM_EMPTY ? 0 : mr__totals_add_time(t, term);
    if (!t->has_terms) {
        t->min = t->max = term.units;
        t->sum_scale = t->min_scale = t->max_scale = term.scale;
        t->has_terms = true;
    }
    bool is_alike = term.scale == t->sum_scale && term.scale == t->min_scale && term.scale == t->max_scale;
    if (!is_alike || __builtin_add_overflow(t->sum, term.units, &sum)) return mr__totals_add_slowly(t, term);
    t->sum = sum;
    t->min = term.units < t->min ? term.units : t->min;
    t->max = term.units > t->max ? term.units : t->max;
    t->count++;
    return 0;
}

/* Leaves it empty. */
void mr__totals_free(struct mr_totals *t);

void mr__totals_encode(struct buf *b, const struct mr_totals *t);
/* Takes encoded totals off `in` and adds them. Returns false if they are invalid. */
bool mr__totals_merge(struct mr_totals *t, struct slice *in);

/* Appends a figure as the reducer of that name prints it. Returns false if it is a contested extreme (types.h), or
 * if the totals are mixed. `format` is that of the figure's column, or NULL. */
bool mr__totals_print(struct mr_totals *t, enum mr_function function, const struct mr_time_format *format,
                      struct buf *out);

/* After that failure, returns true if there are both dates and numbers. */
bool mr__totals_are_mixed(const struct mr_totals *t);

#endif
