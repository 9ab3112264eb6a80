/* replace.c - see replace.h. */
#include "admin/setup/replace.h"

#include <inttypes.h>
#include <stdlib.h>

#include "admin/client/admin.h"
#include "admin/client/copies.h"
#include "admin/client/drain.h"
#include "admin/client/revocation.h"

int replace_recall(const struct machine *m, struct token_grant *grant)
{
    struct cluster cluster;
    struct machine_list own;
    struct enroll_result result;
    if (m->founder || grant->replaces || memcmp(m->token, grant->id, sizeof m->token) == 0) return EXIT_OK;
    int code = cluster_parse("join", m->dir, &cluster);
    if (code) return code;
    int err = machines_fetch(&cluster, m->node.id, ENROLL_TIMEOUT_MS, &own, &result);
    if (!err && own.n) grant->replaces = own.v->machine.replaces;
    free(own.v);
    return err && err != -EOPNOTSUPP ? enroll_failed("join", err, &result) : EXIT_OK;
}

/* The caller closes the client, also after a failure. */
static int reach(const struct machine *m, struct admin *a)
{
    struct cluster cluster = {0};
    int code = cluster_parse("join", m->dir, &cluster);
    admin_open(a, &cluster, ADMIN_TIMEOUT_MS);
    return code ? code : admin_find_leader(a);
}

static const struct node_facts *find_member(struct admin *a, uint64_t id)
{
    const struct node_facts *n = facts_find(&a->f, id);
    return n && n->is_member ? n : NULL;
}

int replace_inherit(struct machine *m, const struct token_grant *grant)
{
    struct admin a;
    if (!grant->replaces || m->witness || m->stores.n) return EXIT_OK;
    int code = reach(m, &a);
    const struct node_facts *old = code ? NULL : find_member(&a, grant->replaces);
    m->witness = old && copies_is_witness(&a.f, old);
    admin_close(&a);
    return m->witness ? machine_save(m, m->stage) : code;
}

static bool is_in_the_way(struct admin *a, const struct machine *m, uint64_t id)
{
    const struct node_facts *old = find_member(a, id);
    unsigned members = 0;
    for (unsigned i = 0; i < a->f.n; i++) members += a->f.nodes[i].is_member;
    return old && !find_member(a, m->node.id) &&
           (members == RAFT_PEERS_MAX || strcmp(old->member.addr, m->node.addr) == 0);
}

int replace_make_way(const struct machine *m, const struct token_grant *grant)
{
    struct admin a;
    if (!grant->replaces) return EXIT_OK;
    int code = reach(m, &a);
    a.replacing = true;
    if (!code && is_in_the_way(&a, m, grant->replaces)) {
        if (m->witness) drain_announce(&a, &(struct forecast_change){.leave = grant->replaces});
        code = admin_remove(&a, grant->replaces);
    }
    admin_close(&a);
    return code;
}

static int take_over(struct admin *a, const struct machine *m, const struct token_grant *grant)
{
    const struct node_facts *own = find_member(a, m->node.id);
    if (!own)
        return fail(EXIT_FAILED,
                    "node %" PRIu64 " was removed from the cluster; run `quorumfs leave`, and join with a new token",
                    m->node.id);
    if (find_member(a, grant->replaces)) return admin_replace(a, grant->replaces, m->node.id, m->node.addr);
    return own->votes || grant->replaces_learner ? EXIT_OK : admin_promote(a, m->node.id);
}

int replace_finish(const struct machine *m, const struct token_grant *grant)
{
    struct admin a;
    struct kv_machine_info old;
    int code = reach(m, &a);
    a.replacing = true;
    if (!code) code = revocation_find_node(&a.cluster, grant->replaces, ENROLL_TIMEOUT_MS, &old);
    if (!code && old.own) code = fail(EXIT_FAILED, "this machine cannot replace itself");
    if (!code) admin_leader_first(&a, &a.cluster);
    if (!code) code = take_over(&a, m, grant);
    bool revoke = !code && !old.machine.revoked_ms;
    if (revoke) code = revocation_of_machine(&a.cluster, &old.machine, ENROLL_TIMEOUT_MS, NULL);
    if (!code) drain_await_repair(&a);
    if (!code) printf("node %" PRIu64 ": replaced, and its machine %s is revoked\n", grant->replaces, old.machine.name);
    admin_close(&a);
    return code;
}
