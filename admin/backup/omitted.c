/* omitted.c - finds the volumes whose files a snapshot lacks. */
#include <stdlib.h>

#include "admin/backup/cmd.h"
#include "base/format.h"
#include "kv/proto/unscheduled.h"

enum { QUERIES_MAX = 64 };

struct search {
    struct backup_cmd *cmd;
    uint64_t only;
    struct buf volumes;  /* in the format of kv_volume_next() */
    struct omap *places; /* from the id of a volume to its u64 offset there */
    struct buf excluded; /* the u64 id and i64 birth time of those that have no snapshots at all */
    backup_omission_fn *report;
    void *ctx;
};

static void add_excluded(struct search *s, uint64_t id)
{
    struct kv_reply reply;
    if (backup__call(s->cmd, &(struct kv_op){.code = KV_GETATTR, .ino = id}, &reply)) return;
    put_u64(&s->excluded, id);
    put_i64(&s->excluded, reply.attr.btime);
}

static void fetch_volumes(struct search *s)
{
    SCOPED_BUF page = {0};
    struct kv_op op = {
        .code = KV_VOLUME_LIST, .ino = s->only ? s->only - 1 : 0, .flags = s->only ? KV_VOLUME_ONLY_ONE : 0};
    do {
        const int err = backup__ask(s->cmd, &op, NULL, &page);
        if (err) backup_fail(s->cmd, err, "cannot list the volumes: %s", err_text(err));
        struct reader in = reader_of(buf_slice(&page));
        for (struct kv_volume entry; !err && kv_volume_next(&in, &entry); op.ino = entry.volume.id) {
            const uint64_t offset = s->volumes.n;
            omap_put(s->places, slice_of(&entry.volume.id, sizeof(uint64_t)), slice_of(&offset, sizeof offset));
            kv_volume_encode(&entry, &s->volumes);
            if (entry.volume.no_snapshots) add_excluded(s, entry.volume.id);
        }
    } while (!s->cmd->err && !s->only && page.n);
}

static void report_volume(const struct search *s, const struct fs_snapshot *snapshot, uint64_t id)
{
    struct kv_volume entry = {0};
    struct slice place;
    if (omap_get(s->places, slice_of(&id, sizeof id), &place)) {
        struct reader found = reader_of(slice_after(buf_slice(&s->volumes), load_u64(place.p)));
        kv_volume_next(&found, &entry);
    }
    s->report(s->ctx, &(struct backup_omission){snapshot, id, entry.key, !entry.volume.no_snapshots});
}

static void report_snapshot(const struct search *s, const struct fs_snapshot *snapshot, struct slice unscheduled)
{
    for (struct reader in = reader_of(unscheduled); reader_left(&in) >= sizeof(uint64_t);)
        report_volume(s, snapshot, get_u64(&in));
    for (struct reader in = reader_of(buf_slice(&s->excluded)); reader_left(&in) && !snapshot->volume;) {
        const uint64_t id = get_u64(&in);
        if (get_i64(&in) <= snapshot->time) report_volume(s, snapshot, id);
    }
}

int backup_find_omitted(struct backup_cmd *cmd, const struct fs_snapshot *snapshots, size_t count, uint64_t only,
                        backup_omission_fn *report, void *ctx)
{
    struct search s = {.cmd = cmd, .only = only, .places = omap_new(), .report = report, .ctx = ctx};
    struct kv_request *window = xcalloc(QUERIES_MAX, sizeof *window);
    if (count) fetch_volumes(&s);
    for (size_t started = 0, done = 0; done < count; done++) {
        for (; started < min_u64(count, done + QUERIES_MAX); started++) {
            const struct kv_op op = kv_op_unscheduled(only, fs_snapshot_tag(snapshots[started].id));
            kv_request_start(&window[started % QUERIES_MAX], backup__waiter(cmd), &op);
        }
        struct kv_request *request = &window[done % QUERIES_MAX];
        int err = kv_request_finish(request);
        if (err && err != -ESTALE) backup_fail(cmd, err, "cannot list the omitted volumes: %s", err_text(err));
        if (!err) report_snapshot(&s, &snapshots[done], request->reply.data);
    }
    for (size_t i = 0; i < QUERIES_MAX; i++) buf_free(&window[i].data);
    free(window);
    omap_free(s.places);
    buf_free(&s.volumes);
    buf_free(&s.excluded);
    return cmd->err;
}
