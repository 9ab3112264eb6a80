/* kv.c - `quorumfs kv`: single operations on keys. A key is the path of a file in the mount. */
#include "cli/kv.h"
#include "cli/options.h"
#include "admin/client/scope.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static const char usage[] =
    "usage: quorumfs kv VERB ... [-C CLUSTER | --dir DIR] [--timeout TIME] [--json]\n"
    "\n"
    "  get KEY                    print the value exactly as stored\n"
    "  put [--absent] KEY VALUE   set the value atomically and durably; with --absent, only if KEY does not exist\n"
    "  append KEY VALUE           append to the value atomically\n"
    "  delete KEY                 delete the key\n"
    "  cas KEY OLD NEW            set the value to NEW if it is OLD\n"
    "  cas --absent KEY NEW       create the key if it does not exist\n"
    "  list [PREFIX]              list keys in byte order\n"
    "  txn [FILE]                 run a transaction script from FILE or stdin\n"
    "  watch [PREFIX]             print each change as \"REVISION put|delete KEY\"\n"
    "  watch PREFIX -- COMMAND    run COMMAND at the start and after changes, one run at a time\n"
    "  serve VOLUME               serve the keys of a volume over HTTP, with Consul's key and session API\n";

#define KEY_VERBS "get put append delete cas list txn watch"

static const char notes[] =
    "@" KEY_VERBS "\n"
    "A key is a relative path in the mount: `kv put a/b x` creates the file a/b. A key has at most 4095 bytes, and\n"
    "each component at most 255. A value has at most 4 MiB; write larger ones through a mount.\n"
    "\n"
    "@put append cas\n"
    "A VALUE of '-' is read from stdin and '@FILE' from a file; '@@x' means the literal '@x'. Put '--' before a\n"
    "value that begins with '-': `kv put -- k -5`.\n"
    "\n"
    "@txn\n"
    "A transaction script has one condition or step on each line:\n"
    "  if absent KEY | if present KEY | if value KEY VALUE | if version KEY VERSION\n"
    "  then|else get KEY | put KEY VALUE | append KEY VALUE | delete KEY\n"
    "If all conditions hold, the `then` steps run atomically; otherwise the `else` steps do. txn prints the branch\n"
    "and one line for each step. Double quotes allow spaces and the escapes \\n \\t \\r \\\" \\\\ \\xHH. A VALUE may be\n"
    "@FILE. A # starts a comment on its own line or after a complete statement. A VERSION, as --json prints it,\n"
    "is never reused. The limits are 128 conditions, 128 steps in each branch, and 4 MiB of keys and values.\n"
    "\n"
    "@watch\n"
    "To resume a watch, pass --from the revision after the last one that it printed completely. A node keeps\n"
    "about 250,000 events in memory and loses them when it restarts.\n"
    "\n"
    "@serve\n"
    "serve creates the volume and a token file if they are missing, prints CONSUL_HTTP_ADDR and\n"
    "CONSUL_HTTP_TOKEN_FILE, and runs until it is stopped. Every request needs the token.\n"
    "\n"
    "Exit codes: 0 success, 1 failure, 2 usage error, 3 no reply (a change may or may not have been applied),\n"
    "4 no such key, 5 a condition of cas, put --absent or txn did not hold, 6 the watched history is gone.\n";

int kv_read_all(int fd, const char *what, size_t max, struct buf *out)
{
    for (;;) {
        buf_reserve(out, 64 * KIB);
        ssize_t n = read(fd, out->p + out->n, 64 * KIB);
        if (n < 0 && errno == EINTR) continue;
        if (n < 0) return fail(EXIT_FAILED, "cannot read %s: %s", what, err_text(-errno));
        if (n == 0) return 0;
        out->n += (size_t)n;
        if (out->n > max)
            return fail(EXIT_FAILED, "%s exceeds the limit of %zu bytes%s", what, max,
                        max == KV_DATA_MAX ? " for a value; write it through a mount instead" : "");
    }
}

int kv_read_value(const char *arg, bool may_stdin, struct buf *out)
{
    if (may_stdin && strcmp(arg, "-") == 0) return kv_read_all(STDIN_FILENO, "stdin", KV_DATA_MAX, out);
    if (arg[0] == '@' && arg[1] != '@') {
        int fd = open(arg + 1, O_RDONLY | O_CLOEXEC);
        if (fd < 0) return fail(EXIT_FAILED, "cannot open %s: %s", arg + 1, err_text(-errno));
        int code = kv_read_all(fd, arg + 1, KV_DATA_MAX, out);
        close(fd);
        return code;
    }
    if (arg[0] == '@') arg++;
    buf_append(out, arg, strlen(arg));
    return out->n > KV_DATA_MAX ? fail(EXIT_FAILED, "the value has %zu bytes; the limit is %u", out->n, KV_DATA_MAX) : 0;
}

int kv_flush(void)
{
    return fflush(stdout) || ferror(stdout) ? fail(EXIT_FAILED, "cannot write to stdout: %s", err_text(-errno)) : 0;
}

static int write_all(struct slice s)
{
    while (s.n) {
        ssize_t n = write(STDOUT_FILENO, s.p, s.n);
        if (n < 0 && errno == EINTR) continue;
        if (n < 0) return fail(EXIT_FAILED, "cannot write to stdout: %s", err_text(-errno));
        s = slice_sub(s, (size_t)n, s.n - (size_t)n);
    }
    return 0;
}

static size_t longest_part(struct slice key)
{
    size_t longest = 0, n = 0;
    for (size_t i = 0; i < key.n; i++) {
        n = key.p[i] == '/' ? 0 : n + 1;
        if (n > longest) longest = n;
    }
    return longest;
}

int kv_explain(struct slice key, int status, bool changed)
{
    int n = (int)min_u64(key.n, 200);
    const char *k = (const char *)key.p;
    switch (status) {
    case -ENOENT:
        return fail(EXIT_ABSENT, "%.*s: no such key", n, k);
    case QE_MISMATCH:
        return fail(EXIT_CONFLICT, "%.*s: %s", n, k, err_text(status));
    case -EISDIR:
        return fail(EXIT_FAILED, "%.*s is a directory; kv list shows the keys in it", n, k);
    case -ENOTDIR:
        return fail(EXIT_FAILED, "%.*s: a part of this path is a file, not a directory", n, k);
    case -EINVAL:
        return fail(EXIT_FAILED, "'%.*s' is not a valid key: it must be a path without a leading '/' and without empty, '.' or '..' parts, "
                                 "or the absolute path of a file in a mount of this cluster", n, k);
    case -ENAMETOOLONG:
        return fail(EXIT_FAILED, "this key is too long: it has %zu bytes and its longest part %zu; a key has at most %u bytes, and a part %u", key.n,
                    longest_part(key), FS_KEY_MAX, FS_NAME_MAX);
    case -ENODATA:
        return fail(EXIT_FAILED, "%.*s: this snapshot omits a volume that may have such keys; use a manual snapshot of the site that has written them", n, k);
    case -EFBIG:
        return fail(EXIT_FAILED, "%.*s is larger than 4 MiB: read it through a mount", n, k);
    case -EBUSY:
        return fail(EXIT_FAILED, "%.*s is busy: it is the pid file of a running process, or a mount or command holds its volume; "
                                 "see `quorumfs locks`", n, k);
    case -ETXTBSY:
        return fail(EXIT_FAILED, "%.*s is a program that runs from a mount: stop it, or delete the key first", n, k);
    case -EDQUOT:
        return fail(EXIT_FAILED, "%.*s: %s: delete something, or raise the limit with `quorumfs volume set` or `quorumfs quota set`", n, k, err_text(status));
    case -ENOSPC:
        return fail(EXIT_FAILED, "%.*s: the nodes' disks are nearly full: delete files or snapshots (see `quorumfs snapshot list`), "
                                 "or give them more space; `quorumfs status` says if it is their memory instead", n, k);
    case -EPERM:
        return fail(EXIT_FAILED, "%.*s: %s: the file or its directory is immutable or append-only; `kv put --in-place` does not change the "
                                 "directory of an existing key", n, k, err_text(status));
    case QE_STANDBY:
        return fail(EXIT_FAILED, "%s; give a full path in its mount, such as /mnt/quorumfs/latest/%.*s", err_text(status), n, k);
    case QE_SESSION:
        return fail(EXIT_UNREACHABLE, "%.*s: %s", n, k, err_text(status));
    case -ETIMEDOUT:
        return fail(EXIT_UNREACHABLE, NO_ANSWER_TEXT "%s",
                    changed ? "; the change may or may not have happened" : "");
    default:
        return fail(EXIT_FAILED, "%.*s: %s", n, k, err_text(status));
    }
}

/* Returns true if no key equals `key`, or (unless `exact`) begins with it. */
static bool is_impossible(struct slice key, bool exact)
{
    for (size_t i = 0, part = 0; i <= key.n; i++) {
        if (i < key.n && key.p[i] != '/') continue;
        if (i == key.n && !exact) return false;     /* the last part may go on */
        size_t n = i - part;
        if (n == 0 || (n <= 2 && memcmp(key.p + part, "..", n) == 0)) return true;
        part = i + 1;
    }
    return false;
}

int kv_check_prefix(struct slice key, bool exact)
{
    if (key.n > FS_KEY_MAX) return kv_explain(key, -ENAMETOOLONG, false);
    return is_impossible(key, exact) ? kv_explain(key, -EINVAL, false) : 0;
}

int kv_connect(struct cli_client *c, const struct kv_args *a)
{
    int status = cli_call(c, &(struct kv_op){.code = KV_GETATTR, .ino = FS_ROOT_INO}, a->timeout_ms, NULL, NULL);
    return status < 0 ? kv_explain(slice_str("the cluster"), status, false) : 0;
}

/* What was done to a key, or found there; value NULL: it was not asked for. */
static int print_facts(struct slice key, const struct kv_reply *reply, bool attr, const struct slice *value)
{
    kv_json_begin();
    kv_json_bytes("key", key);
    kv_json_u64("revision", reply->index);
    if (attr) {
        kv_json_u64("size", reply->attr.size);
        kv_json_version(reply->attr.ino, reply->attr.version);
    }
    if (value) kv_json_bytes("value", *value);
    kv_json_end("\n");
    return kv_flush();
}

static int simple(struct cli_client *c, const struct kv_args *a, enum kv_code code, int argc, char **argv)
{
    bool has_value = kv_stores_value(code);
    if (argc != (has_value ? 2 : 1))
        return usage_error("kv", has_value ? "expected exactly one KEY and one VALUE" : "expected exactly one KEY");
    struct buf key = {0}, value = {0}, data = {0};
    struct kv_reply reply = {0};
    int result = has_value ? kv_read_value(argv[1], true, &value) : 0;
    if (!result) result = (has_value ? kv_new_key : kv_full_key)(a, slice_str(argv[0]), &key);
    if (!result) {
        struct kv_op op = {.code = code, .name = buf_slice(&key), .data = buf_slice(&value)};
        int status = kv_call_naming_holders(c, a, op, &reply, &data);
        struct slice got = buf_slice(&data);
        if (status < 0) result = kv_explain(slice_str(argv[0]), status, code != KV_GET);
        else if (a->json) result = print_facts(kv_shown_key(a, op.name), &reply, code != KV_DELETE, code == KV_GET ? &got : NULL);
        else result = write_all(got);
    }
    buf_free(&key);
    buf_free(&value);
    buf_free(&data);
    return result;
}

static int cas(struct cli_client *c, const struct kv_args *a, int argc, char **argv)
{
    if (argc != (a->absent ? 2 : 3)) return usage_error("kv", "cas requires KEY OLD NEW, or --absent KEY NEW");
    if (!a->absent && !strcmp(argv[1], "-") && !strcmp(argv[2], "-"))
        return usage_error("kv", "only one of OLD and NEW can be read from stdin");
    struct buf key = {0}, old = {0}, value = {0};
    struct kv_reply reply = {0};
    int result = a->absent ? 0 : kv_read_value(argv[1], true, &old);
    if (!result) result = kv_read_value(argv[argc - 1], true, &value);
    if (!result) result = kv_new_key(a, slice_str(argv[0]), &key);
    if (!result) {
        struct kv_op op = {.code = KV_CAS,
                           .name = buf_slice(&key),
                           .name2 = buf_slice(&old),
                           .data = buf_slice(&value),
                           .flags = a->absent | kv_cas_flags(a->put_code)};
        int status = kv_call_naming_holders(c, a, op, &reply, NULL);
        if (status == QE_MISMATCH && a->absent) result = fail(EXIT_CONFLICT, "%s: the key already exists", argv[0]);
        else if (status < 0) result = kv_explain(slice_str(argv[0]), status, true);
        else if (a->json) result = print_facts(kv_shown_key(a, op.name), &reply, true, NULL);
    }
    buf_free(&old);
    buf_free(&key);
    buf_free(&value);
    return result;
}

/* ---- the command line ---- */

static int run_get(struct cli_client *c, const struct kv_args *a, int argc, char **argv)
{
    return simple(c, a, KV_GET, argc, argv);
}
static int run_put(struct cli_client *c, const struct kv_args *a, int argc, char **argv)
{
    return a->absent && argc == 2 ? cas(c, a, argc, argv) : simple(c, a, a->put_code, argc, argv);
}
static int run_append(struct cli_client *c, const struct kv_args *a, int argc, char **argv)
{
    return simple(c, a, KV_APPEND, argc, argv);
}
static int run_delete(struct cli_client *c, const struct kv_args *a, int argc, char **argv)
{
    return simple(c, a, KV_DELETE, argc, argv);
}

#define FIELD(member) OPTION_FIELD(struct kv_args, member)

static const struct option_row options[] = {
    OPTION_CLIENT(FIELD(spec)),
    {"--timeout TIME", OPTION_TIME, FIELD(timeout_ms), "how long to wait for a reply (default: 30s; 0 waits forever)"},
    {"--json", OPTION_ON, FIELD(json), "print one JSON object (watch: one for each event); invalid UTF-8 appears as NAME_base64",
     .verbs = KEY_VERBS},
    {"--absent", OPTION_ON, FIELD(absent), "put, cas: only if the key does not exist", .verbs = "put cas"},
    {"--replace", OPTION_ON, FIELD(replace), "put, cas, txn: store a new file even if the old one has a lock or several names",
     .verbs = "put cas txn"},
    {"--in-place", OPTION_ON, FIELD(in_place), "put, cas, txn: overwrite the file; a program that is reading it can get parts of two values",
     .verbs = "put cas txn"},
    {"--values", OPTION_ON, FIELD(values), "list: add the values", .verbs = "list"},
    {"--from START", OPTION_TEXT, FIELD(from), "list: the first key; watch: the first revision (default: now)", .verbs = "list watch"},
    {"--to KEY", OPTION_TEXT, FIELD(to), "list: stop before this key", .verbs = "list"},
    {"--limit N", OPTION_NUMBER, FIELD(limit), "list, watch: stop after N keys, events or runs", .verbs = "list watch"},
    {"-l", OPTION_ON, FIELD(sizes), "list: add sizes", .verbs = "list"},
    {"-0, --null", OPTION_ON, FIELD(zero), "list, watch: end each key with a NUL", .verbs = "list watch"},
    {"--exact", OPTION_ON, FIELD(exact), "watch: follow a single key", .verbs = "watch"},
    {"--grace TIME", OPTION_TIME, FIELD(grace_ms),
     "watch: wait this long for the processes that COMMAND leaves behind (default: 30s)", .verbs = "watch"},
    {"--encoding NAME", OPTION_TEXT, FIELD(encoding), "txn: the script's encoding (default: UTF-8, or as a byte order mark says)",
     .verbs = "txn"},
    {"--listen ADDR", OPTION_TEXT, FIELD(listen), "serve: HOST:PORT or unix:PATH (default: 127.0.0.1:8500)", .verbs = "serve"},
    {"--plaintext", OPTION_ON, FIELD(plaintext), "serve: allow an address beyond loopback, although HTTP is not encrypted",
     .verbs = "serve"},
    {"--token-file FILE", OPTION_PATH, FIELD(token_file), "serve: the file with the token (default: in the cluster's directory)",
     .verbs = "serve"},
    {"--node-name NAME", OPTION_TEXT, FIELD(node_name), "serve: this machine's unique name for sessions (default: the host name)",
     .verbs = "serve"},
    {0},
};

static const char *advise(void *args, const char *word) { return "put '--' before a VALUE that begins with '-'"; }

static int observe(void *args, const struct option_row *row, const char *word)
{
    ((struct kv_args *)args)->plain_operands += !row;
    return 0;
}

static const struct command_line command_line = {
    .name = "kv",
    .usage = usage,
    .notes = notes,
    .options = options,
    .verbs = KEY_VERBS " serve",
    .operands = OPERANDS_ANY,
    .observe = observe,
    .advise = advise,
};

/* In the order of command_line.verbs, except for serve. */
static int (*const verbs[])(struct cli_client *c, const struct kv_args *a, int argc, char **argv) = {
    run_get, run_put, run_append, run_delete, cas, kv_list, kv_txn, kv_watch_keys};

int cmd_kv(int argc, char **argv)
{
    struct kv_args a = {.timeout_ms = 30000, .limit = UINT64_MAX, .grace_ms = UINT64_MAX};
    struct parsed_line parsed;
    int result = options_parse(&command_line, argc, argv, &a, &parsed);
    if (result) return result;
    if (a.zero && a.json) return usage_error("kv", "-0 cannot be combined with --json");
    if (a.replace && a.in_place) return usage_error("kv", "--replace cannot be combined with --in-place");
    a.put_code = a.replace ? KV_REPLACE : a.in_place ? KV_PUT : KV_SET;
    if (strcmp(parsed.verb_name, "serve") == 0) return kv_serve(&a, parsed.count, parsed.operands);

    struct scope scope;
    struct cli_client client;
    bool names_file = parsed.count && verbs[parsed.verb] != kv_txn && parsed.operands[0][0] == '/';
    result = scope_parse(&scope, "kv", a.spec, names_file ? parsed.operands[0] : NULL);
    if (result) return result;
    cli_client_open(&client, &scope.cluster, "kv");
    result = scope_open(&scope, &client, a.timeout_ms);
    a.scope = &scope;
    a.root_length = strlen(scope.root);
    if (!result) result = verbs[parsed.verb](&client, &a, parsed.count, parsed.operands);
    cli_client_close(&client);
    return result;
}
