/* http.c - see http.h.
 *
 * A request that waits for its response is suspended. The library does not watch such a connection, so a second epoll
 * set reports the clients that have left. */
#include "admin/monitor/http.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "admin/monitor/http_linger.h"
#include "admin/monitor/libmicrohttpd.h"
#include "base/format.h"

#define PLAIN_TEXT     "text/plain; charset=utf-8"
#define BRIEF_SECONDS  2U /* the timeout of a connection whose client has left */
#define DEPARTURES_MAX 64
#define STOP_RUNS      3
#define TOO_MANY_TEXT  "This server has too many connections. Close idle ones, or use fewer clients at a time.\n"

struct http {
    struct clock *clock;
    struct http_service service;
    void *arg;
    struct MHD_Daemon *daemon;
    struct io_watch *watch, *departure_watch;
    int departures; /* an epoll set */
    struct http_linger *linger;
    struct timer timer;
    struct list suspended;
    struct list strangers; /* connections that are not trusted, the oldest first */
    unsigned stranger_count, trusted_count;
    bool has_resumed; /* since the start of the last run */
    bool is_stopping;
};

enum phase {
    PHASE_IDLE,    /* The service knows no request. */
    PHASE_READING, /* It has seen begin(). */
    PHASE_WAITING, /* It has the whole request. */
};

struct connection {
    struct http_exchange exchange;
    struct http *http;
    struct MHD_Connection *mhd;
    struct list link;          /* in http.suspended */
    struct list stranger_link; /* in http.strangers */
    int fd;
    enum phase phase;
    char *target;
    bool is_surplus, is_trusted, has_left;
    bool has_unread_body;
    unsigned status;               /* of the response, or 0 */
    struct MHD_Response *response; /* until it is queued; NULL also if there was no memory for it */
    struct slice body;
};

static struct connection *connection_of(struct MHD_Connection *mhd)
{
    return microhttpd.get_connection_info(mhd, MHD_CONNECTION_INFO_SOCKET_CONTEXT)->socket_context;
}

static void suspend(struct connection *c)
{
    list_push_back(&c->http->suspended, &c->link);
    microhttpd.suspend_connection(c->mhd);
}

static void resume(struct connection *c)
{
    if (list_empty(&c->link)) return;
    list_remove(&c->link);
    microhttpd.resume_connection(c->mhd);
    c->http->has_resumed = true;
    clock_arm(c->http->clock, &c->http->timer, 0);
}

static void remove_stranger(struct connection *c)
{
    c->http->stranger_count -= !list_empty(&c->stranger_link);
    list_remove(&c->stranger_link);
}

/* ---- requests ---- */

const char *http_header(const struct http_exchange *x, const char *name)
{
    const struct connection *c = container_of(x, struct connection, exchange);
    const char *value = microhttpd.lookup_connection_value(c->mhd, MHD_HEADER_KIND, name);
    return value ? value : "";
}

void http_trust(struct http_exchange *x)
{
    struct connection *c = container_of(x, struct connection, exchange);
    struct http *h = c->http;
    if (c->is_trusted) return;
    c->is_surplus = h->trusted_count == h->service.connections_max;
    if (c->is_surplus) return;
    if (!c->has_left) microhttpd.set_connection_option(c->mhd, MHD_CONNECTION_OPTION_TIMEOUT, h->service.idle_seconds);
    c->is_trusted = true;
    h->trusted_count++;
    remove_stranger(c);
}

void http_respond(struct http_exchange *x, const struct http_response *response)
{
    struct connection *c = container_of(x, struct connection, exchange);
    check(!c->status && response->status);
    c->status = response->status;
    c->body = response->body;
    c->response = microhttpd.create_response_from_buffer(c->body.n, (void *)c->body.p, MHD_RESPMEM_PERSISTENT);
    resume(c);
    if (!c->response) return;
    const char *type = response->content_type;
    microhttpd.add_response_header(c->response, "Content-Type", type ? type : PLAIN_TEXT);
    microhttpd.add_response_header(c->response, "X-Content-Type-Options", "nosniff");
    microhttpd.add_response_header(c->response, "Cache-Control", "no-store");
    for (const struct http_header *header = response->headers; header && header->name; header++)
        microhttpd.add_response_header(c->response, header->name, header->value);
}

static enum MHD_Result queue_response(struct connection *c)
{
    if (!c->response) return MHD_NO;
    enum MHD_Result result = microhttpd.queue_response(c->mhd, c->status, c->response);
    microhttpd.destroy_response(c->response);
    c->response = NULL;
    return result;
}

/* The library cannot respond in the middle of a body, and a chunked one need never end. */
static enum MHD_Result interrupt_body(struct connection *c)
{
    struct buf text = {0};
    buf_printf(&text, "HTTP/1.1 %u %s\r\nConnection: close\r\nContent-Type: %s\r\nContent-Length: %zu\r\n\r\n",
               c->status, microhttpd.get_reason_phrase_for(c->status), PLAIN_TEXT, c->body.n);
    put_bytes(&text, c->body);
    send(c->fd, text.p, text.n, MSG_NOSIGNAL | MSG_DONTWAIT);
    buf_free(&text);
    return MHD_NO;
}

static void begin(struct connection *c, const char *method, const char *path)
{
    struct http_exchange *x = &c->exchange;
    *x = (struct http_exchange){.method = method, .target = c->target, .path = path};
    bool is_chunked = http_header(x, "Transfer-Encoding")[0] != '\0';
    x->length = is_chunked ? 0 : strtoull(http_header(x, "Content-Length"), NULL, 10);
    c->has_unread_body = is_chunked || x->length;
    c->phase = PHASE_READING;
    c->http->service.begin(c->http->arg, x);
    if (c->is_surplus && !c->status)
        http_respond(x, &(struct http_response){.status = HTTP_TOO_MANY, .body = slice_str(TOO_MANY_TEXT)});
    free(c->target);
    x->target = c->target = NULL;
}

/* A client that has left looks like one that has only closed its own direction, and still awaits the response. */
static bool is_unwanted(const struct connection *c)
{
    return c->http->is_stopping || (c->has_left && c->exchange.is_droppable);
}

/* The library calls this after the headers, for each part of the body, after the body, and after each resumption. A
 * response to the first call ends the connection. */
static enum MHD_Result on_request(void *arg, struct MHD_Connection *mhd, const char *path, const char *method,
                                  const char *version, const char *part, size_t *part_size, void **state)
{
    struct connection *c = *state;
    const struct http_service *service = &c->http->service;
    if (c->phase == PHASE_IDLE) {
        begin(c, method, path);
        if (c->status && (c->has_unread_body || c->is_surplus)) return queue_response(c);
        if (service->run) return MHD_YES;
        c->phase = PHASE_WAITING;
    } else if (*part_size) {
        if (!service->data) return MHD_NO;
        service->data(&c->exchange, slice_of(part, *part_size));
        *part_size = 0;
        return c->status ? interrupt_body(c) : MHD_YES;
    } else if (c->phase == PHASE_READING) {
        c->phase = PHASE_WAITING;
        c->has_unread_body = false;
        if (!c->status) service->run(&c->exchange);
    }
    if (c->status) return queue_response(c);
    if (is_unwanted(c)) return MHD_NO;
    suspend(c);
    return MHD_YES;
}

static void end_request(struct connection *c)
{
    check(list_empty(&c->link));
    if (c->response) microhttpd.destroy_response(c->response);
    if (c->phase != PHASE_IDLE) c->http->service.end(&c->exchange);
    free(c->target);
    c->target = NULL;
    c->response = NULL;
    c->status = 0;
    c->phase = PHASE_IDLE;
}

/* This is the library's only view of the target before it is decoded. The result becomes the request's state. */
static void *on_target(void *arg, const char *target, struct MHD_Connection *mhd)
{
    struct connection *c = connection_of(mhd);
    end_request(c);
    c->target = str_printf("%s", target ? target : "");
    return c;
}

static void on_completed(void *arg, struct MHD_Connection *mhd, void **state, enum MHD_RequestTerminationCode code)
{
    if (*state) end_request(*state);
}

/* ---- connections ---- */

/* Half of the spare connections stay free, because the library closes the evicted one only later. */
static void make_room(struct http *h)
{
    const struct http_service *s = &h->service;
    if (!s->connections_spare || h->trusted_count + h->stranger_count < s->connections_max + s->connections_spare / 2)
        return;
    check(h->stranger_count > 0);
    struct connection *oldest = container_of(h->strangers.next, struct connection, stranger_link);
    remove_stranger(oldest);
    shutdown(oldest->fd, SHUT_RDWR);
}

static struct connection *open_connection(struct http *h, struct MHD_Connection *mhd)
{
    struct connection *c = xmalloc(sizeof *c);
    *c = (struct connection){.http = h, .mhd = mhd};
    c->fd = microhttpd.get_connection_info(mhd, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
    list_init(&c->link);
    make_room(h);
    list_push_back(&h->strangers, &c->stranger_link);
    h->stranger_count++;
    microhttpd.set_connection_option(mhd, MHD_CONNECTION_OPTION_TIMEOUT, h->service.untrusted_seconds);
    /* If this fails, a request ends only with its response. */
    struct epoll_event event = {.events = EPOLLRDHUP | EPOLLONESHOT, .data.ptr = c};
    epoll_ctl(h->departures, EPOLL_CTL_ADD, c->fd, &event);
    return c;
}

static void close_connection(struct connection *c)
{
    struct http *h = c->http;
    end_request(c);
    epoll_ctl(h->departures, EPOLL_CTL_DEL, c->fd, NULL);
    if (c->has_unread_body && h->service.data) http_linger_add(h->linger, c->fd);
    h->trusted_count -= c->is_trusted;
    remove_stranger(c);
    free(c);
}

static void on_connection(void *arg, struct MHD_Connection *mhd, void **context,
                          enum MHD_ConnectionNotificationCode code)
{
    if (code == MHD_CONNECTION_NOTIFY_STARTED)
        *context = open_connection(arg, mhd);
    else
        close_connection(*context);
}

/* The library also overlooks the end of a connection if it arrives together with data, so the timeout must end it. */
static void on_departures(void *arg)
{
    struct http *h = arg;
    struct epoll_event events[DEPARTURES_MAX];
    int count = epoll_wait(h->departures, events, DEPARTURES_MAX, 0);
    for (int i = 0; i < count; i++) {
        struct connection *c = events[i].data.ptr;
        c->has_left = true;
        microhttpd.set_connection_option(c->mhd, MHD_CONNECTION_OPTION_TIMEOUT, BRIEF_SECONDS);
        if (!list_empty(&c->link) && is_unwanted(c)) resume(c);
    }
    clock_arm(h->clock, &h->timer, 0);
}

/* ---- the loop ---- */

static bool is_full(const struct http *h)
{
    unsigned count = microhttpd.get_daemon_info(h->daemon, MHD_DAEMON_INFO_CURRENT_CONNECTIONS)->num_connections;
    return count >= h->service.connections_max + h->service.connections_spare;
}

static void run(void *arg)
{
    struct http *h = arg;
    MHD_UNSIGNED_LONG_LONG ms = 0;
    bool was_full = is_full(h);
    h->has_resumed = false;
    microhttpd.run(h->daemon);
    /* At its limit the library stops watching the listener, and only another run makes it watch again. */
    bool is_due = h->has_resumed || (was_full && !is_full(h));
    if (is_due || microhttpd.get_timeout(h->daemon, &ms) == MHD_YES)
        clock_arm(h->clock, &h->timer, clock_now(h->clock) + max_u64(ms * NS_PER_MS, h->service.pause_ns));
}

static void on_timer(struct timer *timer) { run(timer->arg); }

static struct MHD_Daemon *start_daemon(struct http *h, int listener)
{
    const struct http_service *s = &h->service;
    return microhttpd.start_daemon(
        MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME, 0, NULL, NULL, on_request, h, MHD_OPTION_LISTEN_SOCKET, listener,
        MHD_OPTION_CONNECTION_LIMIT, s->connections_max + s->connections_spare, MHD_OPTION_PER_IP_CONNECTION_LIMIT,
        s->per_host_max, MHD_OPTION_CONNECTION_TIMEOUT, s->idle_seconds, MHD_OPTION_CONNECTION_MEMORY_LIMIT,
        s->connection_bytes, MHD_OPTION_URI_LOG_CALLBACK, on_target, h, MHD_OPTION_NOTIFY_COMPLETED, on_completed, h,
        MHD_OPTION_NOTIFY_CONNECTION, on_connection, h, MHD_OPTION_END);
}

struct http *http_start(struct io_loop *loop, int listener, const struct http_service *service, void *arg)
{
    check(listener >= 0 && !service->data == !service->run);
    struct http *h = xmalloc(sizeof *h);
    *h = (struct http){.clock = io_clock(loop), .service = *service, .arg = arg, .timer = {.fire = on_timer, .arg = h}};
    list_init(&h->suspended);
    list_init(&h->strangers);
    h->departures = epoll_create1(EPOLL_CLOEXEC);
    h->daemon = h->departures < 0 ? NULL : start_daemon(h, listener);
    if (!h->daemon) {
        close(h->departures < 0 ? listener : h->departures);
        free(h);
        return NULL;
    }
    h->linger = http_linger_new(loop);
    h->watch =
        io_watch_readable(loop, microhttpd.get_daemon_info(h->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd, run, h);
    h->departure_watch = io_watch_readable(loop, h->departures, on_departures, h);
    check(h->watch && h->departure_watch);
    return h;
}

void http_stop(struct http *h)
{
    h->is_stopping = true;
    /* The library aborts if it is stopped with suspended connections. */
    while (!list_empty(&h->suspended)) resume(container_of(h->suspended.next, struct connection, link));
    for (int i = 0; i < STOP_RUNS; i++) microhttpd.run(h->daemon);
    io_watch_stop(h->watch);
    io_watch_stop(h->departure_watch);
    microhttpd.stop_daemon(h->daemon);
    clock_disarm(h->clock, &h->timer);
    http_linger_free(h->linger);
    close(h->departures);
    free(h);
}
