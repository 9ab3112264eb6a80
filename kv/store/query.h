/* query.h - looking at the state: what a query answers. Private to kv/ and its tests. */
#ifndef QFS_KV_QUERY_H
#define QFS_KV_QUERY_H

#include "kv/store/data/pieces.h"
#include "kv/store/store.h"

#define KV_PAGE_MAX (1024u * 1024)      /* bytes of one page of READDIR or LIST */
#define KV_LIST_DEFAULT 1000u

/* An answer under construction. Zero-initialised it is empty; it may be used again for the next one. */
struct kv__result {
    struct kv_reply reply;              /* its data borrows from `data` or from the map (until its next change) */
    struct buf data;
    struct kv__piece *pieces;
    uint32_t npieces, cap;
    struct buf tables;                  /* of the packed pieces */
    bool more;                          /* SEEK: there is no hole before reply.off; to be asked again from there */
};

/* Answers all queries; res->reply.status is an error where it fails. `disk` has the first two numbers of STATFS. */
void kv__query(const struct kv__store *st, const struct kv_op *op, const struct kv_statfs *disk,
               struct kv__result *res);
/* The first `len` bytes of a file, behind what res->data has already: for comparing it. 0 or an error. */
int kv__query_contents(const struct kv__store *st, uint64_t ino, uint32_t len, struct kv__result *res);
/* The same for any range of a file in any tree. */
int kv__query_range(const struct fs *fs, uint64_t ino, uint64_t off, uint32_t len, struct kv__result *res);
/* Identifies the stored bytes that a READ of the file would return. Returns 0 if the range has a hole. */
uint64_t kv__read_fingerprint(const struct fs *fs, const struct fs_attr *attr, const struct kv_op *op);
/* Empties res, for contents. */
void kv__query_blank(const struct kv__store *st, struct kv__result *res);
/* Appends the bytes of a piece to res->data, or a gap if they are in the log. */
void kv__result_append(struct kv__result *res, const struct fs_piece *piece);
void kv__result_free(struct kv__result *res);

#endif
