/* facts.c - who is in the cluster and how each node does. The nodes that a user names are asked first; those whom the one
 * with the newest configuration calls members next, and so on, until none knows a newer one: any one living address will
 * do, also that of a member that was removed. */
#include "admin/client/cluster.h"
#include "kv/status_keys.h"
#include "admin/client/words.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define ASK_MS 1500
#define HOPS_MAX 16u    /* from one node that knows better to the next: as many changes of members as an address is old */

const char *facts_value(const struct node_facts *n, const char *key, char *buf, size_t size)
{
    return n->answered && status_value(buf_slice(&n->text), key, buf, size) ? buf : "-";
}

uint64_t facts_number(const struct node_facts *n, const char *key)
{
    char text[64];
    uint64_t v;
    return parse_u64(facts_value(n, key, text, sizeof text), &v) ? v : 0;
}

bool facts_is(const struct node_facts *n, const char *key, const char *value)
{
    char text[64];
    return strcmp(facts_value(n, key, text, sizeof text), value) == 0;
}

void facts_each_line(const struct node_facts *n, void (*line)(void *ctx, const char *key, const char *val), void *ctx)
{
    struct slice text = buf_slice(&n->text);
    if (text.n == 0) return;
    char *copy = xmalloc(text.n + 1), *save = NULL;
    memcpy(copy, text.p, text.n);
    copy[text.n] = 0;
    for (char *l = strtok_r(copy, "\n", &save); l; l = strtok_r(NULL, "\n", &save)) {
        char *sp = strchr(l, ' ');
        if (!sp) continue;
        *sp = 0;
        line(ctx, l, sp + 1);
    }
    free(copy);
}

void facts_each_mount(const struct node_facts *leader, void (*mount)(void *ctx, const struct mount_facts *m), void *ctx)
{
    struct slice text = buf_slice(&leader->text);
    char key[32], name[512], mode[128];
    for (unsigned i = 0;; i++) {
        struct mount_facts m = {.name = name};
        snprintf(key, sizeof key, "mount.%u", i);
        if (!status_value(text, key, name, sizeof name)) return;
        snprintf(key, sizeof key, "mount_connected.%u", i);
        if (facts_is(leader, key, "0")) continue; /* The session of a mount outlives a crash of its machine for a while. */
        snprintf(key, sizeof key, "mount_mode.%u", i);
        if (status_value(text, key, mode, sizeof mode)) m.mode = mode;
        snprintf(key, sizeof key, "mount_expires.%u", i);
        m.expires = (int64_t)facts_number(leader, key);
        mount(ctx, &m);
    }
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
    buf_free(&n->text);
    n->member = *m;
    n->err = source->status(source->arg, m->addr, &n->text);
    n->answered = n->err == 0;
    n->asked_at = time(NULL);
}

/* Whoever is at an address that the user gave. */
static void ask_named(const struct facts_source *source, struct cluster_facts *f, const struct raft_member *m, bool guessed)
{
    struct node_facts *n = take_place(f);
    if (!n) return;
    ask(source, n, m);
    uint64_t id = facts_number(n, STATUS_ID);
    if (id || guessed) n->member.id = id;
}

/* This member, by a node's words. */
static void ask_member(const struct facts_source *source, struct node_facts *n, const struct raft_member *m)
{
    ask(source, n, m);
    uint64_t id = facts_number(n, STATUS_ID);
    n->instead = id != m->id ? id : 0;
    if (n->instead) n->answered = false;
}

/* Both know the name of their cluster, and it is not the same. */
static bool is_stranger(const struct node_facts *n, const struct node_facts *to)
{
    char a[64], b[64];
    const char *its = facts_value(n, STATUS_CLUSTER, a, sizeof a), *theirs = facts_value(to, STATUS_CLUSTER, b, sizeof b);
    return its[strspn(its, "0-")] && theirs[strspn(theirs, "0-")] && strcmp(its, theirs) != 0;
}

/* The place of the node whose word counts: the leader of the highest term, else who has the newest configuration. Once there was
 * one (`who`), it is of the same cluster: at a member's address may be a node that leads another. */
static int best_of(const struct cluster_facts *f, int who, bool leads)
{
    char role[64];
    int best = -1;
    uint64_t most = 0;
    for (unsigned i = 0; i < f->n; i++) {
        const struct node_facts *n = &f->nodes[i];
        if (who >= 0 && is_stranger(n, &f->nodes[who])) continue;
        if (!n->answered || (leads && strcmp(facts_value(n, STATUS_ROLE, role, sizeof role), "leader") != 0)) continue;
        uint64_t v = facts_number(n, leads ? STATUS_TERM : STATUS_MEMBERS_INDEX);
        if (best < 0 || v > most) {
            most = v;
            best = (int)i;
        }
    }
    return best;
}

/* member.ID SEAT SOUND ADDRESS */
static bool parse_member(const char *line, struct raft_member *m, char seat[16], bool *fenced)
{
    unsigned long long id;
    char sound[16];
    int at = 0;
    if (sscanf(line, "member.%llu %15s %15s %n", &id, seat, sound, &at) != 3 || !at) return false;
    if (strlen(line + at) >= ADDR_MAX) return false;
    m->id = id;
    memcpy(m->addr, line + at, strlen(line + at) + 1);
    *fenced = strcmp(sound, "fenced") == 0;
    return true;
}

static void take_member(const struct facts_source *source, struct cluster_facts *f, const char *line, bool leads)
{
    struct raft_member m;
    char seat[16];
    bool fenced;
    if (!parse_member(line, &m, seat, &fenced)) return;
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
    memcpy(n->seat, seat, sizeof n->seat);
    n->votes = strcmp(seat, "voter") == 0 || strcmp(seat, "leaving") == 0 || strcmp(seat, "joining") == 0;
    n->fenced = leads && fenced;
}

/* peer.ID STATE MATCH recent|silent */
static void take_peer(struct cluster_facts *f, const char *line)
{
    unsigned long long id, match;
    char state[16], heard[16];
    if (sscanf(line, "peer.%llu %15s %llu %15s", &id, state, &match, heard) != 4) return;
    struct node_facts *n = facts_find(f, id);
    if (!n) return;
    n->match = match;
    n->silent = strcmp(heard, "silent") == 0;
}

static void take_words(const struct facts_source *source, struct cluster_facts *f, int of, bool leads)
{
    struct slice text = buf_slice(&f->nodes[of].text);
    for (int pass = 0; pass < 2; pass++) {
        char *copy = xmalloc(text.n + 1), *save = NULL;
        memcpy(copy, text.p, text.n);
        copy[text.n] = 0;
        for (char *l = strtok_r(copy, "\n", &save); l; l = strtok_r(NULL, "\n", &save)) {
            if (pass == 0) take_member(source, f, l, leads);
            else if (leads) take_peer(f, l);
        }
        free(copy);
    }
}

static void forget_words(struct cluster_facts *f)
{
    for (unsigned i = 0; i < f->n; i++) {
        f->nodes[i].is_member = f->nodes[i].votes = false;
        memcpy(f->nodes[i].seat, "-", 2);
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
    char standing[64];
    for (unsigned i = 0; i < f->n; i++) {
        struct node_facts *n = &f->nodes[i];
        n->stranger = who >= 0 && is_stranger(n, &f->nodes[who]);
        f->voters += n->votes;
        if (!n->votes || !n->answered || n->stranger) continue;
        facts_value(n, STATUS_STANDING, standing, sizeof standing);
        *(!strcmp(standing, "fenced") ? &f->fenced : !strcmp(standing, "unformed") ? &f->empty : &f->sound) += 1;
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
        take_words(source, f, who, leads >= 0);   /* asks nodes that were not named: one may know better */
    }
    for (unsigned i = f->n; i-- > 0;) {
        if (!is_nobody(f, &f->nodes[i], leads >= 0)) continue;
        buf_free(&f->nodes[i].text);
        memmove(&f->nodes[i], &f->nodes[i + 1], (--f->n - i) * sizeof f->nodes[0]);
        if (who > (int)i) who--;
    }
    count(f, who);
    f->leader = leads >= 0 && f->sound + f->fenced > f->voters / 2 ? who : -1;
}

static int ask_and_wait(void *loop, const char *addr, struct buf *text) { return cli_node_status(loop, addr, ASK_MS, text); }

void facts_ask(struct io_loop *loop, const struct cluster *cluster, struct cluster_facts *f)
{
    facts_collect(&(struct facts_source){.status = ask_and_wait, .arg = loop}, cluster, f);
}

/* ", "-separated behind `title`: those voters that do not answer, or that answer with this standing. */
static void name_voters(FILE *to, const struct cluster_facts *f, const char *title, const char *standing)
{
    char its[64];
    for (unsigned i = 0; i < f->n; i++) {
        const struct node_facts *n = &f->nodes[i];
        bool there = n->answered && !n->stranger;
        if (!n->votes || there != (standing != NULL)) continue;
        if (standing && strcmp(facts_value(n, STATUS_STANDING, its, sizeof its), standing) != 0) continue;
        fprintf(to, "%snode %llu (%s)", title, (unsigned long long)n->member.id, n->member.addr);
        title = ", ";
    }
}

/* Has no voter ever been part of a cluster, as far as it knows? */
static bool all_blank(const struct cluster_facts *f)
{
    char text[64];
    for (unsigned i = 0; i < f->n; i++) {
        const struct node_facts *n = &f->nodes[i];
        if (!n->votes) continue;
        const char *name = facts_value(n, STATUS_CLUSTER, text, sizeof text);
        if (name[strspn(name, "0-")] || facts_number(n, STATUS_APPLIED)) return false;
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
        name_voters(to, f, "; missing: ", NULL);
    } else if (f->fenced == f->voters && all_blank(f)) {
        fprintf(to, "all %u voters are empty but fenced, probably because one was started with an old data "
                    "directory. They hold no data, so stop them, move their data directories aside and start them again", f->voters);
    } else {
        fprintf(to, "%u of %s, %s needed", f->sound, counted(f->voters, "voter answers", "voters answer").text,
                counted(f->voters / 2 + 1, "is", "are").text);
        name_voters(to, f, "; missing: ", NULL);
        name_voters(to, f, "; not counted, because the disk was lost or damaged: ", "fenced");
    }
    check(fclose(to) == 0);
    return text;
}

void facts_strangers(FILE *to, const struct cluster_facts *f)
{
    char id[64];
    for (unsigned i = 0; i < f->n; i++)
        if (f->nodes[i].stranger)
            fprintf(to, "node %llu at %s belongs to ANOTHER CLUSTER (%s): see \"Two clusters\" in TROUBLESHOOTING.md\n",
                    (unsigned long long)f->nodes[i].member.id, f->nodes[i].member.addr,
                    facts_value(&f->nodes[i], STATUS_CLUSTER, id, sizeof id));
}

void facts_free(struct cluster_facts *f)
{
    for (unsigned i = 0; i < f->n; i++) buf_free(&f->nodes[i].text);
}

void put_json(struct json_t *root, size_t flags)
{
    char *text = json_dumps(root, flags);
    puts(text);
    free(text);
    json_decref(root);
}
