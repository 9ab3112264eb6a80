/* update.c - decides what a standby needs next, and carries out one transfer. See standby.h. */
#include <inttypes.h>

#include "standby/compare.h"
#include "standby/pipeline.h"

#define IDLE_REPORT_NS (60 * NS_PER_S)
#define SWEEP_WAIT_NS  (200 * NS_PER_MS)

/* ---- the state of the two clusters ---- */

static int load_standby(struct standby_link *link)
{
    return standby__site_failed(link, link->standby, standby_site_status(link->standby, &link->of_standby, NULL));
}

/* Unrelated trees use the same inode numbers for different files. */
int standby_check(struct standby_link *link)
{
    link->error[0] = '\0';
    int err = load_standby(link);
    if (!err) err = standby__site_failed(link, link->source, standby_site_status(link->source, &link->of_source, NULL));
    if (err) return err;
    if (link->of_source.state.role == KV_SITE_STANDBY)
        return standby__fail(link, -EPERM, "the source is itself a standby; promote it, or follow its source");
    if (link->of_standby.empty || link->of_standby.lineage == link->of_source.lineage) return 0;
    return standby__fail(
        link, QE_CLUSTER,
        "the two clusters have never shared their files; set up an empty machine with `quorumfs init --standby`");
}

static bool is_final(const struct standby_link *link, struct kv_snapshot_ref snapshot)
{
    return link->of_source.state.role == KV_SITE_DEMOTED && kv_same_snapshot(snapshot, link->of_source.newest);
}

bool standby_is_ahead(const struct standby_link *link)
{
    struct kv_snapshot_ref origin = link->of_standby.state.progress.origin, newest = link->of_source.newest;
    return link->of_source.state.role == KV_SITE_PRIMARY && newest.id < origin.id && newest.time < origin.time;
}

static int send_note(struct standby_link *link)
{
    struct buf progress = {0};
    kv_standby_progress_encode(&link->of_standby.state.progress, &progress);
    int err =
        standby_ask(link->standby, &(struct kv_op){.code = KV_STANDBY_NOTE, .data = buf_slice(&progress)}, NULL, NULL);
    buf_free(&progress);
    link->reported_at = 0;
    return standby__site_failed(link, link->standby, err);
}

/* Corrects what the standby's cluster cannot know by itself. An error stays until there is progress. */
static int refresh_note(struct standby_link *link, bool current)
{
    struct kv_standby_progress *progress = &link->of_standby.state.progress;
    bool final = current && is_final(link, progress->origin);
    if (strcmp(progress->name, link->settings.name) == 0 && progress->max_lag_s == link->settings.max_lag_s &&
        progress->final == final && !(current && progress->error[0]))
        return 0;
    memcpy(progress->name, link->settings.name, sizeof progress->name);
    progress->max_lag_s = link->settings.max_lag_s;
    progress->final = final;
    if (current) progress->error[0] = '\0';
    return send_note(link);
}

int standby_announce(struct standby_link *link)
{
    int err = load_standby(link);
    if (!err) err = refresh_note(link, false);
    return err ? err : standby__report(link, NULL);
}

/* A report replaces the source's holds, so it is sent only with the standby's real progress. */
void standby_record_error(struct standby_link *link, struct standby_site *site)
{
    struct kv_standby_progress *progress = &link->of_standby.state.progress;
    if (link->of_standby.state.role != KV_SITE_STANDBY) return;
    memcpy(progress->name, link->settings.name, sizeof progress->name);
    progress->max_lag_s = link->settings.max_lag_s;
    memcpy(progress->error, link->error, sizeof progress->error);
    if (site == link->standby)
        send_note(link);
    else
        standby__report(link, NULL);
    link->reported_at = 0;
}

/* ---- steps ---- */

struct step {
    enum kv_standby_step kind;
    struct kv_snapshot_ref snapshot, equal; /* The second is for a rebase. */
    uint64_t number;
};

/* A former source first has to free the files that its mounts had open. */
static int run_step(struct standby_link *link, struct step step)
{
    struct buf snapshots = {0};
    kv_snapshot_ref_encode(step.snapshot, &snapshots);
    if (step.kind == KV_STEP_REBASE) kv_snapshot_ref_encode(step.equal, &snapshots);
    const struct kv_op op = {.code = KV_STANDBY_STEP,
                             .off = link->of_standby.state.step,
                             .mode = step.kind,
                             .len = step.number,
                             .flags = is_final(link, step.snapshot) ? KV_STANDBY_FINAL : 0,
                             .data = buf_slice(&snapshots)};
    uint64_t next = kv_standby_next_step(&op);
    int err;
    while ((err = standby_ask(link->standby, &op, NULL, NULL)) == -EAGAIN)
        if ((err = standby_sleep(link->standby, SWEEP_WAIT_NS))) break;
    buf_free(&snapshots);
    if (err == -ENOENT && step.kind == KV_STEP_REBASE) return 0;
    if (!err) err = load_standby(link);
    if (!err && link->of_standby.state.step != next) err = QE_MISMATCH;
    return standby__site_failed(link, link->standby, err);
}

static int finish_rewind(struct standby_link *link)
{
    int err = 0;
    while (!err && link->of_standby.state.phase == KV_STANDBY_REWINDING)
        err = run_step(link, (struct step){.kind = KV_STEP_REWIND});
    return err;
}

/* ---- choosing the transfer ---- */

static int hold(struct standby_link *link, struct kv_snapshot_ref target, uint64_t *has)
{
    link->of_standby.state.progress.target = target;
    return standby__report(link, has);
}

static int measure(struct standby_link *link, uint64_t *bytes)
{
    struct standby_pages pages = {.site = link->source,
                                  .from = link->of_standby.state.progress.origin.id,
                                  .to = link->of_source.newest.id,
                                  .mode = KV_DELTA_SIZE,
                                  .until = FS_POSITION_VOLUMES};
    int got = 0;
    *bytes = pages.from ? 0 : link->of_source.newest_bytes;
    while (pages.from && (got = standby__next_page(&pages)) > 0) *bytes += pages.data_bytes;
    standby__pages_free(&pages);
    return standby__site_failed(link, link->source, got);
}

/* A promoted source knows from which snapshot its tree descends. This cluster may have that one too. */
static int seek_common_snapshot(struct standby_link *link, uint64_t *has)
{
    const struct kv_site_state *source = &link->of_source.state;
    if (!source->progress.origin.id || kv_same_snapshot(source->base, link->of_standby.state.progress.origin)) return 0;
    int err = run_step(
        link, (struct step){.kind = KV_STEP_REBASE, .snapshot = source->progress.origin, .equal = source->base});
    if (!err) err = finish_rewind(link);
    return err ? err : hold(link, link->of_source.newest, has);
}

/* After `recover` on the source, or the promotion of a standby that was further behind, the latest copy can be the only
 * one of some changes. A comparison in progress has passed this point already. */
static int keep_unknown_copy(struct standby_link *link)
{
    const struct kv_site_state *state = &link->of_standby.state;
    if (!state->progress.origin.id || state->phase == KV_STANDBY_COMPARING ||
        kv_same_snapshot(state->progress.origin, link->of_source.state.progress.origin))
        return 0;
    trace_warn(link->trace, "standby: the source may lack changes of the latest copy, so a manual snapshot keeps it");
    int err = state->phase == KV_STANDBY_IDLE ? 0 : run_step(link, (struct step){.kind = KV_STEP_REWIND});
    if (!err) err = finish_rewind(link);
    return err ? err : run_step(link, (struct step){.kind = KV_STEP_KEEP});
}

static int begin_transfer(struct standby_link *link)
{
    const struct kv_site_state *state = &link->of_standby.state;
    struct step step = {.kind = KV_STEP_COMPARE, .snapshot = link->of_source.newest};
    uint64_t has = 0;
    int err = hold(link, step.snapshot, &has);
    if (!err && !(has & KV_REMEMBERS_ORIGIN)) err = keep_unknown_copy(link);
    if (!err && !(has & KV_HAS_ORIGIN)) err = seek_common_snapshot(link, &has);
    if (err) return err;
    if (!(has & KV_HAS_TARGET)) return standby__site_failed(link, link->source, -ESTALE);
    bool is_first = !state->progress.origin.id && link->of_standby.empty;
    if (state->phase == KV_STANDBY_IDLE && !state->repair && (is_first || has & KV_HAS_ORIGIN)) {
        step.kind = KV_STEP_COPY;
        err = measure(link, &step.number);
    } else {
        trace_info(link->trace, "standby: comparing all files with the source's");
    }
    return err ? err : run_step(link, step);
}

/* Returns whether the source has the snapshots that the transfer in progress needs. */
static bool is_viable(const struct kv_site_state *state, uint64_t has)
{
    bool needs_origin = state->phase == KV_STANDBY_COPYING && state->progress.origin.id;
    return has & KV_HAS_TARGET && (has & KV_HAS_ORIGIN || !needs_origin);
}

static int choose_transfer(struct standby_link *link)
{
    const struct kv_site_state *state = &link->of_standby.state;
    uint64_t has = 0;
    int err = finish_rewind(link);
    if (!err && state->phase != KV_STANDBY_IDLE && !state->repair) err = standby__report(link, &has);
    return err || is_viable(state, has) ? err : begin_transfer(link);
}

/* ---- the transfer ---- */

struct repairer {
    struct standby_pipeline *pipeline;
    bool skip_damaged;
};

/* The standby's data may be the last good copy of a range that the source cannot read. */
static int repair(void *ctx, const struct fs_record *record, bool unreadable)
{
    const struct repairer *repairer = ctx;
    if (!unreadable || !repairer->skip_damaged) return standby__pipeline_add(repairer->pipeline, record);
    standby__pipeline_skip(repairer->pipeline);
    return 0;
}

static int send_differences(struct standby_link *link, struct standby_pipeline *pipeline)
{
    const struct kv_site_state *state = &link->of_standby.state;
    struct repairer repairer = {pipeline, link->settings.skip_damaged};
    struct standby_comparison c = {link, state->progress.target.id, FS_DELTA_LIVE, repair, &repairer, state->cursor};
    int err = 0;
    while (!err && !standby__compared_all(&c)) {
        err = standby__compare_page(&c);
        standby__pipeline_mark(pipeline, &c.at);
        if (!err) err = standby__pipeline_drain(pipeline); /* The next page must see these changes. */
    }
    return err;
}

static int send_delta(struct standby_link *link, struct standby_pipeline *pipeline, uint64_t from)
{
    const struct kv_site_state *state = &link->of_standby.state;
    struct standby_pages pages = {.site = link->source,
                                  .from = from,
                                  .to = state->progress.target.id,
                                  .at = state->cursor,
                                  .until = FS_POSITION_END};
    struct fs_record record;
    int got = 0, err = 0;
    while (!err && (got = standby__next_record(&pages, &record)) > 0) {
        const struct fs_position position = fs_record_position(&record);
        standby__pipeline_mark(pipeline, &position);
        err = standby__pipeline_add(pipeline, &record);
    }
    standby__pages_free(&pages);
    if (err || got) return err ? err : standby__site_failed(link, link->source, got);
    standby__pipeline_mark(pipeline, &FS_POSITION_END);
    return standby__pipeline_drain(pipeline);
}

static int transfer(struct standby_link *link)
{
    const struct kv_site_state *state = &link->of_standby.state;
    struct standby_pipeline *pipeline = standby__pipeline_new(link);
    bool compares = state->phase == KV_STANDBY_COMPARING;
    int err = compares ? send_differences(link, pipeline) : 0;
    if (!err) err = send_delta(link, pipeline, compares ? FS_DELTA_EMPTY : state->progress.origin.id);
    standby__pipeline_free(pipeline);
    return err;
}

/* Reads name a snapshot only by its id, which a source that has gone back in time can have used again. */
static int publish(struct standby_link *link)
{
    const struct kv_site_state *state = &link->of_standby.state;
    const struct step step = {
        .kind = KV_STEP_PUBLISH, .snapshot = state->progress.target, .number = link->of_source.next_ino};
    uint64_t has = 0;
    int err = standby__report(link, &has);
    if (!err && !(has & KV_HAS_TARGET)) err = standby__site_failed(link, link->source, -ESTALE);
    if (!err) err = run_step(link, step);
    return err ? err : standby__report(link, NULL);
}

/* A transfer that cannot finish gives way once the source has a snapshot without the obstacle. */
static bool avoid_obstacle(struct standby_link *link, int obstacle)
{
    const struct kv_site_state *state = &link->of_standby.state;
    struct kv_snapshot_ref newest = link->of_source.newest;
    uint64_t bytes;
    if (load_standby(link) || kv_same_snapshot(state->progress.target, newest)) return false;
    if (obstacle == -EIO) {
        int err = standby__read_range(link, newest.id, &link->unreadable, NULL);
        return (!err || err == -ENOENT || err == -EINVAL) && begin_transfer(link) == 0;
    }
    return measure(link, &bytes) == 0 && bytes < state->imported &&
           run_step(link, (struct step){.kind = KV_STEP_REWIND}) == 0;
}

int standby_update(struct standby_link *link)
{
    const struct kv_site_state *state = &link->of_standby.state;
    uint64_t fetched = link->fetched_bytes;
    int err = standby_check(link);
    if (err) return err;
    if (state->role != KV_SITE_STANDBY) return standby__fail(link, -EPERM, "the standby has been promoted");
    if (!link->of_source.newest.id)
        return standby__fail(link, -ENODATA, "the source has no snapshot; run `quorumfs snapshot create` there");
    bool current = state->phase == KV_STANDBY_IDLE && !state->repair &&
                   (kv_same_snapshot(state->progress.origin, link->of_source.newest) || standby_is_ahead(link));
    err = refresh_note(link, current);
    if (err) return err;
    bool reported = link->reported_at && clock_now(link->source->clock) - link->reported_at < IDLE_REPORT_NS;
    if (current) return reported ? 0 : standby__report(link, NULL);
    err = choose_transfer(link);
    if (!err) err = transfer(link);
    if (!err) err = publish(link);
    if ((err == -EIO || err == -ENOSPC) && avoid_obstacle(link, err)) return -EAGAIN;
    if (err) return err;
    trace_info(link->trace, "standby: published a copy after fetching %" PRIu64 " bytes",
               link->fetched_bytes - fetched);
    return 1;
}
