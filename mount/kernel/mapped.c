/* mapped.c - see mapped.h.
 *
 * The requests that wait here hold page locks. They wait only for the cluster's reply to a change, which needs none. */
#include "mount/kernel/mapped.h"

/* ---- changes that bypass the pages ---- */

void mount__mapped_change(struct request *r, struct byte_range range)
{
    r->overwrite.range = range;
    r->node->overwrites++;
    mount__send(r);
}

void mount__mapped_changed(struct request *r, struct byte_range range)
{
    struct node *node = r->node;
    check(node->overwrites > 0);
    node->overwrites--;
    r->overwrite.range = (struct byte_range){0};
    if (pages__cached(&node->pages)) overwritten__add(&node->overwritten, range);

    struct list ready;
    list_init(&ready);
    list_for_each_safe(link, next, &r->m->page_waiters)
    {
        if (container_of(link, struct request, parked)->node != node) continue;
        list_remove(link);
        list_push_back(&ready, link);
    }
    for (struct list *link; (link = list_pop_front(&ready));) {
        struct request *waiter = container_of(link, struct request, parked);
        waiter->overwrite.resume(waiter);
    }
}

static bool is_changing(const struct request *r, struct byte_range range)
{
    if (r->node->overwrites == 0) return false;
    list_for_each(link, &r->m->active)
    {
        const struct request *other = container_of(link, struct request, link);
        if (other->node == r->node && byte_ranges_overlap(other->overwrite.range, range)) return true;
    }
    return false;
}

static void wait_for_change(struct request *r, void (*resume)(struct request *r))
{
    r->overwrite.resume = resume;
    mount__park(r, &r->m->page_waiters);
}

/* ---- page reads ---- */

/* A read is not repeated indefinitely: a change returns only after it has dropped the page that the read has locked. */
bool mount__mapped_accept_read(struct request *r, void (*resend)(struct request *r))
{
    struct byte_range range = {r->off, r->off + r->size};
    if (is_changing(r, range)) {
        wait_for_change(r, resend);
        return false;
    }
    if (overwritten__since(&r->node->overwritten, range, r->overwrite.serial)) {
        resend(r);
        return false;
    }
    overwritten__loaded(&r->node->overwritten, range);
    return true;
}

/* ---- page writes. r->overwrite.written_to is the end of the parts that have been sent. ---- */

static void send_part(struct request *r, struct byte_range part, const uint8_t *pages)
{
    r->overwrite.written_to = part.end;
    r->call.op = (struct kv_op){.code = KV_WRITE,
                                .ino = r->node->ino,
                                .off = part.off,
                                .data = slice_of(pages + (part.off - r->off), part.end - part.off)};
    mount__send(r);
}

static void write_next_part(struct request *r)
{
    struct byte_range rest = {r->overwrite.written_to, r->off + r->size};
    if (is_changing(r, rest)) return wait_for_change(r, write_next_part);
    struct byte_range part = overwritten__next_intact(&r->node->overwritten, rest);
    if (part.off == part.end) return mount__reply_count(r, r->size);
    send_part(r, part, r->data.p);
}

static void finish_part(struct request *r, const struct kv_reply *reply)
{
    if (reply->status < 0) {
        r->node->pages.version = 0; /* the pages hold the failed write */
        return mount__reply_stale(r, reply->status);
    }
    pages__written(&r->node->pages, reply->attr.version);
    write_next_part(r);
}

void mount__mapped_write_back(struct request *r, struct slice data)
{
    struct byte_range all = {r->off, r->off + r->size};
    r->finish = finish_part;
    if (!is_changing(r, all) && !overwritten__since(&r->node->overwritten, all, 0)) return send_part(r, all, data.p);
    buf_append(&r->data, data.p, data.n);
    r->overwrite.written_to = r->off;
    write_next_part(r);
}
