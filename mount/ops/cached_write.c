/* cached_write.c - see cached_write.h. */
#include "mount/ops/cached_write.h"

#include "mount/caller/thread.h"
#include "mount/kernel/mapped.h"
#include "mount/kernel/mappings.h"

#define READS_MAX    1024U /* After so many, all pages count as read. */
#define DROP_POLL_NS (50 * NS_PER_MS)

/* A caller in another PID namespace has the id 0. */
static uint64_t writer_of(fuse_req_t req) { return (uint64_t)fuse_req_ctx(req)->pid + 1; }

void mount__cached_write_expect(fuse_req_t req, uint64_t ino)
{
    struct mapping *f = mount__mapping_find(fuse_req_userdata(req), ino);
    if (!f) return;
    f->writer = writer_of(req);
    f->reads.n = 0;
}

void mount__cached_write_note_read(const struct request *r)
{
    struct mapping *f = r->node->mapping;
    if (!f || !f->writer) return;
    put_u64(&f->reads, r->off);
    put_u64(&f->reads, r->size);
    if (f->reads.n > 2 * sizeof(uint64_t) * READS_MAX) f->writer = 0;
}

static void include_overlap(struct byte_range *span, struct byte_range written, uint64_t off, uint64_t size)
{
    if (!byte_ranges_overlap(written, (struct byte_range){off, off + size})) return;
    span->off = min_u64(span->off, max_u64(written.off, off));
    span->end = max_u64(span->end, min_u64(written.end, off + size));
}

/* Returns a range with all written bytes that their pages may lack. */
static struct byte_range find_reloaded(const struct request *r)
{
    const struct mapping *f = r->node->mapping;
    const struct byte_range written = {r->call.op.off, r->call.op.off + r->size};
    struct byte_range span = {written.end, written.off};
    if (!f || f->writer != writer_of(r->req)) return written;
    for (struct reader in = reader_of(buf_slice(&f->reads)); reader_left(&in);) {
        const uint64_t off = get_u64(&in);
        include_overlap(&span, written, off, get_u64(&in));
    }
    list_for_each(link, &r->m->active)
    {
        const struct request *other = container_of(link, struct request, link);
        if (other->node == r->node && other->call.op.code == KV_READ && !other->direct && !other->fi.writepage)
            include_overlap(&span, written, other->off, other->size);
    }
    return span.off < span.end ? span : (struct byte_range){0};
}

static void on_dropped(struct request *r)
{
    clock_disarm(r->m->clock, &r->delay.timer);
    r->overwrite.resume(r);
}

/* The write of the file's last page ends before its padding, so adjacent requests count too. */
static bool has_page_requests(const struct mount *m, const struct notice *drop)
{
    list_for_each(link, &m->active)
    {
        const struct request *r = container_of(link, struct request, link);
        if (r->node != drop->node || !(r->fi.writepage || (r->call.op.code == KV_READ && !r->direct))) continue;
        if (r->off + r->size >= drop->off && r->off < drop->off + drop->len) return true;
    }
    return false;
}

/* Whether the drop has made no progress since the previous call, although it waits for no processor and no request. */
static bool is_stuck(const struct mount *m, struct notice *drop)
{
    const pid_t thread = drop->thread;
    if (!thread) return m->notifier.under > NOTIFIERS_MAX; /* All threads may be waiting for the writer's page. */
    const uint64_t before = drop->run_time;
    drop->run_time = thread__run_time(thread);
    return drop->run_time == before && thread__state(thread) != THREAD_RUNNABLE && !has_page_requests(m, drop);
}

/* If the last page was dropped again before the copy, the writer keeps it locked until the reply, and it needs no drop.
 * A drop that is merely slow must end first, or the writer would see old bytes and lose its next store to them. */
static void review_drop(struct timer *timer)
{
    struct request *r = timer->arg;
    if (!is_stuck(r->m, r->notice)) return clock_arm(r->m->clock, timer, clock_now(r->m->clock) + DROP_POLL_NS);
    r->notice->request = NULL;
    r->ordering.phase = ORDER_NONE;
    r->m->stats.timer_waits++;
    mount__mappings_distrust(r->m, r->node);
    r->overwrite.resume(r);
}

void mount__cached_write_finish(struct request *r, void (*resume)(struct request *r))
{
    const struct byte_range reloaded = find_reloaded(r);
    mount__cached_write_expect(r->req, r->node->ino);
    mount__mapped_changed(r, reloaded);
    if (reloaded.off == reloaded.end) return resume(r);
    r->direct = true;
    r->overwrite.resume = resume;
    r->delay.timer = (struct timer){.fire = review_drop, .arg = r};
    clock_arm(r->m->clock, &r->delay.timer, clock_now(r->m->clock) + DROP_POLL_NS);
    mount__refresh_range(r, reloaded.off, reloaded.end - reloaded.off, on_dropped);
}
