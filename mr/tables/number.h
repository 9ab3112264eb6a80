/* number.h - reads numbers as spreadsheets write them, such as 2,5 and 1,234.5. */
#ifndef QFS_MR_TABLES_NUMBER_H
#define QFS_MR_TABLES_NUMBER_H

#include "base/base.h"

/* The values of the first four are stored in job descriptions. */
enum number_style {
    NUMBERS_UNCHANGED, /* every text stays as it is */
    NUMBERS_POINT,     /* --decimal-mark . */
    NUMBERS_COMMA,     /* --decimal-mark , */
    NUMBERS_EITHER,    /* a number is read if it has only one meaning */
    NUMBERS_PLAIN,     /* a point is the decimal mark, and a number with a comma is refused */
};

/* Replaces a number with its plain form, which lies in `space`, and leaves other text alone. Returns false if `text` is
 * a number that the style cannot read with certainty. */
bool mr__number_read(enum number_style style, struct slice *text, struct buf *space);

/* Appends the reason why mr__number_read() has refused `text`, and the remedy. */
void mr__number_complain(enum number_style style, struct slice text, struct buf *why);

/* Returns true if the style refuses `text` because only --decimal-mark can choose between its two meanings. */
bool mr__number_is_ambiguous(enum number_style style, struct slice text);

/* Returns true if `text` is a number with at least one of the two decimal marks. */
bool mr__is_number(struct slice text);

/* What a sample of a file's numbers shows. Start with a zeroed one. */
struct number_evidence {
    bool comma;         /* some number has a comma */
    bool decimal_point; /* some number has a point that cannot separate thousands */
};

void mr__number_observe(struct number_evidence *evidence, struct slice text);

/* Returns false if the style may read this plain number in another way. */
static inline bool mr__number_is_certain(enum number_style style, struct slice plain)
{
    const size_t group = sizeof ".234" - 1;
    if (style == NUMBERS_COMMA) return !memchr(plain.p, '.', plain.n);
    return style != NUMBERS_EITHER || plain.n <= group || plain.p[plain.n - group] != '.';
}

#endif
