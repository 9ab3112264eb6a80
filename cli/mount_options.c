/* mount_options.c - the table of mount options and its parser. */
#include "cli/mount_options.h"

#include <fnmatch.h>
#include <unistd.h>

#include "cli/cli.h"

#define DEFAULT_TIMEOUT_MS 30000
#define DEFAULT_WAIT_MS    60000

/* How an option is stored. The comments give the type of the field. */
enum option_kind {
    OPTION_ON,   /* bool */
    OPTION_OFF,  /* bool */
    OPTION_TIME, /* uint64_t, in milliseconds */
    OPTION_SIZE, /* uint64_t, in bytes */
    OPTION_PATH, /* const char * */
};

struct option_row {
    const char *name; /* "NAME" or "NAME=PLACEHOLDER" */
    enum option_kind kind;
    size_t offset;
    const char *help; /* NULL for an alias, or for the opposite of a documented option */
};

#define FIELD(member) offsetof(struct mount_config, member)

static const struct option_row options[] = {
    {"ro", OPTION_ON, FIELD(mount.readonly), "mount read-only"},
    {"rw", OPTION_OFF, FIELD(mount.readonly), "mount read-write (default)"},
    {"noexec", OPTION_ON, FIELD(mount.noexec), "do not allow programs to be executed"},
    {"exec", OPTION_OFF, FIELD(mount.noexec), NULL},
    {"allow_other", OPTION_ON, FIELD(mount.allow_other), "let other users access the mount (default for root)"},
    {"noallow_other", OPTION_OFF, FIELD(mount.allow_other), "restrict the mount to the user who mounted it"},
    {"private", OPTION_OFF, FIELD(mount.allow_other), NULL},
    {"hard", OPTION_OFF, FIELD(soft), "block while the cluster is unavailable (default)"},
    {"soft", OPTION_ON, FIELD(soft), "fail with ETIMEDOUT while the cluster is unavailable"},
    {"timeout=TIME", OPTION_TIME, FIELD(timeout_ms), "time limit for an operation on a soft mount (default 30s)"},
    {"wait=TIME", OPTION_TIME, FIELD(wait_ms), "how long to wait for the cluster when mounting (default 60s)"},
    {"log=FILE", OPTION_PATH, FIELD(log), "append log messages to FILE"},
};

#define OPTION_COUNT (sizeof options / sizeof *options)

/* Options that mount(8) passes on although they need no action from the helper. */
static bool needs_no_action(const char *option)
{
    static const char *const patterns[] = {"defaults", "auto",       "noauto", "nofail", "_netdev",  "user",
                                           "user=*",   "users",      "nouser", "owner",  "group",    "comment=*",
                                           "[xX]-*",   "silent",     "loud",   "*atime", "lazytime", "nolazytime",
                                           "iversion", "noiversion", "mand",   "nomand", "suid",     "nosuid",
                                           "dev",      "nodev",      "sync",   "async",  "dirsync"};
    for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++)
        if (fnmatch(patterns[i], option, 0) == 0) return true;
    return false;
}

static const struct option_row *find_row(const char *option)
{
    size_t length = strcspn(option, "=");
    for (size_t i = 0; i < OPTION_COUNT; i++)
        if (strcspn(options[i].name, "=") == length && strncmp(options[i].name, option, length) == 0)
            return &options[i];
    return NULL;
}

/* Returns NULL, or a description of what the option expects. `value` is NULL if there was no "=". */
static const char *store(struct mount_config *config, const struct option_row *row, const char *value)
{
    void *field = (char *)config + row->offset;
    switch (row->kind) {
    case OPTION_ON:
    case OPTION_OFF:
        *(bool *)field = row->kind == OPTION_ON;
        return value ? "no value" : NULL;
    case OPTION_TIME:
        return value && parse_ms(value, field) ? NULL : "a time such as 500ms, 30s or 2m";
    case OPTION_SIZE:
        return value && parse_bytes(value, field) ? NULL : "a size such as 64M or 1G";
    case OPTION_PATH:
        *(const char **)field = value;
        return value && *value ? NULL : "a file name";
    }
    return NULL;
}

static int apply(struct mount_config *config, const char *option, bool sloppy)
{
    const struct option_row *row = find_row(option);
    if (!row && needs_no_action(option)) return 0;
    if (!row && sloppy) return fail(0, "ignoring the unknown mount option '%s'", option);
    if (!row) return usage_error("mount", "-o %s: there is no such option", option);
    const char *equals = strchr(option, '=');
    const char *expected = store(config, row, equals ? equals + 1 : NULL);
    return expected ? usage_error("mount", "-o %s: this option takes %s", option, expected) : 0;
}

void mount_config_init(struct mount_config *config)
{
    *config = (struct mount_config){.timeout_ms = DEFAULT_TIMEOUT_MS, .wait_ms = DEFAULT_WAIT_MS};
    config->mount.allow_other = geteuid() == 0;
}

int mount_config_parse(struct mount_config *config, char *list, bool sloppy)
{
    char *save = NULL;
    for (char *option = strtok_r(list, ",", &save); option; option = strtok_r(NULL, ",", &save)) {
        int code = apply(config, option, sloppy);
        if (code) return code;
    }
    if (config->timeout_ms == 0) return usage_error("mount", "-o timeout must be greater than 0");
    config->mount.soft_timeout_ms = config->soft ? config->timeout_ms : 0;
    return 0;
}

void mount_config_help(FILE *to)
{
    for (size_t i = 0; i < OPTION_COUNT; i++)
        if (options[i].help) fprintf(to, "  %-16s %s\n", options[i].name, options[i].help);
}
