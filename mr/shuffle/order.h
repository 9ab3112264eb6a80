/* order.h - shuffle orders other than the byte order of keys.
 *
 * The shuffle always compares bytes, and it is stable. For another order, a pair is wrapped: its stored key is the
 * encoded --sort-key, or empty in a map-only job, and its stored value is a u32 key length, the key and the value. */
#ifndef QFS_MR_SHUFFLE_ORDER_H
#define QFS_MR_SHUFFLE_ORDER_H

#include "mr/job/format.h"
#include "mr/job/sorted.h"

static inline bool mr__order_wraps(const struct format *f)
{
    return f->order.map_only || (f->order.keys_n && !f->order.by_mapper);
}

/* Returns true if the first sort key lies in the value, so that equal keys do not stay together. */
bool mr__order_separates_keys(const struct format *f);

/* Returns true if different keys tie on the leading sort keys, and a later one lies in the value. Keeping equal keys
 * together then gives another order than sort(1). */
bool mr__order_regroups_ties(const struct format *f);

/* Start with a zeroed wrapper. */
struct order_wrapper {
    struct collator collator;
    struct buf value;
};

/* Replaces a pair with its wrapped form, which is valid until the next call. Returns the bytes to partition by.
 * The collator may then have a problem. */
struct slice mr__order_wrap(struct order_wrapper *w, const struct format *f, struct slice *key, struct slice *value);
void mr__order_free(struct order_wrapper *w);

struct order_reader {
    struct sorted sorted;
    struct sorted *stored;
};

/* Returns the stream of the original pairs, which is either `stored` or lies in `space`. */
struct sorted *mr__order_unwrap(const struct format *f, struct sorted *stored, struct order_reader *space);

#endif
