/* columns.h - the names in a header, and the selection of columns by --columns. */
#ifndef QFS_MR_INPUT_COLUMNS_H
#define QFS_MR_INPUT_COLUMNS_H

#include "mr/input/fields.h"

/* Returns the position from 1 of the column with this name, 0 if there is none, or -1 if there are several. Quotes and
 * surrounding spaces are not part of a name. */
int mr__column_named(struct dialect d, struct slice header, struct slice name);

/* Returns true if both headers have the same names in the same order. */
bool mr__headers_equal(struct dialect d, struct slice a, struct slice b);

/* A zeroed selection is inactive. */
struct selection {
    struct dialect dialect;
    uint32_t *columns; /* from 1 */
    size_t count;
    uint32_t highest;
    size_t width; /* the fields of the header, if a name refers to it; otherwise 0 */
    bool by_name; /* the list has no numbers, so the order of a file's columns does not matter */
    bool unquote; /* the caller may set this to get the fields without their CSV quoting */
    struct buf fields, out, space;
};

/* Resolves a comma-separated list of names and numbers. `header` may be empty, and `path` is for messages. Returns 0,
 * or -EINVAL and `why`. Free the selection in either case. */
int mr__selection_open(struct selection *s, struct dialect d, const char *list, struct slice header, const char *path,
                       struct buf *why);
/* Replaces a record with its selected fields, which are valid until the next call. Returns false if it lacks one. */
bool mr__selection_apply(struct selection *s, struct slice *record);
void mr__selection_free(struct selection *s);

#endif
