/* order.c - see order.h. */
#include "mount/kernel/order.h"

#include <sys/stat.h>

#include "mount/kernel/caching.h"
#include "mount/kernel/checks.h"
#include "mount/kernel/installer.h"
#include "mount/kernel/mappings.h"
#include "mount/kernel/short_reads.h"
#include "mount/proc_status.h"
#include "mount/state.h"

#define INSTALLERS_MAX  8u /* that one GETATTR waits for before it asks for a check */
#define LINK_CHECKS_MAX 8u /* that one LOOKUP waits for, although other clients keep changing the files */

static pid_t caller_of(const struct request *r) { return fuse_req_ctx(r->req)->pid; }

/* Whether programs may be reading the file through the kernel's pages. */
static bool has_readers(const struct mount *m, const struct node *n)
{
    return n->handles && (n->pages.fills || m->pagecache || !m->kernel.direct_mmap);
}

static bool shows_padding(const struct mount *m, const struct node *n, const struct fs_attr *attr)
{
    return has_readers(m, n) && pages__would_grow(&n->pages, attr);
}

static bool never_changes(uint64_t id) { return fs_tag_of(id) && fs_tag_of(id) != FS_TAG_LIST; }

/* ---- the rules of order.h ---- */

static bool holds_page_lock(const struct request *r)
{
    return (r->call.op.code == KV_READ || r->call.op.code == KV_WRITE) && !r->direct;
}

static bool is_being_inspected(const struct node *n) { return n->check && n->check->started && !n->check->abandoned; }

static struct timeouts timeouts_of(const struct request *r, const struct fs_attr *attr)
{
    const struct timeouts t = mount__timeouts(r, attr);
    struct node *n =
        (t.attr > 0 || t.entry > 0) && !never_changes(attr->ino) ? mount__node_find(r->m, attr->ino) : NULL;
    check(!n || permissions__are_certain(mount__node_permissions(r->m, n)));
    return t;
}

/* Takes the request from its handler. */
static void begin(struct request *r, enum order_phase phase, void (*resume)(struct request *r))
{
    check(r->ordering.phase == ORDER_NONE);
    r->ordering.phase = phase;
    r->ordering.resume = resume;
}

/* ---- notifications ---- */

/* A negative offset leaves the pages alone. */
bool mount__order_invalidate(struct mount *m, uint64_t id)
{
    return m->dead || fuse_lowlevel_notify_inval_inode(m->se, mount__kernel_id(&m->root, id), -1, 0) == 0;
}

/* A reload sends requests that may wait for a check themselves. */
static bool delays_checks(const struct notice *notice) { return !notice->reload && !notice->len; }

static void on_refreshed(struct mount *m, const struct notice *notice)
{
    struct pages *pages = &notice->node->pages;
    if (notice->status < 0) {
        trace_warn(m->trace, "mount: cannot drop the kernel's pages of inode %llu: %s", (unsigned long long)notice->ino,
                   err_text(notice->status));
    } else if (notice->drop && notice->len == 0) {
        pages__dropped(pages, notice->fills, notice->version);
    }
    if (notice->size && notice->shrinks == pages->shrinks) pages__grown(pages, notice->size);
    if (notice->reload && notice->shrinks == pages->shrinks) pages->oversize = false;
    notice->node->refreshes -= delays_checks(notice);
    if (notice->request) mount__order_advance(notice->request);
    if (notice->then) notice->then((void *)notice->arg);
    mount__check_continue(notice->node);
    mount__node_unpin(m, notice->node);
}

void mount__order_notify(struct mount *m, struct node *n, struct notice *notice)
{
    notice->node = n;
    notice->ino = n->ino;
    notice->fills = n->pages.fills;
    notice->done = on_refreshed;
    n->pages.size = max_u64(n->pages.size, notice->size); /* From now on, a shorter read cancels the notice. */
    n->refreshes += delays_checks(notice);
    mount__node_pin(m, n);
    mount__notify(m, notice);
}

static void submit(struct request *r, struct notice *notice)
{
    check(!holds_page_lock(r));
    notice->request = r;
    mount__order_notify(r->m, r->node, notice);
}

/* The functions named awaits_*() return true if the request has to wait. */
static bool awaits_refresh(struct request *r, struct refresh plan)
{
    bool reload = plan.reload && r->m->notifier.under < RELOAD_NOTICES_MAX;
    if (!plan.drop && !plan.raise && !reload) return false;
    submit(r, &(struct notice){.drop = plan.drop,
                               .size = plan.raise ? r->attr.size : 0,
                               .reload = reload ? r->m->device : 0,
                               .caller = fuse_req_ctx(r->req)->pid,
                               .version = r->attr.version,
                               .shrinks = r->shrinks});
    return true;
}

void mount__refresh(struct request *r, struct refresh plan, void (*resume)(struct request *r))
{
    begin(r, ORDER_RESUME, resume);
    if (!awaits_refresh(r, plan)) mount__order_advance(r);
}

void mount__refresh_range(struct request *r, uint64_t off, uint64_t len, void (*resume)(struct request *r))
{
    if (len == 0 || !pages__cached(&r->node->pages)) return resume(r);
    uint64_t start = min_u64(off, r->node->pages.size_min); /* The change may extend the file past a padded page. */
    bool extends = off + len > r->node->pages.size_min;
    begin(r, ORDER_RESUME, resume);
    submit(r, &(struct notice){.drop = true, .extends = extends, .off = start, .len = off + len - start});
}

/* ---- permissions ---- */

/* The kernel may hold an inode that the mount has no record of. The notification finds out, and drops its ACLs. */
static void introduce(struct mount *m, struct node *n, const struct fs_attr *attr)
{
    bool is_root = n->ino == m->root.ino;
    bool held = is_root ? m->taken_over : m->nodes.incomplete && mount__order_invalidate(m, n->ino);
    if (held && !mount__node_had_permissions(&m->nodes, attr)) permissions__doubt(mount__node_permissions(m, n));
    if (held) n->links.miscounts |= MISCOUNT_ZERO;
    if (!is_root) n->checked_ctime = attr->ctime;
}

static void note_attributes(struct mount *m, struct node *n, const struct fs_attr *attr)
{
    struct permissions *p = mount__node_permissions(m, n);
    bool has_risen = link_count__seen(&n->links, mount__links_of(attr), p->doubted) && p->digest;
    if (has_risen && !p->doubted) n->links.miscounts |= MISCOUNT_ONLY;
    if (has_risen) permissions__doubt(p);
    if (!p->doubted || p->digest != permissions__digest(attr)) n->links.miscounts &= (uint8_t)~MISCOUNT_ONLY;
    permissions__seen(p, attr);
}

/* Returns whether the kernel is known to have the permissions in `attr`. A thread does not sleep between getting a
 * reply and installing it, but during a refresh it may not have got the reply yet. */
static bool observe(struct mount *m, struct node *n, const struct fs_attr *attr, pid_t caller)
{
    struct permissions *p = mount__node_permissions(m, n);
    if (never_changes(n->ino)) return true;
    if (!p->digest) introduce(m, n, attr);
    note_attributes(m, n, attr);
    if (has_readers(m, n) && attr->size < n->pages.size) { /* No notification reduces the size. */
        permissions__doubt(p);
        n->links.miscounts &= (uint8_t)~MISCOUNT_ONLY;
    }
    permissions__receipt(p, caller);
    if (p->installer && !n->refreshes && !proc_is_runnable(p->installer)) permissions__receipt(p, p->installer);
    return permissions__are_certain(p);
}

static void review_acl(struct mount *m, struct node *n, const struct fs_attr *attr)
{
    bool changed = attr->ctime != n->checked_ctime && !never_changes(n->ino);
    n->checked_ctime = attr->ctime;
    if (permissions__review_acl(mount__node_permissions(m, n), changed, n->acl_read || attr->has_xattr))
        mount__order_invalidate(m, n->ino);
}

static bool awaits_check(struct request *r)
{
    check(!holds_page_lock(r));
    return mount__check_await(r);
}

static bool awaits_confirmation(struct request *r)
{
    if (r->ordering.checked || (observe(r->m, r->node, &r->attr, caller_of(r)) && !r->node->check)) return false;
    r->ordering.needs_check = true;
    return awaits_check(r);
}

/* For a request that has not been sent. `file` may be NULL. Once the wait is over, the request keeps nothing of it. */
static bool awaits_count(struct request *r, struct node *file)
{
    if (file && !r->ordering.checked) {
        r->node = file;
        r->attr = file->attr;
        r->ordering.needs_check = true;
        if (awaits_check(r)) return true;
    }
    r->node = NULL;
    r->attr = (struct fs_attr){0};
    r->ordering.name = 0;
    r->ordering.needs_check = r->ordering.checked = false;
    return false;
}

static bool awaits_links(struct request *r)
{
    struct node *file = mount__links_at_risk(r, r->ordering.checked ? r->node : NULL, &r->ordering.name);
    r->ordering.checked = false;
    return awaits_count(r, r->ordering.attempts++ < LINK_CHECKS_MAX ? file : NULL);
}

static void after_check(struct request *r, enum order_phase phase, void (*resume)(struct request *r))
{
    begin(r, phase, resume);
    if (!r->node || !r->node->check || !awaits_check(r)) mount__order_advance(r);
}

void mount__order_after_check(struct request *r, void (*resume)(struct request *r))
{
    after_check(r, ORDER_RESUME, resume);
}

/* ---- replies that are sent at once ---- */

static void record(struct node *n, const struct fs_attr *attr)
{
    n->attr = *attr;
    if (S_ISREG(attr->mode)) pages__reported(&n->pages, attr);
}

/* `setattr` is NULL for a reply with an entry. */
static void record_forced(struct mount *m, struct node *n, const struct fs_attr *attr, const struct kv_op *setattr,
                          pid_t thread)
{
    struct permissions *p = mount__node_permissions(m, n);
    bool ends_doubt = setattr && permissions__setattr_ends_doubt(p, attr, setattr->flags);
    bool truncates = setattr && setattr->flags & FS_SET_SIZE;
    n->links.least = mount__links_of(attr);
    observe(m, n, attr, thread);
    if (!never_changes(n->ino)) permissions__forced(p, thread, ends_doubt);
    if (truncates && attr->size > n->pages.size) pages__written(&n->pages, attr->version); /* It has added zeros. */
    if (truncates && n->mapping) n->mapping->end_min = attr->size;
    record(n, attr);
    if (setattr) n->pages.oversize = false;
}

/* A reply that would show padding is voided. The kernel then sends a GETATTR, which can wait. */
struct node *mount__order_report(struct mount *m, const struct fs_attr *attr, pid_t thread)
{
    struct node *n = mount__node_get(m, attr->ino);
    observe(m, n, attr, thread);
    if (shows_padding(m, n, attr))
        mount__order_invalidate(m, n->ino);
    else
        record(n, attr);
    return n;
}

struct fuse_entry_param mount__entry_of(const struct request *r, const struct fs_attr *a)
{
    struct node *n = mount__node_get(r->m, a->ino);
    if (kv_is_change(r->call.op.code) && n->lookups)
        record_forced(r->m, n, a, NULL, caller_of(r));
    else
        mount__order_report(r->m, a, caller_of(r));
    n->lookups++;
    mount__links_note_entry(r, n);
    mount__dentry_bind(&r->m->nodes.dentries, buf_slice(&r->dentry[0]), n);
    if (!S_ISREG(a->mode) && !S_ISDIR(a->mode))
        mount__dentry_set(&r->m->nodes.special, buf_slice(&r->dentry[0]), n->ino);
    struct stat st = mount__stat_of(r->m, a);
    st.st_nlink = mount__links_to_install(r, a);
    struct timeouts t = st.st_nlink == a->nlink ? timeouts_of(r, a) : (struct timeouts){0};
    return (struct fuse_entry_param){.ino = a->ino, .attr = st, .attr_timeout = t.attr, .entry_timeout = t.entry};
}

void mount__order_entry(struct request *r, const struct fs_attr *attr)
{
    const struct fuse_entry_param entry = mount__entry_of(r, attr);
    mount__reply_entry(r, &entry);
}

bool mount__order_create(struct request *r, const struct fs_attr *attr)
{
    const struct fuse_entry_param entry = mount__entry_of(r, attr);
    return mount__reply_create(r, &entry);
}

void mount__order_absent(struct request *r)
{
    const struct fuse_entry_param absent = {.entry_timeout = mount__names_lend(r, NULL)};
    if (absent.entry_timeout == 0) return mount__reply_err(r, -ENOENT);
    mount__reply_entry(r, &absent);
}

static void send_last_pages(struct request *r, struct slice data)
{
    struct page_readers *readers = &r->m->notifier.readers;
    pid_t thread = caller_of(r);
    readers__begin_reply(readers, thread, r->node->ino);
    mount__reply_data(r, data);
    readers__end_reply(readers, thread);
}

/* ---- replies that can wait ---- */

void mount__order_pages(struct request *r, struct slice data, void (*resend)(struct request *r))
{
    struct pages *pages = &r->node->pages;
    bool is_short = data.n < r->size;
    if (!is_short && !r->ordering.attempts) return mount__reply_data(r, data);
    if (is_short) pages__short_read(pages, r->off + data.n);
    if (pages->shrinks == pages->shrinks_adopted && !pages->lowering) return send_last_pages(r, data);
    r->data.n = 0;
    buf_append(&r->data, data.p, data.n);
    begin(r, ORDER_REPLY_PAGES, resend);
    mount__short_read_hold(r, mount__order_advance);
}

/* For a reply that only the kernel uses, and that it must not discard. */
static void send_to_kernel(struct request *r, bool lends)
{
    struct fs_attr attr = r->attr;
    attr.nlink = mount__links_to_install(r, &r->attr);
    mount__reply_attr(r, &attr, lends && attr.nlink == r->attr.nlink ? timeouts_of(r, &r->attr).attr : 0);
}

/* After a failed check, only this reply can bring new permissions, and those matter more than the link count. */
static void send_attributes(struct request *r)
{
    if (r->needs_size) return send_to_kernel(r, true);
    bool discards =
        mount__links_to_install(r, &r->attr) != r->attr.nlink && !mount__node_unconfirmed(r->m, r->attr.ino);
    if (discards) mount__order_invalidate(r->m, r->attr.ino);
    mount__reply_attr(r, &r->attr, discards ? 0 : timeouts_of(r, &r->attr).attr);
}

static void catch_up(struct request *r)
{
    const struct node *n = mount__node_find(r->m, r->attr.ino);
    if (n) permissions__catch_up(&r->attr, &n->attr);
}

/* Of the replies that leave the gate together, the kernel accepts only one, so all carry the latest permissions. */
static void send_latest(struct request *r)
{
    if (S_ISDIR(r->attr.mode) && r->phase == REQUEST_PARKED) catch_up(r);
    send_attributes(r);
}

static void send_to_reader(struct request *r)
{
    struct page_readers *readers = &r->m->notifier.readers;
    pid_t thread = caller_of(r);
    readers__begin_reply(readers, thread, r->attr.ino);
    send_attributes(r);
    readers__end_reply(readers, thread);
}

static bool uses_size(const struct request *r) { return r->needs_size && S_ISREG(r->attr.mode); }

static struct refresh plan_refresh(struct request *r)
{
    struct node *n = r->node;
    struct refresh plan =
        (has_readers(r->m, n) ? pages__plan_for_readers : pages__plan)(&n->pages, &r->attr, uses_size(r));
    /* After a failed check, only this reply can bring the new permissions. An OPEN drops stale pages by itself. */
    if (r->ordering.checked && !r->needs_size && permissions__digest(&n->attr) != permissions__digest(&r->attr))
        plan = (struct refresh){0};
    review_acl(r->m, n, &r->attr);
    record(n, &r->attr);
    return plan;
}

/* The inspector never waits. It also asks for the directories on its way. */
static void answer_inspector(struct request *r, struct mount_check *c)
{
    struct node *n = r->node;
    if (n != c->node) {
        mount__order_report(r->m, &r->attr, caller_of(r));
        return send_attributes(r);
    }
    c->attr = n->attr = r->attr;
    note_attributes(r->m, n, &r->attr);
    if (has_readers(r->m, n)) r->attr.size = pages__safe_size(&n->pages, &r->attr, c->inspection.kernel_size);
    if (S_ISREG(r->attr.mode)) pages__reported(&n->pages, &r->attr);
    c->shrinks = n->pages.shrinks;
    send_to_kernel(r, true);
}

static void lower_size(struct request *r)
{
    observe(r->m, r->node, &r->attr, caller_of(r));
    record(r->node, &r->attr);
    send_to_kernel(r, false);
}

/* An inspector reaches the root without a lock. */
static bool lacks_only_receipt(struct request *r)
{
    if (r->m->notifier.opens_nodes || r->node->ino == r->m->root.ino || r->node->check) return false;
    return !observe(r->m, r->node, &r->attr, caller_of(r)) && !mount__node_permissions(r->m, r->node)->doubted;
}

/* After one installer, the kernel has permissions that were current during the call. The next could still undo a size.
 */
static bool may_ignore_installer(const struct request *r)
{
    return r->installer.is_done && !uses_size(r) && !has_readers(r->m, r->node);
}

void mount__order_getattr(struct request *r, const struct fs_attr *attr, void (*resend)(struct request *r))
{
    struct mount_check *own = mount__check_of_thread(r->m, caller_of(r));
    r->attr = *attr;
    r->node = mount__node_get(r->m, attr->ino);
    if (own) return answer_inspector(r, own);
    /* The kernel must ignore this reply, because the mtime of the previous flush would make it drop all pages. */
    if (mount__batch_of(r)) {
        mount__order_invalidate(r->m, attr->ino);
        return mount__reply_attr(r, &r->attr, 0);
    }
    enum lowering lowering = mount__short_read_claim(r->m, caller_of(r), attr->size);
    if (lowering == LOWERING_CANCELLED) return mount__reply_err(r, -EAGAIN);
    if (lowering == LOWERING_WANTED) return lower_size(r);
    if (lacks_only_receipt(r)) {
        r->ordering.checked = may_ignore_installer(r);
        bool gave_up = r->installer.thread && !r->installer.is_done;
        if (!r->ordering.checked && !gave_up && r->ordering.attempts++ < INSTALLERS_MAX)
            return mount__installer_await(r, resend);
    }
    begin(r, ORDER_CONFIRM, NULL);
    mount__order_advance(r);
}

/* The kernel installs this size whenever the caller runs, so no check may let another request raise it before. */
static struct refresh plan_growth(struct request *r)
{
    if (r->phase == REQUEST_PARKED) catch_up(r);
    struct refresh plan = {0};
    if (shows_padding(r->m, r->node, &r->attr)) plan = pages__plan_for_readers(&r->node->pages, &r->attr, false);
    record_forced(r->m, r->node, &r->attr, r->call.op.code == KV_SETATTR ? &r->call.op : NULL, caller_of(r));
    r->shrinks = r->node->pages.shrinks;
    return plan;
}

/* During a truncation the kernel writes no page back, so dropping a dirty one would never end. */
void mount__order_setattr(struct request *r, const struct fs_attr *attr)
{
    r->attr = *attr;
    r->node = mount__node_get(r->m, attr->ino);
    if (!(r->call.op.flags & FS_SET_SIZE) && has_readers(r->m, r->node)) return after_check(r, ORDER_GROW, NULL);
    record_forced(r->m, r->node, attr, &r->call.op, caller_of(r));
    send_attributes(r);
}

void mount__order_link(struct request *r, const struct fs_attr *attr)
{
    r->attr = *attr;
    r->node = mount__node_get(r->m, attr->ino);
    if (has_readers(r->m, r->node)) return after_check(r, ORDER_GROW, NULL);
    mount__order_entry(r, &r->attr);
}

void mount__order_forced(struct mount *m, const struct fs_attr *attr, pid_t thread, void (*send)(void *arg), void *arg)
{
    struct node *n = mount__node_get(m, attr->ino);
    bool grows = shows_padding(m, n, attr);
    struct notice notice = {.drop = true, .size = attr->size, .version = attr->version, .then = send, .arg = arg};
    record_forced(m, n, attr, &(struct kv_op){.code = KV_SETATTR}, thread);
    if (!grows) return send(arg);
    notice.shrinks = n->pages.shrinks;
    mount__order_notify(m, n, &notice);
}

void mount__order_before_lookup(struct request *r, void (*send)(struct request *r))
{
    begin(r, ORDER_CONFIRM_LINKS, send);
    mount__order_advance(r);
}

void mount__order_before_removal(struct request *r, void (*send)(struct request *r))
{
    begin(r, ORDER_CONFIRM_REMOVAL, send);
    mount__order_advance(r);
}

/* chmod(2) and a sticky directory use the owner without a GETATTR. An inspector that follows a path could be blocked
 * by the very lookup that waits for it. */
void mount__order_lookup(struct request *r, void (*resume)(struct request *r))
{
    mount__links_found(r);
    if (!r->m->notifier.opens_nodes) return resume(r);
    if (S_ISDIR(r->attr.mode) && r->dentry[0].n) r->attr.ino = mount__alias_under(r->m, r->attr.ino, r->call.op.ino);
    r->node = mount__node_get(r->m, r->attr.ino);
    begin(r, ORDER_CONFIRM_ENTRY, resume);
    mount__order_advance(r);
}

/* ---- phases ---- */

/* Returns true if the next step follows at once. Otherwise the request is waiting, or may have ended. */
static bool take_step(struct request *r)
{
    enum order_phase *phase = &r->ordering.phase;
    check(*phase != ORDER_NONE && list_empty(&r->parked) && !r->ordering.awaits_check);
    switch (*phase) {
    case ORDER_CONFIRM:
    case ORDER_CONFIRM_ENTRY:
        if (awaits_confirmation(r)) return false;
        *phase = *phase == ORDER_CONFIRM ? ORDER_REFRESH : ORDER_RESUME;
        return true;
    case ORDER_CONFIRM_REMOVAL:
        if (awaits_count(r, mount__links_prepare_removal(r, &r->ordering.name))) return false;
        mount__links_before_removal(r);
        *phase = ORDER_RESUME;
        return true;
    case ORDER_CONFIRM_LINKS:
        if (awaits_links(r)) return false;
        *phase = ORDER_RESUME;
        return true;
    case ORDER_REFRESH:
        check(!is_being_inspected(r->node));
        *phase = uses_size(r) && has_readers(r->m, r->node) ? ORDER_REPLY_TO_READER : ORDER_GATE;
        return !awaits_refresh(r, plan_refresh(r));
    case ORDER_GROW:
        check(!is_being_inspected(r->node));
        *phase = r->call.op.code == KV_SETATTR ? ORDER_REPLY : ORDER_REPLY_ENTRY;
        return !awaits_refresh(r, plan_growth(r));
    case ORDER_GATE:
        *phase = ORDER_REPLY;
        mount__names_admit(r, mount__order_advance);
        break;
    case ORDER_REPLY:
        send_latest(r);
        break;
    case ORDER_REPLY_TO_READER:
        send_to_reader(r);
        break;
    case ORDER_REPLY_ENTRY:
        mount__order_entry(r, &r->attr);
        break;
    case ORDER_REPLY_PAGES:
        send_last_pages(r, buf_slice(&r->data));
        break;
    case ORDER_RESUME:
        *phase = ORDER_NONE;
        r->ordering.resume(r);
        break;
    case ORDER_NONE:
        break;
    }
    return false;
}

void mount__order_advance(struct request *r)
{
    while (take_step(r)) continue;
}
