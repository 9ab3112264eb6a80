/* reader.h - reads the members of a backup or another tar archive, and counts them in the command's progress. */
#ifndef QFS_BACKUP_READER_H
#define QFS_BACKUP_READER_H

#include "admin/backup/archive/member.h"
#include "admin/backup/archive/source.h"

struct backup__reader {
    struct backup_cmd *cmd;
    struct backup__source *source;
    struct archive *decoder;
    struct slice unread; /* from the source; starts at a block boundary */
    bool in_data;        /* The decoder is reading the contents of a member, which may look like headers. */
    struct buf header;   /* the extended header that the decoder is reading */
    struct backup__pax pax;
    struct backup__member member;
    bool repeated;      /* The member only adds extended attributes to an earlier one. */
    bool in_volume;     /* The last member that was not repeated is a volume. */
    bool omitted;       /* The member says that the archive lacks the files of that volume because of the schedule. */
    bool unfinished;    /* as in backup__member_is_unfinished() */
    bool partial;       /* The member is a directory in an increment of GNU tar, which lacks some of its entries. */
    bool is_later_part; /* of `tar --multi-volume` */
    struct buf previous_path;
    uint64_t members;
    struct slice rest; /* data that backup__reader_run() has not returned yet */
    uint64_t rest_off;
};

void backup__reader_open(struct backup__reader *reader, struct backup_cmd *cmd, int fd);
/* Moves to the next member. Returns false after a failure, or at the end of a complete archive. */
bool backup__reader_next(struct backup__reader *reader);
/* Finds the member's next data and its offset in the file. Returns false after a failure or at its end. */
bool backup__reader_data(struct backup__reader *reader, struct slice *bytes, uint64_t *off);
/* The same, but it replaces the contents of `run` with up to `most` adjacent bytes. */
bool backup__reader_run(struct backup__reader *reader, size_t most, struct buf *run, uint64_t *off);
void backup__reader_close(struct backup__reader *reader);

#endif
