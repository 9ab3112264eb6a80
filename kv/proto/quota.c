/* quota.c - see quota.h.
 *
 * QUOTA_LIST and QUOTA_GET return entries of u64 id (fs/accounts/account.h), three limits, the use, the unlinked
 * files and the retained bytes; u8 given limits, refused; and the text16 key of a volume. QUOTA_GET leaves the key
 * empty unless the accounts in its request may list every directory above the volume. */
#include "kv/proto/quota.h"

#include "base/codec.h"

static void code_quota(struct codec c, struct kv_quota *entry)
{
    struct fs_account *a = &entry->account;
    uint64_t *numbers[] = {&a->id,         &a->limit.bytes,    &a->limit.files,    &a->limit.retained, &a->used.bytes,
                           &a->used.files, &a->unlinked.bytes, &a->unlinked.files, &entry->retained};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) code_u64(c, *numbers[i]);
    code_u8(c, a->limit.given);
    code_u8(c, entry->refused);
    code_slice16(c, entry->key);
    codec_expect(c, fs_account_kind(a->id) <= FS_ACCOUNT_GROUP);
}

void kv_quota_encode(const struct kv_quota *entry, struct buf *out) { ENCODE(code_quota, entry, out); }
bool kv_quota_next(struct reader *in, struct kv_quota *out) { return DECODE_NEXT(code_quota, out, in); }

struct kv_op kv_op_quota_set(uint64_t id, uint32_t unset, struct fs_limits limit)
{
    return (struct kv_op){.code = KV_QUOTA_SET,
                          .ino = id,
                          .flags = limit.given,
                          .mode = unset,
                          .len = limit.bytes,
                          .off = limit.files,
                          .off2 = limit.retained};
}

bool kv_same_settings(const struct fs_limits *a, const struct fs_limits *b)
{
    return a->given == b->given && (!(a->given & FS_LIMIT_BYTES) || a->bytes == b->bytes) &&
           (!(a->given & FS_LIMIT_FILES) || a->files == b->files) &&
           (!(a->given & FS_LIMIT_RETAINED) || a->retained == b->retained);
}
