/* rollback.h - makes paths equal to snapshots, for `undelete --replace` and `volume rollback`. */
#ifndef QFS_CLI_BACKUP_ROLLBACK_H
#define QFS_CLI_BACKUP_ROLLBACK_H

#include "admin/client/volumes.h"
#include "cli/backup/choice.h"

struct rollback {
    const char *cluster, *identity; /* as the user gave them; NULL: not at all */
    bool dry_run, no_verify, no_undo;
    bool of_volume, absolute; /* The command is `volume rollback`, which has the option --absolute. */
    struct choice *choices;
    size_t count;
    struct volumes *volumes;
    struct resolver *resolver; /* with the same client */
};

/* Nothing changes unless every path can be replaced. Returns an exit code, and has printed the error. */
int rollback_run(const struct rollback *rollback);

/* The steps that `restore --replace` shares with a rollback. It has one choice, which has no snapshot. */
struct rollback_restore {
    struct catalog catalog;
    const struct fs_snapshot *before; /* has the state before the first attempt; may be NULL */
    bool has_begun;
    char *advice; /* for the unfinished volume; the caller frees it and the catalog */
};
/* Refuses locked files, and saves the present state of the held volume. Returns an exit code. */
int rollback_restore_begin(const struct rollback *rollback, uint64_t volume, bool is_unfinished,
                           struct rollback_restore *out);
/* Prints how to undo the restore, whose command has ended. */
void rollback_restore_end(const struct rollback *rollback, const struct rollback_restore *restore);

#endif
