/* last_rights_row.c - the encoding and the lifetime of the records. See last_rights.h. */
#include "fs/snapshots/history.h"
#include "fs/snapshots/last_rights.h"

void fs__last_rights_encode(const struct fs_last_rights *rights, struct buf *out)
{
    put_u32(out, rights->snapshot);
    put_u64(out, rights->oldest);
    put_u64(out, rights->dir);
    put_u64(out, rights->attr.ino);
    put_u32(out, rights->attr.mode);
    put_u32(out, rights->attr.uid);
    put_u32(out, rights->attr.gid);
    put_slice16(out, rights->acl.n <= FS_ACL_BYTES_MAX ? rights->acl : (struct slice){0});
}

bool fs__last_rights_next(struct reader *in, struct fs_last_rights *out)
{
    if (in->bad || !reader_left(in)) return false;
    *out = (struct fs_last_rights){.snapshot = get_u32(in)};
    out->oldest = get_u64(in);
    out->dir = get_u64(in);
    out->attr.ino = get_u64(in);
    out->attr.mode = get_u32(in);
    out->attr.uid = get_u32(in);
    out->attr.gid = get_u32(in);
    out->acl = get_slice16(in);
    return !in->bad;
}

bool fs__last_rights_apply(const struct fs *fs, const struct fs_last_rights *rights)
{
    struct fs_snapshot snapshot;
    return fs__any_snapshot_at_most(fs, rights->snapshot, &snapshot) && rights->oldest < snapshot.next_ino;
}

bool fs__last_rights_are_needed(const struct fs *fs, struct slice row)
{
    struct fs_last_rights rights;
    for (struct reader in = reader_of(row); fs__last_rights_next(&in, &rights);)
        if (fs__last_rights_apply(fs, &rights)) return true;
    return false;
}

bool fs__last_rights_are_valid(struct slice row)
{
    struct reader in = reader_of(row);
    while (fs__last_rights_next(&in, &(struct fs_last_rights){0})) continue;
    return row.n && reader_done(&in);
}
