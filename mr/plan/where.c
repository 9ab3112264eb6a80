/* where.c - see where.h. */
#include "mr/plan/where.h"

#include <sys/xattr.h>

#include "mr/plan/cut.h"
#include "mr/util.h"

#define SAMPLED_FILES 5U /* of a task that reads several */

bool mr__where_is_range(const char *path, uint64_t off, uint64_t len, struct locality *out)
{
    char name[LOCALITY_NAME_BYTES];
    uint8_t reply[LOCALITY_REPLY_BYTES];
    locality_name(name, off, len);
    ssize_t n = getxattr(path, name, reply, sizeof reply);
    return n > 0 && locality_decode(slice_of(reply, (size_t)n), out);
}

static bool where_is_group(const struct plan *p, const struct split *s, struct locality *out)
{
    const struct input_file *file = &p->files[s->file];
    uint64_t bytes = mr__plan_task_bytes(p, s), before = 0;
    *out = (struct locality){0};
    for (uint64_t i = 0; i < SAMPLED_FILES; i++) {
        struct locality one;
        while (before + file->size <= mr__scale(bytes, 2 * i + 1, 2ULL * SAMPLED_FILES)) before += file++->size;
        if (!mr__where_is_range(file->path, 0, file->size, &one) || (i && one.cluster != out->cluster)) return false;
        out->cluster = one.cluster;
        out->everywhere += one.everywhere / SAMPLED_FILES;
        for (unsigned k = 0; k < one.count; k++) {
            struct locality_keeper *keeper = locality_keeper(out, one.keepers[k].member);
            if (keeper) keeper->share += one.keepers[k].share / SAMPLED_FILES;
        }
    }
    return true;
}

bool mr__where_is_task(const struct plan *p, const struct split *s, struct locality *out)
{
    const struct input_file *file = &p->files[s->file];
    uint64_t off = file->stream_bytes ? 0 : s->off; /* A share of a compressed file is reached from its start. */
    check(s->len > 0);
    return s->more ? where_is_group(p, s, out) : mr__where_is_range(file->path, off, s->off + s->len - off, out);
}
