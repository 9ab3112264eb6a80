/* task.h - one task: its description, running it in this process, and its result; both as they are sent. */
#ifndef QFS_MR_TASK_H
#define QFS_MR_TASK_H

#include "base/codec.h"
#include "mr/job/job.h"
#include "mr/plan/state/journal.h"
#include "mr/sched/sched.h"
#include "mr/shuffle/shuffle.h"
#include "mr/define/programs.h"
#include "mr/plan/split.h"

#define MR_STDERR_MAX (64u * 1024)     /* of a failed attempt's stderr, its end is kept */

struct task {
    enum sched_phase phase;
    uint32_t no, attempt;
    /* map: a split */
    char *path, *name;                 /* as in struct input_file */
    uint64_t size, off, len;
    int64_t mtime_ns;
    uint64_t stream_bytes, mark;       /* as in struct input_file */
    uint32_t name_depth;               /* as in struct input_file */
    struct input_file *more;           /* small files that are read after the split, each whole; in a join in
                                        * memory, the files of the other table follow them */
    uint32_t more_n;
    bool once;                         /* its commands must not start a second time */
    /* reduce: the map outputs in the order of their tasks; their tag is mr__output_tag() */
    struct run_source *sources;
    size_t sources_n;
    /* piece.h: a map task may write a piece; a reduce task has these in place of some sources */
    bool uses_pieces;
    struct piece *pieces;
    size_t pieces_n;
};

/* Returns a file of a map task, from 0. It borrows the task's strings. */
static inline struct input_file mr__task_file(const struct task *t, uint32_t index)
{
    if (index) return t->more[index - 1];
    return (struct input_file){.path = t->path,
                               .size = t->size,
                               .mtime_ns = t->mtime_ns,
                               .name_depth = t->name_depth,
                               .name = t->name,
                               .stream_bytes = t->stream_bytes,
                               .mark = t->mark};
}

static inline uint64_t mr__output_tag(uint32_t map, uint32_t attempt) { return (uint64_t)map << 32 | attempt; }
/* The file of a map attempt's output in the worker's directory, or of a reduce attempt's in job->attempts. free()
 * it. */
char *mr__map_output(const char *dir, uint32_t no, uint32_t attempt);
char *mr__reduce_output(const char *attempts, uint32_t no, uint32_t attempt);

/* Removes what a killed attempt has left in its worker's directory: that may be as large as the task's data. */
void mr__task_sweep(const char *dir, enum sched_phase phase, uint32_t no, uint32_t attempt);

void mr__task_free(struct task *t);
void mr__task_encode(struct buf *b, const struct task *t);
int mr__task_decode(struct slice in, struct task *out);            /* -EBADMSG */
/* The last field of a task, which is absent without `uses_pieces`: u32 n, n x piece. */
void mr__task_code_pieces(struct codec c, struct task *t);

enum task_outcome {
    TASK_DONE,
    TASK_FAILED,                       /* its own fault, or nobody's: run it again, but not for ever */
    TASK_STARVED,                      /* map outputs could not be read: `lost`; if that is empty, the pieces are gone */
    TASK_UNREACHED,                    /* the same, because who has them could not be reached */
};

struct task_result {
    enum sched_phase phase;
    uint32_t no, attempt;
    enum task_outcome outcome;
    bool lacks_space;                  /* A full disk or quota has caused the failure. */
    bool is_certain;                   /* The data have caused it, so another attempt would fail too. */
    uint64_t *lost;                    /* mr__output_tag()s */
    size_t lost_n;
    uint64_t digest;                   /* of a map output (shuffle.h) */
    struct buf why, err;               /* why it failed; the end of what it wrote to stderr (whoever has it) */
    struct counters counters;
    struct piece piece;                /* of a map task */
};
static inline bool mr__result_drops_pieces(const struct task_result *r)
{
    return r->outcome == TASK_STARVED && r->lost_n == 0;
}
void mr__result_lose(struct task_result *r, uint64_t tag);
void mr__result_free(struct task_result *r);
void mr__result_encode(struct buf *b, const struct task_result *r);
int mr__result_decode(struct slice in, struct task_result *out);   /* -EBADMSG */

struct task_place {
    const char *dir;                   /* for the map output and for scratch files */
    struct split_file *input;          /* kept from map task to map task; may be NULL */
    bool *opens_input;                 /* the same (input_name.h) */
    const char *output;                /* of a reduce task: NULL is a file in job->attempts, "-" is stdout */
    void (*touch)(void *arg, uint64_t bytes);
    void (*weigh)(void *arg, uint64_t bytes);  /* so much a reduce task has to read; may be NULL */
    /* While a command is waited for; who sets it wants those that hang to be killed, too. NULL: somebody else does. */
    void (*idle)(void *arg);
    void *arg;
};
/* Runs it; never fails but by its result. */
void mr__task_run(const struct job *j, const struct programs *p, const struct task *t, const struct task_place *at,
                  struct task_result *out);

#endif
