/* series.c - see series.h. */
#include "mr/each/series.h"

#include <regex.h>
#include <stdlib.h>
#include <unistd.h>

#include "mr/task/space.h"
#include "mr/util.h"
#include "util/fatal.h"

/* In each pattern, the second group is the part that may differ. */
#define SNAPSHOT "()(/\\.(snapshots?|zfs/snapshot)/[^/]+)"
#define DAY      "(19|20)[0-9]{2}[-_./]?(0[1-9]|1[0-2])[-_./]?(0[1-9]|[12][0-9]|3[01])"
#define TIME     "[-_.T ]?([01][0-9]|2[0-3])([-_.:]?[0-5][0-9]){1,2}"
#define DATE     "([^0-9])(" DAY "(" TIME ")?)([^0-9]|$)"

static void put_without(struct buf *out, const regex_t *part, const char *path)
{
    for (regmatch_t found[3]; regexec(part, path, 3, found, 0) == 0; path += found[2].rm_eo)
        buf_append(out, path, (size_t)found[2].rm_so);
    put_bytes(out, slice_str(path));
}

static bool differ_only_in(const char *pattern, const char *then, const char *now)
{
    SCOPED_BUF a = {0}, b = {0};
    regex_t part;
    fatal_unless(regcomp(&part, pattern, REG_EXTENDED) == 0, "compile a pattern");
    put_without(&a, &part, then);
    put_without(&b, &part, now);
    bool alike = a.n < strlen(then) && slice_eq(buf_slice(&a), buf_slice(&b));
    regfree(&part);
    return alike;
}

/* Anyone can make a directory with that name, but the real one belongs to the top of a mount. */
static bool is_snapshot_of_quorumfs(const char *path)
{
    const char *name = strstr(path, "/.snapshots/");
    if (!name) return false;
    SCOPED_TEXT top = mr__str(slice_of(path, (size_t)(name - path))), above = str_printf("%s/..", top);
    return mr__space_is_quorumfs(top) && !mr__space_is_quorumfs(above);
}

static enum mr_series compare_paths(const char *then, const char *now)
{
    if (strcmp(then, now) == 0) return MR_SERIES_NONE;
    if (differ_only_in(SNAPSHOT, then, now))
        return is_snapshot_of_quorumfs(then) ? MR_SERIES_CERTAIN : MR_SERIES_LIKELY;
    return strcmp(then, now) < 0 && differ_only_in(DATE, then, now) ? MR_SERIES_LIKELY : MR_SERIES_NONE;
}

/* A link such as "latest" may lead to the newest version. */
enum mr_series mr__series_of(const char *then, const char *now)
{
    enum mr_series series = compare_paths(then, now);
    SCOPED_TEXT real = series ? NULL : realpath(now, NULL);
    if (real) series = compare_paths(then, real);
    return series;
}

bool mr__series_is_live(const char *root, const char *name)
{
    const char *snapshots = strstr(root, "/.snapshots/");
    if (!snapshots) return false;
    SCOPED_TEXT path = str_printf("%.*s%s/%s", (int)(snapshots - root), root,
                                  strchrnul(snapshots + strlen("/.snapshots/"), '/'), name);
    return access(path, F_OK) == 0;
}
