/* host.c - see host.h. */
#include "daemon/pod/host.h"

#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <link.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "admin/client/cluster.h"
#include "base/format.h"
#include "daemon/pod/child.h"
#include "mount/mount.h"
#include "util/file.h"
#include "util/mounts.h"
#include "util/path.h"

#define PROGRAM_MAX (1024 * MIB)
#define GROUPS      "/sys/fs/cgroup"
#define GROUP       "quorumfs"

/* ---- the root directory ---- */

struct installation {
    const char *root;
    char path[PATH_MAX]; /* of the latest step */
    bool has_changed;
    int err;
};

static const char *locate(struct installation *in, const char *name)
{
    snprintf(in->path, sizeof in->path, "%s%s", in->root, name);
    return in->path;
}

static void put_file(struct installation *in, const char *name, struct slice contents)
{
    struct buf old = {0};
    if (in->err) return;
    char *directory = str_printf("%s", locate(in, name));
    const bool is_same = file_read(in->path, PROGRAM_MAX, &old) == 0 && slice_eq(buf_slice(&old), contents);
    if (!is_same || (in->has_changed && strcmp(name, HOST_PROGRAM) == 0)) {
        in->err = file_make_directories(dirname(directory), 0700, 0700);
        if (!in->err) in->err = file_replace(in->path, contents, 0700);
        in->has_changed = true;
    }
    free(directory);
    buf_free(&old);
}

static void copy_file(struct installation *in, const char *source, const char *name)
{
    struct buf contents = {0};
    if (!in->err) in->err = file_read(source, PROGRAM_MAX, &contents);
    put_file(in, name, buf_slice(&contents));
    buf_free(&contents);
}

static int copy_library(struct dl_phdr_info *library, size_t size, void *installation)
{
    if (library->dlpi_name[0] == '/') copy_file(installation, library->dlpi_name, library->dlpi_name);
    return 0;
}

static void make_directory(struct installation *in, const char *name)
{
    if (!in->err) in->err = file_make_directories(locate(in, name), 0700, 0700);
}

static void mount_once(struct installation *in, const char *name, const char *type)
{
    make_directory(in, name);
    const char *options = strcmp(type, "tmpfs") == 0 ? "mode=700" : NULL;
    if (!in->err && !mount_is_at(in->path) && mount(type, in->path, type, MS_NOSUID | MS_NOEXEC, options))
        in->err = -errno;
}

static void copy_device(struct installation *in, const char *name)
{
    struct stat st;
    if (in->err) return;
    locate(in, name);
    if (stat(name, &st) || (mknod(in->path, S_IFCHR | S_IRUSR | S_IWUSR, st.st_rdev) && errno != EEXIST))
        in->err = -errno;
}

char *host_install(const char *root)
{
    struct installation in = {.root = root};
    if (chmod(root, 0700)) return str_printf("cannot use %s: %s", root, err_text(-errno));
    if (access("/dev/fuse", F_OK)) return str_printf("this Node has no /dev/fuse; load the kernel's module fuse");
    put_file(&in, "/etc/nsswitch.conf", slice_str("hosts: files\n"));
    dl_iterate_phdr(copy_library, &in);
    copy_file(&in, "/proc/self/exe", HOST_PROGRAM);
    make_directory(&in, "/log");
    mount_once(&in, "/run", "tmpfs");
    mount_once(&in, "/proc", "proc");
    mount_once(&in, "/sys", "sysfs");
    mount_once(&in, "/dev", "tmpfs");
    copy_device(&in, "/dev/null");
    copy_device(&in, "/dev/fuse");
    if (!in.err && symlink("/proc/self/fd", locate(&in, "/dev/fd")) && errno != EEXIST) in.err = -errno;
    return in.err ? str_printf("cannot prepare %s: %s", in.path, err_text(in.err)) : NULL;
}

/* ---- leaving the container ---- */

static int join_namespace(const char *kind)
{
    char *path = str_printf("/proc/1/ns/%s", kind);
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    const int err = fd < 0 || setns(fd, 0) ? -errno : 0;
    if (err) fail(EXIT_FAILED, "cannot join %s: %s; the pod needs hostPID and privileges", path, err_text(err));
    if (fd >= 0) close(fd);
    free(path);
    return err;
}

static int join_group(const char *directory)
{
    char *path = str_printf("%s/cgroup.procs", directory);
    const int fd = open(path, O_WRONLY | O_CLOEXEC);
    const int err = fd < 0 ? -errno : file_write_all(fd, "0", 1);
    if (fd >= 0) close(fd);
    free(path);
    return err;
}

/* A runtime ends a container by killing its control group, so a program that stayed there would die with the pod. A new
 * cpuset of version 1 accepts no process, but its root does. No runtime can have used a read-only hierarchy. */
static int leave_groups(void)
{
    struct mounts table = mounts_read(0);
    int err = 0;
    for (const struct mounts_row *row = table.v; !err && row < table.v + table.n; row++) {
        const bool is_hierarchy = strcmp(row->type, "cgroup") == 0 || strcmp(row->type, "cgroup2") == 0;
        if (!is_hierarchy || row->read_only || !path_is_within(row->point, GROUPS)) continue;
        char *group = str_printf("%s/" GROUP, row->point);
        mkdir(group, 0755);
        err = join_group(group) ? join_group(row->point) : 0;
        if (err) fail(EXIT_FAILED, "cannot join the control group %s: %s", group, err_text(err));
        free(group);
    }
    mounts_free(&table);
    return err;
}

static int check_executable(const char *root)
{
    struct statvfs st;
    if (statvfs(root, &st) || !(st.f_flag & ST_NOEXEC)) return 0;
    return fail(EXIT_FAILED,
                "the filesystem of %s is mounted with noexec; remove that option, or install the chart "
                "with another stateDirectory",
                root);
}

static int enter(const char *root)
{
    int err = join_namespace("cgroup");
    if (!err) err = join_namespace("ipc");
    if (!err) err = join_namespace("mnt");
    if (!err) err = check_executable(root);
    if (!err) err = leave_groups();
    if (!err && (chroot(root) || chdir("/") || setsid() < 0))
        err = fail(EXIT_FAILED, "cannot enter %s on the host: %s", root, err_text(-errno));
    clearenv();
    return err;
}

char *host_run(const char *root, const char *const *argv, uint64_t limit_ms)
{
    return child_problem(argv, (struct subprocess_options){.limit_ms = limit_ms, .enter = enter, .arg = root});
}
