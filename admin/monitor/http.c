/* http.c - a read-only HTTP server that runs on the event loop. */
#include "admin/monitor/http.h"

#include <netdb.h>
#include <stdlib.h>
#include <unistd.h>

#include "admin/client/cluster.h"
#include "admin/monitor/libmicrohttpd.h"

#define CONNECTIONS_MAX          128u
#define CONNECTIONS_PER_HOST_MAX 32u
#define IDLE_SECONDS             10u
#define CONTENT_POLICY           "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:"

struct http {
    struct clock *clock;
    struct MHD_Daemon *daemon;
    struct io_watch *watch;
    struct timer timer;
    struct MHD_Connection *suspended[CONNECTIONS_MAX];
    unsigned nsuspended;
    http_handler *handler;
    void *arg;
};

/* ---- listening ---- */

static bool split_address(const char *addr, struct address *out)
{
    return address_parse(addr, out) && address_host_part(addr).n && addr[1] != ']' &&
           strspn(out->port, "0") < strlen(out->port);
}

bool http_address_valid(const char *addr) { return split_address(addr, &(struct address){0}); }

static int listen_on(const struct addrinfo *a)
{
    int on = 1, off = 0, fd = socket(a->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) return -errno;
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (a->ai_family == AF_INET6) setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    if (bind(fd, a->ai_addr, a->ai_addrlen) == 0 && listen(fd, SOMAXCONN) == 0) return fd;
    int err = -errno;
    close(fd);
    return err;
}

/* A name with several addresses stands for its first IPv4 address, if it has one. */
static int listen_on_host(const char *host, const char *port, const char **why)
{
    struct addrinfo *list, hints = {.ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV};
    int err = getaddrinfo(host, port, &hints, &list);
    if (err) {
        *why = gai_strerror(err);
        return -1;
    }
    const struct addrinfo *ipv4 = list;
    while (ipv4->ai_next && ipv4->ai_family != AF_INET) ipv4 = ipv4->ai_next;
    int fd = listen_on(ipv4->ai_family == AF_INET ? ipv4 : list);
    freeaddrinfo(list);
    if (fd < 0) *why = err_text(fd);
    return fd;
}

/* "*" means all addresses of both families, or only those of IPv4 on a machine without IPv6. */
static int open_listener(const char *addr, const char **why)
{
    struct address a;
    if (!split_address(addr, &a)) {
        *why = gai_strerror(EAI_NONAME);
        return -1;
    }
    if (a.host[0]) return listen_on_host(a.host, a.port, why);
    int fd = listen_on_host("::", a.port, why);
    return fd == -EAFNOSUPPORT || fd == -EADDRNOTAVAIL ? listen_on_host("0.0.0.0", a.port, why) : fd;
}

/* ---- requests ---- */

static enum MHD_Result respond(struct MHD_Connection *c, enum http_status status, const char *type, struct slice body)
{
    struct MHD_Response *response =
        microhttpd.create_response_from_buffer(body.n, (void *)body.p, MHD_RESPMEM_MUST_COPY);
    if (!response) return MHD_NO;
    microhttpd.add_response_header(response, "Content-Type", type ? type : "text/plain; charset=utf-8");
    microhttpd.add_response_header(response, "Content-Security-Policy", CONTENT_POLICY);
    microhttpd.add_response_header(response, "X-Content-Type-Options", "nosniff");
    microhttpd.add_response_header(response, "Cache-Control", "no-store");
    if (status == HTTP_BAD_METHOD) microhttpd.add_response_header(response, "Allow", "GET, HEAD");
    enum MHD_Result result = microhttpd.queue_response(c, status, response);
    microhttpd.destroy_response(response);
    return result;
}

static enum MHD_Result suspend(struct http *h, struct MHD_Connection *c)
{
    if (h->nsuspended == CONNECTIONS_MAX) return MHD_NO;
    h->suspended[h->nsuspended++] = c;
    microhttpd.suspend_connection(c);
    return MHD_YES;
}

static enum MHD_Result on_request(void *arg, struct MHD_Connection *c, const char *path, const char *method,
                                  const char *version, const char *upload, size_t *upload_size, void **state)
{
    struct http *h = arg;
    if (strcmp(method, "GET") != 0 && strcmp(method, "HEAD") != 0)
        return respond(c, HTTP_BAD_METHOD, NULL, slice_str("This server is read-only.\n"));
    if (*upload_size) return MHD_NO;
    char *body = NULL;
    size_t size = 0;
    struct http_request request = {.path = path, .resumed = *state != NULL, .body = open_memstream(&body, &size)};
    if (!request.body) return MHD_NO;
    *state = h;
    enum http_status status = h->handler(h->arg, &request);
    enum MHD_Result result = MHD_NO;
    if (fclose(request.body) == 0)
        result = status == HTTP_LATER ? suspend(h, c) : respond(c, status, request.content_type, slice_of(body, size));
    free(body);
    return result;
}

/* ---- the loop ---- */

static unsigned count_connections(const struct http *h)
{
    return microhttpd.get_daemon_info(h->daemon, MHD_DAEMON_INFO_CURRENT_CONNECTIONS)->num_connections;
}

static void run(void *arg)
{
    struct http *h = arg;
    MHD_UNSIGNED_LONG_LONG ms = 0;
    bool was_full = count_connections(h) >= CONNECTIONS_MAX;
    microhttpd.run(h->daemon);
    /* At its limit the library stops watching the listener, and only another run makes it watch again. */
    bool reopen = was_full && count_connections(h) < CONNECTIONS_MAX;
    /* The delay of at least 1 ms keeps a busy HTTP client from starving the rest of the loop. */
    if (reopen || microhttpd.get_timeout(h->daemon, &ms) == MHD_YES)
        clock_arm(h->clock, &h->timer, clock_now(h->clock) + max_u64(ms, 1) * NS_PER_MS);
}

static void on_timer(struct timer *timer) { run(timer->arg); }

struct http *http_start(struct io_loop *loop, const char *addr, http_handler *handler, void *arg, const char **why)
{
    int fd = open_listener(addr, why);
    if (fd < 0) return NULL;
    struct http *h = xmalloc(sizeof *h);
    *h = (struct http){.clock = io_clock(loop), .timer = {.fire = on_timer, .arg = h}, .handler = handler, .arg = arg};
    h->daemon = microhttpd.start_daemon(MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME, 0, NULL, NULL, on_request, h,
                                        MHD_OPTION_LISTEN_SOCKET, fd, MHD_OPTION_CONNECTION_LIMIT, CONNECTIONS_MAX,
                                        MHD_OPTION_PER_IP_CONNECTION_LIMIT, CONNECTIONS_PER_HOST_MAX,
                                        MHD_OPTION_CONNECTION_TIMEOUT, IDLE_SECONDS, MHD_OPTION_END);
    if (!h->daemon) {
        *why = "libmicrohttpd failed to start";
        free(h);
        return NULL;
    }
    h->watch =
        io_watch_readable(loop, microhttpd.get_daemon_info(h->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd, run, h);
    check(h->watch);
    return h;
}

void http_resume(struct http *h)
{
    while (h->nsuspended) microhttpd.resume_connection(h->suspended[--h->nsuspended]);
    clock_arm(h->clock, &h->timer, 0);
}

void http_stop(struct http *h)
{
    http_resume(h); /* The library aborts if it is stopped with suspended connections. */
    clock_disarm(h->clock, &h->timer);
    io_watch_stop(h->watch);
    microhttpd.stop_daemon(h->daemon);
    free(h);
}
