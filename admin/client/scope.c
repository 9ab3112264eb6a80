/* scope.c - see scope.h.
 *
 * A mount is tied to the inode of its directory, which can be renamed. The inode number of the mount point therefore
 * decides where it is, and the path in the mount's source is only a hint. */
#include "admin/client/scope.h"

#include <fcntl.h>
#include <jansson.h>
#include <linux/limits.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "admin/client/address.h"
#include "admin/client/cluster_spec.h"
#include "admin/client/identities/identity.h"
#include "admin/client/volume_snapshots.h"
#include "admin/client/volumes.h"
#include "base/format.h"
#include "base/scoped.h"
#include "kv/proto/standby.h"
#include "mount/mount.h"
#include "util/text.h"

#define PAGE_BYTES (256 * 1024)
#define STATUS_MS  3000

static int join(char out[PATH_MAX], const char *directory, const char *rest)
{
    const char *slash = rest[0] && rest[0] != '/' ? "/" : "";
    if (snprintf(out, PATH_MAX, "%s%s%s", directory, slash, rest) < PATH_MAX) return 0;
    return fail(EXIT_FAILED, "the path in the cluster is longer than %d bytes", PATH_MAX - 1);
}

/* ---- questions to the cluster ---- */

static int call(struct scope *s, struct kv_op op, struct kv_reply *reply, struct buf *data)
{
    return cli_call(s->client, &op, s->timeout_ms, reply, data);
}

int scope_look_up(struct scope *s, const char *path, uint64_t *ino)
{
    struct fs_attr at = {.ino = FS_ROOT_INO};
    int err = kv_path_walk(cli_waiter(s->client, s->timeout_ms), slice_str(path), KV_PATH_FIND, &at);
    *ino = at.ino;
    return err;
}

int scope_find_entry(struct cli_client *client, uint64_t timeout_ms, uint64_t dir, scope_entry_fn *visit, void *ctx)
{
    SCOPED_BUF page = {0}, after = {0};
    struct fs_attr attr;
    struct slice name;
    for (struct kv_reply reply = {0}; reply.off != 1; buf_clear(&page)) {
        const struct kv_op op = {.code = KV_READDIR, .ino = dir, .len = PAGE_BYTES, .name = buf_slice(&after)};
        const int err = cli_call(client, &op, timeout_ms, &reply, &page);
        if (err < 0 || !page.n) return err < 0 ? err : 0;
        for (struct reader in = reader_of(buf_slice(&page)); kv_dirent_next(&in, &name, &attr);) {
            buf_clear(&after);
            put_bytes(&after, name);
            if (visit(ctx, name, &attr)) return 1;
        }
    }
    return 0;
}

struct name_search {
    uint64_t ino;
    struct buf *name;
};

static bool take_name(void *search, struct slice name, const struct fs_attr *attr)
{
    const struct name_search *s = search;
    if (attr->ino == s->ino) put_bytes(s->name, name);
    return attr->ino == s->ino;
}

static int find_name(struct scope *s, uint64_t parent, uint64_t ino, struct buf *name)
{
    buf_clear(name);
    const int found = scope_find_entry(s->client, s->timeout_ms, parent, take_name, &(struct name_search){ino, name});
    return found > 0 ? 0 : found ? found : -ENOENT;
}

int scope_path_of(struct scope *s, uint64_t ino, char out[PATH_MAX])
{
    struct buf name = {0};
    const char *volume = cli_identity_volume(); /* A confined identity cannot list the directories above this. */
    char below[PATH_MAX];
    uint64_t top;
    int err = scope_look_up(s, volume, &top);
    out[0] = '\0';
    for (struct kv_reply parent; !err && fs_untagged(ino) != top; ino = parent.attr.ino) {
        err = call(s, (struct kv_op){.code = KV_LOOKUP, .ino = ino, .name = slice_str("..")}, &parent, NULL);
        if (err >= 0) err = find_name(s, parent.attr.ino, ino, &name);
        if (!err && strlen(out) + name.n + 2 > PATH_MAX) err = -ENAMETOOLONG;
        if (!err && !name.p) err = QE_FRAME;
        if (err) break;
        memmove(out + name.n + 1, out, strlen(out) + 1);
        out[0] = '/';
        memcpy(out + 1, name.p, name.n);
    }
    buf_free(&name);
    memcpy(below, out, strlen(out) + 1);
    if (!err && volume[0] && snprintf(out, PATH_MAX, "/%s%s", volume, below) >= PATH_MAX) err = -ENAMETOOLONG;
    return err;
}

/* A directory above the volume may have been renamed since the certificate was issued. */
static int find_own_volume(struct scope *s)
{
    const struct kv_op op = {.code = KV_VOLUME_LIST, .flags = KV_VOLUME_ONLY_ONE | KV_VOLUME_OWN};
    struct buf data = {0};
    struct kv_volume entry;
    int err = cli_identity_volume()[0] ? call(s, op, NULL, &data) : -ENOENT;
    struct reader in = reader_of(buf_slice(&data));
    if (!err && kv_volume_next(&in, &entry) && entry.key.n && entry.key.n < PATH_MAX - 1)
        snprintf(s->volume, PATH_MAX, "/%.*s", (int)entry.key.n, (const char *)entry.key.p);
    if (volumes_alias_length(slice_str(s->volume))) s->volume[0] = '\0';
    buf_free(&data);
    return err == -ETIMEDOUT ? fail(EXIT_UNREACHABLE, NO_ANSWER_TEXT) : 0;
}

/* Replaces the certificate's volume at the start of a path by its current place. */
static int follow_volume(const struct scope *s, char path[PATH_MAX])
{
    char rest[PATH_MAX];
    const char *issued = cli_identity_volume();
    if (!s->volume[0] || !path[0] || kv_path_contains(slice_str(s->volume), slice_str(path))) return 0;
    if (!kv_path_contains(slice_str(issued), slice_str(path + 1))) return 0;
    snprintf(rest, sizeof rest, "%s", path + 1 + strlen(issued));
    return join(path, s->volume, rest);
}

/* ---- mounts ---- */

static bool ask_cluster_id(struct scope *s, const struct cluster *cluster, char id[64])
{
    struct status node = {0};
    bool found = false;
    for (unsigned i = 0; i < cluster->n && !found; i++)
        found = facts_ask_node(s->client->loop, cluster->members[i].addr, STATUS_MS, &node) == 0 &&
                status_cluster_id(&node);
    if (found) snprintf(id, 64, "%s", node.cluster);
    status_free(&node);
    return found;
}

/* Two lists of addresses can name one cluster without having an address in common. */
static bool is_of_cluster(struct scope *s, const struct mount_entry *mount)
{
    struct cluster other;
    char ours[64], theirs[64];
    if (cluster_read(mount->source, &other)) return false;
    for (unsigned i = 0; i < other.n; i++)
        for (unsigned k = 0; k < s->cluster.n; k++)
            if (strcmp(other.members[i].addr, s->cluster.members[k].addr) == 0) return true;
    return ask_cluster_id(s, &other, theirs) && ask_cluster_id(s, &s->cluster, ours) && strcmp(ours, theirs) == 0;
}

/* Returns the inode number that the kernel remembers, or 0. It is correct once any path has led through the mount. */
static uint64_t cached_inode(const char *point)
{
    struct statx st;
    return statx(AT_FDCWD, point, AT_STATX_DONT_SYNC, STATX_INO, &st) == 0 ? st.stx_ino : 0;
}

/* A mount of a standby's `latest` stays with its copy when a newer one arrives. */
static void note_tagged_snapshot(struct scope *s, uint64_t tag)
{
    struct kv_snapshot_summary summary;
    struct fs_snapshot snapshot;
    struct kv_reply reply;
    struct kv_op op = {.code = KV_SNAPSHOT_LIST};
    struct buf page = {0};
    for (bool more = true; more && call(s, op, &reply, &page) == 0; buf_clear(&page)) {
        struct reader in = reader_of(buf_slice(&page));
        kv_snapshot_summary_decode(&in, &summary);
        for (more = false; kv_snapshot_next(&in, &snapshot); more = true) {
            op.off = snapshot.id;
            if (fs_snapshot_tag(snapshot.id) != tag) continue;
            snprintf(s->last.snapshot, sizeof s->last.snapshot, "/" KV_SNAPSHOTS_NAME "/%.*s", (int)snapshot.name.n,
                     (const char *)snapshot.name.p);
        }
    }
    buf_free(&page);
}

/* The mount of a snapshot has the inode numbers of the live tree, so only its process can tell the difference. */
static bool note_snapshot(struct scope *s, const struct mount_entry *mount)
{
    char text[XATTR_SIZE_MAX];
    ssize_t n = mount->read_only ? getxattr(mount->point, MOUNT_STATS_XATTR, text, sizeof text) : -1;
    json_t *stats = n < 0 ? NULL : json_loadb(text, (size_t)n, 0, NULL);
    const char *name = json_string_value(json_object_get(stats, "snapshot"));
    s->last.snapshot[0] = '\0';
    if (name) snprintf(s->last.snapshot, sizeof s->last.snapshot, "/" KV_SNAPSHOTS_NAME "/%s", name);
    if (name && strcmp(name, KV_STANDBY_LATEST) == 0)
        note_tagged_snapshot(s, (uint64_t)json_integer_value(json_object_get(stats, "snapshot_tag")) << FS_TAG_SHIFT);
    json_decref(stats);
    return s->last.snapshot[0];
}

/* A standby has no live directories, so the path leads through the root of the snapshot. */
static int locate_in_copy(struct scope *s, const char *directory, const char *bound, uint64_t wanted)
{
    uint64_t ino;
    if (snprintf(s->last.path, PATH_MAX, "%s%s%s", s->last.snapshot, directory, bound) >= PATH_MAX)
        return -ENAMETOOLONG;
    s->last.snapshot[0] = '\0';
    int err = scope_look_up(s, s->last.path + strlen("/" KV_SNAPSHOTS_NAME), &ino);
    return !err && fs_untagged(ino) != wanted ? -ESTALE : err;
}

/* Finds the path in the cluster that a mount point shows. */
static int locate_point(struct scope *s, const struct mount_entry *mount, bool entered)
{
    const char *suffix = address_path_suffix(mount->source);
    char hint[PATH_MAX] = "", *path = s->last.path;
    uint64_t ino = 0;
    int err = 0;
    if (strcmp(s->last.point, mount->point) == 0) return 0;
    s->last.point[0] = '\0';
    note_snapshot(s, mount);
    if (!entered && cached_inode(mount->point) <= FS_ROOT_INO)
        err = mount_ask(mount->point, s->timeout_ms ? (unsigned)min_u64(s->timeout_ms, INT_MAX) : INT_MAX);
    uint64_t wanted = cached_inode(mount->point);
    if (suffix) cluster_path_normalize(suffix + 1, hint);
    if (join(path, hint, mount->bound)) return EXIT_FAILED;
    if (!err) err = scope_look_up(s, path, &ino);
    if ((!err || err == -ENOENT || err == -ENOTDIR) && wanted && (err || ino != wanted))
        err = scope_path_of(s, wanted, path);
    if (err == -ESTALE && s->last.snapshot[0]) err = locate_in_copy(s, hint, mount->bound, wanted);
    if (err == -ETIMEDOUT) return fail(EXIT_UNREACHABLE, NO_ANSWER_TEXT);
    if (err)
        return fail(EXIT_FAILED, "cannot find the directory of the cluster that is mounted at %s: %s", mount->point,
                    err_text(err));
    memcpy(s->last.point, mount->point, PATH_MAX);
    return follow_volume(s, path);
}

/* ---- the interface ---- */

static bool starts_with_dots(const char *given)
{
    const size_t first = strcspn(given, "/");
    return first && first <= 2 && memcmp(given, "..", first) == 0;
}

/* Inside a mount, a plain relative name starts at the scope's root, like a key. */
static bool is_plain_name(const char *given)
{
    char cwd[PATH_MAX];
    struct mount_entry mount;
    if (!given[0] || given[0] == '/' || starts_with_dots(given)) return false;
    return getcwd(cwd, sizeof cwd) && mount_table_find(cwd, &mount);
}

int scope_parse(struct scope *s, const char *command, const char *spec, const char *path)
{
    char text[PATH_MAX];
    *s = (struct scope){0};
    if (!spec) {
        s->home_named = path && !is_plain_name(path) && mount_table_locate(path, &s->home, text);
        if (!s->home_named && getcwd(text, sizeof text)) mount_table_find(text, &s->home);
        if (s->home_named && !cluster_variable()) spec = s->home.source;
    } else {
        s->home_named = cluster_spec_is_mount(spec, &s->home);
    }
    int code = cluster_parse_with_path(command, spec, &s->cluster);
    memcpy(s->root, s->cluster.path, PATH_MAX);
    if (!spec && cluster_variable() && s->root[0]) s->home.point[0] = '\0';
    if (!s->root[0] && cli_identity_volume()[0]) snprintf(s->root, PATH_MAX, "/%s", cli_identity_volume());
    return code;
}

int scope_open(struct scope *s, struct cli_client *client, uint64_t timeout_ms)
{
    s->client = client;
    s->timeout_ms = timeout_ms;
    int code = find_own_volume(s);
    if (!code) code = follow_volume(s, s->root);
    if (code || !s->home.point[0]) return code;
    if (!s->home_named && cached_inode(s->home.point) == FS_ROOT_INO && !note_snapshot(s, &s->home)) return 0;
    if (cluster_variable() && !is_of_cluster(s, &s->home)) return 0;
    code = locate_point(s, &s->home, !s->home_named);
    if (code) return code;
    /* A bind mount has the scope of the mount that it was made from. */
    memcpy(s->root, s->last.path, PATH_MAX);
    if (s->last.snapshot[0]) return join(s->root, s->last.path, s->last.snapshot);
    for (const char *at = s->home.bound; *at && s->root[0]; at++)
        if (*at == '/') *strrchr(s->root, '/') = '\0';
    return 0;
}

/* Only on a standby does a name in the root lead to an inode with a snapshot's tag. */
int scope_follow_standby(struct scope *s, char path[PATH_MAX])
{
    struct slice rest = slice_str(path + (path[0] == '/'));
    const struct slice name = kv_path_next(&rest);
    struct kv_reply found;
    struct buf moved = {0};
    if (!name.n || name.n > FS_NAME_MAX || name.p[0] == '.' || cli_identity_volume()[0]) return 0;
    int err = call(s, (struct kv_op){.code = KV_LOOKUP, .ino = FS_ROOT_INO, .name = name}, &found, NULL);
    if (err == -ETIMEDOUT) return fail(EXIT_UNREACHABLE, NO_ANSWER_TEXT);
    if (err || !fs_tag_of(found.attr.ino)) return 0;
    put_bytes(&moved, slice_str(s->for_mounting ? "/" : "/" KV_SNAPSHOTS_NAME "/"));
    if (S_ISLNK(found.attr.mode))
        err = call(s, (struct kv_op){.code = KV_READLINK, .ino = found.attr.ino}, NULL, &moved);
    else
        put_bytes(&moved, name);
    put_bytes(&moved, slice_str((const char *)name.p + name.n));
    put_u8(&moved, 0);
    int code = err ? fail(EXIT_FAILED, "cannot find the latest copy: %s", err_text(err))
                   : join(path, (const char *)moved.p, "");
    buf_free(&moved);
    return code;
}

int scope_locate(struct scope *s, const char *local, char out[PATH_MAX])
{
    struct mount_entry mount;
    char rest[PATH_MAX], top[PATH_MAX];
    if (!mount_table_locate(local, &mount, rest)) return SCOPE_ELSEWHERE;
    if (strcmp(s->last.point, mount.point) != 0 && !is_of_cluster(s, &mount)) return SCOPE_ELSEWHERE;
    int code = locate_point(s, &mount, false);
    if (!code) code = join(top, s->last.path, s->last.snapshot);
    if (!code) code = join(out, top, rest);
    return code ? code : scope_follow_standby(s, out);
}

static bool may_exist(struct scope *s, const char *path)
{
    uint64_t ino;
    const int err = scope_look_up(s, path, &ino);
    return err != -ENOENT && err != -ENOTDIR && err != -EACCES;
}

static int refuse_two_meanings(const char *given, const char *in_cluster, const char *local)
{
    SCOPED_TEXT rooted = str_printf("/%s", given), dotted = str_printf("./%s", given);
    SCOPED_TEXT advice = is_plain_name(given)
                             ? str_printf("write %s or %s", text_word(rooted).text, text_word(dotted).text)
                             : str_printf("go to the one that you mean in a mount, and write a dot");
    return fail(EXIT_USAGE, "'%s' could mean %s or %s in the cluster; %s", given, in_cluster, local[0] ? local : "/",
                advice);
}

enum use { MAY_BE_ABSENT, EXISTS, IS_DESTROYED };

/* The name leads into a mount, at `local`. `out` has what it means if it starts at the scope's root instead. */
static int choose_meaning(struct scope *s, const char *given, enum use use, const char *local, char out[PATH_MAX])
{
    char rooted[PATH_MAX];
    const bool is_plain = is_plain_name(given);
    /* A root that is only the mount of this very name is no other place to start. */
    const bool differs = !starts_with_dots(given) && (is_plain || use == IS_DESTROYED) &&
                         cluster_path_normalize(!is_plain && s->home_named ? given : out, rooted) &&
                         strcmp(rooted, local) != 0;
    if (!differs || (use != MAY_BE_ABSENT && !may_exist(s, rooted))) return join(out, local, local[0] ? "" : "/");
    if (use == IS_DESTROYED || may_exist(s, local)) return refuse_two_meanings(given, rooted, local);
    if (use == MAY_BE_ABSENT)
        notice("note: '%s' means %s in the cluster; write ./%s for %s", given, rooted, given, local);
    return 0;
}

static int translate(struct scope *s, const char *given, enum use use, char out[PATH_MAX])
{
    char local[PATH_MAX];
    int code = join(out, s->root, given ? given : s->root[0] ? "" : "/");
    if (code || !given || strcmp(given, "/") == 0) return code;
    code = scope_locate(s, given, local);
    if (code == SCOPE_ELSEWHERE && starts_with_dots(given))
        return fail(EXIT_USAGE,
                    "'%s' is in no mount of the cluster; give the path from the cluster's root, such as /db", given);
    const bool may_be_rooted = code == SCOPE_ELSEWHERE || (!code && is_plain_name(given));
    const int followed = use != MAY_BE_ABSENT && may_be_rooted ? scope_follow_standby(s, out) : 0;
    if (followed) return followed;
    if (code) return code == SCOPE_ELSEWHERE ? 0 : code;
    return choose_meaning(s, given, use, local, out);
}

int scope_directory(struct scope *s, const char *given, bool exists, char out[PATH_MAX])
{
    return translate(s, given, exists ? EXISTS : MAY_BE_ABSENT, out);
}

int scope_target(struct scope *s, const char *given, char out[PATH_MAX])
{
    return translate(s, given, IS_DESTROYED, out);
}

/* ---- snapshots ---- */

/* Stores the root of a volume with snapshots of its own, if the path leads into them. Otherwise it stores "". */
static void find_volume_above(struct scope *s, const char *path, char out[PATH_MAX])
{
    struct volume_snapshots own;
    out[0] = '\0';
    if (!strstr(path + (path[0] == '/'), "/" KV_SNAPSHOTS_NAME)) return;
    if (volume_snapshots_fetch(s->client, s->timeout_ms, 0, path, &own) == 0 && own.history.count)
        snprintf(out, PATH_MAX, "/%.*s", (int)own.history.key.n, (const char *)own.history.key.p);
    volume_snapshots_free(&own);
}

/* Finds the directory .snapshots in a normalized path. *rest gets what follows its name, or NULL. */
static int find_snapshots(struct scope *s, const char *path, size_t *root_length, const char **rest)
{
    char volume[PATH_MAX];
    const char *roots[] = {"", s->root, s->last.point[0] ? s->last.path : "", volume};
    find_volume_above(s, path, volume);
    *rest = NULL;
    for (size_t i = 0; i < sizeof roots / sizeof *roots; i++) {
        char dir[PATH_MAX + sizeof KV_SNAPSHOTS_NAME];
        uint64_t ino;
        int length = snprintf(dir, sizeof dir, "%s/" KV_SNAPSHOTS_NAME, roots[i]);
        if (*rest || !kv_path_contains(slice_str(dir), slice_str(path))) continue;
        int err = scope_look_up(s, dir, &ino);
        if (err == -ENOENT) {
            *root_length = strlen(roots[i]);
            *rest = path + length;
        } else if (err && err != -ENOENT) {
            return fail(err == -ETIMEDOUT ? EXIT_UNREACHABLE : EXIT_FAILED, "cannot look up %s: %s", dir,
                        err_text(err));
        }
    }
    return 0;
}

int scope_split_snapshot(struct scope *s, const char *path, char name[FS_NAME_MAX + 1], char out[PATH_MAX])
{
    char normal[PATH_MAX];
    const char *rest = NULL;
    size_t root = 0;
    int code = cluster_path_normalize(path, normal) ? find_snapshots(s, normal, &root, &rest) : 0;
    name[0] = '\0';
    if (code || !rest) return code ? code : join(out, path, "");
    if (!rest[0]) return fail(EXIT_FAILED, "%s lists the snapshots; name one of them, as in %s/NAME", normal, normal);
    size_t length = strcspn(++rest, "/");
    snprintf(name, FS_NAME_MAX + 1, "%.*s", (int)length, rest);
    normal[root] = '\0';
    return join(out, normal, root || rest[length] ? rest + length : "/");
}

int scope_refuse_snapshots(struct scope *s, const char *path)
{
    char normal[PATH_MAX];
    const char *rest = NULL;
    size_t root;
    int code = cluster_path_normalize(path, normal) ? find_snapshots(s, normal, &root, &rest) : 0;
    if (code || !rest) return code;
    return fail(EXIT_FAILED,
                "cannot create %s: " KV_SNAPSHOTS_NAME " is the read-only directory of the snapshots; "
                "choose another name",
                normal);
}
