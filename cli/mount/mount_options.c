/* mount_options.c - the table of mount options and its parser. */
#include "cli/mount/mount_options.h"

#include <fnmatch.h>
#include <inttypes.h>
#include <limits.h>
#include <unistd.h>

#include "base/format.h"
#include "util/memory.h"
#include "cli/options.h"

#define DEFAULT_TIMEOUT_MS 30000
#define DEFAULT_WAIT_MS    60000
#define CACHE_SHARE_OF_RAM 8
#define CACHE_DEFAULT_MAX  ((uint64_t)2048 * MIB)
#define CACHE_MIN          ((uint64_t)1 * MIB)
#define BACKGROUND_WAIT_MS 2000

#define FIELD(member)  OPTION_FIELD(struct mount_config, member)
#define OFFSET(member) offsetof(struct mount_config, member)

/* A name is "NAME" or "NAME=PLACEHOLDER". */
static const struct option_row options[] = {
    {"ro", OPTION_ON, FIELD(mount.readonly), "mount read-only"},
    {"rw", OPTION_OFF, FIELD(mount.readonly), "mount read-write (default)"},
    {"noexec", OPTION_ON, FIELD(mount.noexec), "do not allow programs to be executed"},
    {"exec", OPTION_OFF, FIELD(mount.noexec), NULL},
    {"suid", OPTION_ON, FIELD(mount.suid), "honour set-user-id and set-group-id bits (root only)"},
    {"nosuid", OPTION_OFF, FIELD(mount.suid), "ignore those bits (default)"},
    {"dev", OPTION_ON, FIELD(mount.dev), "allow device files to be opened (root only)"},
    {"nodev", OPTION_OFF, FIELD(mount.dev), "refuse to open device files (default)"},
    {"allow_suid", OPTION_ON, FIELD(allowed.suid), "like suid, for callers that drop that word; nosuid overrides it"},
    {"allow_dev", OPTION_ON, FIELD(allowed.dev), "like dev, for callers that drop that word; nodev overrides it"},
    {"nosymfollow", OPTION_ON, FIELD(mount.nosymfollow), "do not follow symbolic links (root only)"},
    {"symfollow", OPTION_OFF, FIELD(mount.nosymfollow), NULL},
    {"sync", OPTION_ON, FIELD(mount.sync), NULL},
    {"async", OPTION_OFF, FIELD(mount.sync), NULL},
    {"dirsync", OPTION_ON, FIELD(mount.dirsync), NULL},
    {"remount", OPTION_ON, FIELD(remount), "change the flags above on an existing mount (root only)"},
    {"subdir=PATH", OPTION_PATH, FIELD(subdir), "show only this directory of the cluster, like CLUSTER:/PATH"},
    {"snapshot=NAME", OPTION_PATH, FIELD(mount.snapshot),
     "show this snapshot, read-only and with the live inode numbers"},
    {"allow_other", OPTION_ON, FIELD(mount.allow_other), "let other users access the mount (default for root)"},
    {"noallow_other", OPTION_OFF, FIELD(mount.allow_other), "restrict the mount to the user who mounted it"},
    {"private", OPTION_OFF, FIELD(mount.allow_other), NULL},
    {"strict", OPTION_ON, FIELD(mount.strict), "bypass all kernel caches; disables MAP_SHARED before Linux 6.6"},
    {"pagecache", OPTION_ON, FIELD(mount.pagecache), "speed up small reads; one that overlaps a write can be torn"},
    {"writeback", OPTION_ON, FIELD(mount.writeback), "let changes return before they are committed; fsync waits"},
    {"nowriteback", OPTION_ON, FIELD(mount.no_writeback), "commit every change at once, also in write-back volumes"},
    {"exclusive", OPTION_ON, FIELD(exclusive), "keep other exclusive mounts off the volume, and end if it is lost"},
    {"inotify", OPTION_ON, FIELD(mount.inotify), "report the changes of other machines to inotify (root only)"},
    {"nodbguard", OPTION_ON, FIELD(mount.no_database_guard),
     "open WAL and LMDB databases that are open on another mount; a write can corrupt them"},
    {"dbguard", OPTION_OFF, FIELD(mount.no_database_guard), NULL},
    {"noparallelwrites", OPTION_ON, FIELD(mount.serial_writes),
     "let O_DIRECT writes to a file take turns, for programs that also map it"},
    {"parallelwrites", OPTION_OFF, FIELD(mount.serial_writes), NULL},
    {"cache=SIZE", OPTION_SIZE, FIELD(mount.cache_bytes),
     "cache memory (default: 1/8 of RAM or of the cgroup's limit, at most 2G); 0: no cache"},
    {"readfrom=NODE", OPTION_CHOICE, FIELD(read_from), "the source of file data: nearest (default) or leader",
     .choices = "nearest leader"},
    {"hard", OPTION_OFF, FIELD(soft), "block while the cluster is unavailable (default)"},
    {"soft", OPTION_ON, FIELD(soft), "fail with ETIMEDOUT while the cluster is unavailable"},
    {"timeout=TIME", OPTION_TIME, FIELD(timeout_ms), "time limit for an operation on a soft mount (default 30s)"},
    {"wait=TIME", OPTION_TIME, FIELD(wait_ms),
     "how long to wait for the cluster (default 60s), and for an exclusive volume"},
    {"nowait", OPTION_ON, FIELD(nowait), "mount at once, and let operations wait for the cluster"},
    {"quickstat", OPTION_ON, FIELD(mount.quickstat), "let stat and df of the mount point return without the cluster"},
    {"noquickstat", OPTION_OFF, FIELD(mount.quickstat), NULL},
    {"bg", OPTION_ON, FIELD(retry_in_background), "after the wait (default 2s), keep trying in the background"},
    {"fg", OPTION_OFF, FIELD(retry_in_background), NULL},
    {"norestart", OPTION_ON, FIELD(norestart), "do not start a new mount process after a crash"},
    {"restart", OPTION_OFF, FIELD(norestart), NULL},
    {"identity=FILE", OPTION_PATH, FIELD(identity), "connect with this TLS identity"},
    {"log=FILE", OPTION_PATH, FIELD(log), "append log messages to FILE"},
    {0},
};

#define OPTION_COUNT (sizeof options / sizeof *options - 1)
_Static_assert(OPTION_COUNT <= 64, "mount_config.given has one bit for each row");

/* Options that need no action, as extended shell patterns. */
static bool needs_no_action(const char *option)
{
    static const char *const patterns[] = {
        /* These are addressed to mount(8) or systemd. */
        "@(defaults|auto|noauto|nofail|_netdev|user|user=*|users|nouser|owner|group|comment=*|[xX]-*|silent|loud)",
        /* These generic flags have no meaning for FUSE. */
        "?(no)@(atime|relatime|strictatime|diratime|lazytime|iversion|mand)",
        /* This is always on. */
        "default_permissions",
    };
    for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++)
        if (fnmatch(patterns[i], option, FNM_EXTMATCH) == 0) return true;
    return false;
}

/* For a remount, mount(8) passes back what the kernel lists for the mount. */
static bool is_listed_by_kernel(const char *option)
{
    return fnmatch("@(user_id|group_id|max_read)=*", option, FNM_EXTMATCH) == 0;
}

static const struct option_row *find_row(const char *option)
{
    size_t length = strcspn(option, "=");
    for (size_t i = 0; i < OPTION_COUNT; i++)
        if (strcspn(options[i].name, "=") == length && strncmp(options[i].name, option, length) == 0)
            return &options[i];
    return NULL;
}

static int refuse_option(const char *option)
{
    struct buf names = {0};
    char hint[64];
    for (size_t i = 0; i < OPTION_COUNT; i++)
        buf_printf(&names, "%.*s ", (int)strcspn(options[i].name, "="), options[i].name);
    options_word_suggestion((const char *)names.p, "", slice_of(option, strcspn(option, "=")), hint, sizeof hint);
    buf_free(&names);
    return usage_error("mount", "-o %s: there is no such option%s", option, hint);
}

static int apply(struct mount_config *config, const char *option, bool sloppy)
{
    const struct option_row *row = find_row(option);
    config->names_user |= fnmatch("user=*", option, 0) == 0;
    if (!row && needs_no_action(option)) return 0;
    if (!row && is_listed_by_kernel(option)) {
        config->remount_only = option;
        return 0;
    }
    if (!row && sloppy) return fail(0, "ignoring the unknown mount option '%s'", option);
    if (!row) return refuse_option(option);
    if (row->field.offset == OFFSET(mount.suid)) config->denied.suid = row->kind == OPTION_OFF;
    if (row->field.offset == OFFSET(mount.dev)) config->denied.dev = row->kind == OPTION_OFF;
    config->given |= UINT64_C(1) << (row - options);
    const char *equals = strchr(option, '=');
    char spelling[64];
    snprintf(spelling, sizeof spelling, "-o %.*s", (int)strcspn(option, "="), option);
    return options_store("mount", spelling, row, config, equals ? equals + 1 : NULL);
}

static uint64_t default_cache_bytes(void)
{
    return max_u64(min_u64(memory_limit() / CACHE_SHARE_OF_RAM, CACHE_DEFAULT_MAX), CACHE_MIN);
}

void mount_config_init(struct mount_config *config)
{
    *config = (struct mount_config){.timeout_ms = DEFAULT_TIMEOUT_MS, .wait_ms = DEFAULT_WAIT_MS};
    config->mount.allow_other = geteuid() == 0;
    config->mount.cache_bytes = default_cache_bytes();
    static const struct cache_allocator huge_pages = {io_huge_alloc, io_huge_free};
    config->mount.cache_blocks = &huge_pages;
}

int mount_config_parse(struct mount_config *config, char *list, bool sloppy)
{
    char *save = NULL;
    for (char *option = strtok_r(list, ",", &save); option; option = strtok_r(NULL, ",", &save)) {
        int code = apply(config, option, sloppy);
        if (code) return code;
    }
    return 0;
}

static bool is_given(const struct mount_config *config, const struct option_row *row)
{
    return (config->given >> (row - options)) & 1;
}

bool mount_config_names_quickstat(const struct mount_config *config)
{
    return is_given(config, find_row("quickstat")) || is_given(config, find_row("noquickstat"));
}

void mount_config_request(struct mount_config *config, struct mount_privileges request)
{
    config->mount.suid = request.suid && !config->denied.suid;
    config->mount.dev = request.dev && !config->denied.dev;
}

/* mount(8) moves nosuid and nodev to the front of the list, so their position cannot decide. */
static bool is_allowed(const char *flag, bool allowed, bool denied)
{
    if (allowed && denied) notice("warning: no%s overrides allow_%s", flag, flag);
    return allowed && !denied;
}

int mount_config_finish(struct mount_config *config)
{
    struct mount_options *o = &config->mount;
    if (config->remount_only && !config->remount)
        return usage_error("mount", "-o %s: this value cannot be set", config->remount_only);
    if (config->timeout_ms == 0) return usage_error("mount", "-o timeout must be greater than 0");
    if (o->cache_bytes && o->cache_bytes < CACHE_MIN)
        return usage_error("mount", "-o cache must be 0 or at least 1M; give the size a unit, as in cache=256M");
    if (o->pagecache && (o->strict || o->cache_bytes == 0))
        return usage_error("mount", "-o pagecache cannot be combined with strict or cache=0; omit one of them");
    if (o->writeback && (o->cache_bytes == 0 || o->sync || o->dirsync || o->no_writeback))
        return usage_error(
            "mount", "-o writeback cannot be combined with cache=0, sync, dirsync or nowriteback; omit one of them");
    if (o->cache_bytes >= memory_limit() && !config->remount)
        notice("warning: -o cache exceeds the %" PRIu64 " MiB that this process may use", memory_limit() / MIB);
    /* Refusing this combination in /etc/fstab could stop a machine from booting. */
    if (is_given(config, find_row("timeout")) && !config->soft && !config->remount)
        notice("warning: -o timeout has no effect without -o soft");
    if (o->snapshot && (strchr(o->snapshot, '/') || strlen(o->snapshot) > FS_NAME_MAX ||
                        fnmatch("?(.).", o->snapshot, FNM_EXTMATCH) == 0))
        return options_bad_value("mount", "-o snapshot", "the name of a snapshot", o->snapshot);
    o->readonly |= o->snapshot != NULL; /* mount(8) passes rw unless it is given ro. */
    o->suid |= is_allowed("suid", config->allowed.suid, config->denied.suid);
    o->dev |= is_allowed("dev", config->allowed.dev, config->denied.dev);
    if (geteuid() != 0 && (o->suid || o->dev || o->nosymfollow))
        return usage_error("mount", "only root can use the options suid, dev and nosymfollow");
    if (o->inotify && (o->readonly || geteuid() != 0))
        return usage_error("mount", "-o inotify needs a writable mount made by root; for read-only access, add a "
                                    "read-only bind mount");
    if (config->nowait && (config->retry_in_background || is_given(config, find_row("wait"))))
        return usage_error("mount", "-o nowait cannot be combined with wait or bg; omit one of them");
    if (config->exclusive && (config->nowait || o->snapshot))
        return usage_error("mount", "-o exclusive cannot be combined with nowait or snapshot; omit one of them");
    if (is_given(config, find_row("wait"))) config->holder_wait_ms = config->wait_ms;
    if (config->retry_in_background && !is_given(config, find_row("wait"))) config->wait_ms = BACKGROUND_WAIT_MS;
    o->soft_timeout_ms = config->soft ? config->timeout_ms : 0;
    return 0;
}

/* A remount changes the kernel's flags and quickstat. It has no use for the options that only control the start. */
static bool is_fixed(const struct option_row *row)
{
    static const size_t others[] = {OFFSET(mount.readonly), OFFSET(mount.noexec),      OFFSET(mount.suid),
                                    OFFSET(mount.dev),      OFFSET(mount.nosymfollow), OFFSET(mount.sync),
                                    OFFSET(remount),        OFFSET(wait_ms),           OFFSET(retry_in_background),
                                    OFFSET(allowed.suid),   OFFSET(allowed.dev),       OFFSET(nowait),
                                    OFFSET(mount.quickstat)};
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        if (row->field.offset == others[i]) return false;
    return true;
}

/* Formats "\nNAME VALUE\n". The first newline lets a search match whole lines only. */
static void describe(const struct mount_config *config, const struct option_row *row, char line[PATH_MAX])
{
    const void *field = (const char *)config + row->field.offset;
    int length = (int)strcspn(row->name, "=");
    if (row->kind == OPTION_PATH) {
        const char *path = *(const char *const *)field;
        snprintf(line, PATH_MAX, "\n%.*s %s\n", length, row->name, path ? path : "");
    } else if (row->kind == OPTION_ON || row->kind == OPTION_OFF) {
        snprintf(line, PATH_MAX, "\n%.*s %d\n", length, row->name, *(const bool *)field == (row->kind == OPTION_ON));
    } else {
        snprintf(line, PATH_MAX, "\n%.*s %" PRIu64 "\n", length, row->name, *(const uint64_t *)field);
    }
}

void mount_config_fixed(const struct mount_config *config, struct buf *out)
{
    char line[PATH_MAX];
    for (size_t i = 0; i < OPTION_COUNT; i++) {
        describe(config, &options[i], line);
        if (is_fixed(&options[i])) buf_append(out, line + 1, strlen(line + 1));
    }
}

int mount_config_check_remount(const struct mount_config *config, const char *running)
{
    char line[PATH_MAX];
    for (const struct option_row *row = options; row < options + OPTION_COUNT; row++) {
        if (!is_given(config, row) || !is_fixed(row)) continue;
        describe(config, row, line);
        if (!running)
            notice("warning: a remount leaves -o %s unchanged", row->name);
        else if (!strstr(running, line))
            return fail(EXIT_FAILED, "a remount cannot change -o %s; unmount and mount again", row->name);
    }
    return 0;
}

void mount_config_help(void)
{
    puts("\nMount options:");
    options_help_rows(options);
}
