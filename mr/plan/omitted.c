/* omitted.c - see omitted.h. */
#include "mr/plan/omitted.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <unistd.h>

#include "mr/boundary.h"
#include "mr/job/warning.h"
#include "mr/util.h"

struct file_id {
    uint64_t device, inode;
};

struct entry {
    struct file_id id;
    char *path;
};

bool mr__is_part(const char *name) { return fnmatch("part-[0-9][0-9][0-9][0-9][0-9]*", name, 0) == 0; }

bool mr__is_output_record(const char *name)
{
    return text_word_position("_SUCCESS _counters _skipped", name) >= 0 ||
           slice_eq(slice_of(name, strcspn(name, "/")), slice_str(MR_UPDATE_DIRECTORY));
}

bool mr__belongs_to_a_job(const char *name)
{
    static const char others[] = "@(.?*.mr-+([a-z0-9])|" MR_PROBE_PREFIX "*|.part-*.crc|._SUCCESS.crc)";
    return mr__is_output_record(name) || fnmatch(others, name, FNM_EXTMATCH) == 0;
}

bool mr__is_reserved_name(const char *name)
{
    return mr__is_output_record(name) || text_word_position("_temporary _spark_metadata", name) >= 0;
}

/* A user's file or folder may have the name of a record. */
static bool is_of_a_job(const char *path, const struct stat *st)
{
    const char *name = basename(path);
    if (!mr__belongs_to_a_job(name)) return false;
    if (*name == '.') return true;
    SCOPED_TEXT marker = str_printf("%.*s_SUCCESS", (int)(name - path), path);
    return S_ISREG(st->st_mode) && access(marker, F_OK) == 0;
}

void mr__omitted_add(struct omitted *o, const char *path)
{
    struct stat st;
    if (stat(path, &st) < 0 || is_of_a_job(path, &st)) return;
    struct entry e = {{st.st_dev, st.st_ino}, str_printf("%s", path)};
    buf_append(&o->entries, &e, sizeof e);
}

void mr__omitted_note_read(struct omitted *o, const struct stat *st)
{
    struct file_id id = {st->st_dev, st->st_ino};
    if (!o->read) o->read = omap_new();
    omap_put(o->read, slice_of(&id, sizeof id), slice_str(""));
}

static void warn(const struct entry *e, const char *option, struct buf *warnings)
{
    if (*basename(e->path) == '.')
        mr__warn(warnings, "%s is hidden and was not read; name it with %s to read it", e->path, option);
    else
        mr__warn(warnings, "%s was not read because its name begins with _; name it with %s to read it", e->path,
                 option);
}

void mr__omitted_finish(struct omitted *o, const char *option, struct buf *warnings)
{
    for (size_t at = 0; at < o->entries.n; at += sizeof(struct entry)) {
        struct entry e;
        struct slice unused;
        memcpy(&e, o->entries.p + at, sizeof e);
        if (!o->read || !omap_get(o->read, slice_of(&e.id, sizeof e.id), &unused)) warn(&e, option, warnings);
        free(e.path);
    }
    omap_free(o->read);
    buf_free(&o->entries);
}
