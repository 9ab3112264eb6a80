/* http_pages.c - see http_pages.h. */
#include "admin/monitor/http_pages.h"

#include <stdlib.h>

#include "admin/monitor/http_listen.h"

#define CONTENT_POLICY "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:"

struct http_pages {
    struct http *http;
    struct list waiting;
    http_handler *handler;
    void *arg;
};

struct page {
    struct list link; /* in http_pages.waiting */
    struct http_exchange *exchange;
    char *body;
};

static void respond(struct page *page, enum http_status status, const char *type, struct slice body)
{
    const struct http_header headers[] = {
        {"Content-Security-Policy", CONTENT_POLICY}, {status == HTTP_BAD_METHOD ? "Allow" : NULL, "GET, HEAD"}, {0}};
    list_remove(&page->link);
    http_respond(page->exchange, &(struct http_response){status, type, headers, body});
}

static void serve(struct http_pages *pages, struct page *page, bool resumed)
{
    size_t size = 0;
    free(page->body);
    page->body = NULL;
    struct http_request request = {page->exchange->path, resumed, .body = open_memstream(&page->body, &size)};
    enum http_status status = request.body ? pages->handler(pages->arg, &request) : HTTP_UNAVAILABLE;
    if (!request.body || fclose(request.body) != 0)
        respond(page, HTTP_UNAVAILABLE, NULL, slice_str("This server is out of memory.\n"));
    else if (status != HTTP_LATER)
        respond(page, status, request.content_type, slice_of(page->body, size));
}

static void begin(void *arg, struct http_exchange *x)
{
    struct http_pages *pages = arg;
    struct page *page = xmalloc(sizeof *page);
    *page = (struct page){.exchange = x};
    x->arg = page;
    list_push_back(&pages->waiting, &page->link);
    if (strcmp(x->method, "GET") == 0 || strcmp(x->method, "HEAD") == 0)
        serve(pages, page, false);
    else
        respond(page, HTTP_BAD_METHOD, NULL, slice_str("This server is read-only.\n"));
}

static void end(struct http_exchange *x)
{
    struct page *page = x->arg;
    list_remove(&page->link);
    free(page->body);
    free(page);
}

static const struct http_service service = {
    .connections_max = 128,
    .per_host_max = 32,
    .idle_seconds = 10,
    .untrusted_seconds = 10,
    .connection_bytes = (size_t)32 * KIB,
    .pause_ns = NS_PER_MS,
    .begin = begin,
    .end = end,
};

struct http_pages *http_pages_start(struct io_loop *loop, const char *addr, http_handler *handler, void *arg,
                                    const char **why)
{
    *why = "it is not of the form HOST:PORT";
    int listener = http_address_valid(addr) ? http_listen(addr, false, why) : -EINVAL;
    if (listener < 0) return NULL;
    struct http_pages *pages = xmalloc(sizeof *pages);
    *pages = (struct http_pages){.handler = handler, .arg = arg};
    list_init(&pages->waiting);
    pages->http = http_start(loop, listener, &service, pages);
    *why = pages->http ? NULL : "libmicrohttpd failed to start";
    if (pages->http) return pages;
    free(pages);
    return NULL;
}

void http_pages_resume(struct http_pages *pages)
{
    list_for_each_safe(link, next, &pages->waiting) serve(pages, container_of(link, struct page, link), true);
}

void http_pages_stop(struct http_pages *pages)
{
    http_stop(pages->http);
    free(pages);
}
