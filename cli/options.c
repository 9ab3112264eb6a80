/* options.c - parses a command line with getopt_long(3) and an option table. */
#include "cli/options.h"

#include <getopt.h>
#include <inttypes.h>
#include <stdlib.h>

#include "base/format.h"
#include "cli/help_text.h"
#include "util/text.h"

enum { FOUND_OPERAND = 1, FOUND_HELP = 'h', FOUND_ROW = 256 };

#define PHRASE_MAX 256

/* ---- values ---- */

struct unit {
    const char *suffix;
    uint64_t factor;
};

static const struct quantity {
    bool (*parse)(const char *text, uint64_t *out);
    const char *noun, *example;
    struct unit units[6]; /* the largest first */
} quantities[] = {
    [OPTION_NUMBER] = {parse_u64, "a number", NULL, {{"", 1}}},
    [OPTION_SIZE] = {parse_bytes, "a size", "64M", {{"G", 1 << 30}, {"M", 1 << 20}, {"k", 1 << 10}, {"", 1}}},
    [OPTION_TIME] = {parse_ms,
                     "a time",
                     "10s",
                     {{"d", 86400000}, {"h", 3600000}, {"m", 60000}, {"s", 1000}, {"ms", 1}}},
};

static const char *format_amount(const struct quantity *quantity, uint64_t amount, char out[32])
{
    const struct unit *unit = quantity->units;
    while (amount % unit->factor) unit++;
    snprintf(out, 32, "%" PRIu64 "%s", amount / unit->factor, amount ? unit->suffix : "");
    return out;
}

static void store_integer(void *field, size_t size, uint64_t value)
{
    uint8_t u8 = (uint8_t)value;
    uint16_t u16 = (uint16_t)value;
    uint32_t u32 = (uint32_t)value;
    check(size == 1 || size == 2 || size == 4 || size == 8);
    memcpy(field, size == 1 ? (void *)&u8 : size == 2 ? (void *)&u16 : size == 4 ? (void *)&u32 : (void *)&value, size);
}

static const char *store_quantity(const struct option_row *row, void *field, const char *value, char *phrase)
{
    const struct quantity *quantity = &quantities[row->kind];
    uint64_t amount = 0, max = row->max ? row->max : UINT64_MAX >> (64 - 8 * row->field.size);
    char low[32], high[32];
    bool parsed = value && quantity->parse(value, &amount);
    bool is_choice = value && row->choices && strcmp(value, row->choices) == 0;
    if (is_choice || (parsed && amount >= row->min && amount <= max)) {
        store_integer(field, row->field.size, is_choice ? 0 : amount);
        return NULL;
    }
    format_amount(quantity, row->min, low);
    if (!parsed && quantity->example)
        snprintf(phrase, PHRASE_MAX, "%s such as %s", quantity->noun, quantity->example);
    else if (row->max || amount > max)
        snprintf(phrase, PHRASE_MAX, "%s from %s to %s", quantity->noun, low, format_amount(quantity, max, high));
    else
        snprintf(phrase, PHRASE_MAX, row->min ? "%s of at least %s" : "%s", quantity->noun, low);
    if (!parsed && row->choices) snprintf(phrase + strlen(phrase), PHRASE_MAX - strlen(phrase), " or %s", row->choices);
    return phrase;
}

static const char *store_choice(const struct option_row *row, void *field, const char *value, char *phrase)
{
    int position = value ? text_word_position(row->choices, value) : -1;
    if (position < 0) return options_word_choices(row->choices, phrase, PHRASE_MAX);
    store_integer(field, row->field.size, row->min + (unsigned)position);
    return NULL;
}

void option_list_add(struct option_list *list, const char *value)
{
    list->items = xrealloc(list->items, (list->count + 1) * sizeof *list->items);
    list->items[list->count++] = value;
}

/* Returns NULL, or what the option needs. */
static const char *store(const struct option_row *row, void *field, const char *value, char *phrase)
{
    switch (row->kind) {
    case OPTION_ON:
    case OPTION_OFF:
        store_integer(field, row->field.size, row->kind == OPTION_ON);
        return NULL;
    case OPTION_TEXT:
    case OPTION_PATH:
        *(const char **)field = value;
        if (row->kind == OPTION_PATH) return value && *value ? NULL : "a path";
        return value ? NULL : "a value";
    case OPTION_LIST:
        option_list_add(field, value);
        return NULL;
    case OPTION_CHOICE:
        return store_choice(row, field, value, phrase);
    case OPTION_CALL:
        return row->call(field, value);
    default:
        return store_quantity(row, field, value, phrase);
    }
}

int options_bad_value(const char *command, const char *spelling, const char *needed, const char *value)
{
    if (!value) return usage_error(command, "%s needs %s", spelling, needed);
    return usage_error(command, "%s needs %s, not '%s'", spelling, needed, value);
}

int options_store(const char *command, const char *spelling, const struct option_row *row, void *args,
                  const char *value)
{
    char phrase[PHRASE_MAX];
    if (value && (row->kind == OPTION_ON || row->kind == OPTION_OFF))
        return usage_error(command, "%s takes no value", spelling);
    const char *needed = store(row, (char *)args + row->field.offset, value, phrase);
    return needed ? options_bad_value(command, spelling, needed, value) : 0;
}

/* ---- the tables for getopt_long() ---- */

struct parser {
    const struct command_line *line;
    struct option_name names[OPTIONS_MAX];
    struct option longs[OPTIONS_MAX + 2];
    char shorts[2 * OPTIONS_MAX + 4];
    const char *values[OPTIONS_MAX]; /* the latest of each row, or NULL */
    unsigned count;
};

static void prepare(struct parser *p, const struct command_line *line)
{
    /* The leading "-:" returns operands in order, and leaves error messages to the caller. */
    *p = (struct parser){.line = line, .longs = {{"help", no_argument, NULL, FOUND_HELP}}, .shorts = "-:h"};
    struct option *next = p->longs + 1;
    char *letters = p->shorts + strlen(p->shorts);
    for (; line->options[p->count].name; p->count++) {
        check(p->count < OPTIONS_MAX);
        if (line->options[p->count].kind == OPTION_NOTE) continue;
        struct option_name *name = &p->names[p->count];
        *name = option_name(&line->options[p->count]);
        int argument = name->value_optional ? optional_argument : name->has_value ? required_argument : no_argument;
        if (name->spelling[1] == '-')
            *next++ = (struct option){name->spelling + 2, argument, NULL, FOUND_ROW + (int)p->count};
        if (name->letter) *letters++ = name->letter;
        if (name->letter && name->has_value) *letters++ = ':';
    }
}

static unsigned row_of(const struct parser *p, int found)
{
    unsigned row = 0;
    if (found >= FOUND_ROW) return (unsigned)(found - FOUND_ROW);
    while (p->names[row].letter != found) row++;
    return row;
}

/* ---- parsing ---- */

static const char *suggest_option(const struct parser *p, const char *word, char phrase[PHRASE_MAX])
{
    struct buf names = {0};
    for (const struct option *o = p->longs; o->name; o++) buf_printf(&names, "%s ", o->name);
    word += strspn(word, "-");
    options_word_suggestion((const char *)names.p, "--", slice_of(word, strcspn(word, "=")), phrase, PHRASE_MAX);
    buf_free(&names);
    return phrase;
}

static int refuse_option(const struct parser *p, void *args, const char *word)
{
    const char *command = p->line->name;
    char matches[PHRASE_MAX] = "", phrase[PHRASE_MAX];
    int length = (int)strcspn(word, "=");
    if (word[1] == '-' && optopt)
        return usage_error(command, "%s takes no value",
                           optopt == FOUND_HELP ? "--help" : p->names[row_of(p, optopt)].spelling);
    for (const struct option *o = p->longs; word[1] == '-' && length > 2 && o->name; o++) {
        size_t used = strlen(matches);
        if (strncmp(o->name, word + 2, (size_t)length - 2) == 0)
            snprintf(matches + used, sizeof matches - used, "%s--%s", used ? " " : "", o->name);
    }
    if (matches[0])
        return usage_error(command, "'%.*s' is ambiguous; use %s", length, word,
                           options_word_choices(matches, phrase, sizeof phrase));
    bool mistyped = suggest_option(p, word, phrase)[0] && word[1] == '-';
    const char *advice = p->line->advise && !mistyped ? p->line->advise(args, word) : NULL;
    if (advice) return usage_error(command, "there is no option '%s'; %s", word, advice);
    return usage_error(command, "there is no option '%s'%s", word, phrase);
}

/* A later setting replaces an earlier one, but a command must not drop one of two targets. The word that --help shows
 * for the value tells which it is. The places where a command keeps its own files are settings. */
static bool takes_one_value(const struct option_row *row)
{
    static const char targets[] = "CLUSTER CODE DIR FILE GROUP HOST ID JOB KEY MEMBER PATH START TASK";
    const char *word = strrchr(row->name, ' ');
    const bool is_text = row->kind == OPTION_TEXT || row->kind == OPTION_PATH;
    if (text_word_position("--pidfile --state --workdir", option_name(row).spelling) >= 0) return false;
    return row->once || (is_text && word && text_word_position(targets, word + 1) >= 0);
}

/* Rows such as -C and --dir share a field. */
static int refuse_second_value(const struct parser *p, unsigned index, const char *value)
{
    const struct option_row *rows = p->line->options;
    if (!value || p->line->has_defaults || !takes_one_value(&rows[index])) return 0;
    for (unsigned i = 0; i < p->count; i++) {
        const bool is_alias = rows[i].field.size && rows[i].field.offset == rows[index].field.offset &&
                              rows[i].kind == rows[index].kind && rows[i].kind != OPTION_CALL;
        if ((i == index || is_alias) && p->values[i] && strcmp(p->values[i], value) != 0)
            return usage_error(p->line->name, "%s takes one value, but got '%s' and '%s'; run one command for each",
                               p->names[index].spelling, p->values[i], value);
    }
    return 0;
}

static int take_option(struct parser *p, unsigned index, void *args, struct parsed_line *out)
{
    const struct option_row *row = &p->line->options[index];
    const char *spelling = p->names[index].spelling, *value = optarg;
    if (refuse_second_value(p, index, value)) return EXIT_USAGE;
    p->values[index] = value;
    out->given[index] = true;
    int code = options_store(p->line->name, spelling, row, args, value);
    return code || !p->line->observe ? code : p->line->observe(args, row, value);
}

/* A command that picks its subcommand itself passes that as argv[0]. */
static const char *verb_so_far(const struct parsed_line *parsed, const char *argv0)
{
    const struct command_line *line = parsed->line;
    const char *word = line->verbs && parsed->count ? parsed->operands[0] : argv0;
    return help_describes(line->name, line->usage, word) ? word : NULL;
}

static int take_words(struct parser *p, int argc, char **argv, void *args, struct parsed_line *out)
{
    const struct command_line *line = p->line;
    int code = 0;
    optind = 0;
    for (int at = 1, found; !code && (found = getopt_long(argc, argv, p->shorts, p->longs, NULL)) != -1; at = optind) {
        if (found == FOUND_HELP) {
            options_help_verb(line, verb_so_far(out, argv[0]));
            exit(EXIT_OK);
        } else if (found == FOUND_OPERAND) {
            out->operands[out->count++] = optarg;
            if (line->observe) code = line->observe(args, NULL, optarg);
        } else if (found == ':') {
            code = options_bad_value(line->name, p->names[row_of(p, optopt)].spelling, "a value", NULL);
        } else {
            code = found == '?' ? refuse_option(p, args, argv[at]) : take_option(p, row_of(p, found), args, out);
        }
    }
    while (!code && optind < argc) out->operands[out->count++] = argv[optind++];
    return code;
}

static int take_verb(struct parsed_line *out)
{
    const struct command_line *line = out->line;
    char verbs[PHRASE_MAX], hint[PHRASE_MAX];
    options_word_choices(line->verbs, verbs, sizeof verbs);
    if (!out->count) return usage_error(line->name, "expected a subcommand: %s", verbs);
    int position = text_word_position(line->verbs, out->operands[0]);
    if (position < 0)
        return usage_error(line->name, "unknown subcommand '%s'; use %s%s", out->operands[0], verbs,
                           options_word_suggestion(line->verbs, "", slice_str(out->operands[0]), hint, sizeof hint));
    out->verb = (unsigned)position;
    out->verb_name = *out->operands++;
    out->count--;
    return options_check_verb(out, out->verb_name);
}

int options_check_verb(const struct parsed_line *parsed, const char *verb)
{
    const struct command_line *line = parsed->line;
    for (const struct option_row *row = line->options; row->name; row++) {
        bool given = parsed->given[row - line->options];
        bool applies = option_applies(row, verb);
        if (row->kind == OPTION_NOTE) continue;
        struct option_name name = option_name(row);
        if (given && !applies && verb) return usage_error(line->name, "%s does not apply to %s", name.spelling, verb);
        if (!given && applies && row->required) return usage_error(line->name, "%s is required", name.spelling);
    }
    return 0;
}

/* A surplus operand is often a size or a required directory that lacks its option. */
static bool may_be_meant(const struct parsed_line *parsed, const struct option_row *row, const char *word)
{
    if (row->kind == OPTION_NOTE || parsed->given[row - parsed->line->options]) return false;
    if (!option_applies(row, parsed->line->verbs ? parsed->verb_name : parsed->operands[0])) return false;
    if (strcmp(option_name(row).spelling, "--dir") == 0) return row->required;
    return strcmp(option_name(row).spelling, "--size") == 0 && word[0] >= '0' && word[0] <= '9';
}

int options_refuse_operand(const struct parsed_line *parsed, unsigned position)
{
    const struct command_line *line = parsed->line;
    const char *word = parsed->operands[position];
    const struct option_row *row = line->options;
    while (row->name && !may_be_meant(parsed, row, word)) row++;
    if (!row->name) return usage_error(line->name, "unexpected argument '%s'", word);
    return usage_error(line->name, "unexpected argument '%s'; did you mean `%s %s`?", word, option_name(row).spelling,
                       text_word(word).text);
}

int options_parse(const struct command_line *line, int argc, char **argv, void *args, struct parsed_line *out)
{
    struct parser parser;
    struct parsed_line unused;
    if (!out) out = &unused;
    *out = (struct parsed_line){.line = line, .operands = argv + 1};
    prepare(&parser, line);
    int code = take_words(&parser, argc, argv, args, out);
    if (!code && line->verbs) code = take_verb(out);
    if (!code && (unsigned)out->count > line->operands) code = options_refuse_operand(out, line->operands);
    return code || line->verbs ? code : options_check_verb(out, NULL);
}

bool options_given(const struct parsed_line *parsed, const char *spelling)
{
    for (const struct option_row *row = parsed->line->options;; row++) {
        check(row->name);
        if (row->kind == OPTION_NOTE) continue;
        struct option_name name = option_name(row);
        if (strcmp(name.spelling, spelling) == 0) return parsed->given[row - parsed->line->options];
    }
}
