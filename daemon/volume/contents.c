/* contents.c - see contents.h. */
#include "daemon/volume/contents.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/format.h"
#include "daemon/volume/driver.h"
#include "daemon/volume/quantity.h"

#define CONTENT   "VolumeSnapshotContent"
#define FINALIZER "snapshot.storage.kubernetes.io/volumesnapshotcontent-bound-protection"
#define DELETING  "metadata annotations snapshot.storage.kubernetes.io/volumesnapshot-being-deleted"

/* What a content refers to. The names are empty if its handle is malformed. */
struct reference {
    char volume[DRIVER_NAME_MAX + 1];
    const char *snapshot;
    bool is_new;          /* The snapshot has never existed. */
    const char *holder;   /* the name under which the survey has the snapshot's volume, or NULL if it is missing */
    const json_t *record; /* of the snapshot */
};

static bool is_ours(const json_t *content)
{
    return object_has(content, "kind", CONTENT) && object_has(content, "spec driver", CSI_DRIVER);
}

static struct reference parse_reference(const json_t *content)
{
    const char *handle = object_text(content, "spec source snapshotHandle");
    if (!handle[0]) handle = object_text(content, "status snapshotHandle");
    struct reference r = {.is_new = !handle[0]};
    const char *volume = r.is_new ? object_text(content, "spec source volumeHandle") : handle;
    const size_t length = r.is_new ? strlen(volume) : strcspn(volume, "/");
    if (length < sizeof r.volume) memcpy(r.volume, volume, length);
    r.snapshot = r.is_new ? object_text(content, "metadata name") : volume + length + (volume[length] != '\0');
    return driver_name_is_valid(r.volume) && r.snapshot[0] ? r : (struct reference){.snapshot = ""};
}

/* A later snapshot of the same name has other data. A tool may have rounded the content's time. */
static bool is_same_snapshot(const json_t *content, const json_t *record)
{
    const json_int_t known = json_integer_value(object_get(content, "status creationTime"));
    return known <= 0 || llabs(json_integer_value(object_get(record, "Time")) - known) < (json_int_t)NS_PER_MS;
}

static struct reference resolve(const struct claims_state *state, const json_t *content)
{
    struct reference r = parse_reference(content);
    const char *name;
    json_t *volume;
    json_object_foreach((json_t *)state->volumes, name, volume)
    {
        const json_t *record = json_object_get(object_get(volume, "Snapshots"), r.snapshot);
        if (!record || !r.volume[0] || !driver_path_names(r.volume, name)) continue;
        if (!is_same_snapshot(content, record)) continue;
        r.holder = name;
        r.record = record;
    }
    return r;
}

json_t *contents_new_interest(const json_t *objects)
{
    json_t *names = json_object();
    for (size_t i = 0; i < json_array_size(objects); i++)
        if (is_ours(json_array_get(objects, i)))
            json_object_set_new(names, parse_reference(json_array_get(objects, i)).volume, json_true());
    return names;
}

/* ---- contents ---- */

static json_t *new_status(const json_t *content, json_t *status)
{
    return json_pack("{s{ss} so}", "metadata", "resourceVersion", object_text(content, "metadata resourceVersion"),
                     "status", status);
}

json_t *contents_new_error(const json_t *content, const char *message)
{
    if (object_has(content, "status error message", message)) return NULL;
    return new_status(content, json_pack("{sb s{ss}}", "readyToUse", false, "error", "message", message));
}

/* Tools give a restored claim the restoreSize, so that is the volume's size and not its use. */
static json_t *new_ready_status(const struct claims_state *state, const json_t *content, const struct reference *r)
{
    const json_int_t limit = json_integer_value(object_get(json_object_get(state->volumes, r->holder), "Size"));
    const json_int_t used = json_integer_value(object_get(r->record, "Bytes"));
    return new_status(content, json_pack("{ss++ sO sI sb sn}", "snapshotHandle", r->volume, "/", r->snapshot,
                                         "creationTime", object_get(r->record, "Time"), "restoreSize",
                                         limit > used ? limit : used, "readyToUse", true, "error"));
}

/* A content that is deleted while its VolumeSnapshot exists stays until the snapshot-controller has noted that. */
static bool may_be_deleted(const json_t *content)
{
    const bool is_unbound =
        object_get(content, "spec source snapshotHandle") && object_has(content, "spec volumeSnapshotRef uid", "");
    return is_unbound || object_get(content, DELETING);
}

static json_t *new_request(const char *volume, const struct reference *r)
{
    return json_pack("{ss ss}", "Name", volume, "Snapshot", r->snapshot);
}

/* Returns the argument of the step, or NULL if there is nothing to do. */
static json_t *next_step(const struct claims_state *state, const json_t *content, enum claims_action *action)
{
    const struct reference r = resolve(state, content);
    *action = CLAIMS_PATCH_CONTENT;
    if (object_get(content, "metadata deletionTimestamp")) {
        if (!may_be_deleted(content) || !object_lists(content, "metadata finalizers", FINALIZER)) return NULL;
        if (!r.holder || !object_has(content, "spec deletionPolicy", "Delete"))
            return object_new_finalizers(content, FINALIZER, false);
        *action = CLAIMS_DELETE_SNAPSHOT;
        return new_request(r.holder, &r);
    }
    if (r.holder)
        return json_is_true(object_get(content, "status readyToUse")) ? NULL : new_ready_status(state, content, &r);
    if (!r.volume[0])
        return contents_new_error(content, "the handle is invalid; a snapshotHandle has the form VOLUME/NAME");
    if (!r.is_new)
        return contents_new_error(content,
                                  "the snapshot does not exist; it has been deleted, or the volume comes from a "
                                  "backup or a standby, which do not copy it");
    if (!json_object_get(state->volumes, r.volume)) return contents_new_error(content, "the claim's volume is missing");
    *action = CLAIMS_TAKE_SNAPSHOT;
    return new_request(r.volume, &r);
}

static const json_t *find_bound_snapshot(const json_t *objects, const json_t *content)
{
    for (size_t i = 0; i < json_array_size(objects); i++) {
        const json_t *object = json_array_get(objects, i);
        if (object_has(object, "kind", "VolumeSnapshot") &&
            object_has(object, "metadata uid", object_text(content, "spec volumeSnapshotRef uid")))
            return object;
    }
    return NULL;
}

/* The snapshot-controller copies a content's status only to a VolumeSnapshot that is not ready. So this passes on an
 * error that the survey has just confirmed, and leaves it to that controller to end it. */
static json_t *pass_on_error(const struct claims_state *state, const json_t *content, struct claims_step *step)
{
    const char *message = object_text(content, "status error message");
    if (!message[0] || object_get(content, "metadata deletionTimestamp")) return NULL;
    step->subject = find_bound_snapshot(state->objects, content);
    if (!step->subject) return NULL;
    const bool is_ready = json_is_true(object_get(step->subject, "status readyToUse"));
    step->action = is_ready ? CLAIMS_PATCH_SNAPSHOT : CLAIMS_REFUSE;
    return is_ready ? contents_new_error(step->subject, message) : json_string(message);
}

void contents_plan(const struct claims_state *state, void (*take)(void *arg, const struct claims_step *step), void *arg)
{
    for (size_t i = 0; state->volumes && i < json_array_size(state->objects); i++) {
        const json_t *content = json_array_get(state->objects, i);
        if (!is_ours(content)) continue;
        struct claims_step step = {.subject = content, .reason = "SnapshotFailed"};
        json_t *argument = next_step(state, content, &step.action);
        if (!argument) argument = pass_on_error(state, content, &step);
        step.argument = argument;
        if (argument) take(arg, &step);
        json_decref(argument);
    }
}

/* ---- sources ---- */

static const json_t *source_of(const json_t *claim)
{
    const json_t *source = object_get(claim, "spec dataSourceRef");
    return source ? source : object_get(claim, "spec dataSource");
}

static bool names_claim(const json_t *source)
{
    return object_has(source, "kind", "PersistentVolumeClaim") && object_has(source, "apiGroup", "");
}

bool contents_has_source(const json_t *claim)
{
    const json_t *source = source_of(claim);
    return names_claim(source) ||
           (object_has(source, "kind", "VolumeSnapshot") && object_has(source, "apiGroup", CONTENTS_GROUP));
}

bool contents_has_populator(const json_t *claim) { return source_of(claim) && !contents_has_source(claim); }

static const json_t *find_beside(const json_t *objects, const json_t *claim, const json_t *source)
{
    for (size_t i = 0; i < json_array_size(objects); i++) {
        const json_t *object = json_array_get(objects, i);
        if (object_has(object, "kind", object_text(source, "kind")) &&
            object_has(object, "metadata name", object_text(source, "name")) &&
            object_has(object, "metadata namespace", object_text(claim, "metadata namespace")))
            return object;
    }
    return NULL;
}

bool contents_finds_snapshot(const struct claims_state *state, const json_t *claim)
{
    const json_t *named = source_of(claim);
    return contents_has_source(claim) && !names_claim(named) && find_beside(state->objects, claim, named);
}

/* Anybody can name a PersistentVolume or a content, so both functions require that it refers back. They return NULL or
 * what is wrong with the source. */
static const char *follow_claim(const struct claims_state *state, const json_t *source, json_t *request, uint64_t *size)
{
    const json_t *persistent = object_find(state->objects, "PersistentVolume", object_text(source, "spec volumeName"));
    const char *volume = object_text(persistent, "spec csi volumeHandle");
    if (!persistent || !object_has(persistent, "spec claimRef uid", object_text(source, "metadata uid")))
        return "is not bound";
    if (!object_has(persistent, "spec csi driver", CSI_DRIVER)) return "belongs to another driver";
    if (!driver_name_is_valid(volume) || !json_object_get(state->volumes, volume)) return "has lost its volume";
    *size = quantity_bytes(object_text(persistent, "spec capacity storage"));
    json_object_set_new(request, "Source", json_string(volume));
    return NULL;
}

static const char *follow_snapshot(const struct claims_state *state, const json_t *source, json_t *request,
                                   uint64_t *size)
{
    const json_t *content =
        object_find(state->objects, CONTENT, object_text(source, "status boundVolumeSnapshotContentName"));
    if (!content || !object_has(content, "spec volumeSnapshotRef uid", object_text(source, "metadata uid")))
        return "is not bound; check that the snapshot-controller runs";
    if (!is_ours(content)) return "belongs to another driver";
    const struct reference r = resolve(state, content);
    if (!r.holder && !r.is_new) return "has lost its data";
    if (!r.holder || !json_is_true(object_get(content, "status readyToUse"))) return "is not ready";
    *size = (uint64_t)json_integer_value(object_get(content, "status restoreSize"));
    json_object_set_new(request, "Source", json_string(r.holder));
    json_object_set_new(request, "Snapshot", json_string(r.snapshot));
    return NULL;
}

char *contents_find_source(const struct claims_state *state, const json_t *claim, json_t *request)
{
    const json_t *named = source_of(claim), *source = find_beside(state->objects, claim, named);
    const char *kind = object_text(named, "kind"), *name = object_text(named, "name"), *fault;
    uint64_t size = 0;
    check(contents_has_source(claim) && state->volumes);
    if (!state->csi_namespace)
        return str_printf("only the chart supports a dataSource; create an empty claim and copy the files");
    if (object_get(named, "namespace") && !object_has(named, "namespace", object_text(claim, "metadata namespace")))
        fault = "is in another namespace";
    else if (!source)
        fault = "does not exist";
    else if (object_get(source, "metadata deletionTimestamp") && names_claim(named))
        fault = "is being deleted";
    else
        fault = (names_claim(named) ? follow_claim : follow_snapshot)(state, source, request, &size);
    if (fault) return str_printf("the dataSource, which is the %s %s, %s", kind, name, fault);
    if (quantity_bytes(object_text(claim, "spec resources requests storage")) >= size) return NULL;
    return str_printf("the claim is smaller than the %s %s; create it again with at least %" PRIu64 " bytes", kind,
                      name, size);
}
