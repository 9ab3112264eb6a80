/* resolve.c - see resolve.h. */
#include "cli/backup/resolve.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "admin/hold/hold.h"
#include "base/format.h"
#include "base/scoped.h"
#include "kv/path.h"

#define LINKS_MAX 40u /* as in Linux */

struct walk {
    const struct resolver *r;
    resolve_link_fn *read_link; /* takes the place of `r` */
    const char *given;
    bool local; /* `done` is a path of this machine, not of the cluster */
    unsigned links;
    char done[PATH_MAX]; /* "/a/b", or "" for the root */
};

struct catalog_list {
    struct catalog catalog;
    struct catalog_list *next;
};

int resolver_open(struct resolver *r, struct scope *scope, struct cli_client *client, struct backup_cmd *cmd)
{
    *r = (struct resolver){scope, client, cmd, xcalloc(1, sizeof *r->catalogs)};
    cmd->loop = client->loop;
    cmd->kv = client->kv;
    cmd->holds = holds_new(cmd->loop, cmd->kv, cmd->timeout_ms);
    const int code = catalog_load(&r->catalogs->catalog, client, cmd->timeout_ms, 0);
    r->catalogs->catalog.scope = scope;
    return code;
}

void resolver_free(struct resolver *r)
{
    if (r->cmd) holds_free(r->cmd->holds);
    for (struct catalog_list *first; (first = r->catalogs); free(first)) {
        r->catalogs = first->next;
        catalog_free(&first->catalog);
    }
}

int resolver_catalog(const struct resolver *r, const char *path, const struct catalog **out)
{
    struct volume_snapshots own;
    struct catalog_list **at = &r->catalogs->next;
    while (*at && !kv_path_contains((*at)->catalog.of_volume.history.key, slice_str(path + (path[0] == '/'))))
        at = &(*at)->next;
    *out = *at ? &(*at)->catalog : &r->catalogs->catalog;
    if (*at) return 0;
    const int err = volume_snapshots_fetch(r->client, r->cmd->timeout_ms, 0, path, &own);
    const bool has_own = own.history.count > 0;
    volume_snapshots_free(&own);
    if (!has_own) return err && err != -EACCES ? catalog_failed(err, "list the snapshots") : 0;
    *at = xcalloc(1, sizeof **at);
    *out = &(*at)->catalog;
    const int code = catalog_load_for(&(*at)->catalog, r->client, r->cmd->timeout_ms, path);
    (*at)->catalog.scope = r->scope;
    if (!code && (*out)->of_volume.history.key.n) return 0;
    catalog_free(&(*at)->catalog);
    free(*at);
    *at = NULL;
    *out = &r->catalogs->catalog;
    return code;
}

char *resolve_absolute(const char *given)
{
    char cwd[PATH_MAX];
    if (given[0] == '/') return str_printf("%s", given);
    const char *start = getcwd(cwd, sizeof cwd) ? cwd : getenv("PWD");
    return str_printf("%s/%s", start && start[0] == '/' ? start : "", given);
}

/* These functions leave `target` empty if the path is not a symbolic link. */
static int read_cluster_link(const struct resolver *r, const char *path, struct buf *target)
{
    struct fs_attr attr;
    int err = backup_find(r->cmd, NULL, path, &attr, target);
    const struct catalog *catalog = NULL;
    const int code = err == -ENOENT ? resolver_catalog(r, path, &catalog) : 0;
    if (code) return code;
    for (size_t i = catalog ? catalog->count : 0; err == -ENOENT && i-- > 0;)
        err = backup_find(r->cmd, &catalog->snapshots[i], path, &attr, target);
    return r->cmd->err ? catalog_cmd_failed(r->cmd, r->client) : 0;
}

static int read_link(struct walk *w, struct buf *target)
{
    char text[PATH_MAX];
    struct mount_entry mount;
    if (!w->r) {
        w->read_link(w->done, target);
        return 0;
    }
    if (!w->local) return read_cluster_link(w->r, w->done, target);
    int code = mount_table_find(w->done, &mount) ? scope_locate(w->r->scope, w->done, text) : SCOPE_ELSEWHERE;
    if (code != SCOPE_ELSEWHERE) return code ? code : read_cluster_link(w->r, text, target);
    ssize_t length = readlink(w->done, text, sizeof text);
    if (length > 0) buf_append(target, text, (size_t)length);
    return 0;
}

/* With `is_last`, the path's last component is the object itself, unless a slash follows it. */
static int follow(struct walk *w, struct slice path, bool is_last)
{
    int code = 0;
    bool keeps_last = is_last && path.n && path.p[path.n - 1] != '/';
    if (path.n && path.p[0] == '/') w->done[0] = '\0';
    while (path.n && !code) {
        struct slice name = kv_path_next(&path);
        SCOPED_BUF target = {0};
        size_t used = strlen(w->done);
        if (name.n == 0 || slice_eq(name, slice_str("."))) continue;
        if (slice_eq(name, slice_str(".."))) {
            if (used) *strrchr(w->done, '/') = '\0';
            continue;
        }
        if (used + 1 + name.n >= PATH_MAX) return fail(EXIT_FAILED, "the path '%s' is too long", w->given);
        snprintf(w->done + used, PATH_MAX - used, "/%.*s", (int)name.n, (const char *)name.p);
        if (path.n || !keeps_last) code = read_link(w, &target);
        if (target.n && ++w->links > LINKS_MAX)
            code = fail(EXIT_FAILED, "the symbolic links in '%s' form a loop", w->given);
        if (!code && target.n && target.p[0] == '/' && !w->local)
            code = fail(EXIT_FAILED, "%s is a symbolic link to an absolute path; give the path in a mount", w->done);
        if (!code && target.n) {
            w->done[used] = '\0';
            code = follow(w, buf_slice(&target), false);
        }
    }
    return code;
}

int resolve_local(const char *given, resolve_link_fn *reader, char out[PATH_MAX])
{
    struct walk w = {.read_link = reader, .given = given, .local = true};
    SCOPED_TEXT absolute = resolve_absolute(given);
    int code = follow(&w, slice_str(absolute), true);
    snprintf(out, PATH_MAX, "%s", w.done[0] ? w.done : "/");
    return code;
}

int resolve_path(const struct resolver *r, const char *given, char out[PATH_MAX])
{
    struct walk w = {.r = r, .given = given, .local = true};
    SCOPED_TEXT absolute = resolve_absolute(given);
    int code = follow(&w, slice_str(absolute), true);
    if (!code) code = scope_locate(r->scope, w.done[0] ? w.done : "/", out);
    if (code == SCOPE_ELSEWHERE && w.links && scope_locate(r->scope, given, out) != SCOPE_ELSEWHERE)
        return fail(EXIT_FAILED, "'%s' leads to %s, which is not in the cluster", given, w.done);
    if (code == SCOPE_ELSEWHERE) {
        SCOPED_TEXT rooted = str_printf("%s/%s", r->scope->root, given);
        w = (struct walk){.r = r, .given = given};
        code = follow(&w, slice_str(rooted), true);
        if (!code && !kv_path_contains(slice_str(r->scope->root), slice_str(w.done)))
            code = fail(EXIT_FAILED, "'%s' leads out of %s, where this command's paths start", given, r->scope->root);
        memcpy(out, w.done, PATH_MAX);
        if (!code) code = scope_follow_standby(r->scope, out);
    }
    if (!code && !out[0]) memcpy(out, "/", sizeof "/");
    return code;
}
