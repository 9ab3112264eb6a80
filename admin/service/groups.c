/* groups.c - see groups.h. */
#include "admin/service/groups.h"

#include <linux/kcmp.h>
#include <signal.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/format.h"
#include "base/scoped.h"
#include "util/file.h"
#include "util/listing.h"
#include "util/mounts.h"

static char *own_group(void)
{
    char *table = file_read_text("/proc/self/cgroup"), *group = NULL;
    const char *line = !table || strncmp(table, "0::", 3) == 0 ? table : strstr(table, "\n0::");
    const char *path = line ? strchr(line, '/') : NULL;
    struct mounts mounts = mounts_read(0);
    for (size_t i = 0; path && !group && i < mounts.n; i++)
        if (strcmp(mounts.v[i].type, "cgroup2") == 0 && strcmp(mounts.v[i].root, "/") == 0)
            group = str_printf("%s%.*s", mounts.v[i].point, (int)strcspn(path, "\n"), path);
    mounts_free(&mounts);
    free(table);
    return group;
}

struct unit_groups groups_find(void)
{
    char *group = own_group();
    SCOPED_TEXT control = group ? str_printf("%s/cgroup.freeze", group) : NULL;
    if (!control || access(control, W_OK) != 0) {
        free(group);
        return (struct unit_groups){0};
    }
    do *strrchr(group, '/') = '\0';
    while (unit_is(group, ".slice"));
    return (struct unit_groups){group, getppid()};
}

static bool set_control(const char *group, const char *name, const char *value)
{
    SCOPED_TEXT path = str_printf("%s/%s", group, name);
    const int fd = open(path, O_WRONLY | O_CLOEXEC);
    const bool is_set = fd >= 0 && file_write_all(fd, value, 1) == 0;
    if (fd >= 0) close(fd);
    return is_set;
}

/* With a `parent`, it kills only the processes that still share its memory, and for which it therefore waits. */
static void kill_processes(const char *group, pid_t parent)
{
    SCOPED_TEXT path = str_printf("%s/cgroup.procs", group), list = file_read_text(path);
    for (char *rest = list, *line; (line = strsep(&rest, "\n"));) {
        const pid_t pid = atoi(line);
        if (pid > 0 && (!parent || syscall(SYS_kcmp, parent, pid, KCMP_VM, 0, 0) == 0)) kill(pid, SIGKILL);
    }
    LISTING(children, group);
    while (listing_next(&children)) {
        if (children.entry->d_type != DT_DIR) continue;
        SCOPED_TEXT child = str_printf("%s/%s", group, children.name);
        kill_processes(child, parent);
    }
}

/* Kernels before 5.14 lack cgroup.kill. */
static void apply(const char *group, pid_t manager, enum groups_action action)
{
    if (action != GROUPS_KILL) set_control(group, "cgroup.freeze", action == GROUPS_FREEZE ? "1" : "0");
    if (action == GROUPS_FREEZE && manager) kill_processes(group, manager);
    if (action == GROUPS_KILL && !set_control(group, "cgroup.kill", "1")) kill_processes(group, 0);
}

/* systemd puts an underscore before a name that could be a file of the kernel. */
static bool is_group_of(const struct unit_list *units, const char *name)
{
    return unit_list_has(units, name + (name[0] == '_'));
}

/* Only slices are searched, because another unit may contain a manager whose units have the same names. */
void groups_apply(const struct unit_groups *groups, const struct unit_list *units, enum groups_action action)
{
    if (!groups->path) return;
    LISTING(children, groups->path);
    while (listing_next(&children)) {
        SCOPED_TEXT path = str_printf("%s/%s", groups->path, children.name);
        if (is_group_of(units, children.name))
            apply(path, groups->manager, action);
        else if (unit_is(children.name, ".slice"))
            groups_apply(&(struct unit_groups){path, groups->manager}, units, action);
    }
}

bool groups_contain(const struct unit_list *units, pid_t process)
{
    SCOPED_TEXT path = str_printf("/proc/%d/cgroup", (int)process), table = file_read_text(path);
    for (char *rest = table, *name; (name = strsep(&rest, "/\n"));)
        if (is_group_of(units, name)) return true;
    return false;
}
