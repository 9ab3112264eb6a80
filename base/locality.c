/* locality.c - see locality.h. */
#include "base/locality.h"

#include <inttypes.h>
#include <stdio.h>

void locality_name(char name[LOCALITY_NAME_BYTES], uint64_t off, uint64_t len)
{
    snprintf(name, LOCALITY_NAME_BYTES, LOCALITY_XATTR "%" PRIu64 ".%" PRIu64, off, len);
}

/* Reads the digits up to a dot or the end. Any number of 19 digits fits. */
static uint64_t get_number(struct reader *in)
{
    uint64_t value = 0;
    unsigned digits = 0;
    for (uint8_t c; reader_left(in) && (c = get_u8(in)) != '.'; digits++) {
        in->bad |= c < '0' || c > '9' || digits == 19;
        if (in->bad) return 0;
        value = 10 * value + (uint64_t)(c - '0');
    }
    in->bad |= digits == 0;
    return value;
}

bool locality_parse_name(struct slice name, uint64_t *off, uint64_t *len)
{
    const struct slice prefix = slice_str(LOCALITY_XATTR);
    struct reader in = reader_of(name);
    if (!slice_eq(get_bytes(&in, prefix.n), prefix)) return false;
    *off = get_number(&in);
    *len = get_number(&in);
    return reader_done(&in);
}

bool locality_is_name(struct slice name)
{
    uint64_t off, len;
    return locality_parse_name(name, &off, &len);
}

struct locality_keeper *locality_keeper(struct locality *l, uint64_t member)
{
    for (unsigned i = 0; i < l->count; i++)
        if (l->keepers[i].member == member) return &l->keepers[i];
    if (l->count == LOCALITY_KEEPERS_MAX) return NULL;
    l->keepers[l->count] = (struct locality_keeper){.member = member};
    return &l->keepers[l->count++];
}

void locality_encode(const struct locality *l, struct buf *out)
{
    put_u64(out, l->cluster);
    put_u64(out, l->reader);
    put_u8(out, l->everywhere);
    put_u8(out, l->count);
    for (unsigned i = 0; i < l->count; i++) {
        put_u64(out, l->keepers[i].member);
        put_u8(out, l->keepers[i].share);
    }
}

bool locality_decode(struct slice in, struct locality *out)
{
    struct reader r = reader_of(in);
    out->cluster = get_u64(&r);
    out->reader = get_u64(&r);
    out->everywhere = get_u8(&r);
    out->count = get_u8(&r);
    if (out->count > LOCALITY_KEEPERS_MAX || out->everywhere > 100) return false;
    for (unsigned i = 0; i < out->count; i++) {
        out->keepers[i].member = get_u64(&r);
        out->keepers[i].share = get_u8(&r);
        if (out->everywhere + out->keepers[i].share > 100) return false;
    }
    return !r.bad;
}
