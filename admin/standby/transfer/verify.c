/* verify.c - compares the latest copy with its origin. See transfer.h. */
#include "admin/standby/transfer/compare.h"
#include "admin/standby/transfer/pipeline.h"

enum { REMEMBERED_MAX = 65536 }; /* The records of one inode are close together, but not always adjacent. */

struct verifier {
    struct standby_link *link;
    standby_difference_fn *report;
    void *ctx;
    struct omap *reported;
};

static int report_once(void *ctx, const struct fs_record *record, bool unreadable)
{
    struct verifier *v = ctx;
    struct slice key = slice_of(&record->ino, sizeof record->ino), none = {0};
    struct buf path = {0};
    if (omap_get(v->reported, key, &none)) return 0;
    if (omap_count(v->reported) == REMEMBERED_MAX) {
        omap_free(v->reported);
        v->reported = omap_new();
    }
    omap_put(v->reported, key, none);
    standby__path(v->link, record->ino, &path);
    const struct kv_file_range range = {record->ino, record->off, record->len};
    if (!unreadable && record->kind == FS_RECORD_DATA)
        unreadable = standby__read_range(v->link, v->link->of_standby.state.progress.origin.id, &range, STANDBY_PLAIN,
                                         NULL) == -EIO;
    v->report(v->ctx, buf_slice(&path), unreadable);
    buf_free(&path);
    return 0;
}

/* The hold lasts until the caller's session ends. */
static int hold(struct standby_link *link, struct standby_site *site, struct kv_snapshot_ref snapshot)
{
    const struct kv_op op = kv_op_snapshot_hold(snapshot.id);
    int err = standby_ask(site, &op, NULL, NULL);
    if (err != -ESTALE) return standby__site_failed(link, site, err);
    return standby__fail(link, err,
                         "the two clusters have no snapshot in common; run `quorumfs standby verify --repair`");
}

int standby_verify(struct standby_link *link, standby_difference_fn *report, void *ctx)
{
    const struct kv_site_state *state = &link->of_standby.state;
    int err = standby_check(link);
    if (!err && !state->base.id)
        err = standby__fail(link, -ENODATA, "the first copy is not complete; run `quorumfs standby sync`");
    if (!err) err = hold(link, link->source, state->progress.origin);
    if (!err) err = hold(link, link->standby, state->base);
    struct verifier v = {link, report, ctx, omap_new()};
    struct standby_comparison c = {.link = link,
                                   .of_source = state->progress.origin.id,
                                   .of_standby = state->partial ? state->partial : state->base.id,
                                   .differs = report_once,
                                   .ctx = &v};
    while (!err && !standby__compared_all(&c)) err = standby__compare_page(&c);
    omap_free(v.reported);
    return err;
}
