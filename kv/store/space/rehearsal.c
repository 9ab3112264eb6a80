/* rehearsal.c - see rehearsal.h.
 *
 * Only the leader knows which mounts respond, so the store leaves orphans out of quotas. Near a limit, the leader
 * tries the change on its own state, with the orphans of responsive mounts counted. Changes in flight can therefore
 * exceed the bound on open files, but concurrent writers never get a false EDQUOT. */
#include "kv/store/space/rehearsal.h"

#include "kv/store/txn.h"
#include "kv/store/identities/confine.h"

static int try_plain(struct kv__store *st, const struct kv_op *op, const uint8_t *entry)
{
    struct kv_reply reply = {0};
    bool decided = kv__exec_unwatched(st, op, st->local.applied + 1, entry, &reply);
    if (decided) return reply.status;
    check(op->code == KV_CAS);
    kv__exec_unwatched(st, &(struct kv_op){.code = kv_effect_of(op), .name = op->name, .data = op->data},
                       st->local.applied + 1, entry, &reply);
    return reply.status;
}

/* The steps run one by one, because kv__txn_exec() would report them to watches. */
static int try_transaction(struct kv__store *st, struct slice request)
{
    struct kv_txn txn;
    struct fs_attr attr;
    int holds = 1, err = 0;
    if (kv_txn_decode(request, &txn)) return -EINVAL;
    for (unsigned i = 0; i < txn.nconds && holds > 0; i++) holds = kv__txn_condition(st, &txn.conds[i], &attr);
    if (holds < 0) return holds;
    enum kv_txn_branch branch = holds ? KV_TXN_THEN : KV_TXN_OTHERWISE;
    for (unsigned i = 0; i < txn.nsteps[branch] && !err; i++) {
        const struct kv_step *step = &txn.steps[branch][i];
        if (step->code == KV_GET) continue;
        err = try_plain(st, &(struct kv_op){.code = step->code, .name = step->key, .data = step->value}, request.p);
        if (err == -ENOENT && step->code == KV_DELETE) err = 0;
    }
    return err;
}

static int try_as_current(struct kv__store *st, const struct kv_op *op)
{
    struct kv__confinement confinement;
    int err = kv__confinement_load(st, st->cur.id, &confinement) ? kv__confine(st, &confinement, op) : 0;
    if (err || op->code == KV_LEASE_RESUME) return err;
    return op->code == KV_TXN ? try_transaction(st, op->data) : try_plain(st, op, op->data.p);
}

int kv__rehearse(struct kv__store *st, uint64_t session, const struct kv_op *op)
{
    check(!st->record && !st->cur.id && kv__op_info(op->code)->space != KV_SPACE_NEVER);
    const struct fs fs = st->fs;
    struct omap *before = omap_snapshot(st->map);
    st->fs.on_live = NULL;
    st->fs.on_fragment = NULL;
    st->fs.on_retained = NULL;
    st->fs.on_debt = NULL;
    st->fs.freed = 0;
    int err = kv__session_load(st->map, session, &st->cur) ? try_as_current(st, op) : QE_SESSION;
    st->cur.id = 0;
    st->fs = fs;
    omap_rollback(st->map, before);
    return err;
}
