/* kv_trigger.c - `quorumfs kv watch PREFIX -- COMMAND`: runs a command at the start and after changes.
 *
 * A run starts only when the watch has begun, so each change is either visible to that run or causes another. */
#include "cli/kv.h"

#include <unistd.h>

struct trigger {
    struct io_loop *loop;
    char *const *command;
    bool begun, due, running;
    uint64_t runs;
    int ended;    /* why the watch has ended, or 0 */
    int run_code; /* of the last run */
};

static void on_event(struct kv_watch *watch, const struct kv_event *event)
{
    struct trigger *t = watch->arg;
    t->due = true;
    io_loop_stop(t->loop);
}

static void on_moved(struct kv_watch *watch)
{
    struct trigger *t = watch->arg;
    if (t->begun) return;
    t->begun = t->due = true;
    io_loop_stop(t->loop);
}

static void on_ended(struct kv_watch *watch, int err, uint64_t from, struct slice why)
{
    struct trigger *t = watch->arg;
    if (err != QE_GONE) fail(EXIT_FAILED, "the watch ended: %.*s", (int)why.n, (const char *)why.p);
    t->ended = err;
    t->begun = t->due = false;
    io_loop_stop(t->loop);
}

static void on_exited(void *arg, int64_t status, int signum)
{
    struct trigger *t = arg;
    t->running = false;
    t->run_code = status || signum ? EXIT_FAILED : EXIT_OK;
    if (signum) fail(EXIT_OK, "warning: %s was ended by signal %d", t->command[0], signum);
    if (status) fail(EXIT_OK, "warning: %s exited with code %d", t->command[0], (int)status);
    io_loop_stop(t->loop);
}

static int start_run(struct trigger *t)
{
    struct io_child *child;
    const struct io_child_options options = {.argv = t->command,
                                             .stdin_fd = -1,
                                             .stdout_fd = STDOUT_FILENO,
                                             .stderr_fd = STDERR_FILENO,
                                             .die_with_parent = true,
                                             .exited = on_exited,
                                             .arg = t};
    int err = io_spawn(t->loop, &options, &child);
    if (err) return fail(EXIT_FAILED, "cannot run %s: %s", t->command[0], err_text(err));
    t->running = true;
    t->due = false;
    t->runs++;
    return 0;
}

int kv_trigger(struct cli_client *c, const struct kv_args *a, struct slice key, char *const *command)
{
    struct trigger t = {.loop = c->loop, .command = command};
    const struct kv_watch from_now = {
        .key = key, .prefix = !a->exact, .event = on_event, .moved = on_moved, .ended = on_ended, .arg = &t};
    struct kv_watch watch = from_now;
    if (a->from || a->json || a->zero) return usage_error("kv", "--from, --json and -0 do not apply with a COMMAND");
    int code = kv_connect(c, a);
    if (code) return code;
    kv_watch(c->kv, &watch);
    while (t.running || (!code && t.runs < a->limit)) {
        if (t.running || !(t.ended || t.due)) {
            io_loop_run(t.loop);
        } else if (t.ended == QE_GONE) {
            t.ended = 0;
            watch = from_now;
            kv_watch(c->kv, &watch);
        } else {
            code = t.ended ? EXIT_FAILED : start_run(&t);
        }
    }
    kv_watch_cancel(c->kv, &watch);
    return code ? code : t.run_code;
}
