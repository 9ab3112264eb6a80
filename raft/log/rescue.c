/* rescue.c - see rescue.h. */
#include "raft/log/rescue.h"

#include "raft/log/log_priv.h"

void log_uncache(struct log *log, uint64_t index)
{
    struct ent *e = raft__ent(log, index);
    check(index <= log->w.durable && e->data && !e->restored);
    log->cached -= e->len;
    blob_unref(e->data);
    e->data = NULL;
}

bool log_uses_store(const struct log *log, const char *path)
{
    const struct store_dir *dir = raft__store_dir_at(log, path);
    return dir && (dir->store || dir->problem == LOG_DISK_RETIRED);
}

void log_absent_stores(const struct log *log, void (*each)(void *arg, const char *path), void *arg)
{
    for (uint32_t i = 0; i < log->stores.nknown; i++) {
        const struct store *store = log->stores.known[i];
        if (!store->dir && !store->retired) each(arg, store->path);
    }
}
