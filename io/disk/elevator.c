/* elevator.c - see elevator.h. */
#include "io/disk/elevator.h"

#define SEEK_NS       (5 * NS_PER_MS)
#define MEMORY_NS     (500 * NS_PER_MS)
#define STUCK_NS      (250 * NS_PER_MS) /* A read of a bad sector does not hold up the others for longer. */
#define OVERTAKEN_MAX 16u               /* Then the oldest read goes first. */
#define CHOICES_MAX   256u

uint64_t io__elevator_delay(const struct io__elevator *e, uint64_t now_ns)
{
    uint64_t until = e->running ? min_u64(e->slow_until_ns, e->begun_ns + STUCK_NS) : 0;
    return until - min_u64(until, now_ns);
}

static bool lies_before(const struct disk_io *io, const char *name, uint64_t off)
{
    int order = strcmp(io->name, name);
    return order ? order < 0 : io->off < off;
}

static bool comes_sooner(const struct io__elevator *e, const struct disk_io *a, const struct disk_io *b)
{
    bool a_passed = lies_before(a, e->name, e->off), b_passed = lies_before(b, e->name, e->off);
    return a_passed == b_passed ? lies_before(a, b->name, b->off) : b_passed;
}

struct list *io__elevator_take(struct io__elevator *e, struct list *queue, uint64_t now_ns)
{
    if (list_empty(queue)) return NULL;
    struct disk_io *best = container_of(queue->next, struct disk_io, link);
    unsigned choices = now_ns < e->slow_until_ns && e->overtaken < OVERTAKEN_MAX ? CHOICES_MAX : 0;
    for (struct list *l = queue->next; l != queue && choices; l = l->next, choices--) {
        struct disk_io *io = container_of(l, struct disk_io, link);
        if (comes_sooner(e, io, best)) best = io;
    }
    e->overtaken = &best->link == queue->next ? 0 : e->overtaken + 1;
    memcpy(e->name, best->name, sizeof e->name);
    e->off = best->off;
    e->begun_ns = now_ns;
    e->running++;
    list_remove(&best->link);
    return &best->link;
}

void io__elevator_done(struct io__elevator *e, uint64_t begun_ns, uint64_t now_ns)
{
    check(e->running > 0);
    e->running--;
    if (now_ns - begun_ns >= SEEK_NS) e->slow_until_ns = now_ns + MEMORY_NS;
}
