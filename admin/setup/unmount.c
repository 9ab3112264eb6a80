/* unmount.c - see unmount.h.
 *
 * The kernel refuses to unmount a mount point that is busy. It does not consider bind mounts, containers and lazily
 * unmounted filesystems, which the end of the mount process would break too, so those are examined first. */
#include "admin/setup/unmount.h"

#include <sys/mount.h>
#include <unistd.h>

#include "admin/client/host/kept_pages.h"
#include "admin/client/host/mount_record.h"
#include "admin/client/host/mount_table.h"
#include "admin/client/host/proc.h"
#include "admin/setup/host.h"
#include "mount/mount.h"
#include "util/mounts.h"
#include "util/subprocess.h"
#include "util/text.h"

#define UNCHANGED "so the mount was left unchanged"

static int refuse_user(const char *what, const char *how, pid_t user)
{
    struct proc_status status;
    if (!user || !proc_status(user, &status)) return EXIT_OK;
    return fail(EXIT_FAILED,
                "%s is in use by %s%s (pid %d), " UNCHANGED
                "; stop the programs that use it or work in it, and repeat the command",
                what, how, text_show(slice_str(status.name)).text, user);
}

static struct buf list_servers(const struct machine *m)
{
    return mount_record_list(m->system ? MOUNT_RECORDS_SYSTEM : machine_path(m->dir, MOUNT_RECORDS_CLUSTER).text);
}

/* With inotify, the mount process has files of its own mount open. */
static pid_t find_server(const struct machine *m, dev_t device)
{
    struct buf list = list_servers(m);
    const struct mount_server *servers = (const void *)list.p;
    pid_t pid = 0;
    for (size_t i = 0; i < list.n / sizeof *servers; i++)
        if (servers[i].device == device) pid = servers[i].pid;
    buf_free(&list);
    return pid;
}

int unmount_check_detached(const struct machine *m, pid_t server)
{
    struct buf list = list_servers(m);
    const struct mount_server *servers = (const void *)list.p;
    int code = EXIT_OK;
    for (size_t i = 0; !code && i < list.n / sizeof *servers; i++)
        if (servers[i].is_detached && (server == UNMOUNT_ANY_SERVER || server == servers[i].pid))
            code = refuse_user("a lazily unmounted filesystem", "", proc_find_user(servers[i].device, servers[i].pid));
    buf_free(&list);
    return code;
}

static int refuse_bind_mounts(const char *point, dev_t device)
{
    struct mounts table = mounts_read(0);
    int code = EXIT_OK;
    for (const struct mounts_row *row = table.v; !code && row < table.v + table.n; row++)
        if (row->device == device && strcmp(row->point, point) != 0)
            code = fail(EXIT_FAILED, "%s has a bind mount, " UNCHANGED "; run `umount %s`, and repeat the command",
                        point, text_word(row->point).text);
    mounts_free(&table);
    return code;
}

/* The helper gives no error number, and has no other usual reason to refuse the mount's owner. */
static int unmount_as_user(const char *point)
{
    const int status = subprocess_run((const char *[]){"fusermount3", "-u", "-q", "--", point, NULL}, NULL);
    return status > 0 ? -EBUSY : status;
}

static int detach(char *point)
{
    int err = umount2(point, UMOUNT_NOFOLLOW) == 0 ? 0 : errno == EPERM ? unmount_as_user(point) : -errno;
    if (!err) return EXIT_OK;
    return fail(EXIT_FAILED,
                "cannot unmount %s (%s), " UNCHANGED
                "; stop the programs that use it, remove its exports and the mounts below it, and repeat the command",
                point, err_text(err));
}

static int refuse_if_used(const struct machine *m, const char *point, dev_t device)
{
    int code = refuse_user(point, "", proc_find_user(device, find_server(m, device)));
    if (!code) code = refuse_bind_mounts(point, device);
    return code ? code : refuse_user(point, "the container of ", proc_find_container(point, device));
}

int unmount_check(const struct machine *m)
{
    struct machine_path point = host_mount_point(m);
    dev_t device = m->no_mount ? 0 : mount_device(point.text);
    int code = unmount_check_detached(m, UNMOUNT_ANY_SERVER);
    if (!code && device) code = refuse_if_used(m, point.text, device);
    return code ? code : kept_pages_check_remount(m->dir, device ? point.text : NULL);
}

int unmount_if_unused(const struct machine *m)
{
    struct machine_path point = host_mount_point(m);
    int code = unmount_check(m);
    if (!code && !m->no_mount && mount_device(point.text)) code = detach(point.text);
    /* The process may have had to keep pages since the check. */
    if (!code) code = kept_pages_check_remount(m->dir, NULL);
    return code ? code : host_of(m)->unmount(m, false);
}

struct further_mounts {
    const struct machine *m;
    struct cluster cluster;
    struct buf list;
};

static void add_if_further(void *further_mounts, const struct mount_entry *mount)
{
    struct further_mounts *f = further_mounts;
    struct cluster source;
    if (!f->m->no_mount && mount->device == mount_device(host_mount_point(f->m).text)) return;
    if (cluster_read(mount->source, &source) == 0 && strcmp(source.dir, f->cluster.dir) == 0)
        buf_append(&f->list, mount, sizeof *mount);
}

/* Returns a mount_entry for each further mount, for the caller to free. */
static struct buf list_further(const struct machine *m)
{
    struct further_mounts f = {.m = m};
    if (cluster_load(m->dir, &f.cluster) == 0) mount_table_each(add_if_further, &f);
    return f.list;
}

int unmount_check_all(const struct machine *m)
{
    struct buf list = list_further(m);
    const struct mount_entry *mounts = (const void *)list.p;
    int code = unmount_check(m);
    for (size_t i = 0; !code && i < list.n / sizeof *mounts; i++)
        code = refuse_if_used(m, mounts[i].point, mounts[i].device);
    buf_free(&list);
    return code;
}

int unmount_all_if_unused(const struct machine *m)
{
    struct buf list = list_further(m);
    struct mount_entry *mounts = (void *)list.p;
    int code = unmount_check_all(m);
    for (size_t i = list.n / sizeof *mounts; !code && i > 0; i--) {
        char *point = mounts[i - 1].point;
        code = detach(point);
        if (!code) printf("unmounted %s%s\n", point, mount_table_in_fstab(point) ? "; remove it from /etc/fstab" : "");
    }
    buf_free(&list);
    return code ? code : unmount_if_unused(m);
}
