/* progress.c - progress.h. Everything a person reads goes to stderr; JSON events, one object a line, and the last line
 * of a job go to stdout. */
#include "mr/coordinator/progress.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "mr/coordinator/coord.h"
#include "mr/plan/cut.h"
#include "mr/job/warning.h"
#include "mr/coordinator/kind.h"
#include "mr/util.h"

#define TERMINAL_NS  (100 * NS_PER_MS)
#define LINES_NS     (2 * NS_PER_S)
#define PLANNING_NS  (500 * NS_PER_MS) /* shorter planning shows no progress */
#define BAR          24u
#define FILE_WEIGHT  (64 * KIB)
#define BAR_MIN      4u
#define COLUMNS      80u   /* of a terminal that does not say */
#define STDERR_SHOWN 8192u /* of a failed task's stderr, its end */

static double seconds(const struct progress *p) { return (double)(mr__now() - p->began) / (double)NS_PER_S; }

/* In bytes per second. */
static double rate(const struct progress *p)
{
    double s = seconds(p);
    return s > 0 ? (double)p->bytes / s : 0;
}

static const char *s_of(uint64_t n) { return n == 1 ? "" : "s"; }

struct size_text mr__size_text(double bytes)
{
    static const char *const units[] = {"bytes", "kB", "MB", "GB", "TB", "PB"};
    struct size_text size;
    unsigned unit = 0;
    for (; bytes >= 999.5 && unit + 1 < sizeof units / sizeof *units; unit++) bytes /= 1000;
    snprintf(size.text, sizeof size.text, "%.*f %s", unit && bytes < 9.95 ? 1 : 0, bytes,
             unit == 0 && bytes == 1 ? "byte" : units[unit]);
    return size;
}

static void put_event(struct buf *b, const struct progress *p, const char *event)
{
    buf_printf(b, "{\"event\": \"%s\", \"seconds\": %.3f", event, seconds(p));
    if (p->stages) buf_printf(b, ", \"stage\": %u, \"stages\": %u", p->stage, p->stages);
}

static void print(int fd, struct buf *b)
{
    (void)!file_write_all(fd, b->p, b->n);
    buf_free(b);
}

/* "job 2 of 3", in a chain. */
static void put_stage(struct buf *b, const struct progress *p, const char *behind)
{
    if (p->stages) buf_printf(b, "job %u of %u%s", p->stage, p->stages, behind);
}

/* It cannot clear a line. */
static bool is_dumb(void)
{
    const char *term = getenv("TERM");
    return term && strcmp(term, "dumb") == 0;
}

void mr__progress_planning(struct progress *p, bool json)
{
    *p = (struct progress){.terminal = !json && isatty(2) && !is_dumb(), .began = mr__now()};
}

/* This goes to stderr even with --json, where "start" remains the first event. */
void mr__progress_planned(void *progress, size_t files, uint64_t scanned_bytes)
{
    struct progress *p = progress;
    struct buf b = {0};

    if (mr__now() < (p->shown ? mr__progress_next(p) : p->began + PLANNING_NS)) return;
    p->printed = mr__now();
    p->shown = true;
    buf_printf(&b, "%splanning: %zu file%s found", p->terminal ? "\r" : "", files, s_of(files));
    if (scanned_bytes) buf_printf(&b, ", %s of CSV scanned", mr__size_text((double)scanned_bytes).text);
    buf_printf(&b, p->terminal ? "\033[K" : "\n");
    print(2, &b);
}

/* Frees `lines`. */
static void print_warnings(struct progress *p, struct buf *lines)
{
    struct slice rest = buf_slice(lines);
    for (struct slice w; mr__warnings_next(&rest, &w);) mr__progress_note(p, "warning: %.*s", (int)w.n, w.p);
    buf_free(lines);
}

void mr__progress_warnings(struct progress *p)
{
    struct buf lines = {0};
    mr__notices_rest(&p->notices, &lines);
    print_warnings(p, &lines);
}

void mr__progress_new_warnings(struct progress *p)
{
    struct buf lines = {0};
    mr__notices_new(&p->notices, &lines);
    print_warnings(p, &lines);
}

static bool has_pipeline(const struct job *j)
{
    if (mr__maps_are_final(j)) return false;
    return strchr(j->map, '|') || strchr(j->reduce, '|') || (j->combine && strchr(j->combine, '|'));
}

static void announce(struct progress *p, const char *id, size_t files, uint64_t bytes)
{
    struct buf b = {0};
    if (p->json) {
        put_event(&b, p, "start");
        buf_printf(&b, ", \"job\": \"%s\", \"files\": %zu, \"bytes\": %llu, \"map_tasks\": %u, \"reduce_tasks\": %u",
                   id, files, (unsigned long long)bytes, p->maps, p->reduces);
        mr__json_name(&b, "directory", p->directory);
        buf_printf(&b, "}\n");
        print(1, &b);
    } else if (p->each) {
        mr__progress_note(p, "job %s: %zu file%s, %s; %s", id, files, s_of(files),
                          mr__size_text((double)bytes).text, p->directory);
    } else {
        put_stage(&b, p, ", ");
        buf_printf(&b, "job %s: %zu file%s, %s, %u map and %u reduce task%s; %s\n", id, files,
                   s_of(files), mr__size_text((double)bytes).text, p->maps, p->reduces,
                   s_of(p->reduces), p->directory);
        print(2, &b);
    }
}

void mr__progress_begin(struct progress *p, const struct run *r)
{
    const struct plan *plan = &r->plan;
    *p = (struct progress){.json = r->o->json,
                           .terminal = !r->o->json && isatty(2) && !is_dumb(),
                           .each = mr__maps_are_final(&r->job),
                           .output = r->o->output,
                           .directory = r->place.path,
                           .phase = "",
                           .stage = r->chain ? r->chain->no : 0,
                           .stages = r->chain ? r->chain->of : 0,
                           .maps = (uint32_t)plan->splits_n,
                           .reduces = r->job.reducers,
                           .plan = plan,
                           .update = r->update ? &r->job : NULL,
                           .notices = {.warnings = &plan->warnings, .holds_failures = !r->o->json},
                           .excerpts = &r->excerpts,
                           .has_unchecked_pipeline = !r->job.format.pipefail && has_pipeline(&r->job),
                           .began = mr__now()};
    p->printed = p->began;
    for (size_t i = 0; p->each && r->restored[SCHED_MAP] && i < plan->files_n; i++) {
        if (!r->restored[SCHED_MAP][i].done) continue;
        p->kept_files++;
        p->kept_bytes += plan->files[i].size;
    }
    announce(p, r->job.id, plan->files_n, plan->bytes);
}

void mr__progress_bytes(struct progress *p, uint64_t bytes) { p->bytes += bytes; }

uint64_t mr__progress_next(const struct progress *p) { return p->printed + (p->terminal ? TERMINAL_NS : LINES_NS); }

/* ---- how far, how fast, how long ---- */

static void look_at_phase(struct progress *p, const struct sched_facts *f)
{
    const char *phase = f->maps_done + f->awaited < p->maps || (f->maps_done < p->maps && f->reduces_done < p->reduces)
                            ? "map"
                        : f->reduces_done < p->reduces ? "reduce"
                                                       : "publish";
    if (strcmp(phase, p->phase) == 0) return;
    p->phase = phase;
    p->phase_began = mr__now();
    p->phase_bytes = p->bytes;
    p->phase_done = strcmp(phase, "map") == 0 ? f->maps_done : f->reduces_done;
}

/* Of what this phase had to do when it began; 0 to 1. */
static double fraction(const struct progress *p, const struct sched_facts *f)
{
    bool map = strcmp(p->phase, "map") == 0;
    uint32_t done = map ? f->maps_done : f->reduces_done, all = map ? p->maps : p->reduces;
    double by_tasks = all > p->phase_done && done > p->phase_done
                          ? (double)(done - p->phase_done) / (double)(all - p->phase_done)
                          : 0;
    /* Bytes are the finer measure, where all of them are still to be read. */
    double by_bytes =
        map && p->plan->bytes && p->phase_done == 0 ? (double)(p->bytes - p->phase_bytes) / (double)p->plan->bytes : 0;
    return by_bytes > by_tasks && by_bytes < 1 ? by_bytes : by_tasks;
}

/* A file counts by its size, and by the cost of starting its command. */
static double seconds_left_for_files(const struct progress *p, const struct sched_facts *f)
{
    double done = (double)p->bytes + (double)(f->maps_done - p->kept_files) * FILE_WEIGHT;
    double all = (double)(p->plan->bytes - p->kept_bytes) + (double)(p->maps - p->kept_files) * FILE_WEIGHT;
    return done > 0 ? seconds(p) * (all - done) / done : -1;
}

/* Of this phase; negative: not known. */
static double seconds_left(const struct progress *p, const struct sched_facts *f)
{
    if (p->each) return seconds_left_for_files(p, f);
    double x = fraction(p, f), s = (double)(mr__now() - p->phase_began) / (double)NS_PER_S;
    return x > 0 ? s * (1 - x) / x : -1;
}

static void put_left(struct buf *b, const struct progress *p, const struct sched_facts *f)
{
    double left = seconds_left(p, f);
    if (left < 0) return;
    buf_printf(b, left < 90 ? ", %.0f s left" : ", %.0f min left", left < 90 ? left : left / 60);
    if (!p->each) buf_printf(b, " of %s", p->phase);
}

static void put_counts(struct buf *b, const struct progress *p, const struct sched_facts *f, const char *gap)
{
    if (p->each)
        buf_printf(b, "%u/%u files", f->maps_done, p->maps);
    else
        buf_printf(b, "map %u/%u%sreduce %u/%u", f->maps_done, p->maps, gap, f->reduces_done, p->reduces);
    buf_printf(b, "%s%u worker%s%s%s/s", gap, f->workers, s_of(f->workers), gap, mr__size_text(rate(p)).text);
}

void mr__progress_text(struct progress *p, const struct sched_facts *f, bool json, struct buf *b)
{
    look_at_phase(p, f);
    if (!json) {
        put_stage(b, p, ", ");
        if (!p->each) buf_printf(b, "%s: ", p->phase);
        put_counts(b, p, f, ", ");
        buf_printf(b, ", %.1f s", seconds(p));
        put_left(b, p, f);
        buf_printf(b, "\n");
        return;
    }
    put_event(b, p, "progress");
    buf_printf(b,
               ", \"phase\": \"%s\", \"maps_done\": %u, \"map_tasks\": %u, \"reduces_done\": %u, \"reduce_tasks\": %u, "
               "\"workers\": %u, \"running\": %u, \"bytes\": %llu, \"total_bytes\": %llu, \"bytes_per_second\": %.0f, "
               "\"failed_attempts\": %u, \"lost_attempts\": %u, \"backup_attempts\": %u, \"seconds_left\": ",
               p->phase, f->maps_done, p->maps, f->reduces_done, p->reduces, f->workers, f->busy,
               (unsigned long long)p->bytes, (unsigned long long)p->plan->bytes, rate(p), f->failed, f->lost, f->backups);
    double left = seconds_left(p, f);
    if (left < 0)
        buf_printf(b, "null}\n");
    else
        buf_printf(b, "%.1f}\n", left);
}

/* Asked each time: windows change. */
static uint32_t columns(void)
{
    struct winsize w = {0};
    return ioctl(2, TIOCGWINSZ, &w) == 0 && w.ws_col ? w.ws_col : COLUMNS;
}

/* Of all tasks, 0 to 1. */
static double tasks_done(const struct progress *p, const struct sched_facts *f)
{
    double all = p->maps + p->reduces, done = f->maps_done + f->reduces_done;
    if (strcmp(p->phase, "map") == 0 && p->plan->bytes && fraction(p, f) > (double)f->maps_done / (double)p->maps)
        done = fraction(p, f) * p->maps;
    return all > 0 ? done / all : 1;
}

/* One line that does not touch the last column, where terminals differ: words as far as they fit, and a bar if there is
 * room. */
static void put_bar(struct buf *b, const struct progress *p, const struct sched_facts *f)
{
    SCOPED_BUF words = {0};
    put_stage(&words, p, "  ");
    put_counts(&words, p, f, "  ");
    put_left(&words, p, f);

    uint32_t room = columns() - 1, n = (uint32_t)min_u64(words.n, room);
    uint32_t bar = room >= n + 3 + BAR_MIN ? (uint32_t)min_u64(BAR, room - n - 3) : 0;
    uint32_t filled = (uint32_t)(tasks_done(p, f) * bar);
    buf_printf(b, "\r");
    if (bar) put_u8(b, '[');
    for (uint32_t i = 0; i < bar; i++) put_u8(b, i < filled ? '#' : '.');
    if (bar) buf_printf(b, "] ");
    put_bytes(b, slice_of(words.p, n));
    buf_printf(b, "\033[K");
}

void mr__progress_show(struct progress *p, const struct sched_facts *f)
{
    struct buf b = {0};
    uint32_t done = f->maps_done + f->reduces_done;

    if (mr__now() < mr__progress_next(p)) return;
    p->printed = mr__now();
    mr__notices_due(&p->notices, p->printed, &b);
    print_warnings(p, &b);
    if (!p->terminal && done == p->last_done && p->shown && !f->over) return;
    p->shown = true;
    p->last_done = done;
    look_at_phase(p, f);
    if (p->terminal)
        put_bar(&b, p, f);
    else
        mr__progress_text(p, f, p->json, &b);

    print(p->json ? 1 : 2, &b);
}

void mr__progress_clear(struct progress *p)
{
    if (p->terminal && p->shown) (void)!file_write_all(2, "\r\033[K", 4);
}

void mr__progress_note(struct progress *p, const char *format, ...)
{
    struct buf b = {0};
    char line[5000];
    va_list args;

    va_start(args, format);
    vsnprintf(line, sizeof line, format, args);
    va_end(args);
    if (p->json) {
        put_event(&b, p, "note");
        buf_printf(&b, ", \"text\": ");
        mr__json_str(&b, slice_str(line));
        buf_printf(&b, "}\n");
        print(1, &b);
    } else {
        mr__progress_clear(p);
        text_escape(&b, slice_str(line), "\n");
        put_u8(&b, '\n');
        print(2, &b);
    }
}

static void print_excerpts(struct progress *p)
{
    SCOPED_BUF text = {0};
    if (!p->excerpts || !*p->excerpts) return;
    mr__excerpts_report(*p->excerpts, p->directory, &text);
    if (p->has_unchecked_pipeline)
        buf_printf(&text, "\n  only the last stage of a pipeline can fail a task; add --pipefail to check every stage");
    mr__progress_note(p, "note: %.*s", (int)text.n, text.p);
}

static void put_update(struct buf *b, const struct progress *p)
{
    unsigned long long unchanged = p->plan->unchanged_n, deleted = mr__count(buf_slice(&p->plan->deleted), 0);
    if (p->json) {
        buf_printf(b, ", \"unchanged_files\": %llu, \"deleted_inputs\": %llu", unchanged, deleted);
        return;
    }
    buf_printf(b, "; %llu unchanged", unchanged);
    if (deleted)
        buf_printf(b, "; the results of %llu deleted input%s %s", deleted, s_of(deleted),
                   p->update->update.deletes ? "were removed" : "stay without --delete");
    unsigned long long foreign = p->plan->update.foreign_n;
    if (foreign) buf_printf(b, "; the results of %llu file%s from another --input stay", foreign, s_of(foreign));
}

/* Describes the files that needed no task. */
static void put_other_files(struct buf *b, const struct progress *p)
{
    const struct plan *plan = p->plan;
    unsigned long long excluded = plan->excluded_n;
    if (p->update) put_update(b, p);
    if (p->json)
        buf_printf(b, ", \"excluded_files\": %llu", excluded);
    else if (excluded)
        buf_printf(b, "; %llu file%s excluded (%.*s)", excluded, s_of(excluded), (int)plan->excluded.n, plan->excluded.p);
}

void mr__progress_done(struct progress *p, const struct counters *c, const struct sched_facts *f, struct slice rows,
                       struct slice examples)
{
    struct buf b = {0};
    const uint64_t *n = c->built_in;
    const struct buf *hosts = &p->notices.hosts;

    if (!p->json) mr__notices_drop_failures(&p->notices);
    mr__progress_warnings(p);
    print_excerpts(p);
    for (struct slice line; mr__warnings_next(&examples, &line);) mr__progress_note(p, "%.*s", (int)line.n, line.p);
    mr__progress_clear(p);
    p->bytes = n[MR_INPUT_BYTES];
    if (p->json) {
        put_event(&b, p, p->stages ? "stage_done" : "done");
        mr__json_name(&b, "output", p->output);
        if (p->each) buf_printf(&b, ", \"files\": %llu", (unsigned long long)n[MR_OUTPUT_LINES]);
        put_other_files(&b, p);
        put_bytes(&b, rows);
        buf_printf(&b,
                   ", \"parts\": %u, \"lines\": %llu, \"bytes\": %llu, \"skipped_records\": %llu, \"failed_attempts\": "
                   "%u, \"lost_attempts\": %u}\n",
                   p->reduces, (unsigned long long)n[MR_OUTPUT_LINES], (unsigned long long)n[MR_OUTPUT_BYTES],
                   (unsigned long long)n[MR_SKIPPED], f->failed, f->lost);
    } else {
        put_stage(&b, p, "");
        buf_printf(&b, "%s: ", p->stages ? "" : p->output);
        if (!p->each) buf_printf(&b, "%u part%s, ", p->reduces, s_of(p->reduces));
        buf_printf(&b, "%llu %s%s, %s; %s read in %.2f s (%s/s)", (unsigned long long)n[MR_OUTPUT_LINES],
                   p->each ? "file" : "line", s_of(n[MR_OUTPUT_LINES]), mr__size_text((double)n[MR_OUTPUT_BYTES]).text,
                   mr__size_text((double)n[MR_INPUT_BYTES]).text, seconds(p), mr__size_text(rate(p)).text);
        put_other_files(&b, p);
        put_bytes(&b, rows);
        if (n[MR_SKIPPED])
            buf_printf(&b, "; %llu bad %s%s left out%s", (unsigned long long)n[MR_SKIPPED], p->each ? "file" : "record",
                       s_of(n[MR_SKIPPED]), p->stages ? "" : ", see _skipped");
        if (f->failed || f->lost)
            buf_printf(&b, "; %u attempt%s failed, %u %s lost with workers", f->failed, s_of(f->failed), f->lost,
                       f->lost == 1 ? "was" : "were");
        if (hosts->n) buf_printf(&b, " (failures on %.*s; --json shows the errors)", (int)hosts->n, hosts->p);
        buf_printf(&b, "\n");
    }
    print(1, &b);
}

void mr__progress_failed(struct progress *p, struct slice why)
{
    struct buf b = {0};
    mr__progress_warnings(p);
    mr__progress_clear(p);
    if (p->json) {
        put_event(&b, p, "failed");
        buf_printf(&b, ", \"why\": ");
        mr__json_str(&b, why);
        mr__json_name(&b, "directory", p->directory);
        buf_printf(&b, "}\n");
        print(1, &b);
    }
    mr__say("%.*s", (int)why.n, why.p);
}

static void put_member(struct buf *b, const char *name, const char *value)
{
    if (value) mr__json_name(b, name, value);
}

static void put_names(struct buf *b, const char *member, char *const *names, void (*put)(struct buf *b, struct slice s))
{
    buf_printf(b, ", \"%s\": [", member);
    for (size_t i = 0; names[i]; i++) {
        if (i) buf_printf(b, ", ");
        put(b, slice_str(names[i]));
    }
    put_u8(b, ']');
}

static void put_deletions(struct buf *b, const struct plan *plan)
{
    char **removals = mr__string_vector(buf_slice(&plan->update.removals));
    buf_printf(b, ", \"unchanged_files\": %llu, \"deletions_over_limit\": %llu",
               (unsigned long long)plan->unchanged_n, (unsigned long long)plan->update.spared_n);
    put_names(b, "deletions", removals, mr__json_str);
    if (!mr__is_utf8(buf_slice(&plan->update.removals))) put_names(b, "deletions_base64", removals, mr__json_base64);
    free(removals);
}

void mr__progress_plan(const struct job *j, const struct in_chain *chain, const struct plan *plan, const char *output)
{
    struct progress p = {.stage = chain ? chain->no : 0, .stages = chain ? chain->of : 0, .began = mr__now()};
    struct buf b = {0};

    put_event(&b, &p, "plan");
    put_member(&b, "map", j->map);
    put_member(&b, "combine", j->combine);
    put_member(&b, "reduce", j->reduce);
    put_member(&b, "output", output);
    buf_printf(&b, ", \"reduce_tasks\": %u, \"memory\": %llu", j->reducers, (unsigned long long)j->memory);
    if (plan && j->update.recipe) put_deletions(&b, plan);
    if (plan)
        buf_printf(&b, ", \"files\": %zu, \"bytes\": %llu, \"map_tasks\": %zu, \"splits\": [", plan->files_n,
                   (unsigned long long)plan->bytes, plan->splits_n);
    for (size_t i = 0; plan && i < plan->splits_n; i++) {
        const struct split *s = &plan->splits[i];
        buf_printf(&b, "%s{", i ? ", " : "");
        mr__json_name(&b, "file", plan->files[s->file].path);
        buf_printf(&b, ", \"offset\": %llu, \"bytes\": %llu", (unsigned long long)s->off,
                   (unsigned long long)mr__plan_task_bytes(plan, s));
        if (s->more) buf_printf(&b, ", \"files\": %u", s->more + 1);
        put_u8(&b, '}');
    }
    buf_printf(&b, "%s}\n", plan ? "]" : "");
    print(1, &b);
}

void mr__progress_refused(bool json, struct slice why)
{
    struct buf b = {0};
    if (json) {
        buf_printf(&b, "{\"event\": \"failed\", \"seconds\": 0.000, \"why\": ");
        mr__json_str(&b, why);
        buf_printf(&b, "}\n");
        print(1, &b);
    }
    mr__say("%.*s", (int)why.n, why.p);
}

/* ---- the report of a failed task ---- */

static void put_stderr(struct buf *b, struct slice err)
{
    if (err.n > STDERR_SHOWN) err = slice_sub(err, err.n - STDERR_SHOWN, STDERR_SHOWN);
    if (err.n == 0) {
        buf_printf(b, "\n  it wrote nothing to stderr");
        return;
    }
    buf_printf(b, "\n  its stderr ends with:");
    for (size_t n; err.n; err = slice_after(err, min_u64(n + 1, err.n))) {
        buf_printf(b, "\n    | ");
        put_bytes(b, slice_of(err.p, n = mr__find(err, '\n')));
    }
}

/* Names in the job's command line are of where it was started. */
static void put_way(struct buf *b, const char *cwd)
{
    SCOPED_TEXT here = getcwd(NULL, 0);
    if (cwd && (!here || strcmp(here, cwd) != 0)) {
        buf_printf(b, "cd ");
        text_shell_quote(b, cwd);
        buf_printf(b, " && ");
    }
}

static void report_file(struct buf *b, const struct mr_options *o, const struct job *j, const struct input_file *file,
                        const struct task_result *r, const char *host)
{
    buf_printf(b, "the command failed on %s: %.*s\n  command: ", file->path, (int)r->why.n, r->why.p);
    mr__job_kind(j)->describe_task(b, j, file, o->output);
    if (host) buf_printf(b, "\n  host:    %s", host);
    if (!o->local) put_stderr(b, buf_slice(&r->err));
    if (j->format.skip_bad || r->lacks_space) return;
    buf_printf(b, "\n  if the file is bad, repair it and resume the job, or leave it out:\n    ");
    text_shell_quote(b, program_invocation_name);
    buf_printf(b, " mr each --skip-bad 1 --resume ");
    text_shell_quote(b, o->output);
}

void mr__report(struct buf *b, const struct mr_options *o, const struct job *j, const struct plan *plan,
                const struct task_result *r, uint32_t attempts, const char *host)
{
    bool map = r->phase == SCHED_MAP;
    if (mr__job_kind(j)->describe_task) {
        report_file(b, o, j, &plan->files[r->no], r, host);
        return;
    }
    buf_printf(b, "%s task %u failed", map ? "map" : "reduce", r->no);
    if (attempts > 1 && !r->is_certain) buf_printf(b, " %u times; last error", attempts);
    buf_printf(b, ": %.*s", (int)r->why.n, r->why.p);
    buf_printf(b, "\n  program: %s", map ? j->map : j->reduce);
    if (host) buf_printf(b, "\n  host:    %s", host);
    if (map && r->no < plan->splits_n) {
        buf_printf(b, "\n  input:   ");
        mr__plan_describe(b, plan, &plan->splits[r->no]);
    } else {
        buf_printf(b, "\n  input:   partition %u of %u of the map output", r->no, j->reducers);
    }
    if (!o->local) put_stderr(b, buf_slice(&r->err));
    if (!o->rerun) return;
    buf_printf(b, "\n  to run just this task:\n    ");
    put_way(b, j->cwd);
    text_shell_quote(b, program_invocation_name);
    buf_printf(b, " mr task --only %s:%u %s", map ? "map" : "reduce", r->no, o->rerun);
}

void mr__advise_resume(struct buf *b, const char *path, const char *workdir)
{
    buf_printf(b, "\n  to resume: ");
    text_shell_quote(b, program_invocation_name);
    buf_printf(b, " mr run --resume ");
    text_shell_quote(b, path);
    buf_printf(b, "\n  to cancel: ");
    text_shell_quote(b, program_invocation_name);
    buf_printf(b, " mr cancel ");
    text_shell_quote(b, path);
    if (workdir) {
        buf_printf(b, " --workdir ");
        text_shell_quote(b, workdir);
    }
}
