/* recover_return.c - see recover_return.h.
 *
 * A survivor that rejoins keeps its log. The terms of the new cluster are higher than any of the former one, so the
 * leader replaces the entries after the common prefix as it does for any follower. Being fenced, the node neither votes
 * nor drops data until it has caught up. */
#include "admin/recover/recover_return.h"

#include "admin/recover/recover_data.h"
#include "admin/client/admin.h"
#include "admin/client/words.h"
#include "admin/setup/recovered.h"

#include <stdlib.h>

#define COPY_INSTEAD "Keep this directory, and use --copy-to if the cluster lacks file data"

static int unchanged(void)
{
    fflush(stdout);
    return fail(EXIT_FAILED, "nothing was changed. Repeat the command with --yes");
}

/* ---- rejoining ---- */

static int ask_fork(const struct admin *j, const struct survivor *s, struct kv_fork *out)
{
    const struct kv_op op = kv_op_fork_get(s->rec.cluster_id);
    struct cluster members = j->cluster;
    struct cli_client client;
    struct kv_reply reply;
    struct buf data = {0};
    admin_leader_first(j, &members);
    cli_client_open(&client, &members, "recover");
    int err = cli_call(&client, &op, ADMIN_TIMEOUT_MS, &reply, &data);
    if (!err && !kv_fork_decode(buf_slice(&data), out)) err = QE_FRAME;
    cli_client_close(&client);
    buf_free(&data);
    if (err == -ENOENT)
        return fail(EXIT_FAILED, "that cluster has no record of a recovery from the cluster of %s; nothing was changed",
                    s->dir);
    if (err)
        return fail(err == -ETIMEDOUT ? EXIT_UNREACHABLE : EXIT_FAILED, "cannot ask the cluster: %s", err_text(err));
    return EXIT_OK;
}

int recover_check_rejoin(const struct survivor *s, const struct kv_fork *fork, const struct node_facts *member)
{
    if (!kv_fork_includes(fork, s->sure, survivor_sure_term(s)) || s->rec.raft.hard.term >= fork->next_term)
        return fail(EXIT_FAILED,
                    "%s has committed entries that the recovered cluster lacks, so it cannot rejoin. To get those "
                    "writes, recover it as a cluster of its own and copy the files. " COPY_INSTEAD,
                    s->dir);
    if (member && member->is_member && (member->listed.votes || (member->answered && !member->stranger)))
        return fail(EXIT_FAILED, "the cluster already has another node %" PRIu64 ". " COPY_INSTEAD, survivor_id(s));
    return EXIT_OK;
}

int recover_enter(struct survivor *s, const struct kv_fork *fork, uint64_t cluster)
{
    struct raft_hard hard = s->rec.raft.hard;
    hard.standing = RAFT_FENCED;
    return survivor_move_to(s, cluster, fork->committed, &hard);
}

static int show_steps(struct admin *j, const struct survivor *s, const char *address)
{
    struct machine m;
    struct cluster members = j->cluster;
    uint64_t id = survivor_id(s);
    admin_leader_first(j, &members);
    printf("\n%s now belongs to the recovered cluster, with all its data.\n", s->dir);
    if (recovered_find_machine(s->dir, &m)) return recovered_rejoin(&m, address, &members);
    printf("Start the node with its usual tuning and --witness options, and then give it a vote:\n");
    survivor_print_start(s, address, members.members[0].addr,
                         status_nonzero(j->f.nodes[j->f.leader].status.tls_expires));
    printf("  quorumfs member add %" PRIu64 "=%s -C %s\n", id, address, members.members[0].addr);
    return EXIT_OK;
}

static int rejoin(struct admin *j, struct survivor *s, const char *address, bool yes)
{
    uint64_t cluster = status_cluster_id(&j->f.nodes[j->f.leader].status);
    if (cluster == s->rec.cluster_id) return yes ? show_steps(j, s, address) : unchanged();
    const struct node_facts *member = facts_find(&j->f, survivor_id(s));
    struct kv_fork fork = {0};
    int code = ask_fork(j, s, &fork);
    if (!code) code = recover_check_rejoin(s, &fork, member);
    if (code) return code;
    printf("node %" PRIu64 " can rejoin at %s. It keeps its file data, and discards the log entries after %" PRIu64
           " that the cluster lacks.\n",
           survivor_id(s), address, s->sure);
    if (!yes) return unchanged();
    if (member && member->is_member && strcmp(member->member.addr, address) != 0)
        code = admin_move(j, survivor_id(s), address);
    if (!code) code = recover_enter(s, &fork, cluster);
    return code ? code : show_steps(j, s, address);
}

int recover_rejoin(struct survivor *s, const struct cluster *cluster, const char *address, bool yes)
{
    struct machine m;
    struct admin j;
    if (!survivor_is_usable(s)) return fail(EXIT_FAILED, "no node can start from %s. " COPY_INSTEAD, s->dir);
    if (!address) address = recovered_find_machine(s->dir, &m) ? m.node.addr : survivor_address_of(s, survivor_id(s));
    if (!address[0]) return fail(EXIT_FAILED, "%s does not record its node's address; give --address", s->dir);
    admin_open(&j, cluster, ADMIN_TIMEOUT_MS);
    int code = admin_find_leader(&j);
    if (!code) code = rejoin(&j, s, address, yes);
    admin_close(&j);
    return code;
}

/* ---- copying ---- */

static int add_source(struct recover_data *d, const struct survivor *s)
{
    int err = recover_add_source(d, s);
    if (err == -EXDEV)
        return fail(EXIT_FAILED, "%s is neither of the cluster of %s nor of one that it was recovered from", s->dir,
                    d->target->dir);
    if (err)
        return fail(EXIT_FAILED, "%s: %s", s->dir,
                    err != -ENOENT ? err_text(err)
                                   : "it is not a node's data directory or store, or it has no file data");
    if (s->rec.cluster_id != d->target->rec.cluster_id && survivor_id(s) != survivor_id(d->target))
        band_remove(&d->members, survivor_id(s)); /* It may have been named as a survivor, and be unable to rejoin. */
    if (!s->log) printf("%s: all its segments are searched for file data\n", s->dir);
    return EXIT_OK;
}

/* It will commit its whole log, including the record of a recovery after which it has not run yet. */
static bool is_only_voter(const struct survivor *s)
{
    for (uint32_t i = 0; i < s->members.n; i++)
        if ((s->members.m[i].id == survivor_id(s)) != (s->members.seat[i] == RAFT_VOTING)) return false;
    return !s->members.joint && raft_members_find(&s->members, survivor_id(s)) >= 0;
}

int recover_copy_to_first(struct survivors *all, bool yes)
{
    struct recover_data d = {.target = all->v, .gathers = true};
    const char *dir = d.target->dir;
    if (!survivor_is_usable(d.target))
        return fail(EXIT_FAILED, "--copy-to needs the directory of a working member, which %s is not", dir);
    for (uint32_t i = 0; i < d.target->members.n; i++) band_add(&d.members, d.target->members.m[i].id);
    int code = survivor_replay(d.target, is_only_voter(d.target) ? d.target->last : d.target->sure);
    for (const struct survivor *s = all->v + 1; s < all->v + all->n && !code; s++) code = add_source(&d, s);
    if (!code) code = recover_data(&d, yes);
    recover_data_free(&d);
    if (code) return code;
    if (d.found)
        printf("%s lacked %s of file data, which %s copied.\n", dir, sized(d.found).text, yes ? "was" : "will be");
    else
        printf("%s lacks nothing that the other directories have.\n", dir);
    if (d.absent) printf("It also lacks %s that they do not have.\n", sized(d.absent).text);
    if (d.absent) recover_explain_columns(&d);
    if (kv_offline_has_bands(d.target->state))
        printf(
            "Only the data that is assigned to this member was compared. If `quorumfs scrub` still finds lost data,\n"
            "repeat the command for the members that report it.\n");
    return yes || !d.found ? EXIT_OK : unchanged();
}
