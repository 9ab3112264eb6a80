/* quotas.c - see quotas.h. */
#include "admin/monitor/quotas.h"

#include <stdlib.h>

#include "admin/client/host/account_name.h"
#include "admin/client/words.h"

char *quotas_local_name(const struct status *leader, uint64_t account)
{
    for (size_t i = 0; i < leader->volumes.n; i++)
        if (leader->volumes.v[i].volume.id == account) return str_printf("%s", leader->volumes.v[i].exact_path);
    return account_name_soon(account);
}

static void name_largest(struct buf *out, const struct status *leader, enum fs_account_kind kind, uint64_t least)
{
    struct kv_quota largest = {.retained = least};
    for (size_t i = 0; i < leader->accounts.n; i++) {
        const struct kv_quota *entry = &leader->accounts.v[i];
        if (fs_account_kind(entry->account.id) == kind && entry->retained > largest.retained) largest = *entry;
    }
    if (!largest.account.id) return;
    char *name = quotas_local_name(leader, largest.account.id);
    buf_printf(out, "%s %s of the %s %s", out->n ? " and" : "; snapshots retain", sized(largest.retained).text,
               fs_account_kind_name(largest.account.id), name);
    free(name);
}

char *quotas_name_retainers(const struct status *leader, uint64_t least)
{
    struct buf clause = {0};
    name_largest(&clause, leader, FS_ACCOUNT_USER, least);
    name_largest(&clause, leader, FS_ACCOUNT_VOLUME, least);
    return (char *)clause.p;
}
