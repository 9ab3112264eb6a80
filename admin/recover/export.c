/* export.c - see export.h. */
#include "admin/recover/export.h"

#include <libgen.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "admin/client/host/stores.h"
#include "admin/client/words.h"
#include "admin/recover/recover.h"
#include "admin/recover/recover_host.h"
#include "admin/recover/recover_reader.h"
#include "base/format.h"
#include "kv/offline.h"
#include "kv/path.h"
#include "kv/proto/standby.h"
#include "util/text.h"

struct exporter {
    struct backup_cmd *cmd;
    struct survivors *all;
    struct survivors_export options;
    struct recover_data data;
    struct recover_reader reader;
    struct backup_check check;
    struct buf snapshots;  /* struct fs_snapshot */
    char *path, *snapshot; /* The path is normalized, and the name may be NULL. */
    struct at_risk damaged;
    bool is_of_cluster;  /* The path has led through the cluster's .snapshots. */
    bool is_of_volume;   /* It has led through a .snapshots further down. */
    bool is_fixed_state; /* The snapshot has been named, so later entries do not matter. */
    bool lacks_changes, is_inconsistent;
};

/* ---- opening ---- */

/* A path in .snapshots selects the snapshot. */
static int take_path(struct exporter *e, const struct export_request *request)
{
    struct buf key = {0};
    bool is_valid = kv_path_normalize(request->path ? request->path : "", &key);
    struct slice path = key.n ? buf_slice(&key) : slice_str(""), rest = path;
    if (slice_eq(kv_path_next(&rest), slice_str(KV_SNAPSHOTS_NAME)) && rest.n) {
        struct slice name = kv_path_next(&rest);
        e->snapshot = str_printf("%.*s", (int)name.n, (const char *)name.p);
        e->is_of_cluster = true;
        path = rest;
    } else if (request->snapshot) {
        e->snapshot = str_printf("%s", request->snapshot);
    }
    e->path = str_printf("%.*s", (int)path.n, (const char *)path.p);
    buf_free(&key);
    if (!is_valid) return usage_error("backup", "--path contains '..'; give the path from the root of the cluster");
    if (request->snapshot && strcmp(request->snapshot, e->snapshot) != 0)
        return usage_error("backup", "--path is in another snapshot than --snapshot names");
    return EXIT_OK;
}

static bool is_same_file(const char *a, const char *b)
{
    struct stat x, y;
    return stat(a, &x) == 0 && stat(b, &y) == 0 && x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

const char *export_add_survivor(void *arg, const char *path)
{
    struct export_request *request = arg;
    if (request->ndirs == RAFT_PEERS_MAX) return "at most one directory for each member of a cluster";
    for (size_t i = 0; i < request->ndirs; i++)
        if (is_same_file(request->dirs[i], path)) return "a directory that is not given twice";
    request->dirs[request->ndirs++] = path;
    return NULL;
}

const char *export_add_store(void *arg, const char *path)
{
    struct export_request *request = arg;
    if (request->nstores == LOG_STORES_MAX) return "no more directories than one node can have as stores";
    request->stores[request->nstores++] = path;
    return NULL;
}

static int open_directories(struct exporter *e, const struct export_request *request)
{
    for (size_t i = 0; i < request->nstores; i++) {
        const char *fault = stores_add(&e->options.stores, request->stores[i]);
        if (fault) return usage_error("backup", "--store %s: %s", request->stores[i], fault);
        if (survivors_check_access(e->all, request->stores[i])) return EXIT_FAILED;
    }
    for (size_t i = 0; i < request->ndirs; i++) {
        if (!request->quiet) fprintf(stderr, "reading %s\n", request->dirs[i]);
        if (survivors_add(e->all, request->dirs[i], false)) return EXIT_FAILED;
    }
    return EXIT_OK;
}

/* Another disk may be mounted below `top`, so the search ends with the filesystem. */
static bool lies_in(const char *dir, const char *top)
{
    char path[PATH_MAX];
    struct stat first, st;
    if (!realpath(dir, path) || stat(path, &first)) return false;
    for (char *at = path; at[1] && stat(at, &st) == 0 && st.st_dev == first.st_dev; at = dirname(at))
        if (is_same_file(at, top)) return true;
    return false;
}

static int check_output(const struct survivors *all, const char *file)
{
    char resolved[PATH_MAX];
    bool is_inside = false;
    if (strcmp(file, "-") == 0) return EXIT_OK;
    if (!realpath(file, resolved)) snprintf(resolved, sizeof resolved, "%s", file);
    const char *parent = dirname(resolved);
    for (const struct survivor *s = all->v; s < all->v + all->n; s++) {
        is_inside |= lies_in(parent, s->dir);
        for (uint32_t i = 0; i < s->config.stores.n; i++) is_inside |= lies_in(parent, s->config.stores.dirs[i].path);
    }
    return is_inside
               ? usage_error("backup", "'%s' is in a directory that is being read; write it to another disk", file)
               : EXIT_OK;
}

/* A disk that no log knows may be that of a member whose data directory is lost. */
static int add_unknown_store(struct exporter *e, const char *path)
{
    struct survivors *all = e->all;
    for (const struct survivor *s = all->v; s < all->v + all->n; s++)
        if (s->log && log_uses_store(s->log, path)) return EXIT_OK;
    int err = all->host->find_meta(path);
    if (!err) return fail(EXIT_FAILED, "--store %s is a data directory; give it to --from-survivor", path);
    if (err != -EMEDIUMTYPE)
        return fail(EXIT_FAILED, "--store %s: %s. Name the directory that has the files `store` and `pay-*`", path,
                    err_text(err));
    if (all->n >= RAFT_PEERS_MAX)
        return fail(EXIT_FAILED, "at most %d survivors and disks of other nodes can be read", RAFT_PEERS_MAX);
    fprintf(stderr, "%s is no disk of these directories, so all its segments are searched for file data\n", path);
    return survivors_add(all, path, true);
}

static void warn_of_store(void *survivor, const char *path)
{
    notice("warning: %s had the data disk %s, which was not found or is in use; if it still exists, give its path to "
           "--store",
           ((const struct survivor *)survivor)->dir, path);
}

static int find_stores(struct exporter *e)
{
    for (struct survivor *s = e->all->v; s < e->all->v + e->all->n; s++)
        if (s->log) log_absent_stores(s->log, warn_of_store, s);
    for (uint32_t i = 0; i < e->options.stores.n; i++)
        if (add_unknown_store(e, e->options.stores.dirs[i].path)) return EXIT_FAILED;
    return EXIT_OK;
}

/* The root of a standby's mount lists its snapshots, so a path may begin with one. */
static void take_standby_path(struct exporter *e, const struct fs_snapshot *all, size_t count)
{
    struct slice rest = slice_str(e->path), name = kv_path_next(&rest);
    bool is_snapshot = slice_eq(name, slice_str(KV_STANDBY_LATEST));
    for (size_t i = 0; i < count; i++) is_snapshot |= slice_eq(name, all[i].name);
    if (!is_snapshot) return;
    e->snapshot = str_printf("%.*s", (int)name.n, (const char *)name.p);
    memmove(e->path, e->path + strlen(e->path) - rest.n, rest.n + 1);
}

/* With a snapshot of that name, the path may lead through the .snapshots of a volume. */
static void take_volume_path(struct exporter *e, const struct fs_snapshot *all, size_t count)
{
    char *list = strstr(e->path, "/" KV_SNAPSHOTS_NAME "/");
    if (!list) return;
    struct slice rest = slice_str(list + strlen("/" KV_SNAPSHOTS_NAME "/"));
    const struct slice name = kv_path_next(&rest);
    for (size_t i = 0; i < count; i++) e->is_of_volume |= all[i].volume && slice_eq(name, all[i].name);
    if (!e->is_of_volume) return;
    e->snapshot = str_printf("%.*s", (int)name.n, (const char *)name.p);
    memmove(list, name.p + name.n, strlen((const char *)name.p + name.n) + 1);
}

static int refuse_rivals(const struct exporter *e, const struct fs_snapshot *all, size_t count)
{
    char date[IO_DATE_MAX];
    fail(EXIT_FAILED, "two snapshots are named '%s'; lead --path through the .snapshots of one:", e->snapshot);
    for (size_t i = 0; i < count; i++)
        if (slice_eq(all[i].name, slice_str(e->snapshot)))
            fprintf(stderr, "  %s  %s/" KV_SNAPSHOTS_NAME "/%s\n", io_date(all[i].time / (int64_t)NS_PER_S, date),
                    all[i].volume ? "VOLUME" : "", text_show(all[i].name).text);
    return EXIT_FAILED;
}

static int choose_snapshot(struct exporter *e)
{
    char date[IO_DATE_MAX];
    uint32_t latest;
    kv_offline_snapshots(e->data.target->state, slice_str(e->is_of_cluster ? "" : e->path), &e->snapshots);
    const struct fs_snapshot *all = (const struct fs_snapshot *)e->snapshots.p;
    size_t count = e->snapshots.n / sizeof *all;
    bool is_standby = kv_offline_is_standby(e->data.target->state, &latest);
    if (!e->snapshot) take_volume_path(e, all, count);
    if (is_standby && !e->snapshot) take_standby_path(e, all, count);
    if (!is_standby && !e->snapshot) return EXIT_OK;
    bool wants_latest = is_standby && (!e->snapshot || strcmp(e->snapshot, KV_STANDBY_LATEST) == 0);
    e->is_fixed_state = !wants_latest;
    for (size_t i = 0; i < count; i++)
        if (wants_latest ? all[i].id == latest : slice_eq(all[i].name, slice_str(e->snapshot)))
            e->cmd->snapshot = &all[i];
    const struct fs_snapshot *found = e->cmd->snapshot;
    if (found && found->volume && !e->is_of_volume && kv_offline_has_rival(e->data.target->state, found))
        return refuse_rivals(e, all, count);
    if (found) return EXIT_OK;
    if (wants_latest) return fail(EXIT_FAILED, "this standby had not completed its first copy");
    fail(EXIT_FAILED, "there is no snapshot named '%s'; %s has %s", e->snapshot, e->data.target->dir,
         count ? "these:" : "none");
    for (size_t i = 0; i < count; i++)
        fprintf(stderr, "  %s  %s\n", io_date(all[i].time / (int64_t)NS_PER_S, date), text_show(all[i].name).text);
    return EXIT_FAILED;
}

static void show_state(const struct exporter *e)
{
    char date[IO_DATE_MAX];
    const struct survivor *s = e->data.target;
    const struct fs_snapshot *snapshot = e->cmd->snapshot;
    io_date((snapshot ? snapshot->time : kv_offline_time(s->state)) / (int64_t)NS_PER_S, date);
    if (snapshot)
        fprintf(stderr, "the state is from %s: the snapshot '%s' in %s\n", date, text_show(snapshot->name).text,
                s->dir);
    else
        fprintf(stderr, "the state is from %s: entry %" PRIu64 " in %s\n", date, s->fork.last, s->dir);
}

static void check_structure(struct exporter *e)
{
    struct buf why = {0};
    if (!e->options.quiet) fputs("checking the structure of the tree\n", stderr);
    e->is_inconsistent = kv_offline_check(e->data.target->state, &why) != 0;
    if (e->is_inconsistent) notice("warning: the tree is inconsistent: %s", text_show(buf_slice(&why)).text);
    buf_free(&why);
}

static int search_other_segments(struct exporter *e)
{
    for (unsigned i = 0; i < e->data.nsources; i++) {
        if (e->data.sources[i].log) continue;
        if (!e->options.quiet) fputs("finding the data that only the other directories have\n", stderr);
        return recover_data(&e->data, false);
    }
    return EXIT_OK;
}

static void note_damaged(struct exporter *e, const char *introduction, struct slice path)
{
    struct buf key = {0}, text = {0};
    buf_printf(&key, "%s%s%.*s", e->path, e->path[0] ? "/" : "", (int)path.n, (const char *)path.p);
    kv_at_risk_encode(&(struct kv_at_risk){.name = buf_slice(&key)}, &e->damaged.records);
    buf_printf(&text, "%s, because it has lost data: ", introduction);
    text_escape(&text, path, "");
    put_u8(&text, 0);
    e->cmd->warn(e->cmd, (const char *)text.p);
    buf_free(&key);
    buf_free(&text);
}

static void left_out(struct backup_offline *offline, struct slice path)
{
    note_damaged(container_of(offline, struct exporter, reader.offline), "left out", path);
}

static int load_state(struct exporter *e, bool newest)
{
    const struct survivor *best = e->data.target;
    if (recover_prepare(&e->data, newest || e->snapshot || strstr(e->path, "/" KV_SNAPSHOTS_NAME "/")))
        return EXIT_FAILED;
    bool has_dropped = recover_show_dropped(best);
    if (choose_snapshot(e)) return EXIT_FAILED;
    if (!e->options.quiet) show_state(e);
    e->lacks_changes = !e->is_fixed_state && (has_dropped || best->fork.last < best->last);
    check_structure(e);
    return search_other_segments(e);
}

int export_open(const struct export_request *request, struct backup_cmd *cmd, struct exporter **out)
{
    struct exporter *e = *out = xmalloc(sizeof *e);
    *e = (struct exporter){.cmd = cmd, .all = xmalloc(sizeof *e->all), .options.quiet = request->quiet};
    reuse_data_buffers();
    recover_host_open(e->all);
    e->all->dry_run = true;
    e->all->export = &e->options;
    int code = take_path(e, request);
    if (!code) code = open_directories(e, request);
    if (!code) code = check_output(e->all, request->file);
    if (code) return code;
    e->data.target = recover_choose(e->all);
    if (!e->data.target || find_stores(e) || load_state(e, request->newest)) return EXIT_FAILED;
    e->reader = recover_reader_of(&e->data);
    e->reader.offline.left_out = left_out;
    cmd->offline = &e->reader.offline;
    cmd->loop = e->all->loop;
    return EXIT_OK;
}

void export_close(struct exporter *e)
{
    recover_data_free(&e->data);
    recover_host_close(e->all);
    stores_free(&e->options.stores);
    at_risk_free(&e->damaged);
    buf_free(&e->snapshots);
    free(e->snapshot);
    free(e->path);
    free(e->all);
    free(e);
}

/* ---- checking one holder of coded data ---- */

bool export_is_share(const struct exporter *e, const char *file)
{
    if (!is_same_file(file, "/dev/null") || e->all->n > 1 || e->path[0] || e->snapshot) return false;
    return recover_columns_needed(&e->data) > 0;
}

int export_check_share(struct exporter *e)
{
    struct recover_data *d = &e->data;
    struct at_risk damaged = {0};
    const char *dir = d->target->dir;
    const int failure = e->cmd->archive.skip_damaged ? EXIT_PARTIAL : EXIT_FAILED;
    notice("warning: %s has only a share of the data with parity, and cannot give those files back by itself. To check "
           "the files, give at least %u directories to --from-survivor",
           dir, recover_columns_needed(d));
    int err = recover_check_share(d);
    if (err) return fail(EXIT_FAILED, "cannot read %s: %s", dir, err_text(err));
    if (d->absent) {
        recover_lost(d, &damaged);
        at_risk_print(stderr, &damaged);
        at_risk_free(&damaged);
        return fail(failure,
                    "%s lacks %s of its share of these files. To repair that, start the node and run `quorumfs scrub`",
                    dir, sized(d->absent).text);
    }
    if (!e->options.quiet) fprintf(stderr, "its share of %s is intact\n", sized(d->found).text);
    if (!e->lacks_changes && !e->is_inconsistent && !d->target->config.rescue->lacks_meta) return EXIT_OK;
    return fail(e->lacks_changes ? failure : EXIT_PARTIAL, "%s has the damage described above; keep the directory",
                dir);
}

/* ---- writing ---- */

static void found_unreadable(struct backup_check *check, struct slice path)
{
    note_damaged(container_of(check, struct exporter, check), "cannot be read", path);
}

static void count_progress(struct backup_check *check, uint64_t bytes)
{
    container_of(check, struct exporter, check)->cmd->progress.bytes += bytes;
}

static bool checks_snapshots(const struct exporter *e)
{
    return !e->path[0] && !e->snapshot && kv_offline_has_snapshots(e->data.target->state);
}

static void check_snapshots(struct exporter *e)
{
    if (!e->cmd->err && checks_snapshots(e)) recover_retained_data(&e->data, e->reader.met_loss);
}

/* Makes the command fail, after it has named every damaged file. */
static void refuse_loss(struct exporter *e)
{
    struct backup_cmd *cmd = e->cmd;
    cmd->err = 0;
    cmd->progress = (struct backup_progress){.total_bytes = cmd->progress.total_bytes, .verifying = true};
    e->check = (struct backup_check){.report = found_unreadable, .progress = count_progress};
    backup_find_unreadable(cmd, cmd->snapshot, e->path, &e->check);
    check_snapshots(e);
    backup_fail(cmd, -EIO, "no backup was made, because %s cannot be read; --skip-damaged saves the rest",
                e->check.unreadable ? counted(e->check.unreadable, "file", "files").text
                : e->lacks_changes  ? "the latest changes"
                                    : "some data");
}

int export_write(struct exporter *e, int fd, bool compress)
{
    struct backup_cmd *cmd = e->cmd;
    bool is_refused = e->lacks_changes && !cmd->archive.skip_damaged;
    e->data.cancelled = &cmd->err;
    if (!is_refused) backup_create(cmd, e->path, fd, compress);
    if (is_refused || (cmd->err == -EIO && e->reader.met_loss && !cmd->archive.skip_damaged && !cmd->archive.stuck))
        refuse_loss(e);
    check_snapshots(e);
    e->data.cancelled = NULL;
    return cmd->err;
}

/* ---- the outcome ---- */

static void explain_damage(struct exporter *e)
{
    struct restorable intact;
    const struct survivor *s = e->data.target;
    if (kv_offline_is_witness(s->state, survivor_id(s)))
        fprintf(
            stderr,
            "%s is the directory of a witness, which has all names, but only the contents of tiny or recent files.\n",
            s->dir);
    recover_explain_columns(&e->data);
    if (kv_offline_has_bands(s->state))
        fputs("Other members may have that data. Give every data directory that is left to --from-survivor, and every\n"
              "data disk to --store.\n",
              stderr);
    recover_find_restorable(&e->data, e->cmd->snapshot, &e->damaged, &intact);
    if (intact.count) {
        restorable_print(stderr, &intact);
        fputs("To get those versions, repeat the command with --snapshot NAME --skip-damaged and another archive.\n"
              "The snapshot of a volume also needs --path VOLUME.\n",
              stderr);
    }
    restorable_free(&intact);
}

static void warn_of_snapshot(void *count, const struct kv_at_risk *record)
{
    if (!record->is_snapshot) return;
    notice("warning: the snapshot '%s' has lost data; --snapshot %snames its damaged files",
           text_show(record->name).text, memchr(record->name.p, '/', record->name.n) ? "NAME --path VOLUME " : "");
    ++*(uint64_t *)count;
}

static uint64_t show_damaged_snapshots(struct exporter *e)
{
    struct at_risk lost = {0};
    uint64_t count = 0;
    if (checks_snapshots(e) && e->data.missing && omap_count(e->data.missing)) recover_lost(&e->data, &lost);
    at_risk_each(&lost, warn_of_snapshot, &count);
    at_risk_free(&lost);
    return count;
}

int export_conclude(struct exporter *e)
{
    const struct backup_cmd *cmd = e->cmd;
    uint64_t snapshots = cmd->err == -EINTR ? 0 : show_damaged_snapshots(e);
    if (e->damaged.records.n && cmd->err != -EINTR) explain_damage(e);
    if (cmd->err) return fail(EXIT_FAILED, "%s", cmd->message);
    if (cmd->damaged)
        return fail(EXIT_PARTIAL, "the backup lacks %s%s; keep the directories and your older backups",
                    counted(cmd->damaged, "damaged file", "damaged files").text,
                    e->lacks_changes ? " and the latest changes" : "");
    if (e->lacks_changes) return fail(EXIT_PARTIAL, "the backup lacks the latest changes; keep the directories");
    if (!e->is_fixed_state && e->data.target->config.rescue->lacks_meta)
        return fail(EXIT_PARTIAL, "the backup may lack the latest changes, because `meta` is missing or damaged; check "
                                  "the time of the state, and keep the directories");
    if (e->is_inconsistent)
        return fail(EXIT_PARTIAL, "the backup may lack files, because the tree is inconsistent; keep the directories");
    if (snapshots)
        return fail(EXIT_PARTIAL, "the backup is complete, but %s lost data",
                    counted(snapshots, "snapshot has", "snapshots have").text);
    return EXIT_OK;
}
