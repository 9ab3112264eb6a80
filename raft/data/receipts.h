/* receipts.h - the evidence that the holders of a band have just read it, which a node needs before it drops its copy.
 *
 * A holder sends a *receipt* to all members whenever it has read a whole band and found it intact. That is valid for a
 * minute, and only while the two stay in contact. A node that lacks one asks the holder for an audit (audit.h).
 *
 * A move therefore costs no second reading, because its holders read before they confirm (reading.h). */
#ifndef QFS_RAFT_DATA_RECEIPTS_H
#define QFS_RAFT_DATA_RECEIPTS_H

#include "raft/data/surplus.h"

struct data_receipts;

struct data_receipts *data__receipts_new(void);
void data__receipts_free(struct data_receipts *r);
void data__receipts_tick(struct node_data *nd);      /* once a second */
void data__receipts_forget(struct data_receipts *r); /* Copies may have returned with a disk. */
void data__receipts_send(struct node_data *nd, struct index_span band);
bool data__span_decode(struct slice payload, struct index_span *out); /* of AUDIT or RECEIPT */
/* Returns whether these holders have read the band. Otherwise it asks them, and the caller tries again within a second.
 * A node that is short of space passes the minimum of copies, for which it settles after ten seconds. Any other node
 * passes 0, and waits until no member is fetching. */
bool data__receipts_collect(struct node_data *nd, const struct band *b, const struct band_members *holders,
                            uint32_t min);

#endif
