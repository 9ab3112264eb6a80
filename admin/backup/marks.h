/* marks.h - reads and writes UNFINISHED_XATTR, which shows an unfinished directory or volume also in snapshots. */
#ifndef QFS_BACKUP_MARKS_H
#define QFS_BACKUP_MARKS_H

#include "admin/backup/archive/member.h"

struct backup__mark {
    uint32_t snapshot; /* 0: there is no mark */
    bool created;      /* The copy has created the directory. */
    bool is_lent;      /* It is such a draft (undelete/draft.h). */
};
/* The value is the id of the snapshot. One of these follows if the copy has created the directory. */
#define MARK_CREATED " created"
#define MARK_LENT    " lent"
/* `tag` is that of the snapshot which has the directory, or 0. */
struct backup__mark backup__read_mark(struct backup_cmd *cmd, uint64_t tag, const struct fs_attr *dir);
/* Returns whether the mark fits beside the attributes of the member. */
bool backup__has_room_for_mark(const struct backup__member *member);

#endif
