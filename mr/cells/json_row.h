/* json_row.h - turns a JSON object into a row that has one cell for each dotted path.
 *
 * A string is decoded, null and an absent member are empty, and any other value is its own text. The path a.b matches
 * both {"a":{"b":1}} and {"a.b":1}. The whole object is checked, including the members that no path names.
 *
 * The lines of a log mostly differ only in their values. An earlier line therefore serves as a model, and the text
 * between the values is compared with it instead of being parsed. The row nested-json of `bench/run tables` takes about
 * 1.25 times the processor time without it. */
#ifndef QFS_MR_CELLS_JSON_ROW_H
#define QFS_MR_CELLS_JSON_ROW_H

#include "mr/cells/fields.h"

/* Appends the distinct names of a list like that of --columns, as a sorted row of MR_QUOTED_TABS. Returns their number,
 * or -EINVAL if one is empty. */
int mr__json_header(struct slice list, struct buf *header);

struct mr_json_cell {
    struct slice path, text;
    bool is_present;
};

struct mr_json_row {
    struct mr_json_cell *cells; /* of the last object, in the order of the header */
    size_t count;
    const struct mr_json_cell *repeated; /* after MR_JSON_REPEATED */
    struct buf paths, decoded;
    struct buf model; /* empty: there is none */
    struct mr_json_step *steps;
    size_t steps_n, steps_cap;
    uint64_t misses;
    bool learns; /* The current line may become the model. */
};

/* Takes the result of mr__json_header(). */
void mr__json_row_open(struct mr_json_row *row, struct slice header);
void mr__json_row_free(struct mr_json_row *row);

enum mr_json_fault { MR_JSON_VALID, MR_JSON_INVALID, MR_JSON_TOO_DEEP, MR_JSON_REPEATED };

/* Appends the row of a valid line to `out`, in the dialect MR_QUOTED_TABS. */
enum mr_json_fault mr__json_row_read(struct mr_json_row *row, struct slice line, struct buf *out);

#endif
