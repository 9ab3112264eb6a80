/* claims.c - see claims.h. */
#include "daemon/volume/claims.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/base.h"
#include "base/format.h"
#include "daemon/volume/driver.h"
#include "daemon/volume/quantity.h"
#include "util/path.h"

#define PENDING   "pending"
#define REQUESTED "spec resources requests storage"
#define BAD_SIZE  "the size must be between 1 byte and 4Ei"
#define FOREIGN   "the provisioner did not create this volume, and leaves it alone"
#define PREFIX    "pvc-"
#define NOT_EXCLUSIVE                                                                                                  \
    "ReadWriteOnce does not keep this volume on one node, so a Deployment can run two pods on it, even with the "      \
    "strategy Recreate; for a database, use the access mode ReadWriteOncePod, or a StatefulSet with one replica"

struct plan {
    const struct claims_state *state;
    json_t *classes, *persistent; /* by name */
    json_t *claims;               /* by the name that their volume would get */
    json_t *served;               /* the PersistentVolumes, by the name that the volume of their claim would get */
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

static const char *objection_to(const struct plan *p, const json_t *claim, const json_t *class)
{
    if (!object_has(class, "provisioner", own_name(p)))
        return "the claim's class is missing or has another provisioner; create the class again";
    if (object_has(claim, "spec volumeMode", "Block"))
        return "quorumfs has no block devices; use volumeMode Filesystem";
    if (object_get(claim, "spec dataSource") || object_get(claim, "spec dataSourceRef"))
        return "a dataSource is not supported; create an empty claim and copy the files";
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
    return json_pack("{ss ss so}", "Name", name, "Label", PENDING, "Opts", options);
}

/* As in Kubernetes, the old annotation takes precedence. */
static const char *class_name(const json_t *claim)
{
    const char *annotation = "metadata annotations volume.beta.kubernetes.io/storage-class";
    return object_text(claim, object_get(claim, annotation) ? annotation : "spec storageClassName");
}

static bool is_restored(const json_t *volume)
{
    return strncmp(object_text(volume, "Label"), DRIVER_RESTORED, strlen(DRIVER_RESTORED)) == 0;
}

/* If Kubernetes was lost too, a claim returns with its old name but a new uid. Sets *name to the restored volume that
 * it had, if there is one. Returns false after refusing the step. */
static bool find_restored(struct plan *p, const json_t *claim, const char **name)
{
    const char *other, *found = NULL;
    json_t *volume;
    char *label = str_printf(DRIVER_RESTORED "%s/%s", object_text(claim, "metadata namespace"),
                             object_text(claim, "metadata name"));
    unsigned count = 0;
    json_object_foreach((json_t *)p->state->volumes, other, volume)
    {
        if (!object_has(volume, "Label", label) || json_object_get(p->persistent, other)) continue;
        found = other;
        count++;
    }
    free(label);
    if (count > 1)
        refuse_volume(p, found, "several restored volumes had this claim; move the unwanted ones to another directory");
    if (count == 1) *name = found;
    return count <= 1;
}

static void provision(struct plan *p, const char *name, const json_t *claim)
{
    const json_t *class = json_object_get(p->classes, class_name(claim)), *volume;
    const char *objection = objection_to(p, claim, class);
    consider(p, claim, "ProvisioningFailed");
    if (objection) refuse(p, objection);
    if (objection || !find_restored(p, claim, &name) || !find_volume(p, name, &volume)) return;
    if (volume && p->state->csi_namespace)
        emit(p, CLAIMS_CREATE_OBJECT, object_new_csi_volume(p->state->csi_namespace, name, claim, class));
    else if (volume)
        emit(p, CLAIMS_CREATE_OBJECT, object_new_volume(p->state->directory, name, claim, class));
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

static bool expects_one_node(const json_t *claim)
{
    return object_lists(claim, "spec accessModes", "ReadWriteOnce") &&
           !object_lists(claim, "spec accessModes", "ReadWriteMany");
}

static void plan_claim(struct plan *p, const char *name, const json_t *claim)
{
    const json_t *persistent = json_object_get(p->persistent, object_text(claim, "spec volumeName"));
    const bool is_served = json_object_get(p->persistent, name) || json_object_get(p->served, name);
    if (awaits_volume(p, claim) && !is_served) provision(p, name, claim);
    if (!object_has(claim, "status phase", "Bound") || !is_managed(p, persistent)) return;
    maintain(p, claim, persistent);
    if (p->state->csi_namespace || !expects_one_node(claim) || object_get(claim, "metadata deletionTimestamp")) return;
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
    emit(p, CLAIMS_PATCH_FINALIZERS, object_new_finalizers(persistent, wanted));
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

static void plan_persistent(struct plan *p, const char *name, const json_t *persistent)
{
    const json_t *volume = json_object_get(p->state->volumes, name);
    if (!is_managed(p, persistent)) return;
    if (object_has(volume, "Label", PENDING) || object_has(volume, "Label", DRIVER_EXPIRED) || is_restored(volume)) {
        json_t *label = json_sprintf(DRIVER_BOUND "%s/%s", object_text(persistent, "spec claimRef namespace"),
                                     object_text(persistent, "spec claimRef name"));
        consider(p, persistent, "ProvisioningFailed");
        emit(p, CLAIMS_LABEL_VOLUME, json_pack("{ss so}", "Name", name, "Label", label));
        return;
    }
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

/* The driver also records the start and the end of a reuse. */
static bool needs_expiry(const struct claims_state *state, const json_t *volume, bool reused)
{
    int64_t age = state->now_ms - json_integer_value(object_get(volume, "Changed"));
    bool recorded = driver_label_is_reused(slice_str(object_text(volume, "Label")));
    if (state->keep_ms < 0) return false;
    return reused ? !recorded : recorded || age >= state->keep_ms || object_has(volume, "Label", DRIVER_EXPIRED);
}

/* A volume must be empty in two surveys, because an administrator may be about to fill or delete it. */
static void plan_retired(struct plan *p, const char *name, const json_t *volume)
{
    bool reused = has_other_user(p, name);
    bool due = is_empty(volume) ? !reused && is_empty(json_object_get(p->state->earlier_volumes, name))
                                : needs_expiry(p->state, volume, reused);
    if (!due || object_has(volume, "Label", "")) return;
    emit(p, is_empty(volume) ? CLAIMS_DELETE_VOLUME : CLAIMS_EXPIRE_VOLUME,
         json_pack("{ss sI sO}", "Name", name, "Age", (json_int_t)p->state->keep_ms, "Paths", p->paths));
}

/* A volume that is newer than the list of objects may belong to a claim that the list lacks. */
static void plan_volume(struct plan *p, const char *name, const json_t *volume)
{
    if (!json_object_get(p->state->earlier_volumes, name)) return;
    if (json_object_get(p->claims, name) || json_object_get(p->persistent, name)) return;
    consider(p, NULL, NULL);
    if (path_is_within(name, DRIVER_REMOVED))
        plan_retired(p, name, volume);
    else if (object_has(volume, "Label", PENDING) && is_empty(volume))
        emit(p, CLAIMS_DELETE_VOLUME, json_pack("{ss}", "Name", name));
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

/* A volume that is being restored gets its label late. */
json_t *claims_new_survey(const json_t *volumes)
{
    const char *name;
    json_t *volume, *stable = json_object();
    json_object_foreach((json_t *)volumes, name, volume)
    {
        bool awaits_label = object_has(volume, "Label", "") && strstr(name, PREFIX);
        if (!awaits_label && !object_has(volume, "Label", PENDING) && !is_restored(volume))
            json_object_set(stable, name, volume);
    }
    return json_pack("{so}", "Volumes", stable);
}

void claims_narrow_survey(json_t *request, const json_t *objects)
{
    json_t *volumes = object_get(request, "Volumes"), *volume;
    const char *name;
    void *next;
    for (size_t i = 0; i < json_array_size(objects); i++) {
        const json_t *claim = json_array_get(objects, i);
        if (!object_has(claim, "kind", "PersistentVolumeClaim") || !object_has(claim, "spec volumeName", "")) continue;
        char *label = str_printf(DRIVER_BOUND "%s/%s", object_text(claim, "metadata namespace"),
                                 object_text(claim, "metadata name"));
        json_object_foreach_safe(volumes, next, name, volume)
        {
            if (object_has(volume, "Label", label)) json_object_del(volumes, name);
        }
        free(label);
    }
}

void claims_plan(const struct claims_state *state, void (*take)(void *arg, const struct claims_step *step), void *arg)
{
    check(json_is_array(state->objects) && (state->volumes || state->outage));
    struct plan p = {.state = state,
                     .classes = index_by(state->objects, "StorageClass", "", "metadata name"),
                     .persistent = index_by(state->objects, "PersistentVolume", "", "metadata name"),
                     .claims = index_by(state->objects, "PersistentVolumeClaim", PREFIX, "metadata uid"),
                     .served = index_by(state->objects, "PersistentVolume", PREFIX, "spec claimRef uid"),
                     .paths = json_array(),
                     .take = take,
                     .arg = arg};
    plan_each(&p, p.persistent, collect_paths);
    if (!state->csi_namespace && !json_object_get(p.classes, PROVISIONER_CLASS))
        emit(&p, CLAIMS_CREATE_OBJECT, object_new_class());
    plan_each(&p, p.claims, plan_claim);
    plan_each(&p, p.persistent, plan_persistent);
    plan_each(&p, state->volumes, plan_volume);
    json_decref(p.classes);
    json_decref(p.persistent);
    json_decref(p.claims);
    json_decref(p.served);
    json_decref(p.paths);
}
