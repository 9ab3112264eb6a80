/* extras.c - see extras.h. */
#include "mr/job/extras.h"

#include "mr/apps/apps.h"
#include "mr/input/decode.h"
#include "mr/util.h"

/* Whole files may be images or archives, so they count as text only if the mapper or the user says so. */
static bool reads_text(const struct format *f, const struct mr_extras *x, const struct mr_app *map)
{
    if (x->raw_input) return false;
    if (f->input == MR_IN_FILES) return x->encoding || mr__app_scans_text(map);
    return f->input == MR_IN_LINES || f->input == MR_IN_CSV;
}

static int parse_keys(struct order_format *order, const struct mr_extras *x, struct buf *why)
{
    int rc = 0;
    if (x->sort_keys_n > MR_SORT_KEYS_MAX) {
        mr__fmt(why, "--sort-key may be given at most %u times", MR_SORT_KEYS_MAX);
        return -EINVAL;
    }
    for (; rc == 0 && order->keys_n < x->sort_keys_n; order->keys_n++)
        rc = mr__sort_key_parse(x->sort_keys[order->keys_n], &order->keys[order->keys_n], why);
    return rc;
}

int mr__extras_apply(struct job *j, const struct mr_settings *s, const struct programs *p, struct buf *why)
{
    const struct mr_extras *x = &s->extras;
    struct format *f = &j->format;
    struct decoder decoder;
    j->force = x->force;
    f->extended = f->tagged = true;
    f->compression = (enum mr_compression)x->compression;
    f->text = (struct text_format){
        .normalize = reads_text(f, x, p->map.app),
        .untouched = x->raw_input,
        .header = x->header,
        .encoding = x->encoding ? mr__strf("%s", x->encoding) : NULL,
    };
    f->order.by_mapper = p->map.app == &mr__app_sort;
    f->order.map_only = strcmp(j->reduce, "none") == 0;
    if (f->order.map_only) f->partition = MR_PARTITION_HASH;
    if (p->reduce.app == &mr__app_sort && !f->order.by_mapper) f->sort_values = true;
    int rc = mr__decoder_open(&decoder, (struct slice){0}, x->encoding, why);
    mr__decoder_close(&decoder);
    return rc < 0 ? rc : parse_keys(&f->order, x, why);
}

/* Settings that came after release 0.2.0 are tagged fields: u8 tag and bytes32 value, in ascending order of the tags.
 * A setting that has its default value is left out. A job with an unknown tag is refused. */
enum tag {
    TAG_PRESENT = 1, /* empty; it marks a job that has no other tagged field */
};

/* Appends the field unless `value` is empty, and clears `value`. */
static void put_field(struct buf *b, enum tag tag, struct buf *value)
{
    if (value->n == 0 && tag != TAG_PRESENT) return;
    put_u8(b, (uint8_t)tag);
    put_slice32(b, buf_slice(value));
    buf_clear(value);
}

static void encode_fields(struct buf *b, const struct job *j)
{
    struct buf value = {0};
    put_field(b, TAG_PRESENT, &value);
    buf_free(&value);
}

void mr__extras_encode(struct buf *b, const struct job *j)
{
    const struct format *f = &j->format;
    put_u32(b, j->maps);
    put_u8(b, j->force);
    put_u8(b, f->text.normalize);
    put_u8(b, f->text.untouched);
    put_u8(b, f->text.header);
    put_u8(b, f->order.by_mapper);
    put_u8(b, f->order.map_only);
    put_u8(b, (uint8_t)f->compression);
    mr__put_text(b, f->text.encoding);
    put_u8(b, (uint8_t)f->order.keys_n);
    for (uint32_t i = 0; i < f->order.keys_n; i++) mr__sort_key_encode(b, &f->order.keys[i]);
    if (f->tagged) encode_fields(b, j);
}

static uint8_t get_at_most(struct reader *r, uint8_t most)
{
    uint8_t value = get_u8(r);
    if (value > most) r->bad = true;
    return r->bad ? 0 : value;
}

static void decode_field(uint8_t tag, struct reader *value, struct job *j)
{
    switch (tag) {
    case TAG_PRESENT:
        j->format.tagged = true;
        break;
    default:
        value->bad = true;
    }
}

static void decode_fields(struct reader *r, struct job *j)
{
    for (uint8_t previous = 0; !r->bad && reader_left(r);) {
        uint8_t tag = get_u8(r);
        struct reader value = reader_of(get_slice32(r));
        if (!r->bad && tag > previous) decode_field(tag, &value, j);
        if (tag <= previous || !reader_done(&value) || !j->format.tagged) r->bad = true;
        previous = tag;
    }
}

void mr__extras_decode(struct reader *r, struct job *j)
{
    struct format *f = &j->format;
    f->extended = true;
    f->window = j->memory;
    j->maps = get_u32(r);
    j->force = get_at_most(r, 1);
    f->text.normalize = get_at_most(r, 1);
    f->text.untouched = get_at_most(r, 1);
    f->text.header = get_at_most(r, 1);
    f->order.by_mapper = get_at_most(r, 1);
    f->order.map_only = get_at_most(r, 1);
    f->compression = (enum mr_compression)get_at_most(r, MR_COMPRESS_ZSTD);
    f->text.encoding = mr__get_text(r);
    f->order.keys_n = get_at_most(r, MR_SORT_KEYS_MAX);
    for (uint32_t i = 0; i < f->order.keys_n; i++) mr__sort_key_decode(r, &f->order.keys[i]);
    decode_fields(r, j);
}
