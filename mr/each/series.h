/* series.h - tells from their paths whether two input directories are versions of one folder. */
#ifndef QFS_MR_EACH_SERIES_H
#define QFS_MR_EACH_SERIES_H

enum mr_series {
    MR_SERIES_NONE,
    MR_SERIES_LIKELY,  /* they differ only in a later date, or in the name of a snapshot */
    MR_SERIES_CERTAIN, /* that is a snapshot of quorumfs */
};

/* `now` may also be the live folder of the snapshot `then`. */
enum mr_series mr__series_of(const char *then, const char *now);

#endif
