/* space.c - see space.h. */
#include "admin/monitor/space.h"

#include <stdlib.h>

#include "admin/client/member_name.h"
#include "admin/client/reports/catch_up.h"
#include "admin/client/reports/copies.h"
#include "admin/monitor/placement.h"
#include "admin/monitor/remedy.h"
#include "kv/space/shortage.h"

/* ---- a member ---- */

bool space_holds_back(const struct node_facts *n)
{
    if (shortage_of_status(&n->status).level == SHORTAGE_BLOCKED) return true;
    /* Its data may come back with that disk, and need no space. */
    if (safety_has_faulty_disk(&n->status) && status_nonzero(n->status.missing_bytes)) return false;
    return shortage_is_full(&n->status) || status_nonzero(n->status.snapshot_lacks_bytes);
}

/* Returns NULL unless the shortage concerns one of several disks. */
static const struct status_disk *short_disk(const struct node_facts *n, struct shortage s)
{
    for (size_t i = 0; i < n->status.disks.n && n->status.disks.n > 1; i++)
        if (n->status.disks.v[i].number == s.disk) return &n->status.disks.v[i];
    return NULL;
}

static void describe(struct buf *out, const struct node_facts *n, struct shortage s)
{
    const struct status_disk *disk = short_disk(n, s);
    buf_printf(out, "is low on %s", s.inodes ? "inodes" : "disk space");
    if (disk && disk->number)
        buf_printf(out, " on the disk %s", disk->path);
    else if (disk)
        buf_printf(out, " for its data directory");
    if (s.cause == SHORTAGE_BY_UNKNOWN) buf_printf(out, ", because a disk refuses writes although it has free space");
    if (s.cause == SHORTAGE_BY_OTHERS) buf_printf(out, ", which other programs have taken");
    char *lack = space_holds_back(n) ? catch_up_text(n) : NULL;
    if (lack) buf_printf(out, "; it %s", lack);
    free(lack);
}

/* A log that merely waits for a checkpoint needs space on any disk, and not in the data directory. */
static void check_log(struct problems *list, const struct node_facts *n, struct shortage s,
                      enum problem_remedy for_disks)
{
    bool stopped = safety_log_is_full(&n->status);
    bool any_disk_helps = s.level < SHORTAGE_EXHAUSTED && for_disks != REMEDY_START_SOURCE;
    if (!stopped && s.level < SHORTAGE_EXHAUSTED) return;
    PROBLEM_ADD(list, LOG_FULL, .node = n, .remedy = remedy_for_shortage(s, any_disk_helps ? for_disks : REMEDY_USUAL),
                .detail = stopped ? "has a full disk and cannot store new entries"
                                  : "has a full disk, and stores new entries only in the space that it has reserved");
}

void space_member_problems(struct problems *list, const struct cluster_facts *f, const struct node_facts *n)
{
    const struct shortage s = shortage_of_status(&n->status);
    const struct status_disk *disk = short_disk(n, s);
    struct problem_case found = {.node = n, .kind = disk ? "disk" : NULL, .name = disk ? disk->path : NULL};
    struct buf detail = {0};
    if (!s.level || n->stranger) return;
    describe(&detail, n, s);
    if (disk && !disk->number) found.remedy = REMEDY_FREE_DATA_DIRECTORY;
    if (space_holds_back(n) && status_nonzero(n->status.snapshot_lacks_bytes) && !shortage_is_imposed(s))
        remedy_for_catching_up(f, &found);
    check_log(list, n, s, found.remedy);
    found.detail = (const char *)detail.p;
    found.remedy = remedy_for_shortage(s, found.remedy);
    problems_add(list, PROBLEM_DISK_FULL, &found);
    buf_free(&detail);
}

/* ---- the cluster ---- */

/* Without bands, a write needs the logs of the leader and of a majority. They can have some space left, but too
 * little for a write. */
static bool logs_refuse_writes(const struct cluster_facts *f)
{
    unsigned with_space = 0;
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        with_space += n->listed.votes && n->answered && !shortage_is_full(&n->status);
    const struct node_facts *leader = &f->nodes[f->leader];
    return with_space <= f->voters / 2 || shortage_is_full(&leader->status) ||
           status_nonzero(leader->status.writes_refused);
}

/* The deletion of the one snapshot would only pass its role to the next, so the command names all that have to go. */
static void report_last_day(struct problems *list, const struct status *leader)
{
    char date[IO_DATE_MAX];
    const uint64_t ends = status_or(leader->last_day_ends, 0);
    char *detail = str_printf("they need the space of the snapshot %s, which keeps a day of history; the leader %s%s",
                              leader->last_day_snapshot,
                              ends ? "gives that space up by " : "keeps it, because the schedule will not replace it",
                              ends ? io_date((int64_t)ends, date) : "");
    char *command = leader->last_day_in_the_way ? str_printf("delete %s", leader->last_day_in_the_way)
                                                : str_printf("schedule --when-full delete");
    PROBLEM_ADD(list, CLUSTER_FULL, .detail = detail, .advice = leader->last_day_snapshot, .amount = command,
                .remedy = REMEDY_END_LAST_DAY);
    free(detail);
    free(command);
}

void space_cluster_problems(struct problems *list, const struct cluster_facts *f, const struct kv_copies_status *copies)
{
    const char *detail = "too few voters have disk space";
    const struct safety_view view = copies_view(f);
    if (!safety_has_quorum(&view)) return;
    const struct status *leader = &f->nodes[f->leader].status;
    const bool lasts = !status_nonzero(leader->writes_regain_space);
    if (leader->last_day_snapshot) {
        report_last_day(list, leader);
    } else if (!copies || !placement_limits_space(copies)) {
        if (lasts && logs_refuse_writes(f))
            PROBLEM_ADD(list, CLUSTER_FULL, .detail = detail, .remedy = remedy_for_space(f));
    } else if (status_nonzero(leader->writes_refused)) {
        if (!placement_lacks_members(list, copies) && lasts) placement_shortage(list, f, copies);
    } else if ((lasts && remedy_for_full_voters(f).are_needed) || status_nonzero(leader->writes_refused_by_logs)) {
        PROBLEM_ADD(list, CLUSTER_FULL, .detail = detail, .remedy = REMEDY_FREE_VOTERS);
    }
}

void space_advise_parity(struct problems *list, const struct cluster_facts *f)
{
    struct kv_copies_status copies;
    if (f->leader < 0 || facts_from_chart(f) || !copies_of_cluster(f, &copies)) return;
    const struct kv_parity parity = copies.settings.parity;
    const uint64_t live = status_or(f->nodes[f->leader].status.log_live_bytes, 0);
    if (copies_storage_members(&copies) <= BAND_K_MIN || copies.effective < 2 || (parity.on && !parity.volume_parities))
        return;
    /* The logs and the reserve can take more than half of a small disk. */
    if (plan_minus(live, copies.parity.marked_bytes) < copies.size_bytes / 4) return;
    problems_extend(list, PROBLEM_CLUSTER_FULL, REMEDY_TRY_PARITY);
    problems_extend(list, PROBLEM_CLUSTER_FILLING, REMEDY_TRY_PARITY);
}
