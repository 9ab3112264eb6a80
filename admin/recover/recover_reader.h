/* recover_reader.h - answers the queries of a backup from the directories of stopped nodes. */
#ifndef QFS_RECOVER_RECOVER_READER_H
#define QFS_RECOVER_RECOVER_READER_H

#include "admin/recover/recover_data.h"
#include "admin/recover/restorable.h"

struct recover_reader {
    struct backup_offline offline;
    struct recover_data *data;
    bool met_loss; /* Some read has failed. */
};

/* It reads the present state of data->target. */
struct recover_reader recover_reader_of(struct recover_data *data);
/* Calls restorable_find() for that state. */
void recover_find_restorable(struct recover_data *data, const struct fs_snapshot *tree, const struct at_risk *damaged,
                             struct restorable *out);

#endif
