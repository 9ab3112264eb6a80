/* codec.h (public) - one function describes a layout of bytes, and serves both to write and to read it.
 *
 * Such a function takes a codec and a pointer to a value, and passes each field to a code_*() macro. It must not change
 * the value unless the codec reads. Reading has the sticky error of cursor.h. The macros evaluate their arguments more
 * than once. */
#ifndef QFS_BASE_CODEC_H
#define QFS_BASE_CODEC_H

#include "base/check.h"
#include "base/cursor.h"

struct codec {
    bool reads;
    union {
        struct reader *in;
        struct buf *out;
    };
};

static inline struct codec codec_reading(struct reader *in) { return (struct codec){.reads = true, .in = in}; }
static inline struct codec codec_writing(struct buf *out) { return (struct codec){.out = out}; }
static inline bool codec_is_good(struct codec c) { return !c.reads || !c.in->bad; }
/* Returns whether optional fields at the end follow. The writer decides with `present`. */
static inline bool codec_has(struct codec c, bool present)
{
    return c.reads ? !c.in->bad && reader_left(c.in) : present;
}
static inline bool codec_note(struct codec c, bool is_valid)
{
    if (c.reads && !is_valid) c.in->bad = true;
    return is_valid;
}
/* Fails the reading unless the condition holds, and returns codec_is_good(). Only a good reader evaluates it. */
#define codec_expect(c, condition) codec_note(c, !(c).reads || (!(c).in->bad && (condition)))

/* The comma removes `const` from the type. */
#define ENCODE(layout, value, out) layout(codec_writing(out), (__typeof__((void)0, *(value)) *)(value))
/* These clear the value first, and return false if the input is malformed. DECODE_NEXT() also does so at the end of the
 * input. DECODE_ALL() takes a slice, of which nothing may be left over. */
#define DECODE(layout, value, in)                                                                                      \
    (memset(value, 0, sizeof *(value)), layout(codec_reading(in), value), codec_is_good(codec_reading(in)))
#define DECODE_NEXT(layout, value, in) (codec_has(codec_reading(in), false) && DECODE(layout, value, in))
#define DECODE_ALL(layout, value, bytes)                                                                               \
    ({                                                                                                                 \
        struct reader all_ = reader_of(bytes);                                                                         \
        DECODE(layout, value, &all_) && reader_done(&all_);                                                            \
    })

/* The field may have any integer type. The name says what it takes in the bytes. */
#define CODE_NUMBER(c, field, type, put, got)                                                                          \
    ((c).reads ? (void)((field) = (__typeof__(field))(got)) : put((c).out, (type)(field)))
#define code_u8(c, field)  CODE_NUMBER(c, field, uint8_t, put_u8, get_u8((c).in))
#define code_u16(c, field) CODE_NUMBER(c, field, uint16_t, put_u16, get_u16((c).in))
#define code_u32(c, field) CODE_NUMBER(c, field, uint32_t, put_u32, get_u32((c).in))
#define code_u64(c, field) CODE_NUMBER(c, field, uint64_t, put_u64, get_u64((c).in))
#define code_i64(c, field) CODE_NUMBER(c, field, int64_t, put_i64, get_i64((c).in))
/* A u8. One above `most` fails the reading and yields 0. */
#define code_at_most(c, field, most) CODE_NUMBER(c, field, uint8_t, put_u8, codec_get_at_most((c).in, most))
/* A u8 with a bit for each of the pointers to bool, from the lowest. Returns the byte. */
#define code_flags(c, ...) codec_flags(c, (bool *const[]){__VA_ARGS__, NULL})

/* A slice borrows from the input, and a buf gets a copy. */
#define code_slice16(c, field) ((c).reads ? (void)((field) = get_slice16((c).in)) : put_slice16((c).out, field))
#define code_slice32(c, field) ((c).reads ? (void)((field) = get_slice32((c).in)) : put_slice32((c).out, field))
#define code_buf32(c, field)                                                                                           \
    ((c).reads ? put_bytes(&(field), get_slice32((c).in)) : put_slice32((c).out, buf_slice(&(field))))
/* A slice without a length, which takes the rest of the input. */
#define code_rest(c, field)                                                                                            \
    ((c).reads ? (void)((field) = get_bytes((c).in, reader_left((c).in))) : put_bytes((c).out, field))
/* All bytes of an array. */
#define code_array(c, array) codec_bytes(c, array, sizeof(array))
/* A string in an array, as a slice16. Reading fails if it does not fit or contains a NUL. */
#define code_string(c, array) codec_string(c, array, sizeof(array))
/* The u32 count of items that take at least `bytes_min` each. Reading allocates them and one more, all cleared. */
#define code_count(c, items, count, bytes_min)                                                                         \
    ((c).reads ? (void)((count) = codec_get_count((c).in, bytes_min),                                                  \
                        (items) = xcalloc((size_t)(count) + 1, sizeof *(items)))                                       \
               : put_u32((c).out, (uint32_t)(count)))

uint8_t codec_get_at_most(struct reader *in, uint8_t most);
uint32_t codec_get_count(struct reader *in, size_t bytes_min);
uint8_t codec_flags(struct codec c, bool *const flags[]);
void codec_bytes(struct codec c, void *bytes, size_t n);
void codec_string(struct codec c, char *string, size_t size);

#endif
