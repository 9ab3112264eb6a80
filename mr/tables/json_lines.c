/* json_lines.c - see json_lines.h. */
#include "mr/tables/json_lines.h"

#include "base/json_reader.h"
#include "mr/util.h"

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
