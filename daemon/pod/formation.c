/* formation.c - forms the cluster, and prepares the pod of a member. See pod.h.
 *
 * The Secret POD_CA_SECRET has the CA and the founders, and each member keeps a copy on its disk. A new CA is created
 * only while no Node has a member's label. Otherwise a missing Secret returns from a disk, and a member that has lost
 * its disk as well waits for that.
 *
 * Only the first start forms a cluster. After it, a member without data starts only to fetch it from the others, and
 * only where its data used to be. A function that returns `char *` returns NULL, or a problem that the caller frees. */
#include "daemon/pod/formation.h"

#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "admin/client/cluster.h"
#include "base/base64.h"
#include "base/format.h"
#include "daemon/pod/child.h"
#include "daemon/pod/members.h"
#include "daemon/pod/share.h"
#include "daemon/volume/kubectl.h"
#include "io/tls/authority.h"
#include "raft/log/stores/store_change.h"
#include "util/file.h"
#include "util/mounts.h"
#include "util/path.h"

#define CA_LIFETIME_S (36500 * IO_DAY_S)
#define FILE_MAX      65536U
#define UNLABELED     "quorumfs/unlabeled" /* an annotation of the Secret until all founders have their labels */
#define UNFORMED      "quorumfs/unformed"  /* another one, until the cluster has had a leader */
#define SITE          "quorumfs/site-"     /* with a member's id, one that says where its directory is */
#define LATER_CONF    "formed.conf"        /* the settings that replace node.conf once the cluster has formed */
#define FOUNDERS      "founders"
#define STATUS_MS     5000U

static const char *const ca_files[] = {"ca.crt", "ca.key"};

static int finish(char *problem)
{
    const int code = problem ? fail(EXIT_FAILED, "%s", problem) : EXIT_OK;
    free(problem);
    return code;
}

static char *write_file(const char *directory, const char *name, struct slice contents)
{
    char *path = str_printf("%s/%s", directory, name);
    int err = file_make_directories(directory, 0700, 0700);
    if (!err) err = file_replace(path, contents, 0600);
    char *problem = err ? str_printf("cannot write %s: %s", path, err_text(err)) : NULL;
    free(path);
    return problem;
}

/* ---- the Secret ---- */

/* *secret is NULL if there is none. */
static char *read_secret(const struct pod_config *config, json_t **secret)
{
    return kubectl_run(
        NULL,
        KUBECTL_WORDS("get", "secret", POD_CA_SECRET, "--ignore-not-found", "-o", "json", "-n", config->namespace),
        NULL, secret);
}

/* If another pod is faster, *secret gets that one's. */
static char *offer_secret(const struct pod_config *config, json_t *data, json_t *annotations, json_t **secret)
{
    json_t *offer =
        json_pack("{ss ss s{ss ss so} sb sO}", "apiVersion", "v1", "kind", "Secret", "metadata", "name", POD_CA_SECRET,
                  "namespace", config->namespace, "annotations", annotations, "immutable", true, "data", data);
    char *problem = kubectl_create(NULL, offer);
    json_decref(offer);
    return problem ? problem : read_secret(config, secret);
}

/* The change is KEY=VALUE or KEY-. */
static char *annotate_secret(const struct pod_config *config, const char *change)
{
    return kubectl_run(
        NULL, KUBECTL_WORDS("annotate", "secret", POD_CA_SECRET, change, "--overwrite", "-n", config->namespace), NULL,
        NULL);
}

static bool is_unformed(const json_t *secret) { return object_get(secret, "metadata annotations " UNFORMED); }

static void put_entry(json_t *data, const char *key, struct slice value)
{
    char *text = base64_of(value);
    json_object_set_new(data, key, json_string(text));
    free(text);
}

/* The result ends with a NUL that it does not count. It is empty if the entry is missing or invalid. */
static struct buf entry_of(const json_t *secret, const char *key)
{
    struct buf value = {0};
    buf_printf(&value, "%s", object_text(object_get(secret, "data"), key));
    if (!base64_decode(value.p, &value.n)) buf_clear(&value);
    value.p[value.n] = '\0';
    return value;
}

/* ---- setup ---- */

static char *make_ca(json_t *data)
{
    struct buf text = {0};
    int err = file_remove_tree(POD_TLS);
    if (!err) err = file_make_directories(POD_RUNTIME, 0700, 0700);
    if (!err) err = io_ca_init(POD_TLS, CA_LIFETIME_S, &text);
    for (size_t i = 0; !err && i < sizeof ca_files / sizeof *ca_files; i++) {
        char *path = str_printf(POD_TLS "/%s", ca_files[i]);
        buf_clear(&text);
        err = file_read(path, FILE_MAX, &text);
        put_entry(data, ca_files[i], buf_slice(&text));
        free(path);
    }
    buf_free(&text);
    return err ? str_printf("cannot create a CA in " POD_TLS ": %s", err_text(err)) : NULL;
}

/* The volumes' identities from an earlier CA could never connect. The controller issues them again. */
static char *delete_identities(const struct pod_config *config)
{
    const char *selector = POD_SELECTOR;
    return kubectl_run(NULL, KUBECTL_WORDS("delete", "secrets", "-l", selector, "-n", config->namespace), NULL, NULL);
}

static char *found_cluster(const struct pod_config *config, const json_t *nodes, json_t **secret)
{
    struct buf founders = {0};
    json_t *data = json_object();
    char *problem = members_choose(nodes, config->members, &founders);
    if (!problem) problem = delete_identities(config);
    if (!problem) problem = make_ca(data);
    put_entry(data, FOUNDERS, buf_slice(&founders));
    if (!problem)
        problem = offer_secret(config, data, json_pack("{ss ss}", UNLABELED, "true", UNFORMED, "true"), secret);
    json_decref(data);
    buf_free(&founders);
    return problem;
}

static char *label_founders(const struct pod_config *config, const json_t *secret)
{
    struct buf founders = entry_of(secret, FOUNDERS);
    struct cluster cluster = {0};
    char *problem = NULL;
    if (cluster_list((const char *)founders.p, &cluster))
        problem = str_printf("the Secret " POD_CA_SECRET " has no valid entry " FOUNDERS "; restore or delete it");
    for (unsigned i = 0; !problem && i < cluster.n; i++) {
        char *node = cluster.members[i].addr, *label = str_printf(POD_LABEL "=%" PRIu64, cluster.members[i].id);
        char *suffix = strstr(node, POD_DOMAIN ":");
        if (suffix) *suffix = '\0';
        problem = kubectl_run(NULL, KUBECTL_WORDS("label", "node", node, label), NULL, NULL);
        if (!problem) notice("%s has the label %s", node, label);
        free(label);
    }
    buf_free(&founders);
    return problem ? problem : annotate_secret(config, UNLABELED "-");
}

/* A PersistentVolume names the namespace of its Secret for good, and the controller can write only to its own. */
static char *check_namespace(const struct pod_config *config)
{
    json_t *volumes = json_array();
    char *problem = child_list(KUBECTL_WORDS("get", "pv", "-o", "json"), volumes);
    for (size_t i = 0; !problem && i < json_array_size(volumes); i++) {
        const json_t *volume = json_array_get(volumes, i);
        const char *namespace = object_text(volume, "spec csi nodePublishSecretRef namespace");
        if (object_has(volume, "metadata annotations pv.kubernetes.io/provisioned-by", CSI_DRIVER) &&
            strcmp(namespace, config->namespace) != 0)
            problem = str_printf("the PersistentVolume %s is from an installation in another namespace, and could not "
                                 "be mounted; uninstall the chart, and install it with --namespace %s",
                                 object_text(volume, "metadata name"), namespace);
    }
    json_decref(volumes);
    return problem;
}

int pod_setup(const struct pod_config *config)
{
    json_t *nodes = json_array(), *secret = NULL;
    char *problem = child_list(KUBECTL_WORDS("get", "nodes", "-o", "json"), nodes);
    const bool has_members = members_count(nodes) > 0;
    if (!problem) problem = check_namespace(config);
    if (!problem) problem = read_secret(config, &secret);
    if (!problem && !secret && !has_members) problem = found_cluster(config, nodes, &secret);
    if (!problem && (!has_members || object_get(secret, "metadata annotations " UNLABELED)))
        problem = label_founders(config, secret);
    json_decref(nodes);
    json_decref(secret);
    return finish(problem);
}

/* ---- a member ---- */

static char *agree_on_secret(const struct pod_config *config, json_t **secret)
{
    char *path = str_printf("%s/secret.json", config->state);
    json_t *saved = json_load_file(path, 0, NULL);
    char *problem = read_secret(config, secret);
    if (!problem && !*secret && saved) problem = offer_secret(config, saved, json_object(), secret);
    const json_t *data = object_get(*secret, "data");
    if (!problem && !data)
        problem =
            str_printf("the Secret " POD_CA_SECRET " is missing until a member with a copy starts. If all data was "
                       "deleted, run `kubectl label nodes --all " POD_LABEL "-` and install the chart again");
    if (!problem && saved && !object_has(saved, "ca.crt", object_text(data, "ca.crt")))
        problem = str_printf("%s on %s belongs to another cluster than the Secret " POD_CA_SECRET ". To use its data, "
                             "delete that Secret. To give the data up, delete the directory",
                             config->state, config->node);
    json_decref(saved);
    free(path);
    return problem;
}

/* It writes nothing to a full disk that has the copy. */
static char *save_secret(const struct pod_config *config, const json_t *secret)
{
    char *path = str_printf("%s/secret.json", config->state),
         *text = json_dumps(object_get(secret, "data"), JSON_COMPACT);
    json_t *saved = json_load_file(path, 0, NULL);
    char *problem = saved ? NULL : write_file(config->state, "secret.json", slice_str(text));
    json_decref(saved);
    free(text);
    free(path);
    return problem;
}

static char *issue(enum role role, const char *name, const char *path)
{
    const struct io_cert_request request = {
        .ca = POD_TLS, .name = name, .out = path, .role = role, .lifetime = IO_CERT_LIFETIME_S};
    struct buf why = {0};
    return io_ca_issue(&request, &(struct identity){0}, &why) ? (char *)why.p : NULL;
}

/* Commands know a member by the name in its certificate. */
static char *install_identities(const json_t *secret, const char *node)
{
    char *problem = NULL, *name = str_printf("%.*s", IDENTITY_NAME_MAX, node);
    file_remove_tree(POD_TLS);
    for (size_t i = 0; !problem && i < sizeof ca_files / sizeof *ca_files; i++) {
        struct buf contents = entry_of(secret, ca_files[i]);
        problem = write_file(POD_TLS, ca_files[i], buf_slice(&contents));
        buf_free(&contents);
    }
    if (!problem) problem = issue(ROLE_NODE, name, POD_TLS "/node.pem");
    if (!problem) problem = issue(ROLE_ADMIN, name, POD_TLS "/admin.pem");
    free(name);
    return problem;
}

/* A Node loses its label together with its object, while its disk keeps the id. The member itself reports a
 * file that cannot be read. */
static char *check_label(const struct pod_config *config, const json_t *nodes, const char *meta)
{
    struct buf contents = {0};
    const uint64_t id = file_read(meta, FILE_MAX, &contents) ? 0 : log_meta_node(buf_slice(&contents));
    buf_free(&contents);
    if (!id || id == members_id(object_find(nodes, "Node", config->node))) return NULL;
    return str_printf("%s has the data of member %" PRIu64 "; run `kubectl label --overwrite node %s " POD_LABEL
                      "=%" PRIu64 "`. If that member was removed from the cluster, delete the directory instead",
                      config->state, id, config->node, id);
}

static const struct mounts_row *mount_of(const struct mounts *table, const char *directory)
{
    const struct mounts_row *top = NULL;
    for (const struct mounts_row *row = table->v; row < table->v + table->n; row++) {
        const bool contains = strcmp(row->point, "/") == 0 || path_is_within(directory, row->point);
        if (contains && (!top || strlen(row->point) >= strlen(top->point))) top = row;
    }
    return top;
}

/* Returns the path of a directory within its filesystem. That changes if its disk is absent, but not if the directory
 * is emptied or the disk is replaced. */
static char *locate(const char *directory)
{
    struct mounts table = mounts_read(0);
    const struct mounts_row *top = mount_of(&table, directory);
    const char *root = top && top->root[1] ? top->root : "";
    const char *rest = top && top->point[1] ? directory + strlen(top->point) : directory;
    char *site = str_printf("%s%s", root, root[0] || rest[0] ? rest : "/");
    mounts_free(&table);
    return site;
}

/* A member that refilled the mount point would later return with the older state of its disk. */
static char *check_site(const struct pod_config *config, uint64_t id, const json_t *secret, bool has_data)
{
    char *key = str_printf(SITE "%" PRIu64, id), *site = locate(config->state), *problem = NULL;
    const char *former = object_text(object_get(secret, "metadata annotations"), key);
    if (!has_data && former[0] && strcmp(former, site) != 0 && !is_unformed(secret)) {
        problem = str_printf("%s on %s has no data, and is not where member %" PRIu64 " had it (%s within its "
                             "filesystem). Mount that disk, or install the chart with the former stateDirectory. If "
                             "the data is lost, run `kubectl -n %s annotate secret " POD_CA_SECRET " %s-`",
                             config->state, config->node, id, former, config->namespace, key);
    } else if (strcmp(former, site) != 0) {
        char *change = str_printf("%s=%s", key, site);
        problem = annotate_secret(config, change);
        free(change);
    }
    free(site);
    free(key);
    return problem;
}

static bool has_running_peer(const json_t *nodes, const json_t *self)
{
    struct io_loop *loop = io_loop_new();
    struct buf list = {0};
    bool replies = false;
    members_addresses_without(nodes, self, &list);
    for (char *rest = list.n ? (char *)list.p : NULL; rest && !replies;) {
        struct status status = {0};
        replies = facts_ask_node(loop, strsep(&rest, ","), STATUS_MS, &status) == 0;
        status_free(&status);
    }
    buf_free(&list);
    io_loop_free(loop);
    return replies;
}

static char *check_source(const struct pod_config *config, const json_t *nodes, const json_t *self)
{
    if (has_running_peer(nodes, self)) return NULL;
    return str_printf(
        "%s on %s has no data, although the cluster has been started before, and no other member replies. "
        "Mount its disk, install the chart with the former stateDirectory, or start the other members. "
        "To give up all data, uninstall the chart, run `kubectl label nodes --all " POD_LABEL
        "-; kubectl -n %s delete secret " POD_CA_SECRET "`, and install it again",
        config->state, config->node, config->namespace);
}

/* Unlike stat(2), the table of mounts gives all subvolumes of a filesystem the same device. */
static char *limit_member(const struct pod_config *config, bool is_new_cluster, uint64_t *share)
{
    struct mounts table = mounts_read(0);
    const struct mounts_row *own = mount_of(&table, config->state), *kubelet = mount_of(&table, config->kubelet);
    const bool is_common = own && kubelet && own->device == kubelet->device;
    mounts_free(&table);
    const int err = is_common && config->pods_percent ? share_settle(config, is_new_cluster, share) : 0;
    return err ? str_printf("cannot record the share of %s: %s", config->state, err_text(err)) : NULL;
}

static char *write_settings(const struct pod_config *config, const json_t *nodes, const char *founders, bool has_data,
                            uint64_t share, const char *name)
{
    struct buf settings = {0}, options = {0};
    buf_printf(&settings, "DATA=%s/data\nCA=" POD_TLS "\nIDENTITY=" POD_TLS "/node.pem\n", config->state);
    char *problem = members_settings(nodes, config->node, founders, has_data, &settings, &options);
    if (share) buf_printf(&options, "--share=%" PRIu64, share);
    if (options.n) buf_printf(&settings, "OPTIONS=\"%.*s\"\n", (int)options.n, (const char *)options.p);
    if (!problem) problem = write_file(POD_RUNTIME, name, buf_slice(&settings));
    buf_free(&settings);
    buf_free(&options);
    return problem;
}

static char *prepare_member(const struct pod_config *config, const json_t *nodes, const json_t *secret)
{
    const json_t *self = object_find(nodes, "Node", config->node);
    struct buf founders = entry_of(secret, FOUNDERS);
    char *meta = str_printf("%s/data/meta", config->state);
    const bool has_data = access(meta, F_OK) == 0, may_form = is_unformed(secret);
    uint64_t share = 0;
    char *problem = check_label(config, nodes, meta);
    if (!problem) problem = install_identities(secret, config->node);
    if (!problem && !has_data && !may_form) problem = check_source(config, nodes, self);
    if (!problem) problem = check_site(config, members_id(self), secret, has_data);
    if (!problem) problem = limit_member(config, may_form, &share);
    if (!problem) problem = write_settings(config, nodes, NULL, true, share, LATER_CONF);
    if (!problem)
        problem = write_settings(config, nodes, may_form ? (char *)founders.p : NULL, has_data, share, "node.conf");
    if (!problem) problem = save_secret(config, secret);
    free(meta);
    buf_free(&founders);
    return problem;
}

int pod_prepare(const struct pod_config *config)
{
    json_t *nodes = json_array(), *secret = NULL;
    char *problem = child_list(KUBECTL_WORDS("get", "nodes", "-l", POD_LABEL, "-o", "json"), nodes);
    if (!problem) problem = agree_on_secret(config, &secret);
    if (!problem) problem = prepare_member(config, nodes, secret);
    json_decref(nodes);
    json_decref(secret);
    return finish(problem);
}

char *formation_settle_member(void)
{
    if (rename(POD_RUNTIME "/" LATER_CONF, POD_RUNTIME "/node.conf") == 0 || errno == ENOENT) return NULL;
    return str_printf("cannot replace " POD_RUNTIME "/node.conf: %s", err_text(-errno));
}

char *formation_record(const struct pod_config *config)
{
    json_t *secret = NULL;
    char *problem = read_secret(config, &secret);
    if (!problem && is_unformed(secret)) problem = annotate_secret(config, UNFORMED "-");
    json_decref(secret);
    return problem;
}

int pod_ready(const struct pod_config *config)
{
    struct io_loop *loop = io_loop_new();
    struct status status = {0};
    const int err = facts_ask_node(loop, POD_MEMBER, STATUS_MS, &status);
    int code = err ? fail(EXIT_FAILED, "the member does not reply: %s", err_text(err)) : EXIT_OK;
    if (!code && status.decoded.standing != STATUS_VOTER)
        code = fail(EXIT_FAILED, "the member does not vote yet; a new one needs `quorumfs member add`");
    if (!code &&
        (status.decoded.file_data == STATUS_DATA_CHECKING || status.decoded.file_data == STATUS_DATA_REFILLING))
        code = fail(EXIT_FAILED, "the member is still checking or fetching its data");
    status_free(&status);
    io_loop_free(loop);
    return code;
}
