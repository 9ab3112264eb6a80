/* moves.c - see moves.h. */
#include "mount/kernel/moves.h"

static bool is_misplaced(const struct move_lookup *lookup, const struct placement *dir)
{
    return dir && dir->parent && dir->parent != lookup->parent;
}

/* ---- dropping the old entry ---- */

/* Returns a slot of the caller, or a free slot if `caller` is 0. */
static pid_t *drop_by(struct moves *s, pid_t caller)
{
    for (size_t i = 0; i < MOVED_NOTICES_MAX; i++)
        if (s->dropping[i] == caller) return &s->dropping[i];
    return NULL;
}

static void replace_drop(struct moves *s, pid_t from, pid_t to)
{
    pid_t *slot = drop_by(s, from);
    check(slot);
    *slot = to;
}

void moves__drop_started(struct moves *s, pid_t caller) { replace_drop(s, 0, caller); }

void moves__drop_ended(struct moves *s, pid_t caller) { replace_drop(s, caller, 0); }

/* ---- attempts to move the entry ---- */

/* Returns the caller's attempt, or a free slot if `caller` is 0. */
static struct move_attempt *attempt_by(struct moves *s, pid_t caller)
{
    for (struct move_attempt *a = s->attempts; a < s->attempts + MOVE_ATTEMPTS_MAX; a++)
        if (a->caller == caller) return a;
    return NULL;
}

bool moves__tick(struct moves *s, bool (*is_waiting)(void *arg, pid_t caller), void *arg)
{
    bool remains = false;
    for (struct move_attempt *a = s->attempts; a < s->attempts + MOVE_ATTEMPTS_MAX; a++) {
        if (a->caller && !is_waiting(arg, a->caller)) a->idle_ticks++;
        if (a->idle_ticks == MOVE_IDLE_TICKS) *a = (struct move_attempt){0};
        remains |= a->caller != 0;
    }
    return remains;
}

/* Returns the attempt to move this directory whose outcome is not known yet. There is at most one. */
static struct move_attempt *attempt_on(struct moves *s, uint64_t id)
{
    for (struct move_attempt *a = s->attempts; a < s->attempts + MOVE_ATTEMPTS_MAX; a++)
        if (a->id == id) return a;
    return NULL;
}

void moves__used(struct moves *s, pid_t caller, uint64_t id, struct placement *dir, bool resolves_path)
{
    struct move_attempt *a = attempt_by(s, caller);
    if (!a) return;
    bool succeeded = a->id == id && dir && dir->parent == PARENT_UNKNOWN;
    if (succeeded) dir->parent = a->parent;
    if (succeeded || !resolves_path) *a = (struct move_attempt){0};
}

/* Returns true if the lookup repeats a failed attempt, which has left a wrong record of the name. */
static bool note_failure(struct moves *s, const struct move_lookup *lookup)
{
    struct move_attempt *a = attempt_by(s, lookup->caller);
    if (!a || !a->id || a->name_hash != lookup->name_hash) return false;
    bool recorded = lookup->recorded == a->id;
    a->id = 0;
    return recorded;
}

/* The kernel has kept its entry, so the directory is in use. A caller gets one attempt per system call. No attempt
 * closely follows another reply for the directory, because the kernel could process the two in either order. */
static enum move_action choose_for_used(struct moves *s, const struct move_lookup *lookup, const struct placement *dir,
                                        uint64_t now)
{
    struct move_attempt *slot = attempt_by(s, lookup->caller) ? NULL : attempt_by(s, 0);
    if (!slot) return MOVE_ALIAS;
    struct move_attempt *earlier = attempt_on(s, lookup->id);
    if (now < dir->replied + MOVE_WAIT_NS)
        return earlier && now < lookup->since + 2 * MOVE_WAIT_NS ? MOVE_WAIT : MOVE_ALIAS;
    if (earlier) earlier->id = 0;
    *slot = (struct move_attempt){lookup->caller, lookup->id, lookup->parent, lookup->name_hash, now, 0};
    return MOVE_ATTEMPT;
}

/* ---- steps ---- */

static struct move_step await_forget(struct moves *s, const struct move_lookup *lookup, const struct placement *dir,
                                     uint64_t now)
{
    bool expired = now >= lookup->since + MOVE_WAIT_NS;
    if (!is_misplaced(lookup, dir))
        return (struct move_step){.action = expired || !drop_by(s, lookup->caller) ? MOVE_REPLY : MOVE_WAIT};
    if (expired) return (struct move_step){.action = choose_for_used(s, lookup, dir, now)};
    return (struct move_step){.action = MOVE_WAIT, .drop_entry = now >= dir->keep_until && drop_by(s, 0)};
}

struct move_step moves__step(struct moves *s, const struct move_lookup *lookup, struct placement *dir, uint64_t now)
{
    check(lookup->caller != 0 && lookup->id != 0);
    if (lookup->waiting) return await_forget(s, lookup, dir, now);
    bool misplaced = is_misplaced(lookup, dir);
    if (!misplaced && !drop_by(s, lookup->caller)) return (struct move_step){.action = MOVE_REPLY};
    bool failed = note_failure(s, lookup);
    /* The kernel discards a reply that contradicts its entry, drops that entry and asks again. After RENAME_EXCHANGE,
     * users of the other name do the same. They get time for that, because an entry that a notification drops while a
     * file below it is open stays in memory after the close. The alias is for a kernel that has dropped the entry. */
    if (misplaced && !failed && lookup->recorded && lookup->recorded != lookup->id) {
        dir->keep_until = now + MOVE_WAIT_NS / 2;
        return (struct move_step){.action = MOVE_REPLACED, .forget_name = true};
    }
    struct move_step step = await_forget(s, lookup, dir, now);
    step.forget_name = failed;
    return step;
}

void moves__replied(struct placement *dir, enum move_action action, uint64_t now)
{
    dir->replied = now;
    if (action != MOVE_ATTEMPT) return;
    dir->parent = PARENT_UNKNOWN;
    dir->keep_until = now + MOVE_WAIT_NS / 2;
}
