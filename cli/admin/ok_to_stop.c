/* ok_to_stop.c - see ok_to_stop.h. */
#include "cli/admin/ok_to_stop.h"

#include <jansson.h>
#include <stdlib.h>
#include <strings.h>

#include "admin/client/reports/copies.h"
#include "admin/client/reports/diagnose.h"
#include "admin/client/host/kept_pages.h"
#include "admin/client/member_name.h"
#include "admin/client/reports/preview.h"
#include "admin/client/reports/zones.h"
#include "admin/monitor/services.h"
#include "util/text.h"

#define POLL_MS 500

/* The members that are to stop. */
struct selection {
    struct forecast_change change;
    size_t count;
};

static int check_names(char **names, int count, const char *zone)
{
    if (zone && !zone[0]) return usage_error("member", "--zone needs the name of a zone");
    if ((count < 1 && !zone) || count > (int)RAFT_PEERS_MAX)
        return usage_error("member", "ok-to-stop needs the numbers or host names of 1 to %u members, or --zone NAME",
                           RAFT_PEERS_MAX);
    for (int i = 0; i < count; i++)
        if (!names[i][0] || (strspn(names[i], "-0123456789") == strlen(names[i]) && !member_text_valid(names[i])))
            return usage_error("member", "'%s' is not a valid member number or host name", names[i]);
    return EXIT_OK;
}

static void select_member(struct selection *s, uint64_t id)
{
    for (size_t i = 0; i < s->count; i++)
        if (s->change.stop[i] == id) return;
    check(s->count < RAFT_PEERS_MAX);
    s->change.stop[s->count++] = id;
}

/* Unrelated machines of that name are all selected, which errs towards a refusal. Returns false if no zone has the
 * name. With `only_groups`, a machine with one member does not count, because member_resolve() knows more about it. */
static bool select_zone(struct selection *s, const struct cluster_facts *f, const char *name, bool only_groups)
{
    const struct zones zones = zones_of(f, NULL, NULL);
    bool found = false;
    for (const struct zone *zone = zones.v; zone < zones.v + zones.n; zone++) {
        if (strcasecmp(zone->name.text, name) != 0) continue;
        if (only_groups && zone->n == 1 && !zones_given_name(f, zone->ids[0])) continue;
        for (unsigned i = 0; i < zone->n; i++) select_member(s, zone->ids[i]);
        found = true;
    }
    return found;
}

/* A host stops its members, whichever zones they are in. Returns their number, and selects none if it is below `least`.
 */
static unsigned select_host(struct selection *s, const struct cluster_facts *f, const char *name, unsigned least)
{
    uint64_t ids[RAFT_PEERS_MAX];
    unsigned count = 0;
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n && count < RAFT_PEERS_MAX; n++)
        if (n->is_member && member_has_name(f, n, name)) ids[count++] = n->member.id;
    for (unsigned i = 0; count >= least && i < count; i++) select_member(s, ids[i]);
    return count;
}

/* Selects the zone and the host of that name, and returns whether there is either. */
static bool select_place(struct selection *s, const struct cluster_facts *f, const char *name, bool only_groups)
{
    const bool is_zone = select_zone(s, f, name, only_groups);
    const unsigned least = only_groups && !is_zone ? 2 : 1;
    return select_host(s, f, name, least) >= least || is_zone;
}

static int select_operand(struct selection *s, struct admin *j, const char *name)
{
    uint64_t id = member_of_this_machine(&j->f, j->cluster.dir, name);
    const bool is_zone = name[strspn(name, "0123456789")] && select_place(s, &j->f, name, true);
    if (is_zone && !id) return EXIT_OK;
    const int code = id ? EXIT_OK : member_resolve(&j->f, name, &id);
    if (code) return code;
    const struct node_facts *n = facts_find(&j->f, id);
    if (!n || !n->is_member)
        return fail(EXIT_FAILED, "node %" PRIu64 " is not a member; see `quorumfs member list`", id);
    select_member(s, id);
    return EXIT_OK;
}

static int resolve(struct selection *s, struct admin *j, char **names, int count, const char *zone)
{
    int code = EXIT_OK;
    if (zone && !select_place(s, &j->f, zone, false))
        return fail(EXIT_FAILED, "no zone is called '%s'; `quorumfs member list` shows the zones",
                    text_show(slice_str(zone)).text);
    for (int i = 0; !code && i < count; i++) code = select_operand(s, j, names[i]);
    return code;
}

static void print_verdict(const struct admin *j, const char *objection)
{
    if (j->f.leader < 0) diagnose_unreachable(stderr, &j->f);
    if (j->json)
        put_json(json_pack("{sb ss?}", "ok", !objection, "reason", objection), JSON_PRESERVE_ORDER);
    else if (objection)
        printf("not ok to stop: %s\n", objection);
    else
        puts("ok to stop: every file stays readable, and writes continue");
}

/* The leader needs seconds to estimate a new backlog, so this watches the other voters store the newest writes. */
static char *find_objection(struct admin *j, const struct forecast_change *change)
{
    const uint64_t end = clock_now(io_clock(j->loop)) + FORECAST_BACKLOG_MAX_MS * NS_PER_MS;
    const uint64_t newest = admin_commit_index(j);
    for (;;) {
        struct safety_view view = copies_view(&j->f);
        char *objection = preview_objection(&j->f, change);
        if (objection || safety_others_have(&view, change, newest)) return objection;
        if (clock_now(io_clock(j->loop)) >= end)
            return str_printf("writes would pause, because another voter has yet to store the newest ones");
        pause_ms(POLL_MS);
        admin_refresh(j);
    }
}

int ok_to_stop(struct admin *j, char **names, int count, const char *zone, uint64_t wait_ms)
{
    const uint64_t end = clock_now(io_clock(j->loop)) + wait_ms * NS_PER_MS;
    int code = check_names(names, count, zone);
    for (bool first = true; !code; first = false) {
        struct selection s = {0};
        admin_refresh(j);
        code = admin_check_level(j);
        if (!code && j->f.leader >= 0) code = resolve(&s, j, names, count, zone);
        if (code) break;
        char *objection = find_objection(j, &s.change);
        if (!objection) objection = services_objection(&j->f, s.change.stop, s.count);
        if (!objection && j->f.leader >= 0) {
            struct cluster reachable;
            admin_leader_first(j, &reachable);
            objection = kept_pages_objection(&reachable, &j->f, s.change.stop, s.count);
        }
        bool ok = !objection, is_final = ok || clock_now(io_clock(j->loop)) >= end;
        if (is_final)
            print_verdict(j, objection);
        else if (first)
            fprintf(stderr, "waiting: %s\n", objection);
        free(objection);
        if (is_final) return ok ? EXIT_OK : EXIT_FAILED;
        pause_ms(POLL_MS);
    }
    return code;
}
