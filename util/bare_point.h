/* bare_point.h - keeps even root from writing to the local disk at a mount point whose filesystem is missing.
 *
 * The caller says what it needs, and this module chooses the means. Paths have no symbolic links. An int is 0 or a
 * negative errno. */
#ifndef QFS_UTIL_BARE_POINT_H
#define QFS_UTIL_BARE_POINT_H

#include <limits.h>
#include <stdbool.h>

enum bare_point_need {
    /* The guard outlasts a reboot, but leaves the point's subdirectories writable. It reaches the local directory also
     * while something is mounted on it, and fails unless the filesystem accepts `chattr +i` or is read-only. */
    BARE_LASTING,
    /* The guard also hides the point's files, but ends with a reboot. The scripts of Debian's packages succeed on it.
     * A quorumfs mount at the point is left as it is. */
    BARE_HIDING,
    /* If the point is empty and has a lasting guard, `rm -r` can now delete it. Nothing can be mounted there until it
     * is released, which restores the lasting guard. */
    BARE_DELETABLE,
};

int bare_point_guard(const char *point, enum bare_point_need need);
int bare_point_release(const char *point, enum bare_point_need need);
/* Finds out whether a lasting guard is possible, and changes nothing. */
int bare_point_try_guard(const char *point);
/* Guards the paths below one entry of the point through reboots, on any filesystem. If the entry exists, it gets a free
 * name that ends with "+local", which is left in `renamed`. Otherwise that is empty. */
int bare_point_guard_entry(const char *point, const char *entry, char renamed[NAME_MAX + 1]);

/* Examines the local directory, also while something is mounted on it. */
bool bare_point_has_files(const char *point);

enum bare_point_top { TOP_OTHER, TOP_COVER, TOP_QUORUMFS };
enum bare_point_top bare_point_top(const char *point);

#endif
