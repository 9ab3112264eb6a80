/* leave.c - the steps that only `quorumfs leave` has. It runs on the machine of the member. */
#include "admin/change/step.h"

bool change_keeps_majority(const struct cluster_facts *f, uint64_t id)
{
    unsigned voters = 0, available = 0;
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++) {
        if (!n->listed.votes || n->member.id == id) continue;
        voters++;
        available += n->answered && !n->stranger && !n->listed.fenced && n->status.decoded.standing == STATUS_VOTER;
    }
    return available > voters / 2;
}

static bool is_only_voter(const struct change *c)
{
    const struct node_facts *own = change__member(c, c->intent.leaves);
    return own && own->listed.votes && c->in->facts->voters == 1;
}

/* The only voter first gives its vote to a learner. */
static uint64_t find_heir(const struct change *c)
{
    const struct node_facts *heir = is_only_voter(c) ? change__other_learner(c, c->intent.leaves) : NULL;
    return heir ? heir->member.id : 0;
}

static enum step_result refuse_losing_majority(struct change *c)
{
    static const char advice[] =
        ". Nothing was changed; start the missing nodes, or remove them with `quorumfs member remove`";
    char *missing = facts_missing(c->in->facts);
    enum step_result result =
        change__fail(c, EXIT_FAILED, "the cluster would lose its majority without this node (%s)%s", missing,
                     c->intent.force ? "" : advice);
    free(missing);
    return result;
}

enum step_result change__check_exit(struct change *c)
{
    const struct forecast_change proposal = {.leave = c->intent.leaves, .promote[0] = find_heir(c)};
    if (is_only_voter(c) && !find_heir(c))
        return change__fail(c, EXIT_FAILED, "no other node is running, so leaving would end the cluster%s",
                            c->intent.force ? "" : "; to do that, use --force");
    if (!is_only_voter(c) && !change_keeps_majority(c->in->facts, c->intent.leaves)) return refuse_losing_majority(c);
    enum step_result result = change__check_removal(c, &proposal);
    if (result == STEP_DONE) c->removal.id = c->intent.leaves;
    return result;
}

enum step_result change__unmount(struct change *c) { return change__run_locally(c, CHANGE_UNMOUNT, NULL); }

enum step_result change__choose_heir(struct change *c)
{
    c->newcomer = find_heir(c);
    return change__member(c, c->intent.leaves) ? STEP_DONE : STEP_LAST;
}
