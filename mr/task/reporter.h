/* reporter.h - what a command says to us on its stderr, in the lines that Hadoop streaming knows:
 *
 *   reporter:counter:GROUP,COUNTER,N      adds N to the counter "GROUP:COUNTER"
 *   reporter:status:TEXT                  it makes progress; the last one is told if it fails
 *
 * Names and numbers are trimmed. All other lines pass. */
#ifndef QFS_MR_REPORTER_H
#define QFS_MR_REPORTER_H

#include "mr/job/programs/program.h"
#include "mr/task/environ.h"
#include "mr/task/stream.h"

struct reporter {
    const struct program_context *c;
    struct buf status;
    bool names_input, lacks_input;     /* a line has the input's name; that line also says that there is no such file */
    struct buf why;                    /* a counter that could not be kept */
};

bool mr__reporter_line(void *reporter, struct slice line);     /* an err_line() of stream.h */
/* The command ended with `rc`: adds what there is to add to `why`, returns the task's result, and frees. */
int mr__reporter_end(struct reporter *r, int rc, struct buf *why);

/* Returns the options that every command of a task has. The caller adds those for its output. */
struct stream_options mr__command_options(const struct program_context *c, const char *command,
                                          const struct environment *env, struct reporter *reporter);

#endif
