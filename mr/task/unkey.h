/* unkey.h - removes the internal keys of the mappers sort and grep, if their own reducer does not follow. */
#ifndef QFS_MR_TASK_UNKEY_H
#define QFS_MR_TASK_UNKEY_H

#include "mr/job/format.h"
#include "mr/job/sorted.h"

struct mr_unkey {
    struct sorted sorted;
    struct sorted *keyed;
    const struct format *format;
    bool unique, has_previous;
    bool key_starts_record; /* the value is only the rest of the record */
    struct buf previous, line;
};

/* Returns the lines that the mapper's own reducer would write, divided into keys and values like the output of a
 * command. The caller must call mr__unkey_end(). */
struct sorted *mr__unkey_begin(struct mr_unkey *u, const struct format *f, struct sorted *keyed);
void mr__unkey_end(struct mr_unkey *u);

#endif
