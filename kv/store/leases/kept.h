/* kept.h - the store's rules for files whose pages a mount keeps (kv/proto/kept.h). */
#ifndef QFS_KV_STORE_KEPT_H
#define QFS_KV_STORE_KEPT_H

#include "kv/store/leases/kept_rows.h"
#include "kv/store/query.h"

/* Returns the error that marks give an operation of the session, or 0. Unless `report` is NULL, it gets each mark of
 * another session on data that the operation uses. */
typedef void kv__mark_fn(void *ctx, const struct kv__mark *mark);
int kv__kept_refusal(const struct kv__store *st, uint64_t session, const struct kv_op *op, kv__mark_fn *report,
                     void *ctx);

/* Executes KEPT_MARK or KEPT_UNMARK for the current session. */
int kv__kept_exec(struct kv__store *st, const struct kv_op *op, struct kv_reply *reply);

/* These two enclose a change of the current session, and make the marks on the contents that it replaces void. The
 * second frees the result of the first. */
struct buf kv__kept_before(const struct kv__store *st, const struct kv_op *op);
void kv__kept_after(struct kv__store *st, struct buf *before);

/* Fills in the blank result of KEPT_STATE, of KEPT_LIST, or of a query that a mark refuses. Returns false for others.
 */
bool kv__kept_query(const struct kv__store *st, uint64_t session, const struct kv_op *op, struct kv__result *res);
/* Gives a file that another session has marked the block count of one without holes. `tar --sparse` would otherwise
 * search it for data, ignore the errors, and archive it without its contents. */
void kv__kept_hide_holes(const struct kv__store *st, uint64_t session, struct fs_attr *attr);

#endif
