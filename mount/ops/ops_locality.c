/* ops_locality.c - see ops_locality.h. */
#include "mount/ops/ops_locality.h"

#include "kv/reader.h"
#include "mount/ops/ops.h"
#include "mount/state.h"

static void finish_locality(struct request *r, const struct kv_reply *reply)
{
    struct locality locality;
    struct buf value = {0};
    if (reply->status < 0) return mount__reply_stale(r, reply->status);
    if (!locality_decode(reply->data, &locality)) return mount__reply_err(r, -ENODATA);
    kv_client_describe_reader(r->m->client, &locality);
    locality_encode(&locality, &value);
    mount__reply_xattr(r, buf_slice(&value));
    buf_free(&value);
}

void mount__locality_request(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size)
{
    struct request *r = mount__begin(req, KV_GETXATTR, ino, finish_locality);
    if (!r) return;
    put_bytes(&r->data, slice_str(name));
    r->call.op.name = buf_slice(&r->data);
    r->size = size;
    mount__send(r);
}

void mount__set_read_end(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *fi, uint64_t end)
{
    if (mount__slot_of(req, fi)->kind != SLOT_FILE) return mount__answer_err(req, -ENOTTY);
    struct request *r = mount__begin(req, KV_GETATTR, ino, NULL);
    if (!r) return;
    mount__handle_of(req, fi)->read_end = end;
    mount__reply_ioctl(r, (struct slice){0});
}
