/* json.c - see json.h. */
#include "kv/gateway/json.h"

#include "base/format.h"
#include "base/utf8.h"
#include "kv/gateway/syntax.h"

enum { DEPTH_MAX = 32, HIGH_SURROGATE = 0xd800, LOW_SURROGATE = 0xdc00, SURROGATE_BITS = 10, PLANE = 0x10000 };

struct kv__json kv__json_of(struct buf *text) { return (struct kv__json){.p = text->p, .end = buf_extend(text, 0)}; }

static bool fail(struct kv__json *in)
{
    in->bad = true;
    in->p = in->end;
    return false;
}

/* Returns -1 at the end. */
static int current(const struct kv__json *in) { return in->p == in->end ? -1 : *in->p; }

static bool take(struct kv__json *in, char ch)
{
    if (current(in) != ch) return false;
    in->p++;
    return true;
}

static int next_token(struct kv__json *in)
{
    while (take(in, ' ') || take(in, '\n') || take(in, '\t') || take(in, '\r')) continue;
    return current(in);
}

static bool take_token(struct kv__json *in, const char *token)
{
    if (next_token(in) != token[0]) return false;
    struct slice rest = slice_of(in->p, (size_t)(in->end - in->p));
    if (!kv__skip_prefix(&rest, token)) return false;
    in->p += strlen(token);
    return true;
}

bool kv__json_done(struct kv__json *in) { return next_token(in) < 0 && !in->bad; }

/* ---- arrays and objects ---- */

static bool enter(struct kv__json *in, const char *bracket)
{
    if (take_token(in, "null")) return false;
    in->at_first = true;
    return take_token(in, bracket) || fail(in);
}

static bool has_next(struct kv__json *in, const char *bracket)
{
    bool is_first = in->at_first;
    in->at_first = false;
    if (in->bad || take_token(in, bracket)) return false;
    return is_first || take_token(in, ",") || fail(in);
}

bool kv__json_array(struct kv__json *in) { return enter(in, "["); }
bool kv__json_object(struct kv__json *in) { return enter(in, "{"); }
bool kv__json_at_null(struct kv__json *in) { return next_token(in) == 'n'; }
bool kv__json_next_element(struct kv__json *in) { return has_next(in, "]"); }

bool kv__json_next_member(struct kv__json *in, struct slice *name)
{
    if (!has_next(in, "}")) return false;
    if (!kv__json_at_string(in)) return fail(in);
    *name = kv__json_string(in);
    return take_token(in, ":") || fail(in);
}

/* ---- strings ---- */

/* Reads the four digits of a \u escape. */
static uint32_t take_code_unit(struct kv__json *in)
{
    uint32_t unit = 0;
    for (int i = 0; i < 4; i++) {
        int digit = current(in) < 0 ? -1 : kv__hex_value(*in->p++);
        if (digit < 0) return fail(in);
        unit = unit << 4 | (uint32_t)digit;
    }
    return unit;
}

static bool is_surrogate(uint32_t unit, uint32_t kind) { return unit >> SURROGATE_BITS == kind >> SURROGATE_BITS; }

static uint32_t take_code_point(struct kv__json *in)
{
    uint32_t high = take_code_unit(in);
    struct kv__json ahead = *in;
    if (!is_surrogate(high, HIGH_SURROGATE) || !take(&ahead, '\\') || !take(&ahead, 'u')) return high;
    uint32_t low = take_code_unit(&ahead);
    if (!is_surrogate(low, LOW_SURROGATE)) return high;
    *in = ahead;
    return PLANE + ((high - HIGH_SURROGATE) << SURROGATE_BITS) + (low - LOW_SURROGATE);
}

/* Reads what follows a backslash. */
static uint32_t take_escape(struct kv__json *in)
{
    static const char letters[] = "\"\\/bfnrt", meanings[] = "\"\\/\b\f\n\r\t";
    for (size_t i = 0; letters[i]; i++)
        if (take(in, letters[i])) return (uint32_t)meanings[i];
    return take(in, 'u') ? take_code_point(in) : fail(in);
}

bool kv__json_at_string(struct kv__json *in) { return next_token(in) == '"'; }

/* No escape is shorter than its character, so the result never overtakes the input. */
struct slice kv__json_string(struct kv__json *in)
{
    if (take_token(in, "null") || !(take(in, '"') || fail(in))) return (struct slice){0};
    uint8_t *start = in->p, *to = start;
    while (!in->bad && !take(in, '"')) {
        if (current(in) < ' ')
            fail(in);
        else if (take(in, '\\'))
            to += utf8_write(take_escape(in), to);
        else
            *to++ = *in->p++;
    }
    return slice_of(start, in->bad ? 0 : (size_t)(to - start));
}

void kv__json_put_string(struct buf *out, struct slice text)
{
    put_u8(out, '"');
    while (text.n) {
        uint8_t ch = text.p[0];
        size_t length = ch < 0x80 ? 1 : utf8_length(text);
        if (ch == '"' || ch == '\\') put_u8(out, '\\');
        if (ch < ' ' || length == 0)
            buf_printf(out, "\\u%04x", length ? ch : UTF8_REPLACEMENT);
        else
            buf_append(out, text.p, length);
        text = slice_after(text, length ? length : 1);
    }
    put_u8(out, '"');
}

/* ---- other values ---- */

static bool take_digits(struct kv__json *in)
{
    const uint8_t *start = in->p;
    while (current(in) >= '0' && current(in) <= '9') in->p++;
    return in->p != start;
}

struct slice kv__json_number(struct kv__json *in)
{
    if (take_token(in, "null")) return (struct slice){0};
    const uint8_t *start = in->p;
    take(in, '-');
    bool is_valid = take(in, '0') || take_digits(in);
    if (take(in, '.')) is_valid &= take_digits(in);
    if (take(in, 'e') || take(in, 'E')) {
        if (!take(in, '+')) take(in, '-');
        is_valid &= take_digits(in);
    }
    return is_valid || fail(in) ? slice_of(start, (size_t)(in->p - start)) : (struct slice){0};
}

uint64_t kv__json_u64(struct kv__json *in)
{
    uint64_t value = 0;
    struct slice text = kv__json_number(in);
    return !text.n || kv__parse_u64(text, &value) || fail(in) ? value : 0;
}

static void skip_scalar(struct kv__json *in)
{
    if (kv__json_at_string(in))
        kv__json_string(in);
    else if (!take_token(in, "true") && !take_token(in, "false"))
        kv__json_number(in);
}

void kv__json_skip(struct kv__json *in)
{
    bool is_object[DEPTH_MAX];
    unsigned depth = 0;
    struct slice name;
    do {
        int token = next_token(in);
        if (token != '[' && token != '{')
            skip_scalar(in);
        else if ((depth < DEPTH_MAX || fail(in)) && enter(in, token == '{' ? "{" : "["))
            is_object[depth++] = token == '{';
        while (depth && !(is_object[depth - 1] ? kv__json_next_member(in, &name) : kv__json_next_element(in))) depth--;
    } while (depth);
}

void kv__json_indent(struct buf *json)
{
    enum { INDENT = 4 };
    struct buf out = {0};
    size_t depth = 0;
    uint8_t previous = 0;
    for (size_t at = 0, end; at < json->n; at = end + 1) {
        uint8_t c = json->p[at];
        bool was_opened = previous == '[' || previous == '{', closes = c == ']' || c == '}';
        depth = depth + was_opened - closes;
        if (previous == ':') put_u8(&out, ' ');
        if (previous == ',' || was_opened != closes) buf_printf(&out, "\n%*s", (int)(depth * INDENT), "");
        end = at + (c == '"');
        while (c == '"' && json->p[end] != '"') end += json->p[end] == '\\' ? 2 : 1;
        put_bytes(&out, slice_sub(buf_slice(json), at, end + 1 - at));
        previous = c;
    }
    put_u8(&out, '\n');
    buf_free(json);
    *json = out;
}
