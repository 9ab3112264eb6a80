/* membership.c - see membership.h. */
#include "admin/setup/membership.h"

#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

#include "admin/client/admin.h"
#include "admin/client/catch_up.h"
#include "admin/client/copies.h"
#include "admin/client/drain.h"
#include "admin/client/preview.h"
#include "admin/setup/host.h"

#define POLL_MS    200
#define PROMOTE_MS 3600000 /* the other learner may still be catching up */
#define CONTACT_S  15      /* without contact between the leader and the new node */
#define PROGRESS_S 2
#define CUTTING_S  120 /* for the leader to assign the existing data to the members */

/* The caller closes the client, also after a failure. */
static int reach(const struct machine *m, uint64_t timeout_ms, struct admin *a)
{
    struct cluster cluster;
    int code = cluster_parse("join", m->dir, &cluster);
    admin_open(a, &cluster, timeout_ms);
    return code ? code : admin_find_leader(a);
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
    uint64_t total = status_or(leader->status.log_live_bytes, 0);
    char *text = catch_up_text(own);
    if (text) {
        fprintf(stderr, "catching up: this node %s\n", text);
        free(text);
        return;
    }
    fprintf(stderr, "catching up: about %" PRIu64 " of %" PRIu64 " MiB, %" PRIu64 " of %" PRIu64 " log entries\n",
            min_u64(status_or(own->status.log_disk_bytes, 0), total) / MIB, total / MIB, own->match,
            status_or(leader->status.commit, 0));
}

struct catching_up {
    uint64_t goal; /* the commit index at the start */
    time_t contact, shown, fitted;
    bool done;
};

static int check_progress(const struct machine *m, struct cluster_facts *f, struct catching_up *c)
{
    const struct node_facts *own = find_member(f, m->node.id), *leader = &f->nodes[f->leader];
    time_t now = time(NULL);
    if (!own) return not_a_member(m);
    if (!c->goal) c->goal = status_or(leader->status.commit, UINT64_MAX);
    c->done = (own == leader || (own->match >= c->goal && !own->fenced)) && !(own->answered && catch_up_pending(own));
    if (own->answered && status_nonzero(own->status.leader)) c->contact = now;
    if (c->done || now - c->shown >= PROGRESS_S) {
        show_progress(own, leader);
        c->shown = now;
    }
    if (c->done) return EXIT_OK;
    /* Until the data has been assigned, a new node expects to keep all of it. */
    struct kv_copies_status copies;
    bool may_shrink = copies_of_cluster(f, &copies) && copies.placing && now - c->fitted < CUTTING_S;
    if (!status_nonzero(own->status.snapshot_lacks_bytes))
        c->fitted = now;
    else if (!may_shrink)
        return fail(EXIT_FAILED, "%s needs %" PRIu64 " MiB more free space; add it and repeat the command", m->data,
                    own->status.snapshot_lacks_bytes.value / MIB + 1);
    if (now - c->contact < CONTACT_S) return EXIT_OK;
    return fail(EXIT_UNREACHABLE,
                "the leader at %s cannot connect to this machine at %s. Open that TCP port in the firewall and repeat "
                "the command, or repeat it with another --address",
                leader->member.addr, m->node.addr);
}

static int catch_up(const struct machine *m)
{
    struct catching_up c = {.contact = time(NULL), .fitted = time(NULL)};
    int code = EXIT_OK;
    while (!code && !c.done) {
        struct admin a;
        pause_ms(POLL_MS);
        code = reach(m, ADMIN_TIMEOUT_MS, &a);
        if (!code) code = check_progress(m, &a.f, &c);
        admin_close(&a);
    }
    return code;
}

static const struct node_facts *other_learner(const struct cluster_facts *f, uint64_t own)
{
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        if (n->is_member && !n->votes && n->member.id != own && n->answered && status_nonzero(n->status.leader))
            return n;
    return NULL;
}

/* The votes are those that promote() or the replacement is going to give. */
static int preview_entry(const struct machine *m, struct admin *a, uint64_t replaces)
{
    const struct node_facts *old = replaces ? find_member(&a->f, replaces) : NULL;
    const struct node_facts *other = a->f.voters == 1 && !old ? other_learner(&a->f, m->node.id) : NULL;
    bool votes = old ? old->votes : a->f.voters > 1 || other;
    struct forecast_change change = {.leave = replaces,
                                     .promote = {votes ? m->node.id : 0, other ? other->member.id : 0}};
    preview_candidate(a, m->node.id, m->node.addr, &change);
    int code = replaces ? EXIT_OK : preview_keep_space(a, &change);
    if (code) return code;
    if (change.join.disk_bytes) preview_print(a, &change);
    a->replacing = replaces != 0;
    return old ? drain_check_change(a, &change) : EXIT_OK;
}

int membership_enter(const struct machine *m, uint64_t replaces)
{
    struct admin a;
    int code = reach(m, ADMIN_TIMEOUT_MS, &a);
    const struct node_facts *own = code ? NULL : find_member(&a.f, m->node.id);
    bool moved = own && strcmp(own->member.addr, m->node.addr) != 0, missing = !own;
    struct kv_copies_status copies;
    a.learner = true;
    if (!code && m->witness && !copies_of_cluster(&a.f, &copies))
        code =
            fail(EXIT_FAILED, "a witness needs a cluster whose members all run release 0.4.0 or later; upgrade them, "
                              "and repeat the command");
    if (!code && moved) code = admin_remove(&a, m->node.id);
    if (!code && moved) code = admin_find_leader(&a);
    if (!code && (moved || missing)) code = preview_entry(m, &a, replaces);
    if (!code && (moved || missing)) code = admin_add(&a, m->node.id, m->node.addr);
    admin_close(&a);
    return code ? code : catch_up(m);
}

/* Two voters survive no failure and have twice the chances of one, so the second node waits for the third. The other
 * learner is promoted first: after an interruption, the repeated command then finds two voters and completes the three.
 */
static int promote(const struct machine *m, struct admin *a)
{
    struct cluster_facts *f = &a->f;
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
    int code = f->voters == 1 ? admin_promote(a, other->member.id) : EXIT_OK;
    return code ? code : admin_promote(a, m->node.id);
}

int membership_promote(const struct machine *m)
{
    struct admin a;
    int code = reach(m, PROMOTE_MS, &a);
    if (!code) code = promote(m, &a);
    if (!code) preview_suggest_copies(stdout, &a.f);
    admin_close(&a);
    return code;
}

/* ---- leaving ---- */

static bool is_only_voter(const struct machine *m, struct cluster_facts *f)
{
    const struct node_facts *own = find_member(f, m->node.id);
    return own && own->votes && f->voters == 1;
}

/* Does not need a leader. The caller frees the status if the result is 0. */
static int survey(const struct machine *m, const char *command, struct cluster_facts *f)
{
    struct cluster cluster;
    int code = cluster_parse(command, m->dir, &cluster);
    if (code) return code;
    struct io_loop *loop = io_loop_new();
    facts_ask(loop, &cluster, f);
    io_loop_free(loop);
    return EXIT_OK;
}

void membership_list_last_copies(const struct machine *m)
{
    struct cluster_facts f;
    if (survey(m, "leave", &f)) return;
    drain_list_last_copies(&f, m->node.id);
    facts_free(&f);
}

void membership_warn_of_restart(const struct machine *m)
{
    struct cluster_facts f;
    if (m->stage < STAGE_MEMBER || !m->node.id || survey(m, "join", &f)) return;
    const struct node_facts *own = find_member(&f, m->node.id);
    bool matters = own && own->answered && f.leader >= 0;
    char *objection = matters ? preview_objection(&f, &(struct forecast_change){.stop[0] = m->node.id}) : NULL;
    if (objection)
        fail(EXIT_OK, "warning: restarting node %" PRIu64 " interrupts the cluster: %s", m->node.id, objection);
    free(objection);
    facts_free(&f);
}

int membership_address(const struct machine *m, char out[ADDR_MAX])
{
    struct cluster_facts f;
    memcpy(out, m->node.addr, ADDR_MAX);
    if (!m->node.id) return EXIT_OK;
    if (m->founder && m->stage == STAGE_ENROLLED) return host_select_identity(m);
    int code = survey(m, "leave", &f);
    if (code) return code;
    const struct node_facts *own = find_member(&f, m->node.id);
    if (own) memcpy(out, own->member.addr, ADDR_MAX);
    facts_free(&f);
    return EXIT_OK;
}

bool membership_survives_exit(const struct cluster_facts *f, uint64_t id)
{
    unsigned voters = 0, available = 0;
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++) {
        if (!n->votes || n->member.id == id) continue;
        voters++;
        available += n->answered && !n->stranger && !n->fenced && status_is(n->status.standing, "voter");
    }
    return available > voters / 2;
}

static int refuse_losing_majority(const struct cluster_facts *f, bool forced)
{
    char *missing = facts_missing(f);
    fail(EXIT_FAILED, "the cluster would lose its majority without this node (%s)%s", missing,
         forced ? "" : ". Nothing was changed; start the missing nodes, or remove them with `quorumfs member remove`");
    free(missing);
    return EXIT_FAILED;
}

/* The only voter first gives its vote to a learner. */
static const struct node_facts *heir_of(const struct machine *m, struct cluster_facts *f)
{
    return is_only_voter(m, f) ? other_learner(f, m->node.id) : NULL;
}

static int check_exit(const struct machine *m, bool forced, bool dry_run)
{
    struct admin a;
    int code = reach(m, ADMIN_TIMEOUT_MS, &a);
    if (code && !forced)
        fail(code, "to leave without the cluster, use --force and run `quorumfs member remove %" PRIu64 "` there later",
             m->node.id);
    else if (!code && is_only_voter(m, &a.f) && !other_learner(&a.f, m->node.id))
        code = fail(EXIT_FAILED, "no other node is running, so leaving would end the cluster%s",
                    forced ? "" : "; to do that, use --force");
    else if (!code && !is_only_voter(m, &a.f) && !membership_survives_exit(&a.f, m->node.id))
        code = refuse_losing_majority(&a.f, forced);
    a.force = forced;
    a.dry_run = dry_run;
    const struct node_facts *heir = heir_of(m, &a.f);
    const struct forecast_change change = {.leave = m->node.id, .promote[0] = heir ? heir->member.id : 0};
    if (!code) code = drain_check_change(&a, &change);
    admin_close(&a);
    return code;
}

int membership_check_exit(const struct machine *m, bool forced) { return check_exit(m, forced, false); }

int membership_preview_exit(const struct machine *m, bool forced) { return check_exit(m, forced, true); }

int membership_drain(const struct machine *m, bool forced, bool *abandons)
{
    struct admin a;
    int code = reach(m, ADMIN_TIMEOUT_MS, &a);
    a.force = forced;
    if (!code) code = drain_run(&a, m->node.id, false);
    *abandons = a.abandons;
    admin_close(&a);
    return code;
}

int membership_remains(const struct machine *m, int code)
{
    struct admin a;
    if (reach(m, ADMIN_TIMEOUT_MS, &a) == EXIT_OK) drain_abort(&a, m->node.id, code);
    admin_close(&a);
    return code;
}

int membership_exit(const struct machine *m, bool forced, bool abandons)
{
    struct admin a;
    int code = reach(m, ADMIN_TIMEOUT_MS, &a);
    a.force = forced;
    a.abandons = abandons;
    a.announced = true;
    const struct node_facts *heir = code ? NULL : heir_of(m, &a.f);
    if (heir) code = drain_abort(&a, m->node.id, admin_promote(&a, heir->member.id));
    if (heir && !code) code = admin_find_leader(&a);
    if (!code && find_member(&a.f, m->node.id)) code = admin_remove(&a, m->node.id);
    admin_close(&a);
    return code;
}
