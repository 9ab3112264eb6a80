/* facts.c - who is in the cluster and how each node does. The nodes that a user names are asked first; those whom the one
 * with the newest configuration calls members next, and so on, until none knows a newer one: any one living address will
 * do, also that of a member that was removed. */
#include "admin/client/cluster.h"
#include "admin/client/member_name.h"
#include "admin/client/words.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define HOPS_MAX 16u    /* from one node that knows better to the next: as many changes of members as an address is old */

static int parse_reply(int err, struct buf *text, struct status *out)
{
    status_parse(err ? (struct slice){0} : buf_slice(text), out);
    buf_free(text);
    return err;
}

int facts_ask_node(struct io_loop *loop, const char *addr, uint64_t timeout_ms, struct status *out)
{
    struct buf text = {0};
    return parse_reply(cli_node_status(loop, addr, timeout_ms, &text), &text, out);
}

/* One that answered rather than one of the same number that did not: the address of that is wrong or old. */
struct node_facts *facts_find(struct cluster_facts *f, uint64_t id)
{
    struct node_facts *found = NULL;
    for (unsigned i = 0; i < f->n; i++)
        if (f->nodes[i].member.id == id && (!found || (!found->answered && f->nodes[i].answered))) found = &f->nodes[i];
    return found;
}

static struct node_facts *take_place(struct cluster_facts *f)
{
    if (f->n == sizeof f->nodes / sizeof *f->nodes) return NULL;
    struct node_facts *n = &f->nodes[f->n++];
    *n = (struct node_facts){.seat = "-"};
    return n;
}

static void ask(const struct facts_source *source, struct node_facts *n, const struct raft_member *m)
{
    struct buf text = {0};
    n->member = *m;
    n->err = parse_reply(source->status(source->arg, m->addr, &text), &text, &n->status);
    n->answered = n->err == 0;
    n->asked_at = source->replied_at ? source->replied_at : time(NULL);
}

/* Whoever is at an address that the user gave. */
static void ask_named(const struct facts_source *source, struct cluster_facts *f, const struct raft_member *m, bool guessed)
{
    struct node_facts *n = take_place(f);
    if (!n) return;
    ask(source, n, m);
    uint64_t id = status_or(n->status.id, 0);
    if (id || guessed) n->member.id = id;
}

/* This member, by a node's words. */
static void ask_member(const struct facts_source *source, struct node_facts *n, const struct raft_member *m)
{
    ask(source, n, m);
    uint64_t id = status_or(n->status.id, 0);
    n->instead = id != m->id ? id : 0;
    if (!n->instead) return;
    n->answered = false;
    status_free(&n->status);
}

/* Both know the name of their cluster, and it is not the same. */
static bool is_stranger(const struct node_facts *n, const struct node_facts *to)
{
    uint64_t its = status_cluster_id(&n->status), theirs = status_cluster_id(&to->status);
    return its && theirs && its != theirs;
}

/* The place of the node whose word counts: the leader of the highest term, else who has the newest configuration. Once there was
 * one (`who`), it is of the same cluster: at a member's address may be a node that leads another. */
static int best_of(const struct cluster_facts *f, int who, bool leads)
{
    int best = -1;
    uint64_t most = 0;
    for (unsigned i = 0; i < f->n; i++) {
        const struct node_facts *n = &f->nodes[i];
        if (who >= 0 && is_stranger(n, &f->nodes[who])) continue;
        if (!n->answered || (leads && !n->status.decoded.leads)) continue;
        uint64_t v = status_or(leads ? n->status.term : n->status.members_index, 0);
        if (best < 0 || v > most) {
            most = v;
            best = (int)i;
        }
    }
    return best;
}

static void take_member(const struct facts_source *source, struct cluster_facts *f, const struct status *from, const struct status_member *row)
{
    struct raft_member m = {.id = row->id};
    const char *seat = row->seat;
    snprintf(m.addr, sizeof m.addr, "%s", row->addr);
    struct node_facts *n = facts_find(f, m.id);
    if (n && !n->answered && strcmp(n->member.addr, m.addr) != 0) ask_member(source, n, &m); /* it was moved */
    for (unsigned i = 0; !n && i < f->n; i++) /* asked already */
        if (!f->nodes[i].answered && strcmp(f->nodes[i].member.addr, m.addr) == 0) n = &f->nodes[i];
    if (!n) {
        n = take_place(f);
        if (!n) return;
        ask_member(source, n, &m);
    }
    n->member = m;
    n->is_member = true;
    snprintf(n->seat, sizeof n->seat, "%s", seat);
    n->decoded_seat = row->decoded_seat;
    n->listed = safety_member_of(from, row);
}

static void take_words(const struct facts_source *source, struct cluster_facts *f, int of)
{
    const struct status *s = &f->nodes[of].status;
    for (size_t i = 0; i < s->members.n; i++) take_member(source, f, s, &s->members.v[i]);
}

static void forget_words(struct cluster_facts *f)
{
    for (unsigned i = 0; i < f->n; i++) {
        f->nodes[i].is_member = f->nodes[i].listed.votes = false;
        memcpy(f->nodes[i].seat, "-", 2);
        f->nodes[i].decoded_seat = STATUS_SEAT_OTHER;
    }
}

/* Neither a member nor there: a wrong or an old address. Without a leader it may be that nobody who answers knows it. */
static bool is_nobody(struct cluster_facts *f, const struct node_facts *n, bool led)
{
    return !n->is_member && !n->answered && (led || (n->member.id && facts_find(f, n->member.id) != n));
}

/* Who of the voters is there, compared with the node at `who`, whose word counts. */
static void count(struct cluster_facts *f, int who)
{
    for (unsigned i = 0; i < f->n; i++) {
        struct node_facts *n = &f->nodes[i];
        n->stranger = who >= 0 && is_stranger(n, &f->nodes[who]);
        f->voters += n->listed.votes;
        if (!n->listed.votes || !n->answered || n->stranger) continue;
        enum status_standing standing = n->status.decoded.standing;
        *(standing == STATUS_FENCED ? &f->fenced : standing == STATUS_UNFORMED ? &f->empty : &f->sound) += 1;
    }
}

void facts_collect(const struct facts_source *source, const struct cluster *cluster, struct cluster_facts *f)
{
    *f = (struct cluster_facts){.leader = -1};
    for (unsigned i = 0; i < cluster->n; i++) ask_named(source, f, &cluster->members[i], cluster->guessed);
    int who = -1, leads;
    for (unsigned hops = 0; hops < HOPS_MAX; hops++) {
        leads = best_of(f, who, true);
        int next = leads >= 0 ? leads : best_of(f, who, false);
        if (next == who) break;
        who = next;
        forget_words(f);
        take_words(source, f, who);   /* asks nodes that were not named: one may know better */
    }
    for (unsigned i = f->n; i-- > 0;) {
        if (!is_nobody(f, &f->nodes[i], leads >= 0)) continue;
        status_free(&f->nodes[i].status);
        memmove(&f->nodes[i], &f->nodes[i + 1], (--f->n - i) * sizeof f->nodes[0]);
        if (who > (int)i) who--;
    }
    count(f, who);
    f->leader = leads >= 0 && f->sound + f->fenced > f->voters / 2 ? who : -1;
}

/* ", "-separated behind `title`: those voters that do not answer, or that answer and are fenced. */
static void name_voters(FILE *to, const struct cluster_facts *f, const char *title, bool fenced)
{
    for (unsigned i = 0; i < f->n; i++) {
        const struct node_facts *n = &f->nodes[i];
        bool there = n->answered && !n->stranger;
        if (!n->listed.votes || there != fenced) continue;
        if (fenced && n->status.decoded.standing != STATUS_FENCED) continue;
        const struct member_words host = member_host(f, n->member.id);
        bool adds_host = host.text[0] && !slice_eq(slice_str(host.text), address_host_part(n->member.addr));
        fprintf(to, "%snode %llu (%s%s%s)", title, (unsigned long long)n->member.id, adds_host ? host.text : "",
                adds_host ? " at " : "", n->member.addr);
        title = ", ";
    }
}

/* Has no voter ever been part of a cluster, as far as it knows? */
static bool all_blank(const struct cluster_facts *f)
{
    for (unsigned i = 0; i < f->n; i++) {
        const struct node_facts *n = &f->nodes[i];
        if (!n->listed.votes) continue;
        if (status_cluster_id(&n->status) || status_nonzero(n->status.applied)) return false;
    }
    return true;
}

char *facts_missing(const struct cluster_facts *f)
{
    char *text = NULL;
    size_t size;
    FILE *to = open_memstream(&text, &size);
    check(to);
    if (f->empty && !f->sound && !f->fenced) {
        fprintf(to, "%u of %u voters answer and have no data yet; a new cluster forms only when all of them run", f->empty, f->voters);
        name_voters(to, f, "; missing: ", false);
    } else if (f->fenced == f->voters && all_blank(f)) {
        fprintf(to, "all %u voters are empty but fenced, probably because one was started with an old data "
                    "directory. They hold no data, so stop them, move their data directories aside and start them again", f->voters);
    } else {
        fprintf(to, "%u of %s, %s needed", f->sound, counted(f->voters, "voter answers", "voters answer").text,
                counted(f->voters / 2 + 1, "is", "are").text);
        name_voters(to, f, "; missing: ", false);
        name_voters(to, f, "; not counted, because the disk was lost or damaged: ", true);
    }
    check(fclose(to) == 0);
    return text;
}

void facts_strangers(FILE *to, const struct cluster_facts *f)
{
    for (unsigned i = 0; i < f->n; i++)
        if (f->nodes[i].stranger)
            fprintf(to, "node %llu at %s belongs to ANOTHER CLUSTER (%s): see \"Two clusters\" in TROUBLESHOOTING.md\n",
                    (unsigned long long)f->nodes[i].member.id, f->nodes[i].member.addr,
                    status_shown(f->nodes[i].status.cluster));
}

void facts_free(struct cluster_facts *f)
{
    for (unsigned i = 0; i < f->n; i++) status_free(&f->nodes[i].status);
}

void put_json(struct json_t *root, size_t flags)
{
    char *text = json_dumps(root, flags);
    puts(text);
    free(text);
    json_decref(root);
}
