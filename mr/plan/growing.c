/* growing.c - see growing.h. */
#include "mr/plan/growing.h"

#include <fcntl.h>
#include <inttypes.h>
#include <unistd.h>

#include "mr/input/source.h"
#include "mr/plan/repeats.h"
#include "mr/plan/unchanged.h"
#include "mr/job/warning.h"
#include "mr/util.h"

#define OPEN_RECORD_MAX MIB /* A longer one has a stray quote, which its task reports. */

static int end_at(struct input_file *file, int fd, uint64_t end, struct buf *why)
{
    check(end <= file->size);
    file->unfinished_bytes += file->size - end;
    file->size = end;
    int rc = mr__input_mark(fd, end, &file->mark);
    return rc < 0 ? mr__input_error(why, rc, file->path) : 0;
}

/* The last line end may lie inside a record, which only a scan from the start can show. */
static int drop_open_record(struct plan *p, struct input_file *file, const struct source *s, struct buf *why)
{
    struct split_reader *reader;
    int rc = mr__split_open(file, 0, file->size, s->format, &reader, why);
    if (rc < 0) return rc;
    uint64_t end = mr__split_complete_bytes(reader);
    mr__split_close(reader);
    if (end == file->size || file->size - end > OPEN_RECORD_MAX) return 0;
    if (s->format->input == MR_IN_CSV)
        mr__warn(&p->warnings, "%s, byte %llu: a quote is still open, so --growing leaves the rest of the file unread",
                 file->path, (unsigned long long)end);
    return end_at(file, s->fd, end, why);
}

static int shorten(struct plan *p, struct input_file *file, int fd, const struct format *f, struct buf *why)
{
    struct source s = {.format = f, .path = file->path, .fd = fd, .size = file->size};
    uint64_t end = file->size;
    int rc = mr__source_open(&s, why);
    if (rc == 0 && !s.packed.codec) {
        if (f->input == MR_IN_RECORDS)
            end -= end % f->record_bytes;
        else
            rc = mr__source_last_line_end(&s, &end, why);
    }
    if (rc == 0) rc = end_at(file, fd, end, why);
    bool spans_lines = f->input == MR_IN_CSV || f->record_lines;
    if (rc == 0 && end && spans_lines && !s.packed.codec) rc = drop_open_record(p, file, &s, why);
    mr__source_close(&s);
    return rc;
}

int mr__growing_plan(struct plan *p, const struct format *f, const struct plan_options *o, struct buf *why)
{
    SCOPED_BUF identities = {0};
    int rc = 0;
    for (struct input_file *file = p->files; file < p->files + p->files_n && rc == 0; file++) {
        struct stat st = {0};
        int fd = open(file->path, O_RDONLY | O_CLOEXEC);
        rc = fd < 0 || fstat(fd, &st) < 0 ? mr__input_error(why, -errno, file->path) : shorten(p, file, fd, f, why);
        if (fd >= 0) close(fd);
        /* A log that was named twice may have had two sizes. */
        mr__identities_add(&identities, &(struct stat){.st_dev = st.st_dev, .st_ino = st.st_ino});
        if (o->progress) o->progress(o->arg, p->files_n, 0);
    }
    if (rc == 0) mr__drop_repeats(p, &identities, false);
    return rc;
}

void mr__growing_report(const struct plan *p, bool json, struct buf *summary)
{
    uint64_t unfinished = 0, appended = 0;
    for (const struct input_file *file = p->files; file < p->files + p->files_n; file++) {
        struct stat st;
        uint64_t planned = file->size + file->unfinished_bytes;
        unfinished += file->unfinished_bytes;
        if (file->mark && stat(file->path, &st) == 0 && (uint64_t)st.st_size > planned &&
            mr__input_check_path(file, file->path) == 0)
            appended += (uint64_t)st.st_size - planned;
    }
    uint64_t left = unfinished + appended;
    if (json) {
        buf_printf(summary, ", \"unfinished_bytes\": %" PRIu64 ", \"appended_bytes\": %" PRIu64, unfinished, appended);
        return;
    }
    buf_printf(summary, "; %" PRIu64 " byte%s left unread", left, left == 1 ? "" : "s");
    if (left)
        buf_printf(summary, " (%" PRIu64 " in unfinished records, %" PRIu64 " appended later)", unfinished, appended);
}
