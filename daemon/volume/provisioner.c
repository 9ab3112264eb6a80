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
#include "daemon/volume/attempt.h"
#include "daemon/volume/claims.h"
#include "daemon/volume/kubectl.h"
#include "util/text.h"

#define PASSES_MAX 16U     /* without a pause */
#define REMIND_MS  600000U /* Kubernetes deletes an event after an hour, so a lasting problem is reported again. */

struct provisioner {
    const struct provisioner_config *config;
    json_t *survey;      /* the latest reply to DRIVER_SURVEY */
    json_t *reported;    /* the set of problems that have been logged, and of events that have been created */
    json_t *next_survey; /* the next request, without the volumes that this pass has tried to change */
    json_t *advised, *advised_before; /* the uids of the claims that have their event, in this pass and the last one */
    uint64_t remind_at;
    uint64_t expiring_ms;    /* spent in this pass */
    bool progressed, failed; /* in this pass */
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
static char *patch_finalizers(const struct provisioner *p, const char *name, const json_t *finalizers)
{
    char *text = json_dumps(finalizers, JSON_COMPACT);
    char *problem =
        kubectl_change(p->config->kubeconfig, KUBECTL_WORDS("patch", "pv", name, "--type=merge", "-p", text), NULL);
    free(text);
    if (!problem || !strstr(problem, "(NotFound)")) return problem;
    free(problem);
    return NULL;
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
        notice("%s/%s: deleting its files, because of --keep-deleted", p->config->driver.directory,
               object_text(step->argument, "Name"));
        p->expiring_ms += 1 + attempt_now_ms() - start;
    }
    json_decref(result.reply);
}

/* The earlier steps of a pass can take long, and an administrator may have rescued the volume in that time. */
static char *retire(const struct provisioner *p, const struct claims_step *step)
{
    const char *name = object_text(step->subject, "metadata name"), *version = "metadata resourceVersion";
    json_t *current = NULL;
    char *problem = kubectl_run(p->config->kubeconfig,
                                KUBECTL_WORDS("get", "pv", name, "--ignore-not-found", "-o", "json"), NULL, &current);
    bool unchanged = current && object_has(current, version, object_text(step->subject, version));
    json_decref(current);
    if (problem || !unchanged) return problem;
    return drive(p, DRIVER_RETIRE, step->argument, "moved to .removed, because its claim was deleted");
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
    case CLAIMS_CREATE_OBJECT:
        return kubectl_create(p->config->kubeconfig, step->argument);
    case CLAIMS_PATCH_VOLUME_OBJECT:
    case CLAIMS_PATCH_CLAIM:
        return patch(p, step);
    case CLAIMS_PATCH_FINALIZERS:
        return patch_finalizers(p, name, step->argument);
    case CLAIMS_DELETE_OBJECT:
        return kubectl_change(p->config->kubeconfig,
                              KUBECTL_WORDS("delete", "pv", name, "--ignore-not-found", "--wait=false"), NULL);
    default:
        check(step->action == CLAIMS_REFUSE);
    }
    return str_printf("%s", json_string_value(step->argument));
}

static void take_step(void *provisioner, const struct claims_step *step)
{
    struct provisioner *p = provisioner;
    if (step->action == CLAIMS_ADVISE) return advise(p, step);
    if (step->action == CLAIMS_EXPIRE_VOLUME) return expire(p, step);
    char *problem = execute(p, step);
    if (problem)
        report(p, step, problem);
    else
        p->progressed = true;
    free(problem);
}

/* ---- passes ---- */

static void serve(struct provisioner *p, const json_t *objects)
{
    const struct driver *driver = &p->config->driver;
    uint64_t keep_ms = p->config->keep_deleted_ms;
    json_t *earlier = p->survey;
    claims_narrow_survey(p->next_survey, objects);
    p->survey = attempt_call(driver, DRIVER_SURVEY, p->next_survey, driver->timeout_ms).reply;
    const struct claims_state state = {.earlier_volumes = object_get(earlier, "Volumes"),
                                       .objects = objects,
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
    p->next_survey = claims_new_survey(state.volumes);
    p->advised_before = p->advised;
    p->advised = json_object();
    claims_plan(&state, take_step, p);
    json_decref(p->advised_before);
    json_decref(earlier);
}

static void run_pass(struct provisioner *p)
{
    json_t *list = NULL;
    char *problem =
        kubectl_run(p->config->kubeconfig, KUBECTL_WORDS("get", "sc,pvc,pv", "-A", "-o", "json"), NULL, &list);
    p->progressed = p->expiring_ms > 0; /* A volume that has become empty needs two surveys. */
    p->failed = false;
    p->expiring_ms = 0;
    if (json_is_array(object_get(list, "items")))
        serve(p, object_get(list, "items"));
    else
        log_problem(p, "cannot list the claims (see --kubeconfig)", problem ? problem : "kubectl printed no list");
    json_decref(list);
    free(problem);
    if (p->failed && attempt_now_ms() < p->remind_at) return;
    json_object_clear(p->reported);
    p->remind_at = attempt_now_ms() + REMIND_MS;
}

int provisioner_run(const struct provisioner_config *config)
{
    struct provisioner p = {.config = config, .reported = json_object(), .remind_at = attempt_now_ms() + REMIND_MS};
    for (;;) {
        unsigned passes = 0;
        do run_pass(&p);
        while (p.expiring_ms || (p.progressed && ++passes < PASSES_MAX));
        if (config->once) break;
        poll(NULL, 0, (int)min_u64(config->interval_ms, INT_MAX));
    }
    json_decref(p.survey);
    json_decref(p.next_survey);
    json_decref(p.advised);
    json_decref(p.reported);
    return p.failed ? EXIT_FAILED : EXIT_OK;
}
