/* services.c - see services.h. */
#include "kv/store/locks/services.h"

#include "base/scoped.h"
#include "kv/lock/rows.h"
#include "kv/path.h"
#include "kv/proto/service.h"
#include "kv/store/locks/exclusive.h"

/* The record borrows from the map. */
static struct kv_service load(const struct kv__store *st, uint64_t volume)
{
    struct kv_service service = {.volume = volume};
    struct slice row;
    if (omap_get(st->map, ROW_KEY(ROW_SERVICE, volume), &row)) check(kv_service_decode(row, &service));
    return service;
}

void kv__service_forget(struct kv__store *st, uint64_t volume) { omap_del(st->map, ROW_KEY(ROW_SERVICE, volume)); }

static void save(struct kv__store *st, struct kv_service *service)
{
    SCOPED_BUF row = {0};
    if (!service->count) return kv__service_forget(st, service->volume);
    service->has_details = st->level >= LEVEL_0_15;
    kv_service_encode(service, &row);
    omap_put(st->map, ROW_KEY(ROW_SERVICE, service->volume), buf_slice(&row));
}

static bool is_present(const struct kv__store *st, const struct kv_service_machine *m)
{
    struct kv__session session;
    return m->state != KV_MACHINE_ADDING && kv__session_load(st->map, m->session, &session);
}

/* ---- changes ---- */

static void end_activity(struct kv_service *service)
{
    for (unsigned i = 0; i < service->count; i++) {
        struct kv_service_machine *m = &service->machines[i];
        if (!kv_machine_is_active(m)) continue;
        m->holder = 0;
        m->state = KV_MACHINE_WAITING;
        m->reason = slice_str("it has lost contact with the cluster");
    }
}

void kv__services_holder_is_silent(struct kv__store *st)
{
    if (st->level < LEVEL_0_14) return;
    for (uint64_t ino = 0; kv__lock_next_file(st->map, LOCK_ROW_FILE, st->cur.id, &ino);) {
        struct kv_service service = load(st, ino);
        if (!service.count || kv__exclusive_holder(st, ino) != st->cur.id) continue;
        end_activity(&service);
        save(st, &service);
    }
}

/* Removes the sender's entry. An absent machine goes too if the sender has replaced it or needs its place. */
static void make_room(const struct kv__store *st, struct kv_service *service, const struct kv_service_machine *sender)
{
    const bool is_full = service->count == KV_SERVICE_MACHINES_MAX && !kv_service_find(service, sender->id);
    unsigned kept = 0;
    for (unsigned i = 0; i < service->count; i++) {
        const struct kv_service_machine m = service->machines[i];
        const bool is_obsolete = (is_full || slice_eq(m.host, sender->host)) && !is_present(st, &m);
        if (m.id != sender->id && (!is_obsolete || kv_machine_is_active(&m))) service->machines[kept++] = m;
    }
    service->count = kept;
}

static void insert_by_host(struct kv_service *service, const struct kv_service_machine *machine)
{
    unsigned at = service->count++;
    for (; at && slice_cmp(service->machines[at - 1].host, machine->host) > 0; at--)
        service->machines[at] = service->machines[at - 1];
    service->machines[at] = *machine;
}

/* A machine follows a path. If another volume has got that path, the machine leaves its former record. `copy` gets
 * that record as it was. */
static void leave_former_volume(struct kv__store *st, uint64_t machine, struct buf *copy)
{
    for (struct fs_volume volume = {0}; fs_volume_next(&st->fs, volume.id, &volume);) {
        struct kv_service former = load(st, volume.id);
        const struct kv_service_machine *m = kv_service_find(&former, machine);
        if (!m || kv_machine_is_active(m) || m->session > st->cur.id) continue;
        kv_service_encode(&former, copy);
        if (former.preferred == machine) former.preferred = 0;
        former.count--;
        for (size_t i = (size_t)(m - former.machines); i < former.count; i++)
            former.machines[i] = former.machines[i + 1];
        return save(st, &former);
    }
}

static bool host_is_drained(const struct kv__store *st, struct slice host)
{
    for (struct fs_volume volume = {0}; fs_volume_next(&st->fs, volume.id, &volume);) {
        const struct kv_service other = load(st, volume.id);
        for (unsigned i = 0; i < other.count; i++)
            if (other.machines[i].is_drained && slice_eq(other.machines[i].host, host)) return true;
    }
    return false;
}

/* A new record continues the former one of its first machine, and then borrows from `copy`. */
static void admit(struct kv__store *st, struct kv_service *service, uint64_t machine, struct buf *copy)
{
    struct kv_service former;
    leave_former_volume(st, machine, copy);
    *service = load(st, service->volume); /* The map has changed. */
    if (service->count || !copy->n) return;
    check(kv_service_decode(buf_slice(copy), &former));
    service->is_stopped = former.is_stopped;
    service->is_revised = former.is_revised;
    service->description = former.description;
}

/* An admin may have changed the settings since the sender has read them. */
static void follow_parts(struct kv_service *service, const struct kv_service_machine *sender)
{
    const struct slice settings = service->description.settings;
    if (!sender->holder || !settings.n || !slice_eq(settings, sender->description.settings)) return;
    service->description.parts = sender->description.parts;
    service->is_revised = true;
}

static int report(struct kv__store *st, struct kv_service *service, const struct kv_op *op, struct buf *scratch)
{
    struct kv_service_machine sender, before = {0};
    if (!kv_service_machine_decode(op->data, &sender) || !op->name.n || op->name.n > KV_SERVICE_TEXT_MAX)
        return -EINVAL;
    if (sender.has_details && st->level < LEVEL_0_15) return -EINVAL;
    if (kv_service_find(service, sender.id)) before = *kv_service_find(service, sender.id);
    /* A report may be late: another mount has the volume by now, or another process speaks for the machine. */
    if (sender.holder && sender.holder != kv__exclusive_holder(st, service->volume)) return -ESTALE;
    if (before.session > st->cur.id) return -ESTALE;

    sender.is_drained = before.id ? before.is_drained : st->level >= LEVEL_0_15 && host_is_drained(st, sender.host);
    if (!before.id && service->count < KV_SERVICE_MACHINES_MAX) admit(st, service, sender.id, scratch);
    if (!service->count) service->founder = st->cur.id;
    sender.session = st->cur.id;
    if (!sender.reason.n) sender.reason = before.reason;
    const bool starts = sender.holder && sender.holder != before.holder;
    const bool declines =
        sender.has_failed || sender.state == KV_MACHINE_REMOVED || sender.difference.n || sender.fault.n;
    if (starts || (declines && service->preferred == sender.id)) service->preferred = 0;
    make_room(st, service, &sender);
    if (sender.state == KV_MACHINE_REMOVED) return 0;
    if (service->count == KV_SERVICE_MACHINES_MAX) return -EUSERS;
    /* The sender has waited for its predecessors. */
    if (sender.state == KV_MACHINE_RUNNING) end_activity(service);
    insert_by_host(service, &sender);
    follow_parts(service, &sender);
    service->name = op->name;
    return 0;
}

/* All machines then try again at once. */
static void count_order(struct kv_service *service)
{
    service->orders++;
    for (unsigned i = 0; i < service->count; i++) service->machines[i].has_failed = false;
}

static int drain(struct kv_service *service, uint64_t machine, bool is_drained)
{
    const struct kv_service_machine *m = kv_service_find(service, machine);
    if (!m) return -ESRCH;
    service->machines[m - service->machines].is_drained = is_drained;
    if (is_drained && service->preferred == machine) service->preferred = 0;
    if (is_drained && kv_machine_is_active(m)) count_order(service);
    return 0;
}

static int set_description(struct kv_service *service, const struct kv_op *op)
{
    if (!op->name.n || max_u64(op->name.n, op->data.n) > KV_SERVICE_LINES_MAX || op->mode > KV_SERVICE_UNLESS_DESCRIBED)
        return -EINVAL;
    if (!service->count) return -ESRCH;
    if (op->mode && service->description.settings.n) return -EEXIST;
    service->description = (struct kv_service_description){op->name, op->data};
    service->is_revised = !op->mode;
    return 0;
}

static int order(const struct kv__store *st, struct kv_service *service, const struct kv_op *op)
{
    if ((op->mode == KV_SERVICE_DRAIN || op->mode == KV_SERVICE_UNDRAIN) && st->level >= LEVEL_0_15)
        return drain(service, op->off, op->mode == KV_SERVICE_DRAIN);
    const bool moves = op->mode == KV_SERVICE_MOVE;
    if (op->mode < KV_SERVICE_START || op->mode > KV_SERVICE_MOVE) return -EINVAL;
    if (!service->count || (moves && (service->is_stopped || !kv_service_find(service, op->off)))) return -ESRCH;
    service->is_stopped = op->mode == KV_SERVICE_STOP;
    service->preferred = moves ? op->off : 0;
    count_order(service);
    return 0;
}

int kv__services_exec(struct kv__store *st, const struct kv_op *op)
{
    if (st->level < LEVEL_0_14) return -EOPNOTSUPP;
    if (!fs_volume_get(&st->fs, op->ino, &(struct fs_volume){0})) return -ENODEV;
    struct kv_service service = load(st, op->ino);
    SCOPED_BUF scratch = {0};
    const int err = op->code == KV_SERVICE_REPORT  ? report(st, &service, op, &scratch)
                    : op->code == KV_SERVICE_ORDER ? order(st, &service, op)
                                                   : set_description(&service, op);
    if (!err) save(st, &service);
    return err;
}

/* ---- queries ---- */

static void describe_holder(const struct kv__store *st, const struct kv__session *holder, struct kv_service *service)
{
    service->holder = holder->id;
    service->holder_name = slice_of(holder->name, holder->name_n);
    service->is_mounted = holder->mount;
    service->is_silent = kv__exclusive_is_silent(st, holder);
    if (!holder->dormant && st->cb.promise_ns) service->promise_ns = st->cb.promise_ns(st->cb.arg, holder->id);
}

static void describe(const struct kv__store *st, const struct kv_service *record, bool has_details, struct buf *out)
{
    struct kv_service copy = *record, *service = &copy;
    struct kv__session holder;
    struct fs_volume volume = {0};
    SCOPED_BUF key = {0};
    fs_volume_get(&st->fs, service->volume, &volume);
    fs_volume_label(&st->fs, service->volume, &key);
    service->has_details = has_details;
    service->key = buf_slice(&key);
    service->is_unfinished |= volume.unfinished;
    service->is_standby = st->site != KV_SITE_PRIMARY;
    if (kv__session_load(st->map, kv__exclusive_holder(st, service->volume), &holder))
        describe_holder(st, &holder, service);
    for (struct kv_service_machine *m = service->machines; m < service->machines + service->count; m++) {
        if (!is_present(st, m)) m->session = 0;
        if (m->session && !m->has_details && service->is_revised) m->difference = slice_str("lacks release 0.15.0");
    }
    kv_service_encode(service, out);
}

bool kv__service_describe(const struct kv__store *st, uint64_t volume, bool has_details, struct buf *out)
{
    struct kv_service service = load(st, volume);
    if (service.count) describe(st, &service, has_details, out);
    return service.count != 0;
}

/* It recalls no lease, because contenders ask twice a second, and no write-back mount creates a volume. */
static uint64_t volume_around(const struct fs *fs, struct slice path)
{
    uint64_t ino = FS_ROOT_INO;
    while (ino && path.n && !fs_volume_of(fs, ino)) {
        const struct slice name = kv_path_next(&path);
        if (name.n) ino = fs_child(fs, ino, name, NULL);
    }
    return ino ? fs_volume_of(fs, ino) : 0;
}

int kv__services_list(const struct kv__store *st, const struct kv_op *op, struct kv__result *res)
{
    if (op->name.n > FS_KEY_MAX) return -ENAMETOOLONG;
    if (op->name.n) {
        struct kv_service service = load(st, volume_around(&st->fs, op->name));
        if (!service.volume) return -ENODEV;
        /* A contender of 0.14.0 asks in this way. It ignores the description, but takes no unfinished volume. */
        service.is_unfinished = op->code == KV_SERVICE_LIST && service.is_revised;
        describe(st, &service, op->code == KV_SERVICE_SHOW, &res->data);
    }
    struct fs_volume volume = {.id = op->ino};
    while (!op->name.n && res->data.n < KV_PAGE_MAX / 32 && fs_volume_next(&st->fs, volume.id, &volume))
        kv__service_describe(st, volume.id, op->code == KV_SERVICE_SHOW, &res->data);
    res->reply.data = buf_slice(&res->data);
    return 0;
}
