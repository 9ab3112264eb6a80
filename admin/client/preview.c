/* preview.c - see preview.h. */
#include "admin/client/preview.h"

#include "admin/client/copies.h"
#include "util/json.h"

#define ASK_MS             3000
#define POLL_MS            100
#define SAME_SPACE_DIVISOR 100 /* The figures of equal disks differ by less than this part of their size. */

struct forecast preview_forecast(const struct cluster_facts *f, const struct forecast_change *change)
{
    struct safety_view view = copies_view(f);
    return safety_forecast(&view, change);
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
    return object;
}

void preview_print(const struct admin *j, const struct forecast_change *change)
{
    const struct forecast before = preview_forecast(&j->f, NULL), after = preview_forecast(&j->f, change);
    if (j->json) {
        put_json(json_pack("{soso}", "before", forecast_json(&before), "after", forecast_json(&after)),
                 JSON_INDENT(2) | JSON_PRESERVE_ORDER);
        return;
    }
    printf("%-17s %9s %9s\n", "", "before", "after");
    printf("%-17s %9s %9s\n", "size", sized(before.size_bytes).text, sized(after.size_bytes).text);
    printf("%-17s %9s %9s\n", "free space", sized(before.avail_bytes).text, sized(after.avail_bytes).text);
    printf("%-17s %9u %9u\n", "copies", before.copies, after.copies);
    printf("%-17s %9u %9u\n", "voters", before.voters, after.voters);
    printf("%-17s %9u %9u\n", "failures survived", before.survives, after.survives);
    fflush(stdout);
}

/* ---- more copies and more members ---- */

void preview_candidate(struct admin *j, uint64_t id, const char *addr, struct forecast_change *change)
{
    struct status node = {0};
    facts_ask_node(j->loop, addr, ASK_MS, &node);
    /* A node measures its capacity a second after its start. */
    for (unsigned waited = 0; status_equals(node.capacity, 0) && waited < ASK_MS; waited += POLL_MS) {
        pause_ms(POLL_MS);
        status_free(&node);
        node = (struct status){0};
        facts_ask_node(j->loop, addr, ASK_MS, &node);
    }
    change->join.id = id;
    change->join.witness = status_nonzero(node.witness);
    change->join.capacity = status_or(node.capacity, status_or(node.disk_avail, 0));
    change->join.disk_bytes = status_or(node.disk_total, 0);
    status_free(&node);
}

int preview_check_copies(const struct admin *j, const struct forecast_change *change)
{
    const struct forecast after = preview_forecast(&j->f, change);
    if (!after.excess_bytes || after.copies <= preview_forecast(&j->f, NULL).copies) return EXIT_OK;
    return fail(EXIT_FAILED,
                "%s of the file data does not fit in %u copies, and node %" PRIu64 " would be full. Nothing was "
                "changed; add disks or delete files%s",
                sized(after.excess_bytes).text, after.copies, after.fullest,
                change->settings ? "" : ", or keep the present number with `quorumfs copies N`");
}

/* Setting `auto` again makes the leader record the number anew. */
static int record_copies(struct admin *j, const struct kv_copies *settings)
{
    struct cluster members = j->cluster;
    struct kv_copies_status status;
    admin_leader_first(j, &members);
    int err = copies_call(&members, kv_op_copies_set(settings, KV_COPIES_SET_COPIES), ADMIN_TIMEOUT_MS);
    for (; !err; pause_ms(POLL_MS)) {
        int code = admin_find_leader(j);
        if (code || (copies_of_cluster(&j->f, &status) && status.settings.recorded)) return code;
        if (clock_now(io_clock(j->loop)) >= j->deadline) err = -ETIMEDOUT;
    }
    return fail(err == -ETIMEDOUT ? EXIT_UNREACHABLE : EXIT_FAILED, "cannot keep the number of copies: %s",
                err_text(err));
}

int preview_keep_space(struct admin *j, const struct forecast_change *change)
{
    struct kv_copies_status status;
    if (!copies_of_cluster(&j->f, &status) || !status.settings.recorded || !change->join.disk_bytes) return EXIT_OK;
    const struct forecast before = preview_forecast(&j->f, NULL), after = preview_forecast(&j->f, change);
    bool costs_space =
        after.excess_bytes || after.avail_bytes + before.size_bytes / SAME_SPACE_DIVISOR < before.avail_bytes;
    if (before.voters < BUDGET_AUTO_VOTERS || after.copies <= before.copies || !costs_space) return EXIT_OK;
    status.settings.recorded = 0;
    if (kv_copies_effective(&status.settings, before.voters, before.storage_members) != before.copies) return EXIT_OK;
    fail(EXIT_OK,
         "warning: the cluster stays at %s, because %u would lower the free space from %s to %s; "
         "`quorumfs copies auto` raises the number if the data fits",
         counted(before.copies, "copy", "copies").text, after.copies, sized(before.avail_bytes).text,
         sized(after.avail_bytes).text);
    return record_copies(j, &status.settings);
}

/* Once some member no longer keeps everything, each one sets space aside for the data that passes through its log. */
int preview_check_join(const struct admin *j, const struct forecast_change *change)
{
    struct kv_copies_status status;
    if (!copies_of_cluster(&j->f, &status) || change->join.witness || !change->join.disk_bytes) return EXIT_OK;
    const struct forecast before = preview_forecast(&j->f, NULL), after = preview_forecast(&j->f, change);
    if (after.copies > before.copies) return status.placing ? preview_check_copies(j, change) : EXIT_OK;
    bool begins_reserve = before.copies >= BUDGET_AUTO_VOTERS && before.copies == before.storage_members;
    if (!status.settings.recorded || !begins_reserve || !before.survives || after.avail_bytes >= before.avail_bytes)
        return EXIT_OK;
    return fail(EXIT_FAILED,
                "node %" PRIu64 " is so small that it would lower the free space from %s to %s, and was not added; "
                "give it a larger disk",
                change->join.id, sized(before.avail_bytes).text, sized(after.avail_bytes).text);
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

static char *explain_quorum(const struct safety_view *v, const struct forecast *after)
{
    const struct safety_member *m = safety_member(v, after->limiting);
    struct words voters = counted(after->voters, "voter", "voters");
    if (!m) return str_printf("the cluster needs %u of its %s", after->voters / 2 + 1, voters.text);
    const char *fault = safety_node_fault(m->status);
    if (!fault) fault = m->silent ? "is not reachable from the leader" : "has not caught up";
    return str_printf("the cluster needs %u of its %s, and node %" PRIu64 " %s", after->voters / 2 + 1, voters.text,
                      m->id, fault);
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
        return explain_quorum(&view, &after);
    case FORECAST_UNREADABLE:
        return str_printf("%s of file data would have no reachable copy", sized(after.bytes_by_copies[0]).text);
    case FORECAST_TOO_FEW:
        return str_printf("writes would fail, because too few members would run for `quorumfs copies --min`");
    case FORECAST_LOGS_FULL:
    case FORECAST_NO_SPACE:
        if (!after.limiting) return str_printf("writes would fail, because no storage member would have space");
        return str_printf("writes would fail, because node %" PRIu64 " has too little disk space", after.limiting);
    }
    return NULL;
}
