/* quotas.c - see quotas.h. */
#include "admin/monitor/quotas.h"

#include <grp.h>
#include <pwd.h>
#include <stdlib.h>

#include "admin/client/words.h"

static const char *find_user(FILE *file, uid_t uid)
{
    for (const struct passwd *user; (user = fgetpwent(file));)
        if (user->pw_uid == uid) return user->pw_name;
    return NULL;
}

static const char *find_group(FILE *file, gid_t gid)
{
    for (const struct group *group; (group = fgetgrent(file));)
        if (group->gr_gid == gid) return group->gr_name;
    return NULL;
}

/* The HTTP server runs this on the node's loop, where getpwuid() could wait for a directory server. */
char *quotas_local_name(const struct status *leader, uint64_t account)
{
    for (size_t i = 0; i < leader->volumes.n; i++)
        if (leader->volumes.v[i].volume.id == account) return str_printf("%s", leader->volumes.v[i].exact_path);
    bool is_user = fs_account_kind(account) == FS_ACCOUNT_USER;
    FILE *file = account > FS_DEFAULT_ACCOUNT ? fopen(is_user ? "/etc/passwd" : "/etc/group", "re") : NULL;
    const char *found = file ? (is_user ? find_user : find_group)(file, (uint32_t)account) : NULL;
    char *name = found ? str_printf("%s", found) : str_printf("%" PRIu64, fs_account_number(account));
    if (file) fclose(file);
    return name;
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
