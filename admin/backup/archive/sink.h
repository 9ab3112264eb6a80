/* sink.h - compresses and writes bytes on another thread, so that the loop keeps the session alive meanwhile.
 * Failures go to the command, and nothing more is written once the command has failed. */
#ifndef QFS_BACKUP_SINK_H
#define QFS_BACKUP_SINK_H

#include "admin/backup/cmd.h"

struct backup__sink;

struct backup__sink *backup__sink_open(struct backup_cmd *cmd, int fd, bool compress);
void backup__sink_write(struct backup__sink *sink, struct slice bytes);
/* Starts writing what has been buffered. */
void backup__sink_flush(struct backup__sink *sink);
/* Waits for all output and frees the sink, or sets cmd->archive.stuck. */
void backup__sink_close(struct backup__sink *sink);

#endif
