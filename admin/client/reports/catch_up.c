/* catch_up.c - see catch_up.h. */
#include "admin/client/reports/catch_up.h"

#include "base/format.h"
#include "admin/client/words.h"
#include "kv/space/safety.h"

bool catch_up_pending(const struct node_facts *n) { return safety_is_catching_up(&n->status); }

static char *missing_text(const struct node_facts *n, uint64_t bytes, uint64_t seconds)
{
    const char *risk = status_nonzero(n->status.no_complete_state) ? ", and has no complete state to recover from" : "";
    if (!seconds) return str_printf("lacks %s of file data%s", sized(bytes).text, risk);
    return str_printf("lacks %s of file data, about %s left%s", sized(bytes).text, timed(seconds).text, risk);
}

char *catch_up_text(const struct node_facts *n)
{
    uint64_t missing = status_or(n->status.missing_bytes, 0);
    if (status_nonzero(n->status.snapshot_blocks_left)) return str_printf("is receiving a snapshot to catch up");
    if (missing && status_nonzero(n->status.snapshot_lacks_bytes)) return missing_text(n, missing, 0);
    if (missing) return missing_text(n, missing, status_or(n->status.refill_seconds, 0));
    if (status_nonzero(n->status.no_complete_state)) return str_printf("has no complete state to recover from");
    return n->status.decoded.file_data == STATUS_DATA_CHECKING ? str_printf("is checking that it has all file data")
                                                               : NULL;
}

uint64_t catch_up_position(const struct node_facts *n)
{
    uint64_t blocks = status_or(n->status.snapshot_blocks_left, 0), missing = status_or(n->status.missing_bytes, 0);
    if (missing && !blocks) return missing; /* the log advances even while the refill is stuck */
    return blocks + status_or(n->status.applied, 0) + status_or(n->status.log_disk_bytes, 0);
}
