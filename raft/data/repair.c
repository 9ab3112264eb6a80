/* repair.c - see repair.h. */
#include "raft/data/repair.h"

#include <stdlib.h>

#include "raft/log/damage/damage.h"

#define STORES_MAX      256u
#define STORE_BYTES_MAX (32u * MIB) /* Half of it shares a sync, which is slow on a hard disk. */

/* A client's read, which ends with the last of its parts. */
struct ticket {
    struct log_read *read;
    struct repair_failure *failure; /* may be NULL */
    uint32_t parts;
    int err;
};

struct part {
    struct list link; /* in one of the lists of its lane */
    struct repair_queue *queue;
    struct repair_fetch fetch;
    struct ticket *ticket;
    uint64_t round;
    uint32_t local_run; /* So many bytes at its start are all readable here, or all not. 0: it has not been read. */
    struct blob *data;
    struct log_verify verify;
    struct log_read read;
    struct log_store store;
};

struct lane {
    struct repair_client client;
    struct list waiting, started;
    struct repair_load load;
    uint32_t active; /* started, and not yet being stored */
    uint64_t active_bytes;
    uint64_t round; /* The parts of earlier rounds are cancelled. */
};

struct repair_queue {
    struct log *log;
    struct clock *clock;
    struct repair_host host;
    struct timer timer;
    struct lane lanes[REPAIR_CAUSES];
};

/* ---- parts ---- */

static struct lane *lane_of(const struct part *p) { return &p->queue->lanes[p->fetch.request.cause]; }

static struct node_range range_of(const struct part *p) { return p->fetch.request.range; }

static bool is_cancelled(const struct part *p)
{
    return p->round != lane_of(p)->round || (p->ticket && p->ticket->err);
}

static struct part *enqueue(struct repair_queue *q, struct repair_request request, struct ticket *ticket)
{
    struct lane *lane = &q->lanes[request.cause];
    struct part *p = xmalloc(sizeof *p);
    check(request.range.n > 0 && (request.cause == REPAIR_READ) == (ticket != NULL));
    *p = (struct part){.queue = q, .fetch.request = request, .ticket = ticket, .round = lane->round};
    if (ticket) ticket->parts++;
    lane->load.requests++;
    lane->load.request_bytes += request.range.n;
    list_push_back(&lane->waiting, &p->link);
    clock_arm(q->clock, &q->timer, 0);
    return p;
}

static void part_free(struct part *p)
{
    list_remove(&p->link);
    blob_unref(p->data);
    free(p);
}

static void report(struct part *p, enum repair_outcome outcome)
{
    const struct lane *lane = lane_of(p);
    const struct repair_result result = {p->fetch.request, outcome, &p->fetch.silent};
    p->queue->host.result(p->queue->host.arg, &result);
    if (p->round == lane->round && outcome != REPAIR_INTACT) lane->client.result(lane->client.arg, &result);
}

static void report_progress(const struct lane *lane)
{
    if (lane->client.progress) lane->client.progress(lane->client.arg);
}

static void leave_window(struct part *p)
{
    struct lane *lane = lane_of(p);
    struct ticket *ticket = p->ticket;
    check(lane->active > 0 && lane->active <= lane->load.requests);
    lane->active--;
    lane->active_bytes -= range_of(p).n;
    lane->load.requests--;
    lane->load.request_bytes -= range_of(p).n;
    p->ticket = NULL;
    clock_arm(p->queue->clock, &p->queue->timer, 0);
    report_progress(lane);
    if (!ticket || --ticket->parts) return;
    ticket->read->done(ticket->read, ticket->err);
    free(ticket);
}

static void end(struct part *p)
{
    leave_window(p);
    part_free(p);
}

static void deliver(const struct part *p, struct slice bytes)
{
    if (p->ticket) memcpy(p->ticket->read->p + (range_of(p).off - p->ticket->read->off), bytes.p, bytes.n);
}

/* ---- storing ---- */

static void stored(struct log_store *store, int err)
{
    struct part *p = store->arg;
    struct lane *lane = lane_of(p);
    lane->load.stores--;
    lane->load.store_bytes -= range_of(p).n;
    clock_arm(p->queue->clock, &p->queue->timer, 0);
    report(p, err ? REPAIR_NO_SPACE : REPAIR_STORED);
    part_free(p);
    report_progress(lane);
}

static void store(struct part *p)
{
    struct node_range range = range_of(p);
    lane_of(p)->load.stores++;
    lane_of(p)->load.store_bytes += range.n;
    p->store = (struct log_store){.index = range.index, .off = range.off, .data = p->data, .done = stored, .arg = p};
    log_store(p->queue->log, &p->store);
    leave_window(p);
}

/* ---- fetching ---- */

/* Parts overtake whole requests, which keeps their number small. */
static void enqueue_part(const struct part *whole, uint32_t skip, uint32_t len)
{
    struct repair_request request = whole->fetch.request;
    request.range.off += skip;
    request.range.n = len;
    struct part *p = enqueue(whole->queue, request, whole->ticket);
    if (whole->local_run == range_of(whole).n) p->local_run = len;
    list_remove(&p->link);
    list_push_front(&lane_of(p)->waiting, &p->link);
}

static void not_fetched(struct part *p, int err)
{
    uint32_t len = range_of(p).n, split = p->local_run && p->local_run < len ? p->local_run : p->fetch.split;
    check(split < len);
    if (p->fetch.obsolete && !(p->ticket && split)) {
        report(p, REPAIR_OBSOLETE);
    } else if (split) {
        enqueue_part(p, split, len - split);
        enqueue_part(p, 0, split);
        return;
    } else {
        report(p, err == QE_GONE ? REPAIR_LOST : REPAIR_WAITING);
    }
    if (p->ticket) p->ticket->err = err;
    if (p->ticket && p->ticket->failure)
        *p->ticket->failure = (struct repair_failure){range_of(p), p->fetch.obsolete, p->fetch.silent};
}

static void fetched(struct repair_fetch *fetch, int err, struct slice bytes)
{
    struct part *p = container_of(fetch, struct part, fetch);
    bool cancelled = is_cancelled(p);
    if (err && !cancelled) not_fetched(p, err);
    if (!err && !cancelled) {
        check(bytes.n == range_of(p).n);
        deliver(p, bytes);
        report(p, REPAIR_FETCHED);
    }
    if (err || cancelled || fetch->request.forwards) {
        end(p);
        return;
    }
    if (!p->data) p->data = blob_new(bytes.n);
    memcpy(p->data->p, bytes.p, bytes.n);
    store(p);
}

static void start_fetch(struct part *p)
{
    p->fetch.done = fetched;
    p->queue->host.fetch(p->queue->host.arg, &p->fetch);
}

/* ---- the local copy ---- */

static void note_local_failure(struct part *p, const struct log_read *read, int err)
{
    bool here;
    p->fetch.request.corrupt = err == QE_CORRUPT;
    p->local_run = err == QE_CORRUPT ? read->run : log_readable_run(p->queue->log, read, read->off, read->n, &here);
}

/* A range that has failed its verification may still be intact in a cache. */
static void read_locally(struct log_read *read, int err)
{
    struct part *p = read->arg;
    if (is_cancelled(p)) {
        end(p);
    } else if (err) {
        note_local_failure(p, read, err);
        start_fetch(p);
    } else if (p->ticket) {
        deliver(p, blob_slice(p->data));
        end(p);
    } else {
        store(p);
    }
}

static void find_copy(struct part *p)
{
    const struct repair_client *client = &lane_of(p)->client;
    struct node_range range = range_of(p);
    if (is_cancelled(p) || (client->wanted && !client->wanted(client->arg, range))) {
        end(p);
    } else if (p->data) { /* It was supplied. */
        store(p);
    } else if (p->local_run || p->fetch.request.replaces || p->fetch.request.cause == REPAIR_INSTALL) {
        start_fetch(p); /* In an installation, the local entry may be another one. */
    } else {
        p->data = blob_new(range.n);
        p->read = (struct log_read){
            .index = range.index, .off = range.off, .n = range.n, .p = p->data->p, .done = read_locally, .arg = p};
        p->read.small = p->fetch.request.small;
        (p->ticket && p->fetch.request.hurries ? log_read_promptly : log_read)(p->queue->log, &p->read);
    }
}

static void verified(struct log_verify *verify, bool intact)
{
    struct part *p = verify->arg;
    if (intact) {
        report(p, REPAIR_INTACT);
        end(p);
        return;
    }
    p->fetch.request.corrupt = true; /* unless the read finds it absent */
    find_copy(p);
}

static void start(struct part *p)
{
    enum repair_cause cause = p->fetch.request.cause;
    struct node_range range = range_of(p);
    if ((cause != REPAIR_SCRUB && cause != REPAIR_COMPACTION) || p->local_run || is_cancelled(p)) {
        find_copy(p);
        return;
    }
    p->verify = (struct log_verify){.done = verified, .arg = p};
    log_verify_ranges(p->queue->log, &p->verify, &(struct log_range){range.index, range.off, range.n}, 1);
}

/* ---- the window ---- */

static bool can_store(const struct lane *lane)
{
    return lane->active + lane->load.stores < STORES_MAX && lane->load.store_bytes < STORE_BYTES_MAX;
}

/* A client's read never waits for a write. */
static bool may_start(const struct repair_queue *q, const struct part *p)
{
    const struct lane *lane = lane_of(p);
    uint64_t bytes = range_of(p).n;
    if (p->ticket ? lane->active >= REPAIR_READS : lane->active >= REPAIR_REQUESTS || !can_store(lane)) return false;
    for (const struct lane *urgent = q->lanes; urgent <= lane; urgent++) bytes += urgent->active_bytes;
    return !lane->active || bytes <= REPAIR_WINDOW_BYTES;
}

static void start_waiting(struct timer *timer)
{
    struct repair_queue *q = timer->arg;
    for (struct lane *lane = q->lanes; lane < q->lanes + REPAIR_CAUSES; lane++) {
        for (uint32_t budget = REPAIR_READS; budget && !list_empty(&lane->waiting); budget--) {
            struct part *p = container_of(lane->waiting.next, struct part, link);
            if (!may_start(q, p)) break;
            list_push_back(&lane->started, list_pop_front(&lane->waiting));
            check(lane->waiting.next != &p->link);
            lane->active++;
            lane->active_bytes += range_of(p).n;
            start(p);
        }
    }
}

/* ---- the interface ---- */

struct repair_queue *repair_new(struct log *log, struct clock *clock, struct repair_host host)
{
    struct repair_queue *q = xmalloc(sizeof *q);
    *q = (struct repair_queue){.log = log, .clock = clock, .host = host, .timer = {.fire = start_waiting, .arg = q}};
    for (struct lane *lane = q->lanes; lane < q->lanes + REPAIR_CAUSES; lane++) {
        list_init(&lane->waiting);
        list_init(&lane->started);
    }
    return q;
}

static void abandon(struct list *parts)
{
    list_for_each_safe(l, next, parts)
    {
        struct part *p = container_of(l, struct part, link);
        if (p->ticket && --p->ticket->parts == 0) free(p->ticket);
        part_free(p);
    }
}

void repair_free(struct repair_queue *q)
{
    clock_disarm(q->clock, &q->timer);
    for (struct lane *lane = q->lanes; lane < q->lanes + REPAIR_CAUSES; lane++) {
        abandon(&lane->waiting);
        abandon(&lane->started);
    }
    free(q);
}

void repair_set_client(struct repair_queue *q, enum repair_cause cause, struct repair_client client)
{
    q->lanes[cause].client = client;
}

void repair_submit(struct repair_queue *q, struct repair_request request)
{
    for (uint32_t left = request.range.n; left; left -= request.range.n, request.range.off += request.range.n) {
        request.range.n = (uint32_t)min_u64(left, FETCH_BYTES_MAX);
        enqueue(q, request, NULL);
    }
}

void repair_supply(struct repair_queue *q, struct repair_request request, const uint8_t *bytes)
{
    struct part *p = enqueue(q, request, NULL);
    p->data = blob_new(request.range.n);
    memcpy(p->data->p, bytes, request.range.n);
}

void repair_read(struct repair_queue *q, struct log_read *read, int err, bool forwards)
{
    struct repair_request request = {
        .cause = REPAIR_READ, .range = {read->index, read->off, read->n}, .forwards = forwards, .small = read->small};
    struct ticket *ticket = xmalloc(sizeof *ticket);
    *ticket = (struct ticket){.read = read};
    note_local_failure(enqueue(q, request, ticket), read, err);
}

void repair_gather(struct repair_queue *q, struct log_read *read, struct repair_failure *failure)
{
    const struct node_range range = {read->index, read->off, read->n};
    struct ticket *ticket = xmalloc(sizeof *ticket);
    *ticket = (struct ticket){.read = read, .failure = failure};
    enqueue(q, (struct repair_request){.cause = REPAIR_READ, .range = range, .forwards = true}, ticket);
}

void repair_cancel(struct repair_queue *q, enum repair_cause cause)
{
    check(cause != REPAIR_READ);
    q->lanes[cause].round++;
}

struct repair_load repair_load(const struct repair_queue *q, enum repair_cause cause) { return q->lanes[cause].load; }

bool repair_idle(const struct repair_queue *q, enum repair_cause cause)
{
    return !q->lanes[cause].load.requests && !q->lanes[cause].load.stores;
}

bool repair_has_room(const struct repair_queue *q, enum repair_cause cause, uint32_t bytes)
{
    const struct lane *lane = &q->lanes[cause];
    if (lane->load.requests >= REPAIR_REQUESTS || !can_store(lane)) return false;
    return !lane->load.requests || lane->load.request_bytes + bytes <= REPAIR_WINDOW_BYTES;
}
