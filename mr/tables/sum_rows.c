/* sum_rows.c - see sum_rows.h. */
#include "mr/tables/sum_rows.h"

#include "mr/tables/row.h"
#include "mr/util.h"

bool mr__sum_rows_applies(const struct format *f, const struct selection *selection)
{
    if (!f->sums || f->table.summary || f->text.untouched || !(mr__reads_lines(f) || mr__reads_exact_csv(f)))
        return false;
    if (f->key_fields > 1 || f->order.keys_n || f->partition == MR_PARTITION_FIELD) return false;
    return !strchr("\"\r\n", f->separator) && (!selection || selection->count == 2);
}

static bool has_expected_fields(const struct selection *selection, size_t fields)
{
    if (!selection) return fields == 2;
    return fields >= selection->highest && (!selection->width || fields == selection->width);
}

/* Removes the field's quotes. Returns false if it is empty or padded, or has an escape. */
static inline bool make_plain(struct dialect dialect, struct slice *field)
{
    if (field->n == 0 || field->p[0] <= ' ' || field->p[field->n - 1] <= ' ') return false;
    if (!dialect.csv || field->p[0] != '"') return true;
    *field = slice_sub(*field, 1, field->n - 2);
    return mr__find(*field, '"') == field->n && (!dialect.escape || mr__find(*field, dialect.escape) == field->n);
}

struct slice mr__sum_rows(const struct format *f, const struct selection *selection, enum number_style numbers,
                          struct slice text, struct collect *out)
{
    struct dialect dialect = mr__input_dialect(f);
    size_t key_column = selection ? selection->columns[0] - 1 : 0;
    size_t value_column = selection ? selection->columns[1] - 1 : 1;
    struct mr_row row;
    while (mr__row_scan(dialect, text, &row) && has_expected_fields(selection, row.fields)) {
        struct slice key = mr__row_field(&row, text, key_column), value = mr__row_field(&row, text, value_column);
        if (!make_plain(dialect, &key) || !make_plain(dialect, &value)) break;
        if (!mr__number_is_certain(numbers, value) || !mr__collect_short(out, key, value)) break;
        text = slice_after(text, row.length);
    }
    return text;
}
