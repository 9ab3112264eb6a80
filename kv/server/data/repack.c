/* repack.c - see repack.h. */
#include "kv/server/data/repack.h"

#include <stdlib.h>

#include "fs/data/repack.h"
#include "kv/proto/repack.h"
#include "kv/server/data/rewrite.h"
#include "kv/server/space/memory.h"
#include "kv/space/place.h"
#include "kv/store/space/copies.h"

enum {
    STEP_ITEMS = 128,
    STEP_WORK = 2048, /* files and extents */
    SAMPLE_BYTES = 64 * KIB,
    LEAST_GAIN = 16, /* A span must shrink by this fraction. */
    FREE_SHARE = 10, /* See kv__rewrite_allowance(). */
};

/* The rewrite of one span. */
struct item {
    struct kv__rewrite rewrite;
    struct step *step;
    struct fs_span span;
    uint64_t stored; /* the length of the new copy, or 0 if there is none */
};

struct step {
    struct list link;
    struct kv__query *query;
    kv__repack_done_fn *done;
    struct timer reply;
    int err;
    bool is_dry;
    uint64_t term;
    uint64_t allowance;      /* what is left of it */
    uint32_t nitems, awaits; /* `awaits` counts the unfinished items, and 1 while more may be added. */
    struct kv_repack_result result;
    struct item items[STEP_ITEMS];
};

static bool still_leads(const struct step *step)
{
    return step->query->server->leading && step->query->server->term == step->term;
}

static void finish_one(struct step *step)
{
    check(step->awaits > 0);
    if (--step->awaits == 0) clock_arm(step->query->server->clock, &step->reply, 0);
}

/* ---- obstacles ---- */

static enum kv_repack_obstacle obstacle_to_all(struct kv_server *s, uint64_t *member)
{
    struct raft_member members[RAFT_PEERS_MAX];
    if (kv__rewrite_meets_backup(s)) return KV_REPACK_BACKUP;
    for (uint32_t i = node_members(s->node, members); i-- > 0;) {
        uint64_t id = members[i].id;
        if (kv__member_flags(s->store->map, id) & MEMBER_WITNESS) continue;
        if (kv__member_is_reachable(s, id) && !kv__member_may_be_full(s, id)) continue;
        *member = id;
        return KV_REPACK_MEMBER;
    }
    return kv__memory_is_ample(s) ? KV_REPACK_FREE : KV_REPACK_MEMORY;
}

static uint64_t needed_bytes(const struct fs_span *span, uint64_t stored)
{
    return span->run.in_snapshot ? stored : plan_minus(stored, span->stored);
}

/* Like df on a mount, this counts the space that compaction would return, because that runs only once it is needed. */
static bool leaves_space(struct kv_server *s, uint64_t bytes)
{
    const struct budget_balance balance = kv__place_balance(s->place);
    return budget_offer(&balance, (struct fs_tally){0}) >= bytes + shortage_space_for(KV_DATA_MAX);
}

/* The logs must still take a client's largest write, although they have yet to reuse the space of the old copies. */
static bool fits_now(struct kv_server *s, uint64_t bytes)
{
    uint64_t pending = kv__flow_bytes(s) + bytes;
    if (!leaves_space(s, bytes) || !node_majority_has_room(s->node)) return false;
    const struct budget_balance balance = kv__place_balance(s->place);
    if (!budget_fits(&balance, bytes + KV_DATA_MAX)) return false;
    if (balance.placing) return kv__place_pace(s->place, pending) == 0;
    return !shortage_refuses(node_gross_room(s->node), pending + balance.promised.credit + KV_DATA_MAX);
}

static enum kv_repack_obstacle obstacle_to(struct step *step, const struct fs_span *span, uint64_t stored)
{
    struct kv_server *s = step->query->server;
    enum kv_repack_obstacle obstacle = obstacle_to_all(s, &step->result.member);
    if (obstacle) return obstacle;
    if (needed_bytes(span, stored) > step->allowance)
        return span->run.in_snapshot ? KV_REPACK_SNAPSHOTS : KV_REPACK_SPACE;
    return (step->is_dry ? leaves_space : fits_now)(s, stored) ? KV_REPACK_FREE : KV_REPACK_SPACE;
}

/* ---- items ---- */

/* Returns whether the item has to wait for the log. */
static bool propose(struct item *item, const struct kv_op *op)
{
    struct step *step = item->step;
    const struct fs_span *span = &item->span;
    uint64_t stored = (uint64_t)span->run.len * op->data.n / kv_op_plain_bytes(op);
    if (item->rewrite.packs && !span->run.excess && stored + span->stored / LEAST_GAIN >= span->stored) return false;
    if (!step->result.obstacle) step->result.obstacle = obstacle_to(step, span, stored);
    if (step->is_dry || !step->result.obstacle) item->stored = stored;
    if (step->is_dry || step->result.obstacle) return false;
    step->allowance -= needed_bytes(span, stored);
    kv__propose_tagged(step->query->server, op, step->query->order);
    return true;
}

static void on_ready(struct kv__rewrite *rewrite, const struct kv_op *op)
{
    struct item *item = container_of(rewrite, struct item, rewrite);
    if (rewrite->err || !still_leads(item->step) || !propose(item, op)) finish_one(item->step);
}

static uint32_t bytes_to_read(const struct step *step, const struct fs_run *run)
{
    return step->is_dry ? (uint32_t)min_u64(run->len, SAMPLE_BYTES) : run->len;
}

static void start_item(struct step *step, uint64_t ino, const struct fs_span *span)
{
    struct kv_server *s = step->query->server;
    struct item *item = &step->items[step->nitems++];
    uint32_t len = bytes_to_read(step, &span->run);
    uint64_t skip = hash_mix(ino + span->run.off) % (span->run.len / len) * len;
    *item = (struct item){.step = step, .span = *span};
    item->rewrite =
        (struct kv__rewrite){.server = s, .code = KV_REPACK, .packs = step->result.packs, .ready = on_ready};
    step->awaits++;
    kv__rewrite_start(&item->rewrite, ino, span->run.off + skip, len);
}

static void start_items(struct step *step, struct slice inodes)
{
    const struct fs *fs = &step->query->server->store->fs;
    struct kv_repack_result *result = &step->result;
    uint64_t bytes = 0, work = 0;
    while (result->files < inodes.n / sizeof(uint64_t) && step->nitems < STEP_ITEMS && work < STEP_WORK &&
           bytes + FS_RUN_BYTES_MAX <= KV_DATA_MAX) {
        uint64_t ino = load_u64(inodes.p + result->files * sizeof ino);
        struct fs_span span = {.run.extents = 1};
        result->files += !fs_next_span(fs, ino, result->off, result->packs, &span);
        result->off = span.run.off + span.run.len;
        work += span.run.extents;
        result->counts[KV_REPACK_EXAMINED] += span.run.len;
        if (span.kind == FS_SPAN_SHARED) result->counts[KV_REPACK_SHARED] += span.run.len;
        if (span.kind != FS_SPAN_OWN) continue;
        bytes += bytes_to_read(step, &span.run);
        start_item(step, ino, &span);
    }
}

/* ---- the reply ---- */

static void note_oldest(void *oldest, const struct fs_piece *piece)
{
    if (piece->kind == FS_PIECE_LOG) *(uint64_t *)oldest = min_u64(*(uint64_t *)oldest, piece->loc.index);
}

static bool has_old_data(const struct fs *fs, const struct item *item)
{
    uint64_t oldest = UINT64_MAX;
    fs_read(fs, item->rewrite.op.ino, item->span.run.off, item->span.run.len, note_oldest, &oldest);
    return oldest <= item->span.run.newest;
}

/* A read also fails if the data has been overwritten and freed meanwhile. */
static void count_item(const struct fs *fs, const struct item *item, uint64_t counts[KV_REPACK_COUNTS])
{
    const struct kv_op *op = &item->rewrite.op;
    const struct fs_run *run = &item->span.run;
    if (item->rewrite.err) {
        bool is_same = op->off2 == fs_fingerprint(fs, op->ino, op->off, bytes_to_read(item->step, run));
        counts[is_same ? KV_REPACK_UNREADABLE : KV_REPACK_CHANGED] += run->len;
    } else if (item->stored && !item->step->is_dry && has_old_data(fs, item)) {
        counts[KV_REPACK_CHANGED] += run->len;
    } else if (item->stored) {
        counts[KV_REPACK_REWRITTEN] += run->len;
        counts[KV_REPACK_BEFORE] += item->span.stored;
        counts[KV_REPACK_AFTER] += item->stored;
        counts[KV_REPACK_NEEDED] += needed_bytes(&item->span, item->stored);
    }
}

static void send_reply(struct timer *timer)
{
    struct step *step = timer->arg;
    const struct kv__store *st = step->query->server->store;
    struct buf data = {0};
    for (uint32_t i = 0; i < step->nitems; i++) count_item(&st->fs, &step->items[i], step->result.counts);
    kv_repack_encode(&step->result, &data);
    const struct kv_reply reply = {.status = step->err, .index = st->local.as_of, .data = buf_slice(&data)};
    list_remove(&step->link);
    step->done(step->query, still_leads(step) ? &reply : NULL);
    buf_free(&data);
    free(step);
}

/* ---- steps ---- */

void kv__repack_start(struct list *steps, struct kv__query *q, kv__repack_done_fn *done)
{
    struct kv_server *s = q->server;
    struct step *step = xcalloc(1, sizeof *step);
    list_init(&step->link);
    list_push_back(steps, &step->link);
    step->query = q;
    step->done = done;
    step->reply = (struct timer){.fire = send_reply, .arg = step};
    step->is_dry = q->op.flags & KV_REPACK_DRY_RUN;
    step->term = s->term;
    step->awaits = 1;
    step->result.packs = fs_compression(&s->store->fs);
    step->result.off = q->op.off;
    step->result.allowance = step->allowance = kv__rewrite_allowance(s, FREE_SHARE);
    if (q->op.flags > KV_REPACK_DRY_RUN || q->op.data.n % sizeof(uint64_t) || q->op.off > FS_SIZE_MAX)
        step->err = -EINVAL;
    else if (s->store->site != KV_SITE_PRIMARY)
        step->result.obstacle = KV_REPACK_STANDBY;
    else
        start_items(step, q->op.data);
    finish_one(step);
}

void kv__repack_finished(struct list *steps, uint64_t order)
{
    list_for_each(link, steps)
    {
        struct step *step = container_of(link, struct step, link);
        if (step->query->order == order) finish_one(step);
    }
}

void kv__repack_free(struct list *steps)
{
    list_for_each_safe(link, next, steps)
    {
        struct step *step = container_of(link, struct step, link);
        clock_disarm(step->query->server->clock, &step->reply);
        for (uint32_t i = 0; i < step->nitems; i++) kv__rewrite_free(&step->items[i].rewrite);
        free(step);
    }
}
