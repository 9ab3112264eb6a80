/* hold.c - see hold.h. */
#include "admin/hold/hold.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/format.h"
#include "util/text.h"

#define EXPLAIN_MS 3000u

struct holds {
    struct io_loop *loop;
    struct kv_client *client;
    struct kv_heartbeat *heartbeat; /* NULL until a volume is held */
    uint64_t timeout_ms;
    bool is_waiting;
    int status;
    struct buf reply, why;
};

struct hold_name hold_name(const char *command)
{
    struct hold_name name;
    char host[64 + 1] = "?";
    gethostname(host, sizeof host - 1);
    snprintf(name.text, sizeof name.text, "%s:quorumfs %s (process %d)", host, command, (int)getpid());
    return name;
}

struct holds *holds_new(struct io_loop *loop, struct kv_client *client, uint64_t timeout_ms)
{
    struct holds *h = xmalloc(sizeof *h);
    *h = (struct holds){.loop = loop, .client = client, .timeout_ms = timeout_ms};
    return h;
}

void holds_free(struct holds *holds)
{
    if (!holds) return;
    kv_heartbeat_stop(holds->heartbeat);
    buf_free(&holds->reply);
    buf_free(&holds->why);
    free(holds);
}

/* ---- waiting ---- */

static void resume(struct holds *h, int status)
{
    h->status = status;
    h->is_waiting = false;
    io_loop_stop(h->loop);
}

static int await(struct holds *h)
{
    while (h->is_waiting) io_loop_run(h->loop);
    return h->status;
}

static void begin(struct holds *h)
{
    check(!h->is_waiting);
    h->is_waiting = true;
    buf_clear(&h->reply);
    buf_clear(&h->why);
}

static void on_reply(struct kv_call *call, const struct kv_reply *reply)
{
    struct holds *h = call->arg;
    if (reply->status >= 0) put_bytes(&h->reply, reply->data);
    resume(h, reply->status < 0 ? reply->status : 0);
}

static int ask(struct holds *h, struct kv_op op)
{
    struct kv_call call = {.op = op, .done = on_reply, .arg = h};
    if (h->timeout_ms) call.deadline = clock_now(io_clock(h->loop)) + h->timeout_ms * NS_PER_MS;
    begin(h);
    kv_call(h->client, &call);
    return await(h);
}

/* ---- messages ---- */

void hold_advise_stop(struct slice key, struct buf *out)
{
    char *path = str_printf("/%.*s", (int)key.n, (const char *)key.p);
    buf_printf(out, "; if it is a service, run `quorumfs service stop %s`", text_word(path).text);
    free(path);
}

void hold_explain(const struct kv_volume_use *use, struct buf *out)
{
    const struct text_shown holder = text_show(use->holder);
    struct buf path = {0};
    buf_printf(&path, "/%.*s", (int)use->key.n, (const char *)use->key.p);
    buf_printf(out, "the volume /%s ", text_show(use->key).text);
    if (use->session && !use->is_silent) {
        buf_printf(out, "is held by '%s', which is its only writer; make the change there, or stop that first",
                   holder.text);
        hold_advise_stop(use->key, out);
    } else if (use->is_unfinished) {
        buf_printf(out, "is unfinished: ");
        if (use->advice.n)
            text_escape(out, use->advice, "");
        else
            buf_printf(out, "it is a copy from the time of a rollback or restore; roll it back to a snapshot");
        buf_printf(out, "; to use its files as they are, run `quorumfs volume release --force --absolute ");
        text_shell_inline(out, (const char *)path.p);
        buf_printf(out, "`");
    } else {
        buf_printf(out, "is held by '%s', which is silent; if that is gone, run `quorumfs volume release --absolute ",
                   holder.text);
        text_shell_inline(out, (const char *)path.p);
        buf_printf(out, "`");
    }
    buf_free(&path);
}

bool hold_explain_refusal(struct io_loop *loop, struct kv_client *client, uint64_t ino, bool of_mount, struct buf *out)
{
    struct kv_volume_use use;
    struct holds *h = holds_new(loop, client, EXPLAIN_MS);
    const bool refuses = ask(h, (struct kv_op){.code = KV_VOLUME_USE, .ino = ino}) == 0 &&
                         kv_volume_use_decode(buf_slice(&h->reply), &use) &&
                         (of_mount ? use.is_unfinished : use.session && use.session != kv_client_session(client));
    if (refuses) hold_explain(&use, out);
    holds_free(h);
    return refuses;
}

const char *holds_why(struct holds *holds)
{
    if (holds->why.n) return (const char *)holds->why.p;
    if (holds->status == QE_SESSION)
        return "this command was silent for too long, and has lost its hold on the volume; repeat it";
    return holds->status == -ENODEV ? "it is not a volume" : err_text(holds->status);
}

/* ---- holding ---- */

static bool is_wanted(void *holds) { return true; }

static void on_takeover(void *holds, const struct kv_takeover_result *result)
{
    struct holds *h = holds;
    if (result->status == 0 && !h->heartbeat) h->heartbeat = kv_heartbeat_start(io_clock(h->loop), h->client);
    if (result->status == -EAGAIN) hold_explain(&result->use, &h->why);
    resume(h, result->status == -EAGAIN ? -EBUSY : result->status);
}

int holds_take(struct holds *holds, uint64_t volume)
{
    begin(holds);
    kv_takeover_start(&(struct kv_takeover_config){.clock = io_clock(holds->loop),
                                                   .client = holds->client,
                                                   .volume = volume,
                                                   .is_wanted = is_wanted,
                                                   .done = on_takeover,
                                                   .arg = holds});
    return await(holds);
}

int holds_release(struct holds *holds, uint64_t volume)
{
    struct buf data = {0};
    const int err = ask(holds, kv_op_volume_release(volume, &data));
    buf_free(&data);
    return err;
}

static int mark(struct holds *h, uint64_t volume, struct slice advice)
{
    advice.n = min_u64(advice.n, FS_VOLUME_ADVICE_MAX);
    return ask(h, (struct kv_op){.code = KV_VOLUME_MARK, .ino = volume, .data = advice});
}

int holds_begin(struct holds *holds, uint64_t volume, const char *advice)
{
    check(advice[0]);
    return mark(holds, volume, slice_str(advice));
}

int holds_finish(struct holds *holds, uint64_t volume) { return mark(holds, volume, (struct slice){0}); }
