/* proc.c - see proc.h. */
#include "admin/client/host/proc.h"

#include <dirent.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

static char *read_argument(FILE *file)
{
    char *word = NULL;
    size_t size = 0;
    if (getdelim(&word, &size, '\0', file) >= 0) return word;
    free(word);
    return NULL;
}

char **proc_arguments(pid_t pid, int *count)
{
    char path[64];
    snprintf(path, sizeof path, "/proc/%d/cmdline", pid);
    FILE *file = fopen(path, "re");
    if (!file) return NULL;
    char **arguments = NULL;
    for (*count = 0;; ++*count) {
        arguments = xrealloc(arguments, ((size_t)*count + 1) * sizeof *arguments);
        arguments[*count] = read_argument(file);
        if (!arguments[*count]) break;
    }
    fclose(file);
    return arguments;
}

void proc_arguments_free(char **arguments)
{
    for (char **word = arguments; word && *word; word++) free(*word);
    free(arguments);
}

void proc_terminate_children(pid_t pid)
{
    char path[64], children[256] = "";
    snprintf(path, sizeof path, "/proc/%d/task/%d/children", pid, pid);
    FILE *file = fopen(path, "re");
    if (!file) return;
    char *at = fgets(children, sizeof children, file);
    for (long child; at && (child = strtol(at, &at, 10)) > 0;) kill((pid_t)child, SIGTERM);
    fclose(file);
}

static bool leads_to(int dir, const char *link, dev_t device)
{
    struct statx st;
    return statx(dir, link, AT_STATX_DONT_SYNC, 0, &st) == 0 && makedev(st.stx_dev_major, st.stx_dev_minor) == device;
}

static bool uses(pid_t pid, dev_t device)
{
    char path[64];
    snprintf(path, sizeof path, "/proc/%d/fd", pid);
    DIR *files = opendir(path);
    if (!files) return false;
    bool found = leads_to(dirfd(files), "../cwd", device) || leads_to(dirfd(files), "../exe", device);
    for (const struct dirent *e; !found && (e = readdir(files));) found = leads_to(dirfd(files), e->d_name, device);
    closedir(files);
    return found;
}

pid_t proc_find_user(dev_t device)
{
    DIR *all = opendir("/proc");
    pid_t user = 0;
    for (const struct dirent *e; all && !user && (e = readdir(all));) {
        pid_t pid = (pid_t)strtol(e->d_name, NULL, 10);
        if (pid > 0 && uses(pid, device)) user = pid;
    }
    if (all) closedir(all);
    return user;
}
