/* plugin.c - `quorumfs volume-plugin`: serves driver.h over HTTP on a unix socket, one call at a time. */
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#include "cluster/identity.h"
#include "monitor/libmicrohttpd.h"
#include "cli/options.h"
#include "cli/volume/driver.h"

#define DEFAULT_SOCKET "/run/docker/plugins/quorumfs.sock"
#define TIMEOUT_MS     20000u
#define BODY_MAX       ((size_t)64 * KIB)
#define IDLE_SECONDS   120u

struct args {
    struct driver driver;
    const char *socket;
};

#define FIELD(member) OPTION_FIELD(struct args, member)

static const struct option_row options[] = {
    {"--socket PATH", OPTION_PATH, FIELD(socket), "where to listen (default " DEFAULT_SOCKET ")"},
    OPTION_IDENTITY,
    {"--timeout TIME", OPTION_TIME, FIELD(driver.timeout_ms), "how long to wait for the cluster (default 20s)"},
    {0},
};

static const struct command_line command_line = {
    .name = "volume-plugin",
    .usage = "usage: quorumfs volume-plugin DIR [OPTIONS]\n"
             "\n"
             "Serves the volume plugin protocol of Docker, Swarm and Podman. Each volume is a directory in DIR,\n"
             "which is an absolute path inside a mount of the cluster.\n",
    .options = options,
    .operands = 1,
};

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

static enum MHD_Result answer(const struct driver *driver, struct MHD_Connection *c, const char *call,
                              const struct buf *body)
{
    json_t *request = body->n ? json_loadb((const char *)body->p, body->n, 0, NULL) : NULL;
    json_t *reply = driver_call(driver, call, request);
    json_decref(request);
    if (!reply) return respond(c, MHD_HTTP_NOT_FOUND, json_pack("{ss}", "Err", "unknown call"));
    return respond(c, json_object_get(reply, "Err") ? MHD_HTTP_INTERNAL_SERVER_ERROR : MHD_HTTP_OK, reply);
}

/* The library calls this for the headers, for each part of the body, and at the end. */
static enum MHD_Result on_request(void *driver, struct MHD_Connection *c, const char *path, const char *method,
                                  const char *version, const char *upload, size_t *upload_size, void **state)
{
    struct buf *body = *state;
    if (strcmp(method, "POST") != 0)
        return respond(c, MHD_HTTP_METHOD_NOT_ALLOWED, json_pack("{ss}", "Err", "every call is a POST"));
    if (!body) {
        *state = xcalloc(1, sizeof *body);
        return MHD_YES;
    }
    if (*upload_size == 0) return answer(driver, c, path, body);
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

static void make_parents(const char *path)
{
    char dir[PATH_MAX];
    for (const char *slash = path; (slash = strchr(slash + 1, '/'));) {
        snprintf(dir, sizeof dir, "%.*s", (int)(slash - path), path);
        mkdir(dir, 0755);
    }
}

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
    make_parents(path);
    if (is_abandoned(&address)) unlink(path);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return -errno;
    mode_t mask = umask(0177);
    int err = bind(fd, (const struct sockaddr *)&address, sizeof address) || listen(fd, SOMAXCONN) ? -errno : 0;
    umask(mask);
    if (err) close(fd);
    return err ? err : fd;
}

static void run_until_signal(struct MHD_Daemon *daemon)
{
    sigset_t signals;
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGINT);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    struct pollfd fds[] = {
        {.fd = signalfd(-1, &signals, SFD_CLOEXEC), .events = POLLIN},
        {.fd = microhttpd.get_daemon_info(daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd, .events = POLLIN},
    };
    check(fds[0].fd >= 0);
    while (!fds[0].revents) {
        MHD_UNSIGNED_LONG_LONG ms;
        microhttpd.run(daemon);
        poll(fds, 2, microhttpd.get_timeout(daemon, &ms) == MHD_YES ? (int)ms : -1);
    }
    close(fds[0].fd);
}

static int serve(struct args *a)
{
    int fd = listen_at(a->socket);
    if (fd < 0) return fail(EXIT_FAILED, "cannot listen at %s: %s", a->socket, err_text(fd));
    struct MHD_Daemon *daemon = microhttpd.start_daemon(
        MHD_USE_EPOLL, 0, NULL, NULL, on_request, &a->driver, MHD_OPTION_LISTEN_SOCKET, fd, MHD_OPTION_NOTIFY_COMPLETED,
        on_completed, NULL, MHD_OPTION_CONNECTION_TIMEOUT, IDLE_SECONDS, MHD_OPTION_END);
    if (daemon) {
        run_until_signal(daemon);
        microhttpd.stop_daemon(daemon);
    }
    unlink(a->socket);
    return daemon ? EXIT_OK : fail(EXIT_FAILED, "libmicrohttpd failed to start");
}

int cmd_volume_plugin(int argc, char **argv)
{
    struct args a = {.driver.timeout_ms = TIMEOUT_MS, .socket = DEFAULT_SOCKET};
    struct parsed_line parsed;
    struct identity self;
    int code = options_parse(&command_line, argc, argv, &a, &parsed);
    if (code) return code;
    char *directory = parsed.count ? parsed.operands[0] : NULL;
    json_t *text = directory && directory[0] == '/' ? json_string(directory) : NULL;
    if (!text)
        return usage_error("volume-plugin", "DIR must be an absolute path in UTF-8, such as /mnt/quorumfs/volumes");
    json_decref(text);
    for (size_t n = strlen(directory); n > 1 && directory[n - 1] == '/'; n--) directory[n - 1] = '\0';
    a.driver.directory = directory;
    code = cli_identity(&self);
    if (code) return code;
    const char *problem = microhttpd_load();
    return problem ? fail(EXIT_FAILED, "%s", problem) : serve(&a);
}
