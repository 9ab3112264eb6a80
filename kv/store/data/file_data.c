/* file_data.c - see file_data.h. */
#include "kv/store/data/file_data.h"

#include "fs/snapshots/delta.h"
#include "kv/proto/entries.h"
#include "kv/proto/lease.h"
#include "kv/proto/wire.h"

struct finder {
    thin_omit_fn *omit;
    void *ctx;
};

/* Shorter data may be copied into the map. */
static void report_extent(const struct finder *f, struct slice data)
{
    if (data.n > FS_INLINE_MAX) f->omit(f->ctx, data);
}

static void report(const struct finder *f, enum kv_code code, struct slice data)
{
    if (code == KV_WRITE || kv_is_rewrite(code) || kv_stores_value(code) || code == KV_CAS) report_extent(f, data);
}

/* The data of an import belongs to many extents, and each is judged by its own length. */
static void search_import(const struct finder *f, const struct kv_op *op)
{
    struct reader data = reader_of(op->data);
    struct fs_record record;
    for (struct reader in = reader_of(op->name2); fs_record_next(&in, &record);) {
        const struct slice bytes = get_bytes(&data, fs_record_stored(&record).bytes);
        if (data.bad) return;
        report_extent(f, bytes);
    }
}

static void search_transaction(const struct finder *f, struct slice encoded)
{
    struct kv_txn txn;
    if (kv_txn_decode(encoded, &txn)) return;
    for (int branch = KV_TXN_THEN; branch >= KV_TXN_OTHERWISE; branch--)
        for (const struct kv_step *step = txn.steps[branch]; step < txn.steps[branch] + txn.nsteps[branch]; step++)
            report(f, step->code, step->value);
}

static void search_entries(const struct finder *f, struct slice request)
{
    struct kv_entry_step step;
    for (struct reader in = reader_of(request); kv_entry_step_next(&in, &step);) report_extent(f, step.value);
}

static void search_stream(const struct finder *f, struct slice chunk)
{
    struct kv_lease_record record;
    struct kv_op op;
    for (struct reader in = reader_of(chunk); kv_lease_record_next(&in, &record);)
        if (record.op.n && kv_op_decode(record.op, &op) == 0) report(f, op.code, op.data);
}

void kv__batch_file_data(struct slice batch, thin_omit_fn *omit, void *ctx)
{
    const struct finder f = {omit, ctx};
    struct kv__record record;
    struct kv_op op;
    if (batch.n < KV_BATCH_HEAD) return;
    struct reader in = reader_of(slice_sub(batch, KV_BATCH_HEAD, batch.n - KV_BATCH_HEAD));
    while (kv__batch_next(&in, &record) == 0) {
        if (kv_op_decode(record.op, &op)) continue;
        if (op.code == KV_TXN) search_transaction(&f, op.data);
        if (op.code == KV_ENTRY_CHANGE) search_entries(&f, op.data);
        if (op.code == KV_LEASE_STREAM) search_stream(&f, op.data);
        if (op.code == KV_STANDBY_IMPORT) search_import(&f, &op);
        if (op.code == KV_MOVE) report_extent(&f, op.data);
        report(&f, op.code, op.data);
    }
}
