/* key_text.h - the form in which a cell is compared as a key, or with the operand of a condition.
 *
 * A cell loses the spaces around it, unless they are inside its quotes, and is in normalization form C (NFC). */
#ifndef QFS_MR_JOB_KEY_TEXT_H
#define QFS_MR_JOB_KEY_TEXT_H

#include "mr/job/format.h"

/* Returns that form of one field, which has its quotes. The result lies in `field` or in `space`. Invalid UTF-8 is not
 * composed, and --raw-input only removes the quotes. */
struct slice mr__key_text(const struct format *f, struct dialect d, struct slice field, struct buf *space);

/* Returns `text` in NFC. It may lie in `space`, and so may the result. */
struct slice mr__composed(struct slice text, struct buf *space);
bool mr__is_composed(struct slice text);

/* Returns true if a field of ASCII text is its own key. */
static inline bool mr__is_bare_key(struct slice field)
{
    return field.n == 0 || (field.p[0] > '"' && field.p[field.n - 1] > ' ');
}

/* Some programs write a space between the comma and a quoted cell. Returns the text inside such quotes, unless it has
 * further ones, and any other cell unchanged. */
struct slice mr__drop_padded_quotes(struct dialect d, struct slice cell);

#endif
