/* takeover.c - rebuilds a mount's state from the ledger of its predecessor.
 *
 * The session continues in both cases. After a crash, only what is open, locked or marked is known. The consequences
 * are written to the ledger before anything else is changed, so a second crash at any point has the same result.
 *
 * After a crash, requests in flight fail, because resending them needs Linux 6.9 and a journal. However, the kernel
 * copies the start of each request into the ledger, so a crash cannot lose a close. */
#include "mount/cache/programs.h"
#include "mount/caller/program.h"
#include "mount/exclusive.h"
#include "mount/former_holders.h"
#include "mount/journals.h"
#include "mount/kernel/mappings.h"
#include "mount/locks.h"
#include "mount/lost_writers.h"
#include "mount/ops/ops.h"
#include "mount/pid_file.h"
#include "util/fatal.h"

#include <linux/fuse.h>
#include <stdlib.h>
#include <unistd.h>

/* ---- after a crash ---- */

static void report_to_handles(struct ledger *l)
{
    for (struct slot *s = l->slots; s < l->slots + l->count; s++)
        if (s->kind == SLOT_FILE || s->kind == SLOT_DIRECTORY) s->loss_unreported = true;
}

/* Returns whether changes may have been lost. */
static bool lose_changes(struct mount *m)
{
    struct mount_ledger *head = m->ledger.head;
    bool lost = head->changed > head->committed;
    if (lost) {
        head->loss_unreported = true;
        report_to_handles(&m->ledger);
        mount__writers_lose(&m->ledger);
        trace_error(m->trace, "write-back: the last changes before the crash may be lost; the next fsync fails");
    }
    for (uint32_t i = 0; i < m->ledger.count; i++) {
        struct slot *s = &m->ledger.slots[i];
        bool contents = s->kind == SLOT_FILE || s->kind == SLOT_CLOSED;
        if ((!contents && s->kind != SLOT_CHANGED) || s->change <= head->committed) continue;
        uint64_t ino = mount__inode_of(s->target);
        if (s->kind == SLOT_FILE) {
            s->fenced = s->lost_changes = true;
            trace_error(m->trace,
                        "write-back: changes to the open file with inode %llu may be lost; it must be reopened",
                        (unsigned long long)ino);
        }
        if (contents) cache_mark(m->cache, (struct cache_mark){CACHE_MARK_CONTENTS, ino, 0}, 0);
        cache_mark(m->cache, (struct cache_mark){CACHE_MARK_UNSYNCED, ino, 0}, 0);
    }
    return lost;
}

static bool marks_kept_pages(const struct slot *s) { return s->kind == SLOT_MARK && s->mark == CACHE_MARK_KEPT; }

/* Returns whether the predecessor had kept pages, or was writing the pages of a mapping. */
static bool lose_kept_pages(struct mount *m)
{
    bool lost = false;
    mount__ledger_mark_page_writes(&m->ledger);
    for (uint32_t i = 0; i < m->ledger.count; i++) {
        if (!marks_kept_pages(&m->ledger.slots[i])) continue;
        uint64_t ino = m->ledger.slots[i].target;
        for (struct slot *s = m->ledger.slots; s < m->ledger.slots + m->ledger.count; s++)
            if (s->kind == SLOT_FILE && s->target == ino) s->fenced = s->lost_changes = true;
        cache_mark(m->cache, (struct cache_mark){CACHE_MARK_UNSYNCED, ino, 0}, 0);
        lost = true;
    }
    return lost;
}

/* The kernel does not repeat a request that the crashed process had read. Without its FLUSH or RELEASE, a lock would
 * be held for ever. Returns the inode and lock owner of a FLUSH. */
static struct kv_held_lock finish_close(struct ledger *l)
{
    struct {
        struct fuse_in_header header;
        union {
            struct fuse_flush_in flush;
            struct fuse_release_in release;
        };
    } request;
    _Static_assert(sizeof request == sizeof l->head->request, "the ledger has both requests in full");
    memcpy(&request, l->head->request, sizeof request);
    bool releases = request.header.opcode == FUSE_RELEASE || request.header.opcode == FUSE_RELEASEDIR;
    const struct slot *slot = releases ? mount__slot_find(l, request.release.fh) : NULL;
    if (slot && (slot->kind == SLOT_FILE || slot->kind == SLOT_DIRECTORY)) mount__slot_free(l, request.release.fh);
    if (request.header.opcode != FUSE_FLUSH) return (struct kv_held_lock){0};
    return (struct kv_held_lock){.ino = request.header.nodeid, .lock.owner = request.flush.lock_owner};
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
    if (!m->ledger.head->restarts || (ino != m->root.ino && ino != FS_ROOT_INO)) return false;
    bool connected = kv_client_session(m->client) && !kv_client_succeeding(m->client);
    if (connected || !program__is_umount(fuse_req_ctx(req)->pid)) return false;
    mount__answer_err(req, -ENOTCONN);
    return true;
}

/* ---- in both cases ---- */

static void restore_marks(struct mount *m)
{
    for (uint32_t i = 0; i < m->ledger.count; i++) {
        const struct slot *s = &m->ledger.slots[i];
        if (s->kind != SLOT_MARK || marks_kept_pages(s)) continue;
        cache_mark(m->cache, (struct cache_mark){s->mark, s->target, s->detail}, mount__slot_id(&m->ledger, i));
    }
}

/* After an upgrade, the pages are in the saved state, and loading them makes new marks. */
static void drop_kept_marks(struct mount *m, bool crashed)
{
    for (uint32_t i = 0; i < m->ledger.count; i++) {
        if (!marks_kept_pages(&m->ledger.slots[i])) continue;
        if (crashed) kept_log_crash(m->kept, m->ledger.slots[i].target);
        mount__slot_free(&m->ledger, mount__slot_id(&m->ledger, i));
    }
}

/* The new cache numbers its changes from the start. */
static void reset_change_numbers(struct ledger *l)
{
    for (uint32_t i = 0; i < l->count; i++)
        if (l->slots[i].kind == SLOT_FILE) l->slots[i].change = 0;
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
        if (l->slots[i].kind == SLOT_CLOSED || l->slots[i].kind == SLOT_CHANGED) mount__slot_free(l, id);
        if (l->slots[i].kind == SLOT_SYNCED) mount__journal_restore(m, id);
        if (l->slots[i].kind == SLOT_LOOKUP || l->slots[i].kind == SLOT_WRITER) mount__slot_free(l, id);
        if (l->slots[i].kind == SLOT_LOST_WRITER || l->slots[i].kind == SLOT_INFORMED) mount__writers_restore(m, id);
    }
    for (uint32_t i = 0; i < l->count; i++)
        if (l->slots[i].kind == SLOT_FORMER_HOLDER || l->slots[i].kind == SLOT_OPENER)
            mount__holders_restore(m, mount__slot_id(l, i));
    list_for_each(link, &m->handles)
    {
        const struct handle *h = container_of(link, struct handle, link);
        if (mount__handle_executes(m, h)) cache_program_begins(m->cache, h->node->ino);
        if (mount__handle_has_written(m, h)) cache_writer_begins(m->cache, h->node->ino);
    }
}

/* A server outside the write-back volumes has the lock of its pid file, which protects only the server's own changes.
 * Returns whether the mount has such locks and no others, and none of those servers has lost a change. */
static bool has_only_unharmed_servers(struct mount *m)
{
    const struct ledger *l = &m->ledger;
    bool found = false;
    if (!l->head->follows_volumes || l->head->volume) return false;
    for (uint32_t i = 0; i < l->count; i++) {
        const struct slot s = l->slots[i];
        if (s.kind != SLOT_LOCK_OWNER) continue;
        const struct slot *file = mount__slot(l, s.target);
        if (file->kind != SLOT_PID_FILE || !mount__writers_spare(m, (pid_t)file->pid)) return false;
        found = true;
    }
    return found;
}

/* Locks protect changes, so programs must not go on under them if some changes may be missing. */
static void recover(struct mount *m)
{
    fatal_unless(ftruncate(m->ledger.fd, mount__ledger_end(&m->ledger)) == 0, "resize the mount's memory file");
    const bool lost_changes = lose_changes(m), lost_pages = lose_kept_pages(m);
    const struct kv_held_lock flushed = finish_close(&m->ledger);
    restore_slots(m);
    mount__held_restore(m, &flushed);
    mount__exclusive_keep(m);
    distrust_pages(m);
    mount__mappings_take_over(m, true);
    if (lost_pages || (lost_changes && !has_only_unharmed_servers(m))) {
        mount__lock_lease_outwait(m);
        mount__fence_lose_locks(m, "the file locks were lost in the crash");
    }
    reset_change_numbers(&m->ledger);
    m->nodes.incomplete = true;
    kv_locks_reclaim(m->locks.client, !mount__sweeps_are_idle(m));
    drop_kept_marks(m, true);
}

/* ---- after an upgrade ---- */

static void load_saved_state(struct mount *m)
{
    struct ledger *l = &m->ledger;
    struct buf saved = {0};
    size_t size = l->head->saved_size;
    fatal_unless(pread(l->fd, buf_extend(&saved, size), size, mount__ledger_end(l)) == (ssize_t)size,
                 "read the mount's memory file");
    fatal_unless(ftruncate(l->fd, mount__ledger_end(l)) == 0, "resize the mount's memory file");
    l->head->saved_size = 0;
    l->head->upgrades++;
    struct reader in = reader_of(buf_slice(&saved));
    drop_kept_marks(m, false);
    mount__state_load(m, &in);
    mount__held_renew(m);
    mount__mappings_take_over(m, false);
    m->nodes.incomplete |= l->head->nodes_incomplete != 0;
    m->upgrade.replaying = true;
    while (reader_left(&in) && !in.bad) mount__replay(m, get_slice32(&in));
    m->upgrade.replaying = false;
    check(reader_done(&in));
    buf_free(&saved);
    kv_locks_continue(m->locks.client);
}

static void continue_session(struct mount *m)
{
    struct mount_ledger *head = m->ledger.head;
    struct kv_position position = head->position;
    if (!head->saved_size) {
        position.session = head->client.session;
        position.next_seq = head->client.next_seq;
    }
    kv_client_report_restarts(m->client, head->restarts);
    kv_client_continue(m->client, &position);
}

void mount__take_over(struct mount *m)
{
    struct mount_ledger *head = m->ledger.head;
    continue_session(m);
    head->version = MOUNT_LEDGER_VERSION; /* The guard is of this program by now. */
    restore_marks(m);
    if (head->saved_size) {
        reset_change_numbers(&m->ledger);
        restore_slots(m);
        load_saved_state(m);
    } else {
        recover(m);
    }
    mount__request_dispatched(&m->ledger);
    cache_unpause(m->cache);
    mount__pid_files_take_over(m);
    mount__owed_soon(m, 0);
}
