/* parity.c - `quorumfs parity`: shows or sets whether old file data is kept in columns with parity. */
#include "admin/client/admin.h"
#include "admin/client/reports/copies.h"
#include "admin/client/reports/diagnose.h"
#include "admin/client/reports/preview.h"
#include "admin/monitor/placement.h"
#include "base/format.h"
#include "base/scoped.h"
#include "cli/options.h"
#include "kv/proto/protection.h"
#include "util/text.h"

#define DEFAULT_TIMEOUT_MS 30000
#define VERBS              "on off"

struct parity_args {
    const char *spec, *columns;
    uint64_t timeout_ms, after_ms;
    struct kv_parity wanted;
    bool changes, has_after, volumes, all, json, dry_run;
};

#define FIELD(member) OPTION_FIELD(struct parity_args, member)

static const struct option_row options[] = {
    {"--volumes", OPTION_ON, FIELD(volumes), "code only the volumes that have --parity", .verbs = "on"},
    {"--all", OPTION_ON, FIELD(all), "code all file data", .verbs = "on"},
    {"--after TIME", OPTION_TIME, FIELD(after_ms), "code the data that is at least this old (at first 7d)",
     .max = KV_PARITY_AFTER_MAX_S * UINT64_C(1000), .verbs = "on"},
    {"--columns K", OPTION_TEXT, FIELD(columns),
     "use 2, 3 or 4 data columns, or with `auto` the number that gives the most space (at first auto)", .verbs = "on"},
    {"--dry-run", OPTION_ON, FIELD(dry_run),
     "print the space and the failures survived, before and after, and change nothing"},
    OPTION_CLIENT(FIELD(spec)),
    {"--timeout TIME", OPTION_TIME, FIELD(timeout_ms), "how long to wait for the cluster (default 30s)", .min = 1,
     .max = KV_ADMIN_WAIT_MAX_MS},
    {"--json", OPTION_ON, FIELD(json), "print a JSON object"},
    {0},
};

static const struct command_line command_line = {
    .name = "parity",
    .usage = "usage: quorumfs parity [--json]\n"
             "       quorumfs parity on [--all | --volumes] [--after TIME] [--columns K] [--dry-run]\n"
             "       quorumfs parity off [--dry-run]\n"
             "\n"
             "Shows or sets whether old file data is coded: split into K data columns and some parity columns, each on "
             "a different member. That takes less space than copies, and with --all it survives as many losses. The "
             "cluster converts "
             "the data in the background.\n",
    .notes = "A change needs the role admin.\n",
    .options = options,
    .operands = 1,
};

static int parse(int argc, char **argv, struct parity_args *a)
{
    struct parsed_line parsed;
    uint64_t columns = 0;
    struct command_line line = command_line;
    if (argc > 1 && text_word_position(VERBS, argv[1]) >= 0) { /* Each of them has its own help. */
        line.verbs = VERBS;
        line.operands = 0;
    }
    int code = options_parse(&line, argc, argv, a, &parsed);
    if (code) return code;
    const char *word = parsed.count ? parsed.operands[0] : parsed.verb_name;
    const bool on = word && strcmp(word, "on") == 0;
    a->changes = word != NULL;
    a->has_after = options_given(&parsed, "--after");
    if (word && !on && strcmp(word, "off") != 0)
        return usage_error("parity", "the setting must be on or off, not '%s'", text_show(slice_str(word)).text);
    const char *given = a->columns     ? "--columns"
                        : a->has_after ? "--after"
                        : a->all       ? "--all"
                        : a->volumes   ? "--volumes"
                                       : NULL;
    if (!on && given) return usage_error("parity", "%s applies only to `parity on`", given);
    if (a->all && a->volumes) return usage_error("parity", "--all cannot be combined with --volumes");
    if (a->dry_run && !word) return usage_error("parity", "--dry-run needs a change, as in `parity on --dry-run`");
    if (a->columns && strcmp(a->columns, "auto") != 0 &&
        (!parse_u64(a->columns, &columns) || columns < BAND_K_MIN || columns > BAND_K_MAX))
        return usage_error("parity", "--columns must be from %u to %u or auto, not '%s'", BAND_K_MIN, BAND_K_MAX,
                           text_show(slice_str(a->columns)).text);
    if (on)
        a->wanted = (struct kv_parity){
            .on = true, .columns = (uint32_t)columns, .after_s = (uint32_t)((a->after_ms + 999) / 1000)};
    return EXIT_OK;
}

/* ---- refusals ---- */

static int check_members(const struct budget *b)
{
    const unsigned members = plan_count(b->eligible), columns = b->settings.parity.columns;
    const unsigned parities = kv_parity_columns(&b->settings.parity, b->k);
    struct words otherwise = {""};
    if (members <= BAND_K_MIN)
        return fail(EXIT_FAILED, "parity needs at least %u storage members, but the cluster has %u%s; add %s first",
                    BAND_K_MIN + 1, members, b->witnesses ? ", because a witness keeps no column" : "",
                    counted(BAND_K_MIN + 1 - members, "machine", "machines").text);
    if (b->k < 2)
        return fail(EXIT_FAILED, "parity gains nothing over a single copy; to survive a loss, run `quorumfs copies 2` "
                                 "and repeat the command");
    if (b->settings.min >= members) snprintf(otherwise.text, sizeof otherwise.text, " --min %u", members - 1);
    if (budget_mixes(b) && members < BAND_K_MIN + parities)
        return fail(
            EXIT_FAILED,
            "%u voters may fail, and so many parity columns need at least %u storage members, but the cluster has "
            "%u; add %s, or run `quorumfs copies %u`",
            parities, BAND_K_MIN + parities, members,
            counted(BAND_K_MIN + parities - members, "machine", "machines").text, members - 1);
    if (!budget_mixes(b) && members <= b->k)
        return fail(EXIT_FAILED,
                    "parity gains nothing with %u copies on %u storage members; first %srun `quorumfs copies %u%s`, "
                    "with which the data survives the loss of %s. Otherwise `quorumfs parity on --volumes` codes only "
                    "the volumes with --parity, and other files keep their copies",
                    b->k, members, b->settings.copies == KV_COPIES_ALL ? "" : "add a machine, or ", members - 1,
                    otherwise.text, counted(members - 2, "member", "members").text);
    if (columns + parities <= members) return EXIT_OK;
    return fail(EXIT_FAILED,
                "%u data columns and %s need %u storage members, but the cluster has %u; add machines, or use "
                "--columns %u",
                columns, counted(parities, "parity column", "parity columns").text, columns + parities, members,
                members - parities);
}

static int check_gain(const struct cluster_facts *f, struct budget b)
{
    const unsigned columns = budget_columns(&b);
    const uint64_t with_copies = budget_holds(&b, b.eligible);
    unsigned smallest = plan_first(b.eligible);
    if (columns && budget_holds_coded(&b, b.eligible, columns) > with_copies) return EXIT_OK;
    plan_for_each(m, b.eligible) smallest = b.members[m].capacity < b.members[smallest].capacity ? m : smallest;
    const struct member_words label = member_label(f, b.members[smallest].id);
    if (!b.members[smallest].disk_bytes)
        return fail(EXIT_FAILED, "the gain is unknown, because %s has not reported its size; start or replace it first",
                    label.text);
    b.settings.parity.columns = 0;
    return fail(EXIT_FAILED,
                "parity gains nothing over the %s that fit in copies, because the members differ too much in size; add "
                "disks to the small ones (smallest: %s), or %s",
                sized(with_copies).text, label.text, budget_columns(&b) ? "use --columns auto" : "add a machine");
}

static int check_layout(const struct cluster_facts *f, struct budget b, struct kv_parity wanted)
{
    b.settings.parity = wanted;
    int code = check_members(&b);
    return code ? code : check_gain(f, b);
}

/* Whoever has made a parity volume may take `parity on` to mean only that one. */
static int check_scope(const struct parity_args *a, const struct budget *b)
{
    if (a->volumes || a->all || b->settings.parity.on || !b->has_parity_volume) return EXIT_OK;
    return fail(EXIT_FAILED, "a volume has --parity; run `quorumfs parity on --volumes` to code only such volumes, or "
                             "`quorumfs parity on --all` to code every file");
}

/* A change that only frees space is welcome on a full cluster. */
static int check_fit(const struct cluster_facts *f, const struct forecast_change *proposal)
{
    const struct forecast before = preview_forecast(f, NULL), after = preview_forecast(f, proposal);
    if (!before.coded_bytes || after.limit_bytes >= before.limit_bytes) return EXIT_OK;
    if (!after.excess_bytes && after.writes >= before.writes) return EXIT_OK;
    struct words form =
        after.columns ? counted(after.columns, "data column", "data columns") : counted(after.copies, "copy", "copies");
    if (after.codes_only_volumes)
        snprintf(form.text, sizeof form.text, "%u copies and %u+%u columns", after.copies, after.columns,
                 after.parities);
    return fail(EXIT_FAILED,
                "the file data does not fit in %s, which hold at most %s. Nothing was changed; %s, or delete files and "
                "the snapshots that retain them",
                form.text, sized(after.limit_bytes).text,
                preview_space_advice(f, proposal, after.too_small ? after.too_small : after.fullest).text);
}

/* ---- the change ---- */

static void note_alternatives(const struct cluster_facts *f, const struct budget *b, struct kv_copies settings,
                              const struct forecast *after)
{
    settings.parity.volume_parities = 0;
    const struct forecast all = preview_forecast(f, &(struct forecast_change){.settings = &settings, .ages = true});
    if (!b->has_parity_volume)
        notice("note: no volume has --parity yet; `quorumfs volume create PATH --parity` makes one");
    if (all.columns && all.limit_bytes >= after->limit_bytes)
        notice("note: `quorumfs parity on --all` needs no more space here, and holds %s when full, but no file keeps "
               "its whole copies",
               sized(all.limit_bytes).text);
}

static struct kv_parity wanted_parity(const struct parity_args *a, const struct budget *b)
{
    const struct kv_parity old = b->settings.parity;
    struct kv_parity wanted = a->wanted;
    if (!wanted.on) return wanted;
    if (!a->columns) wanted.columns = old.columns;
    if (!a->has_after) wanted.after_s = old.on ? old.after_s : KV_PARITY_AFTER_DEFAULT_S;
    wanted.volume_parities =
        a->volumes ? (uint32_t)max_u64(kv_volume_parities(plan_count(b->voters), b->k), budget_volume_parities(b))
        : a->all   ? 0
                   : old.volume_parities;
    return wanted;
}

static int change(struct admin *j, const struct parity_args *a, struct kv_copies settings)
{
    const struct safety_view view = copies_view(&j->f);
    struct forecast_input in;
    safety_input(&view, &in);
    const struct budget *b = &in.census.budget;
    const bool on = a->wanted.on;
    const struct forecast_change proposal = {.settings = &settings, .ages = on};
    if (!on && !settings.parity.on && !a->dry_run) /* A new volume with --parity then leaves it off. */
        return copies_change(j, kv_op_parity_set(settings.parity), "the parity", a->timeout_ms);
    const bool sets_scope = a->volumes || (a->all && settings.parity.volume_parities);
    settings.parity = wanted_parity(a, b);
    int code = on ? check_scope(a, b) : EXIT_OK;
    if (!code && on) code = check_layout(&j->f, *b, settings.parity);
    if (code) return code;
    const struct forecast after = preview_forecast(&j->f, &proposal);
    if (a->dry_run || !a->json) preview_print(j, &proposal);
    code = check_fit(&j->f, &proposal);
    if (!code && on) preview_warn_of_parity(&after);
    if (!code && settings.parity.volume_parities) note_alternatives(&j->f, b, settings, &after);
    if (code || a->dry_run) return code;
    code = copies_change(j, (sets_scope ? kv_op_parity_scope : kv_op_parity_set)(settings.parity), "the parity",
                         a->timeout_ms);
    return code ? code : admin_find_leader(j);
}

static struct kv_copies_status status_of(const struct admin *j)
{
    struct kv_copies_status status;
    copies_of_cluster(&j->f, &status);
    return status;
}

static uint64_t unmarked_bytes(const struct cluster *cluster, uint64_t timeout_ms)
{
    struct cli_client client;
    struct kv_protection_progress progress = {0};
    SCOPED_BUF reply = {0};
    cli_client_open(&client, cluster, "parity");
    if (cli_call(&client, &(struct kv_op){.code = KV_VOLUME_SURVEY}, timeout_ms, NULL, &reply) == 0)
        kv_protection_progress_decode(buf_slice(&reply), &progress);
    cli_client_close(&client);
    return progress.left_bytes;
}

static void show(const struct admin *j, const struct cluster *cluster, uint64_t timeout_ms)
{
    const struct kv_copies_status status = status_of(j);
    if (j->json) return put_json(placement_parity_json(&status), JSON_INDENT(2) | JSON_PRESERVE_ORDER);
    placement_print_parity(stdout, &j->f, &status);
    const uint64_t left = status.settings.parity.volume_parities ? unmarked_bytes(cluster, timeout_ms) : 0;
    if (left) printf("  at the last `volume set --parity`: " PREVIEW_UNMARKED "\n", sized(left).text);
}

int cmd_parity(int argc, char **argv)
{
    struct parity_args a = {.timeout_ms = DEFAULT_TIMEOUT_MS};
    struct cluster cluster;
    struct admin j;
    int code = parse(argc, argv, &a);
    if (!code) code = cluster_parse("parity", a.spec, &cluster);
    if (code) return code;
    cluster.patient = true;
    admin_open(&j, &cluster, a.timeout_ms);
    j.json = a.json;
    code = admin_find_leader(&j);
    if (!code && a.changes) code = change(&j, &a, status_of(&j).settings);
    if (!code && !a.dry_run) show(&j, &cluster, a.timeout_ms);
    admin_close(&j);
    return code;
}
