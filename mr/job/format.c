/* format.c - format.h. What comes over the wire is validated field by field. */
#include "mr/job/format.h"

#include <stdlib.h>

#include "mr/cells/decode.h"
#include "mr/job/sorted.h"
#include "mr/job/query.h"
#include "mr/util.h"

const struct format mr__format_default = {.key_fields = 1, .partition_fields = 1, .separator = '\t'};

/* ---- options ---- */

static bool good_param(const char *s)
{
    size_t n = strcspn(s, "=");
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.";
    return n > 0 && s[n] == '=' && strspn(s, letters) == n;
}

static int check_params(const struct mr_options *o, struct buf *why)
{
    if (o->params_n > MR_PARAMS_MAX) return mr__refuse(why, "a job has at most %u parameters (--set)", MR_PARAMS_MAX);
    for (size_t i = 0; i < o->params_n; i++)
        if (!good_param(o->params[i]))
            return mr__refuse(why, "--set requires NAME=VALUE (a name of letters, digits and _-.), not '%s'",
                              o->params[i]);
    return 0;
}

int mr__format_make(const struct mr_options *o, struct format *out, struct buf *why)
{
    *out = mr__format_default;
    if (o->key_fields > MR_FIELDS_MAX || o->partition_fields > MR_FIELDS_MAX)
        return mr__refuse(why, "a key has at most %u fields", MR_FIELDS_MAX);
    if ((o->input_format == MR_IN_RECORDS) != (o->record_bytes != 0) || o->record_bytes > 256u * MIB)
        return mr__refuse(why, "fixed-size records require a --record-size of at most 256 MiB");
    int rc = check_params(o, why);
    if (rc < 0) return rc;
    out->input = (enum mr_input_format)o->input_format;
    out->pipe = (enum mr_pipe_format)o->pipe_format;
    out->output = (enum mr_output_format)o->output_format;
    out->partition = o->partition == MR_PARTITION_DEFAULT ? MR_PARTITION_HASH : (enum mr_partition)o->partition;
    out->record_bytes = o->record_bytes;
    out->key_fields = o->key_fields ? o->key_fields : 1;
    out->partition_fields = o->partition_fields ? o->partition_fields : 1;
    out->separator = o->separator ? (uint8_t)o->separator : o->input_format == MR_IN_CSV ? ',' : '\t';
    out->sort_values = o->sort_values;
    out->flat = o->flat;
    out->raw = o->no_decompress;
    out->skip_bad = o->skip_bad;
    out->params = xcalloc(o->params_n + 1, sizeof *out->params);
    for (; out->params_n < o->params_n; out->params_n++)
        out->params[out->params_n] = str_printf("%s", o->params[out->params_n]);
    return 0;
}

void mr__format_free(struct format *f)
{
    for (size_t i = 0; i < f->params_n; i++) free(f->params[i]);
    for (size_t i = 0; i < f->cuts_n; i++) free((void *)(uintptr_t)f->cuts[i].p);
    free(f->params);
    free(f->cuts);
    free(f->text.encoding);
    for (size_t i = 0; i < MR_SORT_KEYS_MAX; i++) free(f->table.key_texts[i]);
    free(f->table.columns);
    if (f->table.rules) buf_free(&f->table.rules->types);
    free(f->table.rules);
    mr__query_free(f->table.query);
    free(f->table.source);
    buf_free(&f->table.header);
    buf_free(&f->table.output_header);
    for (int side = 0; side < MR_JOIN_SIDES; side++) {
        free(f->table.join.tables[side].keys);
        buf_free(&f->table.join.tables[side].header);
    }
    buf_free(&f->table.join.other.paths);
    free(f->table.join.other.text.encoding);
    *f = (struct format){0};
}

const char *mr__format_param(const struct format *f, const char *name)
{
    size_t n = strlen(name);
    for (size_t i = f->params_n; i-- > 0;)
        if (strncmp(f->params[i], name, n) == 0 && f->params[i][n] == '=') return f->params[i] + n + 1;
    return NULL;
}

bool mr__flag_is_set(const struct format *f, const char *name)
{
    const char *value = mr__format_param(f, name);
    return value && text_word_position("1 yes true", value) >= 0;
}

uint32_t mr__sort_flags(const struct format *f, const struct sort_key *key)
{
    if (key->flags || !f->order.by_mapper) return key->flags;
    return (mr__flag_is_set(f, "numeric") ? SORT_NUMERIC : 0U) | (mr__flag_is_set(f, "reverse") ? SORT_REVERSE : 0U);
}

/* A name such as 2024 could also be a position. */
bool mr__sorts_by_name(const struct format *f, uint32_t index)
{
    const char *text = f->table.key_texts[index];
    struct sort_key key;
    return text && (mr__sort_key_parse(text, &key, NULL) < 0 || key.from.field != f->order.keys[index].from.field);
}

/* ---- as bytes ---- */

static void code_params(struct codec c, struct format *f)
{
    code_count(c, f->params, f->params_n, 4);
    codec_expect(c, f->params_n <= MR_PARAMS_MAX);
    for (size_t i = 0; i < f->params_n; i++) {
        mr__code_text(c, &f->params[i]);
        codec_expect(c, f->params[i] && good_param(f->params[i]));
    }
}

static void code_cuts(struct codec c, struct format *f)
{
    code_count(c, f->cuts, f->cuts_n, 4);
    for (size_t i = 0; i < f->cuts_n; i++) {
        code_slice32(c, f->cuts[i]);
        if (c.reads) f->cuts[i].p = (const uint8_t *)mr__str(f->cuts[i]);
        codec_expect(c, i == 0 || slice_cmp(f->cuts[i - 1], f->cuts[i]) < 0);
    }
}

void mr__format_code(struct codec c, struct format *f)
{
    code_at_most(c, f->input, MR_IN_JSONL);
    code_at_most(c, f->pipe, MR_PIPE_PAIRS);
    code_at_most(c, f->output, MR_OUT_RAW);
    code_at_most(c, f->partition, MR_PARTITION_FIELD);
    code_u32(c, f->record_bytes);
    code_u32(c, f->key_fields);
    code_u32(c, f->partition_fields);
    code_u8(c, f->separator);
    const uint8_t flags = code_flags(c, &f->sort_values, &f->flat, &f->raw);
    code_u32(c, f->skip_bad);
    code_params(c, f);
    code_cuts(c, f);
    codec_expect(c, f->partition != MR_PARTITION_DEFAULT && flags <= 7);
    codec_expect(c, (f->input == MR_IN_RECORDS) == (f->record_bytes != 0) && f->record_bytes <= 256u * MIB);
    codec_expect(c, f->key_fields > 0 && f->key_fields <= MR_FIELDS_MAX);
    codec_expect(c, f->partition_fields > 0 && f->partition_fields <= MR_FIELDS_MAX);
}

/* ---- partitions, lines, pairs ---- */

static size_t key_end(const struct format *f, struct slice line)
{
    return mr__fields_length(MR_TABS, line, f->key_fields);
}

/* A quoted CSV field goes to the same part as the same value without quotes. */
static uint32_t hash_fields(const struct format *f, struct slice key)
{
    SCOPED_BUF space = {0};
    key.n = mr__fields_length(mr__key_dialect(f), key, f->partition_fields);
    return key_fnv(mr__fields_unquote(mr__key_dialect(f), key, &space));
}

uint32_t mr__format_part(const struct format *f, uint32_t parts, struct slice key)
{
    size_t lo = 0, hi = f->cuts_n;

    if (parts == 1) return 0;
    if (mr__sorts_groups(f)) key = mr__collated_first(key);
    if (f->partition == MR_PARTITION_FIELD) return hash_fields(f, key) % parts;
    if (f->partition != MR_PARTITION_RANGE) return key_fnv(key) % parts;
    while (lo < hi) {
        size_t mid = (lo + hi) / 2;
        if (slice_cmp(f->cuts[mid], key) <= 0)
            lo = mid + 1;
        else
            hi = mid;
    }
    return (uint32_t)min_u64(lo, parts - 1);
}

void mr__format_line(const struct format *f, struct slice line, struct slice *key, struct slice *value)
{
    size_t n = key_end(f, line);
    *key = slice_sub(line, 0, n);
    *value = n < line.n ? slice_sub(line, n + 1, line.n - n - 1) : (struct slice){0};
}

int mr__format_put_line(const struct format *f, struct buf *b, struct slice key, struct slice value, const char *where,
                        struct buf *why)
{
    bool bad_key = key.n && (key_end(f, key) < key.n || memchr(key.p, '\n', key.n));
    if (bad_key || (value.n && memchr(value.p, '\n', value.n))) {
        buf_printf(why, "the %s of '%s' contains a %s, which %s cannot carry; use --pipe pairs or --output-format pairs",
                   bad_key ? "key" : "value", text_show(key).text, bad_key ? "TAB or newline" : "newline", where);
        return -EBADMSG;
    }
    put_bytes(b, key);
    put_u8(b, '\t');
    put_bytes(b, value);
    put_u8(b, '\n');
    return 0;
}

void mr__format_put_pair(struct buf *b, struct slice key, struct slice value)
{
    put_u32(b, (uint32_t)key.n);
    put_u32(b, (uint32_t)value.n);
    put_bytes(b, key);
    put_bytes(b, value);
}

int64_t mr__format_get_pair(struct slice in, struct slice *key, struct slice *value)
{
    if (in.n < 8) return 0;
    uint64_t key_n = load_u32(in.p), value_n = load_u32(in.p + 4);
    if (key_n > MR_KEY_MAX || key_n + value_n > MR_PAIR_MAX) return -EMSGSIZE;
    if (in.n - 8 < key_n + value_n) return 0;
    *key = slice_sub(in, 8, key_n);
    *value = slice_sub(in, 8 + key_n, value_n);
    return (int64_t)(8 + key_n + value_n);
}

static size_t line_end(const struct format *f, struct slice in, struct slice *text)
{
    size_t n = f->input == MR_IN_CSV ? min_u64(mr__csv_record_end(mr__record_dialect(f), in), in.n) : mr__find(in, '\n');
    for (uint32_t i = 1; i < f->record_lines && n + 1 < in.n; i++) n += 1 + mr__find(slice_after(in, n + 1), '\n');
    *text = slice_sub(in, 0, n && in.p[n - 1] == '\r' && !f->text.untouched ? n - 1 : n);
    return n + (n < in.n);
}

bool mr__format_record(const struct format *f, struct slice *rest, struct format_record *out)
{
    size_t n = rest->n;

    *out = (struct format_record){0};
    if (n == 0) return false;
    switch (f->input) {
    case MR_IN_LINES:
    case MR_IN_CSV:
    case MR_IN_JSONL:
        n = line_end(f, *rest, &out->text);
        break;
    case MR_IN_RECORDS:
        n = min_u64(n, f->record_bytes);
        out->text = slice_sub(*rest, 0, n);
        break;
    case MR_IN_FILES:
        out->text = *rest;
        break;
    case MR_IN_PAIRS:
        n = (size_t)mr__format_get_pair(*rest, &out->key, &out->text); /* the reader has seen that it is one */
        check(n > 0 && n <= rest->n);
        break;
    }
    out->raw = slice_sub(*rest, 0, n);
    *rest = slice_sub(*rest, n, rest->n - n);
    return true;
}

struct slice mr__format_clean(const struct format *f, struct slice records, struct buf *space)
{
    if (f->input != MR_IN_CSV || mr__find(records, '\r') == records.n) return mr__clean_lines(records, space);
    buf_clear(space);
    for (struct format_record record; mr__format_record(f, &records, &record);) {
        put_bytes(space, record.text);
        put_u8(space, '\n');
    }
    return buf_slice(space);
}
