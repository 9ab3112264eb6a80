/* services.c - see services.h. */
#include "kv/store/locks/services.h"

#include "kv/lock/rows.h"
#include "kv/path.h"
#include "kv/service.h"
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

static void save(struct kv__store *st, const struct kv_service *service)
{
    struct buf row = {0};
    if (!service->count) return kv__service_forget(st, service->volume);
    kv_service_encode(service, &row);
    omap_put(st->map, ROW_KEY(ROW_SERVICE, service->volume), buf_slice(&row));
    buf_free(&row);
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

/* A machine follows a path. If another volume has got that path, the machine leaves its former record. Returns
 * whether the service was stopped there. */
static bool leave_former_volume(struct kv__store *st, uint64_t machine)
{
    for (struct fs_volume volume = {0}; fs_volume_next(&st->fs, volume.id, &volume);) {
        struct kv_service former = load(st, volume.id);
        const struct kv_service_machine *m = kv_service_find(&former, machine);
        if (!m || kv_machine_is_active(m) || m->session > st->cur.id) continue;
        if (former.preferred == machine) former.preferred = 0;
        former.count--;
        for (size_t i = (size_t)(m - former.machines); i < former.count; i++)
            former.machines[i] = former.machines[i + 1];
        save(st, &former);
        return former.is_stopped;
    }
    return false;
}

static int report(struct kv__store *st, struct kv_service *service, const struct kv_op *op)
{
    struct kv_service_machine sender, before = {0};
    if (!kv_service_machine_decode(op->data, &sender) || !op->name.n || op->name.n > KV_SERVICE_TEXT_MAX)
        return -EINVAL;
    if (kv_service_find(service, sender.id)) before = *kv_service_find(service, sender.id);
    /* A report may be late: another mount has the volume by now, or another process speaks for the machine. */
    if (sender.holder && sender.holder != kv__exclusive_holder(st, service->volume)) return -ESTALE;
    if (before.session > st->cur.id) return -ESTALE;

    if (!before.id && service->count < KV_SERVICE_MACHINES_MAX) {
        const bool was_stopped = leave_former_volume(st, sender.id);
        *service = load(st, service->volume); /* The map has changed. */
        if (!service->count) service->is_stopped = was_stopped;
    }
    if (!service->count) service->founder = st->cur.id;
    sender.session = st->cur.id;
    if (!sender.reason.n) sender.reason = before.reason;
    const bool starts = sender.holder && sender.holder != before.holder;
    const bool declines = sender.has_failed || sender.state == KV_MACHINE_REMOVED;
    if (starts || (declines && service->preferred == sender.id)) service->preferred = 0;
    make_room(st, service, &sender);
    if (sender.state == KV_MACHINE_REMOVED) return 0;
    if (service->count == KV_SERVICE_MACHINES_MAX) return -EUSERS;
    /* The sender has waited for its predecessors. */
    if (sender.state == KV_MACHINE_RUNNING) end_activity(service);
    insert_by_host(service, &sender);
    service->name = op->name;
    return 0;
}

static int order(struct kv_service *service, const struct kv_op *op)
{
    const bool moves = op->mode == KV_SERVICE_MOVE;
    if (op->mode < KV_SERVICE_START || op->mode > KV_SERVICE_MOVE) return -EINVAL;
    if (!service->count || (moves && (service->is_stopped || !kv_service_find(service, op->off)))) return -ESRCH;
    service->is_stopped = op->mode == KV_SERVICE_STOP;
    service->preferred = moves ? op->off : 0;
    service->orders++;
    for (unsigned i = 0; i < service->count; i++) service->machines[i].has_failed = false;
    return 0;
}

int kv__services_exec(struct kv__store *st, const struct kv_op *op)
{
    if (st->level < LEVEL_0_14) return -EOPNOTSUPP;
    if (!fs_volume_get(&st->fs, op->ino, &(struct fs_volume){0})) return -ENODEV;
    struct kv_service service = load(st, op->ino);
    const int err = op->code == KV_SERVICE_REPORT ? report(st, &service, op) : order(&service, op);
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

static void describe(const struct kv__store *st, const struct kv_service *record, struct buf *out)
{
    struct kv_service copy = *record, *service = &copy;
    struct kv__session holder;
    struct fs_volume volume = {0};
    struct buf key = {0};
    fs_volume_get(&st->fs, service->volume, &volume);
    fs_volume_label(&st->fs, service->volume, &key);
    service->key = buf_slice(&key);
    service->is_unfinished = volume.unfinished;
    service->is_standby = st->site != KV_SITE_PRIMARY;
    if (kv__session_load(st->map, kv__exclusive_holder(st, service->volume), &holder))
        describe_holder(st, &holder, service);
    for (unsigned i = 0; i < service->count; i++)
        if (!is_present(st, &service->machines[i])) service->machines[i].session = 0;
    kv_service_encode(service, out);
    buf_free(&key);
}

bool kv__service_describe(const struct kv__store *st, uint64_t volume, struct buf *out)
{
    struct kv_service service = load(st, volume);
    if (service.count) describe(st, &service, out);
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
        describe(st, &service, &res->data);
    }
    struct fs_volume volume = {.id = op->ino};
    while (!op->name.n && res->data.n < KV_PAGE_MAX / 32 && fs_volume_next(&st->fs, volume.id, &volume))
        kv__service_describe(st, volume.id, &res->data);
    res->reply.data = buf_slice(&res->data);
    return 0;
}
