/* contents.c - reads and compares the contents of files, as far as the map has them. See query.h and store.h. */
#include "kv/store/query.h"

#include <stdlib.h>

void kv__result_free(struct kv__result *res)
{
    buf_free(&res->data);
    buf_free(&res->tables);
    free(res->pieces);
    *res = (struct kv__result){0};
}

/* ---- reading ---- */

struct gather {
    struct kv__result *res;
    uint64_t begin; /* in the file */
    size_t at;      /* in res->data */
};

void kv__result_append(struct kv__result *res, const struct fs_piece *piece)
{
    uint8_t *p = buf_extend(&res->data, piece->len);
    if (piece->len == 0) return;
    switch (piece->kind) {
    case FS_PIECE_HOLE:
        memset(p, 0, piece->len);
        break;
    case FS_PIECE_INLINE:
        memcpy(p, piece->bytes.p, piece->len);
        break;
    case FS_PIECE_LOG:
        kv__result_piece(res, piece, res->data.n - piece->len);
        break;
    }
}

static void gather_piece(void *ctx, const struct fs_piece *piece)
{
    struct gather *g = ctx;
    check(piece->file_off - g->begin == g->res->data.n - g->at);
    kv__result_append(g->res, piece);
}

int kv__query_range(const struct fs *fs, uint64_t ino, uint64_t off, uint32_t len, struct kv__result *res)
{
    struct fs_attr attr;
    int err = fs_getattr(fs, ino, &attr);
    if (err) return err;
    buf_reserve(&res->data, off < attr.size ? min_u64(len, attr.size - off) : 0);
    struct gather g = {.res = res, .begin = off, .at = res->data.n};
    int64_t n = fs_read(fs, ino, off, len, gather_piece, &g);
    if (n < 0) return (int)n;
    check((uint64_t)n == res->data.n - g.at);
    res->reply.data = buf_slice(&res->data);
    return 0;
}

int kv__query_contents(const struct kv__store *st, uint64_t ino, uint32_t len, struct kv__result *res)
{
    return kv__query_range(&st->fs, ino, 0, len, res);
}

/* ---- comparing ---- */

struct compare {
    struct slice expected;
    bool equal, in_log;
};

static void compare_piece(void *ctx, const struct fs_piece *piece)
{
    struct compare *c = ctx;
    const uint8_t *want = c->expected.p + piece->file_off;
    if (piece->kind == FS_PIECE_INLINE) {
        if (memcmp(want, piece->bytes.p, piece->len) != 0) c->equal = false;
    } else if (piece->kind == FS_PIECE_HOLE) {
        for (uint32_t i = 0; i < piece->len; i++)
            if (want[i]) c->equal = false;
    } else {
        c->in_log = true;
    }
}

int kv__contents_are(const struct kv__store *st, const struct fs_attr *attr, struct slice value)
{
    if ((attr->mode & 0170000) == 0040000) return -EISDIR;
    if (attr->size != value.n) return 0;
    struct compare c = {.expected = value, .equal = true};
    int64_t n = fs_read(&st->fs, attr->ino, 0, (uint32_t)value.n, compare_piece, &c);
    if (n < 0) return (int)n;
    return !c.equal ? 0 : c.in_log ? KV__IN_LOG : 1;
}
