/* reader.c - see reader.h. */
#include "admin/backup/archive/reader.h"

#include "admin/backup/archive/seal.h"

static struct slice take_bytes(struct backup__reader *r, size_t most)
{
    if (r->unread.n == 0) r->unread = backup__source_next(r->source);
    struct slice bytes = slice_of(r->unread.p, min_u64(most, r->unread.n));
    r->unread = slice_sub(r->unread, bytes.n, r->unread.n - bytes.n);
    return bytes;
}

static size_t records_at(const struct backup__reader *r, size_t at)
{
    return at + TAR_BLOCK <= r->unread.n ? backup__pax_length(r->unread.p + at) : 0;
}

static struct slice take_extended_header(struct backup__reader *r, size_t length)
{
    size_t total = TAR_BLOCK + (length + TAR_BLOCK - 1) / TAR_BLOCK * TAR_BLOCK;
    buf_clear(&r->header);
    for (struct slice bytes; r->header.n < total && (bytes = take_bytes(r, total - r->header.n)).n;)
        put_bytes(&r->header, bytes);
    if (r->header.n < total || !backup__pax_take(&r->pax, r->header.p + TAR_BLOCK, length))
        backup__source_damaged(r->source, "an extended header is incomplete or malformed");
    else if (r->cmd->archive.index) /* The backups of 0.5.0 and earlier have such names. */
        backup__pax_hide_cut_name(r->header.p + TAR_BLOCK, length);
    return buf_slice(&r->header);
}

/* The bytes end before anything that looks like an extended header. The decoder asks for no more than it needs, so
 * `in_data` then shows whether it is one. */
static struct slice next_input(struct backup__reader *r)
{
    if (r->unread.n == 0) r->unread = backup__source_next(r->source);
    size_t records = r->in_data ? 0 : records_at(r, 0), length = TAR_BLOCK;
    if (records > PAX_BYTES_MAX) backup__source_damaged(r->source, "an extended header is larger than 1 MiB");
    if (r->cmd->err || r->unread.n == 0) return slice_str("");
    if (records) return take_extended_header(r, records);
    while (length < r->unread.n && !records_at(r, length)) length += TAR_BLOCK;
    return take_bytes(r, length);
}

static la_ssize_t on_input(struct archive *decoder, void *reader, const void **out)
{
    struct backup__reader *r = reader;
    struct slice bytes = next_input(r);
    *out = bytes.p;
    return r->cmd->err ? -1 : (la_ssize_t)bytes.n;
}

void backup__reader_open(struct backup__reader *r, struct backup_cmd *cmd, int fd)
{
    *r = (struct backup__reader){.cmd = cmd, .decoder = libarchive.read_new()};
    check(r->decoder);
    r->source = backup__source_open(cmd, fd, &r->member.path);
    r->unread = backup__source_next(r->source);
    r->is_later_part = backup__pax_is_later_part(r->unread);
    libarchive.read_support_format_tar(r->decoder);
    if (libarchive.read_open(r->decoder, r, NULL, on_input, NULL)) backup__source_fail(r->source, r->decoder);
}

/* In the C locale, libarchive warns about a name that is not ASCII and returns its exact bytes. In a UTF-8 locale it
 * would normalize the name. Other warnings mean that it has skipped part of a header. */
static bool header_is_intact(struct archive *decoder, int status)
{
    const char *warning = status == ARCHIVE_WARN ? libarchive.error_string(decoder) : NULL;
    return status == ARCHIVE_OK || (warning && strstr(warning, "can't be converted"));
}

/* Only the list of GNU tar gives a directory data. */
static bool lists_absent_entry(struct backup__reader *r)
{
    struct slice list;
    uint8_t before = 0;
    bool lacks = false;
    for (uint64_t off; backup__reader_data(r, &list, &off); r->cmd->progress.bytes -= list.n)
        lacks |= backup__pax_lacks_entries(list, &before);
    return lacks;
}

static void take_entry(struct backup__reader *r, struct archive_entry *entry)
{
    struct backup__member *member = &r->member;
    bool own = r->cmd->archive.index != 0;
    buf_clear(&r->previous_path);
    put_bytes(&r->previous_path, buf_slice(&member->path));
    const char *refusal = backup__member_from_entry(member, entry, &r->pax, own);
    const char *path = libarchive.entry_pathname(entry);
    r->partial = r->pax.lacks_entries;
    backup__pax_clear(&r->pax);
    if (refusal) backup_fail(r->cmd, -EINVAL, "cannot restore " PATH_FORMAT ": %s", path ? path : "", refusal);
    if (member->hard_link)
        r->repeated = slice_eq(buf_slice(&member->path), buf_slice(&member->link));
    else
        r->repeated = own && r->members && slice_eq(buf_slice(&member->path), buf_slice(&r->previous_path));
    if (!r->repeated) r->in_volume = own && backup__member_is_volume(member);
    r->omitted =
        r->in_volume && (backup__member_has_xattr(member, OMITTED_XATTR) || backup__member_is_unscheduled(member));
    r->unfinished = own && !r->repeated && backup__member_is_unfinished(member);
    if (S_ISDIR(member->attr.mode) && member->attr.size) r->partial |= lists_absent_entry(r);
    struct slice time;
    if (r->members == 0) r->cmd->archive.time_s = 0;
    if (own && !member->path.n && backup__member_get_xattr(member, TIME_XATTR, &time))
        backup__decimal(time, &r->cmd->archive.time_s);
    bool is_removal_list = r->cmd->archive.base_id && r->members == 0;
    r->cmd->progress.entries += !r->repeated && !is_removal_list;
    r->members++;
}

bool backup__reader_next(struct backup__reader *r)
{
    struct archive_entry *entry;
    struct slice bytes;
    uint64_t off;
    while (r->in_data && backup__reader_data(r, &bytes, &off)) {
    }
    if (r->cmd->err) return false;
    int status = libarchive.read_next_header(r->decoder, &entry);
    r->in_data = true;
    r->rest.n = 0;
    if (status == ARCHIVE_EOF)
        backup__source_finish(r->source, (uint64_t)libarchive.read_header_position(r->decoder));
    else if (header_is_intact(r->decoder, status))
        take_entry(r, entry);
    else
        backup__source_fail(r->source, r->decoder);
    return status != ARCHIVE_EOF && !r->cmd->err;
}

bool backup__reader_data(struct backup__reader *r, struct slice *bytes, uint64_t *off)
{
    const void *data;
    size_t size;
    la_int64_t at;
    int status = r->cmd->err ? ARCHIVE_EOF : libarchive.read_data_block(r->decoder, &data, &size, &at);
    if (status < ARCHIVE_OK) backup__source_fail(r->source, r->decoder);
    r->in_data = status == ARCHIVE_OK;
    if (!r->in_data) return false;
    *bytes = slice_of(data, size);
    *off = (uint64_t)at;
    r->cmd->progress.bytes += size;
    return true;
}

bool backup__reader_run(struct backup__reader *r, size_t most, struct buf *run, uint64_t *off)
{
    buf_clear(run);
    while (run->n < most && (r->rest.n || (r->in_data && backup__reader_data(r, &r->rest, &r->rest_off)))) {
        size_t n = min_u64(r->rest.n, most - run->n);
        if (n == 0) continue;
        if (run->n == 0) *off = r->rest_off;
        if (r->rest_off != *off + run->n) break;
        buf_append(run, r->rest.p, n);
        r->rest = slice_sub(r->rest, n, r->rest.n - n);
        r->rest_off += n;
    }
    return run->n > 0;
}

void backup__reader_close(struct backup__reader *r)
{
    libarchive.read_free(r->decoder);
    backup__source_free(r->source);
    backup__member_free(&r->member);
    backup__pax_free(&r->pax);
    buf_free(&r->header);
    buf_free(&r->previous_path);
}

static int read_all(struct backup_cmd *cmd, int fd)
{
    struct backup__reader reader;
    cmd->progress.verifying = true;
    backup__reader_open(&reader, cmd, fd);
    while (backup__reader_next(&reader)) {
        if (reader.omitted) backup__warn_of_omitted(cmd, &reader.member.path);
        if (reader.unfinished) backup__warn_of_unfinished(cmd, &reader.member.path);
    }
    backup__reader_close(&reader);
    return cmd->err;
}

bool backup_may_be_archive(struct io_loop *loop, int fd)
{
    struct backup_cmd cmd = {.loop = loop};
    struct backup__reader reader;
    if (backup__libarchive_load(&cmd)) return true;
    backup__reader_open(&reader, &cmd, fd);
    backup__reader_next(&reader);
    backup__reader_close(&reader);
    return cmd.archive.index || reader.members;
}

int backup_verify(struct backup_cmd *cmd, int fd)
{
    if (backup__libarchive_load(cmd) || read_all(cmd, fd) || cmd->archive.index) return cmd->err;
    return backup_fail(cmd, -EINVAL, "this tar archive is not a quorumfs backup: it has no checksums to verify");
}
