/* sync.c - waits for the service, and verifies its result. See commands.h. */
#include <time.h>

#include "admin/client/host/kept_pages.h"
#include "admin/client/words.h"
#include "admin/standby/commands.h"
#include "util/text.h"

#define POLL_NS (200 * NS_PER_MS)
/* A working service reacts to a new snapshot in seconds, and reports every ten seconds unless its link is very slow. */
enum { MENTION_S = 5, REACTION_S = 13, IDLE_SILENCE_S = 40, BUSY_SILENCE_S = 600 };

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
    printf(
        "standby %s has the snapshot of %s\n", text_show(slice_str(progress->name)).text,
        io_date((progress->origin.time < progress->as_of ? progress->origin.time : progress->as_of) / (int64_t)NS_PER_S,
                date));
}

/* ---- on the machine that runs the service ---- */

/* The ids of two snapshots can be compared only if the same source has made them. */
static bool has_arrived(const struct standby_link *link, struct kv_snapshot_ref at_first)
{
    const struct kv_site_state *state = &link->of_standby.state;
    struct kv_snapshot_ref origin = state->progress.origin, wanted = link->of_source.newest;
    if (!origin.id || state->repair || state->phase == KV_STANDBY_COMPARING || state->phase == KV_STANDBY_REWINDING)
        return false;
    if (standby_is_ahead(link)) return true;
    if (state->partial && link->settings.skip_damaged) return false;
    if (kv_same_snapshot(origin, wanted)) return true;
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
    if (!code && state->partial) notice("the snapshot has arrived, except for the files that the source cannot read");
    return code ? code : standby_link_failed(link, standby_check_withheld(link));
}

static int with_link(struct own_site *own, int (*work)(struct pairing *pairing, struct standby_link *link))
{
    struct pairing pairing;
    struct site remote;
    struct standby_link link;
    int code = pairing_load(own->cluster.dir, &pairing);
    if (!code && standby_is_displaced(&own->status.state, pairing.settings.machine))
        code = fail(EXIT_FAILED, "another machine runs the transfers now; use the one on which `standby follow` or "
                                 "`standby push` was run last");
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
    if (!code && !link->pushes) kept_pages_warn(standby_waiter(link->source), "the copy");
    return code;
}

/* ---- on the source ---- */

static int poll_standbys(struct own_site *own)
{
    int code = site_failed(&own->site, standby_sleep(&own->site.handle, POLL_NS), "copy the newest snapshot");
    return code ? code : own_site_refresh(own);
}

static int await_report(struct own_site *own, const uint8_t machine[IDENTITY_ID_BYTES], uint32_t wanted)
{
    const struct kv_standby *standby;
    int64_t started = time(NULL) * (int64_t)NS_PER_S;
    bool mentioned = false;
    while ((standby = standby_of_machine(&own->standbys, machine))) {
        const struct kv_standby_progress *progress = &standby->progress;
        const struct text_shown name = text_show(slice_str(progress->name));
        uint64_t silent_s = site_age_s(standby->seen_at > started ? standby->seen_at : started);
        if (progress->origin.id && progress->origin.id >= wanted) {
            if (kv_standby_fault_of(progress->error) == KV_FAULT_WITHHELD)
                return fail(EXIT_FAILED, "standby %s lacks " KV_STANDBY_WITHHELD, name.text);
            print_arrival(progress);
            return EXIT_OK;
        }
        if (standby->promoted_at)
            return fail(EXIT_FAILED, "standby %s has been promoted; see `quorumfs status`", name.text);
        if (kv_standby_has_failed(progress)) return service_failed(progress->error);
        if (!own->site.deadline_s && silent_s > (progress->target.id ? BUSY_SILENCE_S : IDLE_SILENCE_S))
            return fail(EXIT_UNREACHABLE, "standby %s does not respond; start it, or wait longer with --timeout",
                        name.text);
        if (!mentioned && site_age_s(started) > MENTION_S) {
            notice("waiting for standby %s, which is %s behind", name.text, timed(site_age_s(progress->as_of)).text);
            mentioned = true;
        }
        int code = poll_standbys(own);
        if (code) return code;
    }
    return fail(EXIT_FAILED, "a standby has been removed or paired again; repeat the command");
}

/* A standby that fails does not end the wait for the others. */
static int await_all(struct own_site *own)
{
    const struct kv_standby *standby;
    struct pairing pairing;
    struct buf standbys = {0};
    uint32_t wanted = own->status.newest.id;
    bool pushes = own_site_pairing(own, &pairing), any = false;
    int first = EXIT_OK;
    put_bytes(&standbys, buf_slice(&own->standbys));
    for (size_t i = 0; own->standbys.n && (standby = standby_at(&standbys, i)); i++) {
        if (!standby->progress.name[0]) continue;
        bool is_pushed = pushes && standby == standby_of_machine(&standbys, pairing.settings.machine);
        int code = is_pushed ? with_link(own, await_and_print) : await_report(own, standby->machine, wanted);
        if (!first) first = code;
        any = true;
    }
    if (any && !first) kept_pages_warn(standby_waiter(&own->site.handle), "the copy");
    buf_free(&standbys);
    return any ? first
               : fail(EXIT_FAILED, "this cluster has no standby; set one up with `quorumfs token create --standby`");
}

int standby_run_sync(struct own_site *own)
{
    return own->status.state.role == KV_SITE_STANDBY ? with_link(own, await_and_print) : await_all(own);
}

/* ---- after a demotion ---- */

/* Returns why a standby cannot take over, or NULL. */
static const char *obstacle_of(const struct own_site *own, const struct kv_standby *standby)
{
    const struct kv_snapshot_ref last = own->status.state.base;
    const struct kv_standby_progress *progress = &standby->progress;
    if (standby->promoted_at) return "has already been promoted";
    if (progress->error[0]) return "has stopped copying";
    if (standby->seen_at < last.time && progress->origin.id != last.id && progress->target.id != last.id)
        return "has not responded";
    return progress->origin.id ? NULL : "has no complete copy yet";
}

static bool awaits_reaction(const struct own_site *own)
{
    const struct kv_standby *standby;
    for (size_t i = 0; (standby = standby_at(&own->standbys, i)); i++)
        if (standby->progress.name[0] && obstacle_of(own, standby) && !standby->promoted_at &&
            site_age_s(standby->seen_at) < BUSY_SILENCE_S)
            return true;
    return false;
}

void standby_review_successors(struct own_site *own, bool waits)
{
    const struct kv_standby *standby;
    time_t end = time(NULL) + REACTION_S;
    bool any = false;
    if (own->site.deadline_s && own->site.deadline_s <= end) end = own->site.deadline_s - 1;
    while (waits && time(NULL) < end && awaits_reaction(own))
        if (poll_standbys(own)) return;
    for (size_t i = 0; (standby = standby_at(&own->standbys, i)); i++) {
        const struct kv_standby_progress *progress = &standby->progress;
        const char *obstacle = obstacle_of(own, standby);
        if (!standby->progress.name[0]) continue;
        any |= !obstacle || standby->promoted_at;
        fprintf(stderr, "The copy on standby %s is %s old", text_show(slice_str(progress->name)).text,
                timed(site_age_s(progress->as_of)).text);
        if (progress->left) fprintf(stderr, ", with %s left to copy", sized(progress->left).text);
        fprintf(stderr, "%s%s.\n", obstacle ? "; that standby " : "", obstacle ? obstacle : "");
    }
    if (!any && waits)
        notice("warning: no standby can take over now. Unless one has already been promoted, `quorumfs standby "
               "promote --force` here undoes the demotion");
}

/* ---- verifying ---- */

struct differences {
    uint64_t repairable, unreadable;
};

static void print_difference(void *differences, struct slice path, bool unreadable)
{
    struct differences *found = differences;
    struct buf line = {0};
    ++*(unreadable ? &found->unreadable : &found->repairable);
    put_bytes(&line, path);
    if (unreadable) put_bytes(&line, slice_str(" (the source cannot read it)"));
    print_escaped(stdout, "differs: ", buf_slice(&line));
    buf_free(&line);
}

static int verify(struct pairing *pairing, struct standby_link *link)
{
    struct differences found = {0};
    int code = standby_link_failed(link, standby_verify(link, print_difference, &found));
    if (code) return code;
    if (found.unreadable)
        code = fail(EXIT_FAILED,
                    "the source cannot read %s. The standby may have the last good copy: look under `latest` in its "
                    "mount, and copy that to the source",
                    counted(found.unreadable, "file", "files").text);
    if (found.repairable)
        code = fail(EXIT_FAILED,
                    "the latest copy differs in %" PRIu64 " of its files; run `quorumfs standby verify --repair`",
                    found.repairable);
    if (!code) puts("the latest copy equals its origin");
    return code;
}

static int repair_copy(struct pairing *pairing, struct standby_link *link)
{
    int err =
        standby_ask(link->standby, &(struct kv_op){.code = KV_STANDBY_NOTE, .flags = KV_STANDBY_REPAIR}, NULL, NULL);
    int code = site_failed(container_of(link->standby, struct site, handle), err, "start the repair");
    if (!code) code = await_and_print(pairing, link);
    if (code) return code;
    if (link->of_standby.state.progress.skipped || link->of_standby.state.unverified)
        return fail(EXIT_PARTIAL, "the source cannot read parts of some files, and the standby keeps what it has of "
                                  "them; `quorumfs standby verify` names them");
    puts("all files were compared, and the latest copy equals its origin");
    return EXIT_OK;
}

int standby_run_verify(struct own_site *own, bool repair) { return with_link(own, repair ? repair_copy : verify); }
