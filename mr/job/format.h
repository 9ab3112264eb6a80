/* format.h - what a job's data look like and where its pairs go: all of a job but its programs; sent with the job. */
#ifndef QFS_MR_FORMAT_H
#define QFS_MR_FORMAT_H

#include "base/codec.h"
#include "base/base.h"
#include "mr/cells/fields.h"
#include "mr/cells/number.h"
#include "mr/job/sortkey.h"
#include "mr/settings.h"
#include "mr/job/csv_output.h"

#define MR_PARAMS_MAX 256u
#define MR_FIELDS_MAX 1000u
#define MR_RECORD_SLACK (8u * KIB)     /* a record may grow by a TAB or by grep's prefix and still pass */

struct text_format {
    bool normalize;                    /* the input is text: see source.h */
    bool untouched;                    /* --raw-input: a CR before a LF is data, too */
    bool header;
    char *encoding;                    /* NULL: UTF-8 */
};

struct order_format {
    struct sort_key keys[MR_SORT_KEYS_MAX];
    uint32_t keys_n;
    bool by_mapper;                    /* the mapper is the sort application, which applies the keys itself */
    bool map_only;                     /* pairs are not sorted at all */
    bool removes_keys;                 /* the reducer gets lines without the mapper's internal keys (task/unkey.h) */
};

/* The built-in program other than sum that gets the mapper's values, as the combiner or else as the reducer. */
enum mr_summary { MR_SUMMARY_NONE, MR_SUMMARY_COUNT, MR_SUMMARY_MIN, MR_SUMMARY_MAX, MR_SUMMARY_MEAN };

/* Completes "the value cannot be". */
static inline const char *mr__summary_verb(enum mr_summary summary)
{
    if (summary == MR_SUMMARY_MIN || summary == MR_SUMMARY_MAX) return "compared";
    return summary == MR_SUMMARY_MEAN ? "averaged" : "summed";
}

/* What a job may find out for each file (job/layout.h). */
struct layout_format {
    bool finds_header;
    bool finds_separator;              /* the user gave none; the job's separator then becomes that of its first file */
    enum number_style numbers;         /* --decimal-mark */
};

enum mr_join_side { MR_JOIN_INPUT, MR_JOIN_OTHER, MR_JOIN_SIDES };

/* See join.h. The planner fills in all numbers and the headers. */
struct mr_join {
    enum mr_join_kind kind;
    bool quotes; /* the result has CSV quotes where a field needs them; also set in a summary, and in a later job that
                  * copies them */
    struct mr_join_table {
        char *keys;              /* its part of --on, written like --columns */
        struct buf header;       /* of its first file, in the form of join_rows.h */
        uint32_t width, printed; /* its columns, and those of them in the result; 0 if it is empty */
    } tables[MR_JOIN_SIDES];
    struct mr_join_other {
        struct buf paths; /* of --with: absolute, each with a NUL */
        /* The user's options for reading, which a chain may change for the input: */
        struct dialect dialect;
        struct text_format text;
        bool finds_separator;
        uint32_t files, maps; /* the first ones of the plan */
        uint64_t rows, bytes; /* for lookup.h, in a join in memory */
    } other;
};

struct row_rules {
    uint8_t comment;  /* --comment; 0: none */
    bool fills_rows;  /* --fill-rows */
    bool types_pairs; /* The types are those of the fields that the user's mapper prints. */
    struct buf types; /* each --type with a NUL (job/types.h) */
};

/* header.h fills in what depends on the header of the input. */
struct table_format {
    uint8_t escape;                    /* --csv-escape */
    struct row_rules *rules;           /* NULL: the defaults; see mr__rules() */
    char *columns;                     /* --columns; NULL: all */
    char *key_texts[MR_SORT_KEYS_MAX]; /* the sort keys that may name columns */
    bool copies_header;                /* --output-header without a text */
    enum mr_summary summary;           /* It follows from the programs, and is not stored. */
    struct mr_join join;
    struct mr_query *query;            /* job/query.h; NULL: none */
    char *source;                      /* the first file that has a header; NULL: none */
    struct buf header;                 /* of that file, without its line end */
    struct buf output_header;          /* empty: none */
    struct layout_format layout;
    struct csv_format csv;
};

/* The next job of a chain may want no header, and a pipe wants it once. */
enum mr_header_place { MR_HEADER_EVERYWHERE, MR_HEADER_NOWHERE, MR_HEADER_ONCE };

/* handoff.h sets these for the jobs of a chain. */
struct chain_format {
    enum mr_header_place header;
    bool exact_csv;                    /* the input is CSV that the previous job wrote, so it is not converted */
    bool exact_lines;                  /* the input is untouched because the previous job wrote it, but is still text */
    bool hides_rows;                   /* a join, a query or --skip-bad may keep rows of a table from the next job */
    bool may_have_totals;              /* no earlier job has looked for a row of totals; the coordinator sets it */
};

struct format {
    enum mr_input_format input;
    enum mr_pipe_format pipe;          /* how commands are spoken to */
    enum mr_output_format output;
    enum mr_partition partition;
    uint32_t record_bytes;             /* with MR_IN_RECORDS */
    uint32_t key_fields;               /* of a command's line: so many fields, cut at TABs, are the key */
    uint32_t partition_fields;         /* with MR_PARTITION_FIELD: the first so many fields of the key decide */
    uint8_t separator;                 /* between those */
    bool sort_values;                  /* the values of a key in byte order, not in the order of emission */
    bool flat;                         /* of an input directory only the files in it */
    bool raw;                          /* .gz and .zst are read as they are */
    uint32_t skip_bad;                 /* records that may be left out */
    char **params;                     /* "NAME=VALUE" */
    size_t params_n;
    struct slice *cuts;                /* with MR_PARTITION_RANGE: the first key of each part but the first, in order;
                                        * fewer where the sample had few keys */
    size_t cuts_n;

    struct text_format text;
    struct order_format order;
    enum mr_compression compression;
    uint64_t window;                   /* memory that a decompressor may use */

    bool sums;                         /* the mapper's values go to sum, min, max or mean */
    bool stateful;                     /* --stateful */
    uint32_t grace_ms;                 /* --grace; 0: the default */
    bool pipefail;                     /* --pipefail */
    bool backup_attempts;              /* --backup-attempts */
    bool streams_files;                /* a command gets each whole file in pieces, so it may have any size */
    uint32_t record_lines;             /* 0, or at least 2 */
    uint32_t task_records;             /* 0: tasks are cut by size */
    struct table_format table;
    struct chain_format chain;
};

static inline const struct row_rules *mr__rules(const struct format *f)
{
    static const struct row_rules defaults;
    return f->table.rules ? f->table.rules : &defaults;
}

/* Returns true if the mapper's rows have the quotes of CSV. Those of JSON Lines come from cells/json_row.h. */
static inline bool mr__has_quotes(const struct format *f) { return f->input == MR_IN_CSV || f->input == MR_IN_JSONL; }

/* Returns true if the columns of the input have names. */
static inline bool mr__has_names(const struct format *f) { return f->text.header || f->input == MR_IN_JSONL; }

static inline bool mr__joins(const struct format *f) { return f->table.join.kind != MR_JOIN_NONE; }

/* Returns true if the job's options say that its input is a table. Other lines and pairs are bytes. */
static inline bool mr__has_cells(const struct format *f)
{
    return mr__has_quotes(f) || f->text.header || f->separator != '\t' || f->table.columns || f->table.query ||
           mr__joins(f);
}

static inline struct dialect mr__input_dialect(const struct format *f)
{
    return (struct dialect){.separator = f->separator, .csv = mr__has_quotes(f), .escape = f->table.escape};
}

/* Returns true if the user has given --raw-input. */
static inline bool mr__reads_bytes(const struct format *f) { return f->text.untouched && !f->chain.exact_lines; }

static inline bool mr__writes_csv(const struct format *f) { return f->table.csv.cells != CELLS_NONE; }

/* Where the mapper identity cuts a record. With --partition field:N or --sort-key, the separator divides the key, and a
 * TAB ends it. */
static inline struct dialect mr__identity_dialect(const struct format *f)
{
    bool divides_key = f->partition == MR_PARTITION_FIELD || f->order.keys_n;
    return !divides_key || f->table.columns ? mr__input_dialect(f) : MR_TABS;
}

/* Returns true if each line is a record, so that reading can start at any offset. */
static inline bool mr__reads_lines(const struct format *f)
{
    return (f->input == MR_IN_LINES && !f->record_lines) || f->input == MR_IN_JSONL;
}

/* How a map output key divides into fields. A mapper of CSV input may print either CSV or TAB-separated keys. */
static inline struct dialect mr__key_dialect(const struct format *f)
{
    return mr__has_quotes(f) && (f->key_fields > 1 || f->table.columns) ? MR_TABS : mr__input_dialect(f);
}

/* Returns how a comparison of keys reads the numbers in the cells of the input. */
static inline enum number_style mr__cell_numbers(const struct format *f)
{
    if (f->input == MR_IN_JSONL) return NUMBERS_UNCHANGED;
    return f->table.layout.numbers ? f->table.layout.numbers : NUMBERS_FOUND;
}

/* Returns the flags of a key, which the parameters of the mapper sort give to one that has none. */
uint32_t mr__sort_flags(const struct format *f, const struct sort_key *key);
/* Returns true if the user has given the sort key `index` as the name of a column. */
bool mr__sorts_by_name(const struct format *f, uint32_t index);

extern const struct format mr__format_default;

/* Checks the options; 0 or -EINVAL and `why`. */
int mr__format_make(const struct mr_options *o, struct format *out, struct buf *why);
void mr__format_free(struct format *f);
void mr__format_code(struct codec c, struct format *f);            /* The caller frees it even if reading fails. */

const char *mr__format_param(const struct format *f, const char *name);        /* NULL: it was not set */
bool mr__flag_is_set(const struct format *f, const char *name);
uint32_t mr__format_part(const struct format *f, uint32_t parts, struct slice key);
/* A command's line: its key, and what is behind the TAB that ends it (nothing, if there is none). */
void mr__format_line(const struct format *f, struct slice line, struct slice *key, struct slice *value);
/* Appends "key TAB value LF". -EBADMSG and `why`: they have bytes that such a line cannot carry. `where`: what line. */
int mr__format_put_line(const struct format *f, struct buf *b, struct slice key, struct slice value, const char *where,
                        struct buf *why);
/* Appends u32 key length, u32 value length, key, value. */
void mr__format_put_pair(struct buf *b, struct slice key, struct slice value);
/* The bytes of the first such pair of `in`; 0: it is not complete; -EMSGSIZE: no pair is that large. */
int64_t mr__format_get_pair(struct slice in, struct slice *key, struct slice *value);

/* One record of a chunk (split.h): `raw` as it stands there, `key` with MR_IN_PAIRS, `text` without its line's end. */
struct format_record {
    struct slice raw, key, text;
};
/* Takes the next record off `rest`. False: there is none. */
bool mr__format_record(const struct format *f, struct slice *rest, struct format_record *out);
/* Returns text records that each end in one LF. The result is `records` itself or lies in `space`. */
struct slice mr__format_clean(const struct format *f, struct slice records, struct buf *space);

#endif
