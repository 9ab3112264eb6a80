/* refresh.c - suspends a request while the kernel's pages or size of its file are brought up to date (see pages.h).
 *
 * A request that holds a page lock (page cache reads, page cache writes and writeback) must never wait here. */
#include "mount/state.h"

static void on_refreshed(struct mount *m, const struct notice *notice)
{
    struct pages *pages = &notice->node->pages;
    if (notice->status < 0) {
        trace_warn(m->trace, "mount: cannot drop the kernel's pages of inode %llu: %s", (unsigned long long)notice->ino,
                   err_text(notice->status));
    } else if (notice->drop && notice->len == 0) {
        pages__dropped(pages, notice->fills, notice->version);
    }
    if (notice->size && notice->shrinks == pages->shrinks) pages__grown(pages, notice->size);
    if (notice->reload && notice->shrinks == pages->shrinks) pages->oversize = false;
    if (notice->request) notice->resume(notice->request);
    mount__node_unpin(m, notice->node);
}

static void submit(struct request *r, struct notice *notice)
{
    notice->request = r;
    notice->node = r->node;
    notice->ino = r->node->ino;
    notice->fills = r->node->pages.fills;
    notice->done = on_refreshed;
    mount__node_pin(r->m, r->node);
    mount__notify(r->m, notice);
}

void mount__refresh(struct request *r, struct refresh plan, void (*resume)(struct request *r))
{
    bool reload = plan.reload && r->m->notifier.under < RELOAD_NOTICES_MAX;
    if (!plan.drop && !plan.raise && !reload) return resume(r);
    submit(r, &(struct notice){.drop = plan.drop,
                               .size = plan.raise ? r->attr.size : 0,
                               .reload = reload ? r->m->device : 0,
                               .caller = fuse_req_ctx(r->req)->pid,
                               .version = r->attr.version,
                               .shrinks = r->serial,
                               .resume = resume});
}

void mount__refresh_range(struct request *r, uint64_t off, uint64_t len, void (*resume)(struct request *r))
{
    if (len == 0 || !pages__cached(&r->node->pages)) return resume(r);
    submit(r, &(struct notice){.drop = true, .off = off, .len = len, .resume = resume});
}
