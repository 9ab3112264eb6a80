/* io.h - the one door of io/: the doors of base/doors.h on libuv and Linux, and what else of the outside world a
 * program needs: signals, child processes, file descriptors to watch. The only folder that includes uv.h.
 *
 * One loop, one thread: everything here is called from the loop's thread and calls back on it. Inside, the disk has
 * threads of its own (one each for the log, for bulk and for what has time, a few for reads). */
#ifndef QFS_IO_H
#define QFS_IO_H

#include <signal.h>
#include <sys/types.h>

#include "base/base.h"

struct io_loop;

/* Also prepares the process: SIGPIPE is ignored, the limit of open files is raised to 65,536 where we are allowed to,
 * else the soft one to the hard one (children get the old ones back). */
struct io_loop *io_loop_new(void);
/* How many files this process may have open. */
uint64_t io_files_max(void);
/* Runs until io_loop_stop(). */
void io_loop_run(struct io_loop *l);
void io_loop_stop(struct io_loop *l);
/* Closes what is left (connections: closed(QE_STOPPED); timers, watches, children: forgotten; io_work: waited for) and
 * frees. Disks must have been closed. */
void io_loop_free(struct io_loop *l);
/* Has io_loop_free() call fn(arg), after closing what was created before this call and before closing the rest. */
void io_on_free(struct io_loop *l, void (*fn)(void *arg), void *arg);
/* Where connections say what is wrong with what they receive; NULL (the beginning) is silence. */
void io_loop_trace(struct io_loop *l, const struct trace *trace);
struct clock *io_clock(struct io_loop *l);
struct net *io_net(struct io_loop *l);

/* The files of one directory (made if it is missing, mode 0700), locked against a second process: QE_BUSY, `why` names
 * the holder's pid. Other failures: -errno with `why`. WRITEs with `durable` are O_DIRECT with RWF_DSYNC where the
 * filesystem can, else write and fdatasync. */
int io_disk_open(struct io_loop *l, const char *dir, struct disk **out, struct buf *why);
/* Waits until what was submitted has run; no done() is called any more, neither for that nor for what is submitted
 * afterwards. So close the disk first and free its users then: they may not free what a thread still works on. */
void io_disk_close(struct disk *d);

/* ---- TLS ----
 * If this environment variable names an identity file when a loop is created, all TCP connections of that loop use mutual
 * TLS; if the file is unusable, they fail with QE_IDENTITY. A dialled peer must have the role `node`. Functions that take
 * `why` return 0, or QE_IDENTITY with a NUL-terminated message. */
#define IO_IDENTITY_ENV "QUORUMFS_IDENTITY"
const char *io_identity_path(void);     /* NULL: the variable is unset or empty */
/* For MapReduce: accepts every role except read-only, in both directions. */
void io_tls_writers_only(struct io_loop *l);
/* Moves the connections that this loop dials to a node of this machine to unix sockets, after their TLS handshake. */
void io_tls_prefer_local(struct io_loop *l);
/* Lets the unix sockets that this loop has accepted send large frames through shared memory. Call it once. */
void io_share_replies(struct io_loop *l);
/* Reads the identity file again, logs the result and disconnects peers that are no longer trusted. Returns false if the
 * loop does not use TLS. */
bool io_tls_reload(struct io_loop *l);
/* Checks that the file is a complete identity that is valid now. A clock from before its CA only leaves a warning in `why`. */
int io_identity_check(const char *path, struct identity *out, struct buf *why);
/* Describes the first certificate with a role in a PEM file, without verifying it. */
int io_cert_read(const char *path, struct identity *out, struct buf *why);

#define IO_CA_ISSUED "issued"           /* the subdirectory in which a CA keeps a copy of each certificate */
struct io_cert_request {
    const char *ca, *name, *out;        /* the CA's directory, the subject, and the identity file to create */
    enum role role;
    int64_t lifetime;                   /* in seconds; a certificate never outlives its CA */
    const char *volume;                 /* as in struct identity; may be NULL */
    uint8_t machine[IDENTITY_ID_BYTES]; /* as in struct identity_origin */
};
/* Neither function replaces an existing file. */
int io_ca_init(const char *dir, int64_t lifetime, struct buf *why);
int io_ca_issue(const struct io_cert_request *request, struct identity *out, struct buf *why);
#define IO_DATE_MAX 32
/* Formats seconds since 1970 as a UTC date and time, and returns `out`. */
const char *io_date(int64_t seconds, char out[IO_DATE_MAX]);

/* ---- signals, watches, processes ---- */
void io_on_signal(struct io_loop *l, int signum, void (*fired)(void *arg, int signum), void *arg);

struct io_watch;
/* Calls ready() whenever fd is readable (level-triggered). The descriptor is made non-blocking. NULL: it is of a kind
 * that cannot be watched (a regular file). */
struct io_watch *io_watch_readable(struct io_loop *l, int fd, void (*ready)(void *arg), void *arg);
void io_watch_stop(struct io_watch *w);

/* Runs fn(arg) on a pool thread, then done(arg) on the loop. */
void io_work(struct io_loop *l, void (*fn)(void *arg), void (*done)(void *arg), void *arg);

struct io_child_options {
    char *const *argv;                  /* argv[0] is looked up in PATH */
    char *const *env;                   /* NULL: inherit */
    const char *cwd;                    /* NULL: inherit */
    int stdin_fd, stdout_fd, stderr_fd; /* -1: /dev/null */
    bool detached;                      /* own session: survives this process */
    bool die_with_parent;               /* SIGKILL when this process dies */
    void (*exited)(void *arg, int64_t status, int signum);
    void *arg;
};
struct io_child;
/* 0 or -errno (ENOENT: no such program). exited() comes once; the struct is gone after it. */
int io_spawn(struct io_loop *l, const struct io_child_options *o, struct io_child **out);
pid_t io_child_pid(const struct io_child *c);
void io_child_kill(struct io_child *c, int signum);
/* Forget the child: no exited() any more. */
void io_child_release(struct io_child *c);

/* Makes malloc serve requests below `allocation_max` from the heap, and keep up to `retained` freed bytes for reuse. */
void io_retain_heap(uint64_t allocation_max, uint64_t retained);
/* Makes a failed allocation in OpenSSL or libuv end the process as xmalloc() does, so that it is not taken for the fault of
 * a peer. It must precede any use of those libraries. */
void io_require_allocations(void);
/* Asks for short time slices, for this thread and those that it starts. Since Linux 6.12, such a thread preempts others
 * when it wakes up, and its share of the processor stays the same. Older kernels ignore the request. */
void io_prefer_latency(void);

/* Memory in transparent huge pages, if the kernel has them. `bytes` is a multiple of 2 MiB. Allocation cannot fail. */
void *io_huge_alloc(size_t bytes);
void io_huge_free(void *p, size_t bytes);

/* A trace sink that writes "time level text" lines to a file descriptor (stderr, a log file). */
void io_trace_fd(struct trace *t, int fd, enum trace_level level);
/* 64 random bits from the kernel: seeds, nonces, ids. */
uint64_t io_random(void);

#endif
