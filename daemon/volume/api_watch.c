/* api_watch.c - see api_watch.h. */
#include "daemon/volume/api_watch.h"

#include <curl/curl.h>
#include <signal.h>
#include <stdlib.h>

#include "admin/client/cluster.h"
#include "base/format.h"
#include "daemon/volume/attempt.h"
#include "daemon/volume/objects.h"
#include "io/library.h"
#include "util/file.h"

#define ACCOUNT      "/var/run/secrets/kubernetes.io/serviceaccount"
#define STREAMS_MAX  8U
#define REPLY_MS     10000U  /* for connecting and for the status of the reply */
#define LIFETIME_MS  600000U /* of a connection, in case something on its path has stopped passing events on */
#define UNDEFINED_MS 30000U  /* between attempts to watch an unknown kind */
#define GATHER_MS    100U    /* for the further events of one change */
#define GAP_MS       1000U   /* between two reports, so that a busy Kubernetes does not keep the caller busy */
#define SILENCE_S    10L     /* before TCP's probes, which end a connection to a dead machine within as long again */
#define HTTP_OK      200
#define HTTP_UNKNOWN 404

#define CURL_FUNCTIONS(X)                                                                                              \
    X(easy_cleanup)                                                                                                    \
    X(easy_getinfo)                                                                                                    \
    X(easy_init)                                                                                                       \
    X(easy_setopt)                                                                                                     \
    X(multi_add_handle)                                                                                                \
    X(multi_cleanup)                                                                                                   \
    X(multi_info_read)                                                                                                 \
    X(multi_init)                                                                                                      \
    X(multi_perform)                                                                                                   \
    X(multi_poll)                                                                                                      \
    X(multi_remove_handle)
#define CURL_POINTER(name) __typeof__(curl_##name) *(name);
#define CURL_IMPORT(name)  {"curl_" #name, &curl.name},

static struct {
    CURL_FUNCTIONS(CURL_POINTER)
} curl;

struct stream {
    char *target;
    CURL *request;     /* NULL while it is closed */
    long status;       /* of the latest reply, or 0 */
    uint64_t retry_at; /* if its kind is unknown */
    struct buf unread; /* the start of the next event */
    json_t *nodes;     /* for api_watch_is_news() */
};

struct api_watch {
    CURLM *requests;
    struct stream streams[STREAMS_MAX];
    unsigned n;
    uint64_t renew_at, reported_at;
    bool has_news; /* since the last report */
};

struct api_watch *api_watch_new(void)
{
    static const struct io_import imports[] = {CURL_FUNCTIONS(CURL_IMPORT)};
    const char *problem = io_library_load("libcurl.so.4", "libcurl", imports, sizeof imports / sizeof *imports);
    struct api_watch *watch = xcalloc(1, sizeof *watch);
    if (!problem) watch->requests = curl.multi_init();
    if (!watch->requests) exit(fail(EXIT_FAILED, "%s", problem ? problem : "cannot initialize libcurl"));
    signal(SIGPIPE, SIG_IGN);
    return watch;
}

/* Any starting point will do, since all later changes follow. With an older etcd, a watch from the newest one times
 * out. */
void api_watch_add(struct api_watch *watch, const char *collection, const char *selector)
{
    check(watch->n < STREAMS_MAX);
    watch->streams[watch->n++].target = str_printf("%s?watch=1&resourceVersion=0&timeoutSeconds=%u&labelSelector=%s",
                                                   collection, 2 * LIFETIME_MS / 1000, selector ? selector : "");
}

static void close_stream(struct api_watch *watch, struct stream *s)
{
    if (s->request) curl.multi_remove_handle(watch->requests, s->request);
    curl.easy_cleanup(s->request);
    s->request = NULL;
    buf_free(&s->unread);
    json_decref(s->nodes);
    s->nodes = NULL;
}

void api_watch_free(struct api_watch *watch)
{
    if (!watch) return;
    for (unsigned i = 0; i < watch->n; i++) {
        close_stream(watch, &watch->streams[i]);
        free(watch->streams[i].target);
    }
    curl.multi_cleanup(watch->requests);
    free(watch);
}

/* ---- connecting ---- */

static size_t receive(char *bytes, size_t size, size_t count, void *unread)
{
    buf_append(unread, bytes, size * count);
    return size * count;
}

/* Each request has a connection of its own, which no proxy carries and only the account's CA certifies. */
static CURL *new_request(const char *url, const char *token, struct buf *unread)
{
    CURL *request = curl.easy_init();
    const bool failed =
        !request || curl.easy_setopt(request, CURLOPT_URL, url) || curl.easy_setopt(request, CURLOPT_PROXY, "") ||
        curl.easy_setopt(request, CURLOPT_CAINFO, ACCOUNT "/ca.crt") ||
        curl.easy_setopt(request, CURLOPT_CAPATH, NULL) ||
        curl.easy_setopt(request, CURLOPT_HTTPAUTH, CURLAUTH_BEARER) ||
        curl.easy_setopt(request, CURLOPT_XOAUTH2_BEARER, token) ||
        curl.easy_setopt(request, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) ||
        curl.easy_setopt(request, CURLOPT_FORBID_REUSE, 1L) || curl.easy_setopt(request, CURLOPT_NOSIGNAL, 1L) ||
        curl.easy_setopt(request, CURLOPT_TCP_KEEPALIVE, 1L) ||
        curl.easy_setopt(request, CURLOPT_TCP_KEEPIDLE, SILENCE_S) ||
        curl.easy_setopt(request, CURLOPT_TCP_KEEPINTVL, 1L) ||
        curl.easy_setopt(request, CURLOPT_WRITEFUNCTION, receive) ||
        curl.easy_setopt(request, CURLOPT_WRITEDATA, unread);
    if (failed) curl.easy_cleanup(request);
    return failed ? NULL : request;
}

static bool await_input(const struct api_watch *watch, uint64_t limit_ms)
{
    int ready = 0;
    curl.multi_poll(watch->requests, NULL, 0, (int)min_u64(limit_ms, UNDEFINED_MS), &ready);
    return ready > 0;
}

/* Each event is one line. */
static void read_events(struct api_watch *watch, struct stream *s)
{
    struct slice rest = buf_slice(&s->unread);
    if (!s->nodes) s->nodes = json_object();
    for (const uint8_t *end; rest.n && (end = memchr(rest.p, '\n', rest.n));) {
        const size_t n = (size_t)(end - rest.p) + 1;
        watch->has_news |= api_watch_is_news(s->nodes, slice_of(rest.p, n));
        rest = slice_after(rest, n);
    }
    struct buf kept = {0};
    put_bytes(&kept, rest);
    buf_free(&s->unread);
    s->unread = kept;
}

/* Receives what has arrived, and closes the streams that have ended. */
static void transfer(struct api_watch *watch)
{
    const uint64_t deadline = attempt_now_ms() + GAP_MS;
    int count;
    do curl.multi_perform(watch->requests, &count);
    while (await_input(watch, 0) && attempt_now_ms() < deadline);
    for (struct stream *s = watch->streams; s < watch->streams + watch->n; s++) {
        if (s->request) curl.easy_getinfo(s->request, CURLINFO_RESPONSE_CODE, &s->status);
        if (s->request && s->status == HTTP_OK) read_events(watch, s);
    }
    for (const CURLMsg *end; (end = curl.multi_info_read(watch->requests, &count));) {
        struct stream *s = watch->streams;
        while (s->request != end->easy_handle) s++;
        watch->has_news |= s->status == HTTP_OK;
        close_stream(watch, s);
    }
}

/* Returns the status of HTTP, or 0. The kubelet replaces the account's files, so each connection reads them again. */
static long open_stream(struct api_watch *watch, struct stream *s)
{
    const char *host = getenv("KUBERNETES_SERVICE_HOST"), *port = getenv("KUBERNETES_SERVICE_PORT");
    const uint64_t deadline = attempt_now_ms() + REPLY_MS;
    const long former = s->status;
    char *token = host && port ? file_read_text(ACCOUNT "/token") : NULL;
    if (!token) return 0;
    token[strcspn(token, "\r\n")] = '\0';
    char *url = str_printf(strchr(host, ':') ? "https://[%s]:%s%s" : "https://%s:%s%s", host, port, s->target);
    s->request = new_request(url, token, &s->unread);
    s->status = 0;
    if (s->request) curl.multi_add_handle(watch->requests, s->request);
    while (s->request && !s->status && attempt_now_ms() < deadline) {
        await_input(watch, GAP_MS);
        transfer(watch);
    }
    if (s->status != HTTP_OK) close_stream(watch, s);
    if (s->status && s->status != HTTP_OK && s->status != HTTP_UNKNOWN && s->status != former)
        notice("polling, because Kubernetes has replied to %s with the status %ld", s->target, s->status);
    free(url);
    free(token);
    return s->status;
}

enum coverage { UNBROKEN, RESUMED, BLIND };

static enum coverage open_streams(struct api_watch *watch)
{
    const uint64_t now = attempt_now_ms();
    const bool renews = now >= watch->renew_at;
    enum coverage coverage = UNBROKEN;
    if (renews) watch->renew_at = now + LIFETIME_MS;
    for (struct stream *s = watch->streams; s < watch->streams + watch->n; s++) {
        if (renews) close_stream(watch, s);
        if (coverage == BLIND || s->request || now < s->retry_at) continue;
        if (open_stream(watch, s) == HTTP_UNKNOWN)
            s->retry_at = now + UNDEFINED_MS;
        else
            coverage = s->request ? RESUMED : BLIND;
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

/* A wait without input may have ended for a timer of libcurl, which only a transfer clears. */
bool api_watch_wait(struct api_watch *watch, uint64_t limit_ms)
{
    const enum coverage coverage = open_streams(watch);
    watch->has_news |= coverage != UNBROKEN;
    if (coverage == BLIND) pause_ms((unsigned)min_u64(limit_ms, API_WATCH_BLIND_MS));
    if (watch->has_news || await_input(watch, limit_ms))
        pause_ms((unsigned)max_u64(GATHER_MS, GAP_MS - min_u64(GAP_MS, attempt_now_ms() - watch->reported_at)));
    transfer(watch);
    const bool has_changed = watch->has_news;
    watch->has_news = false;
    if (has_changed) watch->reported_at = attempt_now_ms();
    return has_changed;
}
