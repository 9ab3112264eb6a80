/* tight.c - see tight.h. */
#include "kv/proto/tight.h"

#include "kv/proto/lease.h"

/* NOLINTNEXTLINE(misc-redundant-expression) */
_Static_assert(FS_TIGHT_BYTES >= KV_LEASE_CREDIT && FS_TIGHT_VOLUME_FILES >= KV_LEASE_INOS,
               "one holder stays within a limit");

uint32_t kv_tight_tag(struct slice list)
{
    const uint32_t nonzero = KV_LEASE_NO_WAIT << 1;
    return list.n ? ((uint32_t)hash64(0, list.p, list.n) | nonzero) & ~KV_LEASE_NO_WAIT : 0;
}

bool kv_tight_has(struct slice list, uint64_t account)
{
    if (list.n == 0) return false;
    bool by_rule = list.p[0] == KV_TIGHT_USERS ? fs_account_inherits(account) : list.p[0] != KV_TIGHT_NONE;
    for (size_t lo = 0, hi = (list.n - 1) / sizeof account; lo < hi;) {
        size_t middle = lo + (hi - lo) / 2;
        uint64_t exception = load_u64(list.p + 1 + middle * sizeof account);
        if (exception == account) return !by_rule;
        if (exception < account)
            lo = middle + 1;
        else
            hi = middle;
    }
    return by_rule;
}
