/* alias.c - further node ids for a directory whose entry the kernel could not move (moved.c).
 *
 * A node id is normally the inode number. An alias adds a serial number in the top bits, which makes the kernel create
 * a second inode for the directory. Each alias has a node of its own. The cache, the cluster and stat(2) see only the
 * inode number. */
#include "mount/state.h"

static bool is_alias_of(const struct node *n, uint64_t ino) { return n->ino != ino && mount__inode_of(n->ino) == ino; }

uint64_t mount__alias_under(struct mount *m, uint64_t id, uint64_t parent)
{
    uint64_t ino = mount__inode_of(id), found = ino;
    for (const struct node *n = mount__node_bucket(m, ino); n; n = n->next) {
        if (!n->lookups || n->placement.parent != parent) continue;
        if (n->ino == ino) return ino;
        if (is_alias_of(n, ino)) found = n->ino;
    }
    return found;
}

uint64_t mount__alias_unused(struct mount *m, uint64_t id)
{
    for (uint64_t serial = 1; serial < ALIAS_STAND_IN; serial++) {
        uint64_t alias = serial << ALIAS_SHIFT | mount__inode_of(id);
        if (!mount__node_find(m, alias)) return alias;
    }
    return id;
}

bool mount__alias_possible(struct mount *m, uint64_t id)
{
    uint64_t ino = mount__inode_of(id);
    for (const struct node *n = mount__node_bucket(m, ino); n; n = n->next)
        if (is_alias_of(n, ino) || (n->ino == ino && n->placement.parent == PARENT_UNKNOWN)) return true;
    return false;
}

void mount__alias_remove(struct request *r)
{
    struct kv_op *op = &r->call.op;
    r->ids[0] = op->ino;
    r->ids[1] = op->ino2;
    op->ino = mount__inode_of(op->ino);
    op->ino2 = mount__inode_of(op->ino2);
}

const struct kv_reply *mount__alias_restore(struct request *r, const struct kv_reply *reply, struct kv_reply *copy)
{
    struct kv_op *op = &r->call.op;
    bool describes_alias = op->ino != r->ids[0] && reply->attr.ino == op->ino;
    op->ino = r->ids[0];
    op->ino2 = r->ids[1];
    if (!describes_alias) return reply;
    *copy = *reply;
    copy->attr.ino = op->ino;
    return copy;
}
