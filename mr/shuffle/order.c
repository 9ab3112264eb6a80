/* order.c - see order.h. */
#include "mr/shuffle/order.h"

#include "mr/job/query.h"
#include "mr/job/types.h"
#include "mr/util.h"

/* Only with TAB as the separator do the fields of the value continue those of the key. */
static bool lies_in_value(const struct format *f, const struct sort_key *key)
{
    return mr__key_dialect(f).separator == '\t' && key->from.field > f->key_fields;
}

static bool reaches_value(const struct format *f, const struct sort_key *key)
{
    return mr__key_dialect(f).separator == '\t' && (key->to.field == 0 || key->to.field > f->key_fields);
}

bool mr__order_separates_keys(const struct format *f)
{
    return f->order.keys_n && !f->order.by_mapper && lies_in_value(f, &f->order.keys[0]);
}

static bool compares_whole_field(const struct sort_key *key, uint32_t field)
{
    bool ignores_characters =
        key->from.character > 1 || key->to.character || (key->flags & (SORT_FOLD | SORT_DICTIONARY | SORT_PRINTABLE));
    return !ignores_characters && key->from.field <= field && (key->to.field == 0 || field <= key->to.field);
}

bool mr__order_regroups_ties(const struct format *f)
{
    uint32_t leading = 0;
    while (leading < f->order.keys_n && !lies_in_value(f, &f->order.keys[leading])) leading++;
    if (f->order.by_mapper || leading == 0 || leading == f->order.keys_n) return false;
    for (uint32_t field = 1; field <= f->key_fields; field++) {
        bool compared = false;
        for (uint32_t i = 0; i < leading; i++) compared |= compares_whole_field(&f->order.keys[i], field);
        if (!compared) return true;
    }
    return false;
}

static void append_key(struct collator *c, const struct format *f, const struct sort_key *key, struct slice text)
{
    size_t index = (size_t)(key - f->order.keys);
    const struct mr_type *type =
        c->types ? mr__type_of_key(&c->types->types, &c->types->columns, key, key->flags) : NULL;
    if (type)
        mr__collator_append_typed(c, index, type, key, text);
    else
        mr__collator_append_key(c, index, key->flags, mr__collator_select(c, key, text));
}

/* The leading sort keys order the pair's key, and the key itself breaks their ties, which keeps equal keys together.
 * The sort keys that reach into the value then order the values. Returns the length of the part before those. */
static size_t encode(struct order_wrapper *w, const struct format *f, struct slice key, struct slice value)
{
    const struct sort_key *next = f->order.keys;
    const struct sort_key *end = next + f->order.keys_n;
    struct collator *c = &w->collator;
    c->dialect = mr__key_dialect(f);
    c->pads = f->table.key_texts[0] || f->table.columns || mr__divides_at_blanks(f); /* Identity has checked the row. */
    c->has_limit = mr__limit(f) != UINT64_MAX;
    if (f->table.rules && !c->types) c->types = mr__field_types_new(f);
    if (!f->sums && !mr__rules(f)->types_pairs)
        c->numbers = f->table.layout.numbers ? f->table.layout.numbers : NUMBERS_FOUND;
    for (; next < end && !lies_in_value(f, next); next++) append_key(c, f, next, key);
    if (next > f->order.keys) mr__collator_append(c, 0, key);
    size_t grouping = c->out.n;
    buf_clear(&w->value);
    put_bytes(&w->value, key);
    if (value.p) put_u8(&w->value, '\t'); /* A line without a TAB has no value at all. */
    put_bytes(&w->value, value);
    for (const struct sort_key *k = f->order.keys; k < end; k++)
        if (k >= next || reaches_value(f, k)) append_key(c, f, k, buf_slice(&w->value));
    return grouping ? grouping : c->out.n;
}

struct slice mr__order_wrap(struct order_wrapper *w, const struct format *f, struct slice *key, struct slice *value)
{
    struct slice original = *key;
    buf_clear(&w->collator.out);
    size_t grouping = f->order.keys_n ? encode(w, f, *key, *value) : 0;
    buf_clear(&w->value);
    put_slice32(&w->value, *key);
    put_bytes(&w->value, *value);
    *key = buf_slice(&w->collator.out);
    *value = buf_slice(&w->value);
    return f->partition == MR_PARTITION_RANGE ? slice_of(key->p, grouping) : original;
}

void mr__order_free(struct order_wrapper *w)
{
    mr__collator_free(&w->collator);
    buf_free(&w->value);
}

static bool next_unwrapped(struct sorted *s, struct slice *key, struct slice *value)
{
    struct sorted *stored = container_of(s, struct order_reader, sorted)->stored;
    bool more = stored->next(stored, key, value);
    s->err = stored->err;
    if (!more) return false;
    struct reader r = reader_of(*value);
    *key = get_slice32(&r);
    *value = get_bytes(&r, reader_left(&r));
    if (r.bad) s->err = QE_CORRUPT;
    return !r.bad;
}

struct sorted *mr__order_unwrap(const struct format *f, struct sorted *stored, struct order_reader *space)
{
    *space = (struct order_reader){.sorted.next = next_unwrapped, .stored = stored};
    return mr__order_wraps(f) ? &space->sorted : stored;
}
