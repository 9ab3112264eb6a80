/* lost_writers.c - see lost_writers.h. */
#include "mount/lost_writers.h"

#include <stdlib.h>

#include "kv/proto/file_effect.h"
#include "mount/cache/modes.h"
#include "mount/caller/family.h"
#include "mount/caller/thread.h"

/* The target of a SLOT_WRITER has the user above the session. That of a SLOT_LOST_WRITER is one of the two. */
enum { USER_SHIFT = 32 };
static uint64_t user_key(uint32_t uid) { return (uint64_t)1 << USER_SHIFT | uid; }

struct lost_writers {
    struct omap *restricted, *informed;  /* the SLOT_LOST_WRITER and SLOT_INFORMED, by their targets */
    uint64_t first_created;              /* Inode numbers rise, so this and all higher ones are newer than the crash. */
    uint64_t noted_change, noted_writer; /* of the last SLOT_WRITER */
    uint32_t logged_at;
};

static void drop(struct mount *m, struct omap *index, uint64_t id)
{
    struct slice slot;
    if (!omap_get(index, ORDERED_KEY(id), &slot)) return;
    mount__slot_free(&m->ledger, load_u64(slot.p));
    omap_del(index, ORDERED_KEY(id));
}

/* The slot is dropped if its id has passed to a later process. */
static bool is_listed(struct mount *m, struct omap *index, pid_t id)
{
    struct slice slot;
    uint32_t started = 0;
    if (!omap_get(index, ORDERED_KEY((uint64_t)id), &slot)) return false;
    const uint32_t listed_at = mount__slot(&m->ledger, load_u64(slot.p))->listed_at;
    if (!id || !proc_is_own() || !family__started(id, &started) || started <= listed_at) return true;
    drop(m, index, (uint64_t)id);
    return false;
}

static bool is_restricted(struct mount *m, uint32_t uid, pid_t thread)
{
    struct omap *all = m->lost_writers->restricted;
    return omap_get(all, ORDERED_KEY(user_key(uid)), &(struct slice){0}) || is_listed(m, all, family__session(thread));
}

/* ---- before and in a crash ---- */

/* A page write has no caller. It counts for the file's owner, and for the thread that has opened its handle. */
static uint64_t writer_of(const struct request *r, const struct kv_reply *reply)
{
    const struct fuse_ctx *caller = fuse_req_ctx(r->req);
    const struct handle *h = r->fi.writepage ? mount__handle_of(r->req, &r->fi) : NULL;
    const pid_t thread = h && h->opener ? (pid_t)mount__slot(&r->m->ledger, h->opener)->pid : caller->pid;
    return (uint64_t)(h ? reply->attr.uid : caller->uid) << USER_SHIFT | (uint32_t)family__session(thread);
}

void mount__writers_note(const struct request *r, const struct kv_reply *reply)
{
    struct lost_writers *w = r->m->lost_writers;
    const struct mount_ledger *head = r->m->ledger.head;
    const uint64_t created = kv_created(&r->call.op, reply);
    if (created) w->first_created = min_u64(w->first_created, mount__inode_of(created));
    if (reply->index || head->changed <= head->committed) return; /* It is committed. */
    const uint64_t writer = writer_of(r, reply);
    if (writer == w->noted_writer && head->changed == w->noted_change) return;
    w->noted_writer = writer;
    w->noted_change = head->changed;
    mount__ledger_changed(&r->m->ledger, SLOT_WRITER, writer, head->changed);
}

void mount__writers_lose(struct ledger *l)
{
    for (uint32_t i = 0; i < l->count; i++) {
        const struct slot s = l->slots[i];
        if (s.kind == SLOT_INFORMED) mount__slot_free(l, mount__slot_id(l, i));
        if (s.kind != SLOT_WRITER || s.change <= l->head->committed) continue;
        struct slot lost = {.kind = SLOT_LOST_WRITER, .target = (uint32_t)s.target, .listed_at = family__now()};
        mount__slot_new(l, lost, NULL);
        lost.target = user_key((uint32_t)(s.target >> USER_SHIFT));
        mount__slot_new(l, lost, NULL);
    }
}

/* Of two slots for one id, the later one stays. */
void mount__writers_restore(struct mount *m, uint64_t slot)
{
    const struct slot s = *mount__slot(&m->ledger, slot);
    struct omap *index = s.kind == SLOT_INFORMED ? m->lost_writers->informed : m->lost_writers->restricted;
    struct slice other;
    if (omap_get(index, ORDERED_KEY(s.target), &other) &&
        mount__slot(&m->ledger, load_u64(other.p))->listed_at >= s.listed_at)
        return mount__slot_free(&m->ledger, slot);
    drop(m, index, s.target);
    omap_put(index, ORDERED_KEY(s.target), slice_of(&slot, sizeof slot));
}

/* ---- afterwards ---- */

static bool is_old(const struct mount *m, uint64_t id) { return mount__inode_of(id) < m->lost_writers->first_created; }

/* A log that has been open since before the crash is no source of a copy. Nor is a database beside the volumes that
 * write back, which differs from the target of shred(1) or dd(1) in being open for reading too. */
static bool continues_own_file(const struct request *r)
{
    if (r->call.op.code != KV_WRITE || !r->fi.fh) return false;
    const struct handle *h = mount__handle_of(r->req, &r->fi);
    return h->is_inherited || (!h->is_write_only && !cache_writes_back(r->m->cache, r->call.op.ino));
}

static bool destroys_old_bytes(const struct request *r)
{
    const struct kv_file_effect effect = kv_file_effect_of(&r->call.op);
    if (!effect.contents || effect.first >= effect.end || r->fi.writepage || !is_old(r->m, effect.ino)) return false;
    if (continues_own_file(r)) return false;
    const struct node *n = mount__node_find(r->m, effect.ino);
    return !n || !n->attr.ino || effect.first < n->attr.size;
}

static uint64_t file_at(const struct request *r, unsigned name)
{
    const uint64_t id = mount__dentry_get(&r->m->nodes.dentries, buf_slice(&r->dentry[name]));
    return id ? id : mount__dentry_get(&r->m->nodes.special, buf_slice(&r->dentry[name]));
}

/* The kernel has just looked the names up, so an unknown target is absent. */
static bool takes_old_name(const struct request *r)
{
    const enum kv_code code = r->call.op.code;
    if (code == KV_UNLINK || code == KV_RMDIR) return is_old(r->m, file_at(r, 0));
    return code == KV_RENAME && file_at(r, 1) && is_old(r->m, file_at(r, 1));
}

bool mount__writers_spare(struct mount *m, pid_t process)
{
    uid_t user;
    return proc_is_own() && family__user(process, &user) && !is_restricted(m, user, process);
}

bool mount__writers_refuse(const struct request *r)
{
    struct mount *m = r->m;
    struct lost_writers *w = m->lost_writers;
    if (!omap_count(w->restricted) || !(takes_old_name(r) || destroys_old_bytes(r))) return false;
    const pid_t caller = fuse_req_ctx(r->req)->pid;
    const uid_t user = fuse_req_ctx(r->req)->uid;
    if (!is_restricted(m, user, caller)) return false;
    if (is_listed(m, w->informed, proc_is_own() ? thread__process(caller) : 0)) return false;
    if (w->logged_at != family__now())
        trace_error(m->trace,
                    "write-back: refused to let process %d of user %u remove, replace or overwrite a file, because "
                    "the crash may have lost its copy; check the latest copies, and run `sync %s` as that user and "
                    "in the same terminal",
                    (int)caller, (unsigned)user, m->point);
    w->logged_at = family__now();
    return true;
}

/* A database also syncs directories, and so may an unrelated script. Their errors must not free the other programs of
 * their user. */
int mount__writers_synced(const struct request *r, int status)
{
    struct mount *m = r->m;
    struct lost_writers *w = m->lost_writers;
    char name[PROC_NAME_MAX] = "";
    if (!omap_count(w->restricted) || (status && status != -EIO)) return status;
    const pid_t caller = fuse_req_ctx(r->req)->pid;
    const uid_t user = fuse_req_ctx(r->req)->uid;
    if (!is_restricted(m, user, caller)) return status;
    const pid_t process = proc_is_own() ? thread__describe(caller, name) : 0;
    const bool is_root = r->call.op.ino == m->root.ino || r->call.op.ino == FS_ROOT_INO;
    const struct node *n = mount__node_find(m, r->call.op.ino);
    if (process ? strcmp(name, "sync") == 0 && (is_root || (n && S_ISDIR(n->attr.mode))) : is_root) {
        if (!is_root && !family__opens_mount_point(process, m->device)) return -EIO;
        drop(m, w->restricted, (uint64_t)family__session(caller));
        drop(m, w->restricted, user_key(user));
        return -EIO;
    }
    const struct slot informed = {.kind = SLOT_INFORMED, .target = (uint64_t)process, .listed_at = family__now()};
    if (status && process) mount__writers_restore(m, mount__slot_new(&m->ledger, informed, NULL));
    return status;
}

/* ---- lifetime ---- */

void mount__writers_init(struct mount *m)
{
    m->lost_writers = xmalloc(sizeof *m->lost_writers);
    *m->lost_writers =
        (struct lost_writers){.restricted = omap_new(), .informed = omap_new(), .first_created = UINT64_MAX};
}

void mount__writers_free(struct mount *m)
{
    omap_free(m->lost_writers->restricted);
    omap_free(m->lost_writers->informed);
    free(m->lost_writers);
}
