/* plan.c - plans a join (join.h).
 *
 * A file's size says little about its rows once they are decompressed and indexed, so the planner reads the other table
 * until it no longer fits. A table with a bad row is shuffled too: one map task then reports or skips that row, instead
 * of each. */
#include <stdlib.h>

#include "mr/plan/cut.h"
#include "mr/job/join.h"
#include "mr/join/join_rows.h"
#include "mr/job/warning.h"
#include "mr/rows/header.h"
#include "mr/coordinator/kind.h"
#include "mr/util.h"

/* Finds the files of the other table, without cutting them. */
static int list_other(const struct format *f, const struct plan_options *how, struct plan *out, struct buf *why)
{
    struct format format = mr__join_format(f, MR_JOIN_OTHER);
    char **paths = mr__string_vector(buf_slice(&f->table.join.other.paths));
    size_t n = 0;
    while (paths[n]) n++;
    struct plan_options options = *how;
    options.is_other_table = true;
    int rc = mr__plan_with((const char *const *)paths, n, UINT64_MAX, &format, &options, out, why);
    if (rc == 0 && out->files_n == 0) {
        buf_printf(why, "--with %s has no file to read; check that it is mounted", paths[0]);
        rc = -ENOENT;
    }
    free(paths);
    return rc;
}

/* The first file that is not empty gives a table its columns. */
static int learn(const struct format *f, enum mr_join_side side, struct plan *plan, struct mr_join_table *table,
                 struct buf *output_header, struct buf *why)
{
    struct mr_join_scan scan = {.format = f, .side = side, .warnings = &plan->warnings, .why = why};
    int rc = 0;
    for (size_t i = 0; i < plan->files_n && rc == 0 && table->width == 0; i++)
        if (plan->files[i].size) rc = mr__join_learn(&scan, &plan->files[i], table, output_header);
    return rc;
}

/* A failed export leaves an empty file. Only a plain list of keys to leave out is complete without any columns. */
static int learn_other(const struct format *f, struct plan *plan, struct mr_join_table *table,
                       struct buf *output_header, struct buf *why)
{
    int rc = learn(f, MR_JOIN_OTHER, plan, table, output_header, why);
    if (rc < 0 || table->width || (f->table.join.kind == MR_JOIN_ANTI && !f->text.header)) return rc;
    return mr__refuse(why, "--with %s is empty, so its columns are unknown; check that it was written completely",
                      mr__input_name(&plan->files[0]));
}

/* The other table must exist and have its key columns. */
static int check_other(const struct format *f, struct buf *why)
{
    struct plan other = {0};
    struct mr_join_table table = {0};
    SCOPED_BUF header = {0};
    int rc = list_other(f, &(struct plan_options){0}, &other, why);
    if (rc == 0) rc = learn_other(f, &other, &table, &header, why);
    buf_free(&table.header);
    mr__plan_free(&other);
    return rc;
}

static int learn_both(struct format *f, struct plan *input, struct plan *other, struct buf *why)
{
    struct mr_join_table *tables = f->table.join.tables;
    SCOPED_BUF header = {0};
    int rc = learn(f, MR_JOIN_INPUT, input, &tables[MR_JOIN_INPUT], &header, why);
    if (rc == 0) rc = learn_other(f, other, &tables[MR_JOIN_OTHER], &header, why);
    if (mr__summarizes(f))
        put_bytes(&f->table.header, buf_slice(&header));
    else if (f->table.copies_header && tables[MR_JOIN_INPUT].width)
        put_bytes(&f->table.output_header, buf_slice(&header));
    return rc;
}

struct measure {
    const struct plan_options *how;
    uint64_t memory, rows, bytes, scanned;
    size_t files;
};

static int measure_row(void *arg, struct slice key, struct slice text, struct mr_place place)
{
    struct measure *m = arg;
    if (key.n == 0) return 0;
    m->rows++;
    m->bytes += key.n + text.n;
    return mr__join_least_memory(mr__lookup_memory(m->rows, m->bytes)) > m->memory ? -ENOMEM : 0;
}

static void measure_progress(void *arg, uint64_t bytes)
{
    struct measure *m = arg;
    m->scanned += bytes;
    if (m->how->progress) m->how->progress(m->how->arg, m->files, m->scanned);
}

/* A map task gets the other table's files after its own. */
static bool has_room_for_files(const struct plan *input, const struct plan *other)
{
    for (size_t i = 0; i < input->splits_n; i++)
        if (input->splits[i].more + other->files_n >= MR_TASK_FILES_MAX) return false;
    return true;
}

/* Returns true, and records its size, if map tasks can hold the other table. A bad row leaves its `problem`. */
static bool fits(struct job *j, const struct plan_options *how, const struct plan *input, struct plan *other,
                 struct buf *problem)
{
    struct measure m = {.how = how, .memory = j->memory, .files = input->files_n + other->files_n};
    struct mr_join_scan scan = {.format = &j->format,
                                .side = MR_JOIN_OTHER,
                                .row = measure_row,
                                .progress = measure_progress,
                                .arg = &m,
                                .warnings = &other->warnings,
                                .why = problem};
    bool ok = other->bytes <= j->memory && has_room_for_files(input, other);
    for (size_t i = 0; ok && i < other->files_n; i++)
        ok = other->files[i].size == 0 || mr__join_scan(&scan, &other->files[i], 0, other->files[i].size) == 0;
    if (!ok) return false;
    j->format.table.join.other.rows = m.rows;
    j->format.table.join.other.bytes = m.bytes;
    return true;
}

/* Moves the files and splits of `other` before those of `plan`. */
static void prepend(struct plan *plan, struct plan *other)
{
    struct input_file *files = xcalloc(other->files_n + plan->files_n, sizeof *files);
    struct split *splits = xcalloc(other->splits_n + plan->splits_n + 1, sizeof *splits);
    for (size_t i = 0; i < other->files_n; i++) files[i] = other->files[i];
    for (size_t i = 0; i < plan->files_n; i++) files[other->files_n + i] = plan->files[i];
    for (size_t i = 0; i < other->splits_n; i++) splits[i] = other->splits[i];
    for (size_t i = 0; i < plan->splits_n; i++) {
        splits[other->splits_n + i] = plan->splits[i];
        splits[other->splits_n + i].file += (uint32_t)other->files_n;
    }
    free(plan->files);
    free(plan->splits);
    plan->files = files;
    plan->splits = splits;
    plan->files_n += other->files_n;
    plan->splits_n += other->splits_n;
    plan->bytes += other->bytes;
    other->files_n = 0;
}

static int refuse_summary(struct slice problem, struct buf *why)
{
    if (problem.n)
        buf_printf(why, "%.*s; a summary skips no row of --with, but a join can:", (int)problem.n, problem.p);
    else
        buf_printf(why, "a summary keeps the table of --with in memory, where it does not fit; raise --memory, or");
    return mr__refuse(why, " join first with --app join, and summarize after --then");
}

static int choose_method(struct job *j, uint64_t split_bytes, const struct plan_options *how, struct plan *input,
                         struct plan *other, struct buf *why)
{
    struct format *f = &j->format;
    struct format format = mr__join_format(f, MR_JOIN_OTHER);
    SCOPED_BUF problem = {0};
    bool in_memory = fits(j, how, input, other, &problem);
    int rc = !in_memory && mr__summarizes(f) ? refuse_summary(buf_slice(&problem), why) : 0;
    f->order.map_only = in_memory && !mr__summarizes(f);
    free(other->splits);
    other->splits = NULL;
    other->splits_n = other->bytes = 0;
    if (rc == 0 && !in_memory) rc = mr__plan_cut(other, split_bytes, &format, how, why);
    f->table.join.other.files = (uint32_t)other->files_n;
    f->table.join.other.maps = (uint32_t)other->splits_n;
    if (rc == 0) prepend(input, other);
    return rc;
}

int mr__join_plan(struct job *j, const struct mr_options *o, uint64_t split_bytes, const struct plan_options *how,
                  struct plan *out, struct buf *why)
{
    struct format format = mr__join_format(&j->format, MR_JOIN_INPUT);
    struct plan_options unselected = *how;
    struct plan other = {0};
    unselected.selection = (struct mr_selection){0};
    unselected.guessed_step = NULL;
    int rc = list_other(&j->format, &unselected, &other, why);
    if (rc == 0) rc = mr__plan_with(o->inputs, o->inputs_n, split_bytes, &format, how, out, why);
    if (rc == 0) rc = learn_both(&j->format, out, &other, why);
    if (rc == 0 && !j->format.table.join.tables[MR_JOIN_INPUT].width) rc = mr__header_refuse_absence(&format, out, why);
    const struct mr_query *q = j->format.table.query;
    if (rc == 0 && out->files_n && q && q->missing) rc = mr__missing_check(&j->format, q->missing, why);
    SCOPED_TYPES types = {0};
    if (rc == 0) rc = mr__types_of_join(&types, &j->format, MR_JOIN_INPUT, why);
    if (rc == 0 && mr__summarizes(&j->format)) rc = mr__join_summary_plan(&j->format, why);
    /* Without input the plan stays empty, which keeps --replace from deleting earlier results. */
    if (rc == 0 && out->files_n) rc = choose_method(j, split_bytes, &unselected, out, &other, why);
    mr__warnings_merge(&out->warnings, buf_slice(&other.warnings));
    mr__plan_free(&other);
    return rc;
}

/* ---- the kind ---- */

static int plan(struct run *r, uint64_t split_bytes, struct plan_options *how)
{
    return mr__join_plan(&r->job, r->o, split_bytes, how, &r->plan, &r->why);
}

static bool lacks_input(const struct run *r) { return r->job.format.table.join.tables[MR_JOIN_INPUT].width == 0; }

static void describe(const struct run *r, struct buf *out)
{
    mr__run_describe(r,
                     mr__joins_in_memory(&r->job.format) ? "join:     the other table fits into memory\n"
                                                         : "join:     both tables are shuffled\n",
                     out);
}

/* The only counter of a join is MR_JOIN_MATCHED. */
static void warn(struct run *r, const struct counters *all)
{
    if (all->user_n == 0 && all->built_in[MR_INPUT_BYTES])
        mr__warn(&r->plan.warnings, "no row of the input has a match; if some should, check --on and the separators, "
                                    "and that both tables write their keys alike, because 1, 01 and 1.0 differ");
}

const struct mr_run_kind mr__join_runs = {
    .units = "records",
    .chooses_parts = true,
    .reopens_files = true,
    .check_early = check_other,
    .plan = plan,
    .lacks_input = lacks_input,
    .describe = describe,
    .warn = warn,
};
