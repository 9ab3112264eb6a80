/* agent.c - the pod on each Node. It serves the kubelet, resolves the members' names, upgrades the mounts and copies
 * their logs to its own. Each of these can block, so each has a process. See pod.h. */
#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "admin/client/cluster.h"
#include "base/format.h"
#include "daemon/csi/libraries.h"
#include "daemon/pod/attach.h"
#include "daemon/pod/child.h"
#include "daemon/pod/host.h"
#include "daemon/pod/members.h"
#include "daemon/volume/api_watch.h"
#include "daemon/volume/kubectl.h"
#include "util/file.h"
#include "util/listing.h"
#include "util/subprocess.h"

#define CONNECTIONS_MAX  128U
#define CONNECTION_S     150 /* The kubelet opens a connection for each call, and gives up after two minutes. */
#define UPGRADE_RETRY_MS 60000U
#define LOG_POLL_MS      1000U
#define LOG_MAX          ((off_t)MIB)
#define LOG_KEEP_S       (24 * 3600)

/* ---- the kubelet ---- */

static enum grpc_status handle_and_log(void *service, const char *method, struct slice request, struct buf *reply)
{
    const enum grpc_status status = csi_handle(service, method, request, reply);
    if (status) notice("%.*s", (int)reply->n, (const char *)reply->p);
    return status;
}

/* Only SIGKILL ends a call into a mount that has no quorum. */
static _Noreturn void serve_connection(const struct pod_config *config, int fd)
{
    char *pods = str_printf("%s/pods", config->kubelet), bytes[4096];
    struct csi_service service = {config->node, pods, attach_publish, attach_unpublish, attach_measure, (void *)config};
    struct sigevent end = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGKILL};
    struct grpc_connection *connection = grpc_open(handle_and_log, &service);
    struct buf out = {0};
    timer_t timer;
    bool is_open = timer_create(CLOCK_MONOTONIC, &end, &timer) == 0 &&
                   timer_settime(timer, 0, &(struct itimerspec){.it_value.tv_sec = CONNECTION_S}, NULL) == 0;
    for (ssize_t n = 0; is_open; buf_clear(&out)) {
        is_open = grpc_exchange(connection, slice_of(bytes, (size_t)n), &out);
        is_open &= file_write_all(fd, out.p, out.n) == 0;
        is_open = is_open && (n = read(fd, bytes, sizeof bytes)) > 0;
    }
    _exit(EXIT_OK);
}

/* The kubelet registers the driver whenever this socket is created. */
static int listen_for_kubelet(const struct pod_config *config)
{
    struct sockaddr_un at = {.sun_family = AF_UNIX};
    const int n = snprintf(at.sun_path, sizeof at.sun_path, "%s/plugins_registry/" CSI_DRIVER ".sock", config->kubelet);
    if (n >= (int)sizeof at.sun_path) return -ENAMETOOLONG;
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const mode_t mask = umask(077);
    unlink(at.sun_path);
    const bool failed = fd < 0 || bind(fd, (struct sockaddr *)&at, sizeof at) || listen(fd, CONNECTIONS_MAX);
    umask(mask);
    return failed ? -errno : fd;
}

static void serve_kubelet(const struct pod_config *config)
{
    const char *problem = csi_libraries_load();
    const int listener = problem ? -1 : listen_for_kubelet(config);
    if (problem) _exit(fail(EXIT_FAILED, "%s", problem));
    if (listener < 0)
        _exit(fail(EXIT_FAILED, "cannot listen in %s/plugins_registry: %s; check the chart's value kubeletDirectory",
                   config->kubelet, err_text(listener)));
    for (unsigned running = 0;;) {
        const int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
        while (running && waitpid(-1, NULL, running < CONNECTIONS_MAX ? WNOHANG : 0) > 0) running--;
        const pid_t child = fd < 0 ? -1 : subprocess_fork(SIGKILL);
        if (child == 0) serve_connection(config, fd);
        if (child < 0) pause_ms(LOG_POLL_MS);
        if (fd >= 0) close(fd);
        running += child > 0;
    }
}

/* ---- names ---- */

/* A member's pod has a bind mount of the hosts file, so a rename could not replace it. */
static int overwrite(const char *path, struct slice contents)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    int err = fd < 0 ? -errno : file_write_all(fd, contents.p, contents.n);
    if (!err && ftruncate(fd, (off_t)contents.n)) err = -errno;
    if (fd >= 0) close(fd);
    return err;
}

static int replace(const char *path, struct slice contents) { return file_replace(path, contents, 0644); }

static char *update(const struct pod_config *config, const char *name, const json_t *nodes,
                    void (*derive)(const json_t *nodes, struct buf *out), int (*store)(const char *, struct slice))
{
    char *path = str_printf("%s%s", config->state, name);
    struct buf old = {0}, text = {0};
    derive(nodes, &text);
    const bool is_same = file_read(path, MIB, &old) == 0 && slice_eq(buf_slice(&old), buf_slice(&text));
    const int err = is_same ? 0 : store(path, buf_slice(&text));
    char *problem = err ? str_printf("cannot write %s: %s", path, err_text(err)) : NULL;
    buf_free(&old);
    buf_free(&text);
    free(path);
    return problem;
}

static void resolve_members(const struct pod_config *config)
{
    struct api_watch *watch = api_watch_new();
    api_watch_add(watch, "/api/v1/nodes", POD_LABEL);
    for (;;) {
        json_t *nodes = json_array();
        char *problem = child_list(KUBECTL_WORDS("get", "nodes", "-l", POD_LABEL, "-o", "json"), nodes);
        if (!problem) problem = update(config, "/etc/hosts", nodes, members_hosts, overwrite);
        if (!problem) problem = update(config, ATTACH_CLUSTER_FILE, nodes, members_addresses, replace);
        const bool repeats = problem;
        child_report("cannot update the members' addresses", problem);
        json_decref(nodes);
        while (!api_watch_wait(watch, repeats ? POD_PASS_MS : UINT64_MAX) && !repeats) continue;
    }
}

/* ---- the mounts ---- */

static void upgrade_mounts(const struct pod_config *config)
{
    while (!attach_upgrade(config)) pause_ms(UPGRADE_RETRY_MS);
    _exit(EXIT_OK);
}

/* Prints the complete lines after the offset, and returns the next one. The mount appends, so the file can be emptied.
 */
static off_t relay_log(int directory, const char *name, off_t offset)
{
    const int fd = openat(directory, name, O_RDWR | O_CLOEXEC);
    FILE *log = fd < 0 ? NULL : fdopen(fd, "r");
    struct stat st;
    char *line = NULL;
    size_t size = 0;
    if (!log) return offset;
    if (fstat(fd, &st) == 0 && fseeko(log, offset = st.st_size < offset ? 0 : offset, SEEK_SET) == 0) {
        for (ssize_t n; (n = getline(&line, &size, log)) > 0 && line[n - 1] == '\n'; offset += n)
            printf("%s: %s", name, line);
        const bool is_spent = offset >= LOG_MAX || (offset && time(NULL) - st.st_mtime > LOG_KEEP_S);
        if (is_spent && ftruncate(fd, 0) == 0) offset = 0;
    }
    free(line);
    fclose(log);
    return offset;
}

static void relay_logs(const struct pod_config *config)
{
    char *path = str_printf("%s/log", config->state);
    json_t *offsets = json_object();
    for (;; pause_ms(LOG_POLL_MS)) {
        LISTING(logs, path);
        while (listing_next(&logs)) {
            if (!driver_name_is_valid(logs.name)) continue;
            const off_t offset = json_integer_value(json_object_get(offsets, logs.name));
            json_object_set_new(offsets, logs.name, json_integer(relay_log(logs.fd, logs.name, offset)));
        }
        fflush(stdout);
    }
}

/* ---- the agent ---- */

static void exit_at_once(int signum) { _exit(EXIT_OK); }

/* The installation comes first, so that it does not copy the libraries that the children load. */
int pod_agent(const struct pod_config *config)
{
    static void (*const children[])(const struct pod_config *) = {resolve_members, serve_kubelet, relay_logs,
                                                                  upgrade_mounts};
    char *problem = host_install(config->state);
    if (problem) fail(EXIT_FAILED, "%s", problem);
    free(problem);
    if (problem) return EXIT_FAILED;
    for (size_t i = 0; i < sizeof children / sizeof *children; i++) {
        const pid_t child = subprocess_fork(SIGKILL);
        if (child < 0) return fail(EXIT_FAILED, "cannot start a process: %s", err_text(-errno));
        if (child == 0) children[i](config);
    }
    signal(SIGTERM, exit_at_once);
    int status = 0;
    while (wait(&status) > 0 && status == 0) continue;
    return fail(EXIT_FAILED, "a process of the agent has failed");
}
