/* disks.c - the steps of `quorumfs disk add`, `replace` and `remove`. */
#include "admin/change/step.h"

#include "admin/monitor/disks.h"

#define NOTICE_MS   10000u  /* for the node to notice a change */
#define REPORTED_MS 2000u   /* for the leader to learn of it */
#define STALL_MS    120000u /* without progress */

#define NEGLIGIBLE_PART 100u /* of a new disk */

/* ---- the node's view ---- */

const struct status_disk *change_find_store(const struct status *node, const char *path)
{
    for (size_t i = 1; i < node->disks.n; i++)
        if (strcmp(node->disks.v[i].path, path) == 0) return &node->disks.v[i];
    return NULL;
}

bool change_store_works(const struct status_disk *d) { return d && !d->faulty && !status_disk_is(d, LOG_DISK_RETIRED); }

static const struct status_disk *old_disk(const struct change *c)
{
    return change_find_store(c->in->node, c->intent.disks.removed);
}

static const struct status_disk *new_disk(const struct change *c)
{
    return change_find_store(c->in->node, c->intent.disks.added);
}

static bool is_in_place(const struct change *c) { return strcmp(c->intent.disks.added, c->intent.disks.removed) == 0; }

static bool has_leader(const struct change *c) { return c->in->facts->leader >= 0; }

static bool has_only_damage(const struct status_disk *d) { return d->advice.step == DISK_STEP_REVIEW_DAMAGE; }

static bool abandons_damage(const struct change *c, const struct status_disk *d)
{
    return c->intent.force && has_only_damage(d);
}

static struct disk_note note_of(const struct change *c, const struct status_disk *d)
{
    if (!d || !d->note) return (struct disk_note){"see `quorumfs status` and the node's log"};
    return disks_note(&(struct node_facts){.status = *c->in->node}, d);
}

/* Returns the data that lacks a copy and is not on this node. The node is complete once it has disclaimed what it lost,
 * so the census has to tell. The copies of a member that is merely off count, because they are not this node's work. */
static uint64_t lacking_bytes(const struct change *c, bool counts_lost)
{
    const struct safety_view view = copies_view(c->in->facts);
    struct forecast_input in;
    const struct budget *b = &in.census.budget;
    uint64_t bytes = 0, lost = 0;
    safety_input(&view, &in);
    plan_set own = budget_find(b, c->intent.node);
    census_for_each(part, &in.census)
    {
        const unsigned copies = census_copies(&part, b->all);
        if (copies && (part.members & own || copies >= census_target(&in.census, &part, b->k))) continue;
        bytes += part.bytes;
        lost += copies ? 0 : part.bytes;
    }
    bytes = max_u64(bytes, status_or(c->in->node->missing_bytes, 0));
    return plan_minus(bytes, counts_lost ? 0 : lost);
}

static bool lacks_nothing(const struct change *c)
{
    return has_leader(c) && c->in->node->decoded.file_data == STATUS_DATA_COMPLETE && !lacking_bytes(c, true);
}

/* Only the members to which lost data is assigned look for it, so the report of another one may be all there is. */
static bool is_loss_reported(const struct change *c)
{
    bool by_any = false;
    change__each_node(n, c) by_any |= n->answered && status_nonzero(n->status.lost_parts);
    return status_nonzero(c->in->node->lost_parts) ||
           (by_any && c->in->node->decoded.file_data == STATUS_DATA_COMPLETE);
}

/* Returns for how long the figure has not changed. */
static uint64_t report(struct change *c, const char *path, uint64_t bytes, const char *what)
{
    if (bytes && change__progress_is_due(c)) change__progress(c, "%s: %s %s", path, sized(bytes).text, what);
    return change__track(c, bytes);
}

static enum step_result look_again(struct change *c, int code, const char *text) { return STEP_PENDING; }

static enum step_result tell_node(struct change *c, enum change_verb verb, const char *path)
{
    return change__request(c, (struct change_action){.verb = verb, .path = path}, look_again);
}

/* ---- checks ---- */

enum step_result change__await_node(struct change *c)
{
    if (c->in->node_err)
        return change__fail(c, EXIT_UNREACHABLE,
                            "this machine's node does not reply: %s; start it, and repeat the command",
                            err_text(c->in->node_err));
    return STEP_DONE;
}

enum step_result change__check_paths(struct change *c)
{
    bool was_just_exchanged = is_in_place(c) && change_store_works(new_disk(c)) && !c->intent.disks.added_is_store;
    if (was_just_exchanged && change__waited(c) < NOTICE_MS) return STEP_PENDING;
    return change__run_locally(c, CHANGE_CHECK_PATHS, NULL);
}

static bool is_expendable(const struct change *c)
{
    const struct forecast_change loss = {.disk = {.member = c->intent.node, .loses_data = !lacks_nothing(c)}};
    if (!has_leader(c)) return false;
    const struct forecast after = preview_forecast(c->in->facts, &loss);
    return !after.bytes_by_copies[0];
}

static enum step_result check_expendable(struct change *c)
{
    const struct status_disk *old = old_disk(c);
    if (!old || !old->faulty || c->intent.force || is_expendable(c)) return STEP_DONE;
    if (change__waited(c) < CHANGE_REPORTS_MS) return STEP_PENDING;
    return change__fail(c, EXIT_FAILED,
                        "%s may have the only copy of some data, and was not given up. If it is not mounted or other "
                        "members are off, correct that and repeat the command. `quorumfs scrub --list-damaged` names "
                        "the files that no member can read. If that data is lost for good, add --force",
                        old->path);
}

/* The node's capacity already excludes a disk that is faulty or retiring. */
static struct forecast_change propose(const struct change *c)
{
    const struct status_disk *old = old_disk(c);
    size_t faulty = 0;
    for (size_t i = 0; i < c->in->node->disks.n; i++) faulty += c->in->node->disks.v[i].faulty;
    struct forecast_change p = {.disk = {.member = c->intent.node, .ends_fault = old && old->faulty && faulty == 1}};
    if (old && status_disk_is(old, LOG_DISK_OK) && !is_in_place(c)) p.disk.removed_bytes = old->used + old->free;
    if (!change_store_works(new_disk(c))) p.disk.added_bytes = c->intent.disks.added_bytes;
    return p;
}

/* With N copies, a disk can add at least 1/N of its size if the other members have space to match it. */
static void explain_unused_space(struct change *c, uint64_t disk_bytes, const struct forecast *after)
{
    const struct forecast before = preview_forecast(c->in->facts, NULL);
    uint64_t gain = after->avail_bytes - min_u64(after->avail_bytes, before.avail_bytes);
    if (after->copies < 2 || gain >= disk_bytes / after->copies / 2) return;
    bool is_nothing = gain < disk_bytes / NEGLIGIBLE_PART;
    change__warn(c,
                 "note: %s adds %s space for now, because each %sbyte has %u copies on different machines, and the "
                 "other machines have no space to match it. Add disks to them too, or see `quorumfs copies --help`",
                 c->intent.disks.added, is_nothing ? "no" : "little", after->columns ? "new " : "", after->copies);
}

/* Without a leader, no data moves to other members, so this machine's disks have to take all of it. Half of the data
 * directory is left to the log. */
static enum step_result check_own_space(struct change *c)
{
    const struct status_disk *old = old_disk(c), *disks = c->in->node->disks.v;
    const struct forecast_change proposal = propose(c);
    uint64_t space = proposal.disk.added_bytes;
    for (const struct status_disk *d = disks; d < disks + c->in->node->disks.n; d++)
        if (d != old && status_disk_is(d, LOG_DISK_OK))
            space += d == disks ? plan_minus(d->free, d->size / 2) : d->free;
    if (!old || !proposal.disk.removed_bytes || c->intent.force || old->used <= space) return STEP_DONE;
    if (change__waited(c) < NOTICE_MS) return STEP_PENDING;
    return change__fail(
        c, EXIT_FAILED,
        "the data of %s may not fit on this machine's other disks, and no leader is reachable. Nothing was changed; "
        "start the other members, or name a larger disk with `quorumfs disk replace OLD NEW%s`",
        old->path, c->intent.disks.option);
}

/* The leader may not know yet of a disk that another command has just added. */
enum step_result change__check_disk_space(struct change *c)
{
    enum step_result ready = c->intent.dry_run ? check_expendable(c) : STEP_DONE;
    if (ready != STEP_DONE) return ready;
    if (!has_leader(c)) return c->intent.dry_run ? change__await_leader(c) : check_own_space(c);
    const struct forecast_change proposal = propose(c);
    const struct forecast after = preview_forecast(c->in->facts, &proposal);
    const struct status_disk *old = old_disk(c);
    bool must_fit = proposal.disk.removed_bytes && old && old->used && !c->intent.force;
    bool overflows = must_fit && after.excess_bytes && after.displaced_bytes;
    const bool shrinks = proposal.disk.removed_bytes > proposal.disk.added_bytes && !c->intent.force;
    const uint64_t reserved = shrinks ? preview_broken_reservations(c->in->facts, &proposal) : 0;
    if ((must_fit || reserved) && change_store_works(new_disk(c)) && change__waited(c) < REPORTED_MS)
        return STEP_PENDING;
    if (overflows && change__waited(c) < CHANGE_STUCK_MS) return STEP_PENDING;
    change__show_forecast(c, &proposal);
    if (!old) explain_unused_space(c, proposal.disk.added_bytes, &after);
    if (!overflows && reserved) return change__refuse_for_reservations(c, old->path, reserved);
    if (!overflows) return c->intent.dry_run ? STEP_LAST : STEP_DONE;
    return change__fail(
        c, EXIT_FAILED,
        "without %s, the file data would not fit. Nothing was changed; %s, delete files, or name a larger "
        "disk with `quorumfs disk replace OLD NEW%s`",
        old->path, preview_space_advice(c->in->facts, &proposal, c->intent.node).text, c->intent.disks.option);
}

/* ---- the new disk ---- */

enum step_result change__add_store(struct change *c)
{
    if (!c->intent.disks.added[0]) return STEP_DONE;
    c->added = !new_disk(c) && !is_in_place(c);
    return change__run_locally(c, CHANGE_USE_STORE, c->intent.disks.added);
}

enum step_result change__await_use(struct change *c)
{
    const char *path = c->intent.disks.added;
    const struct status_disk *d = new_disk(c);
    bool is_scanning = status_disk_is(d, LOG_DISK_SCANNING);
    if (d && (d->used || status_disk_is(d, LOG_DISK_OK))) c->added = false;
    if (!path[0] || status_disk_is(d, LOG_DISK_OK)) return STEP_DONE;
    if (d && is_scanning && d->used) {
        report(c, path, d->used, "of earlier data is being scanned");
        c->watch.unhindered_at = c->now;
    }
    if (c->now - c->watch.unhindered_at < (is_scanning ? STALL_MS : NOTICE_MS)) return STEP_PENDING;
    struct disk_note note = note_of(c, d);
    /* The node's advice for a failed disk does not apply to one that is taken back. */
    if (c->added && status_disk_is(d, LOG_DISK_FAILED) && d->advice.cause_bytes)
        snprintf(note.text, sizeof note.text, "%.*s", (int)d->advice.cause_bytes, d->note);
    return change__fail(c, EXIT_FAILED, "the node does not use %s: %s", path, note.text);
}

enum step_result change__undo_new_store(struct change *c)
{
    const char *path = c->intent.disks.added;
    const struct status_disk *d = new_disk(c);
    if (!c->added || c->in->node_err || change_store_works(d) || change__waited(c) > NOTICE_MS) return STEP_DONE;
    if (d) return tell_node(c, CHANGE_RELEASE_STORE, path);
    change__warn(c, "%s was not added", path);
    return change__run_locally(c, CHANGE_FORGET_STORE, path);
}

/* ---- the old disk ---- */

static enum step_result refuse_remaining_data(struct change *c, const struct status_disk *d)
{
    c->began_emptying &= !has_only_damage(d); /* Such a disk should get no new data. */
    if (c->began_emptying)
        return change__fail(c, EXIT_FAILED, "%s is still on %s: %s. The disk stays in use", sized(d->used).text,
                            d->path, note_of(c, d).text);
    return change__fail(c, EXIT_FAILED,
                        "%s is still on %s: %s. The node keeps trying. Repeat the command to finish, or keep the disk "
                        "with `quorumfs disk add DIR%s`",
                        sized(d->used).text, d->path, note_of(c, d).text, c->intent.disks.option);
}

/* A failed disk is emptied too, as far as it can be read. */
enum step_result change__empty_old(struct change *c)
{
    const struct status_disk *d = old_disk(c);
    if (!d || is_in_place(c) || !(change_store_works(d) || d->used)) return STEP_DONE;
    uint64_t stalled = report(c, d->path, d->used, "left to move");
    if (abandons_damage(c, d) || (d->faulty && (stalled > NOTICE_MS || lacks_nothing(c)))) return STEP_DONE;
    if (stalled > (d->note ? NOTICE_MS : STALL_MS)) return refuse_remaining_data(c, d);
    if (!status_disk_is(d, LOG_DISK_OK)) return STEP_PENDING;
    c->began_emptying = true;
    return tell_node(c, CHANGE_EMPTY_STORE, c->intent.disks.removed);
}

enum step_result change__undo_emptying(struct change *c)
{
    if (!c->began_emptying || c->code != EXIT_FAILED || !change_store_works(old_disk(c))) return STEP_DONE;
    return change__run_locally(c, CHANGE_USE_STORE, c->intent.disks.removed);
}

/* What is left on a failed disk may be the only intact copy. */
enum step_result change__verify_others(struct change *c)
{
    const struct status_disk *d = old_disk(c);
    if (!d || !d->faulty || !d->used || is_in_place(c) || !has_leader(c) || lacks_nothing(c)) return STEP_DONE;
    if (!change__waited(c)) change__extend_deadline(c);
    return change__scrub_others(c, c->intent.node);
}

static enum step_result release(struct change *c)
{
    const struct status_disk *d = old_disk(c);
    enum step_result checked = c->watch.seen ? STEP_DONE : check_expendable(c);
    if (!d || checked != STEP_DONE) return checked;
    c->watch.seen = true;
    if ((change_store_works(d) && !abandons_damage(c, d)) || change__waited(c) > STALL_MS)
        return change__fail(c, EXIT_FAILED, "the node still uses %s; repeat the command", d->path);
    return tell_node(c, CHANGE_RELEASE_STORE, c->intent.disks.removed);
}

enum step_result change__release_exchanged(struct change *c)
{
    if (!is_in_place(c)) return STEP_DONE;
    if (!change_store_works(old_disk(c))) return release(c);
    change__warn(c, "note: the disk at %s works. To exchange it, give NEW, or run `quorumfs disk remove DIR%s` first",
                 c->intent.disks.added, c->intent.disks.option);
    return STEP_DONE;
}

enum step_result change__release_old(struct change *c) { return is_in_place(c) ? STEP_DONE : release(c); }

enum step_result change__forget_old(struct change *c)
{
    if (!c->intent.disks.removed[0] || is_in_place(c)) return STEP_DONE;
    return change__run_locally(c, CHANGE_FORGET_STORE, c->intent.disks.removed);
}

enum step_result change__await_own_copies(struct change *c)
{
    static const char format[] = "%s is in use, but some data has not regained its copies; `quorumfs status` shows why";
    const char *path = c->intent.disks.added;
    if (!path[0] || !c->intent.disks.removed[0]) return STEP_DONE;
    bool has_loss = has_leader(c) && is_loss_reported(c);
    uint64_t bytes = lacking_bytes(c, !has_loss), stalled = report(c, path, bytes, "left to fetch");
    if (stalled >= REPORTED_MS && lacks_nothing(c)) return STEP_DONE;
    if (!has_leader(c) && stalled > NOTICE_MS && c->in->node->decoded.file_data == STATUS_DATA_COMPLETE) {
        change__warn(c, "note: %s is in use, but no leader is reachable to confirm the copies; see `quorumfs status`",
                     path);
        return STEP_DONE;
    }
    bool only_warns = c->intent.force || (has_loss && !bytes);
    if (stalled <= (only_warns ? NOTICE_MS : STALL_MS)) return STEP_PENDING;
    if (!only_warns) return change__fail(c, EXIT_FAILED, format, path);
    change__warn(c, format, path);
    return STEP_DONE;
}
