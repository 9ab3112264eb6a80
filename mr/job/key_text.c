/* key_text.c - see key_text.h. */
#include "mr/job/key_text.h"

#include <stdlib.h>

#include "mr/cells/unicode.h"
#include "mr/util.h"

bool mr__is_composed(struct slice text)
{
    return !unicode_needs_composing((struct mr_bytes){(const char *)text.p, text.n});
}

struct slice mr__composed(struct slice text, struct buf *space)
{
    struct mr_bytes bytes = {(const char *)text.p, text.n};
    void *composed = unicode_compose(&bytes);
    if (!composed) return text;
    buf_clear(space);
    buf_append(space, bytes.p, bytes.n);
    free(composed);
    return buf_slice(space);
}

/* The strings of JSON had quotes, although their cells may have none. */
struct slice mr__key_text(const struct format *f, struct dialect d, struct slice field, struct buf *space)
{
    if (mr__reads_bytes(f)) return mr__fields_unquote(d, field, space);
    if (f->input != MR_IN_JSONL) field = text_trim(field);
    if (field.n && field.p[0] == '"' && mr__closing_quote(d, field, 0) == field.n - 1)
        field = mr__fields_unquote(d, field, space);
    return mr__composed(field, space);
}

struct slice mr__drop_padded_quotes(struct dialect d, struct slice cell)
{
    if (!d.csv || cell.n == 0 || cell.p[0] != ' ') return cell;
    struct slice field = text_trim(cell);
    bool is_quoted = field.n > 1 && field.p[0] == '"' && mr__find(slice_after(field, 1), '"') == field.n - 2;
    return is_quoted ? slice_sub(field, 1, field.n - 2) : cell;
}
