/* rows.h - what every built-in mapper does with the rows of one split: it applies --where and --missing, reads numbers,
 * and keeps the account. */
#ifndef QFS_MR_ROWS_ROWS_H
#define QFS_MR_ROWS_ROWS_H

#include "mr/cells/json_row.h"
#include "mr/plan/split.h"
#include "mr/job/account.h"
#include "mr/job/columns.h"
#include "mr/job/missing.h"
#include "mr/job/query.h"
#include "mr/rows/records.h"
#include "mr/job/types.h"
#include "util/text.h"

/* Further bits of enum mr_shows, for a column that the job may copy without reading its numbers. */
enum { MR_COPIES_COMMA = 64, MR_COPIES_BOTH = 128 };

/* A column whose cells may be read as numbers. */
struct mr_column {
    uint32_t field;   /* its position after --columns, from 1 */
    unsigned settled; /* enum mr_shows: plain numbers of these kinds need no further look */
    bool has_plain;   /* A number without a currency or percent sign has been noted. */
    bool is_deferred; /* Its numbers may never be used, so the reader notes their signs if they are. */
    uint32_t sign;    /* of the last number that needed a look */
    uint32_t use;     /* under which forms.h compares those signs */
    struct mr_evidence evidence;
    struct mr_term bound;       /* of its condition, if that is a short number; otherwise MR_TERM_EMPTY */
    const struct mr_type *type; /* of the column of a condition that compares by it, or NULL */
    struct buf typed_bound;     /* the value of that condition as a key */
};

/* What only the files that implement this header use. */
struct mr_rows_space {
    struct buf number, filled, key;
    struct buf copied;       /* a byte of MR_COPIES bits for each column */
    struct mr_column *typed; /* for each type, unless its column was declared */
    bool packs_formats;      /* The reducer gives each column the same type as this file does. */
};

/* The caller sets the first five fields, and keeps the offset of `place` at the current row. */
struct mr_rows {
    struct split_reader *in;
    const struct program_context *task; /* Its format has --missing, while that of `in` has --where. */
    struct mr_account *account;
    struct mr_place place;
    bool is_first; /* the split starts the file */

    struct dialect dialect;
    enum number_style style;
    size_t width; /* of the header; 0: there is none */
    struct mr_records *records;
    enum { MR_TRAILS_UNKNOWN, MR_TRAILS, MR_TRAILS_NOT } trailing;
    struct mr_column *columns; /* one for each condition, and then those of the mapper */
    size_t columns_n, conditions_n;
    struct mr_missing *missing;
    struct mr_forms *forms;
    struct mr_types *types;
    struct mr_rows_space *space;
    struct buf starts, cell, bare, emptied;
    struct buf problem; /* why a row was refused */
    bool is_ambiguous;  /* --skip-bad must not hide that problem */
};

/* A record and the starts of its fields, as in struct mr_row of scan.h. */
struct mr_line {
    const uint8_t *text;
    const size_t *starts;
    size_t fields, length; /* `fields` may stop at the last declared column, while `length` covers the record */
};

static inline const struct mr_query *mr__rows_query(const struct mr_rows *r) { return r->task->format->table.query; }
static inline bool mr__rows_read_json(const struct mr_rows *r) { return r->task->format->input == MR_IN_JSONL; }

/* Counts the header, and resolves --where and --type. `side` matters only in a join. Returns 0, or -EINVAL and `why`.
 * Close the rows in either case. */
int mr__rows_open(struct mr_rows *r, enum mr_join_side side, struct buf *why);
/* Returns `rc`, or a negative error and `why` if the records have an `error`. */
int mr__rows_close(struct mr_rows *r, int rc, struct buf *why);

/* Declares that the mapper may read numbers from a field. */
void mr__rows_add_column(struct mr_rows *r, const struct selection *selection, uint32_t field);
/* Returns NULL unless the field was declared. */
struct mr_column *mr__rows_column(const struct mr_rows *r, uint32_t field);

static inline void mr__rows_note(struct mr_rows *r, enum mr_cause cause)
{
    if (r->account->counts[cause])
        r->account->counts[cause]++; /* A task reads its rows in order, so it has the first example. */
    else
        mr__account_note(r->account, cause, 1, r->place, (struct slice){0});
}

/* Counts the current row in a kind that has one tally. */
void mr__rows_tally(struct mr_rows *r, enum mr_tally_kind kind);

/* Appends the place of the current row and its `problem`. */
void mr__rows_explain(const struct mr_rows *r, struct buf *why);

/* Returns the header of the file, which may be empty, or the paths of JSON. */
struct slice mr__rows_names(const struct mr_rows *r);
/* Returns the number of a column, or in JSON its path. */
struct text_shown mr__rows_column_name(const struct mr_rows *r, uint32_t column);

/* Counts the rows of a chunk that the mapper does not take one by one. */
void mr__rows_count(struct mr_rows *r, struct slice chunk);

/* Returns the highest declared column, or `least` if that is higher. */
uint32_t mr__rows_highest(const struct mr_rows *r, uint32_t least);

/* Works like mr__split_next(), with the chunks of records.h. It refuses a chunk whose rows would be divided wrongly up
 * to a declared column or `last`. With `minds_quotes`, that includes quoted fields in lines that are not read as CSV.
 */
int mr__rows_next(struct mr_rows *r, uint32_t last, bool minds_quotes, struct slice *chunk, uint64_t *offset,
                  struct buf *why);

/* Makes the current row's `problem` the `error` of the records. */
void mr__rows_fail(struct mr_rows *r);

/* These two return true and a `problem` for a bad row. The first compares it with a header or first row of `width`
 * fields. */
bool mr__rows_has_other_width(struct mr_rows *r, struct slice record, size_t fields, size_t width);
bool mr__rows_is_invalid(struct mr_rows *r, struct slice text);

/* Returns true and a `problem` if the record is a line with a NUL, or one of a log with a broken quote. */
bool mr__rows_is_broken(struct mr_rows *r, struct slice record);
/* Returns true for white space, and below a header also for an empty row of a spreadsheet. The row of a JSON object is
 * never blank. */
bool mr__rows_is_blank(const struct mr_rows *r, struct slice record);
/* Removes a separator that follows the header's last column, if all rows of the file have one. */
struct slice mr__rows_trim(struct mr_rows *r, struct slice record);
/* Gives a short row its missing cells if the job has --fill-rows. The result is valid until the next call. */
struct slice mr__rows_fill(struct mr_rows *r, struct slice record);
/* Returns the record with the cells of --missing emptied. `applied` is NULL unless the record is the result of that
 * selection. The result is valid until the next call. */
struct slice mr__rows_empty_missing(struct mr_rows *r, struct slice record, const struct selection *applied);
/* Finds the fields up to the last declared column. The result is valid until the next call. */
struct mr_line mr__rows_divide(struct mr_rows *r, struct slice record);

/* Returns a cell that the line has, without its quotes. It is valid until the next call. */
static inline struct slice mr__rows_written_cell(struct mr_rows *r, struct mr_line line, const struct mr_column *column)
{
    const size_t *start = &line.starts[column->evidence.column - 1];
    struct slice cell = slice_of(line.text + start[0], start[1] - start[0] - 1);
    return cell.n && cell.p[0] == '"' ? mr__fields_unquote(r->dialect, cell, &r->cell) : cell;
}

/* The same after --missing. */
static inline struct slice mr__rows_cell(struct mr_rows *r, struct mr_line line, const struct mr_column *column)
{
    struct slice cell = mr__rows_written_cell(r, line, column);
    return mr__is_missing(r->missing, column->evidence.column, cell) ? slice_str("") : cell;
}

/* ---- conditions.c ---- */

/* Applies --where, and counts a row that it drops. A bad row has a `problem`. */
enum mr_verdict { MR_ROW_KEPT, MR_ROW_DROPPED, MR_ROW_BAD };
enum mr_verdict mr__rows_filter(struct mr_rows *r, struct mr_line line);

/* Counts the cells of a kept row that only --where has altered. `selection` is NULL if the mapper gets all columns. */
void mr__rows_count_tested(struct mr_rows *r, struct mr_line line, const struct selection *selection);

/* ---- values.c ---- */

/* Counts a cell that a condition has read, if it is a number in another form than the plain one. */
void mr__rows_count_number(struct mr_rows *r, const struct mr_column *column, struct slice cell);

/* Takes the evidence from a row that is left out, so that leaving it out does not change how others are read. */
void mr__rows_observe(struct mr_rows *r, struct mr_line line);

/* Takes the evidence from all cells for the next job of a chain, which will not see the rows that this one drops. */
void mr__rows_observe_copy(struct mr_rows *r, struct slice record);

/* Replaces a number with its plain form, which is valid until the next call, and leaves other text alone. Returns false
 * and a `problem` if the number has no certain meaning. With `is_used`, it counts a cell that it alters. */
bool mr__rows_number(struct mr_rows *r, struct mr_column *column, struct slice *cell, bool is_used);
/* The same for the cell of a sort key with these flags, which may order other values too. */
bool mr__rows_sort_number(struct mr_rows *r, struct mr_column *column, uint32_t flags, struct slice *cell);
/* Appends the key of a cell with a --type, as mr__type_key() does. Returns false and a `problem` if the cell does not
 * have that type. `column` is NULL unless it was declared. */
bool mr__rows_typed_key(struct mr_rows *r, const struct mr_type *type, struct mr_column *column, struct mr_typed *cell,
                        struct buf *out);
/* The same for a sort key. */
bool mr__rows_sort_key(struct mr_rows *r, const struct mr_type *type, struct mr_column *column, struct mr_typed *cell,
                       struct buf *out);
/* Replaces the cell of a key with the one spelling that its --type gives to equal values, which is valid until the next
 * call. Returns false and a `problem` if the cell does not have that type. */
bool mr__rows_spell(struct mr_rows *r, uint32_t column, enum mr_spelling spelling, struct slice *cell,
                    struct slice rest);
/* Appends the ranked cell of types.h for min and max, or packs a time into `term` unless that is NULL. Returns false
 * and a `problem` if the cell does not have the type, or if the job `adds` such cells. */
bool mr__rows_rank(struct mr_rows *r, const struct mr_type *type, bool adds, struct mr_typed cell, struct mr_term *term,
                   struct buf *out);
/* Reads a time that has no type, and notes its form. */
enum mr_time_fault mr__rows_time(struct mr_rows *r, uint32_t use, struct mr_typed *cell);
/* Appends the period of a key whose cell is not empty. `rest` is the line after it, in which the time may continue. */
enum mr_time_fault mr__rows_period(struct mr_rows *r, const struct selection *selection, size_t key, struct slice cell,
                                   struct slice rest, struct buf *out);
/* Makes its fault the `problem`. */
void mr__rows_blame_time(struct mr_rows *r, uint32_t column, struct slice cell, enum mr_time_fault fault);
/* Appends the remedy for a cell that has remained something other than a number or time. */
void mr__rows_advise(struct mr_rows *r, uint32_t column, struct slice cell, struct buf *out);

/* Returns true if mr__rows_number() would do nothing, provided that the cell has only digits, a point and a minus. */
static inline bool mr__column_is_settled(const struct mr_column *column, struct slice cell)
{
    const size_t group = sizeof ".234" - 1;
    if (!column->has_plain) return false;
    if (cell.n > group && cell.p[cell.n - group] == '.') {
        size_t first = cell.p[0] == '-';
        if (cell.n - first < 2 * group && cell.p[first] > '0') return column->settled & MR_SHOWS_BOTH;
    }
    return column->settled & MR_SHOWS_POINT || !memchr(cell.p, '.', cell.n);
}

/* ---- last_row.c ---- */

/* Sets the `totals` of the records if this chunk, which ends a table, has a row of totals. */
void mr__rows_find_totals(struct mr_rows *r, struct slice chunk, uint64_t offset);
/* Returns true and a `problem` if the current row is that one. `may_filter` says that --where would apply to it. */
bool mr__rows_holds_totals(struct mr_rows *r, struct slice record, bool may_filter);

/* ---- json_lines.c ---- */

/* Returns true if a line near the start of the input has a member with the very name of a key such as hour:ts. */
bool mr__json_lines_name_period(const struct format *f, const struct plan *plan);
/* Free `json` with mr__json_row_free(). */
void mr__json_lines_open(struct mr_rows *r, struct mr_json_row *json);
/* Appends the row of a line to `out`. It drops a blank line, and gives a bad one a `problem`. */
enum mr_verdict mr__json_lines_read(struct mr_rows *r, struct mr_json_row *json, struct slice line, struct buf *out);

#endif
