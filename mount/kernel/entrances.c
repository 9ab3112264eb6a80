/* entrances.c - see entrances.h. */
#include "mount/kernel/entrances.h"

#include <dirent.h>
#include <limits.h>
#include <mntent.h>
#include <stdio.h>

#include "mount/mount.h"

struct search {
    pid_t thread;
    entrance_fn *enter;
    const void *arg;
    char path[PATH_MAX];
};

static const char *path_of(struct search *s, const char *file, const char *rest)
{
    int length = snprintf(s->path, sizeof s->path, "/proc/%d/%s%s", (int)s->thread, file, rest);
    return (size_t)length < sizeof s->path ? s->path : "";
}

static int try_mounts(struct search *s)
{
    struct mntent entry;
    char line[2 * PATH_MAX];
    int fd = -ENOENT;
    FILE *table = setmntent(path_of(s, "mounts", ""), "re");
    if (!table) return fd;
    while (fd < 0 && getmntent_r(table, &entry, line, sizeof line))
        if (strcmp(entry.mnt_type, MOUNT_TYPE) == 0) fd = s->enter(path_of(s, "root", entry.mnt_dir), s->arg);
    endmntent(table);
    return fd;
}

static int try_descriptors(struct search *s)
{
    int fd = -ENOENT;
    DIR *descriptors = opendir(path_of(s, "fd", ""));
    if (!descriptors) return fd;
    for (const struct dirent *entry; fd < 0 && (entry = readdir(descriptors));)
        fd = s->enter(path_of(s, "fd/", entry->d_name), s->arg);
    closedir(descriptors);
    return fd;
}

int entrances__try(pid_t thread, entrance_fn *enter, const void *arg)
{
    struct search s = {.thread = thread, .enter = enter, .arg = arg};
    int fd = enter(path_of(&s, "cwd", ""), arg);
    if (fd < 0) fd = enter(path_of(&s, "root", ""), arg);
    if (fd < 0) fd = try_mounts(&s);
    return fd < 0 ? try_descriptors(&s) : fd;
}
