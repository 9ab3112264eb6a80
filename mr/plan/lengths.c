/* lengths.c - see lengths.h. */
#include "mr/plan/lengths.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "mr/input/source.h"
#include "mr/util.h"
#include "util/now.h"

#define SAMPLED_FILES 32U
#define SAMPLES_BYTES (64ULL * MIB) /* of text, which the files share by their sizes */
#define SAMPLE_MIN    (2ULL * MIB)  /* more than two blocks of bzip2 */

/* Sets the file's `stream_bytes` and `unpack_ns`. */
static void sample(struct input_file *file, const struct format *f, uint64_t bytes)
{
    struct source s = {
        .format = f, .path = file->path, .fd = open(file->path, O_RDONLY | O_CLOEXEC), .size = file->size};
    SCOPED_BUF unused = {0};
    uint64_t began = now_ns(CLOCK_THREAD_CPUTIME_ID);
    bool is_stream = s.fd >= 0 && mr__source_open(&s, &unused) == 0 && !mr__source_seekable(&s);
    file->stream_bytes = is_stream ? mr__source_estimate(&s, SAMPLE_MIN, bytes) : 0;
    uint64_t took = now_ns(CLOCK_THREAD_CPUTIME_ID) - began;
    file->unpack_ns = file->stream_bytes ? mr__scale(took, file->size, mr__source_consumed(&s)) : 0;
    mr__source_close(&s);
    if (s.fd >= 0) close(s.fd);
}

uint64_t mr__lengths_sample(const struct input_file *file, const struct format *f)
{
    struct input_file copy = *file;
    sample(&copy, f, 0);
    return copy.stream_bytes;
}

uint64_t mr__lengths_unpack_ns(const struct input_file *file, const struct format *f)
{
    struct input_file copy = *file;
    if (!copy.unpack_ns) sample(&copy, f, 0);
    return copy.unpack_ns;
}

static int largest_first(const void *a, const void *b)
{
    const struct input_file *x = *(struct input_file *const *)a, *y = *(struct input_file *const *)b;
    if (x->size != y->size) return x->size > y->size ? -1 : 1;
    return (x > y) - (x < y);
}

static const char *extension_of(const struct input_file *file)
{
    const char *dot = strrchr(basename(file->path), '.');
    return dot ? dot : "";
}

static void extrapolate(struct input_file *file, struct input_file *const *sampled)
{
    for (size_t i = SAMPLED_FILES; i-- > 0;) {
        if (strcmp(extension_of(file), extension_of(sampled[i])) != 0) continue;
        file->stream_bytes = mr__scale(file->size, sampled[i]->stream_bytes, sampled[i]->size);
        return;
    }
}

void mr__lengths_estimate(struct plan *p, const struct format *f)
{
    struct input_file **files = xcalloc(p->files_n + 1, sizeof(struct input_file *));
    uint64_t total = 0;
    for (size_t i = 0; i < p->files_n; i++) {
        files[i] = &p->files[i];
        total += files[i]->size;
    }
    qsort(files, p->files_n, sizeof(struct input_file *), largest_first);
    for (size_t i = 0; i < p->files_n && files[i]->size; i++) {
        if (i < SAMPLED_FILES)
            sample(files[i], f, mr__scale(SAMPLES_BYTES, files[i]->size, total));
        else
            extrapolate(files[i], files);
    }
    free(files);
}
