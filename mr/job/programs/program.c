/* program.c - finding programs: by shipped name, as a shared object, as a command (program.h).
 *
 * Failure modes: a shared object that does not load or has no application in it; a command whose first word is no
 * program. The latter is found only where the first word is plain; what the shell makes of the rest shows when it runs.
 */
#include "mr/job/programs/program.h"

#include <dlfcn.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mr/apps/apps.h"
#include "mr/job/programs/script.h"
#include "mr/job/warning.h"
#include "mr/util.h"

const char *const mr__role_names[4] = {"map", "combine", "reduce", "each"};
static const char *const role_options[] = {"--map", "--combine", "--reduce", "mr each"};
static const char *const built_in_choices[] = {
    "; the built-in applications are wc, ii, grep, sort, identity, join and summary",
    "; the built-in combiners are sum, count, min, max, mean, distinct and none",
    "; the built-in reducers are sum, count, min, max, mean, identity, sort and none", ""};

static const struct {
    const char *name;
    const struct mr_app *app;
    const char *params;
    enum mr_summary summary;
} shipped[] = {
    {"wc", &mr__app_wc, "", MR_SUMMARY_NONE},
    {"ii", &mr__app_ii, "", MR_SUMMARY_NONE},
    {"grep", &mr__app_grep, "pattern ignore-case invert", MR_SUMMARY_NONE},
    {"sort", &mr__app_sort, "key key-bytes numeric reverse unique", MR_SUMMARY_NONE},
    {"sum", &mr__app_sum, "", MR_SUMMARY_NONE},
    {"identity", &mr__app_identity, "", MR_SUMMARY_NONE},
    {MR_SUMMARY_PROGRAM, &mr__app_summary, "", MR_SUMMARY_NONE},
    {MR_BUILT_IN "count", &mr__app_count, "", MR_SUMMARY_COUNT},
    {MR_BUILT_IN "min", &mr__app_min, "", MR_SUMMARY_MIN},
    {MR_BUILT_IN "max", &mr__app_max, "", MR_SUMMARY_MAX},
    {MR_BUILT_IN "mean", &mr__app_mean, "", MR_SUMMARY_MEAN},
};

bool mr__program_is_built_in(const char *text)
{
    for (size_t i = 0; i < sizeof shipped / sizeof *shipped; i++)
        if (strcmp(text, shipped[i].name) == 0) return true;
    return strcmp(text, "none") == 0 || strcmp(text, "distinct") == 0 || strcmp(text, MR_JOIN_PROGRAM) == 0;
}

bool mr__program_is_shared_object(const char *text)
{
    size_t n = strlen(text);
    return n > 3 && strcmp(text + n - 3, ".so") == 0 && !strpbrk(text, " \t\n;|&<>");
}

char *mr__program_absolute(const char *text)
{
    return mr__program_is_shared_object(text) ? file_absolute(text) : str_printf("%s", text);
}

/* Does the application have what the role needs? */
static int take_app(const struct mr_app *app, enum program_role role, const char *text, struct program *out,
                    struct buf *why)
{
    bool has = role == PROGRAM_MAP      ? app->map != NULL
               : role == PROGRAM_REDUCE ? app->reduce != NULL
                                        : app->combine != NULL || app->fold != MR_FOLD_NONE;
    if (!has) {
        buf_printf(why, "the application %s has no %s function", text, mr__role_names[role]);
        return -EINVAL;
    }
    out->app = app;
    if (role == PROGRAM_COMBINE) out->fold = (enum mr_fold)app->fold;
    return 0;
}

static int open_shared(const char *text, enum program_role role, struct program *out, struct buf *why)
{
    char *path = file_absolute(text);
    const struct mr_app *app = NULL;
    int rc = -EINVAL;

    if (access(path, R_OK) < 0) {
        rc = -errno;
        buf_printf(why, "cannot read the shared object %s: %s", text, err_text(rc));
        goto out;
    }
    out->shared = dlopen(path, RTLD_NOW | RTLD_LOCAL);
    if (!out->shared) {
        buf_printf(why, "cannot load the shared object %s: %s", text, dlerror());
        goto out;
    }
    app = dlsym(out->shared, "mr_application");
    if (!app) {
        buf_printf(why, "%s exports no mr_application (see mr.h)", text);
    } else if (app->abi != MR_ABI) {
        buf_printf(why, "%s was built for version %u of mr.h, but this program has version %u", text, app->abi, MR_ABI);
    } else if (app->unit > MR_FILE || app->fold > MR_FOLD_DISTINCT ||
               app->partition > MR_PARTITION_FIELD) {
        buf_printf(why, "mr_application of %s has a unit, fold or partition that does not exist", text);
    } else {
        rc = take_app(app, role, text, out, why);
    }
out:
    if (rc < 0) mr__program_close(out);
    free(path);
    return rc;
}

char *mr__program_find(const char *name, const char *const *files, size_t files_n)
{
    const char *path = getenv("PATH");
    for (size_t i = 0; i < files_n; i++)
        if (strcmp(basename(files[i]), name) == 0) return str_printf("%s", files[i]);
    for (const char *p = path ? path : "/usr/bin:/bin"; *p;) {
        size_t n = strcspn(p, ":");
        char *full = str_printf("%.*s/%s", (int)n, p, name);
        struct stat st;
        if (access(full, X_OK) == 0 && stat(full, &st) == 0 && !S_ISDIR(st.st_mode)) return full;
        free(full);
        p += n + (p[n] == ':');
    }
    return NULL;
}

static bool exists(const char *name, const char *const *files, size_t files_n)
{
    char *path = mr__program_find(name, files, files_n);
    bool found = path != NULL;
    free(path);
    return found;
}

const char *mr__program_resolve(const char *text, const char *const *files, size_t files_n)
{
    for (size_t i = 0; text && i < sizeof shipped / sizeof *shipped; i++)
        if (shipped[i].summary && strcmp(text, shipped[i].name + strlen(MR_BUILT_IN)) == 0)
            return exists(text, files, files_n) ? text : shipped[i].name;
    return text;
}

enum mr_summary mr__program_summary(const char *text)
{
    for (size_t i = 0; text && i < sizeof shipped / sizeof *shipped; i++)
        if (strcmp(text, shipped[i].name) == 0) return shipped[i].summary;
    return MR_SUMMARY_NONE;
}

/* Words that the shell itself knows how to run. */
static bool shell_knows(const char *word)
{
    static const char *const words[] = {".",       ":",     "[",     "alias",  "case",  "cd",   "command", "echo",
                                        "eval",    "exec",  "exit",  "export", "false", "for",  "getopts", "hash",
                                        "if",      "kill",  "local", "printf", "pwd",   "read", "return",  "set",
                                        "shift",   "test",  "times", "trap",   "true",  "type", "ulimit",  "umask",
                                        "unalias", "unset", "until", "wait",   "while"};
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (strcmp(word, words[i]) == 0) return true;
    return false;
}

static int check_command(const char *text, enum program_role role, struct buf *why)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+./,:@%";
    size_t skip = strspn(text, " \t"), n = strspn(text + skip, plain);
    struct stat st;
    int rc = 0;

    if (text[skip] == 0) {
        buf_printf(why, "the %s program is empty", mr__role_names[role]);
        return -EINVAL;
    }
    if (n == 0 || (text[skip + n] && !strchr(" \t\n;|&<>", text[skip + n]))) return 0;
    char *word = mr__str(slice_of(text + skip, n));
    if (strchr(word, '/')) {
        if (stat(word, &st) < 0)
            rc = -errno;
        else if (!S_ISREG(st.st_mode) || access(word, X_OK) < 0)
            rc = -EACCES;
    } else if ((role == PROGRAM_EACH ? strcmp(word, "exec") != 0 : !shell_knows(word)) && !exists(word, NULL, 0)) {
        rc = -ENOENT;
    }
    if (rc == -ENOENT && stat(word, &st) == 0 && S_ISREG(st.st_mode))
        buf_printf(why, "'%s' (for %s) is in the current directory, which is not in PATH; write ./%s", word,
                   role_options[role], word);
    else if (rc == -ENOENT)
        buf_printf(why, "there is no program '%s' (for %s)%s", word, role_options[role],
                   text[skip + n] || strchr(word, '/') ? "" : built_in_choices[role]);
    else if (rc < 0)
        buf_printf(why, "the program '%s' (for %s) cannot be run: %s%s", word, role_options[role], err_text(rc),
                   rc == -EACCES ? "; make it executable with chmod +x" : "");
    else if (strchr(word, '/'))
        rc = mr__script_check(word, why);
    free(word);
    return rc;
}

int mr__program_open(const char *text, enum program_role role, struct program *out, struct buf *why)
{
    *out = (struct program){0};
    if (role == PROGRAM_REDUCE && strcmp(text, "none") == 0) return 0;
    if (role != PROGRAM_COMBINE && strcmp(text, MR_JOIN_PROGRAM) == 0) return 0;
    if (role == PROGRAM_COMBINE && strcmp(text, "sum") == 0) {
        out->fold = MR_FOLD_SUM;
        return 0;
    }
    if (role == PROGRAM_COMBINE && strcmp(text, "distinct") == 0) {
        out->fold = MR_FOLD_DISTINCT;
        return 0;
    }
    for (size_t i = 0; i < sizeof shipped / sizeof *shipped; i++)
        if (strcmp(text, shipped[i].name) == 0) return take_app(shipped[i].app, role, text, out, why);
    if (mr__program_is_shared_object(text)) return open_shared(text, role, out, why);
    out->command = text;
    return check_command(text, role, why);
}

void mr__program_close(struct program *p)
{
    if (p->shared) dlclose(p->shared);
    *p = (struct program){0};
}

const char *mr__program_params(const struct program *p)
{
    for (size_t i = 0; i < sizeof shipped / sizeof *shipped; i++)
        if (p->app == shipped[i].app) return shipped[i].params;
    return p->app || p->command ? NULL : "";
}

void mr__warn_of_added_tab(const struct program_context *c)
{
    mr__warn(&c->counters->warnings, "lines without a value end in a TAB in the output; to remove it, use --reduce "
                                     "sort, or begin the reducer with sed 's/\\t$//'");
}

void mr__warn_of_dropped_tab(const struct program_context *c)
{
    if (c->reducer && strcmp(c->reducer, "sort") == 0)
        mr__warn(&c->counters->warnings, "the reducer sort drops the TAB before an empty value; to keep it, use "
                                         "--reduce identity --sort-values");
}
