/* plan.c - finds the input files of a job (split.h), with one stat for each file. cut.c then makes the splits.
 *
 * Failure modes: no such file, an input that cannot be read, that is neither file nor directory. */
#include "mr/plan/omitted.h"
#include "mr/plan/split.h"

#include <dirent.h>
#include <glob.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mr/plan/cut.h"
#include "mr/plan/document.h"
#include "mr/plan/earlier.h"
#include "mr/plan/file_list.h"
#include "mr/plan/growing.h"
#include "mr/job/name_map.h"
#include "mr/plan/repeats.h"
#include "mr/plan/select.h"
#include "mr/job/warning.h"
#include "mr/util.h"

#define TINY_BYTES 4096U /* a larger file is assumed to have a record */

/* A directory that is being searched. */
struct ancestor {
    const struct stat *st;
    const struct ancestor *above;
};

struct planner {
    struct plan *plan;
    const struct format *format;
    const struct plan_options *options;
    char *output; /* the real path of the job's output, if it exists */
    struct mr_earlier *earlier;
    uid_t user;
    size_t cap;
    struct buf identities; /* repeats.h */
    struct omitted omitted;
    size_t unreadable, passed; /* entries that --skip-bad will skip, and calls of leave_out() */
    const char *deep_pattern; /* the relative names of files must match it; NULL: any */
    const struct ancestor *ancestors;
    size_t root_bytes;       /* of the current paths, before their relative names */
    size_t shared_bytes;     /* select.h */
    bool only_counts;        /* no file of the current directory is selected */
    struct omap *roots;      /* name_map.h */
    struct omap *seen;       /* the same: the files that were listed or left out */
    struct omap *extensions; /* select.h */
    struct buf *why;
};

static int fail(struct buf *why, int err, const char *what, const char *path)
{
    buf_printf(why, "%s %s: %s", what, path, err_text(err));
    return err;
}

static int add_path(struct planner *pl, const char *path, bool below);

static int by_name(const struct dirent **a, const struct dirent **b) { return strcmp((*a)->d_name, (*b)->d_name); }

static int may_hold_data(const struct dirent *e) { return strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0; }

/* Cameras begin the names of some photos with an underscore, and so does a partition such as _day=1. */
static bool skips_name(const struct planner *pl, const char *name)
{
    return *name == '.' || (*name == '_' && !strchr(name, '=') && (!pl->options->names_results || mr__is_reserved_name(name)));
}

static bool is_in_output(const struct planner *pl, const char *path)
{
    SCOPED_TEXT real = pl->output ? realpath(path, NULL) : NULL;
    size_t n = real ? strlen(pl->output) : 0;
    return real && strncmp(real, pl->output, n) == 0 && (real[n] == 0 || real[n] == '/');
}

static const char *relative_name(const struct planner *pl, const char *path)
{
    path += min_u64(pl->root_bytes, strlen(path));
    return path + strspn(path, "/");
}

static struct mr_candidate candidate_of(const struct planner *pl, const char *path)
{
    const char *name = relative_name(pl, path);
    return (struct mr_candidate){path, name, min_u64(pl->shared_bytes, (size_t)(name - path))};
}

static bool is_selected(const struct planner *pl, const char *path)
{
    struct mr_candidate file = candidate_of(pl, path);
    return !pl->only_counts && mr__select_takes(&pl->options->selection, &file);
}

static bool is_excluded_directory(const struct planner *pl, const char *path)
{
    struct mr_candidate directory = candidate_of(pl, path);
    return *directory.name && mr__select_excludes_directory(&pl->options->selection, &directory);
}

static void note_passed(struct planner *pl, const char *path)
{
    const char *name = relative_name(pl, path);
    if (pl->options->names_results) buf_append(&pl->plan->passed, name, strlen(name) + 1);
}

static int leave_out(struct planner *pl, const char *path)
{
    SCOPED_TEXT tidy = mr__path_tidy(path);
    pl->passed++;
    if (!mr__name_get(pl->seen, slice_str(tidy), NULL)) {
        mr__name_put(pl->seen, slice_str(tidy), 0);
        mr__select_count(pl->extensions, path);
        pl->plan->excluded_n++;
        note_passed(pl, path);
    }
    return 0;
}

static bool misses_pattern(const struct planner *pl, const char *path)
{
    return pl->deep_pattern && !mr__select_matches_deep(pl->deep_pattern, relative_name(pl, path));
}

static void pass_over_hidden(struct planner *pl, const char *path, bool is_directory)
{
    if (!is_directory && misses_pattern(pl, path)) return;
    note_passed(pl, path);
    if (is_directory ? !pl->only_counts && !pl->format->flat && !is_excluded_directory(pl, path) : is_selected(pl, path))
        mr__omitted_add(&pl->omitted, path);
}

/* Counts the directories in a relative name. */
static uint32_t name_depth(const char *name)
{
    uint32_t depth = 0;
    for (const char *slash; (slash = strchr(name, '/')); name = slash + 1)
        depth += slash > name && !(slash == name + 1 && *name == '.');
    return depth;
}

static void add_file(struct planner *pl, const char *path, const struct stat *st)
{
    bool each = pl->options->names_results;
    if (pl->options->progress) pl->options->progress(pl->options->arg, pl->plan->files_n + 1, 0);
    array_reserve(pl->plan->files, pl->plan->files_n, pl->cap, 64);
    mr__identities_add(&pl->identities, st);
    pl->plan->files[pl->plan->files_n++] = (struct input_file){.path = each ? mr__path_tidy(path) : file_absolute(path),
                                                               .size = (uint64_t)st->st_size,
                                                               .mtime_ns = mr__mtime(st),
                                                               .stamp = mr__input_stamp(st),
                                                               .name_depth = each ? name_depth(relative_name(pl, path)) : 0};
}

/* With --skip-bad, `mr each` gives the entry a task, which skips it. `what` is NULL for a special file. */
static int add_unreadable(struct planner *pl, int err, const char *what, const char *path)
{
    bool skippable = *relative_name(pl, path) && mr__is_fault_of_input(err);
    if (err == -EACCES && !pl->options->names_results) skippable = false; /* It may hold any number of good records. */
    if (skippable && pl->options->names_results && pl->format->skip_bad) {
        add_file(pl, path, &(struct stat){.st_ino = pl->plan->files_n}); /* It repeats no other entry. */
        pl->unreadable++;
        return 0;
    }
    if (skippable && pl->plan->unreadable_n < pl->format->skip_bad) {
        pl->plan->unreadable_n++;
        text_escape(&pl->plan->unreadable, slice_str(path), "");
        buf_printf(&pl->plan->unreadable, "\t0\t0\t%s\n", what ? err_text(err) : "it is not a regular file");
        mr__warn(&pl->plan->warnings, "%s was skipped as a whole, because it is not a readable file", path);
        return 0;
    }
    if (what)
        fail(pl->why, err, what, path);
    else
        buf_printf(pl->why, "the input %s is neither a file nor a directory", path);
    if (skippable && !pl->options->is_other_table) buf_printf(pl->why, "; leave it out with --exclude or --skip-bad");
    return err;
}

static void pass_over_results(struct planner *pl, const char *path)
{
    struct mr_candidate c = candidate_of(pl, path);
    if (pl->only_counts || pl->format->flat || mr__select_excludes_directory(&pl->options->selection, &c)) return;
    mr__warn(&pl->plan->warnings,
             "%s holds results of this job and was not read; %schoose an --output outside the input", path,
             pl->options->is_other_table ? "" : "--exclude it, or ");
}

/* Returns true if `path` lies in an earlier output of this job, and says so. */
static bool passes_earlier_output(struct planner *pl, const char *path)
{
    SCOPED_TEXT output = mr__earlier_find(pl->earlier, path, pl->root_bytes);
    if (output) pass_over_results(pl, output);
    return output != NULL;
}

static int add_directory(struct planner *pl, const char *path)
{
    struct dirent **names;
    bool explicit = is_in_output(pl, path);
    int n = scandir(path, &names, may_hold_data, by_name), rc = 0;

    if (n < 0 && pl->only_counts) note_passed(pl, path);
    if (n < 0) return pl->only_counts ? 0 : add_unreadable(pl, -errno, "cannot list the input directory", path);
    for (int i = 0; i < n; i++) {
        if (rc == 0) {
            SCOPED_TEXT p = str_printf("%s/%s", path, names[i]->d_name);
            bool wanted = explicit || names[i]->d_type == DT_REG || !is_in_output(pl, p);
            if (!wanted)
                pass_over_results(pl, p);
            else if (names[i]->d_type != DT_REG && passes_earlier_output(pl, p))
                note_passed(pl, p);
            else if (!skips_name(pl, names[i]->d_name))
                rc = add_path(pl, p, true);
            else
                pass_over_hidden(pl, p, names[i]->d_type == DT_DIR);
        }
        free(names[i]);
    }
    free(names);
    return rc;
}

static int add_subdirectory(struct planner *pl, const char *path, const struct stat *st, bool below)
{
    struct stat link;
    struct ancestor self = {st, pl->ancestors};
    bool counted = pl->only_counts, excluded = counted || is_excluded_directory(pl, path);
    for (const struct ancestor *a = self.above; a; a = a->above) /* Symbolic links may lead in circles. */
        if (a->st->st_dev == st->st_dev && a->st->st_ino == st->st_ino) return 0;
    if (below && ((pl->format->flat && !pl->deep_pattern) || (excluded && lstat(path, &link) == 0 && S_ISLNK(link.st_mode)))) {
        note_passed(pl, path);
        return 0;
    }
    mr__omitted_note_read(&pl->omitted, st);
    pl->only_counts = excluded;
    pl->ancestors = &self;
    int rc = add_directory(pl, path);
    pl->ancestors = self.above;
    pl->only_counts = counted;
    return rc;
}

static int add_path(struct planner *pl, const char *path, bool below)
{
    struct stat st;
    int rc = stat(path, &st) < 0 ? -errno : 0;

    if (rc == 0 && S_ISDIR(st.st_mode)) return add_subdirectory(pl, path, &st, below);
    if (misses_pattern(pl, path)) return 0;
    if (!is_selected(pl, path)) return leave_out(pl, path);
    if (rc < 0) return add_unreadable(pl, rc, "cannot read the input", path);
    if (!S_ISREG(st.st_mode)) return add_unreadable(pl, -EINVAL, NULL, path);
    bool readable = st.st_uid == pl->user && (st.st_mode & S_IRUSR);
    if (!readable && access(path, R_OK) < 0) return add_unreadable(pl, -errno, "cannot read the input", path);
    if (!below) mr__omitted_note_read(&pl->omitted, &st);
    add_file(pl, path, &st);
    return 0;
}

/* Removes the first name from a path. It is empty at the end. */
static struct slice next_name(const char **path)
{
    *path += strspn(*path, "/");
    struct slice name = slice_of(*path, strcspn(*path, "/"));
    *path += name.n;
    return name;
}

static size_t depth_of(const char *path)
{
    size_t depth = 0;
    while (next_name(&path).n) depth++;
    return depth;
}

static bool asks_for_hidden(struct slice part)
{
    for (size_t i = 0; i < part.n; i++)
        if (part.p[i] == '_' && (i == 0 || strchr("{,\\", part.p[i - 1]))) return true;
    return false;
}

/* A pattern finds a name that begins with "_" only where it says so. Braces around a slash shift the levels.
 * Returns the first name in `path` that the pattern does not ask for, or an empty slice. */
static struct slice hidden_name(const char *pattern, const char *path)
{
    bool aligned = depth_of(pattern) == depth_of(path);
    const char *parts = pattern;
    for (struct slice name; (name = next_name(&path)).n;) {
        struct slice part = next_name(&parts);
        if (name.p[0] != '_') continue;
        if (aligned ? !asks_for_hidden(part) : !memmem(pattern, strlen(pattern), name.p, name.n)) return name;
    }
    return (struct slice){0};
}

static bool is_hidden(struct planner *pl, const char *pattern, const char *path)
{
    struct slice name = hidden_name(pattern, path);
    if (name.n == 0) return false;
    SCOPED_TEXT hidden = mr__str(slice_of(path, (size_t)((const char *)name.p - path) + name.n));
    bool skipped = skips_name(pl, basename(hidden));
    if (skipped) mr__omitted_add(&pl->omitted, hidden);
    if (skipped) note_passed(pl, hidden);
    return skipped;
}

/* Returns true if the directories before the first wildcard lead into the output. */
static bool names_output(const struct planner *pl, const char *pattern)
{
    size_t n = strcspn(pattern, "*?[{");
    while (n && pattern[n - 1] != '/') n--;
    SCOPED_TEXT dir = str_printf("%.*s.", (int)n, pattern);
    return is_in_output(pl, dir);
}

/* Returns true if a pattern's match lies in this job's results, and says so. */
static bool matches_results(struct planner *pl, const char *path)
{
    if (!is_in_output(pl, path)) return passes_earlier_output(pl, path);
    pass_over_results(pl, path);
    return true;
}

/* Even with GLOB_ERR, glob(3) takes a name that it may not look up for one that is absent. */
static _Thread_local char *denied_path;

static int lstat_or_note(const char *restrict path, struct stat *restrict st)
{
    if (lstat(path, st) == 0) return 0;
    if (errno == EACCES && !denied_path) denied_path = str_printf("%s", path);
    return -1;
}

static void *open_for_glob(const char *path) { return opendir(path); }
static struct dirent *read_for_glob(void *directory) { return readdir(directory); }
static void close_for_glob(void *directory) { closedir(directory); }

static int expand(struct planner *pl, const char *pattern, glob_t *g)
{
    *g = (glob_t){.gl_opendir = open_for_glob,
                  .gl_readdir = read_for_glob,
                  .gl_closedir = close_for_glob,
                  .gl_lstat = lstat_or_note,
                  .gl_stat = stat};
    int rc = glob(pattern, GLOB_ERR | GLOB_BRACE | GLOB_ALTDIRFUNC, NULL, g);
    if (rc && rc != GLOB_NOMATCH)
        rc = fail(pl->why, errno ? -errno : -EIO, "cannot search for the input", pattern);
    else
        rc = denied_path ? fail(pl->why, -EACCES, "cannot search for the input", denied_path) : 0;
    free(denied_path);
    denied_path = NULL;
    if (rc < 0) globfree(g);
    return rc;
}

static int add_pattern(struct planner *pl, const char *pattern)
{
    bool explicit = names_output(pl, pattern);
    size_t found = 0;
    glob_t g;
    int rc = expand(pl, pattern, &g);

    if (rc < 0) return rc;
    bool has_matches = g.gl_pathc > 0;
    for (size_t i = 0; rc == 0 && i < g.gl_pathc; i++) {
        if (is_hidden(pl, pattern, g.gl_pathv[i])) continue;
        if (!explicit && matches_results(pl, g.gl_pathv[i])) continue;
        rc = add_path(pl, g.gl_pathv[i], false);
        found++;
    }
    globfree(&g);
    if (found) return rc;
    buf_printf(pl->why, "no input matches %s", pattern);
    if (has_matches) buf_printf(pl->why, "; a wildcard skips the job's output and names that begin with _");
    return -ENOENT;
}

/* glob(3) lacks **, so the directory before the first wildcard is searched instead. */
static int add_deep_pattern(struct planner *pl, const char *pattern)
{
    SCOPED_TEXT root = pl->root_bytes ? mr__str(slice_of(pattern, pl->root_bytes)) : str_printf("./");
    size_t before = pl->plan->files_n + pl->plan->unreadable_n + pl->passed;
    pl->deep_pattern = pattern + pl->root_bytes;
    pl->root_bytes = strlen(root);
    if (root[1]) root[pl->root_bytes - 1] = 0;
    int rc = add_path(pl, root, false);
    pl->root_bytes = (size_t)(pl->deep_pattern - pattern);
    pl->deep_pattern = NULL;
    if (rc < 0 || pl->plan->files_n + pl->plan->unreadable_n + pl->passed > before) return rc;
    buf_printf(pl->why, "no input matches %s", pattern);
    return -ENOENT;
}

/* What a job keeps beside its parts. */
static bool is_record(const char *path) { return mr__is_output_record(basename(path)); }

/* Does inputs[i], or one on that side of it, name something else in the same directory? */
static bool beside_data(const char *const *inputs, size_t n, size_t i, ptrdiff_t side)
{
    size_t dir = (size_t)(basename(inputs[i]) - inputs[i]);
    for (size_t k = i + (size_t)side; k < n; k += (size_t)side) {
        if ((size_t)(basename(inputs[k]) - inputs[k]) != dir || memcmp(inputs[k], inputs[i], dir) != 0) return false;
        if (!is_record(inputs[k])) return true;
    }
    return false;
}

/* A shell's pattern for everything in an earlier job's output names its records with its parts. */
static bool is_named_by_chance(const char *const *inputs, size_t n, size_t i)
{
    return is_record(inputs[i]) && (beside_data(inputs, n, i, 1) || beside_data(inputs, n, i, -1));
}

/* A shell's pattern finds the output from the second run on, but never spells it with a final dot. */
static bool may_be_output_by_chance(const struct planner *pl, const char *input, size_t inputs_n)
{
    return inputs_n > 1 && strcmp(basename(input), ".") != 0 && is_in_output(pl, input);
}

static int add_input(struct planner *pl, const char *const *inputs, size_t n, size_t i)
{
    struct stat st;
    if (stat(inputs[i], &st) < 0) return (strstr(inputs[i], "**") ? add_deep_pattern : add_pattern)(pl, inputs[i]);
    size_t files = pl->plan->files_n, before = files + pl->plan->excluded_n;
    int rc = is_named_by_chance(inputs, n, i) ? 0 : add_path(pl, inputs[i], false);
    if (rc == 0 && pl->plan->files_n > files && may_be_output_by_chance(pl, inputs[i], n)) {
        buf_printf(pl->why,
                   "the previous output %s is also an input; put a pattern in quotes to leave it out, or name it as "
                   "%s/. to read it",
                   inputs[i], pl->output);
        return -EINVAL;
    }
    if (S_ISDIR(st.st_mode) && pl->plan->files_n + pl->plan->excluded_n == before && !pl->only_counts)
        mr__warn(&pl->plan->warnings, "the input directory %s is empty, or has only %snames that begin with . or _",
                 inputs[i], pl->format->flat ? "subdirectories and " : "");
    return rc;
}

static void add_root(struct planner *pl, const char *path)
{
    SCOPED_TEXT root = mr__path_tidy(path);
    if (!mr__name_get(pl->roots, slice_str(root), NULL)) buf_append(&pl->plan->roots, root, strlen(root) + 1);
    mr__name_put(pl->roots, slice_str(root), 0);
}

/* Names are relative to a directory itself, to a file's parent, or to the last directory before a wildcard. */
static void enter_root(struct planner *pl, const char *input)
{
    struct stat st;
    SCOPED_TEXT fixed = mr__str(slice_of(input, strcspn(input, lstat(input, &st) == 0 ? "" : "*?[{")));
    if (stat(input, &st) < 0 || !S_ISDIR(st.st_mode)) fixed[basename(fixed) - fixed] = 0;
    pl->root_bytes = strlen(fixed);
    mr__earlier_enter(pl->earlier, input + pl->root_bytes);
    add_root(pl, *fixed ? fixed : ".");
}

/* A list from find(1) has an output that lies below the input, and the directories of its jobs. */
static bool lists_results(struct planner *pl, const char *path, size_t root_bytes)
{
    pl->root_bytes = root_bytes;
    if (!pl->options->is_update || !pl->options->output) return false;
    SCOPED_TEXT output = mr__path_tidy(pl->options->output);
    check(output);
    SCOPED_TEXT jobs = str_printf("%.*s.%s.mr-", (int)mr__parent(output).n, output, basename(output));
    bool inside = mr__starts_with(slice_str(path), slice_str(output)) && strchr("/", path[strlen(output)]);
    bool found = strlen(output) > root_bytes && (inside || mr__starts_with(slice_str(path), slice_str(jobs)));
    if (found && inside) pass_over_results(pl, output);
    return found;
}

/* find(1) lists a directory beside its files, so reading it would add the files that the list leaves out. */
static int add_listed(void *arg, const char *path, size_t root_bytes)
{
    struct planner *pl = arg;
    struct stat st;
    if (mr__name_get(pl->seen, slice_str(path), NULL) || lists_results(pl, path, root_bytes)) return 0;
    if (stat(path, &st) == 0 && S_ISDIR(st.st_mode)) {
        mr__warn(&pl->plan->warnings, "%s is a directory and was not read; --files-from takes only files", path);
        return 0;
    }
    SCOPED_TEXT earlier = mr__earlier_find(pl->earlier, path, root_bytes);
    if (earlier && is_selected(pl, path))
        mr__warn(&pl->plan->warnings, "%s holds results of this job, and is read because --files-from names them", earlier);
    int rc = add_path(pl, path, false);
    mr__name_put(pl->seen, slice_str(path), 0);
    return rc;
}

/* Afterwards, the input directories are searched only to count the files that the list leaves out. */
static int add_list(struct planner *pl, const char *const *inputs, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        struct stat st;
        int rc = stat(inputs[i], &st) < 0 ? -errno : S_ISDIR(st.st_mode) ? 0 : -ENOTDIR;
        if (rc < 0) return fail(pl->why, rc, "--files-from chooses among the files of a directory; cannot use", inputs[i]);
        add_root(pl, inputs[i]);
    }
    if (n == 0) {
        add_root(pl, ".");
        add_root(pl, "/");
    }
    char **roots = mr__string_vector(buf_slice(&pl->plan->roots));
    int rc = mr__file_list_read(pl->options->selection.files_from, roots, add_listed, pl, pl->why);
    free(roots);
    pl->plan->has_empty_list = omap_count(pl->seen) == 0;
    pl->only_counts = true;
    return rc;
}

static size_t found_so_far(const struct planner *pl)
{
    return pl->options->selection.files_from ? pl->passed : pl->plan->files_n - pl->unreadable;
}

/* Returns the length of the directory with which all inputs begin. */
static size_t shared_bytes(const char *const *inputs, size_t n)
{
    size_t shared = SIZE_MAX;
    for (size_t i = 1; i < n; i++) {
        size_t same = 0;
        while (inputs[i][same] && inputs[i][same] == inputs[0][same]) same++;
        while (same && !(strchr("/", inputs[i][same]) && strchr("/", inputs[0][same]))) same--;
        shared = min_u64(shared, same);
    }
    return shared;
}

static void note_empty_input(struct planner *pl, const char *input)
{
    struct plan *p = pl->plan;
    struct stat st;
    if (stat(input, &st) == 0 && !S_ISDIR(st.st_mode)) return;
    if (!p->empty_input) p->empty_input = str_printf("%s", input);
    SCOPED_TEXT fixed = mr__str(slice_of(input, pl->root_bytes)), root = mr__path_tidy(*fixed ? fixed : ".");
    buf_append(&p->empty_roots, root, strlen(root) + 1);
}

bool mr__plan_has_root(const struct buf *roots, const char *root)
{
    for (size_t at = 0; at < roots->n; at += strlen((char *)roots->p + at) + 1)
        if (strcmp((char *)roots->p + at, root) == 0) return true;
    return false;
}

void mr__plan_explain_lack(const struct plan *p, const char *input, const char *output, struct buf *why)
{
    buf_printf(why, "will not delete results in %s: the input %s%sis empty or has no %s file; check that it is mounted",
               output, input ? input : "", input ? " " : "", p->excluded_n ? "selected" : "usable");
}

/* A small file may hold only a header, a byte order mark or an empty compressed stream. */
static bool may_have_records(const struct input_file *file, const struct format *f)
{
    struct split_reader *in = NULL;
    SCOPED_BUF why = {0};
    struct slice chunk;
    uint64_t at;
    if (f->input == MR_IN_FILES || file->size > TINY_BYTES) return true;
    if (file->size == 0) return false;
    bool may = mr__split_open(file, 0, file->size, f, &in, &why) < 0 ||
               mr__split_next(in, &chunk, &at, &why) != 0;
    mr__split_close(in);
    return may;
}

static void warn_if_empty(struct plan *p, const struct format *f, bool is_update)
{
    if (p->files_n == 0 && p->has_empty_list && is_update) return;
    if (p->files_n == 0 && p->excluded_n)
        mr__warn(&p->warnings, "no file was selected; check --include, --exclude and --files-from");
    if (p->files_n == 0 && p->warnings.n) return;
    for (size_t i = 0; i < p->files_n; i++)
        if (may_have_records(&p->files[i], f)) return;
    mr__warn(&p->warnings, "%s is empty: it has no records%s", mr__joins(f) ? "a table of the join" : "the input",
             f->text.header ? " after the header" : "");
}

int mr__plan(const char *const *inputs, size_t n, uint64_t split_bytes, const struct format *f, struct plan *out,
             struct buf *why)
{
    return mr__plan_with(inputs, n, split_bytes, f, &(struct plan_options){0}, out, why);
}

int mr__plan_with(const char *const *inputs, size_t n, uint64_t split_bytes, const struct format *f,
                  const struct plan_options *o, struct plan *out, struct buf *why)
{
    struct planner pl = {.plan = out, .format = f, .options = o, .user = getuid(), .why = why};
    int rc = 0;

    check(split_bytes > 0);
    *out = (struct plan){0};
    if (o->output) pl.output = realpath(o->output, NULL);
    pl.earlier = mr__earlier_new(o->output, &o->selection, o->find_earlier, o->job);
    pl.roots = omap_new();
    pl.seen = omap_new();
    pl.extensions = omap_new();
    pl.shared_bytes = o->selection.files_from ? SIZE_MAX : shared_bytes(inputs, n);
    if (o->selection.files_from) rc = add_list(&pl, inputs, n);
    for (size_t i = 0; i < n && rc == 0; i++) {
        size_t before = found_so_far(&pl);
        enter_root(&pl, inputs[i]);
        rc = add_input(&pl, inputs, n, i);
        if (found_so_far(&pl) == before) note_empty_input(&pl, inputs[i]);
    }
    if (out->files_n == 0 && !o->selection.files_from) put_bytes(&out->empty_roots, buf_slice(&out->roots));
    mr__select_describe(pl.extensions, &out->excluded);
    omap_free(pl.roots);
    omap_free(pl.seen);
    omap_free(pl.extensions);
    mr__earlier_free(pl.earlier);
    mr__omitted_finish(&pl.omitted, o->is_other_table ? "--with" : "--input", &out->warnings);
    if (rc == 0) mr__drop_repeats(out, &pl.identities, o->names_results);
    if (rc == 0 && o->growing && !o->is_other_table) rc = mr__growing_plan(out, f, o, why);
    if (rc == 0) rc = mr__plan_cut(out, split_bytes, f, o, why);
    if (rc == 0) warn_if_empty(out, f, o->is_update);
    buf_free(&pl.identities);
    free(pl.output);
    if (rc < 0) mr__plan_free(out);
    return rc;
}

void mr__plan_free(struct plan *p)
{
    for (size_t i = 0; i < p->files_n; i++) {
        free(p->files[i].path);
        free(p->files[i].name);
    }
    free(p->files);
    free(p->splits);
    buf_free(&p->warnings);
    buf_free(&p->excluded);
    buf_free(&p->roots);
    buf_free(&p->unreadable);
    buf_free(&p->deleted);
    buf_free(&p->empty_roots);
    buf_free(&p->passed);
    buf_free(&p->update.origins);
    buf_free(&p->update.inherited);
    buf_free(&p->update.removals);
    buf_free(&p->update.obsolete);
    free(p->empty_input);
    *p = (struct plan){0};
}
