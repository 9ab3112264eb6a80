/* recover_reader.c - see recover_reader.h. The reads of several queries run at once. Whatever they do not get is then
 * sought in all directories, one range at a time. */
#include "admin/recover/recover_reader.h"

#include <stdlib.h>

#include "kv/offline.h"
#include "util/lz4_block.h"

struct query {
    struct recover_reader *reader;
    struct kv_offline_answer answer;
    uint32_t pending;
};

static struct survivors *survivors_of(const struct query *q) { return q->reader->data->target->all; }

static void was_read(struct log_read *read, int err)
{
    struct query *q = read->arg;
    if (!err) read->n = 0;
    if (--q->pending == 0) survivors_wake(survivors_of(q));
}

static void read_alone(void *data, struct log_read *read)
{
    const struct recover_data *d = data;
    struct log *log = d->target->log;
    for (const struct recover_source *s = d->sources; s < d->sources + d->nsources; s++)
        if (s->log && read->index <= s->last && !log_has(log, read->index, read->off, read->n)) log = s->log;
    log_read(log, read);
}

static void *start(struct backup_offline *offline, const struct kv_op *op, struct buf *data)
{
    struct query *q = xmalloc(sizeof *q);
    *q = (struct query){.reader = container_of(offline, struct recover_reader, offline), .answer.data = *data};
    *data = (struct buf){0};
    const struct survivor *target = q->reader->data->target;
    kv_offline_query(target->state, op, &q->answer);
    for (; q->pending < q->answer.nreads; q->pending++) {
        q->answer.reads[q->pending].done = was_read;
        q->answer.reads[q->pending].arg = q;
    }
    log_read_many(target->log, q->answer.reads, q->answer.nreads, read_alone, q->reader->data);
    return q;
}

static int seek_range(void *data, struct node_range range, uint8_t *out)
{
    return recover_read(data, range, out) ? 0 : -EIO;
}

static void finish(void *query, struct kv_reply *reply, struct buf *data)
{
    struct query *q = query;
    struct kv_offline_answer *a = &q->answer;
    while (q->pending && !survivors_of(q)->err) survivors_wait(survivors_of(q));
    *reply = (struct kv_reply){.status = -ECANCELED};
    if (q->pending) return; /* The failed log still refers to the query. */
    kv_offline_finish(a, lz4_block_expand, seek_range, q->reader->data);
    *reply = a->reply;
    *data = a->data;
    q->reader->met_loss |= reply->status == -EIO;
    free(q);
}

struct recover_reader recover_reader_of(struct recover_data *data)
{
    const struct survivor *s = data->target;
    const struct backup_offline offline = {.level = kv_offline_level(s->state),
                                           .index = s->fork.last,
                                           .time = kv_offline_time(s->state),
                                           .compression = kv_offline_compression(s->state),
                                           .start = start,
                                           .finish = finish};
    return (struct recover_reader){.offline = offline, .data = data};
}

void recover_find_restorable(struct recover_data *data, const struct fs_snapshot *tree, const struct at_risk *damaged,
                             struct restorable *out)
{
    struct recover_reader reader = recover_reader_of(data);
    struct backup_cmd cmd = {.offline = &reader.offline, .snapshot = tree};
    struct buf all = {0};
    kv_offline_snapshots(data->target->state, slice_str(""), &all);
    restorable_find(&cmd, (const struct fs_snapshot *)all.p, all.n / sizeof(struct fs_snapshot), damaged, out);
    buf_free(&all);
}
