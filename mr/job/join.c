/* join.c - see join.h. */
#include "mr/job/join.h"

#include <fnmatch.h>

#include "mr/job/columns.h"
#include "mr/job/query.h"
#include "mr/util.h"

#define MAKE_TABLE                                                                                                     \
    "a join needs single separators; if the table of --with lacks them too, convert it like the input, but in a job "  \
    "of its own; make a table first, with --map identity --reducers 0 --columns LIST --output-format csv, and join "   \
    "it after --then"
#define EXAMPLE "as in --app join --input orders.csv --with customers.csv --on customer=id"

static bool names_join(const char *program)
{
    return program && (strcmp(program, "join") == 0 || strcmp(program, MR_JOIN_PROGRAM) == 0);
}

/* Every system has join(1), which cannot run without operands. */
static bool is_users_join(const char *program, const struct mr_settings *s)
{
    if (strcmp(program, "join") != 0) return false;
    SCOPED_TEXT path = mr__program_find(program, s->files, s->files_n);
    return path && fnmatch("?(/usr)/bin/join", path, FNM_EXTMATCH) != 0;
}

static const char *check_tables(const struct mr_options *o, const struct mr_settings *s)
{
    if (!s->join.with_n || !s->join.on_n) return "a join needs --with FILES and --on COLUMNS, " EXAMPLE;
    if (o->input_format == MR_IN_JSONL || (s->query && s->query->blanks))
        return o->input_format == MR_IN_JSONL || s->extras.header ? MAKE_TABLE " --header" : MAKE_TABLE;
    if ((o->input_format != MR_IN_LINES && o->input_format != MR_IN_CSV) || s->record_lines > 1)
        return "a join reads tables; use --input-format lines or csv, without --record-lines";
    return NULL;
}

static const char *check_options(const struct mr_options *o, const struct mr_settings *s)
{
    if (!names_join(o->map)) return "--with, --on and --join apply only to --app join and to a summary";
    if (!names_join(o->reduce) || (o->combine && strcmp(o->combine, "none") != 0))
        return "a join takes no other reducer or combiner; write --app join, and process its result after --then";
    const char *problem = check_tables(o, s);
    if (problem) return problem;
    if (o->output_format == MR_OUT_PAIRS || o->output_format == MR_OUT_RAW)
        return "a join writes a table; use --output-format lines or csv";
    if (s->columns)
        return "a join keeps all columns; select some in a second job: --then --columns LIST, with --header for names";
    if (o->key_fields > 1 || o->partition || o->sort_values || s->extras.sort_keys_n)
        return "a join takes its key from --on, and promises no order; omit --key-fields, --partition, --sort-key and "
               "--sort-values, and sort the result with --then --app sort";
    return NULL;
}

int mr__join_resolve(struct mr_options *o, const struct mr_settings *s, struct buf *why)
{
    bool has_options = s->join.with_n || s->join.on_n || s->join.kind;
    bool is_named = names_join(o->map) && !s->command && !is_users_join(o->map, s);
    if (!has_options && !is_named && !(o->reduce && strcmp(o->reduce, MR_JOIN_PROGRAM) == 0)) return 0;
    bool summarizes = mr__names_summary(o->map) && mr__names_summary(o->reduce);
    const char *problem = summarizes ? check_tables(o, s) : check_options(o, s);
    if (problem) return mr__refuse(why, "%s", problem);
    if (!summarizes) o->map = o->reduce = MR_JOIN_PROGRAM;
    return 0;
}

/* Adds the columns of one --on to the key lists of both tables. */
static bool parse_keys(const char *text, struct buf lists[MR_JOIN_SIDES])
{
    for (char after = ','; after;) {
        struct slice names[MR_JOIN_SIDES];
        after = mr__take_name(&text, ",=", &names[MR_JOIN_INPUT]);
        names[MR_JOIN_OTHER] = names[MR_JOIN_INPUT];
        if (after == '=') after = mr__take_name(&text, ",=", &names[MR_JOIN_OTHER]);
        for (int side = 0; side < MR_JOIN_SIDES; side++) {
            if (after == '=' || names[side].n == 0) return false;
            if (lists[side].n) put_u8(&lists[side], ',');
            put_bytes(&lists[side], names[side]);
        }
    }
    return true;
}

static int define_keys(struct mr_join *join, const struct mr_settings *s, struct buf *why)
{
    struct buf lists[MR_JOIN_SIDES] = {0};
    int rc = 0;
    for (size_t i = 0; i < s->join.on_n && rc == 0; i++) {
        if (parse_keys(s->join.on[i], lists)) continue;
        rc = mr__refuse(why,
                        "invalid --on '%s': expected COLUMN or COLUMN=COLUMN, or several of these with commas between",
                        text_show(slice_str(s->join.on[i])).text);
    }
    for (int side = 0; side < MR_JOIN_SIDES; side++) {
        join->tables[side].keys = mr__str(buf_slice(&lists[side]));
        buf_free(&lists[side]);
    }
    return rc;
}

int mr__join_define(struct format *f, const struct mr_settings *s, struct buf *why)
{
    struct mr_join *join = &f->table.join;
    if (!s->join.with_n) return 0;
    join->kind = s->join.kind ? (enum mr_join_kind)s->join.kind : MR_JOIN_INNER;
    join->quotes = f->input == MR_IN_CSV || mr__writes_csv(f);
    join->other.finds_separator = f->table.layout.finds_separator;
    join->other.dialect = mr__input_dialect(f);
    join->other.text = f->text;
    if (f->text.encoding) join->other.text.encoding = str_printf("%s", f->text.encoding);
    for (size_t i = 0; i < s->join.with_n; i++) {
        if (!*s->join.with[i]) return mr__refuse(why, "--with needs a file, a pattern or a directory");
        SCOPED_TEXT path = file_absolute(s->join.with[i]);
        buf_append(&join->other.paths, path, strlen(path) + 1);
    }
    return define_keys(join, s, why);
}

struct format mr__join_format(const struct format *f, enum mr_join_side side)
{
    const struct mr_join *join = &f->table.join;
    struct format copy = *f;
    check(join->kind);
    copy.table.columns = join->tables[side].keys;
    if (side == MR_JOIN_INPUT) return copy;
    copy.input = join->other.dialect.csv ? MR_IN_CSV : MR_IN_LINES;
    copy.separator = join->other.dialect.separator;
    copy.table.escape = join->other.dialect.escape;
    copy.table.layout.finds_separator = join->other.finds_separator;
    copy.text = join->other.text;
    copy.chain = (struct chain_format){0};
    copy.table.query = NULL;
    copy.task_records = copy.skip_bad = 0;
    return copy;
}

uint64_t mr__join_memory(const struct format *f)
{
    const struct mr_join *join = &f->table.join;
    return mr__joins_in_memory(f) ? mr__lookup_memory(join->other.rows, join->other.bytes) : 0;
}

static void code_other(struct codec c, struct format *f)
{
    struct mr_join_other *other = &f->table.join.other;
    code_buf32(c, other->paths);
    code_u8(c, other->dialect.separator);
    code_u8(c, other->dialect.csv);
    code_u8(c, other->dialect.escape);
    code_u8(c, other->finds_separator);
    code_u8(c, other->text.normalize);
    code_u8(c, other->text.untouched);
    if (c.reads) other->text.header = f->text.header;
    mr__code_text(c, &other->text.encoding);
    code_u32(c, other->files);
    code_u32(c, other->maps);
    code_u64(c, other->rows);
    code_u64(c, other->bytes);
    codec_expect(c, other->paths.n > 0 && other->paths.p[other->paths.n - 1] == 0);
    codec_expect(c, other->rows <= other->bytes && other->bytes <= f->window);
}

void mr__join_code(struct codec c, struct format *f)
{
    struct mr_join *join = &f->table.join;
    code_at_most(c, join->kind, MR_JOIN_ANTI);
    codec_expect(c, join->kind != MR_JOIN_NONE && (mr__reads_lines(f) || f->input == MR_IN_CSV));
    code_u8(c, join->quotes);
    for (struct mr_join_table *t = join->tables; t < join->tables + MR_JOIN_SIDES; t++) {
        mr__code_text(c, &t->keys);
        code_buf32(c, t->header);
        code_u32(c, t->width);
        code_u32(c, t->printed);
        codec_expect(c, t->keys && t->width <= MR_JOIN_COLUMNS_MAX && t->printed <= t->width);
    }
    code_other(c, f);
}

bool mr__join_is_sane(const struct job *j)
{
    bool maps = strcmp(j->map, MR_JOIN_PROGRAM) == 0;
    bool reduces = strcmp(j->reduce, MR_JOIN_PROGRAM) == 0;
    if (!mr__writes_joined_rows(&j->format)) return !maps && !reduces;
    return maps && reduces && !j->combine && j->format.output == MR_OUT_LINES;
}
