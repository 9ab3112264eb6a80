/* fstab.c - see fstab.h. */
#include "admin/setup/fstab.h"

#include <mntent.h>
#include <stdio.h>

#include "base/base.h"

#define OPTIONS_FIELD 4

bool fstab_options_have(const char *options, const char *option)
{
    return hasmntopt(&(struct mntent){.mnt_opts = (char *)options}, option) != NULL;
}

bool fstab_is_point(const char *field, const char *point)
{
    size_t length = strlen(point);
    return strncmp(field, point, length) == 0 && !field[length + strspn(field + length, "/")];
}

static size_t end_of_options(const char *line)
{
    size_t at = 0;
    for (int field = 0; field < OPTIONS_FIELD; field++) {
        at += strspn(line + at, " \t");
        at += strcspn(line + at, " \t\r\n");
    }
    return at;
}

/* Returns the text that the line needs after its options. */
static const char *addition_for(struct slice line, const char *point, bool *wanted)
{
    const char *addition = "";
    FILE *table = fmemopen((void *)line.p, line.n, "r");
    const struct mntent *e = table ? getmntent(table) : NULL;
    if (e && fstab_is_point(e->mnt_dir, point) && strstr(e->mnt_type, "quorumfs")) {
        *wanted = !hasmntopt(e, "noquickstat");
        if (*wanted && !hasmntopt(e, "quickstat")) addition = e->mnt_opts[0] ? ",quickstat" : " quickstat";
    }
    if (table) fclose(table);
    return addition;
}

char *fstab_add_quickstat(const char *text, const char *point, bool *wanted)
{
    struct buf out = {0};
    for (const char *line = text; *line;) {
        size_t length = strcspn(line, "\n"), split = end_of_options(line);
        length += line[length] == '\n';
        buf_append(&out, line, split);
        put_bytes(&out, slice_str(addition_for(slice_of(line, length), point, wanted)));
        buf_append(&out, line + split, length - split);
        line += length;
    }
    put_u8(&out, '\0');
    return (char *)out.p;
}
