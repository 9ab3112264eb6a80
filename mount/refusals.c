/* refusals.c - see refusals.h. */
#include "mount/refusals.h"

#include "mount/caller/thread.h"
#include "util/descendants.h"

#define ANCESTORS_MAX 64u
#define PRUNE_MIN     1024u
#define TRUSTED_NS    NS_PER_S /* The kernel does not reuse a process id this soon. */

/* A process, or one of its other threads. */
struct task {
    uint64_t refused_at, read_at;
    pid_t above; /* the process of a thread, or the parent of a process; 0 if there is none */
};

static bool find_task(const struct refusals *r, pid_t id, struct task *out)
{
    struct slice found;
    if (!r->by_process || !omap_get(r->by_process, slice_of(&id, sizeof id), &found)) return false;
    memcpy(out, found.p, sizeof *out);
    return true;
}

static void prune(struct refusals *r)
{
    struct omap *alive = omap_new();
    struct omap_iter it;
    for (bool more = omap_seek(&it, r->by_process, slice_str("")); more; more = omap_next(&it)) {
        pid_t pid;
        memcpy(&pid, omap_iter_key(&it).p, sizeof pid);
        if (!thread__has_ended(pid)) omap_put(alive, omap_iter_key(&it), omap_iter_value(&it));
    }
    omap_free(r->by_process);
    r->by_process = alive;
    r->prune_at = 2 * omap_count(alive);
}

/* Returns false if some ancestor could not be found. */
static bool note_ancestors(struct refusals *r, pid_t pid, uint64_t now)
{
    for (unsigned i = 0; i < ANCESTORS_MAX; i++) {
        struct task task = {0};
        if (!find_task(r, pid, &task) || now - task.read_at >= TRUSTED_NS) {
            if (!thread__find_above(pid, &task.above)) return false;
            task.read_at = now;
        }
        task.refused_at = now;
        omap_put(r->by_process, slice_of(&pid, sizeof pid), slice_of(&task, sizeof task));
        if (!task.above) return true;
        pid = task.above;
    }
    return false;
}

void refusals_note(struct refusals *r, uid_t uid, pid_t thread, uint64_t now)
{
    r->count++;
    r->by_user[uid % REFUSALS_USER_BUCKETS] = now;
    if (!r->by_process) r->by_process = omap_new();
    if (omap_count(r->by_process) >= max_u64(r->prune_at, PRUNE_MIN)) prune(r);
    if (!descendants_are_visible() || !note_ancestors(r, thread, now)) r->of_unknown = now;
}

uint64_t refusals_last(const struct refusals *r, uid_t uid, pid_t thread)
{
    struct task task;
    uint64_t last = max_u64(r->by_user[0], r->by_user[uid % REFUSALS_USER_BUCKETS]);
    if (r->by_process && find_task(r, thread__process(thread), &task)) last = max_u64(last, task.refused_at);
    return max_u64(last, uid == 0 ? r->of_unknown : 0);
}

void refusals_free(struct refusals *r)
{
    omap_free(r->by_process);
    *r = (struct refusals){0};
}
