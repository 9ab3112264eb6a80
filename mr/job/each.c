/* each.c - see each.h. */
#include "mr/job/each.h"

#include <fnmatch.h>
#include <stdlib.h>

#include "mr/job/document.h"
#include "mr/job/environment.h"
#include "mr/job/warning.h"
#include "mr/util.h"

#define INPUT  "{}"
#define OUTPUT "{out}"
#define STEM   "{out.}"

const char *mr__each_name(const struct input_file *file)
{
    return mr__document_name(mr__input_name(file), file->name_depth);
}

uint64_t mr__each_version(const struct input_file *file)
{
    uint8_t time[sizeof(uint64_t)];
    store_u64(time, (uint64_t)file->mtime_ns);
    return hash64(file->size, time, sizeof time);
}

static const char *find_in_command(const struct job *j, const char *text)
{
    return memmem(j->command.p, j->command.n, text, strlen(text));
}

bool mr__each_names_output(const struct job *j) { return find_in_command(j, OUTPUT) || find_in_command(j, STEM); }

static struct slice without_extension(const char *path)
{
    const char *name = basename(path), *dot = strrchr(name + strspn(name, "."), '.');
    return dot ? slice_of(path, (size_t)(dot - path)) : slice_str(path);
}

static bool take(struct slice *rest, const char *placeholder)
{
    if (!mr__starts_with(*rest, slice_str(placeholder))) return false;
    *rest = slice_after(*rest, strlen(placeholder));
    return true;
}

char **mr__each_expand(const struct job *j, const char *input, const char *output)
{
    struct buf words = {0};
    for (struct slice rest = buf_slice(&j->command); rest.n;) {
        if (take(&rest, INPUT)) {
            put_bytes(&words, slice_str(input));
        } else if (take(&rest, OUTPUT)) {
            put_bytes(&words, slice_str(output));
        } else if (take(&rest, STEM)) {
            put_bytes(&words, without_extension(output));
        } else {
            put_u8(&words, rest.p[0]);
            rest = slice_after(rest, 1);
        }
    }
    char **vector = mr__string_vector(buf_slice(&words));
    buf_free(&words);
    return vector;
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
    char *output = str_printf("%s/%s", directory, mr__each_name(file));
    char **words = mr__each_expand(j, file->path, output);
    put_quoted(out, words);
    if (!mr__each_names_output(j)) {
        buf_printf(out, " > ");
        text_shell_quote(out, output);
    }
    free(words);
    free(output);
}

/* ---- checks before the job starts ---- */

static bool pastes_names_into_script(char *const *words)
{
    for (size_t i = 0; words[i] && words[i + 1] && words[i + 2]; i++) {
        bool shell = text_word_position("sh bash dash ksh zsh", basename(words[i])) >= 0;
        if (shell && fnmatch("-*c", words[i + 1], 0) == 0)
            return strstr(words[i + 2], INPUT) || strstr(words[i + 2], OUTPUT) || strstr(words[i + 2], STEM);
    }
    return false;
}

static void warn_of_command(const struct job *j, struct buf *warnings)
{
    static const char *const of_gnu_parallel[] = {"{.}", "{/}", "{//}", "{/.}"};
    char **words = mr__string_vector(buf_slice(&j->command));
    if (!find_in_command(j, INPUT) && !find_in_command(j, "MR_INPUT_"))
        mr__warn(warnings, "the command has no {} and its stdin is empty; write {} where it takes the file");
    if (pastes_names_into_script(words))
        mr__warn(warnings, "the shell reads a file name inside its script as code; pass names as arguments, as in "
                           "sh -c 'cp \"$1\" \"$2\"' sh {} {out}");
    for (size_t i = 0; i < sizeof of_gnu_parallel / sizeof *of_gnu_parallel; i++)
        if (find_in_command(j, of_gnu_parallel[i]))
            mr__warn(warnings, "%s is not replaced; the placeholders are {}, {out} and {out.}", of_gnu_parallel[i]);
    free(words);
}

/* With --skip-bad, one of the two may be a file that the command refuses, such as a photo's sidecar. */
static int report_clash(const struct job *j, struct plan *plan, const char *clash, struct buf *why)
{
    if (j->format.skip_bad) {
        mr__warn(&plan->warnings, "%s; the job will fail unless one of them is skipped", clash);
        return 0;
    }
    buf_printf(why, "%s; rename one, write {out} instead of {out.}, or give --input a directory above both", clash);
    return -EEXIST;
}

/* Names that the command invents are compared when the output is published. */
static int check_clashes(const struct job *j, struct plan *plan, struct buf *why)
{
    const char *stem = find_in_command(j, STEM), *suffix = stem ? stem + strlen(STEM) : "";
    struct omap *seen = omap_new(); /* the position of the first file, by a hash of the name */
    int rc = 0;
    for (size_t i = 0; i < plan->files_n && rc == 0; i++) {
        const char *whole = mr__each_name(&plan->files[i]);
        struct slice name = *suffix ? without_extension(whole) : slice_str(whole), first;
        uint64_t hash[] = {hash64(1, name.p, name.n), hash64(2, name.p, name.n)};
        uint8_t position[sizeof(uint64_t)];
        if (omap_get(seen, slice_of(hash, sizeof hash), &first)) {
            char *clash = str_printf("%s and %s would both produce %.*s%s", plan->files[load_u64(first.p)].path,
                                     plan->files[i].path, (int)name.n, name.p, suffix);
            rc = report_clash(j, plan, clash, why);
            free(clash);
        } else {
            store_u64(position, i);
            omap_put(seen, slice_of(hash, sizeof hash), slice_of(position, sizeof position));
        }
    }
    omap_free(seen);
    return rc;
}

int mr__each_check(const struct job *j, struct plan *plan, struct buf *why)
{
    warn_of_command(j, &plan->warnings);
    for (size_t i = 0; i < plan->files_n; i++) {
        if (fnmatch("?(*/)../*", mr__each_name(&plan->files[i]), FNM_EXTMATCH) != 0) continue;
        buf_printf(why, "%s has no name inside the output; write the pattern without ..", plan->files[i].path);
        return -EINVAL;
    }
    return check_clashes(j, plan, why);
}
