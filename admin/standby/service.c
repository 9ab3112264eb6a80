/* service.c - the process that keeps a standby up to date. Its machine's node starts and stops it.
 *
 * After any failure it connects anew, which also picks up renewed certificates, new addresses and a recovered source.
 */
#include <unistd.h>

#include "admin/client/identities/renewal.h"
#include "admin/standby/commands.h"
#include "util/pidfile.h"

#define POLL_NS (2 * NS_PER_S)
enum {
    PAUSE_FIRST_MS = 500,
    PAUSE_MAX_MS = 10000,
    PAUSE_OBSTRUCTED_MS = 120000, /* Each attempt to fill a full standby costs traffic. */
    QUIET_FAILURES = 3,
    RECORD_PATIENCE_MS = 2000,
};

struct service {
    const char *home;
    uint64_t node;
    struct pairing pairing;
    struct trace trace;
    bool stored;       /* The cluster has the settings. */
    unsigned failures; /* in a row */
    char logged[KV_STANDBY_ERROR_MAX];
};

/* Returns the time at which to call it again. */
static int64_t renew_if_due(const struct service *s)
{
    struct cluster other;
    if (pairing_addresses(&s->pairing, &other)) return 0;
    return renewal_from_afar(machine_identity(s->pairing.dir.text, ROLE_READ_ONLY).text, &other);
}

/* The service outlives its pairing for a moment, and must not write into the next one. */
static void store_members(void *arg, const struct raft_member *members, uint32_t n)
{
    const struct service *s = arg;
    struct token token = {0};
    memcpy(token.grant.id, s->pairing.settings.machine, sizeof token.grant.id);
    if (!pairing_has_token(s->home, &token)) return;
    int err = n ? machine_write_members(s->pairing.dir.text, members, n) : 0;
    if (err) trace_warn(&s->trace, "standby: cannot store the members of the other cluster: %s", err_text(err));
}

static int keep_updating(struct service *s, struct standby_link *link)
{
    for (;;) {
        if (!s->stored) s->stored = pairing_store(&s->pairing, s->pairing.pushes ? link->source : link->standby) == 0;
        int result = standby_update(link);
        if (result < 0) return result;
        if (s->logged[0]) trace_info(&s->trace, "standby: transfers work again");
        s->logged[0] = '\0';
        s->failures = 0;
        int err = result ? 0 : standby_sleep(link->source, POLL_NS);
        if (err) return err;
    }
}

/* A failover or a deleted snapshot causes these, and the next attempt normally succeeds. */
static bool is_transient(int err)
{
    return err == QE_MISMATCH || err == QE_SESSION || err == -ESTALE || err == -EAGAIN || err == -ENODATA;
}

static void record_failure(struct service *s, struct standby_link *link, struct site *local, struct site *remote)
{
    if (strcmp(s->logged, link->error) != 0) trace_warn(&s->trace, "standby: %s", link->error);
    memcpy(s->logged, link->error, sizeof s->logged);
    if (pairing_has_changed(&s->pairing)) return; /* The service is about to restart, and may then succeed. */
    local->patience_ms = remote->patience_ms = RECORD_PATIENCE_MS;
    standby_record_error(link, &local->handle);
    standby_record_error(link, &remote->handle);
}

/* `standby remove` on another machine cannot revoke the identity with which this one pushes. */
static void withdraw_if_removed(const struct service *s, struct site *local)
{
    struct kv_site_status status;
    struct buf standbys = {0};
    if (standby_site_status(&local->handle, &status, &standbys) == 0 &&
        !standby_of_machine(&standbys, s->pairing.settings.machine) && !pairing_has_changed(&s->pairing))
        pairing_withdraw(&s->pairing);
    buf_free(&standbys);
}

/* Returns the error that has ended the connections. */
static int connect_and_update(struct service *s)
{
    struct cluster own;
    struct site local, remote;
    struct standby_link link;
    int64_t renewal = renew_if_due(s);
    int err = cluster_load(s->home, &own);
    if (err) {
        trace_error(&s->trace, "standby: cannot read %s/cluster: %s", s->home, err_text(err));
        return err;
    }
    site_open(&local, "", &own, machine_identity(s->home, ROLE_ADMIN).text, false);
    local.deadline_s = renewal;
    err = pairing_connect(&s->pairing, &remote, &local, &link) ? -EINVAL : 0;
    if (!err) {
        link.trace = &s->trace;
        link.node = s->node;
        kv_client_on_members(remote.handle.client, store_members, s);
        err = keep_updating(s, &link);
        if (err != -ETIME && (!is_transient(err) || s->failures >= QUIET_FAILURES))
            record_failure(s, &link, &local, &remote);
        site_close(&remote);
        if (err == -ENOENT && s->pairing.pushes) withdraw_if_removed(s, &local);
    }
    site_close(&local);
    return err;
}

static unsigned pause_after(const struct service *s, int err)
{
    unsigned longest = err == -ENOSPC || err == -EIO ? PAUSE_OBSTRUCTED_MS : PAUSE_MAX_MS, ms = PAUSE_FIRST_MS;
    for (unsigned i = 0; i < s->failures && ms < longest; i++) ms *= 2;
    return ms < longest ? ms : longest;
}

int standby_run_service(const char *home, uint64_t node)
{
    struct service s = {.home = home, .node = node};
    int code = pairing_load(home, &s.pairing);
    if (code) return code;
    reuse_data_buffers();
    io_trace_fd(&s.trace, STDERR_FILENO, TRACE_INFO);
    for (;; s.failures++) pause_ms(pause_after(&s, connect_and_update(&s)));
}
