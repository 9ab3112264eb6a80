/* bands.h - the rows that say which members keep the file data of which log indexes (raft/band.h).
 *
 *   key           value
 *   E | last      u64 first, u64 generation, u64 settled generation, and the five sets of members in the order of
 *                 struct band, each as a u8 count and u64 ids
 *                 From LEVEL_0_11: u64 time of birth, and for a striped band u8 former K and the codes of the holders
 *                 and the keepers, each as u8 K and a u8 column for each member
 *                 From LEVEL_0_13: 128 is added to the K of a mixed code, and to the former K for `only_mixed`
 *
 * Bands do not overlap. The *open range* is everything after the last band. A gap between bands has no live data. Only
 * the leader proposes the operations, which have no reply and no effect unless their conditions hold. */
#ifndef QFS_KV_STORE_BANDS_H
#define QFS_KV_STORE_BANDS_H

#include "kv/kv.h"
#include "raft/raft.h"

struct kv__store;

/* The live bytes of each band. They follow from the map, and are counted again when an image is loaded. */
struct kv__band_size {
    uint64_t last, bytes;
    uint64_t marked; /* the part of those bytes that has the parity mark */
};

struct kv__band_sizes {
    struct buf bands; /* by ascending last index */
    uint64_t open, open_marked;
};

/* Finds the first band that ends at or after `index`. It need not contain `index`. To visit all bands:
 *
 *     for (struct band b = {0}; kv__band_from(st->map, b.last + 1, &b);) */
bool kv__band_from(const struct omap *map, uint64_t index, struct band *out);
/* Returns whether the ranges of this entry that have this mark die only as a whole. */
bool kv__band_is_striped(const struct omap *map, uint64_t index, bool marked);
/* Finds the band that contains a live byte, as its range sees it (band_for_range()). */
bool kv__band_of_range(const struct fs *fs, struct fs_loc loc, struct band *out);
size_t kv__bands_count(const struct kv__store *st);
uint64_t kv__band_bytes(const struct kv__store *st, const struct band *b);
uint64_t kv__band_marked(const struct kv__store *st, const struct band *b);
/* The position counts from 0. */
struct kv__band_size kv__band_size_at(const struct kv__store *st, size_t position);
uint64_t kv__bands_open_first(const struct kv__store *st);
uint64_t kv__bands_open_bytes(const struct kv__store *st);
uint64_t kv__bands_open_marked(const struct kv__store *st);
/* Returns the last index of a band that begins at `first` and ends with the entry that brings it to `max_bytes`, or
 * else with the entry applied last. Sets `bytes` to its size. */
uint64_t kv__bands_cut(const struct kv__store *st, uint64_t first, uint64_t max_bytes, uint64_t *bytes);

/* Makes the range one band of a new generation, which nobody has confirmed. The range is one of these:
 *
 * - the beginning of the open range, which creates a band;
 * - a band, which reassigns it;
 * - several whole bands with the same keepers and columns, which merges them.
 *
 * It has no effect if one of them was assigned after the entry `seen`, on which the caller based its decision. The
 * operation borrows `holders`. */
struct kv_op kv_op_band_assign(uint64_t first, uint64_t last, const struct band_members *holders, uint64_t seen);
/* The same with `k` data columns, or with copies if that is 0. A code needs a band that has settled before, and at
 * least `k` holders. While K stays, the keepers retain their columns, and new holders take the lowest free ones.
 * The caller may set `len` to the last index of a *model* band, whose columns a new code then takes. */
struct kv_op kv_op_band_code(uint64_t first, uint64_t last, const struct band_members *holders, unsigned k,
                             uint64_t seen);
/* The same with a mixed code. Neither operation has an effect while the keepers have a code of
 * the other scope, because the holders would not notice that change. */
struct kv_op kv_op_band_mix(uint64_t first, uint64_t last, const struct band_members *holders, unsigned k,
                            uint64_t seen);
/* Deletes the band if it has no live bytes. */
struct kv_op kv_op_band_delete(uint64_t last);
/* Records a member's claims, as encoded by band_claim_encode(). A claim about another generation has no effect. */
struct kv_op kv_op_band_confirm(uint64_t member, struct slice claims);
bool kv__band_claim_has_effect(const struct kv__store *st, uint64_t member, const struct band_claim *claim);

/* ---- for the store ---- */

/* The other functions rely on the rows, so an image is refused unless each of them passes this test. */
bool kv__band_row_valid(struct slice key, struct slice value);
void kv__bands_exec(struct kv__store *st, const struct kv_op *op, uint64_t index);
/* Gives every band the generation `index` with the same holders, so that each has to confirm it again. */
void kv__bands_review(struct kv__store *st, uint64_t index);
void kv__bands_live(struct kv__store *st, uint64_t index, int64_t delta, bool marked);
/* Sets all sizes to 0. The caller then reports the live data of the new map. */
void kv__bands_load(struct kv__store *st);

#endif
