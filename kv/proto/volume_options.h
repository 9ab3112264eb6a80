/* volume_options.h (public) - the table of a volume's options, and the comparison of two volumes. The functions are
 * pure.
 *
 * An option is one setting that an owner chooses, such as a limit. CONTRIBUTING.md has the recipe for a new one. */
#ifndef QFS_KV_PROTO_VOLUME_OPTIONS_H
#define QFS_KV_PROTO_VOLUME_OPTIONS_H

#include "fs/accounts/volume_settings.h"

/* The columns are:
 * - the member of struct fs_volume_settings. It is all zeros by default;
 * - the option's name in the plugin for containers;
 * - what a message calls it if a volume lacks it;
 * - the label in `volume list` of a volume that has it, or NULL;
 * - whether a restore or an import can give it only to a new volume.
 * A comparison names the first option that differs, so those whose absence does most harm come first. */
/* clang-format off */
#define KV_VOLUME_OPTION_TABLE(X) \
    X(EXCLUSIVE, volume.exclusive, "exclusive", "--exclusive", "exclusive", false) \
    X(SCHEDULE, schedule, "schedule", "a schedule of snapshots", NULL, false) \
    X(SIZE, volume.limit.bytes, "size", "--size", NULL, false) \
    X(FILES, volume.limit.files, "files", "--files", NULL, false) \
    X(RETAINED, account.retained, "retained", "--retained", NULL, false) \
    X(EXEMPT, account.given, "user-quotas", "--no-user-quotas", NULL, false) \
    X(WRITEBACK, volume.write_mode, "writeback", "its setting for writeback", NULL, false) \
    X(NO_STANDBY, volume.no_standby, "standby", "--no-standby", "no standby", false) \
    X(PARITY, volume.parity, "parity", "--parity", "parity", true) \
    X(UNSCHEDULED, unscheduled, "scheduled-snapshots", "--no-scheduled-snapshots", "no scheduled snapshots", false) \
    X(NO_SNAPSHOTS, volume.no_snapshots, "snapshots", "--no-snapshots", "no snapshots", true)

enum kv_volume_option {
#define X(id, ...) KV_OPTION_##id,
    KV_VOLUME_OPTION_TABLE(X)
#undef X
    KV_OPTION_NONE
};
/* clang-format on */

struct kv_option_info {
    const char *name, *lacked, *label;
    bool is_fixed;
};
struct kv_option_info kv_option_info(enum kv_volume_option option);

/* A set of options has one bit for each. */
#define KV_OPTION(id)  (1U << KV_OPTION_##id)
#define KV_OPTIONS_ALL (KV_OPTION(NONE) - 1)
uint32_t kv_options_fixed(void);
/* Returns the options that do not have their defaults. */
uint32_t kv_options_given(const struct fs_volume_settings *settings);

/* Returns the first of the `compared` options in which the settings differ, or KV_OPTION_NONE. */
enum kv_volume_option kv_options_difference(const struct fs_volume_settings *a, const struct fs_volume_settings *b,
                                            uint32_t compared);
void kv_options_copy(struct fs_volume_settings *to, const struct fs_volume_settings *from, uint32_t options);

/* Appends the labels of the given options, each as "  (label)". */
void kv_options_put_labels(const struct fs_volume_settings *settings, struct buf *out);

#endif
