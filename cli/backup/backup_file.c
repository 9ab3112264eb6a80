/* backup_file.c - see backup_file.h. */
#include "cli/backup/backup_file.h"

#include <fcntl.h>
#include <libgen.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/cli.h"

#define FILE_MODE 0600 /* A backup contains the files of all users. */
#define OWN_FDS   "/proc/self/fd"

static int open_temporary(struct backup_file *f, char *path)
{
    const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;
    if (!name[0]) return -ENOENT;
    if (snprintf(f->name, sizeof f->name, "%s", name) > NAME_MAX) return -ENAMETOOLONG;
    snprintf(f->temporary, sizeof f->temporary, ".quorumfs-%016llx.partial", (unsigned long long)io_random());
    f->dir = open(dirname(path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (f->dir < 0) return -errno;
    if (access(OWN_FDS, X_OK) == 0) f->fd = openat(f->dir, ".", O_TMPFILE | O_WRONLY | O_CLOEXEC, FILE_MODE);
    if (f->fd >= 0) return 0;
    f->fd = openat(f->dir, f->temporary, O_CREAT | O_EXCL | O_WRONLY | O_CLOEXEC, FILE_MODE);
    f->named = f->fd >= 0;
    return f->named ? 0 : -errno;
}

bool backup_file_is_stdout(const char *path) { return strcmp(path, "-") == 0 || strcmp(path, "/dev/stdout") == 0; }

int backup_file_open(struct backup_file *f, const char *path)
{
    struct stat st;
    char resolved[PATH_MAX];
    bool standard = backup_file_is_stdout(path);
    *f = (struct backup_file){.fd = -1, .dir = -1};
    if (standard || (stat(path, &st) == 0 && !S_ISREG(st.st_mode))) {
        f->fd = standard ? dup(STDOUT_FILENO) : open(path, O_WRONLY | O_CLOEXEC);
        return f->fd < 0 ? -errno : 0;
    }
    if (!realpath(path, resolved) && snprintf(resolved, sizeof resolved, "%s", path) >= PATH_MAX) return -ENAMETOOLONG;
    return open_temporary(f, resolved);
}

/* Pipes and some devices cannot be synced. */
static int sync_fd(int fd) { return fsync(fd) == 0 || errno == EINVAL ? 0 : -errno; }

int backup_file_commit(struct backup_file *f)
{
    char self[64];
    int err = sync_fd(f->fd);
    if (err || f->dir < 0) return err;
    snprintf(self, sizeof self, OWN_FDS "/%d", f->fd);
    if (!f->named && linkat(AT_FDCWD, self, f->dir, f->temporary, AT_SYMLINK_FOLLOW) != 0) return -errno;
    f->named = renameat(f->dir, f->temporary, f->dir, f->name) != 0;
    return f->named ? -errno : sync_fd(f->dir);
}

void backup_file_close(struct backup_file *f)
{
    if (f->named) unlinkat(f->dir, f->temporary, 0);
    if (f->fd >= 0) close(f->fd);
    if (f->dir >= 0) close(f->dir);
}
