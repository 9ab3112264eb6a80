/* http_pages.h - a read-only HTTP server for a few clients, which shares the event loop with more important work. */
#ifndef QFS_MONITOR_HTTP_PAGES_H
#define QFS_MONITOR_HTTP_PAGES_H

#include <stdio.h>

#include "admin/monitor/http.h"

struct http_request {
    const char *path;
    bool resumed;             /* the handler has returned HTTP_LATER for this request before */
    const char *content_type; /* of the response; the default is plain text */
    FILE *body;               /* of the response */
};

/* Answers a GET or HEAD request. After HTTP_LATER, http_pages_resume() calls it again. */
typedef enum http_status http_handler(void *arg, struct http_request *request);

struct http_pages;

/* Returns NULL and a static text in `why` if it cannot listen. microhttpd_load() must have succeeded. */
struct http_pages *http_pages_start(struct io_loop *loop, const char *addr, http_handler *handler, void *arg,
                                    const char **why);
void http_pages_resume(struct http_pages *pages);
void http_pages_stop(struct http_pages *pages);

#endif
