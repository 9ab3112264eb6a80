/* membership.c - see membership.h. The changes themselves are those of `quorumfs member`. */
#include "cli/setup/membership.h"

#include <inttypes.h>
#include <time.h>

#include "cli/admin/diagnose.h"
#include "kv/status_keys.h"

#define POLL_MS    200
#define LEADER_S   30 /* without a leader */
#define CONTACT_S  15 /* without contact between the leader and the new node */
#define PROGRESS_S 2

/* `option` may be NULL. */
static int change(const struct machine *m, const char *verb, uint64_t id, const char *addr, const char *option)
{
    char target[ADDR_MAX + 32];
    snprintf(target, sizeof target, "%" PRIu64 "%s%s", id, addr ? "=" : "", addr ? addr : "");
    const char *argv[] = {"member", verb, target, "-C", m->dir, option, NULL};
    return cmd_member(option ? 6 : 5, (char **)argv);
}

/* The caller frees the result, also after a failure. */
static int survey(const struct machine *m, struct cluster_facts *f)
{
    struct cluster cluster;
    *f = (struct cluster_facts){.leader = -1};
    int code = cluster_parse("join", m->dir, &cluster);
    if (code) return code;
    struct io_loop *loop = io_loop_new();
    facts_ask(loop, &cluster, f);
    for (time_t end = time(NULL) + LEADER_S; f->leader < 0 && f->voters && time(NULL) < end;) {
        pause_ms(POLL_MS);
        facts_free(f);
        facts_ask(loop, &cluster, f);
    }
    io_loop_free(loop);
    if (f->leader >= 0) return EXIT_OK;
    diagnose_unreachable(stderr, f);
    return fail(EXIT_UNREACHABLE, "no leader can be reached; start the missing nodes and repeat the command");
}

static const struct node_facts *find_member(struct cluster_facts *f, uint64_t id)
{
    const struct node_facts *n = facts_find(f, id);
    return n && n->is_member ? n : NULL;
}

static int not_a_member(const struct machine *m)
{
    return fail(EXIT_FAILED,
                "node %" PRIu64 " was removed from the cluster; run `quorumfs leave`, and join with a new token",
                m->node.id);
}

/* ---- joining ---- */

static void show_progress(const struct node_facts *own, const struct node_facts *leader)
{
    uint64_t total = facts_number(leader, STATUS_LOG_LIVE_BYTES);
    fprintf(stderr, "catching up: about %" PRIu64 " of %" PRIu64 " MiB, %" PRIu64 " of %" PRIu64 " log entries\n",
            min_u64(facts_number(own, STATUS_LOG_DISK_BYTES), total) / MIB, total / MIB, own->match,
            facts_number(leader, STATUS_COMMIT));
}

struct catching_up {
    uint64_t goal; /* the commit index at the start */
    time_t contact, shown;
    bool done;
};

static int check_progress(const struct machine *m, struct cluster_facts *f, struct catching_up *c)
{
    const struct node_facts *own = find_member(f, m->node.id), *leader = &f->nodes[f->leader];
    time_t now = time(NULL);
    if (!own) return not_a_member(m);
    if (!c->goal) c->goal = facts_number(leader, STATUS_COMMIT);
    c->done = own == leader || (own->match >= c->goal && !own->fenced);
    if (own->answered && facts_number(own, STATUS_LEADER)) c->contact = now;
    if (c->done || now - c->shown >= PROGRESS_S) {
        show_progress(own, leader);
        c->shown = now;
    }
    if (c->done) return EXIT_OK;
    if (facts_number(own, STATUS_SNAPSHOT_LACKS_BYTES))
        return fail(EXIT_FAILED, "%s needs %" PRIu64 " MiB more free space; add it and repeat the command", m->data,
                    facts_number(own, STATUS_SNAPSHOT_LACKS_BYTES) / MIB + 1);
    if (now - c->contact < CONTACT_S) return EXIT_OK;
    return fail(EXIT_UNREACHABLE,
                "the leader at %s cannot connect to this machine at %s. Open that TCP port in the firewall and repeat "
                "the command, or repeat it with another --address",
                leader->member.addr, m->node.addr);
}

static int catch_up(const struct machine *m)
{
    struct catching_up c = {.contact = time(NULL)};
    int code = EXIT_OK;
    while (!code && !c.done) {
        struct cluster_facts f;
        pause_ms(POLL_MS);
        code = survey(m, &f);
        if (!code) code = check_progress(m, &f, &c);
        facts_free(&f);
    }
    return code;
}

int membership_enter(const struct machine *m)
{
    struct cluster_facts f;
    int code = survey(m, &f);
    const struct node_facts *own = code ? NULL : find_member(&f, m->node.id);
    bool moved = own && strcmp(own->member.addr, m->node.addr) != 0, missing = !own;
    facts_free(&f);
    if (!code && moved) code = change(m, "remove", m->node.id, NULL, NULL);
    if (!code && (moved || missing)) code = change(m, "add", m->node.id, m->node.addr, "--learner");
    return code ? code : catch_up(m);
}

static const struct node_facts *other_learner(const struct cluster_facts *f, uint64_t own)
{
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        if (n->is_member && !n->votes && n->member.id != own && n->answered && facts_number(n, STATUS_LEADER)) return n;
    return NULL;
}

/* Two voters survive no failure and have twice the chances of one, so the second node waits for the third. The other
 * learner is promoted first: after an interruption, the repeated command then finds two voters and completes the three.
 */
static int promote(const struct machine *m, struct cluster_facts *f)
{
    const struct node_facts *own = find_member(f, m->node.id), *other = other_learner(f, m->node.id);
    if (!own) return not_a_member(m);
    if (own->votes) return EXIT_OK;
    if (f->voters == 1 && !other) {
        printf("node %" PRIu64
               ": stays a learner until a third node is running, because two voters survive no failure\n",
               m->node.id);
        for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
            if (n->is_member && !n->votes && n != own)
                fail(EXIT_OK, "warning: node %" PRIu64 " does not reply; start it and repeat this command",
                     n->member.id);
        return EXIT_OK;
    }
    int code = f->voters == 1 ? change(m, "promote", other->member.id, NULL, "--timeout=1h") : EXIT_OK;
    return code ? code : change(m, "promote", m->node.id, NULL, NULL);
}

int membership_promote(const struct machine *m)
{
    struct cluster_facts f;
    int code = survey(m, &f);
    if (!code) code = promote(m, &f);
    facts_free(&f);
    return code;
}

/* ---- leaving ---- */

static bool is_only_voter(const struct machine *m, struct cluster_facts *f)
{
    const struct node_facts *own = find_member(f, m->node.id);
    return own && own->votes && f->voters == 1;
}

int membership_check_exit(const struct machine *m, bool forced)
{
    struct cluster_facts f;
    int code = survey(m, &f);
    if (code && !forced)
        fail(code, "to leave without the cluster, use --force and run `quorumfs member remove %" PRIu64 "` there later",
             m->node.id);
    else if (!code && is_only_voter(m, &f) && !other_learner(&f, m->node.id))
        code = fail(EXIT_FAILED, "no other node is running, so leaving would end the cluster%s",
                    forced ? "" : "; to do that, use --force");
    facts_free(&f);
    return code;
}

int membership_exit(const struct machine *m)
{
    struct cluster_facts f;
    int code = survey(m, &f);
    const struct node_facts *heir = !code && is_only_voter(m, &f) ? other_learner(&f, m->node.id) : NULL;
    if (heir) code = change(m, "promote", heir->member.id, NULL, NULL);
    if (!code && find_member(&f, m->node.id)) code = change(m, "remove", m->node.id, NULL, NULL);
    facts_free(&f);
    return code;
}
