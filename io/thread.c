/* thread.c - see thread.h. */
#include "io/thread.h"

#include "base/base.h"
#include "util/signals.h"

int io__thread_start(uv_thread_t *thread, uv_thread_cb run, void *arg)
{
    /* The default stacks would take 8 MiB each of `ulimit -d`. */
    const uv_thread_options_t options = {.flags = UV_THREAD_HAS_STACK_SIZE, .stack_size = (size_t)MIB};
    sigset_t all = signals_all_but_faults(), old;
    pthread_sigmask(SIG_SETMASK, &all, &old);
    int err = uv_thread_create_ex(thread, &options, run, arg);
    pthread_sigmask(SIG_SETMASK, &old, NULL);
    return err;
}
