/* fetch.c - map outputs over the network (fetch.h).
 *
 * The client asks for one output after the other and appends what comes to one run file; blocks carry their checksums,
 * so they are validated where they are used. The server reads pieces while the send queue is short and goes on when it
 * has drained; a few at a time, as others wait for its loop. It compresses them while that pays (packing.h).
 *
 * Failure modes: the server's machine is gone or silent (timeout), the output is not there, the own disk is full: the
 * fetch ends with an error and the output it was at; nothing is retried here, the scheduler knows better. */
#include "mr/worker/fetch.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>
#include <zstd.h>

#include "mr/job/msg.h"
#include "mr/task/task.h"
#include "mr/util.h"

#define PIECE     (256u * 1024)
#define QUEUE_MAX (2u * MIB)
#define PIECES    4u /* read in one turn of the loop */
#define LEVEL     1  /* of zstd; the faster levels leave half of a table instead of a third */

/* ---- server ---- */

struct serving {
    struct fetch_server *server;
    struct conn *conn;
    int fd; /* -1: idle */
    uint64_t at, end;
    uint8_t *space; /* for a piece, and then for its compressed form */
    bool local;
    ZSTD_CCtx *packer;
    struct conn_stats counted;
    struct timer more;
};

static void send_end(struct conn *c, int err, uint64_t bytes)
{
    uint8_t payload[12];
    store_u32(payload, (uint32_t)-err);
    store_u64(payload + 4, bytes);
    struct slice s = slice_of(payload, sizeof payload);
    if (conn_send(c, MR_DATA_END, &s, 1) < 0) conn_close(c);
}

static void finish(struct conn *c, struct serving *s, int err)
{
    if (s->fd >= 0) close(s->fd);
    s->fd = -1;
    send_end(c, err, s->end);
}

static void measure_link(struct serving *s)
{
    struct conn_stats now = conn_stats(s->conn);
    if (now.delivered_bytes < s->counted.delivered_bytes || now.busy_ns < s->counted.busy_ns) return;
    mr__packing_delivered(&s->server->packing, now.delivered_bytes - s->counted.delivered_bytes,
                          now.busy_ns - s->counted.busy_ns);
    s->counted = now;
}

/* Compresses the piece if that is wanted and saves an eighth. Returns the type of its frame. */
static uint8_t pack(struct serving *s, struct slice *piece)
{
    uint64_t began = clock_now(s->server->clock);
    if (s->local) return MR_DATA;
    measure_link(s);
    if (!mr__packing_next(&s->server->packing, piece->n, began)) return MR_DATA;
    if (!s->packer) s->packer = ZSTD_createCCtx();
    check(s->packer);
    size_t n = ZSTD_compressCCtx(s->packer, s->space + PIECE, piece->n - piece->n / 8, piece->p, piece->n, LEVEL);
    mr__packing_packed(&s->server->packing, piece->n, clock_now(s->server->clock) - began);
    if (ZSTD_isError(n)) return MR_DATA;
    *piece = slice_of(s->space + PIECE, n);
    return MR_DATA_ZSTD;
}

static void send_piece(struct conn *c, struct serving *s)
{
    size_t n = min_u64(PIECE, s->end - s->at);
    int64_t got = file_read_at(s->fd, s->space, n, s->at);
    if (got != (int64_t)n) {
        finish(c, s, got < 0 ? (int)got : QE_CORRUPT);
        return;
    }
    struct slice piece = slice_of(s->space, n);
    s->at += n;
    uint8_t type = pack(s, &piece);
    if (conn_send(c, type, &piece, 1) == 0) return;
    close(s->fd);
    s->fd = -1;
    conn_close(c);
}

static void send_more(struct conn *c)
{
    struct serving *s = c->arg;
    for (unsigned i = 0; i < PIECES && s->fd >= 0 && conn_queued(c) < QUEUE_MAX; i++) {
        if (s->at == s->end)
            finish(c, s, 0);
        else
            send_piece(c, s);
    }
    if (s->fd >= 0 && conn_queued(c) < QUEUE_MAX) clock_arm(s->server->clock, &s->more, 0);
}

static void on_more(struct timer *t) { send_more(((struct serving *)t->arg)->conn); }

static int open_output(struct serving *s, struct slice payload)
{
    struct reader r = reader_of(payload);
    struct slice job = get_slice16(&r);
    uint32_t map = get_u32(&r), attempt = get_u32(&r), parts = get_u32(&r), part = get_u32(&r);
    struct run_range range;

    if (!reader_done(&r) || part >= parts || s->fd >= 0) return -EBADMSG;
    if (!s->server->job || !slice_eq(job, slice_str(s->server->job))) return -ENOENT;
    int rc = -ENOENT;
    for (size_t i = 0; i < s->server->dirs_n && rc == -ENOENT; i++) {
        SCOPED_TEXT path = mr__map_output(s->server->dirs[i], map, attempt);
        s->fd = open(path, O_RDONLY | O_CLOEXEC);
        rc = s->fd < 0 ? -errno : 0;
    }
    if (rc == 0) rc = mr__run_find(s->fd, parts, part, &range);
    if (rc < 0) return rc;
    s->at = range.off;
    s->end = range.off + range.bytes;
    return 0;
}

static void on_request(struct conn *c, uint8_t type, struct slice payload)
{
    struct serving *s = c->arg;
    int rc = type == MR_FETCH ? open_output(s, payload) : -EBADMSG;
    if (rc == -EBADMSG)
        conn_close(c);
    else if (rc < 0)
        finish(c, s, rc);
    else
        send_more(c);
}

static void on_server_closed(struct conn *c, int err)
{
    struct serving *s = c->arg;
    clock_disarm(s->server->clock, &s->more);
    if (s->fd >= 0) close(s->fd);
    ZSTD_freeCCtx(s->packer);
    free(s->space);
    free(s);
}

void mr__fetch_accept(void *server, struct conn *c)
{
    static const struct conn_cb cb = {.frame = on_request, .drained = send_more, .closed = on_server_closed};
    struct serving *s = xcalloc(1, sizeof *s);
    *s = (struct serving){.server = server, .conn = c, .fd = -1, .space = xmalloc(2 * (size_t)PIECE)};
    s->local = conn_local(c);
    s->more = (struct timer){.fire = on_more, .arg = s};
    c->cb = &cb;
    c->arg = s;
    conn_patient(c); /* the client has a timeout */
}

/* ---- client ---- */

struct fetch {
    struct fetch_options o;
    struct io_loop *loop;
    struct conn *conn;
    struct timer timer;
    struct run_writer *w;
    ZSTD_DCtx *unpacker;
    uint8_t *unpacked; /* one piece */
    char *job;
    uint32_t at; /* the output that is coming */
    int err;
    enum fetch_fault fault;
    bool over, cancelled;
};

static void arm(struct fetch *f)
{
    struct clock *c = io_clock(f->loop);
    clock_arm(c, &f->timer, clock_now(c) + f->o.timeout_ns);
}

/* closed() tells. */
static void end(struct fetch *f, int err, enum fetch_fault fault)
{
    if (f->over) return;
    f->over = true;
    f->err = err;
    f->fault = fault;
    conn_close(f->conn);
}

int mr__fetch_ask(struct conn *c, const char *job, struct fetch_output output, uint32_t parts, uint32_t part)
{
    SCOPED_BUF b = {0};
    put_slice16(&b, slice_str(job));
    put_u32(&b, output.map);
    put_u32(&b, output.attempt);
    put_u32(&b, parts);
    put_u32(&b, part);
    struct slice s = buf_slice(&b);
    return conn_send(c, MR_FETCH, &s, 1);
}

static void ask(struct fetch *f)
{
    if (f->at == f->o.n) {
        end(f, 0, FETCH_PEER);
        return;
    }
    int rc = mr__fetch_ask(f->conn, f->job, f->o.v[f->at], f->o.parts, f->o.part);
    if (rc < 0) end(f, rc, FETCH_PEER);
}

static void on_open(struct conn *c)
{
    struct fetch *f = c->arg;
    arm(f);
    ask(f);
}

/* Returns false if the frame is damaged, or holds more than a piece. */
static bool unpack(struct fetch *f, struct slice *piece)
{
    if (!f->unpacker) {
        f->unpacker = ZSTD_createDCtx();
        f->unpacked = xmalloc(PIECE);
        check(f->unpacker);
    }
    size_t n = ZSTD_decompressDCtx(f->unpacker, f->unpacked, PIECE, piece->p, piece->n);
    if (!ZSTD_isError(n)) *piece = slice_of(f->unpacked, n);
    return !ZSTD_isError(n);
}

static void on_answer(struct conn *c, uint8_t type, struct slice payload)
{
    struct fetch *f = c->arg;
    if (f->over) return;
    arm(f);
    if (type == MR_DATA || (type == MR_DATA_ZSTD && unpack(f, &payload))) {
        mr__run_add_blocks(f->w, f->at, payload);
    } else if (type == MR_DATA_END && payload.n == 12) {
        uint32_t err = load_u32(payload.p);
        if (err) {
            end(f, err < INT32_MAX ? -(int)err : QE_CORRUPT, FETCH_OUTPUT);
            return;
        }
        f->at++;
        ask(f);
    } else {
        end(f, QE_FRAME, FETCH_PEER);
    }
}

static void on_closed(struct conn *c, int err)
{
    struct fetch *f = c->arg;
    if (!f->over) {
        f->err = err ? err : -ECONNRESET;
        f->fault = FETCH_PEER;
    }
    clock_disarm(io_clock(f->loop), &f->timer);
    if (f->err || f->cancelled) {
        mr__run_abandon(f->w);
    } else {
        for (uint32_t i = 0; i < f->o.n; i++) f->o.where[i] = mr__run_where(f->w, i);
        f->err = mr__run_finish(f->w, NULL, NULL);
        f->fault = FETCH_OWN;
    }
    if (!f->cancelled) f->o.done(f->o.arg, f->err, f->fault, f->at);
    ZSTD_freeDCtx(f->unpacker);
    free(f->unpacked);
    free(f->job);
    free(f);
}

static void on_timeout(struct timer *t)
{
    struct fetch *f = t->arg;
    end(f, -ETIMEDOUT, FETCH_PEER);
}

struct fetch *mr__fetch_start(struct io_loop *l, const struct fetch_options *o)
{
    static const struct conn_cb cb = {.open = on_open, .frame = on_answer, .closed = on_closed};
    struct fetch *f = xcalloc(1, sizeof *f);

    *f = (struct fetch){.o = *o, .loop = l, .timer = {.fire = on_timeout, .arg = f}, .job = str_printf("%s", o->job)};
    f->conn = net_dial(io_net(l), o->addr, &cb, f);
    conn_patient(f->conn);
    arm(f);
    int rc = mr__run_create(o->path, o->n, &f->w);
    if (rc < 0) end(f, rc, FETCH_OWN);
    return f;
}

void mr__fetch_cancel(struct fetch *f)
{
    f->cancelled = true;
    end(f, -ECANCELED, FETCH_OWN);
}
