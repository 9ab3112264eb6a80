/* create.c - pins a snapshot and archives it, one page of its scan at a time. */
#include "backup/fetch.h"
#include "backup/seal.h"
#include "backup/writer.h"

#define SCAN_PAGE_BYTES ((uint64_t)256 * 1024)

struct creation {
    struct backup_job *job;
    struct buf dir;
    struct backup__request scan;
    struct backup__member incomplete; /* the object whose END record has not arrived */
    struct buf members;               /* the complete struct backup__member of this page */
    struct omap *links;               /* inode number to u32 names still to come and the first path */
    struct backup__fetch fetch;
    struct backup__writer *writer;
};

static int fail_request(struct creation *c, int err, struct buf *path)
{
    const char *cause = err_text(err);
    if (err == -EOPNOTSUPP) cause = "every node must be upgraded from 0.1.0 first";
    if (err == -EUSERS) cause = "too many backups are running; wait for one to finish";
    if (err == -ENOENT) cause = "no such directory; give the path from the root of the cluster, not of this machine";
    if (err == -EIO) cause = "no node can read this file or one shortly after it; run `quorumfs scrub` to find it";
    if (err == -ESTALE || err == QE_SESSION)
        cause = "the snapshot has expired or was lost when the nodes restarted; start the backup again";
    return backup_fail(c->job, err, "cannot back up " PATH_FORMAT ": %s", path->n ? backup__text(path) : "/", cause);
}

static int pin_snapshot(struct creation *c)
{
    struct kv_reply reply;
    kv_client_read_nearby(c->job->kv, KV_SMALL_READ);
    int err = backup__call(c->job, &(struct kv_op){.code = KV_SNAPSHOT_PREPARE}, &reply);
    if (!err) err = backup__call(c->job, &(struct kv_op){.code = KV_SNAPSHOT_OPEN}, &reply);
    if (err) return fail_request(c, err, &c->dir);
    c->job->index = reply.index;
    c->fetch.session = kv_client_session(c->job->kv);
    /* Followers learn of a commit with the next entry, so this empty change makes them pin the snapshot at once. */
    err = backup__call(c->job, &(struct kv_op){.code = KV_RELEASE}, &reply);
    return err ? fail_request(c, err, &c->dir) : 0;
}

static void estimate_size(struct creation *c)
{
    struct kv_statfs statfs;
    backup__start(c->job, &c->scan, &(struct kv_op){.code = KV_STATFS});
    if (backup__finish(c->job, &c->scan) == 0 && kv_statfs_decode(c->scan.reply.data, &statfs) == 0)
        c->job->progress.total_bytes = statfs.used.bytes;
}

/* ---- from records to members ---- */

/* Turns every name of an inode but the first into a hard link. */
static void resolve_link(struct creation *c, struct backup__member *member)
{
    struct slice key = slice_of(&member->attr.ino, sizeof member->attr.ino), stored;
    struct buf row = {0};
    member->hard_link = omap_get(c->links, key, &stored);
    uint32_t left = (member->hard_link ? load_u32(stored.p) : member->attr.nlink) - 1;
    if (member->hard_link) {
        member->link.n = member->xattrs.n = member->ranges.n = 0;
        buf_append(&member->link, stored.p + sizeof left, stored.n - sizeof left);
    }
    put_u32(&row, left);
    put_bytes(&row, buf_slice(member->hard_link ? &member->link : &member->path));
    if (row.n > OMAP_VALUE_MAX)
        fail_request(c, -ENAMETOOLONG, &member->path);
    else if (left)
        omap_put(c->links, key, buf_slice(&row));
    else
        omap_del(c->links, key);
    buf_free(&row);
}

/* GNU tar extracts a sparse file correctly only if its ranges consist of whole blocks. */
static void add_range(struct backup__member *member, uint64_t off, uint64_t len)
{
    struct buf *ranges = &member->ranges;
    struct kv_file_range *last = ranges->n ? (struct kv_file_range *)(ranges->p + ranges->n) - 1 : NULL;
    uint64_t start = off - off % TAR_BLOCK;
    uint64_t end = min_u64((off + len + TAR_BLOCK - 1) / TAR_BLOCK * TAR_BLOCK, member->attr.size);
    if (last && last->off + last->len >= start)
        last->len = end - last->off;
    else
        buf_append(ranges, &(struct kv_file_range){member->attr.ino, start, end - start}, sizeof *last);
}

static void request_page(struct creation *c, struct slice cursor)
{
    struct kv_op op = {.code = KV_SNAPSHOT_SCAN,
                       .off = c->fetch.session,
                       .len = SCAN_PAGE_BYTES,
                       .name = buf_slice(&c->dir),
                       .data = cursor};
    backup__start(c->job, &c->scan, &op);
}

static void take_record(struct creation *c, const struct kv_scan_record *record)
{
    struct backup__member *member = &c->incomplete;
    switch (record->kind) {
    case KV_SCAN_OBJECT:
        member->attr = record->attr;
        put_bytes(&member->path, record->name);
        put_bytes(&member->link, record->value);
        break;
    case KV_SCAN_XATTR:
        backup__member_add_xattr(member, record->name, record->value);
        break;
    case KV_SCAN_RANGE:
        add_range(member, record->off, record->len);
        break;
    case KV_SCAN_END:
        if (member->attr.nlink > 1 && !S_ISDIR(member->attr.mode)) resolve_link(c, member);
        backup__fetch_add(&c->fetch, buf_slice(&member->ranges));
        buf_append(&c->members, member, sizeof *member);
        *member = (struct backup__member){0};
        break;
    case KV_SCAN_CURSOR:
        request_page(c, record->value);
        break;
    }
}

/* Returns true if another page has been requested. */
static bool take_page(struct creation *c)
{
    struct kv_scan_record record;
    int err = backup__finish(c->job, &c->scan);
    struct reader in = reader_of(c->scan.reply.data);
    while (!err && !c->scan.pending && kv_scan_record_next(&in, &record)) take_record(c, &record);
    if (err || !reader_done(&in)) fail_request(c, err ? err : QE_FRAME, &c->dir);
    return c->scan.pending;
}

/* ---- writing ---- */

static void write_member(struct creation *c, struct backup__member *member)
{
    struct slice bytes;
    for (uint64_t left = backup__writer_begin(c->writer, member); left && !c->job->err; left -= bytes.n) {
        int err = backup__fetch_next(&c->fetch, left, &bytes);
        if (err) {
            fail_request(c, err, &member->path);
            return;
        }
        backup__writer_data(c->writer, bytes);
        c->job->progress.bytes += bytes.n;
    }
    backup__writer_end(c->writer, member);
    c->job->progress.entries++;
}

static void write_members(struct creation *c)
{
    struct backup__member *members = (struct backup__member *)c->members.p;
    for (size_t i = 0; i < c->members.n / sizeof *members; i++) {
        if (S_ISSOCK(members[i].attr.mode))
            c->job->sockets++;
        else if (!c->job->err)
            write_member(c, &members[i]);
        backup__member_free(&members[i]);
    }
    buf_clear(&c->members);
}

static void write_tree(struct creation *c, int fd, bool compress)
{
    if (c->dir.n == 0) estimate_size(c);
    c->writer = backup__writer_open(c->job, fd, compress);
    request_page(c, (struct slice){0});
    for (bool more = true; more && !c->job->err;) {
        more = take_page(c);
        write_members(c);
    }
    backup__finish(c->job, &c->scan);
    backup__writer_close(c->writer);
}

int backup_create(struct backup_job *job, const char *dir, int fd, bool compress)
{
    if (backup__libarchive_load(job)) return job->err;
    struct creation c = {.job = job, .links = omap_new(), .fetch.job = job};
    if (backup__path_argument(job, dir, &c.dir) == 0 && pin_snapshot(&c) == 0) write_tree(&c, fd, compress);
    backup__fetch_free(&c.fetch);
    backup__member_free(&c.incomplete);
    omap_free(c.links);
    buf_free(&c.members);
    buf_free(&c.scan.data);
    buf_free(&c.dir);
    return job->err;
}
