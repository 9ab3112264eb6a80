/* mount_caller.c - see mount_caller.h. */
#include "cli/mount/mount_caller.h"

#include <getopt.h>
#include <libmount.h>
#include <unistd.h>

#include "cli/cli.h"
#include "admin/client/host/proc.h"

enum { OPT_OPERAND = 1, OPT_MERGING = 256 };

/* The command line of mount(8). */
struct command {
    struct mount_privileges request;
    struct libmnt_table *fstab;
    unsigned operands;
    bool has_fstab;      /* --fstab replaces the default table */
    bool custom_merging; /* --options-mode or --options-source changes which options apply */
};

/* Returns the pid of the calling mount(8), or 0. mount.fuse3 starts its helper through a shell. */
static pid_t find_caller(void)
{
    struct proc_status status;
    pid_t pid = getppid();
    if (proc_status(pid, &status) && status.real_uid == 0 && strcmp(status.name, "sh") == 0) pid = status.parent;
    return proc_status(pid, &status) && status.real_uid == 0 && strcmp(status.name, "mount") == 0 ? pid : 0;
}

static bool has_option(const char *list, const char *name)
{
    return list && mnt_optstr_get_option(list, name, NULL, NULL) == 0;
}

/* Other long options are skipped. If one has a separate value, that counts as an operand, which can only cause fstab to
 * be disregarded. */
static void parse_command(struct command *command, int argc, char **argv)
{
    static const struct option options[] = {{"options", 1, 0, 'o'},
                                            {"fstab", 1, 0, 'T'},
                                            {"types", 1, 0, 't'},
                                            {"test-opts", 1, 0, 'O'},
                                            {"source", 1, 0, OPT_OPERAND},
                                            {"target", 1, 0, OPT_OPERAND},
                                            {"options-mode", 1, 0, OPT_MERGING},
                                            {"options-source", 1, 0, OPT_MERGING},
                                            {"options-source-force", 0, 0, OPT_MERGING},
                                            {0}};
    optind = 0;
    for (int c; (c = getopt_long(argc, argv, "-:o:T:t:O:L:U:N:m::", options, NULL)) != -1;) {
        command->operands += c == OPT_OPERAND;
        command->custom_merging |= c == OPT_MERGING;
        if (c == 'o') {
            command->request.suid |= has_option(optarg, "suid");
            command->request.dev |= has_option(optarg, "dev");
        } else if (c == 'T') {
            command->has_fstab = true;
            mnt_table_parse_fstab(command->fstab, optarg);
        }
    }
    command->operands += (unsigned)(argc - optind);
}

/* Adds what all entries for this mount request. Returns false if there is no entry. */
static bool add_fstab_request(struct command *command, const char *source, const char *target)
{
    struct mount_privileges all = {.suid = true, .dev = true};
    bool found = false;
    struct libmnt_iter *entries = mnt_new_iter(MNT_ITER_FORWARD);
    struct libmnt_cache *paths = mnt_new_cache();
    check(entries && paths);
    if (!command->has_fstab) mnt_table_parse_fstab(command->fstab, NULL);
    for (struct libmnt_fs *entry; mnt_table_next_fs(command->fstab, entries, &entry) == 0;) {
        if (!mnt_fs_match_fstype(entry, "quorumfs," MOUNT_TYPE) || !mnt_fs_match_source(entry, source, paths) ||
            !mnt_fs_match_target(entry, target, paths))
            continue;
        found = true;
        all.suid &= has_option(mnt_fs_get_options(entry), "suid");
        all.dev &= has_option(mnt_fs_get_options(entry), "dev");
    }
    mnt_unref_cache(paths);
    mnt_free_iter(entries);
    command->request.suid |= found && all.suid;
    command->request.dev |= found && all.dev;
    return found;
}

static void add_current_flags(struct mount_privileges *request, const char *target)
{
    struct libmnt_table *mounts = mnt_new_table_from_file("/proc/self/mountinfo");
    struct libmnt_fs *entry = mounts ? mnt_table_find_target(mounts, target, MNT_ITER_BACKWARD) : NULL;
    const char *flags = entry ? mnt_fs_get_vfs_options(entry) : NULL;
    request->suid |= flags && !has_option(flags, "nosuid");
    request->dev |= flags && !has_option(flags, "nodev");
    mnt_unref_table(mounts);
}

bool mount_caller_request(const char *source, const char *target, bool remount, struct mount_privileges *out)
{
    int argc = 0;
    pid_t caller = find_caller();
    char **argv = caller ? proc_arguments(caller, &argc) : NULL;
    if (!argv) return false;
    struct command command = {.fstab = mnt_new_table()};
    check(command.fstab);
    parse_command(&command, argc, argv);
    /* Given both a source and a target, mount(8) consults no table. */
    bool uses_tables = command.operands < 2 || command.custom_merging;
    if (uses_tables && !add_fstab_request(&command, source, target) && remount)
        add_current_flags(&command.request, target);
    *out = command.request;
    if (command.custom_merging && (out->suid || out->dev)) {
        notice("warning: suid and dev have no effect with --options-mode or --options-source; "
               "use allow_suid and allow_dev");
        *out = (struct mount_privileges){0};
    }
    mnt_unref_table(command.fstab);
    proc_arguments_free(argv);
    return true;
}
