/* unpack.c - see unpack.h. */
#include "kv/server/data/unpack.h"

#include <stdlib.h>

#include "kv/server/space/lost.h"

struct unpacking {
    struct offload offload;
    struct list link;
    struct kv__unpack piece;
    int err;
};

static void finish_on_loop(const struct kv__unpack *p)
{
    p->done(p->read, kv__lost_finish_piece(p->server, p->res, p->number, p->read));
}

static void expand(void *unpacking, struct work_part unused)
{
    struct unpacking *u = unpacking;
    const struct kv__unpack *p = &u->piece;
    u->err = kv__piece_finish(p->res, p->number, p->read, p->server->config.expand, NULL);
}

/* The loop repeats a failure, because it must record the invalid block. */
static void on_expanded(struct offload *offload)
{
    struct unpacking *u = container_of(offload, struct unpacking, offload);
    list_remove(&u->link);
    if (u->err)
        finish_on_loop(&u->piece);
    else
        u->piece.done(u->piece.read, 0);
    free(u);
}

void kv__unpack_start(struct list *pending, const struct kv__unpack *piece)
{
    const struct kv__piece *stored = &piece->res->pieces[piece->number];
    if (!stored->table) return finish_on_loop(piece);
    struct unpacking *u = xmalloc(sizeof *u);
    *u = (struct unpacking){.offload = {.work = {expand, u}, .bytes = stored->plain, .done = on_expanded},
                            .piece = *piece};
    if (offload_start(piece->server->clock, &u->offload)) return list_push_back(pending, &u->link);
    free(u);
    finish_on_loop(piece);
}

void kv__unpack_cancel_all(struct list *pending)
{
    list_for_each_safe(link, next, pending)
    {
        struct unpacking *u = container_of(link, struct unpacking, link);
        offload_cancel(u->piece.server->clock, &u->offload);
        free(u);
    }
    list_init(pending);
}
