/* disk_work.c - see disk_work.h. */
#include "sim/disk_work.h"

enum { PART_BLOCKS_MAX = 7, POISON = 0xa5 };

struct plan {
    bool early, backward, elsewhere;
    uint32_t part_bytes;
};

static struct plan plan_of(const struct disk_io *io)
{
    const uint64_t bits = hash64(io->off + io->n, io->name, strlen(io->name));
    return (struct plan){.early = bits & 1,
                         .backward = bits & 2,
                         .elsewhere = bits & 4 && io->op == DISK_WRITE,
                         .part_bytes = (1 + (uint32_t)((bits >> 3) % PART_BLOCKS_MAX)) * DISK_BLOCK};
}

static void run_elsewhere(const struct disk_io *io, struct work_part part)
{
    uint8_t buffer[PART_BLOCKS_MAX * DISK_BLOCK];
    memset(buffer, POISON, part.n);
    io->work.run(io->work.arg, (struct work_part){buffer, part.at, part.n});
    memmove(part.p, buffer, part.n);
}

static bool run_parts(const struct disk_io *io, uint32_t bytes)
{
    const struct plan plan = plan_of(io);
    const uint32_t parts = (bytes + plan.part_bytes - 1) / plan.part_bytes;
    check(bytes % DISK_BLOCK == 0);
    for (uint32_t i = 0; i < parts && !io->withdrawn; i++) {
        const uint32_t at = (plan.backward ? parts - 1 - i : i) * plan.part_bytes;
        const struct work_part part = {(uint8_t *)io->p + at, at, (uint32_t)min_u64(plan.part_bytes, bytes - at)};
        if (plan.elsewhere)
            run_elsewhere(io, part);
        else
            io->work.run(io->work.arg, part);
    }
    return !io->withdrawn;
}

void sim_work_on_submit(const struct disk_io *io)
{
    if (io->work.run && io->op == DISK_WRITE && plan_of(io).early) check(run_parts(io, io->n));
}

bool sim_work_before_write(const struct disk_io *io)
{
    return !io->work.run || plan_of(io).early || run_parts(io, io->n);
}

int64_t sim_work_after_read(const struct disk_io *io, int64_t result)
{
    return result <= 0 || run_parts(io, (uint32_t)result) ? result : -ECANCELED;
}
