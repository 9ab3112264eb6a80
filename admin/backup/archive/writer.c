/* writer.c - see writer.h. */
#include "admin/backup/archive/writer.h"

#include <locale.h>
#include <stdlib.h>

#include "admin/backup/archive/seal.h"
#include "admin/backup/archive/sink.h"

#define SEAL_INTERVAL  ((uint64_t)MIB)
#define NAME_BYTES_MAX ((size_t)128 * 1024)
#define TAG_LEAD_BYTE  0xf3 /* starts the Unicode tag characters, which iconv drops when libarchive reads a name */

struct backup__writer {
    struct backup_cmd *cmd;
    struct backup__sink *sink;
    struct backup__seal seal;
    uint64_t sealed_at;
    /* The text encoder alters some invalid UTF-8, and GNU tar warns about the headers of the binary one. Both are
     * unbuffered, so each member can use the one that suits its names. */
    struct archive *text, *binary, *encoder;
    locale_t utf8;
    struct archive_entry *entry;
    struct reader xattrs; /* those of the current member that have not been written */
    bool sparse, in_header;
    uint64_t bypassed; /* bytes of the current member that the encoder has not seen */
};

static void emit(struct backup__writer *w, struct slice bytes)
{
    backup__seal_add(&w->seal, bytes);
    backup__sink_write(w->sink, bytes);
}

static void emit_seal(struct backup__writer *w, bool last)
{
    char block[TAR_BLOCK];
    backup__seal_header(block);
    emit(w, slice_of(block, sizeof block));
    backup__seal_record(&w->seal, last, block);
    emit(w, slice_of(block, sizeof block));
    w->sealed_at = w->seal.offset;
}

static void emit_omitted(struct backup__writer *w)
{
    char block[TAR_BLOCK];
    backup__seal_put_omitted(&w->seal, w->cmd->damaged, block);
    emit(w, slice_of(block, sizeof block));
}

/* The encoder writes all records of an extended header at once. */
static void emit_header_part(struct backup__writer *w, struct slice bytes)
{
    SCOPED_BUF copy = {0};
    put_bytes(&copy, bytes);
    backup__pax_hide_cut_name(copy.p, copy.n);
    emit(w, buf_slice(&copy));
}

static la_ssize_t on_output(struct archive *encoder, void *writer, const void *bytes, size_t size)
{
    struct backup__writer *w = writer;
    size_t filler = min_u64(size, w->bypassed);
    if (w->cmd->err) return -1;
    w->bypassed -= filler;
    if (encoder == w->encoder && filler < size)
        (w->sparse && w->in_header ? emit_header_part : emit)(w,
                                                              slice_sub(slice_of(bytes, size), filler, size - filler));
    return (la_ssize_t)size;
}

static void require(struct backup__writer *w, bool succeeded)
{
    if (succeeded) return;
    const char *cause = libarchive.error_string(w->encoder);
    backup_fail(w->cmd, -EIO, "cannot encode the archive: %s", cause ? cause : "libarchive failed");
}

static struct archive *new_encoder(struct backup__writer *w, const char *options)
{
    w->encoder = libarchive.write_new();
    check(w->encoder);
    require(w, libarchive.write_set_format_pax(w->encoder) == ARCHIVE_OK &&
                   libarchive.write_set_options(w->encoder, options) == ARCHIVE_OK &&
                   libarchive.write_set_bytes_per_block(w->encoder, 0) == ARCHIVE_OK &&
                   libarchive.write_open(w->encoder, w, NULL, on_output, NULL) == ARCHIVE_OK);
    return w->encoder;
}

struct backup__writer *backup__writer_open(struct backup_cmd *cmd, int fd, bool compress)
{
    struct backup__writer *w = xmalloc(sizeof *w);
    *w = (struct backup__writer){
        .cmd = cmd,
        .sink = backup__sink_open(cmd, fd, compress),
        .seal = {.id = cmd->archive.id, .base_id = cmd->archive.base_id, .index = cmd->archive.index},
        .utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL),
        .entry = libarchive.entry_new()};
    check(w->entry);
    w->binary = new_encoder(w, "xattrheader=SCHILY,hdrcharset=BINARY");
    w->text = new_encoder(w, "xattrheader=SCHILY");
    emit_seal(w, false);
    return w;
}

/* ---- members ---- */

static bool is_text(struct buf *name)
{
    const char *text = backup__text(name);
    return mbstowcs(NULL, text, 0) != (size_t)-1 && !strchr(text, TAG_LEAD_BYTE);
}

static void write_header(struct backup__writer *w, struct backup__member *member)
{
    locale_t previous = uselocale(w->utf8);
    w->encoder = is_text(&member->path) && is_text(&member->link) ? w->text : w->binary;
    w->in_header = true;
    require(w, libarchive.write_header(w->encoder, w->entry) >= ARCHIVE_WARN);
    w->in_header = false;
    uselocale(previous);
}

uint64_t backup__writer_begin(struct backup__writer *w, struct backup__member *member)
{
    const struct kv_file_range *ranges = (const struct kv_file_range *)member->ranges.p;
    size_t count = member->ranges.n / sizeof *ranges;
    uint64_t bytes = 0;
    if (member->path.n > NAME_BYTES_MAX)
        backup_fail(w->cmd, -ENAMETOOLONG, "a path is longer than 128 KiB: " PATH_FORMAT, backup__text(&member->path));
    if (w->seal.offset - w->sealed_at >= SEAL_INTERVAL) emit_seal(w, false);
    w->xattrs = reader_of(buf_slice(&member->xattrs));
    backup__member_to_entry(member, &w->xattrs, libarchive.entry_clear(w->entry));
    for (size_t i = 0; i < count; i++) bytes += ranges[i].len;
    w->sparse = (int64_t)bytes < libarchive.entry_size(w->entry);
    for (size_t i = 0; w->sparse && i < count; i++)
        libarchive.entry_sparse_add_entry(w->entry, (int64_t)ranges[i].off, (int64_t)ranges[i].len);
    if (w->sparse && count == 0) libarchive.entry_sparse_add_entry(w->entry, libarchive.entry_size(w->entry), 0);
    write_header(w, member);
    if (w->sparse) require(w, libarchive.write_data(w->encoder, "", 0) == 0); /* This writes the map of holes. */
    return bytes;
}

/* libarchive expects to be given the zeros of every hole, which can be exabytes. The data of a sparse file therefore
 * bypasses it, and on_output() drops the filler that libarchive writes in its place. */
void backup__writer_data(struct backup__writer *w, struct slice bytes)
{
    if (w->sparse) {
        emit(w, bytes);
        w->bypassed += bytes.n;
    } else {
        require(w, libarchive.write_data(w->encoder, bytes.p, bytes.n) == (la_ssize_t)bytes.n);
    }
}

/* Attributes that do not fit into one header follow in repetitions of a directory, or in links of a file to itself. */
void backup__writer_end(struct backup__writer *w, struct backup__member *member)
{
    while (!w->cmd->err) {
        require(w, libarchive.write_finish_entry(w->encoder) == ARCHIVE_OK && w->bypassed == 0);
        if (reader_left(&w->xattrs) == 0) return;
        member->hard_link = !S_ISDIR(member->attr.mode);
        buf_clear(&member->link);
        put_bytes(&member->link, buf_slice(&member->path));
        backup__member_to_entry(member, &w->xattrs, libarchive.entry_clear(w->entry));
        write_header(w, member);
    }
}

void backup__writer_close(struct backup__writer *w)
{
    /* tar closes a pipe at the end marker, so the marker and the last seal must enter it in one atomic write. */
    backup__sink_flush(w->sink);
    require(w, libarchive.write_close(w->encoder) == ARCHIVE_OK);
    if (w->cmd->damaged) emit_omitted(w);
    emit_seal(w, true);
    w->encoder = NULL;
    libarchive.write_free(w->text);
    libarchive.write_free(w->binary);
    libarchive.entry_free(w->entry);
    if (w->utf8) freelocale(w->utf8);
    backup__sink_close(w->sink);
    free(w);
}
