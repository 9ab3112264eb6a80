/* json.c - see json.h. */
#include "kv/gateway/json.h"

#include "base/format.h"
#include "base/utf8.h"
#include "kv/gateway/syntax.h"

uint64_t kv__json_u64(struct json_reader *in)
{
    uint64_t value = 0;
    struct slice text = json_read_number(in);
    return !text.n || kv__parse_u64(text, &value) || json_read_fail(in) ? value : 0;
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
