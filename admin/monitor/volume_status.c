/* volume_status.c - see volume_status.h. */
#include "admin/monitor/volume_status.h"

#include <inttypes.h>

struct visitor {
    volume_status_fn *visit;
    void *ctx;
};

/* Handles the lines "volume.ID BYTES MAX_BYTES FILES MAX_FILES PATH". */
static void take_line(void *arg, const char *key, const char *value)
{
    const struct visitor *visitor = arg;
    struct fs_volume v = {0};
    int path = 0;
    if (sscanf(key, "volume.%" SCNu64, &v.id) != 1) return;
    if (sscanf(value, "%" SCNu64 " %" SCNu64 " %" SCNu64 " %" SCNu64 " %n", &v.used.bytes, &v.limit.bytes,
               &v.used.files, &v.limit.files, &path) == 4)
        visitor->visit(visitor->ctx, &v, value + path);
}

void volume_status_each(const struct node_facts *n, volume_status_fn *visit, void *ctx)
{
    facts_each_line(n, take_line, &(struct visitor){visit, ctx});
}
