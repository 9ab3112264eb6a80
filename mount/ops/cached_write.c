/* cached_write.c - see cached_write.h. */
#include "mount/ops/cached_write.h"

#include <unistd.h>

#include "mount/caller/thread.h"
#include "mount/kernel/mapped.h"
#include "mount/kernel/mappings.h"
#include "mount/ops/ops.h"

#define READS_MAX    1024U /* After so many, all pages count as read. */
#define NO_WRITER    UINT64_MAX
#define DROP_POLL_NS (50 * NS_PER_MS)

/* A caller in another PID namespace has the id 0. */
static uint64_t writer_of(fuse_req_t req) { return (uint64_t)fuse_req_ctx(req)->pid + 1; }

static void begin_noting_reads(struct mapping *f, fuse_req_t writer)
{
    f->writer = writer_of(writer);
    f->reads.n = 0;
}

/* Callers with the id 0 cannot be told apart, so one of them may already have copied its data. */
void mount__cached_write_expect(fuse_req_t req, uint64_t ino)
{
    struct mapping *f = mount__mapping_find(fuse_req_userdata(req), ino);
    if (f && (fuse_req_ctx(req)->pid || !f->writer)) begin_noting_reads(f, req);
}

/* The thread that reads a single page may have to mark it as loaded itself, and until then a RETRIEVE can miss it. */
void mount__cached_write_note_read(const struct request *r)
{
    struct mapping *f = r->node->mapping;
    if (!f || !f->writer) return;
    if (r->size <= (size_t)getpagesize()) {
        readers__begin_reply(&r->m->notifier.readers, fuse_req_ctx(r->req)->pid, f->ino);
        readers__end_reply(&r->m->notifier.readers, fuse_req_ctx(r->req)->pid);
    }
    if (f->writer == NO_WRITER) return;
    put_u64(&f->reads, r->off);
    put_u64(&f->reads, r->size);
    if (f->reads.n > 2 * sizeof(uint64_t) * READS_MAX) f->writer = NO_WRITER;
}

static uint64_t end_of(const struct request *r) { return r->call.op.off + r->size; }

static uint64_t last_page_of(const struct request *r) { return (end_of(r) - 1) & ~((uint64_t)getpagesize() - 1); }

/* r->data keeps the bytes of the last page. */
void mount__cached_write_send(struct request *r)
{
    const struct byte_range written = {r->off, end_of(r)};
    const size_t kept = min_u64(r->size, written.end - last_page_of(r));
    put_bytes(&r->data, slice_sub(r->call.op.data, r->size - kept, kept));
    overwritten__loaded(&r->node->overwritten, written);
    mount__mappings_fill(r, r->call.op.data);
    mount__mapped_change(r, written);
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
    const struct byte_range written = {r->call.op.off, end_of(r)};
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

static void review_later(struct request *r)
{
    clock_arm(r->m->clock, &r->delay.timer, clock_now(r->m->clock) + DROP_POLL_NS);
}

/* Returns NULL if the write no longer waits for its drop. `serial` is that of its range in node->overwritten. */
static struct request *find_waiting(const struct mount *m, uint64_t ino, uint64_t serial)
{
    list_for_each(link, &m->active)
    {
        struct request *r = container_of(link, struct request, link);
        if (r->ordering.phase != ORDER_RESUME || r->ordering.resume != on_dropped) continue;
        if (r->node->ino == ino && r->overwrite.serial == serial) return r;
    }
    return NULL;
}

/* A RETRIEVE shows nothing beyond the kernel's size, which an append raises only after its reply. */
static void raise_size(struct request *r)
{
    struct notice notice = {.urgent = true, .size = end_of(r), .shrinks = r->node->pages.shrinks};
    mount__order_notify(r->m, r->node, &notice);
    review_later(r);
}

/* The drop continues. If the page stays until then, stores to the written bytes have to be written back. */
static void review_last_page(struct request *r, struct slice page)
{
    if (page.n) {
        if (page.n != end_of(r) - last_page_of(r)) return raise_size(r);
        if (memcmp(page.p + page.n - r->data.n, r->data.p, r->data.n) != 0) return review_later(r);
        overwritten__loaded(&r->node->overwritten, (struct byte_range){end_of(r) - r->data.n, end_of(r)});
    }
    r->notice->request = NULL;
    mount__order_advance(r);
}

void mount__op_retrieve_reply(fuse_req_t req, void *cookie, fuse_ino_t ino, off_t off, struct fuse_bufvec *page)
{
    struct request *r = find_waiting(fuse_req_userdata(req), ino, (uintptr_t)cookie);
    mount__answer_none(req);
    if (r) review_last_page(r, slice_of(page->buf[0].mem, page->buf[0].size));
}

/* An empty reply must mean that the page is missing, so the size has to reach it. A raiser that sleeps has set it. */
static void retrieve_last_page(struct mount *m, const struct notice *notice)
{
    struct request *r = find_waiting(m, notice->ino, notice->serial);
    mount__node_unpin(m, notice->node);
    if (!r) return;
    if (notice->status < 0 || notice->timed_out) return review_later(r);
    const uint64_t off = last_page_of(r);
    const pid_t raiser = r->node->pages.raiser;
    if (r->node->pages.size_min <= off && (!raiser || proc_is_runnable(raiser))) return raise_size(r);
    void *cookie = (void *)(uintptr_t)notice->serial; /* NOLINT(performance-no-int-to-ptr) */
    if (fuse_lowlevel_notify_retrieve(m->se, notice->id, end_of(r) - off, (off_t)off, cookie) != 0) review_later(r);
}

/* Whether the drop may be waiting for the writer's page, or for threads that all do. */
static bool may_be_stuck(const struct mount *m, const struct notice *drop)
{
    const pid_t thread = drop->thread;
    return (thread ? !proc_is_runnable(thread) : m->notifier.under > NOTIFIERS_MAX) && !has_page_requests(m, drop);
}

/* The notice drops the pages before the last one, and waits for the threads that are installing a page. */
static void review_drop(struct timer *timer)
{
    struct request *r = timer->arg;
    if (!may_be_stuck(r->m, r->notice)) return review_later(r);
    const uint64_t off = min_u64(r->notice->off, last_page_of(r));
    mount__node_pin(r->m, r->node);
    mount__notify(r->m, &(struct notice){.ino = r->node->ino,
                                         .node = r->node,
                                         .urgent = true,
                                         .drop = off < last_page_of(r),
                                         .off = off,
                                         .len = last_page_of(r) - off,
                                         .extends = true,
                                         .serial = r->overwrite.serial,
                                         .done = retrieve_last_page});
}

void mount__cached_write_finish(struct request *r, void (*resume)(struct request *r))
{
    const struct byte_range reloaded = find_reloaded(r);
    if (r->node->mapping) begin_noting_reads(r->node->mapping, r->req);
    mount__mapped_changed(r, reloaded);
    if (reloaded.off == reloaded.end) return resume(r);
    r->direct = true;
    r->overwrite.resume = resume;
    r->overwrite.serial = r->node->overwritten.serial;
    r->delay.timer = (struct timer){.fire = review_drop, .arg = r};
    review_later(r);
    mount__refresh_range(r, reloaded.off, reloaded.end - reloaded.off, on_dropped);
}
