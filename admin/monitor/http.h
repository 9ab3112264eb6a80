/* http.h - an HTTP server that runs on the event loop. It wraps libmicrohttpd.
 *
 * A service sees each request through begin(), data() for each part of the body, run() and end(). It may respond in
 * any of the first three, or at any later time before end(). After a response, only end() follows. */
#ifndef QFS_MONITOR_HTTP_H
#define QFS_MONITOR_HTTP_H

#include "io/io.h"

enum http_status {
    HTTP_LATER = 0,
    HTTP_OK = 200,
    HTTP_NOT_FOUND = 404,
    HTTP_BAD_METHOD = 405,
    HTTP_TOO_MANY = 429,
    HTTP_UNAVAILABLE = 503,
};

struct http_exchange {
    const char *method;
    const char *target; /* as the client has sent it, with the query; valid only during begin() */
    const char *path;   /* decoded, and cut at a NUL */
    uint64_t length;    /* of the body, or 0 if it is chunked */
    bool is_droppable;  /* The service sets this to end the request as soon as the client stops sending. */
    void *arg;          /* for the service */
};

struct http_header {
    const char *name, *value;
};

struct http_response {
    unsigned status;
    const char *content_type;          /* NULL: plain text */
    const struct http_header *headers; /* ends with {0}; may be NULL */
    struct slice body;                 /* borrowed until end() */
};

struct http_service {
    unsigned connections_max;
    /* With spare connections, only trusted ones count towards connections_max. If the spare ones run short, a new
     * connection replaces the oldest that is not trusted. */
    unsigned connections_spare;
    unsigned per_host_max;      /* 0: no limit */
    unsigned idle_seconds;      /* after http_trust() */
    unsigned untrusted_seconds; /* before it */
    size_t connection_bytes;    /* for the headers of a request and of its response */
    uint64_t pause_ns;          /* keeps a busy client from starving the rest of the loop */
    void (*begin)(void *arg, struct http_exchange *x);
    /* Without these two, the service reads no bodies, and each response ends its connection. */
    void (*data)(struct http_exchange *x, struct slice part);
    void (*run)(struct http_exchange *x);
    /* The response has been sent, or never will be. */
    void (*end)(struct http_exchange *x);
};

struct http;

/* Takes over the listener, and returns NULL if the library fails. microhttpd_load() must have succeeded. */
struct http *http_start(struct io_loop *loop, int listener, const struct http_service *service, void *arg);
/* Sends the responses that are ready, as far as that needs no waiting, and ends all requests. */
void http_stop(struct http *h);

/* Returns the value of a header, or "". */
const char *http_header(const struct http_exchange *x, const char *name);
/* Called in begin(), it gives the connection the service's idle_seconds. Beyond connections_max, the request is
 * refused with 429 instead. */
void http_trust(struct http_exchange *x);
/* It calls nothing of the service. */
void http_respond(struct http_exchange *x, const struct http_response *response);

#endif
