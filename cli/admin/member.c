/* member.c - `quorumfs member` and `quorumfs transfer`. The changes themselves are in admin/change/. */
#include "cli/admin/ok_to_stop.h"
#include "cli/options.h"
#include "admin/change/run.h"
#include "admin/client/address.h"
#include "admin/client/reports/copies.h"
#include "admin/client/reports/zones.h"
#include "admin/client/member_name.h"
#include "admin/service/orders.h"
#include "admin/client/zone_setting.h"
#include "admin/client/identities/revocation.h"
#include "util/json.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

static const char usage[] =
    "usage: quorumfs member list [--json]\n"
    "       quorumfs member add ID=ADDR [--learner]\n"
    "       quorumfs member promote ID\n"
    "       quorumfs member remove ID [--revoke] [--force] [--dry-run] | ID --cancel\n"
    "       quorumfs member replace OLD NEW=ADDR [--force] [--dry-run]\n"
    "       quorumfs member zone ID NAME\n"
    "       quorumfs member ok-to-stop (MEMBER... | --zone NAME) [--wait TIME]\n"
    "\n"
    "  list        show each member, whether it is a voter or a learner, and how many entries it has\n"
    "  add         add a node that was started with --join; it becomes a voter once it has caught up\n"
    "  promote     make a learner a voter once it has caught up\n"
    "  remove      move a member's data to the others and remove it; it may be unreachable or the leader\n"
    "  replace     add NEW, promote it, move OLD's data away, then remove OLD\n"
    "  zone        name the room or hypervisor whose members fail together; '' makes the member's machine its zone\n"
    "  ok-to-stop  exit with 0 if every file stays readable and writes continue without these members, else with 1\n";

static const char transfer_usage[] =
    "usage: quorumfs transfer [-C CLUSTER] [--identity FILE] [--timeout TIME] [ID]\n"
    "\n"
    "Transfers leadership to member ID, or to the most up-to-date voter. Writes pause briefly and none is lost.\n";

struct member_args {
    const char *spec, *zone;
    uint64_t timeout_ms, wait_ms;
    bool learner, json, revoke, force, cancel, dry_run;
};

static bool parse_id(const char *text, uint64_t *id) { return parse_u64(text, id) && *id; }

static bool parse_new(const char *text, uint64_t *id, char addr[ADDR_MAX])
{
    const char *eq = strchr(text, '=');
    char digits[32];
    if (!eq || (size_t)(eq - text) >= sizeof digits || strlen(eq + 1) >= ADDR_MAX || !strchr(eq + 1, ':')) return false;
    memcpy(digits, text, (size_t)(eq - text));
    digits[eq - text] = 0;
    memcpy(addr, eq + 1, strlen(eq + 1) + 1);
    return parse_id(digits, id);
}

static void print_zones(const struct cluster_facts *f)
{
    const struct zones zones = zones_of(f, NULL, NULL);
    for (const struct zone *zone = zones.v; zone < zones.v + zones.n; zone++) {
        if (!zones_given_name(f, zone->ids[0]) && (zone->n == 1 || zones.is_one_machine)) continue;
        printf("zone %s: %s", zone->name.text, zone->n > 1 ? "nodes" : "node");
        for (unsigned i = 0; i < zone->n; i++) printf("%s %" PRIu64, i ? "," : "", zone->ids[i]);
        putchar('\n');
    }
}

static void print_list(const struct admin *j)
{
    const struct node_facts *leader = &j->f.nodes[j->f.leader];
    printf("%-6s %-8s %-10s %14s  %s\n", "node", "role", "state", "entries", "address");
    for (unsigned i = 0; i < j->f.n; i++) {
        const struct node_facts *n = &j->f.nodes[i];
        if (!n->is_member) continue;
        bool leads = n == leader;
        printf("%-6llu %-8s %-10s %14llu  %s\n", (unsigned long long)n->member.id,
               n->listed.votes && copies_is_witness(&j->f, n) ? "witness" : n->seat,
               leads ? "leads" : !n->answered || n->stranger ? "no answer" : n->listed.fenced ? "fenced" : "follows",
               (unsigned long long)n->listed.match, n->member.addr);
    }
    print_zones(&j->f);
    printf("the log has %s entries\n", shown_number(leader->status.last).text);
    facts_strangers(stdout, &j->f);
}

static void print_list_json(const struct admin *j)
{
    json_t *root = json_object(), *members = json_array();
    for (unsigned i = 0; i < j->f.n; i++) {
        const struct node_facts *n = &j->f.nodes[i];
        if (!n->is_member) continue;
        json_t *m = json_object();
        json_set_number(m, "id", n->member.id);
        json_object_set_new(m, "address", json_string(n->member.addr));
        json_object_set_new(m, "seat", json_string(n->seat));
        zones_set_json(&j->f, n->member.id, m);
        json_object_set_new(m, "witness", json_boolean(copies_is_witness(&j->f, n)));
        json_object_set_new(m, "leads", json_boolean((int)i == j->f.leader));
        json_object_set_new(m, "answered", json_boolean(n->answered && !n->stranger));
        json_object_set_new(m, "fenced", json_boolean(n->listed.fenced));
        json_set_number(m, "entries", n->listed.match);
        json_array_append_new(members, m);
    }
    json_set_number(root, "leader", j->f.nodes[j->f.leader].member.id);
    json_object_set_new(root, "members", members);
    put_json(root, JSON_INDENT(2) | JSON_PRESERVE_ORDER);
}

static int list(struct admin *j)
{
    if (j->json) print_list_json(j);
    else print_list(j);
    return EXIT_OK;
}

/* A machine that was removed or revoked also counts, so that an interrupted command can be repeated, and so that the
 * name of a dead machine does not select its replacement. */
static int resolve_for_revocation(struct admin *j, const char *text, uint64_t timeout_ms, uint64_t *id)
{
    struct machine_list all = {0}, valid = {0};
    struct enroll_result result;
    int err = parse_id(text, id) ? 0 : machines_fetch(&j->cluster, 0, timeout_ms, &all, &result);
    int code = err ? enroll_failed("revoke the member", err, &result) : EXIT_OK;
    machines_keep_named(&all, text);
    valid.v = all.v;
    for (size_t i = 0; i < all.n; i++)
        if (all.v[i].nmembers || all.v[i].machine.node) valid.v[valid.n++] = all.v[i];
    if (!code && valid.n > 1) {
        code = fail(EXIT_FAILED, "the name '%s' is ambiguous; give the node id of one of these machines:", text);
        machines_print(stderr, &valid);
    } else if (!code && valid.n && !valid.v->nmembers) {
        *id = valid.v->machine.node;
    } else if (!code) {
        code = member_resolve(&j->f, text, id);
    }
    free(all.v);
    return code;
}

static int change(struct admin *j, const struct member_args *a, struct change_intent intent)
{
    intent.timeout_ms = a->timeout_ms;
    intent.learner = a->learner;
    intent.force = a->force;
    intent.dry_run = a->dry_run;
    if (intent.leaves) admin_leader_first(j, &j->cluster); /* The only address that was given may be that member's. */
    const bool parts = intent.leaves && !a->dry_run && intent.kind != CHANGE_CANCEL_REMOVAL;
    const struct member_words host = member_host(&j->f, intent.leaves);
    const int code = change_run(j, &intent, NULL);
    if (!code && parts && host.text[0]) orders_forget(&j->f, &j->cluster, host.text);
    return code;
}

/* The removal comes first, because the old and the new voters must both confirm it. */
static int remove_and_revoke(struct admin *j, const struct member_args *a, const char *text)
{
    struct kv_machine_info old;
    uint64_t id = 0;
    admin_leader_first(j, &j->cluster);
    int code = resolve_for_revocation(j, text, ENROLL_TIMEOUT_MS, &id);
    if (!code) code = revocation_find_node(&j->cluster, id, ENROLL_TIMEOUT_MS, &old);
    if (code) return code;
    if (old.own)
        return fail(EXIT_FAILED, "this command uses an identity of that machine; run `quorumfs leave` there, or run "
                                 "this command on another machine");
    const struct node_facts *n = facts_find(&j->f, id);
    if (a->dry_run || (n && n->is_member)) code = change(j, a, (struct change_intent){CHANGE_REMOVE, .leaves = id});
    if (a->dry_run) return code;
    if (!code) code = revocation_of_machine(&j->cluster, &old.machine, ENROLL_TIMEOUT_MS, j->json ? NULL : "revoked");
    if (!code && j->json) put_json(json_pack("{sIss}", "id", (json_int_t)id, "result", "revoked"), JSON_PRESERVE_ORDER);
    return code;
}

static int set_zone(struct admin *j, int argc, char **argv)
{
    uint64_t id = 0;
    if (argc != 2 || !member_text_valid(argv[0]))
        return usage_error("member", "zone needs a member and a name, such as 3 attic; `member list` shows the zones");
    int code = zone_check_name("member", argv[1]);
    if (!code) code = admin_find_leader(j);
    if (!code) code = member_resolve(&j->f, argv[0], &id);
    if (!code) code = zone_set(j, id, argv[1]);
    if (code) return code;
    char *result = str_printf("its zone is %s", argv[1][0] ? argv[1] : "its machine");
    admin_say(j, id, slice_str(result));
    free(result);
    zones_print_warnings(stderr, &j->f, NULL, NULL);
    return EXIT_OK;
}

/* ---- the command line ---- */

static int run(struct admin *j, const char *verb, const struct member_args *a, int argc, char **argv)
{
    uint64_t id = 0, old = 0;
    char addr[ADDR_MAX];
    bool adds = !strcmp(verb, "add"), replaces = !strcmp(verb, "replace"), lists = !strcmp(verb, "list");
    bool promotes = !strcmp(verb, "promote"), removes = !strcmp(verb, "remove"), transfers = !strcmp(verb, "transfer");
    if (!strcmp(verb, "ok-to-stop")) return a->timeout_ms ? usage_error("member", "ok-to-stop takes --wait instead of --timeout")
                                                          : ok_to_stop(j, argv, argc, a->zone, a->wait_ms);
    if (!strcmp(verb, "zone")) return set_zone(j, argc, argv);
    if (a->cancel && a->dry_run) return usage_error("member", "--cancel does not go with --dry-run");
    if (lists && argc) return usage_error("member", "list takes no arguments");
    if (adds && (argc != 1 || !parse_new(argv[0], &id, addr)))
        return usage_error("member", "add needs ID=ADDR, such as 4=host4:7100");
    if (replaces && (argc != 2 || !member_text_valid(argv[0]) || !parse_new(argv[1], &id, addr)))
        return usage_error("member", "replace needs OLD and NEW=ADDR, such as 3 4=host4:7100");
    if ((promotes || removes) && (argc != 1 || !member_text_valid(argv[0])))
        return usage_error("member", "%s needs the number of a member, or its host name", verb);
    if (transfers && argc && !member_text_valid(argv[0]))
        return usage_error("transfer", "'%s' is not a valid member number or host name", argv[0]);
    const char *fault = adds || replaces ? address_fault(addr, false) : NULL;
    if (fault) return usage_error("member", "the address '%s' is not valid: %s", addr, fault);
    if (a->cancel && (a->force || a->revoke)) return usage_error("member", "--cancel does not go with --force or --revoke");
    int code = admin_find_leader(j);
    if (!code && a->revoke) return remove_and_revoke(j, a, argv[0]);
    if (!code && argc && !adds) code = member_resolve(&j->f, argv[0], replaces ? &old : &id);
    if (code) return code;
    if (lists) return list(j);
    if (adds) return change(j, a, (struct change_intent){CHANGE_ADD, .node = id, .addr = addr});
    if (replaces) return change(j, a, (struct change_intent){CHANGE_REPLACE, .node = id, .addr = addr, .leaves = old});
    if (promotes) return change(j, a, (struct change_intent){CHANGE_PROMOTE, .node = id});
    if (removes) return change(j, a, (struct change_intent){a->cancel ? CHANGE_CANCEL_REMOVAL : CHANGE_REMOVE, .leaves = id});
    return admin_transfer(j, id);
}

#define FIELD(member) OPTION_FIELD(struct member_args, member)
#define COMMON_OPTIONS                                                                                                 \
    OPTION_CLUSTER_ROWS(FIELD(spec)),                                                                                  \
    {"--identity FILE", OPTION_NOTE, .help = "the TLS identity; changes need the role admin"},                         \
    {"--timeout TIME", OPTION_TIME, FIELD(timeout_ms), "how long to wait (default: 60s without progress); an interrupted command can be repeated", \
     .min = 1, .max = KV_ADMIN_WAIT_MAX_MS},                                                                           \
    {"--json", OPTION_ON, FIELD(json), "print JSON"}

static const struct option_row member_options[] = {
    COMMON_OPTIONS,
    {"--learner", OPTION_ON, FIELD(learner), "keep the new member as a learner, which stores data but does not vote",
     .verbs = "add replace"},
    {"--revoke", OPTION_ON, FIELD(revoke), "also revoke the member's machine, which ends all its access for ever", .verbs = "remove"},
    {"--force", OPTION_ON, FIELD(force), "remove the member even if its data cannot move, and list the files that this damages",
     .verbs = "remove replace"},
    {"--cancel", OPTION_ON, FIELD(cancel), "stop moving the member's data away, and keep it", .verbs = "remove"},
    {"--dry-run", OPTION_ON, FIELD(dry_run), "print the space and the failures survived, before and after, and change nothing",
     .verbs = "remove replace"},
    {"--wait TIME", OPTION_TIME, FIELD(wait_ms), "keep checking for this long until the members can stop", .max = KV_OUT_AFTER_MAX_S * UINT64_C(1000),
     .verbs = "ok-to-stop"},
    {"--zone NAME", OPTION_TEXT, FIELD(zone), "check for all members in this zone, or on this machine", .verbs = "ok-to-stop", .once = true},
    {0},
};
static const struct option_row transfer_options[] = {COMMON_OPTIONS, {0}};

static const char notes[] = "The address of one running member is enough for -C.\n"
                            "A member's host name can stand for its id.\n"
                            "Exit codes: 0 done or nothing to do, 1 refused, 2 usage error, 3 no leader or timed out.\n";

static const struct command_line member_line = {.name = "member", .usage = usage, .notes = notes, .options = member_options,
                                                .verbs = "list add promote remove replace zone ok-to-stop", .operands = OPERANDS_ANY};
static const struct command_line transfer_line = {
    .name = "transfer", .usage = transfer_usage, .notes = notes, .options = transfer_options, .operands = 1};

static int run_command(const struct command_line *line, int argc, char **argv)
{
    struct member_args a = {0};
    struct parsed_line parsed;
    struct cluster cluster;
    struct admin j;
    int code = options_parse(line, argc, argv, &a, &parsed);
    if (!code) code = cluster_parse(line->name, a.spec, &cluster);
    if (code) return code;
    cluster.patient = true;
    admin_open(&j, &cluster, a.timeout_ms ? a.timeout_ms : ADMIN_TIMEOUT_MS);
    j.json = a.json;
    code = run(&j, line->verbs ? parsed.verb_name : line->name, &a, parsed.count, parsed.operands);
    admin_close(&j);
    return code;
}

int cmd_member(int argc, char **argv) { return run_command(&member_line, argc, argv); }

int cmd_transfer(int argc, char **argv) { return run_command(&transfer_line, argc, argv); }
