/* recovery.c - see recovery.h. */
#include "kv/proto/wire.h"

void kv_at_risk_encode(const struct kv_at_risk *record, struct buf *out)
{
    put_u8(out, record->is_snapshot);
    put_u64(out, record->id);
    put_u64(out, record->bytes);
    put_slice16(out, record->name);
}

bool kv_at_risk_next(struct reader *in, struct kv_at_risk *out)
{
    if (in->bad || reader_left(in) == 0) return false;
    out->is_snapshot = get_u8(in) != 0;
    out->id = get_u64(in);
    out->bytes = get_u64(in);
    out->name = get_slice16(in);
    return !in->bad;
}

/* One leader wrote all entries of a term, so those before the oldest run belong to it if they have its term. */
bool kv_fork_includes(const struct kv_fork *fork, uint64_t index, uint64_t term)
{
    if (index <= fork->committed) return true;
    uint32_t after = fork->nruns;
    while (after > 1 && fork->runs[after - 1].first > index) after--;
    return index <= fork->last && after && fork->runs[after - 1].term == term;
}

void kv_fork_encode(const struct kv_fork *fork, struct buf *out)
{
    put_u64(out, fork->cluster);
    put_u64(out, fork->committed);
    put_u64(out, fork->last);
    put_u64(out, fork->next_term);
    for (uint32_t i = 0; i < fork->nruns; i++) {
        put_u64(out, fork->runs[i].first);
        put_u64(out, fork->runs[i].term);
    }
}

bool kv_fork_decode(struct slice in, struct kv_fork *out)
{
    struct reader r = reader_of(in);
    out->cluster = get_u64(&r);
    out->committed = get_u64(&r);
    out->last = get_u64(&r);
    out->next_term = get_u64(&r);
    for (out->nruns = 0; out->nruns < KV_FORK_RUNS && !r.bad && reader_left(&r); out->nruns++) {
        out->runs[out->nruns].first = get_u64(&r);
        out->runs[out->nruns].term = get_u64(&r);
    }
    return reader_done(&r);
}

struct blob *kv_fork_entry(const struct kv_fork *fork, int64_t wall)
{
    struct buf data = {0}, op = {0};
    struct kv__batch batch = {0};
    kv_fork_encode(fork, &data);
    kv_op_encode(&(struct kv_op){.code = KV_FORK, .data = buf_slice(&data)}, &op, NULL);
    kv__batch_add(&batch, &(struct kv__record){.op = buf_slice(&op)});
    kv__batch_stamp(&batch, wall, 0);
    kv__batch_set_version(&batch, LEVEL_0_4);
    buf_free(&data);
    buf_free(&op);
    return batch.blob;
}
