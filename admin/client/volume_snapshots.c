/* volume_snapshots.c - see volume_snapshots.h. */
#include "admin/client/volume_snapshots.h"

#include <stdlib.h>

int volume_snapshots_decode(struct volume_snapshots *list)
{
    struct reader in = reader_of(buf_slice(&list->reply));
    struct kv_volume_history history;
    if (!kv_volume_history_next(&in, &history) || history.count > reader_left(&in)) return QE_FRAME;
    list->all = xcalloc((size_t)history.count + 1, sizeof *list->all);
    for (struct fs_snapshot *s = list->all; s < list->all + history.count; s++) {
        if (!kv_snapshot_next(&in, s)) return QE_FRAME;
        s->volume = history.volume;
    }
    list->history = history;
    return 0;
}

int volume_snapshots_fetch(struct cli_client *client, uint64_t timeout_ms, uint64_t volume, const char *path,
                           struct volume_snapshots *out)
{
    const struct kv_op op = {
        .code = KV_VSNAP_LIST, .ino = volume, .name = slice_str(volume ? "" : path + (path[0] == '/'))};
    *out = (struct volume_snapshots){0};
    int err = cli_call(client, &op, timeout_ms, NULL, &out->reply);
    return err ? err : volume_snapshots_decode(out);
}

const struct fs_snapshot *volume_snapshots_find(const struct volume_snapshots *list, struct slice name)
{
    for (uint32_t i = 0; i < list->history.count; i++)
        if (slice_eq(list->all[i].name, name)) return &list->all[i];
    return NULL;
}

void volume_snapshots_merge(const struct volume_snapshots *own, const struct fs_snapshot *of_cluster, size_t count,
                            struct buf *out)
{
    for (size_t i = 0, k = 0; i < own->history.count || k < count;) {
        const bool is_own = k == count || (i < own->history.count && own->all[i].id < of_cluster[k].id);
        const struct fs_snapshot *next = is_own ? &own->all[i++] : &of_cluster[k++];
        buf_append(out, next, sizeof *next);
    }
}

void volume_snapshots_free(struct volume_snapshots *list)
{
    free(list->all);
    buf_free(&list->reply);
    *list = (struct volume_snapshots){0};
}

int volume_snapshots_fetch_volumes(struct cli_client *client, uint64_t timeout_ms, struct buf *histories)
{
    struct kv_op op = {.code = KV_VSNAP_VOLUMES};
    struct kv_volume_history history;
    struct buf page = {0};
    int err;
    do {
        buf_clear(&page);
        err = cli_call(client, &op, timeout_ms, NULL, &page);
        struct reader in = reader_of(buf_slice(&page));
        while (kv_volume_history_next(&in, &history)) op.ino = history.volume;
        if (!err && in.bad) err = QE_FRAME;
        if (!err) put_bytes(histories, buf_slice(&page));
    } while (!err && page.n);
    buf_free(&page);
    return err;
}

static int search_lists(struct kv_requests *lists, struct slice name, struct volume_snapshots *out)
{
    int err = 0;
    kv_requests_wait(lists);
    for (struct kv_request *r = lists->all; r < lists->all + lists->n && !err && !out->all; r++) {
        put_bytes(&out->reply, r->reply.data);
        err = r->reply.status < 0 ? r->reply.status : volume_snapshots_decode(out);
        if (err || !volume_snapshots_find(out, name)) volume_snapshots_free(out);
    }
    kv_requests_clear(lists);
    return err;
}

int volume_snapshots_search(struct cli_client *client, uint64_t timeout_ms, struct slice name,
                            struct volume_snapshots *out)
{
    struct kv_requests lists = {.waiter = cli_waiter(client, timeout_ms)};
    struct kv_volume_history history;
    struct buf histories = {0};
    int err = volume_snapshots_fetch_volumes(client, timeout_ms, &histories);
    *out = (struct volume_snapshots){0};
    for (struct reader in = reader_of(buf_slice(&histories));
         !err && !out->all && kv_volume_history_next(&in, &history);) {
        kv_requests_add(&lists, &(struct kv_op){.code = KV_VSNAP_LIST, .ino = history.volume}, NULL);
        if (lists.n == KV_REQUESTS_MAX || !reader_left(&in)) err = search_lists(&lists, name, out);
    }
    buf_free(&histories);
    return err;
}

struct kv_volume_history volume_snapshots_history_of(struct slice histories, uint64_t volume)
{
    struct kv_volume_history history;
    for (struct reader in = reader_of(histories); kv_volume_history_next(&in, &history);)
        if (history.volume == volume) return history;
    return (struct kv_volume_history){0};
}

int volume_snapshots_take(struct cli_client *client, uint64_t timeout_ms, uint64_t volume, struct slice name,
                          struct kv_reply *reply, struct buf *silent)
{
    const struct kv_op take = {.code = KV_VSNAP_TAKE, .ino = volume, .name = name};
    int err = cli_call(client, &(struct kv_op){.code = KV_VSNAP_PREPARE, .ino = volume}, timeout_ms, NULL, NULL);
    return err ? err : cli_call(client, &take, timeout_ms, reply, silent);
}

int volume_snapshots_delete(struct cli_client *client, uint64_t timeout_ms, uint64_t volume, struct slice name)
{
    const struct kv_op op = {.code = KV_VSNAP_DELETE, .ino = volume, .name = name};
    return cli_call(client, &op, timeout_ms, NULL, NULL);
}

int volume_snapshots_schedule(struct cli_client *client, uint64_t timeout_ms, uint64_t volume,
                              const struct kv_schedule *schedule)
{
    struct buf encoded = {0};
    kv_schedule_encode(schedule, &encoded);
    const struct kv_op op = {.code = KV_VSNAP_SCHEDULE, .ino = volume, .data = buf_slice(&encoded)};
    int err = cli_call(client, &op, timeout_ms, NULL, NULL);
    buf_free(&encoded);
    return err;
}

_Static_assert(KV_SNAPSHOTS_PER_VOLUME == 256 && KV_SNAPSHOTS_OF_VOLUMES == 10000, "the messages state the limits");

const char *volume_snapshots_explain(int err)
{
    switch (err) {
    case -ENODEV:
        return "it is not a volume; `quorumfs volume list` shows the volumes";
    case -EPERM:
        return "the volume has --no-snapshots, which cannot be changed; copy its files into a new volume";
    case -EMLINK:
        return "a volume can have 256 snapshots, including all that its schedule keeps; delete some, or keep fewer";
    case -ENFILE:
        return "all volumes together can have 10000 snapshots, including all that their schedules keep; see "
               "`quorumfs snapshot list`";
    case QE_STANDBY:
        return "a standby or a demoted cluster takes no manual snapshots of volumes, and a demoted one has no "
               "schedules; see `quorumfs status`";
    default:
        return NULL;
    }
}
