/* site.h - a struct standby_site on a real event loop. */
#ifndef QFS_ADMIN_STANDBY_SITE_H
#define QFS_ADMIN_STANDBY_SITE_H

#include "admin/client/cluster.h"
#include "admin/standby/transfer/transfer.h"

#define SITE_PATIENCE_MS 30000U

struct site {
    struct standby_site handle;
    struct cli_client client;
    struct site *other;   /* Its loop gets a turn now and then while this one waits. May be NULL. */
    uint64_t patience_ms; /* A wait fails with -ETIMEDOUT if the cluster has been out of reach for about this long. */
    int64_t deadline_s;   /* From this time since 1970, a wait fails with -ETIME. 0: never */
};

/* With `gateway`, the client uses only the given addresses. `identity` is NULL for that of the process. */
void site_open(struct site *site, const char *title, const struct cluster *cluster, const char *identity, bool gateway);
/* Returns a new loop that connects with this identity. */
struct io_loop *site_loop_with(const char *identity);
void site_close(struct site *site);
/* Prints an error that has no special meaning for `action`, which completes "cannot". Returns an exit code, and
 * accepts 0. */
int site_failed(const struct site *site, int err, const char *action);

/* These two search the list of standby_site_status(), and return NULL if it has no such entry. */
const struct kv_standby *standby_at(const struct buf *standbys, size_t position);
const struct kv_standby *standby_of_machine(const struct buf *standbys, const uint8_t machine[IDENTITY_ID_BYTES]);
/* Returns the seconds since a time of a cluster. */
uint64_t site_age_s(int64_t time_ns);

#endif
