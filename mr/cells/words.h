/* words.h - words of a text: maximal runs of letters with their combining marks. ASCII is classified by a table, and
 * other characters by utf8proc. Invalid UTF-8 separates words.
 *
 * next_word() says it byte by byte. words_next() gives the same words three times as fast: it makes a mask of 64 bytes
 * at once, a bit for each that is part of a letter, and finds the borders of runs by counting zeros. */
#ifndef QFS_MR_WORDS_H
#define QFS_MR_WORDS_H

#include "mr/mr.h"

#include "mr/cells/unicode.h"

#ifdef __SSE2__
#include <emmintrin.h>
#endif

enum { WORDS_NO, WORDS_LETTER, WORDS_UTF8 };

#define WORDS_8(x)  x, x, x, x, x, x, x, x
#define WORDS_26(x) WORDS_8(x), WORDS_8(x), WORDS_8(x), x, x
/* clang-format off */
static const unsigned char words_class[256] = {
    WORDS_8(0), WORDS_8(0), WORDS_8(0), WORDS_8(0), WORDS_8(0), WORDS_8(0), WORDS_8(0), WORDS_8(0),
    0, WORDS_26(WORDS_LETTER), 0, 0, 0, 0, 0, 0, WORDS_26(WORDS_LETTER), 0, 0, 0, 0, 0,
    WORDS_8(2), WORDS_8(2), WORDS_8(2), WORDS_8(2), WORDS_8(2), WORDS_8(2), WORDS_8(2), WORDS_8(2),
    WORDS_8(2), WORDS_8(2), WORDS_8(2), WORDS_8(2), WORDS_8(2), WORDS_8(2), WORDS_8(2), WORDS_8(2),
};
/* clang-format on */

/* Returns the length of the non-ASCII character at p if it belongs to a word, or else 0. A mark only continues a word.
 * Sets *composable to p if normalization may change the character. */
static inline size_t words_utf8(const unsigned char *p, const unsigned char *end, bool in_word,
                                const unsigned char **composable)
{
    int32_t ch;
    size_t n = 0;
    unsigned class = unicode_read(p, end, &ch, &n);
    if (!(class & UNICODE_LETTER) && !(in_word && class & UNICODE_MARK)) return 0;
    if (class & (UNICODE_UNSTABLE | UNICODE_ORDERED)) *composable = p;
    return n;
}

/* The next word at or after *p, which then stands behind it. */
static inline bool next_word(const unsigned char **at, const unsigned char *end, struct mr_bytes *word)
{
    const unsigned char *p = *at, *begin, *composable;
    size_t n = 0;

    for (; p < end; p++) {
        if (words_class[*p] == WORDS_NO) continue;
        if (words_class[*p] == WORDS_LETTER || (n = words_utf8(p, end, false, &composable))) break;
    }
    begin = p;
    p += n;
    for (; p < end; p += n) {
        n = 1;
        if (words_class[*p] == WORDS_LETTER) continue;
        if (words_class[*p] == WORDS_NO || !(n = words_utf8(p, end, true, &composable))) break;
    }
    *word = (struct mr_bytes){(const char *)begin, (size_t)(p - begin)};
    *at = p;
    return p > begin;
}

struct words {
    const unsigned char *base, *end;   /* of the 64 bytes at hand; of the text */
    uint64_t left;                     /* their letters that have not been given yet */
    unsigned carry;                    /* bytes of the next 64 that end a letter of these */
    bool in_word;                      /* the last byte classified belongs to a word */
    const unsigned char *composable;   /* the last character so far that NFC may change; NULL: none */
};

/* Completes the mask of the ASCII letters with the characters that start among the `others`. */
static inline uint64_t words_add_utf8(struct words *w, uint64_t mask, uint64_t others)
{
    uint64_t carried = (1ull << w->carry) - 1;
    const unsigned char *base = w->base, *end = w->end, *composable = w->composable;
    mask |= carried;
    w->carry = 0;
    for (others &= ~carried; others;) {
        unsigned at = (unsigned)__builtin_ctzll(others);
        size_t n = words_utf8(base + at, end, (mask << 1 | w->in_word) >> at & 1, &composable);
        mask |= ((1ull << n) - 1) << at;
        if (at + n > 64) w->carry = (unsigned)(at + n - 64);
        others &= others - 1;
        if (n > 1) others &= others - 1;
        if (n > 2) others &= ~mask;
    }
    w->composable = composable;
    return mask;
}

#ifdef __SSE2__
/* 16 bytes; adds to *high those that are not ASCII. */
static inline uint64_t words_mask_16(const unsigned char *p, unsigned *high)
{
    __m128i v = _mm_loadu_si128((const __m128i *)p);
    __m128i low = _mm_sub_epi8(_mm_or_si128(v, _mm_set1_epi8(0x20)), _mm_set1_epi8('a'));
    __m128i letters_of = _mm_cmpeq_epi8(_mm_min_epu8(low, _mm_set1_epi8(25)), low);
    *high |= (unsigned)_mm_movemask_epi8(v);
    return (unsigned)_mm_movemask_epi8(letters_of);
}
#endif

static inline void words_load(struct words *w)
{
    const unsigned char *p = w->base;
    size_t n = w->end - p < 64 ? (size_t)(w->end - p) : 64, at = 0;
    uint64_t letters = 0, others = 0;
#ifdef __SSE2__
    if (n == 64) {
        unsigned high[4] = {0};
        letters = words_mask_16(p, &high[0]) | words_mask_16(p + 16, &high[1]) << 16 |
                  words_mask_16(p + 32, &high[2]) << 32 | words_mask_16(p + 48, &high[3]) << 48;
        others = high[0] | high[1] << 16 | (uint64_t)(high[2] | high[3] << 16) << 32;
        at = n;
    }
#endif
    for (; at < n; at++) {
        letters |= (uint64_t)(words_class[p[at]] == WORDS_LETTER) << at;
        others |= (uint64_t)(words_class[p[at]] == WORDS_UTF8) << at;
    }
    w->left = others ? words_add_utf8(w, letters, others) : letters;
    w->in_word = w->left >> 63;
}

static inline struct words words_of_text(const char *p, size_t n)
{
    struct words w = {.base = (const unsigned char *)p, .end = (const unsigned char *)p + n};
    if (n) words_load(&w);
    return w;
}

/* On to the next 64 bytes. False: there are none. */
static inline bool words_more(struct words *w)
{
    if (w->end - w->base <= 64) return false;
    w->base += 64;
    words_load(w);
    return true;
}

static inline bool words_next(struct words *w, struct mr_bytes *word)
{
    while (w->left == 0)
        if (!words_more(w)) return false;
    unsigned from = (unsigned)__builtin_ctzll(w->left);
    uint64_t behind = ~w->left & ~0ull << from; /* what is no letter, after the first that is one */
    const char *p = (const char *)w->base + from;
    if (behind) {
        unsigned to = (unsigned)__builtin_ctzll(behind);
        w->left &= ~0ull << to;
        *word = (struct mr_bytes){p, to - from};
        return true;
    }
    size_t n = 64 - from;
    for (w->left = 0; words_more(w); n += 64) {
        unsigned run = ~w->left ? (unsigned)__builtin_ctzll(~w->left) : 64;
        if (run == 64) {
            w->left = 0;
            continue;
        }
        n += run;
        w->left &= ~0ull << run;
        break;
    }
    *word = (struct mr_bytes){p, n};
    return true;
}

/* Words that lie within 64 bytes and need no normalization. A caller's loop can keep all of this in registers. */
struct word_batch {
    const char *base;
    uint64_t starts, ends;
};

/* Takes such words from the current position. Call words_next() for the word that follows them. */
static inline struct word_batch words_take_batch(struct words *w)
{
    uint64_t left = w->left;
    if (w->composable && w->composable >= w->base) return (struct word_batch){0};
    struct word_batch batch = {(const char *)w->base, left & ~(left << 1), ~left & left << 1};
    w->left &= ~0ull << (63 - __builtin_clzll(batch.ends | 1));
    return batch;
}

static inline bool word_batch_next(struct word_batch *batch, struct mr_bytes *word)
{
    if (batch->ends == 0) return false;
    unsigned from = (unsigned)__builtin_ctzll(batch->starts), to = (unsigned)__builtin_ctzll(batch->ends);
    *word = (struct mr_bytes){batch->base + from, to - from};
    batch->starts &= batch->starts - 1;
    batch->ends &= batch->ends - 1;
    return true;
}

/* unicode_compose() for the word that words_next() has just returned. It costs nothing for most words. */
static inline void *words_compose(const struct words *w, struct mr_bytes *word)
{
    return w->composable && (const char *)w->composable >= word->p ? unicode_compose(word) : NULL;
}

#endif
