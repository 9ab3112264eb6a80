/* lengths.c - see lengths.h. */
#include "mr/job/plan/lengths.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "mr/input/source.h"
#include "mr/util.h"

#define SAMPLED_FILES 32U
#define SAMPLES_BYTES (64ULL * MIB) /* of text, which the files share by their sizes */
#define SAMPLE_MIN    (2ULL * MIB)  /* more than two blocks of bzip2 */

static uint64_t sample(const struct input_file *file, const struct format *f, uint64_t bytes)
{
    struct source s = {
        .format = f, .path = file->path, .fd = open(file->path, O_RDONLY | O_CLOEXEC), .size = file->size};
    struct buf unused = {0};
    bool is_stream = s.fd >= 0 && mr__source_open(&s, &unused) == 0 && !mr__source_seekable(&s);
    uint64_t length = is_stream ? mr__source_estimate(&s, max_u64(bytes, SAMPLE_MIN)) : 0;
    mr__source_close(&s);
    if (s.fd >= 0) close(s.fd);
    buf_free(&unused);
    return length;
}

uint64_t mr__lengths_sample(const struct input_file *file, const struct format *f) { return sample(file, f, 0); }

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
            files[i]->stream_bytes = sample(files[i], f, mr__scale(SAMPLES_BYTES, files[i]->size, total));
        else
            extrapolate(files[i], files);
    }
    free(files);
}
