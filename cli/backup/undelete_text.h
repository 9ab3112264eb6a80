/* undelete_text.h - the output that undelete has both with an identity and through a mount. */
#ifndef QFS_CLI_BACKUP_UNDELETE_TEXT_H
#define QFS_CLI_BACKUP_UNDELETE_TEXT_H

#include "base/base.h"

#define UNDELETE_NOTES_MAX 3u /* about older snapshots */

/* `path` may be NULL. */
void undelete_print_heading(const char *path, bool is_dir);
/* `taken_s` is 0 if it is unknown. */
void undelete_print_version(struct slice snapshot, int64_t taken_s, int64_t modified_s, uint64_t size);
void undelete_print_result(const char *target, struct slice snapshot, bool is_dir, uint64_t restored, uint64_t kept);
void undelete_print_replaced(const char *target, struct slice snapshot, uint64_t changed);

void undelete_note_resumed(const char *target, struct slice snapshot);
void undelete_note_older(const char *path, struct slice snapshot, uint64_t missing, bool replaces);
void undelete_note_uncompared(const char *path);

#endif
