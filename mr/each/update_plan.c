/* update_plan.c - compares the input and the output with the manifest (update.h). */
#include "mr/each/update.h"

#include <stdlib.h>

#include "mr/each/update_files.h"
#include "mr/coordinator/losses.h"
#include "mr/coordinator/reclaim.h"
#include "mr/each/update_absent.h"
#include "mr/each/each.h"
#include "mr/plan/state/jobfile.h"
#include "mr/job/name_map.h"
#include "mr/plan/omitted.h"
#include "mr/plan/results.h"
#include "mr/job/warning.h"
#include "mr/util.h"

/* Returns the set of the results in a manifest that have another name than their input. The caller frees it. */
static struct omap *renamed_results(const struct mr_manifest *manifest)
{
    struct omap *results = omap_new();
    struct mr_manifest_entry e;
    for (size_t cursor = 0; mr__manifest_next(manifest, &cursor, &e);) {
        for (struct mr_made made; *e.input && mr__made_next(&e.results, &made);)
            if (made.size && strcmp(made.name, e.input) != 0) mr__name_put(results, slice_str(made.name), made.size);
    }
    return results;
}

/* Returns true if the file is new to the update, and a copy of the one of those results that has its name. */
static bool is_copy_of_result(const struct mr_update *u, const struct omap *results, const struct input_file *file)
{
    const char *name = mr__input_result_name(file);
    struct mr_manifest_entry e;
    uint64_t size;
    if (!mr__name_get(results, slice_str(name), &size) || size != file->size) return false;
    if (mr__manifest_find(u->manifest, name, &e)) return false;
    SCOPED_TEXT result = str_printf("%s/%s", u->output, name);
    return mr__have_same_bytes(file->path, result);
}

#define CLOCK_SLACK_S 2 /* between the mtimes of files that were written one after the other */

struct comparison {
    struct run *run;
    struct omap *present; /* the files of the output, as struct mr_made encodes them */
    struct omap *inputs;  /* the selected names */
    struct buf listing;   /* the files of the output, apart from the job's records */
    struct buf records;   /* for the manifest */
    struct slice adopted; /* the results of a plain job, while they are being recorded */
    struct mr_origins *origins;
    struct buf superseded; /* update_absent.h */
    size_t of_old_scripts;
};

static int note_present(void *arg, const struct mr_result *file)
{
    struct comparison *c = arg;
    size_t at = c->listing.n;
    if (mr__is_output_record(file->name)) return 0;
    mr__made_put(&c->listing, file->name, file->st);
    mr__name_put(c->present, slice_after(buf_slice(&c->listing), at), 0);
    return 0;
}

/* A job's directory has the paths of its inputs, but does not tell which disk was mounted there. */
static void record_root(struct comparison *c, struct mr_manifest_entry e, const struct input_file *file)
{
    SCOPED_TEXT root = mr__str(slice_of(file->path, strlen(file->path) - strlen(mr__input_result_name(file)) - 1));
    struct mr_origin found = mr__origins_find(c->origins, root, slice_str(""));
    SCOPED_BUF origin = {0};
    mr__origin_put(&origin, &(struct mr_origin){.root = root, .mount = "", .root_id = found.root_id});
    e.origin = buf_slice(&origin);
    mr__manifest_put(&c->records, &e);
}

/* The origin of the entry "" only marks that every input of the plain job has an entry. */
static void learn_from_plain_job(struct comparison *c, const struct plan *old)
{
    for (const struct input_file *file = old->files; file < old->files + old->files_n; file++) {
        struct mr_manifest_entry e = {
            .input = mr__input_result_name(file), .version = mr__input_version(file), .recipe = MR_PLAIN_RECIPE};
        record_root(c, e, file);
    }
    if (old->files_n) record_root(c, (struct mr_manifest_entry){.input = "", .results = c->adopted}, old->files);
}

static void learn_from_update(struct comparison *c, const struct plan *old)
{
    struct mr_manifest_entry e;
    for (const struct input_file *file = old->files; file < old->files + old->files_n; file++)
        if (mr__manifest_find(c->run->update->manifest, mr__input_result_name(file), &e) && !e.origin.n &&
            e.version == mr__input_version(file))
            record_root(c, e, file);
}

static time_t time_of(const char *directory, const char *name)
{
    SCOPED_TEXT path = str_printf("%s/%s", directory, name);
    struct stat st;
    return stat(path, &st) == 0 ? st.st_mtime : 0;
}

/* Another output may have been moved to the place of the one that the job wrote. */
static bool has_written(const char *job, const char *output)
{
    time_t sealed = time_of(output, "_counters");
    return sealed + CLOCK_SLACK_S >= time_of(job, "job") && sealed <= time_of(job, "result") + CLOCK_SLACK_S;
}

static void learn_from_job(void *arg, const char *job)
{
    struct comparison *c = arg;
    struct jobfile f = {0};
    SCOPED_TEXT output = mr__jobdir_output(job);
    bool is_ours = output && strcmp(basename(output), basename(c->run->update->output)) == 0;
    if (!is_ours || mr__jobdir_state(job) != JOB_DONE) return;
    if (mr__jobfile_read(job, &f) && mr__maps_are_final(&f.job)) {
        if (f.job.update.recipe)
            learn_from_update(c, &f.plan);
        else if (c->adopted.n && has_written(job, c->run->update->output))
            learn_from_plain_job(c, &f.plan);
    }
    mr__jobfile_free(&f);
}

/* Only the directory of the job that made a result can supply an origin that the manifest lacks. */
static void learn_origins(struct comparison *c)
{
    SCOPED_TEXT parent = mr__str(mr__parent(c->run->update->output));
    mr__jobdir_each(parent, learn_from_job, c);
}

static bool lacks_origins(const struct mr_manifest *manifest)
{
    struct mr_manifest_entry e;
    for (size_t cursor = 0; mr__manifest_next(manifest, &cursor, &e);)
        if (*e.input && !e.origin.n) return true;
    return false;
}

/* The checksum of an output without a manifest shows that a job made its files. Hidden ones may have been added. */
static bool inherit(struct comparison *c, bool with_hidden)
{
    struct slice rest = buf_slice(&c->listing);
    SCOPED_BUF results = {0};
    uint64_t checksum = 0;
    for (struct mr_made made; mr__made_next(&rest, &made);) {
        if (!with_hidden && (*made.name == '.' || strstr(made.name, "/."))) continue;
        put_bytes(&results, made.encoded);
        if (!made.is_directory) checksum += mr__results_hash(made.name, made.size);
    }
    bool sealed = mr__results_have_seal(c->run->update->output, checksum);
    if (sealed) {
        c->adopted = buf_slice(&results);
        mr__manifest_put(&c->records, &(struct mr_manifest_entry){.input = "", .results = c->adopted});
        learn_origins(c);
        c->adopted = (struct slice){0};
    }
    return sealed;
}

/* The listing may have ended early, at a directory of another user. */
static bool has_result(struct comparison *c, const struct mr_made *made)
{
    if (mr__name_get(c->present, made->encoded, NULL)) return true;
    SCOPED_TEXT path = str_printf("%s/%s", c->run->update->output, made->name);
    struct stat st;
    bool exists = lstat(path, &st) == 0 && S_ISDIR(st.st_mode) == made->is_directory;
    if (exists && !mr__made_matches(made, &st)) {
        exists = !c->run->job.force;
        if (exists)
            mr__warn(&c->run->plan.warnings,
                     "%s has changed since the job made it, and is kept; to make it again, move it away", path);
    }
    return exists;
}

static bool is_unchanged(struct comparison *c, const struct input_file *file, struct slice origin)
{
    const struct job *j = &c->run->job;
    struct mr_manifest_entry e;
    if (!mr__manifest_find(c->run->update->manifest, mr__input_result_name(file), &e)) return false;
    if (e.recipe != j->update.recipe || e.version != mr__input_version(file)) return false;
    if (!mr__each_is_current(j, file, e.stamp, e.digest)) return false;
    if (e.scripts != j->update.scripts) {
        c->of_old_scripts++;
        return false;
    }
    struct slice rest = e.results;
    for (struct mr_made made; mr__made_next(&rest, &made);)
        if (!has_result(c, &made)) return false;
    if (e.stamp == file->stamp && slice_eq(e.origin, origin)) return true;
    e.origin = origin;
    e.stamp = file->stamp; /* The next run need not read the file again. */
    mr__manifest_put(&c->records, &e);
    return true;
}

static void warn_of_namesake(struct comparison *c, const struct input_file *file, const struct mr_origin *now)
{
    const char *name = mr__input_result_name(file);
    struct mr_manifest_entry e;
    struct mr_origin then;
    if (!mr__manifest_find(c->run->update->manifest, name, &e) || !mr__origin_get(e.origin, &then)) return;
    if (strcmp(then.root, now->root) == 0 || (then.root_id && then.root_id == now->root_id)) return;
    if (mr__origin_has(&then, name) && (then.left_in || !mr__plan_has_root(&c->superseded, then.root)))
        mr__warn(&c->run->plan.warnings,
                 "the results of %s replace those of %s/%s, which has the same name; to keep both, give each its own "
                 "--output",
                 file->path, then.left_in ? then.left_in : then.root, name);
}

/* The manifest knows an input only by its name, so --skip-bad cannot choose between two. */
static int collect_names(struct comparison *c)
{
    const struct plan *p = &c->run->plan;
    for (uint64_t i = 0, first; i < p->files_n; i++) {
        struct slice name = slice_str(mr__input_result_name(&p->files[i]));
        if (mr__name_get(c->inputs, name, &first)) {
            buf_printf(&c->run->why, "%s and %s have the same name; give --input a directory above both",
                       p->files[first].path, p->files[i].path);
            return -EEXIST;
        }
        mr__name_put(c->inputs, name, i);
    }
    return 0;
}

static void drop_unchanged(struct comparison *c, struct mr_ticker *ticker)
{
    struct plan *p = &c->run->plan;
    SCOPED_BUF origin = {0};
    struct omap *results = renamed_results(c->run->update->manifest);
    uint32_t kept = 0;
    check(p->splits_n == p->files_n);
    for (size_t i = 0; i < p->files_n; i++) {
        struct input_file file = p->files[i];
        struct mr_origin now = mr__origins_of_input(c->origins, &file);
        buf_clear(&origin);
        mr__origin_put(&origin, &now);
        bool is_copy = is_copy_of_result(c->run->update, results, &file);
        if (is_copy)
            mr__warn(&p->warnings, "%s is a copy of a result of this job and was not read; --exclude it", file.path);
        if (is_copy || is_unchanged(c, &file, buf_slice(&origin))) {
            p->unchanged_n += !is_copy;
            p->bytes -= file.size;
            free(file.path);
        } else {
            warn_of_namesake(c, &file, &now);
            put_slice32(&p->update.origins, buf_slice(&origin));
            p->splits[kept] = (struct split){.file = kept, .len = file.size};
            p->files[kept++] = file;
        }
        mr__ticker_count(ticker);
    }
    omap_free(results);
    p->files_n = p->splits_n = c->run->job.maps = kept;
    if (c->of_old_scripts)
        mr__say("the command's script has changed, so %zu file%s again", c->of_old_scripts,
                c->of_old_scripts == 1 ? " runs" : "s run");
}

static uint64_t deleted_bytes(const struct run *r)
{
    char **deleted = mr__string_vector(buf_slice(&r->plan.deleted));
    uint64_t bytes = 0;
    for (size_t i = 0; deleted[i]; i++) {
        struct mr_manifest_entry e;
        mr__manifest_find(r->update->manifest, deleted[i], &e);
        for (struct mr_made made; mr__made_next(&e.results, &made);) bytes += made.size;
    }
    struct slice obsolete = buf_slice(&r->plan.update.obsolete);
    for (struct mr_made made; mr__made_next(&obsolete, &made);) bytes += made.size;
    free(deleted);
    return bytes;
}

/* The size of the new results is not known, so twice their input, or twice the obsolete ones, stands in for it. */
static void make_space(struct run *r)
{
    const char *output = r->update->output;
    if (r->o->dry_run || !r->job.update.deletes || !(r->plan.deleted.n || r->plan.update.obsolete.n)) return;
    uint64_t bytes = deleted_bytes(r);
    if (!mr__reclaim_is_needed(output, r->plan.files_n ? 2 * max_u64(bytes, r->plan.bytes) : 0)) return;
    uint64_t before = mr__reclaim_free_bytes(output);
    mr__say("space is short, so the results of deleted inputs are removed first");
    mr__update_remove_deleted(r);
    mr__reclaim_await(output, before, bytes);
}

static int compare(struct comparison *c, struct mr_ticker *ticker)
{
    struct run *r = c->run;
    struct mr_manifest_entry first;
    int rc = collect_names(c);
    if (rc < 0) return rc;
    bool listed = mr__results_walk(r->update->output, note_present, c, NULL) == 0;
    if (listed && !mr__manifest_next(r->update->manifest, &(size_t){0}, &first) && !inherit(c, true)) inherit(c, false);
    if (lacks_origins(r->update->manifest)) learn_origins(c);
    rc = mr__update_append(r->update, &c->records, &r->why);
    if (rc == 0) rc = mr__update_judge_absent(r, c->inputs, c->origins, &c->records, &c->superseded);
    if (rc < 0) return rc;
    drop_unchanged(c, ticker);
    make_space(r);
    return mr__update_append(r->update, &c->records, &r->why);
}

int mr__update_plan(struct run *r)
{
    struct comparison c = {.run = r, .present = omap_new(), .inputs = omap_new(), .origins = mr__origins_new()};
    struct mr_ticker *ticker = mr__ticker_start("comparing", r->plan.files_n, NULL);
    SCOPED_TEXT valid = mr__jobdir_path(r->o->output, r->job.id, &r->why);
    r->job.update.recipe = mr__fingerprint_recipe(&r->job);
    r->job.update.scripts = mr__fingerprint_scripts(&r->job);
    int rc = valid ? mr__losses_check_apart(&r->plan, r->o->output, &r->why) : -EINVAL;
    if (rc == 0) rc = mr__update_open(r, r->o->output);
    if (rc == 0) rc = compare(&c, ticker);
    mr__ticker_stop(ticker);
    omap_free(c.present);
    omap_free(c.inputs);
    mr__origins_free(c.origins);
    buf_free(&c.listing);
    buf_free(&c.records);
    buf_free(&c.superseded);
    return rc;
}

int mr__update_resume(struct run *r)
{
    if (r->job.update.recipe == mr__fingerprint_recipe(&r->job) &&
        r->job.update.scripts == mr__fingerprint_scripts(&r->job))
        return mr__update_open(r, r->place.output);
    buf_printf(&r->why,
               "a script or --file has changed since this update began; repeat its command instead of resuming it");
    return -ESTALE;
}
