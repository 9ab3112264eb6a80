/* admin.c - see admin.h.
 *
 * Every command finds the leader and asks it; the leader's node decides (raft/member.c), waits where waiting helps, and
 * says why not. If the leader changes meanwhile the next one is asked, so each command can be repeated after any
 * interruption and goes on where things stand. */
#include "admin/client/admin.h"
#include "admin/client/catch_up.h"
#include "admin/client/diagnose.h"
#include "admin/client/drain.h"
#include "base/format.h"
#include "admin/client/member_name.h"
#include "admin/client/preview.h"
#include "admin/client/words.h"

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
}

static int no_leader(const struct admin *j)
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
#define UNREACHABLE_LEADER_NS (5 * NS_PER_S)

static bool all_have_a_leader(const struct cluster_facts *f)
{
    for (unsigned i = 0; i < f->n; i++)
        if (f->nodes[i].answered && f->nodes[i].votes && !status_nonzero(f->nodes[i].status.leader)) return false;
    return true;
}

/* An election may be under way. */
int admin_find_leader(struct admin *j)
{
    for (uint64_t leaderless = now(j);;) {
        admin_refresh(j);
        if (j->f.leader >= 0) return EXIT_OK;
        bool soon = j->f.sound > j->f.voters / 2 || (j->f.empty && j->f.empty + j->f.sound == j->f.voters);
        if (!all_have_a_leader(&j->f)) leaderless = now(j);
        if (!soon || now(j) - leaderless > UNREACHABLE_LEADER_NS || now(j) >= j->deadline) return no_leader(j);
        pause_ms(100);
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

static bool is_member(struct admin *j, uint64_t id)
{
    const struct node_facts *n = facts_find(&j->f, id);
    return n && n->is_member;
}

/* Prints what came of it. */
static int ask(struct admin *j, enum kv_admin_what what, uint64_t id, const char *addr, const char *done)
{
    static const char *const verbs[] = {"", "add", "promote", "remove", "hand over to"};
    struct buf why = {0};
    bool removes = what == KV_ADMIN_REMOVE && is_member(j, id);
    int err = ask_leader(j, what == KV_ADMIN_REMOVE && j->abandons ? KV_ADMIN_REMOVE_FORCED : what, id, addr, &why);
    int code = EXIT_OK;
    if (removes && err == -ENOENT) err = 0; /* it was there: a leader that has ended since had begun it */
    if (err == 0 || err == -EALREADY) {
        admin_say(j, id, err ? buf_slice(&why) : slice_str(done));
    } else {
        bool late = err == -EAGAIN || err == -ETIMEDOUT || err == QE_BUSY || err == QE_NOT_LEADER;
        code = fail(late ? EXIT_UNREACHABLE : EXIT_FAILED, "cannot %s node %llu: %.*s", verbs[what],
                    (unsigned long long)id, (int)why.n, (const char *)why.p);
    }
    buf_free(&why);
    return code;
}

/* ---- the commands ---- */

static bool is_voter(struct admin *j, uint64_t id)
{
    const struct node_facts *n = facts_find(&j->f, id);
    return n && n->is_member && (strcmp(n->seat, "voter") == 0 || strcmp(n->seat, "joining") == 0);
}

/* Is the node that is to be added there, and is it the one that is meant? */
static int check_candidate(struct admin *j, uint64_t id, const char *addr)
{
    struct status node = {0};
    const struct status *leader = &j->f.nodes[j->f.leader].status;
    int code = EXIT_OK;
    int err = facts_ask_node(j->loop, addr, 3000, &node);
    if (identity_error(err) || err == QE_HOST) {
        code = fail(EXIT_UNREACHABLE, "cannot connect to node %llu at %s: %s", (unsigned long long)id, addr,
                    err_text(err));
    } else if (err && facts_joined(&j->f)) {
        code = fail(EXIT_UNREACHABLE,
                    "node %llu does not answer at %s (%s). To add a machine, run `quorumfs token create` here and "
                    "`quorumfs join` there",
                    (unsigned long long)id, addr, err_text(err));
    } else if (err) {
        code = fail(EXIT_UNREACHABLE,
                    "node %llu does not answer at %s (%s). Start it first:\n"
                    "  quorumfs node --id %llu --data DIR --listen %s --join %s",
                    (unsigned long long)id, addr, err_text(err), (unsigned long long)id, addr,
                    j->f.nodes[j->f.leader].member.addr);
    } else if (!status_equals(node.id, id)) {
        code = fail(EXIT_FAILED, "the node at %s is node %s, not node %llu", addr, shown_number(node.id).text,
                    (unsigned long long)id);
    } else if (status_cluster_id(&node) && status_cluster_id(&node) != status_cluster_id(leader)) {
        code =
            fail(EXIT_FAILED,
                 "the node at %s belongs to another cluster (%s, this one is %s): if it survived a recovery, "
                 "see `quorumfs recover --rejoin`; otherwise move its data directory aside and start it with a new one",
                 addr, node.cluster, status_shown(leader->cluster));
    } else if (strverscmp(diagnose_supported(&node), diagnose_level(leader)) < 0) {
        code = fail(EXIT_FAILED,
                    "the node at %s runs quorumfs %s, which cannot read the formats that this cluster "
                    "uses; upgrade it first",
                    addr, diagnose_supported(&node));
    }
    status_free(&node);
    return code;
}

#define PROGRESS_NS (2 * NS_PER_S)
#define POLL_MS     100

static void show_progress(const struct node_facts *n)
{
    char *text = catch_up_text(n);
    fprintf(stderr, "catching up: node %llu %s\n", (unsigned long long)n->member.id, text ? text : "is being rebuilt");
    free(text);
}

static bool is_catching_up(struct admin *j, uint64_t id)
{
    return is_member(j, id) && !is_voter(j, id) && facts_find(&j->f, id)->answered &&
           catch_up_pending(facts_find(&j->f, id));
}

/* Waits until a learner has its data or the time is up. A node that restarts meanwhile is waited for too. */
static int await_data(struct admin *j, uint64_t id)
{
    uint64_t position = 0, show_at = now(j) + PROGRESS_NS / 2;
    admin_refresh(j);
    for (bool waiting = is_catching_up(j, id); waiting && now(j) < j->deadline;) {
        pause_ms(POLL_MS);
        admin_refresh(j);
        const struct node_facts *n = facts_find(&j->f, id);
        if (!n || !n->answered) continue;
        waiting = is_catching_up(j, id);
        if (!j->strict && position != catch_up_position(n))
            j->deadline = max_u64(j->deadline, now(j) + ADMIN_TIMEOUT_MS * NS_PER_MS);
        position = catch_up_position(n);
        if (!waiting || now(j) < show_at) continue;
        show_progress(n);
        show_at = now(j) + PROGRESS_NS;
    }
    return j->f.leader >= 0 ? EXIT_OK : admin_find_leader(j);
}

int admin_promote(struct admin *j, uint64_t id)
{
    int code = await_data(j, id);
    if (code) return code;
    return ask(j, KV_ADMIN_PROMOTE, id, NULL, "has caught up and votes");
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

static int check_addition(struct admin *j, uint64_t id, const char *addr)
{
    struct forecast_change change = {.promote[0] = j->learner ? 0 : id};
    int code = check_candidate(j, id, addr);
    if (code || j->replacing) return code;
    preview_candidate(j, id, addr, &change);
    code = preview_keep_space(j, &change);
    return code ? code : preview_check_join(j, &change);
}

static int enlist(struct admin *j, uint64_t id, const char *addr)
{
    int code = j->replacing && is_member(j, id) ? EXIT_OK : ask(j, KV_ADMIN_ADD, id, addr, "added as a learner");
    if (code || j->learner || is_voter(j, id)) return code;
    return admin_promote(j, id);
}

int admin_add(struct admin *j, uint64_t id, const char *addr)
{
    int code = is_member(j, id) ? EXIT_OK : check_addition(j, id, addr);
    return code ? code : enlist(j, id, addr);
}

static bool majority_remains(const struct admin *j, uint64_t id)
{
    unsigned voters = 0, heard = 0;
    for (const struct node_facts *n = j->f.nodes; n < j->f.nodes + j->f.n; n++) {
        voters += n->votes && n->member.id != id;
        heard += n->votes && n->member.id != id && (n->answered || !n->silent);
    }
    return heard > voters / 2;
}

/* No data moves for a removal that the leader is going to refuse. */
static int drain_and_remove(struct admin *j, uint64_t id, bool succeeded)
{
    int code = majority_remains(j, id) ? drain_run(j, id, succeeded) : EXIT_OK;
    return code ? code : drain_abort(j, id, ask(j, KV_ADMIN_REMOVE, id, NULL, "removed"));
}

static int preview_removal(struct admin *j, uint64_t id)
{
    if (!is_member(j, id)) return fail(EXIT_FAILED, "there is no node %" PRIu64 " in the cluster", id);
    if (majority_remains(j, id)) return drain_check(j, id, false);
    return fail(EXIT_FAILED, "the cluster would have no majority without node %" PRIu64 "; start or add voters first",
                id);
}

int admin_remove(struct admin *j, uint64_t id)
{
    unsigned voters = 0, running = 0;
    if (j->dry_run) return preview_removal(j, id);
    for (const struct node_facts *n = j->f.nodes; n < j->f.nodes + j->f.n; n++) {
        if (!n->votes || n->member.id == id) continue;
        voters++;
        running += !n->stranger && status_is(n->status.standing, "voter");
    }
    bool fragile = voters < j->f.voters && running <= voters / 2 + 1;
    int code = drain_and_remove(j, id, j->replacing);
    if (!code && fragile && !j->replacing)
        fprintf(stderr,
                "quorumfs: warning: the cluster will not survive a failure: %u of %s running, and it needs "
                "%u. %s\n",
                running, counted(voters, "voter is", "voters are").text, voters / 2 + 1,
                running < voters      ? "Start the other voters."
                : facts_joined(&j->f) ? "Add a machine with `quorumfs token create` and `quorumfs join`."
                                      : "Add a voter with `quorumfs member add`.");
    return code;
}

static int check_replacement(struct admin *j, uint64_t old, uint64_t id, const char *addr)
{
    struct forecast_change change = {.leave = old, .promote[0] = j->learner ? 0 : id};
    int code = is_member(j, id) ? EXIT_OK : check_candidate(j, id, addr);
    if (code) return code;
    preview_candidate(j, id, addr, &change);
    code = drain_check_change(j, &change);
    if (!code && change.join.witness && !j->dry_run) drain_announce(j, &change);
    return code;
}

int admin_replace(struct admin *j, uint64_t old, uint64_t id, const char *addr)
{
    if (j->learner && is_voter(j, old))
        return fail(EXIT_USAGE, "node %llu is a voter; --learner applies only when replacing a learner",
                    (unsigned long long)old);
    const struct node_facts *f =
        facts_find(&j->f, is_member(j, old) ? old : id); /* a repetition may find only the new one */
    if (f && f->is_member && strcmp(f->seat, "learner") == 0) j->learner = true;
    if (old == id)
        return fail(EXIT_FAILED,
                    "the new member needs another number than %llu. A node that lost its disk needs no "
                    "replacement: start it again and it is rebuilt",
                    (unsigned long long)old);
    if (!is_member(j, old) && !is_member(j, id))
        return fail(EXIT_FAILED, "there is no node %llu in the cluster", (unsigned long long)old);
    int code = check_replacement(j, old, id, addr);
    if (code || j->dry_run) return code;
    code = enlist(j, id, addr);
    j->replacing = true;
    if (code) return code;
    if (!is_member(j, old)) {
        admin_say(j, old, slice_str("is no longer a member"));
        if (j->learner && !is_voter(j, id))
            admin_say(j, id, slice_str("stays a learner; `quorumfs member promote` gives it a vote"));
        return EXIT_OK;
    }
    if (j->learner && (code = await_data(j, id))) return code;
    if (j->learner && is_catching_up(j, id))
        return fail(EXIT_UNREACHABLE, "node %llu does not have all data yet, so node %llu stays; repeat the command",
                    (unsigned long long)id, (unsigned long long)old);
    code = admin_find_leader(j);
    return code ? code : drain_and_remove(j, old, false);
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
