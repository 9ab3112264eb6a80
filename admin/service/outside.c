/* outside.c - see outside.h. */
#include "admin/service/outside.h"

#include <sys/stat.h>
#include <unistd.h>

#include "admin/client/host/mount_table.h"
#include "admin/service/groups.h"
#include "admin/service/points.h"
#include "base/affix.h"
#include "base/scoped.h"
#include "util/bare_point.h"
#include "util/listing.h"
#include "util/path.h"
#include "util/text.h"

#define STATE "/var/lib/"

char *outside_real_path(const struct service_units *u, const char *path)
{
    for (size_t i = 0; str_starts_with(path, STATE) && i < u->all.n; i++) {
        SCOPED_UNITS directories = units_words(u->shown, i, "StateDirectory");
        for (size_t d = 0; units_have(u->shown, i, "DynamicUser", "yes") && d < directories.n; d++)
            if (path_is_within(path + strlen(STATE), directories.v[d]))
                return str_printf(POINT_PRIVATE "/%s", path + strlen(STATE));
    }
    return str_printf("%s", path);
}

static bool is_within_any(const char *path, const struct unit_list *directories)
{
    for (size_t i = 0; i < directories->n; i++)
        if (path_is_within(path, directories->v[i])) return true;
    return false;
}

/* systemd keeps the stamps of timers in its own directory, and sss has the caches of user names. */
bool outside_is_settled(const struct service_plan *p, const char *path)
{
    SCOPED_UNITS settled = settings_list(&p->settings, SERVICE_LOCAL);
    SCOPED_TEXT real = outside_real_path(&p->units, path);
    unit_list_parse(&settled, STATE "systemd " STATE "sss");
    unit_list_join(&settled, &p->points);
    unit_list_join(&settled, &p->resolved);
    return !str_starts_with(path, STATE) || is_within_any(path, &settled) || is_within_any(real, &settled);
}

/* Returns the highest directory of the path that overlaps no mount point, and is not shared by many programs. */
static char *directory_of(const struct service_plan *p, const char *path)
{
    for (const char *end = path + strlen(STATE);; end++) {
        end += strcspn(end, "/");
        char *directory = str_printf("%.*s", (int)(end - path), path);
        bool is_shared = strcmp(directory, POINT_PRIVATE) == 0;
        for (size_t i = 0; i < p->points.n; i++) is_shared |= path_is_within(p->points.v[i], directory);
        if (!is_shared || !*end) return directory;
        free(directory);
    }
}

char *outside_named(const struct service_plan *p)
{
    for (size_t i = 0; i < p->units.all.n; i++) {
        SCOPED_UNITS paths = units_words(p->units.shown, i, "RequiresMountsFor ReadWritePaths");
        for (size_t k = 0; k < paths.n; k++) {
            const char *path = paths.v[k] + strspn(paths.v[k], "-+");
            /* A mount unit requires the directories above its own. */
            const bool is_parent = unit_is(p->units.all.v[i], "mount");
            if (!is_parent && !outside_is_settled(p, path)) return directory_of(p, path);
        }
    }
    return NULL;
}

/* A link in /proc is writable if its file is open for writing. In a container, its text may name another file. */
static char *find_opened(const struct service_plan *p, int process, const char *links)
{
    char path[PATH_MAX];
    struct stat link, opened, named;
    LISTING_AT(files, process, links, 0);
    while (listing_next(&files)) {
        const ssize_t length = readlinkat(files.fd, files.name, path, sizeof path - 1);
        path[length > 0 ? length : 0] = '\0';
        if (outside_is_settled(p, path) || fstatat(files.fd, files.name, &link, AT_SYMLINK_NOFOLLOW) != 0) continue;
        if (!(link.st_mode & S_IWUSR) || fstatat(files.fd, files.name, &opened, 0) != 0 || stat(path, &named) != 0)
            continue;
        if (S_ISREG(named.st_mode) && named.st_dev == opened.st_dev && named.st_ino == opened.st_ino &&
            !mount_table_find(path, &(struct mount_entry){0}))
            return directory_of(p, path);
    }
    return NULL;
}

char *outside_opened(const struct service_plan *p)
{
    char *found = NULL;
    LISTING(processes, "/proc");
    for (pid_t pid; !found && (pid = listing_next_number(&processes));) {
        if (!groups_contain(&p->units.all, pid)) continue;
        LISTING_AT(process, processes.fd, processes.name, 0);
        found = find_opened(p, process.fd, "fd");
        if (!found) found = find_opened(p, process.fd, "map_files");
    }
    return found;
}

/* --mountpoint replaces the mount points that were not given. */
int outside_refuse(const struct service_plan *p, const char *directory)
{
    SCOPED_BUF options = {0};
    const bool keeps = !p->request->points.n && (p->wanted.settings.n || bare_point_has_files(p->resolved.v[0]));
    for (size_t i = 0; keeps && i < p->points.n; i++) text_shell_option(&options, "--mountpoint", p->points.v[i]);
    text_shell_option(&options, "--mountpoint", directory);
    return fail(EXIT_USAGE,
                "the service seems to keep data in %s, which would not move; %sadd `%s`, or `--local %s` if each "
                "machine may have its own",
                text_show(slice_str(directory)).text, p->is_held ? "stop the service, and " : "",
                (const char *)options.p + 1, text_word(directory).text);
}
