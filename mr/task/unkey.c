/* unkey.c - see unkey.h. mr/rows/apps/sort.c and mr/rows/apps/grep.c make the keys. */
#include "mr/task/unkey.h"

#include "mr/define/validate.h"
#include "mr/job/query.h"
#include "mr/util.h"

static bool repeats(struct mr_unkey *u, struct slice key)
{
    if (u->has_previous && slice_eq(key, buf_slice(&u->previous))) return true;
    u->has_previous = true;
    buf_clear(&u->previous);
    put_bytes(&u->previous, key);
    return false;
}

static bool divide_group(const struct format *f, struct slice *key, struct slice *value)
{
    struct dialect d = {.separator = '\t', .csv = mr__has_quotes(f)};
    *key = slice_of(value->p, mr__fields_length(d, *value, (uint32_t)f->table.query->keys_n));
    *value = slice_after(*value, min_u64(key->n + 1, value->n));
    return true;
}

static bool next_line(struct sorted *s, struct slice *key, struct slice *value)
{
    struct mr_unkey *u = container_of(s, struct mr_unkey, sorted);
    bool more;
    while ((more = u->keyed->next(u->keyed, key, value)) && u->unique && repeats(u, *key)) continue;
    s->err = u->keyed->err;
    if (!more) return false;
    if (mr__sorts_groups(u->format)) return divide_group(u->format, key, value);
    buf_clear(&u->line);
    buf_reserve(&u->line, 1);
    if (u->key_starts_record)
        put_bytes(&u->line, *key);
    else if (!u->format->order.by_mapper && key->n > sizeof(uint64_t))
        buf_printf(&u->line, "%.*s:%llu:", (int)key->n, key->p,
                   (unsigned long long)load_be64(key->p + key->n - sizeof(uint64_t)));
    put_bytes(&u->line, *value);
    mr__format_line(u->format, buf_slice(&u->line), key, value);
    if (value->n == 0) *key = buf_slice(&u->line); /* A final TAB belongs to the line. */
    return true;
}

struct sorted *mr__unkey_begin(struct mr_unkey *u, const struct format *f, struct sorted *keyed)
{
    *u = (struct mr_unkey){.sorted.next = next_line,
                           .keyed = keyed,
                           .format = f,
                           .unique = f->order.by_mapper && mr__flag_is_set(f, "unique"),
                           .key_starts_record = !mr__has_binary_keys(f) && !mr__format_param(f, "key")};
    return &u->sorted;
}

void mr__unkey_end(struct mr_unkey *u)
{
    buf_free(&u->previous);
    buf_free(&u->line);
}
