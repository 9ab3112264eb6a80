/* edits.c - see edits.h. */
#include "fs/data/edits.h"

#include <stdlib.h>

#include "fs/inode.h"

enum { FIRST_CAPACITY = 64 };

struct fs_edits {
    struct fs_edit *ring;
    uint64_t capacity;
    uint64_t count; /* of all edits so far; the ring has the last ones */
};

struct fs_edits *fs_edits_new(void) { return xcalloc(1, sizeof(struct fs_edits)); }

void fs_edits_free(struct fs_edits *edits)
{
    free(edits->ring);
    free(edits);
}

void fs_edits_clear(struct fs_edits *edits) { edits->count = 0; }

void fs_edits_add(struct fs_edits *edits, struct fs_edit edit)
{
    if (!edits) return;
    if (edits->count == edits->capacity && edits->capacity < FS_EDITS_MAX) {
        edits->capacity = max_u64(FIRST_CAPACITY, 2 * edits->capacity);
        edits->ring = xrealloc(edits->ring, edits->capacity * sizeof *edits->ring);
    }
    check(edits->count % FS_EDITS_MAX < edits->capacity);
    edits->ring[edits->count++ % FS_EDITS_MAX] = edit;
}

bool fs_edits_since(const struct fs_edits *edits, const struct fs_attr *current, uint64_t version, struct buf *out)
{
    uint64_t reached = current->version;
    uint64_t oldest = edits->count - min_u64(edits->count, FS_EDITS_MAX);
    for (uint64_t i = edits->count; i > oldest && reached > version; i--) {
        const struct fs_edit *edit = &edits->ring[(i - 1) % FS_EDITS_MAX];
        if (edit->ino != current->ino || edit->after != reached) continue;
        put_u64(out, edit->off);
        put_u64(out, edit->end);
        reached = edit->before;
    }
    return reached <= version && version <= current->version;
}

int fs_edit_nothing(struct fs *fs, uint64_t ino, int64_t now, struct fs_attr *out)
{
    struct inode file;
    int err = fs__regular_get(fs->map, ino, &file);
    if (err) return err;
    fs__touch_data(&file, now);
    fs__inode_put(fs->map, &file);
    fs_edits_add(fs->local.edits, (struct fs_edit){ino, file.a.version - 1, file.a.version, 0, 0});
    *out = file.a;
    return 0;
}
