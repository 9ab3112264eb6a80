/* former_holders.c - see former_holders.h. */
#include "mount/former_holders.h"

#include <stdlib.h>
#include <unistd.h>

#include "mount/caller/family.h"
#include "mount/caller/thread.h"

#define REVIEW_NS NS_PER_S
#define NOBODY    UINT32_MAX /* the process of a slot that only says that its handle has lost a lock */

struct former_holders {
    struct omap *slots;   /* keys of a u32 process and the u64 id of one of its slots */
    struct omap *cleared; /* keys of the threads that were found to be no former holders since the last review */
    struct timer review;
    uint32_t dated, started; /* the thread whose start was read last since then, and that time */
};

struct entry_key {
    uint8_t bytes[sizeof(uint32_t) + sizeof(uint64_t)];
};

static struct slice key_of(struct entry_key *key, uint32_t process, uint64_t slot)
{
    store_u32(key->bytes, process);
    store_u64(key->bytes + sizeof process, slot);
    return slice_of(key->bytes, sizeof key->bytes);
}

static uint32_t process_at(const struct omap_iter *it) { return load_u32(omap_iter_key(it).p); }
static uint64_t slot_at(const struct omap_iter *it) { return load_u64(omap_iter_key(it).p + sizeof(uint32_t)); }

/* Returns false if the process has no slot. */
static bool seek(const struct mount *m, uint32_t process, struct omap_iter *it)
{
    struct entry_key key;
    return omap_seek(it, m->locks.former->slots, key_of(&key, process, 0)) && process_at(it) == process;
}

static bool is_listed(const struct mount *m, uint32_t process) { return seek(m, process, &(struct omap_iter){0}); }

/* Appends the u32 id of each listed process once. */
static void list_processes(const struct mount *m, struct buf *out)
{
    struct omap_iter it;
    uint32_t previous = NOBODY;
    for (seek(m, 0, &it); it.valid; omap_next(&it)) {
        if (process_at(&it) != previous && process_at(&it) != NOBODY) put_u32(out, process_at(&it));
        previous = process_at(&it);
    }
}

static void enter(struct mount *m, uint64_t slot)
{
    struct entry_key key;
    omap_put(m->locks.former->slots, key_of(&key, mount__slot(&m->ledger, slot)->pid, slot), (struct slice){0});
}

static void add(struct mount *m, uint32_t process, uint64_t handle)
{
    const struct slot holder = {.kind = SLOT_FORMER_HOLDER, .target = handle, .pid = process};
    enter(m, mount__slot_new(&m->ledger, holder, NULL));
}

static void drop(struct mount *m, uint64_t slot)
{
    struct entry_key key;
    omap_del(m->locks.former->slots, key_of(&key, mount__slot(&m->ledger, slot)->pid, slot));
    mount__slot_free(&m->ledger, slot);
}

bool mount__holders_exist(const struct mount *m) { return omap_count(m->locks.former->slots) > 0; }

/* ---- losses ---- */

/* Returns the process of a thread that was known at that second, or NOBODY if the id has ended or been reused. */
static uint32_t find_again(struct mount *m, uint32_t thread, uint32_t known_at)
{
    struct former_holders *f = m->locks.former;
    if (!thread || !proc_is_own()) return thread;
    const pid_t process = thread__process((pid_t)thread);
    if (!process) return thread__has_ended((pid_t)thread) ? NOBODY : thread;
    if (f->dated != thread && !family__started((pid_t)thread, &f->started)) f->started = 0;
    f->dated = thread;
    return f->started <= known_at ? (uint32_t)process : NOBODY;
}

void mount__holders_add(struct mount *m, uint32_t taker, const struct handle *h)
{
    if (!h) return add(m, taker, 0);
    uint32_t opener = NOBODY;
    if (h->opener) {
        const struct slot *use = mount__slot(&m->ledger, h->opener);
        taker = find_again(m, taker, use->seconds.locked);
        opener = find_again(m, use->pid, use->seconds.opened);
    }
    add(m, NOBODY, h->id);
    if (taker != NOBODY) add(m, taker, h->id);
    if (opener != NOBODY && opener != taker) add(m, opener, h->id);
}

/* `processes` gets the new children, so that they are reviewed too. The mount itself can be a child of a holder. */
static void review_process(struct mount *m, uint32_t process, struct buf *processes)
{
    struct omap_iter it;
    struct buf children = {0};
    if (thread__has_ended((pid_t)process))
        while (seek(m, process, &it)) drop(m, slot_at(&it));
    if (!seek(m, process, &it) || !proc_is_own()) return;
    const uint64_t handle = mount__slot(&m->ledger, slot_at(&it))->target;
    family__children((pid_t)process, &children);
    for (struct reader in = reader_of(buf_slice(&children)); reader_left(&in);) {
        const uint32_t child = get_u32(&in);
        if (child == (uint32_t)getpid() || is_listed(m, child)) continue;
        add(m, child, handle);
        put_u32(processes, child);
    }
    buf_free(&children);
}

void mount__holders_review(struct mount *m)
{
    struct former_holders *f = m->locks.former;
    struct buf processes = {0};
    list_processes(m, &processes);
    for (size_t at = 0; at < processes.n; at += sizeof(uint32_t))
        if (load_u32(processes.p + at)) review_process(m, load_u32(processes.p + at), &processes);
    buf_free(&processes);
    omap_free(f->cleared);
    f->cleared = omap_new();
    f->dated = 0;
    if (mount__holders_exist(m)) clock_arm(m->clock, &f->review, clock_now(m->clock) + REVIEW_NS);
}

void mount__holders_remove(struct mount *m, uint64_t handle)
{
    struct omap_iter it;
    struct buf slots = {0};
    for (seek(m, 0, &it); it.valid; omap_next(&it))
        if (mount__slot(&m->ledger, slot_at(&it))->target == handle) put_u64(&slots, slot_at(&it));
    for (struct reader in = reader_of(buf_slice(&slots)); reader_left(&in);) drop(m, get_u64(&in));
    buf_free(&slots);
}

/* ---- callers ---- */

static pid_t parent_of(pid_t process)
{
    pid_t parent = 0;
    return thread__find_above(process, &parent) ? parent : 0;
}

/* /proc names the file of a descriptor, but not its handle. Each other handle that the process or an ancestor has
 * opened accounts for one descriptor, and a further one counts as a copy. */
static bool has_copy(const struct mount *m, pid_t process, struct slice open_files, const struct handle *lost)
{
    size_t descriptors = 0;
    for (struct reader in = reader_of(open_files); reader_left(&in);) descriptors += get_u64(&in) == lost->node->ino;
    for (const struct list *l = m->handles.next; descriptors && l != &m->handles; l = l->next) {
        const struct handle *h = container_of(l, struct handle, link);
        if (h != lost && h->node == lost->node && h->opener)
            descriptors -= family__descends_from(process, (pid_t)mount__slot(&m->ledger, h->opener)->pid);
    }
    return descriptors > 0;
}

/* Lists the process if it has one. If its descriptors cannot be read in time, only this request is refused. */
static bool has_lost_descriptor(struct mount *m, pid_t process)
{
    struct omap_iter it;
    struct buf open_files = {0};
    uint64_t found = 0;
    if (!is_listed(m, NOBODY)) return false;
    if (!family__open_files(process, m->device, &open_files)) return true;
    for (seek(m, NOBODY, &it); it.valid && open_files.n && !found; omap_next(&it)) {
        const struct handle *lost = mount__slot_object(&m->ledger, mount__slot(&m->ledger, slot_at(&it))->target);
        if (has_copy(m, process, buf_slice(&open_files), lost)) found = lost->id;
    }
    buf_free(&open_files);
    if (found) add(m, (uint32_t)process, found);
    return found != 0;
}

static bool is_cleared(const struct mount *m, pid_t thread)
{
    return omap_get(m->locks.former->cleared, slice_of(&thread, sizeof thread), &(struct slice){0});
}

static void clear(struct mount *m, pid_t thread)
{
    omap_put(m->locks.former->cleared, slice_of(&thread, sizeof thread), (struct slice){0});
}

/* The ancestors are examined from the top, so that an orphan is listed rather than each of its children. */
static bool includes_process(struct mount *m, pid_t process)
{
    struct buf line = {0};
    bool found = is_listed(m, (uint32_t)process);
    while (!found && process && process != getpid() && !is_cleared(m, process)) {
        put_u32(&line, (uint32_t)process);
        process = parent_of(process);
        found = process && is_listed(m, (uint32_t)process);
    }
    while (!found && line.n) {
        line.n -= sizeof(uint32_t);
        process = (pid_t)load_u32(line.p + line.n);
        found = has_lost_descriptor(m, process);
        if (!found) clear(m, process);
    }
    buf_free(&line);
    return found;
}

static bool includes_unseen(const struct mount *m, pid_t caller)
{
    struct buf processes = {0};
    bool found = false;
    list_processes(m, &processes);
    for (struct reader in = reader_of(buf_slice(&processes)); !found && reader_left(&in);) {
        const pid_t holder = (pid_t)get_u32(&in);
        found = caller == holder || thread__belongs_to(caller, holder);
    }
    buf_free(&processes);
    return found;
}

bool mount__holders_include(struct mount *m, pid_t caller)
{
    if (!mount__holders_exist(m) || is_cleared(m, caller)) return false;
    const pid_t process = caller && proc_is_own() ? thread__process(caller) : 0;
    if (process ? includes_process(m, process) : includes_unseen(m, caller)) return true;
    clear(m, caller);
    return false;
}

/* ---- handles ---- */

/* While has_copy() may need the opener, its process is recorded, because the thread can end first. */
void mount__holders_note_open(struct mount *m, struct handle *h, pid_t caller)
{
    const bool is_holder = mount__holders_include(m, caller);
    const pid_t process = mount__holders_exist(m) && proc_is_own() ? thread__process(caller) : 0;
    struct slot opener = {.kind = SLOT_OPENER, .target = h->id, .pid = (uint32_t)(process ? process : caller)};
    opener.seconds.opened = family__now();
    h->opener = mount__slot_new(&m->ledger, opener, NULL);
    mount__slot(&m->ledger, h->id)->of_former_holder = is_holder;
}

void mount__holders_note_lock(struct mount *m, const struct handle *h)
{
    if (h->opener) mount__slot(&m->ledger, h->opener)->seconds.locked = family__now();
}

/* ---- lifetime ---- */

void mount__holders_restore(struct mount *m, uint64_t slot)
{
    const struct slot *s = mount__slot(&m->ledger, slot), *file = mount__slot_find(&m->ledger, s->target);
    struct handle *h = file && file->kind == SLOT_FILE ? mount__slot_object(&m->ledger, s->target) : NULL;
    if (s->kind == SLOT_OPENER && h && !h->opener) {
        h->opener = slot;
    } else if (s->kind == SLOT_FORMER_HOLDER && (h || (!s->target && s->pid != NOBODY))) {
        enter(m, slot);
        clock_arm(m->clock, &m->locks.former->review, 0);
    } else {
        mount__slot_free(&m->ledger, slot);
    }
}

static void on_review(struct timer *timer) { mount__holders_review(timer->arg); }

void mount__holders_init(struct mount *m)
{
    m->locks.former = xmalloc(sizeof *m->locks.former);
    *m->locks.former =
        (struct former_holders){.slots = omap_new(), .cleared = omap_new(), .review = {.fire = on_review, .arg = m}};
}

void mount__holders_free(struct mount *m)
{
    struct former_holders *f = m->locks.former;
    if (!f) return;
    clock_disarm(m->clock, &f->review);
    omap_free(f->slots);
    omap_free(f->cleared);
    free(f);
    m->locks.former = NULL;
}
