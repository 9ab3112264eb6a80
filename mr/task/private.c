/* private.c - see private.h.
 *
 * A worker fetches each shipped file once, into a cache in its directory. A task gets its own copy of a small file and
 * a hard link to a large one. If a task changes a linked file, the next task fetches it again.
 *
 * Most tasks leave their TMPDIR empty. It is then renamed for the next task, which costs much less than a new one. */
#include "mr/task/private.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "mr/job/programs/environment.h"
#include "mr/job/programs/shipped.h"
#include "mr/plan/split.h"
#include "mr/util.h"
#include "util/listing.h"

#define COPIED_BYTES     ((off_t)MIB)
#define OPEN_DIRECTORIES 16

/* setenv() would keep every value for the life of the process. */
void mr__private_set(struct private_dirs *p, const char *name, const char *value)
{
    const char *previous = getenv(name);
    check(p->variables_n < MR_PRIVATE_VARIABLES);
    struct private_variable *v = &p->variables[p->variables_n++];
    *v =
        (struct private_variable){name, str_printf("%s=%s", name, value), previous ? str_printf("%s", previous) : NULL};
    putenv(v->entry);
}

static int refresh_cache(const char *source, const char *cached, off_t *size)
{
    struct stat original, copy;
    if (stat(source, &original) < 0) return -errno;
    *size = original.st_size;
    if (stat(cached, &copy) == 0 && copy.st_size == *size && mr__mtime(&copy) == mr__mtime(&original)) return 0;
    unlink(cached);
    return mr__copy_file(source, cached, false);
}

/* The locations of one --file on this worker. */
struct copies {
    char *cached, *target;
};

static int provide_entry(void *arg, const struct mr_tree_entry *e)
{
    const struct copies *roots = arg;
    SCOPED_TEXT cached = str_printf("%s%s", roots->cached, e->suffix),
                target = str_printf("%s%s", roots->target, e->suffix);
    off_t size = 0;
    int rc = e->is_directory ? file_make_directories(cached, S_IRWXU, S_IRWXU) : refresh_cache(e->path, cached, &size);
    if (rc == 0 && e->is_directory)
        rc = file_make_directories(target, S_IRWXU, S_IRWXU);
    else if (rc == 0 && (size <= COPIED_BYTES || link(cached, target) < 0))
        rc = mr__copy_file(cached, target, false);
    return rc;
}

static int provide_file(const struct private_dirs *p, const char *dir, uint32_t index, struct buf *why)
{
    SCOPED_TEXT source = mr__shipped_path(&p->job, index);
    struct copies roots = {.cached = str_printf("%s/file-%u-%u", dir, p->job.files.copy, index),
                           .target = str_printf("%s/%s", p->work, mr__shipped_name(&p->job, index))};
    int rc = mr__tree_walk(source, provide_entry, &roots, why);
    if (rc < 0) buf_printf(why, " (while filling %s)", dir);
    free(roots.target);
    free(roots.cached);
    return rc;
}

static int make_directory(const char *path, struct buf *why)
{
    int rc = mkdir(path, S_IRWXU) < 0 && errno != EEXIST ? -errno : 0;
    if (rc < 0) buf_printf(why, "cannot make the task's directory %s: %s", path, err_text(rc));
    return rc;
}

/* As in Hadoop, the directory is also searched for programs. */
static int enter_work(struct private_dirs *p, const char *dir, struct buf *why)
{
    int rc = make_directory(p->work, why);
    for (uint32_t i = 0; i < p->job.files.count && rc == 0; i++) rc = provide_file(p, dir, i, why);
    if (rc < 0) return rc;
    p->previous_directory = open(".", O_PATH | O_CLOEXEC);
    if (chdir(p->work) < 0) return -errno;
    const char *inherited = getenv("PATH");
    SCOPED_TEXT path = str_printf("%s:%s", p->work, inherited ? inherited : "/usr/bin:/bin");
    mr__private_set(p, "PATH", path);
    mr__private_set(p, "PWD", p->work);
    p->job.cwd = p->work;
    return 0;
}

/* Finds the lowest number that no other running task of this host has, in any job. Returns a descriptor that reserves
 * it until it is closed, or a negative errno.
 *
 * A number is the name of a socket in the abstract namespace, which all users share. The kernel frees it when its
 * process dies, and no file remains. Nobody can connect, because the socket does not listen. */
static int reserve_slot(unsigned *number)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return -errno;
    for (*number = 0;; ++*number) {
        int length = snprintf(address.sun_path + 1, sizeof address.sun_path - 1, "quorumfs-mr-slot-%u", *number);
        socklen_t size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)length);
        if (bind(fd, (const struct sockaddr *)&address, size) == 0) return fd;
        if (errno != EADDRINUSE) break;
    }
    int rc = -errno;
    close(fd);
    return rc;
}

/* A sandbox may forbid sockets. Most programs need no slot, so the variable is then empty. */
static void take_slot(struct private_dirs *p)
{
    char text[MR_DECIMAL_MAX] = "";
    unsigned number = 0;
    p->slot = reserve_slot(&number);
    if (p->slot >= 0) snprintf(text, sizeof text, "%u", number);
    mr__private_set(p, "MR_SLOT", text);
}

int mr__private_enter(struct private_dirs *p, const struct job *j, const char *dir, const char *name, struct buf *why)
{
    *p = (struct private_dirs){.job = *j, .previous_directory = -1, .slot = -1};
    if (!mr__job_has_user_code(j)) return 0;
    take_slot(p);
    p->tmp = str_printf("%s/%s-tmp", dir, name);
    p->spare = str_printf("%s/spare-tmp", dir);
    int rc = rename(p->spare, p->tmp) == 0 ? 0 : make_directory(p->tmp, why);
    if (rc < 0) return rc;
    mr__private_set(p, "TMPDIR", p->tmp);
    if (j->files.count == 0) return 0;
    p->work = str_printf("%s/%s-work", dir, name);
    return enter_work(p, dir, why);
}

static int make_writable(const char *path, const struct stat *st, int kind, struct FTW *position)
{
    if (S_ISDIR(st->st_mode)) chmod(path, S_IRWXU);
    return 0;
}

/* A task may leave read-only directories, as when it unpacks an archive. */
static void remove_directory(char *path)
{
    if (path && rmdir(path) < 0 && mr__rmtree(path) < 0) {
        nftw(path, make_writable, OPEN_DIRECTORIES, FTW_PHYS);
        mr__rmtree(path);
    }
    free(path);
}

static bool is_as_new(const char *path)
{
    struct stat st;
    if (lstat(path, &st) != 0 || st.st_mode != (S_IFDIR | S_IRWXU)) return false;
    LISTING(dir, path);
    return !listing_next(&dir) && !dir.err;
}

void mr__private_leave(struct private_dirs *p)
{
    while (p->variables_n) {
        struct private_variable *v = &p->variables[--p->variables_n];
        if (v->previous)
            setenv(v->name, v->previous, 1);
        else
            unsetenv(v->name);
        free(v->entry);
        free(v->previous);
    }
    if (p->slot >= 0) close(p->slot);
    if (p->previous_directory >= 0) {
        (void)!fchdir(p->previous_directory);
        close(p->previous_directory);
    }
    if (p->tmp && is_as_new(p->tmp) && rename(p->tmp, p->spare) == 0)
        free(p->tmp);
    else
        remove_directory(p->tmp);
    free(p->spare);
    remove_directory(p->work);
}
