/* programs.c - see programs.h. A command is looked for only if its first word is plain. What the shell makes of the
 * rest shows when it runs. */
#include "mr/define/programs.h"

#include <dlfcn.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mr/job/programs/script.h"
#include "mr/job/programs/shipped.h"
#include "mr/rows/apps/apps.h"
#include "mr/util.h"

static const char *const role_options[] = {"--map", "--combine", "--reduce", "mr each"};
static const char *const built_in_choices[] = {
    "; the built-in applications are wc, ii, grep, sort, identity, join and summary",
    "; the built-in combiners are sum, count, min, max, mean, distinct and none",
    "; the built-in reducers are sum, count, min, max, mean, identity, sort and none", ""};

static const struct {
    const char *name;
    const struct mr_app *app;
    const char *params;
} shipped[] = {
    {"wc", &mr__app_wc, ""},
    {"ii", &mr__app_ii, ""},
    {"grep", &mr__app_grep, "pattern ignore-case invert"},
    {"sort", &mr__app_sort, "key key-bytes numeric reverse unique"},
    {"sum", &mr__app_sum, ""},
    {"identity", &mr__app_identity, ""},
    {MR_SUMMARY_PROGRAM, &mr__app_summary, ""},
    {MR_BUILT_IN "count", &mr__app_count, ""},
    {MR_BUILT_IN "min", &mr__app_min, ""},
    {MR_BUILT_IN "max", &mr__app_max, ""},
    {MR_BUILT_IN "mean", &mr__app_mean, ""},
};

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
    SCOPED_TEXT path = file_absolute(text);
    const struct mr_app *app = NULL;
    int rc = -EINVAL;
    if (access(path, R_OK) < 0) {
        rc = -errno;
        buf_printf(why, "cannot read the shared object %s: %s", text, err_text(rc));
    } else if (!(out->shared = dlopen(path, RTLD_NOW | RTLD_LOCAL))) {
        buf_printf(why, "cannot load the shared object %s: %s", text, dlerror());
    } else if (!(app = dlsym(out->shared, "mr_application"))) {
        buf_printf(why, "%s exports no mr_application (see mr.h)", text);
    } else if (app->abi != MR_ABI) {
        buf_printf(why, "%s was built for version %u of mr.h, but this program has version %u", text, app->abi, MR_ABI);
    } else if (app->unit > MR_FILE || app->fold > MR_FOLD_DISTINCT || app->partition > MR_PARTITION_FIELD) {
        buf_printf(why, "mr_application of %s has a unit, fold or partition that does not exist", text);
    } else {
        rc = take_app(app, role, text, out, why);
    }
    if (rc < 0) mr__program_close(out);
    return rc;
}

/* Words that the shell itself knows how to run. */
static bool shell_knows(const char *word)
{
    return text_word_position(". : [ alias case cd command echo eval exec exit export false for getopts hash if kill "
                              "local printf pwd read return set shift test times trap true type ulimit umask unalias "
                              "unset until wait while",
                              word) >= 0;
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
    SCOPED_TEXT word = mr__str(slice_of(text + skip, n));
    if (strchr(word, '/')) {
        if (stat(word, &st) < 0)
            rc = -errno;
        else if (!S_ISREG(st.st_mode) || access(word, X_OK) < 0)
            rc = -EACCES;
    } else if ((role == PROGRAM_EACH ? strcmp(word, "exec") != 0 : !shell_knows(word)) &&
               !mr__program_exists(word, NULL, 0)) {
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

int mr__shipped_open_program(const struct job *j, const char *text, enum program_role role, struct program *out,
                             struct buf *why)
{
    if (j->files.count == 0 || mr__program_is_built_in(text)) return mr__program_open(text, role, out, why);
    const char *start = text + strspn(text, " \t");
    SCOPED_TEXT word = mr__str(slice_of(start, strcspn(start, " \t\n;|&<>")));
    bool shared = mr__program_is_shared_object(text);
    const char *name = shared ? basename(word) : word + (strncmp(word, "./", 2) == 0 ? 2 : 0);
    SCOPED_TEXT path = mr__shipped_find(j, name);
    int rc = -ENOENT;

    *out = (struct program){0};
    if (shared) {
        rc = mr__program_open(path ? path : text, role, out, why);
    } else if (path) {
        out->command = text;
        rc = mr__script_check(path, why);
    } else if (*word != '/' && strchr(word, '/') && !strpbrk(word, "$~=`'\"(")) {
        buf_printf(why, "with --file, a task's directory holds only those files; add --file %s and write --%s ./%s",
                   word, role == PROGRAM_EACH ? "" : mr__role_names[role], basename(word));
    } else {
        rc = mr__program_open(text, role, out, why);
    }
    return rc;
}

int mr__programs_open(const struct job *j, struct programs *out, struct buf *why)
{
    *out = (struct programs){.combines = j->combine != NULL, .kept = xcalloc(1, sizeof *out->kept)};
    int rc = mr__shipped_open_program(j, j->map, mr__maps_are_final(j) ? PROGRAM_EACH : PROGRAM_MAP, &out->map, why);
    if (rc == 0) rc = mr__shipped_open_program(j, j->reduce, PROGRAM_REDUCE, &out->reduce, why);
    if (rc == 0 && j->combine) rc = mr__shipped_open_program(j, j->combine, PROGRAM_COMBINE, &out->combine, why);
    return rc;
}

void mr__programs_forget(const struct programs *p)
{
    if (!p->kept || !p->kept->state) return;
    p->kept->release(p->kept->state);
    p->kept->state = NULL;
}

void mr__programs_close(struct programs *p)
{
    mr__program_close(&p->map);
    mr__program_close(&p->combine);
    mr__program_close(&p->reduce);
    mr__programs_forget(p);
    free(p->kept);
    p->kept = NULL;
}
