/* part.c - see part.h. */
#include "mr/task/part.h"

#include <fcntl.h>
#include <unistd.h>

#include "mr/input/csv.h"
#include "mr/task/compress.h"
#include "mr/job/account.h"
#include "mr/job/query.h"
#include "mr/util.h"

#define FLUSH_BYTES ((size_t)MIB)

static struct part *part_of(struct sink *s) { return container_of(s, struct part, sink); }

static void keep_error(struct part *p, int rc)
{
    if (rc == 0 || p->sink.err) return;
    p->sink.err = rc;
    if (p->why->n == 0) buf_printf(p->why, "cannot write the output: %s", err_text(rc));
}

static void flush(struct part *p, bool last)
{
    struct slice bytes = mr__compress(p->compressor, buf_slice(&p->pending), last);
    if (p->sink.err == 0) keep_error(p, file_write_all(p->fd, bytes.p, bytes.n));
    p->bytes += bytes.n;
    buf_clear(&p->pending);
}

static void count_records(struct part *p, uint64_t n)
{
    p->records += n;
    if (p->pending.n >= FLUSH_BYTES) flush(p, false);
}

static void write_line(struct sink *s, struct slice line)
{
    put_bytes(&part_of(s)->pending, line);
    put_u8(&part_of(s)->pending, '\n');
    count_records(part_of(s), 1);
}

static void write_pair_as_line(struct part *p, struct slice key, struct slice value)
{
    int rc = mr__format_put_line(p->format, &p->pending, key, value, "an output line \"key TAB value\"", p->why);
    if (rc < 0 && mr__has_quotes(p->format)) buf_printf(p->why, ", or --output-format csv for a table");
    keep_error(p, rc);
}

static void write_pair(struct sink *s, struct slice key, struct slice value)
{
    struct part *p = part_of(s);
    switch (p->format->output) {
    case MR_OUT_LINES:
        write_pair_as_line(p, key, value);
        break;
    case MR_OUT_PAIRS:
        mr__format_put_pair(&p->pending, key, value);
        break;
    case MR_OUT_RAW:
        put_bytes(&p->pending, key);
        put_bytes(&p->pending, value);
        break;
    }
    count_records(p, 1);
}

static void write_bytes(struct sink *s, struct slice bytes)
{
    put_bytes(&part_of(s)->pending, bytes);
    count_records(part_of(s), mr__count(bytes, '\n'));
}

static void write_row_of_line(struct sink *s, struct slice line)
{
    struct part *p = part_of(s);
    const struct format *f = p->format;
    bool is_of_program = f->table.csv.cells == CELLS_TABS || (mr__sorts_groups(f) && line.n && line.p[0] != '"');
    if (is_of_program && f->input == MR_IN_CSV && mr__find(line, '\t') == line.n)
        p->has_undivided_row |= mr__find(line, f->separator) < line.n;
    mr__row_of_line(&p->rows, line);
    count_records(p, 1);
}

static void refuse_quotes(struct part *p)
{
    if (p->sink.err) return;
    buf_printf(p->why,
               "the reducer has printed a quoted cell that does not end at a TAB or a line end: '%s'; print whole "
               "cells with their quotes",
               text_show(buf_slice(&p->open_row)).text);
    p->sink.err = -EBADMSG;
}

/* The reducer of sorted groups gets a cell of several lines in quotes, and may print it again. */
static void write_row_of_lines(struct sink *s, struct slice line)
{
    struct part *p = part_of(s);
    bool has_quote = mr__find(line, '"') < line.n;
    if (!has_quote && !p->open_row.n) {
        write_row_of_line(s, line);
        return;
    }
    size_t start = p->open_row.n;
    if (start) put_u8(&p->open_row, '\n');
    put_bytes(&p->open_row, line);
    if (p->open_row.n > MR_PAIR_MAX) refuse_quotes(p);
    if (!has_quote) return;
    /* The earlier lines end inside quotes, so a quote in the place of their line end stands for them all. */
    struct csv_scan scan = {MR_QUOTED_TABS, p->open_row.p + start, p->open_row.n - start, .limit = SIZE_MAX,
                            .at_end = true};
    if (start) p->open_row.p[start] = '"';
    mr__csv_scan(&scan);
    if (start) p->open_row.p[start] = '\n';
    if (scan.fault == CSV_TEXT_AFTER_QUOTE) refuse_quotes(p);
    if (scan.fault) return;
    write_row_of_line(s, buf_slice(&p->open_row));
    buf_clear(&p->open_row);
}

static void write_row_of_pair(struct sink *s, struct slice key, struct slice value)
{
    mr__row_of_pair(&part_of(s)->rows, key, value);
    count_records(part_of(s), 1);
}

static void write_header(struct part *p)
{
    if (p->format->table.output_header.n == 0) return;
    if (mr__writes_csv(p->format)) {
        mr__row_of_header(&p->rows);
        return;
    }
    put_bytes(&p->pending, buf_slice(&p->format->table.output_header));
    put_u8(&p->pending, '\n');
}

int mr__part_open(struct part *p, const char *path, const struct format *f, bool has_header, struct buf *why)
{
    *p = (struct part){.sink.pair = write_pair, .format = f, .to_stdout = !path, .why = why};
    if (f->output == MR_OUT_LINES) p->sink.line = p->sink.command_line = write_line;
    if (mr__writes_csv(f)) {
        p->rows = (struct row_writer){.format = f, .out = &p->pending};
        p->sink.pair = write_row_of_pair;
        p->sink.line = p->sink.command_line = write_row_of_line;
        if (mr__sorts_groups(f) && f->table.csv.cells == CELLS_QUOTED_TABS) p->sink.command_line = write_row_of_lines;
    }
    if (f->output == MR_OUT_RAW) p->sink.command_bytes = write_bytes;
    p->fd = path ? open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666) : STDOUT_FILENO;
    if (p->fd < 0) {
        int rc = -errno;
        buf_printf(why, "cannot create the output %s: %s", path, err_text(rc));
        return rc;
    }
    p->compressor = mr__compressor_new(f->compression);
    if (has_header) write_header(p);
    return 0;
}

int mr__part_append(struct part *p, const char *path, uint64_t bytes, uint64_t records)
{
    check(!p->compressor);
    flush(p, false);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    int rc = fd < 0 ? -errno : 0;
    /* The kernel would also stop the copy at the size that it last saw. */
    if (rc == 0 && lseek(fd, 0, SEEK_END) != (off_t)bytes) rc = QE_CORRUPT;
    for (off_t at = 0; rc == 0 && p->sink.err == 0 && (uint64_t)at < bytes;) {
        ssize_t n = copy_file_range(fd, &at, p->fd, NULL, bytes - (uint64_t)at, 0);
        if (n == 0 || (n < 0 && errno != EINTR)) rc = n ? -errno : QE_CORRUPT;
    }
    if (fd >= 0) close(fd);
    keep_error(p, rc);
    p->bytes += bytes;
    p->records += records;
    return p->sink.err;
}

int mr__part_close(struct part *p, int rc, struct counters *counters)
{
    if (rc == 0 && p->open_row.n) refuse_quotes(p);
    if (rc == 0) flush(p, true);
    if (rc == 0 && !p->to_stdout) keep_error(p, file_sync(p->fd));
    if (!p->to_stdout && close(p->fd) < 0) keep_error(p, -errno);
    mr__compressor_free(p->compressor);
    buf_free(&p->pending);
    buf_free(&p->open_row);
    if (mr__account_of(counters, p->format))
        mr__account_note(counters->account, MR_CELLS_FORMULA, p->rows.formulas,
                         (struct mr_place){.offset = p->rows.formula_line}, buf_slice(&p->rows.formula));
    mr__row_writer_free(&p->rows);
    if (p->has_undivided_row && rc == 0 && p->sink.err == 0) {
        buf_printf(p->why,
                   "--output-format csv divides a program's lines at TABs, so a line with other separators would "
                   "be one cell; print TABs, or omit the option if the program prints CSV");
        rc = -EINVAL;
    }
    counters->built_in[MR_OUTPUT_LINES] = p->records;
    counters->built_in[MR_OUTPUT_BYTES] = p->bytes;
    return rc < 0 ? rc : p->sink.err;
}
