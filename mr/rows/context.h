/* context.h - a running application's side of struct mr_ctx, for map.c and reduce.c. */
#ifndef QFS_MR_CONTEXT_H
#define QFS_MR_CONTEXT_H

#include "mr/job/programs/program.h"

struct context {
    struct mr_ctx pub;
    const struct program_context *c;
    struct buf *why;
    bool failed;                       /* it said so itself */
    bool is_ambiguous;                 /* it failed on a number with two meanings, which --skip-bad must not hide */
    void (*pair)(void *arg, struct slice key, struct slice value);
    void (*line)(void *arg, struct slice line);                /* NULL: not here */
    void *arg;
    uint32_t unseen, stride;           /* mr__context_moved() */
    uint64_t seen_ns;
    struct buf *cleaned;               /* map: space for mr__clean_lines(); NULL if the input needs no cleaning */
    struct mr_rows *rows;              /* map: of the current file */
    const struct selection *selection; /* map: likewise; it may be inactive */
    const struct buf *fields;          /* map: the current row, if the record has another form; otherwise NULL */
    struct slice record;               /* map: the current row before --columns, or the line of JSON */
};

/* Built-in applications may look at the job's format and add warnings. */
static inline const struct program_context *mr__context_task(struct mr_ctx *c)
{
    return container_of(c, struct context, pub)->c;
}

static inline struct mr_bytes mr__bytes(struct slice s) { return (struct mr_bytes){(const char *)s.p, s.n}; }

void mr__context_look(struct context *x);
/* A record, a value or a pair more: there is progress, however slow. While they come fast, only each 16th looks at a
 * clock. */
static inline void mr__context_moved(struct context *x)
{
    if (++x->unseen >= x->stride) mr__context_look(x);
}

/* Fails with the place and the problem of the current row, and returns 1. */
int mr__context_refuse_row(struct context *x);

void mr__context_init(struct context *x, const struct program_context *c, struct buf *why);
/* What the application's function returned, made into 0 or a negative error with `why`. */
int mr__context_result(struct context *x, int result, const char *function);

#endif
