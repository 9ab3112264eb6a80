/* api_watch.c - see api_watch.h. */
#include "daemon/volume/api_watch.h"

#include <poll.h>
#include <signal.h>
#include <stdlib.h>

#include "admin/client/cluster.h"
#include "base/format.h"
#include "daemon/volume/attempt.h"
#include "daemon/volume/objects.h"
#include "io/tls/long_poll.h"
#include "util/file.h"

#define ACCOUNT      "/var/run/secrets/kubernetes.io/serviceaccount"
#define STREAMS_MAX  8U
#define LIFETIME_MS  600000U /* of a connection, in case something on its path has stopped passing events on */
#define UNDEFINED_MS 30000U  /* between attempts to watch an unknown kind */
#define GATHER_MS    100U    /* for the further events of one change */
#define GAP_MS       1000U   /* between two reports, so that a busy Kubernetes does not keep the caller busy */
#define HTTP_UNKNOWN 404

struct stream {
    char *target;
    int status;                  /* of the latest request */
    struct io_long_poll *events; /* NULL while it is closed */
    uint64_t retry_at;           /* if its kind is unknown */
    struct buf unread;           /* the start of the next event */
    json_t *nodes;               /* for api_watch_is_news() */
};

struct api_watch {
    struct stream streams[STREAMS_MAX];
    unsigned n;
    uint64_t renew_at, reported_at;
};

struct api_watch *api_watch_new(void)
{
    signal(SIGPIPE, SIG_IGN);
    return xcalloc(1, sizeof(struct api_watch));
}

/* Any starting point will do, since all later changes follow. With an older etcd, a watch from the newest one times
 * out. */
void api_watch_add(struct api_watch *watch, const char *collection, const char *selector)
{
    check(watch->n < STREAMS_MAX);
    watch->streams[watch->n++].target = str_printf("%s?watch=1&resourceVersion=0&timeoutSeconds=%u&labelSelector=%s",
                                                   collection, 2 * LIFETIME_MS / 1000, selector ? selector : "");
}

static void close_stream(struct stream *s)
{
    io_long_poll_close(s->events);
    s->events = NULL;
    buf_free(&s->unread);
    json_decref(s->nodes);
    s->nodes = NULL;
}

void api_watch_free(struct api_watch *watch)
{
    for (unsigned i = 0; watch && i < watch->n; i++) {
        close_stream(&watch->streams[i]);
        free(watch->streams[i].target);
    }
    free(watch);
}

/* ---- connecting ---- */

/* Returns the status of HTTP, or 0. The kubelet replaces the account's files, so each connection reads them again. */
static int open_stream(struct stream *s)
{
    char *token = file_read_text(ACCOUNT "/token");
    if (token) token[strcspn(token, "\r\n")] = '\0';
    const struct io_long_poll_request request = {getenv("KUBERNETES_SERVICE_HOST"), getenv("KUBERNETES_SERVICE_PORT"),
                                                 s->target, ACCOUNT "/ca.crt", token};
    int status = 0;
    if (token && request.host && request.port) s->events = io_long_poll_open(&request, &status);
    if (status && !s->events && status != HTTP_UNKNOWN && status != s->status)
        notice("polling, because Kubernetes has replied to %s with the status %d", s->target, status);
    s->status = status;
    free(token);
    return status;
}

enum coverage { UNBROKEN, RESUMED, BLIND };

static enum coverage open_streams(struct api_watch *watch)
{
    const uint64_t now = attempt_now_ms();
    const bool renews = now >= watch->renew_at;
    enum coverage coverage = UNBROKEN;
    if (renews) watch->renew_at = now + LIFETIME_MS;
    for (struct stream *s = watch->streams; s < watch->streams + watch->n; s++) {
        if (renews) close_stream(s);
        if (coverage == BLIND || s->events || now < s->retry_at) continue;
        if (open_stream(s) == HTTP_UNKNOWN)
            s->retry_at = now + UNDEFINED_MS;
        else
            coverage = s->events ? RESUMED : BLIND;
    }
    return coverage;
}

/* ---- waiting ---- */

bool api_watch_is_news(json_t *nodes, struct slice line)
{
    json_t *event = json_loadb((const char *)line.p, line.n, 0, NULL);
    const json_t *node = object_get(event, "object");
    const char *name = object_text(node, "metadata name");
    bool is_news = true;
    if (object_has(node, "kind", "Node") && !object_has(event, "type", "DELETED")) {
        json_t *facts = json_pack("[ss ss O? O?]", object_text(node, "metadata uid"), name, object_readiness(node),
                                  object_text(object_ready_condition(node), "lastTransitionTime"),
                                  object_get(node, "metadata labels"), object_get(node, "status addresses"));
        is_news = !json_equal(facts, json_object_get(nodes, name));
        json_object_set_new(nodes, name, facts);
    } else {
        json_object_del(nodes, name);
    }
    json_decref(event);
    return is_news;
}

/* Returns whether the stream has had news, or has ended. Each event is one line. */
static bool drain(struct stream *s)
{
    const bool is_open = io_long_poll_drain(s->events, &s->unread);
    struct slice rest = buf_slice(&s->unread);
    bool has_news = !is_open;
    if (!s->nodes) s->nodes = json_object();
    for (const uint8_t *end; rest.n && (end = memchr(rest.p, '\n', rest.n));) {
        const size_t n = (size_t)(end - rest.p) + 1;
        has_news |= api_watch_is_news(s->nodes, slice_of(rest.p, n));
        rest = slice_after(rest, n);
    }
    struct buf kept = {0};
    put_bytes(&kept, rest);
    buf_free(&s->unread);
    s->unread = kept;
    if (!is_open) close_stream(s);
    return has_news;
}

static bool await_input(const struct api_watch *watch, uint64_t limit_ms)
{
    struct pollfd fds[STREAMS_MAX];
    for (unsigned i = 0; i < watch->n; i++)
        fds[i] = (struct pollfd){watch->streams[i].events ? io_long_poll_fd(watch->streams[i].events) : -1, POLLIN, 0};
    return poll(fds, watch->n, (int)min_u64(limit_ms, UNDEFINED_MS)) > 0;
}

bool api_watch_wait(struct api_watch *watch, uint64_t limit_ms)
{
    const enum coverage coverage = open_streams(watch);
    bool has_changed = coverage != UNBROKEN;
    if (coverage == BLIND) pause_ms((unsigned)min_u64(limit_ms, API_WATCH_BLIND_MS));
    if (!has_changed && !await_input(watch, limit_ms)) return false;
    pause_ms((unsigned)max_u64(GATHER_MS, GAP_MS - min_u64(GAP_MS, attempt_now_ms() - watch->reported_at)));
    for (struct stream *s = watch->streams; s < watch->streams + watch->n; s++)
        if (s->events) has_changed |= drain(s);
    if (has_changed) watch->reported_at = attempt_now_ms();
    return has_changed;
}
