/* catalog.c - see catalog.h. */
#include "cli/backup/catalog.h"

#include <stdlib.h>

#include "admin/client/address.h"
#include "admin/client/host/kept_pages.h"
#include "base/format.h"
#include "base/scoped.h"
#include "kv/proto/standby.h"
#include "kv/proto/unscheduled.h"
#include "util/text.h"

int catalog_failed(int err, const char *action)
{
    if (err == -ETIMEDOUT) return fail(EXIT_UNREACHABLE, NO_ANSWER_TEXT);
    if (err == -EACCES)
        return fail(EXIT_FAILED, "cannot %s: permission denied; use an identity with the role admin", action);
    if (err == QE_STANDBY)
        return fail(
            EXIT_FAILED,
            "cannot %s: a standby or a demoted cluster keeps its latest snapshot, and only a standby between two "
            "transfers can take one; see `quorumfs status`",
            action);
    if (err == -EROFS)
        return fail(EXIT_FAILED, "cannot %s: this identity is read-only; use one with the role read-write", action);
    return fail(EXIT_FAILED, "cannot %s: %s", action, err_text(err));
}

int catalog_failed_in(int err, uint64_t volume, const char *action)
{
    const char *cause = volume ? volume_snapshots_explain(err) : NULL;
    return cause ? fail(EXIT_FAILED, "cannot %s: %s", action, cause) : catalog_failed(err, action);
}

/* Appends one page to `encoded`. Returns the number of its snapshots, or an error. */
static int load_page(struct catalog *catalog, struct cli_client *client, uint64_t timeout_ms, uint32_t *after,
                     struct buf *encoded)
{
    SCOPED_BUF page = {0};
    int count = cli_call(client, &(struct kv_op){.code = KV_SNAPSHOT_LIST, .off = *after}, timeout_ms, NULL, &page);
    struct reader in = reader_of(buf_slice(&page));
    if (count == 0 && kv_snapshot_summary_decode(&in, &catalog->summary)) {
        put_bytes(encoded, slice_of(in.p, reader_left(&in)));
        for (struct fs_snapshot snapshot; kv_snapshot_next(&in, &snapshot); count++) *after = snapshot.id;
    }
    return count >= 0 && in.bad ? QE_FRAME : count;
}

/* Replaces the catalog's snapshots by a copy of the list, which is an array of struct fs_snapshot, and frees that. */
static void adopt(struct catalog *catalog, struct buf *list)
{
    const struct fs_snapshot *old = (const struct fs_snapshot *)list->p;
    size_t count = list->n / sizeof *old, bytes = list->n + sizeof *old;
    for (size_t i = 0; i < count; i++) bytes += old[i].name.n;
    struct fs_snapshot *all = xcalloc(1, bytes);
    uint8_t *name = (uint8_t *)(all + count + 1);
    for (size_t i = 0; i < count; name += all[i++].name.n) {
        all[i] = old[i];
        all[i].name.p = memcpy(name, old[i].name.p, old[i].name.n);
    }
    free(catalog->snapshots);
    catalog->snapshots = all;
    catalog->count = count;
    buf_free(list);
}

static int load_after(struct catalog *catalog, struct cli_client *client, uint64_t timeout_ms, uint32_t after)
{
    struct buf encoded = {0}, list = {0};
    int count = KV_SNAPSHOT_PAGE;
    *catalog = (struct catalog){0};
    while (count == KV_SNAPSHOT_PAGE) count = load_page(catalog, client, timeout_ms, &after, &encoded);
    struct reader in = reader_of(buf_slice(&encoded));
    for (struct fs_snapshot s; count >= 0 && kv_snapshot_next(&in, &s);) buf_append(&list, &s, sizeof s);
    adopt(catalog, &list);
    buf_free(&encoded);
    return count < 0 ? count : 0;
}

int catalog_load(struct catalog *catalog, struct cli_client *client, uint64_t timeout_ms, uint32_t after)
{
    const int err = load_after(catalog, client, timeout_ms, after);
    return err ? catalog_failed(err, "list the snapshots") : 0;
}

static void find_rivals(struct catalog *catalog, struct cli_client *client, uint64_t timeout_ms)
{
    for (const struct fs_snapshot *s = catalog->snapshots; s < catalog->snapshots + catalog->count; s++) {
        const struct fs_snapshot *own = s->volume ? NULL : volume_snapshots_find(&catalog->of_volume, s->name);
        if (!own || kv_snapshots_are_twins(own, s)) continue;
        const struct kv_op op = kv_op_unscheduled(own->volume, fs_snapshot_tag(s->id));
        SCOPED_BUF omitted = {0};
        cli_call(client, &op, timeout_ms, NULL, &omitted); /* After a failure, the name is refused. */
        if (!kv_unscheduled_has(buf_slice(&omitted), own->volume)) put_u32(&catalog->rivals, s->id);
    }
}

/* A confined identity is refused the list of any other volume, and the command then fails when it uses the path. */
int catalog_load_for(struct catalog *catalog, struct cli_client *client, uint64_t timeout_ms, const char *path)
{
    const struct volume_snapshots *own = &catalog->of_volume;
    int code = catalog_load(catalog, client, timeout_ms, 0);
    if (code) return code;
    int err = volume_snapshots_fetch(client, timeout_ms, 0, path, &catalog->of_volume);
    if (err && err != -EACCES) return catalog_failed(err, "list the snapshots");
    struct buf list = {0};
    volume_snapshots_merge(own, catalog->snapshots, catalog->count, &list);
    adopt(catalog, &list);
    find_rivals(catalog, client, timeout_ms);
    return 0;
}

/* ---- names ---- */

/* With `in_volume`, a snapshot of the volume is preferred, and otherwise ignored. */
static const struct fs_snapshot *look_up(const struct catalog *catalog, struct slice name, bool in_volume)
{
    const struct fs_snapshot *found = NULL;
    for (const struct fs_snapshot *s = catalog->snapshots; s < catalog->snapshots + catalog->count; s++)
        if (slice_eq(s->name, name) && (s->volume ? in_volume : !found)) found = s;
    return found;
}

/* Returns the cluster's snapshot of this name if it is a rival, and otherwise NULL. */
static const struct fs_snapshot *rival_named(const struct catalog *catalog, struct slice name)
{
    const struct fs_snapshot *of_cluster = look_up(catalog, name, false);
    for (struct reader in = reader_of(buf_slice(&catalog->rivals)); of_cluster && reader_left(&in);)
        if (get_u32(&in) == of_cluster->id) return of_cluster;
    return NULL;
}

static void put_path(struct buf *out, struct slice volume_key, const struct fs_snapshot *s)
{
    if (s->volume) buf_printf(out, "/%.*s", (int)volume_key.n, (const char *)volume_key.p);
    buf_printf(out, "/" KV_SNAPSHOTS_NAME "/%.*s", (int)s->name.n, (const char *)s->name.p);
}

static void describe(struct buf *out, struct slice volume_key, const struct fs_snapshot *s)
{
    char date[IO_DATE_MAX];
    SCOPED_BUF path = {0};
    put_path(&path, volume_key, s);
    buf_printf(out, "the %s's of %s is ", s->volume ? "volume" : "cluster", io_date(s->time / (int64_t)NS_PER_S, date));
    text_shell_inline(out, (const char *)path.p);
}

char *catalog_name(const struct catalog *catalog, const struct fs_snapshot *s)
{
    const struct fs_snapshot *meant = look_up(catalog, s->name, true);
    struct buf path = {0};
    if (!meant || (meant->id == s->id && !rival_named(catalog, s->name)))
        return str_printf("%.*s", (int)s->name.n, (const char *)s->name.p);
    put_path(&path, catalog->of_volume.history.key, s);
    return (char *)path.p;
}

static int refuse_rivals(const struct catalog *catalog, const struct fs_snapshot *of_cluster)
{
    SCOPED_BUF own = {0}, other = {0};
    describe(&own, catalog->of_volume.history.key, look_up(catalog, of_cluster->name, true));
    describe(&other, catalog->of_volume.history.key, of_cluster);
    fail(EXIT_FAILED, "two snapshots are named '%s'; give the path of one in place of its name: %.*s, and %.*s",
         text_show(of_cluster->name).text, (int)own.n, (const char *)own.p, (int)other.n, (const char *)other.p);
    return EXIT_FAILED;
}

static int refuse_unknown(const struct catalog *catalog, const char *name)
{
    const struct kv_volume_history *history = &catalog->of_volume.history;
    if (history->count)
        return fail(EXIT_FAILED, "there is no snapshot named '%s'; see `quorumfs snapshot list --volume /%s`", name,
                    text_show(history->key).text);
    return fail(EXIT_FAILED, "there is no snapshot named '%s'; see `quorumfs snapshot list`", name);
}

int catalog_find_at(const struct catalog *catalog, const char *path, const char *name, const struct fs_snapshot **out)
{
    const struct slice key = catalog->of_volume.history.key;
    *out = look_up(catalog, slice_str(name), key.n && kv_path_contains(key, slice_str(path + (path[0] == '/'))));
    return *out ? 0 : refuse_unknown(catalog, name);
}

/* The path of another volume's snapshot must not fall back to the cluster's. */
static int find_by_path(const struct catalog *catalog, const char *given, const struct fs_snapshot **out)
{
    char located[PATH_MAX], path[PATH_MAX];
    const int code = catalog->scope ? scope_locate(catalog->scope, given, located) : SCOPE_ELSEWHERE;
    if (code && code != SCOPE_ELSEWHERE) return code;
    char *slash = cluster_path_normalize(code ? given : located, path) ? strrchr(path, '/') : NULL;
    if (slash) *slash = '\0';
    char *list = slash ? strrchr(path, '/') : NULL;
    const struct slice key = catalog->of_volume.history.key;
    if (!list || strcmp(list + 1, KV_SNAPSHOTS_NAME) != 0 ||
        (list > path && !(key.n && kv_path_contains(key, slice_str(path + 1)))))
        return refuse_unknown(catalog, given);
    return catalog_find_at(catalog, path, slash + 1, out);
}

int catalog_find(const struct catalog *catalog, const char *name, const struct fs_snapshot **out)
{
    const struct fs_snapshot *rival = rival_named(catalog, slice_str(name));
    *out = NULL;
    if (strchr(name, '/')) return find_by_path(catalog, name, out);
    if (rival) return refuse_rivals(catalog, rival);
    *out = look_up(catalog, slice_str(name), true);
    return *out ? 0 : refuse_unknown(catalog, name);
}

int catalog_check_name(struct cli_client *client, uint64_t timeout_ms, uint64_t volume, const char *name,
                       struct buf *rival)
{
    struct catalog others = {0};
    int err = volume ? load_after(&others, client, timeout_ms, 0)
                     : volume_snapshots_search(client, timeout_ms, slice_str(name), &others.of_volume);
    const struct fs_snapshot *found =
        volume ? look_up(&others, slice_str(name), false) : volume_snapshots_find(&others.of_volume, slice_str(name));
    if (found && rival) describe(rival, others.of_volume.history.key, found);
    catalog_free(&others);
    return found ? -EEXIST : err;
}

/* Returns 0 unless the cluster is a standby that has a copy. */
static uint32_t latest_copy(struct cli_client *client, uint64_t timeout_ms)
{
    struct kv_site_status status;
    SCOPED_BUF reply = {0};
    int err = cli_call(client, &(struct kv_op){.code = KV_STANDBY_STATUS}, timeout_ms, NULL, &reply);
    struct reader in = reader_of(buf_slice(&reply));
    kv_site_status_decode(&in, &status);
    return !err && !in.bad && status.state.role == KV_SITE_STANDBY ? status.state.base.id : 0;
}

int catalog_resolve(const struct catalog *catalog, struct cli_client *client, uint64_t timeout_ms, const char *name,
                    const struct fs_snapshot **out)
{
    uint32_t id = strcmp(name, KV_STANDBY_LATEST) == 0 ? latest_copy(client, timeout_ms) : 0;
    if (!id) return catalog_find(catalog, name, out);
    *out = catalog_by_id(catalog, id);
    return *out ? 0 : fail(EXIT_FAILED, "a new copy has just arrived; repeat the command");
}

const struct fs_snapshot *catalog_by_id(const struct catalog *catalog, uint32_t id)
{
    for (size_t i = 0; i < catalog->count; i++)
        if (catalog->snapshots[i].id == id) return &catalog->snapshots[i];
    return NULL;
}

void catalog_free(struct catalog *catalog)
{
    free(catalog->snapshots);
    buf_free(&catalog->rivals);
    volume_snapshots_free(&catalog->of_volume);
}

static void warn_of_silent_mounts(struct slice names)
{
    for (struct reader in = reader_of(names); reader_left(&in) && !in.bad;) {
        struct slice name = get_slice16(&in);
        char text[UINT8_MAX + 1] = "";
        for (size_t i = 0; i < min_u64(name.n, UINT8_MAX); i++) text[i] = (char)(name.p[i] < ' ' ? '?' : name.p[i]);
        notice("warning: the write-back mount '%s' does not respond, so the snapshot may lack its latest changes; "
               "create another one when that mount is back",
               text);
    }
}

static int take(struct cli_client *client, uint64_t timeout_ms, const char *name, struct kv_reply *reply,
                struct buf *silent)
{
    const struct kv_op create = {.code = KV_SNAPSHOT_TAKE, .name = slice_str(name)};
    int err = cli_call(client, &(struct kv_op){.code = KV_SNAPSHOT_PREPARE}, timeout_ms, reply, NULL);
    return err ? err : cli_call(client, &create, timeout_ms, reply, silent);
}

int catalog_create_in(struct cli_client *client, uint64_t timeout_ms, uint64_t volume, const char *name,
                      struct kv_reply *reply)
{
    SCOPED_BUF silent = {0};
    int err = volume ? volume_snapshots_take(client, timeout_ms, volume, slice_str(name), reply, &silent)
                     : take(client, timeout_ms, name, reply, &silent);
    if (!err) warn_of_silent_mounts(buf_slice(&silent));
    if (!err) kept_pages_warn(cli_waiter(client, timeout_ms), "the snapshot");
    return err;
}

int catalog_create_in_failed(int err, uint64_t volume, const char *name)
{
    if (err == -EEXIST) return fail(EXIT_FAILED, "a snapshot named '%s' exists already; choose another name", name);
    if (err == -EMLINK && !volume)
        return fail(EXIT_FAILED, "the limit is %u manual snapshots; delete one first", KV_SNAPSHOTS_PER_KIND);
    return catalog_failed_in(err, volume, "create a snapshot");
}

int catalog_delete(struct cli_client *client, uint64_t timeout_ms, const struct fs_snapshot *snapshot)
{
    if (snapshot->volume) return volume_snapshots_delete(client, timeout_ms, snapshot->volume, snapshot->name);
    return cli_call(client, &(struct kv_op){.code = KV_SNAPSHOT_DELETE, .name = snapshot->name}, timeout_ms, NULL,
                    NULL);
}

int catalog_cmd_failed(const struct backup_cmd *cmd, const struct cli_client *client)
{
    int rejected = cmd->kv ? kv_client_rejected(cmd->kv) : 0;
    if (rejected) return fail(EXIT_FAILED, "cannot connect to the cluster: %s", err_text(rejected));
    fail(EXIT_FAILED, "%s", cmd->message);
    if (cmd->err != -ETIMEDOUT) return EXIT_FAILED;
    cli_print_refusal(client);
    return catalog_failed(cmd->err, "");
}

static void on_signal(void *cmd, int signum) { backup_fail(cmd, -EINTR, "interrupted by SIG%s", sigabbrev_np(signum)); }

void catalog_cmd_interruptible(struct backup_cmd *cmd)
{
    io_on_signal(cmd->loop, SIGINT, on_signal, cmd);
    io_on_signal(cmd->loop, SIGTERM, on_signal, cmd);
}
