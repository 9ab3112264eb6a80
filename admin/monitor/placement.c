/* placement.c - see placement.h. */
#include "admin/monitor/placement.h"

#include <stdlib.h>

#include "base/format.h"
#include "admin/client/member_name.h"
#include "admin/client/reports/copies.h"
#include "admin/client/reports/preview.h"
#include "admin/monitor/remedy.h"
#include "util/json.h"

static void print_bytes_by_copies(FILE *to, const struct copies_kinds *kinds)
{
    for (unsigned copies = RAFT_PEERS_MAX; copies > 0; copies--)
        if (kinds->whole[copies])
            fprintf(to, "  %s: %s\n", counted(copies, "copy", "copies").text, sized(kinds->whole[copies]).text);
    for (unsigned copies = RAFT_PEERS_MAX; copies > 0; copies--)
        if (kinds->columns[copies])
            fprintf(to, "  columns that survive %s: %s\n",
                    copies > 1 ? counted(copies - 1, "loss", "losses").text : "no loss",
                    sized(kinds->columns[copies]).text);
    if (kinds->whole[0]) fprintf(to, "  no reachable copy: %s\n", sized(kinds->whole[0]).text);
    if (kinds->columns[0]) fprintf(to, "  too few reachable columns: %s\n", sized(kinds->columns[0]).text);
}

static bool is_stuck(const struct kv_copies_status *status)
{
    return status->stuck && (status->moving_bytes || status->short_bytes);
}

void placement_print(FILE *to, const struct cluster_facts *f, const struct kv_copies_status *status)
{
    const struct kv_copies *settings = &status->settings;
    fprintf(to, "copies: %s", copies_setting(settings).text);
    if (settings->copies != status->effective) fprintf(to, " (now %" PRIu32 ")", status->effective);
    if (status->reports_pending) {
        fputs("; the members have just started, and have not yet reported which data they hold\n", to);
        return;
    }
    if (status->survives)
        fprintf(to, "; the data survives the loss of %s\n", counted(status->survives, "member", "members").text);
    else
        fputs("; the data survives no failure\n", to);
    const struct copies_kinds kinds = copies_kinds_of(&f->nodes[f->leader].status);
    print_bytes_by_copies(to, &kinds);
    if (is_stuck(status))
        fprintf(to, "stuck: %s, because %s\n", sized(max_u64(status->moving_bytes, status->short_bytes)).text,
                copies_obstacle(status->stuck));
    else if (status->moving_bytes)
        fprintf(to, "moving: %s\n", copies_progress(status->moving_bytes, status->move_rate).text);
    for (const struct kv_member_copies *m = status->members; m < status->members + status->nmembers; m++) {
        if (m->state == KV_MEMBER_IN) continue;
        fprintf(to, "  %s is %s, with %s left to move\n", member_label(f, m->id).text, copies_member_state(m),
                sized(m->held_bytes).text);
    }
    if (settings->parity.on || status->parity.coded_bytes) placement_print_parity(to, f, status);
}

/* The largest unit that expresses the time exactly, in the form that an option takes. */
static struct words exact_time(uint32_t seconds)
{
    static const struct {
        uint32_t seconds;
        char letter;
    } units[] = {{86400, 'd'}, {3600, 'h'}, {60, 'm'}, {1, 's'}};
    struct words w;
    size_t i = 0;
    while (seconds % units[i].seconds) i++;
    snprintf(w.text, sizeof w.text, "%" PRIu32 "%c", seconds / units[i].seconds, units[i].letter);
    return w;
}

void placement_print_rules(FILE *to, const struct kv_copies *settings)
{
    fprintf(to, "min: writes need %s\nrepair-after: a silent member's data is copied again after %s\n",
            counted(settings->min, "copy", "copies").text, exact_time(settings->out_after_s).text);
}

static const char *parity_obstacle(const struct kv_parity_status *parity)
{
    if (!parity->pending_bytes) return NULL;
    if (parity->stuck == KV_STUCK_SPACE) return "the members have too little free space";
    if (parity->stuck == KV_STUCK_MEMBERS) return "a member that it needs is down or lacks data";
    return copies_obstacle(parity->stuck);
}

/* The coded bytes, by their numbers of data and parity columns. */
struct codes {
    uint64_t bytes[BAND_K_MAX + 1][RAFT_PEERS_MAX];
    bool differ; /* Some data has another K than the members would give it now. */
};

static struct codes find_codes(const struct cluster_facts *f, unsigned wanted)
{
    const struct safety_view view = copies_view(f);
    struct forecast_input in;
    struct codes codes = {0};
    safety_input(&view, &in);
    census_for_each(part, &in.census)
    {
        const unsigned copies = census_copies(&part, part.members);
        if (!part.k || !copies) continue;
        codes.bytes[part.k][copies - 1] += part.bytes;
        codes.differ |= part.k != wanted;
    }
    return codes;
}

static void print_codes(FILE *to, const struct codes *codes)
{
    for (unsigned k = BAND_K_MIN; k <= BAND_K_MAX; k++)
        for (unsigned parities = 0; parities < RAFT_PEERS_MAX; parities++)
            if (codes->bytes[k][parities])
                fprintf(to, "  %s has %u data columns and %s\n", sized(codes->bytes[k][parities]).text, k,
                        counted(parities, "parity column", "parity columns").text);
}

void placement_print_parity(FILE *to, const struct cluster_facts *f, const struct kv_copies_status *status)
{
    const struct codes codes = find_codes(f, status->parity.columns);
    const struct kv_parity *setting = &status->settings.parity;
    const struct kv_parity_status *parity = &status->parity;
    const char *obstacle = parity_obstacle(parity);
    fprintf(to, "parity: %s", setting->on ? "on" : "off");
    if (setting->volume_parities) fputs(" for volumes with --parity", to);
    if (setting->after_s)
        fprintf(to, "%s data older than %s", setting->volume_parities ? " and their" : " for",
                exact_time(setting->after_s).text);
    if (parity->columns)
        fprintf(to, ", %s %" PRIu32 " data columns and %s", codes.differ ? "aiming at" : "with", parity->columns,
                counted(kv_parity_columns(setting, status->effective), "parity column", "parity columns").text);
    else if (setting->volume_parities &&
             kv_parity_columns(setting, status->effective) > preview_forecast(f, NULL).volume_parities)
        fputs(", but unused, because its parity columns are too many for these members; the leader chooses "
              "fewer when all members are up",
              to);
    else if (setting->volume_parities && copies_storage_members(status) <= BAND_K_MIN)
        fputs(", but unused, because the cluster cannot code yet with fewer than 3 storage members", to);
    else if (setting->on)
        fputs(", but unused, because it gains nothing with these members and copies", to);
    if (setting->columns) fprintf(to, " (--columns %" PRIu32 ")", setting->columns);
    fputc('\n', to);
    if (parity->columns || parity->coded_bytes)
        fprintf(to, "  coded: %s, which saves %s on the disks\n", sized(parity->coded_bytes).text,
                sized(parity->saved_bytes).text);
    if (parity->marked_bytes) fprintf(to, "  in volumes with --parity: %s\n", sized(parity->marked_bytes).text);
    if (codes.differ) print_codes(to, &codes);
    if (parity->pending_bytes)
        fprintf(to, "  left to %s: %s%s%s\n", parity->columns ? "code" : "return to copies",
                sized(parity->pending_bytes).text, obstacle ? ", which waits because " : "", obstacle ? obstacle : "");
}

json_t *placement_parity_json(const struct kv_copies_status *status)
{
    const struct kv_parity *setting = &status->settings.parity;
    const struct kv_parity_status *parity = &status->parity;
    json_t *object = json_pack("{sb}", "enabled", setting->on);
    json_object_set_new(object, "scope",
                        json_pack("s?", setting->volume_parities ? "volumes"
                                        : setting->on            ? "all"
                                                                 : NULL));
    json_set_number(object, "after_seconds", setting->after_s);
    json_object_set_new(object, "columns", setting->columns ? json_integer(setting->columns) : json_null());
    json_set_number(object, "data_columns", parity->columns);
    json_set_number(object, "parity_columns", parity->columns ? kv_parity_columns(setting, status->effective) : 0);
    json_set_number(object, "volume_bytes", parity->marked_bytes);
    json_set_number(object, "coded_bytes", parity->coded_bytes);
    json_set_number(object, "pending_bytes", parity->pending_bytes);
    json_set_number(object, "saved_bytes", parity->saved_bytes);
    json_object_set_new(object, "obstacle", json_pack("s?", parity_obstacle(parity)));
    return object;
}

static json_t *member_json(const struct kv_member_copies *m)
{
    json_t *object = json_pack("{sI sb sb ss ss?}", "id", (json_int_t)m->id, "witness", m->witness, "reachable",
                               m->reachable, "state", copies_member_state(m), "obstacle", copies_obstacle(m->stuck));
    json_set_number(object, "held_bytes", m->held_bytes);
    json_set_number(object, "last_copy_bytes", m->last_copy_bytes);
    return object;
}

static json_t *amounts_json(const uint64_t by_copies[RAFT_PEERS_MAX + 1], uint32_t members)
{
    json_t *array = json_array();
    for (uint32_t copies = 0; copies <= members; copies++)
        json_array_append_new(array, json_integer((json_int_t)by_copies[copies]));
    return array;
}

json_t *placement_json(const struct status *leader)
{
    const struct kv_copies_status *status = leader->copies;
    const struct copies_kinds kinds = copies_kinds_of(leader);
    json_t *object = json_pack("{ss}", "setting", copies_setting(&status->settings).text);
    json_t *members = json_array();
    json_set_number(object, "copies", status->effective);
    json_set_number(object, "min", status->settings.min);
    json_set_number(object, "repair_after_seconds", status->settings.out_after_s);
    json_set_number(object, "survives", status->survives);
    json_object_set_new(object, "reports_pending", json_boolean(status->reports_pending));
    json_set_number(object, "size_bytes", status->size_bytes);
    json_set_number(object, "available_bytes", status->avail_bytes);
    json_set_number(object, "short_bytes", status->short_bytes);
    json_set_number(object, "moving_bytes", status->moving_bytes);
    json_set_number(object, "move_bytes_per_second", status->move_rate);
    json_object_set_new(object, "obstacle",
                        is_stuck(status) ? json_string(copies_obstacle(status->stuck)) : json_null());
    for (uint32_t i = 0; i < status->nmembers; i++) json_array_append_new(members, member_json(&status->members[i]));
    json_object_set_new(object, "bytes_by_copies", amounts_json(status->bytes_by_copies, status->nmembers));
    json_object_set_new(object, "volume_columns_by_copies", amounts_json(kinds.columns, status->nmembers));
    json_object_set_new(object, "members", members);
    json_object_set_new(object, "parity", placement_parity_json(status));
    return object;
}

/* The grade is the number of copies by which the weakest of that data falls short of the setting. */
static void add_missing_copies(struct problems *list, const struct status *leader, enum problem_remedy remedy)
{
    const struct copies_kinds kinds = copies_kinds_of(leader);
    const unsigned wanted = (unsigned)min_u64(leader->copies->effective, RAFT_PEERS_MAX);
    unsigned fewest = 1;
    while (fewest < wanted && !kinds.whole[fewest] && !(fewest < kinds.column_target && kinds.columns[fewest]))
        fewest++;
    char *text = copies_shortfall(leader);
    PROBLEM_ADD(list, COPIES_MISSING, .detail = text, .remedy = remedy, .grade = plan_minus(wanted, fewest));
    free(text);
}

static void check_move(struct problems *list, const struct cluster_facts *f, const struct node_facts *n,
                       const struct kv_member_copies *m)
{
    if (!m || !m->stuck || !m->held_bytes) return;
    enum problem_remedy remedy = remedy_for_copies(f, m->stuck);
    if (m->state == KV_MEMBER_DRAINING && (remedy == REMEDY_ADD_SPACE || remedy == REMEDY_ADD_MEMBER))
        remedy = REMEDY_CANCEL_REMOVAL;
    PROBLEM_ADD(list, MOVE_STUCK, .node = n, .detail = copies_obstacle(m->stuck), .remedy = remedy);
}

/* A drain lowers the target at once. If its member then stays, the data lacks a copy that the cluster could keep. */
static void check_drained(struct problems *list, const struct cluster_facts *f, const struct node_facts *n,
                          const struct kv_copies_status *status)
{
    const struct kv_member_copies *m = kv_copies_member(status, n->member.id);
    if (!m || m->state != KV_MEMBER_DRAINING || m->witness || m->held_bytes) return;
    unsigned wanted = kv_copies_effective(&status->settings, f->voters, copies_storage_members(status));
    const struct copies_kinds kinds = copies_kinds_of(&f->nodes[f->leader].status);
    uint64_t bytes = 0;
    for (unsigned copies = 1; copies < wanted; copies++) bytes += kinds.whole[copies];
    if (!bytes || wanted <= status->effective) return;
    PROBLEM_ADD(list, COPIES_MISSING, .node = n, .detail = copies_fewer_than(bytes, wanted).text,
                .remedy = REMEDY_CANCEL_REMOVAL, .grade = wanted - status->effective);
}

static void add_stuck_repair(struct problems *list, const struct cluster_facts *f, enum kv_stuck stuck,
                             enum problem_remedy remedy)
{
    const struct safety_view view = copies_view(f);
    uint64_t fullest = stuck == KV_STUCK_SPACE ? safety_forecast(&view, NULL).fullest : 0;
    struct buf cause = {0};
    buf_printf(&cause, "%s", copies_obstacle(stuck));
    if (fullest) buf_printf(&cause, " (fullest: %s)", member_label(f, fullest).text);
    PROBLEM_ADD(list, REPAIR_STUCK, .detail = (const char *)cause.p, .remedy = remedy);
    buf_free(&cause);
}

/* The forecast removes one member, and gives no data to those that are draining. */
static bool fits_without_absent(const struct cluster_facts *f)
{
    const struct safety_view view = copies_view(f);
    struct forecast_input in;
    struct forecast_change removal = {0};
    struct budget *b = &in.census.budget;
    safety_input(&view, &in);
    plan_for_each(m, b->eligible & ~b->reachable)
    {
        b->members[m].draining = true;
        removal.leave = b->members[m].id;
    }
    return !forecast_of(&in, &removal).excess_bytes;
}

/* While a member is absent, another with one bad range that it cannot repair counts as lacking that whole band. */
static struct words unreachable_amount(const struct cluster_facts *f, uint64_t bytes)
{
    struct words amount = sized(bytes);
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n && remedy_lacks_member(f); n++)
        if (status_nonzero(n->status.scrub_last_unrepaired))
            snprintf(amount.text, sizeof amount.text, "up to %.16s", sized(bytes).text);
    return amount;
}

/* With full copies, the rules about single members already report everything. */
void placement_problems(struct problems *list, const struct cluster_facts *f, const struct kv_copies_status *status)
{
    const struct status *leader = &f->nodes[f->leader].status;
    uint64_t unreachable = status->bytes_by_copies[0];
    enum problem_remedy remedy = remedy_for_copies(f, status->stuck);
    if (!status->placing) return;
    if (remedy == REMEDY_START_OTHERS && status->stuck == KV_STUCK_MEMBERS && status->parity.coded_bytes)
        remedy = fits_without_absent(f) ? REMEDY_REPLACE_HOLDER : REMEDY_ONLY_REPLACE_HOLDER;
    if (unreachable)
        PROBLEM_ADD(list, DATA_UNREACHABLE, .amount = unreachable_amount(f, unreachable).text,
                    .detail = copies_remains(leader), .remedy = remedy_for_loss(f));
    if (status->short_bytes > unreachable) add_missing_copies(list, leader, remedy);
    if (status->stuck && status->short_bytes > unreachable) add_stuck_repair(list, f, status->stuck, remedy);
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++) {
        if (!n->is_member) continue;
        check_move(list, f, n, kv_copies_member(status, n->member.id));
        check_drained(list, f, n, status);
    }
}

/* The other obstacles are problems of their own. */
void placement_warnings(struct problems *list, const struct kv_copies_status *status)
{
    if (status && status->parity.pending_bytes && status->parity.stuck == KV_STUCK_SPACE)
        PROBLEM_ADD(list, PARITY_STUCK, .amount = sized(status->parity.pending_bytes).text,
                    .detail = status->parity.columns ? "be coded" : "return to copies");
}

bool placement_limits_space(const struct kv_copies_status *status)
{
    return status->placing || status->settings.copies != KV_COPIES_ALL || status->settings.min > 1;
}

static bool takes_data(const struct kv_member_copies *m)
{
    return m->reachable && !m->witness && m->state != KV_MEMBER_DRAINING;
}

static unsigned count_takers(const struct kv_copies_status *status, uint64_t min_free_bytes)
{
    unsigned count = 0;
    for (const struct kv_member_copies *m = status->members; m < status->members + status->nmembers; m++)
        count += takes_data(m) && m->free_bytes >= min_free_bytes;
    return count;
}

/* The members with the most free space are not named, as long as they are too few for all copies. */
static struct problem_members find_fullest(const struct kv_copies_status *status, unsigned copies)
{
    struct problem_members fullest = {0};
    for (const struct kv_member_copies *m = status->members; m < status->members + status->nmembers; m++)
        if (takes_data(m) && count_takers(status, m->free_bytes) >= copies) fullest.ids[fullest.n++] = m->id;
    return fullest;
}

static void name_fullest(struct buf *out, const struct cluster_facts *f, const struct problem_members *fullest)
{
    for (unsigned i = 0; i < fullest->n; i++) {
        buf_printf(out, "%s", i ? ", " : " (fullest: node ");
        member_put_id(out, f, fullest->ids[i]);
    }
    buf_printf(out, ")");
}

bool placement_lacks_members(struct problems *list, const struct kv_copies_status *status)
{
    const unsigned takers = count_takers(status, 0);
    if (takers == 0) {
        PROBLEM_ADD(list, TOO_FEW_MEMBERS, .detail = "no storage member is running", .remedy = REMEDY_ADD_MEMBER);
        return true;
    }
    if (takers >= min_u64(status->settings.min, copies_storage_members(status))) return false;
    struct buf cause = {0};
    buf_printf(&cause, "they need %s and too few members are running",
               counted(status->settings.min, "copy", "copies").text);
    PROBLEM_ADD(list, TOO_FEW_MEMBERS, .detail = (const char *)cause.p,
                .amount = shown_number((struct status_number){true, takers}).text);
    buf_free(&cause);
    return true;
}

void placement_shortage(struct problems *list, const struct cluster_facts *f, const struct kv_copies_status *status)
{
    const unsigned copies = (unsigned)min_u64(status->effective, count_takers(status, 0));
    struct problem_members fullest = find_fullest(status, copies);
    struct buf cause = {0};
    buf_printf(&cause, "too few members have disk space for %s", counted(copies, "copy", "copies").text);
    name_fullest(&cause, f, &fullest);
    PROBLEM_ADD(list, CLUSTER_FULL, .detail = (const char *)cause.p, .remedy = remedy_for_space(f), .fullest = fullest);
    buf_free(&cause);
}
