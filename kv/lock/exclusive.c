/* exclusive.c - takes the lock of a volume for a new mount or a command. See kv/exclusive.h.
 *
 *     find the volume -> request the lock -> release deleted files -> pause -> test the lock
 *            ^                                         ^                           |
 *            |                                         +--- a live mount has it ---+
 *            +--------- it is free, its holder is silent, or the time is up -------+
 *
 * A test is a query, so a long wait costs no commits. The path is followed again before each request, because it may
 * lead to another volume by then. A mount waits for an unfinished volume as for a live holder.
 *
 * Once the lock is granted, other mounts get no more write-back in the volume. The takeover ends when they have sent
 * what they had, or have lost their leases, so that nothing changes under the new holder. */
#include "kv/exclusive.h"

#include <stdlib.h>

#include "kv/handover.h"
#include "kv/lock/client.h"
#include "kv/path.h"

/* The leader refuses a request only if it has heard from the holder within about half of KV_LOCK_SILENCE_S. A refusal
 * after this time therefore proves that the holder was alive when the takeover began. */
#define PROOF_NS   ((KV_LOCK_SILENCE_S / 2 + 2) * NS_PER_S)
#define PAUSE_NS   (250 * NS_PER_MS)
#define TIMEOUT_NS (60 * NS_PER_S) /* of a call, once the wait is over */

struct kv_takeover {
    struct kv_takeover_config config;
    struct kv_takeover_result result;
    struct slice rest; /* of the path */
    struct buf lock;   /* the encoded request */
    struct kv_call call;
    void (*next)(struct kv_takeover *t, const struct kv_reply *reply); /* NULL unless `call` is in flight */
    struct timer pause;
    uint64_t until, sent_at;
    bool is_unfinished; /* according to the last request */
};

static void find_volume(struct kv_takeover *t);

void kv_takeover_cancel(struct kv_takeover *takeover)
{
    const bool in_flight = takeover->next != NULL;
    takeover->next = NULL;
    if (in_flight) kv_cancel(takeover->config.client, &takeover->call);
    clock_disarm(takeover->config.clock, &takeover->pause);
    buf_free(&takeover->lock);
    free(takeover);
}

static void finish(struct kv_takeover *t, int status)
{
    const struct kv_takeover_config config = t->config;
    struct kv_takeover_result result = t->result;
    result.status = status;
    kv_takeover_cancel(t);
    config.done(config.arg, &result);
}

static void on_reply(struct kv_call *call, const struct kv_reply *reply)
{
    struct kv_takeover *t = call->arg;
    void (*next)(struct kv_takeover *, const struct kv_reply *) = t->next;
    t->next = NULL;
    if (next && reply->status == -ETIMEDOUT) return finish(t, reply->status);
    if (next) next(t, reply);
}

static void ask(struct kv_takeover *t, struct kv_op op, void (*next)(struct kv_takeover *, const struct kv_reply *))
{
    check(!t->next);
    t->next = next;
    t->sent_at = clock_now(t->config.clock);
    t->call = (struct kv_call){.op = op, .done = on_reply, .arg = t};
    t->call.deadline = max_u64(t->until, t->sent_at + TIMEOUT_NS);
    kv_call(t->config.client, &t->call);
}

/* ---- waiting ---- */

static void on_released(struct kv_takeover *t, const struct kv_reply *reply)
{
    clock_arm(t->config.clock, &t->pause, clock_now(t->config.clock) + PAUSE_NS);
}

static void on_owed(struct kv_takeover *t, const struct kv_reply *reply)
{
    if (reply->status < 0 || reply->data.n == 0) return on_released(t, reply);
    ask(t, (struct kv_op){.code = KV_RELEASE, .data = reply->data}, on_released);
}

/* The session is that of a mount, so the cluster frees no deleted file until it has released it. */
static void wait_a_round(struct kv_takeover *t)
{
    if (t->config.volume) return on_released(t, NULL);
    ask(t, (struct kv_op){.code = KV_OWED, .off = kv_client_session(t->config.client)}, on_owed);
}

/* Returns false if the reply has no result. */
static bool decode_result(const struct kv_reply *reply, struct lock_result *out)
{
    struct lock_table records = {0};
    const bool decoded = reply->status >= 0 && kv__lock_result_decode(reply->data, out, &records);
    kv__lock_table_free(&records);
    return decoded;
}

bool kv_volume_lock_is_held(const struct kv_reply *reply)
{
    struct lock_result result;
    return decode_result(reply, &result) && kv__lock_refused(&result);
}

static void on_tested(struct kv_takeover *t, const struct kv_reply *reply)
{
    if (kv_volume_lock_is_held(reply) && t->sent_at < t->until) return wait_a_round(t);
    find_volume(t);
}

static void ask_for_use(struct kv_takeover *t, uint32_t flags,
                        void (*next)(struct kv_takeover *, const struct kv_reply *))
{
    ask(t, (struct kv_op){.code = KV_VOLUME_USE, .ino = t->result.volume, .flags = flags}, next);
}

static bool decode_use(struct kv_takeover *t, const struct kv_reply *reply)
{
    return reply->status >= 0 && kv_volume_use_decode(reply->data, &t->result.use);
}

static void on_mark_tested(struct kv_takeover *t, const struct kv_reply *reply)
{
    if (!decode_use(t, reply) || !t->result.use.is_unfinished) return find_volume(t);
    if (t->sent_at < t->until) return wait_a_round(t);
    finish(t, -EUCLEAN);
}

static void test_lock(struct timer *pause)
{
    struct kv_takeover *t = pause->arg;
    if (!t->config.is_wanted(t->config.arg)) return finish(t, -ECANCELED);
    if (t->is_unfinished) return ask_for_use(t, 0, on_mark_tested);
    ask(t, (struct kv_op){.code = KV_LOCK_QUERY, .ino = t->result.volume, .data = buf_slice(&t->lock)}, on_tested);
}

/* ---- the request ---- */

static void on_drained(struct kv_takeover *t, const struct kv_reply *reply)
{
    if (!decode_use(t, reply)) return finish(t, reply->status < 0 ? reply->status : QE_FRAME);
    const uint64_t holder = t->result.use.session;
    if (!holder || holder != kv_client_session(t->config.client)) return wait_a_round(t);
    finish(t, 0);
}

static void on_refusal_explained(struct kv_takeover *t, const struct kv_reply *reply)
{
    if (!decode_use(t, reply)) return finish(t, reply->status < 0 ? reply->status : QE_FRAME);
    if (!t->result.use.session) return wait_a_round(t);
    finish(t, -EAGAIN);
}

static void on_requested(struct kv_takeover *t, const struct kv_reply *reply)
{
    struct lock_result result;
    t->is_unfinished = reply->status == -EUCLEAN;
    /* A command that has lost other volumes with its session gets no new one, and so its request is never sent. */
    if (reply->status == QE_SESSION && t->config.volume && !t->call.session) return finish(t, QE_SESSION);
    if (reply->status == QE_SESSION || t->is_unfinished) return wait_a_round(t);
    if (!decode_result(reply, &result)) return finish(t, reply->status < 0 ? reply->status : QE_FRAME);
    if (result.outcome == LOCK_DONE) {
        check(t->call.session == kv_client_session(t->config.client));
        return ask_for_use(t, KV_USE_AWAITS_WRITERS, on_drained);
    }
    if (!kv__lock_refused(&result) || t->sent_at < t->until) return wait_a_round(t);
    ask_for_use(t, 0, on_refusal_explained);
}

static void request_lock(struct kv_takeover *t)
{
    const struct kv_op op = {.code = KV_LOCK,
                             .ino = t->result.volume,
                             .mode = LOCK_SET,
                             .flags = LOCK_ONE_MOUNT,
                             .data = buf_slice(&t->lock)};
    if (fs_tag_of(t->result.directory)) return finish(t, -EROFS);
    if (!t->result.volume) return finish(t, -ENODEV);
    ask(t, op, on_requested);
}

/* ---- the path ---- */

static void descend(struct kv_takeover *t);

/* A confined identity gets EACCES for the directories above its volume. */
static void on_listed(struct kv_takeover *t, const struct kv_reply *reply)
{
    struct reader in = reader_of(reply->data);
    struct kv_volume entry;
    if (reply->status < 0 && reply->status != -EACCES) return finish(t, reply->status);
    if (reply->status >= 0 && kv_volume_next(&in, &entry) && entry.volume.id == t->result.directory)
        t->result.volume = entry.volume.id;
    descend(t);
}

static void on_found(struct kv_takeover *t, const struct kv_reply *reply)
{
    if (reply->status < 0) return finish(t, reply->status);
    t->result.directory = reply->attr.ino;
    if (t->result.volume || fs_tag_of(reply->attr.ino)) return descend(t);
    ask(t, (struct kv_op){.code = KV_VOLUME_LIST, .ino = reply->attr.ino - 1, .flags = KV_VOLUME_ONLY_ONE}, on_listed);
}

static void descend(struct kv_takeover *t)
{
    struct slice name = {0};
    while (t->rest.n && !name.n) name = kv_path_next(&t->rest);
    if (!name.n) return request_lock(t);
    ask(t, (struct kv_op){.code = KV_LOOKUP, .ino = t->result.directory, .name = name}, on_found);
}

static void on_root(struct kv_takeover *t, const struct kv_reply *reply)
{
    if (reply->status < 0) return finish(t, reply->status);
    descend(t);
}

/* The first call also makes the client learn the format level. */
static void find_volume(struct kv_takeover *t)
{
    t->result = (struct kv_takeover_result){.volume = t->config.volume, .directory = FS_ROOT_INO};
    if (t->config.volume) return request_lock(t);
    t->rest = slice_str(t->config.path);
    ask(t, (struct kv_op){.code = KV_GETATTR, .ino = FS_ROOT_INO}, on_root);
}

void kv_volume_lock_encode(struct buf *out)
{
    const struct kv_lock lock = kv_volume_lock();
    kv__lock_encode(&lock, out);
}

struct kv_op kv_op_volume_release(uint64_t volume, struct buf *data)
{
    struct kv_lock lock = kv_volume_lock();
    lock.type = KV_LOCK_NONE;
    kv__lock_encode(&lock, data);
    return (struct kv_op){.code = KV_LOCK, .ino = volume, .mode = LOCK_SET, .data = buf_slice(data)};
}

struct kv_takeover *kv_takeover_start(const struct kv_takeover_config *config)
{
    struct kv_takeover *t = xmalloc(sizeof *t);
    *t = (struct kv_takeover){.config = *config, .pause = {.fire = test_lock, .arg = t}};
    t->until = clock_now(config->clock) + max_u64(config->wait_ns, PROOF_NS);
    kv_volume_lock_encode(&t->lock);
    find_volume(t);
    return t;
}

void kv_locks_keep_volume(struct kv_locks *locks, uint64_t volume)
{
    const struct kv_held_lock held = {.ino = volume, .handle = KV_VOLUME_LOCK_OWNER, .lock = kv_volume_lock()};
    kv_locks_restore(locks, &held, 0);
    kv__lock_poll_start(locks);
}

void kv_locks_forget_volume(struct kv_locks *locks, uint64_t volume)
{
    const struct kv_lock lock = kv_volume_lock();
    struct lock_file *file = kv__lock_file_find(locks, volume);
    struct lock_holder *holder = file ? kv__lock_holder_find(file, &lock) : NULL;
    check(holder);
    kv__lock_holder_free(file, holder);
    kv__lock_file_run(file);
}
