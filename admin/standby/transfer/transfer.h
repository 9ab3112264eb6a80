/* transfer.h - keeps a standby cluster up to date with its source, as a client of both. See docs/STANDBY.md.
 *
 * All progress is recorded in the two clusters, so a transfer continues after any failure, in this process or another.
 * The functions block by running the caller's event loops, which in the simulator are two simulated worlds. */
#ifndef QFS_TRANSFER_H
#define QFS_TRANSFER_H

#include "kv/client/request.h"
#include "kv/proto/standby.h"

/* One of the two clusters. Each has an event loop of its own, because each needs its own TLS identity. */
struct standby_site {
    const char *title; /* for messages, such as "the source" */
    struct kv_client *client;
    struct clock *clock;
    /* Runs the loop until *done is set. An error ends the function that waits. */
    int (*wait)(struct standby_site *site, const bool *done);
    void (*wake)(void *site); /* called from the loop when a flag has been set; may be NULL */
    void *arg;
};

struct standby_settings {
    uint8_t machine[IDENTITY_ID_BYTES]; /* by which the source knows the standby */
    char name[IDENTITY_NAME_MAX + 1];
    uint64_t rate; /* in bytes per second; 0: no limit */
    uint64_t max_lag_s;
    bool skip_damaged;
};

struct standby_link {
    struct standby_site *source, *standby;
    struct standby_settings settings;
    bool pushes;                       /* The link runs on a machine of the source. */
    uint64_t node;                     /* of that machine */
    uint8_t random[KV_SITE_KEY_BYTES]; /* becomes the site key of a standby that has none */
    fs_compress_fn *compress;
    const struct trace *trace;
    char error[KV_STANDBY_ERROR_MAX];            /* why the last function failed, and what to do */
    uint64_t fetched_bytes;                      /* of file data */
    struct kv_site_status of_source, of_standby; /* as last seen */
    /* The remaining fields are private, and start as zero. */
    uint64_t reported_at, paced_until;
    struct kv_file_range unreadable;
    bool paired;                   /* Both clusters have recorded the link. */
    uint64_t losses, refetched_at; /* the standby's lost data at the last search for it */
    bool knows_damage, damaged;    /* whether the standby cannot read some of its data, for the reports */
};

/* Publishes the source's newest snapshot on the standby, unless it is there. An interrupted transfer is completed
 * instead. Returns 1 if it has published a copy, 0 if there was nothing to do, or an error. It also fetches the data
 * that the standby has lost. */
int standby_update(struct standby_link *link);
/* Whether the source, as last seen, has only snapshots that are older than the latest copy. The standby then waits. */
bool standby_is_ahead(const struct standby_link *link);
/* Records link->error in one of the two clusters, which shows it in its status. */
void standby_record_error(struct standby_link *link, struct standby_site *site);
/* Fails unless the standby's cluster may follow the source. It need not be a standby yet. */
int standby_check(struct standby_link *link);
/* Records the settings of a new link in both clusters, which report its lag from then on. It replaces any earlier link
 * of the standby. */
int standby_announce(struct standby_link *link);
/* Returns whether another link has replaced that of the machine. */
bool standby_is_displaced(const struct kv_site_state *state, const uint8_t machine[IDENTITY_ID_BYTES]);
/* Reports to the source that the standby has been promoted. */
int standby_resign(struct standby_link *link);
/* Fails with -EIO and names a file if the latest copy withholds any. */
int standby_check_withheld(struct standby_link *link);

/* Compares the latest copy with its origin, and reports the path of each object that differs. Fails with -ESTALE if
 * the source no longer has the origin. `unreadable` means that the source cannot read the file. */
typedef void standby_difference_fn(void *ctx, struct slice path, bool unreadable);
int standby_verify(struct standby_link *link, standby_difference_fn *report, void *ctx);

/* ---- one cluster ---- */

struct kv_waiter standby_waiter(struct standby_site *site);
/* Runs one operation. `off` and `data` receive those fields of the reply, and each may be NULL. */
int standby_ask(struct standby_site *site, const struct kv_op *op, uint64_t *off, struct buf *data);
int standby_sleep(struct standby_site *site, uint64_t ns);
/* Unless `standbys` is NULL, it receives a struct kv_standby for each standby. */
int standby_site_status(struct standby_site *site, struct kv_site_status *out, struct buf *standbys);
/* Sends STANDBY_DEMOTE or STANDBY_FOLLOW once the write-back mounts have committed their changes. `silent` is NULL, or
 * receives the names of those that did not respond, each as a text16. */
int standby_stop_writes(struct standby_site *site, const struct kv_op *op, struct buf *silent);
/* Fails with -EPERM if it needs `force`, with -ENODATA before the first copy, and with -EALREADY on a primary. */
int standby_promote(struct standby_site *site, bool force);

#endif
