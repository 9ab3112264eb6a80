/* ops_name.c - operations on names: lookup, forget, mknod and its kin, link, unlink, rmdir, rename, readlink. */
#include "mount/cache/modes.h"
#include "mount/journals.h"
#include "mount/kernel/checks.h"
#include "mount/kernel/mappings.h"
#include "mount/nested.h"
#include "mount/ops/access.h"
#include "mount/ops/ops.h"
#include "mount/pid_file.h"

#include <sys/stat.h>

static void finish_entry(struct request *r, const struct kv_reply *reply)
{
    if (reply->status < 0) return mount__reply_err(r, reply->status);
    mount__order_entry(r, &reply->attr);
}

static void finish_lookup(struct request *r, const struct kv_reply *reply);

/* If the link has been replaced since the lookup, the name is looked up again. */
static void finish_target(struct request *r, const struct kv_reply *reply)
{
    if (reply->status == -ENOENT && r->dentry[0].n) {
        struct reader key = reader_of(buf_slice(&r->dentry[0]));
        r->call.op = (struct kv_op){.code = KV_LOOKUP, .ino = get_u64(&key)};
        r->call.op.name = get_bytes(&key, reader_left(&key));
        r->finish = finish_lookup;
        return mount__send(r);
    }
    if (reply->status < 0) return mount__reply_err(r, reply->status);
    struct buf *target = &mount__node_get(r->m, r->attr.ino)->target;
    if (target->n == 0) buf_append(target, reply->data.p, reply->data.n);
    mount__order_entry(r, &r->attr);
}

/* The kernel must not remember an absence, which ends with a volume's first snapshot. */
static void finish_snapshots(struct request *r, const struct kv_reply *reply)
{
    const uint64_t dir = load_u64(r->dentry[0].p);
    if (dir != r->m->root.ino && (reply->status == -ENOENT || reply->status == -EACCES))
        return mount__reply_err(r, -ENOENT);
    r->call.op = (struct kv_op){.code = KV_LOOKUP, .ino = dir};
    finish_entry(r, reply);
}

/* The name .snapshots leads to the snapshots, unless the directory has such an entry. It exists in the mount's root, and
 * in the root of each volume that has snapshots of its own. */
static bool look_up_snapshots(struct request *r)
{
    struct reader key = reader_of(buf_slice(&r->dentry[0]));
    const uint64_t dir = get_u64(&key);
    if (fs_tag_of(dir) || !slice_eq(get_bytes(&key, reader_left(&key)), slice_str(".snapshots"))) return false;
    r->call.op = (struct kv_op){.code = KV_GETATTR, .ino = dir | FS_TAG_LIST};
    r->finish = finish_snapshots;
    mount__send(r);
    return true;
}

/* The target of a symbolic link is fetched before the kernel learns of the link. By the time of READLINK, a rename may
 * have replaced the link, and the store would no longer have it. */
static void reply_found(struct request *r)
{
    if (S_ISDIR(r->attr.mode) && r->renamed) buf_clear(&r->dentry[0]);
    if (S_ISDIR(r->attr.mode) && r->dentry[0].n) return mount__moved_reply(r, &r->attr);
    if (!S_ISLNK(r->attr.mode) || mount__node_get(r->m, r->attr.ino)->target.n) return mount__order_entry(r, &r->attr);
    r->call.op = (struct kv_op){.code = KV_READLINK, .ino = r->attr.ino};
    r->finish = finish_target;
    mount__send(r);
}

static void finish_lookup(struct request *r, const struct kv_reply *reply)
{
    if (reply->status == -ENOENT && look_up_snapshots(r)) return;
    if (reply->status == -ENOENT) {
        mount__dentry_set(&r->m->nodes.dentries, buf_slice(&r->dentry[0]), 0);
        mount__dentry_set(&r->m->nodes.special, buf_slice(&r->dentry[0]), 0);
        return mount__order_absent(r);
    }
    if (reply->status < 0) return mount__reply_err(r, reply->status);
    if (reply->attr.nlink == 0) return mount__reply_err(r, -ENOENT);
    mount__export_note_lookup(r);
    if (S_ISREG(reply->attr.mode))
        listers__found_file(&r->m->listers, fuse_req_ctx(r->req)->pid, r->call.op.ino, clock_now(r->m->clock));
    r->attr = reply->attr;
    mount__order_lookup(r, reply_found);
}

/* Unlike the name in the kernel's request, this copy outlasts a wait. */
static struct slice name_in(const struct buf *dentry)
{
    return slice_of(dentry->p + sizeof(uint64_t), dentry->n - sizeof(uint64_t));
}

/* The kernel keeps a cached name after ENOMEM, but drops it after other errors. */
static void finish_inspected(struct request *r, const struct kv_reply *reply)
{
    if (reply->status == -ENOENT) return mount__reply_err(r, -ENOMEM);
    finish_entry(r, reply);
}

static bool is_name_of(const struct request *r, const struct node *file)
{
    const struct nodes *nodes = &r->m->nodes;
    struct slice name = buf_slice(&r->dentry[0]);
    if (name.n == 0 || S_ISDIR(file->attr.mode)) return false;
    uint64_t ino = mount__dentry_get(&nodes->dentries, name);
    return (ino ? ino : mount__dentry_get(&nodes->special, name)) == file->ino;
}

/* An inspector gets its file even if the cluster no longer has the name. Otherwise the kernel would repeat the lookup
 * under the directory's lock, which a caller that waits for the check may hold. The name is not lent. */
static void find_inspected(struct request *r, const struct node *file)
{
    buf_clear(&r->dentry[0]);
    r->call.op = (struct kv_op){.code = KV_GETATTR, .ino = file->ino};
    r->finish = finish_inspected;
    mount__send(r);
}

/* For the same reason, an inspector does not make the kernel drop any other name that has changed. It then starts again
 * from its caller's directories. */
static void finish_on_path(struct request *r, const struct kv_reply *reply)
{
    if (reply->status == -ENOENT && look_up_snapshots(r)) return;
    uint64_t known = mount__dentry_get(&r->m->nodes.dentries, buf_slice(&r->dentry[0]));
    bool replaced = reply->status >= 0 && mount__inode_of(reply->attr.ino) != mount__inode_of(known);
    if (known && (replaced || reply->status == -ENOENT)) return mount__reply_err(r, -ENOMEM);
    finish_lookup(r, reply);
}

/* "." is asked for an inode of any type, when somebody comes with a file handle (NFS, open_by_handle_at). */
void mount__op_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    const struct mount_check *own = mount__check_of_thread(fuse_req_userdata(req), fuse_req_ctx(req)->pid);
    /* The kernel has forgotten the inspector's inode. Restoring its entry would take directory locks. */
    if (own && own->inspection.by_handle) return mount__answer_err(req, -ESTALE);
    bool itself = strcmp(name, ".") == 0;
    bool named = !itself && strcmp(name, "..") != 0;
    if (named && mount__refuse_lookup(req, parent, name)) return;
    struct request *r = mount__begin(req, itself ? KV_GETATTR : KV_LOOKUP, parent, finish_lookup);
    if (!r) return;
    if (named) mount__nested_watch(r, name);
    mount__owed_hold(r);
    r->call.op.name = slice_str(name);
    if (own && is_name_of(r, own->node)) return find_inspected(r, own->node);
    if (own && r->dentry[0].n) r->finish = finish_on_path;
    if (own || r->dentry[0].n == 0) return mount__send(r);
    r->call.op.name = name_in(&r->dentry[0]);
    r->call.op.flags |= CACHE_WALK; /* Old attributes are not lent, so stat(2) goes on to send a GETATTR. */
    mount__order_before_lookup(r, mount__send);
}

void mount__op_forget(fuse_req_t req, fuse_ino_t ino, uint64_t nlookup)
{
    mount__node_forget(fuse_req_userdata(req), ino, nlookup);
    mount__answer_none(req);
}

void mount__op_forget_multi(fuse_req_t req, size_t count, struct fuse_forget_data *forgets)
{
    for (size_t i = 0; i < count; i++) mount__node_forget(fuse_req_userdata(req), forgets[i].ino, forgets[i].nlookup);
    mount__answer_none(req);
}

static void finish_readlink(struct request *r, const struct kv_reply *reply)
{
    if (reply->status < 0) return mount__reply_stale(r, reply->status);
    mount__reply_readlink(r, reply->data);
}

void mount__op_readlink(fuse_req_t req, fuse_ino_t ino)
{
    struct request *r = mount__begin(req, KV_READLINK, ino, finish_readlink);
    if (!r) return;
    const struct node *n = mount__node_find(r->m, ino);
    if (n && n->target.n) return mount__reply_readlink(r, buf_slice(&n->target));
    mount__send(r);
}

static void make(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev, const char *target)
{
    if (mount__refuse_access(req, parent, W_OK | X_OK)) return;
    const struct fuse_ctx *ctx = fuse_req_ctx(req);
    struct request *r = mount__begin(req, KV_MKNOD, parent, finish_entry);
    if (!r) return;
    r->call.op.name = slice_str(name);
    mount__dentry_key(&r->dentry[0], parent, name);
    r->call.op.name2 = slice_str(target);
    r->call.op.mode = mode;
    r->call.op.rdev = rdev;
    r->call.op.uid = ctx->uid;
    r->call.op.gid = ctx->gid;
    mount__send(r);
}

void mount__op_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t rdev)
{
    make(req, parent, name, mode, rdev, "");
}

void mount__op_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode)
{
    make(req, parent, name, S_IFDIR | mode, 0, "");
}

void mount__op_symlink(fuse_req_t req, const char *target, fuse_ino_t parent, const char *name)
{
    make(req, parent, name, S_IFLNK | 0777, 0, target);
}

static void finish_link(struct request *r, const struct kv_reply *reply)
{
    if (reply->status < 0) return mount__reply_err(r, reply->status);
    mount__order_link(r, &reply->attr);
}

void mount__op_link(fuse_req_t req, fuse_ino_t ino, fuse_ino_t parent, const char *name)
{
    if (mount__refuse_access(req, parent, W_OK | X_OK)) return;
    struct request *r = mount__begin(req, KV_LINK, ino, finish_link);
    if (!r) return;
    mount__dentry_key(&r->dentry[0], parent, name);
    r->call.op.ino2 = parent;
    r->call.op.name = slice_str(name);
    mount__send(r);
}

/* ---- names that go ---- */

#define HELD 1u     /* the kernel still refers to the file that loses its name (owed.c) */

/* Follows the kernel's change to its cached names. Returns the inode that lost a name, or 0. */
static uint64_t move_dentries(struct request *r)
{
    struct dentries *d = &r->m->nodes.dentries;
    uint64_t source = mount__dentry_set(d, buf_slice(&r->dentry[0]), 0);
    if (r->call.op.code != KV_RENAME) return source;
    mount__names_note_move(r->m, source);
    uint64_t target = mount__dentry_bind(d, buf_slice(&r->dentry[1]), mount__node_find(r->m, source));
    if (!(r->call.op.flags & FS_RENAME_EXCHANGE)) return target;
    mount__names_note_move(r->m, target);
    mount__dentry_bind(d, buf_slice(&r->dentry[0]), mount__node_find(r->m, target));
    return 0;
}

/* The rename holds the locks of its directories, so a pending lookup of its names only revalidates an entry. Its result
 * may be older than the rename, and must not be taken for a move by another mount. */
static void overtake_lookups(const struct request *rename)
{
    list_for_each(link, &rename->m->resolving)
    {
        struct request *r = container_of(link, struct request, resolving);
        for (unsigned i = 0; i < 2; i++)
            r->renamed |= slice_eq(buf_slice(&r->dentry[0]), buf_slice(&rename->dentry[i]));
    }
}

static void reply_removed(struct request *r)
{
    if (r->call.op.code == KV_RENAME) overtake_lookups(r);
    mount__links_after_removal(r);
    const uint64_t removed = move_dentries(r);
    mount__journal_removed(r->m, removed);
    mount__pid_file_moved(r, removed);
    mount__owed_after_removal(r->m, mount__node_find(r->m, removed));
    mount__reply_err(r, 0);
}

static void finish_removal(struct request *r, const struct kv_reply *reply)
{
    if (reply->status >= 0) return mount__names_admit(r, reply_removed);
    mount__owed_after_removal(r->m, NULL);
    mount__reply_err(r, reply->status);
}

static void order_removal(struct request *r) { mount__order_before_removal(r, mount__send); }

static void send_removal(struct request *r)
{
    bool renames = r->call.op.code == KV_RENAME;
    if (r->dentry[0].n == 0 || (renames && r->dentry[1].n == 0)) return mount__send(r); /* A name is too long. */
    r->call.op.name = name_in(&r->dentry[0]);
    if (renames) r->call.op.name2 = name_in(&r->dentry[1]);
    mount__mappings_before_removal(r, order_removal);
}

void mount__op_unlink(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    if (mount__refuse_access(req, parent, W_OK | X_OK)) return;
    struct request *r = mount__begin(req, KV_UNLINK, parent, finish_removal);
    if (!r) return;
    r->call.op.name = slice_str(name);
    r->call.op.flags = HELD;
    mount__dentry_key(&r->dentry[0], parent, name);
    if (cache_writes_back(r->m->cache, mount__inode_of(parent))) listers__removed_file(&r->m->listers, fuse_req_ctx(req)->pid);
    send_removal(r);
}

void mount__op_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t to_parent, const char *to_name,
                      unsigned flags)
{
    if (mount__refuse_access(req, parent, W_OK | X_OK) || mount__refuse_access(req, to_parent, W_OK | X_OK)) return;
    struct request *r = mount__begin(req, KV_RENAME, parent, finish_removal);
    if (!r) return;
    r->call.op.name = slice_str(name);
    r->call.op.ino2 = to_parent;
    r->call.op.name2 = slice_str(to_name);
    r->call.op.flags = flags;
    r->call.op.mode = HELD;
    mount__dentry_key(&r->dentry[0], parent, name);
    mount__dentry_key(&r->dentry[1], to_parent, to_name);
    send_removal(r);
}

static void finish_plain(struct request *r, const struct kv_reply *reply)
{
    mount__reply_err(r, reply->status < 0 ? reply->status : 0);
}

void mount__op_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    if (mount__refuse_access(req, parent, W_OK | X_OK)) return;
    struct request *r = mount__begin(req, KV_RMDIR, parent, finish_plain);
    if (!r) return;
    mount__dentry_key(&r->dentry[0], parent, name);
    r->call.op.name = slice_str(name);
    mount__send(r);
}
