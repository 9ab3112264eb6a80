/* boundary.h - finds the directories that a job must neither move nor empty: mount points and the roots of volumes. */
#ifndef QFS_MR_BOUNDARY_H
#define QFS_MR_BOUNDARY_H

/* A test for a volume may briefly create a file with this prefix. */
#define MR_PROBE_PREFIX ".mr-probe-"

/* Returns the first such directory at or below `path`, or NULL. It follows no link. The caller frees the result. */
char *mr__find_boundary(const char *path);

#endif
