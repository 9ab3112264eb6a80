/* replies.c - starts the helper, gives it orders and replies to its requests. inotify.h lists the invariants. */
#include "mount/caller/thread.h"
#include "mount/inotify/replay.h"

#include <linux/fuse.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "mount/kernel/checks.h"

#define IDLE_NS  (50 * NS_PER_MS)
#define RUN_NS   NS_PER_S       /* The helper's copy of the mount delays the end of the process after an unmount. */
#define FETCH_NS (3 * NS_PER_S) /* The helper may hold a kernel lock, for which programs wait without a timeout. */
/* The kernel keeps an entry if its revalidation fails with this error. */
#define REFUSED ENOMEM

static struct inotify_ledger *ledger_of(const struct replay *r) { return &r->m->ledger.head->inotify; }

static void reply(const struct replay *r, uint64_t unique, int err, const void *body, size_t size)
{
    struct fuse_out_header header = {.len = (uint32_t)(sizeof header + size), .error = -err, .unique = unique};
    const struct iovec iov[] = {{&header, sizeof header}, {(void *)body, size}};
    if (writev(fuse_session_fd(r->m->se), iov, 2) < 0 && errno != ENOENT && errno != ENODEV)
        trace_warn(r->m->trace, "inotify: cannot reply to the kernel: %s", err_text(-errno));
}

static void reply_status(const struct replay *r, uint64_t unique, int err) { reply(r, unique, err, NULL, 0); }

/* ---- attributes ---- */

/* All timeouts are 0. */
static void reply_inode(const struct replay *r, uint64_t unique, uint32_t opcode, const struct fs_attr *attr)
{
    const struct stat st = mount__stat_of(r->m, attr);
    const struct fuse_attr out = {.ino = st.st_ino,
                                  .size = (uint64_t)st.st_size,
                                  .blocks = (uint64_t)st.st_blocks,
                                  .atime = (uint64_t)st.st_atim.tv_sec,
                                  .mtime = (uint64_t)st.st_mtim.tv_sec,
                                  .ctime = (uint64_t)st.st_ctim.tv_sec,
                                  .atimensec = (uint32_t)st.st_atim.tv_nsec,
                                  .mtimensec = (uint32_t)st.st_mtim.tv_nsec,
                                  .ctimensec = (uint32_t)st.st_ctim.tv_nsec,
                                  .mode = st.st_mode,
                                  .nlink = (uint32_t)st.st_nlink,
                                  .uid = st.st_uid,
                                  .gid = st.st_gid,
                                  .rdev = (uint32_t)st.st_rdev,
                                  .blksize = (uint32_t)st.st_blksize};
    const struct fuse_entry_out entry = {.nodeid = mount__kernel_id(&r->m->root, attr->ino), .attr = out};
    if (opcode == FUSE_GETATTR || opcode == FUSE_SETATTR)
        reply(r, unique, 0, &(struct fuse_attr_out){.attr = out}, sizeof(struct fuse_attr_out));
    else
        reply(r, unique, 0, &entry, sizeof entry);
}

/* The lowest bit of the id marks a directory, so a stand-in needs no state. */
static uint64_t stand_in_id(uint64_t number, uint32_t type)
{
    return (uint64_t)ALIAS_STAND_IN << ALIAS_SHIFT | mount__inode_of(number << 1 | S_ISDIR(type));
}

/* The steps that create, modify and close a file share one stand-in, so that the kernel can keep its entry. */
static uint64_t choose_stand_in(struct replay *r, uint32_t type)
{
    const struct replay_step *step = r->step;
    if (!step || S_ISDIR(type) || step->action == REPLAY_DELETE || step->action == REPLAY_MOVE)
        return stand_in_id(++r->stand_ins, type);
    return stand_in_id(hash64(r->hidden_id ^ step->target.dir, step->target.name.p, step->target.name.n), type);
}

static void reply_stand_in(const struct replay *r, const struct fuse_in_header *request, uint64_t id)
{
    const struct fs_attr attr = {.ino = id, .mode = id & 1 ? S_IFDIR : S_IFREG, .nlink = 1};
    reply_inode(r, request->unique, request->opcode, &attr);
}

bool replay__is_elsewhere(struct mount *m, uint64_t id, uint64_t parent)
{
    const struct node *n = mount__node_find(m, id);
    return n && n->placement.parent && n->placement.parent != parent;
}

/* These calls look their names up with the directory locked, so no program can add an entry meanwhile. */
static bool locks_directory(const struct replay_step *step) { return step && step->action <= REPLAY_MOVE; }

static bool lookup_is_outdated(const struct replay *r)
{
    uint64_t recorded = mount__dentry_get(&r->m->nodes.dentries, buf_slice(&r->fetch.name));
    if (replay__is_elsewhere(r->m, r->fetch.id, r->fetch.parent)) return true;
    return !locks_directory(r->step) && recorded != r->fetch.recorded && recorded != r->fetch.id;
}

static void send_fetched(void *replay)
{
    const struct replay *r = replay;
    reply_inode(r, r->fetch.unique, r->fetch.opcode, &r->fetch.attr);
}

/* A removed inode keeps the attributes that the kernel got last. */
static void on_fetched(struct kv_call *call, const struct kv_reply *result)
{
    struct replay *r = call->arg;
    struct mount *m = r->m;
    const struct node *known = mount__node_find(m, r->fetch.id);
    struct fs_attr attr = result->attr;
    r->fetch.active = false;
    r->timed_out |= result->status == -ETIMEDOUT;
    if (r->fetch.opcode == FUSE_LOOKUP && lookup_is_outdated(r)) {
        r->raced = true;
        return reply_status(r, r->fetch.unique, REFUSED);
    }
    if (result->status < 0) {
        attr = known && known->attr.mode ? known->attr : (struct fs_attr){.mode = r->fetch.type};
        attr.nlink = 0;
        bool in_use = known && known->opens;
        if (result->status != -ENOENT || !attr.mode || in_use) return reply_status(r, r->fetch.unique, REFUSED);
    }
    attr.ino = r->fetch.id;
    r->fetch.attr = attr;
    if (r->fetch.opcode == FUSE_SETATTR && S_ISREG(attr.mode) && r->step) {
        r->unapplied.ino = attr.ino;
        r->unapplied.size = attr.size;
    }
    pid_t helper = __atomic_load_n(r->config.thread, __ATOMIC_SEQ_CST);
    if (r->fetch.opcode == FUSE_SETATTR) return mount__order_forced(m, &attr, helper, send_fetched, r);
    struct node *n = mount__order_report(m, &attr, helper);
    if (r->fetch.opcode == FUSE_LOOKUP) {
        n->lookups++;
        mount__dentry_bind(&m->nodes.dentries, buf_slice(&r->fetch.name), n);
    }
    send_fetched(r);
}

/* Reading a directory would recall the lease of a write-back mount that fills it. The helper therefore gets the
 * attributes that the kernel already has, except from SETATTR, whose reply could overwrite newer ones. */
static void fetch(struct replay *r, const struct fuse_in_header *request, uint64_t id, uint32_t type)
{
    if (replay__is_stand_in(id)) return reply_stand_in(r, request, id);
    check(!r->fetch.active); /* The helper makes one request at a time. */
    r->fetch.active = true;
    r->fetch.unique = request->unique;
    r->fetch.opcode = request->opcode;
    r->fetch.id = id;
    r->fetch.parent = request->nodeid;
    r->fetch.type = type;
    r->fetch.call =
        (struct kv_call){.op = {.code = KV_GETATTR, .ino = mount__inode_of(id)}, .done = on_fetched, .arg = r};
    const struct node *n = mount__node_find(r->m, id);
    if (n && S_ISDIR(n->attr.mode) && !n->check && request->opcode != FUSE_SETATTR)
        return on_fetched(&r->fetch.call, &(struct kv_reply){.attr = n->attr});
    r->fetch.call.deadline = clock_now(r->m->clock) + FETCH_NS;
    mount__call(r->m, &r->fetch.call);
}

/* A program that mapped the file with its new size would get SIGBUS once the kernel has gone back to the old one. */
static bool reports_other_size(const struct replay *r, const struct request *request, const struct kv_reply *reply)
{
    enum kv_code code = request->call.op.code;
    if (!r->unapplied.ino || reply->status < 0 || (code != KV_GETATTR && code != KV_LOOKUP)) return false;
    return reply->attr.ino == r->unapplied.ino && reply->attr.size != r->unapplied.size;
}

bool replay__postpone(struct replay *r, struct request *request, const struct kv_reply *reply)
{
    struct list *waiters = creations__note_reply(r->creations, request, reply->status);
    if (reports_other_size(r, request, reply)) waiters = &r->unapplied.waiters;
    if (!waiters) return false;
    /* The name was borrowed from the input buffer, which holds another request by now. */
    struct reader key = reader_of(buf_slice(&request->dentry[0]));
    request->call.op.name = (struct slice){0};
    if (request->call.op.code == KV_LOOKUP) {
        get_u64(&key);
        request->call.op.name = get_bytes(&key, reader_left(&key));
    }
    mount__park(request, waiters);
    return true;
}

static void resume_postponed(struct replay *r)
{
    r->unapplied.ino = 0;
    for (struct list *l; (l = list_pop_front(&r->unapplied.waiters));)
        mount__send(container_of(l, struct request, parked));
}

/* The type matters only for a removed inode, and a wrong one would make the kernel discard the inode. */
static uint32_t type_of(const struct replay *r, uint64_t id)
{
    const struct replay_step *step = r->step;
    if (!step) return 0;
    if (id == step->target.ino) return step->target.type;
    return id == step->target.dir || id == step->destination.dir ? S_IFDIR : 0;
}

/* ---- names ---- */

static bool is_target(const struct replay_target *target, uint64_t dir, struct slice name)
{
    return (target->dir == PLAN_HIDDEN ? replay__is_stand_in(dir) : target->dir == dir) && slice_eq(target->name, name);
}

/* Returns false if a program has looked the name up since the plan was made, so its entry may be correct. */
static bool may_contradict(const struct replay *r, const struct replay_target *target, struct slice key)
{
    uint64_t id = mount__dentry_get(&r->m->nodes.dentries, key);
    const struct node *n = mount__node_find(r->m, id);
    if (replay__is_stand_in(id) || id == target->displaces) return true;
    if (locks_directory(r->step) && r->resolved[target == &r->step->destination]) return true;
    for (const struct name_record *record = r->records; id && record < r->records + 2; record++)
        if (slice_eq(buf_slice(&record->key), key)) return id == record->node && (!n || n->lookups == record->lookups);
    return !id;
}

static void on_parent(struct kv_call *call, const struct kv_reply *result)
{
    struct replay *r = call->arg;
    struct fs_attr attr = result->attr;
    r->fetch.active = false;
    bool outside = attr.ino == FS_ROOT_INO && r->m->root.ino != FS_ROOT_INO;
    if (result->status < 0 || outside) return reply_status(r, r->fetch.unique, ENOENT);
    mount__order_report(r->m, &attr, 0)->lookups++;
    reply_inode(r, r->fetch.unique, FUSE_LOOKUP, &attr);
}

/* A watch keeps a directory's inode in the kernel, but not its entry. The kernel restores that by looking up "..",
 * listing the parent and looking up the name. Those last two requests are served like any others. */
static bool look_up_other(struct replay *r, const struct fuse_in_header *request, const char *name)
{
    if (strcmp(name, ".") == 0 || replay__is_stand_in(request->nodeid)) {
        reply_status(r, request->unique, ENOENT);
        return true;
    }
    if (strcmp(name, "..") != 0) return false;
    const struct kv_op op = {.code = KV_LOOKUP, .ino = mount__inode_of(request->nodeid), .name = slice_str("..")};
    check(!r->fetch.active);
    r->fetch.active = true;
    r->fetch.unique = request->unique;
    r->fetch.call = (struct kv_call){.op = op, .done = on_parent, .arg = r};
    mount__call(r->m, &r->fetch.call);
    return true;
}

static const struct replay_target *find_target(const struct replay *r, uint64_t dir, const char *name)
{
    if (r->step && is_target(&r->step->target, dir, slice_str(name))) return &r->step->target;
    return r->step && is_target(&r->step->destination, dir, slice_str(name)) ? &r->step->destination : NULL;
}

static void look_up_target(struct replay *r, const struct fuse_in_header *request, const struct replay_target *target)
{
    struct dentries *dentries = &r->m->nodes.dentries;
    const char *name = (const char *)(request + 1);
    buf_clear(&r->fetch.name);
    if (target->dir != PLAN_HIDDEN) mount__dentry_key(&r->fetch.name, request->nodeid, name);
    struct slice key = buf_slice(&r->fetch.name);
    bool agrees = !key.n || (mount__dentry_get(dentries, key) == target->ino && r->step->action != REPLAY_MOVE);
    if (!agrees && !may_contradict(r, target, key)) {
        r->raced = true;
        return reply_status(r, request->unique, REFUSED);
    }
    if (!agrees) mount__dentry_set(dentries, key, 0);
    r->resolved[target == &r->step->destination] = true;
    r->fetch.recorded = mount__dentry_get(dentries, key);
    if (!target->ino) return reply_status(r, request->unique, ENOENT);
    if (target->ino == PLAN_STAND_IN) r->last_stand_in = choose_stand_in(r, target->type);
    fetch(r, request, target->ino == PLAN_STAND_IN ? r->last_stand_in : target->ino, target->type);
}

static void on_decided(void *arg, uint64_t used)
{
    struct replay *r = arg;
    const struct fuse_in_header *request = (const struct fuse_in_header *)r->gated_lookup.p;
    r->used = used;
    r->raced |= used != 0;
    if (used) return reply_status(r, request->unique, REFUSED);
    look_up_target(r, request, find_target(r, request->nodeid, (const char *)(request + 1)));
}

static void reject_lookup(void *arg, uint64_t unique) { reply_status(arg, unique, ESTALE); }

static void pass_gate(struct replay *r, const struct fuse_in_header *request, const struct replay_target *target)
{
    bool displaces = r->step->target.displaces || r->step->destination.displaces;
    creations__resume(r->creations);
    if (r->used) return reply_status(r, request->unique, REFUSED);
    if (!displaces || r->gated_lookup.n) return look_up_target(r, request, target);
    buf_append(&r->gated_lookup, request, request->len);
    gate__close(r->gate, r->step);
}

static bool look_up(struct replay *r, const struct fuse_in_header *request)
{
    const char *name = (const char *)(request + 1);
    const struct replay_target *target = find_target(r, request->nodeid, name);
    if (strcmp(name, r->hidden_name) == 0)
        reply_stand_in(r, request, r->hidden_id);
    else if (target)
        pass_gate(r, request, target);
    else
        return look_up_other(r, request, name);
    return true;
}

/* A stand-in directory is recorded, because moves.h needs to know that the kernel will discard the next reply. */
static void rebind(struct replay *r, const struct replay_target *target, uint64_t id)
{
    struct dentries *dentries = &r->m->nodes.dentries;
    if (!target->dir || target->dir == PLAN_HIDDEN) return;
    buf_clear(&r->fetch.name);
    put_u64(&r->fetch.name, target->dir);
    put_bytes(&r->fetch.name, target->name);
    if (replay__is_stand_in(id))
        mount__dentry_set(dentries, buf_slice(&r->fetch.name), id & 1 ? id : 0);
    else
        mount__dentry_bind(dentries, buf_slice(&r->fetch.name), mount__node_find(r->m, id));
}

static void create_name(struct replay *r, const struct fuse_in_header *request)
{
    uint64_t id = choose_stand_in(r, request->opcode == FUSE_MKDIR ? S_IFDIR : S_IFREG);
    gate__open(r->gate, true);
    if (r->step) rebind(r, &r->step->target, id);
    reply_stand_in(r, request, id);
}

/* Follows the change that the kernel makes to its entries. An entry that it has not looked up must stay. */
static void remove_name(struct replay *r, const struct fuse_in_header *request)
{
    if (!r->step) return reply_status(r, request->unique, REFUSED);
    if (!r->resolved[0] || (request->opcode == FUSE_RENAME && !r->resolved[1])) {
        r->raced = true;
        r->used = r->resolved[0] ? r->step->destination.displaces : r->step->target.displaces;
        return reply_status(r, request->unique, REFUSED);
    }
    gate__open(r->gate, true);
    rebind(r, &r->step->target, 0);
    rebind(r, &r->step->destination, r->step->target.ino == PLAN_STAND_IN ? r->last_stand_in : r->step->target.ino);
    reply_status(r, request->unique, 0);
}

/* ---- orders ---- */

static void dismiss(struct replay *r)
{
    if (!r->order_request) return;
    reply_status(r, r->order_request, 0);
    r->order_request = 0;
    clock_disarm(r->m->clock, &r->idle);
}

static void on_idle(struct timer *timer) { dismiss(timer->arg); }

static void end_step(struct replay *r, int result)
{
    if (!r->step) return;
    gate__open(r->gate, false);
    creations__resume(r->creations);
    r->step = NULL;
    r->result = result && r->raced ? EAGAIN : result;
    if (result && r->timed_out) r->result = ETIMEDOUT;
    resume_postponed(r);
    struct buf opens = r->parked_opens;
    r->parked_opens = (struct buf){0};
    for (struct reader in = reader_of(buf_slice(&opens)); reader_left(&in);) mount__replay(r->m, get_slice32(&in));
    buf_free(&opens);
}

static void await_order(struct replay *r, uint64_t unique, const char *result)
{
    uint64_t now = clock_now(r->m->clock);
    r->order_request = unique;
    end_step(r, (int)strtol(result, NULL, 10));
    clock_arm(r->m->clock, &r->idle, now + IDLE_NS);
    if (r->stopped || now >= r->started + RUN_NS) dismiss(r);
    r->ready(r->arg);
}

static void on_helper_ended(struct mount *m, const struct notice *notice)
{
    struct replay *r = container_of(notice->arg, struct replay, config);
    r->running = false;
    r->failed = notice->status < 0;
    if (r->failed && notice->status != r->logged_error && !m->ledger.head->ending)
        trace_warn(m->trace, "inotify: events are dropped, because %s cannot be reached: %s", m->point,
                   err_text(notice->status));
    r->logged_error = notice->status;
    end_step(r, EIO);
    r->ready(r->arg);
}

static void describe(const struct replay *r, const struct replay_target *target, struct helper_place *out)
{
    bool hidden = target->dir == PLAN_HIDDEN;
    out->node = hidden ? FUSE_ROOT_ID : mount__kernel_id(&r->m->root, target->dir ? target->dir : target->ino);
    if (!target->dir) return;
    snprintf(out->path, sizeof out->path, "%s%s%.*s", hidden ? r->hidden_name : "", hidden ? "/" : "",
             (int)target->name.n, (const char *)target->name.p);
}

static bool opens_for_writing(const struct replay_step *step, uint64_t id)
{
    return step && step->action == REPLAY_CLOSE && step->target.ino == id;
}

/* Ends a step without the helper. */
static bool skip(struct replay *r, int result)
{
    r->result = result;
    r->failed = false;
    return true;
}

bool replay__offer(struct replay *r, const struct replay_step *step, const struct name_record records[2])
{
    struct helper_order order = {.action = step->action, .directory = S_ISDIR(step->target.type)};
    const struct node *n = mount__node_find(r->m, step->target.ino);
    check(!r->step);
    if (r->failed) return skip(r, EIO);
    if (n && opens_for_writing(step, n->ino) && n->executed && n->opens) return skip(r, ETXTBSY);
    if (!r->running) {
        r->running = true;
        r->started = clock_now(r->m->clock);
        mount__notify(r->m, &(struct notice){.run = helper__run, .arg = &r->config, .done = on_helper_ended});
    }
    if (!r->order_request) return false;
    bool unlocked = step->target.dir && !locks_directory(step);
    if (unlocked && !creations__suspend(r->creations, &step->target, *r->config.thread)) return false;
    r->step = step;
    r->records = records;
    r->raced = r->timed_out = r->resolved[0] = r->resolved[1] = false;
    r->used = 0;
    buf_clear(&r->gated_lookup);
    describe(r, &step->target, &order.target);
    describe(r, &step->destination, &order.destination);
    reply(r, r->order_request, 0, &order, sizeof order);
    r->order_request = 0;
    clock_disarm(r->m->clock, &r->idle);
    return true;
}

/* ---- requests ---- */

/* The kernel would cache the absence of an ACL. After EACCES, it decides by the helper's capabilities. */
static void get_attribute(struct replay *r, const struct fuse_in_header *request)
{
    const char *name = (const char *)(request + 1) + sizeof(struct fuse_getxattr_in);
    if (strncmp(name, HELPER_XATTR, strlen(HELPER_XATTR)) == 0)
        await_order(r, request->unique, name + strlen(HELPER_XATTR));
    else
        reply_status(r, request->unique, EACCES);
}

static void reply_to_helper(struct replay *r, const struct fuse_in_header *request)
{
    /* No slot of the ledger has the id 0. */
    static const struct fuse_open_out handle = {.open_flags = FOPEN_DIRECT_IO | FOPEN_KEEP_CACHE | FOPEN_NOFLUSH};
    if (r->stopped) return reply_status(r, request->unique, REFUSED);
    switch (request->opcode) {
    case FUSE_GETXATTR:
        return get_attribute(r, request);
    case FUSE_GETATTR:
    case FUSE_SETATTR:
        return fetch(r, request, request->nodeid, type_of(r, request->nodeid));
    case FUSE_MKNOD:
    case FUSE_MKDIR:
        return create_name(r, request);
    case FUSE_UNLINK:
    case FUSE_RMDIR:
    case FUSE_RENAME:
        return remove_name(r, request);
    case FUSE_OPEN:
        return reply(r, request->unique, 0, &handle, sizeof handle);
    default:
        return reply_status(r, request->unique, REFUSED);
    }
}

/* Returns false for a query that is served like a program's. */
static bool serve_helper(struct replay *r, const struct fuse_in_header *request)
{
    bool lists =
        request->opcode == FUSE_OPENDIR || request->opcode == FUSE_READDIR || request->opcode == FUSE_READDIRPLUS;
    if (!r->stopped && request->opcode == FUSE_LOOKUP) return look_up(r, request);
    if (!r->stopped && lists && !replay__is_stand_in(request->nodeid)) return false;
    reply_to_helper(r, request);
    return true;
}

/* A sub-directory mount supports file handles only for the helper, because one could name any inode. */
static bool decodes_handle(const struct replay *r, const struct fuse_in_header *request)
{
    const char *name = (const char *)(request + 1);
    return request->opcode == FUSE_LOOKUP && r->m->root.path && (!strcmp(name, ".") || !strcmp(name, ".."));
}

/* The helper of a crashed process can have been waiting for a kernel lock, and then makes one more request. */
static bool is_dead_helper(struct replay *r, uint32_t thread)
{
    for (size_t at = 0; at < r->dead_helpers.n; at += sizeof(uint64_t)) {
        const struct slot *slot = mount__slot(&r->m->ledger, load_u64(r->dead_helpers.p + at));
        if (slot->pid == thread && thread__runs_in((pid_t)thread, (pid_t)slot->target)) return true;
    }
    return false;
}

/* execve(2) would fail with ETXTBSY while the helper has the file open for writing. */
static bool delays_execution(struct replay *r, const struct fuse_in_header *request)
{
    struct node *n = mount__node_get(r->m, request->nodeid);
    bool executes = ((const struct fuse_open_in *)(request + 1))->flags & OPEN_FOR_EXEC;
    n->executed = executes || (n->executed && n->opens);
    if (!executes || !opens_for_writing(r->step, n->ino)) return false;
    put_slice32(&r->parked_opens, slice_of(request, request->len));
    return true;
}

/* The kernel writes the dirty pages of programs, and releases their handles, in whichever thread causes that. */
static bool serves_handle(uint32_t opcode)
{
    return opcode == FUSE_WRITE || opcode == FUSE_RELEASE || opcode == FUSE_RELEASEDIR;
}

bool replay__intercept(struct replay *r, const struct fuse_in_header *request)
{
    uint32_t helper = (uint32_t)__atomic_load_n(r->config.thread, __ATOMIC_SEQ_CST), opcode = request->opcode;
    if (opcode == FUSE_FORGET || opcode == FUSE_BATCH_FORGET || opcode == FUSE_INTERRUPT) return false;
    if ((opcode == FUSE_FLUSH || opcode == FUSE_RELEASE) && load_u64((const uint8_t *)(request + 1)) == 0)
        reply_status(r, request->unique, 0); /* of the helper's handle */
    else if (serves_handle(opcode) || mount__check_of_thread(r->m, (pid_t)request->pid))
        return false;
    else if (helper && request->pid == helper)
        return serve_helper(r, request);
    else if (is_dead_helper(r, request->pid))
        reply_status(r, request->unique, REFUSED);
    else if (replay__is_stand_in(request->nodeid) || decodes_handle(r, request))
        reply_status(r, request->unique, ESTALE);
    else
        return opcode == FUSE_OPEN ? delays_execution(r, request) : gate__intercept(r->gate, request);
    return true;
}

/* ---- lifetime ---- */

static void note_dead_helpers(struct replay *r)
{
    struct ledger *l = &r->m->ledger;
    struct inotify_ledger *state = ledger_of(r);
    const struct slot last = {
        .kind = SLOT_HELPER, .target = (uint64_t)state->process, .pid = (uint32_t)state->helper_thread};
    if (last.pid) mount__slot_new(l, last, NULL);
    state->helper_thread = 0;
    state->process = getpid();
    for (uint32_t i = 0; i < l->count; i++) {
        const struct slot *slot = &l->slots[i];
        if (slot->kind != SLOT_HELPER) continue;
        if (thread__runs_in((pid_t)slot->pid, (pid_t)slot->target))
            put_u64(&r->dead_helpers, mount__slot_id(l, i));
        else
            mount__slot_free(l, mount__slot_id(l, i));
    }
}

/* The serial numbers start at the time, so they differ from those of an earlier process. */
void replay__init(struct replay *r, struct mount *m, void (*ready)(void *arg), void *arg)
{
    *r = (struct replay){.m = m, .ready = ready, .arg = arg, .idle = {.fire = on_idle, .arg = r}};
    r->config = (struct helper_config){m->point, m->device, &ledger_of(r)->helper_thread};
    r->creations = creations__new(m, ready, arg);
    r->gate = gate__new(m, (struct gate_hooks){r, on_decided, reject_lookup});
    list_init(&r->unapplied.waiters);
    r->stand_ins = clock_now(m->clock);
    r->hidden_id = choose_stand_in(r, S_IFDIR);
    snprintf(r->hidden_name, sizeof r->hidden_name, ".quorumfs-replay-%016llx",
             (unsigned long long)hash_mix(r->stand_ins));
    note_dead_helpers(r);
}

void replay__stop(struct replay *r)
{
    r->stopped = true;
    creations__resume(r->creations);
    gate__open(r->gate, false);
    dismiss(r);
    if (r->fetch.active) mount__call_cancel(r->m, &r->fetch.call);
}

void replay__free(struct replay *r)
{
    creations__free(r->creations);
    gate__free(r->gate);
    buf_free(&r->gated_lookup);
    buf_free(&r->fetch.name);
    buf_free(&r->parked_opens);
    buf_free(&r->dead_helpers);
}
