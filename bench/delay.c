/* A TCP proxy that adds latency. `delay NETNS MICROSECONDS PORT` listens on a loopback port and forwards to the same
 * port in another network namespace, delaying each direction. Because the address is the same on both sides, a client
 * that follows a redirect to the leader cannot bypass the proxy. */
#include <err.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

#include "base/base.h"

enum { CHUNK_BYTES = 65536, QUEUE_LENGTH = 256, BACKLOG = 16 };

static struct chunk {
    uint64_t due;
    ssize_t size;
    char data[CHUNK_BYTES];
} queue[QUEUE_LENGTH];

static uint64_t now_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * NS_PER_S + (uint64_t)t.tv_nsec;
}

/* Copies one direction until it ends. Reading continues while chunks wait, so the delay does not limit throughput. */
static void forward(int from, int to, uint64_t delay_ns)
{
    bool reading = true;
    for (uint64_t head = 0, tail = 0; reading || head < tail;) {
        struct chunk *oldest = &queue[head % QUEUE_LENGTH], *next = &queue[tail % QUEUE_LENGTH];
        uint64_t now = now_ns();
        if (head < tail && oldest->due <= now) {
            if (send(to, oldest->data, (size_t)oldest->size, MSG_NOSIGNAL) != oldest->size) return;
            head++;
            continue;
        }
        struct timespec wait = {.tv_nsec = (long)(oldest->due - now)};
        struct pollfd input = {.fd = reading && tail - head < QUEUE_LENGTH ? from : -1, .events = POLLIN};
        if (ppoll(&input, 1, head < tail ? &wait : NULL, NULL) <= 0) continue;
        next->due = now_ns() + delay_ns;
        next->size = read(from, next->data, sizeof next->data);
        reading = next->size > 0;
        if (reading) tail++;
    }
}

/* Serves one connection with a process for each direction. */
static _Noreturn void serve(int client, int netns, const struct sockaddr_in *address, uint64_t delay_ns)
{
    if (setns(netns, CLONE_NEWNET) < 0) err(1, "setns");
    int server = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    if (connect(server, (const struct sockaddr *)address, sizeof *address) < 0) err(1, "connect");
    pid_t child = fork();
    if (child < 0) err(1, "fork");
    int from = child ? client : server, to = child ? server : client;
    setsockopt(to, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    prctl(PR_SET_TIMERSLACK, 1UL);
    forward(from, to, delay_ns);
    shutdown(to, SHUT_WR);
    _exit(0);
}

int main(int argc, char **argv)
{
    if (argc != 4) errx(2, "usage: delay NETNS MICROSECONDS PORT");
    uint64_t delay_ns = strtoull(argv[2], NULL, 10) * 1000;
    if (delay_ns >= NS_PER_S) errx(2, "the delay must be less than one second");
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons((uint16_t)atoi(argv[3])), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int netns = open(argv[1], O_RDONLY);
    if (netns < 0) err(1, "%s", argv[1]);
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    if (bind(listener, (struct sockaddr *)&address, sizeof address) < 0 || listen(listener, BACKLOG) < 0)
        err(1, "port %s", argv[3]);
    signal(SIGCHLD, SIG_IGN);
    for (;;) {
        int client = accept(listener, NULL, NULL);
        if (client < 0) err(1, "accept");
        if (fork() == 0) serve(client, netns, &address, delay_ns);
        close(client);
    }
}
