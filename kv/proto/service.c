/* service.c - the wire form of a service, and what follows from its record. See kv/proto/service.h. */
#include "kv/proto/service.h"

#include "base/affix.h"
#include "base/codec.h"

static void code_machine(struct codec c, struct kv_service_machine *m)
{
    code_u64(c, m->id);
    code_u64(c, m->session);
    code_u64(c, m->holder);
    code_at_most(c, m->state, KV_MACHINE_ADDING);
    code_flags(c, &m->has_failed);
    code_slice16(c, m->host);
    code_slice16(c, m->reason);
    const bool is_active = m->state >= KV_MACHINE_STARTING && m->state <= KV_MACHINE_STOPPING;
    codec_expect(c, m->id && is_active == kv_machine_is_active(m));
    codec_expect(c, m->host.n <= KV_SERVICE_TEXT_MAX && m->reason.n <= KV_SERVICE_TEXT_MAX);
}

static void code_description(struct codec c, struct kv_service_description *d)
{
    code_slice16(c, d->settings);
    code_slice16(c, d->parts);
    codec_expect(c, d->settings.n <= KV_SERVICE_LINES_MAX && d->parts.n <= KV_SERVICE_LINES_MAX);
}

static void code_machine_details(struct codec c, struct kv_service_machine *m)
{
    code_flags(c, &m->has_details, &m->is_drained, &m->has_check);
    code_slice16(c, m->difference);
    code_slice16(c, m->fault);
    code_slice16(c, m->warning);
    code_slice16(c, m->outside);
    codec_expect(c, max_u64(m->difference.n, m->fault.n) <= KV_SERVICE_TEXT_MAX);
    codec_expect(c, max_u64(m->warning.n, m->outside.n) <= KV_SERVICE_TEXT_MAX);
}

static void code_report(struct codec c, struct kv_service_machine *m)
{
    code_machine(c, m);
    if (!codec_has(c, m->has_details)) return;
    code_machine_details(c, m);
    code_description(c, &m->description);
    codec_expect(c, m->has_details);
}

static void code_service(struct codec c, struct kv_service *s)
{
    code_u64(c, s->volume);
    code_flags(c, &s->is_stopped, &s->is_mounted, &s->is_silent, &s->is_unfinished, &s->is_standby, &s->has_details);
    code_u64(c, s->preferred);
    code_u64(c, s->orders);
    code_u64(c, s->founder);
    code_slice16(c, s->name);
    code_at_most(c, s->count, KV_SERVICE_MACHINES_MAX);
    for (unsigned i = 0; i < s->count; i++) code_machine(c, &s->machines[i]);
    code_slice16(c, s->key);
    code_slice16(c, s->holder_name);
    code_u64(c, s->holder);
    code_u64(c, s->promise_ns);
    if (!s->has_details) return;
    code_flags(c, &s->is_revised);
    code_description(c, &s->description);
    for (unsigned i = 0; i < s->count; i++) code_machine_details(c, &s->machines[i]);
}

void kv_service_encode(const struct kv_service *service, struct buf *out) { ENCODE(code_service, service, out); }
bool kv_service_decode(struct slice in, struct kv_service *out) { return DECODE_ALL(code_service, out, in); }
bool kv_service_next(struct reader *in, struct kv_service *out) { return DECODE_NEXT(code_service, out, in); }

void kv_service_machine_encode(const struct kv_service_machine *machine, struct buf *out)
{
    ENCODE(code_report, machine, out);
}

bool kv_service_machine_decode(struct slice in, struct kv_service_machine *out)
{
    return DECODE_ALL(code_report, out, in);
}

struct slice kv_service_take_line(struct slice *lines)
{
    const uint8_t *end = lines->n ? memchr(lines->p, '\n', lines->n) : NULL;
    const struct slice line = slice_of(lines->p, end ? (size_t)(end - lines->p) : lines->n);
    *lines = slice_after(*lines, line.n + (end != NULL));
    return line;
}

struct slice kv_service_lacking(struct slice lines, struct slice other)
{
    while (lines.n) {
        const struct slice line = kv_service_take_line(&lines);
        bool is_found = !line.n;
        for (struct slice rest = other; !is_found && rest.n;) is_found = slice_eq(kv_service_take_line(&rest), line);
        if (!is_found) return line;
    }
    return (struct slice){0};
}

static struct slice first_lacking(struct kv_service_description a, struct kv_service_description b)
{
    const struct slice setting = kv_service_lacking(a.settings, b.settings);
    return setting.n ? setting : kv_service_lacking(a.parts, b.parts);
}

void kv_service_compare(struct kv_service_description wanted, struct kv_service_description own, struct buf *out)
{
    enum { SHOWN_MAX = 120 };
    if (!wanted.settings.n) return;
    const struct slice lacking = first_lacking(wanted, own), extra = first_lacking(own, wanted);
    if (lacking.n) buf_printf(out, "lacks %.*s", (int)min_u64(lacking.n, SHOWN_MAX), (const char *)lacking.p);
    if (lacking.n && extra.n) buf_printf(out, ", and ");
    if (extra.n) buf_printf(out, "has %.*s", (int)min_u64(extra.n, SHOWN_MAX), (const char *)extra.p);
}

bool kv_machine_is_able(const struct kv_service_machine *m)
{
    return m->session && !m->is_drained && !m->difference.n && !m->fault.n;
}

const struct kv_service_machine *kv_service_successor(const struct kv_service *service, uint64_t except)
{
    const struct kv_service_machine *chosen = NULL;
    for (const struct kv_service_machine *m = service->machines; m < service->machines + service->count; m++)
        if (m->id != except && kv_machine_is_able(m) && (!chosen || (chosen->has_failed && !m->has_failed))) chosen = m;
    return chosen;
}

const struct kv_service_machine *kv_service_find(const struct kv_service *service, uint64_t id)
{
    for (unsigned i = 0; i < service->count; i++)
        if (service->machines[i].id == id) return &service->machines[i];
    return NULL;
}

const struct kv_service_machine *kv_service_runner(const struct kv_service *service)
{
    for (unsigned i = 0; service->holder && !service->is_silent && i < service->count; i++)
        if (service->machines[i].holder == service->holder) return &service->machines[i];
    return NULL;
}

bool kv_service_has_active(const struct kv_service *service, uint64_t except)
{
    for (unsigned i = 0; i < service->count; i++)
        if (service->machines[i].id != except && kv_machine_is_active(&service->machines[i])) return true;
    return false;
}

const struct kv_service_machine *kv_service_adder(const struct kv_service *service)
{
    for (unsigned i = 0; i < service->count; i++)
        if (service->machines[i].state == KV_MACHINE_ADDING) return &service->machines[i];
    return NULL;
}

unsigned kv_service_present(const struct kv_service *service)
{
    unsigned present = 0;
    for (unsigned i = 0; i < service->count; i++) present += service->machines[i].session != 0;
    return present;
}

/* A mount is named HOST:POINT. */
static bool has_foreign_mount(const struct kv_service *s)
{
    for (unsigned i = 0; i < s->count; i++) {
        const struct kv_service_machine *m = &s->machines[i];
        if (m->session && slice_starts_with(s->holder_name, m->host) && s->holder_name.n > m->host.n &&
            s->holder_name.p[m->host.n] == ':')
            return false;
    }
    return s->is_mounted && !s->is_silent;
}

enum kv_service_state kv_service_state(const struct kv_service *service)
{
    const struct kv_service_machine *runner = kv_service_runner(service);
    if (service->is_standby) return KV_SERVICE_STANDBY;
    if (!runner && has_foreign_mount(service)) return KV_SERVICE_HELD;
    if (service->is_stopped) return runner ? KV_SERVICE_STOPPING : KV_SERVICE_STOPPED;
    if (!runner || !runner->session || runner->state == KV_MACHINE_PAUSED) return KV_SERVICE_DOWN;
    if (runner->state == KV_MACHINE_RUNNING) return KV_SERVICE_RUNNING;
    return runner->state == KV_MACHINE_STARTING ? KV_SERVICE_STARTING : KV_SERVICE_STOPPING;
}

bool kv_service_is_missing(const struct kv_service *service)
{
    return !service->is_stopped && !service->is_standby && kv_service_state(service) != KV_SERVICE_RUNNING;
}
