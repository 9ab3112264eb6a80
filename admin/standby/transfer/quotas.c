/* quotas.c - see quotas.h. */
#include "admin/standby/transfer/quotas.h"

#include "kv/proto/quota.h"
#include "kv/proto/unscheduled.h"
#include "admin/standby/transfer/call.h"
#include "kv/proto/volume_snapshots.h"

static int fetch(struct standby_link *link, struct standby_site *site, struct buf *entries)
{
    return standby__site_failed(link, site, kv_quota_list(standby_waiter(site), KV_QUOTA_SETTINGS, entries, NULL));
}

/* After the last account, the result has the highest id. */
static struct fs_account next_account(struct reader *in)
{
    struct kv_quota entry;
    return kv_quota_next(in, &entry) ? entry.account : (struct fs_account){.id = UINT64_MAX};
}

/* The source also lists volumes that are newer than the snapshot. */
static int import(struct standby_link *link, uint64_t id, struct fs_limits present, struct fs_limits wanted)
{
    struct kv_op op = kv_op_quota_set(id, present.given, wanted);
    op.code = KV_QUOTA_IMPORT;
    int err = kv_same_settings(&present, &wanted) ? 0 : standby_ask(link->standby, &op, NULL, NULL);
    return standby__site_failed(link, link->standby, err == -ENODEV ? 0 : err);
}

static int import_differences(struct standby_link *link, struct reader of_source, struct reader of_standby)
{
    const struct fs_limits none = {0};
    struct fs_account wanted = next_account(&of_source), present = next_account(&of_standby);
    int err = 0;
    for (uint64_t id; !err && (id = min_u64(wanted.id, present.id)) != UINT64_MAX;) {
        err = import(link, id, present.id == id ? present.limit : none, wanted.id == id ? wanted.limit : none);
        if (wanted.id == id) wanted = next_account(&of_source);
        if (present.id == id) present = next_account(&of_standby);
    }
    return err;
}

/* Sets or removes the option of each volume in `ids` that `others` lacks. */
static int import_options(struct standby_link *link, struct slice ids, struct slice others, bool unscheduled)
{
    for (struct reader in = reader_of(ids); reader_left(&in) >= sizeof(uint64_t);) {
        const struct kv_op op = {.code = KV_QUOTA_IMPORT,
                                 .ino = get_u64(&in),
                                 .flags = unscheduled ? KV_UNSCHEDULED : 0,
                                 .mode = unscheduled ? 0 : KV_UNSCHEDULED};
        int err = kv_unscheduled_has(others, op.ino) ? 0 : standby_ask(link->standby, &op, NULL, NULL);
        if (err && err != -ENODEV && err != -EPERM) return standby__site_failed(link, link->standby, err);
    }
    return 0;
}

static int copy_options(struct standby_link *link)
{
    const struct kv_op list = kv_op_unscheduled(0, 0);
    struct buf of_source = {0}, of_standby = {0};
    int err = standby__site_failed(link, link->source, standby_ask(link->source, &list, NULL, &of_source));
    if (!err) err = standby__site_failed(link, link->standby, standby_ask(link->standby, &list, NULL, &of_standby));
    if (!err) err = import_options(link, buf_slice(&of_source), buf_slice(&of_standby), true);
    if (!err) err = import_options(link, buf_slice(&of_standby), buf_slice(&of_source), false);
    buf_free(&of_source);
    buf_free(&of_standby);
    return err;
}

/* Maps each volume that has a schedule to its encoding. */
static int fetch_schedules(struct standby_site *site, struct omap *schedules)
{
    struct kv_op op = {.code = KV_VSNAP_VOLUMES};
    struct buf page = {0}, encoded = {0};
    struct kv_volume_history history;
    int err;
    for (bool more = true; more; buf_clear(&page)) {
        err = standby_ask(site, &op, NULL, &page);
        more = false;
        for (struct reader in = reader_of(buf_slice(&page));
             !err && kv_volume_history_next(&in, &history) && history.volume > op.ino; more = true) {
            op.ino = history.volume;
            buf_clear(&encoded);
            kv_schedule_encode(&history.schedule, &encoded);
            if (kv_schedule_total(&history.schedule))
                omap_put(schedules, slice_of(&op.ino, sizeof op.ino), buf_slice(&encoded));
        }
    }
    buf_free(&page);
    buf_free(&encoded);
    return err;
}

/* The standby decides what it takes of each schedule (kv/store/snapshots/volume_snapshots.h). */
static int import_schedules(struct standby_link *link, const struct omap *of_source, const struct omap *of_standby)
{
    struct omap_iter it;
    int err = 0;
    for (omap_seek(&it, of_source, slice_of("", 1)); it.valid && !err; omap_next(&it)) {
        const struct kv_op op = {
            .code = KV_VSNAP_IMPORT, .ino = load_u64(omap_iter_key(&it).p), .data = omap_iter_value(&it)};
        struct slice present;
        if (omap_get(of_standby, omap_iter_key(&it), &present) && slice_eq(present, op.data)) continue;
        err = standby_ask(link->standby, &op, NULL, NULL);
        if (err == -ENODEV || err == -EPERM) err = 0;
    }
    return standby__site_failed(link, link->standby, err);
}

static int copy_schedules(struct standby_link *link)
{
    struct omap *of_source = omap_new(), *of_standby = omap_new();
    struct standby_site *site = link->source;
    int err = fetch_schedules(site, of_source);
    if (!err) err = fetch_schedules(site = link->standby, of_standby);
    err = standby__site_failed(link, site, err);
    if (!err) err = import_schedules(link, of_source, of_standby);
    omap_free(of_source);
    omap_free(of_standby);
    return err;
}

int standby__copy_quotas(struct standby_link *link)
{
    struct buf of_source = {0}, of_standby = {0};
    int err = fetch(link, link->source, &of_source);
    if (!err) err = fetch(link, link->standby, &of_standby);
    if (!err) err = import_differences(link, reader_of(buf_slice(&of_source)), reader_of(buf_slice(&of_standby)));
    buf_free(&of_source);
    buf_free(&of_standby);
    if (!err) err = copy_options(link);
    return err ? err : copy_schedules(link);
}
