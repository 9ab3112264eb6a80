/* mount_options.h - the options of `quorumfs mount -o` and of fstab entries.
 *
 * To add an option, add a field to struct mount_config (or to its struct mount_options) and a row to the table in
 * mount_options.c. The row also supplies the option's line in --help. */
#ifndef QFS_CLI_MOUNT_OPTIONS_H
#define QFS_CLI_MOUNT_OPTIONS_H

#include <stdio.h>

#include "mount/mount.h"

struct mount_config {
    struct mount_options mount; /* passed to mount_new() */
    uint64_t timeout_ms;        /* limit for one operation of a soft mount */
    uint64_t wait_ms;           /* limit for the first reply of the cluster */
    const char *log;
    bool soft;
    bool retry_in_background;
    bool remount;
};

/* Sets the defaults for the calling user. */
void mount_config_init(struct mount_config *config);

/* Applies a comma-separated list; of two contradictory options the later one wins. The list is split in place, and
 * `config` keeps pointers into it. With `sloppy`, an unknown option is only a warning. Returns 0, or prints the error
 * and returns EXIT_USAGE. */
int mount_config_parse(struct mount_config *config, char *list, bool sloppy);

/* Prints one line for each documented option. */
void mount_config_help(FILE *to);

#endif
