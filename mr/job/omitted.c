/* omitted.c - see omitted.h. */
#include "mr/job/omitted.h"

#include <stdlib.h>

#include "mr/job/warning.h"
#include "mr/util.h"

struct directory_id {
    uint64_t device, inode;
};

struct entry {
    struct directory_id id;
    enum omission kind;
    char *path;
};

bool mr__is_hidden_partition(struct slice name) { return name.n && name.p[0] == '_' && mr__find(name, '=') < name.n; }

void mr__omitted_add(struct omitted *o, enum omission kind, const char *path)
{
    struct stat st;
    if (stat(path, &st) < 0 || !S_ISDIR(st.st_mode)) return;
    struct entry e = {{st.st_dev, st.st_ino}, kind, str_printf("%s", path)};
    buf_append(&o->entries, &e, sizeof e);
}

void mr__omitted_note_read(struct omitted *o, const struct stat *directory)
{
    struct directory_id id = {directory->st_dev, directory->st_ino};
    if (!o->read) o->read = omap_new();
    omap_put(o->read, slice_of(&id, sizeof id), slice_str(""));
}

static void warn(const struct entry *e, struct buf *warnings)
{
    if (e->kind == OMITTED_LINK)
        mr__warn(warnings, "%s is a link to a directory and was not read; name it with --input to read it", e->path);
    else
        mr__warn(warnings,
                 "%s looks like a partition, but was not read because its name begins with _; name it with --input to "
                 "read it",
                 e->path);
}

void mr__omitted_finish(struct omitted *o, struct buf *warnings)
{
    for (size_t at = 0; at < o->entries.n; at += sizeof(struct entry)) {
        struct entry e;
        struct slice unused;
        memcpy(&e, o->entries.p + at, sizeof e);
        if (!o->read || !omap_get(o->read, slice_of(&e.id, sizeof e.id), &unused)) warn(&e, warnings);
        free(e.path);
    }
    omap_free(o->read);
    buf_free(&o->entries);
}
