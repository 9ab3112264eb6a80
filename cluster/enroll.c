/* enroll.c - see enroll.h. */
#include "cluster/enroll.h"

#include <stdlib.h>

#define ATTEMPT_MS  10000
#define ELECTION_MS 200
#define TARGETS_MAX (2 * RAFT_PEERS_MAX)

struct asking {
    struct io_loop *loop;
    struct kv_enroll_request *request;
    struct enroll_result *result;
    struct target {
        char addr[ADDR_MAX];
        int err;
    } targets[TARGETS_MAX];
    unsigned count;
    bool electing;
};

static void add_target(struct asking *a, const char *addr)
{
    for (unsigned i = 0; i < a->count; i++)
        if (strcmp(a->targets[i].addr, addr) == 0) return;
    if (addr[0] && a->count < TARGETS_MAX) snprintf(a->targets[a->count++].addr, ADDR_MAX, "%s", addr);
}

/* Returns true if the reply is final. */
static bool ask_one(struct asking *a, struct target *target)
{
    struct buf request = {0};
    struct clock *clock = io_clock(a->loop);
    if (a->request->kind == KV_ENROLL_JOIN) a->request->seconds = clock_wall(clock) / (int64_t)NS_PER_S;
    kv_enroll_request_encode(a->request, &request);
    buf_clear(&a->result->bytes);
    int err = cli_node_enroll(a->loop, target->addr, buf_slice(&request), ATTEMPT_MS, &a->result->bytes);
    if (!err) err = kv_enroll_reply_decode(buf_slice(&a->result->bytes), &a->result->reply);
    buf_free(&request);
    if (err) {
        target->err = err == QE_FRAME ? -ENOKEY : err; /* Earlier releases do not know the request. */
        return false;
    }
    target->err = a->result->reply.status;
    if (target->err == QE_NOT_LEADER) {
        a->electing = true;
        add_target(a, a->result->reply.member.addr);
    }
    return target->err != QE_NOT_LEADER && target->err != -ENOKEY && target->err != -ESRCH;
}

static const char *reason(int err)
{
    if (err == -ENOKEY) return "this node does not hold the key of the CA";
    if (err == -EKEYREJECTED) return "this node has another CA";
    return err == -ESRCH ? "this node is not a member" : err_text(err);
}

static int summarize(struct asking *a)
{
    int telling = 0;
    char *text = a->result->explanation;
    for (const struct target *t = a->targets; t < a->targets + a->count; t++) {
        size_t used = strlen(text);
        snprintf(text + used, KV_EXPLANATION_MAX - used, "%s%s: %s", used ? "; " : "", t->addr, reason(t->err));
        if (t->err == -EKEYREJECTED || identity_error(t->err) || (t->err == -ENOKEY && !telling)) telling = t->err;
    }
    if (a->electing) return QE_NOT_LEADER;
    return telling ? telling : -ETIMEDOUT;
}

int enroll_ask(struct io_loop *loop, const struct cluster *cluster, struct kv_enroll_request *request,
               uint64_t timeout_ms, struct enroll_result *out)
{
    struct asking a = {.loop = loop, .request = request, .result = out};
    uint64_t deadline = clock_now(io_clock(loop)) + timeout_ms * NS_PER_MS;
    *out = (struct enroll_result){0};
    for (unsigned i = 0; i < cluster->n; i++) add_target(&a, cluster->members[i].addr);
    for (;; pause_ms(ELECTION_MS)) {
        a.electing = false;
        for (unsigned i = 0; i < a.count; i++)
            if (ask_one(&a, &a.targets[i])) return out->reply.status;
        if (!a.electing || clock_now(io_clock(loop)) >= deadline) return summarize(&a);
    }
}

int enroll_failed(const char *action, int err, const struct enroll_result *result)
{
    const char *detail = result->explanation[0] ? result->explanation : err_text(err);
    switch (err) {
    case -ETIMEDOUT:
        return fail(EXIT_UNREACHABLE,
                    "cannot %s: no node can be reached (%s); check that a node is running and that no firewall "
                    "blocks its TCP port",
                    action, detail);
    case QE_NOT_LEADER:
        return fail(EXIT_UNREACHABLE, "cannot %s: no leader can be reached (%s); run `quorumfs status` on a member",
                    action, detail);
    case -EACCES:
        return fail(EXIT_FAILED, "cannot %s: permission denied: this needs the role admin", action);
    case -ENOKEY:
        return fail(EXIT_FAILED, "cannot %s: that needs a cluster made by `quorumfs init`, or nodes with --ca (%s)",
                    action, detail);
    case -EOPNOTSUPP:
        return fail(EXIT_FAILED, "cannot %s: upgrade and start every member of the cluster first", action);
    default:
        return fail(EXIT_FAILED, "cannot %s: %s", action, detail);
    }
}

int token_print_new(const struct cluster *cluster, enum role role, const char *volume, uint64_t life_ms,
                    const char *prefix)
{
    struct kv_enroll_request request = {.kind = KV_ENROLL_TOKEN, .role = role, .seconds = (int64_t)(life_ms / 1000)};
    struct enroll_result result;
    struct token token;
    if (volume[0]) snprintf(request.volume, sizeof request.volume, "/%s", volume);
    struct io_loop *loop = io_loop_new();
    int err = enroll_ask(loop, cluster, &request, ENROLL_TIMEOUT_MS, &result);
    io_loop_free(loop);
    struct reader r = reader_of(result.reply.data);
    if (!err && !token_decode(&r, &token)) err = QE_FRAME;
    buf_free(&result.bytes);
    if (err == -ENODEV) return fail(EXIT_FAILED, "/%s is not a volume; run `quorumfs volume create` first", volume);
    if (err) return enroll_failed("create a token", err, &result);
    char *text = token_format(&token, result.reply.members, result.reply.nmembers);
    printf("%s%s\n", prefix, text);
    free(text);
    return fflush(stdout) ? fail(EXIT_FAILED, "cannot write the token: %s", err_text(-errno)) : EXIT_OK;
}
