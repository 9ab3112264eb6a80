/* spelling.h - recognizes a cell that a person would take for the operand of = or !=, such as 0.00 for 0.
 *
 * The two may differ in outer spaces, quotes or letter case, or be forms of one number or instant. Most other cells
 * are ruled out by their first or last byte, because each row is examined. */
#ifndef QFS_MR_TABLES_SPELLING_H
#define QFS_MR_TABLES_SPELLING_H

#include "mr/decimal.h"
#include "mr/tables/number.h"

struct mr_spelling {
    enum { MR_SPELLS_TEXT, MR_SPELLS_NUMBER, MR_SPELLS_DATE } kind;
    enum number_style style;
    struct slice text;
    uint64_t fingerprint;                                  /* of the number's digits */
    bool may_end[UINT8_MAX + 1], may_start[UINT8_MAX + 1]; /* a match, by its last and first byte */
    struct decimal number;
    struct buf digits;
    __int128 instant;
};

/* Borrows the operand. `style` is that of --decimal-mark. */
void mr__spelling_init(struct mr_spelling *s, struct slice operand, enum number_style style);
void mr__spelling_free(struct mr_spelling *s);

bool mr__spelling_compare(const struct mr_spelling *s, struct slice cell);

static inline bool mr__spelling_matches(const struct mr_spelling *s, struct slice cell)
{
    return (cell.n == 0 || (s->may_start[cell.p[0]] && s->may_end[cell.p[cell.n - 1]])) &&
           mr__spelling_compare(s, cell);
}

#endif
