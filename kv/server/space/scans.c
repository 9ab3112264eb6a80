/* scans.c - see scans.h. */
#include "kv/server/space/scans.h"

#include <stdlib.h>

#include "fs/snapshots/dry_run.h"
#include "kv/proto/scan.h"
#include "kv/store/snapshots/last_day.h"
#include "kv/store/snapshots/named.h"

enum {
    STEP_ROWS = 256,  /* The loop runs several steps before it polls the network again. */
    PAGE_STEPS = 256, /* The client hears of progress at least this often. */
    PAGE_BYTES = 48 * KIB,
    RECLAIM_PAGES = 1024,
};
#define RECLAIM_PAUSE_NS NS_PER_MS

struct scan {
    struct kv__conn *conn; /* NULL: the slot is free */
    uint64_t first_query;  /* its kv__query.order */
    enum kv_code code;
    uint64_t ino;
    struct omap *map;
    struct fs_du *du;
    struct fs_dry_run *dry_run;
    int result; /* of the last step: 0, 1 at the end, or an error */
    uint64_t page_number;
    unsigned page_steps;
    struct buf page;
    struct timer idle;
};

struct kv__scans {
    struct scan slots[KV_SCANS_MAX];
    struct buf retired; /* see omap_retire() */
    struct timer reclaim;
};

/* ---- slots ---- */

static struct scan *slot_of(struct kv__scans *scans, const struct kv__conn *c)
{
    for (struct scan *scan = scans->slots; scan < scans->slots + KV_SCANS_MAX; scan++)
        if (scan->conn == c) return scan;
    return NULL;
}

static void on_reclaim(struct timer *timer)
{
    struct kv_server *s = timer->arg;
    omap_reclaim(&s->scans->retired, RECLAIM_PAGES);
    if (s->scans->retired.n) clock_arm(s->clock, timer, clock_now(s->clock) + RECLAIM_PAUSE_NS);
}

void kv__scans_forget(struct kv__conn *c)
{
    struct kv_server *s = c->server;
    struct scan *scan = slot_of(s->scans, c);
    if (!scan) return;
    clock_disarm(s->clock, &scan->idle);
    fs_du_free(scan->du);
    fs_dry_run_free(scan->dry_run);
    buf_free(&scan->page);
    omap_retire(scan->map, &s->scans->retired);
    clock_arm(s->clock, &s->scans->reclaim, 0);
    *scan = (struct scan){0};
}

static void on_idle(struct timer *timer) { kv__scans_forget(timer->arg); }

void kv__scans_init(struct kv_server *s)
{
    s->scans = xcalloc(1, sizeof *s->scans);
    s->scans->reclaim = (struct timer){.fire = on_reclaim, .arg = s};
}

void kv__scans_free(struct kv_server *s)
{
    clock_disarm(s->clock, &s->scans->reclaim);
    omap_reclaim(&s->scans->retired, SIZE_MAX);
    buf_free(&s->scans->retired);
    free(s->scans);
}

/* ---- steps ---- */

static void put_item(void *ctx, const struct fs_du_item *item)
{
    struct scan *scan = ctx;
    struct fs_du_item named = *item;
    struct kv__session session;
    if (item->kind == FS_DU_SESSION && kv__session_load(scan->map, item->id, &session))
        named.name = slice_of(session.name, session.name_n);
    kv_scan_item_encode(&named, &scan->page);
}

static void start_emptying(const struct kv_server *s, struct scan *scan)
{
    struct buf ids = {0};
    const uint32_t kept = kv__last_day_snapshot(s->store, clock_wall(s->clock), NULL);
    for (struct fs_snapshot snapshot = {0}; fs_snapshot_next(&s->store->fs, snapshot.id, &snapshot);)
        if (snapshot.id != kept && kv__named_expirable(s->store, &snapshot)) put_u32(&ids, snapshot.id);
    scan->dry_run = fs_dry_run_new(&s->store->fs, scan->map, buf_slice(&ids));
    fs_dry_run_empty(scan->dry_run, scan->ino);
    buf_free(&ids);
}

static int start(const struct kv__query *q)
{
    const struct fs *fs = &q->server->store->fs;
    const struct kv_op *op = &q->op;
    size_t ids = op->data.n / sizeof(uint32_t);
    if (op->flags > KV_DU_EMPTYING || op->data.n % sizeof(uint32_t) || ids > FS_SNAPSHOTS_MAX) return -EINVAL;
    if (op->flags == KV_DU_EMPTYING && !fs_volume_get(fs, op->ino, &(struct fs_volume){0})) return -EINVAL;
    kv__scans_forget(q->conn);
    struct scan *scan = slot_of(q->server->scans, NULL);
    if (!scan) return -EUSERS;
    *scan = (struct scan){.conn = q->conn,
                          .first_query = q->order,
                          .code = op->code,
                          .ino = op->ino,
                          .map = omap_new(),
                          .idle = {.fire = on_idle, .arg = q->conn}};
    omap_rollback(scan->map, omap_snapshot(fs->map));
    const struct fs_du_request request = {
        .ino = op->ino, .depth = op->len, .by_user = op->flags & KV_DU_BY_USER, .emit = put_item, .ctx = scan};
    if (op->flags == KV_DU_EMPTYING)
        start_emptying(q->server, scan);
    else if (op->code == KV_DU)
        scan->du = fs_du_new(&(struct fs){.map = scan->map, .level = fs->level}, &request);
    else
        scan->dry_run = fs_dry_run_new(fs, scan->map, op->data);
    return 0;
}

static int step(struct scan *scan)
{
    struct fs_dry_run_result result;
    scan->page_steps++;
    if (scan->du) return fs_du_step(scan->du, STEP_ROWS);
    if (!fs_dry_run_step(scan->dry_run, &result)) return 0;
    put_item(scan, &(struct fs_du_item){.kind = FS_DU_SNAPSHOTS, .amount.bytes = result.freed});
    put_item(scan, &(struct fs_du_item){.kind = FS_DU_BACKUPS, .amount.bytes = result.pinned});
    return 1;
}

static bool is_page_complete(const struct scan *scan)
{
    return scan->result || scan->page_steps >= PAGE_STEPS || scan->page.n >= PAGE_BYTES;
}

/* Moves to the page that the query asks for. Returns false if the query belongs to another scan. */
static bool turn_to_page(struct scan *scan, const struct kv__query *q)
{
    if (q->order < scan->first_query || q->op.code != scan->code || q->op.ino != scan->ino) return false;
    if (q->op.off == scan->page_number + 1 && is_page_complete(scan)) {
        scan->page_number++;
        scan->page_steps = 0;
        buf_clear(&scan->page);
    }
    return q->op.off == scan->page_number;
}

static int advance(const struct kv__query *q, struct kv__result *res)
{
    struct kv_server *s = q->server;
    struct scan *scan = slot_of(s->scans, q->conn);
    int err = q->op.off == 0 && (!scan || q->order > scan->first_query) ? start(q) : 0;
    if (err) return err;
    scan = slot_of(s->scans, q->conn);
    if (!scan || !turn_to_page(scan, q)) return QE_GONE;
    clock_arm(s->clock, &scan->idle, clock_now(s->clock) + KV_SCAN_IDLE_NS);
    res->more = !is_page_complete(scan);
    if (res->more) {
        scan->result = step(scan);
        return 0;
    }
    put_bytes(&res->data, buf_slice(&scan->page));
    res->reply.data = buf_slice(&res->data);
    res->reply.off = scan->result == 1;
    return scan->result < 0 ? scan->result : 0;
}

void kv__scans_query(const struct kv__query *q, struct kv__result *res)
{
    kv__query_blank(q->server->store, res);
    res->reply.status = advance(q, res);
}
