/* quota.c - `quorumfs quota`: sets and shows the limits of users and groups. */
#include <grp.h>
#include <jansson.h>
#include <linux/limits.h>
#include <poll.h>
#include <pwd.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "admin/client/quotas.h"
#include "admin/client/scope.h"
#include "admin/client/volumes.h"
#include "cli/kv.h"
#include "cli/names.h"
#include "cli/options.h"
#include "mount/ops/ops_quota.h"
#include "util/text.h"
#include "util/mounts.h"

#define VERBS "show set unset list"

enum { TIMEOUT_MS = 30000, SURVEY_POLL_MS = 100, SURVEY_POLLS = 100 };
enum verb { SHOW, SET, UNSET, LIST };

static const char usage[] =
    "usage: quorumfs quota [PATH] [--json]\n"
    "       quorumfs quota set USER|--group GROUP|--default [--size SIZE] [--files N] [--retained SIZE]\n"
    "       quorumfs quota unset USER|--group GROUP|--default\n"
    "       quorumfs quota list [--json]\n"
    "\n"
    "A quota limits what a user or group owns in the whole cluster; `quorumfs volume` limits a\n"
    "directory. Without a subcommand, this shows your own use and limits through the mount that\n"
    "holds PATH, which needs no privileges.\n"
    "\n"
    "  set     change the limits that are given\n"
    "  unset   remove the limits that were set; a user returns to the default\n"
    "  list    show the use and the limits of all volumes, users and groups\n";

struct args {
    const char *spec, *group, *operand;
    struct fs_limits limit;
    uint64_t timeout_ms;
    bool is_default, json;
    struct cli_client client;
};

#define FIELD(member) OPTION_FIELD(struct args, member)

static const struct option_row options[] = {
    {"--group GROUP", OPTION_TEXT, FIELD(group), "change a group, given by name or number", .verbs = "set unset",
     .once = true},
    {"--default", OPTION_ON, FIELD(is_default), "change the default for all users but root", .verbs = "set unset"},
    {"--size SIZE", OPTION_SIZE, FIELD(limit.bytes), "the limit on data and attributes, such as 200G; 0 means none",
     .max = FS_SIZE_MAX, .verbs = "set"},
    {"--files N", OPTION_NUMBER, FIELD(limit.files), "the limit on files, directories and hard links; 0 means none",
     .max = FS_SIZE_MAX, .verbs = "set"},
    {"--retained SIZE", OPTION_SIZE, FIELD(limit.retained),
     "the limit on old data in snapshots while the cluster is 80% full (default: the size); 0 means none",
     .max = FS_SIZE_MAX, .verbs = "set"},
    {"--json", OPTION_ON, FIELD(json), "print one JSON object", .verbs = "show list"},
    OPTION_CLUSTER_ROWS(FIELD(spec), .verbs = "set unset list"),
    OPTION_IDENTITY,
    {"--timeout TIME", OPTION_TIME, FIELD(timeout_ms), "how long to wait for each reply of the cluster (default 30s)",
     .verbs = "set unset list"},
    {0},
};

static const struct command_line command_line = {.name = "quota", .usage = usage, .options = options, .operands = 2};

static int failed(int err, const char *action)
{
    return fail(err == -ETIMEDOUT ? EXIT_UNREACHABLE : EXIT_FAILED, "cannot %s: %s", action, volumes_explain(err));
}

/* ---- tables and JSON ---- */

#define COLUMNS "%8s  %8s  %10s  %10s  %8s  %12s  %s"

static bool has_use(uint64_t account, uint64_t state)
{
    return account < FS_DEFAULT_ACCOUNT || (account > FS_DEFAULT_ACCOUNT && state & KV_QUOTA_ENABLED);
}

static struct words size_cell(uint64_t bytes, bool known)
{
    struct words cell = {"-"};
    if (known) size_text(bytes, cell.text);
    return cell;
}

static struct words number_cell(uint64_t value, bool known)
{
    return shown_number((struct status_number){.known = known, .value = value});
}

static void print_row(const struct kv_quota *entry, uint64_t state)
{
    const struct fs_account *a = &entry->account;
    bool known = has_use(a->id, state), is_default = a->id == FS_DEFAULT_ACCOUNT;
    struct buf name = {0};
    printf(COLUMNS " ", size_cell(a->used.bytes, known).text, size_cell(a->limit.bytes, a->limit.bytes).text,
           number_cell(a->used.files, known).text, number_cell(a->limit.files, a->limit.files).text,
           size_cell(entry->retained, !is_default).text, size_cell(a->limit.retained, a->limit.retained).text,
           fs_account_kind_name(a->id));
    name_print(is_default ? slice_str("for users") : name_of_account(a->id, entry->key, &name), 0);
    if (a->limit.given & FS_LIMIT_EXEMPT) fputs("  (no user quotas)", stdout);
    puts(entry->refused ? "  (cannot write: snapshots retain too much)" : "");
    buf_free(&name);
}

/* `entries` and `state` are the DATA and OFF of kv/proto/quota.h. */
static void print_table(struct slice entries, uint64_t state)
{
    struct kv_quota entry;
    printf(COLUMNS "\n", "USED", "SIZE", "FILES", "MAX-FILES", "RETAINED", "MAX-RETAINED", "ACCOUNT");
    for (struct reader in = reader_of(entries); kv_quota_next(&in, &entry);) print_row(&entry, state);
    if (state & KV_QUOTA_CONFINED)
        puts("This mount is confined to a volume, so it cannot show users and groups.");
    else if (!(state & KV_QUOTA_ENABLED))
        puts("No user or group has a quota. Their use is counted from the first `quorumfs quota set`.");
    else if (state & KV_QUOTA_COUNTING)
        puts("The existing files are still being counted, so the use may be higher.");
    if (state & KV_QUOTA_SURVEYING) puts("The snapshots are still being examined, so RETAINED may be out of date.");
}

static json_t *number_json(uint64_t value, bool known) { return known ? json_integer((json_int_t)value) : json_null(); }

static json_t *row_json(const struct kv_quota *entry, uint64_t state)
{
    const struct fs_account *a = &entry->account;
    bool known = has_use(a->id, state), is_default = a->id == FS_DEFAULT_ACCOUNT;
    struct buf name = {0};
    name_of_account(a->id, entry->key, &name);
    json_t *text = json_stringn((const char *)name.p, name.n);
    char *coded = text ? NULL : base64_of(buf_slice(&name));
    json_t *row = json_pack("{ss so}", "kind", fs_account_kind_name(a->id), text ? "name" : "name_base64",
                            text ? text : json_string(coded));
    json_object_set_new(row, "id", number_json(fs_account_number(a->id), !is_default));
    json_object_set_new(row, "bytes", number_json(a->used.bytes, known));
    json_object_set_new(row, "max_bytes", number_json(a->limit.bytes, a->limit.bytes));
    json_object_set_new(row, "files", number_json(a->used.files, known));
    json_object_set_new(row, "max_files", number_json(a->limit.files, a->limit.files));
    json_object_set_new(row, "unlinked_bytes", number_json(a->unlinked.bytes, known));
    json_object_set_new(row, "retained_bytes", number_json(entry->retained, !is_default));
    json_object_set_new(row, "max_retained_bytes", number_json(a->limit.retained, a->limit.retained));
    json_object_set_new(row, "writes_refused", json_boolean(entry->refused));
    if (fs_account_kind(a->id) == FS_ACCOUNT_VOLUME)
        json_object_set_new(row, "user_quotas", json_boolean(!(a->limit.given & FS_LIMIT_EXEMPT)));
    else
        json_object_set_new(row, "own_limits", json_boolean(a->limit.given));
    free(coded);
    buf_free(&name);
    return row;
}

static void print_json(struct slice entries, uint64_t state)
{
    struct kv_quota entry;
    json_t *rows = json_array();
    for (struct reader in = reader_of(entries); kv_quota_next(&in, &entry);)
        json_array_append_new(rows, row_json(&entry, state));
    put_json(json_pack("{sb sb so}", "enabled", (state & KV_QUOTA_ENABLED) != 0, "complete",
                       !(state & (KV_QUOTA_COUNTING | KV_QUOTA_SURVEYING)), "accounts", rows),
             JSON_INDENT(2));
}

/* ---- showing ---- */

/* Appends entries, and returns 0 or an exit code. */
typedef int fetch_fn(struct args *a, struct buf *entries, uint64_t *state);

static int fetch_all(struct args *a, struct buf *entries, uint64_t *state)
{
    int err = quotas_fetch(&a->client, a->timeout_ms, entries, state);
    if (err == -EACCES)
        return fail(EXIT_FAILED, "an identity that is confined to a volume cannot list the quotas; `quorumfs quota "
                                 "MOUNTPOINT` shows that volume");
    return err ? failed(err, "list the quotas") : 0;
}

/* The cluster names a volume only to a user who may list all directories above it. Others get the part of their own
 * path that leads to it. */
static struct slice find_volume(const char *operand, uint64_t volume, char rest[PATH_MAX])
{
    char path[PATH_MAX];
    struct mount_entry mount;
    struct stat st;
    for (bool ok = realpath(operand, path); ok && mount_table_locate(path, &mount, rest); *strrchr(path, '/') = '\0') {
        if (!rest[0]) return slice_str(rest);
        if (stat(path, &st) == 0 && st.st_ino == volume) return slice_str(rest + 1);
    }
    return slice_str("?");
}

/* A group without limits is left out. *count has the number of entries that the mount has returned so far. */
static int fetch_own_page(struct args *a, struct buf *entries, uint64_t *state, uint64_t *count)
{
    uint8_t reply[XATTR_SIZE_MAX];
    char name[sizeof MOUNT_QUOTA_XATTR ".18446744073709551615"] = MOUNT_QUOTA_XATTR;
    if (*count) snprintf(name, sizeof name, MOUNT_QUOTA_XATTR ".%" PRIu64, *count);
    const struct text_shown path = text_show(slice_str(a->operand));
    ssize_t length = getxattr(a->operand, name, reply, sizeof reply);
    if (length < 0 && (errno == EOPNOTSUPP || errno == ENODATA))
        return fail(EXIT_FAILED, "%s is not in a quorumfs mount", path.text);
    if (length < 0 && errno == ENOENT && !strchr(a->operand, '/'))
        return usage_error("quota", "%s is neither a path nor one of the subcommands set, unset and list", path.text);
    if (length < 0) return fail(EXIT_FAILED, "cannot get the quotas of %s: %s", path.text, strerror(errno));
    struct reader in = reader_of(slice_of(reply, (size_t)length));
    *state = get_u64(&in);
    for (struct kv_quota entry; kv_quota_next(&in, &entry); ++*count) {
        char rest[PATH_MAX];
        unsigned kind = fs_account_kind(entry.account.id);
        if (kind == FS_ACCOUNT_VOLUME && !entry.key.n) entry.key = find_volume(a->operand, entry.account.id, rest);
        if (kind != FS_ACCOUNT_GROUP || entry.account.limit.given) kv_quota_encode(&entry, entries);
    }
    return in.bad ? fail(EXIT_FAILED, "the reply of the mount cannot be decoded") : 0;
}

static int fetch_own(struct args *a, struct buf *entries, uint64_t *state)
{
    uint64_t count = 0;
    int code = fetch_own_page(a, entries, state, &count);
    while (!code && *state & KV_QUOTA_MORE) code = fetch_own_page(a, entries, state, &count);
    return code;
}

static int print(struct args *a, fetch_fn *fetch)
{
    struct buf entries = {0};
    uint64_t state = 0;
    int code = fetch(a, &entries, &state);
    for (unsigned polls = 0; !code && state & KV_QUOTA_SURVEYING && polls < SURVEY_POLLS; polls++) {
        poll(NULL, 0, SURVEY_POLL_MS);
        buf_clear(&entries);
        code = fetch(a, &entries, &state);
    }
    if (!code) (a->json ? print_json : print_table)(buf_slice(&entries), state);
    buf_free(&entries);
    return code ? code : kv_flush();
}

/* Returns false unless this machine has mounts, and they all have the same source. */
static bool find_only_mount(struct mount_entry *out)
{
    struct mounts mounts = mounts_read(0);
    unsigned sources = 0;
    for (const struct mounts_row *row = mounts.v; row < mounts.v + mounts.n; row++) {
        if (!row->is_quorumfs || (sources && strcmp(row->source, out->source) == 0)) continue;
        snprintf(out->source, sizeof out->source, "%s", row->source);
        snprintf(out->point, sizeof out->point, "%s", row->point);
        sources++;
    }
    mounts_free(&mounts);
    return sources == 1;
}

static int show_own(struct args a)
{
    struct mount_entry mount;
    char rest[PATH_MAX];
    const char *home = getenv("HOME");
    if (!a.operand && mount_table_locate(".", &mount, rest)) a.operand = ".";
    if (!a.operand && home && mount_table_locate(home, &mount, rest)) a.operand = home;
    if (!a.operand && find_only_mount(&mount)) a.operand = mount.point;
    if (a.operand) return print(&a, fetch_own);
    return fail(EXIT_FAILED, "the current directory is not in a quorumfs mount; name one with `quorumfs quota PATH`");
}

/* ---- changing ---- */

/* As for chown(1), a name takes precedence over a number, unless that has a plus sign. */
static int find_account(const struct args *a, const char *verb, uint64_t *id)
{
    if ((a->operand != NULL) + (a->group != NULL) + a->is_default != 1)
        return usage_error("quota", "%s needs exactly one of USER, --group GROUP and --default", verb);
    *id = FS_DEFAULT_ACCOUNT;
    if (a->is_default) return 0;
    const char *name = a->group ? a->group : a->operand;
    const char *digits = name + (name[0] == '+');
    uint64_t number = digits[0] && !digits[strspn(digits, "0123456789")] ? strtoull(digits, NULL, 10) : UINT32_MAX;
    bool is_id = digits > name && number < UINT32_MAX;
    const struct passwd *user = is_id || a->group ? NULL : getpwnam(name);
    const struct group *group = !is_id && a->group ? getgrnam(name) : NULL;
    if (user) number = user->pw_uid;
    if (group) number = group->gr_gid;
    if (number >= UINT32_MAX)
        return fail(EXIT_FAILED, "this machine has no %s %s; %s", a->group ? "group" : "user",
                    text_show(slice_str(name)).text,
                    name[0] == '/' ? "`quorumfs volume` limits a directory" : "check the name, or give the numeric id");
    *id = a->group ? fs_group((uint32_t)number) : fs_user((uint32_t)number);
    return 0;
}

static int change(struct args *a, enum verb verb, uint64_t id)
{
    const struct kv_op op = kv_op_quota_set(id, verb == UNSET ? FS_LIMITS_OF_OWNERS : 0, a->limit);
    int err = quotas_set(&a->client, &op, a->timeout_ms);
    return err ? failed(err, "change the quota") : 0;
}

/* ---- the command ---- */

static int run_on_cluster(struct args *a, enum verb verb, const char *verb_name)
{
    struct scope scope;
    uint64_t id = 0;
    if (verb == SET && !a->limit.given) return usage_error("quota", "set needs --size, --files or --retained");
    int code = verb == LIST ? 0 : find_account(a, verb_name, &id);
    if (!code) code = scope_parse(&scope, "quota", a->spec, NULL);
    if (code) return code;
    cli_client_open(&a->client, &scope.cluster, "quota");
    code = verb == LIST ? print(a, fetch_all) : change(a, verb, id);
    cli_client_close(&a->client);
    return code;
}

int cmd_quota(int argc, char **argv)
{
    struct args a = {.timeout_ms = TIMEOUT_MS};
    struct parsed_line parsed;
    /* The parser takes the subcommand for --help from argv[0]. */
    if (argc > 1 && text_word_position(VERBS, argv[1]) > SHOW) argv[0] = argv[1];
    int code = options_parse(&command_line, argc, argv, &a, &parsed);
    if (code) return code;
    int position = parsed.count ? text_word_position(VERBS, parsed.operands[0]) : -1, first = position >= 0;
    enum verb verb = first ? position : SHOW;
    const char *verb_name = first ? parsed.operands[0] : "show";
    if (parsed.count > first + (verb != LIST) && !first)
        return usage_error("quota", "unknown subcommand '%s'; use set, unset or list", parsed.operands[0]);
    if (parsed.count > first && verb == LIST)
        return usage_error("quota", "unexpected argument '%s'", parsed.operands[1]);
    if (verb == SHOW && a.spec)
        return usage_error("quota", "give the PATH of a mount to see your own quota, or use `quorumfs quota list -C`");
    code = options_check_verb(&parsed, verb_name);
    if (code) return code;
    a.operand = parsed.count > first ? parsed.operands[first] : NULL;
    a.limit.given = (options_given(&parsed, "--size") ? FS_LIMIT_BYTES : 0) |
                    (options_given(&parsed, "--files") ? FS_LIMIT_FILES : 0) |
                    (options_given(&parsed, "--retained") ? FS_LIMIT_RETAINED : 0);
    return verb == SHOW ? show_own(a) : run_on_cluster(&a, verb, verb_name);
}
