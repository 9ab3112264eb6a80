/* literals.h - finds the short ASCII texts of which every match of a pattern contains one, and searches for them.
 *
 * The grep for two words of `bench/mr`, on 48 MB of books, takes 3.9 times the processor time without it. */
#ifndef QFS_MR_CELLS_LITERALS_H
#define QFS_MR_CELLS_LITERALS_H

#include "base/base.h"

enum { LITERALS_MAX = 16, LITERAL_BYTES_MAX = 24 };

struct literal {
    uint8_t bytes[LITERAL_BYTES_MAX];
    uint8_t length;
    uint8_t rare[2]; /* the positions of the two bytes that the search compares first */
};

struct literals {
    struct literal v[LITERALS_MAX];
    unsigned n; /* 0: none are known, so any text may match */
    bool ignore_case;
};

/* `pattern` must be a valid extended regular expression in NFC. The text that is searched need not be normalized. */
void mr__literals_of(const char *pattern, bool ignore_case, struct literals *out);

/* Returns the offset of the first literal in `text`, text.n if there is none, or 0 if no literals are known. */
size_t mr__literals_find(const struct literals *set, struct slice text);

#endif
