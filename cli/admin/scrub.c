/* scrub.c - `quorumfs scrub`: starts a pass on each member and follows it through the member's status. */
#include "cli/admin/scrub.h"

#include <inttypes.h>
#include <jansson.h>
#include <unistd.h>

#include "admin/client/reports/diagnose.h"
#include "admin/client/member_name.h"
#include "admin/monitor/standby_lag.h"
#include "cli/admin/scrub_damage.h"
#include "cli/options.h"
#include "util/json.h"
#include "admin/client/words.h"

#define ASK_MS             5000u
#define POLL_MS            200u
#define DEFAULT_TIMEOUT_MS 60000u
#define PROGRESS_LINE_MS   10000u /* when stderr is not a terminal */

static const char usage[] =
    "usage: quorumfs scrub [-C CLUSTER] [--node ID] [--rate SIZE] [--timeout TIME] [--list-damaged] [--json]\n"
    "\n"
    "Makes every member verify its data on disk now, and repair damage from the other members.\n"
    "A running pass starts again. The pass continues if this command is interrupted.\n";

struct target {
    struct io_loop *loop;
    struct node_facts *node;
    bool running;
    uint64_t pass; /* the value of scrub_passes that ends the wait */
    uint64_t active_ms;
    int code;
    char error[256]; /* why the pass did not finish, or "" */
};

struct run {
    const char *cluster, *member;
    uint64_t only, rate, timeout_ms;
    bool json, list;
    struct cluster members;
    struct at_risk damaged;
    struct restorable intact;
    struct io_loop *loop;
    struct target targets[2 * RAFT_PEERS_MAX];
    unsigned count;
};

static uint64_t now_ms(struct io_loop *loop) { return clock_now(io_clock(loop)) / NS_PER_MS; }

static void abandon(struct target *t, int code, const char *reason)
{
    t->running = false;
    t->code = code;
    snprintf(t->error, sizeof t->error, "%s", reason);
}

static void request_pass(struct target *t, uint64_t rate)
{
    struct buf reply = {0};
    struct kv_admin_call call = {
        .what = KV_ADMIN_SCRUB, .id = rate, .deadline = (now_ms(t->loop) + ASK_MS) * NS_PER_MS};
    memcpy(call.addr, t->node->member.addr, sizeof call.addr);
    int err = cli_node_admin(t->loop, &call, &reply);
    bool replied = reply.n > 0;
    put_u8(&reply, 0);
    t->running = !err && parse_u64((char *)reply.p, &t->pass);
    t->active_ms = now_ms(t->loop);
    if (!t->running) abandon(t, replied ? EXIT_FAILED : EXIT_UNREACHABLE, replied ? (char *)reply.p : err_text(err));
    buf_free(&reply);
}

static void start(struct target *t, uint64_t rate)
{
    if (!t->node->answered) {
        abandon(t, EXIT_UNREACHABLE, "the node does not answer");
    } else if (t->node->stranger) {
        abandon(t, EXIT_FAILED, "the node belongs to another cluster");
    } else {
        request_pass(t, rate);
    }
}

static void poll_target(struct target *t, uint64_t timeout_ms)
{
    struct node_facts *n = t->node;
    n->answered = facts_ask_node(t->loop, n->member.addr, ASK_MS, &n->status) == 0;
    if (status_at_least(n->status.scrub_passes, t->pass)) {
        t->running = false;
        bool is_intact = status_equals(n->status.scrub_last_unrepaired, 0) && !status_nonzero(n->status.invalid_blocks);
        t->code = is_intact ? EXIT_OK : EXIT_FAILED;
    } else if (n->status.decoded.scrub_state == STATUS_SCRUB_RUNNING) {
        t->active_ms = now_ms(t->loop);
    } else if (n->status.decoded.scrub_state == STATUS_SCRUB_IDLE) {
        abandon(t, EXIT_FAILED, "a restart ended the pass; run the command again");
    } else if (now_ms(t->loop) - t->active_ms >= timeout_ms) {
        abandon(t, EXIT_UNREACHABLE,
                n->answered ? "the pass waits until the node has caught up" : "the node stopped answering");
    }
}

static void print_progress(const struct run *r, bool terminal)
{
    fputs(terminal ? "\r\033[Kscrubbing:" : "scrubbing:", stderr);
    for (const struct target *t = r->targets; t < r->targets + r->count; t++) {
        fprintf(stderr, "%s node %" PRIu64, t == r->targets ? "" : ",", t->node->member.id);
        if (!t->running)
            fputs(t->error[0] ? " failed" : " done", stderr);
        else if (t->node->status.decoded.scrub_state == STATUS_SCRUB_RUNNING)
            fprintf(stderr, " %s%%", shown_number(t->node->status.scrub_percent).text);
        else
            fputs(" waiting", stderr);
    }
    if (!terminal) fputc('\n', stderr);
}

static bool poll_all(struct run *r)
{
    bool running = false;
    for (struct target *t = r->targets; t < r->targets + r->count; t++) {
        if (t->running) poll_target(t, r->timeout_ms);
        running |= t->running;
    }
    return running;
}

static void follow(struct run *r)
{
    bool terminal = isatty(STDERR_FILENO);
    for (uint64_t line_at = 0; poll_all(r); pause_ms(POLL_MS)) {
        if (!terminal && now_ms(r->loop) < line_at) continue;
        print_progress(r, terminal);
        line_at = now_ms(r->loop) + PROGRESS_LINE_MS;
    }
    if (terminal) fputs("\r\033[K", stderr);
}

static void set_if_known(json_t *object, const char *key, struct status_number number)
{
    if (number.known) json_set_number(object, key, number.value);
}

static json_t *target_json(const struct target *t)
{
    json_t *object = json_pack("{sIsb}", "id", (json_int_t)t->node->member.id, "finished", !t->error[0]);
    if (t->error[0]) {
        json_object_set_new(object, "error", json_string(t->error));
        return object;
    }
    set_if_known(object, "bytes", t->node->status.scrub_last_bytes);
    set_if_known(object, "seconds", t->node->status.scrub_last_seconds);
    set_if_known(object, "repaired", t->node->status.scrub_last_repaired);
    set_if_known(object, "unrepaired", t->node->status.scrub_last_unrepaired);
    set_if_known(object, "invalid_blocks", t->node->status.invalid_blocks);
    return object;
}

static void print_json(const struct run *r)
{
    json_t *members = json_array();
    for (unsigned i = 0; i < r->count; i++) json_array_append_new(members, target_json(&r->targets[i]));
    json_t *object = json_pack("{so}", "members", members);
    if (r->list) json_object_set_new(object, "damaged", scrub_damage_json(&r->damaged, &r->intact));
    put_json(object, JSON_INDENT(2) | JSON_PRESERVE_ORDER);
}

static void print_summary(const struct run *r, const struct cluster_facts *f)
{
    for (const struct target *t = r->targets; t < r->targets + r->count; t++) {
        printf("%s: ", member_label(t->code ? f : NULL, t->node->member.id).text);
        if (t->error[0])
            printf("not scrubbed: %s", t->error);
        else
            scrub_print_result(t->node);
        putchar('\n');
    }
    if (r->damaged.records.n) scrub_damage_print(&r->damaged, &r->intact, f);
}

static int verdict(const struct run *r)
{
    int code = EXIT_OK;
    fflush(stdout);
    for (const struct target *t = r->targets; t < r->targets + r->count; t++) {
        if (t->code && !t->error[0])
            return fail(EXIT_FAILED, "damage remains; the node's log gives the reason%s",
                        r->list ? "" : ", and `quorumfs scrub --list-damaged` names the files");
        if (t->code && code != EXIT_FAILED) code = t->code;
    }
    return code ? fail(code, "the scrub is incomplete") : EXIT_OK;
}

/* The data of deleted files and snapshots is freed in the background. */
static void await_deletions(struct run *r)
{
    uint64_t deadline = now_ms(r->loop) + r->timeout_ms;
    fputs("only deleted data or a running backup is damaged; waiting until that data is freed\n", stderr);
    for (struct target *t = r->targets; t < r->targets + r->count; t++)
        for (; t->code && !t->error[0] && now_ms(r->loop) < deadline; pause_ms(POLL_MS)) poll_target(t, r->timeout_ms);
}

static void find_damaged(struct run *r)
{
    struct at_risk_client client;
    struct buf ranges = {0};
    int err = 0;
    at_risk_open(&client, &r->members, r->timeout_ms);
    for (struct target *t = r->targets; t < r->targets + r->count; t++) {
        int failure = t->code && !t->error[0] ? at_risk_ask_lost(&client.source, t->node, &ranges) : 0;
        if (failure) err = failure;
        if (t->code && !t->error[0]) poll_target(t, r->timeout_ms);
    }
    int failure = at_risk_find_users(&client.source, &ranges, &r->damaged);
    at_risk_close(&client);
    if (err || failure)
        fail(EXIT_FAILED, "the list of damaged files is incomplete: %s. It needs a quorum",
             err_text(err ? err : failure));
    else if (ranges.n && !r->damaged.records.n)
        await_deletions(r);
    buf_free(&ranges);
}

/* A scrub needs no leader, so it waits only until some member replies. */
static void await_members(struct run *r, struct cluster_facts *f)
{
    uint64_t deadline = (now_ms(r->loop) + r->timeout_ms) * NS_PER_MS;
    for (struct diagnose_wait wait = {.clock = io_clock(r->loop), .deadline = deadline};; pause_ms(POLL_MS)) {
        facts_ask(r->loop, &r->members, f);
        if (f->voters || !diagnose_keep_waiting(&wait, f, NULL)) return;
        facts_free(f);
    }
}

static int scrub_members(struct run *r, struct cluster_facts *f)
{
    if (f->voters == 0) {
        diagnose_unreachable(stderr, f);
        return fail(EXIT_UNREACHABLE, "no member of a cluster answered at the given addresses");
    }
    if (r->member && member_resolve(f, r->member, &r->only)) return EXIT_FAILED;
    for (struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        if (n->is_member && (!r->only || n->member.id == r->only))
            r->targets[r->count++] = (struct target){.loop = r->loop, .node = n};
    if (r->count == 0)
        return fail(EXIT_FAILED, "node %" PRIu64 " is not a member; see `quorumfs member list`", r->only);
    for (unsigned i = 0; i < r->count; i++) start(&r->targets[i], r->rate);
    follow(r);
    if (r->list) find_damaged(r);
    if (r->damaged.records.n && !standby_is_site(f))
        scrub_damage_search(&r->members, r->timeout_ms, &r->damaged, &r->intact);
    if (r->json)
        print_json(r);
    else
        print_summary(r, f);
    restorable_free(&r->intact);
    return verdict(r);
}

static const char *take_member(void *field, const char *value)
{
    *(const char **)field = value;
    return member_text_valid(value) ? NULL : "a number from 1, or a host name";
}

#define FIELD(member) OPTION_FIELD(struct run, member)

static const struct option_row options[] = {
    OPTION_CLIENT(FIELD(cluster)),
    {"--node ID", OPTION_CALL, FIELD(member), "scrub only the member with this id or host name", .call = take_member,
     .once = true},
    {"--rate SIZE", OPTION_SIZE, FIELD(rate), "the bytes that each member reads per second (default: its own setting)",
     .min = 1 << 20},
    {"--timeout TIME", OPTION_TIME, FIELD(timeout_ms),
     "give up on a member that stops answering or is catching up for this long (default 60s)"},
    {"--list-damaged", OPTION_ON, FIELD(list), "then name the files and snapshots that refer to lost data"},
    {"--json", OPTION_ON, FIELD(json), "print the summary as a JSON object"},
    {0},
};

static const struct command_line command_line = {
    .name = "scrub",
    .usage = usage,
    .notes = "The exit code is 1 if damage remains or a member refuses, and otherwise 3 if a member does not answer.\n",
    .options = options,
};

int cmd_scrub(int argc, char **argv)
{
    struct run r = {.timeout_ms = DEFAULT_TIMEOUT_MS};
    int code = options_parse(&command_line, argc, argv, &r, NULL);
    if (code) return code;
    code = cluster_parse("scrub", r.cluster, &r.members);
    if (code) return code;
    struct cluster_facts facts;
    r.loop = io_loop_new();
    await_members(&r, &facts);
    code = scrub_members(&r, &facts);
    at_risk_free(&r.damaged);
    facts_free(&facts);
    io_loop_free(r.loop);
    return code;
}
