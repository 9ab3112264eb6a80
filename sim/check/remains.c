/* remains.c - see remains.h. */
#include "sim/check/remains.h"

#include <stdlib.h>

#include "sim/stores.h"

#define PENDING 1

static struct sim_disk *after_power_cut(const struct sim_disk *disk, struct clock *clock)
{
    struct sim_disk *copy = sim_disk_cut(disk, clock, NULL); /* Every unsynced write is lost. */
    if (!sim_disk_serves_reads(disk) && !sim_disk_hangs(disk)) sim_disk_empty(copy);
    sim_disk_capacity(copy, 0);
    return copy;
}

static void ignore_failure(void *arg, int err, const char *what) {}

void sim_remains_copy(struct sim_remains *r, const struct sim_server *s)
{
    *r = (struct sim_remains){.world = sim_world_new(0)};
    r->disk = after_power_cut(s->disk, sim_clock(r->world, 0));
    r->stores = sim_stores_copy(s->stores, sim_clock(r->world, 0), after_power_cut);
}

void sim_remains_open(struct sim_remains *r, const struct sim_server *s)
{
    struct log_config config = s->cluster->opt.node.log;
    struct log_recovered recovered;
    struct buf why = {0};
    sim_remains_copy(r, s);
    struct clock *clock = sim_clock(r->world, 0);
    sim_stores_configure(r->stores, &config.stores);
    config.stores.inspect = true;
    config.node_id = s->at + 1;
    config.spare_segments = 0;
    config.cb.failed = ignore_failure;
    if (log_open(sim_disk_door(r->disk), clock, &config, &r->log, &recovered, &why))
        sim_fail(s->cluster, "server %u could not start after a power cut: %.*s", s->at + 1, (int)why.n, (char *)why.p);
    buf_free(&why);
}

static void read_done(struct log_read *read, int err) { *(int *)read->arg = err; }

int sim_remains_read(struct sim_remains *r, struct node_range range, uint8_t *out)
{
    int err = PENDING;
    struct log_read read = {.index = range.index, .off = range.off, .n = range.n, .done = read_done, .arg = &err};
    read.p = out;
    log_read(r->log, &read);
    while (err == PENDING) check(sim_step(r->world));
    return err;
}

static bool has_bytes(struct sim_remains *r, struct node_range range, const uint8_t *expected)
{
    uint8_t *bytes = xmalloc(range.n);
    bool intact = sim_remains_read(r, range, bytes) == 0 && memcmp(bytes, expected, range.n) == 0;
    free(bytes);
    return intact;
}

bool sim_remains_have(struct sim_remains *r, struct node_range range, const uint8_t *entry)
{
    return has_bytes(r, range, entry + range.off);
}

bool sim_remains_have_column(struct sim_remains *r, struct stripe stripe, unsigned column, const uint8_t *entry)
{
    const struct node_range range = stripe_column(stripe, column);
    const uint8_t *data[BAND_K_MAX];
    if (!log_is_parity(range.off)) return sim_remains_have(r, range, entry);
    uint8_t *parity = xmalloc(range.n);
    for (unsigned j = 0; j < stripe.k; j++) data[j] = entry + stripe_column(stripe, j).off;
    stripe_encode(stripe, column, stripe_rows_of(stripe, range), data, parity);
    bool intact = has_bytes(r, range, parity);
    free(parity);
    return intact;
}

void sim_remains_close(struct sim_remains *r)
{
    if (!r->world) return;
    if (sim_alive(r->world, 0)) sim_kill(r->world, 0);
    sim_disk_kill(r->disk);
    sim_stores_end(r->stores, false);
    if (r->log) log_close(r->log);
    sim_stores_free(r->stores);
    sim_disk_free(r->disk);
    sim_world_free(r->world);
}
