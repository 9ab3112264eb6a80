/* earlier.c - see earlier.h. */
#include "mr/plan/earlier.h"

#include <fnmatch.h>
#include <stdlib.h>

#include "mr/plan/file_list.h"
#include "mr/job/name_map.h"
#include "mr/plan/results.h"
#include "mr/util.h"
#include "util/path.h"

struct mr_earlier {
    const struct mr_selection *selection;
    mr_earlier_fn *find;
    const void *job;
    char *site; /* the real path of the nearest directory above the output; NULL if nothing is searched */
    const char *pattern;
    char *written, *root; /* the input directory as it was given, and its tidy path */
    bool holds_output;
    struct slice directory; /* that `find` is searching */
    struct omap *searched, *outputs;
};

static char *real_directory_above(const char *output)
{
    char *path = mr__path_tidy(output), *real = NULL;
    for (char *slash; !real && (slash = strrchr(path, '/'));) {
        *slash = 0;
        real = realpath(*path ? path : "/", NULL);
    }
    free(path);
    return real;
}

struct mr_earlier *mr__earlier_new(const char *output, const struct mr_selection *selection, mr_earlier_fn *find,
                                   const void *job)
{
    struct mr_earlier *e = xmalloc(sizeof *e);
    *e = (struct mr_earlier){.selection = selection, .find = find, .job = job};
    if (output && find) e->site = real_directory_above(output);
    mr__earlier_enter(e, "");
    return e;
}

void mr__earlier_free(struct mr_earlier *e)
{
    omap_free(e->searched);
    omap_free(e->outputs);
    free(e->written);
    free(e->root);
    free(e->site);
    free(e);
}

void mr__earlier_enter(struct mr_earlier *e, const char *pattern)
{
    omap_free(e->searched);
    omap_free(e->outputs);
    e->searched = omap_new();
    e->outputs = omap_new();
    e->pattern = pattern;
}

static void use_root(struct mr_earlier *e, struct slice written)
{
    if (e->written && slice_eq(written, slice_str(e->written))) return;
    free(e->written);
    free(e->root);
    e->written = mr__str(written);
    e->root = mr__path_tidy(written.n ? e->written : ".");
    SCOPED_TEXT real = realpath(*e->root ? e->root : "/", NULL);
    e->holds_output = real && path_is_within(e->site, real);
}

static bool is_output(struct mr_earlier *e, const char *path)
{
    e->directory = mr__parent(path);
    if (!mr__name_get(e->searched, e->directory, NULL)) {
        SCOPED_TEXT written = mr__str(e->directory), directory = mr__path_tidy(*written ? written : ".");
        mr__name_put(e->searched, e->directory, 0);
        e->find(e->job, *directory ? directory : "/", e);
    }
    return mr__name_get(e->outputs, slice_str(path), NULL) || mr__results_are_set_aside(path);
}

char *mr__earlier_find(struct mr_earlier *e, const char *path, size_t root_bytes)
{
    if (!e->site) return NULL;
    use_root(e, slice_of(path, root_bytes));
    for (const char *end = path + root_bytes; e->holds_output && end[strspn(end, "/")];) {
        end = strchrnul(end + strspn(end, "/"), '/');
        char *start = mr__str(slice_of(path, (size_t)(end - path)));
        if (is_output(e, start)) return start;
        free(start);
    }
    return NULL;
}

bool mr__earlier_covers(const struct mr_earlier *e, const char *path, bool is_file)
{
    if (!path_is_within(path, *e->root ? e->root : "/")) return false;
    const char *name = path + strlen(e->root);
    name += strspn(name, "/");
    bool can_match = *e->pattern && !strchr(e->pattern, '{'); /* fnmatch(3) has no braces. */
    if (can_match && fnmatch(e->pattern, name, FNM_PATHNAME | FNM_LEADING_DIR) != 0) return false;
    size_t root_bytes = strlen(e->written);
    SCOPED_TEXT given = str_printf("%s%s%s", e->written, root_bytes ? "/" : "", name);
    struct mr_candidate file = {given, given + strlen(given) - strlen(name), root_bytes};
    return !is_file || mr__select_takes(e->selection, &file);
}

void mr__earlier_add(struct mr_earlier *e, const char *name)
{
    SCOPED_TEXT path = str_printf("%.*s%s", (int)e->directory.n, e->directory.p, name);
    mr__name_put(e->outputs, slice_str(path), 0);
}
