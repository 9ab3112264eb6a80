/* fstab.h - updates the options in the text of /etc/fstab, and keeps the administrator's edits and layout. */
#ifndef QFS_SETUP_FSTAB_H
#define QFS_SETUP_FSTAB_H

#include <stdbool.h>

/* Returns whether a comma-separated list has the option. */
bool fstab_options_have(const char *options, const char *option);
/* Returns whether the second field of an entry, which may end in slashes, names this mount point. */
bool fstab_is_point(const char *field, const char *point);
/* Returns the text with quickstat in the quorumfs entry for `point`, unless that has noquickstat. Sets `wanted` if the
 * option is then in force. The caller frees the result. */
char *fstab_add_quickstat(const char *text, const char *point, bool *wanted);

#endif
