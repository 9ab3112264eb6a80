/* number.h - reads numbers as spreadsheets write them, such as 2,5 and 1,234.5. */
#ifndef QFS_MR_CELLS_NUMBER_H
#define QFS_MR_CELLS_NUMBER_H

#include "base/base.h"

/* The values of the first four are stored in job descriptions. */
enum number_style {
    NUMBERS_UNCHANGED, /* every text stays as it is */
    NUMBERS_POINT,     /* --decimal-mark . */
    NUMBERS_COMMA,     /* --decimal-mark , */
    NUMBERS_EITHER,    /* a number is read if it has only one meaning */
    NUMBERS_FOUND,     /* the same, but 1.234 is read as it is, until the rest of its column casts doubt on it */
};

/* What a number or its file shows about the decimal mark. The values are stored in journals. */
enum mr_shows {
    MR_SHOWS_POINT = 1, /* 2.5 or 1,234.5 */
    MR_SHOWS_COMMA = 2, /* 2,5 or 1.234.567 */
    MR_SHOWS_BOTH = 4,  /* 1.234 or 1,234 */
    MR_SHOWS_SEMICOLONS = 8,
};

/* Replaces a number with its plain form, which lies in `space`, and leaves other text alone. Returns false if `text` is
 * a number that the style cannot read with certainty. In either case, it sets `shows`. */
bool mr__number_read(enum number_style style, struct slice *text, struct buf *space, unsigned *shows);

/* Appends the reason why mr__number_read() has refused `text`, and the remedy. */
void mr__number_complain(enum number_style style, struct slice text, struct buf *why);

/* Returns true if `text` is a number with at least one of the two decimal marks. */
bool mr__is_number(struct slice text);

/* Returns true for a text such as 192.168.100.200, which sorts as a number only with --decimal-mark. */
bool mr__is_address(enum number_style style, struct slice text);

/* Removes one currency or percent sign from either end of the text, or from after its minus. Returns the sign's code
 * point, or 0 if there is none. The rest may lie in `space`. */
uint32_t mr__number_take_sign(struct slice *text, struct buf *space);

/* Returns true for text such as 9 kg, 1.5K, (500) and 500-, and for a number with a currency sign. */
bool mr__looks_like_amount(struct slice cell);
/* Returns true for what programs write in place of a value, such as NA, n/a, null or a dash. */
bool mr__is_placeholder(struct slice cell);

#endif
