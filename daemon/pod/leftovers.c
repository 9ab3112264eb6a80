/* leftovers.c - see leftovers.h. */
#include "daemon/pod/leftovers.h"

#include <stdlib.h>

#include "admin/hold/hold.h"
#include "base/format.h"
#include "daemon/pod/pod.h"
#include "daemon/volume/driver.h"
#include "daemon/volume/purge.h"
#include "kv/kv.h"
#include "util/path.h"
#include "util/text.h"

#define COMMAND_MS 20000U

struct undoing {
    struct volumes volumes;
    struct holds *holds;
    const char *directory; /* "/" for the root */
    struct buf entries;
    bool has_failed_restore; /* A volume or the user says so. */
};

static void open_member(struct volumes *v, struct cluster *cluster, const char *name)
{
    check(cluster_list(POD_MEMBER, cluster) == 0);
    v->timeout_ms = COMMAND_MS;
    cli_client_open(&v->client, cluster, name);
}

static int report(const char *path, int err)
{
    return err ? fail(EXIT_FAILED, "cannot purge %s: %s", text_show(slice_str(path)).text, volumes_explain(err)) : 0;
}

/* A restore gives a new volume its advice a moment after it has created it. */
static bool is_left_by_restore(struct undoing *u, const struct fs_volume *volume)
{
    struct kv_volume_use use;
    struct kv_reply reply;
    struct buf data = {0};
    char *sentence = str_printf("a restore into %s has not ended", u->directory);
    const struct kv_op op = {.code = KV_VOLUME_USE, .ino = volume->id};
    const bool is_left = cli_call(&u->volumes.client, &op, COMMAND_MS, &reply, &data) >= 0 &&
                         kv_volume_use_decode(buf_slice(&data), &use) && use.is_unfinished &&
                         (use.advice.n ? memmem(use.advice.p, use.advice.n, sentence, strlen(sentence)) != NULL
                                       : volume->used.files == 0);
    free(sentence);
    buf_free(&data);
    return is_left;
}

/* A restore that still runs holds its volumes. The one around the directory may have other writers. */
static int claim_volume(struct undoing *u, const char *path, const struct fs_volume *volume)
{
    const bool is_inside = path_is_within(path, u->directory);
    const bool has_path = !volumes_alias_length(slice_str(path)); /* Otherwise it may lie anywhere. */
    if (has_path && !is_inside && !path_is_within(u->directory, path)) return 0;
    if (is_inside && volume->unfinished && holds_take(u->holds, volume->id))
        return fail(EXIT_FAILED, "nothing was deleted: %s", holds_why(u->holds));
    u->has_failed_restore = is_left_by_restore(u, volume);
    if (u->has_failed_restore) return 0;
    return fail(EXIT_FAILED, "nothing was deleted, because the volume %s has no unfinished restore into %s",
                text_show(slice_str(path)).text, text_show(slice_str(u->directory)).text);
}

static int empty(struct undoing *u, uint64_t directory)
{
    int err = -EAGAIN;
    while (err == -EAGAIN) err = purge_directory(&u->volumes, directory, DRIVER_EXPIRE_MS);
    return err;
}

static int delete_volume(struct undoing *u, const char *path, const struct fs_volume *volume)
{
    if (!path_is_within(path, u->directory) || strcmp(path, u->directory) == 0) return 0;
    const int err = empty(u, volume->id);
    return report(path, err ? err : volumes_call_at(&u->volumes, path, (struct kv_op){.code = KV_VOLUME_DELETE}));
}

static int for_volumes(struct undoing *u, int (*visit)(struct undoing *, const char *path, const struct fs_volume *))
{
    struct kv_volume entry;
    int code = 0;
    for (struct reader in = reader_of(buf_slice(&u->entries)); !code && kv_volume_next(&in, &entry);) {
        char *path = str_printf("/%.*s", (int)entry.key.n, (const char *)entry.key.p);
        code = visit(u, path, &entry.volume);
        free(path);
    }
    return code;
}

int leftovers_undo_restore(const char *directory, bool force)
{
    struct cluster cluster;
    struct undoing u = {.directory = directory[0] ? directory : "/", .has_failed_restore = force};
    uint64_t ino = 0;
    const struct hold_name name = hold_name("pod purge");
    open_member(&u.volumes, &cluster, name.text);
    u.holds = holds_new(u.volumes.client.loop, u.volumes.client.kv, COMMAND_MS);
    int code = report(u.directory, volumes_walk(&u.volumes, slice_str(directory), false, &ino));
    if (!code) code = report(u.directory, volumes_fetch(&u.volumes, &u.entries));
    if (!code) code = for_volumes(&u, claim_volume);
    if (!code && !u.has_failed_restore)
        code = fail(EXIT_FAILED,
                    "nothing was deleted, because no volume shows that a restore into %s has failed; "
                    "--force deletes all files and keys there",
                    text_show(slice_str(u.directory)).text);
    if (!code) code = for_volumes(&u, delete_volume);
    if (!code) code = report(u.directory, empty(&u, ino));
    holds_free(u.holds);
    cli_client_close(&u.volumes.client);
    buf_free(&u.entries);
    return code;
}

void leftovers_note_snapshots(void)
{
    struct cluster cluster;
    struct volumes v;
    struct buf page = {0};
    struct kv_snapshot_summary summary;
    open_member(&v, &cluster, "pod purge");
    const int err = cli_call(&v.client, &(struct kv_op){.code = KV_SNAPSHOT_LIST}, COMMAND_MS, NULL, &page);
    struct reader in = reader_of(buf_slice(&page));
    if (!err && kv_snapshot_summary_decode(&in, &summary) && reader_left(&in))
        notice("snapshots of the cluster keep the space of the deleted files that they show; see `quorumfs snapshot "
               "list` and `snapshot delete`");
    cli_client_close(&v.client);
    buf_free(&page);
}
