/* namesakes.c - see namesakes.h. */
#include "kv/store/locks/namesakes.h"

static bool hash_first_path(void *hash, struct slice path)
{
    *(uint64_t *)hash = hash64(0, path.p, path.n) | 1;
    return false;
}

uint64_t kv__lock_path_hash(const struct kv__store *st, uint64_t ino)
{
    uint64_t hash = 0;
    if (st->level >= LEVEL_0_11) fs_keys(&st->fs, ino, hash_first_path, &hash);
    return hash;
}

static bool takes_lock(const struct kv_op *op)
{
    struct reader in = reader_of(op->data);
    struct kv_lock request;
    if (op->code != KV_LOCK || op->mode > LOCK_WAIT) return false;
    return kv__lock_decode(&in, &request) && request.type != KV_LOCK_NONE;
}

/* A session also waits for its own delegations once they are recalled. Otherwise a program that locks and removes one
 * file after another would keep the other mounts out. */
void kv__namesakes_find(const struct kv__store *st, const struct kv_op *op, struct buf *inos)
{
    struct lock_namesake at = {.path_hash = takes_lock(op) ? kv__lock_path_hash(st, op->ino) : 0};
    while (at.path_hash && kv__lock_seek_namesake(st->map, &at)) {
        if (at.session == st->cur.id) {
            at = (struct lock_namesake){.path_hash = at.path_hash, .session = at.session + 1};
            if (!at.session) return;
        } else {
            put_u64(inos, at.ino++);
        }
    }
}
