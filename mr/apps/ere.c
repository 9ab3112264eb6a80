/* ere.c - see ere.h. */
#include "mr/apps/ere.h"

#include "mr/apps/unicode.h"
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

#define NO_OPERAND SIZE_MAX

struct translation {
    const char *at;
    struct buf *out;
    bool framed;
    size_t operand;    /* where in `out` the expression starts that a quantifier would repeat */
    struct buf groups; /* a stack of u64: where each open group starts */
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
    mr__fmt(t->out, "\\x{%x}", (unsigned)ch);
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

/* Takes an expression that matches one character. */
static bool take_atom(struct translation *t)
{
    if (*t->at == '[') return take_bracket(t);
    if (take_spelling(t, sets)) return true;
    if (*t->at != '\\') return take_character(t);
    t->at++;
    return (*t->at < '1' || *t->at > '9') && take_character(t);
}

static bool take_count(struct translation *t)
{
    while (t->at[0] == '0' && t->at[1] >= '0' && t->at[1] <= '9') t->at++;
    size_t n = strspn(t->at, "0123456789");
    buf_append(t->out, t->at, n);
    t->at += n;
    return n < sizeof "32767";
}

/* The operand gets a group of its own, because RE2 gives a second quantifier another meaning. */
static bool take_quantifier(struct translation *t)
{
    if (t->operand == NO_OPERAND) return false;
    put_u8(t->out, 0);
    memmove(t->out->p + t->operand + 1, t->out->p + t->operand, t->out->n - t->operand - 1);
    t->out->p[t->operand] = '(';
    mr__fmt(t->out, ")%c", *t->at);
    if (*t->at++ != '{') return true;
    if (*t->at == ',') put_u8(t->out, '0');
    if (*t->at == '}' || !take_count(t)) return false;
    if (*t->at == ',') put_u8(t->out, (uint8_t)*t->at++);
    if (!take_count(t) || *t->at != '}') return false;
    put_u8(t->out, (uint8_t)*t->at++);
    return true;
}

static bool take_token(struct translation *t)
{
    if (strchr("*+?{", *t->at)) return take_quantifier(t);
    t->operand = NO_OPERAND;
    if (*t->at == '(') {
        put_u64(&t->groups, t->out->n);
        put_u8(t->out, (uint8_t)*t->at++);
    } else if (*t->at == ')' && t->groups.n) {
        t->groups.n -= sizeof(uint64_t);
        t->operand = load_u64(t->groups.p + t->groups.n);
        put_u8(t->out, (uint8_t)*t->at++);
    } else if (!take_spelling(t, operators)) {
        t->operand = t->out->n;
        if (t->framed) mr__fmt(t->out, "\\C");
        if (!take_atom(t)) return false;
        if (t->framed) mr__fmt(t->out, "\\C");
    }
    return true;
}

bool mr__ere_translate(const char *pattern, bool framed, struct buf *out)
{
    struct translation t = {.at = pattern, .out = out, .framed = framed, .operand = NO_OPERAND};
    bool ok = true;
    mr__fmt(out, framed ? "^(\\C.\\C)*?(" : "("); /* A match must start between two frames. */
    while (ok && *t.at) ok = take_token(&t);
    put_u8(out, ')');
    ok = ok && t.groups.n == 0;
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
        text = mr__after(text, n);
    }
}
