/* adopt.c - see adopt.h. */
#include "admin/recover/adopt.h"

#include <stdlib.h>

#include "admin/recover/recover_host.h"
#include "admin/setup/data.h"
#include "admin/setup/stores.h"

/* A --store that is not at a recorded path may be a store that has moved. The node recognizes it by its marker. */
static int take_stores(const struct survivor *s, struct machine *m)
{
    const struct log_disk *disks;
    uint32_t count = log_disks(s->log, &disks), needed = 0, present = 0;
    const char *absent = "";
    for (const struct log_disk *store = disks + 1; store < disks + count; store++) {
        if (store->state == LOG_DISK_RETIRED) continue;
        needed++;
        if (store->state >= LOG_DISK_MISSING)
            absent = store->path;
        else if (stores_find(&m->stores, store->path) < 0 && m->stores.n < LOG_STORES_MAX)
            snprintf(m->stores.path[m->stores.n++], sizeof *m->stores.path, "%s", store->path);
    }
    for (unsigned i = 0; i < m->stores.n; i++)
        present += data_is_store(m->stores.path[i]) || stores_find(&m->stores, absent) == (int)i;
    if (present >= needed) return EXIT_OK;
    return fail(EXIT_FAILED,
                "some file data is in the store %s, and nothing was changed. Mount its disk there, or give its new "
                "path to --store. If it is lost, mount a new disk there and give that to --store",
                absent);
}

static int examine(const struct survivor *s, struct machine *m)
{
    if (!survivor_is_intact(s))
        return fail(EXIT_FAILED,
                    "%s is not intact, and was left unchanged; run `quorumfs recover --from-survivor` with it first",
                    s->dir);
    if (s->members.n != 1 || s->members.m[0].id != survivor_id(s))
        return fail(EXIT_FAILED,
                    "the cluster of %s has other members, so it was left unchanged. Join with a token from `quorumfs "
                    "token create --replace` there. If they are all lost, run `quorumfs recover --from-survivor` with "
                    "this directory first",
                    s->dir);
    m->node.id = survivor_id(s);
    return take_stores(s, m);
}

int adopt_examine(struct machine *m)
{
    struct survivors *all = xmalloc(sizeof *all);
    recover_host_open(all);
    all->dry_run = true;
    int code = survivors_add(all, m->data, false);
    fflush(stdout);
    if (!code) code = examine(all->v, m);
    recover_host_close(all);
    free(all);
    return code;
}
