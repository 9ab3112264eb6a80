/* literals.c - see literals.h. */
#include "mr/cells/literals.h"

#include <ctype.h>

#define QUANTIFIERS "*+?{"
#define CASE_BIT    0x20

enum { GROUPS_MAX = 100, LANES = 16, BLOCK = 4 * LANES };

/* ---- analysis ---- */

static size_t shortest(const struct literals *set)
{
    size_t length = set->n ? LITERAL_BYTES_MAX : 0;
    for (unsigned i = 0; i < set->n; i++) length = min_u64(length, set->v[i].length);
    return length;
}

static bool add(struct literals *set, const struct literal *literal)
{
    if (set->n == LITERALS_MAX) return false;
    set->v[set->n++] = *literal;
    return true;
}

static void keep_better(struct literals *best, const struct literals *other)
{
    if (shortest(other) > shortest(best)) *best = *other;
}

static void end_run(struct literals *best, struct literal *run)
{
    if (run->length > shortest(best)) *best = (struct literals){.v = {*run}, .n = 1};
    run->length = 0;
}

static const char *after_bracket(const char *at)
{
    at += at[1] == '^' ? 2 : 1;
    for (bool first = true; *at && (first || *at != ']'); first = false) {
        bool named = at[0] == '[' && at[1] && strchr(":.=", at[1]) && at[2];
        const char closing[] = {at[1], ']', 0}, *end = named ? strstr(at + 3, closing) : NULL;
        at = end ? end + 2 : at + 1;
    }
    return at + (*at != 0);
}

/* Moves past one atom that is not a group. Returns its byte, or 0 unless it is a single ASCII character. */
static uint8_t take_atom(const char **at)
{
    if (**at == '[') {
        *at = after_bracket(*at);
        return 0;
    }
    bool escaped = **at == '\\' && (*at)[1];
    uint8_t byte = (uint8_t)(*at)[escaped];
    *at += 1 + escaped;
    bool special = escaped ? isalnum(byte) || strchr("<>`'", byte) : strchr(".^$", byte) != NULL;
    return special || !isascii(byte) ? 0 : byte;
}

/* Returns true if the quantifiers may leave their operand out. */
static bool take_quantifiers(const char **at)
{
    bool optional = false;
    while (**at && strchr(QUANTIFIERS, **at)) {
        optional |= **at != '+';
        if (**at == '{') *at += strcspn(*at, "}");
        *at += **at != 0;
    }
    return optional;
}

static void take_alternatives(const char **at, unsigned depth, struct literals *out);

static void take_branch(const char **at, unsigned depth, struct literals *best)
{
    struct literal run = {0};
    best->n = 0;
    while (**at && **at != '|' && (**at != ')' || depth == 0)) {
        struct literals group = {0};
        uint8_t byte = 0;
        if (**at == '(') {
            ++*at;
            take_alternatives(at, depth + 1, &group);
            *at += **at == ')';
        } else {
            byte = take_atom(at);
        }
        const char *atom_end = *at;
        bool optional = take_quantifiers(at);
        if (byte && !optional) run.bytes[run.length++] = byte;
        if (!byte || *at != atom_end || run.length == LITERAL_BYTES_MAX) end_run(best, &run);
        if (!optional) keep_better(best, &group);
    }
    end_run(best, &run);
}

static void take_alternatives(const char **at, unsigned depth, struct literals *out)
{
    bool known = true;
    out->n = 0;
    for (bool more = true; more; *at += more) {
        struct literals branch;
        take_branch(at, depth, &branch);
        known = known && branch.n;
        for (unsigned i = 0; known && i < branch.n; i++) known = add(out, &branch.v[i]);
        more = **at == '|';
    }
    if (!known) out->n = 0;
}

static bool mentions(const struct literals *set, uint8_t byte)
{
    for (const struct literal *l = set->v; l < set->v + set->n; l++)
        for (size_t i = 0; i < l->length; i++)
            if (l->bytes[i] == byte || (set->ignore_case && tolower(l->bytes[i]) == tolower(byte))) return true;
    return false;
}

/* A few other characters equal an ASCII one after normalization or case folding, so their lines may match too. */
static bool add_equivalents(struct literals *set)
{
    static const struct {
        uint8_t ascii;
        bool by_case;
        struct literal other;
    } equivalents[] = {{'K', false, {.bytes = "\u212a", .length = 3}},
                       {';', false, {.bytes = "\u037e", .length = 2}},
                       {'`', false, {.bytes = "\u1fef", .length = 3}},
                       {'s', true, {.bytes = "\u017f", .length = 2}}};
    for (size_t i = 0; i < sizeof equivalents / sizeof *equivalents; i++) {
        bool applies = (set->ignore_case || !equivalents[i].by_case) && mentions(set, equivalents[i].ascii);
        if (applies && !add(set, &equivalents[i].other)) return false;
    }
    return true;
}

static size_t rarity(uint8_t byte, bool ignore_case)
{
    static const char by_frequency[] = " etaoinshrdl0123456789cumwfgyp,.bvk";
    return (size_t)(strchrnul(by_frequency, ignore_case ? tolower(byte) : byte) - by_frequency);
}

static void choose_rare(struct literal *l, bool ignore_case)
{
    uint8_t *rare = l->rare;
    rare[0] = rare[1] = 0;
    for (uint8_t i = 1; i < l->length; i++) {
        size_t score = rarity(l->bytes[i], ignore_case);
        if (score > rarity(l->bytes[rare[0]], ignore_case)) {
            rare[1] = rare[0];
            rare[0] = i;
        } else if (rare[1] == rare[0] || score > rarity(l->bytes[rare[1]], ignore_case)) {
            rare[1] = i;
        }
    }
}

void mr__literals_of(const char *pattern, bool ignore_case, struct literals *out)
{
    size_t groups = 0; /* bounds the recursion */
    for (const char *at = pattern; *at; at++) groups += *at == '(';
    out->n = 0;
    if (groups <= GROUPS_MAX) take_alternatives(&pattern, 0, out);
    out->ignore_case = ignore_case;
    if (!add_equivalents(out)) out->n = 0;
    for (unsigned i = 0; i < out->n; i++) choose_rare(&out->v[i], ignore_case);
}

/* ---- search ---- */

typedef uint8_t lanes __attribute__((vector_size(LANES)));

static lanes load(const uint8_t *p)
{
    lanes v;
    memcpy(&v, p, sizeof v);
    return v;
}

/* Setting the case bit of any byte finds a few texts too many, which does no harm. */
static bool starts_at(const struct literal *l, struct slice text, size_t at, uint8_t fold)
{
    if (at + l->length > text.n) return false;
    for (size_t i = 0; i < l->length; i++)
        if ((text.p[at + i] | fold) != (l->bytes[i] | fold)) return false;
    return true;
}

/* Returns the first offset in the block at `at` where the literal starts, or text.n. */
static size_t find_in_block(const struct literal *l, struct slice text, size_t at, uint8_t fold)
{
    const uint8_t *first = text.p + at + l->rare[0], *second = text.p + at + l->rare[1];
    uint8_t a = l->bytes[l->rare[0]] | fold, b = l->bytes[l->rare[1]] | fold;
    lanes hits[BLOCK / LANES], any = {0};
    uint64_t words[LANES / sizeof(uint64_t)];
#pragma GCC unroll 4
    for (size_t i = 0; i < BLOCK / LANES; i++) {
        hits[i] = (lanes)((load(first + i * LANES) | fold) == a) & (lanes)((load(second + i * LANES) | fold) == b);
        any |= hits[i];
    }
    memcpy(words, &any, sizeof any);
    if (!(words[0] | words[1])) return text.n;
    const uint8_t *flags = (const uint8_t *)hits;
    for (const uint8_t *hit = flags; (hit = memchr(hit, UINT8_MAX, (size_t)(flags + BLOCK - hit))); hit++)
        if (starts_at(l, text, at + (size_t)(hit - flags), fold)) return at + (size_t)(hit - flags);
    return text.n;
}

/* Searches the blocks that start before `end`. BLOCK + LITERAL_BYTES_MAX bytes must be readable from each. */
static size_t find_in_blocks(const struct literals *set, struct slice text, size_t end)
{
    uint8_t fold = set->ignore_case ? CASE_BIT : 0;
    size_t found = text.n;
    for (size_t at = 0; at < end && found == text.n; at += BLOCK)
        for (unsigned i = 0; i < set->n; i++) found = min_u64(found, find_in_block(&set->v[i], text, at, fold));
    return found;
}

size_t mr__literals_find(const struct literals *set, struct slice text)
{
    enum { REACH = BLOCK + LITERAL_BYTES_MAX };
    uint8_t padded[2 * REACH];
    if (set->n == 0 || text.n == 0) return 0;
    size_t body = text.n < LITERAL_BYTES_MAX ? 0 : (text.n - LITERAL_BYTES_MAX) / BLOCK * BLOCK;
    size_t found = find_in_blocks(set, text, body), tail = text.n - body;
    if (found < text.n) return found;
    memset(padded, 0, sizeof padded);
    memcpy(padded, text.p + body, tail);
    return body + find_in_blocks(set, slice_of(padded, tail), tail);
}
