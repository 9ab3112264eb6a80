/* in_use.c - see in_use.h. */
#include "cli/backup/in_use.h"

#include <stdlib.h>

#include "cli/lock_list.h"

enum { SHOWN_MAX = 10 };

static int by_bytes(const void *a, const void *b) { return memcmp(a, b, sizeof(uint64_t)); }

static bool has_file(const struct buf *files, uint64_t ino)
{
    uint8_t key[sizeof ino];
    store_u64(key, ino);
    return bsearch(key, files->p, files->n / sizeof key, sizeof key, by_bytes) != NULL;
}

static bool is_same_holder(const struct kv_lock_entry *a, const struct kv_lock_entry *b)
{
    return a->ino == b->ino && a->lock.session == b->lock.session && a->lock.pid == b->lock.pid;
}

static void print_holder(const struct kv_lock_entry *e, const char *prefix)
{
    const char *path = (const char *)e->path.p, *mount = (const char *)e->mount.p;
    if (lock_is_delegation(&e->lock))
        fail(0, "%s/%.*s may be locked on the mount '%.*s', which has not reported its locks", prefix, (int)e->path.n,
             path, (int)e->mount.n, mount);
    else
        fail(0, "%s/%.*s is locked by process %u on the mount '%.*s'", prefix, (int)e->path.n, path, e->lock.pid,
             (int)e->mount.n, mount);
}

int in_use_report(struct cli_client *client, uint64_t timeout_ms, struct buf *files, const char *prefix)
{
    struct buf entries = {0};
    struct kv_lock_entry entry, previous = {0};
    int holders = 0;
    if (files->n == 0) return 0;
    qsort(files->p, files->n / sizeof(uint64_t), sizeof(uint64_t), by_bytes);
    int status = lock_list_fetch(client, timeout_ms, &entries);
    for (struct reader in = reader_of(buf_slice(&entries)); status >= 0 && kv_lock_entry_next(&in, &entry);) {
        bool holds = entry.lock.state == KV_LOCK_HELD || lock_is_delegation(&entry.lock);
        if (!holds || is_same_holder(&entry, &previous) || !has_file(files, entry.ino)) continue;
        if (++holders <= SHOWN_MAX) print_holder(&entry, prefix);
        previous = entry;
    }
    if (holders > SHOWN_MAX) fail(0, "%s`quorumfs locks` lists %d more", prefix, holders - SHOWN_MAX);
    buf_free(&entries);
    return status < 0 ? status : holders;
}
