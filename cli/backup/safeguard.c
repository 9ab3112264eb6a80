/* safeguard.c - see safeguard.h. */
#include "cli/backup/safeguard.h"

#include <sys/stat.h>

#include "admin/client/identities/identity.h"
#include "base/format.h"
#include "base/scoped.h"
#include "cli/backup/catalog.h"
#include "kv/proto/unscheduled.h"
#include "kv/proto/service.h"
#include "kv/proto/standby.h"
#include "util/text.h"

/* ---- services ---- */

/* A confined identity may not ask, and is kept out only while the service holds the volume. */
int safeguard_volume(struct cli_client *client, uint64_t timeout_ms, uint64_t volume)
{
    SCOPED_BUF reply = {0};
    struct kv_service service;
    if (cli_identity_volume()[0]) return 0;
    const int err =
        cli_call(client, &(struct kv_op){.code = KV_SERVICE_LIST, .ino = volume - 1}, timeout_ms, NULL, &reply);
    if (err < 0) return catalog_failed(err, "look for the service of the volume");
    struct reader in = reader_of(buf_slice(&reply));
    const bool found = kv_service_next(&in, &service);
    if (in.bad) return catalog_failed(QE_FRAME, "look for the service of the volume");
    if (!found || service.volume != volume || !service.count || service.is_stopped || service.is_standby) return 0;
    SCOPED_TEXT path = str_printf("/%.*s", (int)service.key.n, (const char *)service.key.p);
    return fail(EXIT_FAILED,
                "nothing has been changed, because the service %s has not been stopped; first run "
                "`quorumfs service stop %s`",
                text_show(service.name).text, text_word(path).text);
}

int safeguard_path(struct cli_client *client, uint64_t timeout_ms, const char *path)
{
    struct backup_cmd cmd = {.loop = client->loop, .kv = client->kv, .timeout_ms = timeout_ms};
    struct fs_attr root;
    if (backup_find(&cmd, NULL, path, &root, NULL) == 0) return safeguard_volume(client, timeout_ms, root.ino);
    return cmd.err == -ETIMEDOUT ? catalog_cmd_failed(&cmd, client) : 0;
}

/* ---- the other site ---- */

/* A promoted cluster remembers its last copy. */
int safeguard_other_site(struct volumes *v, const char *path)
{
    SCOPED_BUF entry = {0}, reply = {0};
    struct kv_volume found;
    struct kv_site_status site;
    struct kv_reply root;
    if (volumes_fetch_one(v, path, &entry, &found) || !found.volume.no_standby) return 0;
    const struct kv_op attributes = {.code = KV_GETATTR, .ino = found.volume.id};
    int err = cli_call(&v->client, &attributes, v->timeout_ms, &root, NULL);
    if (!err) err = cli_call(&v->client, &(struct kv_op){.code = KV_STANDBY_STATUS}, v->timeout_ms, NULL, &reply);
    if (err) return catalog_failed(err, "look for another site");
    struct reader in = reader_of(buf_slice(&reply));
    kv_site_status_decode(&in, &site);
    const struct kv_snapshot_ref copied = site.state.progress.origin;
    if (site.state.role != KV_SITE_PRIMARY || !copied.id || root.attr.btime > copied.time) return 0;
    return fail(EXIT_FAILED,
                "nothing was deleted, because %s has --no-standby, and the former source may have files of its own "
                "there. As a standby, it would stop copying rather than lose them. Add --force if that site is gone, "
                "or if `quorumfs volume list` shows no files there",
                text_show(slice_str(path)).text);
}

/* ---- the way back ---- */

static bool is_file_else_push(void *pending, struct slice name, const struct fs_attr *attr)
{
    if (S_ISDIR(attr->mode)) put_u64(pending, attr->ino);
    return !S_ISDIR(attr->mode);
}

int safeguard_has_file(struct cli_client *client, uint64_t timeout_ms, uint64_t directory)
{
    SCOPED_BUF pending = {0};
    int found = 0;
    for (put_u64(&pending, directory); pending.n && !found;) {
        pending.n -= sizeof directory;
        found = scope_find_entry(client, timeout_ms, load_u64(pending.p + pending.n), is_file_else_push, &pending);
        if (found == -ENOENT || found == -ESTALE) found = 0;
    }
    return found;
}

/* Returns 1, 0 or an error. */
static int has_files(struct cli_client *client, uint64_t timeout_ms, uint64_t tag, uint64_t volume)
{
    const struct kv_op omitted = kv_op_unscheduled(volume, tag);
    SCOPED_BUF ids = {0};
    const int err = cli_call(client, &omitted, timeout_ms, NULL, &ids);
    if (err) return err == -ENOENT || err == -ESTALE ? 0 : err;
    return kv_unscheduled_has(buf_slice(&ids), volume) ? 0 : safeguard_has_file(client, timeout_ms, volume | tag);
}

int safeguard_find_copy(struct cli_client *client, uint64_t timeout_ms, struct scope *scope,
                        const struct fs_volume *volume, struct buf *out)
{
    struct catalog catalog = {0};
    char date[IO_DATE_MAX], path[PATH_MAX];
    int code = volume->no_snapshots ? 0 : catalog_load(&catalog, client, timeout_ms, 0);
    for (size_t i = catalog.count; !code && !out->n && i-- > 0;) {
        const struct fs_snapshot *s = &catalog.snapshots[i];
        const int found = has_files(client, timeout_ms, fs_snapshot_tag(s->id), volume->id);
        const int err = found > 0 ? scope_path_of(scope, volume->id | fs_snapshot_tag(s->id), path) : found;
        if (err < 0) code = catalog_failed(err, "look for a snapshot that has the volume");
        if (found > 0 && !code)
            buf_printf(out, "'%s' of %s, at %s", text_show(s->name).text, io_date(s->time / (int64_t)NS_PER_S, date),
                       text_show(slice_str(path)).text);
    }
    catalog_free(&catalog);
    return code;
}
