/* mount_omitted.c - see mount_omitted.h. */
#include "cli/mount/mount_omitted.h"

#include <limits.h>
#include <sys/wait.h>
#include <unistd.h>

#include "admin/client/identities/identity.h"
#include "admin/client/volume_snapshots.h"
#include "admin/client/volumes.h"
#include "util/text.h"

enum { TIMEOUT_MS = 5000 };

static bool overlaps(struct slice key, const char *subdir)
{
    const struct slice shown = slice_str(subdir + (subdir[0] == '/'));
    return !shown.n || kv_path_contains(shown, key) || kv_path_contains(key, shown);
}

/* A confined identity can ask only about its own volume, and *own then gets that id. */
static int fetch_volumes(struct volumes *v, struct buf *entries, uint64_t *own)
{
    char path[PATH_MAX];
    struct kv_volume entry = {0};
    if (!cli_identity_volume()[0]) return volumes_fetch(v, entries);
    snprintf(path, sizeof path, "/%s", cli_identity_volume());
    int err = volumes_fetch_one(v, path, entries, &entry);
    *own = entry.volume.id;
    return err;
}

static void name_rival(const struct fs_snapshot *s, const char *whose)
{
    char date[IO_DATE_MAX];
    notice("the %s snapshot '%s' is of %s", whose, text_show(s->name).text, io_date(s->time / (int64_t)NS_PER_S, date));
}

/* The mount is going to refuse this name. */
static void name_rivals(struct volumes *v, const char *snapshot, const char *subdir)
{
    struct volume_snapshots own;
    struct kv_snapshot_summary summary;
    struct kv_op list = {.code = KV_SNAPSHOT_LIST};
    struct buf page = {0};
    volume_snapshots_fetch(&v->client, v->timeout_ms, 0, subdir, &own);
    const struct fs_snapshot *found = volume_snapshots_find(&own, slice_str(snapshot));
    if (found) name_rival(found, "volume's");
    for (bool more = true; more && cli_call(&v->client, &list, v->timeout_ms, NULL, &page) == 0; buf_clear(&page)) {
        struct reader in = reader_of(buf_slice(&page));
        more = kv_snapshot_summary_decode(&in, &summary) && reader_left(&in);
        for (struct fs_snapshot s; kv_snapshot_next(&in, &s); list.off = s.id)
            if (slice_eq(s.name, slice_str(snapshot))) name_rival(&s, "cluster's");
        more &= !in.bad;
    }
    buf_free(&page);
    volume_snapshots_free(&own);
}

static void warn(struct volumes *v, const char *snapshot, const char *subdir)
{
    struct buf entries = {0};
    struct kv_reply root = {0};
    struct kv_volume entry;
    uint64_t own = 0;
    const struct kv_op of_volume = {
        .code = KV_VSNAP_FIND, .name = slice_str(subdir + (subdir[0] == '/')), .name2 = slice_str(snapshot)};
    const int found = subdir[0] ? cli_call(&v->client, &of_volume, v->timeout_ms, NULL, NULL) : -ENODEV;
    if (found == -ENOTUNIQ) name_rivals(v, snapshot, subdir);
    if (found == 0 || found == -ENOTUNIQ) return;
    int err = fetch_volumes(v, &entries, &own);
    const struct kv_op find = {
        .code = KV_LOOKUP, .ino = (own ? own : FS_ROOT_INO) | FS_TAG_LIST, .name = slice_str(snapshot)};
    if (!err) err = cli_call(&v->client, &find, v->timeout_ms, &root, NULL);
    const uint64_t tag = fs_tag_of(root.attr.ino);
    for (struct reader in = reader_of(buf_slice(&entries)); !err && kv_volume_next(&in, &entry);) {
        const struct fs_volume *volume = &entry.volume;
        const struct kv_op existed = {.code = KV_GETATTR, .ino = volume->id | tag};
        if (!volume->no_snapshots || !volume->used.files || !overlaps(entry.key, subdir)) continue;
        if (cli_call(&v->client, &existed, v->timeout_ms, NULL, NULL) == -ENOENT) continue;
        notice("warning: the volume /%s has files, but is empty in this snapshot because of --no-snapshots; "
               "`quorumfs backup` saves it",
               text_show(entry.key).text);
    }
    buf_free(&entries);
}

/* A child asks the cluster, because libuv keeps global descriptors that daemonize() would close. */
void mount_warn_of_omitted(const struct cluster *cluster, const char *snapshot, const char *subdir)
{
    pid_t child = fork();
    if (child > 0) waitpid(child, NULL, 0);
    if (child < 0) notice("warning: cannot check which volumes the snapshot omits: %s", err_text(-errno));
    if (child) return;
    struct volumes v = {.timeout_ms = TIMEOUT_MS};
    cli_client_open(&v.client, cluster, "mount");
    warn(&v, snapshot, subdir);
    cli_client_close(&v.client);
    _exit(EXIT_OK);
}
