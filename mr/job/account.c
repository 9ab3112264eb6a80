/* account.c - see account.h.
 *
 * An encoded account is u64 rows read; u8 a row had data; u64 rows used of the other table; and for each cause a u64
 * count and, unless that is 0, an example. The rest is evidence about columns, each u32 column, role, form; u8 enum
 * mr_shows, with the further bits of mr/rows/rows.h; and an example. A column of 0 introduces a
 * tally instead: u8 enum mr_tally_kind, u32 index, u64 count and an example. An example is u32 task, file in the
 * task; u64 offset; and text16 cell. */
#include "mr/job/account.h"

#include <inttypes.h>
#include <stdlib.h>

#include "mr/util.h"

#define ABSENT_COUNTER "table_cells_absent"
#define WHERE_COUNTER  "table_where_" /* The number of the condition follows. */

enum { READ = MR_CAUSES, USED, ALTERED, COUNTERS };

static const struct {
    const char *counter, *phrase;
} names[COUNTERS] = {
    [MR_ROWS_HEADER] = {"table_rows_header", "taken for a header or title"},
    [MR_ROWS_BLANK] = {"table_rows_blank", "ignored as blank"},
    [MR_ROWS_FILTERED] = {"table_rows_filtered", "filtered out by --where"},
    [MR_ROWS_UNMATCHED] = {"table_rows_unmatched", "without a match"},
    [MR_ROWS_SKIPPED] = {"table_rows_skipped", "skipped as bad"},
    [MR_OTHER_SKIPPED] = {"table_other_skipped", "of --with skipped as bad"},
    [MR_CELLS_MISSING] = {"table_cells_missing", "emptied by --missing"},
    [MR_CELLS_NUMBER] = {"table_cells_number", "converted to a plain number"},
    [MR_CELLS_SIGN] = {"table_cells_sign", "read without the currency or percent sign"},
    [MR_CELLS_FORMULA] = {"table_cells_formula", "marked as text with an apostrophe"},
    [READ] = {.counter = "table_rows_read"},
    [USED] = {.counter = "table_rows_used"},
    [ALTERED] = {.counter = "table_cells_altered"},
};

bool mr__reads_table(const struct format *f)
{
    const struct table_format *t = &f->table;
    if (!mr__reads_lines(f)) return f->input == MR_IN_CSV;
    return f->text.header || f->separator != '\t' || f->sums || f->order.keys_n || t->columns || t->summary ||
           t->query || mr__joins(f) || mr__writes_csv(f);
}

/* With --skip-bad, other jobs count their lines too, to notice that none was left. */
struct mr_account *mr__account_of(struct counters *c, const struct format *f)
{
    bool counts = mr__reads_table(f) || (f->skip_bad && mr__reads_lines(f));
    if (counts && !c->account) c->account = xcalloc(1, sizeof *c->account);
    return c->account;
}

void mr__account_clear(struct mr_account *a)
{
    buf_free(&a->evidence);
    for (enum mr_tally_kind kind = 0; kind < MR_TALLY_KINDS; kind++) buf_free(&a->tallies[kind]);
    *a = (struct mr_account){0};
}

void mr__account_free(struct mr_account *a)
{
    if (a) mr__account_clear(a);
    free(a);
}

struct mr_example mr__example(struct mr_place place, struct slice cell)
{
    struct mr_example example = {.place = place};
    if (cell.n) memcpy(example.cell, cell.p, min_u64(cell.n, sizeof example.cell - 1));
    return example;
}

static bool precedes(struct mr_place a, struct mr_place b)
{
    if (a.task != b.task) return a.task < b.task;
    return a.file != b.file ? a.file < b.file : a.offset < b.offset;
}

void mr__account_note(struct mr_account *a, enum mr_cause cause, uint64_t count, struct mr_place place,
                      struct slice cell)
{
    check(cause < MR_CAUSES);
    if (count && (!a->counts[cause] || precedes(place, a->examples[cause].place)))
        a->examples[cause] = mr__example(place, cell);
    a->counts[cause] += count;
}

void mr__tallies_extend(struct mr_account *a, enum mr_tally_kind kind, size_t count)
{
    check(count <= MR_TALLIES_MAX);
    while (mr__tallies(a, kind) < count)
        buf_append(&a->tallies[kind], &(struct mr_row_tally){0}, sizeof(struct mr_row_tally));
}

static void add_tally(struct mr_account *a, enum mr_tally_kind kind, size_t index, const struct mr_row_tally *more)
{
    mr__tallies_extend(a, kind, index + 1);
    struct mr_row_tally *tally = mr__tally(a, kind, index);
    if (!tally->count) tally->first = more->first;
    tally->count += more->count;
}

void mr__account_add(struct mr_account *into, const struct mr_account *from)
{
    into->read += from->read;
    into->has_data |= from->has_data;
    into->other_used += from->other_used;
    for (enum mr_cause c = 0; c < MR_CAUSES; c++)
        mr__account_note(into, c, from->counts[c], from->examples[c].place, slice_str(from->examples[c].cell));
    for (enum mr_tally_kind kind = 0; kind < MR_TALLY_KINDS; kind++)
        for (size_t i = 0; i < mr__tallies(from, kind); i++) add_tally(into, kind, i, mr__tally(from, kind, i));
}

static uint64_t total(const struct mr_account *a, enum mr_cause first, enum mr_cause last)
{
    uint64_t sum = 0;
    for (enum mr_cause c = first; c <= last; c++) sum += a->counts[c];
    return sum;
}

uint64_t mr__account_used(const struct mr_account *a) { return a->read - total(a, MR_ROWS_HEADER, MR_ROWS_SKIPPED); }

static uint64_t altered(const struct mr_account *a) { return total(a, MR_CELLS_MISSING, MR_CELLS_FORMULA); }

/* ---- as bytes ---- */

static void code_example(struct codec c, struct mr_example *example)
{
    struct slice cell = slice_str(example->cell);
    code_u32(c, example->place.task);
    code_u32(c, example->place.file);
    code_u64(c, example->place.offset);
    code_slice16(c, cell);
    if (c.reads) *example = mr__example(example->place, cell);
}

static void code_totals(struct codec c, struct mr_account *a)
{
    code_u64(c, a->read);
    code_u8(c, a->has_data);
    code_u64(c, a->other_used);
    for (enum mr_cause cause = 0; cause < MR_CAUSES; cause++) {
        code_u64(c, a->counts[cause]);
        if (a->counts[cause]) code_example(c, &a->examples[cause]);
    }
}

static void code_evidence(struct codec c, struct mr_evidence *e)
{
    code_u32(c, e->column);
    if (e->column == 0) return;
    code_u32(c, e->role);
    code_u32(c, e->form);
    code_u8(c, e->shows);
    code_example(c, &e->example);
    codec_expect(c, !(e->shows & MR_SHOWS_BOTH) || mr__is_number(slice_str(e->example.cell)));
}

/* A tally takes the place of the evidence for a column 0. */
static void put_tallies(struct buf *b, const struct mr_account *a, enum mr_tally_kind kind)
{
    for (uint32_t i = 0; i < mr__tallies(a, kind); i++) {
        const struct mr_row_tally *tally = mr__tally(a, kind, i);
        if (!tally->count) continue;
        put_u32(b, 0);
        put_u8(b, (uint8_t)kind);
        put_u32(b, i);
        put_u64(b, tally->count);
        ENCODE(code_example, &tally->first, b);
    }
}

static void get_tally(struct reader *r, struct mr_account *a)
{
    uint8_t kind = get_u8(r);
    uint32_t index = get_u32(r);
    struct mr_row_tally tally = {.count = get_u64(r)};
    DECODE(code_example, &tally.first, r);
    if (kind >= MR_TALLY_KINDS || index >= MR_TALLIES_MAX) r->bad = true;
    if (!r->bad) add_tally(a, (enum mr_tally_kind)kind, index, &tally);
}

void mr__account_encode(struct buf *b, const struct mr_account *a)
{
    const struct mr_evidence *evidence = (const struct mr_evidence *)a->evidence.p;
    ENCODE(code_totals, a, b);
    for (size_t i = 0; i < a->evidence.n / sizeof *evidence; i++) ENCODE(code_evidence, &evidence[i], b);
    for (enum mr_tally_kind kind = 0; kind < MR_TALLY_KINDS; kind++) put_tallies(b, a, kind);
}

struct mr_account *mr__account_decode(struct reader *r)
{
    struct mr_account *a = xmalloc(sizeof *a);
    DECODE(code_totals, a, r);
    for (struct mr_evidence e; DECODE_NEXT(code_evidence, &e, r);)
        if (e.column)
            buf_append(&a->evidence, &e, sizeof e);
        else
            get_tally(r, a);
    return a;
}

/* ---- as text ---- */

void mr__account_json(struct buf *b, const struct mr_account *a, const char *separator)
{
    uint64_t values[COUNTERS] = {[READ] = a->read, [USED] = mr__account_used(a), [ALTERED] = altered(a)};
    memcpy(values, a->counts, sizeof a->counts);
    for (size_t i = READ; i < READ + COUNTERS; i++)
        buf_printf(b, "%s\"%s\": %" PRIu64, separator, names[i % COUNTERS].counter, values[i % COUNTERS]);
    for (size_t i = 0; i < mr__tallies(a, MR_TALLY_FILTERED); i++)
        buf_printf(b, "%s\"" WHERE_COUNTER "%zu\": %" PRIu64, separator, i + 1,
                   mr__tally(a, MR_TALLY_FILTERED, i)->count);
    uint64_t absent = 0;
    for (size_t i = 0; i < mr__tallies(a, MR_TALLY_ABSENT); i++) absent += mr__tally(a, MR_TALLY_ABSENT, i)->count;
    if (mr__tallies(a, MR_TALLY_OBJECTS)) buf_printf(b, "%s\"" ABSENT_COUNTER "\": %" PRIu64, separator, absent);
}

bool mr__account_has_counter(const char *name)
{
    for (size_t i = 0; i < COUNTERS; i++)
        if (strcmp(name, names[i].counter) == 0) return true;
    return strcmp(name, ABSENT_COUNTER) == 0 || mr__starts_with(slice_str(name), slice_str(WHERE_COUNTER));
}

static void put_amount(struct buf *b, uint64_t count, const char *noun, const char *rest)
{
    buf_printf(b, "%" PRIu64 " %s%s %s", count, noun, count == 1 ? "" : "s", rest);
}

void mr__account_summary(struct buf *b, const struct mr_account *a, bool is_join)
{
    buf_printf(b, "; ");
    put_amount(b, a->read, "row", "read: ");
    for (enum mr_cause c = 0; c <= MR_ROWS_SKIPPED; c++)
        if (a->counts[c]) buf_printf(b, "%" PRIu64 " %s, ", a->counts[c], names[c].counter + strlen("table_rows_"));
    buf_printf(b, "%" PRIu64 " %s%s", mr__account_used(a), is_join ? "matched" : "used", altered(a) ? "; " : "");
    if (altered(a)) put_amount(b, altered(a), "cell", "altered");
}

void mr__account_describe(struct buf *b, const struct mr_account *a, enum mr_cause cause)
{
    put_amount(b, a->counts[cause], cause < MR_CELLS_MISSING ? "row" : "cell", names[cause].phrase);
}
