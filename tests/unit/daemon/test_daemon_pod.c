/* test_daemon_pod.c - the decisions of the chart's pods: members, failovers, upgrades, and volumes of the CSI driver.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/format.h"
#include "daemon/pod/duties.h"
#include "daemon/pod/members.h"
#include "daemon/pod/share.h"
#include "daemon/volume/api_watch.h"
#include "daemon/volume/claims.h"

#define FOUNDERS "1=a.quorumfs:7100,2=b.quorumfs:7100"

static json_t *objects;
static struct buf text;

/* Adds an object, whose JSON has single quotes. */
__attribute__((format(printf, 1, 2))) static json_t *add(const char *format, ...)
{
    struct buf source = {0};
    va_list args;
    va_start(args, format);
    buf_vprintf(&source, format, args);
    va_end(args);
    for (char *quote; (quote = strchr((char *)source.p, '\''));) *quote = '"';
    json_t *object = json_loads((char *)source.p, 0, NULL);
    buf_free(&source);
    assert_int_equal(json_array_append_new(objects, object), 0);
    return object;
}

static void set(json_t *object, const char *path, const char *key, const char *value)
{
    assert_int_equal(json_object_set_new(object_get(object, path), key, json_string(value)), 0);
}

static void set_ready(json_t *object, const char *status)
{
    json_object_set_new(json_array_get(object_get(object, "status conditions"), 0), "status", json_string(status));
}

static json_t *add_node(const char *name, const char *id)
{
    return add("{'kind': 'Node', 'metadata': {'name': '%s', 'labels': {'kubernetes.io/os': 'linux', "
               "'quorumfs/member': '%s'}}, 'status': {'conditions': [{'type': 'Ready', 'status': 'True'}], "
               "'addresses': [{'type': 'ExternalIP', 'address': '203.0.113.1'}, {'type': 'InternalIP', 'address': "
               "'192.0.2.1%s'}, {'type': 'InternalIP', 'address': '::1 other'}]}}",
               name, id, id);
}

static void expect_text(const char *expected)
{
    put_u8(&text, 0);
    assert_string_equal(text.p, expected);
    buf_clear(&text);
}

static void expect_problem(char *problem, const char *cause)
{
    assert_non_null(problem);
    assert_non_null(strstr(problem, cause));
    free(problem);
    buf_clear(&text);
}

/* ---- members ---- */

static void test_the_founders(void **state)
{
    expect_problem(members_choose(objects, NULL, &text), "no Linux Node is ready");
    add_node("f", "");
    assert_null(members_choose(objects, NULL, &text));
    expect_text("1=f.quorumfs:7100");
    add_node("e", "");
    add_node("c", "");
    add_node("d", "");
    set_ready(add_node("a", ""), "Unknown");
    set(add_node("b", ""), "metadata labels", "kubernetes.io/os", "windows");
    assert_null(members_choose(objects, NULL, &text));
    expect_text("1=c.quorumfs:7100,2=d.quorumfs:7100,3=e.quorumfs:7100");
    assert_null(members_choose(objects, "f,a", &text));
    expect_text("1=f.quorumfs:7100,2=a.quorumfs:7100");
    expect_problem(members_choose(objects, "f,typo", &text), "no Node 'typo'");
}

static void test_only_members_have_names(void **state)
{
    add_node("a", "1");
    add_node("b", "yes");
    add_node("c", "3");
    members_hosts(objects, &text);
    expect_text("127.0.0.1 localhost\n192.0.2.11 a.quorumfs\n192.0.2.13 c.quorumfs\n");
    members_addresses(objects, &text);
    expect_text("a.quorumfs:7100,c.quorumfs:7100");
    json_array_remove(object_get(json_array_get(objects, 0), "status addresses"), 1);
    members_hosts(objects, &text);
    expect_text("127.0.0.1 localhost\n203.0.113.1 a.quorumfs\n192.0.2.13 c.quorumfs\n");
    expect_problem(members_settings(objects, "b", FOUNDERS, false, &text, &text), "a number above 0");
}

static void test_only_founders_form_a_cluster(void **state)
{
    add_node("a", "1");
    assert_null(members_settings(objects, "a", "1=a.quorumfs:7100", false, &text, &text));
    expect_text("ID=1\nCLUSTER=1=a.quorumfs:7100\n--new ");
    assert_null(members_settings(objects, "a", "1=a.quorumfs:7100", true, &text, &text));
    expect_text("ID=1\nCLUSTER=1=a.quorumfs:7100\n");
    assert_null(members_settings(objects, "a", FOUNDERS, false, &text, &text));
    expect_text("ID=1\nCLUSTER=" FOUNDERS "\n");
    expect_problem(members_settings(objects, "a", "11=a.quorumfs:7100", false, &text, &text), "has no data");
    assert_null(members_settings(objects, "a", "11=a.quorumfs:7100", true, &text, &text));
    expect_text("ID=1\n");

    add_node("c", "3");
    assert_null(members_settings(objects, "c", FOUNDERS, false, &text, &text));
    expect_text("ID=3\nJOIN=a.quorumfs:7100\n");
    assert_null(members_settings(objects, "a", "1=a.quorumfs:7100", false, &text, &text));
    expect_text("ID=1\nJOIN=c.quorumfs:7100\n");

    add_node("d", "3");
    expect_problem(members_settings(objects, "d", FOUNDERS, false, &text, &text), "give d an unused number");
    assert_null(members_settings(objects, "c", FOUNDERS, true, &text, &text));
}

static void test_a_cluster_forms_only_once(void **state)
{
    add_node("a", "1");
    expect_problem(members_settings(objects, "a", NULL, false, &text, &text), "has no data");
    assert_null(members_settings(objects, "a", NULL, true, &text, &text));
    expect_text("ID=1\n");
    add_node("b", "2");
    assert_null(members_settings(objects, "a", NULL, false, &text, &text));
    expect_text("ID=1\nJOIN=b.quorumfs:7100\n");
}

/* ---- failover ---- */

static json_t *add_volume(const char *name, const char *mode)
{
    return add("{'kind': 'PersistentVolume', 'status': {'phase': 'Bound'}, 'spec': {'accessModes': ['%s'], "
               "'claimRef': {'namespace': 'apps', 'name': '%s'}, 'csi': {'driver': 'quorumfs', 'volumeHandle': "
               "'pvc-%s', 'nodePublishSecretRef': {'namespace': 'own', 'name': 'pvc-%s'}}}}",
               mode, name, name, name);
}

static void expect_failover(const json_t *pod, const char *volume)
{
    json_t *names = duties_failover_volumes(objects, pod);
    assert_int_equal(json_array_size(names), volume != NULL);
    if (volume) assert_string_equal(json_string_value(json_array_get(names, 0)), volume);
    json_decref(names);
}

/* Changes one member of an object, and restores it. */
static void expect_to_prevent_failover(const json_t *pod, json_t *object, const char *key, json_t *value)
{
    json_t *before = json_incref(json_object_get(object, key));
    json_object_set_new(object, key, value);
    expect_failover(pod, NULL);
    json_object_set_new(object, key, before);
    expect_failover(pod, "pvc-db");
}

static void test_which_pods_fail_over(void **state)
{
    json_t *node = add_node("a", ""), *db = add_volume("db", "ReadWriteOnce");
    json_t *files = add_volume("files", "ReadWriteMany");
    json_t *pod = add("{'kind': 'Pod', 'metadata': {'namespace': 'apps', 'ownerReferences': [{'kind': 'StatefulSet', "
                      "'controller': true}]}, 'status': {'phase': 'Running'}, 'spec': {'nodeName': 'a', 'volumes': "
                      "[{'emptyDir': {}}, {'persistentVolumeClaim': {'claimName': 'db'}}, "
                      "{'persistentVolumeClaim': {'claimName': 'files'}}]}}");
    json_t *owner = json_array_get(object_get(pod, "metadata ownerReferences"), 0);
    json_t *condition = json_array_get(object_get(node, "status conditions"), 0);
    expect_failover(pod, NULL);
    set_ready(node, "Unknown");
    expect_failover(pod, "pvc-db");
    json_object_set_new(condition, "lastTransitionTime", json_string("2030-01-01T12:00:00Z"));
    set(pod, "metadata", "creationTimestamp", "2030-01-01T11:59:00Z");
    expect_to_prevent_failover(pod, object_get(pod, "metadata"), "creationTimestamp",
                               json_string("2030-01-01T12:00:20Z"));
    expect_to_prevent_failover(pod, condition, "status", json_string("False"));
    expect_to_prevent_failover(pod, owner, "controller", json_false());
    expect_to_prevent_failover(pod, owner, "kind", json_string("DaemonSet"));
    expect_to_prevent_failover(pod, object_get(pod, "status"), "phase", json_string("Succeeded"));
    expect_to_prevent_failover(pod, object_get(pod, "metadata"), "namespace", json_string("other"));
    expect_to_prevent_failover(pod, object_get(files, "spec csi"), "driver", json_string("other"));
    expect_to_prevent_failover(pod, object_get(db, "spec"), "accessModes", json_pack("[s]", "ReadWriteMany"));
}

static void test_missing_identities(void **state)
{
    const json_t *volume = add_volume("db", "ReadWriteOnce");
    assert_true(duties_lacks_identity(objects, volume, "own"));
    assert_false(duties_lacks_identity(objects, volume, "other"));
    add("{'kind': 'Secret', 'metadata': {'name': 'pvc-db'}}");
    assert_false(duties_lacks_identity(objects, volume, "own"));
}

/* ---- upgrades ---- */

static json_t *add_member(const char *node, const char *id)
{
    add_node(node, id);
    return add("{'kind': 'Pod', 'metadata': {'annotations': {'digest': 'old', 'added': 'later'}, 'ownerReferences': "
               "[{'uid': 'set', 'controller': true}]}, 'spec': {'nodeName': '%s'}, 'status': {'conditions': "
               "[{'type': 'Ready', 'status': 'True'}]}}",
               node);
}

static void expect_upgrade(const json_t *pod, const char *awaited)
{
    const struct duties_upgrade next = duties_next_upgrade(objects);
    assert_ptr_equal(next.pod, pod);
    assert_string_equal(next.awaited ? next.awaited : "", awaited);
}

static void test_an_upgrade_replaces_one_pod_at_a_time(void **state)
{
    json_t *members = add("{'kind': 'DaemonSet', 'metadata': {'name': 'quorumfs-member', 'uid': 'set'}, "
                          "'spec': {'template': {'metadata': {'annotations': {'digest': 'old'}}}}}");
    json_t *c = add_member("c", "3"), *a = add_member("a", "1"), *b = add_member("b", "2");
    add("{'kind': 'Pod', 'spec': {'nodeName': 'a'}}");
    expect_upgrade(NULL, "");
    set(members, "spec template metadata annotations", "digest", "new");
    expect_upgrade(a, "");
    set(a, "metadata", "deletionTimestamp", "now");
    expect_upgrade(NULL, "a");
    json_object_del(object_get(a, "metadata"), "deletionTimestamp");
    set(a, "metadata annotations", "digest", "new");
    expect_upgrade(b, "");
    set_ready(a, "False");
    expect_upgrade(NULL, "a");
    set_ready(c, "False");
    expect_upgrade(c, "");
    set_ready(a, "True");
    set_ready(c, "True");
    add_node("d", "4"); /* Its pod does not exist yet. */
    expect_upgrade(NULL, "d");
}

static void test_only_a_cluster_that_must_pause_can_be_allowed_to(void **state)
{
    json_t *members = add("{'kind': 'DaemonSet', 'metadata': {'name': 'quorumfs-member', 'annotations': "
                          "{'quorumfs/allow-pause': 'false'}}}");
    for (int is_allowed = 0; is_allowed < 2; is_allowed++) {
        const enum duties_restart pausing = is_allowed ? DUTIES_RESTART_NOW : DUTIES_RESTART_NEVER;
        assert_int_equal(duties_restart(objects, 1, true), pausing);
        assert_int_equal(duties_restart(objects, 2, false), pausing);
        assert_int_equal(duties_restart(objects, 3, true), pausing);
        assert_int_equal(duties_restart(objects, 3, false), DUTIES_RESTART_IF_OK);
        set(members, "metadata annotations", "quorumfs/allow-pause", "true");
    }
}

/* ---- claims ---- */

static void keep_step(void *steps, const struct claims_step *step)
{
    json_array_append_new(steps, json_pack("{si sO*}", "action", step->action, "argument", step->argument));
}

static json_t *plan(const char *csi_namespace, const char *label)
{
    json_t *steps = json_array(), *volumes = json_pack("{s{ss}}", "pvc-1", "Label", label);
    const struct claims_state seen = {
        .objects = objects, .volumes = volumes, .directory = "/kubernetes", .csi_namespace = csi_namespace};
    claims_plan(&seen, keep_step, steps);
    json_decref(volumes);
    json_array_append_new(objects, steps);
    return steps;
}

static void test_a_claim_of_the_driver(void **state)
{
    add("{'kind': 'StorageClass', 'metadata': {'name': 'quorumfs'}, 'provisioner': 'quorumfs', "
        "'reclaimPolicy': 'Delete'}");
    add("{'kind': 'PersistentVolumeClaim', 'metadata': {'uid': '1', 'annotations': "
        "{'volume.kubernetes.io/storage-provisioner': 'quorumfs'}}, 'spec': {'storageClassName': 'quorumfs', "
        "'accessModes': ['ReadOnlyMany', 'ReadWriteOnce'], 'resources': {'requests': {'storage': '1Gi'}}}}");
    assert_int_equal(json_array_size(plan(NULL, "pending")), 0);
    json_t *steps = plan("own", "pending"), *volume = object_get(json_array_get(steps, 0), "argument");
    assert_int_equal(json_array_size(steps), 1);
    assert_string_equal(object_text(volume, "spec csi volumeHandle"), "pvc-1");
    assert_null(object_get(volume, "spec local"));
    assert_string_equal(json_string_value(json_array_get(object_get(volume, "spec accessModes"), 0)), "ReadWriteOnce");
    assert_true(duties_lacks_identity(objects, volume, "own"));

    json_array_append(objects, volume);
    json_object_set_new(volume, "status", json_pack("{ss}", "phase", "Released"));
    assert_int_equal(json_array_size(plan(NULL, "bound")), 0);
    assert_int_equal(json_integer_value(object_get(json_array_get(plan("own", "bound"), 0), "action")),
                     CLAIMS_RETIRE_VOLUME);
    add("{'kind': 'PersistentVolume', 'metadata': {'name': 'second'}, 'spec': {'csi': {'driver': 'quorumfs', "
        "'volumeHandle': 'pvc-1'}}}");
    assert_non_null(strstr(object_text(json_array_get(plan("own", "bound"), 0), "argument"), "another"));
}

static void test_a_waiting_claim_has_its_former_volume_read_again(void **state)
{
    json_t *request = add("{'Volumes': {'pvc-1': {'Label': 'bound a/new'}, 'pvc-2': {'Label': 'bound a/old'}, "
                          "'pvc-3': {'Label': 'bound b/outdated'}}}");
    add("{'kind': 'PersistentVolume', 'metadata': {'name': 'pvc-2'}}");
    add("{'kind': 'PersistentVolumeClaim', 'metadata': {'namespace': 'a', 'name': 'old'}, "
        "'spec': {'volumeName': 'pvc-2'}}");
    claims_narrow_survey(request, objects);
    assert_int_equal(json_object_size(object_get(request, "Volumes")), 3);
    add("{'kind': 'PersistentVolumeClaim', 'metadata': {'namespace': 'a', 'name': 'new'}}");
    claims_narrow_survey(NULL, objects);
    claims_narrow_survey(request, objects);
    assert_non_null(object_get(request, "Volumes pvc-2"));
    assert_int_equal(json_object_size(object_get(request, "Volumes")), 1);
}

static void test_each_label_is_read_again_after_some_time(void **state)
{
    json_t *request = add("{'Volumes': {'pvc-1': {'Label': 'bound a/db'}}}");
    static const uint64_t times[] = {5, 4 + CLAIMS_REREAD_MS, 5 + CLAIMS_REREAD_MS};
    for (size_t i = 0; i < 3; i++) {
        request = claims_new_survey(object_get(request, "Volumes"), times[i]);
        json_array_append_new(objects, request);
        assert_string_equal(object_text(request, "Volumes pvc-1 Label"), i < 2 ? "bound a/db" : "");
    }
}

static bool is_news(json_t *nodes, const char *type, const char *label, const char *ip, const char *ready, int beat)
{
    char *line = json_dumps(add("{'type': '%s', 'object': {'kind': 'Node', 'metadata': {'name': 'n1', 'labels': {'a': "
                                "'%s'}}, 'status': {'addresses': [{'address': '%s'}], 'conditions': [{'type': 'Ready', "
                                "'status': '%s', 'lastHeartbeatTime': '%d'}]}}}",
                                type, label, ip, ready, beat),
                            0);
    const bool result = api_watch_is_news(nodes, slice_str(line));
    free(line);
    return result;
}

static void test_a_heartbeat_of_a_node_wakes_nobody(void **state)
{
    json_t *nodes = add("{}");
    assert_true(is_news(nodes, "ADDED", "1", "::1", "True", 1));
    assert_false(is_news(nodes, "MODIFIED", "1", "::1", "True", 2));
    assert_true(is_news(nodes, "MODIFIED", "2", "::1", "True", 2));
    assert_true(is_news(nodes, "MODIFIED", "2", "::2", "True", 2));
    assert_true(is_news(nodes, "MODIFIED", "2", "::2", "Unknown", 2));
    assert_true(is_news(nodes, "DELETED", "2", "::2", "Unknown", 2));
    assert_true(is_news(nodes, "ADDED", "2", "::2", "Unknown", 2));
    assert_true(api_watch_is_news(nodes, slice_str("{\"object\": {\"kind\": \"Pod\"}}")));
    assert_true(api_watch_is_news(nodes, slice_str("Content-Type: application/json")));
}

/* ---- former volumes, snapshots and clones ---- */

static struct claims_state chart;

#define SURVEY(...) (chart.earlier_volumes = chart.volumes = add(__VA_ARGS__))

/* The plan must have only this step. It returns the argument. */
static json_t *expect_step(enum claims_action action)
{
    json_t *steps = add("[]");
    claims_plan(&chart, keep_step, steps);
    assert_int_equal(json_array_size(steps), 1);
    assert_int_equal(json_integer_value(object_get(json_array_get(steps, 0), "action")), action);
    return object_get(json_array_get(steps, 0), "argument");
}

static void expect_refused(const char *cause)
{
    assert_non_null(strstr(json_string_value(expect_step(CLAIMS_REFUSE)), cause));
}

static void expect_rest(void)
{
    json_t *steps = add("[]");
    claims_plan(&chart, keep_step, steps);
    assert_int_equal(json_array_size(steps), 0);
}

static json_t *add_waiting_claim(const char *source)
{
    add("{'kind': 'StorageClass', 'metadata': {'name': 'q'}, 'provisioner': 'quorumfs', 'parameters': {'writeback': "
        "'true'}}");
    return add("{'kind': 'PersistentVolumeClaim', 'metadata': {'uid': 'new', 'namespace': 'apps', 'name': 'db', "
               "'annotations': {'volume.kubernetes.io/storage-provisioner': 'quorumfs'}}, 'spec': {'storageClassName': "
               "'q', 'resources': {'requests': {'storage': '1000'}}, 'dataSourceRef': %s}}",
               source);
}

static void test_a_claim_waits_for_a_choice_about_its_former_volume(void **state)
{
    json_t *claim = add_waiting_claim("null");
    SURVEY("{'pvc-a': {'Label': 'bound apps/db cloned 1'}, 'pvc-b': {'Label': 'bound apps/db'}, "
           "'pvc-c': {'Label': 'bound other/db'}, '.removed/pvc-d.1': {'Label': 'bound apps/db', 'Changed': 9000}}");
    expect_refused("pvc db quorumfs/ignore=pvc-a,pvc-b`");
    set(claim, "metadata annotations", "quorumfs/ignore", "pvc-b");
    expect_refused("quorumfs/adopt=pvc-a`");
    set(claim, "metadata annotations", "quorumfs/ignore", "pvc-b,pvc-a");
    assert_null(object_get(expect_step(CLAIMS_CREATE_VOLUME), "Opts writeback"));
    set(claim, "metadata annotations", "quorumfs/adopt", "pvc-c");
    expect_refused("names no volume");
    set(claim, "metadata annotations", "quorumfs/adopt", "pvc-b");
    const json_t *persistent = expect_step(CLAIMS_CREATE_OBJECT);
    assert_string_equal(object_text(persistent, "spec csi volumeHandle"), "pvc-b");
    assert_true(object_lists(persistent, "spec mountOptions", "writeback"));
}

static void test_a_claim_waits_for_a_choice_about_its_retained_volume(void **state)
{
    json_t *claim = add_waiting_claim("null");
    json_t *persistent =
        add("{'kind': 'PersistentVolume', 'metadata': {'name': 'pvc-a'}, 'status': {'phase': 'Released'}, "
            "'spec': {'persistentVolumeReclaimPolicy': 'Retain', 'claimRef': {'namespace': 'apps', "
            "'name': 'db', 'uid': 'old'}}}");
    SURVEY("{'pvc-a': {'Label': 'bound apps/db'}}");
    expect_refused("kubectl patch pv pvc-a");
    set(claim, "metadata annotations", "quorumfs/adopt", "pvc-a");
    expect_refused("kubectl patch pv pvc-a");
    set(claim, "metadata annotations", "quorumfs/adopt", "");
    set(persistent, "spec", "persistentVolumeReclaimPolicy", "Delete");
    expect_step(CLAIMS_CREATE_VOLUME);
    set(persistent, "spec claimRef", "uid", ""); /* Kubernetes is about to bind it. */
    expect_refused("quorumfs/ignore=pvc-a`");
    set(persistent, "spec claimRef", "name", "other");
    expect_step(CLAIMS_CREATE_VOLUME);
    json_object_del(object_get(persistent, "spec"), "claimRef");
    expect_refused("quorumfs/ignore=pvc-a`");
    set(claim, "metadata annotations", "quorumfs/ignore", "pvc-a");
    expect_step(CLAIMS_CREATE_VOLUME);
}

static void test_a_claim_adopts_no_unfinished_volume(void **state)
{
    json_t *claim = add_waiting_claim("null");
    SURVEY("{'pvc-a': {'Label': 'restored apps/db', 'Unfinished': true}}");
    expect_refused("let its restore end");
    set(claim, "metadata annotations", "quorumfs/adopt", "pvc-a");
    expect_refused("let its restore end");
}

static void test_an_imported_volume_does_not_stand_in_for_a_snapshot(void **state)
{
    add_waiting_claim("{'apiGroup': 'snapshot.storage.k8s.io', 'kind': 'VolumeSnapshot', 'name': 'v'}");
    SURVEY("{'pvc-a': {'Label': 'restored apps/db'}}");
    assert_string_equal(object_text(expect_step(CLAIMS_CREATE_OBJECT), "spec csi volumeHandle"), "pvc-a");
    add("{'kind': 'VolumeSnapshot', 'metadata': {'namespace': 'apps', 'name': 'v'}}");
    expect_refused("quorumfs/ignore=pvc-a`");
}

static void test_the_label_follows_the_bound_claim(void **state)
{
    json_t *persistent = add_volume("db", "ReadWriteOnce");
    SURVEY("{'pvc-db': {'Label': 'bound apps/first'}}");
    assert_string_equal(object_text(expect_step(CLAIMS_LABEL_VOLUME), "Label"), "bound apps/db");
    set(persistent, "status", "phase", "Released");
    expect_rest();
    set(persistent, "status", "phase", "Bound");
    SURVEY("{'pvc-db': {'Label': ''}}");
    expect_rest();
}

static void test_a_populator_serves_its_claim(void **state)
{
    add_waiting_claim("{'apiGroup': 'volsync.backube', 'kind': 'ReplicationDestination', 'name': 'db'}");
    SURVEY("{}");
    expect_rest();
}

static json_t *add_content(const char *source)
{
    return add(
        "{'kind': 'VolumeSnapshotContent', 'metadata': {'name': 's', 'annotations': {}, 'finalizers': "
        "['snapshot.storage.kubernetes.io/volumesnapshotcontent-bound-protection']}, 'spec': {'driver': 'quorumfs', "
        "'deletionPolicy': 'Delete', 'volumeSnapshotRef': {'uid': 'snap'}, 'source': {%s}}}",
        source);
}

#define SAVED                                                                                                          \
    "{'.removed/pvc-a.7': {'Label': 'expired', 'Empty': true, 'Size': 1000, 'Snapshots': {'s': {'Time': 5, 'Bytes': "  \
    "9}}}}"

static void test_the_life_of_a_snapshot(void **state)
{
    json_t *content = add_content("'volumeHandle': 'pvc-a'");
    SURVEY("{'pvc-a': {'Label': 'bound apps/db'}}");
    assert_string_equal(object_text(expect_step(CLAIMS_TAKE_SNAPSHOT), "Snapshot"), "s");
    SURVEY(SAVED);
    json_t *status = object_get(expect_step(CLAIMS_PATCH_CONTENT), "status");
    assert_true(json_equal(status, add("{'snapshotHandle': 'pvc-a/s', 'creationTime': 5, 'restoreSize': 1000, "
                                       "'readyToUse': true, 'error': null}")));
    json_object_set(content, "status", status);
    expect_rest();

    SURVEY("{'pvc-a': {'Label': 'bound apps/db'}}"); /* as after a restore, which must not take it again */
    assert_true(json_is_false(object_get(expect_step(CLAIMS_PATCH_CONTENT), "status readyToUse")));

    SURVEY(SAVED);
    set(content, "metadata", "deletionTimestamp", "now");
    expect_rest();
    set(content, "metadata annotations", "snapshot.storage.kubernetes.io/volumesnapshot-being-deleted", "yes");
    assert_string_equal(object_text(expect_step(CLAIMS_DELETE_SNAPSHOT), "Name"), ".removed/pvc-a.7");
    set(content, "spec", "deletionPolicy", "Retain");
    assert_true(json_equal(object_get(expect_step(CLAIMS_PATCH_CONTENT), "metadata finalizers"), add("[]")));
}

static void test_a_lost_snapshot_says_so(void **state)
{
    json_t *content = add_content("'snapshotHandle': 'pvc-a/s'");
    add("{'kind': 'VolumeSnapshot', 'metadata': {'uid': 'forged'}, 'status': {'readyToUse': true, "
        "'boundVolumeSnapshotContentName': 's'}}");
    json_t *snapshot = add("{'kind': 'VolumeSnapshot', 'metadata': {'uid': 'snap'}, 'status': {'readyToUse': true}}");
    SURVEY(SAVED);
    json_object_set(content, "status", object_get(expect_step(CLAIMS_PATCH_CONTENT), "status"));
    chart.volumes = NULL;
    chart.outage = "no leader";
    expect_rest();

    SURVEY("{'pvc-a': {'Label': 'bound apps/db', 'Snapshots': {}}}");
    json_object_set(content, "status", object_get(expect_step(CLAIMS_PATCH_CONTENT), "status"));
    json_object_set(snapshot, "status", object_get(expect_step(CLAIMS_PATCH_SNAPSHOT), "status"));
    assert_true(json_is_false(object_get(snapshot, "status readyToUse")));
    assert_non_null(strstr(object_text(snapshot, "status error message"), "the snapshot does not exist"));
    expect_refused("the snapshot does not exist");

    SURVEY(SAVED);
    json_object_set(content, "status", object_get(expect_step(CLAIMS_PATCH_CONTENT), "status"));
    assert_true(json_is_true(object_get(content, "status readyToUse")));
    expect_rest();
}

static void test_a_later_snapshot_does_not_replace_a_lost_one(void **state)
{
    json_t *content = add_content("'snapshotHandle': 'pvc-a/s'");
    SURVEY(SAVED);
    json_object_set(content, "status", object_get(expect_step(CLAIMS_PATCH_CONTENT), "status"));
    SURVEY("{'pvc-a': {'Label': 'bound apps/db', 'Snapshots': {'s': {'Time': 5000000000, 'Bytes': 9}}}}");
    assert_true(json_is_false(object_get(expect_step(CLAIMS_PATCH_CONTENT), "status readyToUse")));
    set(content, "metadata", "deletionTimestamp", "now");
    set(content, "metadata annotations", "snapshot.storage.kubernetes.io/volumesnapshot-being-deleted", "yes");
    assert_true(json_equal(object_get(expect_step(CLAIMS_PATCH_CONTENT), "metadata finalizers"), add("[]")));
}

static void test_a_missing_source_gives_no_volume(void **state)
{
    SURVEY(SAVED);
    json_t *snapshot =
        add("{'kind': 'VolumeSnapshot', 'metadata': {'namespace': 'other', 'name': 'v', 'uid': 'forged'}, "
            "'status': {'boundVolumeSnapshotContentName': 's'}}");
    json_t *content = add_content("'snapshotHandle': 'pvc-a/s'");
    json_object_set(content, "status", object_get(expect_step(CLAIMS_PATCH_CONTENT), "status"));
    json_t *claim = add_waiting_claim("{'apiGroup': 'snapshot.storage.k8s.io', 'kind': 'VolumeSnapshot', 'name': 'v'}");
    expect_refused("does not exist");
    set(snapshot, "metadata", "namespace", "apps");
    expect_refused("is not bound");
    set(snapshot, "metadata", "uid", "snap");
    const json_t *request = expect_step(CLAIMS_CLONE_VOLUME);
    assert_true(object_has(request, "Source", ".removed/pvc-a.7") && object_has(request, "Snapshot", "s"));
    set(claim, "spec resources requests", "storage", "999");
    expect_refused("at least 1000 bytes");
    set(claim, "spec dataSourceRef", "namespace", "other");
    expect_refused("another namespace");
}

static void test_the_life_of_a_clone(void **state)
{
    json_t *claim = add_waiting_claim("{'kind': 'PersistentVolumeClaim', 'name': 'gone'}");
    SURVEY("{'.unfinished-clone.pvc-new': {}}");
    expect_refused("does not exist");
    SURVEY("{'pvc-new': {}}");
    expect_step(CLAIMS_FINISH_CLONE);
    SURVEY("{'pvc-new': {'Label': 'pending clone'}}");
    json_t *persistent = expect_step(CLAIMS_CREATE_OBJECT);
    json_array_append(objects, persistent);
    assert_string_equal(object_text(expect_step(CLAIMS_LABEL_VOLUME), "Label"), "bound apps/db cloned 10");

    json_object_clear(persistent);
    json_object_clear(claim);
    expect_step(CLAIMS_RETIRE_VOLUME);
    SURVEY("{'.unfinished-clone.pvc-new': {}, '.unfinished-clone.manual': {}}");
    expect_step(CLAIMS_DISCARD_CLONE);
    SURVEY("{'.removed/pvc-new.7': {'Label': 'bound apps/db cloned 10', 'Changed': 15000}}");
    chart.now_ms = 19999;
    expect_rest();
    chart.now_ms++;
    assert_int_equal(json_integer_value(object_get(expect_step(CLAIMS_EXPIRE_VOLUME), "Age")), 5000);
    SURVEY("{'.removed/pvc-new.7': {'Label': 'bound apps/db', 'Changed': 15000}}");
    expect_rest();
}

#define GIB ((uint64_t)1024 * MIB)

/* The sizes are in GiB, on a filesystem of 100. */
static uint64_t share_of(uint64_t others, uint64_t own, bool is_planned)
{
    return share_choose((struct share_facts){100 * GIB, others * GIB, own * GIB, 30, is_planned}) / GIB;
}

static void test_the_share_of_a_member(void **state)
{
    assert_int_equal(share_of(20, 0, true), 50);
    assert_int_equal(share_of(20, 50, true), 50);
    assert_int_equal(share_of(83, 0, true), 10);
    assert_int_equal(share_of(20, 30, false), 50);
    assert_int_equal(share_of(20, 45, false), 0);
    assert_int_equal(share_of(20, 60, false), 0);
    assert_int_equal(share_of(20, 0, false), 0); /* It may have to fetch more than that. */
}

static int reset(void **state)
{
    json_array_clear(objects);
    chart = (struct claims_state){
        .objects = objects, .directory = "/kubernetes", .csi_namespace = "own", .now_ms = 10000, .keep_ms = -1};
    buf_free(&text);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_the_founders, reset),
        cmocka_unit_test_teardown(test_only_members_have_names, reset),
        cmocka_unit_test_teardown(test_only_founders_form_a_cluster, reset),
        cmocka_unit_test_teardown(test_a_cluster_forms_only_once, reset),
        cmocka_unit_test_teardown(test_which_pods_fail_over, reset),
        cmocka_unit_test_teardown(test_missing_identities, reset),
        cmocka_unit_test_teardown(test_an_upgrade_replaces_one_pod_at_a_time, reset),
        cmocka_unit_test_teardown(test_only_a_cluster_that_must_pause_can_be_allowed_to, reset),
        cmocka_unit_test_teardown(test_a_claim_of_the_driver, reset),
        cmocka_unit_test_teardown(test_a_waiting_claim_has_its_former_volume_read_again, reset),
        cmocka_unit_test_teardown(test_a_claim_waits_for_a_choice_about_its_former_volume, reset),
        cmocka_unit_test_teardown(test_a_heartbeat_of_a_node_wakes_nobody, reset),
        cmocka_unit_test_teardown(test_each_label_is_read_again_after_some_time, reset),
        cmocka_unit_test_teardown(test_a_claim_waits_for_a_choice_about_its_retained_volume, reset),
        cmocka_unit_test_teardown(test_a_claim_adopts_no_unfinished_volume, reset),
        cmocka_unit_test_teardown(test_an_imported_volume_does_not_stand_in_for_a_snapshot, reset),
        cmocka_unit_test_teardown(test_the_label_follows_the_bound_claim, reset),
        cmocka_unit_test_teardown(test_a_populator_serves_its_claim, reset),
        cmocka_unit_test_teardown(test_the_life_of_a_snapshot, reset),
        cmocka_unit_test_teardown(test_a_lost_snapshot_says_so, reset),
        cmocka_unit_test_teardown(test_a_later_snapshot_does_not_replace_a_lost_one, reset),
        cmocka_unit_test_teardown(test_a_missing_source_gives_no_volume, reset),
        cmocka_unit_test_teardown(test_the_life_of_a_clone, reset),
        cmocka_unit_test(test_the_share_of_a_member),
    };
    objects = json_array();
    reset(NULL);
    const int failed = cmocka_run_group_tests(tests, NULL, NULL);
    json_decref(objects);
    return failed;
}
