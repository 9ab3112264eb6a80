/* snapshot.c - `quorumfs snapshot`: creates, lists, deletes, schedules and compares named snapshots. */
#include "cli/options.h"
#include "admin/client/address.h"
#include "admin/client/identities/identity.h"
#include "admin/client/volumes.h"
#include "util/text.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/format.h"
#include "base/scoped.h"
#include "cli/backup/catalog.h"
#include "cli/backup/omissions.h"
#include "cli/kv.h"
#include "cli/names.h"
#include "admin/client/scan.h"
#include "admin/client/scope.h"
#include "admin/client/words.h"
#include "cli/backup/renames.h"
#include "kv/proto/standby.h"

enum { DEFAULT_TIMEOUT_MS = 30 * 1000, MS_PER_S = 1000, NAMED_VOLUMES_MAX = 3 };
enum verb { CREATE, LIST, DELETE, SCHEDULE, DIFF };

static const char usage[] =
    "usage: quorumfs snapshot create [NAME]\n"
    "       quorumfs snapshot list [--json]\n"
    "       quorumfs snapshot delete [--dry-run [--json]] NAME...\n"
    "       quorumfs snapshot schedule [--hourly N] [--daily N] [--weekly N] [--every TIME --keep N] [--off]\n"
    "       quorumfs snapshot diff OLDER [NEWER] [--path PATH] [--json]\n"
    "\n"
    "A snapshot keeps the whole tree, or with --volume one volume, as it is at one moment. Mounts show it\n"
    "in .snapshots/NAME.\n"
    "`create` prints the name. `schedule` replaces the whole schedule, or shows it without options.\n"
    "`diff` marks paths as added (A), changed (M) or removed (D); NEWER defaults to the current tree.\n";

struct command {
    const char *spec, *dir, *volume_given;
    uint64_t timeout_ms, every_ms;
    struct kv_schedule schedule;
    bool json, dry_run, off, sets_schedule;
    enum kv_when_full when_full;
    bool renames, all;
    uint64_t volume; /* of --volume, or 0 */
    struct parsed_line parsed;
    struct scope scope;
    struct cli_client client;
    struct catalog catalog;
};

#define FIELD(member) OPTION_FIELD(struct command, member)
#define KEEP(kind)                                                                                                     \
    OPTION_NUMBER, FIELD(schedule.keep[kind]), .max = KV_SNAPSHOTS_PER_KIND, .verbs = "schedule", .tag = 1

static const struct option_row options[] = {
    OPTION_CLIENT(FIELD(spec)),
    {"--volume PATH", OPTION_PATH, FIELD(volume_given), "use the snapshots of this volume, which keep nothing else"},
    {"--all", OPTION_ON, FIELD(all), "delete all snapshots of the volume", .verbs = "delete"},
    {"--json", OPTION_ON, FIELD(json), "print JSON; `diff` prints one object on each line",
     .verbs = "list delete diff"},
    {"--dry-run", OPTION_ON, FIELD(dry_run), "delete nothing, and print the space that would be freed",
     .verbs = "delete"},
    {"--hourly N", KEEP(KV_SNAPSHOT_HOURLY), .help = "take a snapshot every hour and keep the newest N"},
    {"--daily N", KEEP(KV_SNAPSHOT_DAILY), .help = "the same every day at 00:00 UTC"},
    {"--weekly N", KEEP(KV_SNAPSHOT_WEEKLY), .help = "the same every Monday"},
    {"--every TIME", OPTION_TIME, FIELD(every_ms), "the same with another period, in whole seconds", .min = MS_PER_S,
     .max = (uint64_t)366 * 24 * 3600 * MS_PER_S, .verbs = "schedule", .tag = 1},
    {"--keep N", KEEP(KV_SNAPSHOT_EVERY), .min = 1, .help = "how many snapshots of --every to keep"},
    {"--off", OPTION_ON, FIELD(off), "take no more snapshots; the existing ones stay", .verbs = "schedule"},
    {"--when-full ACTION", OPTION_CHOICE, FIELD(when_full),
     "on a full disk, delete scheduled snapshots, keep them all, or keep a day of history (the default)",
     .choices = "delete keep keep-day", .verbs = "schedule"},
    {"--renames", OPTION_ON, FIELD(renames), "report a rename as such, not as a removal and an addition",
     .verbs = "diff"},
    {"--path PATH", OPTION_PATH, FIELD(dir), "compare only this file or directory", .verbs = "diff"},
    {"--timeout TIME", OPTION_TIME, FIELD(timeout_ms), "how long to wait for each reply of the cluster (default 30s)"},
    {0},
};

static int observe(void *args, const struct option_row *row, const char *word)
{
    ((struct command *)args)->sets_schedule |= row && row->tag;
    return 0;
}

static const struct command_line command_line = {.name = "snapshot",
                                                 .usage = usage,
                                                 .options = options,
                                                 .verbs = "create list delete schedule diff",
                                                 .operands = OPERANDS_ANY,
                                                 .observe = observe};

static int call(struct command *c, struct kv_op op, struct kv_reply *reply)
{
    return cli_call(&c->client, &op, c->timeout_ms, reply, NULL);
}

static struct backup_cmd cmd_of(const struct command *c)
{
    return (struct backup_cmd){.loop = c->client.loop, .kv = c->client.kv, .timeout_ms = c->timeout_ms};
}

/* With --volume, the catalog has only the snapshots and the schedule of that volume. */
static int load(struct command *c, uint32_t after)
{
    struct catalog *catalog = &c->catalog;
    const struct volume_snapshots *own = &catalog->of_volume;
    int code = catalog_load(catalog, &c->client, c->timeout_ms, c->volume ? UINT32_MAX : after);
    if (code || !c->volume) return code;
    int err = volume_snapshots_fetch(&c->client, c->timeout_ms, c->volume, NULL, &catalog->of_volume);
    if (err) return catalog_failed_in(err, c->volume, "list the snapshots");
    catalog->summary.schedule = own->history.schedule;
    free(catalog->snapshots);
    catalog->snapshots = xcalloc((size_t)own->history.count + 1, sizeof *catalog->snapshots);
    for (uint32_t i = 0; i < own->history.count; i++)
        if (own->all[i].id > after) catalog->snapshots[catalog->count++] = own->all[i];
    return 0;
}

/* ---- create and delete ---- */

static int create(struct command *c)
{
    struct kv_reply reply;
    const char *name = c->parsed.count ? c->parsed.operands[0] : "";
    struct buf rival = {0};
    int err = name[0] ? catalog_check_name(&c->client, c->timeout_ms, c->volume, name, &rival) : 0;
    if (rival.n) {
        fail(EXIT_FAILED, "the name '%s' would mean two snapshots, because %.*s; choose another name", name,
             (int)rival.n, (const char *)rival.p);
        buf_free(&rival);
        return EXIT_FAILED;
    }
    if (!err || err == -EACCES) err = catalog_create_in(&c->client, c->timeout_ms, c->volume, name, &reply);
    if (err) return catalog_create_in_failed(err, c->volume, name);
    if (name[0]) return printf("%s\n", name) < 0;
    int code = load(c, (uint32_t)reply.off - 1);
    if (code) return code;
    const struct fs_snapshot *made = c->catalog.snapshots;
    if (made->id != reply.off) return fail(EXIT_FAILED, "the new snapshot has been deleted already");
    return printf("%.*s\n", (int)made->name.n, (const char *)made->name.p) < 0;
}

static void print_freed(const struct command *c, size_t count, struct slice items)
{
    uint64_t freed = 0, pinned = 0;
    struct fs_du_item item;
    for (struct reader in = reader_of(items); kv_scan_item_next(&in, &item);) {
        if (item.kind == FS_DU_SNAPSHOTS) freed = item.amount.bytes;
        if (item.kind == FS_DU_BACKUPS) pinned = item.amount.bytes;
    }
    if (c->json) {
        kv_json_begin();
        kv_json_u64("freed_bytes", freed);
        kv_json_u64("after_backups_bytes", pinned);
        kv_json_end("\n");
        return;
    }
    printf("deleting %s would free %s", counted(count, "snapshot", "snapshots").text, sized(freed).text);
    if (pinned) printf(", and %s more when the running backups have ended", sized(pinned).text);
    putchar('\n');
}

static bool is_named(const struct command *c, const struct fs_snapshot *snapshot)
{
    for (int i = 0; i < c->parsed.count; i++)
        if (slice_eq(snapshot->name, slice_str(c->parsed.operands[i]))) return true;
    return c->all;
}

static int dry_run(struct command *c)
{
    SCOPED_BUF ids = {0}, items = {0};
    for (size_t i = 0; i < c->catalog.count; i++)
        if (is_named(c, &c->catalog.snapshots[i])) put_u32(&ids, c->catalog.snapshots[i].id);
    const struct kv_op op = {.code = KV_SNAPSHOT_DRY_RUN, .data = buf_slice(&ids)};
    int code = scan_run(&c->client, op, c->timeout_ms, "compute the space", &items);
    if (!code) print_freed(c, ids.n / sizeof(uint32_t), buf_slice(&items));
    return code;
}

/* Fills `out` with the standbys of the cluster, and returns their number. */
static size_t list_standbys(struct command *c, struct kv_site_status *status, struct kv_standby out[KV_STANDBYS_MAX])
{
    const struct kv_op op = {.code = KV_STANDBY_STATUS, .flags = KV_STANDBY_WITH_LIST};
    SCOPED_BUF reply = {0};
    size_t count = 0;
    if (cli_call(&c->client, &op, c->timeout_ms, NULL, &reply)) return 0;
    struct reader in = reader_of(buf_slice(&reply));
    kv_site_status_decode(&in, status);
    while (count < KV_STANDBYS_MAX && kv_standby_next(&in, &out[count])) count++;
    return count;
}

static void mention_hidden(struct command *c)
{
    struct kv_site_status status;
    struct kv_standby standbys[KV_STANDBYS_MAX];
    size_t count = list_standbys(c, &status, standbys);
    for (size_t i = 0; i < 2 * count && status.state.role != KV_SITE_STANDBY; i++) {
        const struct kv_standby_progress *progress = &standbys[i / 2].progress;
        const struct fs_snapshot *held = catalog_by_id(&c->catalog, i % 2 ? progress->target.id : progress->origin.id);
        if (held && is_named(c, held))
            notice("note: the data of '%s' stays until the standby %s has a newer snapshot; to free it sooner, then "
                   "delete " KV_HIDDEN_PREFIX "%" PRIu32,
                   text_show(held->name).text, text_show(slice_str(progress->name)).text, held->id);
    }
}

static bool is_hidden(const char *name) { return strncmp(name, KV_HIDDEN_PREFIX, strlen(KV_HIDDEN_PREFIX)) == 0; }

static int delete_of_volume(struct command *c)
{
    for (const struct fs_snapshot *s = c->catalog.snapshots; s < c->catalog.snapshots + c->catalog.count; s++) {
        int err = is_named(c, s) ? catalog_delete(&c->client, c->timeout_ms, s) : 0;
        if (err && err != -ENOENT) return catalog_failed_in(err, c->volume, "delete a snapshot");
    }
    return 0;
}

/* A mistyped name deletes nothing. */
static int delete_named(struct command *c)
{
    const struct fs_snapshot *snapshot;
    int code = load(c, 0);
    for (int i = 0; !code && i < c->parsed.count; i++)
        if (strchr(c->parsed.operands[i], '/'))
            code = usage_error("snapshot", "delete takes names, not paths; --volume selects those of a volume");
        else if (c->dry_run || c->volume || !is_hidden(c->parsed.operands[i]))
            code = catalog_find(&c->catalog, c->parsed.operands[i], &snapshot);
    if (!code && c->volume) return c->dry_run ? dry_run(c) : delete_of_volume(c);
    if (!code && (c->dry_run || isatty(STDERR_FILENO))) mention_hidden(c); /* cron would mail it every night. */
    if (!code && c->dry_run) return dry_run(c);
    for (int i = 0; !code && i < c->parsed.count; i++) {
        int err = call(c, (struct kv_op){.code = KV_SNAPSHOT_DELETE, .name = slice_str(c->parsed.operands[i])}, NULL);
        if (err == -ENOENT && is_hidden(c->parsed.operands[i]))
            code = catalog_find(&c->catalog, c->parsed.operands[i], &snapshot);
        if (err && err != -ENOENT) code = catalog_failed(err, "delete a snapshot");
    }
    return code;
}

/* ---- list and schedule ---- */

static void print_options_of(const struct kv_schedule *schedule)
{
    for (unsigned kind = KV_SNAPSHOT_MANUAL + 1; kind < KV_SNAPSHOT_KINDS; kind++) {
        if (schedule->keep[kind] == 0) continue;
        printf(" --%s", kv_snapshot_kind_name(kind));
        if (kind == KV_SNAPSHOT_EVERY) printf(" %" PRIu32 "s --keep", schedule->every_s);
        printf(" %" PRIu32, schedule->keep[kind]);
    }
    if (kv_schedule_total(schedule) == 0) fputs(" none", stdout);
}

static const char *when_full_name(const struct command *c)
{
    static const char *const names[] = {
        [KV_WHEN_FULL_DELETE] = "delete", [KV_WHEN_FULL_KEEP] = "keep", [KV_WHEN_FULL_KEEP_DAY] = "keep-day"};
    if (c->volume) return names[KV_WHEN_FULL_KEEP];
    return c->when_full < sizeof names / sizeof *names ? names[c->when_full] : "unknown";
}

static void print_schedule(const struct command *c)
{
    fputs("schedule:", stdout);
    print_options_of(&c->catalog.summary.schedule);
    if (!c->volume && c->when_full != KV_WHEN_FULL_KEEP_DAY) printf(" --when-full %s", when_full_name(c));
    putchar('\n');
}

static void print_schedule_json(const struct kv_schedule *schedule)
{
    char text[160];
    snprintf(text, sizeof text, "{\"hourly\": %u, \"daily\": %u, \"weekly\": %u, \"every_seconds\": %u, \"keep\": %u}",
             schedule->keep[KV_SNAPSHOT_HOURLY], schedule->keep[KV_SNAPSHOT_DAILY], schedule->keep[KV_SNAPSHOT_WEEKLY],
             schedule->every_s, schedule->keep[KV_SNAPSHOT_EVERY]);
    kv_json_raw("schedule", text);
}

static void print_volumes(struct slice histories)
{
    struct kv_volume_history h;
    if (histories.n)
        puts("\nThese volumes have snapshots of their own, which `quorumfs snapshot list --volume PATH` shows:");
    for (struct reader in = reader_of(histories); kv_volume_history_next(&in, &h);) {
        printf("/%s: %s, schedule:", text_show(h.key).text, counted(h.count, "snapshot", "snapshots").text);
        print_options_of(&h.schedule);
        putchar('\n');
    }
}

static void print_volumes_json(struct slice histories)
{
    struct kv_volume_history h;
    kv_json_array("volumes");
    for (struct reader in = reader_of(histories); kv_volume_history_next(&in, &h);) {
        SCOPED_BUF path = {0};
        put_u8(&path, '/');
        put_bytes(&path, h.key);
        kv_json_begin();
        kv_json_u64("id", h.volume);
        kv_json_bytes("path", buf_slice(&path));
        kv_json_u64("count", h.count);
        kv_json_u64("newest_time", (uint64_t)h.newest_at / NS_PER_S);
        print_schedule_json(&h.schedule);
        kv_json_end(reader_left(&in) ? "," : "");
    }
    kv_json_array_end("");
}

/* What a row of the list says about the volumes that its snapshot omits. */
struct omitted {
    size_t count;
    struct buf text; /* the first names; for JSON, the u64 id and slice32 key of each */
};

struct listing {
    const struct command *command;
    struct omitted *rows;
    struct buf volumes; /* in the format of kv_volume_history_next() */
    bool any;
};

static void note_omission(void *ctx, const struct backup_omission *o)
{
    struct listing *l = ctx;
    struct omitted *row = &l->rows[o->snapshot - l->command->catalog.snapshots];
    l->any = true;
    if (l->command->json) {
        put_u64(&row->text, o->volume);
        put_slice32(&row->text, o->key);
    } else if (++row->count <= NAMED_VOLUMES_MAX) {
        buf_printf(&row->text, row->count > 1 ? ", " : "  omits ");
        omissions_put_name(&row->text, o);
    }
}

static void print_omitted_json(const struct omitted *row)
{
    kv_json_array("omitted_volumes");
    for (struct reader in = reader_of(buf_slice(&row->text)); reader_left(&in);) {
        SCOPED_BUF path = {0};
        kv_json_begin();
        kv_json_u64("id", get_u64(&in));
        put_u8(&path, '/');
        put_bytes(&path, get_slice32(&in));
        if (path.n > 1) kv_json_bytes("path", buf_slice(&path));
        kv_json_end(reader_left(&in) ? "," : "");
    }
    kv_json_array_end("");
}

static void print_table(const struct command *c, const struct listing *l)
{
    const struct catalog *catalog = &c->catalog;
    char date[IO_DATE_MAX], size[SIZE_TEXT_MAX];
    const struct fs_snapshot_totals *totals = &catalog->summary.totals;
    int width = (int)strlen("NAME");
    for (size_t i = 0; i < catalog->count; i++)
        width = (int)max_u64((uint64_t)width, (uint64_t)name_width(catalog->snapshots[i].name));
    printf("%-*s  %-23s  %10s  %8s\n", width, "NAME", "CREATED", "FILES", "SIZE");
    for (const struct fs_snapshot *s = catalog->snapshots; s < catalog->snapshots + catalog->count; s++) {
        const struct omitted *row = &l->rows[s - catalog->snapshots];
        name_print(s->name, width);
        printf("  %-23s  %10" PRIu64 "  %8s%s", io_date(s->time / (int64_t)NS_PER_S, date), s->files,
               size_text(s->bytes, size), row->count ? (const char *)row->text.p : "");
        if (row->count > NAMED_VOLUMES_MAX) printf(" and %zu more", row->count - NAMED_VOLUMES_MAX);
        putchar('\n');
    }
    if (l->any) puts("\nThe files of omitted volumes are not saved, although FILES and SIZE count them.");
    putchar('\n');
    if (!c->volume)
        printf("retained: %s of data that only snapshots hold%s\n", size_text(totals->retained, size),
               totals->sweeping ? "; deleted snapshots are still being freed" : "");
    print_schedule(c);
    print_volumes(buf_slice(&l->volumes));
}

static void print_json(const struct command *c, const struct listing *l)
{
    const struct catalog *catalog = &c->catalog;
    kv_json_begin();
    if (!c->volume) {
        kv_json_u64("retained_bytes", catalog->summary.totals.retained);
        kv_json_raw("freeing", catalog->summary.totals.sweeping ? "true" : "false");
        kv_json_u64("expired", catalog->summary.expired);
    }
    print_schedule_json(&catalog->summary.schedule);
    kv_json_text("when_full", when_full_name(c));
    if (!c->volume) print_volumes_json(buf_slice(&l->volumes));
    kv_json_array("snapshots");
    for (const struct fs_snapshot *s = catalog->snapshots; s < catalog->snapshots + catalog->count; s++) {
        if (s != catalog->snapshots) putchar(',');
        kv_json_begin();
        kv_json_bytes("name", s->name);
        kv_json_text("kind", kv_snapshot_kind_name(s->kind));
        kv_json_u64("time", (uint64_t)s->time / NS_PER_S);
        kv_json_u64("index", s->index);
        kv_json_u64("files", s->files);
        kv_json_u64("bytes", s->bytes);
        print_omitted_json(&l->rows[s - catalog->snapshots]);
        kv_json_end("");
    }
    kv_json_array_end("");
    kv_json_end("\n");
}

static int load_when_full(struct command *c)
{
    struct kv_reply reply = {0};
    int err = call(c, (struct kv_op){.code = KV_WHEN_FULL_GET}, &reply);
    c->when_full = err ? KV_WHEN_FULL_DELETE : (enum kv_when_full)reply.off;
    return err ? catalog_failed(err, "get the schedule") : EXIT_OK;
}

static int store_when_full(struct command *c)
{
    int err = call(c, (struct kv_op){.code = KV_WHEN_FULL_SET, .mode = c->when_full}, NULL);
    return err ? catalog_failed(err, "change the schedule") : EXIT_OK;
}

static int list(struct command *c)
{
    int code = load(c, 0);
    if (!code) code = load_when_full(c);
    if (code) return code;
    struct backup_cmd cmd = cmd_of(c);
    struct listing l = {.command = c, .rows = xcalloc(c->catalog.count + 1, sizeof *l.rows)};
    const bool sees_all = !c->volume && !cli_identity_volume()[0];
    int err = sees_all ? volume_snapshots_fetch_volumes(&c->client, c->timeout_ms, &l.volumes) : 0;
    if (err)
        code = catalog_failed(err, "list the snapshots");
    else if (!c->volume && omissions_find(&cmd, c->catalog.snapshots, c->catalog.count, note_omission, &l))
        code = catalog_cmd_failed(&cmd, &c->client);
    else
        (c->json ? print_json : print_table)(c, &l);
    for (size_t i = 0; i < c->catalog.count; i++) buf_free(&l.rows[i].text);
    free(l.rows);
    buf_free(&l.volumes);
    return code;
}

static uint32_t shortest_period_s(const struct kv_schedule *schedule)
{
    enum { HOUR_S = 3600, DAY_S = 24 * HOUR_S, WEEK_S = 7 * DAY_S };
    const uint32_t periods[KV_SNAPSHOT_KINDS] = {0, HOUR_S, DAY_S, WEEK_S, schedule->every_s};
    uint32_t shortest = UINT32_MAX;
    for (unsigned kind = KV_SNAPSHOT_MANUAL + 1; kind < KV_SNAPSHOT_KINDS; kind++)
        if (schedule->keep[kind] && periods[kind] < shortest) shortest = periods[kind];
    return shortest;
}

/* A standby gets only what is in a snapshot, so a change of the retention leaves the short period as it is. */
static int provide_for_standbys(struct command *c)
{
    struct kv_site_status status;
    struct kv_standby standbys[KV_STANDBYS_MAX];
    struct catalog catalog;
    int code = catalog_load(&catalog, &c->client, c->timeout_ms, UINT32_MAX);
    const struct kv_schedule before = catalog.summary.schedule;
    catalog_free(&catalog);
    size_t count = code ? 0 : list_standbys(c, &status, standbys);
    if (count && !c->off && !c->every_ms && before.every_s) {
        c->schedule.every_s = before.every_s;
        c->schedule.keep[KV_SNAPSHOT_EVERY] = before.keep[KV_SNAPSHOT_EVERY];
        notice("note: --every stays, because a standby copies those snapshots; give --every and --keep to change it");
    }
    for (size_t i = 0; i < count && status.state.role != KV_SITE_STANDBY; i++)
        if (standbys[i].progress.name[0] && shortest_period_s(&c->schedule) >= standbys[i].progress.max_lag_s)
            notice(
                "warning: the standby %s copies only snapshots, and will fall more than %s behind; schedule more with "
                "--every and --keep",
                text_show(slice_str(standbys[i].progress.name)).text, timed(standbys[i].progress.max_lag_s).text);
    return code;
}

static int schedule_volume(struct command *c)
{
    const bool changes = c->sets_schedule || c->off;
    int err = changes ? volume_snapshots_schedule(&c->client, c->timeout_ms, c->volume, &c->schedule) : 0;
    int code = err ? catalog_failed_in(err, c->volume, "change the schedule") : load(c, UINT32_MAX);
    if (!code) print_schedule(c);
    return code;
}

static int schedule(struct command *c)
{
    SCOPED_BUF encoded = {0};
    if (c->volume) return schedule_volume(c);
    int code = options_given(&c->parsed, "--when-full") ? store_when_full(c) : EXIT_OK;
    bool changes = c->sets_schedule || c->off;
    if (!code && changes) code = provide_for_standbys(c);
    if (code) return code;
    kv_schedule_encode(&c->schedule, &encoded);
    int err = changes ? call(c, (struct kv_op){.code = KV_SNAPSHOT_SCHEDULE, .data = buf_slice(&encoded)}, NULL) : 0;
    code = err ? catalog_failed(err, "change the schedule")
               : catalog_load(&c->catalog, &c->client, c->timeout_ms, UINT32_MAX);
    if (!code) code = load_when_full(c);
    if (!code) print_schedule(c);
    return code;
}

/* ---- diff ---- */

static void print_difference(void *command, enum backup_difference kind, struct slice path, const struct fs_attr *attr)
{
    static const char *const words[] = {
        [BACKUP_ADDED] = "added", [BACKUP_CHANGED] = "changed", [BACKUP_REMOVED] = "removed"};
    const struct command *c = command;
    if (path.n == 0) path = slice_str(".");
    if (c->json) {
        kv_json_begin();
        kv_json_text("change", words[kind]);
        kv_json_bytes("path", path);
        kv_json_raw("directory", S_ISDIR(attr->mode) ? "true" : "false");
        kv_json_end("\n");
    } else {
        printf("%c ", "AMD"[kind]);
        kv_print_word(path, false);
        puts(S_ISDIR(attr->mode) ? "/" : "");
    }
}

static void print_rename(void *command, struct slice from, struct slice to, const struct fs_attr *attr)
{
    const struct command *c = command;
    const char *slash = S_ISDIR(attr->mode) ? "/" : "";
    if (c->json) {
        kv_json_begin();
        kv_json_text("change", "renamed");
        kv_json_bytes("path", to);
        kv_json_bytes("from", from);
        kv_json_raw("directory", slash[0] ? "true" : "false");
        kv_json_end("\n");
    } else {
        fputs("R ", stdout);
        kv_print_word(from, false);
        printf("%s -> ", slash);
        kv_print_word(to, false);
        puts(slash);
    }
}

static int locate_diff(struct command *c, char path[PATH_MAX])
{
    char given[PATH_MAX], snapshot[FS_NAME_MAX + 1];
    int code = c->volume ? 0 : scope_open(&c->scope, &c->client, c->timeout_ms);
    if (!code) code = scope_directory(&c->scope, c->dir ? c->dir : c->volume_given, false, given);
    if (!code) code = scope_split_snapshot(&c->scope, given, snapshot, path);
    if (!code) code = catalog_load_for(&c->catalog, &c->client, c->timeout_ms, given);
    c->catalog.scope = &c->scope;
    if (code || !c->volume || c->catalog.of_volume.history.volume == c->volume) return code;
    return fail(EXIT_FAILED, "%s is not in the volume %s", path, c->volume_given);
}

static int diff(struct command *c)
{
    char path[PATH_MAX];
    struct backup_cmd cmd = cmd_of(c);
    int code = locate_diff(c, path);
    if (!code) code = catalog_resolve(&c->catalog, &c->client, c->timeout_ms, c->parsed.operands[0], &cmd.since);
    if (!code && c->parsed.count > 1)
        code = catalog_resolve(&c->catalog, &c->client, c->timeout_ms, c->parsed.operands[1], &cmd.snapshot);
    if (code) return code;
    struct buf all = {0};
    int err =
        c->renames ? backup_diff(&cmd, path, renames_collect, &all) : backup_diff(&cmd, path, print_difference, c);
    renames_report(&all, print_difference, print_rename, c);
    const struct fs_snapshot both[] = {*cmd.since, *(cmd.snapshot ? cmd.snapshot : cmd.since)};
    if (!err) err = omissions_warn(&cmd, both, cmd.snapshot ? 2 : 1, path);
    return err ? catalog_cmd_failed(&cmd, &c->client) : 0;
}

/* ---- the command ---- */

static int check_arguments(struct command *c)
{
    static const int most[] = {[CREATE] = 1, [DELETE] = INT_MAX, [DIFF] = 2};
    const struct parsed_line *p = &c->parsed;
    if (p->count > most[p->verb])
        return usage_error("snapshot", "unexpected argument '%s'", p->operands[most[p->verb]]);
    if (c->all && (p->count || !c->volume_given))
        return usage_error("snapshot", "--all needs --volume, and takes no names");
    if (c->volume_given && options_given(p, "--when-full"))
        return usage_error("snapshot",
                           "--when-full does not apply to a volume, whose snapshots are never deleted for space");
    if (p->count == 0 && !c->all && (p->verb == DELETE || p->verb == DIFF))
        return usage_error("snapshot", "%s needs the name of a snapshot", p->verb_name);
    const char *problem = p->verb == CREATE && p->count ? kv_snapshot_name_problem(slice_str(p->operands[0])) : NULL;
    if (problem) return usage_error("snapshot", "%s; choose another name", problem);
    if (p->verb == DELETE && c->json && !c->dry_run)
        return usage_error("snapshot", "delete takes --json only with --dry-run");
    if (c->off && c->sets_schedule) return usage_error("snapshot", "--off cannot be combined with a schedule");
    if ((c->every_ms == 0) != (c->schedule.keep[KV_SNAPSHOT_EVERY] == 0))
        return usage_error("snapshot", "--every and --keep need each other");
    if (c->every_ms % MS_PER_S) return usage_error("snapshot", "--every needs a whole number of seconds");
    c->schedule.every_s = (uint32_t)(c->every_ms / MS_PER_S);
    return 0;
}

/* The alias also finds the snapshots of a volume that a standby has lost. */
static int find_volume(struct command *c)
{
    char located[PATH_MAX], path[PATH_MAX];
    struct volume_snapshots own;
    c->volume = c->parsed.verb == DIFF ? 0 : volumes_alias_id(slice_str(c->volume_given));
    if (c->volume) return 0;
    int code = scope_open(&c->scope, &c->client, c->timeout_ms);
    if (!code)
        code = c->parsed.verb == DELETE ? scope_target(&c->scope, c->volume_given, located)
                                        : scope_directory(&c->scope, c->volume_given, true, located);
    if (code) return code;
    if (!cluster_path_normalize(located, path)) return fail(EXIT_FAILED, "the path %s is invalid", c->volume_given);
    int err = volume_snapshots_fetch(&c->client, c->timeout_ms, 0, path, &own);
    const bool is_root = !err && own.history.volume && slice_eq(own.history.key, slice_str(path + 1));
    c->volume = own.history.volume;
    volume_snapshots_free(&own);
    if (is_root) return 0;
    if (err) return catalog_failed_in(err, UINT64_MAX, "find the volume");
    return fail(EXIT_FAILED, "%s is not a volume; `quorumfs volume list` shows the volumes", path[0] ? path : "/");
}

int cmd_snapshot(int argc, char **argv)
{
    if (argc > 1 && text_word_position("restore rollback revert", argv[1]) >= 0)
        return usage_error("snapshot", "unknown subcommand '%s'; `quorumfs undelete` restores files from a snapshot",
                           argv[1]);
    static int (*const verbs[])(struct command *) = {create, list, delete_named, schedule, diff};
    struct command c = {.timeout_ms = DEFAULT_TIMEOUT_MS};
    int code = options_parse(&command_line, argc, argv, &c, &c.parsed);
    if (!code) code = check_arguments(&c);
    if (!code)
        code = c.parsed.verb == DIFF || c.volume_given
                   ? scope_parse(&c.scope, "snapshot", c.spec, c.volume_given ? c.volume_given : c.dir)
                   : cluster_parse("snapshot", c.spec, &c.scope.cluster);
    if (code) return code;
    cli_client_open(&c.client, &c.scope.cluster, "snapshot");
    code = c.volume_given ? find_volume(&c) : 0;
    if (!code) code = verbs[c.parsed.verb](&c);
    cli_client_close(&c.client);
    catalog_free(&c.catalog);
    return code ? code : kv_flush();
}
