/* columns.h - the names in a header, and the selection of columns by --columns. */
#ifndef QFS_MR_JOB_COLUMNS_H
#define QFS_MR_JOB_COLUMNS_H

#include "mr/job/format.h"
#include "mr/cells/date.h"

/* A sort key NAME[,NAME][:OPTS]. A position counts from 1, and is -1 if several columns have the name. */
struct named_key {
    int from, to;
    struct slice options;
};

/* Returns true if the header has the names of the key. Quotes and surrounding spaces are not part of a name. With
 * `any_case`, a name that no column has exactly may differ in its letter case. */
bool mr__key_named(struct dialect d, struct slice header, const char *text, bool any_case, struct named_key *out);

struct name_count {
    size_t wanted, found, exact; /* `found` includes the names that differ in their letter case */
};

/* Adds up the names in a list like that of --columns, and those of them that the header has. Numbers are not names. */
void mr__columns_count(struct dialect d, const char *list, struct slice header, struct name_count *count);

/* Takes the next name off `text`, with its quotes. Returns the character of `stops` after it, or 0 at the end. */
char mr__take_name(const char **text, const char *stops, struct slice *name);

/* Returns true if both headers have the same names in the same order. */
bool mr__headers_equal(struct dialect d, struct slice a, struct slice b);
/* The same for two dialects, and for names that differ in their letter case but leave no doubt. */
bool mr__headers_alike(struct dialect da, struct slice a, struct dialect db, struct slice b);
/* The same for names in any order and letter case. */
bool mr__headers_share_names(struct dialect d, struct slice a, struct slice b);

/* A key such as hour:ts or hour:ts@Europe/Paris, or hour:day..time for a time in several adjacent columns. */
struct period_key {
    enum mr_period period;
    uint32_t more_columns;
    struct mr_zone *zone; /* NULL: UTC */
};

/* A zeroed selection is inactive. */
struct selection {
    const char *option; /* for messages */
    struct dialect dialect;
    uint32_t *columns;          /* from 1 */
    struct period_key *periods; /* of each column; NULL if none has one */
    size_t count;
    uint32_t highest;
    size_t width; /* the fields of the header, which each row must have; 0: any number (header.h) */
    bool by_name; /* the list has no numbers, so the order of a file's columns does not matter */
    bool unquote; /* the caller may set this to get the fields without their CSV quoting */
    bool pads;    /* and this to get an empty field for one that a record lacks */
    struct buf fields, out, space;
    struct slice rest; /* of the last record, after the highest column */
};

/* Resolves a comma-separated list of names and numbers. A name that no column has exactly may differ in its letter
 * case. `header` may be empty, and `option` and `path` are for messages. Returns 0, or -EINVAL and `why`. Free the
 * selection in either case. */
int mr__selection_open(const char *option, struct selection *s, struct dialect d, const char *list, struct slice header,
                       const char *path, struct buf *why);
/* Returns the one column that a name or number selects, or 0. */
uint32_t mr__find_column(struct slice name, struct dialect d, struct slice header);
/* Appends a word for the shell, such as town=Oslo: a name or number that selects the column, and then `rest`. */
void mr__put_column_word(struct dialect d, struct slice header, uint32_t column, const char *rest, struct buf *out);
/* Resolves --columns, or the --by and --compute of a summary. A key such as hour:ts selects the column ts,
 * unless a column has that whole name. */
int mr__selection_of_job(const struct format *f, struct selection *s, struct dialect d, struct slice header,
                         const char *path, struct buf *why);
const char *mr__selection_option(const struct format *f);
/* Replaces a record with its selected fields, which are valid until the next call. Returns false if it lacks one. */
bool mr__selection_apply(struct selection *s, struct slice *record);
/* Returns the column that has this position among those that are not selected. Both count from 1. */
uint32_t mr__selection_skip(const struct selection *s, uint32_t position);
/* Returns the fields of the last record which follow the selected one at `index`. */
struct slice mr__selection_after(const struct selection *s, size_t index);
void mr__selection_free(struct selection *s);
#define SCOPED_SELECTION __attribute__((cleanup(mr__selection_free))) struct selection

#endif
