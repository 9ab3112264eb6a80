/* role.c - reads and changes the role of one cluster. See transfer.h. */
#include "admin/standby/transfer/transfer.h"

int standby_site_status(struct standby_site *site, struct kv_site_status *out, struct buf *standbys)
{
    struct buf reply = {0};
    const struct kv_op op = {.code = KV_STANDBY_STATE, .flags = standbys ? KV_STANDBY_WITH_LIST : 0};
    int err = standby_ask(site, &op, NULL, &reply);
    if (err) return err;
    struct reader in = reader_of(buf_slice(&reply));
    kv_site_status_decode(&in, out);
    kv_site_extension_decode(&in, &out->state);
    out->current_at = get_i64(&in);
    for (struct kv_standby standby; standbys && kv_standby_next(&in, &standby);) {
        kv_standby_extension_decode(&in, &standby);
        buf_append(standbys, &standby, sizeof standby);
    }
    err = reader_done(&in) ? 0 : QE_FRAME;
    buf_free(&reply);
    return err;
}

int standby_stop_writes(struct standby_site *site, const struct kv_op *op, struct buf *silent)
{
    int err = standby_ask(site, &(struct kv_op){.code = KV_SNAPSHOT_PREPARE}, NULL, NULL);
    return err ? err : standby_ask(site, op, NULL, silent);
}

int standby_promote(struct standby_site *site, bool force)
{
    const struct kv_op op = {.code = KV_STANDBY_PROMOTE, .flags = force ? KV_STANDBY_FORCE : 0};
    int err = 0;
    for (uint64_t role = KV_SITE_STANDBY; !err && role != KV_SITE_PRIMARY;) err = standby_ask(site, &op, &role, NULL);
    return err;
}
