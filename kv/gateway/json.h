/* json.h - reads and writes JSON for the gateway. Jansson cannot do that, because flags are unsigned 64-bit numbers. */
#ifndef QFS_KV_GATEWAY_JSON_H
#define QFS_KV_GATEWAY_JSON_H

#include "base/base.h"
#include "base/json_reader.h"

/* Returns a reader that decodes the strings in place. */
static inline struct json_reader kv__json_of(struct buf *text) { return json_reader_of(buf_slice(text), text->p); }
uint64_t kv__json_u64(struct json_reader *in);

/* Appends a string with its quotes. Invalid UTF-8 becomes the replacement character. */
void kv__json_put_string(struct buf *out, struct slice text);
/* Rewrites JSON that has no spaces between its tokens with one element on each line, as Go does. */
void kv__json_indent(struct buf *json);

#endif
