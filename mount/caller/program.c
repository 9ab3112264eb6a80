/* program.c - see program.h. */
#include "mount/caller/program.h"

#include <limits.h>
#include <unistd.h>

#include "mount/caller/proc.h"
#include "util/text.h"

#define ARGUMENTS_MAX 4096u

bool program__passes_attributes_on(pid_t thread)
{
    static const char names[] = "chmod chown chgrp chcon touch getfacl setfacl chacl "
                                "cp mv install rsync tar bsdtar cpio bsdcpio pax zip mksquashfs";
    struct proc_status status;
    return proc_status(thread, &status) && text_word_position(names, status.name) >= 0;
}

/* A thread that runs a script has the name of the script, and only the name tells BusyBox's programs apart. */
bool program__is_shell(pid_t thread)
{
    static const char names[] = "sh ash bash dash ksh ksh93 mksh zsh fish csh tcsh";
    char link[PROC_PATH_BYTES], program[PATH_MAX] = "";
    struct proc_status status;
    if (proc_status(thread, &status) && text_word_position(names, status.name) >= 0) return true;
    if (readlink(proc_path(link, thread, "exe"), program, sizeof program - 1) <= 0) return false;
    const char *slash = strrchr(program, '/');
    return slash && text_word_position(names, slash + 1) >= 0;
}

static bool is_named(pid_t thread, const char *name)
{
    struct proc_status status;
    return proc_status(thread, &status) && strcmp(status.name, name) == 0;
}

bool program__is_umount(pid_t thread) { return is_named(thread, "umount"); }

/* Reading the arguments takes a lock of the process, which only another thread could hold. ls has none. */
bool program__is_ls_without_labels(pid_t thread)
{
    char words[ARGUMENTS_MAX] = "";
    if (!is_named(thread, "ls")) return false;
    ssize_t size = proc_read(thread, "cmdline", words, sizeof words);
    if (size <= 0 || size == sizeof words) return false;
    for (const char *word = words; word < words + size; word += strlen(word) + 1)
        if (strncmp(word, "--con", strlen("--con")) == 0 || (word[0] == '-' && strchr(word, 'Z'))) return false;
    return true;
}
