/* omissions.c - see omissions.h. */
#include "cli/backup/omissions.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>

#include "admin/client/identities/identity.h"
#include "base/format.h"
#include "base/scoped.h"
#include "cli/cli.h"
#include "kv/path.h"
#include "util/text.h"

int omissions_find(struct backup_cmd *cmd, const struct fs_snapshot *snapshots, size_t count,
                   backup_omission_fn *report, void *ctx)
{
    char path[PATH_MAX];
    struct fs_attr own = {0};
    snprintf(path, sizeof path, "/%s", cli_identity_volume());
    if (path[1] && backup_find(cmd, NULL, path, &own, NULL)) return cmd->err;
    return backup_find_omitted(cmd, snapshots, count, own.ino, report, ctx);
}

void omissions_put_name(struct buf *out, const struct backup_omission *o)
{
    if (o->key.n)
        buf_printf(out, "/%s", text_show(o->key).text);
    else
        buf_printf(out, "%" PRIu64 " (deleted)", o->volume);
}

struct warning {
    struct slice path;
    struct omap *named;
};

/* A deleted volume has no path, and may have been anywhere. */
static void warn(void *ctx, const struct backup_omission *o)
{
    struct warning *w = ctx;
    SCOPED_BUF name = {0};
    const struct slice id = slice_of(&o->volume, sizeof o->volume);
    if (!kv_path_contains(w->path, o->key) && !kv_path_contains(o->key, w->path)) return;
    if (omap_get(w->named, id, &(struct slice){0})) return;
    omap_put(w->named, id, slice_str(""));
    omissions_put_name(&name, o);
    if (o->by_schedule)
        notice("warning: scheduled snapshots such as '%s' omit the files of the volume %s",
               text_show(o->snapshot->name).text, (const char *)name.p);
    else
        notice("warning: all snapshots omit the files of the volume %s", (const char *)name.p);
}

int omissions_warn(struct backup_cmd *cmd, const struct fs_snapshot *snapshots, size_t count, const char *path)
{
    struct warning w = {slice_str(path + (path[0] == '/')), omap_new()};
    omissions_find(cmd, snapshots, count, warn, &w);
    omap_free(w.named);
    return cmd->err;
}
