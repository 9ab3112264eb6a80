/* reopened.c - see reopened.h. Each entry takes a lookup, and then perhaps some questions. Both wait in queues. */
#include "admin/backup/undelete/reopened.h"

#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <stdlib.h>

#include "admin/backup/scan.h"
#include "fs/access.h"
#include "fs/snapshots/withdrawn.h"

enum { IN_FLIGHT = 128 };

/* An object of the snapshot, or a directory above the target, which has no path. */
struct object {
    struct object *above;
    unsigned references;
    bool is_copied;
    struct fs_attr attr;
    struct buf acl, path;
};

struct query {
    struct kv_request request;
    struct object *object; /* NULL if the slot is free */
    struct buf entries, accounts;
};

struct queue {
    struct query all[IN_FLIGHT];
    size_t next;
};

struct search {
    struct backup_cmd *cmd;
    struct buf from;
    uint64_t tag;
    uint64_t parent; /* of the top, in the snapshot */
    struct queue lookups, questions;
};

/* ---- objects ---- */

static struct object *hold(struct object *object)
{
    if (object) object->references++;
    return object;
}

static void release(struct object *object)
{
    while (object && --object->references == 0) {
        struct object *above = object->above;
        buf_free(&object->acl);
        buf_free(&object->path);
        free(object);
        object = above;
    }
}

/* Takes over the reference to `above`. */
static struct object *object_new(struct object *above, const struct fs_attr *attr)
{
    struct object *object = xmalloc(sizeof *object);
    *object = (struct object){.above = above, .references = 1, .attr = *attr};
    return object;
}

static struct slice name_of(const struct object *object)
{
    struct slice path = buf_slice(&object->path);
    return kv_path_last(&path);
}

static bool is_top(const struct object *object) { return !object->above || !object->above->is_copied; }

static void read_acl(struct backup_cmd *cmd, const struct fs_attr *attr, struct buf *out)
{
    if (attr->has_xattr) backup__get_xattr(cmd, attr->ino, FS_XATTR_ACL_ACCESS, out);
}

/* ---- users who may exist ---- */

static void add_account(struct buf *accounts, uint64_t id)
{
    for (size_t at = 0; at < accounts->n; at += sizeof id)
        if (load_u64(accounts->p + at) == id) return;
    put_u64(accounts, id);
}

static void add_named(struct buf *accounts, struct slice acl)
{
    struct reader in = reader_of(acl);
    for (get_u32(&in); reader_left(&in) >= sizeof(struct posix_acl_xattr_entry);) {
        const uint16_t tag = get_u16(&in);
        get_u16(&in);
        const uint32_t id = get_u32(&in);
        if (tag == ACL_USER || tag == ACL_GROUP) add_account(accounts, tag == ACL_USER ? fs_user(id) : fs_group(id));
    }
}

/* Lists the users and groups that the object and the directories above it tell from others. */
static void add_accounts_of(struct buf *accounts, const struct object *object)
{
    for (; object; object = object->above) {
        add_account(accounts, fs_user(object->attr.uid));
        add_account(accounts, fs_group(object->attr.gid));
        add_named(accounts, buf_slice(&object->acl));
    }
}

static bool grants(const struct object *object, struct slice accounts, unsigned rights)
{
    return fs_grants(&object->attr, buf_slice(&object->acl), fs_process_of(&accounts), rights);
}

/* Returns the rights to read and search that a process would have on the copy. */
static unsigned rights_on_copy(const struct object *object, struct slice accounts)
{
    for (const struct object *dir = object->above; dir; dir = dir->above)
        if (!grants(dir, accounts, S_IXOTH)) return 0;
    return (grants(object, accounts, S_IROTH) ? S_IROTH : 0) |
           (S_ISDIR(object->attr.mode) && grants(object, accounts, S_IXOTH) ? S_IXOTH : 0);
}

/* The process has this account. If that does not lead to the copy, it is also in all the groups on the way. */
static unsigned imagine(const struct object *object, uint64_t id, struct slice known, struct buf *accounts)
{
    buf_clear(accounts);
    put_u64(accounts, id);
    const unsigned rights = rights_on_copy(object, buf_slice(accounts));
    if (rights) return rights;
    for (struct reader in = reader_of(known); reader_left(&in);) {
        const uint64_t other = get_u64(&in);
        if (fs_account_kind(other) == FS_ACCOUNT_GROUP) add_account(accounts, other);
    }
    return rights_on_copy(object, buf_slice(accounts));
}

static bool is_stranger(const struct search *s, uint64_t id)
{
    return id != fs_user(0) && id != fs_user(s->cmd->copy.caller);
}

/* ---- queries ---- */

static void finish_question(struct search *s, struct query *q)
{
    if (!q->object) return;
    const int err = kv_request_finish(&q->request);
    SCOPED_BUF path = backup__joined(buf_slice(&s->from), buf_slice(&q->object->path));
    if (err < 0)
        backup_fail(s->cmd, err, "cannot check the permissions of '/%.400s': %s", backup__text(&path), err_text(err));
    else if (q->request.reply.off)
        backup_fail(s->cmd, -EPERM,
                    "'/%.400s' has been closed to some users since the snapshot, and the copy would open it to them "
                    "again, so nothing has been copied. Make the copy in a directory from `mkdir -m 700`",
                    backup__text(&path));
    release(q->object);
    q->object = NULL;
}

static struct query *next_slot(struct queue *queue) { return &queue->all[queue->next++ % IN_FLIGHT]; }

/* A snapshot cannot find a name by its inode. */
static void list_entries(const struct search *s, const struct object *object, struct buf *out)
{
    struct slice from = buf_slice(&s->from);
    buf_clear(out);
    for (; object && object->is_copied; object = object->above) {
        if (out->n + sizeof(uint64_t) + sizeof(uint16_t) + FS_NAME_MAX > FS_KEY_MAX) return;
        put_u64(out, is_top(object) ? s->parent : object->above->attr.ino);
        put_slice16(out, is_top(object) ? kv_path_last(&from) : name_of(object));
    }
}

/* `present` has the object's name now, and may be NULL. Its ACL can refuse a user whom no other one names.
 * Returns whether any stranger could use the copy. */
static bool ask_questions(struct search *s, struct object *object, const struct fs_attr *present)
{
    bool is_open = false;
    SCOPED_BUF known = {0}, all = {0}, acl = {0}, accounts = {0};
    add_accounts_of(&known, object);
    put_bytes(&all, buf_slice(&known));
    put_u64(&all, fs_user(FS_ANY_USER));
    if (present) read_acl(s->cmd, present, &acl);
    add_named(&all, buf_slice(&acl));
    for (struct reader in = reader_of(buf_slice(&all)); reader_left(&in) && !s->cmd->err;) {
        const uint64_t id = get_u64(&in);
        const unsigned rights = is_stranger(s, id) ? imagine(object, id, buf_slice(&known), &accounts) : 0;
        if (!rights) continue;
        is_open = true;
        struct query *q = next_slot(&s->questions);
        finish_question(s, q);
        if (s->cmd->err) break;
        q->object = hold(object);
        list_entries(s, object, &q->entries);
        buf_clear(&q->accounts);
        put_bytes(&q->accounts, buf_slice(&accounts));
        kv_request_start(&q->request, backup__waiter(s->cmd),
                         &(struct kv_op){.code = KV_WITHDRAWN,
                                         .ino = object->attr.ino | s->tag,
                                         .ino2 = FS_ROOT_INO,
                                         .mode = rights,
                                         .name = buf_slice(&q->entries),
                                         .data = buf_slice(&q->accounts)});
    }
    return is_open;
}

static void finish_lookup(struct search *s, struct query *q)
{
    if (!q->object) return;
    const struct fs_attr *old = &q->object->attr, *now = &q->request.reply.attr;
    const bool exists = kv_request_finish(&q->request) == 0;
    const bool is_unchanged = exists && now->ino == old->ino && now->ctime == old->ctime;
    if (!is_unchanged) ask_questions(s, q->object, exists ? now : NULL);
    release(q->object);
    q->object = NULL;
}

static void examine(struct search *s, struct object *object)
{
    struct query *q = next_slot(&s->lookups);
    finish_lookup(s, q);
    if (s->cmd->err) return;
    q->object = hold(object);
    kv_request_start(&q->request, backup__waiter(s->cmd),
                     &(struct kv_op){.code = KV_LOOKUP, .ino = object->above->attr.ino, .name = name_of(object)});
}

static void drain(struct search *s, struct queue *queue, void (*finish)(struct search *s, struct query *q))
{
    for (size_t i = 0; i < IN_FLIGHT; i++) {
        struct query *q = next_slot(queue);
        finish(s, q);
        buf_free(&q->request.data);
        buf_free(&q->entries);
        buf_free(&q->accounts);
    }
}

/* ---- the walk ---- */

/* Returns the innermost directory that exists at or above the target. */
static struct object *enter_target(struct backup_cmd *cmd, struct slice key)
{
    struct object *dir = NULL;
    struct kv_reply reply;
    struct kv_op op = {.code = KV_GETATTR, .ino = FS_ROOT_INO};
    while (backup__call(cmd, &op, &reply) == 0 && S_ISDIR(reply.attr.mode)) {
        dir = object_new(dir, &reply.attr);
        read_acl(cmd, &dir->attr, &dir->acl);
        if (!key.n) break;
        op = (struct kv_op){.code = KV_LOOKUP, .ino = dir->attr.ino, .name = kv_path_next(&key)};
    }
    return dir;
}

static uint64_t find_parent(struct search *s)
{
    struct fs_attr attr;
    struct slice above = buf_slice(&s->from);
    kv_path_last(&above);
    SCOPED_BUF path = backup__joined(above, slice_str(""));
    backup_find(s->cmd, s->cmd->snapshot, backup__text(&path), &attr, NULL);
    return attr.ino;
}

/* Takes over the reference to `at`, and returns one to the object of the member. */
static struct object *enter_member(struct object *at, const struct backup__member *member)
{
    struct slice acl;
    while (at && at->is_copied && !kv_path_contains(buf_slice(&at->path), buf_slice(&member->path))) {
        struct object *above = hold(at->above);
        release(at);
        at = above;
    }
    struct object *object = object_new(at, &member->attr);
    object->is_copied = true;
    put_bytes(&object->path, buf_slice(&member->path));
    if (backup__member_get_xattr(member, FS_XATTR_ACL_ACCESS, &acl)) put_bytes(&object->acl, acl);
    return object;
}

/* The lookups would not show a change above the top, so it always gets its questions. */
static void walk(struct search *s, struct slice target)
{
    struct backup__scan scan;
    struct object *at = enter_target(s->cmd, target);
    struct fs_attr present;
    s->parent = find_parent(s);
    backup_find(s->cmd, NULL, backup__text(&s->from), &present, NULL);
    backup__scan_open(&scan, s->cmd, backup__tree_followed(s->cmd, s->cmd->snapshot), &s->from);
    while (backup__scan_next(&scan)) {
        at = enter_member(at, &scan.member);
        if (S_ISLNK(at->attr.mode)) continue;
        if (!is_top(at))
            examine(s, at);
        else if (!ask_questions(s, at, &present))
            break;
    }
    backup__scan_close(&scan);
    release(at);
}

int backup__check_reopened(struct backup_cmd *cmd, const char *from, const char *to)
{
    SCOPED_BUF target = {0};
    struct search *s = xcalloc(1, sizeof *s);
    s->cmd = cmd;
    s->tag = fs_snapshot_tag(cmd->snapshot->id);
    if (!backup__path_argument(cmd, from, &s->from) && !backup__path_argument(cmd, to, &target) &&
        !slice_eq(buf_slice(&s->from), buf_slice(&target)))
        walk(s, buf_slice(&target));
    drain(s, &s->lookups, finish_lookup);
    drain(s, &s->questions, finish_question);
    buf_free(&s->from);
    free(s);
    return cmd->err;
}
