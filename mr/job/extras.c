/* extras.c - encodes the settings of a job (job.h) beyond those of struct mr_options.
 *
 * The *extras* are u32 map tasks; u8 force, normalize text, raw input, header, mapper sorts, map-only, compression;
 * bytes32 encoding; u8 n, n x (u32 start field, start character, end field, end character, flags of
 * mr/job/sortkey.h). Tagged fields follow, each a u8 tag and a bytes32 value, in ascending order. The tags are:
 *
 *  1. This tag is empty and always present.
 *  2. u8 the mapper feeds `sum`, `min`, `max` or `mean`; u32 lines of a record, records of a task
 *  3. u8 CSV escape, copy the header; bytes32 columns, first file with a header, that header, output header, and the
 *     text of each sort key
 *  4. u32 1 + the epoch whose `files-N` to use (0 in stored jobs); bytes32 path of each --file
 *  5. u8 --stateful
 *  6. u8 which parts have the header (0 all, 1 none, 2 the first), the input is the previous job's CSV
 *  7. u8 --pipefail
 *  8. u8 --backup-attempts
 *  9. u8 a command gets whole files in pieces
 * 10. u16 the coordinator's umask (absent in stored jobs)
 * 11. The words of the command of `mr each`, each with a NUL. Such a job has 0 reducers.
 * 12. u8 the reducer gets the lines of `sort` or `grep` without their keys
 * 13. u8 the input was selected by patterns or a list
 * 14. For --update: u64 recipe (a hash of the command, --set and --file), hash of the scripts; u8 --delete
 * 15. u32 --grace in milliseconds
 *
 * Tag 17 defines a join: u8 kind (1 inner, 2 left, 3 anti), the result has quotes. For the input and then the other
 * table, it has bytes32 key columns, header; u32 columns, printed columns. For the other table it continues with
 * bytes32 paths, each with a NUL; u8 separator, CSV, escape, find the separator, normalize text, raw input; bytes32
 * encoding; u32 files, map tasks; u64 rows, bytes in memory. That table has the first files and map tasks of the
 * plan. In a map-only join it has no tasks, and each map task lists its files last.
 *
 * Tag 18 has u8 --split-size auto, --reducers auto, --growing; and the u32 number of workers that the plan fits.
 *
 * Tag 20 says how tables are read: u8 find each file's header (0 no, 1 or 2 yes), find
 * its separator, --decimal-mark (0 none, 1 point, 2 comma, 3 either). A job without it reads the first line as the
 * header. The layout of a file is not stored, because each task derives it from the file's start. Tag 21 selects CSV
 * output: u8 enum cell_source of mr/job/csv_output.h, --keep-formulas. Tag 22 has bytes32 --by, --compute, --missing,
 * and the conditions of --where, each with a NUL; and u64 --limit. Tag 23 is a u8 1 for a job of a chain that joins
 * or skips rows, and so examines their numbers for the next job. A numeric sort key that names its
 * column has the flag SORT_CELL of mr/job/sortkey.h. A job with the input format 5, JSON Lines, always has tag 22.
 * That tag ends with a u8 of flags unless they are 0: 1 --field-separator blanks, 2 (ignored), 4 --by has periods,
 * and 8 --by or a summary has sort keys. With 8, bytes32 their texts, each with a NUL, and u8 n, n x sort key follow.
 * --by without --compute marks a job of mr/rows/grouping.h.
 *
 * Tag 24 has u8 --comment, --fill-rows; and bytes32 each --type with a NUL. Tag 25 is a u8 1 if the input of a job
 * in a chain may still end with a row of totals (absent in stored jobs).
 *
 * Tag 30 is the u64 split size of a plan whose cuts in CSV files are guesses. */
#include "mr/job/job.h"

#include "mr/job/join.h"
#include "mr/job/programs/shipped.h"
#include "mr/job/query.h"
#include "mr/util.h"

/* Values for count become ones, which distinct must not see. */
enum mr_summary mr__job_summary(const struct job *j)
{
    enum mr_summary summary = mr__program_summary(j->reduce);
    if (!j->combine || (strcmp(j->combine, "distinct") == 0 && summary != MR_SUMMARY_COUNT)) return summary;
    return mr__program_summary(j->combine);
}

/* Most settings are tagged fields: u8 tag and bytes32 value, in ascending order of the tags.
 * A setting that has its default value is left out. A job with an unknown tag is refused. */
enum tag {
    TAG_PRESENT = 1, /* empty */
    TAG_RECORDS = 2,
    TAG_TABLE = 3,
    TAG_FILES = 4,
    TAG_STATEFUL = 5,
    TAG_CHAIN = 6,
    TAG_PIPEFAIL = 7,
    TAG_BACKUP_ATTEMPTS = 8,
    TAG_STREAMS_FILES = 9,
    TAG_UMASK = 10,
    TAG_EACH = 11,
    TAG_REMOVES_KEYS = 12,
    TAG_SELECTS = 13,
    TAG_UPDATE = 14,
    TAG_GRACE = 15,
    TAG_JOIN = 17,
    TAG_PLANNING = 18,
    TAG_LAYOUT = 20,
    TAG_CSV_OUTPUT = 21,
    TAG_QUERY = 22,
    TAG_HIDES_ROWS = 23,
    TAG_RULES = 24,
    TAG_TOTALS = 25,
    TAG_GUESSED_STEP = 30,
};

/* Any other tag is unknown. */
static void code_switch(struct codec c, unsigned tag, struct job *j)
{
    struct format *f = &j->format;
    bool *const switches[] = {
        [TAG_STATEFUL] = &f->stateful,
        [TAG_PIPEFAIL] = &f->pipefail,
        [TAG_BACKUP_ATTEMPTS] = &f->backup_attempts,
        [TAG_STREAMS_FILES] = &f->streams_files,
        [TAG_REMOVES_KEYS] = &f->order.removes_keys,
        [TAG_SELECTS] = &j->planning.selects,
        [TAG_HIDES_ROWS] = &f->chain.hides_rows,
        [TAG_TOTALS] = &f->chain.may_have_totals,
    };
    bool *on = tag < sizeof switches / sizeof *switches ? switches[tag] : NULL;
    codec_expect(c, on);
    if (on && (c.reads || *on)) code_at_most(c, *on, 1);
}

static void code_records(struct codec c, struct format *f)
{
    if (!c.reads && !f->sums && !f->record_lines && !f->task_records) return;
    code_at_most(c, f->sums, 1);
    code_u32(c, f->record_lines);
    code_u32(c, f->task_records);
    codec_expect(c, f->record_lines == 0 || (f->record_lines > 1 && f->input == MR_IN_LINES));
}

static void code_table(struct codec c, struct format *f)
{
    struct table_format *t = &f->table;
    if (!c.reads && !mr__has_names(f) && !t->escape && !t->columns && !t->output_header.n) return;
    code_u8(c, t->escape);
    code_at_most(c, t->copies_header, 1);
    mr__code_text(c, &t->columns);
    mr__code_text(c, &t->source);
    code_buf32(c, t->header);
    code_buf32(c, t->output_header);
    for (uint32_t i = 0; i < f->order.keys_n; i++) mr__code_text(c, &t->key_texts[i]);
}

static void code_rules(struct codec c, struct table_format *table)
{
    if (c.reads) table->rules = xcalloc(1, sizeof *table->rules);
    struct row_rules *t = table->rules;
    if (!t) return;
    code_u8(c, t->comment);
    code_at_most(c, t->fills_rows, 1);
    code_at_most(c, t->types_pairs, 1);
    code_buf32(c, t->types);
    codec_expect(c, !t->types.n || !t->types.p[t->types.n - 1]);
}

static void code_chain(struct codec c, struct chain_format *chain)
{
    if (!c.reads && !chain->header && !chain->exact_csv && !chain->exact_lines) return;
    code_at_most(c, chain->header, MR_HEADER_ONCE);
    code_at_most(c, chain->exact_csv, 1);
    code_at_most(c, chain->exact_lines, 1);
}

static void code_layout(struct codec c, struct layout_format *layout)
{
    if (!c.reads && !layout->finds_header && !layout->finds_separator && !layout->numbers) return;
    code_at_most(c, layout->finds_header, 2);
    code_at_most(c, layout->finds_separator, 1);
    code_at_most(c, layout->numbers, NUMBERS_EITHER);
}

static void code_csv_output(struct codec c, struct format *f)
{
    if (!c.reads && f->table.csv.cells == CELLS_NONE) return;
    code_at_most(c, f->table.csv.cells, CELLS_TOTALS);
    code_at_most(c, f->table.csv.keeps_formulas, 1);
    codec_expect(c, f->output == MR_OUT_LINES);
}

static void code_update(struct codec c, struct job *j)
{
    if (!c.reads && !j->update.recipe) return;
    code_u64(c, j->update.recipe);
    code_u64(c, j->update.scripts);
    code_at_most(c, j->update.deletes, 1);
    codec_expect(c, j->update.recipe && mr__maps_are_final(j));
}

static void code_planning(struct codec c, struct mr_planning *p)
{
    if (!c.reads && !p->fits_splits && !p->fits_reducers && !p->growing && !p->workers) return;
    code_at_most(c, p->fits_splits, 1);
    code_at_most(c, p->fits_reducers, 1);
    code_at_most(c, p->growing, 1);
    code_u32(c, p->workers);
    codec_expect(c, p->workers <= MR_REDUCERS_MAX);
}

static void code_command(struct codec c, struct job *j)
{
    struct slice words = buf_slice(&j->command);
    code_rest(c, words);
    codec_expect(c, words.n > 0 && words.p[words.n - 1] == 0);
    if (c.reads) put_bytes(&j->command, words);
}

/* Writes nothing for a default value or an unknown tag. */
static void code_field(struct codec c, unsigned tag, struct job *j)
{
    struct format *f = &j->format;
    switch (tag) {
    case TAG_PRESENT:
        break;
    case TAG_RECORDS:
        code_records(c, f);
        break;
    case TAG_TABLE:
        code_table(c, f);
        break;
    case TAG_FILES:
        if (c.reads || j->files.count) mr__shipped_code(c, &j->files);
        break;
    case TAG_CHAIN:
        code_chain(c, &f->chain);
        break;
    case TAG_GRACE:
        if (c.reads || f->grace_ms) code_u32(c, f->grace_ms);
        break;
    case TAG_UMASK:
        if (c.reads) j->has_umask = true;
        if (j->has_umask) code_u16(c, j->umask);
        break;
    case TAG_EACH:
        code_command(c, j);
        break;
    case TAG_JOIN:
        if (c.reads || mr__joins(f)) mr__join_code(c, f);
        break;
    case TAG_PLANNING:
        code_planning(c, &j->planning);
        break;
    case TAG_UPDATE:
        code_update(c, j);
        break;
    case TAG_LAYOUT:
        code_layout(c, &f->table.layout);
        break;
    case TAG_CSV_OUTPUT:
        code_csv_output(c, f);
        break;
    case TAG_QUERY:
        if (c.reads || f->table.query) mr__query_code(c, f);
        break;
    case TAG_RULES:
        code_rules(c, &f->table);
        break;
    case TAG_GUESSED_STEP:
        if (c.reads || j->planning.guessed_step) code_u64(c, j->planning.guessed_step);
        break;
    default:
        code_switch(c, tag, j);
    }
}

static void encode_fields(struct buf *b, struct job *j)
{
    SCOPED_BUF value = {0};
    for (unsigned tag = TAG_PRESENT; tag <= UINT8_MAX; tag++) {
        buf_clear(&value);
        code_field(codec_writing(&value), tag, j);
        if (value.n == 0 && tag != TAG_PRESENT) continue;
        put_u8(b, (uint8_t)tag);
        put_slice32(b, buf_slice(&value));
    }
}

static void decode_fields(struct reader *r, struct job *j)
{
    for (uint8_t previous = 0; !r->bad && reader_left(r);) {
        uint8_t tag = get_u8(r);
        struct reader value = reader_of(get_slice32(r));
        if (!r->bad && tag > previous) code_field(codec_reading(&value), tag, j);
        if (tag <= previous || !reader_done(&value)) r->bad = true;
        previous = tag;
    }
}

void mr__extras_code(struct codec c, struct job *j)
{
    struct format *f = &j->format;
    code_u32(c, j->maps);
    code_at_most(c, j->force, 1);
    code_at_most(c, f->text.normalize, 1);
    code_at_most(c, f->text.untouched, 1);
    code_at_most(c, f->text.header, 1);
    code_at_most(c, f->order.by_mapper, 1);
    code_at_most(c, f->order.map_only, 1);
    code_at_most(c, f->compression, MR_COMPRESS_ZSTD);
    mr__code_text(c, &f->text.encoding);
    code_at_most(c, f->order.keys_n, MR_SORT_KEYS_MAX);
    for (uint32_t i = 0; i < f->order.keys_n; i++) mr__sort_key_code(c, &f->order.keys[i]);
    if (c.reads) {
        f->window = j->memory;
        f->table.summary = mr__job_summary(j);
        decode_fields(c.in, j);
        codec_expect(c, !c.in->bad && (!f->table.query || mr__query_complete(f)));
    } else {
        encode_fields(c.out, j);
    }
}
