/* update.c - carries out one transfer. See transfer.h. */
#include <inttypes.h>

#include "kv/proto/compression.h"
#include "kv/proto/kept.h"
#include "admin/standby/transfer/compare.h"
#include "admin/standby/transfer/contact.h"
#include "admin/standby/transfer/damage.h"
#include "admin/standby/transfer/plan.h"
#include "admin/standby/transfer/quotas.h"

struct transfer {
    struct standby_link *link;
    struct standby_plan plan;
    struct standby_pipeline *pipeline;
    bool unverified;
};

/* The standby's data may be the last good copy of a range that the source cannot read. */
static int repair(void *transfer, const struct fs_record *record, bool unreadable)
{
    struct transfer *t = transfer;
    bool unchanged = false;
    int err = unreadable ? standby__is_unchanged(t->link, record, &unchanged) : 0;
    t->unverified |= unchanged;
    if (err || unchanged) return err;
    if (!unreadable || !t->link->settings.skip_damaged) return standby__pipeline_add(t->pipeline, record);
    standby__pipeline_skip(t->pipeline);
    return 0;
}

static int send_differences(struct transfer *t)
{
    const struct kv_site_state *state = &t->link->of_standby.state;
    struct standby_comparison c = {t->link, state->progress.target.id, FS_DELTA_LIVE, repair, t, state->cursor};
    int err = 0;
    while (!err && !standby__compared_all(&c)) {
        err = standby__compare_page(&c);
        standby__pipeline_mark(t->pipeline, &c.at);
        if (!err) err = standby__pipeline_drain(t->pipeline); /* The next page must see these changes. */
    }
    return err;
}

/* Data gets its parity mark when it arrives, and the listings of a comparison have no options. */
static int announce_parity(struct transfer *t)
{
    struct standby_pages pages = {.site = t->link->source,
                                  .mode = KV_DELTA_WITH_OPTIONS,
                                  .to = t->link->of_standby.state.progress.target.id,
                                  .at = FS_POSITION_VOLUMES,
                                  .until = FS_POSITION_END};
    struct fs_record record;
    int got = 0, err = 0;
    while (!err && (got = standby__next_record(&pages, &record)) > 0)
        if (fs_record_has_parity(&record))
            err = standby__pipeline_add(t->pipeline, &(struct fs_record){.kind = FS_RECORD_PARITY, .ino = record.ino});
    standby__pages_free(&pages);
    return err ? err : standby__site_failed(t->link, t->link->source, got);
}

/* A file can be closed and then deleted between two copies. The cursor starts to move only after these records. */
static int send_last_rights(struct transfer *t, uint64_t from)
{
    const struct kv_site_state *state = &t->link->of_standby.state;
    struct standby_pages pages = {.site = t->link->source,
                                  .mode = KV_DELTA_LAST_RIGHTS,
                                  .from = from,
                                  .to = state->progress.target.id,
                                  .until = FS_POSITION_END};
    struct fs_record record;
    int got = 0, err = 0;
    if (fs_position_before(&pages.at, &state->cursor)) return 0;
    while (!err && (got = standby__next_record(&pages, &record)) > 0) err = standby__pipeline_add(t->pipeline, &record);
    standby__pages_free(&pages);
    return err ? err : standby__site_failed(t->link, t->link->source, got);
}

static int send_delta(struct transfer *t, uint64_t from)
{
    const struct kv_site_state *state = &t->link->of_standby.state;
    struct standby_pages pages = {.site = t->link->source,
                                  .mode = KV_DELTA_WITH_OPTIONS,
                                  .from = from,
                                  .to = state->progress.target.id,
                                  .others = buf_slice(&t->plan.others),
                                  .at = state->cursor,
                                  .until = FS_POSITION_END};
    struct fs_record record;
    int got = 0, err = 0;
    while (!err && (got = standby__next_record(&pages, &record)) > 0) {
        const struct fs_position position = fs_record_position(&record);
        standby__pipeline_mark(t->pipeline, &position);
        err = standby__plan_translate(&t->plan, &record);
        if (!err) err = standby__pipeline_add(t->pipeline, &record);
    }
    standby__pages_free(&pages);
    if (err || got) return err ? err : standby__site_failed(t->link, t->link->source, got);
    standby__pipeline_mark(t->pipeline, &FS_POSITION_END);
    return standby__pipeline_drain(t->pipeline);
}

static int send_files(struct transfer *t)
{
    const struct kv_site_state *state = &t->link->of_standby.state;
    bool compares = state->phase == KV_STANDBY_COMPARING;
    t->pipeline = standby__pipeline_new(t->link, standby__plan_review, &t->plan);
    const uint64_t from = compares ? FS_DELTA_EMPTY : standby__start_origin(state);
    int err = send_last_rights(t, from);
    if (!err && compares) err = announce_parity(t);
    if (!err && compares) err = send_differences(t);
    if (!err) err = send_delta(t, from);
    if (!err) err = standby__fill_gaps(t->link, t->pipeline);
    standby__pipeline_free(t->pipeline);
    return err;
}

static int transfer(struct standby_link *link)
{
    struct transfer t = {.link = link, .plan.link = link};
    uint64_t fetched = link->fetched_bytes;
    int err = standby__plan_choose(&t.plan);
    if (!err) err = send_files(&t);
    while (err == -ECANCELED) err = standby__plan_switch(&t.plan, err) ? send_files(&t) : -EAGAIN;
    if (!err) err = standby__copy_quotas(link);
    if (!err) err = standby__plan_publish(&t.plan, t.unverified);
    if (err == -EXDEV || standby__plan_switch(&t.plan, err)) err = -EAGAIN; /* A comparison follows. */
    standby__plan_free(&t.plan);
    if (!err)
        trace_info(link->trace, "standby: published a copy after fetching %" PRIu64 " bytes",
                   link->fetched_bytes - fetched);
    return err;
}

static void log_warning(void *link, const char *text)
{
    trace_warn(((struct standby_link *)link)->trace, "standby: %s", text);
}

static int warn_of_kept_pages(struct standby_link *link)
{
    struct buf list = {0};
    int err = kv_kept_list(standby_waiter(link->source), slice_str(""), &list);
    kv_kept_explain(buf_slice(&list), "the next copy", log_warning, link);
    buf_free(&list);
    return err ? standby__site_failed(link, link->source, err) : 0;
}

static int copy_compression(struct standby_link *link)
{
    struct kv_client *source = link->source->client, *standby = link->standby->client;
    bool on = kv_client_compression(source);
    if (on == kv_client_compression(standby)) return 0;
    uint32_t flags = on ? KV_STANDBY_COMPRESSION_ON : KV_STANDBY_COMPRESSION_OFF;
    int err = standby_ask(link->standby, &(struct kv_op){.code = KV_STANDBY_NOTE, .flags = flags}, NULL, NULL);
    if (!err) trace_info(link->trace, "standby: turned compression %s, as on the source", on ? "on" : "off");
    return standby__site_failed(link, link->standby, err);
}

static bool is_current(const struct standby_link *link)
{
    const struct kv_site_state *state = &link->of_standby.state;
    if (state->phase != KV_STANDBY_IDLE || state->repair) return false;
    if (standby_is_ahead(link)) return true;
    return kv_same_snapshot(state->progress.origin, link->of_source.newest) &&
           !(state->partial && link->settings.skip_damaged);
}

int standby_update(struct standby_link *link)
{
    const struct kv_site_state *state = &link->of_standby.state;
    int err = standby_check(link);
    if (err) return err;
    if (state->role != KV_SITE_STANDBY) return standby__fail(link, -EPERM, "the standby has been promoted");
    if (standby_is_displaced(state, link->settings.machine))
        return standby__fail(link, -EPERM, "the standby has been paired again with another token");
    if (!link->of_source.newest.id)
        return standby__fail(link, -ENODATA, "the source has no snapshot; run `quorumfs snapshot create` there");
    bool current = is_current(link);
    err = copy_compression(link);
    if (!err) err = standby__keep_contact(link, current);
    if (!err) err = standby__refetch(link, false);
    if (err || current) return err;
    err = warn_of_kept_pages(link);
    if (!err) err = transfer(link);
    if (!err) err = standby__refetch(link, true);
    return err ? err : 1;
}
