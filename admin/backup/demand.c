/* demand.c - see demand.h. */
#include "admin/backup/demand.h"

#include "admin/backup/increment.h"
#include "admin/backup/volumes.h"
#include "util/lz4_block.h"

/* Once so many paths are remembered, a further small file does not count. */
enum { PATHS_MAX = 1 << 19, SMALL_BYTES = MIB };

static uint64_t measure_data(struct backup__demand *d, struct backup__reader *reader)
{
    struct slice bytes;
    uint64_t off, total = 0;
    if (!d->compresses) {
        while (backup__reader_data(reader, &bytes, &off)) total += bytes.n;
        return total;
    }
    while (backup__reader_run(reader, RESTORE_WRITE_BYTES, &d->plain, &off)) {
        bool shrinks = fs_pack_data(lz4_block_compress, buf_slice(&d->plain), &d->stored, &d->table);
        total += shrinks ? d->stored.n : d->plain.n;
    }
    return total;
}

static void replace_file(struct backup__demand *d, struct slice path, uint64_t bytes)
{
    uint8_t row[sizeof bytes];
    struct slice earlier;
    if (backup__paths_get(d->files, path, &earlier)) d->bytes -= load_u64(earlier.p);
    store_u64(row, bytes);
    if (bytes)
        backup__paths_put(d->files, path, slice_of(row, sizeof row));
    else
        backup__paths_remove(d->files, path);
}

static void count_file(struct backup__demand *d, struct slice path, bool may_be_replaced)
{
    if (!may_be_replaced)
        d->final_files++;
    else if (omap_count(d->names) < PATHS_MAX)
        backup__paths_add(d->names, path);
    d->peak_files = max_u64(d->peak_files, d->final_files + omap_count(d->names));
}

static void subtract_removals(struct backup__demand *d, struct backup__reader *reader)
{
    backup__reader_run(reader, SIZE_MAX, &d->plain, &(uint64_t){0});
    const char *list = backup__text(&d->plain);
    for (const char *entry = list; entry < list + d->plain.n; entry += strlen(entry) + 1) {
        if (!entry[0]) continue;
        backup__paths_remove(d->names, slice_str(entry + 1));
        if (entry[0] == REMOVED_FILE) replace_file(d, slice_str(entry + 1), 0);
    }
}

static bool is_in_parity_volume(const struct backup__demand *d, struct slice path)
{
    for (size_t end = 0; omap_count(d->parity_volumes) && end < path.n; end++)
        if ((!end || path.p[end] == '/') && backup__paths_have(d->parity_volumes, slice_of(path.p, end))) return true;
    return false;
}

static void add_member(struct backup__demand *d, struct backup__reader *reader)
{
    const struct backup__member *member = &reader->member;
    bool is_backup = reader->cmd->archive.index != 0;
    if (is_backup && member->path.n == 0) d->had_compression = backup__member_has_xattr(member, COMPRESSION_XATTR);
    uint64_t bytes = measure_data(d, reader);
    if (is_backup && backup__member_has_parity(member)) backup__paths_add(d->parity_volumes, buf_slice(&member->path));
    if (is_in_parity_volume(d, buf_slice(&member->path))) d->marked += bytes;
    const bool may_be_replaced = d->has_increments || !is_backup;
    if (reader->cmd->restore.before_replacing && member->path.n && !member->hard_link)
        count_file(d, buf_slice(&member->path), may_be_replaced);
    if (may_be_replaced && bytes < SMALL_BYTES && omap_count(d->files) >= PATHS_MAX) bytes = 0;
    if (may_be_replaced) replace_file(d, buf_slice(&member->path), bytes);
    d->bytes += bytes;
    d->peak = max_u64(d->peak, d->bytes);
}

int backup__demand_add(struct backup__demand *d, struct backup_cmd *cmd, int fd)
{
    struct backup__reader reader;
    if (!d->files) d->files = omap_new();
    if (!d->names) d->names = omap_new();
    if (!d->parity_volumes) d->parity_volumes = omap_new();
    cmd->progress.verifying = true;
    backup__reader_open(&reader, cmd, fd);
    if (cmd->archive.base_id && backup__reader_next(&reader)) subtract_removals(d, &reader);
    while (backup__reader_next(&reader)) {
        if (d->observer) d->observer->see(d->observer, &reader);
        if (!reader.repeated) add_member(d, &reader);
    }
    backup__reader_close(&reader);
    return cmd->err;
}

void backup__demand_free(struct backup__demand *d)
{
    omap_free(d->files);
    omap_free(d->parity_volumes);
    omap_free(d->names);
    d->files = d->parity_volumes = d->names = NULL;
    buf_free(&d->plain);
    buf_free(&d->stored);
    buf_free(&d->table);
}
