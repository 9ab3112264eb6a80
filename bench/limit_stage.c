/* limit_stage.c - one stage of the least that a replicated write must do, for `bench/run limit`.
 *
 * usage: limit_stage FROM TO LOG
 *
 * A stage takes a request from FROM, passes it on to TO, writes 4 KiB durably to LOG, waits for TO, and replies.
 * FROM is fuse:DIRECTORY, unix:PATH or tls:IP:PORT. TO is one of the last two. TO and LOG can be "-".
 * The mount has one file, named "file". */
#include <arpa/inet.h>
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <sys/un.h>
#include <unistd.h>

enum { PAGE = 4096, LOG_PAGES = 2048, ACK = 64, REQUEST_MAX = 1 << 17, FILE_NODE = 2 };
#define must(condition) ((condition) ? (void)0 : err(1, "%s", #condition))

struct link {
    int fd;
    SSL *tls;
};

static struct link next = {.fd = -1};
static int log_fd = -1;
static _Alignas(PAGE) char page[PAGE];

static SSL *shake_hands(int fd, bool accepts)
{
    SSL_CTX *context = SSL_CTX_new(TLS_method());
    must(SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256") && SSL_CTX_set_num_tickets(context, 0));
    SSL_CTX_set_read_ahead(context, 1);
    if (accepts) {
        EVP_PKEY *key = EVP_EC_gen("P-256");
        X509 *certificate = X509_new();
        X509_gmtime_adj(X509_getm_notBefore(certificate), 0);
        X509_gmtime_adj(X509_getm_notAfter(certificate), 3600);
        must(X509_set_pubkey(certificate, key) && X509_sign(certificate, key, EVP_sha256()));
        must(SSL_CTX_use_certificate(context, certificate) && SSL_CTX_use_PrivateKey(context, key));
    }
    SSL *tls = SSL_new(context);
    must(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)) == 0);
    must(SSL_set_fd(tls, fd) && (accepts ? SSL_accept(tls) : SSL_connect(tls)) == 1);
    return tls;
}

static struct link open_link(char *name, bool accepts)
{
    const bool local = strncmp(name, "unix:", 5) == 0;
    struct sockaddr_un path = {.sun_family = AF_UNIX};
    struct sockaddr_in host = {.sin_family = AF_INET};
    if (local) {
        must(snprintf(path.sun_path, sizeof path.sun_path, "%s", name + 5) < (int)sizeof path.sun_path);
    } else {
        host.sin_addr.s_addr = inet_addr(strtok(name + 4, ":"));
        host.sin_port = htons((uint16_t)strtoul(strtok(NULL, ":"), NULL, 10));
    }
    const struct sockaddr *address = local ? (void *)&path : (void *)&host;
    const socklen_t size = local ? sizeof path : sizeof host;
    int fd = socket(address->sa_family, SOCK_STREAM, 0);
    if (accepts) must(bind(fd, address, size) == 0 && listen(fd, 1) == 0 && (fd = accept(fd, NULL, NULL)) >= 0);
    while (!accepts && connect(fd, address, size)) usleep(20000);
    return (struct link){fd, local ? NULL : shake_hands(fd, accepts)};
}

static void put(struct link l, int n) { must((l.tls ? SSL_write(l.tls, page, n) : write(l.fd, page, (size_t)n)) == n); }

static void get(struct link l, int n)
{
    for (int at = 0, got; at < n; at += got) {
        got = l.tls ? SSL_read(l.tls, page + at, n - at) : (int)read(l.fd, page + at, (size_t)(n - at));
        if (got <= 0) exit(0);
    }
}

/* The blocks have been written before, so a write needs no journal. */
static void open_log(const char *path)
{
    must((log_fd = open(path, O_CREAT | O_WRONLY, 0600)) >= 0);
    for (int i = 0; i < LOG_PAGES; i++) must(write(log_fd, page, PAGE) == PAGE);
    must(fsync(log_fd) == 0);
    posix_fadvise(log_fd, 0, 0, POSIX_FADV_DONTNEED);
    fcntl(log_fd, F_SETFL, O_DIRECT); /* It stays buffered where that is not supported. */
}

static void commit(void)
{
    static unsigned count;
    const off_t at = (off_t)(count++ % LOG_PAGES) * PAGE;
    if (next.fd >= 0) put(next, PAGE);
    if (log_fd >= 0) must(pwritev2(log_fd, &(struct iovec){page, PAGE}, 1, at, RWF_DSYNC) == PAGE);
    if (next.fd >= 0) get(next, ACK);
}

static void reply(int device, const struct fuse_in_header *in, int error, void *body, size_t n)
{
    struct fuse_out_header out = {(uint32_t)(sizeof out + n), -error, in->unique};
    must(writev(device, (struct iovec[]){{&out, sizeof out}, {body, n}}, 2) > 0 || errno == ENOENT);
}
#define REPLY(type, ...) reply(device, in, 0, &(struct type){__VA_ARGS__}, sizeof(struct type))

static struct fuse_attr attributes(uint64_t node)
{
    return (struct fuse_attr){
        .ino = node, .size = 1 << 30, .nlink = 1, .mode = 0755 | (node == FILE_NODE ? S_IFREG : S_IFDIR)};
}

static void serve_fuse(const char *directory)
{
    static uint64_t request[REQUEST_MAX / sizeof(uint64_t)];
    const struct fuse_in_header *in = (void *)request;
    const int device = open("/dev/fuse", O_RDWR);
    char options[100];
    snprintf(options, sizeof options, "fd=%d,rootmode=40000,user_id=0,group_id=0", device);
    must(mount("stage", directory, "fuse", 0, options) == 0);
    while (read(device, request, sizeof request) > 0) {
        switch (in->opcode) {
        case FUSE_INIT:
            REPLY(fuse_init_out, .major = 7, .minor = 31, .max_write = PAGE);
            break;
        case FUSE_LOOKUP:
            REPLY(fuse_entry_out, .nodeid = FILE_NODE, .attr = attributes(FILE_NODE));
            break;
        case FUSE_GETATTR:
            REPLY(fuse_attr_out, .attr_valid = 3600, .attr = attributes(in->nodeid));
            break;
        case FUSE_OPEN:
            REPLY(fuse_open_out, .open_flags = FOPEN_DIRECT_IO);
            break;
        case FUSE_WRITE:
            memcpy(page, (const struct fuse_write_in *)(in + 1) + 1, PAGE);
            commit();
            REPLY(fuse_write_out, .size = PAGE);
            break;
        case FUSE_FORGET:
        case FUSE_BATCH_FORGET:
        case FUSE_INTERRUPT:
            break;
        default:
            reply(device, in, ENOSYS, NULL, 0);
        }
    }
}

static void serve_link(struct link from)
{
    for (;;) {
        get(from, PAGE);
        commit();
        put(from, ACK);
    }
}

int main(int argc, char **argv)
{
    if (argc != 4) errx(2, "usage: limit_stage FROM TO LOG");
    if (strcmp(argv[3], "-") != 0) open_log(argv[3]);
    if (strcmp(argv[2], "-") != 0) next = open_link(argv[2], false);
    if (strncmp(argv[1], "fuse:", 5) == 0)
        serve_fuse(argv[1] + 5);
    else
        serve_link(open_link(argv[1], true));
    return 0;
}
