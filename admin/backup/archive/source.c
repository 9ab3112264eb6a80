/* source.c - see source.h. */
#include "admin/backup/archive/source.h"

#include <poll.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "admin/backup/archive/libarchive.h"
#include "admin/backup/archive/seal.h"
#include "util/unpack.h"

#define GZIP_MAGIC "\x1f\x8b\x08"

#define PADDING_MAX ((uint64_t)256 * MIB) /* after the end marker of a stream, which may never end */

enum { BUFFER_BYTES = 256 * 1024, POLL_MS = 5 };

struct backup__source {
    struct backup_cmd *cmd;
    struct buf *member;
    int fd;
    struct slice input;  /* the part of `raw` that has not been passed on */
    struct unpack *gzip; /* or NULL; libarchive would not compare the CRC at the end of a stream */
    struct buf inflated;
    struct archive *decompressor;
    struct slice unread; /* part of `plain`; starts at a block boundary */
    struct backup__seal seal;
    char first_record[TAR_BLOCK];
    uint64_t sealed_end;  /* the offset after the last seal, once that has been read */
    uint64_t content_end; /* the offset after the last byte that is not zero */
    uint8_t raw[BUFFER_BYTES], plain[BUFFER_BYTES];
};

void backup__source_damaged(struct backup__source *s, const char *cause)
{
    if (s->member->n)
        backup_fail(s->cmd, QE_CORRUPT,
                    "the archive is truncated or damaged near " PATH_FORMAT ": %s; use another copy",
                    backup__text(s->member), cause);
    else
        backup_fail(s->cmd, QE_CORRUPT, "the input is truncated or damaged, or is not a tar archive: %s", cause);
}

void backup__source_fail(struct backup__source *s, struct archive *decoder)
{
    const char *cause = libarchive.error_string(decoder);
    backup__source_damaged(s, cause ? cause : "it ends unexpectedly");
}

/* Appends to s->input. Returns false at the end of the file and after a failure. */
static bool read_more(struct backup__source *s)
{
    while (!s->cmd->err) {
        if (poll(&(struct pollfd){.fd = s->fd, .events = POLLIN}, 1, POLL_MS) <= 0) {
            backup__run_for(s->cmd, POLL_MS * NS_PER_MS);
            continue;
        }
        ssize_t n = read(s->fd, s->raw + s->input.n, sizeof s->raw - s->input.n);
        if (n > 0) s->input = slice_of(s->raw, s->input.n + (size_t)n);
        if (n >= 0) return n > 0;
        if (errno != EINTR && errno != EAGAIN) backup_fail(s->cmd, -EIO, "cannot read the archive: %m");
    }
    return false;
}

static struct slice next_inflated(struct backup__source *s)
{
    SCOPED_BUF why = {0};
    buf_clear(&s->inflated);
    do {
        if (unpack_next(s->gzip, &s->input, &s->inflated, BUFFER_BYTES, &why))
            backup__source_damaged(s, "its gzip data is invalid or does not match its checksum");
    } while (s->inflated.n == 0 && read_more(s));
    if (s->inflated.n == 0 && unpack_end(s->gzip, &why)) backup__source_damaged(s, "its gzip data ends unexpectedly");
    return buf_slice(&s->inflated);
}

static struct slice next_raw(struct backup__source *s)
{
    if (s->input.n == 0) read_more(s);
    struct slice bytes = s->input;
    s->input.n = 0;
    return bytes;
}

static la_ssize_t on_input(struct archive *decompressor, void *source, const void **out)
{
    struct backup__source *s = source;
    struct slice bytes = s->gzip ? next_inflated(s) : next_raw(s);
    *out = bytes.p;
    return s->cmd->err ? -1 : (la_ssize_t)bytes.n;
}

/* Only the end of the input leaves the buffer partly filled. */
static void refill(struct backup__source *s)
{
    backup__run_for(s->cmd, 0);
    la_ssize_t n = s->cmd->err ? 0 : libarchive.read_data(s->decompressor, s->plain, sizeof s->plain);
    if (n < 0) backup__source_fail(s, s->decompressor);
    s->unread = slice_of(s->plain, n < 0 ? 0 : (size_t)n);
    size_t content = s->unread.n;
    while (content && s->plain[content - 1] == 0) content--;
    if (content) s->content_end = s->seal.offset + content;
}

static void open_decompressor(struct backup__source *s)
{
    struct archive_entry *entry;
    struct archive *a = s->decompressor = libarchive.read_new();
    check(a);
    while (s->input.n < TAR_BLOCK && read_more(s)) {
    }
    if (memcmp(s->raw, GZIP_MAGIC, strlen(GZIP_MAGIC)) == 0) s->gzip = unpack_new(PACKING_GZIP, 0);
    libarchive.read_support_filter_zstd(a);
    libarchive.read_support_filter_bzip2(a);
    libarchive.read_support_filter_xz(a);
    libarchive.read_support_format_raw(a);
    if (libarchive.read_open(a, s, NULL, on_input, NULL) || libarchive.read_next_header(a, &entry))
        backup__source_fail(s, a);
}

struct backup__source *backup__source_open(struct backup_cmd *cmd, int fd, struct buf *member)
{
    struct backup__source *s = xcalloc(1, sizeof *s);
    s->cmd = cmd;
    s->fd = fd;
    s->member = member;
    open_decompressor(s);
    refill(s);
    int sealed = backup__seal_first(s->unread, &s->seal);
    if (sealed == QE_VERSION) backup_fail(cmd, sealed, "the backup is damaged or needs a newer release of quorumfs");
    if (sealed == QE_CORRUPT) backup__source_damaged(s, "the first header is invalid");
    cmd->archive.index = s->seal.index;
    cmd->archive.id = s->seal.id;
    cmd->archive.base_id = s->seal.base_id;
    backup__seal_record(&s->seal, false, s->first_record);
    return s;
}

static bool record_at(const struct backup__source *s, size_t at)
{
    return s->seal.index && at + TAR_BLOCK <= s->unread.n && backup__seal_related(s->first_record, s->unread.p + at);
}

static bool record_matches(const struct backup__source *s, bool last)
{
    char expected[TAR_BLOCK];
    backup__seal_record(&s->seal, last, expected);
    return memcmp(expected, s->unread.p, TAR_BLOCK) == 0;
}

/* The bytes end before the next seal, so a mismatch is reported when the members that it covers have just been read. */
struct slice backup__source_next(struct backup__source *s)
{
    if (s->unread.n == 0) refill(s);
    if (record_at(s, 0) && !record_matches(s, false)) {
        if (!record_matches(s, true)) backup__source_damaged(s, "a checksum does not match");
        s->sealed_end = s->seal.offset + TAR_BLOCK;
    }
    size_t length = TAR_BLOCK;
    while (length < s->unread.n && !record_at(s, length)) length += TAR_BLOCK;
    struct slice bytes = slice_of(s->unread.p, s->cmd->err ? 0 : min_u64(length, s->unread.n));
    for (size_t at = 0; s->seal.index && at + TAR_BLOCK <= bytes.n; at += TAR_BLOCK)
        s->cmd->damaged += backup__seal_get_omitted(&s->seal, bytes.p + at);
    backup__seal_add(&s->seal, bytes);
    s->unread = slice_sub(s->unread, bytes.n, s->unread.n - bytes.n);
    return bytes;
}

void backup__source_finish(struct backup__source *s, uint64_t end)
{
    struct stat st;
    const bool has_end = fstat(s->fd, &st) == 0 && (S_ISREG(st.st_mode) || S_ISBLK(st.st_mode));
    const uint64_t most = end == 0 ? BUFFER_BYTES : has_end ? UINT64_MAX : end + PADDING_MAX;
    while (s->seal.offset <= most && backup__source_next(s).n) {
    }
    if (s->seal.index && !s->sealed_end)
        backup__source_damaged(s, "the last checksum is missing");
    else if (s->seal.offset < end + TAR_BLOCK)
        backup__source_damaged(s, "the end marker is missing");
    else if (s->content_end > (s->seal.index ? s->sealed_end : end))
        backup__source_damaged(s, "data follows the end marker");
    else if (end == 0)
        backup__source_damaged(s, "it has no members");
    else if (s->seal.offset > most)
        backup__source_damaged(s, "more than 256 MiB of zeros follow the end marker");
}

void backup__source_free(struct backup__source *s)
{
    libarchive.read_free(s->decompressor);
    unpack_free(s->gzip);
    buf_free(&s->inflated);
    free(s);
}
