/* token.c - `quorumfs token`: creates, lists and revokes join tokens. */
#include <inttypes.h>
#include <jansson.h>
#include <unistd.h>

#include "cli/options.h"
#include "admin/client/admin.h"
#include "admin/change/run.h"
#include "admin/client/identities/identity.h"
#include "admin/client/host/machine.h"
#include "admin/client/member_name.h"
#include "admin/client/identities/revocation.h"
#include "admin/standby/commands.h"

struct token_args {
    const char *spec, *volume, *replace, *operand;
    enum role role;
    uint64_t life_ms, timeout_ms;
    bool json, standby, with_stores;
    struct cluster cluster;
};

static int select_cluster(struct token_args *a)
{
    int code = cluster_parse("token", a->spec, &a->cluster);
    a->cluster.patient = true;
    return code;
}

/* ---- create ---- */

/* Refuses now what `join` could not complete. */
static int find_replaced(struct token_args *a, uint64_t *id)
{
    struct admin admin;
    struct kv_machine_info old;
    admin_open(&admin, &a->cluster, a->timeout_ms);
    int code = admin_find_leader(&admin);
    if (!code) code = member_resolve(&admin.f, a->replace, id);
    const struct node_facts *n = code ? NULL : facts_find(&admin.f, *id);
    if (!code && (!n || !n->is_member))
        code = fail(EXIT_FAILED, "node %" PRIu64 " is not a member; see `quorumfs member list`", *id);
    const struct change_intent intent = {CHANGE_CHECK_REPLACEABLE, .leaves = *id, .with_stores = a->with_stores};
    if (!code) code = change_run(&admin, &intent, NULL);
    if (!code) admin_leader_first(&admin, &a->cluster);
    admin_close(&admin);
    return code ? code : revocation_find_node(&a->cluster, *id, a->timeout_ms, &old);
}

/* The new machine gets the mode of this one. Only root can read the settings of a machine that systemd runs. */
static void print_next_step(const struct token_args *a, enum role role)
{
    struct machine m;
    const char *dir = a->cluster.dir;
    bool writeback = role != ROLE_READ_ONLY && dir[0] && access(machine_path(dir, "machine").text, R_OK) == 0 &&
                     machine_load(dir, &m) == EXIT_OK && machine_writes_back(&m);
    if (writeback) fprintf(stderr, "To mount in this machine's mode, run: quorumfs join" MACHINE_WRITEBACK "\n");
}

static int create_for_standby(struct token_args *a)
{
    if (a->role || a->volume || a->replace)
        return usage_error("token", "--standby cannot be combined with --role, --volume or --replace");
    int code = select_cluster(a);
    if (!code) code = standby_run_token(&a->cluster, a->life_ms, a->timeout_ms);
    if (!code && isatty(STDERR_FILENO)) fputs("On a machine at the other site, run: quorumfs init --standby\n", stderr);
    return code;
}

static int run_create(struct token_args *a)
{
    struct identity subject = {.role = a->role ? a->role : a->volume ? ROLE_READ_WRITE : ROLE_NODE};
    if (a->operand) return usage_error("token", "unexpected argument '%s'", a->operand);
    if (a->with_stores && !a->replace) return usage_error("token", "--with-stores needs --replace");
    if (a->standby) return create_for_standby(a);
    if (a->replace && !member_text_valid(a->replace))
        return usage_error("token", "--replace needs the number of a member, or its host name");
    if (a->replace && (subject.role != ROLE_NODE || a->volume))
        return usage_error("token", "--replace needs the role node, and no --volume");
    int code = a->volume ? cli_identity_confine("token", &subject, a->volume) : EXIT_OK;
    struct token_wish wish = {.role = subject.role, .volume = subject.volume, .life_ms = a->life_ms};
    if (!code) code = select_cluster(a);
    if (!code && a->replace) code = find_replaced(a, &wish.replaces);
    if (!code) code = token_print_new(&a->cluster, &wish, a->timeout_ms, "");
    if (!code && isatty(STDERR_FILENO)) print_next_step(a, subject.role);
    return code;
}

/* ---- list ---- */

static bool take_token(void *arg, struct reader *page, uint8_t id[IDENTITY_ID_BYTES])
{
    struct kv_token_info token;
    if (!kv_token_info_decode(page, &token)) return false;
    memcpy(id, token.grant.id, IDENTITY_ID_BYTES);
    buf_append(arg, &token, sizeof token);
    return true;
}

/* Appends a struct kv_token_info for each token that can still be used. */
static int fetch(struct token_args *a, struct buf *tokens, struct enroll_result *result)
{
    struct kv_enroll_request request = {.kind = KV_ENROLL_TOKENS};
    int code = select_cluster(a);
    int err = code ? 0 : enroll_list(&a->cluster, &request, a->timeout_ms, take_token, tokens, result);
    return err ? enroll_failed("list the tokens", err, result) : code;
}

static void print_table(const struct kv_token_info *tokens, size_t n)
{
    static const char format[] = "%-12.12s  %-10s  %-23s  %s";
    char id[IDENTITY_ID_TEXT], date[IO_DATE_MAX];
    printf(format, "token", "role", "expires", "created by\n");
    for (size_t i = 0; i < n; i++) {
        const struct token_grant *grant = &tokens[i].grant;
        printf(format, identity_id_format(grant->id, id), identity_role_name(grant->role),
               io_date(grant->expires, date), tokens[i].issuer.name[0] ? tokens[i].issuer.name : "-");
        if (grant->replaces) printf(" (replaces node %" PRIu64 ")", grant->replaces);
        if (grant->volume[0]) printf(" (confined to /%s)", grant->volume);
        putchar('\n');
    }
}

static void print_json(const struct kv_token_info *tokens, size_t n)
{
    json_t *list = json_array();
    char id[IDENTITY_ID_TEXT];
    for (size_t i = 0; i < n; i++) {
        const struct token_grant *grant = &tokens[i].grant;
        json_array_append_new(list, json_pack("{ss ss sI so? so? so?}", "id", identity_id_format(grant->id, id), "role",
                                              identity_role_name(grant->role), "expires", (json_int_t)grant->expires,
                                              "issuer", json_string(tokens[i].issuer.name), "replaces",
                                              grant->replaces ? json_integer((json_int_t)grant->replaces) : NULL,
                                              "volume", grant->volume[0] ? json_sprintf("/%s", grant->volume) : NULL));
    }
    put_json(json_pack("{so}", "tokens", list), JSON_INDENT(2) | JSON_PRESERVE_ORDER);
}

static int run_list(struct token_args *a)
{
    struct buf tokens = {0};
    struct enroll_result result;
    if (a->operand) return usage_error("token", "unexpected argument '%s'", a->operand);
    int code = fetch(a, &tokens, &result);
    if (!code) (a->json ? print_json : print_table)((void *)tokens.p, tokens.n / sizeof(struct kv_token_info));
    buf_free(&tokens);
    return code;
}

/* ---- revoke ---- */

static int select_by_id(const char *prefix, const struct buf *tokens, uint8_t id[TOKEN_ID_BYTES])
{
    const struct kv_token_info *all = (const void *)tokens->p;
    unsigned found = 0;
    for (size_t i = 0; i < tokens->n / sizeof *all; i++) {
        if (!enroll_id_matches(all[i].grant.id, prefix)) continue;
        memcpy(id, all[i].grant.id, TOKEN_ID_BYTES);
        found++;
    }
    if (found == 1) return EXIT_OK;
    if (found)
        return fail(EXIT_FAILED, "several tokens start with %s; `quorumfs token list --json` has the whole ids",
                    prefix);
    return fail(EXIT_FAILED, "no valid, unused token has the id %s; see `quorumfs token list`", prefix);
}

/* A token of an earlier release is not listed, so only its addresses show that it belongs to this cluster. */
static bool belongs_here(const struct cluster *named, const struct kv_enroll_reply *reply)
{
    struct cluster members = {.n = reply->nmembers};
    memcpy(members.members, reply->members, sizeof members.members);
    return machine_shares_address(named, &members);
}

static int select_token(struct token_args *a, uint8_t id[TOKEN_ID_BYTES])
{
    struct token token;
    struct cluster named;
    struct buf tokens = {0};
    struct enroll_result result;
    bool by_id = enroll_id_prefix_valid(a->operand);
    const char *fault = by_id ? NULL : token_parse(a->operand, &token, &named);
    if (fault) return usage_error("token", "revoke needs an id from `quorumfs token list`, or a token: %s", fault);
    int code = fetch(a, &tokens, &result);
    bool listed = !by_id && tokens.n && memmem(tokens.p, tokens.n, token.grant.id, TOKEN_ID_BYTES);
    if (!code && by_id) code = select_by_id(a->operand, &tokens, id);
    if (!code && !by_id && !listed && !belongs_here(&named, &result.reply))
        code = fail(EXIT_FAILED, "the token names no member of this cluster; use -C %s", named.members[0].addr);
    if (!by_id) memcpy(id, token.grant.id, TOKEN_ID_BYTES);
    buf_free(&tokens);
    return code;
}

static int run_revoke(struct token_args *a)
{
    struct kv_enroll_request request = {.kind = KV_ENROLL_REVOKE_TOKEN};
    struct enroll_result result;
    char id[IDENTITY_ID_TEXT];
    if (!a->operand) return usage_error("token", "revoke needs an id from `quorumfs token list`, or a token");
    int code = select_token(a, request.id);
    if (code) return code;
    int err = enroll_call(&a->cluster, &request, a->timeout_ms, &result);
    buf_free(&result.bytes);
    identity_id_format(request.id, id);
    if (err == -EALREADY)
        return fail(EXIT_FAILED,
                    "a machine has already used the token; `quorumfs cert revoke --machine %.12s` revokes it", id);
    if (err) return enroll_failed("revoke the token", err, &result);
    printf("revoked the token %.12s\n", id);
    return EXIT_OK;
}

/* ---- the command line ---- */

static const char *take_role(void *role, const char *value)
{
    return identity_role_parse(value, role) ? NULL : "node, admin, read-write or read-only";
}

#define FIELD(member) OPTION_FIELD(struct token_args, member)

static const struct option_row options[] = {
    {"--role ROLE", OPTION_CALL, FIELD(role),
     "node (default) stores data, or is a witness. A machine with the role read-write or read-only only mounts, and "
     "admin can also administer the cluster.",
     .call = take_role, .verbs = "create"},
    {"--replace MEMBER", OPTION_PATH, FIELD(replace),
     "the new machine takes the place of this member, whose machine is then revoked", .verbs = "create", .once = true},
    {"--with-stores", OPTION_ON, FIELD(with_stores),
     "the new machine brings the stores of that member, so do not warn of its last copies", .verbs = "create"},
    {"--volume PATH", OPTION_PATH, FIELD(volume), "confine the machine to this volume; the default role is read-write",
     .verbs = "create"},
    {"--standby", OPTION_ON, FIELD(standby), "the token is for a standby at another site: `quorumfs init --standby`",
     .verbs = "create"},
    {"--ttl TIME", OPTION_TIME, FIELD(life_ms), "how long the token is valid (default 1h)", .min = 1000,
     .max = KV_TOKEN_LIFE_MAX_S * UINT64_C(1000), .verbs = "create"},
    {"--json", OPTION_ON, FIELD(json), "print JSON", .verbs = "list"},
    OPTION_CLIENT(FIELD(spec)),
    {"--timeout TIME", OPTION_TIME, FIELD(timeout_ms), "how long to wait for the cluster (default 30s)", .min = 1},
    {0},
};

static const struct command_line command_line = {
    .name = "token",
    .usage = "usage: quorumfs token create [--role ROLE | --replace MEMBER | --standby]\n"
             "       quorumfs token list [--json]\n"
             "       quorumfs token revoke (ID | TOKEN)\n"
             "\n"
             "  create   print a token with which one more machine can run `quorumfs join`\n"
             "  list     show the tokens that can still be used\n"
             "  revoke   cancel a token that has not been used\n",
    .notes = "These commands need the role admin.\n",
    .options = options,
    .verbs = "create list revoke",
    .operands = 1,
};

int cmd_token(int argc, char **argv)
{
    static int (*const verbs[])(struct token_args * a) = {run_create, run_list, run_revoke};
    struct token_args a = {.life_ms = TOKEN_LIFE_MS, .timeout_ms = ENROLL_TIMEOUT_MS};
    struct parsed_line parsed;
    int code = options_parse(&command_line, argc, argv, &a, &parsed);
    if (code) return code;
    a.operand = parsed.count ? parsed.operands[0] : NULL;
    return verbs[parsed.verb](&a);
}
