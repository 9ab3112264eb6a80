/* fit.c - see fit.h. */
#include "mr/coordinator/fit.h"

#include <stdlib.h>

#include "mr/plan/cut.h"
#include "mr/plan/lengths.h"
#include "mr/job/programs/environment.h"
#include "mr/define/validate.h"
#include "mr/job/query.h"
#include "mr/coordinator/kind.h"
#include "mr/util.h"
#include "util/processors.h"

#define UNKNOWN_WORKERS 16U          /* assumed for a launcher, and for workers that are started by hand */
#define DEFAULT_LEAST   (2ULL * MIB) /* A built-in mapper needs only milliseconds for less. */

/* The tasks of a compressed file decompress it one and a half times if there are two, and twice if there are three. */
#define FAST_STREAM_TASKS 2U
#define NEGLIGIBLE_NS     (50 * NS_PER_MS)

/* Only an explicit `auto` is worth a further login on each host. Returns 0 if the number is unknown. */
static uint32_t count_workers(const struct mr_options *o, const struct mr_settings *s, bool is_explicit)
{
    uint32_t cpus = processors_usable(), workers = o->workers > 0 ? (uint32_t)o->workers : 0;
    size_t hosts = s ? s->hosts_n : 0;
    bool has_launcher = s && s->launcher;
    if (o->only) return is_explicit ? cpus : 0;
    if (o->local) return 1;
    if (hosts && is_explicit) mr__launch_count_cpus(s->hosts, hosts);
    for (size_t i = 0; i < hosts; i++) workers += s->hosts[i].slots ? s->hosts[i].slots : cpus;
    if (has_launcher || (o->workers < 0 && !hosts)) return workers + (is_explicit ? UNKNOWN_WORKERS : 0);
    return workers ? workers : cpus;
}

bool mr__fit_has_one_part(const struct job *j) { return mr__one_part_cause(&j->format) != NULL; }

struct plan_fit mr__fit_job(struct job *j, const struct mr_options *o, const struct mr_settings *s)
{
    struct mr_planning *p = &j->planning;
    bool is_explicit = p->fits_splits || p->fits_reducers;
    bool by_default = !o->split_bytes && !mr__splits_can_change_result(j);
    if (!is_explicit && !by_default) return (struct plan_fit){0};
    if (!p->workers) p->workers = (uint32_t)min_u64(count_workers(o, s, is_explicit), MR_REDUCERS_MAX);
    if (p->fits_reducers && !mr__fit_has_one_part(j)) j->reducers = p->workers;
    if (!p->fits_splits)
        return (struct plan_fit){
            .workers = by_default && p->workers > 1 ? p->workers : 0, .rounds = 1, .least = DEFAULT_LEAST};
    /* A built-in mapper is too fast to hide repeated decompression. The speed of another shows only when it runs. */
    bool is_fast = mr__program_is_built_in(j->map);
    return (struct plan_fit){.workers = p->workers,
                             .rounds = is_fast ? 2 : MR_FIT_ROUNDS,
                             .least = 1,
                             .stream_tasks = is_fast || p->workers == 1 ? p->workers : 2 * p->workers,
                             .large_stream_tasks = is_fast ? FAST_STREAM_TASKS : 0};
}

void mr__fit_note_rerun(struct run *r)
{
    const struct mr_planning *p = &r->job.planning;
    bool is_small = r->plan.splits_n <= 1 || (r->plan.splits_n == r->plan.files_n && r->plan.bytes <= DEFAULT_LEAST);
    bool matters = p->fits_splits || p->fits_reducers || (p->workers > 1 && !is_small);
    if (!matters || !r->o->rerun) return;
    r->own = *r->o;
    r->own.rerun = r->rerun = str_printf("%s --fit-workers %u", r->o->rerun, p->workers);
    r->o = &r->own;
}

/* The command of a map-only job often writes files of its own, which a second attempt at the same time would damage. */
bool mr__fit_makes_backups(const struct run *r)
{
    const struct format *f = &r->job.format;
    return r->o->attempts != 1 && (f->backup_attempts || !f->order.map_only || !mr__is_command(r->job.map));
}

/* After a wrong guess, a mapper has got broken records and the job needs new workers. A sample of the keys is taken
 * before any task has checked the cuts. */
bool mr__fit_may_guess(const struct run *r)
{
    const struct job *j = &r->job;
    bool is_harmless = !mr__is_command(j->map) && !mr__is_command(j->combine) && !mr__program_is_shared_object(j->map);
    bool may_repeat = r->o->attempts != 1 && (j->format.backup_attempts || !j->format.order.map_only);
    bool starts_workers = r->o->workers >= 0 || (r->settings && (r->settings->hosts_n || r->settings->launcher));
    bool samples = j->format.partition == MR_PARTITION_RANGE && j->reducers > 1;
    return (is_harmless || may_repeat) && (starts_workers || r->o->local) && !samples && !r->o->only;
}

void mr__fit_order(const struct run *r, struct sched *s)
{
    /* A single worker gains nothing, and its user may rely on the order of the input. */
    bool is_alone = r->o->local || (r->o->workers == 1 && !r->launch && !r->o->listen);
    if (is_alone && !r->job.planning.fits_splits) return;
    uint64_t *sizes = xcalloc(r->plan.splits_n + 1, sizeof *sizes);
    for (size_t i = 0; i < r->plan.splits_n; i++)
        sizes[i] = mr__plan_task_work(&r->plan, &r->job.format, &r->plan.splits[i]);
    sched_largest_first(s, sizes);
    free(sizes);
}

void mr__fit_streams(const struct run *r, struct sched *s)
{
    const struct plan *p = &r->plan;
    if (mr__kind(r)->reopens_files) return;
    for (uint32_t first = 0, count; first < p->splits_n; first += count) {
        const struct input_file *file = &p->files[p->splits[first].file];
        for (count = 1; first + count < p->splits_n && p->splits[first + count].file == p->splits[first].file;) count++;
        if (!file->stream_bytes || count <= FAST_STREAM_TASKS) continue;
        uint64_t ns = mr__lengths_unpack_ns(file, &r->job.format);
        sched_share_stream(s, first, count, ns * count < NEGLIGIBLE_NS ? 0 : ns);
    }
}
