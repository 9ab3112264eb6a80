/* services.c - see services.h. */
#include "admin/monitor/services.h"

#include <stdlib.h>

#include "admin/client/member_name.h"
#include "base/format.h"

const char *service_state_name(enum kv_service_state state)
{
    static const char *const names[] = {
        [KV_SERVICE_RUNNING] = "running",   [KV_SERVICE_HELD] = "held",       [KV_SERVICE_STARTING] = "starting",
        [KV_SERVICE_STOPPING] = "stopping", [KV_SERVICE_STOPPED] = "stopped", [KV_SERVICE_STANDBY] = "standby",
        [KV_SERVICE_DOWN] = "down"};
    return names[state];
}

const char *service_machine_state_name(const struct kv_service *service, const struct kv_service_machine *machine)
{
    static const char *const names[] = {[KV_MACHINE_WAITING] = "waiting",
                                        [KV_MACHINE_STARTING] = "starting",
                                        [KV_MACHINE_RUNNING] = "running",
                                        [KV_MACHINE_PAUSED] = "paused",
                                        [KV_MACHINE_STOPPING] = "stopping"};
    if (!machine->session) return machine->state == KV_MACHINE_ADDING ? "adding" : "absent";
    if (kv_machine_is_active(machine) && machine != kv_service_runner(service)) return "silent";
    return machine->has_failed && !kv_machine_is_active(machine) ? "failed" : names[machine->state];
}

/* Any writer can report these texts, so they must not pass for an advised command. */
static struct member_words words_of(struct slice text)
{
    char *copy = str_printf("%.*s", (int)text.n, text.n ? (const char *)text.p : "");
    const struct member_words words = member_words_of(copy);
    free(copy);
    return words;
}

char *service_explain(const struct kv_service *service)
{
    const struct kv_service_machine *runner = kv_service_runner(service);
    const struct kv_service_machine *adder = kv_service_present(service) ? NULL : kv_service_adder(service);
    struct buf text = {0};
    if (adder) return str_printf("`quorumfs service add` has not finished on %s", words_of(adder->host).text);
    if (runner && runner->state == KV_MACHINE_PAUSED)
        return str_printf("one of its units was stopped on %s", words_of(runner->host).text);
    if (runner && !runner->has_failed)
        buf_printf(&text, "%s is %s", words_of(runner->host).text, service_machine_state_name(service, runner));
    else if (service->is_silent)
        buf_printf(&text, "its holder %s is silent", words_of(service->holder_name).text);
    else if (service->holder && !runner)
        buf_printf(&text, "its volume is held by '%s'", words_of(service->holder_name).text);
    else if (service->is_unfinished)
        buf_printf(&text, "its volume is unfinished");
    else if (!kv_service_present(service))
        buf_printf(&text, "none of its machines is present");
    for (unsigned i = 0; i < service->count; i++) {
        const struct kv_service_machine *m = &service->machines[i];
        if (m->has_failed)
            buf_printf(&text, "%s%s has given up, because %s", text.n ? "; " : "", words_of(m->host).text,
                       words_of(m->reason).text);
    }
    if (!text.n) buf_printf(&text, "no machine has started it yet");
    return (char *)text.p;
}

static json_t *text_json(const char *prefix, struct slice text)
{
    if (!text.n) return json_null();
    char *copy = str_printf("%s%.*s", prefix, (int)text.n, (const char *)text.p);
    json_t *string = json_string(copy);
    if (!string) string = json_string(member_words_of(copy).text);
    free(copy);
    return string;
}

json_t *service_json(const struct kv_service *service)
{
    const struct kv_service_machine *runner = kv_service_runner(service);
    json_t *machines = json_array();
    for (unsigned i = 0; i < service->count; i++) {
        const struct kv_service_machine *m = &service->machines[i];
        json_array_append_new(machines, json_pack("{s:o, s:s, s:o}", "host", text_json("", m->host), "state",
                                                  service_machine_state_name(service, m), "last_reason",
                                                  text_json("", m->reason)));
    }
    return json_pack("{s:o, s:o, s:s, s:b, s:o, s:o, s:o}", "name", text_json("", service->name), "volume",
                     text_json("/", service->key), "state", service_state_name(kv_service_state(service)), "should_run",
                     !service->is_stopped && !service->is_standby, "host",
                     runner ? text_json("", runner->host) : json_null(), "holder", text_json("", service->holder_name),
                     "machines", machines);
}

json_t *services_json(const struct cluster_facts *f)
{
    struct kv_service service;
    json_t *list = json_array();
    for (size_t i = 0; f->leader >= 0 && i < f->nodes[f->leader].status.volumes.n; i++)
        if (kv_service_decode(f->nodes[f->leader].status.volumes.v[i].service, &service))
            json_array_append_new(list, service_json(&service));
    return list;
}

/* The owner of a single machine knows that there is no second one. */
bool services_check(struct problems *list, const struct status_volume *row, unsigned members)
{
    struct kv_service service;
    if (!kv_service_decode(row->service, &service)) return false;
    const struct kv_service_machine *runner = kv_service_runner(&service);
    const enum kv_service_state state = kv_service_state(&service);
    if (kv_service_is_missing(&service)) {
        char *cause = service_explain(&service);
        PROBLEM_ADD(list, SERVICE_DOWN, .kind = "volume", .name = row->exact_path, .detail = cause);
        free(cause);
    } else if (state == KV_SERVICE_RUNNING && kv_service_present(&service) < 2 && (members > 1 || service.count > 1)) {
        PROBLEM_ADD(list, SERVICE_ALONE, .kind = "volume", .name = row->exact_path,
                    .detail = words_of(runner->host).text);
    }
    return !service.is_stopped;
}
