/* missing.c - see missing.h. */
#include "mr/job/missing.h"

#include <stdlib.h>

#include "mr/job/columns.h"
#include "mr/util.h"

/* The parts keep their quotes. `column` is empty unless the item has the form COLUMN=TEXT. */
struct item {
    struct slice whole, column, text;
};

static bool next_item(struct slice *list, struct item *item)
{
    if (list->n == 0) return false;
    struct slice whole = mr__fields_next(MR_COMMAS, list);
    size_t equals = mr__fields_length((struct dialect){.separator = '=', .csv = true}, whole, 1);
    *item = (struct item){.whole = whole};
    if (equals + 1 >= whole.n) return true;
    item->column = text_trim(slice_of(whole.p, equals));
    item->text = slice_after(whole, equals + 1);
    return true;
}

struct mr_missing *mr__missing_new(const char *list, struct dialect d, struct slice header)
{
    struct slice rest = slice_str(list ? list : "");
    SCOPED_BUF space = {0};
    struct mr_missing *m = xcalloc(1, sizeof *m);
    for (struct item item; next_item(&rest, &item);) {
        uint32_t column = mr__find_column(item.column, d, header);
        put_u32(&m->markers, column);
        put_slice32(&m->markers, text_trim(mr__fields_unquote(MR_COMMAS, column ? item.text : item.whole, &space)));
    }
    return m;
}

void mr__missing_free(struct mr_missing *m)
{
    if (m) buf_free(&m->markers);
    free(m);
}

enum mr_missing_match mr__missing_match(const struct mr_missing *m, uint32_t column, struct slice cell)
{
    enum mr_missing_match match = MR_NOT_MISSING;
    cell = text_trim(cell);
    for (struct reader markers = reader_of(buf_slice(&m->markers)); cell.n && reader_left(&markers);) {
        uint32_t only = get_u32(&markers);
        if (!slice_eq(get_slice32(&markers), cell)) continue;
        if (only == 0)
            match = MR_MISSING_ANYWHERE;
        else if (only == column)
            return MR_MISSING_HERE;
    }
    return match;
}

void mr__missing_put_columns(const char *list, struct buf *out)
{
    struct slice rest = slice_str(list);
    for (struct item item; next_item(&rest, &item);) {
        if (out->n && item.column.n) put_u8(out, ',');
        put_bytes(out, item.column);
    }
}

int mr__missing_check(const struct format *f, const char *list, struct buf *why)
{
    const struct mr_join *join = &f->table.join;
    struct dialect joined = {.separator = '\t', .csv = join->quotes};
    struct slice rest = slice_str(list);
    for (struct item item; next_item(&rest, &item);) {
        bool is_known =
            !item.column.n || mr__find_column(item.column, mr__input_dialect(f), buf_slice(&f->table.header));
        for (int side = 0; !is_known && side < MR_JOIN_SIDES; side++)
            is_known = mr__find_column(item.column, joined, buf_slice(&join->tables[side].header));
        if (is_known) continue;
        return mr__refuse(
            why, "--missing '%s' names no column; correct the name, or put the text of a cell in double quotes",
            text_show(item.whole).text);
    }
    return 0;
}
