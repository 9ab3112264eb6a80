/* file_list.c - see file_list.h. */
#include "mr/plan/file_list.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <utf8proc.h>

#include "mr/cells/decode.h"
#include "mr/util.h"

#define LIST_BYTES_MAX ((size_t)256 * MIB)

struct listed {
    char *path; /* NULL: the name lies outside the roots */
    size_t root_bytes;
    bool exists;
};

char *mr__path_tidy(const char *path)
{
    char *absolute = file_absolute(path), *rest;
    struct buf out = {0};
    for (char *name = strtok_r(absolute, "/", &rest); name; name = strtok_r(NULL, "/", &rest))
        if (strcmp(name, ".") != 0) buf_printf(&out, "/%s", name);
    put_u8(&out, 0);
    free(absolute);
    return (char *)out.p;
}

static int read_stdin(struct buf *bytes)
{
    char chunk[BUFSIZ];
    for (size_t n; (n = fread(chunk, 1, sizeof chunk, stdin)) > 0;) {
        buf_append(bytes, chunk, n);
        if (bytes->n > LIST_BYTES_MAX) return -EFBIG;
    }
    return ferror(stdin) ? -errno : 0;
}

static int read_text(const char *list, struct buf *text, struct buf *why)
{
    SCOPED_BUF bytes = {0};
    struct decoder decoder = {0};
    int rc = strcmp(list, "-") == 0 ? read_stdin(&bytes) : file_read(list, LIST_BYTES_MAX, &bytes);
    if (rc < 0) buf_printf(why, "cannot read the list: %s", err_text(rc));
    if (rc == 0) rc = mr__decoder_open(&decoder, buf_slice(&bytes), NULL, why);
    if (rc == 0 && decoder.encoding)
        rc = mr__decoder_run(&decoder, &bytes, true, text, why);
    else if (rc == 0)
        put_bytes(text, buf_slice(&bytes));
    if (rc < 0) buf_printf(why, " (--files-from %s)", list);
    mr__decoder_close(&decoder);
    return rc;
}

/* Keeps the first candidate that exists, or else the first that lies below its root. */
static void consider(struct listed *best, const char *candidate, const char *root)
{
    if (best->exists) return;
    struct listed found = {.path = mr__path_tidy(candidate), .root_bytes = strlen(root) + 1};
    struct stat st;
    bool below = mr__starts_with(slice_str(found.path), slice_str(root)) && strchr("/", found.path[strlen(root)]);
    found.exists = below && lstat(found.path, &st) == 0;
    if (found.exists || (below && !best->path)) {
        free(best->path);
        *best = found;
    } else {
        free(found.path);
    }
}

static void locate(struct listed *best, struct slice text, char *const *roots)
{
    SCOPED_TEXT name = mr__str(text);
    for (size_t i = 0; roots[i]; i++) consider(best, name, roots[i]);
    for (size_t i = 0; roots[i] && *roots[i] && *name != '/'; i++) {
        SCOPED_TEXT joined = str_printf("%s/%s", roots[i], name);
        consider(best, joined, roots[i]);
    }
}

/* macOS decomposes accented letters, so a list and the names on the disk may differ in their form. */
static void locate_other_forms(struct listed *best, struct slice text, char *const *roots)
{
    static const utf8proc_option_t forms[] = {UTF8PROC_COMPOSE, UTF8PROC_DECOMPOSE};
    for (size_t i = 0; i < sizeof forms / sizeof *forms && !best->exists; i++) {
        uint8_t *name = NULL;
        utf8proc_ssize_t n = utf8proc_map(text.p, (utf8proc_ssize_t)text.n, &name, UTF8PROC_STABLE | forms[i]);
        if (n > 0) locate(best, slice_of(name, (size_t)n), roots);
        free(name);
    }
}

/* Editors leave blanks around a name, and spreadsheets and file managers add quotes. */
static struct slice bare(struct slice line)
{
    line = text_trim(line);
    return line.n > 2 && line.p[0] == '"' && line.p[line.n - 1] == '"' ? slice_sub(line, 1, line.n - 2) : line;
}

int mr__file_list_read(const char *list, char *const *roots, mr_listed_fn *visit, void *arg, struct buf *why)
{
    SCOPED_BUF text = {0};
    int rc = read_text(list, &text, why);
    bool has_lines = mr__find(buf_slice(&text), 0) == text.n;
    if (has_lines && text.n) mr__replace_lone_cr(&text, 0);
    struct slice rest = text_skip_bom(buf_slice(&text));
    for (size_t number = 1; rc == 0 && rest.n; number++) {
        struct slice name = slice_of(rest.p, mr__find(rest, has_lines ? '\n' : 0));
        struct listed found = {0};
        rest = slice_after(rest, min_u64(name.n + 1, rest.n));
        if ((has_lines ? bare(name) : name).n == 0) continue;
        if (has_lines && name.p[name.n - 1] == '\r') name.n--;
        locate(&found, name, roots);
        if (has_lines && !found.exists) locate(&found, bare(name), roots);
        if (has_lines) locate_other_forms(&found, bare(name), roots);
        rc = found.path ? visit(arg, found.path, found.root_bytes) : -EINVAL;
        if (!found.path) buf_printf(why, "'%s' is not below --input; add its directory", text_show(name).text);
        if (rc < 0) buf_printf(why, " (%s %zu of --files-from %s)", has_lines ? "line" : "name", number, list);
        free(found.path);
    }
    return rc;
}
