/* recover.c - `quorumfs recover`: a majority of the voters is lost for good, and a copy that is left becomes a cluster
 * of its own.
 *
 * Nothing can tell what the lost members had acknowledged beyond the copies at hand. So this shows what each copy has,
 * takes the one whose log goes furthest (last term, then last index, as an election would), says what may be lost, and
 * with --yes writes at the end of that log a configuration with this one voter under a new cluster id, in a new term.
 * The former members refuse to talk to it: they know another cluster. The other copies are not touched. If the members
 * store different data, the other survivors stay members, as learners, so that the cluster waits for their data until
 * they rejoin (recover_return.h). A crash in between leaves the copy as it was, or with the new id and without the new
 * configuration: it cannot lead then, and the command is repeated. */
#include "base/format.h"
#include "admin/client/address.h"
#include "admin/recover/recover_host.h"
#include "admin/recover/recover_reader.h"
#include "admin/recover/recover_return.h"
#include "admin/recover/recover.h"
#include "admin/client/words.h"
#include "admin/setup/recovered.h"
#include "admin/client/node_advice.h"
#include "kv/offline.h"
#include "util/text.h"

#include <stdio.h>
#include <stdlib.h>

/* ---- the copies ---- */

/* Such a copy has only its data directory for the file data of the others. */
static bool lacks_all_stores(const struct survivor *s)
{
    const struct log_disk *disks;
    uint32_t count = log_disks(s->log, &disks), absent = 0;
    for (uint32_t i = 1; i < count; i++) absent += disks[i].state >= LOG_DISK_MISSING;
    return absent && absent == count - 1;
}

/* Of two that go equally far one that was being refilled may lack bytes of files. */
static bool better(const struct survivor *a, const struct survivor *b)
{
    if (a->last_term != b->last_term) return a->last_term > b->last_term;
    if (a->last != b->last) return a->last > b->last;
    if (a->read_only != b->read_only) return b->read_only;
    bool a_votes = a->rec.raft.hard.standing == RAFT_VOTER, b_votes = b->rec.raft.hard.standing == RAFT_VOTER;
    if (a_votes != b_votes) return a_votes;
    if (survivor_is_intact(a) != survivor_is_intact(b)) return survivor_is_intact(a);
    return lacks_all_stores(b) && !lacks_all_stores(a);
}

/* One without a cluster's name was emptied, and has nothing yet. NULL: they all are. */
struct survivor *recover_best(struct survivors *all)
{
    struct survivor *best = NULL;
    for (struct survivor *c = all->v; c < all->v + all->n; c++)
        if (survivor_is_usable(c) && (!best || better(c, best))) best = c;
    return best;
}

bool recover_show_dropped(const struct survivor *best)
{
    char from[IO_DATE_MAX], until[IO_DATE_MAX];
    const struct survivor *cut = best;
    for (const struct survivor *c = best->all->v; c < best->all->v + best->all->n; c++)
        if (c->config.rescue && c->config.rescue->reached > cut->config.rescue->reached) cut = c;
    const struct log_rescue *rescue = cut->config.rescue;
    if (rescue->reached <= best->last) return false;
    int64_t newest = kv_command_time(slice_of(rescue->command, sizeof rescue->command));
    int64_t kept = kv_offline_time(best->state);
    fprintf(survivors_output(best->all),
            "\nDamage in %s drops at least %s (%" PRIu64 " to %" PRIu64 ").\n"
            "All changes from %s until %s are lost, and their files cannot be named.\n",
            cut->dir, counted(rescue->reached - best->last, "later entry", "later entries").text, best->last + 1, rescue->reached,
            kept ? io_date(kept / (int64_t)NS_PER_S, from) : "the start of the cluster",
            newest ? io_date(newest / (int64_t)NS_PER_S, until) : "the node stopped");
    return true;
}

static void show_loss(const struct survivor *best)
{
    printf("\nnode %llu has the most recent log. Everything up to entry %llu is kept, including unacknowledged writes.\n"
           "What may be lost: writes that the lost members had acknowledged after that entry. The copies do not show\n"
           "whether there were any. Sessions, locks and mounts of the old cluster end. Revisions after %llu will be reused:\n"
           "restart watches, and do not pass one of those revisions to --from.\n",
           (unsigned long long)survivor_id(best), (unsigned long long)best->fork.last, (unsigned long long)best->last);
    if (!recover_show_dropped(best) && !best->config.rescue->lacks_meta && best->rec.raft.hard.standing != RAFT_VOTER)
        printf("This copy was being repaired (%s): acknowledged writes before that entry may also be missing.\n",
               raft_standing_name(best->rec.raft.hard.standing));
}

static void show_restorable(struct recover_data *d, const struct at_risk *lost)
{
    struct restorable intact;
    recover_find_restorable(d, NULL, lost, &intact);
    if (intact.count) {
        restorable_print(stdout, &intact);
        bool is_standby = kv_offline_is_standby(d->target->state, &(uint32_t){0});
        printf("%s, restore them before you delete any snapshot:\n",
               is_standby ? "If you promote this standby" : "When the cluster runs again");
        restorable_print_commands(stdout, &intact);
    }
    restorable_free(&intact);
}

static void show_lost_files(struct recover_data *d)
{
    struct at_risk lost = {0};
    uint64_t bytes = recover_lost(d, &lost);
    if (bytes) {
        printf("\n%s of file data that the log refers to is in none of these copies. Reading it will fail in:\n",
               sized(bytes).text);
        at_risk_print(stdout, &lost);
        recover_explain_columns(d);
        printf("If another member's directory still exists, name it too%s.\n",
               kv_offline_has_bands(d->target->state) ? ", or give its id to --survivor" : "");
        show_restorable(d, &lost);
    }
    at_risk_free(&lost);
}

static void add_sources(struct recover_data *d)
{
    const struct survivors *all = d->target->all;
    for (const struct survivor *c = all->v; c < all->v + all->n; c++) {
        int err = c != d->target && c->disk ? recover_add_source(d, c) : 0;
        if (err && err != -ENOENT)
            fprintf(survivors_output(all), "%s: its file data is not used: %s\n", c->dir,
                    err == -EXDEV ? "it is of another cluster" : err_text(err));
    }
}

static int go_back(struct survivor *best, uint64_t index, struct at_risk *lost)
{
    FILE *out = survivors_output(best->all);
    int64_t newest = kv_offline_time(best->state);
    if (survivor_go_back(best, index)) return EXIT_FAILED;
    fprintf(out, "\nnode %" PRIu64 " was catching up, and never received the newest contents of:\n", survivor_id(best));
    at_risk_print(out, lost);
    fprintf(out, "The %s therefore uses its last complete state, and leaves out all changes of its last %.0f seconds\n"
           "(entries %" PRIu64 " to %" PRIu64 "). To keep them, and leave these files unreadable, use --newest.\n",
           best->all->export ? "backup" : "recovery",
           (double)(newest - kv_offline_time(best->state)) / NS_PER_S, index + 1, best->last);
    return EXIT_OK;
}

int recover_prepare(struct recover_data *d, bool newest)
{
    struct at_risk lost = {0};
    if (survivor_extend(d->target) || survivor_replay(d->target, d->target->last)) return EXIT_FAILED;
    add_sources(d);
    if (newest || !recover_may_go_back(d->target->log)) return EXIT_OK;
    kv_offline_free(d->target->state);      /* The search needs as much memory. */
    d->target->state = NULL;
    uint64_t index = recover_complete_index(d);
    if (survivor_replay(d->target, d->target->last)) return EXIT_FAILED;
    if (index == d->target->last) return EXIT_OK;
    int code = recover_data(d, false); /* This also searches the directories that have no usable log. */
    if (!code && recover_lost(d, &lost)) code = go_back(d->target, index, &lost);
    recover_data_free(d);
    at_risk_free(&lost);
    return code;
}

/* The chosen copy gets the file data that it should have and lacks. */
static int complete_data(struct recovery *r, struct recover_data *d)
{
    const struct survivor *best = d->target;
    for (uint32_t i = 0; i < r->members.n; i++) band_add(&d->members, r->members.m[i].id);
    if (recover_data(d, r->yes)) return EXIT_FAILED;
    if (d->found)
        printf("This copy lacked %s of file data, which %s copied from the other survivors.\n", sized(d->found).text,
               r->yes ? "was" : "will be");
    show_lost_files(d);
    recover_data_free(d);
    for (const struct survivor *c = r->all.v; c < r->all.v + r->all.n; c++)
        if ((!c->log || c->ckpt_err) && kv_offline_has_bands(best->state))
            printf("\n%s cannot rejoin, but may have the only copy of some data. Reading that fails until you give this\n"
                   "directory to `quorumfs recover --from-survivor DIR --copy-to DIR` for the recovered cluster.\n", c->dir);
    return EXIT_OK;
}

/* ---- the new beginning ---- */

static int keep_member(struct recovery *r, const struct survivor *best, uint64_t id)
{
    if (raft_members_find(&r->members, id) >= 0) return EXIT_OK;
    if (r->members.n == RAFT_PEERS_MAX) return fail(EXIT_FAILED, "a cluster has at most %d members", RAFT_PEERS_MAX);
    const char *address = survivor_address_of(best, id);
    raft_members_add(&r->members, id, strcmp(address, r->members.m[0].addr) == 0 ? "" : address, RAFT_LEARNER);
    return EXIT_OK;
}

static int choose_members(struct recovery *r, const struct survivor *best)
{
    int code = EXIT_OK;
    raft_members_add(&r->members, survivor_id(best), r->address ? r->address : "", RAFT_VOTING);
    r->members.told[0] = true;
    if (r->elsewhere.n && kv_offline_level(best->state) < LEVEL_0_4)
        return fail(EXIT_FAILED, "--survivor needs a cluster that ran release 0.4.0; give the directory to --from-survivor");
    for (const uint64_t *id = r->elsewhere.ids; id < r->elsewhere.ids + r->elsewhere.n && !code; id++) {
        if (*id == survivor_id(best) || (best->members.n && raft_members_find(&best->members, *id) < 0))
            return fail(EXIT_FAILED, "--survivor %" PRIu64 " is not one of the other members of the cluster", *id);
        code = keep_member(r, best, *id);
    }
    for (const struct survivor *c = r->all.v; c < r->all.v + r->all.n && !code; c++) {
        if (c == best || !survivor_is_usable(c)) continue;
        if (c->sure > best->fork.last && best->fork.last < best->last)
            printf("%s has later entries and cannot rejoin; add its machine as a new member.\n", c->dir);
        else if (kv_offline_has_bands(best->state))
            code = keep_member(r, best, survivor_id(c));
    }
    return code;
}

static void show_learners(const struct recovery *r)
{
    struct buf ids = {0};
    for (uint32_t i = 1; i < r->members.n; i++) buf_printf(&ids, "%s%" PRIu64, i > 1 ? ", " : "", r->members.m[i].id);
    if (ids.n)
        printf("\nThese survivors stay members, because they may have the only copy of some data: node %.*s.\n"
               "Reads of that data wait until they have rejoined. Do not delete their directories.\n",
               (int)ids.n, (const char *)ids.p);
    buf_free(&ids);
}

static void show_adoption(const struct survivor *c)
{
    struct buf option = {0};
    text_shell_option(&option, "--data", c->dir);
    printf("On a machine that has no cluster, start and mount it with:\n"
           "  quorumfs init --adopt%s\n"
           "Check your files, and then add machines with `quorumfs token create` and `quorumfs join`.\n\n",
           (const char *)option.p);
    buf_free(&option);
}

static int show_steps(const struct recovery *r, const struct survivor *c, uint64_t cluster)
{
    struct machine m;
    bool rejoin = kv_offline_level(c->state) >= LEVEL_0_4;
    bool uses_tls = io_identity_path() || kv_offline_may_use_tls(c->state);
    printf("\n%s is now cluster %016" PRIx64 " with node %" PRIu64 " as its only %s.\n", c->dir, cluster, survivor_id(c),
           r->members.n > 1 ? "voter" : "member");
    if (recovered_find_machine(c->dir, &m)) return recovered_continue(&m, r->address, rejoin);
    if (r->members.n == 1) show_adoption(c);
    puts(r->members.n == 1 ? "If you run your nodes by hand, start it with this command instead:" : "Start it:");
    survivor_print_start(c, r->address, NULL, uses_tls);
    if (rejoin)
        printf("Then bring each other survivor back with its data:\n"
               "  quorumfs recover --from-survivor DIR --rejoin %s --yes\n", r->address);
    printf("Keep the other copies until you have checked your files. Add further nodes with new data directories:\n"
           "  quorumfs node --id N --data DIR --listen ADDR --join %s%s\n"
           "  quorumfs member add N=ADDR -C %s\n"
           "Mount again; mounts of the old cluster are refused, as are its members.\n"
           "If the cluster uses TLS, give each command its --identity. If `init` or `join` made node %" PRIu64 ", instead put this\n"
           "directory back on that machine and repeat the command there.\n",
           r->address, node_security_option(r->address, uses_tls), r->address, survivor_id(c));
    return EXIT_OK;
}

/* A damaged log is sure only of its checkpoint, but an entry is never stored thin before it is committed.
 * The node will patch only those batches again that the result covers (raft/log/damage/patch.h). */
static uint64_t last_committed(const struct survivor *c)
{
    uint64_t index = c->last;
    while (index > c->sure && !log_is_thin(c->log, index)) index--;
    return max_u64(index, c->config.rescue->patched);
}

static int write_new(struct recovery *r, struct survivor *c)
{
    struct buf bytes = {0};
    uint64_t cluster = r->cluster, term = c->last_term;
    for (unsigned i = 0; i < r->all.n; i++) term = max_u64(term, r->all.v[i].rec.raft.hard.term);
    c->fork.next_term = term += RECOVER_TERM_GAP;
    if (survivor_move_to(c, cluster, last_committed(c), &(struct raft_hard){.term = term, .vote = survivor_id(c), .standing = RAFT_VOTER}))
        return EXIT_FAILED;
    survivor_void_omitted(c, term);
    if (kv_offline_level(c->state) >= LEVEL_0_4)
        survivor_append(c, term, RAFT_COMMAND, kv_fork_entry(&c->fork, clock_wall(c->clock)));
    raft_members_encode(&r->members, cluster, &bytes);
    struct blob *config = blob_new(bytes.n);
    memcpy(config->p, bytes.p, bytes.n);
    buf_free(&bytes);
    survivor_append(c, term, RAFT_CONFIG, config);
    return survivor_sync(c);
}

static int check_clusters(const struct survivors *all)
{
    const struct survivor *first = NULL;
    for (const struct survivor *c = all->v; c < all->v + all->n; c++) {
        if (!c->rec.cluster_id) continue;
        if (!first) first = c;
        if (c->rec.cluster_id != first->rec.cluster_id)
            return fail(EXIT_FAILED, "%s and %s belong to different clusters. %s", first->dir, c->dir,
                        all->export ? "Back up each of them by itself"
                                    : "If `recover` was interrupted, the copy that it chose\n"
                                      "already belongs to a new cluster: repeat the command with only that copy, and give the ids of\n"
                                      "the others to --survivor");
    }
    return EXIT_OK;
}

struct survivor *recover_choose(struct survivors *all)
{
    bool broken = false;
    if (check_clusters(all)) return NULL;
    for (const struct survivor *c = all->v; c < all->v + all->n; c++) broken |= !c->log || c->ckpt_err;
    struct survivor *best = recover_best(all);
    fflush(stdout);
    if (!best && broken) fail(EXIT_FAILED, "none of these copies can be used; try another member's data directory");
    if (!best && !broken) fail(EXIT_FAILED, "none of these copies has ever been part of a cluster");
    return best;
}

int recover_continue(struct recovery *r)
{
    struct survivor *best = r->chosen = recover_choose(&r->all);
    if (!best) return EXIT_FAILED;
    if (survivor_check_writable(best)) return EXIT_FAILED;
    if (!r->address && recovered_find_machine(best->dir, &r->machine)) r->address = r->machine.node.addr;
    if (!r->address && r->yes)
        return fail(EXIT_FAILED, "%s is not this machine's data directory; repeat the command on its machine, or give --address", best->dir);
    struct recover_data data = {.target = best, .elsewhere = r->elsewhere};
    /* A survivor on another machine may have the missing data, and could not rejoin an earlier state. */
    if (recover_prepare(&data, r->newest || r->elsewhere.n)) return EXIT_FAILED;
    show_loss(best);
    if (choose_members(r, best) || complete_data(r, &data)) return EXIT_FAILED;
    show_learners(r);
    if (r->yes) return write_new(r, best);
    fflush(stdout);
    return fail(EXIT_FAILED, "nothing was changed. If a majority of the members is permanently lost, repeat the command with --yes");
}

static int run(struct recovery *r, const struct cluster *rejoin)
{
    /* The target is first, so that an earlier directory of its node cannot lock its stores. */
    if (r->copy_to && survivors_add(&r->all, r->copy_to, false)) return EXIT_FAILED;
    for (unsigned i = 0; i < r->ndirs; i++)
        if (survivors_add(&r->all, r->dirs[i], r->copy_to != NULL)) return EXIT_FAILED;
    if ((r->rejoin || r->copy_to) && survivor_check_writable(r->all.v)) return EXIT_FAILED;
    if (r->rejoin) return recover_rejoin(&r->all.v[0], rejoin, r->address, r->yes);
    if (r->copy_to) return recover_copy_to_first(&r->all, r->yes);
    r->cluster = io_random() | 1;
    return recover_continue(r) ? EXIT_FAILED : show_steps(r, r->chosen, r->cluster);
}

int recover_run(struct recovery *r, const struct cluster *rejoin)
{
    recover_host_open(&r->all);
    r->all.dry_run = !r->yes;
    int code = run(r, rejoin);
    fflush(stdout);
    recover_host_close(&r->all);
    return code;
}
