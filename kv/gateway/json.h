/* json.h - reads and writes JSON for the gateway. Jansson cannot do that, because flags are unsigned 64-bit numbers.
 *
 * The reader builds no tree and allocates nothing. The caller asks for the type that it expects, and strings are
 * decoded in place. As in Go, `null` stands for the empty value of any type. After the first error, `bad` stays set and
 * every call returns an empty value, so the caller checks once, with kv__json_done(). */
#ifndef QFS_KV_GATEWAY_JSON_H
#define QFS_KV_GATEWAY_JSON_H

#include "base/base.h"

struct kv__json {
    uint8_t *p, *end;
    bool bad;
    bool at_first; /* An array or object has just been entered. */
};

struct kv__json kv__json_of(struct buf *text);
bool kv__json_done(struct kv__json *in);

/* Both return false for null. Otherwise the caller loops over the elements or members, and reads each value. */
bool kv__json_array(struct kv__json *in);
bool kv__json_object(struct kv__json *in);
bool kv__json_next_element(struct kv__json *in);
bool kv__json_next_member(struct kv__json *in, struct slice *name);

bool kv__json_at_null(struct kv__json *in);
bool kv__json_at_string(struct kv__json *in);
struct slice kv__json_string(struct kv__json *in);
/* Returns the text of a number. */
struct slice kv__json_number(struct kv__json *in);
uint64_t kv__json_u64(struct kv__json *in);
void kv__json_skip(struct kv__json *in);

/* Appends a string with its quotes. Invalid UTF-8 becomes the replacement character. */
void kv__json_put_string(struct buf *out, struct slice text);
/* Rewrites JSON that has no spaces between its tokens with one element on each line, as Go does. */
void kv__json_indent(struct buf *json);

#endif
