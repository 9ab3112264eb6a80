/* kept.c - see kept.h. */
#include "kv/proto/kept.h"

#include "base/codec.h"
#include "base/format.h"

enum { EXPLAINED_MAX = 20, SHOWN_KEY_BYTES = 400 };

static void code_file(struct codec c, struct kv_kept_file *file)
{
    code_u64(c, file->ino);
    code_slice16(c, file->mount);
    code_slice16(c, file->key);
}

void kv_kept_file_encode(const struct kv_kept_file *file, struct buf *out) { ENCODE(code_file, file, out); }
bool kv_kept_file_next(struct reader *in, struct kv_kept_file *out) { return DECODE_NEXT(code_file, out, in); }

void kv_kept_explain(struct slice list, const char *copy, void (*emit)(void *ctx, const char *text), void *ctx)
{
    struct kv_kept_file file;
    struct buf text = {0};
    size_t count = 0;
    for (struct reader in = reader_of(list); kv_kept_file_next(&in, &file); buf_clear(&text)) {
        if (++count > EXPLAINED_MAX) continue;
        buf_printf(&text,
                   "%s lacks the latest data of /%.*s, which the mount %.*s keeps only in its memory; free space or "
                   "raise the quota, so that the mount can write it",
                   copy, (int)min_u64(file.key.n, SHOWN_KEY_BYTES), (const char *)file.key.p, (int)file.mount.n,
                   (const char *)file.mount.p);
        for (size_t i = 0; i < text.n; i++)
            if (text.p[i] < ' ') text.p[i] = '?';
        emit(ctx, (const char *)text.p);
    }
    if (count > EXPLAINED_MAX) {
        buf_printf(&text, "%s also lacks the latest data of %zu more of these files", copy, count - EXPLAINED_MAX);
        emit(ctx, (const char *)text.p);
    }
    buf_free(&text);
}
