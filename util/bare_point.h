/* bare_point.h - keeps even root from writing to the local disk at a mount point whose filesystem is missing.
 *
 * A seal is the directory's immutable flag, which outlasts a reboot. A directory on a read-only mount counts as sealed.
 * The other two means need no such flag. A block is an empty file in the directory, which guards only the paths that
 * lead through its name. A cover is an empty filesystem, which also hides the directory's files, but ends with a
 * reboot.
 *
 * Paths have no symbolic links. An int is 0 or a negative errno. */
#ifndef QFS_UTIL_BARE_POINT_H
#define QFS_UTIL_BARE_POINT_H

#include <limits.h>
#include <stdbool.h>

/* These reach the local directory also while something is mounted on it. */
int bare_point_seal(const char *point, bool on);
/* Finds out whether a seal is possible, and changes nothing. */
int bare_point_try_seal(const char *point);
/* Fails with -EEXIST if something else has that name. */
int bare_point_block(const char *point, const char *entry);
/* Blocks do not count. */
bool bare_point_has_files(const char *point);
/* Appends "+local" to the name of an entry until that name is free, and leaves the point sealed. */
int bare_point_set_aside(const char *point, const char *entry, char renamed[NAME_MAX + 1]);

/* Replaces a sealed, empty point by an empty file, which refuses writes too, but can be deleted. */
void bare_point_plug(const char *point);
/* Undoes that. */
void bare_point_unplug(const char *point);

enum bare_point_top { TOP_OTHER, TOP_COVER, TOP_QUORUMFS };

enum bare_point_top bare_point_top(const char *point);
/* It does nothing if a cover or a quorumfs is on top. */
int bare_point_cover(const char *point);
/* The same, but the scripts of Debian's packages succeed on this cover. It also changes one that is on top. */
int bare_point_cover_for_packages(const char *point);
/* Removes the cover if it is on top. */
void bare_point_uncover(const char *point);

#endif
