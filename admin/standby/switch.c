/* switch.c - the commands that make a cluster stop accepting changes. Each can be repeated. See commands.h. */
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "admin/client/host/kept_pages.h"
#include "admin/client/identities/enroll.h"
#include "admin/client/volumes.h"
#include "admin/client/words.h"
#include "admin/standby/commands.h"
#include "base/format.h"
#include "base/scoped.h"
#include "util/text.h"

#define PUSH_TOKEN_MS ((uint64_t)24 * TOKEN_LIFE_MS) /* The last transfer may be slow. */
#define WITHDRAWAL_MS 1000U                          /* It revokes the identity, so no reply may come. */

/* ---- the end of writing ---- */

static int refuse_excluded_files(struct own_site *own)
{
    struct volumes volumes = {.timeout_ms = SITE_PATIENCE_MS};
    struct kv_volume entry;
    struct buf entries = {0};
    cli_client_open(&volumes.client, &own->cluster, "standby");
    int code = site_failed(&own->site, volumes_fetch(&volumes, &entries), "list the volumes");
    cli_client_close(&volumes.client);
    for (struct reader in = reader_of(buf_slice(&entries)); kv_volume_next(&in, &entry);)
        if (entry.volume.no_standby && entry.volume.used.files && !entry.volume.no_snapshots)
            notice(
                "note: the volume /%s has --no-standby, so its files stay here, and the other site does not have them",
                text_show(entry.key).text);
        else if (entry.volume.no_snapshots && entry.volume.used.files)
            code = fail(
                EXIT_FAILED,
                "no snapshot has the files of the volume /%s; copy them elsewhere if you need them, and add --force",
                text_show(entry.key).text);
    buf_free(&entries);
    return code;
}

/* A demotion ends the exclusive mounts, so their programs could not save what they have in memory. */
static int refuse_running_services(struct own_site *own)
{
    struct cli_client client;
    struct kv_volume_holder holder;
    struct buf holders = {0};
    cli_client_open(&client, &own->cluster, "standby");
    int code =
        site_failed(&own->site, volumes_fetch_holders(&client, SITE_PATIENCE_MS, 0, &holders), "list the holders");
    cli_client_close(&client);
    for (struct reader in = reader_of(buf_slice(&holders)); kv_volume_holder_next(&in, &holder);) {
        char *path = str_printf("/%.*s", (int)holder.key.n, (const char *)holder.key.p);
        code = fail(EXIT_FAILED,
                    "the volume /%s is held by '%s', which could save nothing after a demotion; run `quorumfs service "
                    "stop %s` if it is a service, or else unmount it, or add --force",
                    text_show(holder.key).text, text_show(holder.mount).text, text_word(path).text);
        free(path);
    }
    buf_free(&holders);
    return code;
}

static int print_base(struct own_site *own, const char *sentence)
{
    struct kv_snapshot_summary summary;
    struct fs_snapshot snapshot;
    struct buf list = {0};
    const struct kv_op op = {.code = KV_SNAPSHOT_LIST, .off = own->status.state.base.id - 1};
    int err = standby_ask(&own->site.handle, &op, NULL, &list);
    struct reader in = reader_of(buf_slice(&list));
    if (kv_snapshot_summary_decode(&in, &summary) && kv_snapshot_next(&in, &snapshot))
        fprintf(stderr, "%s %s.\n", sentence, text_show(snapshot.name).text);
    buf_free(&list);
    return site_failed(&own->site, err, "list the snapshots");
}

static int stop_writes(struct own_site *own, const struct kv_op *op)
{
    struct buf silent = {0};
    bool was_primary = own->status.state.role == KV_SITE_PRIMARY;
    if (was_primary) kept_pages_warn(standby_waiter(&own->site.handle), "the last snapshot");
    int err = standby_stop_writes(&own->site.handle, op, &silent);
    for (struct reader in = reader_of(buf_slice(&silent)); was_primary && reader_left(&in) && !in.bad;)
        notice("warning: the write-back mount %s has not responded, so its last changes may be missing",
               text_show(get_slice16(&in)).text);
    buf_free(&silent);
    int code = err ? site_failed(&own->site, err, "make the cluster read-only") : own_site_refresh(own);
    if (code || !was_primary || !own->status.state.base.id) return code;
    return print_base(own, "This cluster no longer accepts changes. All its files, sent or not, are in the snapshot");
}

int standby_run_demote(struct own_site *own, bool force)
{
    const struct token_wish wish = {.role = ROLE_READ_ONLY, .life_ms = PUSH_TOKEN_MS};
    struct token token;
    char *text = NULL;
    bool checks = own->status.state.role == KV_SITE_PRIMARY && !force;
    if (checks && !own->standbys.n)
        return fail(EXIT_FAILED, "this cluster has no standby to take over; set one up with `quorumfs token create "
                                 "--standby`, or add --force");
    int code = checks ? refuse_excluded_files(own) : EXIT_OK;
    if (!code && checks) code = refuse_running_services(own);
    if (!code && checks && kept_pages_warn(standby_waiter(&own->site.handle), "the cluster"))
        code = fail(EXIT_FAILED, "a demoted cluster could never store that data; add --force to give it up");
    if (!code) code = token_create(&own->cluster, &wish, ENROLL_TIMEOUT_MS, &token, &text);
    if (!code)
        code = stop_writes(
            own, &(struct kv_op){.code = KV_STANDBY_DEMOTE, .name = slice_of(token.grant.id, TOKEN_ID_BYTES)});
    if (!code) {
        if (own->status.state.role == KV_SITE_DEMOTED) standby_review_successors(own, !force);
        fputs(own->status.state.role == KV_SITE_STANDBY
                  ? "This cluster is already a standby; for a switch, demote its source. Any earlier push has ended.\n"
                    "To let the source push, run `quorumfs standby push` there, within a day, with this token:\n"
                  : "At the other site, run `quorumfs standby promote`. To make this cluster its standby, then run\n"
                    "`quorumfs standby push` there, within a day, with this token:\n",
              stderr);
        puts(text);
    }
    free(text);
    return code;
}

/* ---- following and pushing ---- */

static bool lists(const struct buf *standbys, const struct token *token)
{
    return standby_of_machine(standbys, token->grant.id) != NULL;
}

static bool names_pusher(const struct kv_site_status *status, const struct token *token)
{
    return memcmp(status->state.pusher, token->grant.id, TOKEN_ID_BYTES) == 0;
}

static int refuse_token(const struct pairing_request *request)
{
    return fail(EXIT_FAILED, "this command needs the token that `%s` prints on the other cluster",
                pairing_token_command(request));
}

static bool has_wrong_role(const struct token *token)
{
    return token->grant.role != ROLE_READ_ONLY || token->grant.volume[0];
}

/* Prepares the pairing, and checks that the other cluster has made the token for this purpose. */
static int prepare(const char *home, struct standby_site *own, const struct pairing_request *request,
                   struct pairing *pairing)
{
    struct site remote;
    struct kv_site_status status;
    struct buf standbys = {0};
    int code = pairing_prepare(home, own, request, pairing);
    if (!code) code = pairing_connect(pairing, &remote, NULL, NULL);
    if (code) return code;
    code = site_failed(&remote, standby_site_status(&remote.handle, &status, &standbys), "check the token");
    site_close(&remote);
    if (!code && !(request->pushes ? names_pusher(&status, &request->token) : lists(&standbys, &request->token)))
        code = refuse_token(request);
    buf_free(&standbys);
    return code;
}

static int start_pushing(struct own_site *own, struct site *remote, const struct pairing *pairing)
{
    const struct kv_op op = {.code = KV_STANDBY_FOLLOW, .flags = KV_STANDBY_PUSHED};
    int code = standby_admit(own, pairing->settings.machine);
    return code
               ? code
               : site_failed(remote, standby_ask(&remote->handle, &op, NULL, NULL), "make the other cluster a standby");
}

static bool ask_space(struct standby_site *site, struct kv_statfs *out)
{
    struct buf reply = {0};
    bool known = standby_ask(site, &(struct kv_op){.code = KV_STATFS}, NULL, &reply) == 0 &&
                 kv_statfs_decode(buf_slice(&reply), out) == 0;
    buf_free(&reply);
    return known;
}

static uint64_t ask_omitted_bytes(struct standby_site *source)
{
    struct kv_op op = {.code = KV_VOLUME_LIST};
    struct kv_volume entry;
    uint64_t bytes = 0;
    for (bool more = true; more;) {
        SCOPED_BUF page = {0};
        more = standby_ask(source, &op, NULL, &page) == 0 && page.n;
        struct reader in = reader_of(buf_slice(&page));
        for (; more && kv_volume_next(&in, &entry); op.ino = entry.volume.id)
            bytes += entry.volume.no_standby || entry.volume.no_snapshots ? entry.volume.used.bytes : 0;
        more &= !in.bad;
    }
    return bytes;
}

/* Only a warning, because files that share their data count several times. */
static void warn_if_too_small(struct standby_link *link)
{
    struct kv_statfs source, standby;
    if (!ask_space(link->source, &source) || !ask_space(link->standby, &standby)) return;
    const struct kv_op stored = {.code = KV_STORED_BYTES};
    if (standby_ask(link->standby, &stored, &standby.used.bytes, NULL) == 0)
        standby_ask(link->source, &stored, &source.used.bytes, NULL);
    source.used.bytes -= min_u64(source.used.bytes, ask_omitted_bytes(link->source));
    uint64_t space = standby.avail + standby.used.bytes;
    if (space < source.used.bytes)
        notice(
            "warning: the standby is too small: it has space for %s, and the source has %s of files; add a disk to it "
            "with `quorumfs disk add`, or run `quorumfs volume set PATH --no-standby` on the source",
            sized(space).text, sized(source.used.bytes).text);
}

/* A machine runs one service. The new pairing has replaced the old row if both are for the same standby. */
static void warn_of_ended_push(struct own_site *own, const struct token *token)
{
    struct pairing earlier;
    if (own_site_refresh(own) || !own_site_pairing(own, &earlier) || !earlier.pushes) return;
    if (memcmp(earlier.settings.machine, token->grant.id, TOKEN_ID_BYTES) != 0)
        notice("warning: this machine no longer pushes to %s; push to it from another machine, or let it follow",
               text_show(slice_str(earlier.settings.name)).text);
}

/* This machine has had access to the other cluster since it used the token. An unrelated cluster gives that up. */
static int check_clusters(const struct pairing *pairing, struct standby_link *link, struct site *remote)
{
    int err = standby_check(link);
    if (err == QE_CLUSTER && link->pushes) pairing_withdraw(pairing);
    if (err == QE_CLUSTER && !link->pushes) {
        remote->patience_ms = WITHDRAWAL_MS;
        standby_resign(link);
    }
    return standby_link_failed(link, err);
}

static int pair(struct own_site *own, const struct pairing_request *request)
{
    const char *home = own->cluster.dir;
    struct machine m;
    struct pairing pairing;
    struct site remote;
    struct standby_link link;
    if (!home[0] || !machine_exists(home) || machine_load(home, &m) || !m.node.id)
        return fail(EXIT_FAILED, "run this on a node that `init` or `join` has set up, with its --dir if it has one");
    bool is_own =
        request->pushes ? names_pusher(&own->status, &request->token) : lists(&own->standbys, &request->token);
    if (is_own || has_wrong_role(&request->token)) return refuse_token(request);
    int code = prepare(home, &own->site.handle, request, &pairing);
    if (!code) code = pairing_connect(&pairing, &remote, &own->site, &link);
    if (code) return code;
    link.node = m.node.id;
    code = check_clusters(&pairing, &link, &remote);
    if (!code)
        code = request->pushes ? start_pushing(own, &remote, &pairing)
                               : stop_writes(own, &(struct kv_op){.code = KV_STANDBY_FOLLOW});
    if (!code) code = standby_link_failed(&link, standby_announce(&link));
    if (!code) warn_if_too_small(&link);
    site_close(&remote);
    if (!code) warn_of_ended_push(own, &request->token);
    if (!code) pairing_store(&pairing, &own->site.handle); /* After a failure, the service does that. */
    if (!code) code = pairing_install(home, &pairing);
    if (!code)
        printf("standby: copying in the background; `quorumfs standby sync%s` waits for it\n", machine_option(&m).text);
    return code;
}

/* Two commands would prepare their identities in the same directory. pair() explains a missing one. */
static int pair_exclusively(struct own_site *own, const struct pairing_request *request)
{
    int lock = open(machine_path(own->cluster.dir, MACHINE_TLS).text, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (lock < 0) return pair(own, request);
    if (flock(lock, LOCK_EX | LOCK_NB) && errno == EWOULDBLOCK) {
        notice("waiting for another `standby follow` or `standby push` on this machine");
        flock(lock, LOCK_EX);
    }
    int code = own_site_refresh(own);
    if (!code) code = pair(own, request);
    close(lock);
    return code;
}

int standby_run_follow(struct own_site *own, const struct pairing_request *request, bool force)
{
    int code = own->status.state.role == KV_SITE_PRIMARY && !force ? refuse_excluded_files(own) : EXIT_OK;
    return code ? code : pair_exclusively(own, request);
}

int standby_run_push(struct own_site *own, const struct pairing_request *request)
{
    if (own->status.state.role != KV_SITE_STANDBY) return pair_exclusively(own, request);
    return fail(EXIT_FAILED, "this cluster is still a standby; run `quorumfs standby promote` first");
}

/* ---- a new standby ---- */

static int prepare_machine(const struct machine *m, const void *request)
{
    struct pairing pairing;
    return prepare(m->dir, NULL, request, &pairing);
}

static int follow_with_new_cluster(const struct cluster *cluster, const void *request)
{
    struct own_site own;
    int code = own_site_open(&own, cluster, 0);
    if (!code) code = pair(&own, request);
    own_site_close(&own);
    return code;
}

int standby_run_init(struct setup_request *setup, const struct pairing_request *request)
{
    const char *home = setup->dir ? setup->dir : MACHINE_SYSTEM_DIR;
    struct machine m = {0};
    struct pairing pairing;
    if (has_wrong_role(&request->token)) return refuse_token(request);
    int code = machine_exists(home) ? machine_load(setup->dir, &m) : EXIT_OK;
    if (code) return code;
    bool in_use = m.stage > STAGE_STARTED && m.stage != STAGE_LEFT;
    if (in_use && !(pairing_has_token(home, &request->token) && (m.stage == STAGE_ENROLLED || pairing_exists(home))))
        return fail(EXIT_FAILED,
                    "%s already belongs to a cluster, and was left unchanged; to make that cluster a standby, run "
                    "`quorumfs standby follow%s`",
                    machine_subject(&m), machine_option(&m).text);
    if (in_use) code = pairing_prepare(m.dir, NULL, request, &pairing);
    const struct setup_standby steps = {prepare_machine, follow_with_new_cluster, request};
    struct setup_request with_steps = *setup;
    with_steps.standby = &steps;
    return code ? code : setup_run(&with_steps);
}
