/* controller.c - carries out the decisions of duties.h, and runs the provisioner, while this pod's member leads.
 *
 * No step depends on there being only one controller. A failover does not protect data either: the store does that, by
 * giving an exclusive volume to one mount. A function that returns `char *` returns NULL, or a problem that the caller
 * frees. */
#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "admin/client/reports/copies.h"
#include "admin/client/usual_schedule.h"
#include "admin/client/volumes.h"
#include "base/format.h"
#include "daemon/pod/child.h"
#include "daemon/pod/duties.h"
#include "daemon/pod/formation.h"
#include "daemon/pod/leftovers.h"
#include "daemon/pod/members.h"
#include "daemon/volume/api_watch.h"
#include "daemon/volume/attempt.h"
#include "daemon/volume/kubectl.h"
#include "daemon/volume/provisioner.h"
#include "io/tls/authority.h"
#include "kv/proto/first_schedule.h"
#include "util/file.h"
#include "util/subprocess.h"

#define ASK_MS     3000U
#define COMMAND_MS 20000U
#define LIFETIME_S (36500 * IO_DAY_S) /* Nothing could renew an identity in a Secret. */

struct controller {
    const struct pod_config *config;
    struct cluster cluster;
    /* The rest is zero unless this member leads. */
    pid_t provisioner;
    struct api_watch *watch;
    bool has_recorded, has_applied; /* the cluster's formation and the settings */
    bool has_prepared;              /* the schedule, and the directory for deleted claims */
    json_t *stranded;               /* by the uid of each pod, since when its volumes have been free in every pass */
};

static char *delete_pod(const json_t *pod, bool by_force)
{
    char *url = str_printf("/api/v1/namespaces/%s/pods/%s", object_text(pod, "metadata namespace"),
                           object_text(pod, "metadata name"));
    json_t *options = json_pack("{s{ss} so*}", "preconditions", "uid", object_text(pod, "metadata uid"),
                                "gracePeriodSeconds", by_force ? json_integer(0) : NULL);
    char *problem = kubectl_run(NULL, KUBECTL_WORDS("delete", "--raw", url, "-f", "-"), options, NULL);
    json_decref(options);
    free(url);
    return problem;
}

/* ---- identities ---- */

/* Kubernetes deletes the Secret together with its owner. */
static json_t *new_secret(const json_t *persistent, const char *identity)
{
    const json_t *name = object_get(persistent, "spec csi nodePublishSecretRef");
    json_t *owner = json_pack("{ss ss ss ss}", "apiVersion", "v1", "kind", "PersistentVolume", "name",
                              object_text(persistent, "metadata name"), "uid", object_text(persistent, "metadata uid"));
    return json_pack("{ss ss s{ss ss s{ss} s[o]} s{ss}}", "apiVersion", "v1", "kind", "Secret", "metadata", "name",
                     object_text(name, "name"), "namespace", object_text(name, "namespace"), "labels", POD_APP_LABEL,
                     "quorumfs", "ownerReferences", owner, "stringData", CSI_IDENTITY_KEY, identity);
}

static char *provide_identity(const json_t *persistent)
{
    char *key = str_printf(POD_VOLUMES "/%s", object_text(persistent, "spec csi volumeHandle"));
    const struct io_cert_request request = {.ca = POD_TLS,
                                            .name = "kubernetes-volume",
                                            .out = POD_RUNTIME "/volume.pem",
                                            .role = ROLE_READ_WRITE,
                                            .lifetime = LIFETIME_S,
                                            .volume = key + 1};
    struct buf why = {0};
    unlink(request.out);
    const int err = io_ca_issue(&request, &(struct identity){0}, &why);
    free(key);
    if (err) return (char *)why.p;
    char *identity = file_read_text(request.out);
    if (!identity) return str_printf("cannot read %s: %s", request.out, err_text(-errno));
    json_t *secret = new_secret(persistent, identity);
    char *problem = kubectl_create(NULL, secret);
    unlink(request.out);
    json_decref(secret);
    free(identity);
    return problem;
}

/* ---- failover ---- */

static bool are_free(const struct controller *c, const json_t *names)
{
    struct volumes volumes = {.timeout_ms = ASK_MS};
    int is_free = 1;
    cli_client_open(&volumes.client, &c->cluster, "controller");
    for (size_t i = 0; is_free == 1 && i < json_array_size(names); i++) {
        char *path = str_printf(POD_VOLUMES "/%s", json_string_value(json_array_get(names, i)));
        is_free = volumes_can_take(&volumes, path);
        if (is_free < 0) child_report(path, str_printf("%s", volumes_explain(is_free)));
        free(path);
    }
    cli_client_close(&volumes.client);
    return is_free == 1;
}

static char *list_lost_pods(json_t *objects)
{
    char *problem = NULL;
    for (size_t i = 0, n = json_array_size(objects); !problem && i < n; i++) {
        const json_t *node = json_array_get(objects, i);
        if (!duties_node_is_lost(node)) continue;
        char *selector = str_printf("--field-selector=spec.nodeName=%s", object_text(node, "metadata name"));
        problem = child_list(KUBECTL_WORDS("get", "pods", "-A", selector, "-o", "json"), objects);
        free(selector);
    }
    return problem;
}

/* A live mount also seems silent just after an election, so the volumes must stay free for POD_PASS_MS. Returns whether
 * any pod may still have to move. */
static bool fail_over(struct controller *c, const json_t *objects)
{
    json_t *stranded = json_object();
    bool has_candidate = false;
    for (size_t i = 0; i < json_array_size(objects); i++) {
        const json_t *pod = json_array_get(objects, i);
        const char *uid = object_text(pod, "metadata uid");
        json_t *names = duties_failover_volumes(objects, pod);
        const bool is_stranded = json_array_size(names) && are_free(c, names);
        has_candidate |= json_array_size(names) > 0;
        json_decref(names);
        if (!is_stranded) continue;
        const json_t *known = json_object_get(c->stranded, uid);
        const json_int_t now = (json_int_t)attempt_now_ms(), since = known ? json_integer_value(known) : now;
        json_object_set_new(stranded, uid, json_integer(since));
        if (now - since < POD_PASS_MS) continue;
        notice("deleting the pod %s/%s, because its Node %s is lost", object_text(pod, "metadata namespace"),
               object_text(pod, "metadata name"), object_text(pod, "spec nodeName"));
        child_report("cannot delete a pod", delete_pod(pod, true));
    }
    json_decref(c->stranded);
    c->stranded = stranded;
    return has_candidate;
}

/* ---- upgrades ---- */

/* Replacing the pod of a node that does not belong to the cluster takes nothing away. */
static enum duties_restart judge_restart(const struct controller *c, const json_t *objects, uint64_t id)
{
    struct io_loop *loop = io_loop_new();
    struct cluster_facts facts = {0};
    struct kv_copies_status copies;
    enum duties_restart verdict = DUTIES_RESTART_IF_OK;
    facts_ask(loop, &c->cluster, &facts);
    if (facts.leader >= 0) {
        const struct node_facts *member = facts_find(&facts, id);
        const bool has_one_copy = copies_of_cluster(&facts, &copies) && copies.effective == 1;
        verdict =
            member && member->is_member ? duties_restart(objects, facts.voters, has_one_copy) : DUTIES_RESTART_NOW;
    }
    facts_free(&facts);
    io_loop_free(loop);
    return verdict;
}

static char *objection_to_stop(const struct controller *c, const json_t *objects, uint64_t id)
{
    const enum duties_restart verdict = judge_restart(c, objects, id);
    char number[sizeof "18446744073709551615"];
    if (verdict == DUTIES_RESTART_NEVER)
        return str_printf("with fewer than three members or with one copy, applications pause while a member restarts. "
                          "To accept that, repeat `helm upgrade` with --set allowPause=true");
    snprintf(number, sizeof number, "%" PRIu64, id);
    const char *const argv[] = {self_path(), "member", "ok-to-stop", number, "-C", POD_MEMBER, NULL};
    return verdict == DUTIES_RESTART_NOW ? NULL
                                         : child_problem(argv, (struct subprocess_options){.limit_ms = COMMAND_MS});
}

static char *upgrade(const struct controller *c, const json_t *objects)
{
    const struct duties_upgrade next = duties_next_upgrade(objects);
    const char *node = object_text(next.pod, "spec nodeName");
    if (next.awaited && duties_node_is_lost(object_find(objects, "Node", next.awaited)))
        return str_printf("the Node %s is lost. Start it, or replace its member and delete the Node", next.awaited);
    if (next.awaited) return str_printf("the member's pod on %s is not ready yet", next.awaited);
    if (!next.pod) return NULL;
    char *problem = objection_to_stop(c, objects, members_id(object_find(objects, "Node", node)));
    if (problem) return problem;
    notice("replacing the pod of the member on %s", node);
    return delete_pod(next.pod, false);
}

/* ---- passes ---- */

static char *apply(const char *command, const char *value)
{
    const char *const argv[] = {self_path(), command, value, "-C", POD_MEMBER, NULL};
    return value ? child_problem(argv, (struct subprocess_options){.limit_ms = COMMAND_MS}) : NULL;
}

/* A standby may rely on the period of --every, so that stays. Without a value, only a cluster that has never had a
 * schedule gets one. */
static int apply_schedule(const struct pod_config *config, struct volumes *v)
{
    const uint32_t given[] = {[KV_SNAPSHOT_HOURLY] = config->hourly,
                              [KV_SNAPSHOT_DAILY] = config->daily,
                              [KV_SNAPSHOT_WEEKLY] = config->weekly};
    const struct kv_schedule usual = usual_schedule();
    struct kv_snapshot_summary summary;
    struct kv_reply reply;
    struct buf bytes = {0};
    int err =
        cli_call(&v->client, &(struct kv_op){.code = KV_SNAPSHOT_LIST, .off = UINT32_MAX}, ASK_MS, &reply, &bytes);
    struct reader in = reader_of(buf_slice(&bytes));
    if (!err && !kv_snapshot_summary_decode(&in, &summary)) err = QE_FRAME;
    bool has_value = false;
    for (unsigned kind = KV_SNAPSHOT_HOURLY; !err && kind <= KV_SNAPSHOT_WEEKLY; kind++) {
        has_value |= given[kind] != POD_UNSET;
        summary.schedule.keep[kind] = given[kind] == POD_UNSET ? usual.keep[kind] : given[kind];
    }
    if (!err) {
        buf_clear(&bytes);
        kv_schedule_encode(&summary.schedule, &bytes);
        if (!has_value) put_u8(&bytes, KV_SCHEDULE_IF_FIRST);
        err = cli_call(&v->client, &(struct kv_op){.code = KV_SNAPSHOT_SCHEDULE, .data = buf_slice(&bytes)}, COMMAND_MS,
                       NULL, NULL);
    }
    buf_free(&bytes);
    return err;
}

/* A full cluster could not create the directory to which a deleted claim must move. The driver creates it with a
 * claim's label, but earlier releases did not. A cluster without claims stays empty, because `restore` requires that.
 */
static int prepare_removal(struct volumes *v)
{
    struct fs_attr claims;
    uint64_t removed;
    const int err = volumes_find(v, POD_VOLUMES, &claims);
    if (err || claims.size == 0) return err == -ENOENT ? 0 : err;
    return volumes_walk(v, slice_str(POD_VOLUMES "/" DRIVER_REMOVED), true, &removed);
}

static char *prepare_cluster(struct controller *c)
{
    struct volumes volumes = {.timeout_ms = COMMAND_MS};
    if (c->has_prepared) return NULL;
    cli_client_open(&volumes.client, &c->cluster, "controller");
    int err = prepare_removal(&volumes);
    const int scheduled = apply_schedule(c->config, &volumes);
    if (!err) err = scheduled;
    cli_client_close(&volumes.client);
    c->has_prepared = !err;
    return err ? str_printf("%s", volumes_explain(err)) : NULL;
}

/* Each new leader applies the settings, because an earlier one may have had those from before an upgrade. */
static char *apply_settings(struct controller *c)
{
    if (c->has_applied) return NULL;
    char *problem = apply("compression", c->config->compression);
    if (!problem) problem = apply("copies", c->config->copies);
    c->has_applied = !problem;
    return problem;
}

/* Returns whether there was a problem. */
static bool report(const char *subject, char *problem)
{
    const bool has_problem = problem;
    child_report(subject, problem);
    return has_problem;
}

/* Returns whether work remains that no change in Kubernetes will announce. */
static bool run_pass(struct controller *c)
{
    const char *namespace = c->config->namespace, *selector = POD_SELECTOR;
    json_t *objects = json_array();
    char *problem = child_list(KUBECTL_WORDS("get", "nodes,pv", "-o", "json"), objects);
    if (!problem) problem = list_lost_pods(objects);
    bool remains = !problem && fail_over(c, objects);
    if (!problem)
        problem =
            child_list(KUBECTL_WORDS("get", "ds,pods,secrets", "-n", namespace, "-l", selector, "-o", "json"), objects);
    for (size_t i = 0; !problem && i < json_array_size(objects); i++)
        if (duties_lacks_identity(objects, json_array_get(objects, i), namespace))
            remains |= report("cannot issue the identity of a volume", provide_identity(json_array_get(objects, i)));
    if (!problem) remains |= report("the upgrade waits", upgrade(c, objects)) && !duties_next_upgrade(objects).awaited;
    json_decref(objects);
    return report("cannot read the state of Kubernetes", problem) || remains;
}

static struct api_watch *watch_duties(const char *namespace)
{
    static const char *const own[][2] = {{"api/v1", "pods"}, {"api/v1", "secrets"}, {"apis/apps/v1", "daemonsets"}};
    struct api_watch *watch = api_watch_new();
    api_watch_add(watch, "/api/v1/nodes", NULL);
    api_watch_add(watch, "/api/v1/persistentvolumes", NULL);
    for (size_t i = 0; i < sizeof own / sizeof *own; i++) {
        char *collection = str_printf("/%s/namespaces/%s/%s", own[i][0], namespace, own[i][1]);
        api_watch_add(watch, collection, POD_SELECTOR);
        free(collection);
    }
    return watch;
}

static bool leads(void)
{
    struct io_loop *loop = io_loop_new();
    struct status status = {0};
    const bool replies = facts_ask_node(loop, POD_MEMBER, ASK_MS, &status) == 0,
               result = replies && status.decoded.leads;
    if (replies && status.decoded.standing == STATUS_VOTER)
        child_report("the member could form a second cluster", formation_settle_member());
    status_free(&status);
    io_loop_free(loop);
    return result;
}

static struct provisioner_config provisioner_settings(const char *namespace, uint64_t keep_deleted_ms)
{
    return (struct provisioner_config){
        .driver = {.directory = POD_VOLUMES, .timeout_ms = COMMAND_MS, .cluster = POD_MEMBER},
        .csi_namespace = namespace,
        .interval_ms = POD_PASS_MS,
        .keep_deleted_ms = keep_deleted_ms};
}

int pod_purge(const char *volume)
{
    const struct provisioner_config config = provisioner_settings("", 0);
    const int code = provisioner_purge(&config, volume);
    if (!code) leftovers_note_snapshots();
    return code;
}

static void start_provisioner(struct controller *c)
{
    const struct provisioner_config config = provisioner_settings(c->config->namespace, c->config->keep_deleted_ms);
    if (!c->has_recorded) c->has_recorded = !report("cannot record the first start", formation_record(c->config));
    const pid_t child = c->has_recorded ? subprocess_fork(SIGKILL) : -1;
    if (child == 0) {
        closefrom(STDERR_FILENO + 1); /* the connections of the watch */
        _exit(provisioner_run(&config));
    }
    if (child > 0) notice("this pod controls the volumes, because its member leads");
    c->provisioner = child > 0 ? child : 0;
}

static void step_down(struct controller *c)
{
    if (c->provisioner) kill(c->provisioner, SIGKILL);
    api_watch_free(c->watch);
    json_decref(c->stranded);
    *c = (struct controller){.config = c->config, .cluster = c->cluster};
}

static void exit_at_once(int signum) { _exit(EXIT_OK); }

/* As the first process of its container, it inherits all orphans, and gets only the signals that it handles. */
int pod_control(const struct pod_config *config)
{
    struct controller c = {.config = config};
    check(cluster_list(POD_MEMBER, &c.cluster) == 0);
    signal(SIGTERM, exit_at_once);
    for (bool is_due = true;;) {
        for (pid_t ended; (ended = waitpid(-1, NULL, WNOHANG)) > 0;)
            if (ended == c.provisioner) c.provisioner = 0;
        if (!leads()) {
            step_down(&c);
            is_due = true;
            pause_ms(POD_PASS_MS);
            continue;
        }
        if (!c.provisioner) start_provisioner(&c);
        if (!c.watch) c.watch = watch_duties(config->namespace);
        const bool remains = is_due && run_pass(&c);
        child_report("cannot apply the chart's values", apply_settings(&c));
        child_report("cannot prepare the cluster", prepare_cluster(&c));
        is_due = api_watch_wait(c.watch, POD_PASS_MS) || remains;
    }
}
