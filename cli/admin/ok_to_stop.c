/* ok_to_stop.c - see ok_to_stop.h. */
#include "cli/admin/ok_to_stop.h"

#include <jansson.h>
#include <stdlib.h>

#include "admin/client/reports/copies.h"
#include "admin/client/reports/diagnose.h"
#include "admin/client/host/kept_pages.h"
#include "admin/client/member_name.h"
#include "admin/client/reports/preview.h"

#define POLL_MS 500

static int check_names(char **names, int count)
{
    if (count < 1 || count > (int)RAFT_PEERS_MAX)
        return usage_error("member", "ok-to-stop needs the numbers or host names of 1 to %u members", RAFT_PEERS_MAX);
    for (int i = 0; i < count; i++)
        if (!member_text_valid(names[i]))
            return usage_error("member", "'%s' is not a valid member number or host name", names[i]);
    return EXIT_OK;
}

static int resolve(struct cluster_facts *f, const char *dir, char **names, int count, uint64_t *ids)
{
    for (int i = 0; i < count; i++) {
        ids[i] = member_of_this_machine(f, dir, names[i]);
        int code = ids[i] ? EXIT_OK : member_resolve(f, names[i], &ids[i]);
        if (code) return code;
        const struct node_facts *n = facts_find(f, ids[i]);
        if (!n || !n->is_member)
            return fail(EXIT_FAILED, "node %" PRIu64 " is not a member; see `quorumfs member list`", ids[i]);
    }
    return EXIT_OK;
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

int ok_to_stop(struct admin *j, char **names, int count, uint64_t wait_ms)
{
    const uint64_t end = clock_now(io_clock(j->loop)) + wait_ms * NS_PER_MS;
    int code = check_names(names, count);
    for (bool first = true; !code; first = false) {
        struct forecast_change change = {0};
        admin_refresh(j);
        if (j->f.leader >= 0) code = resolve(&j->f, j->cluster.dir, names, count, change.stop);
        if (code) break;
        char *objection = find_objection(j, &change);
        if (!objection && j->f.leader >= 0) {
            struct cluster reachable;
            admin_leader_first(j, &reachable);
            objection = kept_pages_objection(&reachable, &j->f, change.stop, (size_t)count);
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
