/* blame.c - see blame.h. */
#include "mr/sched/blame.h"

#define REPORTS_NEEDED 2U

static struct machine_record *find(const struct machines *all, uint32_t id)
{
    for (size_t i = 0; i < all->n; i++)
        if (all->v[i].id == id) return &all->v[i];
    return NULL;
}

static struct machine_record *find_or_add(struct machines *all, uint32_t id)
{
    struct machine_record *known = find(all, id);
    if (known) return known;
    all->v = xrealloc(all->v, (all->n + 1) * sizeof *all->v);
    all->v[all->n] = (struct machine_record){.id = id};
    return &all->v[all->n++];
}

void mr__machine_produced(struct machines *all, uint32_t machine) { find_or_add(all, machine)->productive = true; }

bool mr__machine_is_broken(const struct machines *all, uint32_t machine)
{
    const struct machine_record *m = find(all, machine);
    return m && m->broken;
}

static size_t position_of(const struct skip_reports *task, uint32_t machine)
{
    size_t i = 0;
    while (i < task->n && task->v[i].machine != machine) i++;
    return i;
}

void mr__blame_add(struct skip_reports *task, uint32_t machine, uint64_t skipped)
{
    size_t at = position_of(task, machine);
    if (at == task->n) task->v = xrealloc(task->v, ++task->n * sizeof *task->v);
    task->v[at] = (struct skip_report){machine, skipped};
}

static uint64_t fewest_skipped(const struct skip_reports *task)
{
    uint64_t fewest = UINT64_MAX;
    for (size_t i = 0; i < task->n; i++) fewest = min_u64(fewest, task->v[i].skipped);
    return fewest;
}

bool mr__blame_convict(const struct skip_reports *task, struct machines *all, uint32_t *machine)
{
    uint64_t fewest = fewest_skipped(task);
    for (size_t i = 0; i < task->n; i++) {
        if (task->v[i].skipped == fewest || mr__machine_is_broken(all, task->v[i].machine)) continue;
        *machine = task->v[i].machine;
        find_or_add(all, *machine)->broken = true;
        return true;
    }
    return false;
}

bool mr__blame_heard(const struct skip_reports *task, uint32_t machine) { return position_of(task, machine) < task->n; }

bool mr__blame_is_settled(const struct skip_reports *task, const struct machines *all)
{
    unsigned reliable = 0;
    for (size_t i = 0; i < task->n; i++) {
        const struct machine_record *m = find(all, task->v[i].machine);
        reliable += m && m->productive && !m->broken;
    }
    return reliable >= REPORTS_NEEDED;
}

bool mr__blame_is_credible(const struct skip_reports *task, const struct machines *all, uint32_t machine)
{
    size_t at = position_of(task, machine);
    if (at == task->n || mr__machine_is_broken(all, machine)) return false;
    check(task->v[at].skipped == fewest_skipped(task));
    return true;
}
