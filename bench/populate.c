/* populate.c - creates many small files with large transactions, for bench/run capacity.
 *
 * File number 1234567 is data/dir-001234/file-01234567.txt. */
#include "admin/client/cluster.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { IN_FLIGHT = 16, FILES_PER_DIRECTORY = 1000, KEY_BYTES = 64, FILE_BYTES_MAX = 16 * KIB };

struct load {
    struct io_loop *loop;
    struct kv_client *client;
    uint64_t next, files, size;
    unsigned running;
    bool failed;
};

static void send_next(struct kv_call *call)
{
    static const uint8_t contents[FILE_BYTES_MAX];
    struct load *load = call->arg;
    struct kv_txn txn = {0};
    struct buf request = {0};
    char keys[KV_TXN_MAX][KEY_BYTES];
    for (unsigned i = 0; i < KV_TXN_MAX && load->next < load->files; i++, load->next++) {
        snprintf(keys[i], KEY_BYTES, "data/dir-%06" PRIu64 "/file-%08" PRIu64 ".txt", load->next / FILES_PER_DIRECTORY,
                 load->next);
        txn.steps[KV_TXN_THEN][i] = (struct kv_step){KV_PUT, slice_str(keys[i]), slice_of(contents, load->size)};
        txn.nsteps[KV_TXN_THEN]++;
    }
    check(kv_txn_encode(&txn, &request) == 0);
    *call = (struct kv_call){.op = {.code = KV_TXN, .data = buf_slice(&request)}, .done = call->done, .arg = load};
    kv_call(load->client, call);
    buf_free(&request);
}

static void on_reply(struct kv_call *call, const struct kv_reply *reply)
{
    struct load *load = call->arg;
    if (reply->status < 0 || reply->off != KV_TXN_THEN) {
        fprintf(stderr, "populate: %s\n", reply->status < 0 ? err_text(reply->status) : "a transaction failed");
        load->failed = true;
    }
    if (!load->failed && load->next < load->files)
        send_next(call);
    else if (--load->running == 0)
        io_loop_stop(load->loop);
}

int main(int argc, char **argv)
{
    static struct load load = {.running = IN_FLIGHT};
    static struct kv_call calls[IN_FLIGHT];
    struct cluster cluster;
    const char *addrs[RAFT_PEERS_MAX];
    if (argc != 4 || !parse_u64(argv[2], &load.files) || !parse_u64(argv[3], &load.size) || load.size > FILE_BYTES_MAX)
        return usage_error("populate", "usage: populate CLUSTER FILES SIZE (at most %d bytes)", FILE_BYTES_MAX);
    if (cluster_parse("populate", argv[1], &cluster)) return EXIT_USAGE;
    for (unsigned i = 0; i < cluster.n; i++) addrs[i] = cluster.members[i].addr;
    struct kv_client_config config = {.addrs = addrs, .naddrs = cluster.n, .name = "populate", .seed = io_random()};
    load.loop = io_loop_new();
    load.client = kv_client_new(io_net(load.loop), io_clock(load.loop), &config);
    for (unsigned i = 0; i < IN_FLIGHT; i++) {
        calls[i] = (struct kv_call){.done = on_reply, .arg = &load};
        send_next(&calls[i]);
    }
    io_loop_run(load.loop);
    return load.failed ? EXIT_FAILURE : EXIT_OK;
}
