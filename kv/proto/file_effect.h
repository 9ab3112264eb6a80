/* file_effect.h (public) - what an operation that names an inode by its number does to that inode.
 *
 * Write-back asks this to order reads, to rescue data and to mark damaged files. The answer follows from the
 * operation's events in KV_OPS. */
#ifndef QFS_KV_PROTO_FILE_EFFECT_H
#define QFS_KV_PROTO_FILE_EFFECT_H

#include <fcntl.h>

#include "kv/kv.h"

/* It is all zeros for a query, and for a change of names. */
struct kv_file_effect {
    uint64_t ino;
    bool contents;   /* It may change the bytes, the size or the reserved space. */
    bool attributes; /* It sets some. The times that follow from a change of the contents do not count. */
    /* It replaces or removes no existing byte outside [first, end). The range is empty if it can only add some. */
    uint64_t first, end;
};

static inline struct kv_file_effect kv_file_effect_of(const struct kv_op *op)
{
    struct kv_file_effect effect = {.ino = op->ino, .contents = true, .first = op->off, .end = UINT64_MAX};
    const struct kv_op_info *info = kv__op_info(op->code);
    switch (info ? info->events : KV_EVENTS_NONE) {
    case KV_EVENTS_WRITES:
        if (op->code == KV_WRITE) effect.end = op->flags & KV_AT_END ? op->off : op->off + kv_op_plain_bytes(op);
        if (op->code == KV_FALLOCATE && !(op->flags & ~(uint32_t)FALLOC_FL_KEEP_SIZE)) effect.end = op->off;
        return effect;
    case KV_EVENTS_COPIES:
        effect.ino = op->ino2;
        effect.first = op->off2;
        return effect;
    case KV_EVENTS_SETS:
        effect.attributes = true;
        effect.contents = op->flags & FS_SET_SIZE;
        effect.first = effect.contents ? op->len : UINT64_MAX;
        return effect;
    case KV_EVENTS_ATTRIBUTES:
        return (struct kv_file_effect){.ino = op->ino, .attributes = true};
    case KV_EVENTS_NONE:
    case KV_EVENTS_MAKES:
    case KV_EVENTS_OPENS:
    case KV_EVENTS_LINKS:
    case KV_EVENTS_REMOVES:
    case KV_EVENTS_MOVES:
    case KV_EVENTS_KEY:
    case KV_EVENTS_KEYS:
    case KV_EVENTS_OWN:
        break;
    }
    return (struct kv_file_effect){0};
}

#endif
