/* rights_probe.c - keeps one client connected, by the routes of a mount, and prints in rounds what the nodes permit it.
 * Unlike a mount, it also requests what its identity does not allow. See tls-roles.sh.
 *
 * usage: rights_probe CLUSTER INODE_IN_VOLUME INODE_OUTSIDE
 * A line has the permitted actions, a colon, and the routes that the round has used. A round without replies prints
 * "disconnected". */
#include <stdlib.h>
#include <unistd.h>

#include "admin/client/cluster.h"
#include "kv/client/client.h"

#define BYTES      8192u
#define TIMEOUT_MS 5000u
#define PAUSE_US   500000u

struct action {
    const char *name;
    struct kv_op op;
};

static void print_round(struct cli_client *c, const struct action *actions, size_t count)
{
    uint64_t staged = kv_client_stage_stats(c->kv).staged_bytes, local = kv_client_read_stats(c->kv).local_bytes;
    struct buf line = {0};
    bool connected = true;
    for (size_t i = 0; connected && i < count; i++) {
        struct kv_reply reply;
        int status = cli_call(c, &actions[i].op, TIMEOUT_MS, &reply, NULL);
        connected = status != -ETIMEDOUT && status != QE_SESSION;
        if (status != -EACCES && status != -EROFS) buf_printf(&line, "%s%s", line.n ? " " : "", actions[i].name);
    }
    buf_printf(&line, ": %s", c->kv->protocol.forwarded ? "forwarded" : "direct");
    if (kv_client_read_stats(c->kv).local_bytes > local) buf_printf(&line, " local-read");
    if (kv_client_stage_stats(c->kv).staged_bytes > staged) buf_printf(&line, " staged");
    puts(connected ? (char *)line.p : "disconnected");
    fflush(stdout);
    buf_free(&line);
}

int main(int argc, char **argv)
{
    static const uint8_t zeros[BYTES];
    static struct cluster cluster;
    struct cli_client c;
    if (argc != 4 || cluster_read(argv[1], &cluster)) return EXIT_USAGE;
    uint64_t inside = strtoull(argv[2], NULL, 10), outside = strtoull(argv[3], NULL, 10);
    /* The writes leave the range of the reads alone, so that a follower always has its current version. */
    const struct action actions[] = {
        {"read", {.code = KV_READ, .ino = inside, .len = BYTES}},
        {"write", {.code = KV_WRITE, .ino = inside, .off = BYTES, .data = slice_of(zeros, BYTES)}},
        {"read-outside", {.code = KV_READ, .ino = outside, .len = BYTES}},
        {"write-outside", {.code = KV_WRITE, .ino = outside, .off = BYTES, .data = slice_of(zeros, BYTES)}},
        {"administer", {.code = KV_SNAPSHOT_DELETE, .name = slice_str("absent")}},
    };
    cli_client_open(&c, &cluster, "rights probe");
    c.polling = true;
    c.kv->config.mount = true;
    c.kv->config.stage_bytes = BYTES;
    io_tls_prefer_local(c.loop);
    kv_client_read_nearby(c.kv, KV_SMALL_READ);
    for (;;) {
        print_round(&c, actions, sizeof actions / sizeof *actions);
        usleep(PAUSE_US);
    }
}
