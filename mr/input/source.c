/* source.c - see source.h. */
#include "mr/input/source.h"

#include "mr/input/magic.h"
#include "mr/util.h"

#define HEAD_BYTES     ((size_t)64 * KIB) /* A small file takes a single read. */
#define STEP_BYTES     ((size_t)MIB)
#define DECISIVE_LINES 10000U /* With this lead of invalid lines, the rest of a file is not examined. */
#define DEFAULT_WINDOW ((uint64_t)128 * MIB)

int mr__input_error(struct buf *why, int err, const char *path)
{
    if (err == -ESTALE)
        buf_printf(why, "the input %s changed while the job ran", path);
    else
        buf_printf(why, "cannot read the input %s: %s", path, err_text(err));
    return err;
}

/* Adds the file name to the `cause` that a lower layer gave. */
static int report(const struct source *s, int rc, const struct buf *cause, struct buf *why)
{
    if (cause->n)
        buf_printf(why, rc == -EBADMSG ? "the compressed input %s is damaged: %.*s" : "cannot read the input %s: %.*s",
                   s->path, (int)cause->n, cause->p);
    return rc;
}

static int read_file(struct source *s, size_t want, struct buf *out, struct buf *why)
{
    want = min_u64(want, s->size - s->offset);
    int64_t got = file_read_at(s->fd, buf_extend(out, want), want, s->offset);
    s->offset += want;
    if (got == (int64_t)want) return 0;
    out->n -= want;
    return mr__input_error(why, got < 0 ? (int)got : -ESTALE, s->path);
}

static int read_packed(struct source *s, size_t want, struct buf *out, struct buf *why)
{
    SCOPED_BUF cause = {0};
    size_t goal = out->n + want;
    int rc = 0;
    while (rc == 0 && !s->drained) {
        struct slice in = slice_after(buf_slice(&s->packed.bytes), s->packed.used);
        rc = unpack_next(s->packed.codec, &in, out, goal - out->n, &cause);
        s->packed.used = s->packed.bytes.n - in.n;
        if (rc < 0 || out->n == goal) break;
        if (in.n) memmove(s->packed.bytes.p, in.p, in.n);
        s->packed.bytes.n = in.n;
        s->packed.used = 0;
        s->drained = s->offset == s->size;
        rc = s->drained ? unpack_end(s->packed.codec, &cause) : read_file(s, STEP_BYTES, &s->packed.bytes, why);
    }
    return report(s, rc, &cause, why);
}

static int read_bytes(struct source *s, size_t want, struct buf *out, struct buf *why)
{
    if (s->drained) return 0;
    if (s->packed.codec) return read_packed(s, want, out, why);
    int rc = read_file(s, want, out, why);
    s->drained = s->offset == s->size;
    return rc;
}

static int read_decoded(struct source *s, size_t want, struct buf *out, struct buf *why)
{
    if (!s->decoder.encoding) {
        put_bytes(out, buf_slice(&s->pending));
        buf_clear(&s->pending);
        return read_bytes(s, want, out, why);
    }
    SCOPED_BUF cause = {0};
    int rc = read_bytes(s, min_u64(want, STEP_BYTES), &s->pending, why);
    if (rc == 0) rc = mr__decoder_run(&s->decoder, &s->pending, s->drained, out, &cause);
    return report(s, rc, &cause, why);
}

int mr__source_read(struct source *s, size_t want, struct buf *out, struct buf *why)
{
    size_t start = out->n;
    while (out->n == start && !s->eof) {
        if (s->held_cr) put_u8(out, '\r');
        int rc = read_decoded(s, want, out, why);
        if (rc < 0) return rc;
        s->eof = s->drained;
        if (!s->text) continue;
        bool hold = !s->eof && out->n > start && out->p[out->n - 1] == '\r';
        out->n -= hold;
        s->held_cr = hold;
        if (s->format->input != MR_IN_CSV) mr__replace_lone_cr(out, start);
    }
    return 0;
}

static struct slice head_of(const struct source *s)
{
    return slice_of(s->pending.p, min_u64(s->pending.n, MR_MAGIC_BYTES));
}

static struct file_type type_of(const struct source *s)
{
    struct file_type type = mr__file_type(head_of(s));
    if (type.name) return type;
    return mr__hadoop_type(s->packed.codec ? "" : s->path, head_of(s));
}

/* A command that takes whole files has always received a .deflate file as it is. */
enum packing mr__packing_by_name(const struct format *f, const char *path)
{
    if (f->raw) return PACKING_NONE;
    return f->input != MR_IN_FILES && mr__is_named_deflate(path) ? PACKING_ZLIB : packing_of(path);
}

/* Binary records may begin with any bytes, so for them the file name must agree. */
static enum packing choose_packing(const struct source *s)
{
    struct file_type type = type_of(s);
    enum packing by_name = mr__packing_by_name(s->format, s->path);
    const char *suffix = strrchr(s->path, '.');
    if (s->format->raw) return PACKING_NONE;
    if (s->text) {
        /* A .gz or .zst file that is neither text nor a known type has a damaged header. */
        bool binary = mr__find(head_of(s), 0) < head_of(s).n;
        return !type.name && binary ? by_name : type.packing;
    }
    bool named = suffix && (strcmp(suffix, ".bz2") == 0 || strcmp(suffix, ".xz") == 0);
    return s->format->text.untouched && named ? type.packing : by_name;
}

static int start_unpacking(struct source *s, enum packing packing, struct buf *why)
{
    s->packed.codec = unpack_new(packing, s->format->window ? s->format->window : DEFAULT_WINDOW);
    s->packed.bytes = s->pending;
    s->pending = (struct buf){0};
    s->drained = false;
    return read_bytes(s, HEAD_BYTES, &s->pending, why);
}

static int start_decoding(struct source *s, struct buf *why)
{
    const char *type = type_of(s).name;
    if (type && s->format->raw) {
        s->text = false;
        return 0;
    }
    if (type) {
        buf_printf(why,
                   "the input %s %s %s, not text; extract it first, or pass it to a command with --input-format files",
                   s->path, s->packed.codec ? "decompresses to" : "is", type);
        return -EMEDIUMTYPE;
    }
    const char *given = s->format->text.encoding, *fallback = mr__fallback_encoding(given);
    int is_utf8 = fallback == given ? 0 : mr__source_is_utf8(s, why);
    s->is_whole = is_utf8 > 0; /* Each split would read the whole file to find that out. */
    return is_utf8 < 0 ? is_utf8 : mr__decoder_open(&s->decoder, head_of(s), is_utf8 ? NULL : fallback, why);
}

int mr__source_open(struct source *s, struct buf *why)
{
    const struct text_format *text = &s->format->text;
    s->text = text->normalize;
    int rc = text->normalize || text->untouched ? read_bytes(s, HEAD_BYTES, &s->pending, why) : 0;
    enum packing packing = choose_packing(s);
    if (rc == 0 && packing != PACKING_NONE) rc = start_unpacking(s, packing, why);
    return rc == 0 && s->text ? start_decoding(s, why) : rc;
}

void mr__source_seek(struct source *s, uint64_t offset)
{
    check(mr__source_seekable(s) && offset <= s->size);
    buf_clear(&s->pending);
    s->offset = offset;
    s->drained = false;
}

void mr__source_close(struct source *s)
{
    unpack_free(s->packed.codec);
    mr__decoder_close(&s->decoder);
    buf_free(&s->packed.bytes);
    buf_free(&s->pending);
}

uint64_t mr__source_estimate(struct source *s, uint64_t least, uint64_t most)
{
    SCOPED_BUF text = {0}, unused = {0};
    uint64_t length = 0;
    int rc = 0;
    for (; rc == 0 && !s->eof && length < max_u64(least, most); length += text.n) {
        if (length >= least && mr__source_consumed(s) >= s->size / 4) break;
        buf_clear(&text);
        rc = mr__source_read(s, STEP_BYTES, &text, &unused);
    }
    uint64_t consumed = mr__source_consumed(s);
    return rc < 0 || consumed == 0 ? 0 : mr__scale(length, s->size, consumed);
}

/* Returns the length of `text` up to its last line end. Both line ends have the width of a code unit. */
static size_t through_last(struct slice text, struct slice lf, struct slice cr)
{
    for (; text.n; text.n -= lf.n) {
        struct slice last = slice_after(text, text.n - lf.n);
        if (slice_eq(last, lf) || slice_eq(last, cr)) break;
    }
    return text.n;
}

int mr__source_last_line_end(const struct source *s, uint64_t *end, struct buf *why)
{
    struct source again = {.path = s->path, .fd = s->fd, .size = s->size};
    SCOPED_BUF lf = {0}, cr = {0}, text = {0};
    int rc = 0;
    check(!s->packed.codec);
    mr__decoder_reverse(&s->decoder, slice_str("\n"), &lf);
    if (s->text) mr__decoder_reverse(&s->decoder, slice_str("\r"), &cr);
    if (lf.n == 0) put_u8(&lf, '\n');
    *end = s->size - s->size % lf.n;
    for (size_t found = 0; rc == 0 && *end && !found; *end += found) {
        size_t want = min_u64(*end, HEAD_BYTES - HEAD_BYTES % lf.n);
        again.offset = *end -= want;
        buf_clear(&text);
        rc = read_file(&again, want, &text, why);
        found = through_last(buf_slice(&text), buf_slice(&lf), buf_slice(&cr));
    }
    return rc;
}

int mr__source_is_utf8(const struct source *s, struct buf *why)
{
    struct format plain = *s->format;
    struct source again = {.format = &plain, .path = s->path, .fd = s->fd, .size = s->size};
    struct utf8_votes votes = {0};
    SCOPED_BUF text = {0};
    plain.text.encoding = NULL;
    plain.input = MR_IN_LINES;
    int rc = mr__source_open(&again, why);
    while (rc == 0 && !again.decoder.encoding && !again.eof && votes.invalid < votes.valid + DECISIVE_LINES &&
           (rc = mr__source_read(&again, STEP_BYTES, &text, why)) == 0) {
        const uint8_t *lf = again.eof ? NULL : memrchr(text.p, '\n', text.n);
        size_t whole = lf ? (size_t)(lf - text.p) + 1 : text.n;
        for (size_t back = 1; !lf && !again.eof && back <= min_u64(text.n, 3); back++)
            if (text.p[text.n - back] >= 0xc0) whole = text.n - back; /* A very long line is divided at a character. */
        mr__utf8_vote(&votes, slice_of(text.p, whole));
        text.n -= whole;
        if (text.n) memmove(text.p, text.p + whole, text.n);
    }
    mr__source_close(&again);
    return rc < 0 ? rc : mr__is_mostly_utf8(votes);
}

unsigned long long mr__source_quote(const struct source *s, uint64_t offset, struct buf *out)
{
    struct format lines = *s->format;
    struct source again = {.format = &lines, .path = s->path, .fd = s->fd, .size = s->size};
    SCOPED_BUF text = {0}, after = {0}, why = {0};
    unsigned long long line = 1;
    lines.input = MR_IN_LINES;
    int rc = mr__source_open(&again, &why);
    for (uint64_t left = offset; rc == 0 && after.n <= TEXT_SHOWN_BYTES && !again.eof;) {
        buf_clear(&text);
        rc = mr__source_read(&again, min_u64(left, STEP_BYTES) + 1 + TEXT_SHOWN_BYTES, &text, &why);
        size_t before = min_u64(text.n, left);
        line += mr__count(slice_of(text.p, before), '\n');
        put_bytes(&after, slice_after(buf_slice(&text), before));
        left -= before;
    }
    after.n = min_u64(mr__find(buf_slice(&after), '\n'), mr__find(buf_slice(&after), '\r'));
    if (out) put_bytes(out, buf_slice(&after));
    mr__source_close(&again);
    return line;
}

unsigned long long mr__source_line(const struct source *s, uint64_t offset)
{
    return mr__source_quote(s, offset, NULL);
}
