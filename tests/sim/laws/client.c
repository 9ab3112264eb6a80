/* client.c - writes, reads and deletes the files of a run. */
#include "tests/sim/laws/laws.h"

#include "sim/check_log.h"

#define CALL_NS (15 * NS_PER_S)

struct outcome {
    bool done;
    int err;
    uint64_t index;
    struct buf *data; /* or NULL */
};

struct key {
    char text[16];
};

static struct key key_of(unsigned number)
{
    struct key key;
    snprintf(key.text, sizeof key.text, "f%u", number);
    return key;
}

static struct clock *client_clock(const struct laws *w) { return sim_clock(w->cluster->world, SIM_CLIENT_PROC); }

void laws_connect(struct laws *w)
{
    const char *addrs[SIM_SERVERS_MAX];
    struct kv_client_config config = {.addrs = addrs, .name = "laws", .ttl_ms = 600000, .seed = prng_u64(&w->rng)};
    laws_each_machine(m, w)
    {
        if (m->member) addrs[config.naddrs++] = m->server->addr;
    }
    w->client = kv_client_new(sim_net_door(w->cluster->net, SIM_CLIENT_PROC), client_clock(w), &config);
}

void laws_disconnect(struct laws *w)
{
    sim_kill(w->cluster->world, SIM_CLIENT_PROC);
    kv_client_free(w->client);
}

static void replied(struct kv_call *call, const struct kv_reply *reply)
{
    struct outcome *out = call->arg;
    out->done = true;
    out->err = reply->status < 0 ? reply->status : 0;
    out->index = reply->index;
    if (out->data) put_bytes(out->data, reply->data);
}

static struct outcome run_call(struct laws *w, struct kv_op op, struct buf *data)
{
    struct outcome out = {.data = data};
    struct kv_call call = {.op = op, .deadline = clock_now(client_clock(w)) + CALL_NS, .done = replied, .arg = &out};
    kv_call(w->client, &call);
    laws_await(w, &out.done);
    w->has_unknown_data |= out.err == -ETIMEDOUT;
    if (out.err && out.err != -ENOENT)
        sim_say(w->cluster, "laws: %s fails: %s", kv_code_name(op.code), err_text(out.err));
    return out;
}

int laws_call(struct laws *w, struct kv_op op) { return run_call(w, op, NULL).err; }

int laws_ask(struct laws *w, struct kv_op op, struct buf *reply) { return run_call(w, op, reply).err; }

struct slice laws_contents(const struct laws *w, const struct laws_file *f)
{
    return slice_of(sim_applied_at(w->cluster->checks, f->range.index)->data->p + f->range.off, f->range.n);
}

static void add_file(struct laws *w, unsigned number, uint64_t index, struct slice data)
{
    const struct blob *entry = sim_applied_at(w->cluster->checks, index)->data;
    const uint8_t *at = memmem(entry->p, entry->n, data.p, sizeof(uint64_t));
    check(at && w->nfiles < LAWS_FILES_MAX);
    struct laws_file *f = &w->files[w->nfiles++];
    *f = (struct laws_file){
        .range = {index, (uint32_t)(at - entry->p), (uint32_t)data.n}, .number = number, .written_at = laws_now(w)};
    check(slice_eq(laws_contents(w, f), data));
    w->written += data.n;
}

int laws_write(struct laws *w, uint32_t bytes)
{
    struct buf data = {0};
    unsigned number = w->next_number++;
    struct key key = key_of(number);
    while (data.n < bytes) put_u64(&data, hash_mix((uint64_t)(number + 1) << 32 | data.n));
    const struct kv_op put = {.code = KV_PUT, .name = slice_str(key.text), .data = buf_slice(&data)};
    struct outcome out = run_call(w, put, NULL);
    laws_note_space(w);
    if (!out.err) add_file(w, number, out.index, put.data);
    buf_free(&data);
    return out.err;
}

int laws_read(struct laws *w, const struct laws_file *f)
{
    struct key key = key_of(f->number);
    struct buf data = {0};
    int err = laws_ask(w, (struct kv_op){.code = KV_GET, .name = slice_str(key.text)}, &data);
    if (!err && !slice_eq(buf_slice(&data), laws_contents(w, f)))
        laws_broken(w, LAW_DAMAGE, "file %u is read with wrong contents", f->number);
    buf_free(&data);
    return err;
}

void laws_delete(struct laws *w, struct laws_file *f)
{
    struct key key = key_of(f->number);
    *f = w->files[--w->nfiles];
    laws_call(w, (struct kv_op){.code = KV_DELETE, .name = slice_str(key.text)});
}

void laws_delete_unknown_files(struct laws *w)
{
    for (unsigned number = 0; number < w->next_number && w->has_unknown_data; number++) {
        struct key key = key_of(number);
        bool is_known = false;
        laws_each_file(f, w) is_known |= f->number == number;
        if (!is_known && laws_call(w, (struct kv_op){.code = KV_DELETE, .name = slice_str(key.text)}) == -ETIMEDOUT)
            return;
    }
}
