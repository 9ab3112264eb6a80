/* each.c - see each.h. */
#include "mr/each/each.h"

#include <fcntl.h>
#include <ctype.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/affix.h"
#include "mr/job/programs/environment.h"
#include "mr/job/name_map.h"
#include "mr/each/naming.h"
#include "mr/job/warning.h"
#include "mr/util.h"

#define INPUT  "{}"
#define OUTPUT "{out}"
#define STEM   "{out.}"

#define HASHED_BYTES_MAX ((uint64_t)256 * MIB)

uint64_t mr__each_digest(const struct job *j, const struct input_file *file)
{
    uint64_t digest = mr__input_version(file);
    if (!j->update.recipe || file->size > HASHED_BYTES_MAX) return digest;
    if (file->size == 0) return mr__mix(digest, 0); /* It may be a special file, which is not opened. */
    int fd = open(file->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) return digest;
    SCOPED_TEXT chunk = xmalloc(min_u64(file->size, MIB));
    int64_t n = 1;
    for (uint64_t at = 0; at < file->size && n > 0; at += MIB) {
        n = file_read_at(fd, chunk, min_u64(file->size - at, MIB), at);
        digest = n > 0 ? hash64(digest, chunk, (size_t)n) : mr__input_version(file);
    }
    close(fd);
    return digest;
}

/* A chmod, a new hard link or a restored backup changes only the stamp, so the contents decide if they are known. */
bool mr__each_is_current(const struct job *j, const struct input_file *file, uint64_t stamp, uint64_t digest)
{
    if (digest == mr__input_version(file)) return !stamp || stamp == file->stamp;
    return j->update.recipe && (stamp == file->stamp || digest == mr__each_digest(j, file));
}

static const char *find_in_command(const struct job *j, const char *text)
{
    return j->command.n ? memmem(j->command.p, j->command.n, text, strlen(text)) : NULL;
}

bool mr__each_names_output(const struct job *j) { return find_in_command(j, OUTPUT) || find_in_command(j, STEM); }

char **mr__each_expand(const struct job *j, const char *input, const char *output)
{
    SCOPED_BUF words = {0};
    for (struct slice rest = buf_slice(&j->command); rest.n;) {
        if (slice_take_prefix(&rest, INPUT)) {
            put_bytes(&words, slice_str(input));
        } else if (slice_take_prefix(&rest, OUTPUT)) {
            put_bytes(&words, slice_str(output));
        } else if (slice_take_prefix(&rest, STEM)) {
            put_bytes(&words, mr__naming_stem(output));
        } else {
            put_u8(&words, rest.p[0]);
            rest = slice_after(rest, 1);
        }
    }
    return mr__string_vector(buf_slice(&words));
}

static void put_quoted(struct buf *out, char *const *words)
{
    for (size_t i = 0; words[i]; i++) {
        if (i) put_u8(out, ' ');
        text_shell_quote(out, words[i]);
    }
}

char *mr_each_mapper(char *const *command)
{
    struct buf text = {0};
    if (!command[1] && !mr__is_command(command[0])) buf_printf(&text, "exec "); /* It is not the built-in wc. */
    put_quoted(&text, command);
    put_u8(&text, 0);
    return (char *)text.p;
}

void mr__each_describe(struct buf *out, const struct job *j, const struct input_file *file, const char *directory)
{
    SCOPED_TEXT output = str_printf("%s/%s", directory, mr__input_result_name(file));
    char **words = mr__each_expand(j, file->path, output);
    put_quoted(out, words);
    if (!mr__each_names_output(j)) {
        buf_printf(out, " > ");
        text_shell_quote(out, output);
    }
    free(words);
}

/* ---- checks before the job starts ---- */

static const char *find_placeholder(const char *word)
{
    for (; (word = strchr(word, '{')); word++) {
        struct slice rest = slice_str(word);
        if (slice_take_prefix(&rest, INPUT) || slice_take_prefix(&rest, OUTPUT) || slice_take_prefix(&rest, STEM))
            break;
    }
    return word;
}

/* Returns the script among the words that follow a shell, or NULL. The options o and O take an argument. In su and
 * flock, an operand may precede the script. */
static const char *find_script(char *const *words, unsigned operands)
{
    bool has_script = false;
    for (; *words; words++) {
        if (**words != '-' && **words != '+') {
            if (has_script || (!isdigit((unsigned char)**words) && operands-- == 0)) break;
            continue;
        }
        if (fnmatch("--command=*", *words, 0) == 0) return *words;
        bool is_long = (*words)[1] == '-';
        has_script |= is_long ? strcmp(*words, "--command") == 0 : strchr(*words, 'c') != NULL;
        if (words[1] && fnmatch("@([-+]*([!-])[oO]*|--rcfile|--init-file)", *words, FNM_EXTMATCH) == 0) words++;
    }
    return has_script ? *words : NULL;
}

/* Many programs take code in an argument, such as su, awk and python. Its quotes, operators or several words give it
 * away. ssh and watch join all their arguments into a script, unless they are the pattern of a search. */
static const char *find_name_in_code(char *const *words)
{
    bool joins_words = false;
    bool only_searches =
        words[0] && fnmatch("@(?(z|bz|xz|zstd)?([ef])grep|rg|ag)", basename(words[0]), FNM_EXTMATCH) == 0;
    for (size_t i = 0; words[i]; i++) {
        const char *word = words[i], *placeholder = find_placeholder(word);
        if (placeholder && (joins_words || strpbrk(word, "\"'`$;|&<>\n") || word + strcspn(word, " \t(") < placeholder))
            return word;
        bool is_shell = fnmatch("?(a|ba|rba|da|k|mk|z|c|tc|fi|ya)sh", basename(word), FNM_EXTMATCH) == 0;
        bool starts_shell = text_word_position("su runuser sg flock script", basename(word)) >= 0;
        const char *script = is_shell || starts_shell ? find_script(words + i + 1, starts_shell) : NULL;
        if (script && find_placeholder(script)) return script;
        joins_words |= !only_searches && text_word_position("ssh watch", basename(word)) >= 0;
    }
    return NULL;
}

int mr__each_check_command(const struct job *j, struct buf *why)
{
    static const char *const of_gnu_parallel[] = {"{.}", "{/}", "{//}", "{/.}", "{..}", "{#}", "{%}"};
    char **words = mr__string_vector(buf_slice(&j->command));
    const char *code = find_name_in_code(words), *unknown = NULL;
    bool has_input = find_in_command(j, INPUT) || find_in_command(j, "MR_INPUT_");
    for (size_t i = 0; i < sizeof of_gnu_parallel / sizeof *of_gnu_parallel; i++) {
        const char *at = find_in_command(j, of_gnu_parallel[i]);
        if (at && (at == (const char *)j->command.p || at[-1] != '$')) unknown = of_gnu_parallel[i]; /* not ${#} */
    }
    if (code)
        buf_printf(why,
                   "a file name inside the script '%s' could run as code; pass names as arguments, as in "
                   "sh -c 'cp \"$1\" \"$2\"' sh {} {out}",
                   text_show(slice_str(code)).text);
    else if (unknown)
        buf_printf(why, "%s would not be replaced; the placeholders are {}, {out} and {out.}", unknown);
    else if (!has_input)
        buf_printf(why, "the command has no {} and its stdin is empty; write {} where it takes the file");
    free(words);
    return code || unknown || !has_input ? -EINVAL : 0;
}

/* With --skip-bad, one of the two may be a file that the command refuses, such as a photo's sidecar. */
static int report_clash(const struct job *j, struct plan *plan, const char *clash, struct buf *why)
{
    if (j->format.skip_bad) {
        mr__warn(&plan->warnings, "%s; the job will fail unless one of them is skipped", clash);
        return 0;
    }
    buf_printf(why,
               "%s; rename or --exclude one, write {out} instead of {out.}, or give --input a directory above both",
               clash);
    return -EEXIST;
}

/* Names that the command invents are compared when the output is published. */
static int check_clashes(const struct job *j, struct plan *plan, struct buf *why)
{
    const char *stem = find_in_command(j, STEM), *suffix = stem ? stem + strlen(STEM) : "";
    struct omap *seen = omap_new(); /* the position of the first file, by name */
    int rc = 0;
    for (size_t i = 0; i < plan->files_n && rc == 0; i++) {
        const char *whole = mr__input_result_name(&plan->files[i]);
        struct slice name = *suffix ? mr__naming_stem(whole) : slice_str(whole);
        uint64_t first;
        if (mr__name_get(seen, name, &first)) {
            SCOPED_TEXT clash = str_printf("%s and %s would both produce %.*s%s", plan->files[first].path,
                                           plan->files[i].path, (int)name.n, name.p, suffix);
            rc = report_clash(j, plan, clash, why);
        } else {
            mr__name_put(seen, name, i);
        }
    }
    omap_free(seen);
    return rc;
}

int mr__each_check(const struct job *j, struct plan *plan, struct buf *why)
{
    if (mr__each_check_command(j, why) < 0) return -EINVAL;
    for (size_t i = 0; i < plan->files_n; i++) {
        if (fnmatch("?(*/)../*", mr__input_result_name(&plan->files[i]), FNM_EXTMATCH) != 0) continue;
        buf_printf(why, "%s has no name inside the output; write its path without .., or give its directory to --input",
                   plan->files[i].path);
        return -EINVAL;
    }
    return check_clashes(j, plan, why);
}
