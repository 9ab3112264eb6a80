/* program.c - the names of programs (program.h). */
#include "mr/job/programs/program.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mr/job/warning.h"
#include "mr/util.h"

const char *const mr__role_names[4] = {"map", "combine", "reduce", "each"};
/* in the order of enum mr_summary */
static const char *const summaries[] = {NULL, MR_BUILT_IN "count", MR_BUILT_IN "min", MR_BUILT_IN "max",
                                        MR_BUILT_IN "mean"};

bool mr__program_is_built_in(const char *text)
{
    static const char names[] = "wc ii grep sort sum identity none distinct " MR_SUMMARY_PROGRAM " " MR_JOIN_PROGRAM;
    return mr__program_summary(text) || (!strchr(text, ' ') && text_word_position(names, text) >= 0);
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

bool mr__program_exists(const char *name, const char *const *files, size_t files_n)
{
    SCOPED_TEXT path = mr__program_find(name, files, files_n);
    return path != NULL;
}

const char *mr__program_resolve(const char *text, const char *const *files, size_t files_n)
{
    for (enum mr_summary s = MR_SUMMARY_COUNT; text && s <= MR_SUMMARY_MEAN; s++)
        if (strcmp(text, summaries[s] + strlen(MR_BUILT_IN)) == 0)
            return mr__program_exists(text, files, files_n) ? text : summaries[s];
    return text;
}

enum mr_summary mr__program_summary(const char *text)
{
    for (enum mr_summary s = MR_SUMMARY_COUNT; text && s <= MR_SUMMARY_MEAN; s++)
        if (strcmp(text, summaries[s]) == 0) return s;
    return MR_SUMMARY_NONE;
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
