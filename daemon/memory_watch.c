/* memory_watch.c - see memory_watch.h. */
#include "daemon/memory_watch.h"

#include <malloc.h>
#include <pthread.h>
#include <sys/resource.h>

#include "admin/client/words.h"
#include "util/fatal.h"
#include "util/memory.h"

#define RESERVE_BYTES (UINT64_C(8) * MIB)
#define BUFFER_BYTES  (UINT64_C(128) * MIB) /* by which a burst of writes can grow a node */
#define GROWTH_PER_MS (UINT64_C(512) * KIB) /* the fastest growth that the watch keeps up with */
#define PAUSE_MS_MIN  20
#define PAUSE_MS_MAX  2000
#define STACK_BYTES   ((size_t)256 * KIB)
#define SHORTAGE      "%s is %s, of which this node uses %s and %s is left. Give it more memory; see guides/planning.md"

/* The node should be able to grow by a quarter, and to take a burst. */
static uint64_t warning_level(const struct memory_bound *m)
{
    return min_u64(m->limit / 4, max_u64(BUFFER_BYTES, m->own / 4));
}

/* A heap seldom shrinks, but the node reuses its free parts. Counting them takes time, so it is done only near the
 * limit. Those that malloc_trim() has returned are no longer resident. */
static struct memory_bound without_free_heap(struct memory_bound m)
{
    if (m.own < m.limit / 2) return m;
    const struct mallinfo2 heap = mallinfo2();
    uint64_t reusable = min_u64(heap.fordblks, m.own - min_u64(m.own, heap.uordblks + heap.hblkhd));
    m.own -= reusable;
    m.available += reusable;
    return m;
}

/* If other programs have taken the memory, the kernel ends one of them. A job that runs on every machine must not stop
 * every node. */
static bool is_exhausted(const struct memory_bound *m)
{
    return m->available < min_u64(RESERVE_BYTES, m->limit / 16) && m->own > m->limit / 2 && !m->may_swap;
}

static void exit_unless_trimming_helps(void)
{
    char reason[512];
    malloc_trim(0);
    struct memory_bound m = memory_tightest();
    if (m.is_virtual) m = without_free_heap(m);
    if (!is_exhausted(&m)) return;
    snprintf(reason, sizeof reason, "out of memory: " SHORTAGE, m.name, sized(m.limit).text, sized(m.own).text,
             sized(m.available).text);
    fatal_exit("keep this node running", reason);
}

static void *watch(void *trace)
{
    for (bool warned = false;;) {
        struct memory_bound m = memory_tightest();
        bool low = m.available < warning_level(&m) * (warned ? 2 : 1);
        if (low && !warned)
            trace_line(trace, TRACE_WARN, "this node is low on memory: " SHORTAGE, m.name, sized(m.limit).text,
                       sized(m.own).text, sized(m.available).text);
        warned = low;
        if (is_exhausted(&m)) exit_unless_trimming_helps();
        pause_ms((unsigned)min_u64(max_u64(m.available / GROWTH_PER_MS, PAUSE_MS_MIN), PAUSE_MS_MAX));
    }
    return NULL;
}

void memory_watch_start(const struct trace *trace)
{
    static struct trace copy;
    pthread_attr_t attributes;
    pthread_t thread;
    copy = *trace;
    struct rlimit space;
    /* The arena of each thread would reserve 64 MiB. */
    if (getrlimit(RLIMIT_AS, &space) == 0 && space.rlim_cur != RLIM_INFINITY) mallopt(M_ARENA_MAX, 1);
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, STACK_BYTES);
    pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
    fatal_if_error(-pthread_create(&thread, &attributes, watch, &copy), "start the thread that watches memory");
    pthread_attr_destroy(&attributes);
}

void memory_watch_status(struct buf *out)
{
    struct memory_bound m = without_free_heap(memory_tightest());
    STATUS_PUT(out, memory_limit, m.limit);
    STATUS_PUT(out, memory_available, m.available);
    STATUS_PUT(out, memory_low, m.available < warning_level(&m));
}

struct kv_memory memory_watch_measure(void *unused, unsigned local)
{
    struct memory_bound tightest, share = memory_of_node(local, &tightest);
    uint64_t used = share.own < share.limit / 4 * 3 ? share.own : without_free_heap(share).own;
    uint64_t available = tightest.available + (share.own - used);
    return (struct kv_memory){share.limit, used, tightest.may_swap ? max_u64(available, BUFFER_BYTES) : available};
}
