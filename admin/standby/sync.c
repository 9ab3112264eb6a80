/* sync.c - waits for the service, and verifies its result. See commands.h. */
#include <inttypes.h>

#include "admin/standby/commands.h"
#include "util/text.h"

#define POLL_NS (200 * NS_PER_MS)

static void print_escaped(FILE *to, const char *prefix, struct slice text)
{
    struct buf line = {0};
    text_escape(&line, text, "");
    fprintf(to, "%s%.*s\n", prefix, (int)line.n, (char *)line.p);
    buf_free(&line);
}

static int service_failed(const char *error)
{
    print_escaped(stderr, "quorumfs: ", slice_str(error));
    return EXIT_FAILED;
}

int standby_link_failed(const struct standby_link *link, int err)
{
    if (err == -ETIME) return fail(EXIT_UNREACHABLE, "the --timeout has passed; see `quorumfs status`");
    int code = err ? service_failed(link->error) : EXIT_OK;
    return err == -ETIMEDOUT ? EXIT_UNREACHABLE : code;
}

static void print_arrival(const struct kv_standby_progress *progress)
{
    char date[IO_DATE_MAX];
    printf("standby %s has the snapshot of %s\n", text_show(slice_str(progress->name)).text,
           io_date(progress->as_of / (int64_t)NS_PER_S, date));
}

/* ---- on the machine that runs the service ---- */

/* The ids of two snapshots can be compared only if the same source has made them. */
static bool has_arrived(const struct standby_link *link, struct kv_snapshot_ref at_first)
{
    const struct kv_site_state *state = &link->of_standby.state;
    struct kv_snapshot_ref origin = state->progress.origin, wanted = link->of_source.newest;
    if (!origin.id || state->repair || state->phase == KV_STANDBY_COMPARING || state->phase == KV_STANDBY_REWINDING)
        return false;
    if (kv_same_snapshot(origin, wanted) || standby_is_ahead(link)) return true;
    return !kv_same_snapshot(origin, at_first) && origin.id > wanted.id;
}

/* After an error, the service pauses for up to some minutes. */
static int retry_now(struct pairing *pairing, struct standby_link *link)
{
    link->error[0] = '\0';
    standby_record_error(link, link->standby);
    return pairing_save(pairing, &PAIRING_NO_OPTIONS);
}

int standby_await(struct pairing *pairing, struct standby_link *link)
{
    const struct kv_site_state *state = &link->of_standby.state;
    int code = standby_link_failed(link, standby_check(link));
    if (!code && state->progress.error[0]) code = retry_now(pairing, link);
    const struct kv_snapshot_ref at_first = state->progress.origin;
    while (!code && !has_arrived(link, at_first)) {
        if (state->role != KV_SITE_STANDBY) return fail(EXIT_FAILED, "the standby has been promoted");
        if (state->progress.error[0]) return service_failed(state->progress.error);
        int err = standby_sleep(link->standby, POLL_NS);
        if (!err) err = standby_site_status(link->standby, &link->of_standby, NULL);
        code = site_failed(container_of(link->standby, struct site, handle), err, "copy the newest snapshot");
    }
    return code;
}

static int with_link(struct own_site *own, int (*work)(struct pairing *pairing, struct standby_link *link))
{
    struct pairing pairing;
    struct site remote;
    struct standby_link link;
    int code = pairing_load(own->cluster.dir, &pairing);
    if (!code) code = pairing_connect(&pairing, &remote, &own->site, &link);
    if (code) return code;
    code = work(&pairing, &link);
    site_close(&remote);
    return code;
}

static int await_and_print(struct pairing *pairing, struct standby_link *link)
{
    int code = standby_await(pairing, link);
    if (!code) print_arrival(&link->of_standby.state.progress);
    return code;
}

/* ---- on the source ---- */

static int await_reports(struct own_site *own)
{
    const struct kv_standby *standby;
    uint32_t wanted = own->status.newest.id;
    bool any = false;
    int code = EXIT_OK;
    for (size_t i = 0; !code && (standby = standby_at(&own->standbys, i));) {
        const struct kv_standby_progress *progress = &standby->progress;
        if (!progress->name[0]) {
            i++;
        } else if (progress->origin.id && progress->origin.id >= wanted) {
            print_arrival(progress);
            any = true;
            i++;
        } else if (progress->error[0]) {
            code = service_failed(progress->error);
        } else {
            code = site_failed(&own->site, standby_sleep(&own->site.handle, POLL_NS), "copy the newest snapshot");
            if (!code) code = own_site_refresh(own);
        }
    }
    return code || any
               ? code
               : fail(EXIT_FAILED, "this cluster has no standby; set one up with `quorumfs token create --standby`");
}

int standby_run_sync(struct own_site *own)
{
    bool runs_service = own->status.state.role == KV_SITE_STANDBY || pairing_exists(own->cluster.dir);
    return runs_service ? with_link(own, await_and_print) : await_reports(own);
}

/* ---- verifying ---- */

static void print_difference(void *count, struct slice path)
{
    ++*(uint64_t *)count;
    print_escaped(stdout, "differs: ", path);
}

static int verify(struct pairing *pairing, struct standby_link *link)
{
    uint64_t count = 0;
    int code = standby_link_failed(link, standby_verify(link, print_difference, &count));
    if (code) return code;
    if (count)
        return fail(EXIT_FAILED,
                    "the latest copy differs in %" PRIu64 " of its files; run `quorumfs standby verify --repair`",
                    count);
    puts("the latest copy equals its origin");
    return EXIT_OK;
}

static int repair_copy(struct pairing *pairing, struct standby_link *link)
{
    int err =
        standby_ask(link->standby, &(struct kv_op){.code = KV_STANDBY_NOTE, .flags = KV_STANDBY_REPAIR}, NULL, NULL);
    int code = site_failed(container_of(link->standby, struct site, handle), err, "start the repair");
    if (!code) code = await_and_print(pairing, link);
    if (code) return code;
    if (link->of_standby.state.progress.skipped)
        return fail(EXIT_PARTIAL, "the source cannot read parts of some files; `quorumfs standby verify` names them");
    puts("all files were compared, and the latest copy equals its origin");
    return EXIT_OK;
}

int standby_run_verify(struct own_site *own, bool repair) { return with_link(own, repair ? repair_copy : verify); }
