/* exclusive.c - see exclusive.h. */
#include "mount/exclusive.h"

#include <linux/fuse.h>
#include <unistd.h>

#include "base/format.h"
#include "kv/exclusive.h"
#include "mount/state.h"
#include "util/fatal.h"
#include "util/text.h"

#define WATCH_NS   NS_PER_S
#define ASK_NS     (3 * NS_PER_S)
#define LOG_GAP_NS (10 * NS_PER_S)

/* A process serves one mount. */
static struct timer watch;
static struct kv_call question;

void mount__exclusive_keep(struct mount *m)
{
    if (!m->ledger.head->volume) return;
    kv_locks_keep_volume(m->locks.client, m->ledger.head->volume);
    /* Without a session, there is no reclaim that could notice the loss. */
    if (!kv_client_session(m->client)) mount__exclusive_lose(m, "the mount process has crashed while it was starting");
}

/* The kernel keeps the pages of a dead mount, so a mapping would show old data forever. Dropping them can wait for
 * requests, which the guard fails for as long as this child lives. */
static void drop_pages_after_exit(const struct mount *m)
{
    const struct guard *guard = &m->notifier.guard;
    if (guard->pid <= 0 || fork() != 0) return;
    mount__guard_enter_thread(guard, -1);
    list_for_each(l, &m->handles)
    {
        struct {
            struct fuse_out_header header;
            struct fuse_notify_inval_inode_out body;
        } notice = {.header = {.len = sizeof notice, .error = FUSE_NOTIFY_INVAL_INODE},
                    .body.ino = container_of(l, struct handle, link)->node->ino};
        if (write(guard->device, &notice, sizeof notice) < 0 && errno == ENODEV) break;
    }
    _exit(0);
}

void mount__exclusive_lose(struct mount *m, const char *cause)
{
    if (!m->ledger.head->volume) return;
    m->ledger.head->ending = true;
    drop_pages_after_exit(m);
    fatal_exit("keep the volume",
               str_printf("%s. Another machine may use it now, so all access to this exclusive mount fails; stop its "
                          "programs, and unmount %s",
                          cause, m->point));
}

void mount__exclusive_lose_change(struct mount *m)
{
    if (!m->stopping && !m->ledger.head->ending)
        mount__exclusive_lose(m, "this mount has lost a change that had returned to a program");
}

/* ---- a replaced cluster ---- */

static void check_cluster(struct timer *timer)
{
    struct mount *m = timer->arg;
    if (kv_client_is_orphaned(m->client))
        mount__exclusive_lose(m, "the nodes now form another cluster, as after `quorumfs recover`");
    clock_arm(m->clock, timer, clock_now(m->clock) + WATCH_NS);
}

void mount__exclusive_start(struct mount *m)
{
    watch = (struct timer){.fire = check_cluster, .arg = m};
    if (m->ledger.head->volume) clock_arm(m->clock, &watch, 0);
}

void mount__exclusive_stop(struct mount *m)
{
    if (!watch.arg) return;
    clock_disarm(m->clock, &watch);
    kv_cancel(m->client, &question);
}

/* ---- the volumes of others ---- */

static void log_holder(struct kv_call *call, const struct kv_reply *reply)
{
    const struct mount *m = call->arg;
    struct kv_volume_use use;
    if (reply->status < 0 || !kv_volume_use_decode(reply->data, &use) || !use.session) return;
    trace_error(m->trace, "mount: a change in the volume /%s was refused, because '%s' holds it; %s",
                text_show(use.key).text, text_show(use.holder).text,
                use.is_silent ? "that is silent, so `quorumfs volume release` frees the volume"
                              : "make the change there, or stop that first");
}

void mount__exclusive_note_refusal(struct mount *m, const struct kv_op *op)
{
    const uint64_t now = clock_now(m->clock), ino = op->ino2 ? op->ino2 : op->ino;
    if (m->stopping || fs_tag_of(ino) || (question.deadline && now + ASK_NS < question.deadline + LOG_GAP_NS)) return;
    if (question.priv) return;
    question = (struct kv_call){
        .op = {.code = KV_VOLUME_USE, .ino = ino}, .deadline = now + ASK_NS, .done = log_holder, .arg = m};
    kv_call(m->client, &question);
}

void mount__exclusive_note_rename(struct mount *m)
{
    static uint64_t logged_at;
    const uint64_t now = clock_now(m->clock);
    if (logged_at && now < logged_at + LOG_GAP_NS) return;
    logged_at = now;
    trace_error(m->trace,
                "mount: a rename was refused, because it would replace a volume or move one that is held; "
                "`quorumfs volume list` shows the holders, and `quorumfs service stop` frees that of a service");
}
