/* at_risk.c - see at_risk.h. */
#include "admin/client/reports/at_risk.h"

#include <stdlib.h>

#include "admin/client/reports/copies.h"
#include "util/text.h"

#define RANGES_PER_SEARCH 65536u

/* ---- asking ---- */

static int ask_remaining(struct cli_client *client, const uint64_t *removed, unsigned count, uint64_t timeout_ms,
                         struct band_members *out)
{
    const struct kv_op op = kv_op_copies_status();
    struct kv_copies_status status;
    struct kv_reply reply;
    struct buf data = {0};
    int err = cli_call(client, &op, timeout_ms, &reply, &data);
    if (!err) err = kv_copies_status_decode(buf_slice(&data), &status);
    buf_free(&data);
    for (uint32_t i = 0; !err && i < status.nmembers; i++) band_add(out, status.members[i].id);
    for (unsigned i = 0; i < count; i++) band_remove(out, removed[i]);
    return err;
}

static int ask_pages(struct cli_client *client, struct kv_op op, uint64_t timeout_ms, struct buf *records)
{
    struct buf position = {0};
    int err;
    do {
        op.name = buf_slice(&position);
        struct kv_reply reply;
        struct buf page = {0};
        err = cli_call(client, &op, timeout_ms, &reply, &page);
        struct reader in = reader_of(buf_slice(&page));
        buf_clear(&position);
        put_bytes(&position, get_slice16(&in));
        if (!err && in.bad) err = QE_FRAME;
        if (!err) put_bytes(records, get_bytes(&in, reader_left(&in)));
        buf_free(&page);
    } while (!err && position.n);
    buf_free(&position);
    return err;
}

int at_risk_find(const struct cluster *cluster, const uint64_t *removed, unsigned count, uint64_t timeout_ms,
                 struct at_risk *out)
{
    struct cli_client client;
    struct band_members remaining = {0};
    *out = (struct at_risk){0};
    cli_client_open(&client, cluster, "at-risk");
    int err = ask_remaining(&client, removed, count, timeout_ms, &remaining);
    if (!err) err = ask_pages(&client, kv_op_at_risk(&remaining, (struct slice){0}), timeout_ms, &out->records);
    cli_client_close(&client);
    if (err == 0 || err == -EOPNOTSUPP) return EXIT_OK; /* Before 0.4.0, every member has everything. */
    return fail(err == -ETIMEDOUT ? EXIT_UNREACHABLE : EXIT_FAILED, "cannot list the files that would be lost: %s",
                err == -ETIMEDOUT ? NO_ANSWER_TEXT : err_text(err));
}

static int compare_ranges(const void *left, const void *right)
{
    const struct node_range *a = left, *b = right;
    return a->index != b->index ? (a->index > b->index) - (a->index < b->index) : (a->off > b->off) - (a->off < b->off);
}

/* Encodes the union of the first range and those that touch it, and returns their number. */
static size_t put_union(const struct node_range *ranges, size_t count, struct buf *out)
{
    uint64_t end = ranges->off;
    size_t taken = 0;
    for (; taken < count && ranges[taken].index == ranges->index && ranges[taken].off <= end; taken++)
        end = max_u64(end, ranges[taken].off + ranges[taken].n);
    put_u64(out, ranges->index);
    put_u32(out, ranges->off);
    put_u32(out, (uint32_t)end - ranges->off);
    return taken;
}

int at_risk_find_users(const struct cluster *cluster, struct node_range *ranges, size_t count, uint64_t timeout_ms,
                       struct at_risk *out)
{
    struct cli_client client;
    struct buf data = {0};
    int err = 0;
    if (!count) return 0;
    qsort(ranges, count, sizeof *ranges, compare_ranges);
    cli_client_open(&client, cluster, "at-risk");
    for (size_t at = 0; at < count && !err; buf_clear(&data)) {
        while (at < count && data.n / KV_RANGE_BYTES < RANGES_PER_SEARCH)
            at += put_union(ranges + at, count - at, &data);
        put_u8(&data, 0);
        err =
            ask_pages(&client, (struct kv_op){.code = KV_AT_RISK, .data = buf_slice(&data)}, timeout_ms, &out->records);
    }
    cli_client_close(&client);
    buf_free(&data);
    return err;
}

/* ---- showing ---- */

/* Adds to a counter in the map, and returns its new value. */
static uint64_t add_to(struct omap *counters, struct slice key, uint64_t amount)
{
    struct slice known;
    uint8_t sum[sizeof amount];
    store_u64(sum, amount + (omap_get(counters, key, &known) ? load_u64(known.p) : 0));
    omap_put(counters, key, slice_of(sum, sizeof sum));
    return load_u64(sum);
}

void at_risk_each(const struct at_risk *list, void (*visit)(void *ctx, const struct kv_at_risk *record), void *ctx)
{
    struct omap *bytes = omap_new(), *visits = omap_new();
    struct kv_at_risk record = {0};
    struct slice id = slice_of(&record.id, sizeof record.id);
    for (struct reader in = reader_of(buf_slice(&list->records)); kv_at_risk_next(&in, &record);)
        if (!record.is_snapshot) add_to(bytes, id, record.bytes);
    for (struct reader in = reader_of(buf_slice(&list->records)); kv_at_risk_next(&in, &record);) {
        const uint64_t name[] = {record.is_snapshot, record.id, hash64(0, record.name.p, record.name.n)};
        if (!record.is_snapshot) record.bytes = add_to(bytes, id, 0);
        if (add_to(visits, slice_of(name, sizeof name), 1) == 1) visit(ctx, &record);
    }
    omap_free(bytes);
    omap_free(visits);
}

static void print_record(void *to, const struct kv_at_risk *record)
{
    struct buf name = {0};
    text_escape(&name, record->name, "");
    put_u8(&name, 0);
    if (record->is_snapshot)
        fprintf(to, "  snapshot %s\n", (char *)name.p);
    else
        fprintf(to, "  %s (%s)\n", (char *)name.p, sized(record->bytes).text);
    buf_free(&name);
}

void at_risk_print(FILE *to, const struct at_risk *list) { at_risk_each(list, print_record, to); }

void at_risk_free(struct at_risk *list) { buf_free(&list->records); }

void at_risk_list_last_copies(const struct cluster_facts *f, uint64_t id)
{
    enum { CALL_MS = 30000 };
    struct kv_copies_status status;
    copies_of_cluster(f, &status);
    const struct kv_member_copies *member = kv_copies_member(&status, id);
    if (!member || !member->last_copy_bytes || status.nmembers == 1) return;
    fprintf(stderr, "node %" PRIu64 " has the only copy%s of %s of file data\n", id,
            status.parity.coded_bytes ? ", or a column that cannot be rebuilt," : "",
            sized(member->last_copy_bytes).text);
    struct cluster leader = {.members[0] = f->nodes[f->leader].member, .n = 1};
    struct at_risk files = {0};
    if (at_risk_find(&leader, &id, 1, CALL_MS, &files) == EXIT_OK) at_risk_print(stderr, &files);
    at_risk_free(&files);
}
