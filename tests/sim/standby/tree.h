/* tree.h - changes trees at random, and compares them by walking their paths, without the code that copies them. */
#ifndef QFS_TESTS_STANDBY_TREE_H
#define QFS_TESTS_STANDBY_TREE_H

#include "kv/kv.h"

/* The operation may fail. It borrows from static storage, but not from `fs`. */
struct kv_op tree_draw_change(const struct fs *fs, struct prng *rng);

/* The same for a write of a few blocks, most of which are compressible. */
struct kv_op tree_draw_mixed_write(const struct fs *fs, struct prng *rng);

/* Appends the bytes of a piece in the log. `ino` has the tag of its snapshot. */
typedef void tree_read_fn(void *ctx, uint64_t ino, const struct fs_piece *piece, struct buf *out);
/* Hashes the names, attributes, volumes, holes and contents of a snapshot. */
uint64_t tree_digest(const struct fs *fs, uint32_t snapshot, tree_read_fn *read, void *ctx);
/* Aborts unless fs_check() passes. */
void tree_check(const struct fs *fs);

#endif
