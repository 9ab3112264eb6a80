/* preview.c - see preview.h. */
#include "admin/client/reports/preview.h"

#include <ctype.h>
#include <stdlib.h>

#include "admin/client/reports/copies.h"
#include "admin/client/reports/zones.h"
#include "base/scoped.h"
#include "util/json.h"

struct forecast preview_forecast(const struct cluster_facts *f, const struct forecast_change *change)
{
    struct safety_view view = copies_view(f);
    return safety_forecast(&view, change);
}

uint64_t preview_broken_reservations(const struct cluster_facts *f, const struct forecast_change *change)
{
    const uint64_t after = preview_forecast(f, change).unbacked_bytes;
    return after > preview_forecast(f, NULL).unbacked_bytes ? after : 0;
}

/* ---- before and after ---- */

static json_t *forecast_json(const struct forecast *f)
{
    json_t *object = json_object();
    json_set_number(object, "size_bytes", f->size_bytes);
    json_set_number(object, "available_bytes", f->avail_bytes);
    json_set_number(object, "copies", f->copies);
    json_set_number(object, "voters", f->voters);
    json_set_number(object, "survives", f->survives);
    json_set_number(object, "data_columns", f->columns);
    json_set_number(object, "parity_columns", f->parities);
    json_set_number(object, "stored_bytes", f->stored_bytes);
    json_set_number(object, "limit_bytes", f->limit_bytes);
    json_set_number(object, "unbacked_bytes", f->unbacked_bytes);
    json_set_number(object, "excess_bytes", f->excess_bytes);
    return object;
}

static struct words code_of(const struct forecast *f)
{
    struct words w = {"none"};
    if (f->columns) snprintf(w.text, sizeof w.text, "%u+%u", f->columns, f->parities);
    return w;
}

static const char *scope_of(const struct forecast *f)
{
    return f->codes_only_volumes ? "volumes" : f->columns ? "all" : "none";
}

static void print_parity(const struct forecast *before, const struct forecast *after)
{
    printf("%-17s %9s %9s\n", "used on all disks", sized(before->stored_bytes).text, sized(after->stored_bytes).text);
    printf("%-17s %9s %9s\n", "holds when full", sized(before->limit_bytes).text, sized(after->limit_bytes).text);
    printf("%-17s %9s %9s\n", "parity", code_of(before).text, code_of(after).text);
    if (before->codes_only_volumes || after->codes_only_volumes)
        printf("%-17s %9s %9s\n", "data with parity", scope_of(before), scope_of(after));
}

/* The data first moves in its present code. Once the number of voters has changed, the leader chooses the parity
 * columns of volumes again. Returns the change with that choice, which may borrow from `out`. */
struct settled {
    struct forecast_change change;
    struct kv_copies_status status;
};
static const struct forecast_change *settle(const struct cluster_facts *f, const struct forecast_change *change,
                                            struct settled *out)
{
    struct kv_parity *parity = &out->status.settings.parity;
    if (!copies_of_cluster(f, &out->status) || !change || change->settings || !parity->volume_parities) return change;
    const struct forecast after = preview_forecast(f, change);
    if (after.voters == preview_forecast(f, NULL).voters || after.volume_parities == parity->volume_parities)
        return change;
    parity->volume_parities = after.volume_parities;
    out->change = *change;
    out->change.settings = &out->status.settings;
    return &out->change;
}

void preview_print(const struct admin *j, const struct forecast_change *change)
{
    preview_print_for(j, change, NULL, true);
}

void preview_print_for(const struct admin *j, const struct forecast_change *change, const struct status *newcomer,
                       bool warns_of_zones)
{
    struct settled settled;
    change = settle(&j->f, change, &settled);
    const struct forecast before = preview_forecast(&j->f, NULL), after = preview_forecast(&j->f, change);
    if (j->json) {
        put_json(json_pack("{sososo}", "before", forecast_json(&before), "after", forecast_json(&after),
                           "zone_warnings", zones_sentences(&j->f, change, newcomer)),
                 JSON_INDENT(2) | JSON_PRESERVE_ORDER);
        return;
    }
    printf("%-17s %9s %9s\n", "", "before", "after");
    printf("%-17s %9s %9s\n", "size", sized(before.size_bytes).text, sized(after.size_bytes).text);
    printf("%-17s %9s %9s\n", "free space", sized(before.avail_bytes).text, sized(after.avail_bytes).text);
    if (before.columns || after.columns) print_parity(&before, &after);
    printf("%-17s %9u %9u\n", "copies", before.copies, after.copies);
    printf("%-17s %9u %9u\n", "voters", before.voters, after.voters);
    printf("%-17s %9u %9u\n", "failures survived", before.survives, after.survives);
    if (preview_broken_reservations(&j->f, change))
        printf("%s that programs have reserved with fallocate would no longer fit.\n",
               sized(after.unbacked_bytes).text);
    char *shortfall = change ? preview_shortfall(&j->f, change) : NULL;
    if (shortfall) printf("%c%s.\n", toupper((unsigned char)*shortfall), shortfall + 1);
    free(shortfall);
    if (after.coding_awaits)
        printf("No further data is coded until %s has returned, or has been replaced or removed.\n",
               member_label(&j->f, after.coding_awaits).text);
    else if ((change && change->ages) || after.coded_bytes > before.coded_bytes)
        puts("These figures apply once all present data is old enough and has been coded.");
    if (warns_of_zones) zones_print_warnings(stdout, &j->f, change, newcomer);
    fflush(stdout);
}

void preview_warn_of_parity(const struct forecast *after)
{
    const unsigned minority = after->voters / 2;
    SCOPED_BUF survivors = {0};
    if (minority < after->columns)
        buf_printf(&survivors, ", at most %s left, and", counted(minority, "machine is", "machines are").text);
    else
        buf_printf(&survivors, " and fewer of its holders are left,");
    notice(
        "warning: coded data survives the loss of %s, and needs %u machines to be read. If the majority is lost%s no "
        "old file%s can be recovered, apart from tiny ones. With copies, each survivor gives back all that it holds. "
        "Keep a backup or a standby",
        counted(after->parities, "member", "members").text, after->columns, (const char *)survivors.p,
        after->codes_only_volumes ? " of a volume with --parity" : "");
    if (after->parities == 1)
        notice("note: with one parity column, a bad sector during a repair loses data. Two are much safer; they need "
               "3 copies and at least %s",
               after->codes_only_volumes ? "5 voters" : "4 storage members");
}

/* ---- too little space ---- */

/* A node also keeps two checkpoints, which the capacity of an empty one does not allow for. */
uint64_t preview_space_needed(const struct cluster_facts *f, const struct forecast_change *change, uint64_t member)
{
    const struct safety_view view = copies_view(f);
    struct forecast_input in;
    safety_input(&view, &in);
    uint64_t bytes = forecast_space_needed(&in, change, member);
    return bytes ? bytes + 2 * status_or(view.leader->map_bytes, 0) : 0;
}

struct member_words preview_space_advice(const struct cluster_facts *f, const struct forecast_change *change,
                                         uint64_t member)
{
    struct member_words w = {"add disks"};
    enum { LABEL_MAX = sizeof w.text / 2 };
    const struct forecast after = preview_forecast(f, change);
    uint64_t bytes;
    if (after.too_small_is_unknown)
        snprintf(w.text, sizeof w.text, "start or replace %.*s, which has not reported its size", LABEL_MAX,
                 member_label(f, after.too_small).text);
    else if (member && (bytes = preview_space_needed(f, change, member)))
        snprintf(w.text, sizeof w.text, "add %.12s to %.*s", sized(bytes).text, LABEL_MAX,
                 member_label(f, member).text);
    else if ((bytes = preview_space_needed(f, change, 0)))
        snprintf(w.text, sizeof w.text, "add %.12s to each storage member", sized(bytes).text);
    return w;
}

char *preview_shortfall(const struct cluster_facts *f, const struct forecast_change *change)
{
    struct settled settled = {0};
    change = settle(f, change, &settled);
    const struct forecast after = preview_forecast(f, change);
    const struct kv_member_copies *leaver = kv_copies_member(&settled.status, change->leave);
    if (!leaver || leaver->reachable || !after.excess_bytes || after.too_small_is_unknown) return NULL;
    struct words form = counted(after.copies, "copy", "copies");
    if (after.coded_bytes) snprintf(form.text, sizeof form.text, "%u+%u columns", after.columns, after.parities);
    return str_printf("without %s, the file data does not fit in %s, so some of it lacks redundancy until you add a "
                      "machine, %s, or delete files",
                      member_label(f, change->leave).text, form.text, preview_space_advice(f, change, 0).text);
}

/* ---- more copies ---- */

char *preview_copies_objection(const struct cluster_facts *f, const struct forecast_change *change)
{
    const struct forecast after = preview_forecast(f, change);
    const char *otherwise = change->settings ? "" : ", or keep the present number with `quorumfs copies N`";
    if (!after.excess_bytes || after.copies <= preview_forecast(f, NULL).copies) return NULL;
    const struct member_words advice = preview_space_advice(f, change, after.too_small);
    if (after.too_small_is_unknown)
        return str_printf("%u copies may not fit. Nothing was changed; %s%s", after.copies, advice.text, otherwise);
    return str_printf(
        "the file data does not fit in %u copies, and %s would be full. Nothing was changed; %s, or delete files%s",
        after.copies, member_label(f, after.too_small).text, advice.text, otherwise);
}

void preview_suggest_copies(FILE *to, const struct cluster_facts *f)
{
    struct kv_copies_status status;
    if (!copies_of_cluster(f, &status) || !status.settings.recorded) return;
    status.settings.recorded = 0;
    const struct forecast after = preview_forecast(f, &(struct forecast_change){.settings = &status.settings});
    bool helps = status.effective < 3 || after.survives > preview_forecast(f, NULL).survives;
    if (after.copies <= status.effective || after.fault || after.excess_bytes || !after.avail_bytes || !helps) return;
    fprintf(to, "note: `quorumfs copies auto` would raise the copies from %" PRIu32 " to %u, and leave %s free\n",
            status.effective, after.copies, sized(after.avail_bytes).text);
}

/* ---- objections ---- */

static char *explain_quorum(const struct cluster_facts *f, const struct safety_view *v, const struct forecast *after)
{
    const struct safety_member *m = safety_member(v, after->limiting);
    struct words voters = counted(after->voters, "voter", "voters");
    if (!m) return str_printf("the cluster needs %u of its %s", after->voters / 2 + 1, voters.text);
    const char *fault = safety_node_fault(m->status);
    if (!fault) fault = m->silent ? "is not reachable from the leader" : "has not caught up";
    return str_printf("the cluster needs %u of its %s, and %s %s", after->voters / 2 + 1, voters.text,
                      member_label(f, m->id).text, fault);
}

char *preview_objection(const struct cluster_facts *f, const struct forecast_change *change)
{
    const struct safety_view view = copies_view(f);
    if (!safety_has_majority(&view)) return str_printf("no leader with a quorum is reachable");
    if (safety_outage(&view)) return str_printf("%s", safety_outage(&view));
    const struct forecast after = safety_forecast(&view, change);
    switch (after.fault) {
    case FORECAST_OK:
        break;
    case FORECAST_NO_QUORUM:
        return explain_quorum(f, &view, &after);
    case FORECAST_UNREADABLE:
        return str_printf("%s of file data would have no reachable copy%s", sized(after.bytes_by_copies[0]).text,
                          after.codes_only_volumes ? " or too few columns" : "");
    case FORECAST_TOO_FEW:
        return str_printf("writes would fail, because too few members would run for `quorumfs copies --min`");
    case FORECAST_LOGS_FULL:
    case FORECAST_NO_SPACE:
        if (!after.limiting) return str_printf("writes would fail, because no storage member would have space");
        return str_printf("writes would fail, because %s has too little disk space",
                          member_label(f, after.limiting).text);
    case FORECAST_NO_MEMORY:
        return str_printf("writes would fail, because %s has no memory for more metadata",
                          member_label(f, after.limiting).text);
    }
    return NULL;
}
