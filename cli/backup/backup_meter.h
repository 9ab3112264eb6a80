/* backup_meter.h - reports the progress and the result of a backup or restore on stderr. */
#ifndef QFS_CLI_BACKUP_METER_H
#define QFS_CLI_BACKUP_METER_H

#include "admin/backup/backup.h"

struct backup_meter {
    const struct backup_cmd *cmd;
    const char *verb; /* such as "restored" */
    struct timer timer;
    uint64_t started;
    bool terminal;
};

/* Rewrites one line on a terminal, and otherwise prints a line every few seconds. */
void backup_meter_start(struct backup_meter *meter, const struct backup_cmd *cmd, const char *verb);
/* Prints a summary if the command has succeeded. Does nothing with a zeroed meter. */
void backup_meter_stop(struct backup_meter *meter);
/* Clears the line of a terminal for another message. */
void backup_meter_erase(const struct backup_meter *meter);

#endif
