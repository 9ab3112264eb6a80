/* kv_holders.c - names the holder of a volume in which a change of keys was refused. */
#include "admin/client/identities/identity.h"
#include "admin/client/volumes.h"
#include "admin/hold/hold.h"
#include "cli/kv.h"

static bool changes_below(const struct kv_op *op, struct slice directory)
{
    struct kv_txn txn;
    if (op->code != KV_TXN || kv_txn_decode(op->data, &txn)) return kv_path_contains(directory, op->name);
    for (unsigned branch = 0; branch < 2; branch++)
        for (unsigned i = 0; i < txn.nsteps[branch]; i++)
            if (txn.steps[branch][i].code != KV_GET && kv_path_contains(directory, txn.steps[branch][i].key))
                return true;
    return false;
}

static void name_holders(struct cli_client *c, const struct kv_args *a, const struct kv_op *op)
{
    struct buf holders = {0}, why = {0};
    struct kv_volume_holder holder;
    if (!cli_identity_volume()[0]) volumes_fetch_holders(c, a->timeout_ms, 0, &holders);
    for (struct reader in = reader_of(buf_slice(&holders)); kv_volume_holder_next(&in, &holder); buf_clear(&why))
        if (changes_below(op, holder.key) && hold_explain_refusal(c->loop, c->kv, holder.volume, false, &why))
            notice("%s", (const char *)why.p);
    buf_free(&holders);
    buf_free(&why);
}

int kv_call_naming_holders(struct cli_client *c, const struct kv_args *a, struct kv_op op, struct kv_reply *reply,
                           struct buf *data)
{
    const int status = cli_call(c, &op, a->timeout_ms, reply, data);
    if (status == -EBUSY) name_holders(c, a, &op);
    return status;
}
