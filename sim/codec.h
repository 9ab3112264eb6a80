/* codec.h - compression in the simulator. It has a simple codec of its own, so that no seed depends on a library. */
#ifndef QFS_SIM_CODEC_H
#define QFS_SIM_CODEC_H

#include "kv/kv.h"

/* From this seed on, two of three runs write mixed data and switch the setting. The mutants depend on lower seeds. */
#define SIM_COMPRESSION_SEEDS 500000U
static inline bool sim_compresses(uint64_t seed) { return seed >= SIM_COMPRESSION_SEEDS && seed % 3 != 0; }

fs_compress_fn sim_compress;
fs_expand_fn sim_expand;
/* Counts the calls of sim_expand() in this process, which shows that runs have had compressed data. */
uint64_t sim_expanded_blocks(void);

/* Makes parts of random data compressible. It keeps the first bytes, and depends only on the data. */
void sim_mix_data(uint8_t *bytes, size_t length);
/* Returns the operation as its client was given it. The data of a packed one is then in `plain`. */
struct kv_op sim_unpacked(const struct kv_op *op, struct buf *plain);

#endif
