/* activity.c - see activity.h. */
#include "mount/activity.h"

#include <linux/fuse.h>
#include <linux/limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "mount/caller/caller.h"
#include "mount/caller/thread.h"
#include "util/json.h"
#include "util/text.h"

#define INTERVAL_NS NS_PER_S
#define WATCHED_NS  (10 * NS_PER_S) /* Counting continues for this long after a read. */

enum {
    SLOTS = 4096, /* of each table */
    PROBES = 8,
    ROWS_MAX = 50,
    LIST_BYTES_MAX = XATTR_SIZE_MAX / 2 - KIB,
    PATH_DEPTH_MAX = 256,
};

/* The requests of one user, from one thread or about one inode. */
struct tally {
    bool used;
    uid_t uid;
    uint64_t key;     /* the thread id or the node id */
    uint64_t subject; /* the process id or the node id */
    uint64_t operations, read_bytes, write_bytes, wait_ns;
    char command[PROC_NAME_MAX];
};

struct interval {
    uint64_t start, end;
    struct tally threads[SLOTS], inodes[SLOTS];
};

struct mount_activity {
    struct timer timer;
    uint64_t read_at;
    struct interval current, complete;
};

/* ---- counting ---- */

static uint64_t weight(const struct tally *t)
{
    return t->operations + (t->read_bytes + t->write_bytes) / MOUNT_ACTIVITY_OPERATION_BYTES;
}

/* A new tally is not `used` yet. In a crowded table it replaces the least busy one near its place. */
static struct tally *find_tally(struct tally table[SLOTS], uint64_t key, uid_t uid)
{
    uint64_t place = hash_mix(key) + uid;
    struct tally *victim = NULL;
    for (unsigned i = 0; i < PROBES && (!victim || victim->used); i++) {
        struct tally *t = &table[(place + i) % SLOTS];
        if (t->used && t->key == key && t->uid == uid) return t;
        if (!victim || !t->used || weight(t) < weight(victim)) victim = t;
    }
    *victim = (struct tally){.key = key, .subject = key, .uid = uid};
    return victim;
}

static struct tally *thread_tally(const struct request *r)
{
    struct tally *t = find_tally(r->m->stats.activity->current.threads, r->timing.thread, r->timing.uid);
    pid_t process = t->used ? 0 : thread__describe((pid_t)t->key, t->command);
    if (process) t->subject = (uint64_t)process;
    t->used = true;
    return t;
}

/* A short-lived process may be gone by the time that its request ends, so its name is read now. */
void mount__activity_begin(const struct request *r) { thread_tally(r); }

static void add(struct tally *sum, const struct tally *part)
{
    sum->used = true;
    sum->operations += part->operations;
    sum->read_bytes += part->read_bytes;
    sum->write_bytes += part->write_bytes;
    sum->wait_ns += part->wait_ns;
}

static void count(const struct request *r, struct tally work, uint64_t now)
{
    struct interval *current = &r->m->stats.activity->current;
    work.wait_ns = now - max_u64(r->timing.started, current->start);
    add(thread_tally(r), &work);
    add(find_tally(current->inodes, r->timing.node, r->timing.uid), &work);
}

void mount__activity_end(const struct request *r, uint64_t now)
{
    struct tally work = {.operations = 1};
    if (r->timing.operation == &r->m->stats.operations[FUSE_READ]) work.read_bytes = r->timing.bytes;
    if (r->timing.operation == &r->m->stats.operations[FUSE_WRITE]) work.write_bytes = r->timing.bytes;
    count(r, work, now);
}

static void start_interval(struct mount *m, uint64_t now)
{
    struct mount_activity *a = m->stats.activity;
    memset(&a->current, 0, sizeof a->current);
    a->current.start = now;
    clock_arm(m->clock, &a->timer, now + INTERVAL_NS);
}

/* Requests in flight add their time so far, which shows the processes that hang. */
static void on_interval_end(struct timer *timer)
{
    struct mount *m = timer->arg;
    struct mount_activity *a = m->stats.activity;
    uint64_t now = clock_now(m->clock);
    if (now - a->read_at >= WATCHED_NS) return mount__activity_stop(m);
    list_for_each(link, &m->active)
    {
        const struct request *r = container_of(link, struct request, link);
        if (r->timing.operation) count(r, (struct tally){0}, now);
    }
    a->current.end = now;
    a->complete = a->current;
    start_interval(m, now);
}

static void keep_counting(struct mount *m)
{
    if (!m->stats.activity) {
        m->stats.activity = xcalloc(1, sizeof *m->stats.activity);
        m->stats.activity->timer = (struct timer){.fire = on_interval_end, .arg = m};
        start_interval(m, clock_now(m->clock));
    }
    m->stats.activity->read_at = clock_now(m->clock);
}

void mount__activity_stop(struct mount *m)
{
    if (m->stats.activity) clock_disarm(m->clock, &m->stats.activity->timer);
    free(m->stats.activity);
    m->stats.activity = NULL;
}

/* ---- what the reader may see ---- */

static uid_t uid_of(const struct request *reader) { return fuse_req_ctx(reader->req)->uid; }
static bool sees_all(const struct request *reader) { return uid_of(reader) == 0 || uid_of(reader) == getuid(); }

static bool may_list(const struct request *reader, uint64_t dir)
{
    const struct node *n = mount__node_find(reader->m, dir);
    if (sees_all(reader)) return true;
    if (!n) return false;
    unsigned doubts = rights__acl_doubt(&n->attr) | RIGHTS_DOUBT_CAPABILITIES;
    return mount__caller_may(reader->req, &n->attr, R_OK | X_OK, doubts, RIGHTS_GRANTED);
}

/* Appends the path below the mount point. Returns false if the mount knows none, or if the reader may not see it. */
static bool put_path(const struct request *reader, uint64_t id, unsigned depth, struct buf *out)
{
    char name[FS_NAME_MAX + 1];
    if (id == reader->m->root.ino) return true;
    uint64_t dir = depth < PATH_DEPTH_MAX ? mount__dentry_locate(&reader->m->nodes.dentries, id, name) : 0;
    if (!dir || !may_list(reader, dir) || !put_path(reader, dir, depth + 1, out)) return false;
    if (out->n) put_u8(out, '/');
    put_bytes(out, slice_str(name));
    return out->n < PATH_MAX;
}

/* ---- the report ---- */

static int by_subject(const void *left, const void *right)
{
    const struct tally *a = left, *b = right;
    if (a->subject != b->subject) return a->subject < b->subject ? -1 : 1;
    return (a->key > b->key) - (a->key < b->key);
}

static int busiest_first(const void *left, const void *right)
{
    const struct tally *a = left, *b = right;
    if (weight(a) != weight(b)) return weight(a) > weight(b) ? -1 : 1;
    return (a->wait_ns < b->wait_ns) - (a->wait_ns > b->wait_ns);
}

/* Stores one row for each subject that the reader may see, and returns their number. */
static size_t rank(const struct request *reader, const struct tally table[SLOTS], struct tally rows[SLOTS])
{
    size_t visible = 0, merged = 0;
    bool all = sees_all(reader);
    for (const struct tally *t = table; t < table + SLOTS; t++)
        if ((t->operations || t->wait_ns) && (all || t->uid == uid_of(reader))) rows[visible++] = *t;
    qsort(rows, visible, sizeof *rows, by_subject);
    for (size_t i = 0; i < visible; i++) {
        if (merged && rows[merged - 1].subject == rows[i].subject)
            add(&rows[merged - 1], &rows[i]);
        else
            rows[merged++] = rows[i];
    }
    qsort(rows, merged, sizeof *rows, busiest_first);
    return merged;
}

/* A name that is not UTF-8 is escaped. */
static json_t *name_json(struct slice name)
{
    struct buf escaped = {0};
    json_t *text = json_stringn((const char *)name.p, name.n);
    if (text) return text;
    text_escape(&escaped, name, "");
    text = json_stringn((const char *)escaped.p, escaped.n);
    buf_free(&escaped);
    return text;
}

static json_t *describe_process(const struct request *reader, const struct tally *t)
{
    return json_pack("{sI sI so}", "pid", (json_int_t)t->subject, "uid", (json_int_t)t->uid, "command",
                     t->command[0] ? name_json(slice_str(t->command)) : json_null());
}

static json_t *describe_file(const struct request *reader, const struct tally *t)
{
    struct buf path = {0};
    bool known = put_path(reader, t->subject, 0, &path);
    if (path.n == 0) put_u8(&path, '.');
    json_t *row = json_pack("{so}", "path", known ? name_json(buf_slice(&path)) : json_null());
    json_set_number(row, "inode", mount__shown_inode(&reader->m->root, mount__inode_of(t->subject)));
    buf_free(&path);
    return row;
}

static json_t *describe_rates(const struct tally *t, const struct interval *interval)
{
    double seconds = (double)(interval->end - interval->start) / NS_PER_S;
    return json_pack("{sf sf sf sf}", "operations", (double)t->operations / seconds, "read_bytes",
                     (double)t->read_bytes / seconds, "write_bytes", (double)t->write_bytes / seconds, "wait_us",
                     (double)t->wait_ns / NS_PER_US / seconds);
}

static json_t *describe_table(const struct request *reader, const struct tally table[SLOTS],
                              json_t *(*describe)(const struct request *, const struct tally *))
{
    struct tally *rows = xmalloc(SLOTS * sizeof *rows);
    json_t *list = json_array();
    size_t nrows = min_u64(rank(reader, table, rows), ROWS_MAX);
    for (size_t i = 0, bytes = 0; i < nrows; i++) {
        json_t *row = describe(reader, &rows[i]);
        json_object_set_new(row, "per_second", describe_rates(&rows[i], &reader->m->stats.activity->complete));
        bytes += json_dumpb(row, NULL, 0, JSON_COMPACT);
        if (bytes <= LIST_BYTES_MAX) json_array_append(list, row);
        json_decref(row);
    }
    free(rows);
    return list;
}

/* Only the root directory has the attribute, so a container that was given a sub-directory learns nothing of the rest.
 */
void mount__activity_reply(struct request *r)
{
    r->timing.operation = NULL;
    if (r->call.op.ino != r->m->root.ino) return mount__reply_err(r, -EACCES);
    keep_counting(r->m);
    const struct interval *last = &r->m->stats.activity->complete;
    json_t *root = json_pack("{sI sb so so}", "interval_ms", (json_int_t)((last->end - last->start) / NS_PER_MS),
                             "all_users", sees_all(r), "processes", describe_table(r, last->threads, describe_process),
                             "files", describe_table(r, last->inodes, describe_file));
    char *text = json_dumps(root, JSON_COMPACT);
    check(text);
    mount__reply_xattr(r, slice_of(text, r->size ? strlen(text) : XATTR_SIZE_MAX));
    free(text);
    json_decref(root);
}
