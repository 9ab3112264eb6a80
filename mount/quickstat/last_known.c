/* last_known.c - keeps the latest replies about the root. They are also fetched in advance, because no program may have
 * examined the mount point before an outage. */
#include <sys/stat.h>

#include "mount/quickstat/state.h"

#define UNKNOWN_MODE (S_IFDIR | 0755)
#define REFETCH_NS   NS_PER_S /* A busy root costs only one round of queries in this time. */

static const struct {
    enum kv_code code;
    const char *name;
} queries[ROOT_QUERIES] = {
    [ROOT_ATTR] = {KV_GETATTR, ""},
    [ROOT_STATFS] = {KV_VOLUME_STATFS, ""},
    [ROOT_XATTRS] = {KV_LISTXATTR, ""},
    [ROOT_ACL] = {KV_GETXATTR, FS_XATTR_ACL_ACCESS},
    [ROOT_DEFAULT_ACL] = {KV_GETXATTR, FS_XATTR_ACL_DEFAULT},
    [ROOT_LABEL] = {KV_GETXATTR, XATTR_LABEL},
};

enum root_query quickstat__query_of(const struct kv_op *op)
{
    if (op->code == KV_STATFS) return ROOT_STATFS;
    for (enum root_query i = 0; i < ROOT_QUERIES; i++)
        if (op->code == queries[i].code && (op->code != KV_GETXATTR || slice_eq(op->name, slice_str(queries[i].name))))
            return i;
    return ROOT_QUERIES;
}

struct kv_op quickstat__op_of(const struct mount *m, enum root_query query)
{
    check(query < ROOT_QUERIES);
    if (query == ROOT_STATFS && kv_client_level(m->client) < LEVEL_0_3) return (struct kv_op){.code = KV_STATFS};
    return (struct kv_op){
        .code = queries[query].code, .ino = quickstat__root(m), .name = slice_str(queries[query].name)};
}

static void fetch_from(struct mount *m, enum root_query first, uint64_t delay)
{
    struct last_known *known = &m->quickstat->known;
    if (!m->ledger.head->quickstat || m->stopping || first >= known->next) return;
    known->next = first;
    if (!known->calling) clock_arm(m->clock, &known->timer, clock_now(m->clock) + delay);
}

void mount__last_known_fetch(struct mount *m)
{
    if (m->root.ino) fetch_from(m, ROOT_ATTR, 0);
}

static void note_attributes(struct mount *m, const struct fs_attr *attr)
{
    struct last_known *known = &m->quickstat->known;
    if (attr->has_xattr && attr->ctime != known->attr.ctime) fetch_from(m, ROOT_XATTRS, REFETCH_NS);
    for (enum root_query i = ROOT_XATTRS; i < ROOT_QUERIES && !attr->has_xattr; i++) buf_clear(&known->data[i]);
    known->attr = *attr;
    known->has_attr = true;
}

void mount__last_known_note(struct mount *m, const struct kv_op *op, const struct kv_reply *reply)
{
    if ((op->ino != m->root.ino && op->code != KV_STATFS) || (reply->status < 0 && reply->status != -ENODATA)) return;
    if (op->code == KV_GETATTR || op->code == KV_SETATTR) return note_attributes(m, &reply->attr);
    enum root_query query = quickstat__query_of(op);
    if (query == ROOT_QUERIES) return;
    struct buf *data = &m->quickstat->known.data[query];
    buf_clear(data);
    if (reply->status >= 0) put_bytes(data, reply->data);
}

static void on_fetched(struct kv_call *call, const struct kv_reply *reply)
{
    struct mount *m = call->arg;
    struct last_known *known = &m->quickstat->known;
    mount__last_known_note(m, &call->op, reply);
    known->calling = false;
    if (known->next >= ROOT_XATTRS && !known->attr.has_xattr) known->next = ROOT_QUERIES;
    if (known->next < ROOT_QUERIES) clock_arm(m->clock, &known->timer, 0);
}

static void fetch_next(struct timer *timer)
{
    struct mount *m = timer->arg;
    struct last_known *known = &m->quickstat->known;
    check(!known->calling);
    known->calling = true;
    known->call = (struct kv_call){.op = quickstat__op_of(m, known->next++), .done = on_fetched, .arg = m};
    mount__call(m, &known->call);
}

void quickstat__known_init(struct mount *m)
{
    m->quickstat->known = (struct last_known){.attr = {.ino = FUSE_ROOT_ID, .mode = UNKNOWN_MODE, .nlink = 2},
                                              .timer = {.fire = fetch_next, .arg = m},
                                              .next = ROOT_QUERIES};
}
