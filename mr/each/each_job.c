/* each_job.c - what the coordinator does differently for `mr each` (each.h). */

#include <stdlib.h>

#include "mr/coordinator/losses.h"
#include "mr/coordinator/publication.h"
#include "mr/each/each.h"
#include "mr/each/naming.h"
#include "mr/plan/results.h"
#include "mr/each/update.h"
#include "mr/coordinator/kind.h"
#include "mr/each/leftovers.h"
#include "mr/util.h"
#include "util/listing.h"

static void list_commands(const struct run *r, struct buf *out)
{
    SCOPED_BUF command = {0};
    char **removals = mr__string_vector(buf_slice(&r->plan.update.removals));
    for (size_t i = 0; removals[i]; i++) {
        buf_printf(out, "# delete ");
        text_escape(out, slice_str(removals[i]), "");
        put_u8(out, '\n');
    }
    free(removals);
    for (size_t i = 0; i < r->plan.files_n; i++) {
        buf_clear(&command);
        mr__each_describe(&command, &r->job, &r->plan.files[i], r->o->output);
        text_escape(out, buf_slice(&command), "");
        put_u8(out, '\n');
    }
}

/* A resumed job accepts the file as it is now, because the user may have repaired it. */
static void refresh_input(struct plan *plan, size_t task)
{
    struct input_file *file = &plan->files[task];
    struct stat st;
    if (stat(file->path, &st) < 0) return;
    plan->bytes += (uint64_t)st.st_size - file->size;
    plan->splits[task].len = file->size = (uint64_t)st.st_size;
    file->mtime_ns = mr__mtime(&st);
}

/* The plan keeps the stamps from the start of the job. Only an update can check a file whose stamp has changed since.
 */
static bool has_same_input(const struct run *r, const struct journal_entry *entry)
{
    struct input_file now = r->plan.files[entry->task];
    uint64_t planned = now.stamp;
    struct stat st;
    if (r->update && stat(now.path, &st) == 0) now.stamp = mr__input_stamp(&st);
    return mr__each_is_current(&r->job, &now, planned, entry->digest);
}

static bool is_kept(const struct run *r, const struct journal_entry *entry, const struct counters *reported)
{
    struct mr_tally tally;
    if (reported->built_in[MR_SKIPPED] || !has_same_input(r, entry)) return false;
    SCOPED_TEXT directory = mr__results_directory(r->place.attempts, entry->task, entry->attempt);
    return mr__results_walk(directory, NULL, NULL, &tally) == 0 &&
           mr__results_complete(&tally, mr__results_reported(reported));
}

static bool is_since(struct timespec time, struct timespec start)
{
    return time.tv_sec != start.tv_sec ? time.tv_sec > start.tv_sec : time.tv_nsec >= start.tv_nsec;
}

/* Looks beside an input for a file that is named after it, and was written since its empty result was created. A live
 * log such as access.log changes beside access.log.1, but its directory does not. */
static bool explain_stray_result(const struct run *r, uint32_t task, struct buf *why)
{
    const char *input = r->plan.files[task].path, *name = basename(input);
    SCOPED_TEXT directory = mr__publication_directory(r, task),
                parent = str_printf("%.*s.", (int)(name - input), input);
    SCOPED_TEXT path = str_printf("%s/%s", directory, mr__input_result_name(&r->plan.files[task]));
    struct stat result, around, st;
    if (stat(path, &result) < 0 || stat(parent, &around) < 0) return false;
    LISTING(d, parent);
    while (listing_next(&d)) {
        if (strcmp(d.name, name) == 0 || !mr__naming_is_after(d.name, name)) continue;
        if (mr__starts_with(slice_str(name), slice_str(d.name)) && !is_since(around.st_mtim, result.st_mtim)) continue;
        if (fstatat(d.fd, d.name, &st, 0) < 0 || !S_ISREG(st.st_mode) || !is_since(st.st_ctim, result.st_mtim))
            continue;
        buf_printf(
            why,
            "all results are empty, because the command has written %s beside %s; write {out} where it takes its "
            "output file, or make it print the result, as gzip -c does",
            text_show(slice_str(d.name)).text, input);
        return true;
    }
    return false;
}

static bool replaces_results(const struct run *r)
{
    struct mr_manifest_entry old;
    for (size_t i = 0; r->update && i < r->plan.files_n; i++)
        if (mr__manifest_find(r->update->manifest, mr__input_result_name(&r->plan.files[i]), &old) && old.results.n)
            return true;
    return !r->update && r->o->replace;
}

/* A command may have nothing to write for some inputs. If that holds for all, it probably prints its result. */
static int check_no_file(const struct run *r, const struct counters *all, struct buf *why)
{
    SCOPED_BUF unused = {0};
    if (all->built_in[MR_OUTPUT_LINES] || all->built_in[MR_SKIPPED] >= r->plan.files_n || r->plan.unchanged_n) return 0;
    const char *output = r->update ? r->update->output : r->place.output;
    bool loses = replaces_results(r) && mr__losses_check_results(r, output, NULL, &unused) < 0;
    if (loses)
        buf_printf(why,
                   "will not delete results in %s: the command wrote no file for any input; make it write {out}, or "
                   "omit {out} to keep what it prints, or remove those results if that is right",
                   output);
    return loses ? -ECANCELED : 0;
}

int mr__each_check_empty(const struct run *r, const struct counters *all, struct buf *why)
{
    if (mr__each_names_output(&r->job)) return check_no_file(r, all, why);
    if (!r->plan.bytes || all->built_in[MR_OUTPUT_BYTES]) return 0;
    uint32_t task = 0;
    while (task < r->plan.files_n && r->of_maps[task].built_in[MR_SKIPPED]) task++;
    if (task < r->plan.files_n && explain_stray_result(r, task, why)) return -ECANCELED;
    if (!r->plan.unchanged_n)
        mr__say("warning: all results are empty, because the command has no {out} and wrote nothing to stdout");
    return 0;
}

/* ---- the kind ---- */

static int plan(struct run *r, uint64_t split_bytes, struct plan_options *how)
{
    how->names_results = true;
    how->is_update = r->settings->update;
    int rc = mr__run_plan_input(r, split_bytes, how);
    return rc < 0 ? rc : mr__each_check(&r->job, &r->plan, &r->why);
}

static int settle(struct run *r)
{
    if (r->o->resume) return r->job.update.recipe ? mr__update_resume(r) : 0;
    return r->settings->update ? mr__update_plan(r) : 0;
}

/* If a command without {out} prints nothing for any file, it writes its results elsewhere. */
static bool writes_elsewhere(const struct run *r)
{
    bool is_mute = r->plan.bytes && !mr__each_names_output(&r->job);
    for (size_t i = 0; i < r->plan.splits_n; i++) is_mute &= r->of_maps[i].built_in[MR_OUTPUT_BYTES] == 0;
    return is_mute;
}

static int publish(struct run *r, struct counters *all, struct mr_ticker *ticker, struct buf *why)
{
    if (r->update) return mr__update_publish(r, all, ticker, why);
    int rc = mr__each_check_empty(r, all, why);
    return rc < 0 ? rc : mr__publish_files(r, all, ticker, why);
}

static void close_update(struct run *r) { mr__update_close(r->update); }

const struct mr_run_kind mr__each_runs = {
    .units = "files",
    .existing_output_advice = ", or --update to run only new and changed files",
    .plan = plan,
    .settle = settle,
    .describe = list_commands,
    .describe_task = mr__each_describe,
    .refresh_input = refresh_input,
    .is_kept = is_kept,
    .writes_elsewhere = writes_elsewhere,
    .publish = publish,
    .close = close_update,
    .leftovers = {mr__leftovers_check, mr__leftovers_release, mr__leftovers_take, mr__leftovers_discard},
};
