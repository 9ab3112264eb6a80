/* clients.c - see clients.h. */
#include "kv/server/cluster/clients.h"

#include <stdlib.h>

#include "base/address.h"
#include "kv/status.h"
#include "kv/store/leases/kept_rows.h"

enum {
    VERSION_MAX = 31,
    KEPT_PATH_MAX = 1023,
    DEPARTED_MAX = 256,         /* rows without a connection */
    STATUS_BYTES_MAX = 2 * MIB, /* about 20,000 rows */
};

/* The unused bytes are zero, so that the struct can be hashed. */
struct description {
    char version[VERSION_MAX + 1], host[IDENTITY_NAME_MAX + 1], identity[IDENTITY_NAME_MAX + 1];
    char name[KV_SESSION_NAME_MAX + 1];
    bool mount, introduced;
};

struct kv__client_row {
    struct list link;
    uint64_t id;
    struct description is;
    uint32_t connections;
    uint64_t left_at;
    uint64_t counts[STATUS_CLIENT_COUNTERS];
    struct buf kept; /* the last KV_FRAME_KEPT */
    uint64_t kept_until;
};

struct kv__clients {
    struct list connected;
    struct list departed; /* oldest first */
    uint32_t ndeparted;
    struct omap *by_id; /* to the address of the row */
};

/* ---- rows ---- */

static struct kv__client_row *row_at(const struct list *link)
{
    return container_of(link, struct kv__client_row, link);
}

static void drop(struct kv__clients *clients, struct kv__client_row *row)
{
    check(row->connections == 0 && clients->ndeparted > 0);
    clients->ndeparted--;
    list_remove(&row->link);
    omap_del(clients->by_id, slice_of(&row->id, sizeof row->id));
    buf_free(&row->kept);
    free(row);
}

void kv__clients_forget(struct kv__conn *c)
{
    struct kv__clients *clients = c->server->clients;
    struct kv__client_row *row = c->row;
    c->row = NULL;
    if (!row || --row->connections > 0) return;
    row->left_at = clock_now(c->server->clock);
    list_remove(&row->link);
    list_push_back(&clients->departed, &row->link);
    clients->ndeparted++;
    if (row->counts[STATUS_CLIENT_OPERATIONS] == 0)
        drop(clients, row);
    else if (clients->ndeparted > DEPARTED_MAX)
        drop(clients, row_at(clients->departed.next));
}

static struct kv__client_row *acquire(struct kv__clients *clients, uint64_t id)
{
    struct kv__client_row *row;
    struct slice key = slice_of(&id, sizeof id), value;
    if (omap_get(clients->by_id, key, &value)) {
        memcpy(&row, value.p, sizeof(void *));
        list_remove(&row->link);
        clients->ndeparted -= row->connections == 0;
    } else {
        row = xcalloc(1, sizeof *row);
        row->id = id;
        omap_put(clients->by_id, key, slice_of(&row, sizeof(void *)));
    }
    row->connections++;
    list_push_back(&clients->connected, &row->link);
    return row;
}

void kv__clients_tick(struct kv_server *s)
{
    list_for_each_safe(link, next, &s->clients->departed)
    {
        if (clock_now(s->clock) - row_at(link)->left_at >= KV_CLIENT_MEMORY_NS) drop(s->clients, row_at(link));
    }
}

void kv__clients_init(struct kv_server *s)
{
    s->clients = xcalloc(1, sizeof *s->clients);
    list_init(&s->clients->connected);
    list_init(&s->clients->departed);
    s->clients->by_id = omap_new();
}

void kv__clients_free(struct kv_server *s)
{
    check(list_empty(&s->clients->connected));
    list_for_each_safe(link, next, &s->clients->departed) drop(s->clients, row_at(link));
    omap_free(s->clients->by_id);
    free(s->clients);
}

/* ---- who is at a connection ---- */

static void set_text(char *out, size_t size, struct slice text)
{
    memset(out, 0, size);
    if (text.n == 0) text = slice_str("-");
    for (size_t i = 0; i < text.n && i < size - 1; i++) out[i] = (char)(text.p[i] < ' ' ? '?' : text.p[i]);
}

static void set_word(char *out, size_t size, struct slice text)
{
    set_text(out, size, text);
    for (char *space; (space = strchr(out, ' '));) *space = '_';
}

static struct description guess(const struct kv__conn *c)
{
    struct description is = {0};
    struct address peer;
    set_word(is.version, sizeof is.version, slice_str(level_release(kv_level_of(c->version))));
    set_word(is.host, sizeof is.host, slice_str(address_parse(c->conn->peer, &peer) ? peer.host : "localhost"));
    set_text(is.name, sizeof is.name, (struct slice){0});
    return is;
}

/* The session of a mount is named HOST:MOUNTPOINT. */
static void learn_from_session(struct description *is, const struct kv__session *session)
{
    const char *colon = session->mount ? memchr(session->name, ':', session->name_n) : NULL;
    is->mount = session->mount;
    set_text(is->name, sizeof is->name, slice_of(session->name, session->name_n));
    if (colon) set_word(is->host, sizeof is->host, slice_of(session->name, (size_t)(colon - session->name)));
}

static void assign_row(struct kv__conn *c, struct description is)
{
    struct kv__session session;
    bool known = c->session && kv__session_load(c->server->store->map, c->session, &session);
    if (known) learn_from_session(&is, &session);
    set_word(is.identity, sizeof is.identity, slice_str(conn_caller(c->conn)->name));
    struct kv__client_row *row =
        acquire(c->server->clients, known && is.mount ? session.id : hash64(0, &is, sizeof is));
    if (is.introduced || !row->is.introduced) row->is = is;
    kv__clients_forget(c);
    c->row = row;
    c->row_session = known ? session.id : 0;
}

static void update_row(struct kv__conn *c)
{
    if (!c->row || (c->session && c->session != c->row_session)) assign_row(c, c->row ? c->row->is : guess(c));
}

bool kv__clients_introduce(struct kv__conn *c, struct slice payload)
{
    struct reader in = reader_of(payload);
    struct description is = {.mount = get_u8(&in), .introduced = true};
    set_word(is.version, sizeof is.version, get_slice16(&in));
    set_word(is.host, sizeof is.host, get_slice16(&in));
    set_text(is.name, sizeof is.name, get_slice16(&in));
    if (reader_done(&in)) assign_row(c, is);
    return reader_done(&in);
}

/* ---- kept pages ---- */

struct kept_report {
    uint64_t files, bytes;
    struct reader paths;
};

static struct kept_report decode_report(struct slice payload)
{
    struct kept_report report = {.paths = reader_of(payload)};
    report.files = get_u64(&report.paths);
    report.bytes = get_u64(&report.paths);
    return report;
}

static struct kept_report report_of(const struct kv__conn *c)
{
    bool is_current = c->row && clock_now(c->server->clock) < c->row->kept_until;
    return is_current ? decode_report(buf_slice(&c->row->kept)) : (struct kept_report){0};
}

bool kv__clients_note_kept(struct kv__conn *c, struct slice payload)
{
    struct reader in = decode_report(payload).paths;
    for (unsigned i = 0; i < KV_KEPT_PATHS_MAX && reader_left(&in); i++) in.bad |= get_slice16(&in).n > FS_KEY_MAX;
    if (!reader_done(&in)) return false;
    update_row(c);
    buf_clear(&c->row->kept);
    put_bytes(&c->row->kept, payload);
    c->row->kept_until = clock_now(c->server->clock) + KV_KEPT_REPORT_NS;
    return true;
}

static bool put_path(void *paths, struct slice key)
{
    put_u16(paths, (uint16_t)(1 + key.n));
    put_u8(paths, '/');
    put_bytes(paths, key);
    return false;
}

/* The mount's own names are wrong once another client has renamed or replaced a file. */
static void find_marked_paths(const struct kv__conn *c, struct buf *paths)
{
    const struct fs *fs = &c->server->store->fs;
    unsigned count = 0;
    for (struct kv__mark mark = {0}; count < KV_KEPT_PATHS_MAX && kv__mark_next(fs->map, &mark);) {
        const size_t before = paths->n;
        if (mark.session != c->session) continue;
        fs_keys(fs, mark.ino, put_path, paths);
        if (paths->n == before) put_slice16(paths, slice_str("a file without a path"));
        count++;
    }
}

void kv__clients_describe_kept(const struct kv__conn *c, unsigned n, struct buf *out)
{
    struct kept_report report = report_of(c);
    struct buf marked = {0};
    char path[KEPT_PATH_MAX + 1];
    if (report.files == 0) return;
    find_marked_paths(c, &marked);
    if (marked.n) report.paths = reader_of(buf_slice(&marked));
    buf_printf(out, "mount_kept.%u %" PRIu64 " %" PRIu64 " ", n, report.files, report.bytes);
    for (unsigned i = 0; reader_left(&report.paths); i++) {
        set_text(path, sizeof path, get_slice16(&report.paths));
        buf_printf(out, "%s%s", i ? "\t" : "", path);
    }
    buf_printf(out, "\n");
    buf_free(&marked);
}

/* ---- counting ---- */

static void count(struct kv__conn *c, enum status_client_counter counter, uint64_t amount)
{
    if (c->row) c->row->counts[counter] += amount;
}

/* An idle client sends these too. */
static bool is_housekeeping(enum kv_code code)
{
    return code == KV_LEASE_POLL || code == KV_LOCK_POLL || code == KV_FEED_POLL || code == KV_OWED ||
           code == KV_SESSION_OPEN || code == KV_SESSION_KEEP || code == KV_SESSION_CLOSE || code == KV_LEASE_PROGRAMS;
}

static void count_operation(struct kv__conn *c, const struct kv_op *op)
{
    count(c, STATUS_CLIENT_OPERATIONS, 1);
    if (kv__op_info(op->code)->space != KV_SPACE_NEVER) count(c, STATUS_CLIENT_WRITE_BYTES, kv_op_plain_bytes(op));
}

void kv__clients_count_call(struct kv__conn *c, const struct kv_op *op)
{
    struct kv_lease_record record;
    struct kv_op streamed;
    update_row(c);
    if (is_housekeeping(op->code)) return;
    if (op->code != KV_LEASE_STREAM) return count_operation(c, op);
    for (struct reader in = reader_of(op->data); kv_lease_record_next(&in, &record);)
        if (record.op.n && kv_op_decode(record.op, &streamed) == 0) count_operation(c, &streamed);
}

void kv__clients_count_reply(struct kv__conn *c, enum kv_code code, size_t bytes)
{
    if (!is_housekeeping(code)) count(c, STATUS_CLIENT_READ_BYTES, bytes);
}

void kv__clients_count_recalls(struct kv__conn *c, size_t recalls) { count(c, STATUS_CLIENT_RECALLS, recalls); }
void kv__clients_count_wait(struct kv__conn *c) { count(c, STATUS_CLIENT_WAITS, 1); }
void kv__clients_count_waited(struct kv__conn *c, uint64_t ns) { count(c, STATUS_CLIENT_WAIT_US, ns / NS_PER_US); }

/* ---- status ---- */

/* A follower reports only the clients that have read from it. Returns the number of rows that do not fit. */
static uint64_t put_rows(const struct kv_server *s, const struct list *rows, struct buf *out)
{
    uint64_t omitted = 0;
    list_for_each(link, rows)
    {
        const struct kv__client_row *row = row_at(link);
        if (!s->leading && row->counts[STATUS_CLIENT_OPERATIONS] == 0) continue;
        if (out->n >= STATUS_BYTES_MAX) {
            omitted++;
            continue;
        }
        buf_printf(out, "client.%" PRIu64 " %s %" PRIu32, row->id, row->is.mount ? "mount" : "client",
                   row->connections);
        for (unsigned i = 0; i < STATUS_CLIENT_COUNTERS; i++) buf_printf(out, " %" PRIu64, row->counts[i]);
        buf_printf(out, " %s %s %s %s\n", row->is.version, row->is.host, row->is.identity, row->is.name);
    }
    return omitted;
}

void kv__clients_status(struct kv_server *s, struct buf *out)
{
    list_for_each(link, &s->conns)
    {
        struct kv__conn *c = container_of(link, struct kv__conn, link);
        if (c->conn && (c->session || c->nwatches)) update_row(c);
    }
    uint64_t omitted = put_rows(s, &s->clients->connected, out);
    omitted += put_rows(s, &s->clients->departed, out);
    STATUS_PUT(out, clients_omitted, omitted);
}
