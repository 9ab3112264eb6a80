/* backup.c - `quorumfs backup` and `quorumfs restore`. */
#include "admin/hold/hold.h"
#include "admin/client/address.h"
#include "cli/backup/rollback.h"
#include "cli/options.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cli/backup/backup_file.h"
#include "cli/backup/backup_meter.h"
#include "cli/backup/catalog.h"
#include "cli/backup/safeguard.h"
#include "admin/client/scope.h"
#include "admin/client/words.h"
#include "admin/recover/export.h"
#include "daemon/pod/pod.h"
#include "kv/path.h"
#include "util/path.h"
#include "util/text.h"

enum { DEFAULT_TIMEOUT_MS = 30 * 1000, DEFAULT_STALL_MS = 10 * 60 * 1000 };

static const char backup_usage[] =
    "usage: quorumfs backup [-C CLUSTER] [--path DIR] [--snapshot NAME [--since OLDER]] [OPTIONS] FILE\n"
    "       quorumfs backup --from-survivor DIR [--store DIR]... [OPTIONS] FILE\n"
    "       quorumfs backup --verify FILE\n"
    "\n"
    "Writes a consistent snapshot of the tree to a tar archive while the cluster stays in use.\n"
    "A FILE that ends in .zst is compressed, and - means stdout. An existing FILE is replaced\n"
    "when the new backup is complete. With --from-survivor it needs no cluster: it checks and reads\n"
    "the data directories of stopped nodes, and does not change them.\n";

static const char restore_usage[] =
    "usage: quorumfs restore [-C CLUSTER] [--to DIR] [OPTIONS] FILE [INCREMENT...]\n"
    "       quorumfs restore --replace --to VOLUME [--force] [--no-undo] [OPTIONS] FILE [INCREMENT...]\n"
    "\n"
    "Loads a backup or another tar archive into an empty cluster or directory. It needs no mount\n"
    "and never overwrites a file. A FILE of - means stdin. Increments follow in the order of\n"
    "their creation. With --replace, it takes a snapshot of a volume, and then replaces all its files.\n";

struct replacing {
    const struct rollback *rollback;
    struct rollback_restore undo;
    int refusal; /* the exit code of an error that has been printed */
};

struct command {
    const char *name, *spec, *dir, *file, *snapshot, *since;
    struct parsed_line parsed;
    struct catalog *catalog;
    struct export_request export;
    bool quiet, verify;
    bool has_online_option; /* one that --verify cannot use */
    struct scope scope;
    char snapshot_in_path[FS_NAME_MAX + 1];
    char path[PATH_MAX]; /* `dir` as a path in the cluster */
    struct cli_client client;
    struct backup_cmd cmd;
    struct backup_meter meter;
    bool replaces, no_undo;
    struct replacing *replacing; /* NULL without --replace */
};

/* ---- arguments ---- */

#define FIELD(member) OPTION_FIELD(struct command, member)
#define TIMEOUT_HELP  "fail if no data moves to or from the cluster for this long (default 30s; 0: no limit)"

enum { OFFLINE = 1 }; /* the tag of the options that --verify can use */

static const struct option_row backup_options[] = {
    OPTION_CLIENT(FIELD(spec)),
    {"--path DIR", OPTION_PATH, FIELD(dir), "archive only the contents of this directory of the cluster", .once = true},
    {"--timeout TIME", OPTION_TIME, FIELD(cmd.timeout_ms), TIMEOUT_HELP},
    {"--snapshot NAME", OPTION_TEXT, FIELD(snapshot), "archive this named snapshot instead of the current tree",
     .once = true},
    {"--since OLDER", OPTION_TEXT, FIELD(since), "write an increment: only what changed after the snapshot OLDER",
     .once = true},
    {"--stall-timeout TIME", OPTION_TIME, FIELD(cmd.archive.stall_ms),
     "fail if the output accepts nothing for this long (default 10m; 0: no limit)"},
    {"--skip-damaged", OPTION_ON, FIELD(cmd.archive.skip_damaged),
     "leave out and list the files that have lost data; the exit code is then 7"},
    {"--from-survivor DIR", OPTION_CALL, FIELD(export),
     "read this data directory of a stopped node instead of a cluster; repeatable", .call = export_add_survivor},
    {"--store DIR", OPTION_CALL, FIELD(export),
     "with --from-survivor: a data disk that is not at its recorded path; repeatable", .call = export_add_store},
    {"--newest", OPTION_ON, FIELD(export.newest),
     "with --from-survivor: take the newest state, even if an earlier one has all its data"},
    {"--verify", OPTION_ON, FIELD(verify), "check the backup in FILE (- means stdin), without a cluster",
     .tag = OFFLINE},
    {"-q, --quiet", OPTION_ON, FIELD(quiet), "print only errors and warnings", .tag = OFFLINE},
    {0},
};

static const struct option_row restore_options[] = {
    OPTION_CLIENT(FIELD(spec)),
    {"--to DIR", OPTION_PATH, FIELD(dir), "restore into this directory of the cluster, which must be empty or absent",
     .once = true},
    {"--replace", OPTION_ON, FIELD(replaces), "replace all files of the volume DIR, after taking a snapshot of it"},
    {"--force", OPTION_ON, FIELD(cmd.copy.despite_locks),
     "with --replace: continue despite locks, and accept an archive of another path or with damaged files"},
    {"--no-undo", OPTION_ON, FIELD(no_undo),
     "with --replace: take no snapshot, so that a full cluster gets its space back"},
    {"--files-only", OPTION_ON, FIELD(cmd.files_only), "restore volumes as plain directories, and set no quotas"},
    {"--timeout TIME", OPTION_TIME, FIELD(cmd.timeout_ms), TIMEOUT_HELP},
    {"-q, --quiet", OPTION_ON, FIELD(quiet), "print only errors and warnings"},
    {0},
};

static int observe(void *args, const struct option_row *row, const char *word)
{
    struct command *c = args;
    c->has_online_option |= row && row->tag != OFFLINE;
    return 0;
}

static const struct command_line backup_line = {
    .name = "backup", .usage = backup_usage, .options = backup_options, .operands = 1, .observe = observe};
static const struct command_line restore_line = {
    .name = "restore", .usage = restore_usage, .options = restore_options, .operands = OPERANDS_ANY};

static int since_needs_snapshot(const struct command *c)
{
    return usage_error(c->name, "--since needs --snapshot; take one with `quorumfs snapshot create`");
}

static int parse(struct command *c, int argc, char **argv, const struct command_line *line)
{
    *c = (struct command){.name = line->name,
                          .file = "",
                          .cmd = {.timeout_ms = DEFAULT_TIMEOUT_MS, .archive.stall_ms = DEFAULT_STALL_MS}};
    int code = options_parse(line, argc, argv, c, &c->parsed);
    if (code) return code;
    if (!c->parsed.count) return usage_error(c->name, "name the archive FILE, or - for a pipe");
    c->file = c->parsed.operands[0];
    if (!c->export.ndirs && (c->export.nstores || c->export.newest))
        return usage_error(c->name, "--store and --newest need --from-survivor");
    if (c->export.ndirs && (c->spec || c->since || c->verify || c->cmd.timeout_ms != DEFAULT_TIMEOUT_MS))
        return usage_error(c->name, "--from-survivor cannot be combined with -C, --since, --timeout or --verify");
    if (c->replaces && (!c->dir || c->cmd.files_only))
        return usage_error(c->name, "--replace needs --to VOLUME, and cannot be combined with --files-only");
    if (!c->replaces && (c->no_undo || c->cmd.copy.despite_locks))
        return usage_error(c->name, "--force and --no-undo need --replace");
    if (c->export.ndirs) return 0;
    if (c->since && !c->snapshot && !c->dir) return since_needs_snapshot(c);
    if (!c->verify) return scope_parse(&c->scope, c->name, c->spec, c->dir);
    return c->has_online_option ? usage_error(c->name, "--verify works offline and takes no option but --quiet") : 0;
}

/* ---- running a command ---- */

/* `path` still has its part in .snapshots. */
static int find_snapshots(struct command *c, const char *path)
{
    struct backup_cmd *cmd = &c->cmd;
    const struct fs_snapshot *named = NULL;
    int code = catalog_load_for(c->catalog, &c->client, cmd->timeout_ms, c->path);
    c->catalog->scope = &c->scope;
    if (!code && strcmp(c->snapshot, c->snapshot_in_path) != 0)
        code = catalog_resolve(c->catalog, &c->client, cmd->timeout_ms, c->snapshot, &named);
    cmd->snapshot = named;
    if (!code && c->snapshot_in_path[0]) code = catalog_find_at(c->catalog, path, c->snapshot_in_path, &cmd->snapshot);
    if (!code && named && named != cmd->snapshot)
        return usage_error(c->name, "--path is in another snapshot than --snapshot names");
    if (!code && c->since) code = catalog_find(c->catalog, c->since, &cmd->since);
    if (!code && (backup_hold(cmd, cmd->snapshot) || (c->since && backup_hold(cmd, cmd->since))))
        code = catalog_cmd_failed(cmd, &c->client);
    if (code || !c->since || cmd->since->id < cmd->snapshot->id) return code;
    return usage_error(c->name, "--since needs a snapshot that is older than '%s', not '%s'", c->snapshot, c->since);
}

/* A path in .snapshots selects the snapshot. */
static int locate_source(struct command *c, const char *path)
{
    int code = scope_split_snapshot(&c->scope, path, c->snapshot_in_path, c->path);
    if (code) return code;
    if (c->snapshot_in_path[0] && !c->snapshot) c->snapshot = c->snapshot_in_path;
    if (!c->snapshot) return c->since ? since_needs_snapshot(c) : 0;
    return find_snapshots(c, path);
}

static int connect_and_locate(struct command *c, bool restores)
{
    char path[PATH_MAX];
    bool exists = !restores && !c->snapshot && !(c->dir && strstr(c->dir, KV_SNAPSHOTS_NAME));
    const struct hold_name holder = hold_name(c->name);
    cli_client_open(&c->client, &c->scope.cluster, restores ? holder.text : c->name);
    c->cmd.loop = c->client.loop;
    c->cmd.kv = c->client.kv;
    int code = scope_open(&c->scope, &c->client, c->cmd.timeout_ms);
    if (!code)
        code = c->replaces ? scope_target(&c->scope, c->dir, c->path)
                           : scope_directory(&c->scope, c->dir, exists, restores ? c->path : path);
    if (!code) code = restores ? scope_refuse_snapshots(&c->scope, c->path) : locate_source(c, path);
    if (code) cli_client_close(&c->client);
    c->dir = c->path;
    return code;
}

static void print_warning(struct backup_cmd *cmd, const char *text)
{
    backup_meter_erase(&container_of(cmd, struct command, cmd)->meter);
    notice("warning: %s", text);
}

static void print_information(struct backup_cmd *cmd, const char *text)
{
    struct command *c = container_of(cmd, struct command, cmd);
    backup_meter_erase(&c->meter);
    if (!c->quiet) fprintf(stderr, "%s\n", text);
}

static void start_cmd(struct command *c, const char *verb)
{
    if (c->verify) c->cmd.loop = io_loop_new();
    c->cmd.warn = print_warning;
    c->cmd.restore.inform = print_information;
    catalog_cmd_interruptible(&c->cmd);
    if (!c->quiet) backup_meter_start(&c->meter, &c->cmd, verb);
}

static int report_failure(const struct command *c)
{
    int code = c->replacing && c->replacing->refusal ? c->replacing->refusal : catalog_cmd_failed(&c->cmd, &c->client);
    if (c->replaces && c->cmd.changed)
        return fail(code, "the restore is incomplete; repeat it%s", c->replacing->undo.before ? ", or undo it" : "");
    if (c->cmd.changed && getenv("KUBERNETES_SERVICE_HOST") && access(POD_TLS, F_OK) == 0)
        return fail(code, "the restore is incomplete; run `quorumfs pod purge %s --force` before you retry",
                    text_word(c->dir[0] ? c->dir : "/").text);
    return c->cmd.changed ? fail(code,
                                 "the restore is incomplete; empty '%s' in the cluster before you retry, and use "
                                 "`quorumfs volume delete` for any volume in it",
                                 c->dir)
                          : code;
}

static int report_omitted(const struct backup_cmd *cmd)
{
    return fail(EXIT_PARTIAL, "the backup lacks %llu damaged file%s; %s", (unsigned long long)cmd->damaged,
                cmd->damaged == 1 ? "" : "s",
                cmd->archive.skip_damaged ? "keep your older backups, and see `quorumfs scrub --list-damaged`"
                                          : "it was made with --skip-damaged, and is otherwise intact");
}

static int report_omitted_volumes(const struct backup_cmd *cmd)
{
    return fail(
        EXIT_PARTIAL,
        "the backup lacks the files of %s, and is otherwise intact. For a volume with --no-standby, back up the "
        "site that has written its files. For one with --no-scheduled-snapshots, back up the current tree, or "
        "a snapshot from `quorumfs snapshot create`",
        counted(cmd->omitted, "volume", "volumes").text);
}

static int report_unfinished(const struct backup_cmd *cmd)
{
    return fail(EXIT_PARTIAL,
                "the backup may lack files of %s, and is otherwise intact; keep your older backups, and see "
                "`quorumfs volume list`",
                counted(cmd->unfinished, "unfinished volume", "unfinished volumes").text);
}

static void exit_now(void *code) { _exit(*(int *)code); }

static int open_survivors(struct command *c, struct exporter **exporter)
{
    c->export.path = c->dir;
    c->export.snapshot = c->snapshot;
    c->export.file = c->file;
    c->export.quiet = c->quiet;
    return export_open(&c->export, &c->cmd, exporter);
}

static int finish_export(struct command *c, struct exporter *exporter)
{
    backup_meter_stop(&c->meter);
    signal(SIGINT, SIG_DFL); /* The search of the snapshots can take long, and leaves nothing to clean up. */
    signal(SIGTERM, SIG_DFL);
    int code = export_conclude(exporter);
    if (!code && c->cmd.omitted) code = report_omitted_volumes(&c->cmd);
    if (!code && c->cmd.unfinished) code = report_unfinished(&c->cmd);
    if (c->cmd.archive.stuck) _exit(code);
    export_close(exporter);
    return code;
}

static int finish_cmd(struct command *c)
{
    backup_meter_stop(&c->meter);
    int code = c->cmd.err ? report_failure(c) : EXIT_OK;
    if (!code && c->cmd.damaged) code = report_omitted(&c->cmd);
    if (!c->cmd.err && c->cmd.omitted) code = report_omitted_volumes(&c->cmd);
    if (!c->cmd.err && c->cmd.unfinished) code = report_unfinished(&c->cmd);
    if (c->replacing) rollback_restore_end(c->replacing->rollback, &c->replacing->undo);
    if (c->cmd.archive.stuck) {
        kv_client_close(c->cmd.kv, clock_now(io_clock(c->cmd.loop)) + NS_PER_S, exit_now, &code);
        for (;;) io_loop_run(c->cmd.loop);
    }
    if (c->verify)
        io_loop_free(c->cmd.loop);
    else
        cli_client_close(&c->client);
    return code;
}

static bool implies_other_compression(const char *suffix)
{
    static const char *const suffixes[] = {".gz",  ".tgz", ".bz2", ".tbz2", ".xz",
                                           ".txz", ".lz4", ".zip", ".zstd", ".tzst"};
    for (size_t i = 0; suffix && i < sizeof suffixes / sizeof *suffixes; i++)
        if (strcmp(suffix, suffixes[i]) == 0) return true;
    return false;
}

static bool is_other_file(struct io_loop *loop, const char *path)
{
    struct stat st;
    if (stat(path, &st) || !S_ISREG(st.st_mode) || st.st_size == 0) return false;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return true;
    bool archive = backup_may_be_archive(loop, fd);
    close(fd);
    return !archive;
}

/* People take FILE for the thing to back up. Returns 0 or an exit code. */
static int confirm_replacement(const char *path)
{
    char reply[sizeof "yes\n"] = "";
    struct io_loop *loop = io_loop_new();
    bool other = !backup_file_is_stdout(path) && is_other_file(loop, path);
    io_loop_free(loop);
    if (!other) return 0;
    if (isatty(STDIN_FILENO) && isatty(STDERR_FILENO)) {
        fprintf(stderr, "'%s' is not an archive. Replace it? [y/N] ", path);
        if (fgets(reply, sizeof reply, stdin) && rpmatch(reply) == 1) return 0;
    }
    return fail(EXIT_FAILED,
                "'%s' is not an archive, and was left alone; name the archive as FILE, and the directory to save with "
                "--path",
                path);
}

static void warn_if_in_cluster(struct command *c)
{
    char redirected[PATH_MAX] = "", located[PATH_MAX];
    bool standard = backup_file_is_stdout(c->file);
    if (standard && (readlink("/proc/self/fd/1", redirected, sizeof redirected - 1) < 0 || redirected[0] != '/'))
        return;
    if (scope_locate(&c->scope, standard ? redirected : c->file, located) == 0)
        notice("warning: this backup is written into the cluster itself, and would be lost with it; copy it elsewhere");
}

static int write_archive(struct command *c)
{
    struct backup_file file;
    const char *suffix = strrchr(c->file, '.');
    if (strcmp(c->file, "-") == 0 && isatty(STDOUT_FILENO))
        return usage_error(c->name, "stdout is a terminal; redirect it or name a file");
    if (implies_other_compression(suffix))
        return usage_error(c->name, "cannot write %s files; end the name in .zst or .tar, or pipe - to a compressor",
                           suffix);
    struct exporter *exporter = NULL;
    int code = confirm_replacement(c->file);
    if (!code) code = c->export.ndirs ? open_survivors(c, &exporter) : connect_and_locate(c, false);
    const bool is_share = !code && exporter && export_is_share(exporter, c->file);
    if (is_share) code = export_check_share(exporter);
    if (code || is_share) {
        if (exporter) export_close(exporter);
        return code;
    }
    if (!exporter) warn_if_in_cluster(c);
    signal(SIGXFSZ, SIG_IGN);
    int err = backup_file_open(&file, c->file);
    start_cmd(c, "backed up");
    bool compress = suffix && strcmp(suffix, ".zst") == 0;
    if (!err)
        err = exporter ? export_write(exporter, file.fd, compress) : backup_create(&c->cmd, c->dir, file.fd, compress);
    if (!err) err = backup_file_commit(&file);
    if (err) backup_fail(&c->cmd, -EIO, "cannot write '%s': %s", c->file, err_text(err));
    if (c->cmd.archive.stuck) file.fd = -1; /* The blocked thread still uses it. */
    backup_file_close(&file);
    return exporter ? finish_export(c, exporter) : finish_cmd(c);
}

static int open_input(const struct command *c, const char *name, struct backup_input *input)
{
    bool standard = strcmp(name, "-") == 0;
    if (standard && isatty(STDIN_FILENO))
        return usage_error(c->name, "stdin is a terminal; redirect it or name a file");
    *input = (struct backup_input){standard ? dup(STDIN_FILENO) : open(name, O_RDONLY | O_CLOEXEC), name};
    return input->fd < 0 ? fail(EXIT_FAILED, "cannot open '%s': %s", name, strerror(errno)) : 0;
}

static void save_volume(struct backup_cmd *cmd, uint64_t volume, bool is_unfinished)
{
    struct command *c = container_of(cmd, struct command, cmd);
    struct replacing *r = c->replacing;
    backup_meter_erase(&c->meter);
    r->refusal = rollback_restore_begin(r->rollback, volume, is_unfinished, &r->undo);
    if (r->refusal) backup_fail(cmd, -ECANCELED, "nothing has been changed");
    cmd->advice = r->undo.advice;
}

static int run_reading(struct command *c, const struct backup_input *inputs)
{
    start_cmd(c, "restored");
    if (c->verify)
        backup_verify(&c->cmd, inputs[0].fd);
    else
        backup_restore(&c->cmd, inputs, (size_t)c->parsed.count, c->dir);
    return finish_cmd(c);
}

/* Without a snapshot, an interruption would leave neither the files nor the archive. */
static int refuse_archive_inside(struct command *c, const struct backup_input *input)
{
    char link[sizeof "/proc/self/fd/2147483647"], local[PATH_MAX], path[PATH_MAX], live[PATH_MAX];
    char snapshot[FS_NAME_MAX + 1];
    snprintf(link, sizeof link, "/proc/self/fd/%d", input->fd);
    int code = realpath(link, local) ? scope_locate(&c->scope, local, path) : SCOPE_ELSEWHERE;
    if (!code) code = scope_split_snapshot(&c->scope, path, snapshot, live);
    if (code) return code == SCOPE_ELSEWHERE ? 0 : code;
    if (snapshot[0] || !c->path[0] || !path_is_within(path, c->path)) return 0;
    return fail(EXIT_FAILED, "--no-undo would delete the archive %s before it is restored; move it out of the volume",
                text_show(slice_str(path)).text);
}

static int run_replacing(struct command *c, const struct backup_input *inputs)
{
    struct resolver resolver = {.scope = &c->scope, .client = &c->client, .cmd = &c->cmd};
    struct choice volume = {.given = volume.target};
    const struct rollback rollback = {.cluster = c->spec,
                                      .identity = io_identity_path(),
                                      .no_undo = c->no_undo,
                                      .of_volume = true,
                                      .absolute = true,
                                      .choices = &volume,
                                      .count = 1,
                                      .resolver = &resolver};
    struct replacing replacing = {.rollback = &rollback};
    cluster_path_normalize(c->path, volume.target); /* The restore refuses an invalid path. */
    int refusal = safeguard_path(&c->client, c->cmd.timeout_ms, volume.target);
    for (int i = 0; c->no_undo && i < c->parsed.count && !refusal; i++) refusal = refuse_archive_inside(c, &inputs[i]);
    if (refusal) {
        cli_client_close(&c->client);
        return refusal;
    }
    memcpy(volume.path, volume.target, sizeof volume.path);
    c->cmd.restore.before_replacing = save_volume;
    c->cmd.restore.frees_space = c->no_undo;
    c->replacing = &replacing;
    const int code = run_reading(c, inputs);
    c->replacing = NULL;
    free(replacing.undo.advice);
    catalog_free(&replacing.undo.catalog);
    return code;
}

static int read_archive(struct command *c)
{
    size_t count = (size_t)c->parsed.count, opened = 0;
    struct backup_input *inputs = xcalloc(count, sizeof *inputs);
    struct stat st;
    int code = 0;
    while (opened < count && (code = open_input(c, c->parsed.operands[opened], &inputs[opened])) == 0) opened++;
    if (!code && c->no_undo && (fstat(inputs[0].fd, &st) || !S_ISREG(st.st_mode)))
        code = fail(EXIT_FAILED, "--no-undo needs a regular file, because a pipe cannot be verified before the present "
                                 "files are deleted");
    if (!code && !c->verify) code = connect_and_locate(c, true);
    if (!code) code = (c->replaces ? run_replacing : run_reading)(c, inputs);
    while (opened) close(inputs[--opened].fd);
    free(inputs);
    return code;
}

int cmd_backup(int argc, char **argv)
{
    struct command c;
    int code = parse(&c, argc, argv, &backup_line);
    struct catalog catalog = {0};
    c.catalog = &catalog;
    if (!code) code = c.verify ? read_archive(&c) : write_archive(&c);
    catalog_free(&catalog);
    return code;
}

int cmd_restore(int argc, char **argv)
{
    struct command c;
    int code = parse(&c, argc, argv, &restore_line);
    return code ? code : read_archive(&c);
}
