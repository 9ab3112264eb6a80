/* node_conf.c - see node_conf.h. */
#include "admin/setup/node_conf.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/format.h"
#include "util/text.h"

#define BLANKS     " \t"
#define NAME_CHARS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_"

static const struct {
    const char *name, *preset;
    const char *option; /* that takes the value as it is */
} settings[CONF_COUNT] = {
    [CONF_ID] = {"ID", "", "--id"},
    [CONF_CLUSTER] = {"CLUSTER", "", "--cluster"},
    [CONF_JOIN] = {"JOIN", "", "--join"},
    [CONF_IDENTITY] = {"IDENTITY", "", "--identity"},
    [CONF_CA] = {"CA", "", "--ca"},
    [CONF_LISTEN] = {"LISTEN", "*:7100", "--listen"},
    [CONF_DATA] = {"DATA", "/var/lib/quorumfs", "--data"},
    [CONF_STORES] = {"STORES", "", NULL},
    [CONF_WITNESS] = {"WITNESS", "", NULL},
    [CONF_HTTP] = {"HTTP", "", "--http"},
    [CONF_OPTIONS] = {"OPTIONS", "", NULL},
    [CONF_NOTIFY] = {"NOTIFY", "", NULL},
};

enum node_setting node_conf_find(struct slice name)
{
    enum node_setting setting = 0;
    while (setting < CONF_COUNT && !slice_eq(name, slice_str(settings[setting].name))) setting++;
    return setting;
}

const char *node_conf_get(const struct node_conf *conf, enum node_setting setting)
{
    check(setting < CONF_COUNT);
    return conf->values[setting] ? conf->values[setting] : settings[setting].preset;
}

void node_conf_free(struct node_conf *conf)
{
    for (unsigned i = 0; i < CONF_COUNT; i++) free(conf->values[i]);
    free(conf->fault);
    *conf = (struct node_conf){0};
}

/* ---- values ---- */

static bool is_quote(char c) { return c == '"' || c == '\''; }

/* Removes the quotes, and replaces each $NAME of a setting. Returns false for any other shell syntax. */
static bool expand(const struct node_conf *conf, const char *word, struct buf *out)
{
    const char *special = *word == '\'' ? "" : *word == '"' ? "$`\\" : "$`\\~;&|<>()";
    const char *end = word + strlen(word) - is_quote(*word);
    for (const char *c = word + is_quote(*word); c < end; c++) {
        if (!strchr(special, *c)) {
            put_u8(out, (uint8_t)*c);
            continue;
        }
        struct slice name = slice_of(c + 1, strspn(c + 1, NAME_CHARS));
        enum node_setting setting = *c == '$' ? node_conf_find(name) : CONF_COUNT;
        if (setting == CONF_COUNT) return false;
        put_bytes(out, slice_str(node_conf_get(conf, setting)));
        c += name.n;
    }
    return true;
}

static void set_value(struct node_conf *conf, enum node_setting setting, struct slice value)
{
    free(conf->values[setting]);
    conf->values[setting] = str_printf("%.*s", (int)value.n, value.n ? (const char *)value.p : "");
}

/* Returns false if the value needs the shell. NOTIFY is expanded only when it runs. Its variables do not exist earlier,
 * and its commands must not run at boot. */
static bool assign(struct node_conf *conf, enum node_setting setting, const char *word)
{
    struct buf value = {0};
    if (setting == CONF_NOTIFY)
        put_bytes(&value, is_quote(*word) ? slice_of(word + 1, strlen(word) - 2) : slice_str(word));
    bool assigned = setting == CONF_NOTIFY || expand(conf, word, &value);
    if (assigned) set_value(conf, setting, buf_slice(&value));
    buf_free(&value);
    return assigned;
}

/* ---- lines ---- */

struct conf_line {
    struct slice text;
    struct slice assignment; /* the part that a shell would get, which may be empty */
    enum node_setting setting;
    bool needs_shell;
    const char *fault;
};

static bool is_comment_or_blank(const char *text)
{
    text += strspn(text, BLANKS);
    return !*text || *text == '#';
}

static bool last_item_has_slash(struct slice list, const char *separators)
{
    for (size_t i = list.n; i > 0 && !strchr(separators, list.p[i - 1]); i--)
        if (list.p[i - 1] == '/') return true;
    return false;
}

static bool ends_with_path(enum node_setting setting, struct slice word)
{
    if (setting == CONF_OPTIONS) return last_item_has_slash(word, BLANKS);
    if (setting == CONF_CLUSTER || setting == CONF_JOIN) return last_item_has_slash(word, ",");
    return word.n > strlen("''") && text_word_position("IDENTITY CA DATA STORES", settings[setting].name) >= 0;
}

/* To the shell, a # directly after a quote continues the value. Release 0.5.0 took it for a comment, and it remains one
 * where no node could start otherwise. Returns the length of the continuation. */
static size_t continuation(enum node_setting setting, const char *word, const char *after)
{
    size_t length = strcspn(after, BLANKS);
    bool is_path = ends_with_path(setting, slice_of(word, (size_t)(after - word)));
    return is_path && is_comment_or_blank(after + length) ? length : 0;
}

/* Returns NULL, or what is wrong. An unknown name is an error, or a misspelled IDENTITY would turn TLS off. */
static const char *parse_line(struct node_conf *conf, struct conf_line *line, char *copy)
{
    if (strlen(copy) < line->text.n) return "has a NUL byte; save the file as UTF-8";
    if (is_comment_or_blank(copy)) return NULL;
    size_t length = strcspn(copy, "=");
    line->setting = node_conf_find(slice_of(copy, length));
    if (!copy[length] || line->setting == CONF_COUNT) return "is not NAME=VALUE with a known name";
    char *word = copy + length + 1;
    char *end = is_quote(*word) ? strchr(word + 1, *word) : word + strcspn(word, BLANKS "\"'");
    if (!end) return "lacks a closing quote";
    end += is_quote(*word);
    size_t more = continuation(line->setting, word, end);
    if (!is_comment_or_blank(end)) {
        bool follows_hash = !is_quote(*word) && memchr(word, '#', (size_t)(end - word)); /* as in ID=2;# a comment */
        if (!follows_hash || line->setting == CONF_NOTIFY)
            return "needs one pair of straight quotes around its whole value";
        more = strlen(end);
    }
    end[more] = '\0';
    if (line->setting != CONF_NOTIFY) line->assignment = slice_sub(line->text, 0, strlen(copy));
    line->needs_shell = more || !assign(conf, line->setting, word);
    return NULL;
}

/* ---- the shell ----
 *
 * Releases up to 0.4.0 ran the file as a shell script, so "$(hostname):7100", several assignments on a line and
 * variables that pass from line to line must keep working. Only root can write the service's file. */

/* The script prints the index of each line before it runs it, and then a NUL before each value. */
static void write_script(struct buf *script, const struct conf_line *lines, size_t count)
{
    bool continued = false;
    buf_printf(script, "set -euf; exec 3>&1 >&2\n");
    for (enum node_setting setting = 0; setting < CONF_COUNT; setting++)
        buf_printf(script, "%s='%s'\n", settings[setting].name, settings[setting].preset);
    for (size_t i = 0; i < count; i++) {
        struct slice code = lines[i].fault ? (struct slice){0} : lines[i].assignment;
        if (code.n && !continued) buf_printf(script, "printf ' %zu' >&3\n", i);
        put_bytes(script, code);
        put_u8(script, '\n');
        continued = code.n && code.p[code.n - 1] == '\\';
    }
    buf_printf(script, "\nprintf >&3 '\\000%%s'");
    for (enum node_setting setting = 0; setting < CONF_COUNT; setting++)
        buf_printf(script, " \"$%s\"", settings[setting].name);
}

/* Returns true if the script has printed all values. */
static bool run_script(const struct conf_line *lines, size_t count, struct buf *output)
{
    struct buf script = {0};
    unsigned values = 0;
    write_script(&script, lines, count);
    FILE *shell = popen((char *)script.p, "re");
    buf_free(&script);
    for (int c; shell && (c = fgetc(shell)) != EOF; values += c == 0) put_u8(output, (uint8_t)c);
    put_u8(output, 0);
    return shell && pclose(shell) == 0 && values == CONF_COUNT;
}

static void take_values(struct node_conf *conf, const struct conf_line *lines, size_t count, const char *output)
{
    for (enum node_setting setting = 0; setting < CONF_COUNT; setting++) {
        output += strlen(output) + 1;
        bool assigned = strcmp(output, settings[setting].preset) != 0;
        for (size_t i = 0; i < count; i++)
            assigned |= lines[i].assignment.n && !lines[i].fault && lines[i].setting == setting;
        if (assigned) set_value(conf, setting, slice_str(output));
    }
}

/* Returns false after it has marked another line as invalid. */
static bool evaluate(struct node_conf *conf, struct conf_line *lines, size_t count)
{
    struct buf output = {0};
    size_t first = 0;
    while (first < count && (!lines[first].needs_shell || lines[first].fault)) first++;
    if (first == count) return true;
    bool succeeded = run_script(lines, count, &output);
    if (succeeded) {
        take_values(conf, lines, count, (const char *)output.p);
    } else {
        const char *last = strrchr((const char *)output.p, ' ');
        size_t reached = last ? strtoul(last, NULL, 10) : first;
        lines[reached < count && !lines[reached].fault ? reached : first].fault =
            "has a value that the shell cannot expand";
    }
    buf_free(&output);
    return succeeded;
}

/* ---- the file ---- */

struct node_conf node_conf_parse(struct slice text)
{
    struct node_conf conf = {0};
    struct conf_line *lines = NULL;
    size_t count = 0;
    while (text.n) {
        const uint8_t *end = memchr(text.p, '\n', text.n);
        size_t length = end ? (size_t)(end - text.p) + 1 : text.n;
        struct conf_line line = {.text = text_trim(text_skip_bom(slice_sub(text, 0, length)))};
        char *copy = str_printf("%.*s", (int)line.text.n, (const char *)line.text.p);
        line.fault = parse_line(&conf, &line, copy);
        free(copy);
        lines = xrealloc(lines, (count + 1) * sizeof *lines);
        lines[count++] = line;
        text = slice_after(text, length);
    }
    while (!evaluate(&conf, lines, count)) continue;
    for (size_t i = 0; i < count && !conf.fault; i++)
        if (lines[i].fault)
            conf.fault = str_printf("line %zu %s: %s", i + 1, lines[i].fault, text_show(lines[i].text).text);
    free(lines);
    return conf;
}

static const char *likely_mistake(enum node_setting setting, const char *value)
{
    static const char *const curly_quotes[] = {"\u2018", "\u2019", "\u201c", "\u201d", "\u201e"};
    if (setting == CONF_NOTIFY) return NULL;
    for (size_t i = 0; i < sizeof curly_quotes / sizeof *curly_quotes; i++)
        if (strstr(value, curly_quotes[i])) return "the curly quotes are part of the value; use straight quotes";
    if (setting == CONF_STORES && (strstr(value, ",/") || strstr(value, " /") || strstr(value, ";/")))
        return "a comma, semicolon or space is part of a path; separate directories with colons";
    return strchr(value, '#') ? "the # is part of the value; put a space before a comment" : NULL;
}

char *node_conf_doubt(const struct node_conf *conf, enum node_setting setting)
{
    const char *value = node_conf_get(conf, setting), *mistake = likely_mistake(setting, value);
    return mistake ? str_printf("in %s=%s, %s", settings[setting].name, text_show(slice_str(value)).text, mistake)
                   : NULL;
}

/* ---- the node's arguments ---- */

static void add_word(struct buf *words, struct slice word)
{
    put_bytes(words, word);
    put_u8(words, 0);
}

/* Returns the next item of a list, which is empty at its end. */
static struct slice next_item(const char **list, const char *separators)
{
    const char *start = *list + strspn(*list, separators);
    *list = start + strcspn(start, separators);
    return slice_of(start, (size_t)(*list - start));
}

const char *node_conf_arguments(const struct node_conf *conf, struct buf *words)
{
    const char *options = node_conf_get(conf, CONF_OPTIONS), *stores = node_conf_get(conf, CONF_STORES);
    const char *witness = node_conf_get(conf, CONF_WITNESS);
    if (conf->fault) return conf->fault;
    if (!node_conf_get(conf, CONF_ID)[0]) return "ID is not set";
    if (witness[0] && text_word_position("yes no", witness) < 0) return "WITNESS must be yes or no";
    for (enum node_setting setting = 0; setting < CONF_COUNT; setting++) {
        if (!settings[setting].option || !node_conf_get(conf, setting)[0]) continue;
        add_word(words, slice_str(settings[setting].option));
        add_word(words, slice_str(node_conf_get(conf, setting)));
    }
    for (struct slice word; (word = next_item(&options, BLANKS "\n")).n;) add_word(words, word);
    for (struct slice store; (store = next_item(&stores, ":")).n;) {
        if (store.p[0] != '/') return "STORES must list absolute paths, separated by colons";
        add_word(words, slice_str("--store"));
        add_word(words, store);
    }
    if (strcmp(witness, "yes") == 0) add_word(words, slice_str("--witness"));
    return NULL;
}
