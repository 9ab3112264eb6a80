/* zones.c - see zones.h. */
#include "admin/client/reports/zones.h"

#include <strings.h>

#include "admin/client/reports/copies.h"
#include "base/format.h"

/* Where one member is. */
struct location {
    uint64_t id;
    const char *zone, *machine_key; /* Each may be NULL. */
    struct member_words host;       /* as its node reports it, else as the cluster knows it */
    struct member_words known_as;   /* as the cluster knows it */
};

static const char *zone_in(const struct status *s, uint64_t id)
{
    for (size_t i = 0; i < s->members.n; i++)
        if (s->members.v[i].id == id) return s->members.v[i].zone;
    return NULL;
}

/* Without a leader, the node that has applied the most entries has the newest names. */
const char *zones_given_name(const struct cluster_facts *f, uint64_t id)
{
    const struct status *best = f->leader >= 0 ? &f->nodes[f->leader].status : NULL;
    for (const struct node_facts *n = f->nodes; f->leader < 0 && n < f->nodes + f->n; n++)
        if (n->answered && !n->stranger && (!best || status_or(n->status.applied, 0) > status_or(best->applied, 0)))
            best = &n->status;
    return best ? zone_in(best, id) : NULL;
}

/* ---- grouping ---- */

static struct location locate(const struct cluster_facts *f, const struct node_facts *n)
{
    struct location at = {.id = n->member.id, .zone = zones_given_name(f, n->member.id)};
    at.host = at.known_as = member_machine(f, n);
    if (n->stranger || !n->status.hostname) return at;
    at.host = member_words_of(n->status.hostname);
    at.machine_key = n->status.machine_key;
    if (!at.known_as.text[0] || !facts_joined(f)) at.known_as = at.host;
    return at;
}

static bool is_named(const struct member_words *a, const struct member_words *b)
{
    return strcasecmp(a->text, b->text) == 0;
}

/* Only members with a local address can have no host name, and all of those are on the reader's machine. */
static bool share_machine(const struct location *a, const struct location *b)
{
    if (a->machine_key && b->machine_key)
        return strcmp(a->machine_key, b->machine_key) == 0 && is_named(&a->host, &b->host);
    if (!a->host.text[0] || !b->host.text[0]) return true;
    return is_named(&a->host, &b->host) || is_named(&a->known_as, &b->known_as);
}

static struct member_words name_of(const struct location *at)
{
    return at->zone ? member_words_of(at->zone) : at->known_as;
}

static bool share_zone(const struct location *a, const struct location *b)
{
    const struct member_words first = name_of(a), second = name_of(b);
    return a->zone || b->zone ? is_named(&first, &second) : share_machine(a, b);
}

static unsigned locate_all(const struct cluster_facts *f, const struct forecast_change *change,
                           const struct status *newcomer, struct location all[RAFT_PEERS_MAX])
{
    unsigned count = 0;
    bool joins = change && change->join.id && newcomer && newcomer->hostname;
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n && count < RAFT_PEERS_MAX; n++) {
        if (!n->is_member || (change && n->member.id == change->leave)) continue;
        joins = joins && n->member.id != change->join.id;
        all[count++] = locate(f, n);
    }
    if (!joins || count == RAFT_PEERS_MAX) return count;
    const struct member_words host = member_words_of(newcomer->hostname);
    all[count] = (struct location){change->join.id, NULL, newcomer->machine_key, host, host};
    return count + 1;
}

static bool is_one_machine(const struct location *all, unsigned count)
{
    for (unsigned m = 0; m < count; m++)
        for (unsigned other = 0; other < m; other++)
            if (!share_machine(&all[m], &all[other])) return false;
    return true;
}

/* A machine is in one room, so a member without a zone gets that of another member on its machine. */
static void spread_names(struct location *all, unsigned count)
{
    const char *names[RAFT_PEERS_MAX];
    for (unsigned m = 0; m < count; m++) {
        names[m] = all[m].zone;
        for (unsigned other = 0; other < count && !names[m]; other++)
            if (share_machine(&all[m], &all[other])) names[m] = all[other].zone;
    }
    for (unsigned m = 0; m < count; m++) all[m].zone = names[m];
}

const char *zones_name(const struct cluster_facts *f, uint64_t id)
{
    struct location all[RAFT_PEERS_MAX];
    const unsigned count = locate_all(f, NULL, NULL, all);
    if (!is_one_machine(all, count)) spread_names(all, count);
    for (unsigned m = 0; m < count; m++)
        if (all[m].id == id) return all[m].zone;
    return NULL;
}

bool zones_is_inherited(const struct cluster_facts *f, uint64_t successor, const char *zone)
{
    const char *own = zones_name(f, successor);
    return zone && zone[0] && !zones_given_name(f, successor) && (!own || strcmp(own, zone) == 0);
}

/* A member joins the first zone with whose members it all agrees, so one without a key never links two machines. */
struct zones zones_of(const struct cluster_facts *f, const struct forecast_change *change,
                      const struct status *newcomer)
{
    struct location all[RAFT_PEERS_MAX];
    unsigned zone_of[RAFT_PEERS_MAX];
    const unsigned count = locate_all(f, change, newcomer, all);
    struct zones zones = {.is_one_machine = is_one_machine(all, count)};
    if (!zones.is_one_machine) spread_names(all, count); /* On one machine, zones only imitate a layout. */
    for (unsigned m = 0; change && change->leave && m < count; m++)
        if (all[m].id == change->join.id && !all[m].zone) all[m].zone = zones_name(f, change->leave);
    for (unsigned m = 0; m < count; m++) {
        bool differs[RAFT_PEERS_MAX] = {false};
        for (unsigned other = 0; other < m; other++) differs[zone_of[other]] |= !share_zone(&all[m], &all[other]);
        for (zone_of[m] = 0; differs[zone_of[m]];) zone_of[m]++;
        struct zone *zone = &zones.v[zone_of[m]];
        zones.n += zone->n == 0;
        if (!zone->name.text[0]) zone->name = name_of(&all[m]);
        zone->ids[zone->n++] = all[m].id;
    }
    zones.is_one_machine &= zones.n == 1;
    return zones;
}

void zones_set_json(const struct cluster_facts *f, uint64_t id, json_t *object)
{
    const struct zones zones = zones_of(f, NULL, NULL);
    for (const struct zone *zone = zones.v; zone < zones.v + zones.n; zone++)
        for (unsigned i = 0; i < zone->n && zone->name.text[0]; i++)
            if (zone->ids[i] == id) json_object_set_new(object, "zone", json_string(zone->name.text));
}

/* ---- warnings ---- */

static const char *harm_of(unsigned risks, bool has_parity)
{
    const bool loses = risks & (ZONE_HOLDS_COPIES | ZONE_LOSES_DATA);
    if (risks & ZONE_HOLDS_VOTES) return loses ? "stop the cluster, and could lose data" : "stop the cluster";
    if (risks & ZONE_STOPS_WRITES) return loses ? "stop writes, and could lose data" : "stop writes";
    if (risks & ZONE_LOSES_DATA) return "lose data";
    return has_parity ? "lose any data whose copies or columns are placed there"
                      : "lose any data whose copies are placed there";
}

static void put_members(struct buf *out, const struct cluster_facts *f, const struct zone *zone)
{
    for (unsigned i = 0; i < zone->n; i++) {
        buf_printf(out, "%s", i == 0 ? "nodes " : i + 1 < zone->n ? ", " : " and ");
        member_put_id(out, f, zone->ids[i]);
    }
}

void zones_each_warning(const struct cluster_facts *f, const struct forecast_change *change,
                        const struct status *newcomer, void (*found)(void *arg, const struct zone_warning *warning),
                        void *arg)
{
    const struct zones zones = zones_of(f, change, newcomer);
    const struct safety_view view = copies_view(f);
    if (!view.leader || zones.is_one_machine) return;
    for (const struct zone *zone = zones.v; zone < zones.v + zones.n; zone++) {
        const unsigned risks = zone->n > 1 ? safety_zone_risk(&view, change, zone->ids) : 0;
        struct buf members = {0};
        if (!risks) continue;
        const bool has_parity = safety_forecast(&view, change).codes_only_volumes;
        put_members(&members, f, zone);
        found(arg, &(struct zone_warning){zone, risks, (const char *)members.p, harm_of(risks, has_parity)});
        buf_free(&members);
    }
}

static void add_sentence(void *sentences, const struct zone_warning *w)
{
    json_array_append_new(
        sentences, json_sprintf("the loss of the zone %s, with %s, would %s", w->zone->name.text, w->members, w->harm));
}

json_t *zones_sentences(const struct cluster_facts *f, const struct forecast_change *change,
                        const struct status *newcomer)
{
    json_t *sentences = json_array();
    zones_each_warning(f, change, newcomer, add_sentence, sentences);
    return sentences;
}

void zones_print_warnings(FILE *to, const struct cluster_facts *f, const struct forecast_change *change,
                          const struct status *newcomer)
{
    json_t *sentences = zones_sentences(f, change, newcomer);
    for (size_t i = 0; i < json_array_size(sentences); i++)
        fprintf(to, "warning: %s%s\n", change ? "afterwards, " : "", json_string_value(json_array_get(sentences, i)));
    json_decref(sentences);
}
