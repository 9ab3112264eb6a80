/* recover.c - `quorumfs recover`: a majority of the voters is lost for good, and a copy that is left becomes a cluster
 * of its own.
 *
 * Nothing can tell what the lost members had acknowledged beyond the copies at hand. So this shows what each copy has,
 * takes the one whose log goes furthest (last term, then last index, as an election would), says what may be lost, and
 * with --yes writes at the end of that log a configuration with this one member under a new cluster id, in a new term.
 * The former members refuse to talk to it: they know another cluster. The other copies are not touched; their nodes
 * come back with empty directories (quorumfs member add). A crash in between leaves the copy as it was, or with the new
 * id and without the new configuration: it cannot lead then, and the command is repeated. */
#include "cluster/address.h"
#include "cli/admin/recover_data.h"
#include "cli/options.h"
#include "cluster/words.h"
#include "setup/recovered.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static const char usage[] =
    "usage: quorumfs recover --from-survivor DIR [--from-survivor DIR ...] [--address ADDR] [--yes]\n"
    "\n"
    "Turns the most up-to-date of the given data directories into a new cluster with one member.\n"
    "Use it only if a majority of the voters is permanently lost; restoring a majority instead loses no data.\n";

struct copy {
    const char *dir;
    struct disk *disk;
    struct log *log;
    struct log_recovered rec;
    uint64_t node, last_term;
    int ckpt_err;                       /* its checkpoint cannot be read: a node would not start on it */
};

struct recovery {
    struct io_loop *loop;
    struct trace trace;
    struct copy copies[RAFT_PEERS_MAX];
    unsigned n;
    const char *address;
    struct machine machine;             /* supplies the address if none was given */
    bool yes;
    uint64_t index;                     /* of the new configuration */
    bool entry_durable, hard_durable;
    int err;
    const char *err_what;
};

/* ---- what the log reports ---- */

static void check_end(struct recovery *r)
{
    if (r->err || (r->entry_durable && r->hard_durable)) io_loop_stop(r->loop);
}

static void persisted(void *arg, uint64_t index, uint64_t term)
{
    struct recovery *r = arg;
    r->entry_durable |= r->index && index >= r->index;
    check_end(r);
}

static void hard_persisted(void *arg, const struct raft_hard *hard)
{
    struct recovery *r = arg;
    r->hard_durable = true;
    check_end(r);
}

static void failed(void *arg, int err, const char *what)
{
    struct recovery *r = arg;
    r->err = err;
    r->err_what = what;
    check_end(r);
}

static void trimmed(void *arg, uint64_t first) {}
static void live_ranges(void *arg, uint64_t index, void (*emit)(void *ctx, uint32_t off, uint32_t len), void *ctx) {}

/* ---- the copies ---- */

static int ignore_block(void *arg, struct slice block) { return 0; }

static int open_copy(struct recovery *r, struct copy *c)
{
    struct buf why = {0};
    char path[4200];
    struct stat st;
    snprintf(path, sizeof path, "%s/meta", c->dir);
    if (stat(path, &st)) return fail(EXIT_FAILED, "%s is not a node's data directory: %s", c->dir, err_text(-errno));
    int err = io_disk_open(r->loop, c->dir, &c->disk, &why);
    if (!err) err = log_owner(c->disk, &c->node);
    struct log_config config = {.node_id = c->node,
                                .cb = {.arg = r,
                                       .persisted = persisted,
                                       .hard_persisted = hard_persisted,
                                       .failed = failed,
                                       .trimmed = trimmed,
                                       .live_ranges = live_ranges},
                                .trace = &r->trace};
    if (!err) err = log_open(c->disk, io_clock(r->loop), &config, &c->log, &c->rec, &why);
    if (err && why.n == 0) buf_append(&why, err_text(err), strlen(err_text(err)));
    if (err == QE_CORRUPT) printf("%s: unusable, no node can start from it: %.*s\n", c->dir, (int)why.n, (const char *)why.p);
    else if (err) fail(EXIT_FAILED, "%s: %.*s", c->dir, (int)why.n, (const char *)why.p);
    buf_free(&why);
    if (err) return err == QE_CORRUPT ? EXIT_OK : EXIT_FAILED;
    const struct raft_recovered *raft = &c->rec.raft;
    bool has = raft->last >= raft->first && raft->nruns;
    c->last_term = has ? raft->runs[raft->nruns - 1].term : raft->snapshot_term;
    c->ckpt_err = log_ckpt_load(c->log, ignore_block, NULL);
    return EXIT_OK;
}

static uint64_t last_of(const struct copy *c) { return max_u64(c->rec.raft.last, c->rec.raft.snapshot_index); }

static void show(const struct copy *c)
{
    if (!c->log) return; /* open_copy() has said why */
    if (!c->rec.cluster_id) {
        printf("%s: node %llu, was never part of a cluster, or was emptied: unusable\n", c->dir, (unsigned long long)c->node);
        return;
    }
    printf("%s: node %llu of cluster %016llx, entries up to %llu (term %llu), checkpoint at %llu, %s%s\n", c->dir,
           (unsigned long long)c->node, (unsigned long long)c->rec.cluster_id, (unsigned long long)last_of(c),
           (unsigned long long)c->last_term, (unsigned long long)c->rec.raft.snapshot_index,
           c->rec.raft.hard.standing == RAFT_VOTER ? "intact" : raft_standing_name(c->rec.raft.hard.standing),
           c->rec.damaged ? ", DAMAGED: later entries are lost" : "");
    if (c->ckpt_err) printf("  unusable, no node can start from it: its checkpoint cannot be read: %s\n", err_text(c->ckpt_err));
}

/* Of two that go equally far one that was being refilled may lack bytes of files. */
static bool better(const struct copy *a, const struct copy *b)
{
    if (a->last_term != b->last_term) return a->last_term > b->last_term;
    if (last_of(a) != last_of(b)) return last_of(a) > last_of(b);
    return a->rec.raft.hard.standing == RAFT_VOTER && b->rec.raft.hard.standing != RAFT_VOTER;
}

/* One without a cluster's name was emptied, and has nothing yet. NULL: they all are. */
static struct copy *best_of(struct recovery *r)
{
    struct copy *best = NULL;
    for (unsigned i = 0; i < r->n; i++) {
        struct copy *c = &r->copies[i];
        if (!c->rec.cluster_id || c->ckpt_err) continue;
        if (!best || better(c, best)) best = c;
    }
    return best;
}

static void show_loss(const struct copy *best)
{
    printf("\nnode %llu has the most recent log. Everything up to entry %llu is kept, including unacknowledged writes.\n"
           "What may be lost: writes that the lost members had acknowledged after that entry. The copies do not show\n"
           "whether there were any. Sessions, locks and mounts of the old cluster end. Revisions after %llu will be reused:\n"
           "restart watches, and do not pass one of those revisions to --from.\n",
           (unsigned long long)best->node, (unsigned long long)last_of(best), (unsigned long long)last_of(best));
    if (best->rec.raft.hard.standing != RAFT_VOTER)
        printf("This copy was being repaired (%s): acknowledged writes before that entry may also be missing.\n",
               raft_standing_name(best->rec.raft.hard.standing));
}

/* The chosen copy gets the file data that it lacks, before the others are given up. */
static int complete_data(struct recovery *r, const struct copy *best)
{
    struct recover_data d = {.loop = r->loop, .target = best->log, .copy = r->yes, .log_error = &r->err};
    for (const struct copy *c = r->copies; c < r->copies + r->n; c++)
        if (c != best && c->log && c->rec.cluster_id) d.sources[d.nsources++] = c->log;
    int err = recover_data(&d);
    if (err)
        return fail(EXIT_FAILED, "%s: cannot complete its file data: %s. No copy has lost anything; correct this and repeat "
                    "the command", best->dir, err_text(err));
    if (d.found)
        printf("This copy lacked %s of file data, which %s copied from the other survivors.\n", sized(d.found).text,
               r->yes ? "was" : "will be");
    if (d.absent)
        printf("%s of file data that its checkpoint refers to is in none of these copies. Unless that data was deleted later,\n"
               "reading it will fail. If another member's directory still exists, name it too.\n", sized(d.absent).text);
    return EXIT_OK;
}

/* ---- the new beginning ---- */

static int write_new(struct recovery *r, struct copy *c)
{
    struct raft_members ms = {0};
    struct buf bytes = {0};
    uint64_t cluster = io_random() | 1, term = c->last_term;
    for (unsigned i = 0; i < r->n; i++) term = max_u64(term, r->copies[i].rec.raft.hard.term);
    raft_members_add(&ms, c->node, r->address, RAFT_VOTING);
    ms.told[0] = true;
    raft_members_encode(&ms, cluster, &bytes);
    struct log_entry e = {
        .index = last_of(c) + 1, .term = term + 1, .kind = RAFT_CONFIG, .data = blob_new(bytes.n)};
    memcpy(e.data->p, bytes.p, bytes.n);
    buf_free(&bytes);
    r->index = e.index;
    r->hard_durable = false;
    log_set_identity(c->log, cluster);
    log_set_hard(c->log, &(struct raft_hard){.term = e.term, .vote = c->node, .standing = RAFT_VOTER});
    log_append(c->log, &e);
    blob_unref(e.data);
    while (!r->err && !(r->entry_durable && r->hard_durable)) io_loop_run(r->loop);
    if (r->err) return fail(EXIT_FAILED, "%s: %s failed: %s", c->dir, r->err_what, err_text(r->err));
    struct machine m;
    if (recovered_find_machine(c->dir, &m)) {
        printf("\n%s is now cluster %016llx with node %llu as its only member.\n", c->dir, (unsigned long long)cluster,
               (unsigned long long)c->node);
        return recovered_continue(&m, r->address);
    }
    printf("\n%s is now cluster %016llx with node %llu as its only member. Start it:\n"
           "  quorumfs node --id %llu --data %s --listen %s\n"
           "Keep the other copies until it has started and you have checked your files. Then add the other nodes again, each with an\n"
           "EMPTY data directory:\n"
           "  quorumfs node --id N --data DIR --listen ADDR --join %s\n"
           "  quorumfs member add N=ADDR -C %s\n"
           "Mount again; mounts of the old cluster are refused, as are its members.\n"
           "If the cluster uses TLS, give each command its --identity. If `init` or `join` made node %llu, instead put this\n"
           "directory back on that machine and repeat the command there.\n",
           c->dir, (unsigned long long)cluster, (unsigned long long)c->node, (unsigned long long)c->node, c->dir,
           r->address, r->address, r->address, (unsigned long long)c->node);
    return EXIT_OK;
}

static int recover(struct recovery *r)
{
    const struct copy *first = NULL;
    bool broken = false;
    for (unsigned i = 0; i < r->n; i++) {
        int code = open_copy(r, &r->copies[i]);
        if (code) return code;
        show(&r->copies[i]);
        broken |= !r->copies[i].log || r->copies[i].ckpt_err;
        if (!r->copies[i].rec.cluster_id) continue;
        if (!first) first = &r->copies[i];
        if (r->copies[i].rec.cluster_id != first->rec.cluster_id)
            return fail(EXIT_FAILED,
                        "%s and %s belong to different clusters. If `recover` was interrupted, the copy that it chose\n"
                        "already belongs to a new cluster: repeat the command with only that copy",
                        first->dir, r->copies[i].dir);
    }
    struct copy *best = best_of(r);
    if (!best && broken) return fail(EXIT_FAILED, "none of these copies can be used; try another member's data directory");
    if (!best) return fail(EXIT_FAILED, "none of these copies has ever been part of a cluster");
    show_loss(best);
    if (!r->address && recovered_find_machine(best->dir, &r->machine)) r->address = r->machine.node.addr;
    if (!r->address && r->yes)
        return fail(EXIT_FAILED, "%s is not this machine's data directory; repeat the command on its machine, or give --address", best->dir);
    if (complete_data(r, best)) return EXIT_FAILED;
    if (r->yes) return write_new(r, best);
    fflush(stdout);
    return fail(EXIT_FAILED, "nothing was changed. If a majority of the members is permanently lost, repeat the command with --yes");
}

static const char *take_survivor(void *args, const char *dir)
{
    struct recovery *r = args;
    if (r->n == RAFT_PEERS_MAX) return "at most one directory for each member of a cluster";
    r->copies[r->n++].dir = dir;
    return NULL;
}

#define FIELD(member) OPTION_FIELD(struct recovery, member)

static const struct option_row options[] = {
    {"--from-survivor DIR", OPTION_CALL, .help = "data directory of a surviving member, which must be stopped; list every survivor",
     .call = take_survivor},
    {"--address ADDR", OPTION_TEXT, FIELD(address),
     "where the new cluster's member will listen (HOST:PORT or unix:/PATH); not needed on a machine made by `init` or `join`"},
    {"--yes", OPTION_ON, FIELD(yes), "perform the recovery; otherwise only show each copy and what may be lost"},
    {0},
};

static const struct command_line command_line = {
    .name = "recover", .usage = usage, .notes = "Exit codes: 0 done, 1 not done, 2 usage.\n", .options = options};

int cmd_recover(int argc, char **argv)
{
    struct recovery r = {0};
    if (options_parse(&command_line, argc, argv, &r, NULL)) return EXIT_USAGE;
    bool own = false;
    for (unsigned i = 0; i < r.n && !own; i++) own = recovered_find_machine(r.copies[i].dir, &r.machine);
    if (!r.n || (!r.address && !own)) return usage_error("recover", "--from-survivor and --address are required");
    const char *fault = r.address ? address_fault(r.address, true) : NULL;
    if (fault) return usage_error("recover", "'%s' is not a valid address (HOST:PORT or unix:/PATH): %s", r.address, fault);
    r.loop = io_loop_new();
    io_trace_fd(&r.trace, STDERR_FILENO, TRACE_ERROR);
    int code = recover(&r);
    fflush(stdout);
    for (unsigned i = 0; i < r.n; i++) { /* first the disk: its thread may still write from the log's buffers */
        if (r.copies[i].disk) io_disk_close(r.copies[i].disk);
        if (r.copies[i].log) log_close(r.copies[i].log);
        if (r.copies[i].disk) recovered_restore_owner(r.copies[i].dir);
    }
    io_loop_free(r.loop);
    return code;
}
