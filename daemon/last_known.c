/* last_known.c - see last_known.h. */
#include "daemon/last_known.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "admin/client/host/machine.h"
#include "util/path.h"

static uint64_t add_text(uint64_t hash, const char *text) { return hash64(hash, text, strlen(text) + 1); }

/* Root does not write to a directory that another user controls. */
static bool has_own_directory(const struct cluster *cluster, const char *point)
{
    struct stat st;
    if (cluster->dir[0] != '/' || strcmp(cluster->dir, MACHINE_SYSTEM_DIR) == 0) return false;
    return !path_is_within(cluster->dir, point) && stat(cluster->dir, &st) == 0 && st.st_uid == geteuid();
}

static int in_cache(uint64_t name, char path[PATH_MAX])
{
    const char *cache = geteuid() == 0 ? "/var/cache" : getenv("XDG_CACHE_HOME"), *home = getenv("HOME");
    if (cache && cache[0] == '/') return snprintf(path, PATH_MAX, "%s/quorumfs/last-known/%016" PRIx64, cache, name);
    if (!home || home[0] != '/') return PATH_MAX;
    return snprintf(path, PATH_MAX, "%s/.cache/quorumfs/last-known/%016" PRIx64, home, name);
}

bool last_known_file(const struct cluster *cluster, const struct mount_options *o, char path[PATH_MAX])
{
    uint64_t name = add_text(add_text(0, o->subdir), o->snapshot ? o->snapshot : "");
    int length = has_own_directory(cluster, o->mountpoint)
                     ? snprintf(path, PATH_MAX, "%s/last-known/%016" PRIx64, cluster->dir, name)
                     : in_cache(add_text(name, cluster->dir[0] ? cluster->dir : o->fsname), path);
    return length < PATH_MAX && !path_is_within(path, o->mountpoint);
}
