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

/* Releases up to 0.4.0 document each line as a shell assignment, so a value such as "$(hostname):7100" must keep
 * working. Only root can write the service's file. */
static bool expand_with_shell(const struct node_conf *conf, const char *word, struct buf *out)
{
    struct buf script = {0};
    buf_printf(&script, "set -euf");
    for (enum node_setting setting = 0; setting < CONF_COUNT; setting++) {
        buf_printf(&script, "\n%s=", settings[setting].name);
        text_shell_quote(&script, node_conf_get(conf, setting));
    }
    buf_printf(&script, "\nvalue=%s\nprintf %%s \"$value\"", word);
    FILE *shell = popen((char *)script.p, "re");
    buf_free(&script);
    buf_clear(out);
    for (int c; shell && (c = fgetc(shell)) != EOF;) put_u8(out, (uint8_t)c);
    return shell && pclose(shell) == 0;
}

/* NOTIFY is expanded only when it runs. Its variables do not exist earlier, and its commands must not run at boot. */
static bool assign(struct node_conf *conf, enum node_setting setting, const char *word)
{
    struct buf value = {0};
    if (setting == CONF_NOTIFY) {
        put_bytes(&value, is_quote(*word) ? slice_of(word + 1, strlen(word) - 2) : slice_str(word));
    } else if (!expand(conf, word, &value) && !expand_with_shell(conf, word, &value)) {
        buf_free(&value);
        return false;
    }
    put_u8(&value, 0);
    free(conf->values[setting]);
    conf->values[setting] = (char *)value.p;
    return true;
}

/* ---- lines ---- */

static bool is_comment_or_blank(const char *text)
{
    text += strspn(text, BLANKS);
    return !*text || *text == '#';
}

/* Returns NULL, or what is wrong. An unknown name is an error, or a misspelled IDENTITY would turn TLS off. */
static const char *parse_line(struct node_conf *conf, char *line)
{
    if (is_comment_or_blank(line)) return NULL;
    size_t length = strcspn(line, "=");
    enum node_setting setting = node_conf_find(slice_of(line, length));
    if (!line[length] || setting == CONF_COUNT) return "is not NAME=VALUE with a known name";
    char *word = line + length + 1;
    char *end = is_quote(*word) ? strchr(word + 1, *word) : word + strcspn(word, BLANKS "\"'");
    if (!end) return "lacks a closing quote";
    end += is_quote(*word);
    if (!is_comment_or_blank(end)) return "needs one pair of quotes around its whole value";
    *end = '\0';
    return assign(conf, setting, word) ? NULL : "has a value that the shell cannot expand";
}

struct node_conf node_conf_parse(struct slice text)
{
    struct node_conf conf = {0};
    for (unsigned number = 1; text.n; number++) {
        const uint8_t *end = memchr(text.p, '\n', text.n);
        size_t length = end ? (size_t)(end - text.p) + 1 : text.n;
        struct slice line = text_trim(text_skip_bom(slice_sub(text, 0, length)));
        char *copy = str_printf("%.*s", (int)line.n, (const char *)line.p);
        const char *fault = strlen(copy) < line.n ? "has a NUL byte; save the file as UTF-8" : parse_line(&conf, copy);
        if (fault && !conf.fault) conf.fault = str_printf("line %u %s: %s", number, fault, text_show(line).text);
        free(copy);
        text = slice_after(text, length);
    }
    return conf;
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
