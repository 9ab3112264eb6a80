/* guess.c - see guess.h. */
#include "mr/plan/guess.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "mr/job/query.h"
#include "mr/util.h"

#define REACH_BYTES  (8ULL * KIB) /* read on each side of a cut at first */
#define REACH_GROWTH 4U
#define REACH_SHARE  16U /* of the step, at most */
#define FIRST_BYTES  (64ULL * KIB)
#define LATER_ROWS   8U /* must follow the cut */

struct mr_guesser {
    int fd;
    struct dialect dialect;
    size_t width;
    uint64_t reach_max;
    struct buf window;
};

static bool learn_width(struct mr_guesser *g, const struct input_file *file, const struct format *f)
{
    struct split_reader *in = NULL;
    struct format_record first;
    SCOPED_BUF unused = {0};
    struct slice chunk;
    uint64_t at;
    bool has_row = mr__split_open(file, 0, FIRST_BYTES, f, &in, &unused) == 0 && mr__split_seekable(in) &&
                   mr__split_next(in, &chunk, &at, &unused) > 0 &&
                   mr__format_record(mr__split_format(in), &chunk, &first);
    if (has_row) {
        g->dialect = mr__record_dialect(mr__split_format(in));
        g->width = mr__fields_count(g->dialect, first.text);
    }
    mr__split_close(in);
    return has_row;
}

struct mr_guesser *mr__guesser_open(const struct input_file *file, const struct format *f, uint64_t step)
{
    struct mr_guesser g = {.reach_max = step / REACH_SHARE};
    if (g.reach_max < REACH_BYTES || !learn_width(&g, file, f)) return NULL;
    g.fd = open(file->path, O_RDONLY | O_CLOEXEC);
    if (g.fd < 0) return NULL;
    posix_fadvise(g.fd, 0, 0, POSIX_FADV_RANDOM);
    return memcpy(xmalloc(sizeof g), &g, sizeof g);
}

void mr__guesser_close(struct mr_guesser *g)
{
    if (!g) return;
    close(g->fd);
    buf_free(&g->window);
    free(g);
}

/* Returns the length of the row at the start of `text`, or 0 if it is incomplete or has another width. */
static size_t regular_row(const struct mr_guesser *g, struct slice text)
{
    size_t end = mr__csv_record_end(g->dialect, text);
    if (end >= text.n) return 0;
    struct slice row = slice_of(text.p, end);
    return mr__fields_count(g->dialect, row) == g->width ? end + 1 : 0;
}

/* Before the middle, a line that starts no regular row is taken for the inside of a quoted field. */
static size_t find_start(const struct mr_guesser *g, struct slice text, size_t middle)
{
    size_t at = mr__find(text, '\n') + 1;
    size_t length = 0;
    while (at < middle) {
        length = regular_row(g, slice_after(text, at));
        at += length ? length : mr__find(slice_after(text, at), '\n') + 1;
    }
    for (size_t rows = 0, next = at; length && rows < LATER_ROWS; rows++, next += length)
        length = regular_row(g, slice_after(text, next));
    return length ? at : 0;
}

uint64_t mr__guess_record(struct mr_guesser *g, uint64_t offset)
{
    check(offset >= g->reach_max);
    for (uint64_t reach = REACH_BYTES; reach <= g->reach_max; reach *= REACH_GROWTH) {
        buf_clear(&g->window);
        if (file_read_at(g->fd, buf_extend(&g->window, 2 * reach), 2 * reach, offset - reach) != 2 * (int64_t)reach)
            return 0;
        size_t start = find_start(g, buf_slice(&g->window), reach);
        if (start) return offset - reach + start;
    }
    return 0;
}
