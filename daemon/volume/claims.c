/* claims.c - see claims.h. */
#include "daemon/volume/claims.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/base.h"
#include "base/format.h"
#include "daemon/volume/quantity.h"

#define PENDING   "pending"
#define REQUESTED "spec resources requests storage"
#define BAD_SIZE  "the size must be between 1 byte and 4Ei"
#define FOREIGN   "the provisioner did not create this volume, and leaves it alone"

struct plan {
    const struct claims_state *state;
    json_t *classes, *persistent; /* by name */
    json_t *claims;               /* by the name that their volume would get */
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

static bool is_managed(const struct plan *p, const json_t *persistent)
{
    char *path = str_printf("%s/%s", p->state->directory, object_text(persistent, "metadata name"));
    bool is_here = object_has(persistent, "spec local path", path);
    free(path);
    return is_here && object_has(persistent, "metadata annotations pv.kubernetes.io/provisioned-by", PROVISIONER_NAME);
}

/* ---- new claims ---- */

/* Kubernetes adds the annotation once it has found no existing volume, and the class's binding mode is satisfied. */
static bool awaits_volume(const json_t *claim)
{
    return object_has(claim, "metadata annotations volume.kubernetes.io/storage-provisioner", PROVISIONER_NAME) &&
           object_has(claim, "spec volumeName", "") && !object_get(claim, "metadata deletionTimestamp");
}

static const char *objection_to(const json_t *claim, const json_t *class)
{
    if (!object_has(class, "provisioner", PROVISIONER_NAME))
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

static void provision(struct plan *p, const char *name, const json_t *claim)
{
    const json_t *class = json_object_get(p->classes, object_text(claim, "spec storageClassName")), *volume;
    const char *objection = objection_to(claim, class);
    consider(p, claim, "ProvisioningFailed");
    if (objection) refuse(p, objection);
    if (objection || !find_volume(p, name, &volume)) return;
    if (volume)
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

static void plan_claim(struct plan *p, const char *name, const json_t *claim)
{
    const json_t *persistent = json_object_get(p->persistent, object_text(claim, "spec volumeName"));
    if (awaits_volume(claim) && !json_object_get(p->persistent, name)) provision(p, name, claim);
    if (object_has(claim, "status phase", "Bound") && is_managed(p, persistent)) maintain(p, claim, persistent);
}

/* ---- deleted claims ---- */

static bool is_within(const char *path, const char *directory)
{
    size_t length = strlen(directory);
    return strncmp(path, directory, length) == 0 && (path[length] == '\0' || path[length] == '/');
}

static bool has_other_user(const struct plan *p, const json_t *persistent)
{
    const char *name, *path = object_text(persistent, "spec local path");
    json_t *other;
    json_object_foreach(p->persistent, name, other)
    {
        if (other == persistent) continue;
        if (is_within(object_text(other, "spec local path"), path)) return true;
        if (is_within(object_text(other, "spec hostPath path"), path)) return true;
    }
    return false;
}

static void plan_persistent(struct plan *p, const char *name, const json_t *persistent)
{
    const json_t *volume = json_object_get(p->state->volumes, name);
    if (!is_managed(p, persistent)) return;
    if (object_has(volume, "Label", PENDING)) {
        json_t *label = json_sprintf("bound %s/%s", object_text(persistent, "spec claimRef namespace"),
                                     object_text(persistent, "spec claimRef name"));
        consider(p, persistent, "ProvisioningFailed");
        emit(p, CLAIMS_LABEL_VOLUME, json_pack("{ss so}", "Name", name, "Label", label));
        return;
    }
    if (!object_has(persistent, "status phase", "Released") || object_has(persistent, "spec claimRef uid", "")) return;
    if (!object_has(persistent, "spec persistentVolumeReclaimPolicy", "Delete")) return;
    consider(p, persistent, "VolumeFailedDelete");
    if (!find_volume(p, name, &volume)) return;
    if (volume && has_other_user(p, persistent))
        refuse_volume(p, name, "another PersistentVolume uses it; delete one of the two");
    else if (volume)
        emit(p, CLAIMS_RETIRE_VOLUME, json_pack("{ss}", "Name", name));
    else if (!object_get(persistent, "metadata deletionTimestamp"))
        emit(p, CLAIMS_DELETE_OBJECT, NULL);
}

/* A volume that is newer than the list of objects may belong to a claim that the list lacks. */
static void plan_volume(struct plan *p, const char *name, const json_t *volume)
{
    if (!object_has(volume, "Label", PENDING) || !json_is_true(object_get(volume, "Empty"))) return;
    if (!json_object_get(p->state->earlier_volumes, name)) return;
    if (json_object_get(p->claims, name) || json_object_get(p->persistent, name)) return;
    consider(p, NULL, NULL);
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

void claims_plan(const struct claims_state *state, void (*take)(void *arg, const struct claims_step *step), void *arg)
{
    check(json_is_array(state->objects) && (state->volumes || state->outage));
    struct plan p = {.state = state,
                     .classes = index_by(state->objects, "StorageClass", "", "metadata name"),
                     .persistent = index_by(state->objects, "PersistentVolume", "", "metadata name"),
                     .claims = index_by(state->objects, "PersistentVolumeClaim", "pvc-", "metadata uid"),
                     .take = take,
                     .arg = arg};
    if (!json_object_get(p.classes, PROVISIONER_CLASS)) emit(&p, CLAIMS_CREATE_OBJECT, object_new_class());
    plan_each(&p, p.claims, plan_claim);
    plan_each(&p, p.persistent, plan_persistent);
    plan_each(&p, state->volumes, plan_volume);
    json_decref(p.classes);
    json_decref(p.persistent);
    json_decref(p.claims);
}
