/* http.h - a read-only HTTP server that runs on the event loop. It wraps libmicrohttpd. */
#ifndef QFS_MONITOR_HTTP_H
#define QFS_MONITOR_HTTP_H

#include <stdio.h>

#include "io/io.h"

enum http_status { HTTP_LATER = 0, HTTP_OK = 200, HTTP_NOT_FOUND = 404, HTTP_BAD_METHOD = 405, HTTP_UNAVAILABLE = 503 };

struct http_request {
    const char *path;
    bool resumed;             /* the handler has returned HTTP_LATER for this request before */
    const char *content_type; /* of the response; the default is plain text */
    FILE *body;               /* of the response */
};

/* Answers a GET or HEAD request. After HTTP_LATER, it is called again once http_resume() has been called. */
typedef enum http_status http_handler(void *arg, struct http_request *request);

struct http;

/* True for HOST:PORT and [IPV6]:PORT. */
bool http_address_valid(const char *addr);
/* Returns NULL and a static text in `why` if it cannot listen. microhttpd_load() must have succeeded. */
struct http *http_start(struct io_loop *loop, const char *addr, http_handler *handler, void *arg, const char **why);
void http_resume(struct http *h);
void http_stop(struct http *h);

#endif
