/* reclaim.c - see reclaim.h. */
#include "mr/coordinator/reclaim.h"

#include <sys/statvfs.h>
#include <unistd.h>

#include "mr/plan/state/chain.h"
#include "mr/plan/state/jobdir.h"
#include "mr/plan/state/jobfile.h"
#include "mr/plan/state/journal.h"
#include "mr/plan/results.h"
#include "mr/task/space.h"
#include "mr/plan/unchanged.h"
#include "mr/util.h"

#define AWAITED_BYTES_MIN ((uint64_t)64 * KIB) /* Less may not show in the free space. */
#define AWAIT_NS          (5 * NS_PER_S)
#define AWAIT_PAUSE_US    50000U

/* ---- space ---- */

uint64_t mr__reclaim_free_bytes(const char *output)
{
    SCOPED_TEXT parent = mr__str(mr__parent(output));
    struct statvfs fs;
    bool known = statvfs(parent, &fs) == 0 && fs.f_blocks;
    return known ? (uint64_t)fs.f_bavail * fs.f_frsize : UINT64_MAX;
}

void mr__reclaim_await(const char *output, uint64_t before, uint64_t bytes)
{
    uint64_t deadline = mr__now() + AWAIT_NS;
    if (bytes < AWAITED_BYTES_MIN || before == UINT64_MAX) return;
    while (mr__reclaim_free_bytes(output) < before + bytes - bytes / 8 && mr__now() < deadline) usleep(AWAIT_PAUSE_US);
}

static char *read_last(const char *path, const char *name)
{
    SCOPED_TEXT file = str_printf("%s/epoch-%u/%s", path, mr__jobdir_last_epoch(path), name);
    return file_read_text(file);
}

/* A coordinator whose disk is full may have recorded only the message. */
static void note_lack_of_space(void *lacked, const char *path)
{
    SCOPED_TEXT cause = read_last(path, MR_CAUSE_FILE), why = cause ? NULL : read_last(path, "failed");
    *(bool *)lacked |= cause ? strcmp(cause, MR_CAUSE_SPACE) == 0 : why && mr__space_named_in(slice_str(why));
}

bool mr__reclaim_is_needed(const char *output, uint64_t bytes)
{
    SCOPED_TEXT parent = mr__str(mr__parent(output));
    SCOPED_BUF unused = {0};
    bool needed = mr__reclaim_free_bytes(output) < bytes;
    mr__jobdir_each_stopped(output, note_lack_of_space, &needed);
    return needed || mr__space_check(parent, 0, &unused) < 0;
}

/* ---- runs that cannot be resumed ---- */

static void note_part(void *parts, const struct journal_entry *e)
{
    if (e->kind != JOURNAL_DONE || e->phase != SCHED_REDUCE) return;
    omap_put(parts, slice_of(&e->task, sizeof e->task), slice_str(""));
}

static bool has_all_parts(const char *path, const struct job *j)
{
    struct omap *parts = omap_new();
    bool all = mr__journal_read(path, note_part, parts) < 0 || omap_count(parts) >= j->reducers;
    omap_free(parts);
    return all;
}

/* Returns an input that the job still needs and that has changed, or NULL. The caller frees it. */
static char *changed_input_of_job(const char *path)
{
    char *changed = NULL;
    struct jobfile f = {0};
    int64_t began_ns = mr__job_began(path);
    if (began_ns != INT64_MAX && mr__jobfile_read(path, &f) && !has_all_parts(path, &f.job)) {
        for (size_t i = 0; i < f.plan.files_n && !changed; i++)
            if (mr__input_has_changed(&f.plan.files[i], began_ns)) changed = str_printf("%s", f.plan.files[i].path);
    }
    mr__jobfile_free(&f);
    return changed;
}

static char *changed_input(const char *path)
{
    SCOPED_TEXT job = mr__chain_is(path) ? mr__chain_job(path) : str_printf("%s", path);
    return job ? changed_input_of_job(job) : NULL;
}

struct reclaiming {
    const char *workdir;
    bool has_each, discards_all;
    uint64_t kept_n, kept_bytes, freed_bytes;
};

static void reclaim_run(void *arg, const char *path)
{
    struct reclaiming *c = arg;
    struct mr_tally tally;
    if (mr__results_exist(path)) {
        c->has_each = true;
        return;
    }
    SCOPED_TEXT changed = c->discards_all ? NULL : changed_input(path);
    mr__results_walk(path, NULL, NULL, &tally);
    if ((changed || c->discards_all) && mr__jobdir_discard(path, c->workdir)) {
        c->freed_bytes += tally.bytes;
        if (changed)
            mr__say("the earlier run %s was removed; it could not be resumed, because its input %s has changed",
                    mr__jobdir_id(path), text_show(slice_str(changed)).text);
        else
            mr__say("the earlier run %s was removed, because this job needs its space", mr__jobdir_id(path));
    } else {
        c->kept_n++;
        c->kept_bytes += tally.bytes;
    }
}

bool mr__reclaim_runs(const char *output, const char *workdir)
{
    struct reclaiming c = {.workdir = workdir};
    uint64_t before = mr__reclaim_free_bytes(output);
    bool lacked = false;
    mr__jobdir_each_stopped(output, note_lack_of_space, &lacked); /* The run that says so may be the first to go. */
    mr__jobdir_each_stopped(output, reclaim_run, &c);
    if (c.kept_n || c.has_each) c.discards_all = lacked || mr__reclaim_is_needed(output, 2 * c.kept_bytes);
    if (c.discards_all) mr__jobdir_each_stopped(output, reclaim_run, &c);
    mr__reclaim_await(output, before, c.freed_bytes);
    return c.discards_all && c.has_each;
}
