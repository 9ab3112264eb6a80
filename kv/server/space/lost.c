/* lost.c - names the files that refer to the node's lost ranges (raft/data/damage.h), or to invalid blocks.
 *
 * No index leads from a range to its files. While anything is lost, the server therefore scans all extents again and
 * again, a bounded number in each step, and shows the result of the last complete scan. */
#include "kv/server/space/lost.h"

#include <inttypes.h>
#include <stdlib.h>

#include "kv/status.h"
#include "kv/store/space/at_risk.h"

#define STEP_EXTENTS   32768u
#define LOGGED_MAX     16u /* new parts that the log names after one scan */
#define LOGGED_NAME_MAX 400u
#define INVALID_MAX    64u /* Further invalid blocks are recorded once these are gone. */

struct file_part {
    uint64_t ino, off, end;
};

struct part_list {
    struct file_part v[KV_LOST_MAX];
    uint32_t n;
    bool more;
};

struct kv__lost {
    struct part_list shown, found;
    struct fs_extent_at position;
    bool scanned; /* A scan has ended since the first range was lost. */
    struct node_range invalid[INVALID_MAX];
    uint32_t ninvalid;
};

/* Appends the file's first name, on one line. */
static void put_name(const struct kv_server *s, uint64_t ino, struct buf *out)
{
    size_t begin = out->n;
    kv__file_name(&s->store->fs, ino, out);
    for (size_t i = begin; i < out->n; i++)
        if (out->p[i] < ' ') out->p[i] = '?';
}

static struct file_part *find_touching(struct part_list *list, const struct file_part *part)
{
    for (struct file_part *p = list->v; p < list->v + list->n; p++)
        if (p->ino == part->ino && p->off <= part->end && p->end >= part->off) return p;
    return NULL;
}

static void add(struct part_list *list, struct file_part part)
{
    struct file_part *known = find_touching(list, &part);
    if (known) {
        known->off = min_u64(known->off, part.off);
        known->end = max_u64(known->end, part.end);
    } else if (list->n < KV_LOST_MAX) {
        list->v[list->n++] = part;
    } else {
        list->more = true;
    }
}

static void add_part(struct kv__lost *l, uint64_t ino, const struct fs_piece *extent, struct node_range r)
{
    struct fs_piece part;
    if (r.index == extent->loc.index && fs_piece_within(extent, r.off, (uint64_t)r.off + r.n, &part))
        add(&l->found, (struct file_part){ino, part.file_off, part.file_off + part.len});
}

/* A read stops at the first lost byte, so the whole extent is in doubt until a scrub has found the exact ranges. */
static bool examine_extent(void *server, uint64_t ino, const struct fs_piece *extent)
{
    struct kv_server *s = server;
    const struct node_range all = {extent->loc.index, extent->loc.off, fs_piece_stored(extent).bytes};
    bool exact = node_scrub_left_damage(s->node);
    for (struct node_range r = {all.index, all.off, 0}; node_next_lost(s->node, &r, all.index) && r.off < all.off + all.n;)
        add_part(s->lost, ino, extent, exact ? r : all);
    for (uint32_t i = 0; i < s->lost->ninvalid; i++) add_part(s->lost, ino, extent, s->lost->invalid[i]);
    return true;
}

static void log_new_parts(struct kv_server *s)
{
    struct kv__lost *l = s->lost;
    struct buf name = {0};
    unsigned logged = 0;
    for (const struct file_part *p = l->found.v; p < l->found.v + l->found.n && logged < LOGGED_MAX; p++) {
        if (find_touching(&l->shown, p)) continue;
        logged++;
        buf_clear(&name);
        put_name(s, p->ino, &name);
        trace_error(s->trace, "%.*s%s: bytes %" PRIu64 "+%" PRIu64 " are lost, at least in part: no reachable member has them",
                    (int)min_u64(name.n, LOGGED_NAME_MAX), (const char *)name.p, name.n > LOGGED_NAME_MAX ? "..." : "",
                    p->off, p->end - p->off);
    }
    buf_free(&name);
}

int kv__lost_finish_piece(struct kv_server *s, const struct kv__result *res, uint32_t number, const struct log_read *read)
{
    struct kv__lost *l = s->lost;
    struct node_range block;
    int err = kv__piece_finish(res, number, read, s->config.expand, &block);
    if (!err || l->ninvalid == INVALID_MAX) return err;
    for (uint32_t i = 0; i < l->ninvalid; i++)
        if (l->invalid[i].index == block.index && l->invalid[i].off == block.off) return err;
    l->invalid[l->ninvalid++] = block;
    trace_error(s->trace, "a client has written an invalid compressed block in log entry %" PRIu64
                "; `quorumfs scrub --list-damaged` names the file", block.index);
    return err;
}

bool kv__lost_invalid_block(const struct kv_server *s, uint64_t number, struct node_range *out)
{
    if (number < s->lost->ninvalid) *out = s->lost->invalid[number];
    return number < s->lost->ninvalid;
}

uint64_t kv__lost_by_members(const struct kv_server *s)
{
    struct node_seat seats[RAFT_PEERS_MAX];
    uint64_t bytes = 0;
    for (uint32_t i = node_seats(s->node, seats); i-- > 0;) {
        const struct node_report *report = node_member_report(s->node, seats[i].id);
        if (report) bytes += report->lost_bytes;
    }
    return bytes;
}

static bool has_losses(const struct kv_server *s)
{
    return s->lost->ninvalid || node_next_lost(s->node, &(struct node_range){0}, UINT64_MAX);
}

void kv__lost_tick(struct kv_server *s)
{
    struct kv__lost *l = s->lost;
    for (uint32_t i = l->ninvalid; i-- > 0;)
        if (!kv__range_is_live(&s->store->fs, l->invalid[i])) l->invalid[i] = l->invalid[--l->ninvalid];
    if (!has_losses(s)) {
        *l = (struct kv__lost){0};
    } else if (!fs_some_extents(&s->store->fs, &l->position, STEP_EXTENTS, examine_extent, s)) {
        log_new_parts(s);
        l->shown = l->found;
        l->found = (struct part_list){0};
        l->position = (struct fs_extent_at){0};
        l->scanned = true;
    }
}

/* A loss counts even before its file has been found. */
uint32_t kv__lost_count(const struct kv_server *s) { return s->lost->scanned ? s->lost->shown.n : has_losses(s); }

void kv__lost_status(struct kv_server *s, struct buf *out)
{
    const struct part_list *list = &s->lost->shown;
    kv__lost_tick(s);
    STATUS_PUT(out, invalid_blocks, s->lost->ninvalid);
    STATUS_PUT(out, lost_parts, kv__lost_count(s));
    for (uint32_t i = 0; i < list->n; i++) {
        buf_printf(out, "lost.%" PRIu32 " %" PRIu64 " %" PRIu64 " ", i, list->v[i].off, list->v[i].end - list->v[i].off);
        put_name(s, list->v[i].ino, out);
        buf_append(out, "\n", 1);
    }
    STATUS_PUT(out, lost_more, list->more || kv__lost_count(s) > list->n);
}

void kv__lost_init(struct kv_server *s) { s->lost = xcalloc(1, sizeof *s->lost); }

void kv__lost_free(struct kv_server *s) { free(s->lost); }
