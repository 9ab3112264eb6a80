/* program.c - see program.h. */
#include "admin/client/host/program.h"

#include "admin/client/cluster.h"

struct run {
    struct io_loop *loop;
    int status; /* -1 while the program runs */
};

static void on_exit_of_program(void *arg, int64_t status, int signum)
{
    struct run *r = arg;
    r->status = signum ? EXIT_FAILED : (int)status;
    io_loop_stop(r->loop);
}

int program_run(const char *const *argv, int stdin_fd, int stdout_fd, int stderr_fd)
{
    struct run r = {.loop = io_loop_new(), .status = -1};
    struct io_child *child = NULL;
    struct io_child_options options = {.argv = (char *const *)argv,
                                       .stdin_fd = stdin_fd,
                                       .stdout_fd = stdout_fd,
                                       .stderr_fd = stderr_fd,
                                       .exited = on_exit_of_program,
                                       .arg = &r};
    int err = io_spawn(r.loop, &options, &child);
    while (!err && r.status < 0) io_loop_run(r.loop);
    io_loop_free(r.loop);
    return err ? err : r.status;
}
