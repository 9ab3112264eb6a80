/* enroll.c - creates tokens and renews certificates for clients that have an identity.
 *
 * Neither needs the leader. A token is recorded only when it is used, and a certificate that a lagging node renews for
 * a revoked identity is itself revoked (serial_origin()). */
#include "kv/server/enroll.h"

#include <stdio.h>

#include "kv/server/access.h"
#include "kv/store/joined.h"

int64_t kv__enroll_now(const struct kv_server *s) { return clock_wall(s->clock) / (int64_t)NS_PER_S; }

bool kv__enroll_leads(const struct kv_server *s) { return s->leading && node_formats(s->node).caught_up; }

void kv__enroll_reply(struct kv_server *s, struct kv_enroll_reply *reply, struct buf *out)
{
    reply->seconds = kv__enroll_now(s);
    reply->nmembers = node_members(s->node, reply->members);
    if (reply->status == QE_NOT_LEADER && !(s->leader && node_member(s->node, s->leader, &reply->member)))
        reply->member = (struct raft_member){0};
    kv_enroll_reply_encode(reply, out);
}

static bool is_member(const struct kv_server *s)
{
    struct raft_member members[RAFT_PEERS_MAX];
    for (uint32_t i = 0, n = node_members(s->node, members); i < n; i++)
        if (members[i].id == s->config.node.id) return true;
    return false;
}

static int create_token(struct kv__conn *c, const struct kv_enroll_request *request, struct buf *out)
{
    struct kv_server *s = c->server;
    char action[64 + sizeof request->volume];
    struct identity subject = {.role = request->role};
    if (request->volume[0] && !identity_confine(&subject, request->volume)) return -EINVAL;
    if (request->role == ROLE_UNRESTRICTED || request->seconds <= 0 || request->seconds > (int64_t)KV_TOKEN_LIFE_MAX_S)
        return -EINVAL;
    snprintf(action, sizeof action, "token create --role %s%s%s", identity_role_name(request->role),
             request->volume[0] ? " --volume " : "", request->volume);
    if (!kv__access_audit(c, action)) return -EACCES;
    if (!s->joins) return -ENOKEY;
    if (!is_member(s)) return -ESRCH;
    struct token token = {.grant = {.role = request->role, .expires = kv__enroll_now(s) + request->seconds}};
    if (subject.volume[0] && !fs_volume_at(&s->store->fs, slice_str(subject.volume)))
        return kv__enroll_leads(s) ? -ENODEV : QE_NOT_LEADER;
    memcpy(token.grant.volume, subject.volume, sizeof subject.volume);
    s->joins->authority->mint(s->joins->authority, &token);
    token_encode(&token, out);
    return 0;
}

static int renew(struct kv__conn *c, const struct kv_enroll_request *request, struct buf *out)
{
    struct kv_server *s = c->server;
    const struct identity *peer = &c->conn->identity;
    int err = s->joins ? s->joins->authority->renew(s->joins->authority, c->conn, request->requests[0], out) : -ENOKEY;
    if (!err)
        trace_info(s->trace, "audit: %s (%s) at %s renewed its certificate %s", peer->name,
                   identity_role_name(peer->role), c->conn->peer, peer->serial);
    return err;
}

static int list_serials(struct kv__conn *c, const struct kv_enroll_request *request, struct buf *out)
{
    if (!kv__enroll_leads(c->server)) return QE_NOT_LEADER;
    if (!kv__access_audit(c, "list the identities of a machine")) return -EACCES;
    kv__joined_serials(c->server->store, request->name, out);
    return 0;
}

void kv__enroll(struct kv__conn *c, struct slice payload)
{
    struct kv_enroll_request request;
    struct kv_enroll_reply reply = {0};
    struct buf result = {0};
    if (kv_enroll_request_decode(payload, &request) || request.kind == KV_ENROLL_JOIN) {
        kv__conn_refuse(c, QE_FRAME, "the client sent a request that cannot be decoded");
        return;
    }
    if (request.kind == KV_ENROLL_RENEW) {
        reply.status = renew(c, &request, &result);
        reply.certificates[0] = buf_slice(&result);
    } else {
        reply.status = (request.kind == KV_ENROLL_TOKEN ? create_token : list_serials)(c, &request, &result);
        reply.data = buf_slice(&result);
    }
    kv__enroll_reply(c->server, &reply, kv__out(c));
    kv__send_out(c, KV_FRAME_ENROLL_RESP);
    buf_free(&result);
}
