/* kubectl.c - see kubectl.h. */
#include "daemon/volume/kubectl.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/base.h"
#include "base/format.h"
#include "util/file.h"
#include "util/subprocess.h"
#include "util/text.h"

#define WORDS_MAX   24U
#define MESSAGE_MAX 800
#define STREAMS     3

/* k3s may be installed after the provisioner has started, so each call looks for it. */
static const char *default_config(void)
{
    const char *variable = getenv("KUBECONFIG");
    if (variable && variable[0]) return NULL;
    return access(KUBECTL_K3S_CONFIG, R_OK) == 0 ? KUBECTL_K3S_CONFIG : NULL;
}

/* kubectl ignores a pod's service account if any option changes the connection, as a time limit does. Its own limits
 * for connecting and for a silent connection still apply. */
static bool may_use_account(const char *kubeconfig)
{
    const char *service = getenv("KUBERNETES_SERVICE_HOST");
    return !kubeconfig && service && service[0];
}

static int execute(const char *kubeconfig, const char *const *words, const int fds[STREAMS])
{
    const char *argv[WORDS_MAX] = {"k3s", "kubectl"};
    size_t count = 2;
    if (!may_use_account(kubeconfig)) argv[count++] = "--request-timeout=30s";
    if (kubeconfig) {
        argv[count++] = "--kubeconfig";
        argv[count++] = kubeconfig;
    }
    for (; *words; words++) {
        check(count + 1 < WORDS_MAX);
        argv[count++] = *words;
    }
    const struct subprocess_options streams = {
        .input = fds[STDIN_FILENO], .output = fds[STDOUT_FILENO], .errors = fds[STDERR_FILENO]};
    const int status = subprocess_run(argv + 1, &streams);
    return status == -ENOENT ? subprocess_run(argv, &streams) : status;
}

static struct buf contents_of(int fd)
{
    struct buf text = {0};
    off_t size = lseek(fd, 0, SEEK_END);
    if (size > 0 && file_read_at(fd, buf_extend(&text, (size_t)size), (size_t)size, 0) != size) buf_clear(&text);
    return text;
}

/* The last line has the cause. The lines before it are logs, whose times would make every message unique. */
static char *explain(int status, int stderr_fd)
{
    if (status == -ENOENT) return str_printf("neither kubectl nor k3s is in PATH; install one of them");
    if (status < 0) return str_printf("cannot run kubectl: %s", err_text(status));
    struct buf text = contents_of(stderr_fd), message = {0};
    struct slice all = text_trim(buf_slice(&text));
    size_t start = all.n;
    while (start > 0 && all.p[start - 1] != '\n') start--;
    buf_printf(&message, "kubectl failed with exit code %d: ", status);
    if (all.n) text_escape(&message, slice_sub(all, start, min_u64(all.n - start, MESSAGE_MAX)), "");
    put_u8(&message, 0);
    buf_free(&text);
    return (char *)message.p;
}

char *kubectl_run(const char *kubeconfig, const char *const *words, const json_t *input, json_t **output)
{
    int fds[STREAMS], status = 0;
    for (int i = 0; i < STREAMS; i++) {
        fds[i] = memfd_create("kubectl", MFD_CLOEXEC);
        if (fds[i] < 0) status = -errno;
    }
    if (!status && input && (json_dumpfd(input, fds[STDIN_FILENO], 0) || lseek(fds[STDIN_FILENO], 0, SEEK_SET)))
        status = -EIO;
    if (!status) status = execute(kubeconfig ? kubeconfig : default_config(), words, fds);
    char *problem = status ? explain(status, fds[STDERR_FILENO]) : NULL;
    if (output) {
        struct buf text = contents_of(fds[STDOUT_FILENO]);
        *output = status ? NULL : json_loadb((const char *)text.p, text.n, JSON_ALLOW_NUL, NULL);
        buf_free(&text);
    }
    for (int i = 0; i < STREAMS; i++)
        if (fds[i] >= 0) close(fds[i]);
    return problem;
}

char *kubectl_change(const char *kubeconfig, const char *const *words, const json_t *input)
{
    char *problem = kubectl_run(kubeconfig, words, input, NULL);
    if (!problem || !(strstr(problem, "(AlreadyExists)") || strstr(problem, "(Conflict)"))) return problem;
    free(problem);
    return NULL;
}

char *kubectl_create(const char *kubeconfig, const json_t *object)
{
    return kubectl_change(kubeconfig, KUBECTL_WORDS("create", "--validate=false", "-f", "-"), object);
}
