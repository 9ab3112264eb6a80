/* origin.c - see origin.h. A device number may change at each mount, and many filesystems share the number of their
 * top inode. A filesystem is therefore known by its type, its ID, and the number and birth time of that inode. */
#include "mr/plan/origin.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/vfs.h>

#include "mr/plan/document.h"
#include "mr/job/name_map.h"
#include "mr/util.h"

struct mr_origins {
    struct omap *by_path, *by_mount; /* positions in `found` */
    struct mr_origin *found;
    size_t found_n;
    struct buf last_directory; /* of the previous input, which the next one usually shares */
    size_t last_root_bytes;
    struct mr_origin last;
};

void mr__put_string(struct buf *out, const char *text) { put_slice32(out, slice_of(text, strlen(text) + 1)); }

const char *mr__get_string(struct reader *r)
{
    struct slice bytes = get_slice32(r);
    if (mr__find(bytes, 0) + 1 != bytes.n) r->bad = true;
    return r->bad ? "" : (const char *)bytes.p;
}

void mr__origin_put(struct buf *out, const struct mr_origin *origin)
{
    mr__put_string(out, origin->root);
    mr__put_string(out, origin->mount);
    put_u64(out, origin->root_id);
    put_u64(out, origin->filesystem);
    if (origin->left_in) mr__put_string(out, origin->left_in);
}

bool mr__origin_get(struct slice encoded, struct mr_origin *out)
{
    struct reader r = reader_of(encoded);
    out->root = mr__get_string(&r);
    out->mount = mr__get_string(&r);
    out->root_id = get_u64(&r);
    out->filesystem = get_u64(&r);
    out->left_in = !r.bad && reader_left(&r) ? mr__get_string(&r) : NULL;
    return reader_done(&r);
}

bool mr__origin_has(const struct mr_origin *origin, const char *name)
{
    SCOPED_TEXT path = str_printf("%s/%s", origin->left_in ? origin->left_in : origin->root, name);
    struct stat st;
    return lstat(path, &st) == 0 && !S_ISDIR(st.st_mode);
}

struct mr_origins *mr__origins_new(void)
{
    struct mr_origins *cache = xmalloc(sizeof *cache);
    *cache = (struct mr_origins){.by_path = omap_new(), .by_mount = omap_new()};
    return cache;
}

void mr__origins_free(struct mr_origins *cache)
{
    for (size_t i = 0; i < cache->found_n; i++) {
        free((char *)cache->found[i].root);
        free((char *)cache->found[i].mount);
    }
    free(cache->found);
    buf_free(&cache->last_directory);
    omap_free(cache->by_path);
    omap_free(cache->by_mount);
    free(cache);
}

/* Returns 0 if the directory cannot be examined, or lacks a birth time although it `needs_birth`. */
static uint64_t identify(const char *path, bool needs_birth)
{
    struct statx st;
    struct statfs fs;
    SCOPED_BUF facts = {0};
    if (statx(AT_FDCWD, path, 0, STATX_INO | STATX_BTIME, &st) < 0 || statfs(path, &fs) < 0) return 0;
    uint64_t birth = st.stx_mask & STATX_BTIME ? (uint64_t)st.stx_btime.tv_sec * NS_PER_S + st.stx_btime.tv_nsec : 0;
    if (needs_birth && !birth) return 0;
    put_u32(&facts, (uint32_t)fs.f_type);
    buf_append(&facts, &fs.f_fsid, sizeof fs.f_fsid);
    put_u64(&facts, st.stx_ino);
    put_u64(&facts, birth);
    return hash64(0, facts.p, facts.n) | 1;
}

/* Appends what distinguishes the directory's mount from the others that exist now. Before Linux 5.8, that is only its
 * device. The same holds in QEMU's user mode, which claims to return an id but leaves it 0. */
static bool put_mount_key(struct buf *key, const char *path)
{
    struct statx st;
    if (statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, STATX_MNT_ID, &st) < 0) return false;
    bool has_id = st.stx_mask & STATX_MNT_ID && st.stx_mnt_id;
    put_u64(key, has_id ? st.stx_mnt_id : (uint64_t)st.stx_dev_major << 32 | st.stx_dev_minor);
    return true;
}

static bool share_mount(const char *first, const char *second)
{
    SCOPED_BUF a = {0}, b = {0};
    return put_mount_key(&a, first) && put_mount_key(&b, second) && slice_eq(buf_slice(&a), buf_slice(&b));
}

/* Returns NULL if the directory cannot be resolved. The caller frees the result. */
static char *mount_point_above(const char *directory)
{
    char *path = realpath(directory, NULL);
    while (path && path[1]) {
        size_t length = mr__parent(path).n;
        char *parent = mr__str(slice_of(path, length > 1 ? length - 1 : 1));
        bool is_inside = share_mount(path, parent);
        free(is_inside ? path : parent);
        if (!is_inside) break;
        path = parent;
    }
    return path;
}

static struct mr_origin examine(const char *root, const char *directory)
{
    SCOPED_TEXT top = str_printf("%s/", root), real = realpath(top, NULL);
    char *mount = mount_point_above(directory);
    struct mr_origin origin = {.root = str_printf("%s", root), .mount = mount ? mount : str_printf("%s", directory)};
    origin.root_id = identify(top, true);
    origin.filesystem = mount && real ? identify(mount, false) : 0;
    /* Two mounts that tell nothing about themselves still differ in their places. */
    if (origin.filesystem && mr__starts_with(slice_str(mount), slice_str(real)))
        origin.filesystem = hash64(origin.filesystem, mount + strlen(real), strlen(mount) - strlen(real) + 1) | 1;
    return origin;
}

static uint64_t find_by_mount(struct mr_origins *cache, const char *root, const char *directory)
{
    SCOPED_BUF key = {0};
    uint64_t at = cache->found_n;
    mr__put_string(&key, root);
    if (!put_mount_key(&key, directory)) mr__put_string(&key, directory);
    if (!mr__name_get(cache->by_mount, buf_slice(&key), &at)) {
        if ((at & (at + 1)) == 0) cache->found = xrealloc(cache->found, 2 * (at + 1) * sizeof *cache->found);
        cache->found[cache->found_n++] = examine(root, directory);
        mr__name_put(cache->by_mount, buf_slice(&key), at);
    }
    return at;
}

struct mr_origin mr__origins_find(struct mr_origins *cache, const char *root, struct slice directory)
{
    check(directory.n == 0 || directory.p[directory.n - 1] == '/');
    SCOPED_TEXT path = str_printf("%s//%.*s", root, (int)directory.n, directory.p); /* The two slashes end the root. */
    uint64_t at;
    if (!mr__name_get(cache->by_path, slice_str(path), &at)) {
        at = find_by_mount(cache, root, path);
        mr__name_put(cache->by_path, slice_str(path), at);
    }
    check(at < cache->found_n);
    return cache->found[at];
}

struct mr_origin mr__origins_of_input(struct mr_origins *cache, const struct input_file *file)
{
    const char *name = mr__input_result_name(file);
    check(strlen(name) < strlen(file->path));
    struct slice directory = mr__parent(file->path);
    size_t root_bytes = strlen(file->path) - strlen(name) - 1;
    if (root_bytes == cache->last_root_bytes && slice_eq(directory, buf_slice(&cache->last_directory)))
        return cache->last;
    SCOPED_TEXT root = mr__str(slice_of(file->path, root_bytes));
    cache->last = mr__origins_find(cache, root, mr__parent(name));
    cache->last_root_bytes = root_bytes;
    buf_clear(&cache->last_directory);
    put_bytes(&cache->last_directory, directory);
    return cache->last;
}
