/* tree.c - see tree.h. */
#include "mr/job/programs/tree.h"

#include <fts.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/format.h"

static int by_name(const FTSENT **a, const FTSENT **b) { return strcmp((*a)->fts_name, (*b)->fts_name); }

/* Returns NULL for an entry that can be copied. */
static const char *obstacle(const FTSENT *e)
{
    switch (e->fts_info) {
    case FTS_F:
    case FTS_D:
        return NULL;
    case FTS_DC:
        return "it is a link to a directory above it";
    case FTS_SLNONE:
        return "it is a link whose target does not exist";
    case FTS_DEFAULT:
        return "it is not a regular file or a directory";
    default:
        return err_text(-e->fts_errno);
    }
}

static int visit_entry(const char *root, const FTSENT *e, mr_tree_fn *visit, void *arg, struct buf *why)
{
    const char *problem = obstacle(e);
    int rc = problem ? -EINVAL
                     : visit(arg, &(struct mr_tree_entry){e->fts_path, e->fts_path + strlen(root), e->fts_info == FTS_D,
                                                          e->fts_statp->st_mode & ACCESSPERMS});
    if (rc < 0 && why) buf_printf(why, "cannot copy --file %s: %s", e->fts_path, problem ? problem : err_text(rc));
    return rc;
}

int mr__tree_walk(const char *root, mr_tree_fn *visit, void *arg, struct buf *why)
{
    char *roots[] = {str_printf("%s", root), NULL};
    FTS *walk = fts_open(roots, FTS_LOGICAL | FTS_NOCHDIR, by_name);
    const FTSENT *e = NULL;
    unsigned entries = 0;
    int rc = 0;
    while (walk && rc == 0 && entries <= MR_TREE_ENTRIES_MAX && (e = fts_read(walk))) {
        if (e->fts_info == FTS_DP) continue;
        entries += e->fts_level > 0;
        rc = visit_entry(root, e, visit, arg, why);
    }
    if (!e && errno) {
        rc = -errno;
        if (why) buf_printf(why, "cannot read --file %s: %s", root, err_text(rc));
    } else if (e && rc == 0) {
        rc = -E2BIG;
        if (why)
            buf_printf(why,
                       "--file %s has more than %u entries, which each task would copy; read it from the mount instead",
                       root, MR_TREE_ENTRIES_MAX);
    }
    if (walk) fts_close(walk);
    free(roots[0]);
    return rc;
}
