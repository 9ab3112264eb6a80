/* source.h - the bytes of an archive: reads them, decompresses them and checks their seals. */
#ifndef QFS_BACKUP_SOURCE_H
#define QFS_BACKUP_SOURCE_H

#include "admin/backup/cmd.h"

struct archive;
struct backup__source;

/* Sets the index and the ids of the command. Error messages name `member`, the path that the caller has read last. */
struct backup__source *backup__source_open(struct backup_cmd *cmd, int fd, struct buf *member);
/* Returns the next bytes, which are valid until the next call. They are empty at the end and after a failure. */
struct slice backup__source_next(struct backup__source *source);
/* Reads the remaining input and checks that the archive is complete. Its last member ended at offset `end`. */
void backup__source_finish(struct backup__source *source, uint64_t end);
/* Makes the command fail because the archive is damaged. */
void backup__source_damaged(struct backup__source *source, const char *cause);
/* Makes the command fail with the error of a decoder. */
void backup__source_fail(struct backup__source *source, struct archive *decoder);
void backup__source_free(struct backup__source *source);

#endif
