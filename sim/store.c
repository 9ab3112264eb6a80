/* store.c - see store.h. */
#include "sim/store.h"

#include <stdio.h>

#define REQUEST_NS (100 * NS_PER_US)
#define HANG_NS    (100 * NS_PER_MS)

static struct sim_store *store_of(struct disk *d) { return container_of(d, struct sim_store, door.disk); }
static struct sim_disk *at_path(const struct sim_store *s) { return s->mounted ? s->mounted : s->bare; }
static bool hangs(const struct sim_store *s) { return sim_disk_hangs(s->open ? s->open : at_path(s)); }

static int probe(struct sim_store *s, struct disk_probe *out)
{
    if (!s->open) s->open = at_path(s);
    if (s->open != at_path(s)) return -ESTALE;
    struct disk_usage usage;
    check(disk_measure(sim_disk_door(s->open), &usage) == 0);
    *out = (struct disk_probe){.total = usage.total,
                               .avail = usage.avail,
                               .inodes = usage.inodes,
                               .filesystem = s->filesystem ? s->filesystem : (uintptr_t)s->open,
                               .with_data = s->mounted && s->with_data,
                               .slower = s->slower,
                               .doubt = s->mounted ? NULL : "it is on the root filesystem"};
    return 0;
}

static int64_t perform(struct sim_store *s, struct disk_io *io)
{
    if (io->op == DISK_PROBE) return probe(s, io->p);
    if (io->op == DISK_LIST) return disk_list(sim_disk_door(s->open), sim_disk_list_file, io->p);
    if (io->op != DISK_RELEASE) return sim_disk_run(s->open, io);
    check(!s->open || sim_disk_pending(s->open) == 0);
    s->open = NULL;
    return 0;
}

static void request_due(struct timer *t)
{
    struct sim_store *s = t->arg;
    struct disk_io *io = s->request;
    if (hangs(s)) {
        clock_arm(s->clock, t, clock_now(s->clock) + HANG_NS);
        return;
    }
    s->request = NULL;
    io->done(io, perform(s, io));
}

static void submit(struct disk *d, struct disk_io *io)
{
    struct sim_store *s = store_of(d);
    if (s->admit && !s->admit(s->arg)) return;
    if (io->op < DISK_PROBE) {
        disk_submit(sim_disk_door(s->open), io);
        return;
    }
    check(!s->request);
    s->request = io;
    clock_arm(s->clock, &s->timer, clock_now(s->clock) + REQUEST_NS);
}

static int64_t run(struct store_door *door, struct disk_io *io)
{
    struct sim_store *s = store_of(&door->disk);
    if (!hangs(s)) return perform(s, io);
    submit(&door->disk, io);
    return -EINPROGRESS;
}

static void withdraw(struct store_door *door, struct disk_io *io) { io->withdrawn = true; }

void sim_store_init(struct sim_store *s, struct clock *clock, struct sim_disk *mounted)
{
    static const struct disk_ops ops = {.submit = submit};
    *s = (struct sim_store){.door = {.disk.ops = &ops, .run = run, .withdraw = withdraw},
                            .mounted = mounted,
                            .bare = sim_disk_new(clock, &(struct sim_disk_config){.capacity = 64 * MIB}),
                            .clock = clock,
                            .timer = {.fire = request_due, .arg = s}};
}

void sim_store_free(struct sim_store *s)
{
    clock_disarm(s->clock, &s->timer);
    sim_disk_free(s->bare);
}

void sim_store_end(struct sim_store *s, bool power_cut)
{
    if (s->open) (power_cut ? sim_disk_crash : sim_disk_kill)(s->open);
    clock_disarm(s->clock, &s->timer);
    s->open = NULL;
    s->request = NULL;
}

void sim_store_touch(struct sim_store *s, const char *name)
{
    struct disk_io io = {.op = DISK_ALLOC};
    snprintf(io.name, sizeof io.name, "%s", name);
    sim_disk_run(at_path(s), &io);
}
