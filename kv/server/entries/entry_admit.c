/* entry_admit.c - see entry_admit.h. */
#include "kv/server/entries/entry_admit.h"

#include "kv/store/identities/confine.h"
#include "kv/store/entries/entry_reserve.h"

bool kv__entries_to_reserve(const struct kv_server *s, const struct kv_op *op, struct buf *out)
{
    if (op->code != KV_ENTRY_CHANGE || !kv__full_disk_error(s->store, op) || !kv__reserve_admit(s->store, op))
        return false;
    struct kv_op tagged = *op;
    tagged.flags |= KV_ENTRIES_RESERVE;
    kv_op_encode(&tagged, out, NULL);
    return true;
}

bool kv__entries_need_releases(const struct kv_server *s, const struct kv_op *op)
{
    struct kv__entries v;
    struct fs_volume volume;
    if (op->code != KV_ENTRY_CHANGE || kv__entries_open(&s->store->fs, op->name, &v)) return false;
    return kv__entry_reserve_load(&v).keys && fs_volume_get(v.fs, v.volume, &volume) &&
           volume.unlinked.files >= KV_RESERVE_PUT / 8;
}

static int read_at_once(void *node, struct node_range range, uint8_t *out)
{
    return node_try_payload(node, range.index, range.off, range.n, out);
}

static bool may_contain(const struct kv_server *s, const struct fs_attr *file, struct slice value)
{
    struct kv__result res = {0};
    if (file->size != value.n) return false;
    bool is_read = kv__query_contents(s->store, file->ino, (uint32_t)value.n, &res) == 0 &&
                   kv__piece_portion(&res, 0, KV_READ_PIECES) == res.npieces &&
                   kv__result_fill(&res, 0, s->config.expand, read_at_once, s->node) == 0;
    bool differs = is_read && !slice_eq(buf_slice(&res.data), value);
    kv__result_free(&res);
    return !differs;
}

/* A comparison must reveal nothing about another volume. */
static bool may_read(const struct kv__store *st, uint64_t session, const struct kv_op *op)
{
    struct kv__confinement confinement;
    if (!kv__session_load(st->map, session, &(struct kv__session){0})) return false;
    return !kv__confinement_load(st, session, &confinement) || kv__confine(st, &confinement, op) == 0;
}

bool kv__entries_may_be_equal(const struct kv_server *s, uint64_t session, const struct kv_op *op)
{
    struct reader in = reader_of(op->data);
    struct kv_entry_step step;
    struct fs_entry file;
    struct buf path = {0};
    bool may_be_equal = false;
    if (op->code != KV_ENTRY_CHANGE || !(op->flags & KV_ENTRIES_COMPARES) || !may_read(s->store, session, op))
        return false;
    for (unsigned n = 0; !may_be_equal && n < KV_ENTRY_STEPS_MAX && kv_entry_step_next(&in, &step); n++)
        if (kv_entry_step_is_compared(&step) && fs_entry_find(&s->store->fs, op->name, step.key, &path, &file) == 0)
            may_be_equal = may_contain(s, &file.attr, step.value);
    buf_free(&path);
    return may_be_equal;
}
