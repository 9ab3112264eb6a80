/* lock_list.c - see lock_list.h. */
#include "cli/lock_list.h"

#include <limits.h>

#define RECALL_FIRST_MS 10U  /* the wait for recalled tables doubles from this value, */
#define RECALL_LAST_MS  640U /* up to this one */

/* Reads all pages into `entries`. Returns the number of delegations among them, or an error. */
static int fetch(struct cli_client *client, uint64_t timeout_ms, struct buf *entries)
{
    struct kv_op op = {.code = KV_LOCK_LIST};
    struct kv_reply reply = {0};
    int delegations = 0;
    buf_clear(entries);
    while (!reply.off) {
        size_t begin = entries->n;
        int status = cli_call(client, &op, timeout_ms, &reply, entries);
        if (status < 0) return status;
        if (entries->n == begin) break;
        struct reader r = reader_of(slice_sub(buf_slice(entries), begin, entries->n - begin));
        for (struct kv_lock_entry entry; kv_lock_entry_next(&r, &entry);) {
            op.off = entry.ino == op.ino ? op.off + 1 : 1;
            op.ino = entry.ino;
            delegations += lock_is_delegation(&entry.lock);
        }
        if (r.bad) return QE_FRAME;
    }
    return delegations;
}

/* Only its mount knows the locks under a delegation, so delegations are recalled. One operation recalls a limited
 * number, so this goes on while they become fewer. */
int lock_list_fetch(struct cli_client *client, uint64_t timeout_ms, struct buf *entries)
{
    int status = fetch(client, timeout_ms, entries);
    for (unsigned wait_ms = RECALL_FIRST_MS, fewest = UINT_MAX; status > 0 && wait_ms <= RECALL_LAST_MS;) {
        fewest = (unsigned)min_u64(fewest, (unsigned)status);
        status = cli_call(client, &(struct kv_op){.code = KV_LOCK_RECALL}, timeout_ms, NULL, NULL);
        if (status < 0) break;
        pause_ms(wait_ms);
        status = fetch(client, timeout_ms, entries);
        if ((unsigned)status >= fewest) wait_ms *= 2;
    }
    return status;
}

int lock_list_fetch_keys(struct cli_client *client, uint64_t timeout_ms, struct buf *locks)
{
    struct buf page = {0}, cursor = {0};
    int status;
    buf_clear(locks);
    do {
        const struct kv_op op = {.code = KV_ENTRY_SESSION_READ, .mode = KV_SESSIONS_LOCKS, .data = buf_slice(&cursor)};
        buf_clear(&page);
        status = cli_call(client, &op, timeout_ms, NULL, &page);
        if (status < 0) break;
        struct reader in = reader_of(buf_slice(&page));
        buf_clear(&cursor);
        put_bytes(&cursor, get_slice16(&in));
        put_bytes(locks, get_bytes(&in, reader_left(&in)));
        if (in.bad) status = QE_FRAME;
    } while (cursor.n);
    buf_free(&page);
    buf_free(&cursor);
    return status;
}

int lock_list_fetch_programs(struct cli_client *client, uint64_t timeout_ms, struct buf *entries)
{
    struct kv_op op = {.code = KV_PROGRAM_LIST};
    buf_clear(entries);
    for (;;) {
        const size_t begin = entries->n;
        const int status = cli_call(client, &op, timeout_ms, NULL, entries);
        if (status < 0 || entries->n == begin) return status == -EOPNOTSUPP ? 0 : status;
        struct reader in = reader_of(slice_after(buf_slice(entries), begin));
        for (struct kv_lock_entry entry; kv_lock_entry_next(&in, &entry);) op.off++;
        if (in.bad) return QE_FRAME;
    }
}
