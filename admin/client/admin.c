/* admin.c - see admin.h.
 *
 * Every command finds the leader and asks it; the leader's node decides (raft/core/member.c), waits where waiting
 * helps, and says why not. If the leader changes meanwhile the next one is asked, so each command can be repeated after
 * any interruption and goes on where things stand. */
#include "admin/client/admin.h"
#include "admin/client/reports/diagnose.h"
#include "base/format.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

static uint64_t now(struct admin *j) { return clock_now(io_clock(j->loop)); }

void admin_open(struct admin *j, const struct cluster *cluster, uint64_t timeout_ms)
{
    *j = (struct admin){.loop = io_loop_new(), .cluster = *cluster, .f.leader = -1};
    j->deadline = now(j) + timeout_ms * NS_PER_MS;
}

void admin_close(struct admin *j)
{
    facts_free(&j->f);
    io_loop_free(j->loop);
}

/* ---- the leader ---- */

void admin_refresh(struct admin *j)
{
    facts_free(&j->f);
    facts_ask(j->loop, &j->cluster, &j->f);
    j->refreshed_ms = clock_now(io_clock(j->loop)) / NS_PER_MS;
}

int admin_explain_no_leader(const struct admin *j)
{
    diagnose_unreachable(stderr, &j->f);
    if (diagnose_revocation(stderr, "quorumfs: ", &j->f)) return EXIT_UNREACHABLE;
    if (diagnose_partial_view(stderr, "quorumfs: ", &j->f)) return EXIT_UNREACHABLE;
    if (j->f.voters == 0)
        return fail(EXIT_UNREACHABLE, "no member of the cluster answers at %s%s", j->cluster.members[0].addr,
                    j->cluster.n > 1 ? " and the other addresses" : "");
    char *missing = facts_missing(&j->f);
    fail(EXIT_UNREACHABLE, "there is no leader: %s%s", missing,
         j->f.empty ? "" : ". Start the missing nodes; if they are permanently lost, see quorumfs recover --help");
    free(missing);
    facts_strangers(stderr, &j->f);
    return EXIT_UNREACHABLE;
}

/* An election ends a leader's term within seconds. If followers keep naming a leader, it is running but unreachable. */
#define UNREACHABLE_LEADER_MS 5000u

static bool all_have_a_leader(const struct cluster_facts *f)
{
    for (unsigned i = 0; i < f->n; i++)
        if (f->nodes[i].answered && f->nodes[i].listed.votes && !status_nonzero(f->nodes[i].status.leader))
            return false;
    return true;
}

bool admin_expects_leader(const struct cluster_facts *f, uint64_t now_ms, uint64_t *leaderless_ms)
{
    bool can_elect = f->sound > f->voters / 2 || (f->empty && f->empty + f->sound == f->voters);
    if (!all_have_a_leader(f)) *leaderless_ms = now_ms;
    return can_elect && now_ms - *leaderless_ms <= UNREACHABLE_LEADER_MS;
}

int admin_check_level(const struct admin *j)
{
    const char *level = diagnose_outdated_level(&j->f);
    if (!level) return EXIT_OK;
    return fail(EXIT_FAILED, "the cluster uses the formats of %s, which are too old; see `quorumfs status`", level);
}

int admin_find_leader(struct admin *j)
{
    struct diagnose_wait wait = {.clock = io_clock(j->loop), .deadline = j->deadline};
    for (uint64_t leaderless_ms = now(j) / NS_PER_MS;; pause_ms(100)) {
        admin_refresh(j);
        if (j->f.leader >= 0) return admin_check_level(j);
        if (now(j) < j->deadline && admin_expects_leader(&j->f, now(j) / NS_PER_MS, &leaderless_ms)) continue;
        if (!j->cluster.patient || !diagnose_keep_waiting(&wait, &j->f, NULL)) return admin_explain_no_leader(j);
    }
}

void admin_leader_first(const struct admin *j, struct cluster *out)
{
    const struct node_facts *leader = &j->f.nodes[j->f.leader];
    out->members[0] = leader->member;
    out->n = 1;
    for (const struct node_facts *n = j->f.nodes; n < j->f.nodes + j->f.n && out->n < RAFT_PEERS_MAX; n++)
        if (n != leader && n->is_member && n->answered && !n->stranger) out->members[out->n++] = n->member;
}

/* Asks the leader, whoever that is by now. 0, or a negative error with a text in *why. */
static int ask_leader(struct admin *j, enum kv_admin_what what, uint64_t id, const char *addr, struct buf *why)
{
    int err;
    bool moved;
    char to[ADDR_MAX];
    memcpy(to, j->f.nodes[j->f.leader].member.addr, sizeof to);
    for (;;) {
        uint64_t left = j->deadline > now(j) ? (j->deadline - now(j)) / NS_PER_MS : 0;
        struct kv_admin_call call = {.what = what, .id = id, .wait_ms = (uint32_t)left};
        memcpy(call.addr, to, sizeof to);
        if (addr) memcpy(call.member_addr, addr, strlen(addr) + 1);
        call.deadline = j->deadline + 2 * NS_PER_S;
        buf_clear(why);
        err = cli_node_admin(j->loop, &call, why);
        /* Who answers gives a text; without one the connection broke, or there was none. */
        moved = err == QE_NOT_LEADER || (err && err != QE_FRAME && !why->n);
        if (!moved || now(j) >= j->deadline) break;
        pause_ms(50);
        if (call.leader && call.leader_addr[0]) {
            memcpy(to, call.leader_addr, sizeof to);
        } else {
            int code = admin_find_leader(j);
            if (code) break;
            memcpy(to, j->f.nodes[j->f.leader].member.addr, sizeof to);
        }
    }
    if (!why->n) put_bytes(why, slice_str(err_text(err)));
    return moved ? -ETIMEDOUT : err; /* then nobody knows what has become of it */
}

/* What has been done, or is so already. */
void admin_say(const struct admin *j, uint64_t id, struct slice what)
{
    if (j->json) {
        put_json(json_pack("{s:I, s:s%}", "id", (json_int_t)id, "result", (const char *)what.p, what.n),
                 JSON_PRESERVE_ORDER);
    } else {
        printf("node %llu: %.*s\n", (unsigned long long)id, (int)what.n, (const char *)what.p);
    }
    fflush(stdout);
}

int admin_move(struct admin *j, uint64_t id, const char *addr)
{
    struct buf why = {0};
    int err = ask_leader(j, KV_ADMIN_MOVE, id, addr, &why), code = EXIT_OK;
    if (err == 0 || err == -EALREADY) {
        buf_clear(&why);
        buf_printf(&why, "is now at %s", addr);
        admin_say(j, id, buf_slice(&why));
    } else {
        code = fail(err == -ETIMEDOUT ? EXIT_UNREACHABLE : EXIT_FAILED,
                    "the cluster has not recorded the address of node %llu: %.*s", (unsigned long long)id, (int)why.n,
                    (const char *)why.p);
    }
    buf_free(&why);
    return code;
}

int admin_transfer(struct admin *j, uint64_t id)
{
    struct buf why = {0};
    int err = ask_leader(j, KV_ADMIN_TRANSFER, id, NULL, &why);
    int code = EXIT_OK;
    if (err == -EALREADY)
        admin_say(j, id, slice_str("leads already"));
    else if (err)
        code = fail(err == -ETIMEDOUT || err == QE_NOT_LEADER ? EXIT_UNREACHABLE : EXIT_FAILED,
                    "leadership was not transferred: %.*s", (int)why.n, (const char *)why.p);
    else if (!(code = admin_find_leader(j))) {
        uint64_t leads = j->f.nodes[j->f.leader].member.id;
        if (id && leads != id)
            code = fail(EXIT_FAILED, "leadership was not transferred to node %llu: node %llu was elected",
                        (unsigned long long)id, (unsigned long long)leads);
        else
            admin_say(j, leads, slice_str("leads"));
    }
    buf_free(&why);
    return code;
}

uint64_t admin_commit_index(const struct admin *j)
{
    return j->f.leader < 0 ? 0 : status_or(j->f.nodes[j->f.leader].status.commit, 0);
}
