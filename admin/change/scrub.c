/* scrub.c - has the other members read their copies before a command gives up one that no band has released.
 *
 * That is the copy of a member in a cluster without bands, one on a failed disk, or one that was replaced in its
 * member's absence. A scrub repairs damage from it while it is still there. The copy of a silent member repairs
 * nothing, but the scrub shows whether it is needed. */
#include "admin/change/step.h"

#define SCRUB_RATE ((uint64_t)4096 * MIB) /* The operator is waiting, so only the disks limit it. */
#define SCRUBS_MAX ((size_t)2 * RAFT_PEERS_MAX)

struct change_scrub {
    uint64_t node;
    uint64_t pass;       /* the node's scrub_passes at the end; 0 until it has accepted the request */
    uint64_t damaged_at; /* when the pass was seen to have left damage */
    bool was_skipped;
};

struct change_scrubs {
    struct change_scrub v[SCRUBS_MAX];
    struct change_scrub *asked;
};

static struct change_scrub *scrub_of(struct change *c, uint64_t id)
{
    if (!c->scrubs) c->scrubs = xcalloc(1, sizeof *c->scrubs);
    struct change_scrub *s = c->scrubs->v;
    while (s->node && s->node != id && s < c->scrubs->v + SCRUBS_MAX - 1) s++;
    if (s->node != id) *s = (struct change_scrub){.node = id};
    return s;
}

/* A request that gets no reply is repeated. */
static enum step_result was_requested(struct change *c, int err, const char *text)
{
    struct change_scrub *s = c->scrubs->asked;
    if (!err) s->pass = strtoull(text, NULL, 10);
    if (!err || !text[0]) return STEP_PENDING;
    return change__fail(c, EXIT_FAILED, "cannot verify the copies on %s: %s", change__label(c, s->node).text, text);
}

static enum step_result request(struct change *c, const struct node_facts *n)
{
    struct change_action action = {.verb = CHANGE_SEND_ADMIN, .admin = {.what = KV_ADMIN_SCRUB, .id = SCRUB_RATE}};
    c->scrubs->asked = scrub_of(c, n->member.id);
    memcpy(action.admin.addr, n->member.addr, sizeof action.admin.addr);
    return change__request(c, action, was_requested);
}

static bool stores_data(const struct change *c, const struct node_facts *n)
{
    struct kv_copies_status status;
    copies_of_cluster(c->in->facts, &status);
    const struct kv_member_copies *m = kv_copies_member(&status, n->member.id);
    return n->is_member && !status_nonzero(n->status.witness) && !(m && m->witness);
}

/* A member that only the leader reaches is awaited, because the caller's verdict counts its copies. */
static bool can_scrub(const struct node_facts *n) { return n->answered ? !n->stranger : !n->listed.silent; }

static void skip(struct change *c, struct change_scrub *s)
{
    if (!s->was_skipped)
        change__warn(c, "warning: %s cannot verify its copies now; run `quorumfs scrub` when it is back",
                     change__label(c, s->node).text);
    s->was_skipped = true;
}

static enum step_result time_out(struct change *c, const struct node_facts *n)
{
    return change__fail(c, EXIT_UNREACHABLE, "%s has yet to verify its copies; repeat the command %s",
                        change__label(c, n->member.id).text,
                        n->answered ? "with more time" : "when this machine can reach that node");
}

static void show_progress(struct change *c, const struct node_facts *n)
{
    if (n->answered)
        change__progress(c, "verifying the copies on node %" PRIu64 ": %" PRIu64 " %%", n->member.id,
                         n->status.scrub_percent.value);
    else
        change__progress(c, "waiting to verify the copies on %s, which does not answer at %s",
                         change__label(c, n->member.id).text, n->member.addr);
}

/* The caller's verdict accounts for damage that remains, once the leader has heard of it. */
static bool has_finished(struct change *c, const struct node_facts *n, struct change_scrub *s)
{
    if (!s->pass || n->status.scrub_passes.value < s->pass) return false;
    if (!status_nonzero(n->status.scrub_last_unrepaired)) return true;
    if (!s->damaged_at) {
        s->damaged_at = c->now;
        change__warn(c, "warning: %s has damage that it cannot repair; see `quorumfs status`",
                     change__label(c, s->node).text);
    }
    return c->now - s->damaged_at >= CHANGE_REPORTS_MS;
}

enum step_result change__scrub_others(struct change *c, uint64_t id)
{
    const struct node_facts *slowest = NULL;
    if (c->intent.force) return STEP_DONE;
    change__each_node(n, c)
    {
        if (n->member.id == id || !stores_data(c, n)) continue;
        struct change_scrub *s = scrub_of(c, n->member.id);
        if (has_finished(c, n, s)) continue;
        if (!can_scrub(n)) {
            skip(c, s);
            continue;
        }
        if (change__is_late(c)) return time_out(c, n);
        bool was_forgotten = n->status.decoded.scrub_state == STATUS_SCRUB_IDLE && !s->damaged_at; /* in a restart */
        if (n->answered && (!s->pass || was_forgotten)) return request(c, n);
        if (n->status.decoded.scrub_state == STATUS_SCRUB_RUNNING) change__extend_deadline(c);
        if (!slowest || n->status.scrub_percent.value < slowest->status.scrub_percent.value) slowest = n;
    }
    if (!slowest) return STEP_DONE;
    if (change__waited(c) >= CHANGE_REPORTS_MS && change__progress_is_due(c)) show_progress(c, slowest);
    return STEP_PENDING;
}

bool change__scrubs_left_damage(const struct change *c)
{
    for (size_t i = 0; c->scrubs && i < SCRUBS_MAX; i++) {
        const struct node_facts *n = c->scrubs->v[i].damaged_at ? change__member(c, c->scrubs->v[i].node) : NULL;
        if (n && (!n->answered || status_nonzero(n->status.scrub_last_unrepaired))) return true;
    }
    return false;
}
