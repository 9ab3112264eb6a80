/* util.c - messages, and going into the background. */
#include "admin/client/cluster.h"
#include "base/base64.h"
#include "util/text.h"

#include <fcntl.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

/* Messages quote what the user typed, where an invisible character is often the mistake. */
__attribute__((format(printf, 1, 0))) static void print_visibly(const char *fmt, va_list ap)
{
    struct buf shown = {0};
    char *text = NULL;
    if (vasprintf(&text, fmt, ap) < 0) return;
    text_escape(&shown, slice_str(text), "\n\t");
    if (shown.n) fwrite(shown.p, 1, shown.n, stderr);
    buf_free(&shown);
    free(text);
}

int fail(int code, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    fputs("quorumfs: ", stderr);
    print_visibly(fmt, ap);
    fputc('\n', stderr);
    va_end(ap);
    return code;
}

int usage_error(const char *command, const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    fprintf(stderr, "quorumfs %s: ", command);
    print_visibly(fmt, ap);
    fprintf(stderr, "\nTry: quorumfs %s --help\n", command);
    va_end(ap);
    return EXIT_USAGE;
}

char *base64_of(struct slice s)
{
    struct buf text = {0};
    base64_encode(s, &text);
    put_u8(&text, 0);
    return (char *)text.p;
}

/* ---- background ---- */

static int ready_fd = -1;

static void pass_on(int fd)
{
    char text[4096];
    ssize_t n;
    while ((n = read(fd, text, sizeof text)) > 0)
        if (write(STDERR_FILENO, text, (size_t)n) < 0) break;
}

int daemonize(const char *logfile)
{
    int fds[2];
    close_range(3, ~0u, 0); /* one may be a lock, as of flock(1), of whoever called us */
    if (pipe2(fds, O_CLOEXEC)) return -errno;
    pid_t pid = fork();
    if (pid < 0) return -errno;
    if (pid > 0) {
        close(fds[1]);
        unsigned char code;
        if (read(fds[0], &code, 1) != 1) { /* it died without a word: its own stderr had the reason */
            int status;
            waitpid(pid, &status, 0);
            if (WIFSIGNALED(status)) return fail(-ECHILD, "the background process ended during start-up: %s", strsignal(WTERMSIG(status)));
            _exit(WIFEXITED(status) && WEXITSTATUS(status) ? WEXITSTATUS(status) : EXIT_FAILED);
        }
        pass_on(fds[0]);
        _exit(code);
    }
    close(fds[0]);
    ready_fd = fds[1];
    int null = open("/dev/null", O_RDWR | O_CLOEXEC);
    int log = logfile ? open(logfile, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0644) : -1;
    if (logfile && log < 0) {
        int err = -errno;
        char text[4300];
        snprintf(text, sizeof text, "quorumfs: cannot write the log file %s: %s\n", logfile, err_text(err));
        daemon_ready(EXIT_FAILED, text);
        _exit(EXIT_FAILED);
    }
    dup2(null, 0);
    dup2(log >= 0 ? log : null, 1);
    dup2(log >= 0 ? log : null, 2);
    return 0;
}

bool daemon_awaited(void)
{
    struct pollfd p = {.fd = ready_fd};
    return ready_fd < 0 || poll(&p, 1, 0) <= 0 || !(p.revents & POLLERR);
}

void daemon_ready(int code, const char *text)
{
    if (ready_fd < 0) {
        if (text) fputs(text, stderr);
        return;
    }
    /* Not earlier: while an automounter waits for a mount, only its own process group may use the mount point. */
    setsid();
    unsigned char c = (unsigned char)code;
    if (write(ready_fd, &c, 1) == 1 && text && write(ready_fd, text, strlen(text)) < 0) return;
    close(ready_fd);
    ready_fd = -1;
}

void reuse_data_buffers(void) { io_retain_heap(2 * KV_DATA_MAX, 32 * MIB); }

const char *self_path(void)
{
    static char path[4096];
    if (!path[0]) {
        ssize_t n = readlink("/proc/self/exe", path, sizeof path - 1);
        if (n <= 0) memcpy(path, "quorumfs", 9);
    }
    return path;
}
