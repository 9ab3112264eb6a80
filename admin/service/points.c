/* points.c - see points.h. */
#include "admin/service/points.h"

#include <stdio.h>
#include <stdlib.h>

#include "admin/client/address.h"
#include "admin/client/cluster.h"
#include "util/bare_point.h"
#include "util/file.h"
#include "util/subprocess.h"

enum { PARENT_MODE = 0755 };

bool point_resolve(const char *path, char out[PATH_MAX])
{
    char parent[PATH_MAX], resolved[PATH_MAX] = "", rest[PATH_MAX];
    if (path[0] != '/' || !cluster_path_normalize(path, rest) || !rest[0]) return false;
    memcpy(parent, rest, sizeof parent);
    do *strrchr(parent, '/') = '\0';
    while (parent[0] && !realpath(parent, resolved));
    const bool has_parent = parent[0] && strcmp(resolved, "/") != 0;
    return snprintf(out, PATH_MAX, "%s%s", has_parent ? resolved : "", rest + strlen(parent)) < PATH_MAX;
}

int point_cover(const char *point, bool creates)
{
    if (bare_point_top(point) != TOP_OTHER) return EXIT_OK;
    int err = creates ? file_make_directories(point, PARENT_MODE, 0) : 0;
    if (err) return fail(EXIT_USAGE, "cannot create the mount point %s: %s", point, err_text(err));
    err = bare_point_cover(point);
    if (!err || (err == -ENOENT && !creates)) return EXIT_OK;
    if (err == -ENOTDIR) return fail(EXIT_USAGE, "the mount point %s must be a directory, and no link", point);
    return fail(EXIT_USAGE, "cannot protect the mount point %s: %s", point, err_text(err));
}

/* A copy of the mount in another namespace, or a forgotten shell, would keep the volume, so the connection is aborted.
 * The process still commits its changes before it gives the volume up. */
bool point_abort_mount(const char *point)
{
    const char *const line[] = {"umount", "--force", "--lazy", "--no-canonicalize", point, NULL};
    return bare_point_top(point) == TOP_QUORUMFS && subprocess_run(line, NULL) == 0;
}
