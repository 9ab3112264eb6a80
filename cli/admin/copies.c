/* copies.c - `quorumfs copies`: shows or sets how many members keep each byte. */
#include "admin/client/reports/copies.h"

#include "cli/options.h"
#include "admin/client/admin.h"
#include "admin/client/reports/diagnose.h"
#include "admin/client/reports/preview.h"
#include "admin/monitor/placement.h"

#define DEFAULT_TIMEOUT_MS 30000

struct copies_args {
    const char *spec;
    uint64_t timeout_ms, out_after_ms;
    struct kv_copies wanted;
    uint32_t which; /* the settings that were given */
    bool json, dry_run;
};

#define FIELD(member) OPTION_FIELD(struct copies_args, member)

static const struct option_row options[] = {
    {"--min N", OPTION_NUMBER, FIELD(wanted.min),
     "refuse new data with ENOSPC rather than keep fewer than N copies of it (at first 1)", .min = 1,
     .max = RAFT_PEERS_MAX},
    {"--repair-after TIME", OPTION_TIME, FIELD(out_after_ms),
     "copy a member's data again once it has been silent for this long (at first 30m)", .min = 1000,
     .max = KV_OUT_AFTER_MAX_S * UINT64_C(1000)},
    {"--dry-run", OPTION_ON, FIELD(dry_run),
     "print the space and the failures survived, before and after, and change nothing"},
    OPTION_CLIENT(FIELD(spec)),
    {"--timeout TIME", OPTION_TIME, FIELD(timeout_ms), "how long to wait for the cluster (default 30s)", .min = 1,
     .max = KV_ADMIN_WAIT_MAX_MS},
    {"--json", OPTION_ON, FIELD(json), "print a JSON object"},
    {0},
};

static const struct command_line command_line = {
    .name = "copies",
    .usage = "usage: quorumfs copies [N | auto | all] [--min N] [--repair-after TIME] [--dry-run]\n"
             "\n"
             "Shows or sets how many members keep each byte of file data. `auto` is three, or a majority of the "
             "voters if that is more; once there are three voters, new members do not raise it. `all` is every member "
             "that is not a witness. The cluster then copies or "
             "deletes data in the background.\n",
    .notes = "A change needs the role admin.\n",
    .options = options,
    .operands = 1,
};

static int parse_count(const char *text, uint32_t *copies)
{
    uint64_t n = 0;
    if (strcmp(text, "auto") == 0)
        *copies = KV_COPIES_AUTO;
    else if (strcmp(text, "all") == 0)
        *copies = KV_COPIES_ALL;
    else if (parse_u64(text, &n) && n >= 1 && n <= RAFT_PEERS_MAX)
        *copies = (uint32_t)n;
    else
        return usage_error("copies", "the number of copies must be from 1 to %u, auto or all, not '%s'", RAFT_PEERS_MAX,
                           text);
    return EXIT_OK;
}

static int parse(int argc, char **argv, struct copies_args *a)
{
    struct parsed_line parsed;
    int code = options_parse(&command_line, argc, argv, a, &parsed);
    if (!code && parsed.count) code = parse_count(parsed.operands[0], &a->wanted.copies);
    if (code) return code;
    a->wanted.out_after_s = (uint32_t)((a->out_after_ms + 999) / 1000);
    a->which = (parsed.count ? KV_COPIES_SET_COPIES : 0u) | (a->wanted.min ? KV_COPIES_SET_MIN : 0u) |
               (a->out_after_ms ? KV_COPIES_SET_OUT_AFTER : 0u);
    if (a->dry_run && !a->which) return usage_error("copies", "--dry-run needs a change, as in `copies 2 --dry-run`");
    return EXIT_OK;
}

static int fetch(struct admin *j, struct kv_copies_status *status)
{
    int code = admin_find_leader(j);
    if (code || copies_of_cluster(&j->f, status)) return code;
    return fail(EXIT_UNREACHABLE, NO_ANSWER_TEXT);
}

/* Completes a->wanted with the settings in force. A value that was not given may already exceed the members. */
static int check_wanted(struct copies_args *a, const struct kv_copies_status *status)
{
    struct kv_copies *wanted = &a->wanted;
    unsigned storage = copies_storage_members(status);
    uint32_t most = (uint32_t)max_u64(wanted->min, wanted->copies == KV_COPIES_AUTO ? 0 : wanted->copies);
    if (!(a->which & KV_COPIES_SET_COPIES)) {
        wanted->copies = status->settings.copies;
        wanted->recorded = status->settings.recorded;
    }
    if (!(a->which & KV_COPIES_SET_MIN)) wanted->min = status->settings.min;
    if (!(a->which & KV_COPIES_SET_OUT_AFTER)) wanted->out_after_s = status->settings.out_after_s;
    wanted->parity = status->settings.parity;
    const char *problem = kv_copies_problem(wanted);
    if (problem)
        return fail(EXIT_FAILED, "%s (copies %s, --min %" PRIu32 "); give both", problem, copies_setting(wanted).text,
                    wanted->min);
    if (most <= storage) return EXIT_OK;
    return fail(EXIT_FAILED, "%" PRIu32 " copies need as many storage members, but the cluster has %u%s; add one first",
                most, storage, storage < status->nmembers ? ", because a witness keeps no copy" : "");
}

/* The newest writes are only on a majority of the voters, whatever the setting. */
static void warn_of_lowering(uint32_t before, const struct forecast *after)
{
    uint64_t survives = min_u64(after->weakest_copies - 1, after->voters / 2);
    notice("warning: with %s instead of %" PRIu32
           ", the data will survive %s%s; losing %s before a repair destroys parts "
           "of most large files",
           counted(after->copies, "copy", "copies").text, before, survives ? "the loss of " : "no failure",
           survives ? counted(survives, "member", "members").text : "",
           counted(after->weakest_copies, "member", "members").text);
}

static int change(struct admin *j, struct copies_args *a, const struct kv_copies_status *status)
{
    const struct forecast_change proposal = {.settings = &a->wanted};
    int code = check_wanted(a, status);
    if (!code && a->dry_run) preview_print(j, &proposal);
    char *objection = code ? NULL : preview_copies_objection(&j->f, &proposal);
    if (objection) code = fail(EXIT_FAILED, "%s", objection);
    free(objection);
    if (code || a->dry_run) return code;
    code = copies_change(j, kv_op_copies_set(&a->wanted, a->which), "the copies", a->timeout_ms);
    if (code) return code;
    const struct forecast after = preview_forecast(&j->f, &proposal);
    if (after.copies < status->effective) warn_of_lowering(status->effective, &after);
    return EXIT_OK;
}

static void show(const struct admin *j, const struct kv_copies_status *status)
{
    if (j->json) {
        put_json(placement_json(&j->f.nodes[j->f.leader].status), JSON_INDENT(2) | JSON_PRESERVE_ORDER);
        return;
    }
    placement_print(stdout, &j->f, status);
    placement_print_rules(stdout, &status->settings);
    preview_suggest_copies(stdout, &j->f);
}

int cmd_copies(int argc, char **argv)
{
    struct copies_args a = {.timeout_ms = DEFAULT_TIMEOUT_MS};
    struct kv_copies_status status;
    struct cluster cluster;
    struct admin j;
    int code = parse(argc, argv, &a);
    if (!code) code = cluster_parse("copies", a.spec, &cluster);
    if (code) return code;
    cluster.patient = true;
    admin_open(&j, &cluster, a.timeout_ms);
    j.json = a.json;
    code = fetch(&j, &status);
    if (!code && a.which) code = change(&j, &a, &status);
    if (!code && a.which && !a.dry_run) code = fetch(&j, &status);
    if (!code && !a.dry_run) show(&j, &status);
    admin_close(&j);
    return code;
}
