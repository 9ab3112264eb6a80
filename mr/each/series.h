/* series.h - tells from their paths whether two input directories are versions of one folder. */
#ifndef QFS_MR_EACH_SERIES_H
#define QFS_MR_EACH_SERIES_H

#include <stdbool.h>

enum mr_series {
    MR_SERIES_NONE,
    MR_SERIES_LIKELY,  /* they differ only in a later date, or in the name of a snapshot */
    MR_SERIES_CERTAIN, /* that is a snapshot of quorumfs */
};

/* `now` may also be the live folder of the snapshot `then`. */
enum mr_series mr__series_of(const char *then, const char *now);

/* Returns true if `root` lies in a snapshot and its live folder has the name, which may then be newer than it. */
bool mr__series_is_live(const char *root, const char *name);

#endif
