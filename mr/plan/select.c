/* select.c - see select.h. */
#include "mr/plan/select.h"

#include <fnmatch.h>

#include "mr/util.h"

#define EXTENSION_BYTES  12U
#define EXTENSIONS_SHOWN 8U

static const char *skip_prefix(const char *text, const char *prefix)
{
    return mr__starts_with(slice_str(text), slice_str(prefix)) ? text + strlen(prefix) : text;
}

/* Rewrites the shell's {a,b} and ** as extended patterns of fnmatch(3). A final slash stands for all below it. */
static char *extend(const char *pattern)
{
    struct buf out = {0};
    unsigned depth = 0;
    for (const char *p = pattern; *p; p++) {
        if (*p == '\\' && p[1]) {
            buf_append(&out, p++, 2);
        } else if (*p == '{' && strchr(p, '}') && p[strcspn(p, ",}")] == ',') {
            buf_printf(&out, "@(");
            depth++;
        } else if (depth && (*p == ',' || *p == '}')) {
            put_u8(&out, *p == ',' ? '|' : ')');
            depth -= *p == '}';
        } else if (skip_prefix(p, "**/") != p) {
            buf_printf(&out, "?(*/)");
            p += 2;
        } else {
            if (*p == '(') put_u8(&out, '\\');
            put_u8(&out, (uint8_t)*p);
        }
    }
    if (out.n && out.p[out.n - 1] == '/') put_u8(&out, '*');
    put_u8(&out, 0);
    return (char *)out.p;
}

/* Tries the pattern on `text`, and on each directory that leads to it and is longer than `floor`. */
static bool matches_start(const char *pattern, const char *text, size_t floor, int flags)
{
    SCOPED_TEXT copy = str_printf("%s", text);
    bool found = fnmatch(pattern, copy, flags) == 0;
    for (char *slash; !found && (slash = strrchr(copy, '/')) && (size_t)(slash - copy) > floor;) {
        *slash = 0;
        found = fnmatch(pattern, copy, flags) == 0;
    }
    return found;
}

/* NOLINTNEXTLINE(misc-no-recursion): each call takes a level off the name or the pattern. */
bool mr__select_matches_deep(const char *pattern, const char *name)
{
    size_t n = strcspn(name, "/"), length = strcspn(pattern, "/");
    bool is_deep = skip_prefix(pattern, "**") != pattern;
    if (!*pattern) return true;
    if (!*name) return false;
    const char *below = name + n + strspn(name + n, "/");
    const char *rest = pattern + length + strspn(pattern + length, "/");
    if (is_deep && mr__select_matches_deep(pattern, below)) return true;
    if (is_deep && length == 2) return mr__select_matches_deep(rest, name);
    SCOPED_TEXT level = mr__str(slice_of(pattern, length)), own = mr__str(slice_of(name, n)), extended = extend(level);
    return fnmatch(extended, own, FNM_EXTMATCH) == 0 && mr__select_matches_deep(rest, below);
}

static bool is_anchored(const char *given) { return *skip_prefix(given, ".") == '/'; }

/* A wildcard at the top of an anchored pattern, or in the only name of a pattern, stands for a name below the input. */
static bool may_begin_with_input(const char *given)
{
    if (!strchr(given, '/') || *given == '*') return false;
    const char *first = skip_prefix(skip_prefix(given, "./"), "/"), *end = strchrnul(first, '/');
    bool has_wildcard = first + strcspn(first, "*?[{") < end;
    return !has_wildcard || (!is_anchored(given) && *end && end[1]);
}

static struct slice without_final_slashes(struct slice path)
{
    while (path.n && path.p[path.n - 1] == '/') path.n--;
    return path;
}

/* An input with a final slash leads to paths with two in a row. The caller frees the result. */
static char *squeeze_slashes(const char *path)
{
    struct buf out = {0};
    for (const char *p = path; *p; p++)
        if (*p != '/' || p[1] != '/') put_u8(&out, (uint8_t)*p);
    put_u8(&out, 0);
    return (char *)out.p;
}

/* The directories above all inputs never match. The one that holds them all matches only its literal path. If that
 * is the root directory, an anchored pattern does not match above any input. */
static bool matches_path(const char *given, const char *pattern, const struct mr_candidate *c, int flags)
{
    const char *path = skip_prefix(c->path, "./");
    size_t skipped = (size_t)(path - c->path);
    struct slice shared = without_final_slashes(slice_of(path, max_u64(c->shared_bytes, skipped) - skipped));
    if (shared.n && slice_eq(shared, without_final_slashes(slice_str(skip_prefix(given, "./"))))) return true;
    SCOPED_TEXT wanted = squeeze_slashes(pattern), text = squeeze_slashes(path);
    size_t floor = shared.n;
    if (!floor && *path == '/') {
        SCOPED_TEXT input = mr__str(without_final_slashes(slice_of(path, (size_t)(c->name - path))));
        SCOPED_TEXT tidy = squeeze_slashes(input);
        floor = max_u64(strlen(tidy), 1) - 1;
    }
    return matches_start(wanted, text, floor, flags);
}

static bool matches(const char *given, const struct mr_candidate *c, const char *name)
{
    int flags = FNM_EXTMATCH | (strstr(given, "**") ? 0 : FNM_PATHNAME);
    SCOPED_TEXT pattern = extend(skip_prefix(given, "./"));
    bool found = may_begin_with_input(given) && matches_path(given, pattern, c, flags);
    while (!found && name) {
        found = matches_start(skip_prefix(pattern, "/"), name, 0, flags);
        const char *slash = strchr(name, '/');
        name = slash && !is_anchored(given) ? slash + 1 : NULL;
    }
    return found;
}

static bool is_excluded(const struct mr_selection *s, const struct mr_candidate *c)
{
    for (size_t i = 0; i < s->excludes_n; i++)
        if (matches(s->excludes[i], c, c->name)) return true;
    return false;
}

bool mr__select_takes(const struct mr_selection *s, const struct mr_candidate *file)
{
    bool included = s->includes_n == 0;
    check(file->path + file->shared_bytes <= file->name);
    for (size_t i = 0; i < s->includes_n && !included; i++)
        included = matches(s->includes[i], file, strchr(s->includes[i], '/') ? file->name : basename(file->name));
    return included && !is_excluded(s, file);
}

bool mr__select_excludes_directory(const struct mr_selection *s, const struct mr_candidate *directory)
{
    SCOPED_TEXT inside = str_printf("%s/", directory->path);
    const char *name = inside + (directory->name - directory->path);
    return is_excluded(s, &(struct mr_candidate){inside, name, directory->shared_bytes});
}

void mr__select_count(struct omap *extensions, const char *path)
{
    const char *dot = strrchr(basename(path), '.');
    struct slice key = slice_str(dot && strlen(dot) <= EXTENSION_BYTES ? dot : "without an extension"), before;
    uint8_t count[sizeof(uint64_t)];
    store_u64(count, omap_get(extensions, key, &before) ? load_u64(before.p) + 1 : 1);
    omap_put(extensions, key, slice_of(count, sizeof count));
}

void mr__select_describe(struct omap *extensions, struct buf *out)
{
    struct omap_iter it;
    for (unsigned shown = 0; shown < EXTENSIONS_SHOWN && omap_seek(&it, extensions, slice_str(".")); shown++) {
        struct omap_iter most = it;
        while (omap_next(&it))
            if (load_u64(omap_iter_value(&it).p) > load_u64(omap_iter_value(&most).p)) most = it;
        buf_printf(out, "%s%llu ", shown ? ", " : "", (unsigned long long)load_u64(omap_iter_value(&most).p));
        text_escape(out, omap_iter_key(&most), "");
        omap_del(extensions, omap_iter_key(&most));
    }
    if (omap_count(extensions)) buf_printf(out, " and others");
}
