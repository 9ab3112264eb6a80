/* kv_reach.c - see kv_reach.h. */
#include "cli/kv/kv_reach.h"

#include <sys/stat.h>

#include "admin/client/scope.h"

#define PAGE_BYTES ((uint64_t)256 * KIB)
#define LINKS_MAX  40U /* as in the kernel */

struct entry_key {
    uint8_t bytes[sizeof(uint64_t) + FS_NAME_MAX];
};

static struct slice key_of(struct entry_key *key, uint64_t dir, struct slice name)
{
    size_t length = min_u64(name.n, FS_NAME_MAX);
    store_u64(key->bytes, dir);
    if (length) memcpy(key->bytes + sizeof dir, name.p, length);
    return slice_of(key->bytes, sizeof dir + length);
}

static bool has(const struct kv_reach *reach, uint64_t dir, struct slice name)
{
    struct entry_key key;
    struct slice unused;
    return omap_get(reach->entries, key_of(&key, dir, name), &unused);
}

static void add(struct kv_reach *reach, uint64_t dir, struct slice name)
{
    struct entry_key key;
    omap_put(reach->entries, key_of(&key, dir, name), (struct slice){0});
}

static bool includes_entry(const struct kv_reach *reach, struct kv_entry_name entry)
{
    if (!entry.dir) return false;
    struct slice start = slice_of(entry.name.p, min_u64(entry.name.n, reach->top.name.n));
    return has(reach, entry.dir, (struct slice){0}) || has(reach, entry.dir, entry.name) ||
           (entry.dir == reach->top.dir && slice_eq(start, reach->top.name));
}

/* Replaces `path` by the link's target followed by `rest`. An absolute target must lead into a mount of the cluster. */
static bool expand_link(struct kv_reach *reach, uint64_t link, struct slice rest, struct buf *path)
{
    struct buf target = {0};
    char located[PATH_MAX];
    bool found = cli_call(reach->client, &(struct kv_op){.code = KV_READLINK, .ino = link}, 0, NULL, &target) >= 0;
    buf_printf(&target, "/");
    if (found && target.p[0] == '/') {
        found = scope_locate(reach->args->scope, (const char *)target.p, located) == 0;
        buf_clear(&target);
        buf_printf(&target, "%s/", found ? located : "");
    }
    put_bytes(&target, rest);
    buf_free(path);
    *path = target;
    return found;
}

/* Adds each entry on the path, including a missing one. Returns the directory at its end, or 0. */
static uint64_t follow(struct kv_reach *reach, uint64_t dir, struct slice rest)
{
    struct buf path = {0};
    for (unsigned links = 0; dir && rest.n;) {
        const struct kv_op op = {.code = KV_LOOKUP, .ino = dir, .name = kv_path_next(&rest)};
        struct kv_reply reply;
        if (!op.name.n || slice_eq(op.name, slice_str("."))) continue;
        add(reach, dir, op.name);
        if (cli_call(reach->client, &op, 0, &reply, NULL) < 0) reply.attr.mode = 0;
        if (S_ISLNK(reply.attr.mode) && ++links <= LINKS_MAX && expand_link(reach, reply.attr.ino, rest, &path)) {
            rest = buf_slice(&path);
            if (rest.p[0] == '/') dir = FS_ROOT_INO;
        } else {
            dir = S_ISDIR(reply.attr.mode) ? reply.attr.ino : 0;
        }
    }
    buf_free(&path);
    return dir;
}

static void add_directory(struct kv_reach *reach, uint64_t dir)
{
    if (!dir || has(reach, dir, (struct slice){0})) return;
    add(reach, dir, (struct slice){0});
    put_u64(&reach->unlisted, dir);
}

static void list_directory(struct kv_reach *reach, uint64_t dir)
{
    struct buf page = {0}, after = {0};
    for (struct kv_reply reply = {0}; reply.off != 1; buf_clear(&page)) {
        const struct kv_op op = {.code = KV_READDIR, .ino = dir, .len = PAGE_BYTES, .name = buf_slice(&after)};
        if (cli_call(reach->client, &op, 0, &reply, &page) < 0 || !page.n) break;
        struct reader entries = reader_of(buf_slice(&page));
        struct fs_attr attr;
        for (struct slice name; kv_dirent_next(&entries, &name, &attr);) {
            buf_clear(&after);
            put_bytes(&after, name);
            if (S_ISREG(attr.mode) || !includes_entry(reach, (struct kv_entry_name){dir, name})) continue;
            add_directory(reach, S_ISDIR(attr.mode) ? attr.ino : follow(reach, dir, name));
        }
    }
    buf_free(&page);
    buf_free(&after);
}

void kv_reach_scan(struct kv_reach *reach)
{
    struct slice key = reach->key;
    size_t parent = key.n;
    kv_reach_free(reach);
    reach->entries = omap_new();
    while (!reach->args->exact && parent && key.p[parent - 1] != '/') parent--;
    uint64_t dir = follow(reach, FS_ROOT_INO, slice_of(key.p, parent));
    reach->top.dir = reach->args->exact || !key.n ? 0 : dir;
    if (!reach->top.dir) return;
    reach->top.name = slice_sub(key, parent, key.n - parent);
    list_directory(reach, dir);
    for (size_t at = 0; at < reach->unlisted.n; at += sizeof dir)
        list_directory(reach, load_u64(reach->unlisted.p + at));
}

bool kv_reach_includes(const struct kv_reach *reach, const struct kv_change *change)
{
    if (change->kind == KV_CHANGE_CLOSED || change->kind == KV_CHANGE_SESSION_ENDED) return false;
    return !reach->key.n || includes_entry(reach, change->at) || includes_entry(reach, change->to);
}

bool kv_reach_is_altered_by(const struct kv_change *change)
{
    if (change->kind == KV_CHANGE_MODIFIED || change->kind == KV_CHANGE_ATTRIBUTES) return false;
    return S_ISDIR(change->type) || S_ISLNK(change->type) || S_ISLNK(change->replaced_type);
}

void kv_reach_free(struct kv_reach *reach)
{
    omap_free(reach->entries);
    reach->entries = NULL;
    buf_free(&reach->unlisted);
}
