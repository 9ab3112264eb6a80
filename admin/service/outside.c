/* outside.c - see outside.h. */
#include "admin/service/outside.h"

#include <fnmatch.h>
#include <libmount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "admin/client/host/mount_table.h"
#include "admin/service/groups.h"
#include "admin/service/local.h"
#include "admin/service/points.h"
#include "base/affix.h"
#include "base/scoped.h"
#include "util/bare_point.h"
#include "util/file.h"
#include "util/listing.h"
#include "util/mounts.h"
#include "util/path.h"
#include "util/text.h"

#define STATE "/var/lib/"
/* The unit of PHP-FPM runs update-alternatives, sss has the caches of user names, and systemd the stamps of timers. */
#define OF_EACH_MACHINE                                                                                                \
    "/dev /etc /proc /root/.cache /run /sys /tmp /usr/bin /usr/lib /usr/local/bin /usr/local/lib /usr/sbin "           \
    "/usr/share "                                                                                                      \
    "/var/backups /var/cache /var/log /var/tmp " STATE "dpkg " STATE "php/sessions " STATE "sss " STATE "systemd"

enum { FOUND_MAX = 64 };

/* ---- files ---- */

/* A tmpfs in a usual place of data may be all that a machine without disks has. */
static bool is_scratch(const struct mounts *mounts, const struct mounts_row *row)
{
    SCOPED_UNITS usual = {0};
    if (strcmp(row->type, "tmpfs") != 0) return false;
    unit_list_parse(&usual, "/home /opt /srv /usr /var");
    for (const struct mounts_row *later = row + 1; later < mounts->v + mounts->n; later++)
        if (path_is_within(later->point, row->point)) return false;
    return !outside_is_within(row->point, &usual);
}

struct unit_list outside_settled(const struct service_settings *settings)
{
    struct unit_list settled = settings_list(settings, SERVICE_LOCAL);
    SCOPED_UNITS points = settings_points(settings), resolved = points_resolve(&points);
    char real[PATH_MAX];
    for (size_t i = 0, locals = settled.n; i < locals; i++)
        if (realpath(settled.v[i], real)) unit_list_add(&settled, real);
    unit_list_join(&settled, &points);
    unit_list_join(&settled, &resolved);
    unit_list_parse(&settled, OF_EACH_MACHINE);
    struct mounts mounts = mounts_read(0);
    for (const struct mounts_row *row = mounts.v; row < mounts.v + mounts.n; row++)
        if ((row->is_quorumfs || mnt_fstype_is_netfs(row->type) || is_scratch(&mounts, row)) &&
            strcmp(row->point, "/") != 0)
            unit_list_add(&settled, row->point);
    mounts_free(&mounts);
    return settled;
}

bool outside_is_within(const char *path, const struct unit_list *directories)
{
    for (size_t i = 0; i < directories->n; i++)
        if (path_is_within(path, directories->v[i])) return true;
    return false;
}

/* In a container, the text of the link may name another file. */
char *outside_follow(const struct unit_list *settled, int directory, const char *link)
{
    char path[PATH_MAX] = "";
    struct stat opened, named;
    if (readlinkat(directory, link, path, sizeof path - 1) < 0 || path[0] != '/' || outside_is_within(path, settled))
        return NULL;
    if (stat(path, &named) != 0 || !(S_ISREG(named.st_mode) || S_ISDIR(named.st_mode))) return NULL;
    if (fstatat(directory, link, &opened, 0) != 0) return NULL;
    return named.st_dev == opened.st_dev && named.st_ino == opened.st_ino ? str_printf("%s", path) : NULL;
}

/* A record has a line for each path, so a name with a line feed is replaced by its directory. */
void outside_note(struct unit_list *found, const char *file)
{
    SCOPED_TEXT path = str_printf("%s", file);
    path[strcspn(path, "\n")] = '\0';
    const size_t length = (size_t)(strrchr(path, '/') - path) + 1;
    if (strchr(file, '\n')) path[length] = '\0';
    for (size_t i = 0; i < found->n; i++)
        if (strncmp(found->v[i], path, length) == 0 && !strchr(found->v[i] + length, '/')) return;
    if (found->n < FOUND_MAX) unit_list_add(found, path);
}

/* A link in /proc is writable if its file is open for writing. */
static void note_links(struct unit_list *found, const struct unit_list *settled, int process, const char *links)
{
    struct stat link;
    LISTING_AT(files, process, links, 0);
    while (listing_next(&files)) {
        if (fstatat(files.fd, files.name, &link, AT_SYMLINK_NOFOLLOW) != 0 || !(link.st_mode & S_IWUSR)) continue;
        SCOPED_TEXT file = outside_follow(settled, files.fd, files.name);
        if (file) outside_note(found, file);
    }
}

/* `workplaces` gets their working directories, unless it is NULL. */
static void note_processes(struct unit_list *found, struct unit_list *workplaces, struct unit_list *settled,
                           const struct unit_list *units)
{
    LISTING(processes, "/proc");
    for (pid_t pid; (pid = listing_next_number(&processes));) {
        if (!groups_contain(units, pid)) continue;
        LISTING_AT(process, processes.fd, processes.name, 0);
        SCOPED_TEXT log = outside_follow(settled, process.fd, "fd/2");
        if (log) unit_list_add(settled, log);
        SCOPED_TEXT workplace = workplaces ? outside_follow(settled, process.fd, "cwd") : NULL;
        if (workplace) unit_list_add(workplaces, workplace);
        note_links(found, settled, process.fd, "fd");
        note_links(found, settled, process.fd, "map_files");
    }
}

void outside_note_open(struct unit_list *found, struct unit_list *settled, const struct unit_list *units)
{
    note_processes(found, NULL, settled, units);
}

void outside_note_recorded(struct unit_list *found, const struct unit_list *settled, const char *record)
{
    SCOPED_TEXT lines = file_read_text(record);
    for (char *rest = lines, *file; (file = strsep(&rest, "\n"));)
        if (file[0] == '/' && !outside_is_within(file, settled) && access(file, F_OK) == 0) outside_note(found, file);
}

/* ---- directories ---- */

bool outside_is_of_system(const char *directory)
{
    return text_word_position("/ /boot /dev /etc /proc /root /run /sys /tmp /usr /var /var/lib /var/log " POINT_PRIVATE,
                              directory) >= 0;
}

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

static bool has_point(const struct service_plan *p, const char *directory)
{
    for (size_t i = 0; i < p->resolved.n; i++)
        if (path_is_within(p->resolved.v[i], directory)) return true;
    return false;
}

static bool is_of_many_programs(const char *directory)
{
    static const char *const patterns[] = {"/*",         "/home/*",        "/media/*",    "/mnt/*",
                                           "/usr/local", "/usr/local/var", "/var/lib",    "/var/local",
                                           "/var/opt",   "/var/spool",     POINT_PRIVATE, NULL};
    const char *const *pattern = patterns;
    while (*pattern && fnmatch(*pattern, directory, FNM_PATHNAME) != 0) pattern++;
    return *pattern;
}

static bool is_file(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 && !S_ISDIR(st.st_mode);
}

/* Returns the highest part of the path that could be a further mount point, or else the whole path. */
static char *directory_of(const struct service_plan *p, const char *path)
{
    for (const char *end = path + 1;; end++) {
        end += strcspn(end, "/");
        char *directory = str_printf("%.*s", (int)(end - path), path);
        if (!*end || !end[1] || !(is_of_many_programs(directory) || has_point(p, directory))) return directory;
        free(directory);
    }
}

/* A directory that the service merely uses may have its program, and the mount points within it the data. */
static char *judge(const struct service_plan *p, const struct unit_list *settled, const char *path, bool is_written)
{
    SCOPED_TEXT meant = outside_real_path(&p->units, path);
    char real[PATH_MAX];
    if (outside_is_within(meant, settled) || (!realpath(meant, real) && !point_resolve(meant, real))) return NULL;
    if (outside_is_within(real, settled) || outside_is_of_system(real)) return NULL;
    return is_written || !has_point(p, real) ? directory_of(p, real) : NULL;
}

/* RequiresMountsFor includes the working directory. */
static char *find_named(const struct service_plan *p, const struct unit_list *settled, size_t unit)
{
    SCOPED_UNITS written = units_words(p->units.shown, unit, "ReadWritePaths BindPaths");
    SCOPED_UNITS used = units_words(p->units.shown, unit, "RequiresMountsFor");
    char *found = NULL;
    for (size_t i = 0; !found && i < written.n; i++) {
        char *path = written.v[i] + strspn(written.v[i], "-+");
        found = judge(p, settled, strsep(&path, ":"), true);
    }
    /* A mount unit requires the directories above its own. */
    for (size_t i = 0; !found && i < used.n && !unit_is(p->units.all.v[unit], ".mount"); i++)
        found = judge(p, settled, used.v[i], false);
    return found;
}

static char *find_argument(const struct service_plan *p, const struct unit_list *settled)
{
    SCOPED_TEXT words = str_printf("%s", p->commands ? p->commands : "");
    char *found = NULL;
    for (char *rest = words, *word; !found && (word = strsep(&rest, " \n=\"'"));)
        if (word[0] == '/' && access(word, F_OK) == 0 && !is_file(word)) found = judge(p, settled, word, false);
    return found;
}

char *outside_find(const struct service_plan *p, enum outside_evidence evidence)
{
    SCOPED_UNITS settled = outside_settled(&p->settings), files = {0}, workplaces = {0};
    SCOPED_TEXT record = str_printf("/run/quorumfs-volume/%s/" OUTSIDE_RECORD, p->request->name);
    char *found = NULL;
    if (evidence >= OUTSIDE_USED) note_processes(&files, &workplaces, &settled, &p->units.all);
    outside_note_recorded(&files, &settled, record);
    for (size_t i = 0; evidence == OUTSIDE_NAMED && !found && i < p->units.all.n; i++)
        found = find_named(p, &settled, i);
    if (evidence == OUTSIDE_NAMED && !found) found = find_argument(p, &settled);
    for (size_t i = 0; !found && i < workplaces.n; i++) found = judge(p, &settled, workplaces.v[i], false);
    return found || !files.n ? found : directory_of(p, files.v[0]);
}

/* ---- refusals ---- */

/* --mountpoint replaces the mount points that were not given. */
int outside_refuse(const struct service_plan *p, const char *directory)
{
    SCOPED_BUF options = {0};
    const bool keeps = !p->request->points.n && (p->wanted.settings.n || bare_point_has_files(p->resolved.v[0]));
    const bool can_move = !is_file(directory) && !has_point(p, directory);
    for (size_t i = 0; keeps && i < p->points.n; i++) text_shell_option(&options, "--mountpoint", p->points.v[i]);
    text_shell_option(&options, "--mountpoint", directory);
    SCOPED_TEXT step = can_move ? str_printf("add `%s`, or", (const char *)options.p + 1)
                                : str_printf("let it keep that data in a mount point, or add");
    return fail(EXIT_USAGE,
                "the service seems to keep data in %s, which would not move; %s%s `--local %s` if each machine may "
                "have its own",
                text_show(slice_str(directory)).text, p->is_held ? "stop the service, and " : "", step,
                text_word(directory).text);
}

/* mount_table_locate() does not wait for a cluster that is down. */
static bool leads_outside(const char *link, const struct unit_list *settled, char target[PATH_MAX])
{
    return !mount_table_locate(link, &(struct mount_entry){0}, target) && realpath(link, target) &&
           !outside_is_within(target, settled);
}

int outside_refuse_links(const struct service_plan *p)
{
    SCOPED_UNITS settled = outside_settled(&p->settings);
    char target[PATH_MAX];
    int code = EXIT_OK;
    for (size_t i = 0; !code && i < p->resolved.n; i++) {
        FTS *walk = local_walk(p->resolved.v[i]);
        for (const FTSENT *e; !code && walk && (e = fts_read(walk));)
            if (e->fts_info == FTS_SL && leads_outside(e->fts_path, &settled, target))
                code = fail(EXIT_FAILED,
                            "the link %s leads to %s, which would not move; replace the link with that, or give its "
                            "directory to --mountpoint or --local too",
                            text_show(slice_str(e->fts_path)).text, text_show(slice_str(target)).text);
        if (walk) fts_close(walk);
    }
    return code;
}
