/* recover.c - the loss of machines, followed by `quorumfs recover` on one survivor and --rejoin on the others.
 *
 * The command needs real directories, so this writes the same records through the log's interface. The leader survives,
 * because the other checkers do not allow the loss of a committed entry. */
#include "tests/sim/laws/laws.h"

#include "raft/data/data_priv.h"
#include "raft/node/node_priv.h"
#include "sim/check_log.h"
#include "tests/sim/laws/full_member.h"

#define TERM_GAP   1000u
#define WRITE_MS   200u
#define PROMOTE_MS 30000u

static void ignore_persisted(void *arg, uint64_t index, uint64_t term) {}
static void ignore_hard_state(void *arg, const struct raft_hard *hard) {}
static void fail_run(void *cluster, int err, const char *what) { sim_fail(cluster, "recover: %s failed", what); }

static struct log *open_log(struct sim_server *s, struct log_recovered *recovered)
{
    struct log_config config = s->cluster->opt.node.log;
    struct log *log;
    struct buf why = {0};
    config.node_id = s->at + 1;
    config.cb = (struct log_callbacks){s->cluster, ignore_persisted, ignore_hard_state, .failed = fail_run};
    config.stores.inspect = true;
    sim_stores_configure(s->stores, &config.stores);
    sim_start(s->cluster->world, s->at);
    check(log_open(sim_disk_door(s->disk), sim_clock(s->cluster->world, s->at), &config, &log, recovered, &why) == 0);
    return log;
}

static void close_log(struct sim_server *s, struct log *log)
{
    sim_sleep(s->cluster, WRITE_MS);
    check(log_durable(log) == log_last(log));
    sim_kill(s->cluster->world, s->at);
    sim_disk_kill(s->disk);
    sim_stores_end(s->stores, false);
    log_close(log);
}

static void append(struct laws *w, struct log *log, uint64_t term, enum raft_kind kind, struct blob *data)
{
    const struct log_entry e = {.index = log_last(log) + 1, .term = term, .kind = (uint8_t)kind, .data = data};
    log_append(log, &e);
    sim_checks_appended_offline(w->cluster->checks, &e);
    blob_unref(data);
}

static struct blob *new_configuration(struct laws *w, uint64_t cluster)
{
    struct raft_members members = {0};
    struct buf bytes = {0};
    laws_each_machine(m, w)
    {
        if (m->member) raft_members_add(&members, laws_id(m), m->server->addr, m->voter ? RAFT_VOTING : RAFT_LEARNER);
    }
    raft_members_encode(&members, cluster, &bytes);
    struct blob *entry = blob_new(bytes.n);
    memcpy(entry->p, bytes.p, bytes.n);
    buf_free(&bytes);
    return entry;
}

static void move_to_cluster(struct laws *w, struct laws_machine *m, uint64_t cluster, uint64_t shared)
{
    struct log_recovered old;
    struct log *log = open_log(m->server, &old);
    struct raft_hard hard = old.raft.hard;
    hard.standing = RAFT_FENCED;
    if (m->voter) hard = (struct raft_hard){.term = hard.term + TERM_GAP, .vote = laws_id(m), .standing = RAFT_VOTER};
    log_move_to_cluster(log, cluster, shared);
    log_set_hard(log, &hard);
    sim_sleep(w->cluster, WRITE_MS);
    if (m->voter) {
        const struct kv_fork fork = {old.cluster_id, log_sure(log), log_last(log), .next_term = hard.term};
        append(w, log, hard.term, RAFT_COMMAND, kv_fork_entry(&fork, clock_wall(sim_clock(w->cluster->world, 0))));
        append(w, log, hard.term, RAFT_CONFIG, new_configuration(w, cluster));
        w->members_index = log_last(log);
    }
    close_log(m->server, log);
}

static bool can_continue_from(struct laws *w, const struct laws_machine *best)
{
    const struct node *n = best->server->node;
    if (w->command.change || best->small || best->half_broken || best->server->witness) return false;
    return laws_serves(best) && n->report.complete && log_durable(n->log) == log_last(n->log);
}

static void promote_survivors(struct laws *w)
{
    laws_each_machine(m, w)
    {
        if (m->member && !m->voter)
            laws_run_command(w, (struct change_intent){CHANGE_PROMOTE, laws_id(m), .timeout_ms = PROMOTE_MS});
    }
}

/* The operator gives up the files that have lost their last copy. */
static void delete_lost_files(struct laws *w)
{
    for (unsigned i = w->nfiles; i-- > 0;)
        if (!laws_intact_copies(w, &w->files[i])) laws_delete(w, &w->files[i]);
}

void laws_recover(struct laws *w)
{
    int leader = sim_leader(w->cluster);
    if (leader < 0 || !can_continue_from(w, &w->machines[leader])) return;
    uint64_t cluster = prng_u64(&w->rng) | 1, shared = log_sure(w->machines[leader].server->node->log);
    sim_say(w->cluster, "laws: recovering from server %d", leader + 1);
    laws_census(w);
    laws_disconnect(w);
    laws_each_machine(m, w)
    {
        if (!m->member) continue;
        m->voter = m == &w->machines[leader];
        m->member = m->voter || (laws_serves(m) && !m->server->lost && prng_chance(&w->rng, 60));
        laws_switch_off(w, m);
    }
    laws_each_machine(m, w)
    {
        if (m->member) move_to_cluster(w, m, cluster, shared);
    }
    laws_each_machine(m, w)
    {
        if (m->member) laws_switch_on(w, m);
    }
    sim_start(w->cluster->world, SIM_CLIENT_PROC);
    laws_connect(w);
    promote_survivors(w);
    delete_lost_files(w);
}

/* ---- law 7 ---- */

/* A trial copies the disks, so it is made only while the member lacks data and does not warn of it. */
static bool is_worth_a_trial(const struct laws_machine *m)
{
    struct node *n = m->server->node;
    struct node_status status;
    if (!n || !m->voter || m->server->witness || m->had_disk_fault || n->data->refill.replaying) return false;
    if (!(n->report.omitted_index || n->report.missing_bytes) || n->report.lost_bytes || n->in.active) return false;
    node_status(n, &status);
    return status.raft.standing == RAFT_VOTER && !status.no_complete_state;
}

void laws_check_full_members(struct laws *w)
{
    laws_each_machine(m, w)
    {
        if (!is_worth_a_trial(m)) continue;
        struct laws_recovery r = laws_try_recovery(m->server);
        if (r.assigned_all && r.unreadable_bytes)
            laws_broken(w, LAW_FULL_MEMBER,
                        "recovery from server %u at entry %" PRIu64 " leaves %" PRIu64 " bytes unreadable", laws_id(m),
                        r.index, r.unreadable_bytes);
    }
}
