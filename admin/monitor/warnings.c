/* warnings.c - see warnings.h. */
#include "admin/monitor/warnings.h"

#include <stdlib.h>

#include "admin/client/host/account_name.h"
#include "admin/client/reports/copies.h"
#include "admin/client/reports/preview.h"
#include "admin/client/reports/zones.h"
#include "admin/client/identities/identity.h"
#include "admin/monitor/disks.h"
#include "admin/monitor/memory.h"
#include "admin/monitor/placement.h"
#include "admin/monitor/quotas.h"
#include "admin/monitor/remedy.h"
#include "admin/monitor/services.h"
#include "base/scoped.h"
#include "kv/proto/limits.h"
#include "kv/proto/standby.h"
#include "fs/accounts/marks.h"
#include "util/text.h"

#define DAY_S              (UINT64_C(24) * 3600)
#define SNAPSHOT_WARNING_S (7 * DAY_S)

/* ---- space ---- */

struct fullness {
    unsigned percent;
    unsigned grade; /* the number of thresholds that it has reached */
    char text[sizeof "4294967295%"];
};

static struct fullness fullness_of(uint64_t available, uint64_t size)
{
    static const unsigned thresholds[] = {90, 95, 99};
    struct fullness full = {0};
    if (available < size) full.percent = (unsigned)((double)(size - available) * 100 / (double)size);
    for (size_t i = 0; i < sizeof thresholds / sizeof *thresholds; i++) full.grade += full.percent >= thresholds[i];
    snprintf(full.text, sizeof full.text, "%u%%", full.percent);
    return full;
}

/* With full copies, the size is that of the leader's disks, but the free space is what a majority can take. A large
 * leader must not make the cluster seem full. */
static uint64_t size_of_majority(const struct cluster_facts *f)
{
    uint64_t largest = 0;
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++) {
        uint64_t size = status_or(n->status.disk_total, 0);
        unsigned as_large = 0;
        for (const struct node_facts *other = f->nodes; other < f->nodes + f->n; other++)
            as_large += other->listed.votes && status_at_least(other->status.disk_total, size);
        if (as_large > f->voters / 2) largest = max_u64(largest, size);
    }
    return largest ? largest : UINT64_MAX;
}

/* The warning begins at four fifths, because the program that fills the disks sees no shortage. */
static void check_snapshots_at_risk(struct problems *list, const struct status *leader, uint64_t size)
{
    enum { LEFT_DIVISOR = 5 };
    uint64_t in_snapshots = status_or(leader->free_snapshot_bytes, 0);
    uint64_t left = plan_minus(status_or(leader->free_bytes, 0), in_snapshots);
    bool matters = in_snapshots >= size / 100 || fullness_of(left, size).grade;
    if (in_snapshots && matters && left < size / LEFT_DIVISOR)
        PROBLEM_ADD(list, SNAPSHOTS_AT_RISK, .amount = sized(left).text, .detail = sized(in_snapshots).text,
                    .grade = fullness_of(left, size).grade);
}

static void check_cluster_space(struct problems *list, const struct cluster_facts *f)
{
    const struct kv_copies_status *copies = f->nodes[f->leader].status.copies;
    if (!copies || problems_find(list, PROBLEM_TOO_FEW_MEMBERS, 0)) return;
    uint64_t size = min_u64(copies->size_bytes, placement_limits_space(copies) ? UINT64_MAX : size_of_majority(f));
    const struct status *leader = &f->nodes[f->leader].status;
    const uint64_t offered = status_or(leader->free_bytes, copies->avail_bytes);
    const uint64_t in_snapshots = status_or(leader->free_snapshot_bytes, 0);
    check_snapshots_at_risk(list, leader, size);
    struct fullness full = fullness_of(plan_minus(offered, in_snapshots), size);
    if (!full.grade) return;
    char *retainers = quotas_name_retainers(leader, copies->size_bytes / 100);
    enum problem_remedy remedy = remedy_for_space(f);
    if (retainers && remedy == REMEDY_DELETE_SNAPSHOTS) remedy = REMEDY_LIMIT_RETAINED;
    struct buf more = {0};
    if (in_snapshots) buf_printf(&more, ", of which scheduled snapshots use %s", sized(in_snapshots).text);
    if (retainers) buf_printf(&more, "%s", retainers);
    PROBLEM_ADD(list, CLUSTER_FILLING, .detail = full.text, .amount = sized(offered).text,
                .advice = (const char *)more.p, .grade = full.grade, .remedy = remedy);
    buf_free(&more);
    free(retainers);
}

static void check_node_space(struct problems *list, const struct node_facts *n)
{
    uint64_t available = status_or(n->status.disk_avail, UINT64_MAX);
    struct fullness full = fullness_of(available, status_or(n->status.disk_total, 0));
    bool inodes = shortage_of_status(&n->status).inodes;
    enum problem_remedy remedy = status_nonzero(n->status.witness) ? REMEDY_FREE_DATA_DIRECTORY : REMEDY_USUAL;
    if (full.grade)
        PROBLEM_ADD(list, DISK_FILLING, .node = n, .detail = full.text, .amount = sized(available).text,
                    .advice = inodes ? ", because it is running out of inodes" : "",
                    .remedy = inodes ? REMEDY_FREE_INODES : remedy, .grade = full.grade);
}

static void check_log_disk_space(struct problems *list, const struct node_facts *n)
{
    const struct status_disk *disk = disks_of_log(n);
    if (!disk) return;
    struct fullness full = fullness_of(disk->free, disk->size);
    if (full.grade)
        PROBLEM_ADD(list, DISK_FILLING, .node = n, .kind = "disk", .name = disk->exact_path, .detail = full.text,
                    .amount = sized(disk->free).text, .advice = "", .remedy = REMEDY_FREE_DATA_DIRECTORY,
                    .grade = full.grade);
}

/* Reports the tighter of the two limits, and puts options for twice the present use before the advice. */
static void check_limits(struct problems *list, enum problem_code code, struct problem_case found,
                         const struct fs_amount *used, const struct fs_amount *limit)
{
    uint64_t bytes_left = limit->bytes - min_u64(limit->bytes, used->bytes);
    uint64_t files_left = limit->files - min_u64(limit->files, used->files);
    struct fullness bytes = fullness_of(bytes_left, limit->bytes), files = fullness_of(files_left, limit->files);
    const struct fullness *full = files.percent > bytes.percent ? &files : &bytes;
    if (!full->grade) return;
    struct words left = full == &files ? counted(files_left, "file", "files") : sized(bytes_left);
    struct buf options = {0};
    if (bytes.grade) buf_printf(&options, " --size %s", size_text(2 * used->bytes, (char[SIZE_TEXT_MAX]){0}));
    if (files.grade) buf_printf(&options, " --files %" PRIu64, 2 * used->files);
    buf_printf(&options, "%s", found.advice);
    found.detail = full->text;
    found.amount = left.text;
    found.advice = (const char *)options.p;
    found.grade = full->grade;
    problems_add(list, code, &found);
    buf_free(&options);
}

static bool is_clone_draft(const struct status_volume *row)
{
    const char *name = strrchr(row->exact_path, '/');
    return name && strncmp(name + 1, FS_CLONE_PREFIX, strlen(FS_CLONE_PREFIX)) == 0;
}

/* The user knows a clone by the name that it is to get. */
static void check_clone_draft(struct problems *list, const struct status_volume *row)
{
    const char *name = strrchr(row->exact_path, '/') + 1;
    char *target = str_printf("%.*s%s", (int)(name - row->exact_path), row->exact_path, name + strlen(FS_CLONE_PREFIX));
    if (row->holding != STATUS_HOLDER_LIVE) PROBLEM_ADD(list, CLONE_ABANDONED, .kind = "volume", .name = target);
    free(target);
}

static void check_undelete_drafts(struct problems *list, const struct status *leader)
{
    SCOPED_BUF path = {0};
    if (!leader->abandoned_draft) return;
    status_decode_hex(leader->abandoned_draft, &path);
    put_u8(&path, 0);
    PROBLEM_ADD(list, UNDELETE_ABANDONED, .kind = "directory", .name = (const char *)path.p,
                .amount = counted(status_or(leader->abandoned_drafts, 1), "unfinished copy", "unfinished copies").text);
}

static void check_volume(struct problems *list, const struct status_volume *row, unsigned members)
{
    const struct problem_case found = {.kind = "volume", .name = row->exact_path, .advice = ""};
    check_limits(list, PROBLEM_VOLUME_FILLING, found, &row->volume.used, &row->volume.limit);
    if (is_clone_draft(row))
        check_clone_draft(list, row);
    else if (row->volume.unfinished && (row->holding == STATUS_NO_HOLDER || row->holding == STATUS_HOLDER_GONE))
        PROBLEM_ADD(list, VOLUME_UNFINISHED, .kind = "volume", .name = row->exact_path,
                    .detail = row->advice[0] ? row->advice : "a rollback, restore or clone has not ended");
    else if (!services_check(list, row, members) && row->holding == STATUS_HOLDER_GONE)
        PROBLEM_ADD(list, HOLDER_SILENT, .kind = "volume", .name = row->exact_path, .detail = row->holder);
    if (row->has_public_keys) PROBLEM_ADD(list, KEYS_READABLE, .kind = "volume", .name = row->exact_path);
}

/* Returns the arguments by which `quota set` selects a user or group, or "" for a volume. */
static char *selector_of(uint64_t account)
{
    if (fs_account_kind(account) == FS_ACCOUNT_VOLUME) return str_printf("%s", "");
    struct buf words = {0};
    char *operand = account_operand(account);
    buf_printf(&words, fs_account_kind(account) == FS_ACCOUNT_GROUP ? " --group " : " ");
    text_shell_inline(&words, operand);
    put_u8(&words, 0);
    free(operand);
    return (char *)words.p;
}

static void check_account(struct problems *list, const struct status *leader, const struct kv_quota *row)
{
    const struct fs_account *a = &row->account;
    char *name = quotas_local_name(leader, a->id);
    char *selector = selector_of(a->id);
    bool is_volume = fs_account_kind(a->id) == FS_ACCOUNT_VOLUME;
    /* No limit but 0 lets an account retain more than its share of the memory. */
    uint64_t enough = memory_is_filling(leader) ? 0 : 2 * row->retained;
    char *raise = str_printf(" --retained %s%s", size_text(enough, (char[SIZE_TEXT_MAX]){0}), selector);
    const struct problem_case found = {.kind = fs_account_kind_name(a->id), .name = name, .advice = selector};
    if (!is_volume)
        check_limits(list, PROBLEM_QUOTA_FILLING, found, &a->used, &(struct fs_amount){a->limit.bytes, a->limit.files});
    if (row->refused)
        PROBLEM_ADD(list, RETAINED_EXCEEDED, .kind = found.kind, .name = name, .amount = sized(row->retained).text,
                    .detail = sized(a->limit.retained).text, .advice = raise,
                    .remedy = is_volume ? REMEDY_RETAIN_MORE_OF_VOLUME : REMEDY_USUAL);
    free(name);
    free(selector);
    free(raise);
}

/* ---- counted limits ---- */

/* `node` is NULL for a limit of the whole cluster. Only a number of machines or disks can be intended. Other counts
 * rise unattended and stop at the limit, where a cleared warning would never return. */
static void check_count(struct problems *list, const struct node_facts *node, const char *things, uint64_t count,
                        uint64_t limit, enum problem_remedy remedy)
{
    struct fullness full = fullness_of(limit - min_u64(limit, count), limit);
    if (!full.grade) return;
    bool clearable = remedy == REMEDY_FEWER_MEMBERS || remedy == REMEDY_FEWER_STORES || remedy == REMEDY_FEWER_STANDBYS;
    char *amount = str_printf("%" PRIu64, count), *detail = str_printf("%" PRIu64, limit);
    PROBLEM_ADD(list, LIMIT_NEAR, .node = node, .kind = "number of", .name = things, .amount = amount, .detail = detail,
                .grade = full.grade, .event = clearable ? count : 0, .remedy = remedy);
    free(amount);
    free(detail);
}

static void check_cluster_counts(struct problems *list, const struct status *leader)
{
    check_count(list, NULL, "volumes", leader->volumes.n, FS_VOLUMES_MAX, REMEDY_FEWER_VOLUMES);
    check_count(list, NULL, "manual snapshots", status_or(leader->snapshots_manual, 0), KV_SNAPSHOTS_PER_KIND,
                REMEDY_FEWER_SNAPSHOTS);
    check_count(list, NULL, "snapshots", status_or(leader->snapshots, 0) - status_or(leader->snapshots_of_volumes, 0),
                FS_SNAPSHOTS_MAX, REMEDY_FEWER_SNAPSHOTS);
    check_count(list, NULL, "members", leader->members.n, RAFT_PEERS_MAX, REMEDY_FEWER_MEMBERS);
    check_count(list, NULL, "standbys", leader->standbys.n, KV_STANDBYS_MAX, REMEDY_FEWER_STANDBYS);
    check_count(list, NULL, "running backups", status_or(leader->backups, 0), FS_PINS_MAX, REMEDY_USUAL);
    check_count(list, NULL, "sessions", status_or(leader->sessions, 0), KV_SESSIONS_MAX, REMEDY_USUAL);
}

static void check_node_counts(struct problems *list, const struct node_facts *n)
{
    uint64_t clients_limit = status_or(n->status.clients_limit, KV_CLIENTS_MAX);
    check_count(list, n, "clients", status_or(n->status.clients, 0), clients_limit,
                clients_limit < KV_CLIENTS_MAX ? REMEDY_MORE_DESCRIPTORS : REMEDY_USUAL);
    if (status_nonzero(n->status.clients_omitted))
        PROBLEM_ADD(list, CLIENTS_OMITTED, .node = n,
                    .amount = counted(n->status.clients_omitted.value, "client", "clients").text);
    check_count(list, n, "watches", status_or(n->status.watches, 0), KV_WATCHES_MAX, REMEDY_USUAL);
    if (n->status.disks.n) check_count(list, n, "stores", n->status.disks.n - 1, LOG_STORES_MAX, REMEDY_FEWER_STORES);
}

/* ---- past events ---- */

static unsigned doublings(uint64_t count)
{
    unsigned n = 0;
    for (; count > 1; count /= 2) n++;
    return n;
}

/* The same number of errors on another disk is another event. */
static void check_disk_errors(void *list, const struct node_facts *n, const struct status_disk *disk)
{
    uint64_t read = status_or(disk->read_errors, 0), write = status_or(disk->write_errors, 0);
    uint64_t checksum = status_or(disk->checksum_errors, 0), total = read + write + checksum;
    if (!total) return;
    char *detail =
        str_printf("%" PRIu64 " read, %" PRIu64 " write and %" PRIu64 " checksum errors", read, write, checksum);
    PROBLEM_ADD(list, DISK_ERRORS, .node = n, .kind = "disk", .name = disk->exact_path, .detail = detail,
                .remedy = disk->number && status_nonzero(n->status.tls_ca) ? REMEDY_USUAL : REMEDY_MOVE_DATA,
                .grade = doublings(total), .event = (disk->errors_since << 32) + total);
    free(detail);
}

static void check_rescued_writes(struct problems *list, const struct status *leader)
{
    uint64_t changes = status_or(leader->rescued_changes, 0), files = status_or(leader->rescued_files, 0);
    if (changes || files)
        PROBLEM_ADD(list, WRITES_RESCUED, .detail = counted(changes, "change", "changes").text,
                    .amount = counted(files, "file", "files").text, .grade = changes + files, .event = changes + files);
}

static void check_kept_pages(struct problems *list, const struct status_mount *mount)
{
    struct buf files = {0};
    uint64_t named = 1;
    if (mount->kept_files == 0) return;
    for (const char *c = mount->kept_paths; c && *c; c++) {
        named += *c == '\t';
        put_bytes(&files, *c == '\t' ? slice_str(", ") : slice_of(c, 1));
    }
    if (!mount->kept_paths)
        put_bytes(&files, slice_str(counted(mount->kept_files, "file", "files").text));
    else if (mount->kept_files > named)
        buf_printf(&files, " and %" PRIu64 " more", mount->kept_files - named);
    put_u8(&files, 0);
    PROBLEM_ADD(list, PAGES_KEPT, .kind = "mount", .name = mount->name, .amount = sized(mount->kept_bytes).text,
                .detail = (const char *)files.p);
    buf_free(&files);
}

static void check_deleted_snapshots(struct problems *list, const struct status *leader)
{
    char date[IO_DATE_MAX];
    uint64_t deleted_at = status_or(leader->snapshots_expired_at, 0);
    if (deleted_at && status_below(leader->clock, deleted_at + SNAPSHOT_WARNING_S))
        PROBLEM_ADD(list, SNAPSHOTS_DELETED, .detail = io_date((int64_t)deleted_at, date), .grade = deleted_at / DAY_S,
                    .event = status_or(leader->snapshots_expired, 0));
}

/* ---- unfinished changes ---- */

static void check_disk_removal(void *list, const struct node_facts *n, const struct status_disk *disk)
{
    if (status_disk_is(disk, LOG_DISK_RETIRING) || status_disk_is(disk, LOG_DISK_RETIRED))
        PROBLEM_ADD(list, DISK_REMOVAL_UNFINISHED, .node = n, .kind = "disk", .name = disk->exact_path,
                    .remedy = status_nonzero(n->status.tls_ca) ? REMEDY_USUAL : REMEDY_DROP_STORE_OPTION);
}

/* The second of two machines is meant to be a learner. */
static void check_membership(struct problems *list, const struct cluster_facts *f, const struct node_facts *n)
{
    const struct status *leader = &f->nodes[f->leader].status;
    const struct kv_member_copies *member = leader->copies ? kv_copies_member(leader->copies, n->member.id) : NULL;
    if (member && member->state == KV_MEMBER_DRAINING)
        PROBLEM_ADD(list, REMOVAL_UNFINISHED, .node = n);
    else if (!n->listed.votes && leader->members.n > 2)
        PROBLEM_ADD(list, JOIN_UNFINISHED, .node = n, .event = n->member.id,
                    .remedy = n->answered ? REMEDY_USUAL : REMEDY_DROP_LEARNER);
}

/* ---- zones ---- */

/* More copies do not give the parity volumes more columns, so those may need a second step. */
static enum problem_remedy remedy_for_zone(const struct cluster_facts *f, const struct kv_copies_status *copies,
                                           uint64_t storing)
{
    const unsigned members = copies_storage_members(copies);
    if (storing >= copies->effective) return storing < members ? REMEDY_OUTNUMBER_ZONE : REMEDY_USUAL;
    const bool widens = copies->settings.parity.volume_parities && preview_forecast(f, NULL).volume_parities >= storing;
    return widens ? REMEDY_WIDEN_PARITY : REMEDY_USUAL;
}

/* The operator can accept a layout. The warning returns when the members of the zone or the kind of risk change. */
static void check_zone(void *arg, const struct zone_warning *w)
{
    struct problems *list = arg;
    const struct kv_copies_status *copies = list->facts->nodes[list->facts->leader].status.copies;
    const unsigned lasting = w->risks & (ZONE_HOLDS_VOTES | ZONE_HOLDS_COPIES);
    uint64_t event = lasting, storing = 0;
    for (unsigned i = 0; i < w->zone->n; i++) {
        const struct kv_member_copies *member = copies ? kv_copies_member(copies, w->zone->ids[i]) : NULL;
        storing += member && !member->witness;
        event += hash_mix(w->zone->ids[i]);
    }
    const bool may_grow = lasting == ZONE_HOLDS_COPIES && copies;
    PROBLEM_ADD(list, ZONE_AT_RISK, .kind = "zone", .name = w->zone->name.text, .detail = w->members, .amount = w->harm,
                .advice = shown_number((struct status_number){true, storing + 1}).text, .event = lasting ? event : 0,
                .remedy = !lasting   ? REMEDY_HELP_OTHER_ZONES
                          : may_grow ? remedy_for_zone(list->facts, copies, storing)
                                     : REMEDY_USUAL);
}

/* ---- maintenance ---- */

static void check_certificate(struct problems *list, const struct cluster_facts *f, struct problem_case holder,
                              int64_t expires)
{
    char date[IO_DATE_MAX];
    if (!cli_expires_soon(expires)) return;
    holder.detail = holder.node ? "" : "the ";
    holder.amount = io_date(expires, date);
    holder.remedy = remedy_for_certificate(f);
    problems_add(list, PROBLEM_CERTIFICATE_DUE, &holder);
}

static void check_scrub(struct problems *list, const struct node_facts *n)
{
    uint64_t estimate = status_or(n->status.scrub_estimate_seconds, 0), due = status_or(n->status.scrub_due, 0);
    uint64_t interval = status_or(n->status.scrub_interval_seconds, 0), now = status_or(n->status.clock, 0);
    if (interval && estimate > interval)
        PROBLEM_ADD(list, SCRUB_TOO_SLOW, .node = n, .amount = timed(estimate).text, .detail = timed(interval).text);
    else if (due && now > due + estimate + DAY_S)
        PROBLEM_ADD(list, SCRUB_OVERDUE, .node = n, .amount = timed(now - due).text);
}

/* ---- all warnings ---- */

static void check_cluster(struct problems *list, const struct cluster_facts *f)
{
    const struct status *leader = &f->nodes[f->leader].status;
    check_cluster_space(list, f);
    for (size_t i = 0; i < leader->volumes.n; i++) check_volume(list, &leader->volumes.v[i], f->voters);
    for (size_t i = 0; i < leader->accounts.n; i++) check_account(list, leader, &leader->accounts.v[i]);
    if (leader->accounts_omitted)
        PROBLEM_ADD(list, QUOTAS_OMITTED,
                    .amount = counted(leader->accounts_omitted, "account is", "accounts are").text);
    check_cluster_counts(list, leader);
    check_rescued_writes(list, leader);
    check_undelete_drafts(list, leader);
    check_deleted_snapshots(list, leader);
    for (size_t i = 0; i < leader->connected_mounts.n; i++) {
        const struct status_mount *mount = &leader->connected_mounts.v[i];
        check_certificate(list, f, (struct problem_case){.kind = "mount", .name = mount->name}, mount->expires);
        check_kept_pages(list, mount);
    }
}

void warnings_find(struct problems *list, const struct cluster_facts *f)
{
    if (f->leader >= 0) check_cluster(list, f);
    if (f->leader >= 0) placement_warnings(list, f->nodes[f->leader].status.copies);
    zones_each_warning(f, NULL, NULL, check_zone, list);
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++) {
        if (!n->is_member || n->stranger) continue;
        if (f->leader >= 0) check_membership(list, f, n);
        check_node_space(list, n);
        check_log_disk_space(list, n);
        disks_each(n, check_disk_errors, list);
        disks_each(n, check_disk_removal, list);
        check_certificate(list, f, (struct problem_case){.node = n}, (int64_t)status_or(n->status.tls_expires, 0));
        check_node_counts(list, n);
        check_scrub(list, n);
        if (n->status.mount_revoked) PROBLEM_ADD(list, MOUNT_REVOKED, .node = n, .name = n->status.mount_revoked);
        if (n->status.http_error) PROBLEM_ADD(list, PAGE_DOWN, .node = n, .detail = n->status.http_error);
    }
}

/* Every member reports the cleared warnings, so they stay cleared while there is no leader. */
static bool is_cleared(const struct problem *p, const struct cluster_facts *f)
{
    char key[sizeof "cleared.0123456789abcdef"], event[sizeof "0x0123456789abcdef"];
    snprintf(key, sizeof key, "cleared.%016" PRIx64, problem_id(p));
    snprintf(event, sizeof event, "0x%" PRIx64, p->event);
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++)
        for (size_t i = 0; !n->stranger && i < n->status.lines.n; i++)
            if (status_is(n->status.lines.v[i].key, key) && status_is(n->status.lines.v[i].value, event)) return true;
    return false;
}

void warnings_drop_cleared(struct problems *list, const struct cluster_facts *f)
{
    for (size_t i = list->n; i-- > 0;)
        if (list->v[i].event && is_cleared(&list->v[i], f)) problems_remove(list, i);
}
