/* document.c - see document.h. When paths are sorted by their reversed bytes, the path that shares the longest end with
 * a given one is one of its neighbors. */
#include "mr/plan/document.h"

#include <stdlib.h>

struct comparison {
    int order;
    uint32_t shared_names;
};

static struct comparison compare_ends(const char *a, const char *b)
{
    size_t i = strlen(a);
    size_t k = strlen(b);
    uint32_t names = 0;
    for (; i && k && a[i - 1] == b[k - 1]; i--, k--) names += a[i - 1] == '/';
    return (struct comparison){(i ? (uint8_t)a[i - 1] : 0) - (k ? (uint8_t)b[k - 1] : 0), names};
}

static int by_end(const void *a, const void *b, void *arg)
{
    const struct input_file *files = arg;
    return compare_ends(mr__input_name(&files[*(const size_t *)a]), mr__input_name(&files[*(const size_t *)b])).order;
}

void mr__name_documents(struct input_file *files, size_t n)
{
    size_t *order = xcalloc(n + 1, sizeof *order);
    for (size_t i = 0; i < n; i++) order[i] = i;
    qsort_r(order, n, sizeof *order, by_end, files);
    for (size_t i = 1; i < n; i++) {
        struct input_file *previous = &files[order[i - 1]];
        struct comparison c = compare_ends(mr__input_name(previous), mr__input_name(&files[order[i]]));
        files[order[i]].name_depth = c.order ? c.shared_names : previous->name_depth;
        previous->name_depth = (uint32_t)max_u64(previous->name_depth, files[order[i]].name_depth);
    }
    free(order);
}

const char *mr__document_name(const char *path, uint32_t depth)
{
    for (size_t i = strlen(path); i > 0; i--)
        if (path[i - 1] == '/' && depth-- == 0) return path + i;
    return path;
}

const char *mr__input_result_name(const struct input_file *file)
{
    return mr__document_name(mr__input_name(file), file->name_depth);
}

uint64_t mr__input_version(const struct input_file *file) { return mr__mix(file->size, (uint64_t)file->mtime_ns); }

uint64_t mr__input_stamp(const struct stat *st)
{
    uint64_t version = mr__mix((uint64_t)st->st_size, (uint64_t)mr__mtime(st));
    return mr__mix(mr__mix(version, st->st_ino),
                   (uint64_t)st->st_ctim.tv_sec * NS_PER_S + (uint64_t)st->st_ctim.tv_nsec);
}
