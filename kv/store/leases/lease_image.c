/* lease_image.c - the rows that a holder gets with a grant, in a page, and after each of its own changes. */
#include "kv/store/query.h"

bool kv__cacheable(const struct kv__store *st, uint64_t ino, struct fs_attr *attr)
{
    uint64_t orphan = 0;
    if (fs_getattr(&st->fs, ino, attr)) return false;
    if (attr->has_xattr && fs_xattr_bytes(&st->fs, ino) > KV_LEASE_XATTR_MAX) return false;
    /* An unlinked file is freed without a recall, but not while this session has an orphan reference to it. */
    return attr->nlink > 0 || (fs_owed(&st->fs, st->cur.id, ino - 1, &orphan, 1) && orphan == ino);
}

static void export_changed_names(const struct fs *fs, const struct kv_op *op, uint64_t dir, struct buf *out)
{
    const enum kv_footprint footprint = kv__op_info(op->code)->footprint;
    if (footprint >= KV_FOOTPRINT_MAKES && dir == op->ino) fs_export_entry(fs, dir, op->name, out);
    if (footprint == KV_FOOTPRINT_MOVES && dir == op->ino2) fs_export_entry(fs, dir, op->name2, out);
    if (footprint == KV_FOOTPRINT_LINKS && dir == op->ino2) fs_export_entry(fs, dir, op->name, out);
}

void kv__lease_images(const struct kv__store *st, struct buf *out)
{
    struct buf inode = {0};
    struct buf entries = {0};
    for (size_t at = 0; at < st->leases.touched.n; at += sizeof(struct kv__touched)) {
        struct kv__touched touched;
        struct fs_attr attr;
        memcpy(&touched, st->leases.touched.p + at, sizeof touched);
        struct kv_lease_image image = {.ino = touched.lease.ino, .kind = touched.kind, .level = touched.lease.level};
        buf_clear(&inode);
        buf_clear(&entries);
        bool has_rows = image.kind <= KV_IMAGE_GONE;
        if (has_rows && !kv__cacheable(st, image.ino, &attr)) {
            image.kind = KV_IMAGE_GONE;
        } else if (has_rows && touched.lease.cached < KV_LEASE_SHARED) {
            fs_export_inode(&st->fs, image.ino, &inode);
            if (image.kind == KV_IMAGE_CHANGED) export_changed_names(&st->fs, st->leases.op, image.ino, &entries);
            if (image.level >= KV_LEASE_SHARED)
                fs_export_entries(&st->fs, image.ino, slice_str(""), UINT64_MAX, &entries);
        }
        image.inode = buf_slice(&inode);
        image.entries = buf_slice(&entries);
        kv_lease_image_encode(&image, out);
    }
    buf_free(&inode);
    buf_free(&entries);
}

int kv__lease_page(const struct kv__store *st, const struct kv_op *op, struct kv__result *res)
{
    struct kv_reply *reply = &res->reply;
    if (op->name.n > FS_NAME_MAX) return -ENAMETOOLONG;
    int err = op->len > KV_LEASE_PAGE_MAX ? -E2BIG : fs_getattr(&st->fs, op->ino, &reply->attr);
    if (err) return err;
    if (fs_export_entries(&st->fs, op->ino, op->name, op->len, &res->data)) reply->off = KV_PAGE_LAST;
    if (hash64(op->off, res->data.p, res->data.n) == op->off2) {
        reply->off |= KV_PAGE_UNCHANGED;
        buf_clear(&res->data);
    }
    reply->data = buf_slice(&res->data);
    return 0;
}
