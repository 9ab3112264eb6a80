/* proc.c - see proc.h. */
#include "admin/client/host/proc.h"

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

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
