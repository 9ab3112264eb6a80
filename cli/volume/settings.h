/* settings.h - `quorumfs volume export` and `import`, which carry what a copy of the files lacks: the volumes with
 * their limits, options and marks, and the quotas of users and groups. docs/dev/FORMATS.md describes the document.
 * Both functions return an exit code. */
#ifndef QFS_CLI_VOLUME_SETTINGS_H
#define QFS_CLI_VOLUME_SETTINGS_H

#include "admin/client/volumes.h"

#define SETTINGS_VERSION_FIELD "quorumfs_volumes"
enum { SETTINGS_VERSION = 1 };

/* Prints nothing to stdout unless it has read everything. */
int volume_settings_export(struct volumes *v);
/* Reads stdin, and changes nothing unless the whole document is valid. It can be repeated. Without `limits`, it
 * removes the limits instead of setting them, because the files that follow may exceed one that was lowered. It
 * then starts no schedule either. `ended` gets the path of a volume in which it has turned write-back off. */
int volume_settings_import(struct volumes *v, bool limits, struct buf *ended);

#endif
