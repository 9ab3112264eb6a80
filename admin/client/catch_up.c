/* catch_up.c - see catch_up.h. */
#include "admin/client/catch_up.h"

#include "base/format.h"
#include "kv/status_keys.h"
#include "admin/client/words.h"

bool catch_up_pending(const struct node_facts *n)
{
    return !facts_is(n, STATUS_STANDING, "voter") || facts_number(n, STATUS_SNAPSHOT_BLOCKS_LEFT) ||
           facts_is(n, STATUS_FILE_DATA, "checking") || facts_is(n, STATUS_FILE_DATA, "refilling");
}

static char *missing_text(uint64_t bytes, uint64_t seconds)
{
    if (!seconds) return str_printf("lacks %s of file data", sized(bytes).text);
    return str_printf("lacks %s of file data, about %s left", sized(bytes).text, timed(seconds).text);
}

char *catch_up_text(const struct node_facts *n)
{
    uint64_t missing = facts_number(n, STATUS_MISSING_BYTES);
    if (facts_number(n, STATUS_SNAPSHOT_BLOCKS_LEFT)) return str_printf("is receiving a snapshot to catch up");
    if (missing) return missing_text(missing, facts_number(n, STATUS_REFILL_SECONDS));
    return facts_is(n, STATUS_FILE_DATA, "checking") ? str_printf("is checking that it has all file data") : NULL;
}

uint64_t catch_up_position(const struct node_facts *n)
{
    uint64_t blocks = facts_number(n, STATUS_SNAPSHOT_BLOCKS_LEFT), missing = facts_number(n, STATUS_MISSING_BYTES);
    if (missing && !blocks) return missing; /* the log advances even while the refill is stuck */
    return blocks + facts_number(n, STATUS_APPLIED) + facts_number(n, STATUS_LOG_DISK_BYTES);
}
