/* readers.c - see readers.h. */
#include "mount/caller/readers.h"

#include <unistd.h>

#include "mount/caller/thread.h"

/* A slot has the thread id, a flag, a serial number, and the low half of the inode number. */
#define REPLYING (UINT64_C(1) << 23)
#define READ_NS  NS_PER_MS /* of CPU time; far more than the step from the page to the size takes */

enum { SERIAL_SHIFT = 24, INODE_SHIFT = 32, POLL_US = 50, BLOCKED_POLLS = 20 };

void readers__begin_reply(struct page_readers *readers, pid_t thread, uint64_t ino)
{
    uint64_t serial = ++readers->serial;
    readers->slots[(unsigned)thread % READERS_SLOTS] =
        ino << INODE_SHIFT | serial << SERIAL_SHIFT | REPLYING | (unsigned)thread;
}

void readers__end_reply(struct page_readers *readers, pid_t thread)
{
    readers->slots[(unsigned)thread % READERS_SLOTS] &= ~REPLYING;
}

/* A reader that holds a dropped page blocks only briefly, for the lock of that page. A later reply in the slot means
 * that the thread has sent another request. The slot stays until the thread ends, because it can take the next page
 * without a request. */
static void outwait_thread(_Atomic uint64_t *slot, uint64_t reply, uint64_t deadline)
{
    pid_t thread = (pid_t)(reply & (REPLYING - 1));
    uint64_t passed_at = 0;
    for (unsigned blocked = 0; (*slot & ~REPLYING) == reply && blocked < BLOCKED_POLLS; usleep(POLL_US)) {
        enum thread_state state;
        if (proc_clock() >= deadline) return;
        if (*slot & REPLYING) continue;
        if (!thread__find_state(thread, &state)) return (void)atomic_compare_exchange_strong(slot, &reply, 0);
        if (state == THREAD_IDLE) break;
        blocked += state == THREAD_BLOCKED;
        uint64_t run_ns = thread__run_time(thread);
        if (!passed_at) passed_at = run_ns + READ_NS;
        if (!run_ns || run_ns >= passed_at) break;
    }
}

bool readers__outwait(struct page_readers *readers, uint64_t ino)
{
    uint64_t deadline = proc_clock() + NS_PER_S;
    for (unsigned i = 0; i < READERS_SLOTS; i++) {
        uint64_t reply = readers->slots[i] & ~REPLYING;
        if (reply && reply >> INODE_SHIFT == (uint32_t)ino) outwait_thread(&readers->slots[i], reply, deadline);
    }
    return proc_clock() < deadline;
}
