/* chain.c - jobs one after the other (mr_chain(), chain.h). To everybody else a chain is a job: it has a job's
 * directory with a token (jobdir.h), is taken over, published and cancelled like one, and its tasks are jobs.
 *
 *   .OUT.mr-ID/job             what the jobs are (chainfile.h)
 *   .OUT.mr-ID/stage-1 ...     their outputs, each as whole as any output; it goes when the next one is there
 *   .OUT.mr-ID/.stage-1.mr-ID  their directories
 *
 * Happy path: for each job look whether the token is still ours, run the job, remove what it has read; then the last
 * one's output becomes the chain's.
 *
 * A coordinator that takes the chain over begins behind the last stage-I that is there, with the job for stage-(I+1)
 * that lives in the directory, or with a new one. One that was frozen between two looks at the token may still bring
 * one job to its end when it wakes up. That job's output appears under a name that is free only if its successor has
 * not come so far, and then it is what it would have made, or has gone past it, and then nobody looks at it: never
 * beyond the last stage that is there.
 *
 * Failure modes: those of jobs. */
#include "mr/plan/state/chain.h"

#include <stdlib.h>
#include <unistd.h>

#include "mr/coordinator/coord.h"
#include "mr/coordinator/fit.h"
#include "mr/coordinator/reclaim.h"
#include "mr/coordinator/resume.h"
#include "mr/plan/state/access.h"
#include "mr/coordinator/handoff.h"
#include "mr/define/define.h"
#include "mr/util.h"

struct chain {
    const struct mr_options *how; /* it is run: workers, addresses, --local, --json */
    const struct mr_settings *settings; /* of a new chain, one for each job; the first says how it is run */
    struct launch *launch;
    bool force;
    struct chainfile file;
    struct jobdir place;
    uint64_t began;
    int asked; /* to end, by this signal, while a job's output appeared */
    struct buf why;
    /* By job. A job that runs takes its description along, so these are found before the first one does. */
    uint32_t sources[MR_STAGES_MAX];
    bool may_have_totals[MR_STAGES_MAX];
};

static void chain_free(struct chain *c)
{
    mr__chainfile_free(&c->file);
    mr__jobdir_close(&c->place);
    buf_free(&c->why);
}

static int failed(struct chain *c)
{
    mr__progress_refused(c->how->json, buf_slice(&c->why));
    return MR_EXIT_FAILED;
}

/* ---- one job of it ---- */

/* Returns the directory of one of the chain's jobs, or NULL. The caller frees it. */
static char *find_stage(const struct chain *c, uint32_t i)
{
    SCOPED_BUF unused = {0};
    SCOPED_TEXT output = mr__chain_output(c->place.path, i);
    return mr__jobdir_find(output, &unused);
}

/* The directory of a finished job stays, and has its description with all that its plan has resolved. */
static int inherit(struct chain *c, uint32_t source, struct job *later, struct buf *words)
{
    struct jobfile planned = {0};
    SCOPED_TEXT path = find_stage(c, source);
    bool is_read = path && mr__jobfile_read(path, &planned);
    bool has_more = is_read && mr__handoff_resolve(&planned.job, later, words) && source;
    if (!is_read) buf_printf(&c->why, "cannot read the description of job %u in %s", source + 1, c->place.path);
    mr__jobfile_free(&planned);
    return !is_read ? -EIO : has_more ? inherit(c, c->sources[source], later, words) : 0;
}

static int run_stage(struct chain *c, uint32_t i)
{
    struct stage *s = &c->file.v[i];
    SCOPED_TEXT in = i ? mr__chain_output(c->place.path, i - 1) : NULL, out = mr__chain_output(c->place.path, i);
    SCOPED_TEXT begun = mr__chain_live_job(out);
    SCOPED_BUF rerun = {0}, words = {0};
    struct mr_options o = *c->how;
    struct in_chain chain = {begun ? NULL : &s->job, &c->place, i + 1, c->file.n, &c->asked, c->launch, c->may_have_totals[i]};

    int rc = i && mr__handoff_takes_columns(&s->job) && !begun ? inherit(c, c->sources[i], &s->job, &words) : 0;

    buf_printf(&rerun, "%.*s%s%s", (int)words.n - !!words.n, words.n ? (const char *)words.p + 1 : "", words.n ? " " : "",
               s->rerun ? s->rerun : ""); /* The job's own options come last, and so override those. */
    if (in) {
        buf_printf(&rerun, " --input ");
        text_shell_quote(&rerun, in);
    }
    put_u8(&rerun, 0);
    o.resume = begun;
    o.standby = o.replace = false;
    o.inputs = in ? (const char *const *)&in : (const char *const *)s->inputs;
    o.inputs_n = in ? 1 : s->inputs_n;
    if (!in && !c->how->resume && s->job.planning.selects) o.inputs = c->how->inputs; /* Patterns match them as written. */
    o.output = out;
    o.rerun = (const char *)rerun.p;
    o.split_bytes = s->split_bytes;
    if (!c->how->resume || !o.attempts) o.attempts = s->attempts;
    /* Its own each time: an earlier coordinator may be frozen while it makes one. */
    free(s->job.id);
    s->job.id = mr__job_id();
    int code = rc < 0 ? failed(c) : mr__run(&o, c->settings, &chain);
    if (code == MR_EXIT_OK && in) mr__rmtree(in);
    return code;
}

/* ---- all of it ---- */

static void say_published(const struct chain *c, unsigned long long skipped)
{
    SCOPED_BUF b = {0};
    if (c->how->json) {
        buf_printf(&b, "{\"event\": \"done\", \"seconds\": %.3f, \"stages\": %u",
                   (double)(mr__now() - c->began) / (double)NS_PER_S, c->file.n);
        mr__json_name(&b, "output", c->place.output);
        buf_printf(&b, ", \"skipped_records\": %llu}\n", skipped);
    } else {
        buf_printf(&b, "%s: made by %u jobs", c->place.output, c->file.n);
        if (skipped) buf_printf(&b, "; %llu bad record%s left out, see _skipped", skipped, skipped == 1 ? "" : "s");
        put_u8(&b, '\n');
    }
    (void)!file_write_all(1, b.p, b.n);
}

static int check_replace(struct chain *c, const char *output)
{
    return c->file.replace ? mr__output_replaceable(output, c->force, &c->why) : 0;
}

static int publish(struct chain *c)
{
    SCOPED_TEXT last = mr__chain_output(c->place.path, c->file.n - 1);
    struct counters account = {0};
    SCOPED_BUF unused = {0};
    mr__handoff_read_account(last, c->file.n, &account, &unused); /* If it cannot be read, publishing fails and says why. */
    uint64_t skipped = account.built_in[MR_SKIPPED];
    mr__counters_free(&account);
    int rc = check_replace(c, c->place.output);
    if (rc == 0) rc = mr__output_publish_all(&c->place, c->file.replace, last, &c->why);
    if (rc == -ESTALE) buf_printf(&c->why, "another coordinator has taken this job over, or it was cancelled");
    if (rc < 0) return failed(c);
    mr__output_clean(c->place.path);
    mr__jobdir_discard_dead(c->place.path, c->how->workdir);
    mr__access_hand_over_job(&c->place);
    say_published(c, skipped);
    return MR_EXIT_OK;
}

static int stopped(struct chain *c)
{
    mr__stopped_by(&c->why, c->asked);
    mr__write_file(c->place.own, "failed", buf_slice(&c->why));
    failed(c);
    if (!c->settings->pipes) mr__say_how_to_go_on(c->place.path, c->how->workdir);
    return MR_EXIT_FAILED;
}

/* Workers that wait for the next job leave when they see this file. A job that has begun writes it itself. */
static void note_failure(const struct chain *c, uint32_t stage)
{
    SCOPED_TEXT path = str_printf("%s/failed", c->place.own),
                text = str_printf("job %u of the chain failed", stage + 1);
    if (access(path, F_OK) < 0 && mr__jobdir_mine(&c->place) == 0) mr__write_file(c->place.own, "failed", slice_str(text));
}

static int run_each_stage(struct chain *c)
{
    int code = MR_EXIT_OK;
    for (uint32_t i = mr__chain_done(c->place.path, c->file.n); i < c->file.n && code == MR_EXIT_OK;) {
        int rc = mr__jobdir_beat(&c->place);
        if (rc < 0) {
            buf_printf(&c->why,
                       rc == -ESTALE ? "another coordinator has taken this job over, or it was cancelled: %s"
                                     : "cannot write to the chain's directory %s",
                       c->place.path);
            return failed(c);
        }
        if (c->asked) return stopped(c);
        code = run_stage(c, i);
        if (code == MR_EXIT_OK)
            i = (uint32_t)max_u64(i + 1, mr__chain_done(c->place.path, c->file.n));
        else
            note_failure(c, i);
    }
    return code == MR_EXIT_OK ? publish(c) : code;
}

static int run_stages(struct chain *c)
{
    for (uint32_t i = 1; i < c->file.n; i++) {
        c->sources[i] = mr__handoff_source(c->file.v, i);
        c->may_have_totals[i] = mr__handoff_may_have_totals(c->file.v, i);
    }
    c->launch = mr__launch_new(c->settings);
    int code = run_each_stage(c);
    mr__launch_end(c->launch, code == MR_EXIT_OK);
    return code;
}

/* ---- how it begins ---- */

static int make_stage(struct chain *c, struct mr_options o, uint32_t i)
{
    struct mr_settings x = c->settings[i];
    struct stage *s = &c->file.v[i];
    struct job *earlier = i ? &s[-1].job : NULL;
    SCOPED_BUF rerun = {0};
    struct buf *why = &c->why;
    bool asked_for_raw = x.extras.raw_input;
    if (!earlier && o.inputs_n == 0 && !x.selection.files_from) {
        buf_printf(why, "a job needs --input");
        return -EINVAL;
    }
    buf_printf(&rerun, "%s", o.rerun ? o.rerun : "");
    struct mr_query_settings query = x.query ? *x.query : (struct mr_query_settings){0};
    struct handoff h = {.earlier = earlier, .query = &query};
    for (uint32_t later = c->file.n; later-- > i;) h.needs_names = mr__handoff_needs_names(&c->settings[later], h.needs_names);
    for (uint32_t before = 0; before < i; before++) query.inherits_types |= mr__rules(&c->file.v[before].job.format)->types.n > 0;
    x.query = &query;
    if (i + 1 < c->file.n) x.pipes = 0;
    if (earlier) {
        h.source = &c->file.v[mr__handoff_source(c->file.v, i)].job;
        mr__handoff_options(&h, &o, &x, &rerun);
    }
    s->split_bytes = o.split_bytes;
    s->attempts = o.attempts;
    s->rerun = o.rerun ? mr__str(buf_slice(&rerun)) : NULL;
    s->inputs = xcalloc(o.inputs_n + 1, sizeof *s->inputs);
    for (size_t k = 0; !earlier && k < o.inputs_n; k++) s->inputs[s->inputs_n++] = file_absolute(o.inputs[k]);
    int rc = mr__job_make(&o, &x, &s->job, why);
    return rc == 0 && earlier ? mr__handoff_connect(earlier, &s->job, asked_for_raw, why) : rc;
}

/* The last job that writes CSV guards against formulas, unless a later one makes something else of its rows. */
static void place_formula_guard(struct chain *c)
{
    bool keeps_formulas = false;
    for (uint32_t i = 0; i < c->file.n; i++) keeps_formulas |= c->settings[i].keeps_formulas;
    uint32_t last = c->file.n - 1;
    while (last && !mr__writes_csv(&c->file.v[last].job.format) && mr__handoff_may_pass_csv(&c->file.v[last].job)) last--;
    struct format *f = &c->file.v[last].job.format;
    if (last < c->file.n - 1 && mr__writes_csv(f)) f->table.csv.keeps_formulas = keeps_formulas;
}

/* Everything that can be said to be wrong before hours of work is said then. */
static int make_stages(struct chain *c, const struct mr_options *v, size_t n)
{
    SCOPED_TEXT output = mr__output_path(v[n - 1].output);
    int rc = mr__output_check(output, v[n - 1].replace, &c->why);
    c->file = (struct chainfile){.v = xcalloc(n, sizeof *c->file.v), .n = (uint32_t)n, .replace = v[n - 1].replace};
    for (uint32_t i = 0; i < n && rc == 0; i++) rc = make_stage(c, v[i], i);
    if (rc == 0) place_formula_guard(c);
    c->force = c->file.v[n - 1].job.force;
    return rc < 0 ? rc : check_replace(c, v[n - 1].output);
}

/* The first job as a job of its own; of the others only the programs are known. */
static int dry_run(struct chain *c, const struct mr_options *v, size_t n)
{
    struct mr_options first = v[0];
    struct in_chain at = {.job = &c->file.v[0].job, .place = &c->place, .no = 1, .of = (uint32_t)n};
    first.dry_run = true;
    int code = mr__run(&first, c->settings, &at);
    for (size_t i = 1; i < n && code == MR_EXIT_OK; i++) {
        SCOPED_BUF b = {0};
        at.no++;
        mr__fit_job(&c->file.v[i].job, &v[i], c->settings);
        if (v[0].json) {
            mr__progress_plan(&c->file.v[i].job, &at, NULL, i + 1 == n ? v[i].output : NULL);
            continue;
        }
        buf_printf(&b, "then:\nmap:      %s\n", v[i].map);
        if (v[i].combine) buf_printf(&b, "combine:  %s\n", v[i].combine);
        buf_printf(&b, "reduce:   %s, %u reduce tasks\n", v[i].reduce, c->file.v[i].job.reducers);
        if (file_write_all(1, b.p, b.n) < 0) code = MR_EXIT_FAILED;
    }
    return code;
}

static int begin(struct chain *c, const struct mr_options *v, size_t n)
{
    SCOPED_BUF text = {0};
    const struct mr_options *last = &v[n - 1];
    SCOPED_TEXT id = mr__job_id(), output = mr__output_path(last->output),
                path = mr__jobdir_path(last->output, id, &c->why);
    int rc = path ? 0 : -EINVAL;

    if (rc == 0) rc = make_stages(c, v, n);
    if (rc == 0) {
        mr__reclaim_runs(output, last->workdir);
        for (size_t i = 0; i < n; i++) c->file.v[i].job.attempts = str_printf("%s/attempts", path);
        mr__chainfile_encode(&text, &c->file);
        rc = mr__jobdir_create(path, output, buf_slice(&text), last->workdir, &c->place, &c->why);
    }
    return rc;
}

/* If its first job was refused before it began, there is nothing to go on with. */
static void drop_if_unbegun(const struct chain *c)
{
    SCOPED_TEXT job = find_stage(c, 0);
    if (!job && !mr__chain_done(c->place.path, c->file.n)) mr__jobdir_abolish(c->place.path, c->place.epoch);
}

int mr_run_with(const struct mr_options *o, const struct mr_extras *x) { return mr_chain_with(o, x, 1); }

int mr_run(const struct mr_options *o) { return mr_run_with(o, NULL); }

int mr_chain(const struct mr_options *v, size_t n) { return mr_chain_with(v, NULL, n); }

int mr_chain_with(const struct mr_options *v, const struct mr_extras *x, size_t n)
{
    struct mr_settings *settings = xcalloc(n, sizeof *settings);
    for (size_t i = 0; x && i < n; i++) settings[i].extras = x[i];
    int code = mr_run_jobs(v, settings, n);
    free(settings);
    return code;
}

static int run_new(const struct mr_options *v, const struct mr_settings *settings, size_t n, bool dry)
{
    check(n > 1 && n <= MR_STAGES_MAX);
    struct chain c = {.how = v, .settings = settings, .place = {.journal = -1, .beat = -1}, .began = mr__now()};
    int code, rc = dry ? make_stages(&c, v, n) : begin(&c, v, n);
    if (rc < 0)
        code = failed(&c);
    else
        code = dry ? dry_run(&c, v, n) : run_stages(&c);
    if (rc == 0 && !dry && code != MR_EXIT_OK) drop_if_unbegun(&c);
    if (rc == 0 && !dry && code != MR_EXIT_OK && settings->pipes) mr__jobdir_abolish(c.place.path, c.place.epoch);
    chain_free(&c);
    return code;
}

/* ---- how it is gone on with ---- */

static void repath_list(struct buf *paths, const struct moved *m)
{
    char **before = mr__string_vector(buf_slice(paths));
    buf_clear(paths);
    for (char **path = before; *path; path++) {
        SCOPED_TEXT here = mr__repath(*path, m);
        buf_append(paths, here, strlen(here) + 1);
    }
    free(before);
}

/* The directory may have another name here than where the chain began. */
static void adopt(struct chain *c, const char *path)
{
    SCOPED_TEXT from = mr__job_home(&c->file.v[0].job);
    struct moved m = mr__moved(from, path);
    mr__repath_in(&c->place.output, &m);
    for (uint32_t i = 0; i < c->file.n; i++) {
        struct stage *s = &c->file.v[i];
        mr__repath_in(&s->job.cwd, &m);
        for (uint32_t k = 0; k < s->job.files.count; k++) mr__repath_in(&s->job.files.paths[k], &m);
        for (uint32_t k = 0; k < s->inputs_n; k++) mr__repath_in(&s->inputs[k], &m);
        repath_list(&s->job.format.table.join.other.paths, &m);
    }
}

/* What an earlier coordinator was about to remove when it died. */
static void clean_job(void *arg, const char *path)
{
    if (mr__jobdir_state(path) == JOB_DONE) mr__output_clean(path);
}

/* The input of a finished job is gone, so the job cannot run again with a changed program. */
static int check_finished(struct chain *c, uint32_t i)
{
    SCOPED_TEXT path = find_stage(c, i);
    uint32_t epochs = path ? mr__jobdir_last_epoch(path) + 1 : 0;
    const struct job *j = &c->file.v[i].job;
    struct valid_epochs valid = mr__fingerprint_compare(j, path, epochs);
    bool changed = path && valid.reduce == epochs;
    if (changed)
        buf_printf(&c->why, "a program of job %u has changed since that job finished; start the chain again, or add "
                            "--force to keep the old program's result", i + 1);
    return changed ? -ECANCELED : 0;
}

static int check_resumed(struct chain *c)
{
    uint32_t done = mr__chain_done(c->place.path, c->file.n);
    int rc = 0;
    for (uint32_t i = 0; i < done && rc == 0 && !c->force; i++) rc = check_finished(c, i);
    for (uint32_t i = done; i < c->file.n && rc == 0; i++) rc = mr__job_set_limits(&c->file.v[i].job, c->how, &c->why);
    return rc;
}

static int take_and_run(struct chain *c, const char *path)
{
    int rc = mr__resume_turn(path, c->how->standby, c->file.v[0].job.beat_ns, &c->place, &c->why);
    if (rc == -EALREADY) return mr__resume_say_done(c->how->resume, path, &c->why) < 0 ? failed(c) : MR_EXIT_OK;
    if (rc < 0) return failed(c);
    adopt(c, path);
    if (check_resumed(c) < 0) return failed(c);
    c->file.replace |= c->how->replace;
    c->force |= c->file.v[c->file.n - 1].job.force;
    mr__jobdir_each(path, clean_job, NULL);
    mr__say("resuming the chain %s in epoch %u: %u of %u jobs are done", mr__jobdir_id(path), c->place.epoch,
            mr__chain_done(path, c->file.n), c->file.n);
    return run_stages(c);
}

/* Returns false if o->resume names no chain. */
static bool resume(const struct mr_options *o, const struct mr_settings *settings, int *code)
{
    struct chain c = {.how = o, .settings = settings, .force = settings->extras.force,
                      .place = {.journal = -1, .beat = -1}, .began = mr__now()};
    SCOPED_TEXT path = mr__jobdir_find(o->resume, &c.why);
    bool is = path && mr__chain_read(path, &c.file) && !c.file.is_outdated;
    if (is) *code = take_and_run(&c, path);
    chain_free(&c);
    return is;
}

int mr_run_jobs(const struct mr_options *options, const struct mr_settings *settings, size_t n)
{
    int code;
    bool is_dry = false;
    for (size_t i = 0; i < n; i++) is_dry |= options[i].dry_run;
    if (!options->resume && !is_dry) mr_note_new_run(options[n - 1].output);
    if (n != 1) return run_new(options, settings, n, is_dry);
    return options->resume && resume(options, settings, &code) ? code : mr__run(options, settings, NULL);
}
