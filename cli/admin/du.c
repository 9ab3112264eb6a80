/* du.c - `quorumfs du`: the space of directories and users, as the leader adds it up. */
#include <stdlib.h>
#include <sys/stat.h>

#include "admin/client/scan.h"
#include "admin/client/scope.h"
#include "admin/client/volumes.h"
#include "cli/kv.h"
#include "cli/names.h"
#include "cli/options.h"
#include "fs/accounts/account.h"
#include "util/file.h"
#include "util/text.h"

#define COLUMNS "%8s %10s  "

enum { DEFAULT_TIMEOUT_MS = 30 * 1000, FOUND_LINK = SCOPE_ELSEWHERE - 1 };

static const char usage[] =
    "usage: quorumfs du [PATH] [-C CLUSTER] [--depth N] [--by user] [--json]\n"
    "\n"
    "Shows the space that a directory and its sub-directories use, largest first. It counts as du(1)\n"
    "does, but on a node, which is much faster. PATH is a path in a mount or in the cluster. For the\n"
    "whole cluster, it also shows snapshots, running backups, and deleted files that are still open.\n";

struct du {
    const char *spec;
    uint64_t timeout_ms, depth;
    bool by_user, json, absolute;
    struct scope scope;
    struct cli_client client;
    struct buf start;              /* the path in the cluster, as "/a/b", or empty for the root */
    struct buf path;               /* scratch space */
    bool whole;                    /* The start is the root of the current tree. */
    struct buf encoded;            /* holds the names of the items */
    struct buf items[FS_DU_KINDS]; /* arrays of struct fs_du_item, largest first */
};

#define FIELD(member) OPTION_FIELD(struct du, member)

static const struct option_row options[] = {
    OPTION_CLIENT(FIELD(spec)),
    {"-d, --depth N", OPTION_NUMBER, FIELD(depth),
     "show directories down to N levels below PATH (default 1, or 0 with --by)", .max = FS_DU_DEPTH_MAX},
    {"--by user", OPTION_CHOICE, FIELD(by_user), "also show the space of each owner", .min = 1, .choices = "user"},
    {"--absolute", OPTION_ON, FIELD(absolute), "PATH starts at the root of the cluster, and never leads into a mount"},
    {"--json", OPTION_ON, FIELD(json), "print one JSON object"},
    {"--timeout TIME", OPTION_TIME, FIELD(timeout_ms), "how long to wait for each reply of the cluster (default 30s)"},
    {0},
};

static const struct command_line command_line = {.name = "du", .usage = usage, .options = options, .operands = 1};

/* ---- the result ---- */

static size_t count_of(const struct du *du, enum fs_du_kind kind)
{
    return du->items[kind].n / sizeof(struct fs_du_item);
}

static struct fs_du_item item_at(const struct du *du, enum fs_du_kind kind, size_t i)
{
    return i < count_of(du, kind) ? ((const struct fs_du_item *)du->items[kind].p)[i] : (struct fs_du_item){0};
}

/* The first path is the start, and the totals of the cluster have one item each. */
static struct fs_amount total_of(const struct du *du, enum fs_du_kind kind) { return item_at(du, kind, 0).amount; }

static struct fs_amount used_in_df(const struct du *du)
{
    struct fs_amount tree = total_of(du, FS_DU_PATH), open = total_of(du, FS_DU_UNLINKED);
    struct fs_amount freeing = total_of(du, FS_DU_FREEING);
    return (struct fs_amount){tree.bytes + open.bytes + freeing.bytes, tree.files + open.files + freeing.files};
}

static int largest_first(const void *left, const void *right)
{
    const struct fs_du_item *a = left, *b = right;
    if (a->amount.bytes != b->amount.bytes) return a->amount.bytes > b->amount.bytes ? -1 : 1;
    int order = slice_cmp(a->name, b->name);
    return order ? order : (a->id > b->id) - (a->id < b->id);
}

static int sort_items(struct du *du)
{
    struct reader in = reader_of(buf_slice(&du->encoded));
    for (struct fs_du_item item; kv_scan_item_next(&in, &item);)
        if (item.kind < FS_DU_KINDS) buf_append(&du->items[item.kind], &item, sizeof item);
    for (enum fs_du_kind kind = FS_DU_PATH; kind < FS_DU_KINDS; kind++)
        if (count_of(du, kind)) qsort(du->items[kind].p, count_of(du, kind), sizeof(struct fs_du_item), largest_first);
    return in.bad ? fail(EXIT_FAILED, "the reply of the leader cannot be decoded") : 0;
}

/* The result is valid until the next call. */
static struct slice full_path(struct du *du, struct slice relative)
{
    buf_clear(&du->path);
    put_bytes(&du->path, buf_slice(&du->start));
    if (relative.n || du->start.n == 0) put_u8(&du->path, '/');
    put_bytes(&du->path, relative);
    return buf_slice(&du->path);
}

/* ---- text ---- */

static void print_row(struct fs_amount amount, const char *label, struct slice name)
{
    char size[SIZE_TEXT_MAX];
    struct status_number inodes = {.known = amount.files > 0, .value = amount.files};
    printf(COLUMNS "%s", size_text(amount.bytes, size), shown_number(inodes).text, label);
    name_print(name, 0);
    putchar('\n');
}

static void print_items(struct du *du, enum fs_du_kind kind)
{
    for (size_t i = 0; i < count_of(du, kind); i++) {
        const struct fs_du_item item = item_at(du, kind, i);
        if (kind == FS_DU_PATH) print_row(item.amount, "", full_path(du, item.name));
        if (kind == FS_DU_USER) print_row(item.amount, "", slice_str(name_of_user((uid_t)item.id).text));
        if (kind == FS_DU_SESSION) print_row(item.amount, "  on ", item.name);
    }
}

/* Groups are left out, because most of them would repeat a user. */
static void print_retained(struct du *du)
{
    for (size_t i = 0; i < count_of(du, FS_DU_RETAINED); i++) {
        const struct fs_du_item item = item_at(du, FS_DU_RETAINED, i);
        const char *label = fs_account_kind(item.id) == FS_ACCOUNT_USER ? "  of the user " : "  in the volume ";
        if (fs_account_kind(item.id) != FS_ACCOUNT_GROUP)
            print_row(item.amount, label, name_of_account(item.id, item.name, &du->path));
    }
}

static void print_text(struct du *du)
{
    const struct slice none = slice_str("");
    printf(COLUMNS "PATH\n", "SIZE", "INODES");
    print_items(du, FS_DU_PATH);
    if (du->by_user) printf("\n" COLUMNS "USER\n", "SIZE", "INODES");
    print_items(du, FS_DU_USER);
    if (!du->whole) return;
    printf("\n" COLUMNS "THE REST OF df\n", "SIZE", "INODES");
    print_row(total_of(du, FS_DU_UNLINKED), "deleted files that are still open", none);
    print_items(du, FS_DU_SESSION);
    if (count_of(du, FS_DU_FREEING)) print_row(total_of(du, FS_DU_FREEING), "deleted files that are being freed", none);
    print_row(used_in_df(du), "in total, which df shows as used", none);
    print_row(total_of(du, FS_DU_SNAPSHOTS), "kept only by snapshots; df's size is that much smaller", none);
    print_retained(du);
    print_row(total_of(du, FS_DU_BACKUPS), "kept only by running backups; likewise", none);
}

/* ---- JSON ---- */

static void print_json_items(struct du *du, enum fs_du_kind kind, const char *name)
{
    kv_json_array(name);
    for (size_t i = 0; i < count_of(du, kind); i++) {
        const struct fs_du_item item = item_at(du, kind, i);
        if (i) fputs(", ", stdout);
        kv_json_begin();
        if (kind == FS_DU_PATH) {
            kv_json_bytes("path", full_path(du, item.name));
            kv_json_u64("depth", item.id);
        } else if (kind == FS_DU_USER) {
            kv_json_text("user", name_of_user((uid_t)item.id).text);
            kv_json_u64("uid", item.id);
        } else if (kind == FS_DU_RETAINED) {
            kv_json_text("kind", fs_account_kind_name(item.id));
            kv_json_bytes("name", name_of_account(item.id, item.name, &du->path));
            kv_json_u64("id", fs_account_number(item.id));
        } else {
            kv_json_bytes("mount", item.name);
        }
        kv_json_u64("bytes", item.amount.bytes);
        if (kind != FS_DU_RETAINED) kv_json_u64("inodes", item.amount.files);
        kv_json_end("");
    }
    kv_json_array_end("");
}

static void print_json(struct du *du)
{
    kv_json_begin();
    kv_json_bytes("path", full_path(du, slice_str("")));
    kv_json_u64("bytes", total_of(du, FS_DU_PATH).bytes);
    kv_json_u64("inodes", total_of(du, FS_DU_PATH).files);
    print_json_items(du, FS_DU_PATH, "directories");
    if (du->by_user) print_json_items(du, FS_DU_USER, "users");
    if (du->whole) {
        kv_json_u64("deleted_open_bytes", total_of(du, FS_DU_UNLINKED).bytes);
        print_json_items(du, FS_DU_SESSION, "deleted_open");
        kv_json_u64("freeing_bytes", total_of(du, FS_DU_FREEING).bytes);
        kv_json_u64("used_bytes", used_in_df(du).bytes);
        kv_json_u64("snapshot_bytes", total_of(du, FS_DU_SNAPSHOTS).bytes);
        print_json_items(du, FS_DU_RETAINED, "retained");
        kv_json_u64("backup_bytes", total_of(du, FS_DU_BACKUPS).bytes);
    }
    kv_json_end("\n");
}

/* ---- finding the start ---- */

/* As on a mount, the name .snapshots leads to the snapshots unless a real entry has it. */
static int look_up(void *arg, const struct kv_op *op, struct kv_reply *reply)
{
    struct du *du = arg;
    int err = cli_call(&du->client, op, du->timeout_ms, reply, NULL);
    if (err != -ENOENT || fs_tag_of(op->ino) || !slice_eq(op->name, slice_str(KV_SNAPSHOTS_NAME))) return err;
    return cli_call(&du->client, &(struct kv_op){.code = KV_GETATTR, .ino = op->ino | FS_TAG_LIST}, du->timeout_ms,
                    reply, NULL);
}

/* A relative path in a mount starts at the current directory, as for du(1). */
static int translate(struct du *du, const char *given, char out[PATH_MAX])
{
    int code = given && given[0] != '/' ? scope_locate(&du->scope, given, out) : SCOPE_ELSEWHERE;
    return code == SCOPE_ELSEWHERE ? scope_directory(&du->scope, given, true, out) : code;
}

/* Returns FOUND_LINK, without a message, if the path is or contains a symbolic link. */
static int find_start(struct du *du, const char *path, struct fs_attr *at)
{
    const struct text_shown shown = text_show(slice_str(path));
    buf_clear(&du->path);
    buf_clear(&du->start);
    size_t alias = volumes_alias_length(slice_str(path));
    if (!kv_path_normalize(path + alias, &du->path))
        return fail(EXIT_FAILED, "give the path %s without '..'", shown.text);
    buf_append(&du->start, path, alias);
    if (du->path.n) put_u8(&du->start, '/');
    put_bytes(&du->start, buf_slice(&du->path));
    int err = volumes_walk_with(look_up, du, buf_slice(&du->start), KV_PATH_FIND, at);
    if (err == -ETIMEDOUT) return fail(EXIT_UNREACHABLE, NO_ANSWER_TEXT);
    if (S_ISLNK(at->mode)) return FOUND_LINK;
    if (err) return fail(EXIT_FAILED, "cannot find %s in the cluster: %s", shown.text, err_text(err));
    if (fs_tag_of(at->ino) == FS_TAG_LIST)
        return fail(EXIT_FAILED, "%s lists the snapshots; name one of them, or see `quorumfs snapshot list`",
                    shown.text);
    return 0;
}

/* The target of a link depends on where the cluster is mounted, so only the kernel can follow it. This is not the first
 * attempt, because it would hang without a quorum. */
static int follow_links(struct du *du, const char *given, struct fs_attr *at)
{
    char local[PATH_MAX], path[PATH_MAX];
    const struct text_shown shown = text_show(buf_slice(&du->start));
    int code = given ? scope_locate(&du->scope, given, path) : SCOPE_ELSEWHERE;
    if (code == SCOPE_ELSEWHERE)
        return fail(EXIT_FAILED, "%s is or contains a symbolic link; give its path in a mount", shown.text);
    if (code) return code;
    if (!realpath(given, local)) return fail(EXIT_FAILED, "cannot follow %s: %s", shown.text, strerror(errno));
    code = scope_locate(&du->scope, local, path);
    if (code == SCOPE_ELSEWHERE) return fail(EXIT_FAILED, "%s leads out of the cluster", shown.text);
    if (!code) code = find_start(du, path, at);
    return code == FOUND_LINK ? fail(EXIT_FAILED, "%s has just changed; try again", shown.text) : code;
}

static int measure(struct du *du, const char *given)
{
    char path[PATH_MAX];
    struct fs_attr at = {.ino = FS_ROOT_INO};
    int code = scope_open(&du->scope, &du->client, du->timeout_ms);
    if (!code && !du->absolute) code = translate(du, given, path);
    check(given || !du->absolute);
    if (!code) code = find_start(du, du->absolute ? given : path, &at);
    if (code == FOUND_LINK) code = follow_links(du, du->absolute ? NULL : given, &at);
    if (code) return code;
    du->whole = at.ino == FS_ROOT_INO;
    const struct kv_op op = {.code = KV_DU, .ino = at.ino, .len = du->depth, .flags = du->by_user ? KV_DU_BY_USER : 0};
    code = scan_run(&du->client, op, du->timeout_ms, "add up the space", &du->encoded);
    return code ? code : sort_items(du);
}

int cmd_du(int argc, char **argv)
{
    struct du du = {.timeout_ms = DEFAULT_TIMEOUT_MS};
    struct parsed_line parsed;
    int code = options_parse(&command_line, argc, argv, &du, &parsed);
    if (code) return code;
    const char *given = parsed.count ? parsed.operands[0] : NULL;
    if (given && !given[0]) return usage_error("du", "the path is empty");
    if (!options_given(&parsed, "--depth")) du.depth = du.by_user ? 0 : 1;
    if (du.absolute && !given) return usage_error("du", "--absolute needs a PATH");
    du.absolute |= given && volumes_alias_length(slice_str(given));
    char *local = given && !du.absolute ? file_absolute(given) : NULL;
    code = scope_parse(&du.scope, "du", du.spec, local);
    free(local);
    if (code) return code;
    cli_client_open(&du.client, &du.scope.cluster, "du");
    code = measure(&du, given);
    cli_client_close(&du.client);
    if (!code) (du.json ? print_json : print_text)(&du);
    for (unsigned kind = 0; kind < FS_DU_KINDS; kind++) buf_free(&du.items[kind]);
    buf_free(&du.encoded);
    buf_free(&du.start);
    buf_free(&du.path);
    return code ? code : kv_flush();
}
