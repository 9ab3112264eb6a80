/* lab_app.c - the map and reduce functions of the lab's tests: each word is a key without a value, each result is empty.
 *
 * If GAUGE names a file, it counts in it how many tasks run at this moment and how many at most, in all processes; while
 * that maximum is below two, a task that begins waits for up to 30 s for another to begin. */
#include "mr.h"

#include <ctype.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

/* Adds to the number of running tasks; returns the maximum so far. */
static int gauge(int n)
{
    const char *path = getenv("GAUGE");
    char text[64] = {0};
    int running = 0, most = 0;

    if (!path) return 2;
    int fd = open(path, O_RDWR | O_CREAT, 0666);
    if (fd < 0 || flock(fd, LOCK_EX) < 0) abort();
    if (read(fd, text, sizeof text - 1) > 0) sscanf(text, "%d %d", &running, &most);
    running += n;
    if (running > most) most = running;
    int len = snprintf(text, sizeof text, "%d %d\n", running, most);
    if (pwrite(fd, text, (size_t)len, 0) != len || ftruncate(fd, len) < 0) abort();
    close(fd);
    return most;
}

static int begin(struct mr_ctx *c)
{
    (void)c;
    for (int i = gauge(1) < 2 ? 3000 : 0; i > 0 && gauge(0) < 2; i--) usleep(10000);
    return 0;
}

static int end(struct mr_ctx *c)
{
    (void)c;
    gauge(-1);
    return 0;
}

static int map(struct mr_ctx *c, const struct mr_record *r)
{
    for (size_t i = 0, from; i < r->text.n;) {
        while (i < r->text.n && isspace((unsigned char)r->text.p[i])) i++;
        for (from = i; i < r->text.n && !isspace((unsigned char)r->text.p[i]);) i++;
        if (i > from) c->emit(c, (struct mr_bytes){r->text.p + from, i - from}, (struct mr_bytes){"", 0});
    }
    return 0;
}

static int reduce(struct mr_ctx *c, struct mr_bytes key, struct mr_values *values)
{
    (void)values;
    c->emit(c, key, (struct mr_bytes){"", 0});
    return 0;
}

const struct mr_app mr_application = {
    .abi = MR_ABI, .unit = MR_FILE, .begin = begin, .end = end, .map = map, .reduce = reduce};
