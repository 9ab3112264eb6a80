/* provisioner.c - see provisioner.h. A function that returns `char *` returns NULL, or a problem that the caller frees.
 */
#include "daemon/volume/provisioner.h"

#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "admin/client/cluster.h"
#include "base/format.h"
#include "daemon/volume/api_watch.h"
#include "daemon/volume/attempt.h"
#include "daemon/volume/cloning.h"
#include "daemon/volume/contents.h"
#include "daemon/volume/kubectl.h"
#include "util/text.h"

#define PASSES_MAX 16U   /* without a pause */
#define CLONING_MS 1000U /* between looks at a running clone */
#define CONTENTS   "volumesnapshotcontents." CONTENTS_GROUP
#define SNAPSHOTS  "volumesnapshots." CONTENTS_GROUP
#define REMIND_MS  600000U /* Kubernetes deletes an event after an hour, so a lasting problem is reported again. */

struct provisioner {
    const struct provisioner_config *config;
    const char *purged; /* Unless it is NULL, it only deletes this volume of a deleted claim, or with "" all of them. */
    struct cloning *cloning;
    json_t *objects;     /* the latest list */
    json_t *survey;      /* the latest reply to DRIVER_SURVEY */
    json_t *reported;    /* the set of problems that have been logged, and of events that have been created */
    json_t *next_survey; /* the next request, without the volumes that this pass has tried to change */
    json_t *advised, *advised_before; /* the uids of the claims that have their event, in this pass and the last one */
    uint64_t remind_at;
    uint64_t expiring_ms;    /* spent in this pass */
    uint64_t refusals;       /* a digest of those in this pass */
    bool progressed, failed; /* in this pass */
    bool is_incomplete;      /* `objects` may lack some. */
    bool has_expired;        /* any files, since the start */
};

/* ---- Kubernetes ---- */

static char *patch(const struct provisioner *p, const struct claims_step *step)
{
    const json_t *claim = step->subject;
    char *text = json_dumps(step->argument, JSON_COMPACT);
    const char *const *of_volume =
        KUBECTL_WORDS("patch", "pv", object_text(claim, "spec volumeName"), "--type=merge", "-p", text);
    const char *const *of_claim =
        KUBECTL_WORDS("patch", "pvc", object_text(claim, "metadata name"), "--type=merge", "-p", text, "-n",
                      object_text(claim, "metadata namespace"), "--subresource=status");
    char *problem =
        kubectl_change(p->config->kubeconfig, step->action == CLAIMS_PATCH_CLAIM ? of_claim : of_volume, NULL);
    free(text);
    return problem;
}

/* The object disappears as soon as another provisioner removes the finalizer. */
static char *patch_object(const struct provisioner *p, const char *kind, const json_t *object, const json_t *change)
{
    char *text = json_dumps(change, JSON_COMPACT);
    const char *part = object_get(change, "status") ? "--subresource=status" : NULL;
    char *problem = kubectl_change(p->config->kubeconfig,
                                   KUBECTL_WORDS("patch", kind, object_text(object, "metadata name"), "--type=merge",
                                                 "-p", text, "-n", object_text(object, "metadata namespace"), part),
                                   NULL);
    free(text);
    if (!problem || !strstr(problem, "(NotFound)")) return problem;
    free(problem);
    return NULL;
}

static char *list_objects(const struct provisioner *p, const char *kinds, json_t *objects)
{
    json_t *list = NULL;
    char *problem = kubectl_run(p->config->kubeconfig, KUBECTL_WORDS("get", kinds, "-A", "-o", "json"), NULL, &list);
    if (!problem && json_array_extend(objects, object_get(list, "items")))
        problem = str_printf("kubectl printed no list");
    json_decref(list);
    return problem;
}

/* ---- problems ---- */

static void log_problem(struct provisioner *p, const char *subject, const char *problem)
{
    char *line = str_printf("%s: %s", subject, problem);
    p->failed = true;
    if (!json_object_get(p->reported, line)) notice("%s", line);
    json_object_set_new_nocheck(p->reported, line, json_true());
    free(line);
}

static json_t *event_for(const struct claims_step *step, const char *problem)
{
    char host[HOST_NAME_MAX + 1] = "", now[sizeof "2000-01-01T00:00:00Z"];
    gethostname(host, HOST_NAME_MAX);
    strftime(now, sizeof now, "%FT%TZ", gmtime(&(time_t){time(NULL)}));
    char *message = str_printf("%s (on %s)", problem, text_show(slice_str(host)).text);
    json_t *event = object_new_event(step->subject, step->reason, message, now);
    free(message);
    return event;
}

static bool create_event(struct provisioner *p, const struct claims_step *step, const char *problem)
{
    json_t *event = event_for(step, problem);
    const char *name = object_text(event, "metadata name");
    char *failure = json_object_get(p->reported, name) ? NULL : kubectl_create(p->config->kubeconfig, event);
    if (failure)
        log_problem(p, "cannot create an event", failure);
    else
        json_object_set_new(p->reported, name, json_true());
    bool created = !failure;
    free(failure);
    json_decref(event);
    return created;
}

static void report(struct provisioner *p, const struct claims_step *step, const char *problem)
{
    log_problem(p, step->subject ? object_text(step->subject, "metadata name") : "provisioner", problem);
    if (step->subject) create_event(p, step, problem);
}

static void advise(struct provisioner *p, const struct claims_step *step)
{
    const char *uid = object_text(step->subject, "metadata uid");
    if (json_object_get(p->advised_before, uid) || create_event(p, step, json_string_value(step->argument)))
        json_object_set_new(p->advised, uid, json_true());
}

/* ---- steps ---- */

static struct attempt change_volume(const struct provisioner *p, enum driver_verb verb, const json_t *request)
{
    json_object_del(object_get(p->next_survey, "Volumes"), object_text(request, "Name"));
    return attempt_call(&p->config->driver, verb, request, p->config->driver.timeout_ms);
}

static char *drive(const struct provisioner *p, enum driver_verb verb, const json_t *request, const char *done)
{
    struct attempt result = change_volume(p, verb, request);
    char *problem = result.outcome == DRIVER_DONE ? NULL : str_printf("%s", object_text(result.reply, "Err"));
    if (!problem) notice("%s/%s: %s", p->config->driver.directory, object_text(request, "Name"), done);
    json_decref(result.reply);
    return problem;
}

/* A pass deletes files only briefly, so that new claims do not wait. */
static void expire(struct provisioner *p, const struct claims_step *step)
{
    if (p->expiring_ms >= DRIVER_EXPIRE_MS) return;
    uint64_t start = attempt_now_ms();
    struct attempt result = change_volume(p, DRIVER_EXPIRE, step->argument);
    if (result.outcome != DRIVER_DONE) {
        report(p, step, object_text(result.reply, "Err"));
    } else if (!object_get(result.reply, "Early")) {
        notice("%s/%s: deleting its files, because %s", p->config->driver.directory,
               object_text(step->argument, "Name"), p->purged ? "of this command" : "the time to keep them is over");
        p->has_expired = true;
        p->expiring_ms += 1 + attempt_now_ms() - start;
    }
    json_decref(result.reply);
}

/* The earlier steps of a pass can take long, and an administrator may have rescued the volume in that time. */
static char *retire(const struct provisioner *p, const struct claims_step *step)
{
    const char *name = object_text(step->subject, "metadata name"), *version = "metadata resourceVersion";
    json_t *current = NULL;
    if (!step->subject)
        return drive(p, DRIVER_RETIRE, step->argument, "moved to .removed, because this clone has no claim");
    char *problem = kubectl_run(p->config->kubeconfig,
                                KUBECTL_WORDS("get", "pv", name, "--ignore-not-found", "-o", "json"), NULL, &current);
    bool unchanged = current && object_has(current, version, object_text(step->subject, version));
    json_decref(current);
    if (problem || !unchanged) return problem;
    return drive(p, DRIVER_RETIRE, step->argument, "moved to .removed, because its claim was deleted");
}

/* The snapshot-controller shows the content's error in the VolumeSnapshot. */
static char *take_snapshot(const struct provisioner *p, const struct claims_step *step)
{
    char *problem = drive(p, DRIVER_SAVE, step->argument, "saved in a snapshot");
    json_t *status = problem ? contents_new_error(step->subject, problem) : NULL;
    if (status) free(patch_object(p, CONTENTS, step->subject, status));
    json_decref(status);
    return problem;
}

static char *execute(const struct provisioner *p, const struct claims_step *step)
{
    const char *name = object_text(step->subject, "metadata name");
    switch (step->action) {
    case CLAIMS_CREATE_VOLUME:
        return drive(p, DRIVER_CREATE, step->argument, "created");
    case CLAIMS_LABEL_VOLUME:
        return drive(p, DRIVER_LABEL, step->argument, object_text(step->argument, "Label"));
    case CLAIMS_GROW_VOLUME:
        return drive(p, DRIVER_GROW, step->argument, "the quota now matches its claim");
    case CLAIMS_RETIRE_VOLUME:
        return retire(p, step);
    case CLAIMS_DELETE_VOLUME:
        return drive(p, DRIVER_DELETE, step->argument, "deleted, because it is empty and has no claim");
    case CLAIMS_TAKE_SNAPSHOT:
        return take_snapshot(p, step);
    case CLAIMS_DELETE_SNAPSHOT:
        return drive(p, DRIVER_UNSAVE, step->argument, "a snapshot is deleted, because its VolumeSnapshot was");
    case CLAIMS_CLONE_VOLUME:
        return cloning_start(p->cloning, step->argument);
    case CLAIMS_FINISH_CLONE:
        return cloning_finish(p->cloning, step->argument);
    case CLAIMS_DISCARD_CLONE:
        return cloning_discard(p->cloning, step->argument);
    case CLAIMS_CREATE_OBJECT:
        return kubectl_create(p->config->kubeconfig, step->argument);
    case CLAIMS_PATCH_VOLUME_OBJECT:
    case CLAIMS_PATCH_CLAIM:
        return patch(p, step);
    case CLAIMS_PATCH_FINALIZERS:
        return patch_object(p, "pv", step->subject, step->argument);
    case CLAIMS_PATCH_CONTENT:
        return patch_object(p, CONTENTS, step->subject, step->argument);
    case CLAIMS_PATCH_SNAPSHOT:
        return patch_object(p, SNAPSHOTS, step->subject, step->argument);
    case CLAIMS_DELETE_OBJECT:
        return kubectl_change(p->config->kubeconfig,
                              KUBECTL_WORDS("delete", "pv", name, "--ignore-not-found", "--wait=false"), NULL);
    default:
        check(step->action == CLAIMS_REFUSE);
    }
    return str_printf("%s", json_string_value(step->argument));
}

static uint64_t digest_refusal(const struct claims_step *step)
{
    const char *uid = object_text(step->subject, "metadata uid"), *message = json_string_value(step->argument);
    return hash64(hash64(0, uid, strlen(uid)), message, strlen(message));
}

static bool is_purged(const struct provisioner *p, const char *volume)
{
    return !p->purged[0] || driver_path_names(p->purged, volume);
}

static void take_step(void *provisioner, const struct claims_step *step)
{
    struct provisioner *p = provisioner;
    const bool removes = step->action == CLAIMS_RETIRE_VOLUME || step->action == CLAIMS_EXPIRE_VOLUME;
    if (p->purged && !(removes && is_purged(p, object_text(step->argument, "Name")))) return;
    if (step->action == CLAIMS_ADVISE) return advise(p, step);
    if (step->action == CLAIMS_EXPIRE_VOLUME) return expire(p, step);
    if (step->action == CLAIMS_REFUSE) p->refusals += digest_refusal(step);
    char *problem = execute(p, step);
    if (problem)
        report(p, step, problem);
    else
        p->progressed |= step->action != CLAIMS_CLONE_VOLUME;
    free(problem);
}

/* ---- passes ---- */

/* Surveys the volumes, and passes the steps for p->objects to `take`. */
static void plan(struct provisioner *p, void (*take)(void *arg, const struct claims_step *step), void *arg)
{
    const struct driver *driver = &p->config->driver;
    uint64_t keep_ms = p->config->keep_deleted_ms;
    json_t *earlier = p->survey;
    claims_narrow_survey(p->next_survey, p->objects);
    json_object_set_new(p->next_survey, "Saved", contents_new_interest(p->objects));
    p->survey = attempt_call(driver, DRIVER_SURVEY, p->next_survey, driver->timeout_ms).reply;
    const struct claims_state state = {.earlier_volumes = object_get(earlier, "Volumes"),
                                       .objects = p->objects,
                                       .volumes = object_get(p->survey, "Volumes"),
                                       .outage = object_text(p->survey, "Err"),
                                       .now_ms =
                                           (int64_t)time(NULL) * 1000 + 999, /* The driver checks the exact age. */
                                       .keep_ms = keep_ms > INT64_MAX ? -1 : (int64_t)keep_ms,
                                       .directory = driver->directory,
                                       .csi_namespace = p->config->csi_namespace};
    if (!state.volumes) log_problem(p, "cannot list the volumes", state.outage);
    if (state.volumes && !state.earlier_volumes) p->progressed = true;
    json_decref(p->next_survey);
    p->next_survey = claims_new_survey(state.volumes, attempt_now_ms());
    claims_plan(&state, take, arg);
    json_decref(earlier);
}

/* kubectl fails entirely if one kind is undefined, so the snapshots have a call of their own. Without them or the
 * Nodes, only the claims that need them wait. */
static char *list_all(struct provisioner *p)
{
    char *problem = list_objects(p, "sc,pvc,pv", p->objects), *further = NULL;
    if (problem) return problem;
    if (p->config->csi_namespace)
        further = list_objects(p, CONTENTS "," SNAPSHOTS, p->objects);
    else if (claims_need_nodes(p->objects))
        further = list_objects(p, "nodes", p->objects);
    p->is_incomplete = further && !strstr(further, "doesn't have a resource type");
    if (p->is_incomplete) log_problem(p, "cannot list all objects", further);
    free(further);
    return NULL;
}

static void run_pass(struct provisioner *p)
{
    p->progressed = p->expiring_ms > 0; /* A volume that has become empty needs two surveys. */
    p->failed = false;
    p->expiring_ms = p->refusals = 0;
    json_decref(p->objects);
    p->objects = json_array();
    char *problem = list_all(p);
    if (problem) {
        p->is_incomplete = true;
        log_problem(p, "cannot list the claims (see --kubeconfig)", problem);
    } else {
        p->advised_before = p->advised;
        p->advised = json_object();
        plan(p, take_step, p);
        json_decref(p->advised_before);
    }
    free(problem);
    if (p->failed && attempt_now_ms() < p->remind_at) return;
    json_object_clear(p->reported);
    p->remind_at = attempt_now_ms() + REMIND_MS;
}

static void run_passes(struct provisioner *p)
{
    unsigned passes = 0;
    do run_pass(p);
    while (p->expiring_ms || (p->progressed && ++passes < PASSES_MAX));
}

/* ---- waiting ---- */

struct preview {
    const struct cloning *cloning;
    uint64_t refusals;
    bool has_work;
};

static void preview_step(void *arg, const struct claims_step *step)
{
    struct preview *preview = arg;
    if (step->action == CLAIMS_REFUSE)
        preview->refusals += digest_refusal(step);
    else
        preview->has_work |= step->action != CLAIMS_CLONE_VOLUME || !cloning_waits(preview->cloning, step->argument);
}

/* The volumes also change by themselves, as when one is imported or has been kept long enough. A plan with the former
 * objects shows that without kubectl. It only decides when the next pass runs, so a watch that has failed unnoticed
 * cannot cause a wrong step. */
static bool has_work(struct provisioner *p)
{
    struct preview preview = {.cloning = p->cloning};
    if (p->is_incomplete) return true;
    plan(p, preview_step, &preview);
    return preview.has_work || preview.refusals != p->refusals;
}

static struct api_watch *watch_claims(void)
{
    static const char *const collections[] = {
        "/apis/storage.k8s.io/v1/storageclasses", "/api/v1/persistentvolumeclaims", "/api/v1/persistentvolumes",
        "/apis/" CONTENTS_GROUP "/v1/volumesnapshotcontents", "/apis/" CONTENTS_GROUP "/v1/volumesnapshots"};
    struct api_watch *watch = api_watch_new();
    for (size_t i = 0; i < sizeof collections / sizeof *collections; i++) api_watch_add(watch, collections[i], NULL);
    return watch;
}

static _Noreturn void serve_in_pod(struct provisioner *p)
{
    struct api_watch *watch = watch_claims();
    for (;;) {
        const bool has_changed =
            api_watch_wait(watch, cloning_is_busy(p->cloning) ? CLONING_MS : p->config->interval_ms);
        if (cloning_collect(p->cloning) || has_changed || has_work(p)) run_passes(p);
    }
}

/* ---- the commands ---- */

static struct provisioner start(const struct provisioner_config *config)
{
    return (struct provisioner){.config = config,
                                .cloning = cloning_new(&config->driver),
                                .next_survey = json_object(),
                                .reported = json_object(),
                                .remind_at = attempt_now_ms() + REMIND_MS,
                                .is_incomplete = true};
}

static int finish(struct provisioner *p, int code)
{
    cloning_free(p->cloning);
    json_decref(p->objects);
    json_decref(p->survey);
    json_decref(p->next_survey);
    json_decref(p->advised);
    json_decref(p->reported);
    return p->failed ? EXIT_FAILED : code;
}

int provisioner_run(const struct provisioner_config *config)
{
    struct provisioner p = start(config);
    if (config->csi_namespace) serve_in_pod(&p);
    for (run_passes(&p); !config->once; run_passes(&p)) poll(NULL, 0, (int)min_u64(config->interval_ms, INT_MAX));
    return finish(&p, EXIT_OK);
}

/* The snapshot-controller would keep a VolumeSnapshot whose snapshot a command has deleted. */
static void explain_snapshots(const struct provisioner *p, const char *volume, json_t *snapshots)
{
    const char *name;
    json_t *snapshot;
    json_object_foreach(snapshots, name, snapshot)
    {
        if (object_find(p->objects, "VolumeSnapshotContent", name))
            notice("%s is empty, but keeps its space until you delete the VolumeSnapshot of the content %s", volume,
                   name);
        else
            notice("%s is empty, but keeps its space until you run `quorumfs snapshot delete %s --volume %s/%s`",
                   volume, text_word(name).text, p->config->driver.directory, volume);
    }
}

/* Returns whether the survey has a volume that is to be purged, and sets *code if one has kept something. */
static bool check_purged(const struct provisioner *p, int *code)
{
    const char *name;
    json_t *volume;
    bool found = false;
    json_object_foreach(object_get(p->survey, "Volumes"), name, volume)
    {
        const bool is_removed = strchr(name, '/');
        if (!is_purged(p, name) || (!is_removed && !p->purged[0])) continue;
        found = true;
        if (!is_removed)
            *code = fail(EXIT_FAILED, "%s stays, because its claim exists or its policy is Retain", name);
        else if (!json_is_true(object_get(volume, "Empty")))
            *code = fail(EXIT_FAILED, "%s keeps its files, because a PersistentVolume refers to it or it has no label",
                         name);
        else if (json_object_size(object_get(volume, "Snapshots")))
            explain_snapshots(p, name, object_get(volume, "Snapshots"));
    }
    return found;
}

int provisioner_purge(const struct provisioner_config *config, const char *volume)
{
    struct provisioner p = start(config);
    int code = EXIT_OK;
    p.purged = volume;
    run_passes(&p);
    if (!p.failed) run_passes(&p); /* A volume that has just been retired needs a second survey. */
    if (!p.failed && !check_purged(&p, &code) && !p.has_expired && volume[0])
        code = fail(EXIT_ABSENT,
                    "there is no volume %s; `quorumfs volume list` shows those of deleted claims in .removed", volume);
    return finish(&p, code);
}
