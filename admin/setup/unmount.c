/* unmount.c - see unmount.h.
 *
 * The kernel refuses to unmount a mount point that is busy. It does not consider bind mounts and the copies in
 * containers, which the end of the mount process would break too, so those are examined first. */
#include "admin/setup/unmount.h"

#include <spawn.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

#include "admin/client/host/proc.h"
#include "admin/setup/host.h"
#include "mount/mount.h"
#include "util/mounts.h"
#include "util/text.h"

#define UNCHANGED "so the mount was left unchanged"

static int refuse_users(const char *point, dev_t device)
{
    struct proc_status status;
    pid_t user = proc_find_user(device);
    if (!user || !proc_status(user, &status)) return EXIT_OK;
    return fail(EXIT_FAILED,
                "%s is in use by %s (pid %d), " UNCHANGED
                "; stop the programs that use it or work in it, and repeat the command",
                point, text_show(slice_str(status.name)).text, user);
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
static int unmount_as_user(char *point)
{
    char *words[] = {"fusermount3", "-u", "-q", "--", point, NULL};
    pid_t pid;
    int status, err = posix_spawnp(&pid, words[0], NULL, NULL, words, environ);
    if (err) return -err;
    return waitpid(pid, &status, 0) == pid && status == 0 ? 0 : -EBUSY;
}

static int detach(char *point, dev_t device)
{
    int code = refuse_users(point, device);
    if (!code) code = refuse_bind_mounts(point, device);
    if (code) return code;
    int err = umount2(point, UMOUNT_NOFOLLOW) == 0 ? 0 : errno == EPERM ? unmount_as_user(point) : -errno;
    if (!err) return EXIT_OK;
    return fail(EXIT_FAILED,
                "cannot unmount %s (%s), " UNCHANGED
                "; stop the programs that use it, remove its exports and the mounts below it, and repeat the command",
                point, err_text(err));
}

int unmount_if_unused(const struct machine *m)
{
    struct machine_path point = host_mount_point(m);
    dev_t device = m->no_mount ? 0 : mount_device(point.text);
    int code = device ? detach(point.text, device) : EXIT_OK;
    return code ? code : host_of(m)->unmount(m, false);
}
