/* contender.c - see kv/contender.h. */
#include "kv/contender.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/format.h"
#include "base/scoped.h"

#define PROMISE_NS (KV_LOCK_SILENCE_S * NS_PER_S) /* No promise is longer. */
#define MARGIN_NS  (1500 * NS_PER_MS) /* for clock drift, and for the timers that act if the contender hangs */
#define NOTICE_NS  NS_PER_S           /* The contender itself acts this much earlier. */
#define OVERDUE_NS (4 * NS_PER_S)     /* With less of its promise left, a holder is probably dead. */
#define ASK_NS     (500 * NS_PER_MS)
#define DEFER_NS   (10 * NS_PER_S) /* the preferred machine's head start */
/* The pause after a failure lets another machine go first. It grows, so that a hopeless service does not spin. */
#define PAUSE_MIN_NS (3 * NS_PER_S)
#define PAUSE_MAX_NS (60 * NS_PER_S)
#define CALM_NS      (600 * NS_PER_S)
#define RESTARTS_MAX 3U               /* with less than CALM_NS between them */
#define LINK_NS      (10 * NS_PER_S)  /* A restart of the network takes less. */
#define CHECKS_MAX   3U               /* that may fail in a row */
#define RECOVERY_NS  (300 * NS_PER_S) /* for a service that has not passed a check since its start */
#define HUNG_STOP_NS (20 * NS_PER_S)  /* for the stop after a failed check */
#define SLOW_STOP_NS (300 * NS_PER_S) /* for any other stop of a service that has a check */

enum phase { WAITING, MOUNTING, CLAIMING, RUNNING, STOPPING, KILLING, UNMOUNTING };

struct question {
    struct kv_call call;
    bool is_open;
    uint64_t sent_at;
};

/* What may make the machine that runs the service leave it. */
struct symptoms {
    uint64_t linked_at;  /* when it last had its links */
    uint64_t started_at; /* when its units were last starting */
    bool has_passed;     /* a check since then */
    unsigned failed_checks;
    uint64_t kills_at; /* the end of the time for a stop, or 0 */
};

struct contender {
    struct contender_config config;
    enum phase phase;
    struct question query, report;

    /* The last reply. `service` is empty if the cluster could not describe it. */
    struct buf reply;
    struct kv_service service;
    bool has_reply;
    uint64_t held_at; /* when the volume last had a holder, or no machine was preferred */
    uint64_t used_at; /* when it last had a holder */

    /* The present tenure. */
    uint64_t mounted_at, holder; /* The holder is the session of the mount, once it is known. */
    uint64_t promised_until;
    bool is_lost, is_frozen, has_order;
    struct symptoms *symptoms;
    struct question *describe; /* NULL until it has offered its description */

    uint64_t pause_ns, resumes_at;
    bool has_failed;
    char reason[KV_SERVICE_TEXT_MAX + 1];
};

static uint64_t now_of(const struct contender *c) { return clock_now(c->config.clock); }
static bool is_described(const struct contender *c) { return c->service.volume != 0; }
static bool has_units(const struct contender *c) { return c->phase >= RUNNING && c->phase <= KILLING; }

__attribute__((format(printf, 2, 3))) static void say(const struct contender *c, const char *format, ...)
{
    struct buf text = {0};
    va_list args;
    va_start(args, format);
    buf_vprintf(&text, format, args);
    va_end(args);
    c->config.log(c->config.arg, (const char *)text.p);
    buf_free(&text);
}

/* ---- what the cluster says ---- */

static bool shows_own_mount(const struct contender *c)
{
    const struct slice name = slice_str(c->config.mount_name);
    return slice_eq(c->service.holder_name, slice_of(name.p, min_u64(name.n, KV_SERVICE_TEXT_MAX)));
}

static bool shows_claim(const struct contender *c)
{
    const struct kv_service_machine *own = kv_service_find(&c->service, c->config.machine);
    return c->holder && own && own->holder == c->holder;
}

static bool prefers_another(const struct contender *c)
{
    return c->service.preferred && c->service.preferred != c->config.machine;
}

/* The reply is younger than the mount. */
static void review_tenure(struct contender *c)
{
    if (!is_described(c)) {
        c->promised_until = c->query.sent_at + PROMISE_NS;
        return;
    }
    if (!c->holder && shows_own_mount(c)) c->holder = c->service.holder;
    c->is_lost |= !c->holder || c->holder != c->service.holder;
    if (!c->is_lost && shows_claim(c))
        c->promised_until = max_u64(c->promised_until, c->query.sent_at + c->service.promise_ns);
}

static void ask_for_record(struct contender *c, enum kv_code code);

static void on_described(struct kv_call *call, const struct kv_reply *reply)
{
    struct contender *c = call->arg;
    const uint64_t orders = c->service.orders;
    const bool cannot = reply->status == -EACCES || reply->status == -ENODEV;
    const bool was_described = is_described(c);
    c->query.is_open = false;
    if (reply->status == -EOPNOTSUPP && call->op.code == KV_SERVICE_SHOW) return ask_for_record(c, KV_SERVICE_LIST);
    if (reply->status < 0 ? !cannot : !kv_service_decode(reply->data, &(struct kv_service){0})) return;
    c->service = (struct kv_service){0};
    buf_clear(&c->reply);
    if (!cannot) put_bytes(&c->reply, reply->data);
    if (!cannot) check(kv_service_decode(buf_slice(&c->reply), &c->service));
    if (!c->has_reply || c->service.holder || !c->service.preferred) c->held_at = now_of(c);
    if (c->service.holder) c->used_at = now_of(c);
    c->has_reply = true;
    if (was_described && c->service.orders != orders) {
        c->has_order = true;
        c->has_failed = false;
        c->pause_ns = c->resumes_at = 0;
    }
    if (c->phase >= CLAIMING && c->query.sent_at >= c->mounted_at) review_tenure(c);
}

static void on_reported(struct kv_call *call, const struct kv_reply *reply)
{
    struct contender *c = call->arg;
    c->report.is_open = false;
    if (reply->status != -EUSERS || c->has_failed) return;
    c->has_failed = true;
    say(c, "this machine cannot run the service, which already has %d machines", KV_SERVICE_MACHINES_MAX);
}

static void ask(struct contender *c, struct question *q, struct kv_op op,
                void (*done)(struct kv_call *, const struct kv_reply *))
{
    *q = (struct question){.call = {.op = op, .done = done, .arg = c}, .is_open = true, .sent_at = now_of(c)};
    kv_call(c->config.client, &q->call);
}

static void ask_for_record(struct contender *c, enum kv_code code)
{
    ask(c, &c->query, (struct kv_op){.code = code, .name = slice_str(c->config.path)}, on_described);
}

static struct slice text_of(const char *text)
{
    return text ? slice_of(text, min_u64(strlen(text), KV_SERVICE_TEXT_MAX)) : (struct slice){0};
}

static const char *fault_of(const struct contender *c, const struct contender_machine *m)
{
    return m->dead_link ? m->dead_link : c->symptoms->failed_checks >= CHECKS_MAX ? "its check fails" : NULL;
}

/* The machine that runs the service defines its parts, but not its settings. */
static void add_details(const struct contender *c, const struct contender_machine *m, struct kv_service_machine *own,
                        struct buf *difference)
{
    const struct slice wanted = c->service.description.settings, has = m->description.settings;
    own->has_details = true;
    own->has_check = c->config.has_check;
    own->fault = text_of(fault_of(c, m));
    own->warning = text_of(c->phase == RUNNING ? m->warning : NULL);
    own->outside = text_of(m->outside);
    if (has.n) kv_service_compare(c->service.description, m->description, difference);
    if (difference->n && has_units(c) && !kv_service_lacking(wanted, has).n && !kv_service_lacking(has, wanted).n)
        own->description = (struct kv_service_description){wanted, m->description.parts};
    else
        own->difference = buf_slice(difference);
}

static bool is_recorded(const struct kv_service_machine *known, const struct kv_service_machine *own)
{
    return known->state == own->state && known->holder == own->holder && known->has_failed == own->has_failed &&
           known->has_details == own->has_details && known->has_check == own->has_check &&
           slice_eq(known->difference, own->difference) && slice_eq(known->fault, own->fault) &&
           slice_eq(known->warning, own->warning) && slice_eq(known->outside, own->outside) &&
           !own->description.settings.n;
}

static enum kv_machine_state state_of(const struct contender *c, const struct contender_machine *m)
{
    if (!c->holder || c->phase == UNMOUNTING) return KV_MACHINE_WAITING;
    if (c->phase > RUNNING) return KV_MACHINE_STOPPING;
    if (m->units == CONTENDER_PAUSED) return KV_MACHINE_PAUSED;
    if (m->units == CONTENDER_RUNNING) return KV_MACHINE_RUNNING;
    return m->is_deactivating ? KV_MACHINE_STOPPING : KV_MACHINE_STARTING;
}

/* It reports whenever a reply that is younger than the last report differs, so an idle service costs no commit. */
static void correct_record(struct contender *c, const struct contender_machine *m)
{
    const struct kv_service_machine *known = kv_service_find(&c->service, c->config.machine);
    const enum kv_machine_state state = state_of(c, m);
    struct kv_service_machine own = {.id = c->config.machine,
                                     .holder = state == KV_MACHINE_WAITING ? 0 : c->holder,
                                     .state = state,
                                     .has_failed = c->has_failed,
                                     .host = slice_str(c->config.host),
                                     .reason = slice_str(c->reason)};
    if (!is_described(c) || c->service.is_standby || c->report.is_open || (own.holder && c->is_lost)) return;
    if (c->query.is_open || c->query.sent_at <= c->report.sent_at) return;
    SCOPED_BUF data = {0}, difference = {0};
    if (c->service.has_details) add_details(c, m, &own, &difference);
    if (known && known->session && known->session == kv_client_session(c->config.client) && is_recorded(known, &own))
        return;
    kv_service_machine_encode(&own, &data);
    const struct kv_op op = {.code = KV_SERVICE_REPORT,
                             .ino = c->service.volume,
                             .name = slice_str(c->config.name),
                             .data = buf_slice(&data)};
    ask(c, &c->report, op, on_reported);
}

static void on_description_stored(struct kv_call *call, const struct kv_reply *reply)
{
    ((struct contender *)call->arg)->describe->is_open = false;
}

/* A service that `service add` has not described takes its description from the machine that runs it. */
static void supply_description(struct contender *c, const struct contender_machine *m)
{
    if (!c->service.has_details || c->service.description.settings.n || !m->description.settings.n) return;
    if (c->describe || m->units != CONTENDER_RUNNING || !shows_claim(c)) return;
    c->describe = xmalloc(sizeof *c->describe);
    const struct kv_op op = {.code = KV_SERVICE_DESCRIBE,
                             .ino = c->service.volume,
                             .name = m->description.settings,
                             .data = m->description.parts,
                             .mode = KV_SERVICE_UNLESS_DESCRIBED};
    ask(c, c->describe, op, on_description_stored);
}

static void forget_offer(struct contender *c)
{
    if (c->describe && c->describe->is_open) kv_cancel(c->config.client, &c->describe->call);
    free(c->describe);
    c->describe = NULL;
}

static void keep_asking(struct contender *c)
{
    const bool is_settled = c->phase == WAITING || c->phase == RUNNING;
    const uint64_t interval = is_settled ? ASK_NS : 2 * CONTENDER_STEP_NS;
    if (c->query.is_open || (c->query.sent_at && now_of(c) < c->query.sent_at + interval)) return;
    ask_for_record(c, KV_SERVICE_SHOW);
}

/* ---- decisions ---- */

static bool is_drained(const struct contender *c)
{
    const struct kv_service_machine *own = kv_service_find(&c->service, c->config.machine);
    return own && own->is_drained;
}

static bool is_fit(const struct contender *c, const struct contender_machine *m)
{
    SCOPED_BUF difference = {0};
    kv_service_compare(c->service.description, m->description, &difference);
    return !difference.n && !m->dead_link && !is_drained(c);
}

/* Otherwise two machines whose checks fail could hand the service back and forth, in the hope of a third. */
static bool lets_another_try(const struct contender *c)
{
    const struct kv_service_machine *other = kv_service_successor(&c->service, c->config.machine);
    return c->has_failed && other && !other->has_failed && now_of(c) < c->used_at + PAUSE_MIN_NS;
}

static bool may_mount(const struct contender *c)
{
    const struct kv_service *s = &c->service;
    if (!c->has_reply || s->is_stopped || s->is_standby || s->is_unfinished) return false;
    if (prefers_another(c) && now_of(c) < c->held_at + DEFER_NS) return false;
    return s->holder ? s->promise_ns < OVERDUE_NS : !lets_another_try(c);
}

static bool is_promised(const struct contender *c) { return now_of(c) + MARGIN_NS + NOTICE_NS < c->promised_until; }

static bool may_start(const struct contender *c)
{
    if (!is_promised(c)) return false;
    return !kv_service_has_active(&c->service, c->config.machine) || now_of(c) >= c->mounted_at + PROMISE_NS;
}

bool contender_keeps_failing(struct contender_strikes *s, uint64_t failures, uint64_t now)
{
    if (now >= s->failed_at + CALM_NS) s->strikes = 0;
    if (failures > s->failures) {
        s->strikes += failures - s->failures;
        s->failed_at = now;
    }
    s->failures = failures;
    return s->strikes >= RESTARTS_MAX;
}

static bool may_check(const struct contender *c, const struct contender_machine *m)
{
    return c->phase == RUNNING && m->units == CONTENDER_RUNNING && is_promised(c);
}

static void note_symptoms(struct contender *c, const struct contender_machine *m)
{
    if (!m->dead_link) c->symptoms->linked_at = now_of(c);
    if (m->units != CONTENDER_RUNNING) {
        c->symptoms->started_at = now_of(c);
        c->symptoms->has_passed = false;
    }
    c->symptoms->failed_checks += m->verdict == CONTENDER_CHECK_FAILED;
    c->symptoms->has_passed |= m->verdict == CONTENDER_CHECK_PASSED;
    if (!may_check(c, m) || m->verdict == CONTENDER_CHECK_PASSED) c->symptoms->failed_checks = 0;
}

/* A service that has never passed may be recovering, or its check may be wrong. Each machine then gets one attempt. */
static bool leaves_for_check(const struct contender *c, const struct kv_service_machine *successor)
{
    if (c->symptoms->failed_checks < CHECKS_MAX || !successor) return false;
    return c->symptoms->has_passed || (now_of(c) >= c->symptoms->started_at + RECOVERY_NS && !successor->has_failed);
}

static enum phase give_up(struct contender *c, const char *cause, bool backs_off, enum phase next)
{
    say(c, "giving up the volume %s, because %s", c->config.path, cause);
    snprintf(c->reason, sizeof c->reason, "%s", cause);
    c->has_failed = true;
    if (!backs_off || now_of(c) >= c->mounted_at + CALM_NS) c->pause_ns = 0;
    c->pause_ns = min_u64(max_u64(2 * c->pause_ns, PAUSE_MIN_NS), PAUSE_MAX_NS);
    return next;
}

/* Returns why the service can save nothing any longer, or NULL. */
static const char *loss_of(const struct contender *c, const struct contender_machine *m)
{
    if (c->is_lost) return "it has lost the volume";
    return m->mount == CONTENDER_MOUNTED ? NULL : "its mount has ended";
}

static bool must_leave(const struct contender *c, const struct contender_machine *m)
{
    return m->must_exit || c->service.is_stopped || (prefers_another(c) && shows_claim(c));
}

static enum phase after_running(struct contender *c, const struct contender_machine *m)
{
    const bool has_order = c->has_order;
    c->has_order = false;
    if (loss_of(c, m)) return give_up(c, loss_of(c, m), false, KILLING);
    if (!is_promised(c) && m->cannot_stay_frozen)
        return give_up(c, "it has lost contact, and the service could not stay frozen", false, KILLING);
    if (m->units == CONTENDER_FAILED) return give_up(c, m->cause, true, STOPPING);
    const struct kv_service_machine *successor = kv_service_successor(&c->service, c->config.machine);
    if (successor && m->dead_link && now_of(c) >= c->symptoms->linked_at + LINK_NS)
        return give_up(c, m->dead_link, false, STOPPING);
    if (leaves_for_check(c, successor)) return give_up(c, "its check has failed three times", true, STOPPING);
    if (successor && is_drained(c)) return STOPPING;
    if (m->units == CONTENDER_RUNNING) c->has_failed = false;
    return must_leave(c, m) || (has_order && m->units == CONTENDER_PAUSED) ? STOPPING : RUNNING;
}

static enum phase next_phase(struct contender *c, const struct contender_machine *m)
{
    switch (c->phase) {
    case WAITING:
        return !m->must_exit && now_of(c) >= c->resumes_at && may_mount(c) && is_fit(c, m) ? MOUNTING : WAITING;
    case MOUNTING:
        if (m->mount == CONTENDER_MOUNTED) return CLAIMING;
        if (m->mount == CONTENDER_MOUNT_ENDED) return give_up(c, "it cannot mount the volume", false, UNMOUNTING);
        return !m->must_exit && (may_mount(c) || shows_own_mount(c)) ? MOUNTING : UNMOUNTING;
    case CLAIMING:
        if (loss_of(c, m)) return give_up(c, loss_of(c, m), false, UNMOUNTING);
        if (must_leave(c, m) || !is_fit(c, m)) return UNMOUNTING;
        return may_start(c) ? RUNNING : CLAIMING;
    case RUNNING:
        return after_running(c, m);
    case STOPPING:
        if (m->units == CONTENDER_NO_UNITS) return UNMOUNTING;
        if (c->symptoms->kills_at && now_of(c) >= c->symptoms->kills_at) return KILLING;
        return loss_of(c, m) || (!is_promised(c) && m->cannot_stay_frozen) ? KILLING : STOPPING;
    case KILLING:
        return m->units == CONTENDER_NO_UNITS ? UNMOUNTING : KILLING;
    default:
        return m->mount == CONTENDER_NO_MOUNT ? WAITING : UNMOUNTING;
    }
}

static void enter(struct contender *c, enum phase phase)
{
    c->phase = phase;
    if (phase == CLAIMING) c->mounted_at = now_of(c);
    if (phase == RUNNING) say(c, "this machine has the volume %s, and runs its service", c->config.path);
    if (phase == STOPPING && c->config.has_check)
        c->symptoms->kills_at = now_of(c) + (c->symptoms->failed_checks ? HUNG_STOP_NS : SLOW_STOP_NS);
    if (phase != WAITING) return;
    c->holder = c->promised_until = c->symptoms->kills_at = 0;
    c->is_lost = c->is_frozen = false;
    forget_offer(c);
    if (c->has_failed) c->resumes_at = now_of(c) + c->pause_ns;
    say(c, "waiting for the volume %s; `quorumfs service list` shows where its service runs", c->config.path);
}

static void note_contact(struct contender *c)
{
    if ((c->phase != RUNNING && c->phase != STOPPING) || c->is_frozen != is_promised(c)) return;
    c->is_frozen = !c->is_frozen;
    say(c, c->is_frozen ? "freezing the service, because another machine may soon get its volume"
                        : "thawing the service, because this machine still has its volume");
}

struct contender_plan contender_step(struct contender *c, const struct contender_machine *machine)
{
    note_symptoms(c, machine);
    const enum phase next = next_phase(c, machine);
    if (next != c->phase) enter(c, next);
    check(has_units(c) || machine->units == CONTENDER_NO_UNITS);
    note_contact(c);
    correct_record(c, machine);
    supply_description(c, machine);
    keep_asking(c);

    const bool answers = has_units(c) && c->phase != KILLING && is_promised(c);
    const struct kv_service_machine *own = kv_service_find(&c->service, c->config.machine);
    /* A machine that exits as active would make its successor wait. */
    const bool owes_report =
        own && kv_machine_is_active(own) && !c->service.is_standby && now_of(c) < c->query.sent_at + NOTICE_NS;
    struct contender_plan plan = {.has_mount = c->phase != WAITING && c->phase != UNMOUNTING,
                                  .answers_until = answers ? c->promised_until - MARGIN_NS : 0,
                                  .may_check = may_check(c, machine),
                                  .is_done = machine->must_exit && c->phase == WAITING && !owes_report};
    if (c->phase == RUNNING) plan.units = CONTENDER_RUN;
    if (c->phase == KILLING) plan.units = CONTENDER_KILL;
    return plan;
}

struct contender *contender_new(const struct contender_config *config)
{
    struct contender *c = xmalloc(sizeof *c);
    *c = (struct contender){.config = *config};
    c->mounted_at = now_of(c);
    c->symptoms = xmalloc(sizeof *c->symptoms);
    *c->symptoms = (struct symptoms){.linked_at = now_of(c), .started_at = now_of(c)};
    if (config->yields) c->resumes_at = now_of(c) + PAUSE_MIN_NS;
    if (config->inherited) c->promised_until = config->inherited + MARGIN_NS;
    enter(c, config->inherited ? RUNNING : WAITING);
    return c;
}

void contender_free(struct contender *c)
{
    if (!c) return;
    if (c->query.is_open) kv_cancel(c->config.client, &c->query.call);
    if (c->report.is_open) kv_cancel(c->config.client, &c->report.call);
    forget_offer(c);
    free(c->symptoms);
    buf_free(&c->reply);
    free(c);
}
