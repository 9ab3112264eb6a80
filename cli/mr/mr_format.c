/* mr_format.c - mr_format.h. */
#include "cli/mr/mr_format.h"

#include <stdio.h>
#include <stdlib.h>

#include "cli/cli.h"

static const char *const inputs[] = {
    [MR_IN_LINES] = "lines", [MR_IN_CSV] = "csv", [MR_IN_FILES] = "files", [MR_IN_PAIRS] = "pairs"};
static const char *const pipes[] = {[MR_PIPE_LINES] = "lines", [MR_PIPE_PAIRS] = "pairs"};
static const char *const outputs[] = {[MR_OUT_LINES] = "lines", [MR_OUT_PAIRS] = "pairs", [MR_OUT_RAW] = "raw"};

const char *mr_take_input_format(void *format, const char *value)
{
    for (uint32_t i = 0; i < sizeof inputs / sizeof *inputs; i++) {
        if (!inputs[i] || strcmp(inputs[i], value) != 0) continue;
        *(uint32_t *)format = i;
        return NULL;
    }
    return "lines, csv, files or pairs";
}

const char *mr_take_partition(void *options, const char *value)
{
    struct mr_options *o = options;
    uint64_t fields = 0;
    if (strcmp(value, "hash") == 0)
        o->partition = MR_PARTITION_HASH;
    else if (strcmp(value, "range") == 0)
        o->partition = MR_PARTITION_RANGE;
    else if (strncmp(value, "field:", 6) == 0 && parse_u64(value + 6, &fields) && fields && fields <= 1000)
        o->partition = MR_PARTITION_FIELD;
    else
        return "hash, range or field:N";
    o->partition_fields = (uint32_t)fields;
    return NULL;
}

const char *mr_take_separator(void *separator, const char *value)
{
    if (strcmp(value, "\\t") == 0) value = "\t";
    if (strlen(value) != 1) return "one ASCII character (or \\t)";
    *(char *)separator = *value;
    return NULL;
}

static void add_option(void (*add)(struct buf *b, const char *word), struct buf *b, const char *name, const char *value)
{
    add(b, name);
    add(b, value);
}

static void add_number(void (*add)(struct buf *b, const char *word), struct buf *b, const char *name, uint64_t n)
{
    char text[24];
    snprintf(text, sizeof text, "%llu", (unsigned long long)n);
    if (n) add_option(add, b, name, text);
}

void mr_format_words(const struct mr_options *o, void (*add)(struct buf *b, const char *word), struct buf *b)
{
    static const char *const partitions[] = {
        [MR_PARTITION_HASH] = "hash", [MR_PARTITION_RANGE] = "range", [MR_PARTITION_FIELD] = "field:"};
    char text[32];

    add_number(add, b, "--record-size", o->record_bytes);
    if (o->input_format && !o->record_bytes) add_option(add, b, "--input-format", inputs[o->input_format]);
    if (o->flat) add(b, "--no-recursive");
    if (o->no_decompress) add(b, "--no-decompress");
    if (o->pipe_format) add_option(add, b, "--pipe", pipes[o->pipe_format]);
    if (o->output_format) add_option(add, b, "--output-format", outputs[o->output_format]);
    add_number(add, b, "--key-fields", o->key_fields);
    snprintf(text, sizeof text, "%s", o->partition ? partitions[o->partition] : "");
    if (o->partition == MR_PARTITION_FIELD)
        snprintf(text + strlen(text), 12, "%u", o->partition_fields ? o->partition_fields : 1);
    if (o->partition) add_option(add, b, "--partition", text);
    snprintf(text, sizeof text, "%c", o->separator);
    if (o->separator) add_option(add, b, "--field-separator", text);
    if (o->sort_values) add(b, "--sort-values");
    add_number(add, b, "--skip-bad", o->skip_bad);
    for (size_t i = 0; i < o->params_n; i++) add_option(add, b, "--set", o->params[i]);
}

void mr_settings_words(const struct mr_settings *s, void (*add)(struct buf *b, const char *word), struct buf *b)
{
    const struct mr_extras *x = &s->extras;
    if (s->columns) add_option(add, b, "--columns", s->columns);
    if (s->csv_escape) add_option(add, b, "--csv-escape", (char[]){s->csv_escape, 0});
    add_number(add, b, "--record-lines", s->record_lines);
    add_number(add, b, "--task-records", s->task_records);
    if (s->stateful) add(b, "--stateful");
    if (s->output_header) {
        char *word;
        check(asprintf(&word, "--output-header%s%s", *s->output_header ? "=" : "", s->output_header) > 0);
        add(b, word);
        free(word);
    }
    if (x->encoding) add_option(add, b, "--encoding", x->encoding);
    if (x->raw_input) add(b, "--raw-input");
    if (x->header) add(b, "--header");
    for (size_t i = 0; i < x->sort_keys_n; i++) add_option(add, b, "--sort-key", x->sort_keys[i]);
}
