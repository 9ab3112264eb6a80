/* verdict.c - adds up what the tasks of a run report, and decides whether to publish its result (coord.h). */
#include <sys/stat.h>

#include "mr/coordinator/audit.h"
#include "mr/coordinator/coord.h"
#include "mr/coordinator/handoff.h"
#include "mr/coordinator/kind.h"
#include "mr/coordinator/publication.h"
#include "mr/job/warning.h"
#include "mr/plan/state/chain.h"
#include "mr/plan/state/journal.h"
#include "mr/plan/state/owner.h"
#include "mr/task/compress.h"
#include "mr/task/space.h"
#include "mr/util.h"

static void count(struct run *r, const struct counters *c)
{
    mr__counters_merge(&r->so_far, c);
    buf_clear(&r->so_far.skipped);
}

void mr__run_commit(struct run *r, enum sched_phase phase, uint32_t task, uint32_t attempt, struct counters *c)
{
    static const struct counters nothing;
    struct counters *at = phase == SCHED_MAP ? &r->of_maps[task] : &r->of_reduces[task];
    mr__excerpts_collect(&r->excerpts, &c->warnings, phase == SCHED_MAP ? "map" : "reduce", task, attempt);
    mr__warnings_merge(&r->plan.warnings, buf_slice(&c->warnings));
    buf_free(&c->warnings);
    r->recount = r->recount || memcmp(at, &nothing, sizeof nothing) != 0;
    if (!r->recount) count(r, c);
    mr__counters_free(at);
    *at = *c;
    *c = (struct counters){0};
    if (phase == SCHED_REDUCE || mr__maps_are_final(&r->job)) r->final_attempts[task] = attempt;
    if (mr__maps_are_final(&r->job)) mr__progress_bytes(&r->progress, at->built_in[MR_INPUT_BYTES]);
}

void mr__run_anew(struct run *r, uint32_t map)
{
    for (uint32_t i = 0; i < r->job.reducers; i++) mr__counters_free(&r->of_reduces[i]);
    r->recount = true;
    mr__progress_note(&r->progress,
                      "map task %u produced different output when it ran again, so all reduce tasks restart", map);
}

/* Returns false if there are too many counters. */
static bool sum(const struct run *r, struct counters *all)
{
    bool fits = true;
    all->built_in[MR_SKIPPED] = r->plan.unreadable_n;
    put_bytes(&all->skipped, buf_slice(&r->plan.unreadable));
    for (size_t i = 0; i < r->plan.splits_n; i++) fits &= mr__counters_merge(all, &r->of_maps[i]);
    for (uint32_t i = 0; i < r->job.reducers; i++) fits &= mr__counters_merge(all, &r->of_reduces[i]);
    return fits;
}

const struct counters *mr__run_so_far(struct run *r)
{
    if (!r->recount) return &r->so_far;
    mr__counters_free(&r->so_far);
    r->so_far.built_in[MR_SKIPPED] = r->plan.unreadable_n;
    for (size_t i = 0; i < r->plan.splits_n; i++) count(r, &r->of_maps[i]);
    for (uint32_t i = 0; i < r->job.reducers; i++) count(r, &r->of_reduces[i]);
    r->recount = false;
    return &r->so_far;
}

void mr__run_journal(struct buf *b, enum sched_phase phase, uint32_t task, uint32_t attempt, const char *holder,
                     const struct task_result *result)
{
    SCOPED_BUF counters = {0};
    mr__counters_encode(&counters, &result->counters);
    struct journal_entry e = {.kind = JOURNAL_DONE,
                              .phase = phase,
                              .task = task,
                              .attempt = attempt,
                              .digest = result->digest,
                              .holder = slice_str(holder),
                              .counters = buf_slice(&counters),
                              .piece = result->piece};
    mr__journal_put(b, &e);
}

bool mr__run_has_part(const struct run *r, uint32_t no, uint32_t attempt, uint64_t bytes)
{
    SCOPED_TEXT path = mr__reduce_output(r->place.attempts, no, attempt);
    struct stat st;
    return stat(path, &st) == 0 && (uint64_t)st.st_size == bytes;
}

/* No task has left out more than --skip-bad allows, but all together may have. */
static int check_skipped(const struct run *r, const struct counters *all, struct buf *why)
{
    uint64_t n = all->built_in[MR_SKIPPED];
    if (r->job.format.input == MR_IN_FILES && n > 1 &&
        n == r->plan.files_n + r->plan.unchanged_n + r->plan.unreadable_n && n <= r->job.format.skip_bad) {
        buf_printf(why, "the program fails on every file, so check the program; the errors are:\n%.*s",
                   (int)min_u64(all->skipped.n, 2000), all->skipped.p);
        return -ECANCELED;
    }
    if (n <= r->job.format.skip_bad) return 0;
    buf_printf(why, "%llu bad %s were left out, and --skip-bad allows %u; they are (file, offset, bytes, why):\n%.*s",
               (unsigned long long)n, mr__kind(r)->units, r->job.format.skip_bad, (int)min_u64(all->skipped.n, 2000),
               all->skipped.p);
    return -ECANCELED;
}

bool mr__run_skips_too_many(struct run *r)
{
    struct counters all = {0};
    if (!mr__maps_are_final(&r->job) || mr__run_so_far(r)->built_in[MR_SKIPPED] <= r->job.format.skip_bad) return false;
    sum(r, &all);
    check_skipped(r, &all, &r->why);
    mr__counters_free(&all);
    return true;
}

/* The output of a chain's job also accounts for the jobs before it. */
int mr__run_read_earlier(struct run *r)
{
    uint32_t previous = r->chain ? r->chain->no - 1 : 0;
    if (!previous) return 0;
    SCOPED_TEXT output = mr__chain_output(r->chain->place->path, previous - 1);
    int rc = mr__handoff_read_account(output, previous, &r->earlier, &r->why);
    if (rc < 0 && mr__jobdir_mine(r->chain->place) == -ESTALE) { /* Its successor has removed that output. */
        buf_clear(&r->why);
        buf_printf(&r->why, "another coordinator has taken this job over, or it was cancelled");
    }
    return rc;
}

static bool add_earlier(const struct run *r, struct counters *all)
{
    struct counters own = *all;
    *all = (struct counters){0};
    mr__counters_merge(all, &r->earlier);
    bool fits = mr__counters_merge(all, &own);
    mr__counters_free(&own);
    return fits;
}

struct mr_audit mr__run_audit(const struct run *r)
{
    return (struct mr_audit){&r->job, &r->plan, r->of_maps, r->of_reduces, r->pieces};
}

/* Decides whether the result may be published, and adds up its counters. */
static int judge(const struct run *r, struct counters *all, struct buf *why)
{
    bool fits = sum(r, all);
    int rc = check_skipped(r, all, why);
    if (!(add_earlier(r, all) && fits) && rc == 0) {
        buf_printf(why, "the job has more than %u counters; use fewer names", MR_COUNTERS_MAX);
        rc = -ENOBUFS;
    }
    struct mr_audit audit = mr__run_audit(r);
    struct mr_account total;
    if (rc == 0) rc = mr__audit_check(&audit, why);
    if (mr__reads_table(&r->job.format) && mr__audit_total(&audit, &total))
        *mr__account_of(all, &r->job.format) = total;
    if (rc == 0) mr__handoff_mark_doubt(&r->job, &r->plan, mr__audit_copies_doubt(&audit), all);
    return rc == 0 && !r->update ? mr__run_check_replace(r, r->place.output, true, why) : rc;
}

/* Returns true if the audit has refused the result, and no program of the user could change its verdict. */
bool mr__run_is_refused_for_good(const struct run *r)
{
    if (!r->of_maps || !r->why.n || !mr__program_is_built_in(r->job.map) || (r->chain && r->chain->no > 1))
        return false;
    struct mr_audit audit = mr__run_audit(r);
    SCOPED_BUF verdict = {0};
    return mr__audit_check(&audit, &verdict) < 0 && slice_eq(buf_slice(&verdict), buf_slice(&r->why));
}

int mr__run_publish(struct run *r, struct buf *why)
{
    struct counters all = {0};
    bool each = mr__maps_are_final(&r->job);
    struct mr_ticker *ticker =
        mr__ticker_start("publishing", each ? r->plan.files_n : 0, each && r->o->local ? &r->place : NULL);
    mr__step_point("publisher");
    int rc = judge(r, &all, why);
    r->place.suffix = mr__compress_suffix(r->job.format.compression);
    if (rc == 0)
        rc = mr__kind(r)->publish ? mr__kind(r)->publish(r, &all, ticker, why) : mr__publish_parts(r, &all, why);
    if (mr__space_is_error(rc)) r->causes |= RUN_LACKS_SPACE;
    mr__ticker_stop(ticker);
    mr__counters_free(&all);
    return rc;
}
