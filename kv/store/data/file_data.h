/* file_data.h - finds the bytes of a command batch that the state machine refers to only by their address. */
#ifndef QFS_KV_STORE_FILE_DATA_H
#define QFS_KV_STORE_FILE_DATA_H

#include "kv/kv.h"

/* A thin_parts_fn. Applying the batch gives the same state whatever the reported parts contain. */
void kv__batch_file_data(struct slice batch, thin_omit_fn *omit, void *ctx);

#endif
