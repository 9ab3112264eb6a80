/* backup.h - writes a cluster's tree to a tar archive, verifies archives and restores them. See docs/BACKUP.md.
 *
 * The functions block and run the job's loop while they wait, so its timers and signal handlers keep working. They
 * return job->err. */
#ifndef QFS_BACKUP_H
#define QFS_BACKUP_H

#include "io/io.h"
#include "kv/kv.h"

#define BACKUP_MESSAGE_MAX 1024

struct backup_progress {
    uint64_t entries, bytes; /* Bytes are file data without holes. */
    uint64_t total_bytes;    /* an estimate; 0: unknown */
    bool verifying;
};

struct backup_job {
    /* The caller sets these fields and zeroes the rest. */
    struct io_loop *loop;
    struct kv_client *kv; /* not needed for backup_verify() */
    uint64_t timeout_ms;  /* for each request; 0: no limit */
    uint64_t stall_ms;    /* for output that accepts nothing; 0: no limit */

    struct backup_progress progress;
    uint64_t index;   /* the log index of the snapshot; 0: the archive is an ordinary one, without checksums */
    uint64_t sockets; /* left out, because tar cannot store them */
    bool changed;     /* A restore has begun to create files. */
    bool stuck;       /* A thread is blocked on the output. The loop cannot be freed, so the process must _exit(). */
    int err;          /* the first failure */
    char message[BACKUP_MESSAGE_MAX];
};

/* Archives the contents of `dir`. The snapshot stays pinned until the caller closes the client. */
int backup_create(struct backup_job *job, const char *dir, int fd, bool compress);
int backup_verify(struct backup_job *job, int fd);
/* Extracts into `dir`, which must be empty or absent. Input that can seek is verified before anything changes. */
int backup_restore(struct backup_job *job, int fd, const char *dir);

/* Makes the job fail, unless it has failed already. Control characters in the message are replaced. */
__attribute__((format(printf, 3, 4))) int backup_fail(struct backup_job *job, int err, const char *format, ...);

#endif
