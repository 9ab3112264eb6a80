/* backup.c - `quorumfs backup` and `quorumfs restore`. */
#include "cli/cli.h"

#include <fcntl.h>
#include <getopt.h>
#include <unistd.h>

#include "cli/backup/backup_file.h"
#include "cli/backup/backup_meter.h"

enum { DEFAULT_TIMEOUT_MS = 30 * 1000, DEFAULT_STALL_MS = 10 * 60 * 1000 };

#define COMMON_HELP                                                                                                    \
    "  -C, --cluster CLUSTER  a directory created by `quorumfs up`, or a list of node addresses\n"                     \
    "  --timeout TIME         how long to wait for each reply of the cluster (default 30s; 0: no limit)\n"             \
    "  -q, --quiet            print only errors\n"

static const char backup_help[] =
    "usage: quorumfs backup [-C CLUSTER] [--path DIR] [OPTIONS] FILE\n"
    "       quorumfs backup --verify FILE\n"
    "\n"
    "Writes a consistent snapshot of the tree to a tar archive while the cluster stays in use.\n"
    "A FILE that ends in .zst is compressed, and - means stdout. An existing FILE is replaced\n"
    "when the new backup is complete.\n"
    "\n" COMMON_HELP "  --path DIR             archive only the contents of this directory of the cluster\n"
    "  --stall-timeout TIME   fail if the output accepts nothing for this long (default 10m; 0: no limit)\n"
    "  --verify               check the backup in FILE (- means stdin), without a cluster\n";

static const char restore_help[] =
    "usage: quorumfs restore [-C CLUSTER] [--to DIR] [OPTIONS] FILE\n"
    "\n"
    "Loads a backup or another tar archive into an empty cluster or directory. It needs no mount\n"
    "and never overwrites a file. A FILE of - means stdin.\n"
    "\n" COMMON_HELP
    "  --to DIR               restore into this directory of the cluster, which must be empty or absent\n";

struct command {
    const char *name, *spec, *dir, *file;
    bool help, quiet, verify;
    bool has_online_option; /* one that --verify cannot use */
    struct cluster cluster;
    struct cli_client client;
    struct backup_job job;
    struct backup_meter meter;
};

/* ---- arguments ---- */

static int take_option(struct command *c, int option)
{
    c->has_online_option |= option != 'q' && option != 'v';
    switch (option) {
    case 'C':
        c->spec = optarg;
        return 0;
    case 'd':
        if (c->dir || !optarg[0]) return usage_error(c->name, "name exactly one directory of the cluster");
        c->dir = optarg;
        return 0;
    case 't':
    case 's':
        if (parse_ms(optarg, option == 't' ? &c->job.timeout_ms : &c->job.stall_ms)) return 0;
        return usage_error(c->name, "a timeout needs a time such as 10s, not '%s'", optarg);
    case 'q':
        c->quiet = true;
        return 0;
    case 'v':
        c->verify = true;
        return 0;
    case 'h':
        c->help = true;
        return 0;
    default:
        return usage_option(c->name);
    }
}

static int parse(struct command *c, int argc, char **argv, const struct option *options)
{
    *c = (struct command){
        .name = argv[0], .file = "", .job = {.timeout_ms = DEFAULT_TIMEOUT_MS, .stall_ms = DEFAULT_STALL_MS}};
    for (int option; (option = getopt_long(argc, argv, "C:qh", options, NULL)) != -1;) {
        int code = take_option(c, option);
        if (code || c->help) return code;
    }
    if (optind == argc) return usage_error(c->name, "name the archive FILE, or - for a pipe");
    if (optind + 1 < argc) return usage_error(c->name, "unexpected argument '%s'", argv[optind + 1]);
    c->file = argv[optind];
    if (!c->dir) c->dir = "/";
    if (!c->verify) return cluster_parse(c->name, c->spec, &c->cluster);
    return c->has_online_option ? usage_error(c->name, "--verify works offline and takes no option but --quiet") : 0;
}

/* ---- running a job ---- */

static void on_signal(void *job, int signum) { backup_fail(job, -EINTR, "interrupted by SIG%s", sigabbrev_np(signum)); }

static void start_job(struct command *c, const char *verb)
{
    if (!c->verify) cli_client_open(&c->client, &c->cluster, c->name);
    c->job.loop = c->verify ? io_loop_new() : c->client.loop;
    c->job.kv = c->client.kv;
    io_on_signal(c->job.loop, SIGINT, on_signal, &c->job);
    io_on_signal(c->job.loop, SIGTERM, on_signal, &c->job);
    if (!c->quiet) backup_meter_start(&c->meter, &c->job, verb);
}

static int report_failure(const struct command *c)
{
    const struct backup_job *job = &c->job;
    int rejected = job->kv ? kv_client_rejected(job->kv) : 0;
    if (rejected) return fail(EXIT_FAILED, "cannot connect to the cluster: %s", err_text(rejected));
    fail(EXIT_FAILED, "%s", job->message);
    if (job->changed)
        fail(EXIT_FAILED, "the restore is incomplete; empty '%s' in the cluster before you retry", c->dir);
    if (job->err != -ETIMEDOUT) return EXIT_FAILED;
    cli_print_refusal(&c->client);
    return fail(EXIT_UNREACHABLE, "the cluster did not respond; check it with `quorumfs status`");
}

static void exit_now(void *code) { _exit(*(int *)code); }

static int finish_job(struct command *c)
{
    backup_meter_stop(&c->meter);
    int code = c->job.err ? report_failure(c) : EXIT_OK;
    if (c->job.stuck) {
        kv_client_close(c->job.kv, clock_now(io_clock(c->job.loop)) + NS_PER_S, exit_now, &code);
        for (;;) io_loop_run(c->job.loop);
    }
    if (c->verify)
        io_loop_free(c->job.loop);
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

static int write_archive(struct command *c)
{
    struct backup_file file;
    const char *suffix = strrchr(c->file, '.');
    if (strcmp(c->file, "-") == 0 && isatty(STDOUT_FILENO))
        return usage_error(c->name, "stdout is a terminal; redirect it or name a file");
    if (implies_other_compression(suffix))
        return usage_error(c->name, "cannot write %s files; end the name in .zst or .tar, or pipe - to a compressor",
                           suffix);
    signal(SIGXFSZ, SIG_IGN);
    int err = backup_file_open(&file, c->file);
    start_job(c, "backed up");
    if (!err) err = backup_create(&c->job, c->dir, file.fd, suffix && strcmp(suffix, ".zst") == 0);
    if (!err) err = backup_file_commit(&file);
    if (err) backup_fail(&c->job, -EIO, "cannot write '%s': %s", c->file, err_text(err));
    if (c->job.stuck) file.fd = -1; /* The blocked thread still uses it. */
    backup_file_close(&file);
    return finish_job(c);
}

static int read_archive(struct command *c)
{
    bool standard = strcmp(c->file, "-") == 0;
    if (standard && isatty(STDIN_FILENO))
        return usage_error(c->name, "stdin is a terminal; redirect it or name a file");
    int fd = standard ? dup(STDIN_FILENO) : open(c->file, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return fail(EXIT_FAILED, "cannot open '%s': %s", c->file, strerror(errno));
    start_job(c, "restored");
    if (c->verify)
        backup_verify(&c->job, fd);
    else
        backup_restore(&c->job, fd, c->dir);
    close(fd);
    return finish_job(c);
}

int cmd_backup(int argc, char **argv)
{
    static const struct option options[] = {{"cluster", required_argument, NULL, 'C'},
                                            {"dir", required_argument, NULL, 'C'},
                                            {"path", required_argument, NULL, 'd'},
                                            {"timeout", required_argument, NULL, 't'},
                                            {"stall-timeout", required_argument, NULL, 's'},
                                            {"verify", no_argument, NULL, 'v'},
                                            {"quiet", no_argument, NULL, 'q'},
                                            {"help", no_argument, NULL, 'h'},
                                            {0}};
    struct command c;
    int code = parse(&c, argc, argv, options);
    if (c.help) fputs(backup_help, stdout);
    if (code || c.help) return code;
    return c.verify ? read_archive(&c) : write_archive(&c);
}

int cmd_restore(int argc, char **argv)
{
    static const struct option options[] = {{"cluster", required_argument, NULL, 'C'},
                                            {"dir", required_argument, NULL, 'C'},
                                            {"to", required_argument, NULL, 'd'},
                                            {"timeout", required_argument, NULL, 't'},
                                            {"quiet", no_argument, NULL, 'q'},
                                            {"help", no_argument, NULL, 'h'},
                                            {0}};
    struct command c;
    int code = parse(&c, argc, argv, options);
    if (c.help) fputs(restore_help, stdout);
    return code || c.help ? code : read_archive(&c);
}
