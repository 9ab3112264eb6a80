/* mappings.c - see mappings.h. */
#include "mount/kernel/mappings.h"

#include <stdlib.h>

#include "kv/lock_use.h"
#include "mount/caller/thread.h"
#include "mount/kernel/inherited.h"

#define ORIGINALS_SHARE     8U /* of the cache */
#define ORIGINALS_BYTES_MIN ((uint64_t)4 * MIB)
#define GUARDS_PER_REVIEW   16U
#define LOCKER_MEMORY_NS    NS_PER_S /* After that, its id may belong to another thread. */

/* ---- the table ---- */

static struct slot *record_of(const struct mount *m, const struct mapping *f)
{
    return mount__slot(&m->ledger, f->slot);
}

/* The ledger has the latest version of the file up to which no other client's change is missing from the pages. It
 * also gets the format level, which a successor needs for kv_locks_reclaim() before it has a connection. */
static void protect(struct mount *m, struct mapping *f)
{
    m->ledger.head->position.level = kv_client_level(m->client);
    if (!f->slot) f->slot = mount__slot_new(&m->ledger, (struct slot){.kind = SLOT_MAPPING, .target = f->ino}, NULL);
    const struct node *n = mount__node_find(m, f->ino);
    if (n) record_of(m, f)->detail = max_u64(record_of(m, f)->detail, n->pages.version);
}

static struct mapping *get(struct mount *m, uint64_t ino)
{
    struct mappings *all = m->locks.mappings;
    struct mapping *f = mount__mapping_find(m, ino);
    if (f) return f;
    f = xmalloc(sizeof *f);
    *f = (struct mapping){.ino = ino, .exposed = UINT32_MAX, .lacks_originals = true};
    list_push_back(&all->files, &f->link);
    omap_put(all->by_inode, slice_of(&ino, sizeof ino), slice_of(&f, sizeof(void *)));
    return f;
}

static void free_mapping(struct mount *m, struct mapping *f)
{
    struct mappings *all = m->locks.mappings;
    mount__sweep_detach(m, f);
    all->original_bytes -= originals__bytes(&f->originals);
    originals__free(&f->originals);
    if (f->slot) mount__slot_free(&m->ledger, f->slot);
    omap_del(all->by_inode, slice_of(&f->ino, sizeof f->ino));
    list_remove(&f->link);
    buf_free(&f->guards);
    free(f->openers);
    free(f);
}

void mount__mappings_init(struct mount *m)
{
    struct mappings *all = m->locks.mappings = xcalloc(1, sizeof *all);
    list_init(&all->files);
    all->by_inode = omap_new();
    all->locking = omap_new();
    mount__sweeps_init(m);
}

void mount__mappings_free(struct mount *m)
{
    struct mappings *all = m->locks.mappings;
    if (!all) return;
    list_for_each_safe(l, next, &all->files) free_mapping(m, mapping_of(l));
    mount__sweeps_free(m);
    omap_free(all->by_inode);
    omap_free(all->locking);
    free(all);
    m->locks.mappings = NULL;
}

/* ---- which locks protect a mapping ---- */

static void add_user(struct mount *m, struct mapping *f, pid_t thread)
{
    for (unsigned i = 0; i < min_u64(f->next_user, MAPPING_USERS); i++)
        if (f->users[i].thread == thread) return;
    f->users[f->next_user++ % MAPPING_USERS] = (struct mapping_user){.thread = thread};
    m->locks.mappings->changes++;
}

static pid_t process_of(struct mapping_user *user)
{
    if (!user->process && user->thread) user->process = thread__process(user->thread);
    if (!user->process) user->process = user->thread;
    return user->process;
}

static struct file_opener *find_opener(const struct mapping *f, uint64_t handle)
{
    for (size_t i = 0; i < f->opener_count; i++)
        if (f->openers[i].handle == handle) return &f->openers[i];
    return NULL;
}

static pid_t opener_id(const struct mount *m, const struct handle *h)
{
    return (pid_t)mount__slot(&m->ledger, h->opener)->pid;
}

static void record_opener(struct mount *m, struct handle *h, pid_t thread)
{
    const struct slot record = {.kind = SLOT_OPENER, .target = h->id, .pid = (uint32_t)thread};
    h->opener = mount__slot_new(&m->ledger, record, NULL);
}

/* If the opening thread has ended before it was examined, `user` stands in for it. */
static struct file_opener identify_opener(struct mount *m, const struct handle *h, pid_t user)
{
    struct slot *record = mount__slot(&m->ledger, h->opener);
    if (record->detail) return (struct file_opener){h->id, (pid_t)record->pid, record->detail};
    struct file_opener opener = users__opener(h->id, (pid_t)record->pid);
    if (!opener.process) opener = users__opener(h->id, user);
    if (opener.process) record->pid = (uint32_t)opener.process;
    record->detail = opener.program;
    return opener;
}

static void add_opener(struct mount *m, struct mapping *f, struct file_opener opener)
{
    f->openers = xrealloc(f->openers, (f->opener_count + 1) * sizeof opener);
    f->openers[f->opener_count++] = opener;
    m->locks.mappings->changes++;
}

static struct file_locker *locker_of(struct mount *m, pid_t thread)
{
    struct file_locker *locker = &m->locks.mappings->lockers[(unsigned)thread % MAPPING_LOCKERS];
    const uint64_t now = clock_now(m->clock);
    if (locker->thread != thread || now > locker->seen_at + LOCKER_MEMORY_NS) *locker = users__locker(thread, now);
    return locker;
}

/* Whether the thread's process may map the file. Callers outside the mount's PID namespace all count as one process.
 * The NFS server uses pages, but maps none. */
static bool is_used_by(struct mount *m, struct mapping *f, pid_t thread)
{
    const struct file_locker *locker = locker_of(m, thread);
    if (locker->is_nfs_server) return false;
    for (size_t i = 0; i < f->opener_count; i++)
        if (users__share_mappings(&f->openers[i], locker)) return true;
    for (unsigned i = 0; i < min_u64(f->next_user, MAPPING_USERS); i++)
        if (process_of(&f->users[i]) == locker->lineage[0]) return true;
    return false;
}

static void forget_unused_guards(const struct mount *m, struct mapping *f)
{
    struct buf guards = {0};
    for (struct reader in = reader_of(buf_slice(&f->guards)); reader_left(&in);) {
        const uint64_t guard = get_u64(&in);
        if (kv_locks_in_use(m->locks.client, guard)) put_u64(&guards, guard);
    }
    buf_free(&f->guards);
    f->guards = guards;
}

static void add_guard(struct mount *m, struct mapping *f, uint64_t ino)
{
    if (f->guards.n / sizeof ino % GUARDS_PER_REVIEW == 0) forget_unused_guards(m, f);
    put_u64(&f->guards, ino);
    protect(m, f);
}

static void note_own_locks(struct mount *m, struct mapping *f)
{
    f->has_locks = true;
    if (!f->is_index) protect(m, f);
}

static bool is_index(const struct mount *m, const struct handle *h)
{
    return mount__slot(&m->ledger, h->id)->database.is_index;
}

static bool lacks_guard(const struct mount *m, const struct mapping *f, uint64_t ino)
{
    return !f->is_index && !mapping_is_guarded_by(f, ino) && !mount__node_find(m, f->ino)->pages.elf;
}

static void consider_guard(struct mount *m, struct mapping *f, uint64_t ino, pid_t thread)
{
    if (lacks_guard(m, f, ino) && is_used_by(m, f, thread)) add_guard(m, f, ino);
}

/* A process can take a lock before it loads the first page, which then already needs its original. */
static void consider_earlier_locks(struct mount *m, struct mapping *f)
{
    struct omap_iter it;
    for (omap_seek(&it, m->locks.mappings->locking, slice_str("")); it.valid; omap_next(&it)) {
        uint64_t handle;
        pid_t thread;
        memcpy(&handle, omap_iter_key(&it).p, sizeof handle);
        memcpy(&thread, omap_iter_value(&it).p, sizeof thread);
        const struct handle *h = mount__slot_object(&m->ledger, handle);
        if (kv_locks_in_use(m->locks.client, h->node->ino)) consider_guard(m, f, h->node->ino, thread);
    }
}

/* Every handle of the file can map the pages that one of them loads. */
static void note_openers(struct mount *m, struct mapping *f, const struct handle *h, pid_t thread)
{
    struct file_opener *known = find_opener(f, h->id);
    if (known && !known->process) *known = identify_opener(m, h, thread);
    if (known) return;
    add_opener(m, f, identify_opener(m, h, thread));
    list_for_each(l, &m->handles)
    {
        const struct handle *other = container_of(l, struct handle, link);
        if (f->opener_count >= h->node->handles) break;
        if (other->node == h->node && !find_opener(f, other->id)) add_opener(m, f, identify_opener(m, other, 0));
    }
    if (f->opener_count > 1 || mount__slot(&m->ledger, h->id)->writable) consider_earlier_locks(m, f);
}

static struct mapping *get_for(struct mount *m, const struct handle *h)
{
    struct mapping *f = get(m, h->node->ino);
    f->is_index |= is_index(m, h);
    if (!f->has_locks && kv_locks_in_use(m->locks.client, f->ino)) note_own_locks(m, f);
    return f;
}

/* Returns the record of the thread's locks on the file. It starts anew unless the delegation and the users of all
 * mappings are the same as before. */
static struct locker_memo *memo_of(struct mount *m, uint64_t ino, pid_t thread)
{
    struct mappings *all = m->locks.mappings;
    struct locker_memo *memo = &all->memos[(ino * MAPPING_LOCKERS + (unsigned)thread) % MAPPING_MEMOS];
    if (!kv_locks_are_delegated(m->locks.client, ino))
        *memo = (struct locker_memo){0};
    else if (memo->ino != ino || memo->thread != thread || memo->changes != all->changes)
        *memo = (struct locker_memo){.ino = ino, .changes = all->changes, .thread = thread};
    return memo;
}

/* Every delegation begins with a call to the cluster. */
static void forget_memos(struct mappings *all, uint64_t ino)
{
    for (unsigned i = 0; i < MAPPING_MEMOS; i++)
        if (all->memos[i].ino == ino) all->memos[i].ino = 0;
}

static void consider_guards(struct mount *m, uint64_t ino, pid_t thread)
{
    struct locker_memo *memo = memo_of(m, ino, thread);
    if (memo->has_guards) return;
    memo->has_guards = true;
    list_for_each(l, &m->locks.mappings->files) consider_guard(m, mapping_of(l), ino, thread);
}

void mount__mappings_note_locker(struct mount *m, const struct handle *h, pid_t thread)
{
    if (mount__mapping_find(m, h->node->ino)) note_own_locks(m, get_for(m, h));
    if (!is_index(m, h)) consider_guards(m, h->node->ino, thread);
}

static void note_exclusive_lock(struct mount *m, const struct handle *h, pid_t thread)
{
    omap_put(m->locks.mappings->locking, slice_of(&h->id, sizeof h->id), slice_of(&thread, sizeof thread));
    struct slot *opener = mount__slot(&m->ledger, h->opener);
    opener->lock_use = true;
    if (!opener->pid) opener->pid = (uint32_t)thread; /* A successor takes it for the locker. */
}

void mount__mappings_note_request(struct mount *m, const struct handle *h, pid_t thread, const struct kv_lock *lock)
{
    if (lock->type == KV_LOCK_EXCLUSIVE && !is_index(m, h)) note_exclusive_lock(m, h, thread);
    mount__mappings_note_locker(m, h, thread);
}

/* Nothing announces that another mount guards other bytes with another lock file, so that is assumed. */
bool mount__mapping_shares_writing(const struct mount *m, const struct mapping *f)
{
    if (kv_locks_share_writing(m->locks.client, f->ino)) return true;
    for (struct reader in = reader_of(buf_slice(&f->guards)); reader_left(&in);)
        if (kv_locks_in_use(m->locks.client, get_u64(&in)))
            return mount__node_has_writer(m, mount__node_find(m, f->ino), WRITER_ANY);
    return false;
}

static bool needs_originals(const struct mount *m, struct mapping *f)
{
    if (f->is_index || !mount__mapping_shares_writing(m, f)) return false;
    f->recording = ORIGINALS_ON;
    return true;
}

static bool may_be_dirty(const struct mount *m, const struct mapping *f)
{
    return (f->exposed || f->sweep) && mount__node_has_writer(m, mount__node_find(m, f->ino), WRITER_ANY);
}

void mount__mapping_note_refresh(struct mount *m, struct mapping *f)
{
    if (f->slot) protect(m, f);
}

/* ---- files and pages ---- */

void mount__mappings_open(struct mount *m, struct handle *h, pid_t thread)
{
    record_opener(m, h, thread);
    if (!h->node->pages.fills || fs_tag_of(h->node->ino)) return;
    struct mapping *f = get_for(m, h);
    add_user(m, f, thread);
    note_openers(m, f, h, thread);
}

bool mount__mappings_may_keep_pages(struct mount *m, const struct handle *h)
{
    struct mapping *f = mount__mapping_find(m, h->node->ino);
    return !f || !mount__slot(&m->ledger, h->id)->writable || !needs_originals(m, f) || !f->lacks_originals;
}

void mount__mappings_close(struct mount *m, const struct handle *h)
{
    struct mapping *f = mount__mapping_find(m, h->node->ino);
    omap_del(m->locks.mappings->locking, slice_of(&h->id, sizeof h->id));
    mount__slot_free(&m->ledger, h->opener);
    if (!f) return;
    struct file_opener *opener = find_opener(f, h->id);
    if (opener) *opener = f->openers[--f->opener_count];
    if (h->node->handles == 1) free_mapping(m, f);
}

/* An original can go only after its page. */
static void limit_originals(struct mount *m)
{
    struct mappings *all = m->locks.mappings;
    struct mapping *largest = mapping_of(all->files.next);
    if (all->original_bytes <= max_u64(m->cache_config.bytes / ORIGINALS_SHARE, ORIGINALS_BYTES_MIN)) return;
    list_for_each(l, &all->files)
    {
        if (originals__bytes(&mapping_of(l)->originals) > originals__bytes(&largest->originals))
            largest = mapping_of(l);
    }
    if (!largest->sweep) mount__sweep(m, largest, SWEEP_ALL);
}

void mount__mappings_fill(struct request *r, struct slice data)
{
    struct mount *m = r->m;
    const struct handle *h = mount__slot_object(&m->ledger, r->fi.fh);
    if (fs_tag_of(r->node->ino)) return;
    struct mapping *f = get_for(m, h);
    add_user(m, f, opener_id(m, h));
    add_user(m, f, fuse_req_ctx(r->req)->pid);
    note_openers(m, f, h, fuse_req_ctx(r->req)->pid);
    f->exposed += r->size;
    needs_originals(m, f);
    f->lacks_originals |= !f->recording;
    if (!f->recording) return;
    m->locks.mappings->original_bytes -= originals__bytes(&f->originals);
    originals__load(&f->originals, (struct byte_range){r->off, r->off + r->size}, data);
    m->locks.mappings->original_bytes += originals__bytes(&f->originals);
    limit_originals(m);
}

void mount__mappings_changed(struct mount *m, const struct fs_attr *attr)
{
    struct node *n = S_ISREG(attr->mode) ? mount__node_find(m, attr->ino) : NULL;
    if (n && !pages__cached(&n->pages)) n->pages.version = attr->version;
    struct mapping *f = n ? mount__mapping_find(m, attr->ino) : NULL;
    if (!f || !f->slot) return;
    protect(m, f);
    if (attr->version == record_of(m, f)->detail + 1) record_of(m, f)->detail++;
}

/* ---- locks ---- */

/* Originals begin with a drop of the pages that have none, and end with a drop too. */
static void review_originals(struct mount *m, struct mapping *f, bool may_end)
{
    if (needs_originals(m, f) ? f->lacks_originals : may_end && f->recording) mount__sweep(m, f, SWEEP_ALL);
}

static void enter(struct mount *m, struct mapping *f, bool exclusive)
{
    protect(m, f);
    review_originals(m, f, exclusive);
}

/* No other mount can have stored anything under the locks of a file while they were delegated to this one. */
static void enter_guarded(struct request *r, bool exclusive)
{
    struct locker_memo *memo = memo_of(r->m, r->node->ino, fuse_req_ctx(r->req)->pid);
    if (memo->has_entered) return;
    memo->has_entered = true;
    list_for_each(l, &r->m->locks.mappings->files)
    {
        struct mapping *f = mapping_of(l);
        if (f->ino == r->node->ino || !mapping_is_guarded_by(f, r->node->ino)) continue;
        enter(r->m, f, exclusive);
        mount__sweep(r->m, f, SWEEP_STALE);
    }
}

static void enter_all(struct request *r)
{
    const bool exclusive = r->call.op.mode == KV_LOCK_EXCLUSIVE;
    struct mapping *own = mount__mapping_find(r->m, r->node->ino);
    if (own && !own->is_index) enter(r->m, own, exclusive);
    enter_guarded(r, exclusive);
    mount__sweeps_await(r);
}

/* Whether the caller may have a mapping from a process that is no longer its ancestor, or a distant one. */
static bool may_inherit(struct request *r)
{
    struct mount *m = r->m;
    const pid_t thread = fuse_req_ctx(r->req)->pid;
    if (memo_of(m, r->node->ino, thread)->has_entered || is_index(m, mount__slot_object(&m->ledger, r->fi.fh)))
        return false;
    list_for_each(l, &m->locks.mappings->files)
    {
        const struct mapping *f = mapping_of(l);
        if (!lacks_guard(m, f, r->node->ino)) continue;
        const struct file_locker *locker = locker_of(m, thread);
        if (locker->inherits_nothing || locker->is_nfs_server) return false;
        for (size_t i = 0; i < f->opener_count; i++)
            if (users__may_share_mappings(&f->openers[i], locker)) return true;
    }
    return false;
}

static bool is_listed(const struct mount *m, const struct mapped_files *mapped, uint64_t ino)
{
    const uint64_t shown = mount__shown_inode(&m->root, ino);
    for (struct reader in = reader_of(buf_slice(&mapped->inodes)); reader_left(&in);)
        if (get_u64(&in) == shown) return true;
    return false;
}

/* A hidden thread may be the unknown opener. */
static bool may_map(const struct mount *m, const struct mapped_files *mapped, uint64_t ino)
{
    const struct mapping *f = mapped->is_hidden ? mount__mapping_find(m, ino) : NULL;
    for (size_t i = 0; f && i < f->opener_count; i++)
        if (!f->openers[i].process) return true;
    return is_listed(m, mapped, ino);
}

static void enter_inherited(struct request *r, const struct mapped_files *mapped)
{
    struct mount *m = r->m;
    const pid_t thread = mapped->thread;
    bool inherits = false;
    list_for_each(l, &m->locks.mappings->files)
    {
        struct mapping *f = mapping_of(l);
        if (!may_map(m, mapped, f->ino) || is_used_by(m, f, thread)) continue;
        inherits = true;
        add_user(m, f, thread);
        consider_guard(m, f, r->node->ino, thread);
    }
    locker_of(m, thread)->inherits_nothing = !inherits;
    enter_all(r);
}

void mount__mappings_enter(struct request *r)
{
    if (may_inherit(r)) return mount__inherited_search(r, enter_inherited);
    enter_all(r);
}

void mount__mappings_send(void *mount, struct kv_call *call)
{
    struct mount *m = mount;
    const uint64_t ino = call->op.ino;
    const bool releases = kv_locks_released(m->locks.client, ino) != KV_LOCK_NONE;
    forget_memos(m->locks.mappings, ino);
    list_for_each(l, &m->locks.mappings->files)
    {
        struct mapping *f = mapping_of(l);
        if (!mapping_is_guarded_by(f, ino)) continue;
        review_originals(m, f, false);
        if (releases && f->exposed && may_be_dirty(m, f)) mount__sweep(m, f, SWEEP_ALL);
    }
    mount__sweeps_send(m, call);
}

/* Returns 0 unless the name belongs to a file that programs lock. */
static uint64_t lock_file_named(const struct mount *m, const struct buf *dentry)
{
    const uint64_t ino = dentry->n ? mount__dentry_get(&m->nodes.dentries, buf_slice(dentry)) : 0;
    return ino && kv_locks_in_use(m->locks.client, ino) ? ino : 0;
}

/* Returns the file with the next higher number whose dirty pages the lock file protects, or `next` if that is lower. */
static struct node *next_guarded(const struct mount *m, uint64_t lock_file, uint64_t after, struct node *next)
{
    list_for_each(l, &m->locks.mappings->files)
    {
        const struct mapping *f = mapping_of(l);
        if (f->ino <= after || f->ino == lock_file || (next && next->ino < f->ino)) continue;
        if (mapping_is_guarded_by(f, lock_file) && may_be_dirty(m, f)) next = mount__node_find(m, f->ino);
    }
    return next;
}

/* r->off is the number of the last file. A sweep could wait for an inode lock that the caller holds. */
static void flush_next_guarded(struct request *r)
{
    r->node = NULL;
    for (unsigned i = 0; i < 2; i++) {
        const uint64_t lock_file = lock_file_named(r->m, &r->dentry[i]);
        if (lock_file) r->node = next_guarded(r->m, lock_file, r->off, r->node);
    }
    if (!r->node) return r->overwrite.resume(r);
    r->off = r->node->ino;
    mount__refresh_range(r, 0, r->node->pages.size, flush_next_guarded);
}

void mount__mappings_before_removal(struct request *r, void (*resume)(struct request *r))
{
    for (unsigned i = 0; i < 2; i++) {
        const uint64_t lock_file = lock_file_named(r->m, &r->dentry[i]);
        if (lock_file) consider_guards(r->m, lock_file, fuse_req_ctx(r->req)->pid);
    }
    r->off = 0;
    r->overwrite.resume = resume;
    flush_next_guarded(r);
}

/* ---- losses ---- */

void mount__mappings_lose(struct mount *m, uint64_t ino)
{
    if (fs_tag_of(ino)) return;
    struct mapping *f = get(m, ino);
    protect(m, f);
    record_of(m, f)->fenced = true;
    mount__sweep(m, f, SWEEP_ALL);
}

bool mount__mappings_are_lost(const struct mount *m, uint64_t ino)
{
    const struct mapping *f = mount__mapping_find(m, ino);
    return f && f->slot && record_of(m, f)->fenced;
}

static bool follows_released_lock(const struct mount *m, const struct mapping *f)
{
    if (f->crashed && kv_locks_are_reclaiming(m->locks.client)) return true;
    for (struct reader in = reader_of(buf_slice(&f->guards)); reader_left(&in);)
        if (kv_locks_released(m->locks.client, get_u64(&in)) != KV_LOCK_NONE) return true;
    return kv_locks_released(m->locks.client, f->ino) != KV_LOCK_NONE;
}

bool mount__mappings_lose_unwritten(struct mount *m)
{
    bool lost = false;
    list_for_each(l, &m->locks.mappings->files)
    {
        struct mapping *f = mapping_of(l);
        if (f->is_index || !follows_released_lock(m, f) || !may_be_dirty(m, f)) continue;
        f->lapsed = true;
        mount__sweep(m, f, SWEEP_ALL);
        if (!kept_bytes(m->kept, f->ino) && !mount__sweep_awaits_writes(m, f->ino, UINT64_MAX)) continue;
        mount__mappings_lose(m, f->ino);
        lost = true;
    }
    return lost;
}

static bool fence_file(struct mount *m, uint64_t ino)
{
    m->cache_config.hooks.lost(m, ino);
    mount__mappings_lose(m, ino);
    return false;
}

bool mount__mappings_accept_write(struct mount *m, uint64_t ino)
{
    const struct mapping *f = mount__mapping_find(m, ino);
    return !f || !f->lapsed || fence_file(m, ino);
}

/* The originals are gone, so a whole page could undo what another mount has written under its lock. */
bool mount__mappings_accept_version(struct mount *m, struct mapping *f, uint64_t version)
{
    return !f->crashed || version <= record_of(m, f)->detail || fence_file(m, f->ino);
}

/* ---- a new process ---- */

static void adopt_record(struct mount *m, uint64_t slot, bool crashed)
{
    struct mapping *f = mount__mapping_find(m, mount__slot(&m->ledger, slot)->target);
    if (!f || f->slot) return mount__slot_free(&m->ledger, slot);
    f->slot = slot;
    f->crashed = crashed && !f->is_index;
    if (!f->crashed) return;
    f->recording = ORIGINALS_ON;
    mount__sweep(m, f, SWEEP_ALL);
}

static void adopt_opener(struct mount *m, uint64_t slot)
{
    const struct slot *record = mount__slot(&m->ledger, slot), *file = mount__slot_find(&m->ledger, record->target);
    struct handle *h = file && file->kind == SLOT_FILE ? mount__slot_object(&m->ledger, record->target) : NULL;
    if (!h || h->opener) return mount__slot_free(&m->ledger, slot);
    h->opener = slot;
    if (record->lock_use) note_exclusive_lock(m, h, (pid_t)record->pid);
}

/* Earlier releases have recorded no opener, and have left stores in the pages when a lock was released. */
static void adopt_unknown_opener(struct mount *m, struct handle *h)
{
    struct mapping *f = mount__mapping_find(m, h->node->ino);
    record_opener(m, h, 0);
    if (!f || f->is_index) return;
    add_user(m, f, 0);
    if (mount__slot(&m->ledger, h->id)->writable) mount__sweep(m, f, SWEEP_ALL);
}

static void adopt_mappings_of_holder(struct mount *m, const struct mapped_files *mapped)
{
    list_for_each(l, &m->handles)
    {
        const struct handle *h = container_of(l, struct handle, link);
        if (m->dead || fs_tag_of(h->node->ino) || !may_map(m, mapped, h->node->ino)) continue;
        struct mapping *f = get_for(m, h);
        add_user(m, f, mapped->thread);
        consider_earlier_locks(m, f);
        review_originals(m, f, false);
    }
}

/* A lock that an earlier release has granted has not examined the mappings of its holder. */
static void adopt_holders(struct mount *m)
{
    struct omap *seen = omap_new();
    struct kv_held_lock held;
    struct slice none;
    for (uint32_t i = 0; i < m->ledger.count; i++) {
        if (!mount__held_at(&m->ledger, i, &held)) continue;
        const struct handle *h = mount__slot_object(&m->ledger, held.handle);
        const pid_t holder = (pid_t)held.lock.pid;
        if (is_index(m, h)) continue;
        if (held.lock.type != KV_LOCK_SHARED) note_exclusive_lock(m, h, holder); /* Its type can be unknown. */
        if (omap_get(seen, slice_of(&holder, sizeof holder), &none)) continue;
        omap_put(seen, slice_of(&holder, sizeof holder), slice_str(""));
        mount__inherited_examine(m, holder, adopt_mappings_of_holder);
    }
    omap_free(seen);
}

/* A program must not continue on a mapping from which the crash may have taken stores. */
void mount__mappings_take_over(struct mount *m, bool crashed)
{
    bool lacks_openers = false;
    for (uint32_t i = 0; i < m->ledger.count; i++)
        if (m->ledger.slots[i].kind == SLOT_OPENER) adopt_opener(m, mount__slot_id(&m->ledger, i));
    list_for_each(l, &m->handles)
    {
        const struct handle *h = container_of(l, struct handle, link);
        if (h->node->pages.fills && !fs_tag_of(h->node->ino)) get(m, h->node->ino)->is_index |= is_index(m, h);
    }
    for (uint32_t i = 0; i < m->ledger.count; i++)
        if (m->ledger.slots[i].kind == SLOT_MAPPING) adopt_record(m, mount__slot_id(&m->ledger, i), crashed);
    list_for_each(l, &m->handles)
    {
        struct handle *h = container_of(l, struct handle, link);
        const struct mapping *f = mount__mapping_find(m, h->node->ino);
        lacks_openers |= !h->opener;
        if (!h->opener) adopt_unknown_opener(m, h);
        if (f && f->crashed && mount__slot(&m->ledger, h->id)->lost_changes) record_of(m, f)->fenced = true;
        if (f) add_opener(m, get_for(m, h), identify_opener(m, h, 0));
    }
    if (lacks_openers) adopt_holders(m);
    list_for_each(l, &m->locks.mappings->files) consider_earlier_locks(m, mapping_of(l));
}

void mount__mappings_save(const struct mount *m, struct buf *out)
{
    list_for_each(l, &m->locks.mappings->files)
    {
        const struct mapping *f = mapping_of(l);
        const uint8_t users = (uint8_t)min_u64(f->next_user, MAPPING_USERS);
        put_u64(out, f->ino);
        put_u8(out, f->recording != ORIGINALS_OFF);
        put_u8(out, f->lacks_originals);
        put_slice32(out, buf_slice(&f->guards));
        put_u8(out, users);
        for (unsigned i = 0; i < users; i++) put_u32(out, (uint32_t)f->users[i].thread);
        originals__save(&f->originals, out);
    }
    put_u64(out, 0);
}

void mount__mappings_load(struct mount *m, struct reader *in)
{
    for (uint64_t ino; !in->bad && (ino = get_u64(in));) {
        const struct node *n = mount__node_find(m, ino);
        in->bad = !n || !n->handles || mount__mapping_find(m, ino);
        if (in->bad) return;
        struct mapping *f = get(m, ino);
        f->recording = get_u8(in) ? ORIGINALS_ON : ORIGINALS_OFF;
        f->lacks_originals = get_u8(in);
        const struct slice guards = get_slice32(in);
        in->bad |= guards.n % sizeof ino != 0;
        if (!in->bad) put_bytes(&f->guards, guards);
        for (unsigned users = get_u8(in); users > 0; users--) add_user(m, f, (pid_t)get_u32(in));
        originals__restore(&f->originals, in);
        m->locks.mappings->original_bytes += originals__bytes(&f->originals);
    }
}
