/* ere.c - see ere.h. */
#include "mr/cells/ere.h"

#include <ctype.h>

#include "mr/cells/unicode.h"
#include "mr/util.h"

#define ALPHA "\\pL\\pM"
#define WORD  ALPHA "\\p{Nd}_"
#define SPACE "\\t-\\r\\pZ"
#define GRAPH "\\pL\\pM\\pN\\pP\\pS"

struct spelling {
    const char *posix, *re2;
};

static const struct spelling classes[] = {
    {"[:alpha:]", ALPHA},
    {"[:alnum:]", ALPHA "\\p{Nd}"},
    {"[:upper:]", "\\p{Lu}"},
    {"[:lower:]", "\\p{Ll}"},
    {"[:digit:]", "0-9"},
    {"[:xdigit:]", "0-9A-Fa-f"},
    {"[:space:]", SPACE},
    {"[:blank:]", "\\t\\p{Zs}"},
    {"[:punct:]", "\\pP\\pS"},
    {"[:graph:]", GRAPH},
    {"[:print:]", GRAPH "\\p{Zs}"},
    {"[:cntrl:]", "\\p{Cc}"},
    {NULL, NULL},
};

static const struct spelling sets[] = {
    {".", "."},   {"\\w", "[" WORD "]"}, {"\\W", "[^" WORD "]"}, {"\\s", "[" SPACE "]"}, {"\\S", "[^" SPACE "]"},
    {NULL, NULL},
};

/* No quantifier may follow these. */
static const struct spelling operators[] = {
    {"|", "|"},     {"^", "^"},     {"$", "$"},           {"\\`", "^"},         {"\\'", "$"},
    {"\\b", "\\b"}, {"\\B", "\\B"}, {"\\<", "\\b(?m:^)"}, {"\\>", "\\b(?m:$)"}, {NULL, NULL},
};

#define NO_OPERAND         SIZE_MAX
#define UNBOUNDED          SIZE_MAX
#define COUNT_MAX          32767U /* as in the C library */
#define UNROLLED_BYTES_MAX MIB
#define SIZE_MAX_ATOMS     100000U /* RE2 would take seconds to find that it has no memory for more. */
#define CLASS_ATOMS        50U     /* what a Unicode class counts as */

struct translation {
    const char *at;
    struct buf *out;
    struct ere_options options;
    struct ere_notes *notes;
    size_t operand;    /* where in `out` the expression starts that a quantifier would repeat */
    uint64_t before;   /* the size of the pattern before that expression */
    struct buf groups; /* a stack with these two u64 for each open group */
};

static bool take_spelling(struct translation *t, const struct spelling *table)
{
    for (; table->posix; table++) {
        if (strncmp(t->at, table->posix, strlen(table->posix)) != 0) continue;
        t->at += strlen(table->posix);
        put_bytes(t->out, slice_str(table->re2));
        return true;
    }
    return false;
}

static bool take_character(struct translation *t)
{
    int32_t ch;
    if (*t->at == 0) return false;
    t->at += utf8proc_iterate((const uint8_t *)t->at, -1, &ch);
    buf_printf(t->out, "\\x{%x}", (unsigned)ch);
    return true;
}

/* Takes one character of a bracket expression. [.x.] and [=x=] both mean x. */
static bool take_member(struct translation *t)
{
    if (t->at[0] != '[' || !t->at[1] || !strchr(":.=", t->at[1])) return take_character(t);
    char kind = t->at[1];
    t->at += 2;
    if (kind == ':' || !take_character(t) || t->at[0] != kind || t->at[1] != ']') return false;
    t->at += 2;
    return true;
}

static bool take_bracket(struct translation *t)
{
    put_u8(t->out, (uint8_t)*t->at++);
    if (*t->at == '^') put_u8(t->out, (uint8_t)*t->at++);
    do {
        if (take_spelling(t, classes)) continue;
        if (!take_member(t)) return false;
        if (t->at[0] != '-' || t->at[1] == ']') continue;
        put_u8(t->out, (uint8_t)*t->at++);
        if (!take_member(t)) return false;
    } while (*t->at != ']');
    put_u8(t->out, (uint8_t)*t->at++);
    return true;
}

static const char *find_mistake(const char *atom)
{
    if (atom[0] == '\n') return "a newline in the pattern is an ordinary character; separate alternatives with |";
    if (atom[0] == '\\' && isalpha((unsigned char)atom[1]))
        return "in a POSIX pattern, an escape such as \\d or \\t would match only that letter; write [0-9] or a real "
               "TAB";
    for (const struct spelling *c = classes; c->posix; c++)
        if (strncmp(atom, c->posix, strlen(c->posix)) == 0)
            return "a character class needs two pairs of brackets, as in [[:digit:]]";
    return NULL;
}

/* Takes an expression that matches one character. */
static bool take_atom(struct translation *t)
{
    if (take_spelling(t, sets)) return true;
    if (!t->notes->mistake) t->notes->mistake = find_mistake(t->at);
    if (*t->at == '[') return take_bracket(t);
    if (*t->at == '\\') t->at++;
    return take_character(t);
}

/* Returns `absent` if there are no digits, and COUNT_MAX + 1 for any larger number. */
static size_t take_count(struct translation *t, size_t absent)
{
    const char *start = t->at;
    size_t n = 0;
    for (; *t->at >= '0' && *t->at <= '9'; t->at++) n = min_u64(n * 10 + (size_t)(*t->at - '0'), COUNT_MAX + 1);
    return t->at == start ? absent : n;
}

/* Replaces the operand x with copies: x{2,4} becomes xx(x(x)?)?. */
static bool unroll(struct translation *t, size_t least, size_t most)
{
    struct slice operand = slice_after(buf_slice(t->out), t->operand);
    size_t optional = most == UNBOUNDED ? 1 : most - least;
    if (t->operand + (uint64_t)operand.n * (least + optional) > UNROLLED_BYTES_MAX) return false;
    SCOPED_TEXT copy = mr__str(operand);
    t->out->n = t->operand;
    for (size_t i = 0; i < least + optional; i++) buf_printf(t->out, i < least ? "%s" : "(%s", copy);
    for (size_t i = 0; i < optional; i++) buf_printf(t->out, most == UNBOUNDED ? ")*" : ")?");
    return true;
}

/* Counts the operand so many times. Returns false if the pattern has become too large. */
static bool repeat(struct translation *t, size_t times)
{
    t->notes->size = t->before + (t->notes->size - t->before) * max_u64(times, 1);
    return t->notes->size <= SIZE_MAX_ATOMS;
}

static bool take_interval(struct translation *t)
{
    if (*t->at == '}') return false;
    size_t least = take_count(t, 0);
    size_t most = least;
    if (*t->at == ',') {
        t->at++;
        most = take_count(t, UNBOUNDED);
    }
    if (*t->at != '}' || least > most || (most == UNBOUNDED ? least : most) > COUNT_MAX) return false;
    t->at++;
    if (!repeat(t, most == UNBOUNDED ? least + 1 : most)) return false;
    if (t->options.unrolled) return unroll(t, least, most);
    if (most == UNBOUNDED)
        buf_printf(t->out, "{%zu,}", least);
    else
        buf_printf(t->out, "{%zu,%zu}", least, most);
    return true;
}

/* The operand gets a group of its own, because RE2 gives a second quantifier another meaning. */
static bool take_quantifier(struct translation *t)
{
    if (t->operand == NO_OPERAND) return false;
    put_u8(t->out, 0);
    memmove(t->out->p + t->operand + 1, t->out->p + t->operand, t->out->n - t->operand - 1);
    t->out->p[t->operand] = '(';
    put_u8(t->out, ')');
    char quantifier = *t->at++;
    if (quantifier == '{') return take_interval(t);
    put_u8(t->out, (uint8_t)quantifier);
    return quantifier != '+' || repeat(t, 2); /* The C library writes x+ as xx*. */
}

static bool take_token(struct translation *t)
{
    if (strchr("*+?{", *t->at)) return take_quantifier(t);
    t->operand = NO_OPERAND;
    t->before = t->notes->size++;
    if (*t->at == '(') {
        put_u64(&t->groups, t->out->n);
        put_u64(&t->groups, --t->notes->size);
        put_u8(t->out, (uint8_t)*t->at++);
    } else if (*t->at == ')' && t->groups.n) {
        t->groups.n -= 2 * sizeof(uint64_t);
        t->operand = load_u64(t->groups.p + t->groups.n);
        t->before = load_u64(t->groups.p + t->groups.n + sizeof(uint64_t));
        put_u8(t->out, (uint8_t)*t->at++);
    } else if (t->at[0] == '\\' && t->at[1] >= '1' && t->at[1] <= '9') {
        t->operand = t->out->n;
        t->notes->approximate = true;
        t->at += 2;
        buf_printf(t->out, ".*");
    } else if (!take_spelling(t, operators)) {
        t->operand = t->out->n;
        if (t->options.framed) buf_printf(t->out, "\\C");
        if (!take_atom(t)) return false;
        if (memmem(t->out->p + t->operand, t->out->n - t->operand, "\\p", 2)) t->notes->size += CLASS_ATOMS - 1;
        if (t->options.framed) buf_printf(t->out, "\\C");
    }
    return true;
}

bool mr__ere_translate(const char *pattern, struct ere_options options, struct buf *out, struct ere_notes *notes)
{
    struct translation t = {.at = pattern, .out = out, .options = options, .notes = notes, .operand = NO_OPERAND};
    bool ok = true;
    *notes = (struct ere_notes){0};
    buf_printf(out, options.framed ? "^(\\C.\\C)*?(" : "("); /* A match must start between two frames. */
    while (ok && *t.at) ok = take_token(&t);
    put_u8(out, ')');
    ok = ok && t.groups.n == 0 && notes->size <= SIZE_MAX_ATOMS;
    buf_free(&t.groups);
    return ok;
}

bool mr__ere_needs_frames(const char *pattern)
{
    return strstr(pattern, "\\b") || strstr(pattern, "\\B") || strstr(pattern, "\\<") || strstr(pattern, "\\>");
}

void mr__ere_frame(struct slice text, struct buf *out)
{
    while (text.n) {
        int32_t ch;
        size_t n = (size_t)utf8proc_iterate(text.p, (ssize_t)text.n, &ch);
        const utf8proc_property_t *p = utf8proc_get_property(ch);
        bool word = unicode_is_letter(p) || unicode_is_mark(p) || p->category == UTF8PROC_CATEGORY_ND || ch == '_';
        uint8_t *frame = buf_extend(out, n + 2);
        frame[0] = frame[n + 1] = word ? 'w' : '\n';
        memcpy(frame + 1, text.p, n);
        text = slice_after(text, n);
    }
}
