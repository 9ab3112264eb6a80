/* mr_format.c - mr_format.h. */
#include "cli/mr/mr_format.h"

#include <stdlib.h>

#include "base/format.h"
#include "cli/cli.h"
#include "util/text.h"

static const char *const inputs[] = {
    [MR_IN_LINES] = "lines", [MR_IN_CSV] = "csv", [MR_IN_FILES] = "files", [MR_IN_PAIRS] = "pairs",
    [MR_IN_JSONL] = "jsonl"};

const char *mr_take_input_format(void *format, const char *value)
{
    for (uint32_t i = 0; i < sizeof inputs / sizeof *inputs; i++) {
        if (!inputs[i] || strcmp(inputs[i], value) != 0) continue;
        *(uint32_t *)format = i;
        return NULL;
    }
    return "lines, csv, jsonl, files or pairs";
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

static void add_word(struct buf *b, const char *word)
{
    if (b->n) put_u8(b, ' ');
    text_shell_quote(b, word);
}

static void add_option(struct buf *b, const char *name, const char *value)
{
    add_word(b, name);
    if (value) add_word(b, value);
}

void mr_rerun_add(struct buf *definition, const struct option_row *row, const char *value)
{
    struct option_name name = option_name(row);
    char *joined = value && name.value_optional ? str_printf("%s=%s", name.spelling, value) : NULL;
    add_option(definition, joined ? joined : name.spelling, joined ? NULL : value);
    free(joined);
}

char *mr_rerun_text(struct slice definition, const struct mr_options *o)
{
    struct buf b = {0};
    put_bytes(&b, definition);
    if (o->memory_bytes) buf_printf(&b, " --memory %llu", (unsigned long long)o->memory_bytes);
    if (o->workdir) add_option(&b, "--workdir", o->workdir);
    for (size_t i = 0; i < o->inputs_n; i++) add_option(&b, "--input", o->inputs[i]);
    put_u8(&b, 0);
    return (char *)b.p;
}
