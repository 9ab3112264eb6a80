/* plan.c - see plan.h. */
#include "mount/inotify/plan.h"

#include <sys/stat.h>

static void add(struct replay_plan *plan, struct replay_step step)
{
    check(plan->count < PLAN_STEPS_MAX);
    plan->steps[plan->count++] = step;
}

/* `arriving` is the inode that gets the name, or 0. Its entry counts even if it is stale, because a later move can take
 * the users along. */
static uint64_t displaced(const struct name_view *name, uint64_t arriving)
{
    return name->current || name->bound == arriving ? name->bound : 0;
}

static bool found_first(const struct name_view *name, uint64_t arriving) { return arriving && name->bound == arriving; }

static bool is_blocked(const struct name_view *name, uint64_t arriving)
{
    if (name->current && (name->local || !name->bound) && !found_first(name, arriving)) return true;
    return displaced(name, arriving) && name->in_use;
}

struct kv_change plan__departure(const struct kv_change *move)
{
    return (struct kv_change){.kind = KV_CHANGE_DELETED, .ino = move->ino, .type = move->type, .at = move->at};
}

struct kv_change plan__arrival(const struct kv_change *move)
{
    return (struct kv_change){.kind = KV_CHANGE_CREATED, .ino = move->ino, .type = move->type, .at = move->to};
}

bool plan__needs_truth(const struct kv_change *change, uint64_t bound)
{
    return plan__changes_names(change) || bound != change->ino;
}

static struct replay_target hidden(uint64_t ino, uint32_t type, const char *name)
{
    return (struct replay_target){PLAN_HIDDEN, slice_str(name), ino, type, 0};
}

/* Looking up a real directory under another name would move it, so it is reached by its node id. */
static void touch(struct replay_plan *plan, enum replay_action action, const struct kv_change *change,
                  const struct name_view *view, struct slice name, bool held)
{
    struct replay_target target = {.ino = held ? change->ino : PLAN_STAND_IN, .type = change->type};
    if (action != REPLAY_ATTRIBUTES && !S_ISREG(change->type)) return;
    bool by_name = view->dir && (!view->current || view->bound == change->ino) && !(held && S_ISDIR(change->type));
    if (by_name) {
        target.dir = view->dir;
        target.name = name;
    }
    plan->weakened |= view->dir && view->current && view->bound != change->ino;
    if (by_name || held) add(plan, (struct replay_step){.action = action, .target = target});
}

/* Until the change can be replayed, these events tell watchers that the name exists. */
static void announce_found(struct replay_plan *plan, const struct kv_change *change, const struct name_view *view,
                           struct slice name)
{
    touch(plan, REPLAY_ATTRIBUTES, change, view, name, true);
    touch(plan, REPLAY_MODIFY, change, view, name, true);
}

/* The helper needs the directory's entry for later changes, also if the directory has been removed by then. */
static void restore(struct replay_plan *plan, const struct kv_change *change, const struct name_view *view,
                    struct slice name)
{
    if (!S_ISDIR(change->type) || !found_first(view, change->ino)) return;
    add(plan, (struct replay_step){.action = REPLAY_RESTORE, .target = {view->dir, name, change->ino, S_IFDIR, 0}});
}

/* Ends the watches on a removed file whose name cannot be used. */
static void remove_unnamed(struct replay_plan *plan, uint64_t ino, uint32_t type)
{
    if (!S_ISDIR(type)) add(plan, (struct replay_step){.action = REPLAY_DELETE, .target = hidden(ino, type, "old")});
}

static bool can_use_inode(const struct kv_change *change, const struct kernel_view *view)
{
    return view->holds_inode && (!S_ISDIR(change->type) || view->at.bound == change->ino);
}

/* If another inode blocks the name, that inode's own changes follow or have been reported. */
static void plan_creation(struct replay_plan *plan, const struct kv_change *change, const struct kernel_view *view)
{
    const struct name_view *at = &view->at;
    const struct replay_target target = {at->dir, change->at.name, 0, change->type, displaced(at, change->ino)};
    if (!at->dir) return;
    if (!is_blocked(at, change->ino)) {
        add(plan, (struct replay_step){.action = REPLAY_CREATE, .target = target});
        return restore(plan, change, at, change->at.name);
    }
    plan->weakened = true;
    if (!found_first(at, change->ino)) return;
    if (!view->repeated) announce_found(plan, change, at, change->at.name);
    if (!view->last_turn) plan->rest = *change;
}

static void plan_deletion(struct replay_plan *plan, const struct kv_change *change, const struct kernel_view *view)
{
    bool real = change->removed && can_use_inode(change, view), blocked = is_blocked(&view->at, 0);
    const struct replay_target target = {view->at.dir, change->at.name, real ? change->ino : PLAN_STAND_IN,
                                         change->type, displaced(&view->at, 0)};
    plan->weakened |= blocked || (change->removed && view->holds_inode && !real);
    if (view->at.dir && !blocked)
        add(plan, (struct replay_step){.action = REPLAY_DELETE, .target = target});
    else if (real)
        remove_unnamed(plan, change->ino, change->type);
}

static void move_whole(struct replay_plan *plan, const struct kv_change *change, const struct kernel_view *view)
{
    const struct name_view *at = &view->at, *to = &view->to;
    bool replaces = view->holds_replaced && !S_ISDIR(change->replaced_type);
    bool real = at->dir && to->dir && can_use_inode(change, view);
    struct replay_step step = {.action = REPLAY_MOVE,
                               .target = hidden(PLAN_STAND_IN, change->type, "old"),
                               .destination = hidden(0, 0, "new")};
    if (at->dir)
        step.target = (struct replay_target){at->dir, change->at.name, real ? change->ino : PLAN_STAND_IN, change->type,
                                             displaced(at, 0)};
    if (to->dir)
        step.destination = (struct replay_target){to->dir, change->to.name, replaces ? change->replaced : 0,
                                                  change->replaced_type, displaced(to, change->ino)};
    if (at->dir || to->dir) add(plan, step);
    restore(plan, change, to, change->to.name);
    plan->weakened |= (view->holds_inode && !real) || (view->holds_replaced && !replaces);
}

static void move_later(struct replay_plan *plan, const struct kv_change *change, const struct kernel_view *view)
{
    if (!view->repeated) announce_found(plan, change, &view->to, change->to.name);
    plan->rest = *change;
    plan->rest.replaced = 0;
}

/* CLOSE_WRITE takes the place of MOVED_TO as the sign that a file is complete. */
static void move_in_parts(struct replay_plan *plan, const struct kv_change *change, const struct kernel_view *view)
{
    const struct kv_change departure = plan__departure(change), arrival = plan__arrival(change);
    plan_deletion(plan, &departure, view);
    plan_creation(plan, &arrival, &(struct kernel_view){.at = view->to, .repeated = view->repeated});
    if (view->to.dir && !change->open) touch(plan, REPLAY_CLOSE, change, &view->to, change->to.name, view->holds_inode);
}

static void plan_move(struct replay_plan *plan, const struct kv_change *change, const struct kernel_view *view)
{
    bool splits = view->must_split || is_blocked(&view->at, 0);
    bool whole = !splits && !is_blocked(&view->to, change->ino);
    plan->weakened = !whole;
    if (whole)
        move_whole(plan, change, view);
    else if (!splits && !view->last_turn && found_first(&view->to, change->ino))
        move_later(plan, change, view);
    else
        move_in_parts(plan, change, view);
    if (view->holds_replaced && !(whole && view->to.dir)) remove_unnamed(plan, change->replaced, change->replaced_type);
}

struct replay_plan plan__change(const struct kv_change *change, const struct kernel_view *view)
{
    static const enum replay_action touches[] = {[KV_CHANGE_MODIFIED] = REPLAY_MODIFY,
                                                 [KV_CHANGE_ATTRIBUTES] = REPLAY_ATTRIBUTES,
                                                 [KV_CHANGE_CLOSED] = REPLAY_CLOSE};
    struct replay_plan plan = {0};
    check(change->kind >= KV_CHANGE_CREATED && change->kind <= KV_CHANGE_CLOSED);
    if (change->kind == KV_CHANGE_CREATED)
        plan_creation(&plan, change, view);
    else if (change->kind == KV_CHANGE_DELETED)
        plan_deletion(&plan, change, view);
    else if (change->kind == KV_CHANGE_MOVED)
        plan_move(&plan, change, view);
    else
        touch(&plan, touches[change->kind], change, &view->at, change->at.name, view->holds_inode);
    return plan;
}
