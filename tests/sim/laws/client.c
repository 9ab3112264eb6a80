/* client.c - changes the files of a run. */
#include "tests/sim/laws/laws.h"

#include <sys/stat.h>

#include "kv/proto/repack.h"
#include "sim/check/check_log.h"
#include "sim/codec.h"

#define CALL_NS (15 * NS_PER_S)

struct outcome {
    bool done;
    int err;
    uint64_t ino;
    struct buf *data; /* or NULL */
};

struct laws_text laws_name_of(unsigned number)
{
    struct laws_text name;
    snprintf(name.text, sizeof name.text, "%sf%u", number & LAWS_FILM ? LAWS_VOLUME "/" : "", number & ~LAWS_FILM);
    return name;
}

static struct clock *client_clock(const struct laws *w) { return sim_clock(w->cluster->world, SIM_CLIENT_PROC); }

struct kv_client *laws_new_client(struct laws *w, uint32_t ttl_ms)
{
    const char *addrs[SIM_SERVERS_MAX];
    struct kv_client_config config = {.addrs = addrs, .name = "laws", .ttl_ms = ttl_ms, .seed = prng_u64(&w->rng)};
    laws_each_machine(m, w)
    {
        if (m->member) addrs[config.naddrs++] = m->server->addr;
    }
    config.compress = sim_compress;
    return kv_client_new(sim_net_door(w->cluster->net, SIM_CLIENT_PROC), client_clock(w), &config);
}

void laws_connect(struct laws *w) { w->client = laws_new_client(w, 600000); }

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
    out->ino = reply->attr.ino;
    if (out->data) put_bytes(out->data, reply->data);
}

static struct outcome run_call(struct laws *w, struct kv_op op, struct buf *data)
{
    struct outcome out = {.data = data};
    struct kv_call call = {.op = op, .deadline = clock_now(client_clock(w)) + CALL_NS, .done = replied, .arg = &out};
    kv_call(w->client, &call);
    laws_await(w, &out.done);
    laws_follow_files(w);
    bool is_modelled =
        kv_kind_of(op.code) == KV_KIND_FILE_CHANGE || (kv_is_change(op.code) && laws_model_covers(op.name));
    if (is_modelled && !out.err && !laws_model_has_applied(w->model, &op))
        laws_broken(w, LAW_CLAIMS, "an acknowledged %s is not in the log", kv_code_name(op.code));
    if (out.err && out.err != -ENOENT && out.err != -EXDEV)
        sim_say(w->cluster, "laws: %s fails: %s", kv_code_name(op.code), err_text(out.err));
    return out;
}

int laws_call(struct laws *w, struct kv_op op) { return run_call(w, op, NULL).err; }

int laws_ask(struct laws *w, struct kv_op op, struct buf *reply) { return run_call(w, op, reply).err; }

struct slice laws_contents(const struct laws *w, struct node_range range)
{
    return slice_of(sim_applied_at(w->cluster->checks, range.index)->data->p + range.off, range.n);
}

/* No two writes have the same bytes, so the model can tell whether this one has taken effect. */
static struct buf new_bytes(struct laws *w, uint32_t bytes)
{
    struct buf data = {0};
    for (w->next_number++; data.n < bytes;) put_u64(&data, hash_mix((uint64_t)w->next_number << 32 | data.n));
    if (sim_compresses(w->cluster->opt.seed)) sim_mix_data(data.p, data.n);
    return data;
}

static struct outcome write_new_bytes(struct laws *w, struct kv_op op, uint32_t bytes)
{
    struct buf data = new_bytes(w, bytes);
    op.data = buf_slice(&data);
    struct outcome out = run_call(w, op, NULL);
    laws_note_space(w);
    if (out.err == -ENOSPC && laws_model_has_applied(w->model, &op))
        laws_broken(w, LAW_CLAIMS, "a refused write has taken effect");
    laws_events[LAWS_OUTLASTED_SHORTAGE] += out.err == -ENOSPC && w->model->volume_snapshots;
    if (!out.err) w->written += data.n;
    buf_free(&data);
    return out;
}

static bool draws_film(struct laws *w) { return w->film_percent && prng_chance(&w->rng, w->film_percent); }

static struct outcome create(struct laws *w, uint32_t bytes, bool is_film)
{
    struct laws_text name = laws_name_of(w->next_number | (is_film ? LAWS_FILM : 0));
    if (!is_film && w->uses_volumes && prng_chance(&w->rng, 60))
        snprintf(name.text, sizeof name.text, LAWS_DOCUMENTS "/f%u", w->next_number);
    return write_new_bytes(w, (struct kv_op){.code = KV_PUT, .name = slice_str(name.text)}, bytes);
}

int laws_create_volume(struct laws *w, unsigned film_percent)
{
    const struct kv_op directory = {
        .code = KV_MKNOD, .ino = FS_ROOT_INO, .name = slice_str(LAWS_VOLUME), .mode = S_IFDIR | 0755};
    w->film_percent = film_percent;
    if (w->protects_late) return laws_call(w, directory);
    return laws_call(w, (struct kv_op){.code = KV_VOLUME_CREATE_WITH,
                                       .ino = FS_ROOT_INO,
                                       .name = slice_str(LAWS_VOLUME),
                                       .flags = FS_VOLUME_PARITY});
}

int laws_write(struct laws *w, uint32_t bytes) { return create(w, bytes, draws_film(w)).err; }

/* The changes that arrive while the first is being committed share the next entry. */
int laws_write_both(struct laws *w, uint32_t bytes)
{
    struct put {
        struct laws_text name;
        struct buf data;
        struct outcome out;
        struct kv_call call;
    } puts[2] = {0};
    for (struct put *p = puts; p < puts + 2; p++) {
        p->name = laws_name_of(w->next_number | (p == puts ? 0 : LAWS_FILM));
        p->data = new_bytes(w, p == puts ? bytes / 8 : bytes);
        p->call = (struct kv_call){.op = {.code = KV_PUT, .name = slice_str(p->name.text), .data = buf_slice(&p->data)},
                                   .deadline = clock_now(client_clock(w)) + CALL_NS,
                                   .done = replied,
                                   .arg = &p->out};
        kv_call(w->client, &p->call);
    }
    int err = create(w, bytes / 8, false).err;
    for (struct put *p = puts; p < puts + 2; p++) {
        laws_await(w, &p->out.done);
        w->written += p->out.err ? 0 : p->data.n;
        err = err ? err : p->out.err;
        buf_free(&p->data);
    }
    laws_follow_files(w);
    return err;
}

int laws_overwrite(struct laws *w, uint64_t ino, uint64_t off, uint32_t bytes)
{
    return write_new_bytes(w, (struct kv_op){.code = KV_WRITE, .ino = ino, .off = off}, bytes).err;
}

int laws_clone(struct laws *w, uint64_t ino)
{
    const struct outcome copy = create(w, 0, draws_film(w));
    if (copy.err) return copy.err;
    return laws_call(w, (struct kv_op){.code = KV_COPY_RANGE, .ino = ino, .ino2 = copy.ino, .len = KV_DATA_MAX});
}

int laws_delete(struct laws *w, struct laws_file *f)
{
    const struct laws_text name = laws_model_path(w->model, 0, f->ino);
    return laws_call(w, (struct kv_op){.code = KV_DELETE, .name = slice_str(name.text)});
}

int laws_repack(struct laws *w, uint64_t ino)
{
    struct buf reply = {0};
    struct kv_repack_result result = {0};
    int err = laws_ask(w, (struct kv_op){.code = KV_REPACK_STEP, .data = slice_of(&ino, sizeof ino)}, &reply);
    check(err || kv_repack_decode(buf_slice(&reply), &result));
    w->repacked += result.counts[KV_REPACK_REWRITTEN];
    buf_free(&reply);
    return err;
}

int laws_take_snapshot(struct laws *w)
{
    const struct laws_text name = laws_name_of(w->next_number++);
    int err = laws_call(w, (struct kv_op){.code = KV_SNAPSHOT_PREPARE});
    return err ? err : laws_call(w, (struct kv_op){.code = KV_SNAPSHOT_CREATE, .name = slice_str(name.text)});
}
