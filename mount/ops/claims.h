/* claims.h - the offsets that one listing has given out, each with a fingerprint of its name. Pure; private to mount/.
 *
 * The table of offsets.h keeps whole names, but only recent ones. This set covers a directory of any size, so that no
 * two of its entries share an offset. */
#ifndef QFS_MOUNT_OPS_CLAIMS_H
#define QFS_MOUNT_OPS_CLAIMS_H

#include "base/base.h"

struct offset_claim {
    uint32_t offset; /* 0 in a free slot */
    uint32_t fingerprint;
};

/* A zeroed struct is empty. */
struct offset_claims {
    struct offset_claim *slots;
    size_t count, capacity;
};

void claims__free(struct offset_claims *set);
/* Returns NULL if the offset is free. */
const struct offset_claim *claims__find(const struct offset_claims *set, uint32_t offset);
/* The offset must be free. */
void claims__add(struct offset_claims *set, struct offset_claim claim);

static inline size_t claims__bytes(const struct offset_claims *set) { return set->capacity * sizeof *set->slots; }

#endif
