/* in_use.c - see in_use.h. */
#include "cli/backup/in_use.h"

#include <stdlib.h>

#include "admin/client/volumes.h"
#include "base/format.h"
#include "base/scoped.h"
#include "cli/lock_list.h"
#include "kv/path.h"
#include "kv/pid_lock.h"
#include "util/text.h"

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
        notice("%s/%.*s may be locked on the mount '%.*s', which has not reported its locks", prefix, (int)e->path.n,
               path, (int)e->mount.n, mount);
    else
        notice("%s/%.*s is locked by process %u on the mount '%.*s'", prefix, (int)e->path.n, path, e->lock.pid,
               (int)e->mount.n, mount);
}

static bool is_file_lock(const struct kv_lock *lock)
{
    return (lock->state == KV_LOCK_HELD || lock_is_delegation(lock)) && !kv_is_volume_lock(lock);
}

/* The list has at most one name of each file. */
int in_use_suspect(struct cli_client *client, struct backup_cmd *cmd, const char *path)
{
    SCOPED_BUF entries = {0}, elsewhere = {0};
    struct kv_lock_entry entry;
    uint64_t previous = 0;
    int found = lock_list_fetch(client, cmd->timeout_ms, &entries);
    if (found > 0) found = 0;
    for (struct reader in = reader_of(buf_slice(&entries)); !found && kv_lock_entry_next(&in, &entry);) {
        if (!is_file_lock(&entry.lock) || kv_locked_file(entry.ino) == previous) continue;
        found = !entry.path.n || kv_path_contains(slice_str(path + 1), entry.path);
        put_u64(&elsewhere, previous = kv_locked_file(entry.ino));
    }
    if (!found) found = backup_any_linked(cmd, buf_slice(&elsewhere));
    return found;
}

int in_use_report(struct cli_client *client, uint64_t timeout_ms, struct buf *files, const char *prefix)
{
    SCOPED_BUF entries = {0};
    struct kv_lock_entry entry, previous = {0};
    int holders = 0;
    if (files->n == 0) return 0;
    qsort(files->p, files->n / sizeof(uint64_t), sizeof(uint64_t), by_bytes);
    int status = lock_list_fetch(client, timeout_ms, &entries);
    for (struct reader in = reader_of(buf_slice(&entries)); status >= 0 && kv_lock_entry_next(&in, &entry);) {
        if (!is_file_lock(&entry.lock) || is_same_holder(&entry, &previous)) continue;
        if (!has_file(files, kv_locked_file(entry.ino))) continue;
        if (++holders <= SHOWN_MAX) print_holder(&entry, prefix);
        previous = entry;
    }
    if (holders > SHOWN_MAX) notice("%s`quorumfs locks` lists %d more", prefix, holders - SHOWN_MAX);
    return status < 0 ? status : holders;
}

void in_use_report_volumes(struct cli_client *client, uint64_t timeout_ms, const char *path)
{
    const struct slice tree = slice_str(path + 1);
    SCOPED_BUF list = {0};
    struct kv_volume_holder holder;
    int holders = 0, err = volumes_fetch_holders(client, timeout_ms, 0, &list);
    for (struct reader in = reader_of(buf_slice(&list)); !err && kv_volume_holder_next(&in, &holder);) {
        if (!kv_path_contains(tree, holder.key) && !kv_path_contains(holder.key, tree)) continue;
        if (++holders <= SHOWN_MAX)
            notice("warning: /%s is held by '%s'", text_show(holder.key).text, text_show(holder.mount).text);
    }
    if (holders > SHOWN_MAX) notice("warning: `quorumfs volume list` shows %d more", holders - SHOWN_MAX);
}

/* ---- keys ---- */

static void print_key(const struct kv_entry_lock *lock, const char *before, const char *after)
{
    const struct kv_entry_session *s = &lock->holder;
    notice("%s/%.*s is locked by the session %s ('%.*s') on %.*s%s", before, (int)lock->path.n,
           (const char *)lock->path.p, kv_uuid_format(s->id, (char[KV_UUID_TEXT]){0}), (int)s->name.n,
           (const char *)s->name.p, (int)s->node.n, (const char *)s->node.p, after);
}

static struct slice top_directory_of(const struct kv_entry_lock *lock)
{
    const struct slice key = slice_after(lock->path, lock->volume.n + 1);
    const uint8_t *slash = memchr(key.p, '/', key.n);
    return slash ? slice_of(lock->path.p, (size_t)(slash - lock->path.p)) : lock->path;
}

int in_use_report_keys(struct cli_client *client, uint64_t timeout_ms, const char *path, const char *prefix)
{
    const struct slice tree = slice_str(path + 1);
    SCOPED_BUF locks = {0};
    struct kv_entry_lock lock;
    int holders = 0, neighbors = 0, err = lock_list_fetch_keys(client, timeout_ms, &locks);
    for (struct reader in = reader_of(buf_slice(&locks)); !err && kv_entry_lock_next(&in, &lock);) {
        if (kv_path_contains(tree, lock.path)) {
            if (++holders <= SHOWN_MAX) print_key(&lock, prefix, "");
        } else if (kv_path_contains(top_directory_of(&lock), tree) && ++neighbors <= SHOWN_MAX) {
            print_key(&lock, "warning: ", "; restart that program if it also uses the replaced keys");
        }
    }
    if (holders > SHOWN_MAX) notice("%s`quorumfs locks` lists %d more", prefix, holders - SHOWN_MAX);
    return err ? err : holders;
}

int in_use_suspend_locking(struct cli_client *client, uint64_t timeout_ms, const char *path, uint64_t *wait_ns)
{
    const struct kv_op op = {.code = KV_ENTRY_SESSION_CHANGE, .mode = KV_SESSIONS_SUSPEND, .data = slice_str(path + 1)};
    SCOPED_BUF reply = {0};
    int err = cli_call(client, &op, timeout_ms, NULL, &reply);
    if (!err && reply.n != sizeof *wait_ns) err = QE_FRAME;
    if (!err) *wait_ns = max_u64(*wait_ns, load_u64(reply.p));
    return err;
}

int in_use_end_sessions(struct cli_client *client, uint64_t timeout_ms, const char *path, uint64_t *wait_ns)
{
    SCOPED_BUF locks = {0}, request = {0};
    struct omap *ended = omap_new();
    struct kv_entry_lock lock;
    struct kv_op op;
    int err = lock_list_fetch_keys(client, timeout_ms, &locks);
    for (struct reader in = reader_of(buf_slice(&locks)); !err && kv_entry_lock_next(&in, &lock);) {
        const struct slice id = slice_of(lock.holder.id.bytes, sizeof lock.holder.id.bytes);
        if (!kv_path_contains(slice_str(path + 1), lock.path) || omap_get(ended, id, &(struct slice){0})) continue;
        omap_put(ended, id, (struct slice){0});
        *wait_ns = max_u64(*wait_ns, kv_lock_delay_of(&lock.holder));
        err = kv_op_entry_session(lock.volume, KV_SESSIONS_DESTROY, &lock.holder, &request, &op);
        if (!err) err = cli_call(client, &op, timeout_ms, NULL, NULL);
        if (!err)
            notice("ended the session %s, which held /%.*s, so that its program reads its keys again",
                   kv_uuid_format(lock.holder.id, (char[KV_UUID_TEXT]){0}), (int)lock.path.n,
                   (const char *)lock.path.p);
    }
    omap_free(ended);
    return err;
}
