/* long_poll.c - see long_poll.h. */
#include "io/tls/long_poll.h"

#include <fcntl.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/base.h"
#include "base/format.h"

#define CONNECT_S 5
#define HTTP_OK   200

struct io_long_poll {
    SSL *tls;
};

static int dial(const char *host, const char *port)
{
    const struct timeval limit = {.tv_sec = CONNECT_S};
    struct addrinfo *at = NULL;
    if (getaddrinfo(host, port, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &at)) return -1;
    const int fd = socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const bool failed = fd < 0 || setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit) ||
                        setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit) ||
                        setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &(int){1}, sizeof(int)) ||
                        setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &(int){10}, sizeof(int)) ||
                        setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &(int){2}, sizeof(int)) ||
                        setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &(int){3}, sizeof(int)) ||
                        connect(fd, at->ai_addr, at->ai_addrlen);
    freeaddrinfo(at);
    if (failed && fd >= 0) close(fd);
    return failed ? -1 : fd;
}

static SSL *connect_to_server(const struct io_long_poll_request *request)
{
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    SSL *tls = context && SSL_CTX_load_verify_file(context, request->ca_file) == 1 ? SSL_new(context) : NULL;
    const int fd = tls ? dial(request->host, request->port) : -1;
    SSL_CTX_free(context);
    if (fd >= 0) {
        BIO *socket = BIO_new_socket(fd, BIO_CLOSE);
        SSL_set_bio(tls, socket, socket);
        SSL_set_verify(tls, SSL_VERIFY_PEER, NULL);
        if (SSL_set1_host(tls, request->host) == 1 && SSL_connect(tls) == 1) return tls;
    }
    SSL_free(tls);
    return NULL;
}

struct io_long_poll *io_long_poll_open(const struct io_long_poll_request *request, int *status)
{
    char *text = str_printf("GET %s HTTP/1.0\r\nAuthorization: Bearer %s\r\n\r\n", request->target, request->token);
    char reply[sizeof "HTTP/1.0 200"] = "";
    struct io_long_poll *poll = xmalloc(sizeof *poll);
    poll->tls = connect_to_server(request);
    if (poll->tls && SSL_write(poll->tls, text, (int)strlen(text)) > 0) SSL_read(poll->tls, reply, sizeof reply - 1);
    ERR_clear_error();
    free(text);
    *status = (int)strtol(reply + strlen("HTTP/1.0"), NULL, 10);
    if (*status == HTTP_OK && fcntl(io_long_poll_fd(poll), F_SETFL, O_NONBLOCK) == 0) return poll;
    io_long_poll_close(poll);
    return NULL;
}

int io_long_poll_fd(const struct io_long_poll *poll) { return SSL_get_fd(poll->tls); }

bool io_long_poll_drain(struct io_long_poll *poll, struct buf *out)
{
    char bytes[16384];
    int n;
    ERR_clear_error();
    while ((n = SSL_read(poll->tls, bytes, sizeof bytes)) > 0) buf_append(out, bytes, (size_t)n);
    const bool is_open = SSL_get_error(poll->tls, n) == SSL_ERROR_WANT_READ;
    ERR_clear_error();
    return is_open;
}

void io_long_poll_close(struct io_long_poll *poll)
{
    if (poll) SSL_free(poll->tls);
    free(poll);
}
