/* advice.h - prints the whole commands that complete or undo a rollback. */
#ifndef QFS_CLI_BACKUP_ADVICE_H
#define QFS_CLI_BACKUP_ADVICE_H

#include "cli/backup/choice.h"

struct rollback_advice {
    const char *cluster, *identity; /* as the user gave them; NULL: not at all */
    bool force, no_verify;
    const struct choice *choices;
    size_t count;
};

void advice_complete(const struct rollback_advice *advice);
/* `before` has the state before the first attempt. */
void advice_undo(const struct rollback_advice *advice, const struct fs_snapshot *before);
/* For a rollback that has run out of space. */
void advice_free_space(const struct rollback_advice *advice, const struct fs_snapshot *saved);

#endif
