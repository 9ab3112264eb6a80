/* proc.c - see proc.h. */
#include "cli/proc.h"

#include <stdio.h>
#include <stdlib.h>

static FILE *open_entry(pid_t pid, const char *name)
{
    char path[64];
    snprintf(path, sizeof path, "/proc/%d/%s", pid, name);
    return fopen(path, "re");
}

bool proc_status(pid_t pid, struct proc_status *out)
{
    char line[256];
    FILE *file = open_entry(pid, "status");
    if (!file) return false;
    *out = (struct proc_status){.real_uid = (uid_t)-1};
    while (fgets(line, sizeof line, file)) {
        char *value = line;
        const char *key = strsep(&value, "\t");
        if (!value) continue;
        if (strcmp(key, "Name:") == 0) snprintf(out->name, sizeof out->name, "%.*s", (int)strcspn(value, "\n"), value);
        if (strcmp(key, "PPid:") == 0) out->parent = (pid_t)strtol(value, NULL, 10);
        if (strcmp(key, "Uid:") == 0) out->real_uid = (uid_t)strtoul(value, NULL, 10);
    }
    fclose(file);
    return out->real_uid != (uid_t)-1;
}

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
    FILE *file = open_entry(pid, "cmdline");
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
