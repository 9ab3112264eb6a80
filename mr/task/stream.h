/* stream.h - a user's command as a filter: bytes in on its stdin, lines or pairs out of its stdout; its stderr goes
 * where ours goes, but for the lines that are meant for us. */
#ifndef QFS_MR_STREAM_H
#define QFS_MR_STREAM_H

#include <sys/types.h>

#include "base/base.h"

struct stream_options {
    const char *command;               /* for /bin/sh -c */
    char *const *argv;                 /* if set, it runs without a shell, and `command` only names it */
    int *status;                       /* if set, it gets the wait status */
    bool pipefail;                     /* the shell runs with that option */
    const char *cwd;                   /* NULL: as it is */
    char *const *env;                  /* added to the environment: "NAME=value", NULL at the end; may be NULL */
    void (*line)(void *arg, struct slice line);    /* without LF */
    /* Instead, if it is set: u32 key length, u32 value length, key, value. */
    void (*pair)(void *arg, struct slice key, struct slice value);
    void (*bytes)(void *arg, struct slice bytes);  /* or this: all of it, as it comes */
    void *arg;
    bool *has_nul;                     /* if set, it notes a NUL in the lines; the last one must then have its LF */
    /* A line of its stderr: taken (true), or to be passed on; may be NULL: its stderr is ours. */
    bool (*err_line)(void *arg, struct slice line);
    void *err_arg;
    void (*touch)(void *arg, uint64_t bytes);      /* it read or printed: there is progress; may be NULL */
    void *touch_arg;
    /* If it neither reads nor prints nor writes to stderr for so long it is killed: -ETIME; 0: for ever. */
    uint64_t limit_ns;
    uint64_t activity_ns;              /* after this much silence, any work (activity.h) is progress; 0: never */
    void (*idle)(void *arg);           /* while we wait for it, several times a second; may be NULL */
    void *idle_arg;
    uint64_t grace_ms;                 /* for the processes that outlive it (util/supervisor.h) */
    struct buf *overdue_warnings;      /* if set, it gets one if such a process had to be ended */
    const char *results;               /* if set, the directory of its results; without `line`, it has no others */
};

struct stream;
int mr__stream_open(const struct stream_options *o, struct stream **out, struct buf *why);
/* Blocks until the command took it; its output arrives meanwhile. A command that closes its stdin early (head) gets the
 * rest thrown away: 0. Errors are the system's. */
int mr__stream_feed(struct stream *s, struct slice bytes, struct buf *why);
/* Ends its input, hands out the rest of its output, waits for its end, frees. 0 if it exited with 0, else -ECHILD and
 * `why` names the command and how it ended; -EBADMSG: its last pair is cut off; -EINPROGRESS: a process
 * had to be ended while it wrote a result. */
int mr__stream_close(struct stream *s, struct buf *why);
void mr__stream_kill(struct stream *s);            /* SIGKILL for all its processes, wait, free; NULL is allowed */

#endif
