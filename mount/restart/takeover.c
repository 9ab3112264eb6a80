/* takeover.c - rebuilds a mount's state from the ledger of its predecessor.
 *
 * After a crash, the session is lost and only what is open or marked is known. The consequences are written to
 * the ledger before anything else is changed, so a second crash at any point has the same result. */
#include "mount/locks.h"
#include "mount/ops/ops.h"
#include "mount/proc_status.h"

#include <stdlib.h>
#include <unistd.h>

void mount__replay(struct mount *m, struct slice request)
{
    struct fuse_buf input = m->in;
    m->in = (struct fuse_buf){.mem = xmalloc(request.n), .size = request.n};
    memcpy(m->in.mem, request.p, request.n);
    fuse_session_process_buf(m->se, &m->in);
    free(m->in.mem);
    m->in = input;
}

/* ---- after a crash ---- */

static void lose_locks(struct mount *m)
{
    struct slot *first = m->ledger.slots, *end = first + m->ledger.count;
    bool held = false;
    for (const struct slot *s = first; s < end; s++) held |= s->kind == SLOT_HOLDER;
    if (!held) return;
    trace_error(m->trace, "mount: the file locks were lost in the crash; "
                          "files that are open now fail with EIO until they are reopened");
    for (struct slot *s = first; s < end; s++) s->fenced |= s->kind == SLOT_FILE;
    for (struct slot *s = first; s < end; s++)
        if (s->kind == SLOT_HOLDER) s->kind = SLOT_FORMER_HOLDER;
}

static void lose_changes(struct mount *m)
{
    struct mount_ledger *head = m->ledger.head;
    if (head->changed > head->committed) {
        head->loss_unreported = true;
        trace_error(m->trace, "write-back: the last changes before the crash may be lost; the next fsync fails");
    }
    for (uint32_t i = 0; i < m->ledger.count; i++) {
        struct slot *s = &m->ledger.slots[i];
        if ((s->kind != SLOT_FILE && s->kind != SLOT_CLOSED) || s->change <= head->committed) continue;
        uint64_t ino = mount__inode_of(s->target);
        if (s->kind == SLOT_FILE) {
            s->fenced = s->lost_changes = true;
            trace_error(m->trace,
                        "write-back: changes to the open file with inode %llu may be lost; it must be reopened",
                        (unsigned long long)ino);
        }
        cache_mark(m->cache, (struct cache_mark){CACHE_MARK_CONTENTS, ino, 0}, 0);
        cache_mark(m->cache, (struct cache_mark){CACHE_MARK_UNSYNCED, ino, 0}, 0);
    }
}

/* The kernel may have any pages and any size of an open file. The next GETATTR or read corrects both. */
static void distrust_pages(struct mount *m)
{
    list_for_each(l, &m->handles)
    {
        struct pages *pages = &container_of(l, struct handle, link)->node->pages;
        pages->fills = 1;
        pages->known = pages->oversize = true;
    }
}

/* A script may kill the nodes and the mount, and then run umount(8), which first asks the mount about its root. */
bool mount__let_unmount(fuse_req_t req, uint64_t ino)
{
    const struct mount *m = fuse_req_userdata(req);
    struct proc_status caller;
    if (!m->ledger.head->restarts || (ino != m->root.ino && ino != FS_ROOT_INO)) return false;
    if (kv_client_session(m->client) || !proc_status(fuse_req_ctx(req)->pid, &caller)) return false;
    if (strcmp(caller.name, "umount") != 0) return false;
    mount__answer_err(req, -ENOTCONN);
    return true;
}

/* ---- in both cases ---- */

static void restore_marks(struct mount *m)
{
    for (uint32_t i = 0; i < m->ledger.count; i++) {
        const struct slot *s = &m->ledger.slots[i];
        if (s->kind != SLOT_MARK) continue;
        cache_mark(m->cache, (struct cache_mark){s->mark, s->target, s->detail}, mount__slot_id(&m->ledger, i));
    }
}

/* The new cache numbers its changes from the start. */
static void reset_change_numbers(struct ledger *l)
{
    for (uint32_t i = 0; i < l->count; i++)
        if (l->slots[i].kind != SLOT_MARK) l->slots[i].change = 0;
    l->head->changed = 0;
    l->head->committed = 0;
}

static void restore_slots(struct mount *m)
{
    struct ledger *l = &m->ledger;
    for (uint32_t i = 0; i < l->count; i++) {
        uint64_t id = mount__slot_id(l, i);
        if (l->slots[i].kind == SLOT_FILE) l->objects[i] = mount__handle_restore(m, id);
        if (l->slots[i].kind == SLOT_DIRECTORY) l->objects[i] = mount__dir_restore(m, id);
        if (l->slots[i].kind == SLOT_CLOSED) mount__slot_free(l, id);
        if (l->slots[i].kind == SLOT_FORMER_HOLDER) mount__fence_restore_holder(m, id);
    }
}

/* ---- after an upgrade ---- */

static void load_saved_state(struct mount *m, uint32_t version)
{
    struct ledger *l = &m->ledger;
    struct buf saved = {0};
    size_t size = l->head->saved_size;
    check(pread(l->fd, buf_extend(&saved, size), size, mount__ledger_end(l)) == (ssize_t)size);
    check(ftruncate(l->fd, mount__ledger_end(l)) == 0);
    l->head->saved_size = 0;
    l->head->upgrades++;
    struct reader in = reader_of(buf_slice(&saved));
    mount__state_load(m, version, &in);
    m->upgrade.replaying = true;
    while (reader_left(&in) && !in.bad) mount__replay(m, get_slice32(&in));
    m->upgrade.replaying = false;
    check(reader_done(&in));
    buf_free(&saved);
    kv_locks_continue(m->locks.client);
    cache_unpause(m->cache);
    mount__owed_soon(m, 0);
}

void mount__take_over(struct mount *m)
{
    struct mount_ledger *head = m->ledger.head;
    bool crashed = head->saved_size == 0;
    uint32_t version = head->version;
    head->version = MOUNT_LEDGER_VERSION; /* The guard is of this program by now. */
    if (head->root) {
        m->root.ino = head->root;
        cache_set_root(m->cache, head->root);
    }
    restore_marks(m);
    if (crashed) {
        check(ftruncate(m->ledger.fd, mount__ledger_end(&m->ledger)) == 0);
        lose_locks(m);
        lose_changes(m);
    }
    reset_change_numbers(&m->ledger);
    restore_slots(m);
    if (crashed)
        distrust_pages(m);
    else
        load_saved_state(m, version);
}
