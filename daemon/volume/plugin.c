/* plugin.c - see plugin.h. */
#include "daemon/volume/plugin.h"

#include <libgen.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "admin/client/cluster.h"
#include "admin/monitor/libmicrohttpd.h"
#include "base/format.h"
#include "daemon/volume/attempt.h"
#include "util/file.h"

#define INHERITED_FD 3 /* see sd_listen_fds(3) */
#define BODY_MAX     ((size_t)64 * KIB)
#define IDLE_SECONDS 120u

enum { RETRY_SECONDS_MAX = 60 };

/* ---- requests ---- */

static enum MHD_Result respond(struct MHD_Connection *c, unsigned status, json_t *reply)
{
    char *text = json_dumps(reply, JSON_COMPACT);
    json_decref(reply);
    check(text);
    struct MHD_Response *response = microhttpd.create_response_from_buffer(strlen(text), text, MHD_RESPMEM_MUST_COPY);
    free(text);
    if (!response) return MHD_NO;
    microhttpd.add_response_header(response, "Content-Type", "application/vnd.docker.plugins.v1+json");
    enum MHD_Result result = microhttpd.queue_response(c, status, response);
    microhttpd.destroy_response(response);
    return result;
}

static struct own_mounts_caller caller_of(struct MHD_Connection *c)
{
    const int fd = microhttpd.get_connection_info(c, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
    struct ucred peer;
    const pid_t pid = getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer}) ? 0 : peer.pid;
    return (struct own_mounts_caller){.pid = pid, .connection = fd};
}

static enum MHD_Result answer(struct protocol *protocol, struct MHD_Connection *c, const char *call,
                              const struct buf *body)
{
    json_t *request = body->n ? json_loadb((const char *)body->p, body->n, 0, NULL) : NULL;
    json_t *reply = protocol_call(protocol, caller_of(c), call, request);
    json_decref(request);
    if (!reply) return respond(c, MHD_HTTP_NOT_FOUND, json_pack("{ss}", "Err", "unknown call"));
    return respond(c, json_object_get(reply, "Err") ? MHD_HTTP_INTERNAL_SERVER_ERROR : MHD_HTTP_OK, reply);
}

/* The library calls this for the headers, for each part of the body, and at the end. */
static enum MHD_Result on_request(void *protocol, struct MHD_Connection *c, const char *path, const char *method,
                                  const char *version, const char *upload, size_t *upload_size, void **state)
{
    struct buf *body = *state;
    if (strcmp(method, "POST") != 0)
        return respond(c, MHD_HTTP_METHOD_NOT_ALLOWED, json_pack("{ss}", "Err", "every call is a POST"));
    if (!body) {
        *state = xcalloc(1, sizeof *body);
        return MHD_YES;
    }
    if (*upload_size == 0) return answer(protocol, c, path, body);
    if (body->n + *upload_size > BODY_MAX) return MHD_NO;
    buf_append(body, upload, *upload_size);
    *upload_size = 0;
    return MHD_YES;
}

static void on_completed(void *arg, struct MHD_Connection *c, void **state, enum MHD_RequestTerminationCode why)
{
    if (*state) buf_free(*state);
    free(*state);
}

/* ---- the socket ---- */

static bool is_abandoned(const struct sockaddr_un *address)
{
    struct stat st;
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    bool refused = connect(fd, (const struct sockaddr *)address, sizeof *address) && errno == ECONNREFUSED;
    close(fd);
    return refused && lstat(address->sun_path, &st) == 0 && S_ISSOCK(st.st_mode);
}

/* Only the owner may connect, because a caller acts with the plugin's identity. */
static int listen_at(const char *path)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (strlen(path) >= sizeof address.sun_path) return -ENAMETOOLONG;
    memcpy(address.sun_path, path, strlen(path));
    char *copy = str_printf("%s", path);
    file_make_directories(dirname(copy), 0755, 0755);
    free(copy);
    if (is_abandoned(&address)) unlink(path);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return -errno;
    mode_t mask = umask(0177);
    int err = bind(fd, (const struct sockaddr *)&address, sizeof address) || listen(fd, SOMAXCONN) ? -errno : 0;
    umask(mask);
    if (err) close(fd);
    return err ? err : fd;
}

/* systemd keeps the socket open while the plugin restarts, because Docker overlooks a plugin that has none. */
static bool inherits_socket(const char *path)
{
    struct sockaddr_un address = {0};
    socklen_t length = sizeof address - 1;
    const char *owner = getenv("LISTEN_PID");
    return owner && strtol(owner, NULL, 10) == getpid() &&
           getsockname(INHERITED_FD, (struct sockaddr *)&address, &length) == 0 && address.sun_family == AF_UNIX &&
           strcmp(address.sun_path, path) == 0;
}

/* An earlier release has left the directory open. This has its own thread, because the cluster may be away. The thread
 * must not use the driver itself, or the child of a concurrent call would inherit locks that nobody releases. */
static void *protect_directory(void *arg)
{
    const struct driver *driver = arg;
    for (unsigned seconds = 1;; seconds = (unsigned)min_u64(2 * (uint64_t)seconds, RETRY_SECONDS_MAX)) {
        const struct attempt result = attempt_call(driver, DRIVER_PROTECT, NULL, driver->timeout_ms);
        json_decref(result.reply);
        if (result.outcome != DRIVER_UNMOUNTED && result.outcome != DRIVER_SILENT) return NULL;
        sleep(seconds);
    }
}

/* It does not wait for the calls in progress, which can take minutes. The engine repeats them. */
int plugin_serve(struct plugin_config *a)
{
    sigset_t signals;
    const struct timespec period = {.tv_sec = OWN_MOUNTS_SWEEP_S};
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGINT);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    json_object_seed(0);
    bool inherited = inherits_socket(a->socket);
    int fd = inherited ? INHERITED_FD : listen_at(a->socket);
    if (fd < 0) return fail(EXIT_FAILED, "cannot listen at %s: %s", a->socket, err_text(fd));
    protocol_start(&a->protocol);
    struct MHD_Daemon *daemon =
        microhttpd.start_daemon(MHD_USE_POLL_INTERNAL_THREAD | MHD_USE_THREAD_PER_CONNECTION, 0, NULL, NULL, on_request,
                                &a->protocol, MHD_OPTION_LISTEN_SOCKET, fd, MHD_OPTION_NOTIFY_COMPLETED, on_completed,
                                NULL, MHD_OPTION_CONNECTION_TIMEOUT, IDLE_SECONDS, MHD_OPTION_END);
    pthread_t protector;
    if (daemon && pthread_create(&protector, NULL, protect_directory, &a->protocol.driver) == 0)
        pthread_detach(protector);
    while (daemon && sigtimedwait(&signals, NULL, &period) < 0) protocol_sweep(&a->protocol);
    protocol_stop(&a->protocol);
    if (!inherited) unlink(a->socket);
    if (!daemon) return fail(EXIT_FAILED, "libmicrohttpd failed to start");
    _exit(EXIT_OK);
}
