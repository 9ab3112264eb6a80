/* quotas.c - see quotas.h. */
#include "admin/client/quotas.h"

#include <poll.h>

#include "admin/client/volumes.h"

enum { POLL_MS = 50 };
#define SPREAD_MS (KV_LEASE_VALID_NS / NS_PER_MS * 9 / 8) /* with a margin for clock drift */

int quotas_set(struct cli_client *client, const struct kv_op *op, uint64_t timeout_ms)
{
    const struct kv_op query = {.code = KV_QUOTA_GET, .flags = KV_QUOTA_SETTINGS};
    int err = cli_call(client, op, timeout_ms, NULL, NULL);
    for (uint64_t waited_ms = 0; !err && waited_ms < SPREAD_MS;) {
        struct kv_reply reply;
        err = cli_call(client, &query, timeout_ms, &reply, NULL);
        if (err || !(reply.off & (KV_QUOTA_COUNTING | KV_QUOTA_SPREADING))) break;
        poll(NULL, 0, POLL_MS);
        waited_ms = reply.off & KV_QUOTA_COUNTING ? 0 : waited_ms + POLL_MS;
    }
    return err;
}

int quotas_fetch(struct cli_client *client, uint64_t timeout_ms, struct buf *entries, uint64_t *state)
{
    *state = 0;
    return kv_quota_list(cli_waiter(client, timeout_ms), 0, entries, state);
}
