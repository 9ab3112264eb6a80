/* script.c - see script.h. */
#include "mr/job/programs/script.h"

#include <regex.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mr/cells/decode.h"
#include "mr/util.h"

#define BREAKS      " \t\n;|&<>()`="
#define NESTING_MAX 2U /* of quoted commands, as in sh -c '...' */

static int check_first_line(const char *path, char *line, struct buf *why)
{
    size_t bom = mr__bom_length(slice_str(line));
    if (strncmp(line + bom, "#!", 2) != 0) return 0;
    if (bom) {
        buf_printf(why, "the script %s has a byte order mark (BOM) before its #! line; save it without one", path);
        return -ENOEXEC;
    }
    char *interpreter = line + 2 + strspn(line + 2, " \t");
    bool crlf = strchr(line, '\r') != NULL;
    interpreter[strcspn(interpreter, " \t")] = 0;
    bool missing = *interpreter && access(interpreter, X_OK) < 0;
    if (crlf && (missing || strcmp(basename(interpreter), "env") == 0))
        buf_printf(why, "the script %s has CRLF line ends, so its #! line ends in \\r; convert it with dos2unix", path);
    else if (missing)
        buf_printf(why, "the script %s needs the interpreter '%s', which is not installed", path, interpreter);
    else
        return 0;
    return -ENOEXEC;
}

int mr__script_check(const char *path, struct buf *why)
{
    SCOPED_TEXT line = file_first_line(path);
    return line ? check_first_line(path, line, why) : 0;
}

struct search {
    const char *cwd;
    char *entered; /* the target of the last cd; NULL: none */
    script_file_fn *each;
    void *arg;
    struct buf outputs; /* redirection targets so far, each with its NUL */
};

static bool has_content(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 && S_ISREG(st.st_mode) && st.st_size > 0;
}

/* Binaries in PATH are left out, because they differ between the machines of one job. */
static void search_path(const struct search *s, const char *word)
{
    bool found = false;
    for (const char *dirs = getenv("PATH"); dirs && *dirs && !found;) {
        size_t n = strcspn(dirs, ":");
        SCOPED_TEXT path = str_printf("%.*s/%s", (int)n, dirs, word);
        found = has_content(path);
        SCOPED_TEXT line = found ? file_first_line(path) : NULL;
        if (line && strncmp(line, "#!", 2) == 0) s->each(s->arg, word, path);
        dirs += n + (dirs[n] == ':');
    }
}

/* Expands a leading ~, $NAME or ${NAME}, and makes the result absolute. The caller frees it. */
static char *resolve(const char *cwd, const char *word)
{
    size_t n = strcspn(word, "/");
    const char *value = n == 1 && *word == '~' ? getenv("HOME") : NULL;
    if (*word == '$') {
        const char *start = word + 1 + (word[1] == '{');
        SCOPED_TEXT name = mr__str(slice_of(start, strcspn(start, "}/")));
        value = strcmp(name, "PWD") == 0 ? cwd : getenv(name);
    }
    const char *head = value ? value : word;
    const char *tail = value ? word + n : "";
    return *head == '/' ? str_printf("%s%s", head, tail) : str_printf("%s/%s%s", cwd, head, tail);
}

/* A cd may have been confined to a subshell, so the job's directory is searched as well. */
static char *locate(const struct search *s, const char *word)
{
    char *path = s->entered ? resolve(s->entered, word) : NULL;
    if (path && access(path, F_OK) == 0) return path;
    free(path);
    return resolve(s->cwd, word);
}

static void visit_word(const struct search *s, const char *word)
{
    SCOPED_TEXT path = locate(s, word);
    if (strncmp(path, "/dev/std", strlen("/dev/std")) != 0 && has_content(path))
        s->each(s->arg, word, path);
    else if (!strchr(word, '/'))
        search_path(s, word);
}

/* Handles the argument of `cd` and of Python's `-m`. */
static void visit_argument(struct search *s, struct slice previous, const char *word)
{
    if (slice_eq(previous, slice_str("cd"))) {
        char *target = locate(s, word);
        free(s->entered);
        s->entered = target;
    } else if (slice_eq(previous, slice_str("-m"))) {
        SCOPED_TEXT file = str_printf("%s.py", word);
        for (size_t i = 0; word[i]; i++)
            if (file[i] == '.') file[i] = '/';
        visit_word(s, file);
    }
}

/* Copies the word at `text` without its quoting, and returns what follows it. */
static const char *take_word(const char *text, struct buf *word)
{
    char quote = 0;
    buf_clear(word);
    for (; *text && (quote || !strchr(BREAKS, *text)); text++) {
        if (*text == quote)
            quote = 0;
        else if (!quote && (*text == '\'' || *text == '"'))
            quote = *text;
        else if (*text == '\\' && quote != '\'' && text[1])
            put_u8(word, (uint8_t) * ++text);
        else
            put_u8(word, (uint8_t)*text);
    }
    put_u8(word, 0);
    return text;
}

static bool is_output(const struct search *s, const char *word)
{
    for (size_t at = 0; at < s->outputs.n; at += strlen((const char *)s->outputs.p + at) + 1)
        if (strcmp((const char *)s->outputs.p + at, word) == 0) return true;
    return false;
}

/* Visits the words of `command`, and collects in `nested` those that may be commands themselves. */
static void visit_command(struct search *s, const char *command, struct buf *nested)
{
    SCOPED_BUF word = {0};
    struct slice previous = slice_str("");
    while (*command) {
        size_t gap = strspn(command, BREAKS);
        bool output = memchr(command, '>', gap) != NULL;
        const char *start = command + gap;
        command = take_word(start, &word);
        const char *text = (const char *)word.p;
        if (output) put_bytes(&s->outputs, buf_slice(&word));
        if (!*text || is_output(s, text)) continue;
        visit_word(s, text);
        visit_argument(s, previous, text);
        previous = slice_of(start, (size_t)(command - start));
        if (strpbrk(text, BREAKS)) buf_printf(nested, "%s\n", text);
    }
}

void mr__script_files(const char *command, const char *cwd, script_file_fn *each, void *arg)
{
    struct search s = {.cwd = cwd ? cwd : "", .each = each, .arg = arg};
    char *text = str_printf("%s", command);
    for (unsigned level = 0; level <= NESTING_MAX; level++) {
        SCOPED_BUF nested = {0};
        visit_command(&s, text, &nested);
        free(text);
        text = mr__str(buf_slice(&nested));
    }
    buf_free(&s.outputs);
    free(s.entered);
    free(text);
}

static void refuse_crlf(void *why, const char *word, const char *path)
{
    const char *suffix = strrchr(path, '.');
    SCOPED_TEXT line = suffix && strcmp(suffix, ".sh") == 0 ? file_first_line(path) : NULL;
    if (line && strchr(line, '\r') && ((struct buf *)why)->n == 0)
        buf_printf(why, "the script %s has CRLF line ends, which a shell misreads; convert it with dos2unix", path);
}

int mr__script_check_line_ends(const char *command, const char *cwd, struct buf *why)
{
    check(why->n == 0);
    mr__script_files(command, cwd, refuse_crlf, why);
    return why->n ? -ENOEXEC : 0;
}

#define CUT_OPTION      "-s|-[bcf] *[0-9,-]+|-d *([,:]|'[^']')|--output-delimiter='\t'"
#define STATELESS_STAGE " *(cat|sort|cut( +(" CUT_OPTION "))+) *"

bool mr__script_is_stateless(const char *command)
{
    regex_t pipeline;
    if (regcomp(&pipeline, "^(" STATELESS_STAGE "[|])*" STATELESS_STAGE "$", REG_EXTENDED | REG_NOSUB)) return false;
    bool matches = regexec(&pipeline, command, 0, NULL, 0) == 0;
    regfree(&pipeline);
    return matches;
}
