/* systemd.c - see systemd.h. */
#include "admin/setup/systemd.h"

#include <sys/mman.h>
#include <unistd.h>

#include "admin/client/cluster.h"
#include "util/file.h"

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

/* Returns the program's exit code, or a negative errno. A descriptor of -1 discards the output. */
static int run(const char *const *argv, int stdout_fd, int stderr_fd)
{
    struct run r = {.loop = io_loop_new(), .status = -1};
    struct io_child *child = NULL;
    struct io_child_options options = {.argv = (char *const *)argv,
                                       .stdin_fd = -1,
                                       .stdout_fd = stdout_fd,
                                       .stderr_fd = stderr_fd,
                                       .exited = on_exit_of_program,
                                       .arg = &r};
    int err = io_spawn(r.loop, &options, &child);
    while (!err && r.status < 0) io_loop_run(r.loop);
    io_loop_free(r.loop);
    return err ? err : r.status;
}

int systemd_control(const char *verb, const char *object)
{
    int status = run((const char *[]){"systemctl", "--quiet", verb, object, NULL}, STDOUT_FILENO, STDERR_FILENO);
    if (status < 0) return fail(EXIT_FAILED, "cannot run systemctl: %s", err_text(status));
    if (status == 0) return EXIT_OK;
    return fail(EXIT_FAILED, "`systemctl %s%s%s` failed; correct the cause and repeat the command", verb,
                object ? " " : "", object ? object : "");
}

bool systemd_unit_is(const char *property, const char *values)
{
    char text[64] = "|";
    int output = memfd_create("systemctl", MFD_CLOEXEC);
    if (output < 0) return false;
    bool known =
        run((const char *[]){"systemctl", "show", "--value", "-p", property, SYSTEMD_UNIT, NULL}, output, -1) == 0 &&
        file_read_at(output, text + 1, sizeof text - 3, 0) > 0;
    close(output);
    text[strcspn(text, "\n")] = '|';
    return known && strstr(values, text);
}

void systemd_print_log(time_t since)
{
    char option[48];
    snprintf(option, sizeof option, "--since=@%lld", (long long)since);
    run((const char *[]){"journalctl", "--sync", NULL}, -1, -1);
    run((const char *[]){"journalctl", "--quiet", "--no-pager", "--output=cat", "--lines=8", option, "--unit",
                         SYSTEMD_UNIT, NULL},
        STDERR_FILENO, -1);
}
