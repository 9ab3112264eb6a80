/* audit.h - reads this node's copy of a band for a member that is about to drop its own (receipts.h).
 *
 * The node repairs any damage and reads that part again. It sends a receipt only if all live data is then intact, and
 * otherwise nothing. An audit needs neither space nor a commit, because both may be waiting for the drop. */
#ifndef QFS_RAFT_DATA_AUDIT_H
#define QFS_RAFT_DATA_AUDIT_H

#include "raft/data/surplus.h"

struct node_data;
struct data_audits;

struct data_audits *data__audits_new(struct node_data *nd);
void data__audits_free(struct data_audits *a);
void data__audit(struct node_data *nd, struct index_span span);

#endif
