/* audit.c - see audit.h. */
#include "mr/coordinator/audit.h"

#include <inttypes.h>

#include "mr/job/name_map.h"
#include "mr/job/warning.h"
#include "mr/job/join.h"
#include "mr/job/query.h"
#include "mr/rows/rows.h"
#include "mr/util.h"

static bool add_tasks(const struct mr_audit *audit, struct mr_account *total)
{
    *total = (struct mr_account){0};
    for (size_t i = 0; i < audit->plan->splits_n; i++) {
        if (!audit->of_maps[i].account) return false;
        struct mr_account own = *audit->of_maps[i].account;
        if (!audit->pieces || !audit->pieces[i].bytes)
            own.counts[MR_CELLS_FORMULA] = 0; /* Its part has counted them. */
        mr__account_add(total, &own);
    }
    for (size_t i = 0; i < audit->job->reducers; i++) {
        if (!audit->of_reduces[i].account) return false;
        mr__account_add(total, audit->of_reduces[i].account);
    }
    return audit->job->reducers > 0;
}

bool mr__audit_total(const struct mr_audit *audit, struct mr_account *total)
{
    if (!add_tasks(audit, total)) {
        mr__account_clear(total);
        return false;
    }
    const struct mr_query *q = audit->job->format.table.query;
    for (enum mr_tally_kind kind = 0; q && kind <= MR_TALLY_EQUAL; kind++)
        mr__tallies_extend(total, kind, q->conditions_n);
    if (audit->job->format.input == MR_IN_JSONL) mr__tallies_extend(total, MR_TALLY_OBJECTS, 1);
    for (enum mr_tally_kind kind = MR_TALLY_BROKEN; kind < MR_TALLY_KINDS; kind++) mr__tallies_extend(total, kind, 1);
    return true;
}

/* The place comes from a worker, so it may be invalid. The plan must have a task. */
static uint32_t file_of(const struct plan *plan, struct mr_place place)
{
    const struct split *s = &plan->splits[min_u64(place.task, plan->splits_n - 1)];
    if (place.file <= s->more) return s->file + place.file;
    /* In a join in memory, the other table follows the task's own files. The plan lists it first. */
    return (uint32_t)min_u64(place.file - s->more - 1, plan->files_n - 1);
}

/* Appends "FILE, line N", and with `shows_row` also that line. */
static void put_place(const struct mr_audit *audit, struct mr_place place, bool shows_row, struct buf *out)
{
    uint32_t index = file_of(audit->plan, place);
    struct format f = audit->job->format;
    SCOPED_BUF row = {0};
    if (mr__joins(&f)) f = mr__join_format(&f, index < f.table.join.other.files ? MR_JOIN_OTHER : MR_JOIN_INPUT);
    mr__input_locate(&audit->plan->files[index], &f, place.offset, out, &row);
    if (shows_row && row.n) buf_printf(out, ": '%s'", text_show(text_skip_bom(buf_slice(&row))).text);
}

/* Ends a line of the report with the first row that a tally has counted. */
static void end_with_row(const struct mr_audit *audit, const struct mr_row_tally *tally, struct buf *out)
{
    if (tally->count && audit->plan->splits_n) {
        buf_printf(out, tally->count == 1 ? ", in " : ", as in ");
        put_place(audit, tally->first.place, true, out);
    }
    put_u8(out, '\n');
}

/* ---- numbers ---- */

struct cursor {
    size_t task, at;
};

static const struct mr_evidence *next_evidence(const struct mr_audit *audit, struct cursor *c)
{
    for (; c->task < audit->plan->splits_n; *c = (struct cursor){.task = c->task + 1}) {
        const struct mr_account *a = audit->of_maps[c->task].account;
        if (a && c->at < a->evidence.n / sizeof(struct mr_evidence))
            return (const struct mr_evidence *)a->evidence.p + c->at++;
    }
    return NULL;
}

/* Adds the evidence to that of its file's column, and returns all that is known about it. */
static uint64_t gather(const struct mr_audit *audit, struct omap *columns, const struct mr_evidence *e)
{
    uint32_t key[] = {file_of(audit->plan, e->example.place), e->column};
    uint64_t shows = 0;
    mr__name_get(columns, slice_of(key, sizeof key), &shows);
    mr__name_put(columns, slice_of(key, sizeof key), shows | e->shows);
    return shows | e->shows;
}

/* 1.234 is ambiguous beside a decimal comma. Unless its column has a decimal point, semicolons or a decimal comma in
 * any other column or file make it so too. */
static bool explain_ambiguity(const struct mr_audit *audit, struct buf *why)
{
    struct omap *columns = omap_new();
    const struct mr_evidence *e;
    uint64_t all = 0;
    for (struct cursor c = {0}; (e = next_evidence(audit, &c));) all |= gather(audit, columns, e);
    for (struct cursor c = {0}; (e = next_evidence(audit, &c));) {
        if (!(e->shows & MR_SHOWS_BOTH)) continue;
        uint64_t shows = gather(audit, columns, e);
        if (shows & MR_SHOWS_COMMA ||
            ((all & MR_SHOWS_COMMA || shows & MR_SHOWS_SEMICOLONS) && !(shows & MR_SHOWS_POINT)))
            break;
    }
    omap_free(columns);
    if (!e) return false;
    const struct format *f = &audit->job->format;
    put_place(audit, e->example.place, false, why);
    buf_printf(why, ": ");
    mr__number_complain(NUMBERS_EITHER, slice_str(e->example.cell), why);
    if (f->order.keys_n && !f->order.by_mapper && !f->sums) buf_printf(why, " to --app sort");
    return true;
}

bool mr__audit_copies_doubt(const struct mr_audit *audit)
{
    const unsigned doubt = MR_COPIES_COMMA | MR_COPIES_BOTH;
    struct omap *columns = omap_new();
    const struct mr_evidence *e;
    for (struct cursor c = {0}; (e = next_evidence(audit, &c));)
        if ((gather(audit, columns, e) & doubt) == doubt) break;
    omap_free(columns);
    return e != NULL;
}

/* ---- JSON Lines ---- */

static size_t counted_paths(const struct mr_audit *audit, const struct mr_account *total)
{
    return audit->job->format.input == MR_IN_JSONL && audit->plan->splits_n ? mr__tallies(total, MR_TALLY_ABSENT) : 0;
}

static struct text_shown show_path(const struct mr_audit *audit, size_t index)
{
    struct slice paths = buf_slice(&audit->job->format.table.query->paths);
    SCOPED_BUF space = {0};
    return text_show(mr__fields_at(MR_QUOTED_TABS, paths, (uint32_t)index + 1, &space));
}

static bool is_unknown_path(const struct mr_account *total, size_t index)
{
    uint64_t absent = mr__tally(total, MR_TALLY_ABSENT, index)->count;
    return absent && absent == mr__tally(total, MR_TALLY_OBJECTS, 0)->count;
}

/* Returns an unknown path whose condition has dropped rows, or SIZE_MAX. PATH!= says that a path may be absent, and
 * then drops every row whatever the other conditions are. */
static size_t find_blind_condition(const struct format *f, const struct mr_account *total)
{
    const struct mr_query *q = f->table.query;
    struct selection tested;
    SCOPED_BUF unused = {0};
    size_t blind = SIZE_MAX;
    int rc = mr__selection_open("--where", &tested, mr__input_dialect(f), q->tested, buf_slice(&q->paths), "", &unused);
    for (size_t i = 0; rc == 0 && i < mr__tallies(total, MR_TALLY_FILTERED); i++) {
        const struct mr_condition *c = &q->conditions[i];
        size_t path = tested.columns[i] - 1;
        if (path >= mr__tallies(total, MR_TALLY_ABSENT) || !is_unknown_path(total, path)) continue;
        if (c->test == MR_TEST_TEXT && c->accepts != MR_EQUAL && c->value.n == 0) {
            blind = SIZE_MAX;
            break;
        }
        if (mr__tally(total, MR_TALLY_FILTERED, i)->count) blind = path;
    }
    mr__selection_free(&tested);
    return blind;
}

/* A member may occur only in the rows that --where asks for, so a path counts only if some row has needed it. */
static size_t find_needed_unknown_path(const struct mr_audit *audit, const struct mr_account *total)
{
    const struct format *f = &audit->job->format;
    if (!counted_paths(audit, total)) return SIZE_MAX;
    if (!mr__account_used(total) && mr__filters(f)) return find_blind_condition(f, total);
    for (size_t i = 0; i < counted_paths(audit, total); i++)
        if (is_unknown_path(total, i)) return i;
    return SIZE_MAX;
}

static bool explain_unknown_path(const struct mr_audit *audit, const struct mr_account *total, struct buf *why)
{
    size_t path = find_needed_unknown_path(audit, total);
    if (path == SIZE_MAX) return false;
    SCOPED_TEXT condition = str_printf("%s!=", show_path(audit, path).text);
    buf_printf(why,
               "no line has the path '%s', so nothing was published; write the exact names of the members, as in "
               "request.uri, and end the path at an array, or add --where %s to read only the lines that have it\n"
               "  the first object is in ",
               show_path(audit, path).text, text_word(condition).text);
    put_place(audit, mr__tally(total, MR_TALLY_ABSENT, path)->first.place, true, why);
    return true;
}

static void put_absences(const struct mr_audit *audit, const struct mr_account *total, struct buf *warnings,
                         struct buf *lines)
{
    for (size_t i = 0; i < counted_paths(audit, total); i++) {
        const struct mr_row_tally *absent = mr__tally(total, MR_TALLY_ABSENT, i);
        if (!absent->count) continue;
        if (is_unknown_path(total, i))
            mr__warn(warnings, "no line has the path '%s'; if some should, write the exact names of the members",
                     show_path(audit, i).text);
        buf_printf(lines, "%" PRIu64 " row%s without the path '%s'", absent->count, absent->count == 1 ? "" : "s",
                   show_path(audit, i).text);
        end_with_row(audit, absent, lines);
    }
}

/* ---- rows ---- */

static void put_log_notes(const struct mr_audit *audit, const struct mr_account *total, struct buf *lines)
{
    const struct mr_row_tally *lacking = mr__tally(total, MR_TALLY_SHORT, 0);
    if (lacking->count) {
        buf_printf(lines, "%" PRIu64 " row%s with a missing field, which is read as empty", lacking->count,
                   lacking->count == 1 ? "" : "s");
        end_with_row(audit, lacking, lines);
    }
    const struct mr_row_tally *shifted = mr__tally(total, MR_TALLY_SHIFTED, 0);
    if (!shifted->count) return;
    buf_printf(lines, "times converted to UTC"); /* A task counts only its first, so the count says nothing. */
    end_with_row(audit, &(struct mr_row_tally){UINT64_MAX, shifted->first}, lines);
}

static bool explain_forms(const struct mr_audit *audit, struct buf *why)
{
    SCOPED_BUF all = {0}, problem = {0};
    const struct mr_place *place;
    buf_reserve(&all, 1);
    for (size_t i = 0, maps = audit->plan->splits_n; i < maps + audit->job->reducers; i++) {
        const struct mr_account *a = i < maps ? audit->of_maps[i].account : audit->of_reduces[i - maps].account;
        if (a) put_bytes(&all, buf_slice(&a->evidence));
    }
    bool found = mr__forms_explain(&audit->job->format, (const struct mr_evidence *)all.p,
                                   all.n / sizeof(struct mr_evidence), &place, &problem);
    if (place) put_place(audit, *place, false, why);
    if (found) buf_printf(why, "%s%s", place ? ": " : "", (const char *)problem.p);
    return found;
}

/* If --where has dropped every whole row, a few cut lines do not show that the options are wrong. */
static bool explain_no_rows(const struct mr_audit *audit, const struct mr_account *total, struct buf *why)
{
    const uint64_t *n = total->counts;
    enum mr_cause cause = n[MR_OTHER_SKIPPED] && !total->other_used ? MR_OTHER_SKIPPED : MR_ROWS_SKIPPED;
    if (cause == MR_ROWS_SKIPPED && (!n[cause] || (mr__account_used(total) && total->has_data) || n[MR_ROWS_UNMATCHED]))
        return false;
    if (cause == MR_ROWS_SKIPPED && n[MR_ROWS_FILTERED] && n[cause] == mr__tally(total, MR_TALLY_BROKEN, 0)->count)
        return false;
    struct mr_place place = total->examples[cause].place;
    if (place.task >= audit->plan->splits_n) return false;
    struct slice listed = buf_slice(&audit->of_maps[place.task].skipped);
    buf_printf(why,
               "every row%s that has data had to be skipped, so nothing was published; check the options and the "
               "program\n  the "
               "first of %" PRIu64 " is ",
               cause == MR_OTHER_SKIPPED ? " of --with"
               : n[MR_ROWS_FILTERED]     ? " after --where"
                                         : "",
               n[cause]);
    put_place(audit, place, true, why);
    listed.n = mr__find(listed, '\n');
    listed = slice_after(listed, min_u64(mr__fields_length(MR_TABS, listed, 3) + 1, listed.n));
    if (listed.n) buf_printf(why, "\n  its error: %.*s", (int)listed.n, listed.p);
    return true;
}

int mr__audit_check(const struct mr_audit *audit, struct buf *why)
{
    struct mr_account total;
    bool is_complete = mr__audit_total(audit, &total);
    bool is_useless = is_complete && (explain_unknown_path(audit, &total, why) || explain_no_rows(audit, &total, why));
    mr__account_clear(&total);
    return is_useless || explain_forms(audit, why) || explain_ambiguity(audit, why) ? -ECANCELED : 0;
}

static void put_example(const struct mr_audit *audit, const struct mr_account *total, enum mr_cause cause,
                        struct buf *out)
{
    const struct mr_example *example = &total->examples[cause];
    mr__account_describe(out, total, cause);
    buf_printf(out, total->counts[cause] == 1 ? ", in " : ", as in ");
    if (cause == MR_CELLS_FORMULA && audit->pieces)
        buf_printf(out, "the output"); /* A piece does not know where it will lie in its part. */
    else if (cause == MR_CELLS_FORMULA)
        buf_printf(out, "part-%05u, line %" PRIu64, example->place.task, example->place.offset);
    else if (audit->plan->splits_n)
        put_place(audit, example->place, !*example->cell, out);
    if (*example->cell) buf_printf(out, ": '%s'", text_show(slice_str(example->cell)).text);
    put_u8(out, '\n');
}

/* ---- --where ---- */

static void warn_of_condition(const struct mr_audit *audit, const struct mr_account *total, size_t index,
                              struct buf *warnings)
{
    const struct mr_condition *c = &audit->job->format.table.query->conditions[index];
    if (mr__excludes_text(c) && !mr__tally(total, MR_TALLY_EQUAL, index)->count)
        mr__warn(warnings, "--where '%s' has removed no row; it compares one exact text",
                 text_show(slice_str(c->text)).text);
}

static void put_condition(const struct mr_audit *audit, const struct mr_account *total, size_t index, struct buf *out)
{
    const struct mr_row_tally *tally = mr__tally(total, MR_TALLY_FILTERED, index);
    buf_printf(out, "%" PRIu64 " of them by '%s'", tally->count,
               text_show(slice_str(audit->job->format.table.query->conditions[index].text)).text);
    end_with_row(audit, tally, out);
}

/* ---- the report ---- */

static void report_rows(const struct mr_audit *audit, const struct mr_account *total, struct buf *warnings,
                        struct buf *lines)
{
    size_t conditions = mr__tallies(total, MR_TALLY_FILTERED);
    if (total->counts[MR_ROWS_FILTERED] && !mr__account_used(total) && !total->counts[MR_ROWS_UNMATCHED])
        mr__warn(warnings, "no row passes --where; = compares the exact text, and all conditions must hold");
    for (size_t i = 0; i < conditions; i++) warn_of_condition(audit, total, i, warnings);
    for (enum mr_cause cause = 0; cause < MR_CAUSES; cause++) {
        if (!total->counts[cause]) continue;
        put_example(audit, total, cause, lines);
        if (cause != MR_ROWS_FILTERED || conditions == 1) continue;
        for (size_t i = 0; i < conditions; i++) put_condition(audit, total, i, lines);
    }
}

void mr__audit_report(const struct mr_audit *audit, bool json, struct buf *warnings, struct buf *summary,
                      struct buf *lines)
{
    struct mr_account total;
    if (!mr__reads_table(&audit->job->format) || !mr__audit_total(audit, &total)) return;
    if (json)
        mr__account_json(summary, &total, ", ");
    else
        mr__account_summary(summary, &total, mr__joins(&audit->job->format));
    report_rows(audit, &total, warnings, lines);
    put_absences(audit, &total, warnings, lines);
    put_log_notes(audit, &total, lines);
    mr__account_clear(&total);
}
