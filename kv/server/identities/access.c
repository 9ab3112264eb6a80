/* access.c - see access.h. */
#include "kv/server/identities/access.h"

#include <stdio.h>

#include "fs/accounts/account.h"
#include "kv/lock/table.h"
#include "kv/proto/volume_changes.h"
#include "kv/server/standbys/standby_node.h"
#include "kv/status.h"
#include "kv/store/identities/alias.h"
#include "kv/store/identities/confine.h"
#include "kv/store/identities/ownership.h"

#define NONCE_TAG_MASK (UINT64_MAX << 40)
#define TEXT_MAX       (ADDR_MAX + 128)

static bool txn_only_reads(struct slice request)
{
    struct kv_txn txn;
    if (kv_txn_decode(request, &txn)) return false;
    for (unsigned branch = 0; branch < 2; branch++)
        for (unsigned i = 0; i < txn.nsteps[branch]; i++)
            if (txn.steps[branch][i].code != KV_GET) return false;
    return true;
}

/* The store refuses malformed records. */
static bool has_exclusive_lock(struct slice records)
{
    struct reader r = reader_of(records);
    struct kv_lock lock;
    while (reader_left(&r) && kv__lock_decode(&r, &lock))
        if (lock.type == KV_LOCK_EXCLUSIVE) return true;
    return false;
}

static bool claims_exclusive_lock(struct slice claims)
{
    struct reader r = reader_of(claims);
    struct slice records;
    for (uint64_t ino; kv__lock_claims_next(&r, &ino, &records);)
        if (has_exclusive_lock(records)) return true;
    return false;
}

/* Decides the operations whose role is KV_ROLE_VARIES. LEASE_STREAM carries changes only in a write-back epoch. */
static bool only_reads(const struct kv_op *op)
{
    switch (op->code) {
    case KV_LEASE_OPEN:
        return !(op->flags & KV_LEASE_WRITEBACK);
    case KV_LEASE_ACQUIRE:
        return !(op->flags & KV_LEASE_BY_VOLUME);
    case KV_LOCK:
        return op->mode == LOCK_TEST || !has_exclusive_lock(op->data);
    case KV_LOCK_RETURN:
        return !has_exclusive_lock(op->data);
    case KV_LOCK_RECLAIM:
        return !claims_exclusive_lock(op->data);
    case KV_TXN:
        return txn_only_reads(op->data);
    default:
        return false;
    }
}

static enum role role_of(const struct kv__conn *c) { return conn_caller(c->conn)->role; }

static bool audit(const struct kv__conn *c, const char *action, bool allowed)
{
    char text[TEXT_MAX];
    snprintf(text, sizeof text, "%s", action);
    for (char *p = text; *p; p++)
        if ((unsigned char)*p < ' ') *p = '?';
    const char *name = conn_caller(c->conn)->name;
    trace_info(c->server->trace, "audit: %s (%s) at %s %s: %s", name[0] ? name : "anonymous",
               identity_role_name(role_of(c)), c->conn->peer, allowed ? "requested" : "was denied", text);
    return allowed;
}

bool kv__access_audit(const struct kv__conn *c, const char *action)
{
    return audit(c, action, role_of(c) == ROLE_ADMIN || role_of(c) == ROLE_UNRESTRICTED);
}

/* The steps of a transfer are too frequent for the audit log. */
static bool permits_paired(const struct kv__conn *c, const struct kv_op *op)
{
    bool allowed = kv__standby_permits(c->server->store, conn_caller(c->conn), op);
    bool is_audited = op->code == KV_STANDBY_FOLLOW || (op->code == KV_STANDBY_CLAIM && op->flags & KV_STANDBY_FORCE);
    return is_audited ? audit(c, kv_code_name(op->code), allowed) : allowed;
}

static bool audit_op(const struct kv__conn *c, const struct kv_op *op)
{
    char action[TEXT_MAX];
    int length = (int)min_u64(op->name.n, ADDR_MAX);
    const char *name = length ? (const char *)op->name.p : "";
    switch (op->code) {
    case KV_CERT_REVOKE:
        snprintf(action, sizeof action, "cert revoke %.*s (%.*s)", (int)min_u64(op->name.n, IDENTITY_SERIAL_MAX), name,
                 (int)min_u64(op->name2.n, IDENTITY_NAME_MAX), (const char *)op->name2.p);
        break;
    case KV_SNAPSHOT_DELETE:
        snprintf(action, sizeof action, "snapshot delete %.*s", length, name);
        break;
    case KV_VSNAP_DELETE:
    case KV_VSNAP_SCHEDULE:
        snprintf(action, sizeof action, "snapshot %s%.*s of volume %llu",
                 op->code == KV_VSNAP_DELETE ? "delete " : "schedule", length, name, (unsigned long long)op->ino);
        break;
    case KV_WARNING_CLEAR:
        snprintf(action, sizeof action, "status --clear");
        break;
    case KV_STANDBY_ADD:
    case KV_STANDBY_REMOVE:
    case KV_STANDBY_SET:
    case KV_STANDBY_RELEASE:
    case KV_STANDBY_DEMOTE:
    case KV_STANDBY_PROMOTE:
        snprintf(action, sizeof action, "%s", kv_code_name(op->code));
        break;
    case KV_QUOTA_SET:
        snprintf(action, sizeof action, "quota %s %s %llu", op->flags ? "set" : "unset", fs_account_kind_name(op->ino),
                 (unsigned long long)fs_account_number(op->ino));
        break;
    case KV_COMPRESSION_SET:
        snprintf(action, sizeof action, "compression %s", op->mode ? "on" : "off");
        break;
    case KV_PARITY_SET:
        snprintf(action, sizeof action, "parity %s", op->flags ? "on" : "off");
        break;
    case KV_PARITY_SCOPE:
        snprintf(action, sizeof action, "parity %s",
                 !op->flags                          ? "off"
                 : op->flags == KV_PARITY_BY_DEFAULT ? "by default"
                 : op->len                           ? "on --volumes"
                                                     : "on --all");
        break;
    case KV_COPIES_SET:
        snprintf(action, sizeof action, "copies");
        break;
    case KV_MEMBER_ZONE:
        snprintf(action, sizeof action, "member zone %llu", (unsigned long long)op->ino);
        break;
    case KV_MEMBER_DRAIN:
        snprintf(action, sizeof action, "%s node %llu", op->flags ? "drain" : "stop draining",
                 (unsigned long long)op->ino);
        break;
    case KV_WHEN_FULL_SET:
    case KV_SNAPSHOT_SCHEDULE:
        snprintf(action, sizeof action, "snapshot schedule");
        break;
    default:
        snprintf(action, sizeof action, "%s %.*s in inode %llu", kv_code_name(op->code), length, name,
                 (unsigned long long)op->ino);
    }
    return kv__access_audit(c, action);
}

int kv__access_op(const struct kv__conn *c, const struct kv_op *op)
{
    enum kv_role needed = kv__op_info(op->code)->role;
    if (needed == KV_ROLE_ADMIN) return audit_op(c, op) ? 0 : -EACCES;
    if (needed == KV_ROLE_PAIRED) return permits_paired(c, op) ? 0 : -EACCES;
    if (kv__confined(c) && !kv__confinable(op->code)) return -EACCES;
    if (needed == KV_ROLE_READER || role_of(c) != ROLE_READ_ONLY) return 0;
    return needed == KV_ROLE_VARIES && only_reads(op) ? 0 : -EROFS;
}

static bool refuse(struct kv__conn *c, enum role needed)
{
    char text[TEXT_MAX];
    snprintf(text, sizeof text, "permission denied: this needs the role %s, and the identity '%s' has the role %s",
             identity_role_name(needed), conn_caller(c->conn)->name, identity_role_name(role_of(c)));
    kv__conn_refuse(c, -EACCES, text);
    return false;
}

bool kv__access_admin(struct kv__conn *c, const struct kv__admin_ask *ask)
{
    if (ask->what == KV_ADMIN_SCRUB || ask->what == KV_ADMIN_LOST_RANGES)
        return kv__access_audit(c, "scrub") || refuse(c, ROLE_ADMIN);
    static const char *const verbs[] = {
        [KV_ADMIN_ADD] = "member add",       [KV_ADMIN_PROMOTE] = "member promote",
        [KV_ADMIN_REMOVE] = "member remove", [KV_ADMIN_REMOVE_FORCED] = "member remove --force",
        [KV_ADMIN_MOVE] = "address",         [KV_ADMIN_TRANSFER] = "transfer",
        [KV_ADMIN_TRIAL] = "read without"};
    char action[TEXT_MAX];
    snprintf(action, sizeof action, "%s %llu%s%s", verbs[ask->what], (unsigned long long)ask->id,
             ask->addr[0] ? "=" : "", ask->addr);
    return kv__access_audit(c, action) || refuse(c, ROLE_ADMIN);
}

bool kv__access_peer(struct kv__conn *c)
{
    return role_of(c) == ROLE_NODE || role_of(c) == ROLE_UNRESTRICTED || refuse(c, ROLE_NODE);
}

/* ---- sessions ---- */

static uint64_t tag_of(const struct kv__conn *c)
{
    const char *name = conn_caller(c->conn)->name;
    return hash64(0, name, strlen(name)) & NONCE_TAG_MASK;
}

static bool is_restricted(const struct kv__conn *c) { return role_of(c) == ROLE_READ_ONLY || kv__confined(c); }
static struct slice volume_of(const struct kv__conn *c) { return slice_str(conn_caller(c->conn)->volume); }

void kv__access_tag_session(const struct kv__conn *c, const struct kv_op *op, struct buf *out)
{
    if (kv__confined(c) && (op->code == KV_SNAPSHOT_PREPARE || op->code == KV_SNAPSHOT_OPEN)) {
        enum kv_code code = op->code == KV_SNAPSHOT_OPEN ? KV_VOLUME_PIN : KV_VOLUME_PREPARE;
        kv_op_encode(&(struct kv_op){.code = code}, out, NULL);
    }
    if (!is_restricted(c) || op->code != KV_SESSION_OPEN) return;
    struct kv_op tagged = *op;
    struct buf name = {0};
    tagged.off2 = tag_of(c) | (op->off2 & ~NONCE_TAG_MASK);
    if (kv__confined(c)) {
        put_slice16(&name, volume_of(c));
        put_bytes(&name, slice_of(op->name.p, min_u64(op->name.n, KV_SESSION_NAME_MAX)));
        tagged.name = buf_slice(&name);
        tagged.flags |= KV_SESSION_CONFINED;
    }
    kv_op_encode(&tagged, out, NULL);
    buf_free(&name);
}

enum kv_code kv__access_untagged(enum kv_code code)
{
    return code == KV_VOLUME_PREPARE ? KV_SNAPSHOT_PREPARE : code == KV_VOLUME_PIN ? KV_SNAPSHOT_OPEN : code;
}

bool kv__access_session(const struct kv__conn *c, uint64_t session)
{
    struct kv__session stored;
    struct kv__confinement confinement = {.key = slice_str("")};
    if (!is_restricted(c) || !session) return true;
    kv__confinement_load(c->server->store, session, &confinement);
    if (!slice_eq(confinement.key, volume_of(c))) return false;
    return kv__session_load(c->server->store->map, session, &stored) && (stored.nonce & NONCE_TAG_MASK) == tag_of(c);
}

/* ---- confinement ---- */

uint64_t kv__access_volume(const struct kv__conn *c)
{
    return kv__confined(c) ? kv__alias_find(&c->server->store->fs, volume_of(c)) : 0;
}

int kv__access_query(struct kv__query *q)
{
    const struct kv__store *store = q->server->store;
    struct kv__confinement confinement = {0};
    if (!kv__confined(q->conn) || kv_is_change(q->op.code)) return 0;
    if (!kv__confinement_load(store, q->call.session, &confinement)) confinement.volume = kv__access_volume(q->conn);
    if (q->op.code == KV_VOLUME_LIST && q->op.flags & KV_VOLUME_OWN) q->op.ino = confinement.volume - 1;
    int err = kv__confine(store, &confinement, &q->op);
    bool may_redirect =
        q->op.code == KV_LOOKUP && confinement.volume && (err == -EACCES || kv__is_placeholder(q->op.ino));
    if (may_redirect && kv__alias_redirect(&store->fs, volume_of(q->conn), confinement.volume, &q->op)) return 0;
    /* A follower may be out of date, so the client has to ask the leader. */
    return err && kv__any_node_op(q->op.code) ? -EAGAIN : err;
}

int kv__access_watch(const struct kv__conn *c, struct slice key)
{
    struct buf root = {0};
    if (!kv__confined(c)) return 0;
    bool within =
        fs_volume_key(&c->server->store->fs, kv__access_volume(c), &root) == 0 && kv__key_within(buf_slice(&root), key);
    buf_free(&root);
    return within ? 0 : -EACCES;
}

/* The keys of such lines have the form KIND.NUMBER. */
static bool is_public_line(const char *line, size_t length)
{
    const char *space = memchr(line, ' ', length);
    const char *dot = space ? memchr(line, '.', (size_t)(space - line)) : NULL;
    struct slice kind = slice_of(line, dot ? (size_t)(dot - line) : 0);
    if (space && slice_eq(slice_of(line, (size_t)(space - line)), slice_str(STATUS_KEY(map_owners)))) return false;
    return !dot || slice_eq(kind, slice_str("peer")) || slice_eq(kind, slice_str("member"));
}

void kv__access_status(const struct kv__conn *c, struct buf *text)
{
    size_t kept = 0;
    if (!kv__confined(c)) return;
    for (size_t at = 0, length; at < text->n; at += length) {
        const char *line = (const char *)text->p + at, *end = memchr(line, '\n', text->n - at);
        length = end ? (size_t)(end - line) + 1 : text->n - at;
        if (!is_public_line(line, length)) continue;
        memmove(text->p + kept, line, length);
        kept += length;
    }
    text->n = kept;
}

/* ---- revocation ---- */

bool kv_server_has_revoked(const struct kv_server *s, const struct identity *id)
{
    return kv__identity_revoked(s->store, id);
}

static bool is_revoked(void *store, const struct identity *peer) { return kv__identity_revoked(store, peer); }

void kv__access_refresh(struct kv_server *s)
{
    if (s->store->local.revocations_enforced) return;
    s->store->local.revocations_enforced = true;
    net_revocations(s->net, is_revoked, s->store);
}
