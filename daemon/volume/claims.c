/* claims.c - see claims.h. */
#include "daemon/volume/claims.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/base.h"
#include "base/format.h"
#include "daemon/volume/contents.h"
#include "daemon/volume/driver.h"
#include "daemon/volume/quantity.h"
#include "util/number.h"
#include "util/path.h"
#include "util/text.h"

#define PENDING   "pending"
#define REQUESTED "spec resources requests storage"
#define BAD_SIZE  "the size must be between 1 byte and 4Ei"
#define FOREIGN   "the provisioner did not create this volume, and leaves it alone"
#define PREFIX    "pvc-"
#define ADOPT     "quorumfs/adopt" /* annotations with which the owner of a claim decides about its former volumes */
#define IGNORE    "quorumfs/ignore"
#define CLONED    "quorumfs/cloned" /* an annotation of a clone's PersistentVolume, with its time in seconds */
#define SINCE     " cloned "        /* precedes that time in its label */
#define MS_PER_S  1000
#define SELECTED  "metadata annotations volume.kubernetes.io/selected-node"
#define NOT_EXCLUSIVE                                                                                                  \
    "this ReadWriteOnce volume is not tied to one node, so a Deployment can run two pods on it, even with the "        \
    "strategy Recreate; for a database, use the access mode ReadWriteOncePod, or a StatefulSet with one replica"

struct plan {
    const struct claims_state *state;
    json_t *classes, *persistent; /* by name */
    json_t *claims;               /* by the name that their volume would get */
    json_t *served;               /* the PersistentVolumes, by the name that the volume of their claim would get */
    json_t *users;                /* by a volume's name, one of the bound PersistentVolumes that have all of it */
    json_t *paths;                /* an array, from the PersistentVolumes that are not managed or lack their volume */
    struct claims_step step;
    void (*take)(void *arg, const struct claims_step *step);
    void *arg;
};

static void consider(struct plan *p, const json_t *subject, const char *reason)
{
    p->step = (struct claims_step){.subject = subject, .reason = reason};
}

static void emit(struct plan *p, enum claims_action action, json_t *argument)
{
    check(argument || action == CLAIMS_DELETE_OBJECT);
    p->step.action = action;
    p->step.argument = argument;
    p->take(p->arg, &p->step);
    json_decref(argument);
}

static void refuse(struct plan *p, const char *message) { emit(p, CLAIMS_REFUSE, json_string(message)); }

static void refuse_volume(struct plan *p, const char *name, const char *problem)
{
    emit(p, CLAIMS_REFUSE, json_sprintf("%s/%s: %s", p->state->directory, name, problem));
}

/* Returns false after refusing the step. Otherwise *volume is one of the provisioner's, or NULL if there is none. */
static bool find_volume(struct plan *p, const char *name, const json_t **volume)
{
    *volume = json_object_get(p->state->volumes, name);
    bool is_foreign = *volume && object_has(*volume, "Label", "");
    if (!p->state->volumes) refuse(p, p->state->outage);
    if (is_foreign) refuse_volume(p, name, FOREIGN);
    return p->state->volumes && !is_foreign;
}

static const char *own_name(const struct plan *p) { return p->state->csi_namespace ? CSI_DRIVER : PROVISIONER_NAME; }

static bool is_managed(const struct plan *p, const json_t *persistent)
{
    const char *name = object_text(persistent, "metadata name");
    char *path = str_printf("%s/%s", p->state->directory, name);
    bool is_here = p->state->csi_namespace ? object_has(persistent, "spec csi volumeHandle", name)
                                           : object_has(persistent, "spec local path", path);
    free(path);
    return is_here && object_has(persistent, "metadata annotations pv.kubernetes.io/provisioned-by", own_name(p));
}

/* ---- new claims ---- */

/* Kubernetes adds the annotation once it has found no existing volume, and the class's binding mode is satisfied. */
static bool awaits_volume(const struct plan *p, const json_t *claim)
{
    return object_has(claim, "metadata annotations volume.kubernetes.io/storage-provisioner", own_name(p)) &&
           object_has(claim, "spec volumeName", "") && !object_get(claim, "metadata deletionTimestamp");
}

static bool expects_one_node(const json_t *claim)
{
    return object_lists(claim, "spec accessModes", "ReadWriteOnce") &&
           !object_lists(claim, "spec accessModes", "ReadWriteMany");
}

static const char *objection_to(const struct plan *p, const json_t *claim, const json_t *class)
{
    const json_t *writeback = object_get(class, "parameters writeback");
    if (!object_has(class, "provisioner", own_name(p)))
        return "the claim's class is missing or has another provisioner; create the class again";
    if (object_has(claim, "spec volumeMode", "Block"))
        return "quorumfs has no block devices; use volumeMode Filesystem";
    if (object_get(class, "parameters exclusive"))
        return "the claim's access mode decides who may write; remove the parameter exclusive from the class";
    if (!p->state->csi_namespace && (writeback || object_lists(class, "mountOptions", "writeback")))
        return "these volumes have the mode of the node's mount; remove writeback from the class";
    if (writeback && text_word_position("true false", json_string_value(writeback)) < 0)
        return "the parameter writeback needs true or false";
    if (!p->state->csi_namespace && expects_one_node(claim) &&
        !object_has(class, "volumeBindingMode", "WaitForFirstConsumer"))
        return "a ReadWriteOnce volume is tied to the node of its first pod, so its class needs the volumeBindingMode "
               "WaitForFirstConsumer. Run `kubectl delete storageclass " PROVISIONER_CLASS "`, which is then created "
               "again and affects no existing volume, or create your own class again. ReadWriteOncePod and "
               "ReadWriteMany need neither";
    if (json_object_size(object_get(claim, "spec selector")))
        return "a selector matches only existing volumes; omit it to get a new one";
    if (!object_has(claim, "spec volumeAttributesClassName", ""))
        return "a volumeAttributesClassName is not supported; omit it";
    if (object_get(class, "parameters size")) return "the claim sets the size; remove that parameter from the class";
    return quantity_bytes(object_text(claim, REQUESTED)) ? NULL : BAD_SIZE;
}

/* The mode admits a pod of any user. The directory above the volumes keeps the host's users out. */
static json_t *creation_request(const char *name, const json_t *claim, const json_t *class)
{
    json_t *size = json_sprintf("%" PRIu64, quantity_bytes(object_text(claim, REQUESTED)));
    json_t *options = json_pack("{so ss}", "size", size, "mode", "0777");
    json_object_update(options, object_get(class, "parameters"));
    json_object_del(options, "writeback"); /* It becomes one of the mountOptions. */
    return json_pack("{ss ss so}", "Name", name, "Label", PENDING, "Opts", options);
}

/* As in Kubernetes, the old annotation takes precedence. */
static const char *class_name(const json_t *claim)
{
    const char *annotation = "metadata annotations volume.beta.kubernetes.io/storage-class";
    return object_text(claim, object_get(claim, annotation) ? annotation : "spec storageClassName");
}

static bool is_bound(const json_t *volume)
{
    return strncmp(object_text(volume, "Label"), DRIVER_BOUND, strlen(DRIVER_BOUND)) == 0;
}

static bool is_pending(const json_t *volume)
{
    return object_has(volume, "Label", PENDING) || object_has(volume, "Label", CLAIMS_PENDING_CLONE);
}

static bool is_restored(const json_t *volume)
{
    return strncmp(object_text(volume, "Label"), DRIVER_RESTORED, strlen(DRIVER_RESTORED)) == 0;
}

static bool had_claim(const json_t *volume, const json_t *claim)
{
    const char *label = object_text(volume, "Label");
    char *name = str_printf(" %s/%s", object_text(claim, "metadata namespace"), object_text(claim, "metadata name"));
    const char *rest = strchrnul(label, ' ');
    const bool had = (is_bound(volume) || is_restored(volume)) && strncmp(rest, name, strlen(name)) == 0 &&
                     (rest[strlen(name)] == '\0' || rest[strlen(name)] == ' ');
    free(name);
    return had;
}

static bool is_ignored(const json_t *claim, const char *volume)
{
    char *list = str_printf(",%s,", object_text(claim, "metadata annotations " IGNORE)),
         *entry = str_printf(",%s,", volume);
    const bool found = strstr(list, entry);
    free(list);
    free(entry);
    return found;
}

/* Returns whether the policy Retain keeps the volume of a deleted claim, and nobody has given it to another claim. A
 * claim with a dataSource has said which data it wants. */
static bool is_retained_for(const json_t *persistent, const json_t *claim)
{
    const bool is_reserved =
        object_has(persistent, "spec claimRef namespace", object_text(claim, "metadata namespace")) &&
        object_has(persistent, "spec claimRef name", object_text(claim, "metadata name"));
    const bool is_doomed = object_has(persistent, "spec persistentVolumeReclaimPolicy", "Delete") &&
                           !object_has(persistent, "spec claimRef uid", "");
    return (is_reserved || object_has(persistent, "spec claimRef name", "")) && !is_doomed &&
           !contents_has_source(claim);
}

static bool is_unfinished(const json_t *volume) { return json_is_true(object_get(volume, "Unfinished")); }

/* Returns what gives the claim that volume. `annotate` is the start of the command that annotates the claim. */
static char *way_to_use(const struct plan *p, const json_t *claim, const char *volume, const char *annotate)
{
    if (is_unfinished(json_object_get(p->state->volumes, volume)))
        return str_printf("first let its restore end, or follow `quorumfs status`%s",
                          p->state->csi_namespace ? " in a member's pod. " CLAIMS_UNDO_RESTORE : "");
    if (!json_object_get(p->persistent, volume)) return str_printf("run `%s " ADOPT "=%s`", annotate, volume);
    return str_printf(
        "run `kubectl patch pv %s --type=merge -p '{\"spec\":{\"claimRef\":{\"namespace\":\"%s\",\"name\":"
        "\"%s\",\"uid\":null}}}'`",
        volume, object_text(claim, "metadata namespace"), object_text(claim, "metadata name"));
}

static void offer_choices(struct plan *p, const json_t *claim, const char *all, const char *one)
{
    const char *ignored = object_text(claim, "metadata annotations " IGNORE);
    char *command = str_printf("kubectl -n %s annotate --overwrite pvc %s", object_text(claim, "metadata namespace"),
                               object_text(claim, "metadata name"));
    char *way = way_to_use(p, claim, one, command);
    emit(p, CLAIMS_REFUSE,
         json_sprintf(
             "an earlier claim of this name had %s in %s. To use that data, %s. To leave it there and get a new "
             "volume, run `%s " IGNORE "=%s%s%s`",
             all, p->state->directory, way, command, ignored, ignored[0] ? "," : "", all));
    free(way);
    free(command);
}

/* If Kubernetes has lost its objects, a claim returns with its old name but a new uid. It gets the volume that it had
 * if that is the only one and was imported, or if its owner chooses it. The owner also chooses between that volume and
 * a VolumeSnapshot. A retained volume has a PersistentVolume, which only Kubernetes can bind, and an unfinished one is
 * not ready. Sets *name to the volume. Returns false after refusing the step, because the claim must not get an
 * empty volume in silence. */
static bool find_former(struct plan *p, const json_t *claim, const char **name)
{
    const char *other, *found = NULL, *chosen = object_text(claim, "metadata annotations " ADOPT);
    json_t *volume;
    struct buf all = {0};
    unsigned count = 0;
    json_object_foreach((json_t *)p->state->volumes, other, volume)
    {
        const json_t *persistent = json_object_get(p->persistent, other);
        if (!had_claim(volume, claim) || strchr(other, '/') || (persistent && !is_retained_for(persistent, claim)))
            continue;
        if (chosen[0] ? strcmp(other, chosen) != 0 : strcmp(other, *name) == 0 || is_ignored(claim, other)) continue;
        buf_printf(&all, "%s%s", count++ ? "," : "", other);
        found = other;
    }
    volume = count == 1 ? json_object_get(p->state->volumes, found) : NULL;
    const bool is_ready = volume && !is_unfinished(volume) && !json_object_get(p->persistent, found);
    const bool adopts = is_ready && (chosen[0] || (is_restored(volume) && !contents_finds_snapshot(p->state, claim)));
    if (adopts)
        *name = found;
    else if (count)
        offer_choices(p, claim, (const char *)all.p, found);
    else if (chosen[0])
        refuse(p, "the annotation " ADOPT " names no volume that had a claim of this name and has no other claim");
    buf_free(&all);
    return adopts || (!count && !chosen[0]);
}

/* A local volume has an ordinary mount on each node, so only the scheduler can keep a second node out. */
static void create_local_object(struct plan *p, const char *name, const json_t *claim, const json_t *class)
{
    const json_t *node = object_find(p->state->objects, "Node", object_text(claim, SELECTED));
    const char *host = expects_one_node(claim) ? object_text(node, "metadata labels " OBJECT_HOST_LABEL) : NULL;
    if (host && !host[0])
        refuse(p,
               "cannot read the label " OBJECT_HOST_LABEL " of the claim's node; if the provisioner has an account of "
               "its own, apply provisioner-rbac.yaml again");
    else
        emit(p, CLAIMS_CREATE_OBJECT, object_new_volume(p->state->directory, name, claim, class, host));
}

static void create_object(struct plan *p, const char *name, const json_t *claim, const json_t *class)
{
    const json_t *volume = json_object_get(p->state->volumes, name);
    if (!p->state->csi_namespace) return create_local_object(p, name, claim, class);
    json_t *persistent = object_new_csi_volume(p->state->csi_namespace, name, claim, class);
    if (object_has(volume, "Label", CLAIMS_PENDING_CLONE))
        json_object_set_new(object_get(persistent, "metadata annotations"), CLONED,
                            json_sprintf("%" PRId64, p->state->now_ms / MS_PER_S));
    emit(p, CLAIMS_CREATE_OBJECT, persistent);
}

/* A clone appears whole, but without a label. */
static void clone_source(struct plan *p, const char *name, const json_t *claim, const json_t *class)
{
    json_t *request = creation_request(name, claim, class);
    const bool exists = json_object_get(p->state->volumes, name);
    char *problem = exists ? NULL : contents_find_source(p->state, claim, request);
    if (problem)
        refuse(p, problem);
    else if (object_get(class, "parameters snapshots"))
        refuse(p, "a class with the parameter snapshots cannot take a dataSource; choose another class");
    else
        emit(p, exists ? CLAIMS_FINISH_CLONE : CLAIMS_CLONE_VOLUME, json_incref(request));
    json_decref(request);
    free(problem);
}

static void provision(struct plan *p, const char *own, const json_t *claim)
{
    const json_t *class = json_object_get(p->classes, class_name(claim)), *volume;
    const char *objection = objection_to(p, claim, class), *name = own;
    if (contents_has_populator(claim)) return;
    consider(p, claim, "ProvisioningFailed");
    if (objection || !p->state->volumes) return refuse(p, objection ? objection : p->state->outage);
    if (!p->state->csi_namespace && expects_one_node(claim) && !object_get(claim, SELECTED)) return;
    if (!find_former(p, claim, &name)) return;
    if (contents_has_source(claim) && object_has(json_object_get(p->state->volumes, name), "Label", ""))
        return clone_source(p, name, claim, class);
    if (!find_volume(p, name, &volume)) return;
    if (volume)
        create_object(p, name, claim, class);
    else
        emit(p, CLAIMS_CREATE_VOLUME, creation_request(name, claim, class));
}

/* ---- bound claims ---- */

/* The quota is checked even after a growth has ended, because a delayed provisioner may set an earlier size, and a
 * volume that was restored from a snapshot has no quota. */
static void maintain(struct plan *p, const json_t *claim, const json_t *persistent)
{
    const char *name = object_text(persistent, "metadata name"), *size = object_text(claim, REQUESTED);
    const json_t *volume;
    uint64_t wanted = quantity_bytes(size);
    bool grows = !wanted || quantity_bytes(object_text(claim, "status capacity storage")) < wanted;
    if (!grows && !p->state->volumes) return;
    consider(p, claim, grows ? "VolumeResizeFailed" : "VolumeUnavailable");
    if (!find_volume(p, name, &volume)) return;
    uint64_t quota = (uint64_t)json_integer_value(object_get(volume, "Size"));
    if (!volume)
        refuse_volume(p, name, "the volume is missing; move it back, or restore it with `quorumfs undelete --replace`");
    else if (!wanted)
        refuse(p, BAD_SIZE);
    else if (quota < wanted)
        emit(p, CLAIMS_GROW_VOLUME, json_pack("{ss sI}", "Name", name, "Size", (json_int_t)wanted));
    else if (quantity_bytes(object_text(persistent, "spec capacity storage")) < wanted)
        emit(p, CLAIMS_PATCH_VOLUME_OBJECT, object_new_capacity(persistent, "spec", size));
    else if (grows)
        emit(p, CLAIMS_PATCH_CLAIM, object_new_capacity(claim, "status", size));
}

static void plan_claim(struct plan *p, const char *name, const json_t *claim)
{
    const json_t *persistent = json_object_get(p->persistent, object_text(claim, "spec volumeName"));
    const bool is_served = json_object_get(p->persistent, name) || json_object_get(p->served, name);
    if (awaits_volume(p, claim) && !is_served) provision(p, name, claim);
    if (!object_has(claim, "status phase", "Bound") || !is_managed(p, persistent)) return;
    maintain(p, claim, persistent);
    if (p->state->csi_namespace || !expects_one_node(claim) || object_get(claim, "metadata deletionTimestamp")) return;
    if (object_get(persistent, "metadata annotations " OBJECT_TIED)) return;
    consider(p, claim, "SharedBetweenNodes");
    emit(p, CLAIMS_ADVISE, json_string(NOT_EXCLUSIVE));
}

/* ---- deleted claims ---- */

/* A PersistentVolume that was restored from a backup waits for an administrator to move its volume back. */
static bool lacks_volume(const struct plan *p, const char *name, const json_t *persistent)
{
    bool is_finished = object_has(persistent, "status phase", "Released") &&
                       object_has(persistent, "spec persistentVolumeReclaimPolicy", "Delete");
    return !is_finished && !json_object_get(p->state->volumes, name);
}

/* A managed PersistentVolume refers only to the volume of its own name. The source of another may be local, hostPath,
 * nfs or our CSI driver. */
static void collect_paths(struct plan *p, const char *name, const json_t *persistent)
{
    const char *kind;
    json_t *source;
    if (is_managed(p, persistent) && !lacks_volume(p, name, persistent)) return;
    if (object_has(persistent, "spec csi driver", CSI_DRIVER))
        json_array_append_new(p->paths, json_string(object_text(persistent, "spec csi volumeHandle")));
    json_object_foreach(object_get(persistent, "spec"), kind, source)
    {
        if (json_is_string(object_get(source, "path"))) json_array_append(p->paths, object_get(source, "path"));
    }
}

static bool has_other_user(const struct plan *p, const char *volume)
{
    for (size_t i = 0; i < json_array_size(p->paths); i++)
        if (driver_path_names(json_string_value(json_array_get(p->paths, i)), volume)) return true;
    return false;
}

/* The finalizer keeps a deleted PersistentVolume until its volume is retired. Kubernetes allows no new one after the
 * deletion. */
static void set_finalizer(struct plan *p, const json_t *persistent, bool wanted)
{
    if (wanted == object_lists(persistent, "metadata finalizers", PROVISIONER_NAME)) return;
    if (wanted && object_get(persistent, "metadata deletionTimestamp")) return;
    emit(p, CLAIMS_PATCH_FINALIZERS, object_new_finalizers(persistent, PROVISIONER_NAME, wanted));
}

static void reclaim(struct plan *p, const char *name, const json_t *persistent)
{
    const json_t *volume = json_object_get(p->state->volumes, name);
    bool is_foreign = object_has(volume, "Label", ""), is_shared = has_other_user(p, name);
    if (!p->state->volumes)
        refuse(p, p->state->outage);
    else if (volume && !is_foreign && !is_shared)
        emit(p, CLAIMS_RETIRE_VOLUME, json_pack("{ss sO}", "Name", name, "Paths", p->paths));
    else if (object_get(persistent, "metadata deletionTimestamp"))
        set_finalizer(p, persistent, false);
    else if (volume)
        refuse_volume(p, name, is_foreign ? FOREIGN : "another PersistentVolume uses it; delete one of the two");
    else
        emit(p, CLAIMS_DELETE_OBJECT, NULL);
}

/* Returns the name of the volume that is the source of a PersistentVolume, or "". */
static const char *volume_of(const struct plan *p, const json_t *persistent)
{
    const char *path = object_text(persistent, "spec local path");
    const size_t length = strlen(p->state->directory);
    if (p->state->csi_namespace)
        return object_has(persistent, "spec csi driver", CSI_DRIVER) ? object_text(persistent, "spec csi volumeHandle")
                                                                     : "";
    return strncmp(path, p->state->directory, length) == 0 && path[length] == '/' ? path + length + 1 : "";
}

static void collect_user(struct plan *p, const char *name, const json_t *persistent)
{
    const char *volume = volume_of(p, persistent);
    if (!object_has(persistent, "status phase", "Bound") || strchr(volume, '/')) return;
    if (is_managed(p, persistent) || !json_object_get(p->users, volume))
        json_object_set(p->users, volume, (json_t *)persistent);
}

/* The label names the claim that finds the volume again, so it follows when the volume is bound to another claim.
 * Returns whether it has to change. */
static bool relabel(struct plan *p, const json_t *persistent)
{
    const char *name = volume_of(p, persistent), *cloned = object_text(persistent, "metadata annotations " CLONED);
    const json_t *volume = json_object_get(p->state->volumes, name);
    const bool is_new = is_pending(volume) || is_restored(volume) || object_has(volume, "Label", DRIVER_EXPIRED);
    const bool follows = json_object_get(p->users, name) == persistent && !object_has(volume, "Label", "");
    if (!follows && !(is_new && is_managed(p, persistent))) return false;
    json_t *label = json_sprintf(DRIVER_BOUND "%s/%s%s%s", object_text(persistent, "spec claimRef namespace"),
                                 object_text(persistent, "spec claimRef name"), cloned[0] ? SINCE : "",
                                 cloned[strspn(cloned, "0123456789")] ? "0" : cloned);
    const bool differs = !json_equal(label, object_get(volume, "Label"));
    consider(p, persistent, "ProvisioningFailed");
    if (differs) emit(p, CLAIMS_LABEL_VOLUME, json_pack("{ss sO}", "Name", name, "Label", label));
    json_decref(label);
    return differs;
}

static void plan_persistent(struct plan *p, const char *name, const json_t *persistent)
{
    if (relabel(p, persistent) || !is_managed(p, persistent)) return;
    bool deletes = object_has(persistent, "spec persistentVolumeReclaimPolicy", "Delete") &&
                   !object_has(persistent, "spec claimRef uid", "") &&
                   !object_has(persistent, "status phase", "Failed");
    consider(p, persistent, "VolumeFailedDelete");
    if (deletes && object_has(persistent, "status phase", "Released"))
        reclaim(p, name, persistent);
    else
        set_finalizer(p, persistent, deletes);
}

static bool is_empty(const json_t *volume) { return json_is_true(object_get(volume, "Empty")); }

/* Backup tools make and delete a clone each time, so a clone's files stay at most as long as its claim had existed. The
 * chart also finishes what `pod purge` has begun. The result is negative for "for ever". */
static int64_t time_to_keep(const struct claims_state *state, const json_t *volume)
{
    const char *since = strstr(object_text(volume, "Label"), SINCE);
    uint64_t cloned_s = 0;
    if (state->csi_namespace && object_has(volume, "Label", DRIVER_EXPIRED)) return 0;
    if (object_has(volume, "Label", CLAIMS_PENDING_CLONE)) return 0;
    if (!since || !parse_u64(since + strlen(SINCE), &cloned_s) || cloned_s > UINT32_MAX) return state->keep_ms;
    const int64_t existed_ms = json_integer_value(object_get(volume, "Changed")) - (int64_t)cloned_s * MS_PER_S;
    return (int64_t)min_u64((uint64_t)state->keep_ms, existed_ms < 0 ? 0 : (uint64_t)existed_ms);
}

/* The driver also records the start and the end of a reuse. */
static bool needs_expiry(const struct claims_state *state, const json_t *volume, bool reused)
{
    int64_t age = state->now_ms - json_integer_value(object_get(volume, "Changed")), keep = time_to_keep(state, volume);
    bool recorded = driver_label_is_reused(slice_str(object_text(volume, "Label")));
    if (keep < 0) return false;
    return reused ? !recorded : recorded || age >= keep || object_has(volume, "Label", DRIVER_EXPIRED);
}

/* A volume must be empty in two surveys, because an administrator may be about to fill or delete it. It stays for as
 * long as it has snapshots, of which only the scheduled ones expire with its files. */
static void plan_retired(struct plan *p, const char *name, const json_t *volume)
{
    const bool reused = has_other_user(p, name);
    const bool is_spent = is_empty(volume) && !json_is_true(object_get(volume, "Scheduled"));
    const bool due = is_spent ? !reused && is_empty(json_object_get(p->state->earlier_volumes, name)) &&
                                    !json_object_size(object_get(volume, "Snapshots"))
                              : needs_expiry(p->state, volume, reused);
    if (!due || object_has(volume, "Label", "")) return;
    emit(p, is_spent ? CLAIMS_DELETE_VOLUME : CLAIMS_EXPIRE_VOLUME,
         json_pack("{ss sI sO}", "Name", name, "Age", (json_int_t)time_to_keep(p->state, volume), "Paths", p->paths));
}

static void plan_unfinished(struct plan *p, const char *target)
{
    const bool is_ours = p->state->csi_namespace && strncmp(target, PREFIX, strlen(PREFIX)) == 0;
    if (is_ours && !awaits_volume(p, json_object_get(p->claims, target)))
        emit(p, CLAIMS_DISCARD_CLONE, json_pack("{ss}", "Name", target));
}

/* A volume that is newer than the list of objects may belong to a claim that the list lacks. */
static void plan_volume(struct plan *p, const char *name, const json_t *volume)
{
    if (!json_object_get(p->state->earlier_volumes, name)) return;
    if (json_object_get(p->claims, name) || json_object_get(p->persistent, name)) return;
    consider(p, NULL, NULL);
    if (path_is_within(name, DRIVER_REMOVED))
        plan_retired(p, name, volume);
    else if (strncmp(name, DRIVER_UNFINISHED, strlen(DRIVER_UNFINISHED)) == 0)
        plan_unfinished(p, name + strlen(DRIVER_UNFINISHED));
    else if (object_has(volume, "Label", PENDING) && is_empty(volume))
        emit(p, CLAIMS_DELETE_VOLUME, json_pack("{ss}", "Name", name));
    else if (object_has(volume, "Label", CLAIMS_PENDING_CLONE) && !has_other_user(p, name))
        emit(p, CLAIMS_RETIRE_VOLUME, json_pack("{ss sO}", "Name", name, "Paths", p->paths));
}

/* ---- the plan ---- */

static json_t *index_by(const json_t *objects, const char *kind, const char *prefix, const char *path)
{
    json_t *index = json_object();
    for (size_t i = 0; i < json_array_size(objects); i++) {
        json_t *object = json_array_get(objects, i);
        if (!object_has(object, "kind", kind)) continue;
        char *key = str_printf("%s%s", prefix, object_text(object, path));
        json_object_set(index, key, object);
        free(key);
    }
    return index;
}

static void plan_each(struct plan *p, const json_t *index, void (*plan)(struct plan *, const char *, const json_t *))
{
    const char *name;
    json_t *item;
    json_object_foreach((json_t *)index, name, item) plan(p, name, item);
}

/* A volume that is being restored gets its label late. An administrator can replace any other label, so each is read
 * again after some time. */
json_t *claims_new_survey(const json_t *volumes, uint64_t now_ms)
{
    const char *name;
    json_t *volume, *stable = json_object();
    json_object_foreach((json_t *)volumes, name, volume)
    {
        bool awaits_label = object_has(volume, "Label", "") && strstr(name, PREFIX);
        if (awaits_label || is_pending(volume) || is_restored(volume)) continue;
        const json_t *known = object_get(volume, "Until");
        const json_int_t until = known ? json_integer_value(known) : (json_int_t)(now_ms + CLAIMS_REREAD_MS);
        if (until <= (json_int_t)now_ms) continue;
        json_t *copy = json_copy(volume);
        json_object_set_new(copy, "Until", json_integer(until));
        json_object_set_new(stable, name, copy);
    }
    return json_pack("{so}", "Volumes", stable);
}

void claims_narrow_survey(json_t *request, const json_t *objects)
{
    json_t *volumes = object_get(request, "Volumes"), *volume;
    json_t *persistent = index_by(objects, "PersistentVolume", "", "metadata name");
    const char *name;
    void *next;
    bool has_waiting = false;
    for (size_t i = 0; i < json_array_size(objects); i++) {
        const json_t *claim = json_array_get(objects, i);
        has_waiting |= object_has(claim, "kind", "PersistentVolumeClaim") && object_has(claim, "spec volumeName", "");
    }
    json_object_foreach_safe(volumes, next, name, volume)
    {
        if (has_waiting && !strchr(name, '/') && !json_object_get(persistent, name)) json_object_del(volumes, name);
    }
    json_decref(persistent);
}

bool claims_need_nodes(const json_t *objects)
{
    for (size_t i = 0; i < json_array_size(objects); i++) {
        const json_t *claim = json_array_get(objects, i);
        if (awaits_volume(&(struct plan){.state = &(struct claims_state){0}}, claim) && expects_one_node(claim) &&
            object_get(claim, SELECTED))
            return true;
    }
    return false;
}

void claims_plan(const struct claims_state *state, void (*take)(void *arg, const struct claims_step *step), void *arg)
{
    check(json_is_array(state->objects) && (state->volumes || state->outage));
    struct plan p = {.state = state,
                     .classes = index_by(state->objects, "StorageClass", "", "metadata name"),
                     .persistent = index_by(state->objects, "PersistentVolume", "", "metadata name"),
                     .claims = index_by(state->objects, "PersistentVolumeClaim", PREFIX, "metadata uid"),
                     .served = index_by(state->objects, "PersistentVolume", PREFIX, "spec claimRef uid"),
                     .users = json_object(),
                     .paths = json_array(),
                     .take = take,
                     .arg = arg};
    plan_each(&p, p.persistent, collect_paths);
    plan_each(&p, p.persistent, collect_user);
    if (state->csi_namespace) contents_plan(state, take, arg);
    if (!state->csi_namespace && !json_object_get(p.classes, PROVISIONER_CLASS))
        emit(&p, CLAIMS_CREATE_OBJECT, object_new_class());
    plan_each(&p, p.claims, plan_claim);
    plan_each(&p, p.persistent, plan_persistent);
    plan_each(&p, state->volumes, plan_volume);
    json_decref(p.classes);
    json_decref(p.persistent);
    json_decref(p.claims);
    json_decref(p.served);
    json_decref(p.users);
    json_decref(p.paths);
}
