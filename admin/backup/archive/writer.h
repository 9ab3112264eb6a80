/* writer.h - writes members as a pax archive with seals. Failures go to the command. */
#ifndef QFS_BACKUP_WRITER_H
#define QFS_BACKUP_WRITER_H

#include "admin/backup/archive/member.h"

struct backup__writer;

struct backup__writer *backup__writer_open(struct backup_cmd *cmd, int fd, bool compress);
/* Returns the total length of the member's ranges. The caller writes exactly those bytes and then ends the member. */
uint64_t backup__writer_begin(struct backup__writer *writer, struct backup__member *member);
void backup__writer_data(struct backup__writer *writer, struct slice bytes);
/* May change the member's link. */
void backup__writer_end(struct backup__writer *writer, struct backup__member *member);
/* Completes the archive unless the command has failed, and frees the writer. */
void backup__writer_close(struct backup__writer *writer);

#endif
