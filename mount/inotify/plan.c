/* plan.c - see plan.h. */
#include "mount/inotify/plan.h"

#include <sys/stat.h>

static void add(struct replay_plan *plan, struct replay_step step)
{
    check(plan->count < PLAN_STEPS_MAX);
    plan->steps[plan->count++] = step;
}

static bool is_usable(const struct name_view *name) { return name->dir && !name->current; }

/* A new name that the kernel has for the same inode is kept even if it is stale, so a later move can take it along. */
static bool can_add(const struct name_view *name, uint64_t ino) { return is_usable(name) && name->bound != ino; }

static bool changes_names(const struct kv_change *change) { return change->kind <= KV_CHANGE_MOVED; }

bool plan__needs_truth(const struct kv_change *change, uint64_t bound)
{
    return changes_names(change) || bound != change->ino;
}

static struct replay_target hidden(uint64_t ino, uint32_t type, const char *name)
{
    return (struct replay_target){PLAN_HIDDEN, slice_str(name), ino, type};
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
    if (by_name || held) add(plan, (struct replay_step){.action = action, .target = target});
}

/* A program has found the new name first. If another inode has it by now, that inode's own changes follow. */
static void announce_found(struct replay_plan *plan, const struct kv_change *change, const struct name_view *view,
                           struct slice name)
{
    if (!view->dir || view->bound != change->ino) return;
    touch(plan, S_ISREG(change->type) ? REPLAY_MODIFY : REPLAY_ATTRIBUTES, change, view, name, true);
    if (!change->open) touch(plan, REPLAY_CLOSE, change, view, name, true);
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

static void plan_deletion(struct replay_plan *plan, const struct kv_change *change, const struct kernel_view *view)
{
    bool real = change->removed && can_use_inode(change, view);
    const struct replay_target target = {view->at.dir, change->at.name, real ? change->ino : PLAN_STAND_IN,
                                         change->type};
    if (is_usable(&view->at))
        add(plan, (struct replay_step){.action = REPLAY_DELETE, .target = target});
    else if (real)
        remove_unnamed(plan, change->ino, change->type);
}

static void plan_move(struct replay_plan *plan, const struct kv_change *change, const struct kernel_view *view)
{
    bool from = is_usable(&view->at), to = can_add(&view->to, change->ino);
    bool replaces = view->holds_replaced && !S_ISDIR(change->replaced_type);
    struct replay_step step = {.action = REPLAY_MOVE,
                               .target = hidden(PLAN_STAND_IN, change->type, "old"),
                               .destination = hidden(0, 0, "new")};
    if (from) {
        step.target.dir = view->at.dir;
        step.target.name = change->at.name;
    }
    if (to)
        step.destination = (struct replay_target){view->to.dir, change->to.name, replaces ? change->replaced : 0,
                                                  change->replaced_type};
    if (from && to && can_use_inode(change, view)) step.target.ino = change->ino;
    if (from || to) add(plan, step);
    if (to) return;
    if (replaces) remove_unnamed(plan, change->replaced, change->replaced_type);
    announce_found(plan, change, &view->to, change->to.name);
}

struct replay_plan plan__change(const struct kv_change *change, const struct kernel_view *view)
{
    static const enum replay_action touches[] = {[KV_CHANGE_MODIFIED] = REPLAY_MODIFY,
                                                 [KV_CHANGE_ATTRIBUTES] = REPLAY_ATTRIBUTES,
                                                 [KV_CHANGE_CLOSED] = REPLAY_CLOSE};
    struct replay_plan plan = {0};
    check(change->kind >= KV_CHANGE_CREATED && change->kind <= KV_CHANGE_CLOSED);
    if (change->kind == KV_CHANGE_CREATED && can_add(&view->at, change->ino))
        add(&plan,
            (struct replay_step){.action = REPLAY_CREATE, .target = {view->at.dir, change->at.name, 0, change->type}});
    else if (change->kind == KV_CHANGE_CREATED)
        announce_found(&plan, change, &view->at, change->at.name);
    else if (change->kind == KV_CHANGE_DELETED)
        plan_deletion(&plan, change, view);
    else if (change->kind == KV_CHANGE_MOVED)
        plan_move(&plan, change, view);
    else
        touch(&plan, touches[change->kind], change, &view->at, change->at.name, view->holds_inode);
    return plan;
}
