/* setup.c - `quorumfs init` and `quorumfs join`.
 *
 * Both first refuse everything that they can foresee, so that a mistake does not spend a token. They then go through
 * the stages of machine.h, and a repeated command continues at the stage that was recorded last. */
#include "admin/setup/setup.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "admin/client/admin.h"
#include "admin/client/reports/copies.h"
#include "admin/client/identities/enroll.h"
#include "admin/client/files.h"
#include "admin/client/zone_setting.h"
#include "admin/client/usual_schedule.h"
#include "admin/setup/host.h"
#include "admin/setup/identities.h"
#include "admin/setup/membership.h"
#include "admin/setup/replace.h"
#include "admin/setup/reuse.h"
#include "admin/setup/up.h"
#include "kv/proto/standby.h"
#include "mount/mount.h"
#include "admin/setup/clone.h"
#include "admin/setup/data.h"
#include "admin/setup/network.h"
#include "admin/setup/settings.h"
#include "admin/setup/stores.h"
#include "admin/setup/unmount.h"

#define MOUNT_ASK_MS   60000
#define MOUNT_PROBE_MS 1000
#define SCHEDULE_MS    60000
#define FIRST_TOKENS   2

/* ---- checks ---- */

static int check_role(const struct setup *s)
{
    const struct setup_request *r = &s->request;
    enum role role = s->machine.role;
    const char *option = r->address ? "--address" : r->data ? "--data" : r->http ? "--http" : NULL;
    if (!option)
        option = r->witness ? "--witness" : r->store_count ? "--store" : r->remove_store ? "--remove-store" : NULL;
    if (!option && r->zone) option = "--zone";
    if (option && role != ROLE_NODE)
        return usage_error(r->command, "%s does not apply: with the role %s, this machine runs no node", option,
                           identity_role_name(role));
    if (r->writeback && role == ROLE_READ_ONLY)
        return usage_error(r->command, "--writeback does not apply to a read-only token");
    if (r->no_mount && role != ROLE_NODE)
        return usage_error(r->command,
                           "--no-mount needs a token for a node: with the role %s, this machine only mounts",
                           identity_role_name(role));
    bool mounts = r->mount || !(r->no_mount || s->machine.no_mount);
    if (!mounts || access("/dev/fuse", R_OK | W_OK) == 0) return EXIT_OK;
    return fail(EXIT_FAILED, "mounting needs /dev/fuse: %s; load the module fuse, or give the container the device%s",
                err_text(-errno), role == ROLE_NODE ? ". To run only a node, add --no-mount" : "");
}

/* The nonce survives a repetition, because the cluster may have recorded it with the token. */
static int begin(struct setup *s)
{
    struct machine *m = &s->machine, earlier = *m;
    bool repeated = earlier.stage == STAGE_STARTED;
    *m = (struct machine){.system = earlier.system, .has_left = earlier.has_left, .founder = s->request.founder};
    memcpy(m->dir, earlier.dir, sizeof m->dir);
    memcpy(m->first_dir, earlier.dir, sizeof m->dir);
    m->role = s->request.founder ? ROLE_NODE : s->request.token.grant.role;
    m->writeback = s->request.writeback;
    m->no_mount = s->request.no_mount;
    m->witness = s->request.witness;
    m->adopts = s->request.adopt != NULL;
    m->owns_tls = repeated && earlier.owns_tls;
    memcpy(m->token, s->request.token.grant.id, sizeof m->token);
    for (size_t at = 0; at < sizeof m->nonce; at += sizeof(uint64_t))
        store_u64(m->nonce + at, repeated ? load_u64(earlier.nonce + at) : io_random());
    struct machine_path tls = machine_path(m->dir, MACHINE_TLS);
    int code = check_role(s);
    if (!code && !m->owns_tls && identities_exist(m))
        code = fail(EXIT_FAILED, "%s already holds a CA or identities, which were left unchanged; move them away first",
                    tls.text);
    if (!code) code = host_of(m)->check_unused(m);
    if (!code) code = settings_choose(s);
    if (!code && s->request.adopt) code = s->request.adopt(m);
    if (!code && !m->founder && !m->has_left) code = reuse_check_stores(m, &s->request.token, &s->request.members);
    if (!code && m->owns_tls) code = files_remove(machine_path(m->dir, "cluster").text);
    return code ? code : machine_save(m, STAGE_STARTED);
}

static bool has_machine_options(const struct setup_request *r)
{
    return r->address || r->mount || r->data || r->http || r->mount_options || r->zone || r->store_count ||
           r->remove_store || r->writeback || r->no_mount || r->compression;
}

/* Months later, the owner may not know which of the two commands has set up a member, so both change its options. */
static bool changes_options(const struct setup *s)
{
    const struct setup_request *r = &s->request;
    return s->machine.stage >= STAGE_MEMBER && !r->has_token && !r->standby && has_machine_options(r);
}

/* An unfinished `join` may also be repeated with a new token of the same cluster, which then stays unused. */
static bool is_repetition(const struct setup *s)
{
    const struct machine *m = &s->machine;
    struct cluster known;
    if (m->founder || s->request.founder) return m->founder == s->request.founder || changes_options(s);
    if (!s->request.has_token || memcmp(m->token, s->request.token.grant.id, sizeof m->token) == 0) return true;
    return m->stage < STAGE_DONE && m->role == s->request.token.grant.role && cluster_load(m->dir, &known) == 0 &&
           machine_shares_address(&known, &s->request.members);
}

static int resume(struct setup *s)
{
    struct machine *m = &s->machine;
    if (m->stage == STAGE_LEAVING) return fail(EXIT_FAILED, "`quorumfs leave` was interrupted; repeat it first");
    if (!is_repetition(s) && !s->request.has_token && m->stage < STAGE_DONE)
        return fail(EXIT_FAILED, "the set-up of %s was interrupted, and nothing was changed; repeat `quorumfs %s%s`",
                    machine_subject(m), m->founder ? "init" : "join", machine_option(m).text);
    if (!is_repetition(s) && !s->request.has_token && !s->request.adopt)
        return fail(EXIT_FAILED,
                    "%s already belongs to a cluster, and was left unchanged. To change its settings, add the options; "
                    "`quorumfs leave%s` is only needed to give up that cluster",
                    machine_subject(m), machine_option(m).text);
    if (!is_repetition(s) || (s->request.adopt && !m->adopts))
        return fail(EXIT_FAILED,
                    "%s already belongs to a cluster, and was left unchanged; run `quorumfs leave%s` first",
                    machine_subject(m), machine_option(m).text);
    if (s->request.founder && !m->founder)
        notice("note: %s has joined a cluster, so only its options change", machine_subject(m));
    int code = check_role(s);
    if (!code) code = host_of(m)->load(m);
    if (!code) code = host_select_identity(m);
    if (!code && m->node.id && m->stage >= STAGE_MEMBER) code = clone_refuse_running(m, m->node.addr);
    return code ? code : settings_correct(s);
}

/* ---- the stages ---- */

static int enroll(struct setup *s)
{
    struct machine *m = &s->machine;
    const struct setup_standby *standby = s->request.standby;
    int code = standby ? standby->enroll(m, standby->arg) : EXIT_OK;
    const struct token_command again = token_command_for(&s->request.token.grant);
    if (!code)
        code = m->founder ? identities_create(m)
                          : identities_request(m, &s->request.token, again.text, &s->request.members);
    if (m->founder && !m->adopts) m->node.id = 1;
    if (!code && m->data[0] && !m->adopts) code = data_make_empty(m->data);
    if (!code && m->role == ROLE_NODE) code = host_of(m)->place_data(m);
    if (!code && m->adopts) code = host_of(m)->give(m, m->data);
    if (!code) code = stores_prepare(m, NULL);
    if (!code) code = clone_bind(m);
    return code ? code : machine_save(m, STAGE_ENROLLED);
}

static int schedule_snapshots(const struct cluster *cluster)
{
    const struct kv_schedule schedule = usual_schedule();
    struct cli_client client;
    struct buf encoded = {0};
    kv_schedule_encode(&schedule, &encoded);
    struct kv_op op = {.code = KV_SNAPSHOT_SCHEDULE, .data = buf_slice(&encoded)};
    cli_client_open(&client, cluster, "init");
    int err = cli_call(&client, &op, SCHEDULE_MS, NULL, NULL);
    cli_client_close(&client);
    buf_free(&encoded);
    if (err) return fail(EXIT_FAILED, "cannot schedule snapshots: %s; repeat the command", err_text(err));
    printf(
        "snapshots: %u hourly, %u daily and %u weekly ones are kept; change that with `quorumfs snapshot schedule`\n",
        schedule.keep[KV_SNAPSHOT_HOURLY], schedule.keep[KV_SNAPSHOT_DAILY], schedule.keep[KV_SNAPSHOT_WEEKLY]);
    return EXIT_OK;
}

/* The operator may have chosen otherwise since an interrupted command. */
static int choose_copies(const struct cluster *cluster)
{
    struct kv_copies settings = {.copies = KV_COPIES_AUTO};
    int err =
        copies_call(cluster, kv_op_copies_set(&settings, KV_COPIES_SET_COPIES | KV_COPIES_SET_IF_UNSET), SCHEDULE_MS);
    return err ? fail(EXIT_FAILED, "cannot set the number of copies: %s; repeat the command", err_text(err)) : EXIT_OK;
}

/* Gives a new cluster its first settings. Each step must be safe to repeat. */
static int configure_new_cluster(const struct machine *m, const struct setup_standby *standby)
{
    struct cluster cluster;
    int code = cluster_parse("init", m->dir, &cluster);
    if (!code && standby) code = standby->follow(&cluster, standby->arg);
    if (m->adopts) return code;
    if (!code && !standby && geteuid() != 0) up_own_root(&cluster);
    if (!code) code = choose_copies(&cluster);
    return code ? code : schedule_snapshots(&cluster);
}

/* The machine may have had another address before it was reinstalled. */
static int record_address(const struct machine *m)
{
    const struct cluster cluster = {.members = {m->node}, .n = 1};
    struct admin a;
    admin_open(&a, &cluster, ADMIN_TIMEOUT_MS);
    int code = admin_move(&a, m->node.id, m->node.addr);
    admin_close(&a);
    if (!code) code = choose_copies(&cluster); /* With this first change, the leader records the new identity. */
    if (!code)
        puts("adopted: the cluster has its files and snapshots, but a new CA. Its clients must join again, and a "
             "standby\n"
             "needs `quorumfs standby follow` with a new token.");
    return code;
}

static int form_cluster(const struct machine *m, const struct setup_standby *standby)
{
    int err = machine_write_members(m->dir, &m->node, 1);
    if (err) return fail(EXIT_FAILED, "cannot write %s/cluster: %s", m->dir, err_text(err));
    int code = m->adopts ? record_address(m) : EXIT_OK;
    if (!code) code = identities_register(m);
    return code ? code : configure_new_cluster(m, standby);
}

/* The second start_node() stores the settings without --new, with which an emptied node would form a second cluster. */
static int run_node(struct setup *s)
{
    struct machine *m = &s->machine;
    struct token_grant *grant = &s->request.token.grant;
    int code = m->stage == STAGE_ENROLLED ? replace_inherit(m, grant, s->request.zone != NULL) : EXIT_OK;
    if (!code && m->stage == STAGE_ENROLLED && !m->founder) code = reuse_stores(m, 0, grant);
    if (!code && s->restart) membership_warn_of_restart(m);
    if (!code) code = host_of(m)->start_node(m, s->restart);
    if (!code) code = replace_recall(m, grant);
    if (!code && m->stage == STAGE_ENROLLED) {
        code = m->founder ? form_cluster(m, s->request.standby) : membership_enter(m, grant->replaces);
        if (!code) code = machine_save(m, STAGE_MEMBER);
        if (!code && m->founder) code = host_of(m)->start_node(m, false);
    }
    if (!code)
        printf("node %" PRIu64 ": running at %s%s, with its data in %s\n", m->node.id, m->node.addr,
               m->witness ? " as a witness" : "", m->data);
    for (unsigned i = 0; !code && i < m->stores.n; i++) printf("store: %s\n", m->stores.path[i]);
    if (!code && m->http[0]) printf("status page: http://%s/\n", m->http);
    if (!code && s->guessed) network_name_choice(m);
    fflush(stdout);
    if (code || m->founder) return code;
    return grant->replaces ? replace_finish(m, grant) : membership_promote(m);
}

static void print_mode(const struct machine *m)
{
    if (machine_writes_back(m))
        puts("mode: write-back; a crash can lose the changes since the last `fsync` or `sync MOUNTPOINT`");
    else
        puts("mode: default; changes outside write-back volumes are durable at once");
}

static int run_mount(struct machine *m)
{
    struct machine_path point = host_mount_point(m);
    int code = m->stage < STAGE_MEMBER ? machine_save(m, STAGE_MEMBER) : EXIT_OK;
    /* Without systemd, a new mount ends the process of the previous one. */
    if (!code && !m->system) code = unmount_check_detached(m, pidfile_holder(machine_path(m->dir, "mnt.pid").text));
    if (!code) code = host_of(m)->mount(m);
    int err = code ? 0 : mount_ask(point.text, MOUNT_ASK_MS);
    if (err)
        return fail(EXIT_UNREACHABLE, "the mount at %s does not work: %s; see `quorumfs status`", point.text,
                    err_text(err));
    if (!code) code = machine_save(m, STAGE_DONE);
    if (code) return code;
    if (m->role != ROLE_READ_ONLY) print_mode(m);
    printf("mounted at %s\n", point.text);
    return EXIT_OK;
}

/* Some options fail only when they are used. A mount that is waiting for its cluster proves nothing about them. */
static int mount_or_revert(struct machine *m, const struct machine *former)
{
    bool remounts =
        former->stage == STAGE_DONE && !former->no_mount && strcmp(former->mount_options, m->mount_options) != 0;
    struct machine_path point = host_mount_point(m);
    int code = run_mount(m);
    if (!code || !remounts || (mount_is_at(point.text) && mount_ask(point.text, MOUNT_PROBE_MS) == -ETIMEDOUT))
        return code;
    memcpy(m->mount_options, former->mount_options, sizeof m->mount_options);
    if (machine_save(m, STAGE_MEMBER) || unmount_if_unused(m) || run_mount(m)) return code;
    return fail(code, "%s was mounted again with its earlier options; correct --mount-options, and repeat the command",
                point.text);
}

static int finish_unmounted(struct machine *m)
{
    int code = machine_save(m, STAGE_DONE);
    if (!code)
        printf("not mounted; to add a mount, run `quorumfs %s --mount DIR%s`\n", m->founder ? "init" : "join",
               machine_option(m).text);
    return code;
}

static bool is_standby(const struct cluster *cluster)
{
    struct cli_client client;
    struct kv_site_status status;
    struct buf reply = {0};
    cli_client_open(&client, cluster, "init");
    int err = cli_call(&client, &(struct kv_op){.code = KV_STANDBY_STATUS}, ENROLL_TIMEOUT_MS, NULL, &reply);
    struct reader in = reader_of(buf_slice(&reply));
    kv_site_status_decode(&in, &status);
    cli_client_close(&client);
    buf_free(&reply);
    return !err && !in.bad && status.state.role == KV_SITE_STANDBY;
}

/* A standby needs no further machines. Only its cluster knows that it is one, because it may have been demoted. */
static int invite(const struct machine *m)
{
    struct cluster cluster;
    int code = cluster_parse("init", m->dir, &cluster);
    if (code || is_standby(&cluster)) return code;
    printf("\nRun this command on each of the next two machines%s:\n\n    quorumfs join%s\n\n"
           "It asks for one of these tokens. Each works once, within an hour.\n\n",
           m->system ? ", as root" : ", with --dir DIR if it has no systemd",
           machine_writes_back(m) ? MACHINE_WRITEBACK : "");
    for (unsigned i = 0; !code && i < FIRST_TOKENS; i++)
        code = token_print_new(&cluster, &(struct token_wish){.role = ROLE_NODE, .life_ms = TOKEN_LIFE_MS},
                               ENROLL_TIMEOUT_MS, "    ");
    return code;
}

static bool is_new(const struct machine *m) { return m->stage <= STAGE_STARTED || m->stage == STAGE_LEFT; }

static int run_stages(struct setup *s)
{
    struct machine *m = &s->machine, former = *m;
    int code = is_new(m) ? begin(s) : resume(s);
    if (!code && m->stage == STAGE_STARTED) code = enroll(s);
    if (code) return code;
    s->refused = false;
    code = host_select_identity(m);
    if (!code && m->stage == STAGE_DONE && !m->no_mount) code = host_of(m)->add_quickstat(m);
    if (!code && m->role == ROLE_NODE) code = run_node(s);
    if (!code) code = m->no_mount ? finish_unmounted(m) : mount_or_revert(m, &former);
    if (!code && m->role == ROLE_NODE && (s->request.zone || !m->founder))
        code = membership_settle_zone(m, s->request.zone);
    return code || !m->founder || !s->request.founder || m->adopts || s->request.standby ? code : invite(m);
}

static int run_locked(struct setup *s)
{
    struct machine *m = &s->machine;
    struct machine_path lock_file = machine_path(m->dir, "up.pid");
    bool had_lock_file = m->system || access(lock_file.text, F_OK) == 0;
    int lock = host_lock(m);
    if (lock < 0) return EXIT_FAILED;
    int code = machine_load(s->request.dir, m); /* Another command may have finished just before the lock was taken. */
    if (!code) code = run_stages(s);
    if (s->refused && !had_lock_file) unlink(lock_file.text);
    close(lock);
    return code;
}

int setup_needs_token(const struct setup_request *r, bool *out)
{
    struct machine m;
    bool exists = machine_exists(r->dir ? r->dir : MACHINE_SYSTEM_DIR);
    int code = exists ? machine_load(r->dir, &m) : EXIT_OK;
    *out = !code && (!exists || is_new(&m));
    return code;
}

int setup_run(const struct setup_request *request)
{
    struct setup s = {.request = *request, .refused = true};
    const char *dir = request->dir;
    int code = settings_check_syntax(request);
    if (!code && request->zone) code = zone_check_name(request->command, request->zone);
    if (!code && !dir) code = system_check(request->command);
    if (!code) code = settings_make_directory(&s, dir ? dir : MACHINE_SYSTEM_DIR, 0755);
    if (!code) code = machine_load(dir, &s.machine);
    if (!code && dir && s.machine.system)
        code = usage_error(request->command, "%s is for the systemd service; choose another --dir", s.machine.dir);
    if (!code) code = run_locked(&s);
    settings_finish(&s);
    return code;
}
