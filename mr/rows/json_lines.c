/* json_lines.c - reads the lines of a split as JSON objects, and accounts for them. The rest of the job sees a table
 * whose header has the paths that its options name. */
#include "mr/rows/rows.h"

#include "base/json_reader.h"
#include "mr/util.h"

#define SEARCHED_BYTES MIB
#define FILE_BYTES_MIN (64U * KIB) /* It limits the number of searched files. */

/* Hardly any log has such a name, so most lines need no parsing. */
static bool has_period_member(struct mr_json_row *json, struct slice line, struct buf *row)
{
    for (const struct mr_json_cell *cell = json->cells; cell < json->cells + json->count; cell++) {
        struct slice column = cell->path;
        if (!mr__period_take(&column, NULL) || !memmem(line.p, line.n, cell->path.p, mr__find(cell->path, ':') + 1))
            continue;
        buf_clear(row);
        if (mr__json_row_read(json, line, row) == MR_JSON_VALID && cell->is_present) return true;
    }
    return false;
}

/* A file that cannot be read fails later, with a message. */
bool mr__json_lines_name_period(const struct format *f, const struct plan *plan)
{
    SCOPED_BUF names = {0}, scratch = {0};
    struct mr_json_row json;
    bool found = false;
    if (!f->table.query->has_periods) return false;
    mr__json_header(slice_str(f->table.columns), &names);
    mr__json_row_open(&json, buf_slice(&names));
    for (size_t i = 0, searched = 0; i < plan->files_n && searched < SEARCHED_BYTES && !found; i++) {
        struct split_reader *in = NULL;
        struct slice chunk = {0};
        if (mr__split_open(&plan->files[i], 0, min_u64(plan->files[i].size, SEARCHED_BYTES), f, &in, &scratch) == 0 &&
            mr__split_next(in, &chunk, &(uint64_t){0}, &scratch) > 0)
            searched += max_u64(chunk.n, FILE_BYTES_MIN);
        for (struct format_record line; !found && mr__format_record(f, &chunk, &line);)
            found = has_period_member(&json, line.text, &scratch);
        mr__split_close(in);
    }
    mr__json_row_free(&json);
    return found;
}

void mr__json_lines_open(struct mr_rows *r, struct mr_json_row *json)
{
    mr__json_row_open(json, mr__rows_names(r));
    mr__tallies_extend(r->account, MR_TALLY_OBJECTS, 1);
    mr__tallies_extend(r->account, MR_TALLY_ABSENT, json->count);
}

/* Returns the filter of jq that divides a document which starts with this line, or NULL if none does. */
static const char *filter_for_document(struct slice line)
{
    struct slice rest = text_trim(slice_after(line, 1));
    if (line.p[0] == '[' && (rest.n == 0 || rest.p[0] == '{' || rest.p[0] == ']')) return "'.[]'";
    return line.p[0] == '{' && rest.n == 0 ? "." : NULL;
}

static void explain(struct mr_rows *r, const struct mr_json_row *json, enum mr_json_fault fault, struct slice line)
{
    const char *filter = filter_for_document(line);
    struct buf *out = &r->problem;
    buf_clear(out);
    if (fault == MR_JSON_TOO_DEEP)
        buf_printf(out, "the line nests more than %u arrays and objects", JSON_READ_DEPTH_MAX);
    else if (fault == MR_JSON_REPEATED)
        buf_printf(out, "the line has the path '%s' twice", text_show(json->repeated->path).text);
    else
        buf_printf(out, "the line is not one valid JSON object");
    buf_printf(out, ": '%s'; ", text_show(line).text);
    if (filter)
        buf_printf(out, "convert an array or indented JSON with: jq -c %s", filter);
    else
        buf_printf(out, "correct it, or use --skip-bad");
    /* Some lines of such a file are valid by chance, and skipping the others would give a wrong result. */
    r->is_ambiguous = filter && r->place.offset <= strlen("\ufeff");
}

enum mr_verdict mr__json_lines_read(struct mr_rows *r, struct mr_json_row *json, struct slice line, struct buf *out)
{
    enum mr_json_fault fault = mr__json_row_read(json, line, out);
    if (fault && text_trim(line).n == 0) {
        mr__rows_note(r, MR_ROWS_BLANK);
        return MR_ROW_DROPPED;
    }
    if (fault) {
        explain(r, json, fault, text_trim(line));
        mr__rows_tally(r, MR_TALLY_BROKEN);
        return MR_ROW_BAD;
    }
    mr__tally_note(mr__tally(r->account, MR_TALLY_OBJECTS, 0), &r->place, (struct slice){0});
    for (size_t i = 0; i < json->count; i++)
        if (!json->cells[i].is_present)
            mr__tally_note(mr__tally(r->account, MR_TALLY_ABSENT, i), &r->place, (struct slice){0});
    return MR_ROW_KEPT;
}
