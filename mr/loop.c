/* loop.c - see loop.h and tls.h. */
#include "mr/loop.h"

#include <stdlib.h>

#include "base/address.h"
#include "mr/key.h"
#include "mr/util.h"

static void print_line(void *arg, enum trace_level level, const char *text) { mr__say("%s", text); }

/* A loop takes its identity from the environment when it is created. */
static struct io_loop *loop_with_job_key(void)
{
    const char *own = getenv(IO_IDENTITY_ENV);
    SCOPED_TEXT saved = own ? str_printf("%s", own) : NULL, path = str_printf("/proc/self/fd/%d", mr__job_key_fd());
    check(setenv(IO_IDENTITY_ENV, path, 1) == 0);
    struct io_loop *loop = io_loop_new();
    check((saved ? setenv(IO_IDENTITY_ENV, saved, 1) : unsetenv(IO_IDENTITY_ENV)) == 0);
    return loop;
}

struct io_loop *mr__loop_new(void)
{
    static const struct trace messages = {.level = TRACE_INFO, .line = print_line};
    struct io_loop *loop = mr__job_key_fd() >= 0 ? loop_with_job_key() : io_loop_new();
    io_loop_trace(loop, &messages);
    io_tls_writers_only(loop);
    return loop;
}

/* ---- revocation ---- */

static mr_follow_fn *follow_revocations;

void mr_tls_init(mr_follow_fn *follow) { follow_revocations = follow; }

bool mr__uses_tls(const char *address)
{
    return mr__job_key_fd() < 0 && io_identity_path() && address && !address_is_local(address);
}

bool mr__loop_follow(struct io_loop *loop, const char *path, bool wait)
{
    return follow_revocations && follow_revocations(loop, path, wait);
}

/* ---- SIGHUP ---- */

static void do_nothing(int signum) {}

/* Unlike SIG_IGN, a handler is not inherited by the job's programs. */
static void survive_hangup(void *unused)
{
    sigaction(SIGHUP, &(struct sigaction){.sa_handler = do_nothing, .sa_flags = SA_RESTART}, NULL);
}

void mr_tls_expect(const char *address)
{
    if (mr__uses_tls(address)) survive_hangup(NULL);
}

static void reload(void *loop, int signum) { io_tls_reload(loop); }

void mr__loop_reloads(struct io_loop *loop, void (*also)(void *arg, int signum), void *arg)
{
    io_on_signal(loop, SIGHUP, reload, loop);
    if (also) io_on_signal(loop, SIGHUP, also, arg);
    io_on_free(loop, survive_hangup, NULL); /* Freeing the loop restores the default action. */
}
