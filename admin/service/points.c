/* points.c - see points.h. */
#include "admin/service/points.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "admin/client/address.h"
#include "admin/client/cluster.h"
#include "base/affix.h"
#include "util/bare_point.h"
#include "util/file.h"
#include "util/subprocess.h"

enum { DIRECTORY_MODE = 0755 };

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

struct unit_list points_resolve(const struct unit_list *paths)
{
    struct unit_list points = {0};
    char resolved[PATH_MAX];
    for (size_t i = 0; i < paths->n && point_resolve(paths->v[i], resolved); i++) unit_list_add(&points, resolved);
    if (points.n != paths->n) unit_list_free(&points);
    return points;
}

char *point_directory(const char *path)
{
    char *name = str_printf("%s", path + 1);
    for (char *slash = name; (slash = strchr(slash, '/'));) *slash = '-';
    return name;
}

int point_create(const char *point)
{
    if (str_starts_with(point, POINT_PRIVATE "/")) mkdir(POINT_PRIVATE, S_IRWXU);
    const int err = file_make_directories(point, DIRECTORY_MODE, DIRECTORY_MODE);
    return err ? fail(EXIT_USAGE, "cannot create the mount point %s: %s", point, err_text(err)) : EXIT_OK;
}

int point_cover(const char *point, bool creates)
{
    if (bare_point_top(point) == TOP_QUORUMFS) return EXIT_OK;
    if (creates && point_create(point)) return EXIT_USAGE;
    const int err = bare_point_guard(point, BARE_HIDING);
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
