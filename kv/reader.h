/* reader.h (public) - says where the reads of a client go. */
#ifndef QFS_KV_READER_H
#define QFS_KV_READER_H

#include "base/locality.h"
#include "kv/kv.h"

/* Sets the cluster and the reader. There is no reader if the node that serves the reads is remote or a witness. */
void kv_client_describe_reader(struct kv_client *c, struct locality *out);
/* Returns the time of the present leader's fastest reply, or 0 before the first. */
uint64_t kv_client_round_trip(const struct kv_client *c);

#endif
