/* receipts.h - the evidence that the holders of a band have just read it, which a node needs before it drops its copy.
 *
 * A holder sends a *receipt* to all members whenever it has read a whole band and found it intact. That is valid for a
 * minute, and only while the two stay in contact. A node that lacks one asks the holder for an audit (audit.h).
 *
 * A move therefore costs no second reading, because its holders read before they confirm (reading.h). */
#ifndef QFS_RAFT_DATA_RECEIPTS_H
#define QFS_RAFT_DATA_RECEIPTS_H

#include "raft/data/drop_rule.h"
#include "raft/data/surplus.h"

struct data_receipts;

struct data_receipts *data__receipts_new(void);
void data__receipts_free(struct data_receipts *r);
void data__receipts_tick(struct node_data *nd);                       /* once a second */
void data__receipts_forget(struct data_receipts *r);                  /* Copies may have returned with a disk. */
void data__receipts_void(struct node_data *nd, const struct band *b); /* They concern another code. */
void data__receipts_send(struct node_data *nd, struct index_span band);
bool data__span_decode(struct slice payload, struct index_span *out); /* of AUDIT or RECEIPT */
struct drop_receipts data__receipts_of(const struct node_data *nd, const struct band *b);
/* Asks these holders to read the band, and the caller repeats that within a second. Unless it is urgent, the request
 * waits until no member is fetching. */
void data__receipts_ask(struct node_data *nd, const struct band *b, const struct band_members *holders, bool is_urgent);
void data__receipts_stop_asking(struct node_data *nd, const struct band *b);

#endif
