/* mount_options.h - the options of `quorumfs mount -o` and of fstab entries.
 *
 * To add an option, add a field to struct mount_config (or to its struct mount_options) and a row to the table in
 * mount_options.c. The row also supplies the option's line in --help. */
#ifndef QFS_CLI_MOUNT_OPTIONS_H
#define QFS_CLI_MOUNT_OPTIONS_H

#include "mount/mount.h"

struct mount_privileges {
    bool suid, dev;
};

enum read_from { READ_FROM_NEAREST, READ_FROM_LEADER };

struct mount_config {
    struct mount_options mount; /* passed to mount_new() */
    uint64_t timeout_ms;        /* limit for one operation of a soft mount */
    uint64_t wait_ms;           /* limit for the first reply of the cluster */
    uint64_t read_from;         /* enum read_from */
    const char *log;
    const char *identity;
    const char *subdir;              /* as given; mount.subdir is the directory in effect */
    struct mount_privileges allowed; /* by allow_suid and allow_dev */
    struct mount_privileges denied;  /* by a final nosuid or nodev */
    bool soft;
    bool retry_in_background;
    bool nowait;
    bool norestart;
    bool remount;
    bool names_user;          /* user=NAME was given */
    const char *remount_only; /* a given option that is valid only with remount */
    uint64_t given;           /* bit N is set if the option in row N of the table was given */
};

/* Sets the defaults for the calling user. */
void mount_config_init(struct mount_config *config);

/* Applies a comma-separated list; of two contradictory options the later one wins. The list is split in place, and
 * `config` keeps pointers into it. With `sloppy`, an unknown option is only a warning. Returns 0, or prints the error
 * and returns EXIT_USAGE. */
int mount_config_parse(struct mount_config *config, char *list, bool sloppy);

/* Replaces the words suid and dev of the parsed lists with `request`. A final nosuid or nodev stays in force. */
void mount_config_request(struct mount_config *config, struct mount_privileges request);

/* Checks the combination of options after the last list was applied. Returns 0, or prints the error and returns
 * EXIT_USAGE. */
int mount_config_finish(struct mount_config *config);

/* Appends a line "NAME VALUE" for each option that a remount cannot change. */
void mount_config_fixed(const struct mount_config *config, struct buf *out);

/* Refuses a remount that asks for another value of such an option. `running` is the record of the mount
 * (mount_record.h), or NULL if it has none. Returns 0, or prints the error and returns EXIT_FAILED. */
int mount_config_check_remount(const struct mount_config *config, const char *running);

/* Prints the section of --help that lists these options. */
void mount_config_help(void);

#endif
