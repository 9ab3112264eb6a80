/* plan.c - see plan.h. */
#include "admin/standby/transfer/plan.h"

#include <stdlib.h>

#include "admin/standby/transfer/pipeline.h"

#define SWEEP_WAIT_NS    (200 * NS_PER_MS)
#define SEARCH_BYTES_MIN ((uint64_t)256 * KIB) /* Less data does not pay for a search of the other snapshots. */

void standby__plan_free(struct standby_plan *plan)
{
    free(plan->common.v);
    buf_free(&plan->others);
}

/* ---- steps ---- */

struct step {
    enum kv_standby_step kind;
    struct kv_snapshot_ref refs[3]; /* The first is sent even if it is zero. */
    uint64_t number;
    uint32_t flags;
};

/* A former source first has to free the files that its mounts had open. */
static int run_step(struct standby_link *link, struct step step)
{
    struct buf refs = {0};
    for (size_t i = 0; i < sizeof step.refs / sizeof *step.refs; i++)
        if (i == 0 || step.refs[i].id) kv_snapshot_ref_encode(step.refs[i], &refs);
    const struct kv_op op = {.code = KV_STANDBY_STEP,
                             .off = link->of_standby.state.step,
                             .mode = step.kind,
                             .len = step.number,
                             .flags = step.flags,
                             .data = buf_slice(&refs)};
    uint64_t next = kv_standby_next_step(&op);
    int err;
    while ((err = standby_ask(link->standby, &op, NULL, NULL)) == -EAGAIN)
        if ((err = standby_sleep(link->standby, SWEEP_WAIT_NS))) break;
    buf_free(&refs);
    if (!err) err = standby__load_standby(link);
    if (!err && link->of_standby.state.step != next) err = QE_MISMATCH;
    return standby__site_failed(link, link->standby, err);
}

static int rewind_tree(struct standby_link *link)
{
    int err = 0;
    while (!err && link->of_standby.state.phase != KV_STANDBY_IDLE)
        err = run_step(link, (struct step){.kind = KV_STEP_REWIND});
    return err;
}

/* ---- the cost of a transfer ---- */

static int load_common(struct standby_plan *plan)
{
    if (plan->common.v) return 0;
    int err = standby__find_common(plan->link, false, &plan->common);
    for (size_t i = 0; i < min_u64(plan->common.n, FS_DELTA_OTHERS_MAX); i++)
        put_u32(&plan->others, plan->common.v[i].theirs.id);
    return err;
}

int standby__plan_translate(const struct standby_plan *plan, struct fs_record *record)
{
    if (record->kind != FS_RECORD_FROM_OTHER) return 0;
    for (size_t i = 0; i < plan->common.n; i++) {
        if (plan->common.v[i].theirs.id != record->snapshot) continue;
        record->snapshot = plan->common.v[i].own.id;
        return 0;
    }
    return standby__site_failed(plan->link, plan->link->source, QE_FRAME);
}

/* Counts the data between a snapshot of the source and its newest. */
static int measure(struct standby_plan *plan, uint32_t from, uint64_t *bytes)
{
    struct standby_link *link = plan->link;
    struct standby_pages pages = {.site = link->source,
                                  .from = from,
                                  .to = link->of_source.newest.id,
                                  .mode = KV_DELTA_SIZE,
                                  .others = buf_slice(&plan->others),
                                  .until = FS_POSITION_VOLUMES};
    int got = 0;
    *bytes = from ? 0 : link->of_source.newest_bytes;
    while (from && (got = standby__next_page(&pages)) > 0) *bytes += pages.data_bytes;
    standby__pages_free(&pages);
    if (got || !from || plan->common.v || *bytes < SEARCH_BYTES_MIN)
        return standby__site_failed(link, link->source, got);
    int err = load_common(plan);
    return err || plan->others.n <= sizeof from ? err : measure(plan, from, bytes);
}

/* ---- beginning ---- */

static int hold_newest(struct standby_link *link, uint64_t *has)
{
    link->of_standby.state.progress.target = link->of_source.newest;
    int err = standby__report(link, has);
    return err || *has & KV_HAS_TARGET ? err : standby__site_failed(link, link->source, -ESTALE);
}

static int begin_comparison(struct standby_link *link)
{
    trace_info(link->trace, "standby: comparing all files with the source's");
    return run_step(link, (struct step){.kind = KV_STEP_COMPARE, .refs = {link->of_source.newest}});
}

static int begin_from(struct standby_plan *plan, struct kv_snapshot_ref own, struct kv_snapshot_ref theirs)
{
    struct standby_link *link = plan->link;
    struct step step = {.kind = KV_STEP_COPY_FROM, .refs = {link->of_source.newest, own, theirs}};
    int err = measure(plan, theirs.id, &step.number);
    if (!err) err = run_step(link, step);
    while (!err && link->of_standby.state.phase == KV_STANDBY_REWINDING) err = run_step(link, step);
    return err ? err : standby__report(link, NULL);
}

static int begin_from_base(struct standby_plan *plan)
{
    const struct kv_site_state *state = &plan->link->of_standby.state;
    struct step step = {.kind = KV_STEP_COPY, .refs = {plan->link->of_source.newest}};
    if (state->partial) return begin_from(plan, (struct kv_snapshot_ref){.id = state->partial}, state->progress.origin);
    int err = rewind_tree(plan->link);
    if (!err) err = measure(plan, state->progress.origin.id, &step.number);
    return err ? err : run_step(plan->link, step);
}

/* A former primary has its files in a manual snapshot, so only its base may go back in time. */
static int rebase_if_possible(struct standby_plan *plan, bool *rebased)
{
    const struct kv_site_state *state = &plan->link->of_standby.state;
    int err = load_common(plan);
    const struct standby_match *match = plan->common.v;
    *rebased = !err && plan->common.n && (match->equals_base || !state->progress.origin.id);
    if (!*rebased) return err;
    err = run_step(plan->link, (struct step){.kind = KV_STEP_REBASE,
                                             .refs = {match->equals_base ? state->base : match->own, match->theirs}});
    if (err != -EXDEV) return err;
    *rebased = false; /* The standby cannot go back there, and has asked for a comparison. */
    plan->link->error[0] = '\0';
    return standby__load_standby(plan->link);
}

int standby__plan_rejoin(struct standby_link *link)
{
    struct standby_plan plan = {.link = link};
    const struct kv_site_state *state = &link->of_standby.state;
    bool rebased;
    int err = state->base.id && !state->progress.origin.id ? rebase_if_possible(&plan, &rebased) : 0;
    standby__plan_free(&plan);
    return err;
}

/* After `recover` on the source, or the promotion of a standby that was further behind, the latest copy can be the only
 * one of some changes. */
static int keep_unknown_copy(struct standby_link *link)
{
    const struct kv_site_state *state = &link->of_standby.state;
    if (!state->progress.origin.id || kv_same_snapshot(state->progress.origin, link->of_source.state.progress.origin))
        return 0;
    trace_warn(link->trace, "standby: the source may lack changes of the latest copy, so a manual snapshot keeps it");
    int err = rewind_tree(link);
    return err ? err : run_step(link, (struct step){.kind = KV_STEP_KEEP});
}

static int begin_transfer(struct standby_plan *plan)
{
    struct standby_link *link = plan->link;
    const struct kv_site_state *state = &link->of_standby.state;
    uint64_t has = 0;
    bool rebased = false;
    int err = state->start ? rewind_tree(link) : 0;
    if (!err) err = hold_newest(link, &has);
    if (!err && state->phase == KV_STANDBY_COMPARING) return begin_comparison(link);
    if (!err && state->base.id && !(has & KV_HAS_ORIGIN)) err = rebase_if_possible(plan, &rebased);
    if (!err && rebased) err = hold_newest(link, &has);
    if (!err && !(has & KV_REMEMBERS_ORIGIN)) err = keep_unknown_copy(link);
    if (err) return err;
    bool is_first = !state->progress.origin.id && link->of_standby.empty && state->phase == KV_STANDBY_IDLE;
    if (state->repair) return begin_comparison(link);
    if (is_first || has & KV_HAS_ORIGIN) return begin_from_base(plan);
    if (!plan->common.n) return begin_comparison(link);
    return begin_from(plan, plan->common.v->own, plan->common.v->theirs);
}

/* Returns whether the source has the snapshots that the transfer in progress needs. */
static bool is_viable(const struct kv_site_state *state, uint64_t has)
{
    bool needs_origin = state->phase == KV_STANDBY_COPYING && standby__start_origin(state);
    return has & KV_HAS_TARGET && (has & KV_HAS_ORIGIN || !needs_origin);
}

int standby__plan_choose(struct standby_plan *plan)
{
    const struct kv_site_state *state = &plan->link->of_standby.state;
    uint64_t has = 0;
    int err = state->phase == KV_STANDBY_REWINDING ? rewind_tree(plan->link) : 0;
    if (!err && state->phase != KV_STANDBY_IDLE && !state->repair) err = standby__report(plan->link, &has);
    if (err) return err;
    return is_viable(state, has) ? load_common(plan) : begin_transfer(plan);
}

/* ---- changing the target ---- */

/* Each switch reduces the remaining bytes by a quarter, so some transfer finishes, and sooner than the first would. */
int standby__plan_review(void *arg)
{
    struct standby_plan *plan = arg;
    const struct kv_site_state *state = &plan->link->of_standby.state;
    const struct kv_snapshot_ref *newest = &plan->link->of_source.newest;
    uint64_t bytes = 0;
    if (state->phase != KV_STANDBY_COPYING) return 0;
    int err = standby__load_source(plan->link);
    if (err || newest->id <= state->progress.target.id || kv_same_snapshot(*newest, plan->examined)) return err;
    plan->examined = *newest;
    err = measure(plan, standby__start_origin(state), &bytes);
    return err || bytes >= state->progress.left / 4 * 3 ? err : -ECANCELED;
}

/* Measures the metadata that a transfer of this snapshot needs. Returns 0 after an error. */
static uint64_t count_pages(struct standby_link *link, uint32_t to)
{
    struct standby_pages pages = {.site = link->source,
                                  .from = standby__start_origin(&link->of_standby.state),
                                  .to = to,
                                  .mode = KV_DELTA_SIZE,
                                  .until = FS_POSITION_VOLUMES};
    uint64_t count = 1;
    int got;
    while ((got = standby__next_page(&pages)) > 0) count++;
    standby__pages_free(&pages);
    return got ? 0 : count;
}

/* A full standby lacks either disk space for the data or memory for the metadata. */
static bool newest_may_fit(struct standby_plan *plan)
{
    struct standby_link *link = plan->link;
    const struct kv_site_state *state = &link->of_standby.state;
    uint64_t bytes;
    if (measure(plan, standby__start_origin(state), &bytes)) return false;
    if (bytes < state->imported) return true;
    uint64_t pages = count_pages(link, link->of_source.newest.id);
    return pages && pages < count_pages(link, state->progress.target.id) * 3 / 4;
}

bool standby__plan_switch(struct standby_plan *plan, int err)
{
    struct standby_link *link = plan->link;
    const struct kv_site_state *state = &link->of_standby.state;
    struct kv_snapshot_ref newest = link->of_source.newest;
    if (err != -EIO && err != -ENOSPC && err != -ECANCELED && err != -ENOTEMPTY) return false;
    if (standby__load_standby(link) || kv_same_snapshot(state->progress.target, newest)) return false;
    if (err == -EIO) {
        err = standby__read_range(link, newest.id, &link->unreadable, STANDBY_PLAIN, NULL);
        return (!err || err == -ENOENT || err == -EINVAL) && begin_transfer(plan) == 0;
    }
    if (err == -ENOSPC && !newest_may_fit(plan)) return false;
    if (err == -ENOTEMPTY) return (state->phase == KV_STANDBY_COMPARING || !rewind_tree(link)) && !begin_transfer(plan);
    trace_info(link->trace, "standby: switching to a newer snapshot, which needs less data");
    return rewind_tree(link) == 0 && begin_transfer(plan) == 0;
}

/* ---- ending ---- */

/* Reads name a snapshot only by its id, which a source that has gone back in time can have used again. */
int standby__plan_publish(struct standby_plan *plan, bool unverified)
{
    struct standby_link *link = plan->link;
    const struct kv_snapshot_ref target = link->of_standby.state.progress.target;
    struct step step = {.kind = KV_STEP_PUBLISH,
                        .refs = {target, target},
                        .number = link->of_source.next_ino,
                        .flags = KV_STANDBY_ORIGINAL | (unverified ? KV_STANDBY_UNVERIFIED : 0) |
                                 (standby__is_final(link, target) ? KV_STANDBY_FINAL : 0)};
    uint64_t has = 0;
    int err = standby__report(link, &has);
    if (!err && !(has & KV_HAS_TARGET)) err = standby__site_failed(link, link->source, -ESTALE);
    if (!err) err = standby__find_original(link, &step.refs[1]);
    if (!err) err = run_step(link, step);
    return err ? err : standby__report(link, NULL);
}
