/* orders.c - see orders.h. */
#include "admin/service/orders.h"

#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#include "admin/hold/hold.h"
#include "admin/monitor/services.h"
#include "admin/service/units.h"
#include "base/format.h"
#include "base/scoped.h"
#include "util/file.h"
#include "util/text.h"

enum {
    POLL_MS = 200,
    REPORT_MS = 3000, /* A machine reports a change within this time. */
    IDLE_MS = 40000,  /* This outlasts an eviction, and then the head start of a preferred machine that is dead. */
    PROMISE_MS = KV_LOCK_SILENCE_S * 1000,
};

int orders_open(struct orders *o, const char *spec, uint64_t timeout_ms, uint64_t wait_ms)
{
    *o = (struct orders){.volumes.timeout_ms = timeout_ms, .wait_ms = wait_ms};
    const int code = cluster_parse("service", spec, &o->cluster);
    if (!code) cli_client_open(&o->volumes.client, &o->cluster, hold_name("service").text);
    return code;
}

void orders_close(struct orders *o)
{
    cli_client_close(&o->volumes.client);
    buf_free(&o->reply);
}

static uint64_t now_ms(struct orders *o) { return clock_now(io_clock(o->volumes.client.loop)) / NS_PER_MS; }

static void on_rested(struct timer *timer) { io_loop_stop(timer->arg); }

/* The loop keeps the session and its holds alive. */
static void rest(struct orders *o, uint64_t ms)
{
    struct io_loop *loop = o->volumes.client.loop;
    struct timer timer = {.fire = on_rested, .arg = loop};
    clock_arm(io_clock(loop), &timer, (now_ms(o) + ms) * NS_PER_MS);
    io_loop_run(loop);
    clock_disarm(io_clock(loop), &timer);
}

/* ---- finding a service ---- */

static int call(struct orders *o, struct kv_op op, struct buf *data)
{
    const int status = cli_call(&o->volumes.client, &op, o->volumes.timeout_ms, NULL, data);
    if (op.code == KV_SERVICE_SHOW) o->lacks_details = status == -EOPNOTSUPP;
    if (op.code == KV_SERVICE_SHOW && o->lacks_details) {
        op.code = KV_SERVICE_LIST;
        return call(o, op, data);
    }
    return status < 0 ? status : 0;
}

static int load(struct orders *o, struct kv_op op)
{
    struct buf reply = {0};
    const int err = call(o, op, &reply);
    struct reader in = reader_of(buf_slice(&reply));
    buf_free(&o->reply);
    o->reply = reply;
    if (!kv_service_next(&in, &o->service)) o->service = (struct kv_service){0};
    return err;
}

int orders_fetch(struct orders *o, const char *path)
{
    return load(o, (struct kv_op){.code = KV_SERVICE_SHOW, .name = slice_str(path)});
}

static int refresh(struct orders *o, uint64_t volume)
{
    const int err = load(o, (struct kv_op){.code = KV_SERVICE_SHOW, .ino = volume - 1});
    if (err) return orders_fail(o, err, "");
    return o->service.volume == volume ? EXIT_OK : fail(EXIT_FAILED, "the service has been removed");
}

static int fetch_all(struct orders *o, struct buf *all)
{
    struct kv_service service;
    for (struct kv_op op = {.code = KV_SERVICE_SHOW};;) {
        const size_t start = all->n;
        const int err = call(o, op, all);
        if (err || all->n == start) return err;
        struct reader in = reader_of(slice_after(buf_slice(all), start));
        while (kv_service_next(&in, &service)) op.ino = service.volume;
        if (in.bad) return QE_FRAME;
    }
}

int orders_fail(struct orders *o, int err, const char *name)
{
    if (err == -EOPNOTSUPP)
        return fail(EXIT_FAILED, "this command needs release 0.15.0 on every member; see `quorumfs status`");
    if (err == -ETIMEDOUT) return fail(EXIT_UNREACHABLE, NO_ANSWER_TEXT);
    if (err == -ENODEV || err == -ESRCH)
        return fail(EXIT_FAILED, "the cluster knows no service '%s'; see `quorumfs service list`",
                    text_show(slice_str(name)).text);
    if (err == -ENOTUNIQ)
        return fail(EXIT_FAILED, "several services have the name '%s'; give the path of the volume instead", name);
    if (err == -EROFS) return fail(EXIT_FAILED, "a standby runs no services; give this command to its source");
    return fail(EXIT_FAILED, "the cluster has refused the request: %s", err_text(err));
}

int orders_refuse_outdated(const struct kv_service_machine *m)
{
    return fail(EXIT_FAILED, "this command needs release 0.15.0 on %s; upgrade and start that machine",
                text_show(m->host).text);
}

/* Loads the service with that name, or returns -ESRCH. */
static int find_by_name(struct orders *o, const char *name)
{
    SCOPED_BUF all = {0};
    struct kv_service service;
    uint64_t volume = 0;
    int err = fetch_all(o, &all);
    for (struct reader in = reader_of(buf_slice(&all)); !err && kv_service_next(&in, &service);) {
        if (!slice_eq(service.name, slice_str(name))) continue;
        if (volume) err = -ENOTUNIQ;
        volume = service.volume;
    }
    if (!err && volume) err = load(o, (struct kv_op){.code = KV_SERVICE_SHOW, .ino = volume - 1});
    return !err && (!volume || volume != o->service.volume) ? -ESRCH : err;
}

int orders_find(struct orders *o, const char *name)
{
    const int err = name[0] == '/' ? orders_fetch(o, name) : find_by_name(o, name);
    if (err || !o->service.count) return err ? err : -ESRCH;
    return o->service.is_standby ? -EROFS : 0;
}

int orders_check_name(struct orders *o, const char *name)
{
    const struct kv_service *s = &o->service;
    if (s->count && slice_eq(s->name, slice_str(name))) return EXIT_OK;
    if (s->count)
        return fail(EXIT_FAILED, "the volume /%s already has the service %s; use that name, or another --volume",
                    text_show(s->key).text, text_show(s->name).text);
    const int err = find_by_name(o, name);
    if (err) return err == -ESRCH ? EXIT_OK : orders_fail(o, err, name);
    return fail(EXIT_FAILED, "the service %s has the volume /%s; give that to --volume, or use another name", name,
                text_show(s->key).text);
}

static int refuse_foreign_holder(const struct kv_service *s)
{
    return fail(EXIT_FAILED, "the volume /%s is held by '%s', which takes no orders; unmount it there",
                text_show(s->key).text, text_show(s->holder_name).text);
}

static int find_obedient(struct orders *o, const char *name)
{
    const int err = orders_find(o, name);
    if (err) return orders_fail(o, err, name);
    return kv_service_state(&o->service) == KV_SERVICE_HELD ? refuse_foreign_holder(&o->service) : EXIT_OK;
}

static int give(struct orders *o, enum kv_service_order order, uint64_t machine)
{
    const struct kv_op op = {.code = KV_SERVICE_ORDER, .ino = o->service.volume, .mode = order, .off = machine};
    const int err = call(o, op, NULL);
    return err ? orders_fail(o, err, text_show(o->service.name).text) : refresh(o, op.ino);
}

static int report(struct orders *o, uint64_t volume, struct slice name, const struct kv_service_machine *machine)
{
    SCOPED_BUF data = {0};
    kv_service_machine_encode(machine, &data);
    return call(o, (struct kv_op){.code = KV_SERVICE_REPORT, .ino = volume, .name = name, .data = buf_slice(&data)},
                NULL);
}

int orders_report(struct orders *o, const char *name, enum kv_machine_state state)
{
    char host[HOST_NAME_MAX + 1] = "";
    gethostname(host, HOST_NAME_MAX);
    const struct kv_service_machine own = {.id = service_machine_id(name), .state = state, .host = slice_str(host)};
    return report(o, o->service.volume, slice_str(name), &own);
}

int orders_describe(struct orders *o, struct kv_service_description description)
{
    const struct kv_op op = {
        .code = KV_SERVICE_DESCRIBE, .ino = o->service.volume, .name = description.settings, .data = description.parts};
    return call(o, op, NULL);
}

static int fail_with_cause(const struct kv_service *s, const char *result)
{
    SCOPED_TEXT cause = service_explain(s);
    return fail(EXIT_FAILED, "the service %s %s: %s", text_show(s->name).text, result, cause);
}

/* ---- list ---- */

static void print_service(const struct kv_service *s)
{
    const enum kv_service_state state = kv_service_state(s);
    const struct kv_service_machine *runner = kv_service_runner(s);
    printf("%s (/%s): %s", text_show(s->name).text, text_show(s->key).text, service_state_name(state));
    if (state == KV_SERVICE_HELD) printf(" by %s", text_show(s->holder_name).text);
    if (runner) printf(" on %s", text_show(runner->host).text);
    putchar('\n');
    for (unsigned i = 0; i < s->count; i++) {
        const struct kv_service_machine *m = &s->machines[i];
        printf("  %s: %s", text_show(m->host).text, service_machine_state_name(s, m));
        if (m->difference.n) printf("; it %s", service_words(m->difference).text);
        if (m->fault.n) printf("; %s", service_words(m->fault).text);
        if (m->warning.n) printf("; %s has failed", service_words(m->warning).text);
        if (m->outside.n) printf("; %s does not move", service_words(m->outside).text);
        if (m->reason.n) printf("; it last gave up because %s", service_words(m->reason).text);
        putchar('\n');
    }
    if (s->description.settings.n) puts("  Description");
    service_print_lines(s->description, "    ");
}

int orders_list(struct orders *o, bool json)
{
    SCOPED_BUF all = {0};
    struct kv_service service;
    json_t *list = json_array();
    const int err = fetch_all(o, &all);
    for (struct reader in = reader_of(buf_slice(&all)); !err && kv_service_next(&in, &service);) {
        if (!json) print_service(&service);
        if (json) json_array_append_new(list, service_json(&service));
    }
    if (!err && !json && !all.n) notice("the cluster has no services; `quorumfs service add` sets one up");
    if (!err && json) put_json(json_incref(list), JSON_INDENT(2) | JSON_PRESERVE_ORDER);
    json_decref(list);
    return err ? orders_fail(o, err, "") : EXIT_OK;
}

/* ---- start ---- */

static bool is_hopeless(const struct kv_service *s, bool reports_are_current)
{
    for (const struct kv_service_machine *m = s->machines; m < s->machines + s->count; m++)
        if (m->session && !m->has_failed && (!reports_are_current || kv_machine_is_able(m) || kv_machine_is_active(m)))
            return s->is_unfinished && !s->holder;
    return true;
}

static int await_running(struct orders *o)
{
    const struct kv_service *s = &o->service;
    for (uint64_t began = now_ms(o), busy_at = began;;) {
        const enum kv_service_state state = kv_service_state(s);
        if (state == KV_SERVICE_RUNNING && !s->preferred) return EXIT_OK;
        if (s->is_stopped) return fail(EXIT_FAILED, "the service %s has been stopped", text_show(s->name).text);
        if (kv_service_runner(s)) busy_at = now_ms(o);
        if (state == KV_SERVICE_HELD && now_ms(o) > busy_at + PROMISE_MS) return refuse_foreign_holder(s);
        if (now_ms(o) > busy_at + IDLE_MS || is_hopeless(s, now_ms(o) > began + REPORT_MS))
            return fail_with_cause(s, "does not run");
        if (now_ms(o) > began + o->wait_ms) return fail_with_cause(s, "does not run yet, and its machines keep trying");
        rest(o, POLL_MS);
        const int code = refresh(o, s->volume);
        if (code) return code;
    }
}

static int print_runner(const struct kv_service *s)
{
    printf("%s runs on %s\n", text_show(s->name).text, text_show(kv_service_runner(s)->host).text);
    return EXIT_OK;
}

int orders_await_start(struct orders *o)
{
    const int code = await_running(o);
    return code ? code : print_runner(&o->service);
}

int orders_start(struct orders *o, const char *name)
{
    int code = find_obedient(o, name);
    if (!code) code = give(o, KV_SERVICE_START, 0);
    return code ? code : orders_await_start(o);
}

/* ---- stop ---- */

/* A silent holder may still run, so this takes the volume and waits as a successor does (kv/contender.h). */
static int make_sure_of_stop(struct orders *o)
{
    const uint64_t volume = o->service.volume;
    struct holds *holds = holds_new(o->volumes.client.loop, o->volumes.client.kv, o->volumes.timeout_ms);
    int code = EXIT_OK;
    if (holds_take(holds, volume)) code = fail(EXIT_FAILED, "the service may still run: %s", holds_why(holds));
    const uint64_t taken_at = now_ms(o);
    while (!code && !(code = refresh(o, volume)) && kv_service_has_active(&o->service, 0) &&
           now_ms(o) < taken_at + PROMISE_MS)
        rest(o, POLL_MS);
    if (!code && holds_release(holds, volume)) code = fail(EXIT_FAILED, "cannot free the volume: %s", holds_why(holds));
    holds_free(holds);
    return code;
}

int orders_stop(struct orders *o, const char *name)
{
    const struct kv_service *s = &o->service;
    const uint64_t began = now_ms(o);
    int code = find_obedient(o, name);
    if (!code) code = give(o, KV_SERVICE_STOP, 0);
    for (uint64_t busy_at = began; !code && s->is_stopped && s->is_mounted && !s->is_silent;) {
        if (kv_service_state(s) == KV_SERVICE_HELD) break;
        if (kv_service_runner(s)) busy_at = now_ms(o);
        if (now_ms(o) > min_u64(began + o->wait_ms, busy_at + IDLE_MS))
            return fail_with_cause(s, "has not stopped yet");
        rest(o, POLL_MS);
        code = refresh(o, s->volume);
    }
    if (!code && s->is_stopped && (s->is_silent || kv_service_has_active(s, 0))) code = make_sure_of_stop(o);
    if (!code && kv_service_state(s) == KV_SERVICE_HELD) code = refuse_foreign_holder(s);
    if (!code && !s->is_stopped) code = fail(EXIT_FAILED, "somebody has started the service again");
    if (!code) printf("%s is stopped\n", text_show(s->name).text);
    return code;
}

/* ---- move ---- */

char *orders_held_here(const char *name)
{
    SCOPED_TEXT path = str_printf("/run/quorumfs-volume/%s/held", name);
    return file_read_text(path);
}

/* It prefers one that is present. */
static const struct kv_service_machine *machine_on(const struct kv_service *s, const char *host)
{
    const struct kv_service_machine *found = NULL;
    for (const struct kv_service_machine *m = s->machines; m < s->machines + s->count; m++)
        if (slice_eq(m->host, slice_str(host)) && (!found || m->session)) found = m;
    return found;
}

static int refuse_move(char *obstacle)
{
    fail(EXIT_FAILED, "nothing was stopped, because %s", obstacle);
    free(obstacle);
    return EXIT_FAILED;
}

static int move_by_order(struct orders *o, const char *host)
{
    const struct kv_service *s = &o->service;
    const struct kv_service_machine *runner = kv_service_runner(s);
    const struct kv_service_machine *chosen =
        host ? machine_on(s, host) : kv_service_successor(s, runner ? runner->id : 0);
    const struct text_shown name = text_show(s->name);
    if (s->is_stopped)
        return fail(EXIT_FAILED, "%s is stopped; first run `quorumfs service start %s`", name.text, name.text);
    if (!chosen || !chosen->session)
        return fail(EXIT_FAILED, "%s%s for %s, so nothing was stopped; `quorumfs service list` shows its machines",
                    host ? text_show(slice_str(host)).text : "no other machine", host ? " does not wait" : " waits",
                    name.text);
    if (chosen != runner && !kv_machine_is_able(chosen)) return refuse_move(service_obstacle(chosen));
    if (chosen != runner && runner && runner->outside.n) return refuse_move(service_explain_outside(s));
    const uint64_t former = runner ? runner->id : 0, target = chosen->id;
    int code = give(o, target == former ? KV_SERVICE_START : KV_SERVICE_MOVE, target);
    if (!code) code = await_running(o);
    if (code) return code;
    runner = kv_service_runner(s);
    chosen = kv_service_find(s, target);
    if (runner->id == target || (!host && runner->id != former)) return print_runner(s);
    return fail(EXIT_FAILED, "%s runs on %s, because %s %s%s", name.text, text_show(runner->host).text,
                chosen ? text_show(chosen->host).text : "the other machine",
                chosen && chosen->has_failed ? "has given up: " : "has not taken it",
                chosen && chosen->has_failed ? text_show(chosen->reason).text : "");
}

int orders_move(struct orders *o, const char *name, const char *host)
{
    const int code = find_obedient(o, name);
    return code ? code : move_by_order(o, host);
}

/* ---- drain ---- */

static int check_drain(const struct kv_service *s, const struct kv_service_machine *m)
{
    if (m->session && !m->has_details) return orders_refuse_outdated(m);
    if (s->is_stopped || m != kv_service_runner(s)) return EXIT_OK;
    if (m->outside.n) return refuse_move(service_explain_outside(s));
    if (kv_service_successor(s, m->id)) return EXIT_OK;
    return fail(
        EXIT_FAILED,
        "no other machine can take %s, so nothing was changed; see `quorumfs service list`, or stop that service",
        text_show(s->name).text);
}

static int await_handover(struct orders *o, uint64_t volume, uint64_t machine, bool had_it)
{
    const struct kv_service *s = &o->service;
    int code = refresh(o, volume);
    for (const uint64_t began = now_ms(o); !code; code = refresh(o, volume)) {
        const struct kv_service_machine *m = kv_service_find(s, machine);
        if (!m || !kv_machine_is_active(m)) return had_it && !s->is_stopped ? orders_await_start(o) : EXIT_OK;
        had_it = true;
        if (now_ms(o) > began + o->wait_ms) return fail_with_cause(s, "has not moved yet");
        rest(o, POLL_MS);
    }
    return code;
}

/* All machines that could take the service have failed, so the drain would keep it down. */
static bool is_stranded(const struct kv_service *s)
{
    bool has_drained = false;
    for (unsigned i = 0; i < s->count; i++) has_drained |= s->machines[i].is_drained;
    return has_drained && kv_service_is_missing(s) && is_hopeless(s, true);
}

int orders_drain(struct orders *o, const char *host, bool undoes)
{
    SCOPED_BUF all = {0};
    struct kv_service s;
    const struct kv_service_machine *m;
    const struct text_shown shown = text_show(slice_str(host));
    int err = fetch_all(o, &all), code = EXIT_OK;
    if (err || o->lacks_details) return orders_fail(o, err ? err : -EOPNOTSUPP, "");
    bool is_known = false;
    for (struct reader in = reader_of(buf_slice(&all)); !code && kv_service_next(&in, &s);) {
        if (!(m = machine_on(&s, host))) continue;
        is_known = true;
        code = s.is_standby ? orders_fail(o, -EROFS, "") : undoes ? EXIT_OK : check_drain(&s, m);
    }
    if (!is_known) return fail(EXIT_FAILED, "no service has a machine '%s'; see `quorumfs service list`", shown.text);
    for (struct reader in = reader_of(buf_slice(&all)); !code && kv_service_next(&in, &s);) {
        if (!(m = machine_on(&s, host))) continue;
        const uint32_t order = undoes ? KV_SERVICE_UNDRAIN : KV_SERVICE_DRAIN;
        err = call(o, (struct kv_op){.code = KV_SERVICE_ORDER, .ino = s.volume, .mode = order, .off = m->id}, NULL);
        if (err) code = orders_fail(o, err, text_show(s.name).text);
    }
    /* The machine may have taken a service since the first listing. */
    for (struct reader in = reader_of(buf_slice(&all)); !code && !undoes && kv_service_next(&in, &s);)
        if ((m = machine_on(&s, host))) code = await_handover(o, s.volume, m->id, kv_machine_is_active(m));
    if (code && !undoes && is_stranded(&o->service)) orders_drain(o, host, true);
    if (!code) printf(undoes ? "%s takes services again\n" : "%s is drained\n", shown.text);
    return code;
}

void orders_forget(const struct cluster_facts *f, const struct cluster *cluster, const char *host)
{
    struct orders o = {.cluster = *cluster, .volumes.timeout_ms = SERVICE_CALL_MS};
    SCOPED_BUF all = {0};
    struct kv_service s;
    if (!services_exist(f)) return;
    cli_client_open(&o.volumes.client, &o.cluster, hold_name("service").text);
    int err = fetch_all(&o, &all);
    for (struct reader in = reader_of(buf_slice(&all)); !err && kv_service_next(&in, &s);) {
        const struct kv_service_machine *m = machine_on(&s, host);
        /* The last machine keeps the record, so that health still reports the service. */
        if (!m || m->session || kv_machine_is_active(m) || s.count == 1 || s.is_standby) continue;
        err = report(&o, s.volume, s.name, &(struct kv_service_machine){.id = m->id, .state = KV_MACHINE_REMOVED});
    }
    orders_close(&o);
}
