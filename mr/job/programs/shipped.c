/* shipped.c - see shipped.h. */
#include "mr/job/programs/shipped.h"

#include <fcntl.h>
#include <fts.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "mr/util.h"

#define COPY_BYTES ((size_t)256 * KIB)

/* ---- trees ---- */

static int by_name(const FTSENT **a, const FTSENT **b) { return strcmp((*a)->fts_name, (*b)->fts_name); }

/* Returns NULL for an entry that can be copied. */
static const char *obstacle(const FTSENT *e)
{
    switch (e->fts_info) {
    case FTS_F:
    case FTS_D:
        return NULL;
    case FTS_DC:
        return "it is a link to a directory above it";
    case FTS_SLNONE:
        return "it is a link whose target does not exist";
    case FTS_DEFAULT:
        return "it is not a regular file or a directory";
    default:
        return err_text(-e->fts_errno);
    }
}

static int visit_entry(const char *root, const FTSENT *e, mr_tree_fn *visit, void *arg, struct buf *why)
{
    const char *problem = obstacle(e);
    int rc = problem ? -EINVAL
                     : visit(arg, &(struct mr_tree_entry){e->fts_path, e->fts_path + strlen(root), e->fts_info == FTS_D,
                                                          e->fts_statp->st_mode & ACCESSPERMS});
    if (rc < 0 && why) buf_printf(why, "cannot copy --file %s: %s", e->fts_path, problem ? problem : err_text(rc));
    return rc;
}

int mr__tree_walk(const char *root, mr_tree_fn *visit, void *arg, struct buf *why)
{
    char *roots[] = {str_printf("%s", root), NULL};
    FTS *walk = fts_open(roots, FTS_LOGICAL | FTS_NOCHDIR, by_name);
    const FTSENT *e = NULL;
    unsigned entries = 0;
    int rc = 0;
    while (walk && rc == 0 && entries <= MR_TREE_ENTRIES_MAX && (e = fts_read(walk))) {
        if (e->fts_info == FTS_DP) continue;
        entries += e->fts_level > 0;
        rc = visit_entry(root, e, visit, arg, why);
    }
    if (!e && errno) {
        rc = -errno;
        if (why) buf_printf(why, "cannot read --file %s: %s", root, err_text(rc));
    } else if (e && rc == 0) {
        rc = -E2BIG;
        if (why)
            buf_printf(why,
                       "--file %s has more than %u entries, which each task would copy; read it from the mount instead",
                       root, MR_TREE_ENTRIES_MAX);
    }
    if (walk) fts_close(walk);
    free(roots[0]);
    return rc;
}

/* ---- the list ---- */

static const char *base_name(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash ? slash + 1 : path;
}

/* Returns the index of the file with this name, or files->count. */
static uint32_t find(const struct shipped *files, const char *name)
{
    uint32_t i = 0;
    while (i < files->count && strcmp(base_name(files->paths[i]), name) != 0) i++;
    return i;
}

static bool is_file_name(const char *name) { return *name && strcmp(name, ".") != 0 && strcmp(name, "..") != 0; }

static int check_readable(void *unused, const struct mr_tree_entry *e)
{
    return access(e->path, R_OK) < 0 ? -errno : 0;
}

static int check_file(const struct shipped *earlier, const char *given, const char *path, struct buf *why)
{
    uint32_t twin = find(earlier, base_name(path));
    if (access(given, R_OK) < 0)
        buf_printf(why, "cannot read --file %s: %s", given, err_text(-errno));
    else if (!is_file_name(base_name(path)))
        buf_printf(why, "--file %s does not end in a name for its copy; name the files and directories in it", given);
    else if (twin < earlier->count)
        buf_printf(why, "--file %s has the same name as %s; rename one of them", given, earlier->paths[twin]);
    else
        return mr__tree_walk(path, check_readable, NULL, why);
    return -EINVAL;
}

int mr__shipped_check_output(const struct job *j, const char *output, struct buf *why)
{
    SCOPED_TEXT copy = str_printf("%s", output), parent = j->files.count ? realpath(dirname(copy), NULL) : NULL;
    for (uint32_t i = 0; parent && i < j->files.count; i++) {
        SCOPED_TEXT path = realpath(j->files.paths[i], NULL);
        if (path && strncmp(parent, path, strlen(path)) == 0 && strchr("/", parent[strlen(path)]))
            return mr__refuse(why, "the output is inside --file %s; choose an --output outside it", j->files.paths[i]);
    }
    return 0;
}

int mr__shipped_make(const struct mr_settings *s, struct shipped *out, struct buf *why)
{
    *out = (struct shipped){0};
    if (!s || s->files_n == 0) return 0;
    if (s->files_n > MR_SHIPPED_MAX) return mr__refuse(why, "--file may be given at most %u times", MR_SHIPPED_MAX);
    out->paths = xcalloc(s->files_n, sizeof *out->paths);
    for (size_t i = 0; i < s->files_n; i++) {
        char *path = file_absolute(s->files[i]);
        for (size_t n = strlen(path); n > 1 && path[n - 1] == '/';) path[--n] = 0;
        uint32_t twin = find(out, base_name(path));
        bool repeated = twin < out->count && strcmp(out->paths[twin], path) == 0;
        int rc = repeated ? 0 : check_file(out, s->files[i], path, why);
        if (repeated || rc < 0)
            free(path);
        else
            out->paths[out->count++] = path;
        if (rc == 0) continue;
        mr__shipped_free(out);
        return rc;
    }
    return 0;
}

void mr__shipped_free(struct shipped *files)
{
    for (uint32_t i = 0; i < files->count; i++) free(files->paths[i]);
    free(files->paths);
    *files = (struct shipped){0};
}

void mr__shipped_code(struct codec c, struct shipped *files)
{
    code_u32(c, files->copy);
    if (c.reads) files->paths = xcalloc(MR_SHIPPED_MAX, sizeof *files->paths);
    for (uint32_t i = 0; i < MR_SHIPPED_MAX && codec_has(c, i < files->count); i++) {
        mr__code_path(c, &files->paths[i]);
        if (!files->paths[i]) return;
        if (c.reads) files->count++;
        codec_expect(c, *files->paths[i] == '/' && is_file_name(base_name(files->paths[i])));
    }
    codec_expect(c, files->count > 0);
}

/* ---- copies ---- */

static int copy_content(int from, int to)
{
    uint8_t *bytes = xmalloc(COPY_BYTES);
    int64_t n = 1;
    int rc = 0;
    for (uint64_t offset = 0; rc == 0 && n > 0; offset += (uint64_t)n) {
        n = file_read_at(from, bytes, COPY_BYTES, offset);
        rc = n < 0 ? (int)n : file_write_all(to, bytes, (size_t)n);
    }
    free(bytes);
    return rc;
}

int mr__copy_file(const char *from, const char *to, bool durable)
{
    struct stat st;
    int out = -1, rc = 0, in = open(from, O_RDONLY | O_CLOEXEC);
    if (in < 0) return -errno;
    if (fstat(in, &st) < 0 ||
        (out = open(to, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, (st.st_mode & ACCESSPERMS) | S_IRUSR | S_IXUSR)) < 0)
        rc = -errno;
    if (rc == 0) rc = copy_content(in, out);
    if (rc == 0 && futimens(out, (struct timespec[]){st.st_atim, st.st_mtim}) < 0) rc = -errno;
    if (rc == 0 && durable) rc = file_sync(out);
    if (out >= 0 && close(out) < 0 && rc == 0) rc = -errno;
    close(in);
    return rc;
}

const char *mr__shipped_name(const struct job *j, uint32_t index) { return base_name(j->files.paths[index]); }

static char *path_in(const struct job *j, uint32_t copy, uint32_t index)
{
    if (copy == 0) return str_printf("%s", j->files.paths[index]);
    SCOPED_TEXT home = mr__job_home(j);
    return str_printf("%s/files-%u/%s", home, copy - 1, mr__shipped_name(j, index));
}

char *mr__shipped_path(const struct job *j, uint32_t index) { return path_in(j, j->files.copy, index); }

static int store_entry(void *root, const struct mr_tree_entry *e)
{
    SCOPED_TEXT to = str_printf("%s%s", (const char *)root, e->suffix);
    return e->is_directory ? file_make_directories(to, S_IRWXU, e->mode | S_IRWXU) : mr__copy_file(e->path, to, true);
}

static int sync_entry(void *unused, const struct mr_tree_entry *e)
{
    return e->is_directory ? file_sync_directory(e->path) : 0;
}

static int store_file(const struct job *j, uint32_t epoch, uint32_t index, const char *directory, struct buf *why)
{
    SCOPED_TEXT from = path_in(j, 0, index), to = str_printf("%s/%s", directory, mr__shipped_name(j, index));
    for (uint32_t copy = epoch; copy > 0 && access(from, F_OK) < 0; copy--) {
        free(from);
        from = path_in(j, copy, index);
    }
    int rc = mr__tree_walk(from, store_entry, to, why);
    if (rc == 0) rc = mr__tree_walk(to, sync_entry, NULL, why);
    if (rc < 0) buf_printf(why, " (while filling %s)", directory);
    return rc;
}

int mr__shipped_store(struct job *j, uint32_t epoch, struct buf *why)
{
    if (j->files.count == 0) return 0;
    SCOPED_TEXT home = mr__job_home(j), directory = str_printf("%s/files-%u", home, epoch);
    SCOPED_TEXT incomplete = str_printf("%s.new", directory);
    int rc = file_make_directories(incomplete, 0777, 0777);
    for (uint32_t i = 0; i < j->files.count && rc == 0; i++) rc = store_file(j, epoch, i, incomplete, why);
    if (rc == 0) rc = file_sync_directory(incomplete);
    if (rc == 0 && rename(incomplete, directory) < 0) rc = -errno;
    if (rc < 0 && why->n == 0) buf_printf(why, "cannot write to the job's directory %s: %s", home, err_text(rc));
    if (rc == 0) j->files.copy = epoch + 1;
    return rc;
}

/* ---- programs ---- */

/* Returns the path of the regular file that a task finds under a relative name, or NULL. The caller frees it. */
char *mr__shipped_find(const struct job *j, const char *name)
{
    struct stat st;
    SCOPED_TEXT first = mr__str(slice_of(name, strcspn(name, "/")));
    uint32_t index = find(&j->files, first);
    SCOPED_TEXT root = index < j->files.count ? mr__shipped_path(j, index) : NULL;
    const char *rest = name + strlen(first);
    char *path = root ? str_printf("%s%s", root, rest) : NULL;
    if (path && (stat(path, &st) == 0 ? S_ISREG(st.st_mode) : !*rest)) return path;
    free(path);
    return NULL;
}
