/* undelete.c - `quorumfs undelete`: restores a file or tree from a snapshot. */
#include "cli/options.h"

#include <inttypes.h>
#include <sys/stat.h>

#include "cli/backup/catalog.h"
#include "cli/kv.h"
#include "cli/scope.h"

enum { DEFAULT_TIMEOUT_MS = 30 * 1000 };

static const char usage[] =
    "usage: quorumfs undelete [-C CLUSTER] [--from NAME] [--to PATH] PATH\n"
    "       quorumfs undelete [-C CLUSTER] --list PATH\n"
    "\n"
    "Restores a file or tree from the newest snapshot that has it. It never overwrites: a directory\n"
    "that still exists gets only the entries that it lacks. PATH is in a mount or in the cluster.\n";

struct command {
    const char *spec, *from, *to;
    bool list;
    char path[PATH_MAX], target[PATH_MAX]; /* in the cluster */
    struct scope scope;
    struct cli_client client;
    struct catalog catalog;
    struct backup_job job;
};

#define FIELD(member) OPTION_FIELD(struct command, member)

static const struct option_row options[] = {
    OPTION_CLUSTER(FIELD(spec)),
    OPTION_IDENTITY,
    {"--list", OPTION_ON, FIELD(list), "show the distinct versions, each with the newest snapshot that has it"},
    {"--from NAME", OPTION_TEXT, FIELD(from), "restore from this snapshot", .once = true},
    {"--to PATH", OPTION_PATH, FIELD(to), "restore under this path instead", .once = true},
    {"--timeout TIME", OPTION_TIME, FIELD(job.timeout_ms),
     "how long to wait for each reply of the cluster (default 30s)"},
    {0},
};

static const struct command_line command_line = {.name = "undelete", .usage = usage, .options = options, .operands = 1};

/* Unlike a key, a relative path inside a mount starts at the current directory, as it did for rm. */
static int locate(struct command *c, const char *given, char out[PATH_MAX])
{
    int code = scope_locate(&c->scope, given, out);
    if (code == 0 && !out[0]) memcpy(out, "/", sizeof "/");
    return code == SCOPE_ELSEWHERE ? scope_directory(&c->scope, given, false, out) : code;
}

static int not_found(const struct command *c)
{
    if (c->job.err) return catalog_job_failed(&c->job, &c->client);
    if (c->from)
        return fail(EXIT_ABSENT, "the snapshot '%s' does not have %s; see `quorumfs undelete --list`", c->from,
                    c->path);
    if (c->catalog.count == 0)
        return fail(EXIT_ABSENT, "the cluster has no snapshots; `quorumfs snapshot schedule` takes them regularly");
    return fail(EXIT_ABSENT, "no snapshot has %s; check the path with `ls .snapshots/*` at the root of a mount",
                c->path);
}

/* The attributes of a directory say nothing about the tree below it, so each snapshot counts as a version. */
static bool is_same_version(const struct fs_attr *a, const struct fs_attr *b)
{
    return !S_ISDIR(a->mode) && a->ino == b->ino && a->version == b->version;
}

static int list_versions(struct command *c)
{
    char taken[IO_DATE_MAX], modified[IO_DATE_MAX];
    struct fs_attr attr, shown = {0};
    for (size_t i = c->catalog.count; i-- > 0 && !c->job.err;) {
        const struct fs_snapshot *s = &c->catalog.snapshots[i];
        if (backup_find(&c->job, s, c->path, &attr) || is_same_version(&attr, &shown)) continue;
        if (!shown.ino)
            printf("%-23s  %-23s  %12s  SNAPSHOT\n", "TAKEN", "MODIFIED", S_ISDIR(attr.mode) ? "ENTRIES" : "BYTES");
        printf("%-23s  %-23s  %12" PRIu64 "  %.*s\n", io_date(s->time / (int64_t)NS_PER_S, taken),
               io_date(attr.mtime / (int64_t)NS_PER_S, modified), attr.size, (int)s->name.n, (const char *)s->name.p);
        shown = attr;
    }
    return shown.ino && !c->job.err ? 0 : not_found(c);
}

static int choose_snapshot(struct command *c)
{
    struct fs_attr attr;
    const struct fs_snapshot *named = NULL;
    if (c->from && catalog_find(&c->catalog, c->from, &named)) return EXIT_FAILED;
    for (size_t i = c->catalog.count; i-- > 0 && !c->job.err;) {
        const struct fs_snapshot *s = c->job.snapshot = &c->catalog.snapshots[i];
        if ((!named || s == named) && backup_find(&c->job, s, c->path, &attr) == 0) return 0;
    }
    return not_found(c);
}

static int restore(struct command *c)
{
    const struct backup_job *job = &c->job;
    int code = choose_snapshot(c);
    if (code) return code;
    catalog_job_interruptible(&c->job);
    if (backup_undelete(&c->job, c->path, c->target)) {
        code = catalog_job_failed(job, &c->client);
        return job->changed ? fail(code, "%s is incomplete; remove what was restored, or retry with --to", c->target)
                            : code;
    }
    struct slice name = job->snapshot->name;
    if (job->progress.entries == 0)
        return fail(EXIT_FAILED, "%s exists and lacks nothing that the snapshot '%.*s' has; use --list, --from or --to",
                    c->target, (int)name.n, (const char *)name.p);
    printf("restored %s from the snapshot '%.*s': %" PRIu64 " %s", c->target, (int)name.n, (const char *)name.p,
           job->progress.entries, job->progress.entries == 1 ? "entry" : "entries");
    if (job->kept) printf("; left %" PRIu64 " existing %s alone", job->kept, job->kept == 1 ? "entry" : "entries");
    putchar('\n');
    return 0;
}

static void print_warning(struct backup_job *job, const char *text) { fail(0, "warning: %s", text); }

int cmd_undelete(int argc, char **argv)
{
    struct command c = {.job = {.timeout_ms = DEFAULT_TIMEOUT_MS, .warn = print_warning}};
    struct parsed_line parsed;
    int code = options_parse(&command_line, argc, argv, &c, &parsed);
    if (code) return code;
    if (!parsed.count || !parsed.operands[0][0]) return usage_error("undelete", "name the PATH to restore");
    if (c.list && (c.from || c.to)) return usage_error("undelete", "--list cannot be combined with --from or --to");
    code = scope_parse(&c.scope, "undelete", c.spec, parsed.operands[0]);
    if (code) return code;
    cli_client_open(&c.client, &c.scope.cluster, "undelete");
    c.job.loop = c.client.loop;
    c.job.kv = c.client.kv;
    code = scope_open(&c.scope, &c.client, c.job.timeout_ms);
    if (!code) code = locate(&c, parsed.operands[0], c.path);
    if (!code) code = locate(&c, c.to ? c.to : parsed.operands[0], c.target);
    if (!code) code = catalog_load(&c.catalog, &c.client, c.job.timeout_ms, 0);
    if (!code) code = c.list ? list_versions(&c) : restore(&c);
    cli_client_close(&c.client);
    catalog_free(&c.catalog);
    return code ? code : kv_flush();
}
