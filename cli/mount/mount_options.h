/* mount_options.h - the options of `quorumfs mount -o` and of fstab entries.
 *
 * To add an option, add a field to struct mount_config (or to its struct mount_options) and a row to the table in
 * mount_options.c. The row also supplies the option's line in --help. */
#ifndef QFS_CLI_MOUNT_OPTIONS_H
#define QFS_CLI_MOUNT_OPTIONS_H

#include "daemon/config.h"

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

/* Returns whether a list had quickstat or noquickstat. Otherwise a remount leaves that option as it is. */
bool mount_config_names_quickstat(const struct mount_config *config);

/* Appends a line "NAME VALUE" for each option that a remount cannot change. */
void mount_config_fixed(const struct mount_config *config, struct buf *out);

/* Refuses a remount that asks for another value of such an option. `running` is the record of the mount
 * (mount_record.h), or NULL if it has none. Returns 0, or prints the error and returns EXIT_FAILED. */
int mount_config_check_remount(const struct mount_config *config, const char *running);

/* Prints the section of --help that lists these options. */
void mount_config_help(void);

#endif
