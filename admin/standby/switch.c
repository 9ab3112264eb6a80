/* switch.c - the commands that change the role of a cluster. Each can be repeated. See commands.h. */
#include <stdlib.h>

#include "admin/client/enroll.h"
#include "admin/client/volumes.h"
#include "admin/standby/commands.h"
#include "util/text.h"

#define PUSH_TOKEN_MS  ((uint64_t)24 * TOKEN_LIFE_MS) /* The last transfer may be slow. */
#define DEAD_SOURCE_MS 5000U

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
        if (entry.volume.no_snapshots && entry.volume.used.files)
            code = fail(
                EXIT_FAILED,
                "no snapshot has the files of the volume /%s; copy them elsewhere if you need them, and add --force",
                text_show(entry.key).text);
    buf_free(&entries);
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
    int err = standby_stop_writes(&own->site.handle, op, &silent);
    for (struct reader in = reader_of(buf_slice(&silent)); was_primary && reader_left(&in) && !in.bad;)
        fail(EXIT_OK, "warning: the write-back mount %s has not responded, so its last changes may be missing",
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
    if (!code) code = token_create(&own->cluster, &wish, ENROLL_TIMEOUT_MS, &token, &text);
    if (!code)
        code = stop_writes(
            own, &(struct kv_op){.code = KV_STANDBY_DEMOTE, .name = slice_of(token.grant.id, TOKEN_ID_BYTES)});
    if (!code) {
        fputs("At the other site, run `quorumfs standby promote`. To make this cluster its standby, then run\n"
              "`quorumfs standby push TOKEN` there, within a day, with this token:\n",
              stderr);
        puts(text);
    }
    free(text);
    return code;
}

/* ---- following and pushing ---- */

static bool lists(const struct buf *standbys, const struct token *token)
{
    const struct kv_standby *standby;
    for (size_t i = 0; (standby = standby_at(standbys, i)); i++)
        if (memcmp(standby->machine, token->grant.id, TOKEN_ID_BYTES) == 0) return true;
    return false;
}

static bool names_pusher(const struct kv_site_status *status, const struct token *token)
{
    return memcmp(status->state.pusher, token->grant.id, TOKEN_ID_BYTES) == 0;
}

static int refuse_token(const struct pairing_request *request)
{
    return fail(EXIT_FAILED, "this command needs the token that `quorumfs %s` prints on the other cluster",
                request->pushes ? "standby demote" : "token create --standby");
}

static bool has_wrong_role(const struct token *token)
{
    return token->grant.role != ROLE_READ_ONLY || token->grant.volume[0];
}

/* Prepares the pairing, and checks that the other cluster has made the token for this purpose. */
static int prepare(const char *home, const struct pairing_request *request, struct pairing *pairing)
{
    struct site remote;
    struct kv_site_status status;
    struct buf standbys = {0};
    int code = pairing_prepare(home, request, pairing);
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
    int code = prepare(home, request, &pairing);
    if (!code) code = pairing_connect(&pairing, &remote, &own->site, &link);
    if (code) return code;
    code = standby_link_failed(&link, standby_check(&link));
    if (!code)
        code = request->pushes ? start_pushing(own, &remote, &pairing)
                               : stop_writes(own, &(struct kv_op){.code = KV_STANDBY_FOLLOW});
    if (!code) code = standby_link_failed(&link, standby_announce(&link));
    site_close(&remote);
    if (!code) code = pairing_install(home, &pairing);
    if (!code)
        printf("standby: copying in the background; `quorumfs standby sync%s` waits for it\n", machine_option(&m).text);
    return code;
}

int standby_run_follow(struct own_site *own, const struct pairing_request *request, bool force)
{
    int code = own->status.state.role == KV_SITE_PRIMARY && !force ? refuse_excluded_files(own) : EXIT_OK;
    return code ? code : pair(own, request);
}

int standby_run_push(struct own_site *own, const struct pairing_request *request)
{
    if (own->status.state.role != KV_SITE_STANDBY) return pair(own, request);
    return fail(EXIT_FAILED, "this cluster is still a standby; run `quorumfs standby promote` first");
}

/* ---- a new standby ---- */

static int prepare_machine(const struct machine *m, const void *request)
{
    struct pairing pairing;
    return prepare(m->dir, request, &pairing);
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
                    "`quorumfs standby follow TOKEN%s`",
                    machine_subject(&m), machine_option(&m).text);
    if (in_use) code = pairing_prepare(m.dir, request, &pairing);
    setup->standby = (struct setup_standby){prepare_machine, follow_with_new_cluster, request};
    return code ? code : setup_run(setup);
}

/* ---- promotion ---- */

/* A source that cannot be reached may have been switched off after its last snapshot arrived. */
static int fetch_last_snapshot(struct own_site *own, struct pairing *pairing)
{
    struct site remote;
    struct standby_link link;
    struct kv_site_status source;
    int code = pairing_connect(pairing, &remote, &own->site, &link);
    if (code) return code;
    remote.patience_ms = DEAD_SOURCE_MS;
    bool reached = standby_site_status(&remote.handle, &source, NULL) == 0;
    if (reached && source.state.role != KV_SITE_DEMOTED)
        code =
            fail(EXIT_FAILED,
                 "the source has not been demoted; run `quorumfs standby demote` there first, or add --force to go on "
                 "without its newer changes");
    else if (reached)
        code = standby_await(pairing, &link);
    site_close(&remote);
    return code;
}

static int promotion_failed(struct own_site *own, int err, const char *as_of)
{
    if (err == -ENODATA)
        return fail(EXIT_FAILED,
                    "the first copy is not complete, so there is nothing to promote; see `quorumfs status`");
    if (err != -EPERM) return site_failed(&own->site, err, "promote the cluster");
    if (own->status.state.role == KV_SITE_DEMOTED)
        return fail(EXIT_FAILED,
                    "this cluster was demoted; if its standby has not been promoted, add --force to undo that");
    return fail(EXIT_FAILED,
                "the source may have changes from after %s; run `quorumfs standby demote` and `quorumfs standby sync` "
                "there, or add --force if it is lost",
                as_of);
}

int standby_run_promote(struct own_site *own, bool force)
{
    const struct kv_site_state *state = &own->status.state;
    const char *home = own->cluster.dir;
    struct pairing pairing;
    char as_of[IO_DATE_MAX];
    bool pulls = pairing_exists(home) && pairing_load(home, &pairing) == EXIT_OK && !pairing.pushes;
    int code = pulls && !force && state->role == KV_SITE_STANDBY ? fetch_last_snapshot(own, &pairing) : EXIT_OK;
    if (!code) code = own_site_refresh(own);
    if (code) return code;
    io_date((state->progress.origin.id ? state->progress.as_of : state->base.time) / (int64_t)NS_PER_S, as_of);
    int err = standby_promote(&own->site.handle, force);
    if (err && err != -EALREADY) return promotion_failed(own, err, as_of);
    if (state->progress.skipped)
        fail(EXIT_OK, "warning: the source could not read parts of some files; the node's log names them");
    if (err)
        puts("this cluster already accepts changes");
    else
        printf("promoted: this cluster accepts changes, and has the files of %s\n"
               "Add machines and clients with `quorumfs token create` and `quorumfs join`.\n",
               as_of);
    return pulls ? pairing_remove(home) : EXIT_OK;
}
