/* reader.c - see reader.h. */
#include "backup/reader.h"

static la_ssize_t on_input(struct archive *decoder, void *reader, const void **out)
{
    struct backup__reader *r = reader;
    struct slice bytes = backup__source_next(r->source);
    *out = bytes.p;
    return r->job->err ? -1 : (la_ssize_t)bytes.n;
}

void backup__reader_open(struct backup__reader *r, struct backup_job *job, int fd)
{
    *r = (struct backup__reader){.job = job, .decoder = libarchive.read_new()};
    check(r->decoder);
    r->source = backup__source_open(job, fd, &r->member.path);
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

static void take_entry(struct backup__reader *r, struct archive_entry *entry)
{
    struct backup__member *member = &r->member;
    bool own = r->job->index != 0;
    buf_clear(&r->previous_path);
    put_bytes(&r->previous_path, buf_slice(&member->path));
    const char *refusal = backup__member_from_entry(member, entry, own), *path = libarchive.entry_pathname(entry);
    if (refusal) backup_fail(r->job, -EINVAL, "cannot restore " PATH_FORMAT ": %s", path ? path : "", refusal);
    if (member->hard_link)
        r->repeated = slice_eq(buf_slice(&member->path), buf_slice(&member->link));
    else
        r->repeated =
            own && r->job->progress.entries && slice_eq(buf_slice(&member->path), buf_slice(&r->previous_path));
    r->job->progress.entries += !r->repeated;
}

bool backup__reader_next(struct backup__reader *r)
{
    struct archive_entry *entry;
    if (r->job->err) return false;
    int status = libarchive.read_next_header(r->decoder, &entry);
    if (status == ARCHIVE_EOF)
        backup__source_finish(r->source, (uint64_t)libarchive.read_header_position(r->decoder));
    else if (header_is_intact(r->decoder, status))
        take_entry(r, entry);
    else
        backup__source_fail(r->source, r->decoder);
    return status != ARCHIVE_EOF && !r->job->err;
}

bool backup__reader_data(struct backup__reader *r, struct slice *bytes, uint64_t *off)
{
    const void *data;
    size_t size;
    la_int64_t at;
    int status = r->job->err ? ARCHIVE_EOF : libarchive.read_data_block(r->decoder, &data, &size, &at);
    if (status < ARCHIVE_OK) backup__source_fail(r->source, r->decoder);
    if (status != ARCHIVE_OK) return false;
    *bytes = slice_of(data, size);
    *off = (uint64_t)at;
    r->job->progress.bytes += size;
    return true;
}

void backup__reader_close(struct backup__reader *r)
{
    libarchive.read_free(r->decoder);
    backup__source_free(r->source);
    backup__member_free(&r->member);
    buf_free(&r->previous_path);
}

int backup__reader_check(struct backup_job *job, int fd)
{
    struct backup__reader reader;
    struct slice bytes;
    uint64_t off;
    job->progress.verifying = true;
    backup__reader_open(&reader, job, fd);
    while (backup__reader_next(&reader))
        while (backup__reader_data(&reader, &bytes, &off)) {
        }
    backup__reader_close(&reader);
    return job->err;
}

int backup_verify(struct backup_job *job, int fd)
{
    if (backup__libarchive_load(job) || backup__reader_check(job, fd) || job->index) return job->err;
    return backup_fail(job, -EINVAL, "this tar archive is not a quorumfs backup: it has no checksums to verify");
}
