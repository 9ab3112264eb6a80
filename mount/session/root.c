/* root.c - see root.h. */
#include "mount/quickstat.h"
#include "mount/state.h"

#include <linux/fuse.h>
#include <sys/stat.h>

struct mount_route mount_route_of(const struct mount_options *o)
{
    const char *path = o->subdir ? o->subdir : "";
    if (o->snapshot && !o->confined_length && path[strspn(path, "/")])
        return (struct mount_route){path, o->snapshot, NULL};
    /* A confined identity may not look at the snapshots of a directory above its volume. */
    return (struct mount_route){path, o->snapshot, path + min_u64(o->confined_length, strlen(path))};
}

bool mount_route_next(struct mount_route *route, uint64_t directory, struct kv_op *out)
{
    if (route->snapshot && !route->entrance) {
        const char *key = route->rest + strspn(route->rest, "/");
        *out = (struct kv_op){.code = KV_VSNAP_FIND, .name = slice_str(key), .name2 = slice_str(route->snapshot)};
        return !fs_tag_of(directory);
    }
    if (route->snapshot && route->rest >= route->entrance) {
        *out = (struct kv_op){.code = KV_LOOKUP, .ino = directory | FS_TAG_LIST, .name = slice_str(route->snapshot)};
        route->snapshot = NULL;
        return true;
    }
    const char *name = route->rest + strspn(route->rest, "/");
    size_t length = strcspn(name, "/");
    route->rest = name + length;
    *out = (struct kv_op){.code = KV_LOOKUP, .ino = directory, .name = slice_of(name, length)};
    return length > 0;
}

bool mount_route_fall_back(struct mount_route *route, int status, struct kv_op *out)
{
    if (!route->snapshot || route->entrance || status != -ENODEV) return false;
    check(route->rest);
    route->entrance = route->rest;
    return mount_route_next(route, FS_ROOT_INO, out);
}

void mount__root_init(struct mount *m, const struct mount_options *o)
{
    struct mount_route route = mount_route_of(o);
    bool whole = !o->snapshot && !route.rest[strspn(route.rest, "/")];
    m->root = (struct mount_root){.ino = whole ? FS_ROOT_INO : 0, .path = whole ? NULL : route.rest, .route = route};
    list_init(&m->root.waiters);
}

static void on_held(struct kv_call *call, const struct kv_reply *reply)
{
    struct mount *m = call->arg;
    call->done = NULL;
    if (reply->status < 0 && reply->status != -EINTR && reply->status != QE_SESSION && !m->stopping)
        trace_warn(m->trace, "mount: cannot protect the snapshot %s from its schedule: %s", m->root.route.snapshot,
                   err_text(reply->status));
}

void mount__root_keep_snapshot(struct mount *m)
{
    struct mount_root *root = &m->root;
    if (!fs_tag_of(root->ino) || root->hold.done) return;
    root->hold = (struct kv_call){.op = kv_op_snapshot_hold(root->ino), .done = on_held, .arg = m};
    kv_call(m->client, &root->hold);
}

/* After a failure, the next request starts another search. */
static void end_search(struct mount *m, int status)
{
    struct mount_root *root = &m->root;
    struct list waiters;
    root->searching = false;
    if (status < 0 && status != root->logged_error && !m->stopping)
        trace_error(m->trace, "mount: cannot open the directory %s of the %s: %s", root->path[0] ? root->path : "/",
                    root->route.snapshot ? "snapshot" : "cluster", err_text(status));
    root->logged_error = status;
    list_init(&waiters);
    for (struct list *l; (l = list_pop_front(&root->waiters));) list_push_back(&waiters, l);
    for (struct list *l; (l = list_pop_front(&waiters));) {
        struct request *r = container_of(l, struct request, parked);
        if (status < 0) {
            r->finish(r, &(struct kv_reply){.status = status});
            continue;
        }
        if (r->call.op.ino == FUSE_ROOT_ID) r->call.op.ino = root->ino;
        mount__send(r);
    }
}

static void on_lookup(struct kv_call *call, const struct kv_reply *reply);

static void descend(struct mount *m, uint64_t directory)
{
    struct mount_root *root = &m->root;
    root->call = (struct kv_call){.deadline = mount__deadline(m), .done = on_lookup, .arg = m};
    if (!mount_route_next(&root->remaining, directory, &root->call.op)) {
        m->ledger.head->root = root->ino = directory;
        cache_set_root(m->cache, directory);
        mount__root_keep_snapshot(m);
        mount__last_known_fetch(m);
        return end_search(m, 0);
    }
    mount__call(m, &root->call);
}

static void on_lookup(struct kv_call *call, const struct kv_reply *reply)
{
    struct mount *m = call->arg;
    if (mount_route_fall_back(&m->root.remaining, reply->status, &call->op)) return mount__call(m, call);
    if (reply->status < 0) return end_search(call->arg, reply->status);
    if (!S_ISDIR(reply->attr.mode)) return end_search(call->arg, -ENOTDIR);
    descend(call->arg, reply->attr.ino);
}

void mount__root_find(struct mount *m)
{
    if (m->root.ino) return mount__root_keep_snapshot(m);
    if (m->root.searching) return;
    m->root.searching = true;
    m->root.remaining = m->root.route;
    descend(m, FS_ROOT_INO);
}

bool mount__root_hold(struct request *r)
{
    struct mount *m = r->m;
    if (m->root.ino) return false;
    mount__park(r, &m->root.waiters);
    mount__root_find(m);
    return true;
}

void mount__root_translate(const struct mount_root *root, void *request, size_t size)
{
    struct fuse_in_header *header = request;
    if (root->ino <= FUSE_ROOT_ID) return;
    if (header->nodeid == FUSE_ROOT_ID) header->nodeid = root->ino;
    /* No other request names a directory in its body. Both forms of rename begin with the new directory. */
    if (header->opcode != FUSE_RENAME && header->opcode != FUSE_RENAME2) return;
    struct fuse_rename_in *rename = (struct fuse_rename_in *)(header + 1);
    if (size >= sizeof *header + sizeof *rename && rename->newdir == FUSE_ROOT_ID) rename->newdir = root->ino;
}

void mount__root_free(struct mount *m)
{
    if (m->root.searching) mount__call_cancel(m, &m->root.call);
    if (m->root.hold.done) kv_cancel(m->client, &m->root.hold);
}
