/* identities.c - see identities.h. Every private key is created here, and only certificate requests leave. */
#include "admin/setup/identities.h"

#include <inttypes.h>
#include <time.h>
#include <unistd.h>

#include "admin/client/identities/enroll.h"
#include "admin/client/files.h"
#include "admin/client/member_name.h"
#include "io/tls/authority.h"
#include "util/file.h"

/* Nothing replaces the CA automatically, so it must outlive the cluster. */
#define CA_LIFETIME_S (36500 * IO_DAY_S)

struct keys {
    unsigned count;
    enum role roles[TOKEN_IDENTITIES_MAX];
    struct io_key *keys[TOKEN_IDENTITIES_MAX];
    struct buf requests[TOKEN_IDENTITIES_MAX];
};

static void keys_create(struct keys *k, enum role role)
{
    *k = (struct keys){0};
    k->count = token_identities(role, k->roles);
    for (unsigned i = 0; i < k->count; i++) k->keys[i] = io_key_new(&k->requests[i]);
}

static void keys_free(struct keys *k)
{
    for (unsigned i = 0; i < k->count; i++) {
        io_key_free(k->keys[i]);
        buf_free(&k->requests[i]);
    }
}

/* Frees the message. */
static int failed(struct buf *why)
{
    int code = fail(EXIT_FAILED, "cannot set up the identities: %s", (char *)why->p);
    buf_free(why);
    return code;
}

static int install(const struct machine *m, const struct keys *k, unsigned i, struct slice certificates)
{
    struct buf why = {0};
    int err = io_identity_install(machine_identity(m->dir, k->roles[i]).text, k->keys[i], certificates, &why);
    return err ? failed(&why) : EXIT_OK;
}

static const char *const names[] = {"node.pem", "admin.pem", "mount.pem", "ca.key", "ca.crt"};

bool identities_exist(const struct machine *m)
{
    struct machine_path tls = machine_path(m->dir, MACHINE_TLS);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (access(machine_path(tls.text, names[i]).text, F_OK) == 0) return true;
    return false;
}

int identities_remove(const struct machine *m)
{
    struct machine_path tls = machine_path(m->dir, MACHINE_TLS);
    int code = files_remove(machine_path(m->dir, MACHINE_NODE_LIST).text);
    for (size_t i = 0; !code && i < sizeof names / sizeof *names; i++)
        code = files_remove(machine_path(tls.text, names[i]).text);
    int err = code ? 0 : file_remove_tree(machine_path(m->dir, MACHINE_PAIRING).text);
    if (err) code = fail(EXIT_FAILED, "cannot remove %s/" MACHINE_PAIRING ": %s", m->dir, err_text(err));
    rmdir(tls.text); /* It may hold other files of the administrator. */
    return code;
}

/* Discards what an interrupted attempt has left. */
static int prepare_directory(struct machine *m)
{
    check(m->stage == STAGE_STARTED);
    m->owns_tls = true;
    int code = machine_save(m, STAGE_STARTED);
    if (!code) code = identities_remove(m);
    return code ? code : files_make_directory(machine_path(m->dir, MACHINE_TLS).text, 0700);
}

/* ---- init ---- */

static int issue_all(struct machine *m, struct authority *authority)
{
    struct token token = {.grant.role = ROLE_NODE};
    struct keys k;
    int code = EXIT_OK;
    authority->mint(authority, &token);
    memcpy(m->token, token.grant.id, sizeof m->token);
    keys_create(&k, ROLE_NODE);
    for (unsigned i = 0; !code && i < k.count; i++) {
        struct identity subject = {.role = k.roles[i]};
        struct buf pem = {0};
        own_host_name(subject.name);
        memcpy(subject.origin.machine, m->token, sizeof m->token);
        token_serial(m->token, subject.role, subject.serial);
        check(authority->issue(authority, &subject, buf_slice(&k.requests[i]), &pem) == 0);
        code = install(m, &k, i, buf_slice(&pem));
        buf_free(&pem);
    }
    keys_free(&k);
    return code;
}

int identities_create(struct machine *m)
{
    struct machine_path tls = machine_path(m->dir, MACHINE_TLS);
    struct buf why = {0};
    int code = prepare_directory(m);
    if (code) return code;
    if (io_ca_init(tls.text, CA_LIFETIME_S, &why)) return failed(&why);
    struct io_loop *loop = io_loop_new();
    struct authority *authority = io_authority_open(loop, tls.text, &why);
    code = authority ? issue_all(m, authority) : failed(&why);
    io_loop_free(loop);
    return code;
}

/* ---- presenting a token ---- */

static int explain(int err, const struct kv_enroll_request *request, const struct token *token, const char *again,
                   const struct enroll_result *result)
{
    char ours[IO_DATE_MAX], theirs[IO_DATE_MAX];
    const struct kv_enroll_reply *reply = &result->reply;
    switch (err) {
    case -EALREADY:
        return fail(EXIT_FAILED, "the token has already been used; get a new one with `%s` on a member", again);
    case -EKEYEXPIRED:
        return fail(EXIT_FAILED, "the token expired on %s; get a new one with `%s` on a member",
                    io_date(token->grant.expires, theirs), again);
    case -ECANCELED:
        return fail(EXIT_FAILED, "the token has been revoked; get a new one with `%s` on a member", again);
    case -EKEYREVOKED:
        return fail(EXIT_FAILED,
                    "the machine that created or used the token has left or was revoked; get a new token "
                    "with `%s` on a member",
                    again);
    case -ESTALE:
        return fail(EXIT_FAILED,
                    "the cluster has no record of who created the token, and an identity that could have "
                    "was revoked; get a new one with `%s` on a member",
                    again);
    case -EEXIST:
        return fail(EXIT_FAILED,
                    "node %" PRIu64 " has already replaced node %" PRIu64 "; to add a further machine, get a token "
                    "without --replace",
                    reply->member.id, token->grant.replaces);
    case -EKEYREJECTED:
    case QE_PEER_MISSING:
        return fail(EXIT_FAILED,
                    "the token belongs to another cluster than the one at its addresses (%s); get one with "
                    "`%s` on a member",
                    result->explanation, again);
    case -ETIME:
        return fail(EXIT_FAILED,
                    "this machine's clock says %s, but the leader's says %s; correct the wrong clock and "
                    "repeat the command",
                    io_date(request->seconds, ours), io_date(reply->seconds, theirs));
    case -EADDRINUSE:
        return fail(EXIT_FAILED,
                    "%s is the address of node %" PRIu64 "; choose another --address, or take that node's place "
                    "with a token from `quorumfs token create --replace %" PRIu64 "`",
                    reply->member.addr, reply->member.id, reply->member.id);
    case -EMLINK:
        return fail(EXIT_FAILED,
                    "the cluster already has %d members; remove one, or use a token with the role read-write",
                    RAFT_PEERS_MAX);
    default:
        return enroll_failed("join", err, result);
    }
}

static int present(const struct machine *m, const struct token *token, const char *again, const struct cluster *cluster,
                   const struct keys *k, struct enroll_result *result)
{
    struct kv_enroll_request request = {.kind = KV_ENROLL_JOIN, .member = m->node};
    own_host_name(request.name);
    memcpy(request.nonce, m->nonce, sizeof request.nonce);
    for (unsigned i = 0; i < k->count; i++) request.requests[i] = buf_slice(&k->requests[i]);
    struct io_loop *loop = io_loop_new();
    io_tls_use_token(loop, token);
    int err = enroll_ask(loop, cluster, &request, ENROLL_TIMEOUT_MS, result);
    io_loop_free(loop);
    /* An adopted cluster may have counted the new identities as those of the earlier machine with this name. */
    if (err == -ESTALE && m->adopts) return EXIT_OK;
    return err ? explain(err, &request, token, again, result) : EXIT_OK;
}

int identities_register(const struct machine *m)
{
    struct token token = {.grant = {.role = ROLE_NODE, .expires = time(NULL) + TOKEN_LIFE_MS / 1000}};
    struct cluster cluster = {.members = {m->node}, .n = 1};
    struct enroll_result result = {0};
    struct buf why = {0};
    memcpy(token.grant.id, m->token, sizeof m->token);
    if (io_authority_seal(machine_path(m->dir, MACHINE_TLS).text, &token, &why)) return failed(&why);
    int code = present(m, &token, token_command_for(&token.grant).text, &cluster, &(struct keys){0}, &result);
    buf_free(&result.bytes);
    return code;
}

static int store(struct machine *m, const struct keys *k, const struct kv_enroll_reply *reply)
{
    struct buf why = {0};
    int code = prepare_directory(m);
    if (!code && m->role == ROLE_NODE &&
        io_authority_install(machine_path(m->dir, MACHINE_TLS).text, reply->data, &why))
        code = failed(&why);
    for (unsigned i = 0; !code && i < k->count; i++) code = install(m, k, i, reply->certificates[i]);
    int err = code ? 0 : machine_write_members(m->dir, reply->members, reply->nmembers);
    if (err) code = fail(EXIT_FAILED, "cannot write %s/cluster: %s", m->dir, err_text(err));
    if (!code && m->role == ROLE_NODE) m->node = reply->member;
    return code;
}

int identities_request(struct machine *m, const struct token *token, const char *again, const struct cluster *cluster)
{
    struct enroll_result result;
    struct keys k;
    keys_create(&k, m->role);
    int code = present(m, token, again, cluster, &k, &result);
    if (!code) code = store(m, &k, &result.reply);
    buf_free(&result.bytes);
    keys_free(&k);
    return code;
}
