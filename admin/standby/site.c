/* site.c - see site.h. */
#include "admin/standby/site.h"

#include <stdlib.h>
#include <time.h>

#include "base/format.h"

#define TURN_NS        (100 * NS_PER_MS)
#define BUSY_LEADER_MS 300000U /* The patience with a leader that is connected, but has not replied. */

static void stop_loop(struct timer *timer) { io_loop_stop(timer->arg); }

static void wake(void *handle) { io_loop_stop(container_of(handle, struct site, handle)->client.loop); }

static void run_for(struct site *site, uint64_t ns)
{
    struct clock *clock = site->handle.clock;
    struct timer timer = {.fire = stop_loop, .arg = site->client.loop};
    clock_arm(clock, &timer, clock_now(clock) + ns);
    io_loop_run(site->client.loop);
    clock_disarm(clock, &timer);
}

/* The client reports no wait while bytes flow, so a slow link never times out. */
static int wait_until(struct standby_site *handle, const bool *done)
{
    struct site *site = container_of(handle, struct site, handle);
    char text[KV_EXPLANATION_MAX];
    uint64_t well_at = clock_now(handle->clock);
    while (!*done) {
        if (kv_client_rejected(handle->client)) return kv_client_rejected(handle->client);
        if (site->deadline_s && time(NULL) >= site->deadline_s) return -ETIME;
        bool unreached = kv_client_explain(handle->client, text)[0];
        if (!unreached && !kv_client_waiting(handle->client, text)) well_at = clock_now(handle->clock);
        uint64_t waited_ms = (clock_now(handle->clock) - well_at) / NS_PER_MS;
        if (waited_ms > (unreached ? site->patience_ms : BUSY_LEADER_MS)) return -ETIMEDOUT;
        if (site->other) run_for(site->other, 0);
        run_for(site, TURN_NS);
    }
    return 0;
}

/* A loop takes its identity from the environment when it is created. */
struct io_loop *site_loop_with(const char *identity)
{
    char *own = str_printf("%s", io_identity_path() ? io_identity_path() : "");
    check(setenv(IO_IDENTITY_ENV, identity ? identity : own, 1) == 0);
    struct io_loop *loop = io_loop_new();
    check(setenv(IO_IDENTITY_ENV, own, 1) == 0);
    free(own);
    return loop;
}

void site_open(struct site *site, const char *title, const struct cluster *cluster, const char *identity, bool gateway)
{
    const char *addrs[RAFT_PEERS_MAX];
    for (unsigned i = 0; i < cluster->n; i++) addrs[i] = cluster->members[i].addr;
    struct io_loop *loop = site_loop_with(identity);
    const struct kv_client_config config = {
        .addrs = addrs, .naddrs = cluster->n, .name = "standby", .seed = io_random(), .gateway = gateway};
    struct kv_client *client = kv_client_new(io_net(loop), io_clock(loop), &config);
    *site = (struct site){
        .handle = {.title = title, .client = client, .clock = io_clock(loop), .wait = wait_until, .wake = wake},
        .client = {.loop = loop, .kv = client},
        .patience_ms = SITE_PATIENCE_MS};
}

void site_close(struct site *site)
{
    if (site->other) site->other->other = NULL;
    cli_client_close(&site->client);
}

int site_failed(const struct site *site, int err, const char *action)
{
    char why[KV_EXPLANATION_MAX];
    const char *title = site->handle.title;
    switch (err) {
    case 0:
        return EXIT_OK;
    case -ETIME:
        return fail(EXIT_UNREACHABLE, "cannot %s within the --timeout; see `quorumfs status`", action);
    case -ETIMEDOUT:
        return fail(EXIT_UNREACHABLE, "cannot %s: %s does not reply (%s)", action, title,
                    kv_client_explain(site->client.kv, why));
    case -EACCES:
        return fail(EXIT_FAILED, "cannot %s: permission denied: this needs the role admin", action);
    default:
        return fail(EXIT_FAILED, "cannot %s: %s", action, err_text(err));
    }
}

const struct kv_standby *standby_at(const struct buf *standbys, size_t position)
{
    const struct kv_standby *all = (const void *)standbys->p;
    return position < standbys->n / sizeof *all ? &all[position] : NULL;
}

const struct kv_standby *standby_of_machine(const struct buf *standbys, const uint8_t machine[IDENTITY_ID_BYTES])
{
    const struct kv_standby *standby;
    for (size_t i = 0; (standby = standby_at(standbys, i)); i++)
        if (memcmp(standby->machine, machine, IDENTITY_ID_BYTES) == 0) break;
    return standby;
}

uint64_t site_age_s(int64_t time_ns)
{
    int64_t age = time(NULL) - time_ns / (int64_t)NS_PER_S;
    return age > 0 ? (uint64_t)age : 0;
}
