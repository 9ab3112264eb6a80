/* split.c - reading a split (split.h).
 *
 * Bytes come from a source (source.h). The planner cuts CSV and --record-lines exactly between records.
 * Line borders are
 * found by the reader: it begins behind the first LF at or after the byte before the split (so a line that begins
 * exactly at the border is its own) and goes on to the end of the line that its last byte belongs to.
 *
 * Failure modes: an input that cannot be read or that changed since planning (a job over moving inputs has no right
 * answer), damaged compressed data, a line longer than MR_RECORD_MAX, a last record or pair that is cut off. */
#include "mr/plan/split.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "base/locality.h"
#include "mr/input/csv.h"
#include "mr/input/diagnose.h"
#include "mr/cells/fields.h"
#include "mr/job/layout.h"
#include "mr/input/source.h"
#include "mr/plan/unchanged.h"
#include "mr/job/query.h"
#include "mr/util.h"

#define CHUNK      (256u * KIB) /* given at once, about; all checks of it then find it in the cache */
#define READ_BYTES (4 * MIB)    /* read at once: in a mount each read is a word with the leader */
#define LINE_BYTES (64u * 1024) /* read beyond the split's end: there its last line should end */

#define HEAD_BYTES     (16u * KIB) /* searched for the header at first */
#define HEAD_BYTES_MAX (4 * MIB)

#define NEAR_BYTES (64ull * MIB)   /* up to here, the line of a record is always counted */
#define FAR_BYTES  (4096ull * MIB) /* beyond this, counting could exceed --task-timeout */

struct split_reader {
    const struct format *format;
    struct split_file file;
    struct split_file *kept; /* where it goes in the end; NULL: nowhere */
    struct input_file *planned; /* a copy with the path of `file`, and without a name */
    uint64_t end;         /* of the split, in the stream; UINT64_MAX: the stream's end */
    struct buf buf;
    size_t pos;           /* of buf: what is before it was given */
    uint64_t at;          /* where pos is in the stream */
    size_t given;         /* from pos on, to the caller */
    bool begun;           /* the next chunk is not the first of the file */
    uint64_t taken;       /* mr__split_taken() */
    uint64_t left;        /* mr__split_limit() */
    struct source source;
    uint64_t counted;     /* the file offset up to which `taken` has been reported */
    struct {
        uint64_t from, to; /* the split in the file's bytes; `to` is 0 unless it is a part of a stream */
        bool is_ahead;     /* The reader has yet to reach it, and `end` is its start. */
    } share;
    struct buf header, warnings;
    struct csv_scan csv;  /* of the last window */
    bool checked_conversion;
    bool has_failed;
    struct {
        struct format format; /* a shallow copy with this file's separator */
        struct layout layout; /* zeroed if the job names no columns */
        struct buf head;      /* the text from which it was found */
        uint64_t header_at;   /* in the stream */
    } table;
};

/* ---- the stream ---- */

static struct slice rest_of(const struct split_reader *r)
{
    return slice_sub(buf_slice(&r->buf), r->pos, r->buf.n - r->pos);
}

/* To the beginning with what has not been given: there shall be room behind it. */
static void compact(struct split_reader *r)
{
    if (r->pos) memmove(r->buf.p, r->buf.p + r->pos, r->buf.n - r->pos);
    r->buf.n -= r->pos;
    r->pos = 0;
}

/* Appends up to about n bytes of the stream, unless it has ended. */
static int fill(struct split_reader *r, uint64_t n, struct buf *why)
{
    compact(r);
    uint64_t from = r->at + r->buf.n;
    if (from >= r->end)
        n = min_u64(n, from - r->end + LINE_BYTES); /* It doubles until the last line ends. */
    else if (r->end - from < n)
        n = r->end - from + LINE_BYTES;
    return mr__source_read(&r->source, (size_t)n, &r->buf, why);
}

/* Moves to the first line that begins in the split. */
static int skip_to_line(struct split_reader *r, struct buf *why)
{
    mr__source_seek(&r->source, r->at - mr__reads_lines(r->format));
    if (!mr__reads_lines(r->format)) return 0;
    for (r->at--; r->at < r->planned->size;) {
        int rc = fill(r, READ_BYTES, why);
        if (rc < 0) return rc;
        uint8_t *lf = memchr(r->buf.p, '\n', r->buf.n);
        if (lf) {
            r->given = (size_t)(lf - r->buf.p) + 1;
            return 0;
        }
        r->at += r->buf.n;
        buf_clear(&r->buf);
        if (r->at >= r->end) break; /* no line begins here */
    }
    r->at = r->planned->size;
    return 0;
}

static void close_file(struct split_file *file)
{
    if (file->fd >= 0) close(file->fd);
    free(file->path);
    *file = (struct split_file){.fd = -1};
}

static void free_reader(struct split_reader *r)
{
    close_file(&r->file);
    mr__source_close(&r->source);
    buf_free(&r->buf);
    buf_free(&r->header);
    buf_free(&r->table.head);
    buf_free(&r->warnings);
    free(r->planned);
    free(r);
}

void mr__split_forget(struct split_file *kept)
{
    if (kept->stream) free_reader(kept->stream);
    close_file(kept);
}

static int check_unchanged(const struct split_reader *r, struct buf *why)
{
    int rc = mr__input_check(r->planned, r->file.fd);
    return rc == 0 ? 0 : mr__input_explain(r->planned, r->format, rc, why);
}

static int open_file(struct split_reader *r, const char *path, struct buf *why)
{
    struct split_file *k = r->kept;
    if (k && k->fd >= 0 && strcmp(k->path, path) == 0 && mr__input_check(r->planned, k->fd) == 0) {
        r->file = *k;
        *k = (struct split_file){.fd = -1};
        return 0;
    }
    r->file.path = mr__str(slice_str(path));
    if (k) mr__split_forget(k);
    r->file.fd = open(path, O_RDONLY | O_CLOEXEC);
    bool is_probe = r->end == 1 && !k && r->planned->size > 2ULL * LINE_BYTES; /* It needs only the file's head. */
    if (is_probe && r->file.fd >= 0) posix_fadvise(r->file.fd, 0, 0, POSIX_FADV_RANDOM);
    return check_unchanged(r, why);
}

/* The first line belongs to the first split, even if that ends within the byte order mark. */
static int skip_bom(struct split_reader *r, struct buf *why)
{
    int rc = fill(r, READ_BYTES, why);
    r->given = mr__bom_length(buf_slice(&r->buf));
    r->end = max_u64(r->end, r->given + 1);
    return rc;
}

static void adopt_layout(struct split_reader *r)
{
    if (r->table.layout.separator == r->format->separator) return;
    r->table.format = *r->format;
    r->table.format.separator = r->table.layout.separator;
    r->format = r->source.format = &r->table.format;
}

/* Copies the first `want` bytes that have not been given. Their number does not depend on how the file is read, so all
 * splits find the same layout. Returns 1 if they are all that the file has, 0, or an error. */
static int copy_head(struct split_reader *r, size_t want, struct buf *why)
{
    while (!r->source.eof && rest_of(r).n <= r->given + want) {
        int rc = fill(r, want, why);
        if (rc < 0) return rc;
    }
    struct slice text = slice_after(rest_of(r), r->given);
    buf_clear(&r->table.head);
    put_bytes(&r->table.head, slice_of(text.p, min_u64(text.n, want)));
    if (r->source.text) mr__replace_lone_cr(&r->table.head, 0);
    return text.n <= want;
}

/* The header belongs to the first split, even if that ends above it. */
static int skip_to_header(struct split_reader *r, struct buf *why)
{
    int found = 0, whole = 0;
    for (size_t want = HEAD_BYTES; !found && !whole && want <= HEAD_BYTES_MAX; want *= 4) {
        if ((whole = copy_head(r, want, why)) < 0) return whole;
        found = mr__layout_find(r->format, r->file.path, buf_slice(&r->table.head), whole, &r->table.layout, why);
        if (found < 0) return found;
        if (!whole && r->table.layout.end > want / 2) found = 0; /* The rows below the header count too. */
    }
    adopt_layout(r);
    mr__layout_report(&r->table.layout, r->file.path, &r->warnings);
    r->given += r->table.layout.start;
    r->table.header_at = r->given;
    r->end = max_u64(r->end, r->given + 1);
    return 0;
}

static int next_chunk(struct split_reader *r, struct slice *chunk, uint64_t *off, struct buf *why);

static int take_header(struct split_reader *r, struct buf *why)
{
    struct format_record first;
    struct slice chunk;
    uint64_t off;
    int rc = next_chunk(r, &chunk, &off, why);
    if (rc <= 0) return rc;
    mr__format_record(r->format, &chunk, &first);
    if (r->source.text && (rc = mr__diagnose_text(r->file.path, first.raw, why)) < 0) return rc;
    if (mr__divides_at_blanks(r->format)) {
        mr__blanks_squeeze(mr__input_dialect(r->format), first.text, &r->header);
        put_u8(&r->header, '\n');
    } else {
        put_bytes(&r->header, first.raw);
    }
    r->given = first.raw.n;
    r->counted = 0;
    if (!mr__layout_uses_names(r->format)) return 0;
    int whole = copy_head(r, HEAD_BYTES, why);
    if (whole < 0) return whole;
    return mr__layout_check_rows(r->format, r->file.path, buf_slice(&r->header), buf_slice(&r->table.head), whole, why);
}

/* A later split reads the header as a split of one byte at the start of the file. */
static int fetch_header(struct split_reader *r, struct buf *why)
{
    struct split_reader *first;
    int rc = mr__split_open(r->planned, 0, 1, r->format, &first, why);
    if (rc < 0) return rc;
    put_bytes(&r->header, mr__split_header(first));
    if (first->table.layout.line) {
        r->table.layout = first->table.layout;
        adopt_layout(r);
        r->at = max_u64(r->at, first->table.header_at + 1);
    }
    mr__split_close(first);
    return 0;
}

/* Returns the place in the stream that a border between two splits stands for. */
static uint64_t stream_offset(const struct split_reader *r, uint64_t border)
{
    uint64_t unit = r->format->input == MR_IN_RECORDS ? r->format->record_bytes : 1;
    if (border >= r->planned->size) return UINT64_MAX;
    return max_u64(1, mr__scale(border, r->planned->stream_bytes, r->planned->size) / unit) * unit;
}

/* What precedes the split is read like a first split, so both agree on the record at their border. */
static void start_share(struct split_reader *r)
{
    r->share.from = r->at;
    r->share.to = r->end;
    r->share.is_ahead = r->at > 0;
    r->end = stream_offset(r, r->at ? r->at : r->end);
    r->at = 0;
}

/* Returns the kept reader if it has not passed this share. */
static struct split_reader *continue_stream(struct split_file *kept, const struct input_file *file, uint64_t off,
                                            uint64_t len, const struct format *f)
{
    struct split_reader *r = kept ? kept->stream : NULL;
    if (!r || strcmp(r->file.path, file->path) != 0 || off < r->share.to) return NULL;
    if (file->stream_bytes != r->planned->stream_bytes || mr__input_check(file, r->file.fd) < 0) return NULL;
    bool has_own_separator = r->format == &r->table.format;
    kept->stream = NULL;
    r->format = r->source.format = f;
    if (has_own_separator) adopt_layout(r);
    r->share.from = off;
    r->share.to = off + len;
    r->share.is_ahead = true;
    r->end = stream_offset(r, off);
    r->left = UINT64_MAX;
    buf_clear(&r->warnings);
    return r;
}

/* A mount would otherwise fetch megabytes of the next split, which may be kept on another machine. Other filesystems
 * refuse the call. */
static void limit_read_ahead(const struct split_reader *r)
{
    uint64_t end = r->end + LINE_BYTES;
    if (r->planned->size > 2ULL * LINE_BYTES && (r->at || end < r->planned->size))
        (void)ioctl(r->file.fd, LOCALITY_IOC_READ_END, &end);
}

static int start_reading(struct split_reader *r, struct buf *why)
{
    bool header = r->format->text.header;
    r->source = (struct source){.format = r->format, .path = r->file.path, .fd = r->file.fd, .size = r->planned->size};
    int rc = mr__source_open(&r->source, why);
    if (rc < 0) return rc;
    if (!mr__split_seekable(r) && r->planned->stream_bytes && r->end - r->at < r->planned->size) {
        start_share(r);
    } else if (!mr__split_seekable(r)) {
        if (r->at) return mr__input_error(why, -ESTALE, r->file.path);
        r->end = UINT64_MAX;
    } else {
        limit_read_ahead(r);
    }
    if (r->at) {
        rc = header ? fetch_header(r, why) : 0;
        if (rc == 0) rc = skip_to_line(r, why);
        r->counted = r->at + r->given;
        r->begun = true;
        return rc;
    }
    if (r->source.text) rc = skip_bom(r, why);
    if (rc == 0 && header && r->format->table.layout.finds_header) rc = skip_to_header(r, why);
    return rc == 0 && header ? take_header(r, why) : rc;
}

int mr__split_reopen(struct split_file *kept, const struct input_file *file, uint64_t off,
                     uint64_t len, const struct format *f, struct split_reader **out, struct buf *why)
{
    if ((*out = continue_stream(kept, file, off, len, f))) return 0;
    struct split_reader *r = xcalloc(1, sizeof *r);

    *r = (struct split_reader){.format = f, .kept = kept, .end = off + len, .at = off};
    r->left = UINT64_MAX;
    r->planned = memcpy(xmalloc(sizeof *file), file, sizeof *file);
    int rc = open_file(r, file->path, why);
    r->planned->path = r->file.path;
    r->planned->name = NULL;
    if (rc == 0) rc = start_reading(r, why);
    if (rc < 0) {
        r->has_failed = true;
        mr__split_close(r);
        return rc;
    }
    *out = r;
    return 0;
}

int mr__split_open(const struct input_file *file, uint64_t off, uint64_t len,
                   const struct format *f, struct split_reader **out, struct buf *why)
{
    return mr__split_reopen(NULL, file, off, len, f, out, why);
}

/* ---- chunks ---- */

/* What a chunk is looked for in: what has not been given, or its beginning. */
struct window {
    struct slice bytes;
    size_t searched; /* of them, before */
    bool at_end;     /* they end where the stream ends */
};

/* Bytes that end with a line, given that lines may begin before the split's end only; 0: not known yet. */
static size_t whole_lines(const struct split_reader *r, const struct window *w)
{
    const uint8_t *p = w->bytes.p, *lf;
    size_t n = w->bytes.n;

    if (r->at + n < r->end) {
        lf = memrchr(p + w->searched, '\n', n - w->searched);
    } else {
        /* The line of the split's last byte is the last one. */
        size_t last = max_u64(r->end - r->at - 1, w->searched);
        lf = memchr(p + last, '\n', n - last);
    }
    if (lf) return (size_t)(lf - p) + 1;
    return w->at_end ? n : 0;
}

/* Bytes that are whole records of several lines and begin in the split. *bad: the stream ends inside one. */
static size_t whole_line_groups(struct split_reader *r, const struct window *w, bool *bad)
{
    size_t n = 0, at = 0;
    for (uint64_t lines = 1; at < w->bytes.n && r->at + n < r->end; lines++) {
        at += mr__find(slice_after(w->bytes, at), '\n');
        if (at == w->bytes.n && !w->at_end) break;
        at += at < w->bytes.n;
        if (lines % r->format->record_lines == 0) n = at;
    }
    if (!w->at_end || r->at + n >= r->end) return n;
    *bad = text_trim(slice_after(w->bytes, n)).n > 0;
    r->end = r->at + n; /* Blank lines at the end are no record. */
    return n;
}

/* Bytes that are whole pairs; 0: not one. *bad: what stands there is none. */
static size_t whole_pairs(const struct split_reader *r, const struct window *w, bool *bad)
{
    struct slice key, value;
    size_t n = 0;
    for (int64_t length; r->at + n < r->end; n += (size_t)length) {
        if ((length = mr__format_get_pair(slice_after(w->bytes, n), &key, &value)) > 0) continue;
        *bad = length < 0 || (w->at_end && n < w->bytes.n);
        break;
    }
    return n;
}

/* Bytes that are whole CSV records and begin in the split. *bad: a quote is stray or never closed. */
static size_t whole_csv(struct split_reader *r, const struct window *w, bool *bad)
{
    r->csv = (struct csv_scan){.dialect = mr__record_dialect(r->format),
                               .text = w->bytes.n ? r->buf.p + r->pos : NULL,
                               .length = w->bytes.n,
                               .limit = (size_t)min_u64(r->end - r->at, SIZE_MAX),
                               .at_end = w->at_end,
                               .lone_cr = r->source.text};
    size_t n = mr__csv_scan(&r->csv);
    *bad = r->csv.fault != CSV_VALID;
    return n;
}

/* How many bytes can be given; 0: more must be looked at. */
static size_t find_records(struct split_reader *r, const struct window *w, bool *bad)
{
    size_t size = r->format->record_bytes, n = (size_t)min_u64(w->bytes.n, r->end - r->at);

    switch (r->format->input) {
    case MR_IN_FILES:
        return w->at_end || r->format->streams_files ? w->bytes.n : 0;
    case MR_IN_CSV:
        return whole_csv(r, w, bad);
    case MR_IN_PAIRS:
        return whole_pairs(r, w, bad);
    case MR_IN_RECORDS:
        *bad = w->at_end && n % size;
        return n / size * size;
    case MR_IN_JSONL:
    case MR_IN_LINES:
        if (r->format->record_lines) return whole_line_groups(r, w, bad);
        break;
    }
    return w->bytes.n > w->searched || w->at_end ? whole_lines(r, w) : 0;
}

static size_t record_max(const struct format *f)
{
    return f->input == MR_IN_PAIRS ? MR_PAIR_MAX + 8 : MR_RECORD_MAX;
}

static int too_large(const struct split_reader *r, struct buf *why)
{
    static const char *const names[] = {
        [MR_IN_LINES] = "a line", [MR_IN_RECORDS] = "a record", [MR_IN_FILES] = "a record", [MR_IN_PAIRS] = "a pair",
        [MR_IN_CSV] = "an unclosed quote or a record", [MR_IN_JSONL] = "a line"};
    buf_printf(why, "%s has %s of more than %zu MiB at byte %llu", r->file.path, names[r->format->input],
               record_max(r->format) / MIB, (unsigned long long)r->at);
    return -EMSGSIZE;
}

/* A chunk can exceed the limit, because the window doubles. Only its first record can be that long. */
static bool starts_too_large(const struct split_reader *r)
{
    struct slice chunk = slice_sub(rest_of(r), 0, r->given);
    struct format_record first;
    return chunk.n > record_max(r->format) && mr__format_record(r->format, &chunk, &first) &&
           first.text.n > record_max(r->format);
}

static unsigned long long line_at(const struct split_reader *r, size_t ahead)
{
    return mr__source_line(&r->source, r->at + ahead);
}

static int cut_off(const struct split_reader *r, struct buf *why)
{
    unsigned long long at = r->at + r->given;
    if (r->csv.fault == CSV_TEXT_AFTER_QUOTE)
        mr__explain_text_after_quote(&r->source, &r->csv, r->at, why);
    else if (r->format->record_lines)
        buf_printf(why, "%s, line %llu: the last record has fewer than %u lines; check the file and --record-lines",
                   r->file.path, line_at(r, r->given), r->format->record_lines);
    else if (r->format->input == MR_IN_CSV)
        buf_printf(why, "%s, line %llu: the CSV record at byte %llu has a quote that is never closed: '%s'", r->file.path,
                   line_at(r, r->given), at,
                   text_show(slice_after(rest_of(r), r->given)).text);
    else
        buf_printf(why, "%s: the %s at byte %llu is invalid or cut off", r->file.path,
                   r->format->input == MR_IN_PAIRS ? "key/value pair" : "record", at);
    return -EBADMSG;
}

/* The user has not said that the file has this separator, and so not that its quotes are data either. */
static int check_quotes(const struct split_reader *r, struct slice lines, struct buf *why)
{
    if (!r->table.layout.other_separator || !mr__reads_lines(r->format)) return 0;
    for (size_t at = 0; (at += mr__find(slice_after(lines, at), '"')) < lines.n; at++) {
        if (at && lines.p[at - 1] != '\n' && lines.p[at - 1] != r->format->separator) continue;
        const uint8_t *lf = memrchr(lines.p, '\n', at);
        if (mr__starts_comment(mr__record_dialect(r->format), slice_of(lf ? lf + 1 : lines.p, 1))) continue;
        buf_printf(why,
                   "%s, line %llu: a field starts with a quote; use --input-format csv to keep quoted fields whole, "
                   "or --field-separator if the quotes are data",
                   r->file.path, line_at(r, at));
        return -EINVAL;
    }
    return 0;
}

static void forget_given(struct split_reader *r)
{
    r->pos += r->given;
    r->at += r->given;
    r->given = 0;
}

/* Is there nothing more to give? An empty file that is taken whole is given once. */
static bool over(const struct split_reader *r)
{
    if (r->format->input == MR_IN_FILES && !r->format->streams_files) return r->begun;
    if (r->left == 0 && !r->format->streams_files) return true;
    return r->at >= r->end || (r->source.eof && r->buf.n == r->pos);
}

static int finish(struct split_reader *r, struct buf *why)
{
    if (r->source.packed.codec && unpack_trailing(r->source.packed.codec) && r->source.eof) {
        buf_printf(why, "%s has trailing bytes after its compressed data; move them to a file of their own",
                   r->file.path);
        return -EBADMSG;
    }
    if (r->share.to) r->taken = r->share.to - r->counted;
    r->counted += r->taken;
    return check_unchanged(r, why); /* else what was given may be of two files */
}

static void account(struct split_reader *r, struct slice chunk)
{
    uint64_t reached = mr__split_seekable(r) ? r->at + chunk.n : r->source.offset;
    if (r->share.to)
        reached = max_u64(r->counted, min_u64(r->share.to, mr__scale(r->at + chunk.n, r->planned->size, r->planned->stream_bytes)));
    r->begun = true;
    r->left -= min_u64(r->left, chunk.n);
    r->taken = reached - r->counted;
    r->counted = reached;
}

static int check_text(struct split_reader *r, struct slice chunk, struct buf *why)
{
    bool has_rows = mr__reads_lines(r->format) || r->format->input == MR_IN_CSV;
    int rc = r->source.text && !has_rows ? mr__diagnose_text(r->file.path, chunk, why) : 0;
    if (rc == 0 && !r->checked_conversion) rc = mr__diagnose_conversion(&r->source, chunk, why);
    r->checked_conversion |= rc > 0;
    return rc < 0 ? rc : check_quotes(r, chunk, why);
}

static int next_chunk(struct split_reader *r, struct slice *chunk, uint64_t *off, struct buf *why)
{
    bool whole = r->format->input == MR_IN_FILES && !r->format->streams_files, bad = false;
    size_t want = whole && mr__split_seekable(r) ? (size_t)r->planned->size : READ_BYTES, look = whole ? SIZE_MAX : CHUNK;
    struct window w = {0};
    int rc;

    forget_given(r);
    r->taken = 0;
    while (!over(r)) {
        struct slice rest = rest_of(r);
        w.bytes = slice_sub(rest, 0, min_u64(rest.n, look));
        w.at_end = r->source.eof && w.bytes.n == rest.n;
        r->given = find_records(r, &w, &bad);
        if (r->given || bad || (whole && w.at_end)) break;
        w.searched = w.bytes.n;
        if (w.bytes.n > record_max(r->format) + strlen("\r")) return too_large(r, why);
        if (w.bytes.n < rest.n) {
            look *= 2;
            continue;
        }
        if ((rc = fill(r, want, why)) < 0) return rc;
        want = max_u64(want, r->buf.n);
    }
    bool has_nul = bad && r->source.text && mr__find(w.bytes, 0) < min_u64(w.bytes.n, mr__find(w.bytes, '\n'));
    if (bad) return has_nul ? mr__diagnose_text(r->file.path, w.bytes, why) : cut_off(r, why);
    if (starts_too_large(r)) return too_large(r, why);
    if (over(r)) return finish(r, why);
    *chunk = slice_sub(rest_of(r), 0, r->given);
    *off = r->at;
    if ((rc = check_text(r, *chunk, why)) < 0) return rc;
    if (!r->share.is_ahead) account(r, *chunk);
    return 1;
}

int mr__split_reach(struct split_reader *r, void (*touch)(void *arg, uint64_t bytes), void *arg, struct buf *why)
{
    struct slice chunk;
    uint64_t at;
    int rc;
    if (!r->share.is_ahead) return 0;
    while ((rc = next_chunk(r, &chunk, &at, why)) > 0)
        if (touch) touch(arg, 0);
    r->share.is_ahead = false;
    r->begun = true;
    r->counted = r->share.from;
    r->end = stream_offset(r, r->share.to);
    r->has_failed |= rc < 0;
    return rc;
}

int mr__split_next(struct split_reader *r, struct slice *chunk, uint64_t *off, struct buf *why)
{
    int rc = mr__split_reach(r, NULL, NULL, why);
    if (rc == 0) rc = next_chunk(r, chunk, off, why);
    r->has_failed |= rc < 0;
    return rc;
}

int mr__split_check_end(const struct split_reader *r, struct buf *why)
{
    if (r->format->input != MR_IN_CSV || !mr__split_seekable(r) || r->at <= r->end) return 0;
    buf_printf(why, "%s was cut inside a quoted field at byte %llu", r->file.path, (unsigned long long)r->end);
    return -EBADMSG;
}

uint64_t mr__split_complete_bytes(struct split_reader *r)
{
    SCOPED_BUF unused = {0}, tail = {0};
    struct slice chunk;
    uint64_t at;
    int rc;
    while ((rc = mr__split_next(r, &chunk, &at, &unused)) > 0) continue;
    if (rc == -EBADMSG && r->csv.fault != CSV_TEXT_AFTER_QUOTE)
        mr__decoder_reverse(&r->source.decoder, slice_after(rest_of(r), r->given), &tail);
    return r->planned->size - min_u64(r->planned->size, tail.n);
}

int mr__split_advance(struct split_reader *r, uint64_t offset, struct buf *why)
{
    struct slice chunk = {0};
    uint64_t at = 0;
    int rc;
    while ((rc = mr__split_next(r, &chunk, &at, why)) > 0 && at + chunk.n < offset) continue;
    if (rc > 0) r->given = (size_t)(offset - at);
    return rc < 0 ? rc : 0;
}

/* Counting lines reads the file from its start. If every split of a large file did so, a job would take quadratic time,
 * so a process counts far ahead of its own split only once. */
void mr__split_locate(const struct split_reader *r, const char *name, uint64_t offset, struct buf *out)
{
    static bool counted_far;
    bool near = offset <= NEAR_BYTES;
    bool lines = r->format->input == MR_IN_LINES || r->format->input == MR_IN_CSV || r->format->input == MR_IN_JSONL;
    if (lines && (near || (!counted_far && offset <= FAR_BYTES))) {
        counted_far |= !near;
        buf_printf(out, "%s, line %llu", name, mr__source_line(&r->source, offset));
    } else {
        buf_printf(out, "%s, byte %llu", name, (unsigned long long)offset);
    }
}

void mr__input_locate(const struct input_file *file, const struct format *f, uint64_t offset, struct buf *out,
                      struct buf *row)
{
    struct source s = {.format = f, .path = file->path, .fd = open(file->path, O_RDONLY | O_CLOEXEC), .size = file->size};
    SCOPED_BUF unused = {0};
    bool is_open = mr__input_check(file, s.fd) == 0 && mr__source_open(&s, &unused) == 0;
    if (is_open && offset <= (mr__source_seekable(&s) ? FAR_BYTES : NEAR_BYTES))
        buf_printf(out, "%s, line %llu", mr__input_name(file), mr__source_quote(&s, offset, row));
    else
        buf_printf(out, "%s, byte %llu", mr__input_name(file), (unsigned long long)offset);
    mr__source_close(&s);
    if (s.fd >= 0) close(s.fd);
}

void mr__split_limit(struct split_reader *r, uint64_t bytes) { r->left = bytes; }
uint64_t mr__split_taken(const struct split_reader *r) { return r->taken; }

bool mr__split_seekable(const struct split_reader *r) { return mr__source_seekable(&r->source); }
bool mr__split_is_compressed(const struct split_reader *r) { return r->source.packed.codec != NULL; }
bool mr__split_is_text(const struct split_reader *r) { return r->source.text; }
const struct format *mr__split_format(const struct split_reader *r) { return r->format; }
struct slice mr__split_header(const struct split_reader *r) { return buf_slice(&r->header); }
struct slice mr__split_warnings(const struct split_reader *r) { return buf_slice(&r->warnings); }

const struct layout *mr__split_layout(const struct split_reader *r) { return &r->table.layout; }
uint64_t mr__split_header_offset(const struct split_reader *r) { return r->table.header_at; }

bool mr__split_may_quote_lines(const struct split_reader *r)
{
    return r->csv.quotes_line_end;
}

bool mr__split_ends_file(const struct split_reader *r)
{
    return r->source.eof && text_trim(slice_after(rest_of(r), r->given)).n == 0;
}

bool mr__split_may_have_broken_quote(const struct split_reader *r) { return r->csv.has_broken_quote; }

struct input_file mr__split_file(const struct split_reader *r) { return *r->planned; }

bool mr__split_header_text(const struct split_reader *r, struct slice *text)
{
    struct slice raw = mr__split_header(r);
    struct format_record record;
    bool present = mr__format_record(r->format, &raw, &record);
    *text = record.text;
    return present;
}

void mr__split_close(struct split_reader *r)
{
    if (!r) return;
    if (r->kept) mr__split_forget(r->kept);
    if (r->kept && r->share.to && r->share.to < r->planned->size && !r->has_failed) {
        r->kept->stream = r;
        return;
    }
    if (r->kept) {
        *r->kept = r->file;
        r->file = (struct split_file){.fd = -1};
    }
    free_reader(r);
}
