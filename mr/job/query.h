/* query.h - the options --by, --compute, --where, --missing and --limit, and the --sort-key of a summary. A job stores
 * them as the user wrote them. */
#ifndef QFS_MR_JOB_QUERY_H
#define QFS_MR_JOB_QUERY_H

#include "mr/decimal.h"
#include "mr/job/job.h"
#include "mr/cells/date.h"

#define MR_QUERY_ITEMS_MAX 1000U /* in each of its lists */

/* The outcomes of a comparison. A pattern that does not match is MR_ABOVE. */
enum mr_outcome { MR_BELOW = 1, MR_EQUAL = 2, MR_ABOVE = 4 };

struct mr_condition {
    enum mr_test { MR_TEST_TEXT, MR_TEST_PATTERN, MR_TEST_NUMBER, MR_TEST_DATE } test;
    unsigned accepts;        /* enum mr_outcome */
    struct slice value;      /* A NUL follows a pattern. */
    struct pattern *pattern; /* after mr__query_compile() */
    struct decimal number;
    struct buf digits; /* of that number, or the composed text of a value that lies here */
    struct mr_time time;
    bool is_time;     /* A number such as 20240531 may also be one. */
    bool is_number;   /* of = and != */
    bool needs_type;  /* The value after < or > is neither a number nor a time. */
    const char *text; /* as the user wrote it */
};

#define MR_EXPECTED_BOUND                                                                                              \
    "a number such as 1234.5 or a date such as 2024-05-31 after < or >; other text takes =, != or ~, or a --type"

static inline bool mr__excludes_text(const struct mr_condition *c)
{
    return c->test == MR_TEST_TEXT && c->accepts != MR_EQUAL && c->value.n;
}

enum mr_function { MR_COUNT, MR_SUM, MR_MIN, MR_MAX, MR_MEAN, MR_ROW_COUNT };

/* One item of --compute. */
struct mr_figure {
    enum mr_function function;
    size_t value; /* its column, among those that --compute names */
};

/* What the cells of such a column must be, from the weakest demand to the strongest. */
enum mr_demand { MR_ANY_TEXT, MR_NUMBER_OR_DATE, MR_NUMBER };

struct mr_query {
    struct buf order;                        /* each --sort-key of a summary or of sorted groups, with a NUL */
    char *by, *compute, *missing;            /* `compute` is NULL unless the job is a summary */
    struct buf where;                        /* each condition with a NUL */
    uint64_t limit;                          /* 0: none */
    bool blanks;                             /* --field-separator blanks; a missing field is then empty */
    bool has_periods;                        /* A key such as hour:ts is not the name of a member of JSON. */
    struct sort_key ranks[MR_SORT_KEYS_MAX]; /* header.h makes them from `order` */
    size_t ranks_n;

    struct mr_condition *conditions;
    size_t conditions_n;
    bool tests_numbers;
    char *tested;     /* their columns, written like --columns */
    struct buf paths; /* of JSON Lines: all columns that the job names, as the header of json_row.h */

    /* The columns of a summary's format are its keys and then its values. */
    size_t keys_n, values_n, figures_n;
    struct mr_figure *figures;
    enum mr_demand *demands; /* for each value */
    bool *is_distinct; /* likewise, or NULL. The figure of such a value is the sum of a 1 for each distinct cell. */
};

static inline bool mr__summarizes(const struct format *f) { return f->table.query && f->table.query->compute; }
/* Returns true for --by with a reducer of the user's (grouping.h). */
static inline bool mr__sorts_groups(const struct format *f)
{
    return f->table.query && f->table.query->by && !f->table.query->compute;
}
static inline bool mr__writes_joined_rows(const struct format *f) { return mr__joins(f) && !mr__summarizes(f); }
static inline bool mr__joins_in_memory(const struct format *f)
{
    return mr__joins(f) && (f->order.map_only || mr__summarizes(f));
}
static inline bool mr__filters(const struct format *f) { return f->table.query && f->table.query->conditions_n; }
static inline bool mr__divides_at_blanks(const struct format *f) { return f->table.query && f->table.query->blanks; }

/* Returns true if the result depends on how records divide into cells. */
static inline bool mr__uses_cells(const struct format *f)
{
    const struct table_format *t = &f->table;
    return t->columns || mr__joins(f) || t->csv.cells >= CELLS_RECORDS || mr__filters(f) || f->order.keys_n;
}

/* Returns true if the reducer of such a job gets all columns, so that their order in each file matters. */
static inline bool mr__groups_whole_rows(const struct format *f)
{
    return mr__sorts_groups(f) && f->table.columns &&
           mr__fields_count(MR_COMMAS, slice_str(f->table.columns)) == f->table.query->keys_n + f->order.keys_n;
}

/* Returns the dialect that finds the ends of records, whose blanks have not been squeezed yet. */
static inline struct dialect mr__record_dialect(const struct format *f)
{
    struct dialect d = mr__input_dialect(f);
    d.blanks = mr__divides_at_blanks(f);
    d.comment = mr__rules(f)->comment;
    return d;
}

/* With --field-separator blanks, the result has single spaces and lies in `space`. Otherwise it is the record. */
static inline struct slice mr__squeezed(const struct format *f, struct slice record, struct buf *space)
{
    if (!mr__divides_at_blanks(f)) return record;
    buf_clear(space);
    mr__blanks_squeeze(mr__input_dialect(f), record, space);
    return buf_slice(space);
}

/* Returns the number of sorted pairs that the job needs. */
static inline uint64_t mr__limit(const struct format *f)
{
    return f->table.query && f->table.query->limit && !mr__summarizes(f) ? f->table.query->limit : UINT64_MAX;
}

/* Returns true for a summary with --sort-key or --limit. */
static inline bool mr__ranks(const struct format *f)
{
    return mr__summarizes(f) && (f->table.query->order.n || f->table.query->limit);
}

/* Returns a phrase for the reason why the job has only one part, or NULL if it may have several. */
const char *mr__one_part_cause(const struct format *f);

const char *mr__figure_name(const struct mr_query *q, const struct mr_figure *f);

/* `program` may be NULL. */
bool mr__names_summary(const char *program);
/* Replaces the programs of `o` with the built-in summary if the options ask for it, and checks that they suit the
 * programs. Returns 0, or -EINVAL and `why`. */
int mr__query_resolve(struct mr_options *o, const struct mr_settings *s, struct buf *why);
/* Sets the query of a job whose format is otherwise complete, if it has one. Returns 0, or -EINVAL and `why`. */
int mr__query_define(struct job *j, const struct mr_settings *s, struct buf *why);
/* Makes keys such as hour:ts the names of members of JSON. Returns 0, or -EINVAL and `why`. */
int mr__query_drop_periods(struct format *f, struct buf *why);
/* Compiles the patterns, once in each process. Returns 0, or -EINVAL and `why`. */
int mr__query_compile(struct mr_query *q, struct buf *why);
void mr__query_free(struct mr_query *q);

/* Reading fails if a field is invalid. */
void mr__query_code(struct codec c, struct format *f);
/* Parses the options of a query once its whole format has been read. Returns false if they are invalid. */
bool mr__query_complete(struct format *f);
/* Returns true if the programs of a decoded job agree with its query. */
bool mr__query_is_sane(const struct job *j);

/* `q` may be NULL. */
bool mr__query_reads_numbers(const struct mr_query *q);

#endif
