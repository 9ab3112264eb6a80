/* json_reader.h (public) - reads JSON without building a tree or allocating memory. Numbers stay text, and so keep
 * their digits.
 *
 * The caller asks for the type that it expects. As in Go, `null` stands for the empty value of any type. After the
 * first error, `bad` stays set and every call returns an empty value, so the caller checks once, with
 * json_read_done(). Invalid UTF-8 passes through, and an escaped lone surrogate becomes the replacement character. */
#ifndef QFS_BASE_JSON_READER_H
#define QFS_BASE_JSON_READER_H

#include "base/buf.h"

#define JSON_READ_DEPTH_MAX 256U

struct json_reader {
    const uint8_t *start, *p, *end;
    uint8_t *decoded;
    unsigned depth; /* of the open arrays and objects; above the limit if that was the error */
    bool bad;
    bool at_first;    /* An array or object has just been entered. */
    bool accepts_nan; /* The caller may set this to skip NaN and Infinity, which Python writes. */
};

/* A string with escapes is decoded to its own offset in `decoded`, which is as long as the text and may be the text. */
static inline struct json_reader json_reader_of(struct slice text, uint8_t *decoded)
{
    return (struct json_reader){
        .start = text.p, .p = text.p, .end = text.n ? text.p + text.n : text.p, .decoded = decoded};
}

bool json_read_done(struct json_reader *in);
/* Marks the text as invalid, and returns false. */
bool json_read_fail(struct json_reader *in);

/* Both return false for null. Otherwise the caller loops over the elements or members, and reads each value. */
bool json_read_array(struct json_reader *in);
bool json_read_object(struct json_reader *in);
bool json_read_next_element(struct json_reader *in);
bool json_read_next_member(struct json_reader *in, struct slice *name);

/* Moves `p` to the next token and returns its first byte, or -1 at the end. */
int json_read_peek(struct json_reader *in);
static inline bool json_read_at_null(struct json_reader *in) { return json_read_peek(in) == 'n'; }
static inline bool json_read_at_string(struct json_reader *in) { return json_read_peek(in) == '"'; }

struct slice json_read_string(struct json_reader *in);
/* Returns the text of a number. */
struct slice json_read_number(struct json_reader *in);
/* Checks a value of any type, and moves past it. */
void json_read_skip(struct json_reader *in);

#endif
