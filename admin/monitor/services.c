/* services.c - see services.h. */
#include "admin/monitor/services.h"

#include <stdlib.h>

#include "base/format.h"
#include "base/scoped.h"
#include "util/text.h"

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
    if (!kv_machine_is_active(machine) && !kv_machine_is_able(machine))
        return machine->is_drained ? "drained" : "unfit";
    return machine->has_failed && !kv_machine_is_active(machine) ? "failed" : names[machine->state];
}

struct member_words service_words(struct slice text)
{
    char *copy = str_printf("%.*s", (int)text.n, text.n ? (const char *)text.p : "");
    const struct member_words words = member_words_of(copy);
    free(copy);
    return words;
}

void service_print_lines(struct kv_service_description description, const char *indent)
{
    while (description.settings.n)
        printf("%s%s\n", indent, service_words(kv_service_take_line(&description.settings)).text);
    while (description.parts.n) printf("%s%s\n", indent, service_words(kv_service_take_line(&description.parts)).text);
}

char *service_obstacle(const struct kv_service_machine *m)
{
    const struct member_words host = service_words(m->host);
    if (m->difference.n) return str_printf("%s %s", host.text, service_words(m->difference).text);
    if (m->fault.n) return str_printf("on %s, %s", host.text, service_words(m->fault).text);
    return str_printf("%s is drained", host.text);
}

char *service_explain(const struct kv_service *service)
{
    const struct kv_service_machine *runner = kv_service_runner(service);
    const struct kv_service_machine *adder = kv_service_present(service) ? NULL : kv_service_adder(service);
    struct buf text = {0};
    if (adder) return str_printf("`quorumfs service add` has not finished on %s", service_words(adder->host).text);
    if (runner && runner->state == KV_MACHINE_PAUSED)
        return str_printf("one of its units was stopped on %s", service_words(runner->host).text);
    if (runner && !runner->has_failed)
        buf_printf(&text, "%s is %s", service_words(runner->host).text, service_machine_state_name(service, runner));
    else if (service->is_silent)
        buf_printf(&text, "its holder %s is silent", service_words(service->holder_name).text);
    else if (service->holder && !runner)
        buf_printf(&text, "its volume is held by '%s'", service_words(service->holder_name).text);
    else if (service->is_unfinished)
        buf_printf(&text, "its volume is unfinished");
    else if (!kv_service_present(service))
        buf_printf(&text, "none of its machines is present");
    for (unsigned i = 0; i < service->count; i++) {
        const struct kv_service_machine *m = &service->machines[i];
        SCOPED_TEXT obstacle = m->session && m != runner && !kv_machine_is_able(m) ? service_obstacle(m) : NULL;
        if (obstacle)
            buf_printf(&text, "%s%s", text.n ? "; " : "", obstacle);
        else if (m->has_failed)
            buf_printf(&text, "%s%s has given up, because %s", text.n ? "; " : "", service_words(m->host).text,
                       service_words(m->reason).text);
    }
    if (!text.n) buf_printf(&text, "no machine has started it yet");
    return (char *)text.p;
}

char *service_explain_outside(const struct kv_service *service)
{
    const struct kv_service_machine *runner = kv_service_runner(service);
    const struct member_words name = service_words(service->name);
    return str_printf(
        "the service %s has written %s, which would not move with it; run `quorumfs service add %s` on %s", name.text,
        service_words(runner->outside).text, text_word(name.text).text, service_words(runner->host).text);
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

static json_t *machine_json(const struct kv_service *service, const struct kv_service_machine *m)
{
    return json_pack("{s:o, s:s, s:o, s:b, s:o, s:o, s:o, s:o}", "host", text_json("", m->host), "state",
                     service_machine_state_name(service, m), "last_reason", text_json("", m->reason), "drained",
                     m->is_drained, "difference", text_json("", m->difference), "fault", text_json("", m->fault),
                     "failed_unit", text_json("", m->warning), "outside_file", text_json("", m->outside));
}

json_t *service_json(const struct kv_service *service)
{
    const struct kv_service_machine *runner = kv_service_runner(service);
    struct kv_service_description rest = service->description;
    json_t *machines = json_array(), *lines = json_array();
    for (unsigned i = 0; i < service->count; i++)
        json_array_append_new(machines, machine_json(service, &service->machines[i]));
    while (rest.settings.n) json_array_append_new(lines, text_json("", kv_service_take_line(&rest.settings)));
    while (rest.parts.n) json_array_append_new(lines, text_json("", kv_service_take_line(&rest.parts)));
    return json_pack("{s:o, s:o, s:s, s:b, s:o, s:o, s:o, s:o}", "name", text_json("", service->name), "volume",
                     text_json("/", service->key), "state", service_state_name(kv_service_state(service)), "should_run",
                     !service->is_stopped && !service->is_standby, "host",
                     runner ? text_json("", runner->host) : json_null(), "holder", text_json("", service->holder_name),
                     "machines", machines, "description", lines);
}

bool services_exist(const struct cluster_facts *f)
{
    for (size_t i = 0; f->leader >= 0 && i < f->nodes[f->leader].status.volumes.n; i++)
        if (f->nodes[f->leader].status.volumes.v[i].service.n) return true;
    return false;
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

/* The machine that runs a service supplies a missing description only if it has the role admin. */
static void check_comparison(struct problems *list, const struct kv_service *s, const char *path)
{
    if (!s->has_details || s->count < 2 || s->is_revised) return;
    for (const struct kv_service_machine *m = s->machines; m < s->machines + s->count; m++) {
        if (!m->session || m->has_details) continue;
        SCOPED_TEXT cause = str_printf("%s lacks release 0.15.0", service_words(m->host).text);
        PROBLEM_ADD(list, SERVICE_UNCOMPARED, .kind = "volume", .name = path, .detail = cause,
                    .remedy = REMEDY_UPGRADE_CONTENDER);
        return;
    }
    if (s->description.settings.n) return;
    PROBLEM_ADD(list, SERVICE_UNCOMPARED, .kind = "volume", .name = path, .detail = "it has no description",
                .amount = service_words(kv_service_runner(s)->host).text,
                .advice = text_word(service_words(s->name).text).text);
}

static void check_machines(struct problems *list, const struct kv_service *s, const char *path)
{
    const struct kv_service_machine *runner = kv_service_runner(s);
    SCOPED_BUF unfit = {0};
    for (const struct kv_service_machine *m = s->machines; m < s->machines + s->count; m++) {
        if (m->outside.n)
            PROBLEM_ADD(list, SERVICE_DATA_OUTSIDE, .kind = "volume", .name = path,
                        .detail = service_words(m->outside).text, .amount = service_words(m->host).text,
                        .advice = text_word(service_words(s->name).text).text);
        if (!m->session || (!m->difference.n && (!m->fault.n || m == runner || m->is_drained))) continue;
        SCOPED_TEXT obstacle = service_obstacle(m);
        buf_printf(&unfit, "%s%s", unfit.n ? "; " : "", obstacle);
    }
    if (unfit.n)
        PROBLEM_ADD(list, SERVICE_UNFIT, .kind = "volume", .name = path, .detail = (const char *)unfit.p,
                    .advice = text_word(service_words(s->name).text).text);
    if (!runner || kv_service_state(s) != KV_SERVICE_RUNNING) return;
    const struct member_words host = service_words(runner->host);
    check_comparison(list, s, path);
    if (runner->fault.n)
        PROBLEM_ADD(list, SERVICE_UNREACHABLE, .kind = "volume", .name = path, .amount = host.text,
                    .detail = service_words(runner->fault).text);
    if (runner->warning.n)
        PROBLEM_ADD(list, SERVICE_UNIT_FAILED, .kind = "volume", .name = path, .amount = host.text,
                    .detail = service_words(runner->warning).text);
}

/* The owner of a single machine knows that there is no second one. */
bool services_check(struct problems *list, const struct status_volume *row, unsigned members)
{
    struct kv_service service;
    if (!kv_service_decode(row->service, &service)) return false;
    const struct kv_service_machine *runner = kv_service_runner(&service);
    if (kv_service_is_missing(&service)) {
        SCOPED_TEXT cause = service_explain(&service);
        PROBLEM_ADD(list, SERVICE_DOWN, .kind = "volume", .name = row->exact_path, .detail = cause);
    } else if (kv_service_state(&service) == KV_SERVICE_RUNNING && !kv_service_successor(&service, runner->id) &&
               (members > 1 || service.count > 1)) {
        PROBLEM_ADD(list, SERVICE_ALONE, .kind = "volume", .name = row->exact_path,
                    .detail = service_words(runner->host).text);
    }
    if (!service.is_standby) check_machines(list, &service, row->exact_path);
    return !service.is_stopped;
}

/* A machine stops if all its members do. */
static bool stops(const struct cluster_facts *f, const uint64_t *members, size_t count, struct slice host)
{
    bool has_member = false;
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++) {
        if (!n->is_member || !member_has_name(f, n, service_words(host).text)) continue;
        size_t at = 0;
        while (at < count && members[at] != n->member.id) at++;
        if (at == count) return false;
        has_member = true;
    }
    return has_member;
}

char *services_objection(const struct cluster_facts *f, const uint64_t *members, size_t count)
{
    struct kv_service s;
    for (size_t i = 0; f->leader >= 0 && i < f->nodes[f->leader].status.volumes.n; i++) {
        if (!kv_service_decode(f->nodes[f->leader].status.volumes.v[i].service, &s) || s.is_stopped) continue;
        const struct kv_service_machine *runner = kv_service_runner(&s);
        bool survives = !runner;
        if (runner && runner->outside.n && stops(f, members, count, runner->host)) return service_explain_outside(&s);
        for (const struct kv_service_machine *m = s.machines; m < s.machines + s.count; m++)
            survives |= (m == runner || kv_machine_is_able(m)) && !stops(f, members, count, m->host);
        if (!survives)
            return str_printf("the service %s runs on %s, and no other machine could take it; stop that service first",
                              service_words(s.name).text, service_words(runner->host).text);
    }
    return NULL;
}
