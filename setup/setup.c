/* setup.c - `quorumfs init` and `quorumfs join`.
 *
 * Both first refuse everything that they can foresee, so that a mistake does not spend a token. They then go through
 * the stages of machine.h, and a repeated command continues at the stage that was recorded last. */
#include "setup/setup.h"

#include <dirent.h>
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "cluster/enroll.h"
#include "cluster/files.h"
#include "setup/host.h"
#include "setup/identities.h"
#include "setup/membership.h"
#include "setup/up.h"
#include "mount/mount.h"

#define MOUNT_ASK_MS 60000
#define SCHEDULE_MS  60000
#define FIRST_TOKENS 2

struct setup {
    struct setup_request request;
    struct machine machine;
    bool readdressed; /* the node may be running with another address */
};

/* ---- checks ---- */

static bool is_empty(const char *path)
{
    DIR *dir = opendir(path);
    bool empty = dir != NULL;
    for (const struct dirent *e; empty && (e = readdir(dir));)
        empty = strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0;
    if (dir) closedir(dir);
    return empty;
}

static int check_path(const struct setup *s, const char *path)
{
    if (!strpbrk(path, "\n,")) return EXIT_OK;
    return usage_error(s->request.command, "the path '%s' must not contain a comma or a line break", path);
}

static int choose_mount(struct setup *s)
{
    struct machine *m = &s->machine;
    const char *given = s->request.mount ? s->request.mount : m->system ? SYSTEM_MOUNT : NULL;
    struct machine_path wanted = given ? (struct machine_path){0} : machine_path(m->dir, "mnt");
    if (given) snprintf(wanted.text, sizeof wanted.text, "%s", given);
    int code = check_path(s, wanted.text);
    if (!code && !mount_is_at(wanted.text)) code = files_make_directory(wanted.text, 0755);
    char *point = code ? NULL : mount_point(wanted.text);
    if (!point) return code ? code : fail(EXIT_FAILED, "cannot mount at %s: %s", wanted.text, err_text(-errno));
    if (mount_is_at(point) || !is_empty(point) || strcmp(point, m->dir) == 0)
        code =
            fail(EXIT_FAILED, "%s is not an empty directory with nothing mounted on it; choose another --mount", point);
    snprintf(m->mount, sizeof m->mount, "%s", given ? point : "");
    free(point);
    return code ? code : host_of(m)->check_mount(m);
}

static int check_role(const struct setup *s)
{
    enum role role = s->machine.role;
    if (s->request.address && role != ROLE_NODE)
        return usage_error(s->request.command, "--address does not apply: with the role %s, this machine runs no node",
                           identity_role_name(role));
    if (s->request.writeback && role == ROLE_READ_ONLY)
        return usage_error(s->request.command, "--writeback does not apply to a read-only token");
    if (access("/dev/fuse", R_OK | W_OK) == 0) return EXIT_OK;
    return fail(EXIT_FAILED, "mounting needs /dev/fuse: %s; load the module fuse, or give the container the device",
                err_text(-errno));
}

/* The nonce survives a repetition, because the cluster may have recorded it with the token. */
static int begin(struct setup *s)
{
    struct machine *m = &s->machine, earlier = *m;
    bool repeated = earlier.stage == STAGE_STARTED;
    *m = (struct machine){.system = earlier.system, .has_left = earlier.has_left, .founder = s->request.founder};
    memcpy(m->dir, earlier.dir, sizeof m->dir);
    m->role = s->request.founder ? ROLE_NODE : s->request.token.grant.role;
    m->writeback = s->request.writeback;
    m->owns_tls = repeated && earlier.owns_tls;
    memcpy(m->token, s->request.token.grant.id, sizeof m->token);
    for (size_t at = 0; at < sizeof m->nonce; at += sizeof(uint64_t))
        store_u64(m->nonce + at, repeated ? load_u64(earlier.nonce + at) : io_random());
    struct machine_path tls = machine_path(m->dir, MACHINE_TLS);
    int code = check_role(s);
    if (!code && !m->owns_tls && identities_exist(m))
        code = fail(EXIT_FAILED, "%s already holds a CA or identities, which were left unchanged; move them away first",
                    tls.text);
    if (!code && m->owns_tls) code = files_remove(machine_path(m->dir, "cluster").text);
    if (!code) code = host_of(m)->check_unused(m);
    if (!code && m->role == ROLE_NODE) code = host_choose_address(s->request.command, s->request.address, m);
    if (!code && m->role == ROLE_NODE) code = host_check_port(m);
    if (!code) code = choose_mount(s);
    return code ? code : machine_save(m, STAGE_STARTED);
}

/* An unfinished `join` may also be repeated with a new token of the same cluster, which then stays unused. */
static bool is_repetition(const struct setup *s)
{
    const struct machine *m = &s->machine;
    struct cluster known;
    if (m->founder || s->request.founder) return m->founder == s->request.founder;
    if (memcmp(m->token, s->request.token.grant.id, sizeof m->token) == 0) return true;
    return m->stage < STAGE_DONE && m->role == s->request.token.grant.role && cluster_load(m->dir, &known) == 0 &&
           machine_shares_address(&known, &s->request.members);
}

static int refuse_change(const struct setup *s, const char *option)
{
    return fail(EXIT_FAILED, "%s is already set up without this %s, and was left unchanged",
                s->machine.system ? "this machine" : s->machine.dir, option);
}

/* A node's address can be corrected until the cluster has reached it. */
static int resume_address(struct setup *s)
{
    struct machine *m = &s->machine, changed = *m;
    int code = host_choose_address(s->request.command, s->request.address, &changed);
    if (code || strcmp(changed.node.addr, m->node.addr) == 0) return code;
    if (m->stage > STAGE_ENROLLED) return refuse_change(s, "--address");
    *m = changed;
    s->readdressed = true;
    return machine_save(m, m->stage);
}

static int resume(struct setup *s)
{
    struct machine *m = &s->machine;
    if (m->stage == STAGE_LEAVING) return fail(EXIT_FAILED, "`quorumfs leave` was interrupted; repeat it first");
    if (!is_repetition(s))
        return fail(EXIT_FAILED, "%s already belongs to a cluster, and was left unchanged; run `quorumfs leave` first",
                    m->system ? "this machine" : m->dir);
    char *point = s->request.mount ? mount_point(s->request.mount) : NULL;
    bool other_mount = s->request.mount && (!point || strcmp(point, host_mount_point(m).text) != 0);
    free(point);
    if (other_mount) return refuse_change(s, "--mount");
    if (s->request.writeback && !m->writeback) return refuse_change(s, "--writeback");
    int code = check_role(s);
    return code || !s->request.address ? code : resume_address(s);
}

/* ---- the stages ---- */

static int enroll(struct setup *s)
{
    struct machine *m = &s->machine;
    int code = m->founder ? identities_create(m) : identities_request(m, &s->request.token, &s->request.members);
    if (m->founder) m->node.id = 1;
    if (!code && m->role == ROLE_NODE) code = host_of(m)->place_data(m);
    return code ? code : machine_save(m, STAGE_ENROLLED);
}

static int schedule_snapshots(const struct cluster *cluster)
{
    static const struct kv_schedule schedule = {
        .keep = {[KV_SNAPSHOT_HOURLY] = 24, [KV_SNAPSHOT_DAILY] = 7, [KV_SNAPSHOT_WEEKLY] = 4}};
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

/* Gives a new cluster its first settings. Each step must be safe to repeat. */
static int configure_new_cluster(const struct machine *m)
{
    struct cluster cluster;
    int code = cluster_parse("init", m->dir, &cluster);
    if (!code && geteuid() != 0) up_own_root(&cluster);
    return code ? code : schedule_snapshots(&cluster);
}

static int form_cluster(const struct machine *m)
{
    int err = machine_write_members(m->dir, &m->node, 1);
    if (err) return fail(EXIT_FAILED, "cannot write %s/cluster: %s", m->dir, err_text(err));
    int code = identities_register(m);
    return code ? code : configure_new_cluster(m);
}

/* The second start_node() stores the settings without --new, with which an emptied node would form a second cluster. */
static int run_node(struct setup *s)
{
    struct machine *m = &s->machine;
    int code = host_of(m)->start_node(m, s->readdressed);
    if (!code && m->stage == STAGE_ENROLLED) {
        code = m->founder ? form_cluster(m) : membership_enter(m);
        if (!code) code = machine_save(m, STAGE_MEMBER);
        if (!code && m->founder) code = host_of(m)->start_node(m, false);
    }
    if (!code) printf("node %" PRIu64 ": running at %s, with its data in %s\n", m->node.id, m->node.addr, m->data);
    fflush(stdout);
    return code || m->founder ? code : membership_promote(m);
}

static int run_mount(struct machine *m)
{
    struct machine_path point = host_mount_point(m);
    int code = m->stage < STAGE_MEMBER ? machine_save(m, STAGE_MEMBER) : EXIT_OK;
    if (!code) code = host_of(m)->mount(m);
    int err = code ? 0 : mount_ask(point.text, MOUNT_ASK_MS);
    if (err)
        return fail(EXIT_UNREACHABLE, "the mount at %s does not work: %s; see `quorumfs status`", point.text,
                    err_text(err));
    if (!code) code = machine_save(m, STAGE_DONE);
    if (!code) printf("mounted at %s\n", point.text);
    return code;
}

static int invite(const struct machine *m)
{
    struct cluster cluster;
    int code = cluster_parse("init", m->dir, &cluster);
    if (code) return code;
    printf("\nRun one of these commands on each of the next two machines%s. Each works once, within an hour.\n\n",
           m->system ? ", as root" : ", with --dir DIR if it has no systemd");
    for (unsigned i = 0; !code && i < FIRST_TOKENS; i++)
        code = token_print_new(&cluster, ROLE_NODE, "", TOKEN_LIFE_MS, "    quorumfs join ");
    return code;
}

static int run_stages(struct setup *s)
{
    struct machine *m = &s->machine;
    int code = m->stage <= STAGE_STARTED || m->stage == STAGE_LEFT ? begin(s) : resume(s);
    if (!code && m->stage == STAGE_STARTED) code = enroll(s);
    if (!code) code = host_select_identity(m);
    if (!code && m->role == ROLE_NODE) code = run_node(s);
    if (!code) code = run_mount(m);
    return code || !m->founder ? code : invite(m);
}

int setup_run(const struct setup_request *request)
{
    struct setup *s = &(struct setup){.request = *request};
    struct machine *m = &s->machine;
    int code = s->request.dir ? check_path(s, s->request.dir) : system_check(s->request.command);
    if (!code) code = files_make_directory(s->request.dir ? s->request.dir : MACHINE_SYSTEM_DIR, 0755);
    if (!code) code = machine_load(s->request.dir, m);
    if (!code && s->request.dir && m->system)
        code = usage_error(s->request.command, "%s is for the systemd service; choose another --dir", m->dir);
    if (code) return code;
    int lock = host_lock(m);
    if (lock < 0) return EXIT_FAILED;
    code = machine_load(s->request.dir, m); /* Another command may have finished just before the lock was taken. */
    if (!code) code = run_stages(s);
    close(lock);
    return code;
}
