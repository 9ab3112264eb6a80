/* growing.c - see growing.h. */
#include "mount/kernel/growing.h"

#include "mount/state.h"

/* Closing the copy can wait for a request that needs a notifier thread itself, as a reload can. */
void mount__growing_note_size(struct request *r, uint64_t size)
{
    struct mount *m = r->m;
    if (!mount__reads_use_pages(m) || mount__slot_of(r->req, &r->fi)->writable) return;
    struct handle *h = mount__handle_of(r->req, &r->fi);
    if (!h->first_size) h->first_size = size;
    if (h->is_advised || size <= h->first_size || m->notifier.under >= RELOAD_NOTICES_MAX) return;
    h->is_advised = true;
    mount__notify(m, &(struct notice){.ino = mount__shown_inode(&m->root, h->node->ino),
                                      .advise = m->device,
                                      .caller = fuse_req_ctx(r->req)->pid});
}
