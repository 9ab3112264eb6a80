/* at_risk.c - see at_risk.h. */
#include "admin/client/reports/at_risk.h"

#include <stdlib.h>

#include "admin/client/member_name.h"
#include "admin/client/reports/copies.h"
#include "admin/client/reports/diagnose.h"
#include "util/text.h"

#define RANGES_PER_SEARCH 65536u
#define PAGE_MS           120000u /* for a page of ranges, whose last reads may wait for a slow disk */
#define SILENT_PAGES      5u      /* of a trial, before the command says why it takes long */

/* ---- the source of a command ---- */

static int call_node(void *client, struct kv_admin_call *call, struct buf *text)
{
    struct at_risk_client *c = client;
    if (call->what == KV_ADMIN_TRIAL && c->pages++ == SILENT_PAGES)
        fputs("reading the data that has no whole copy, to find the affected files\n", stderr);
    call->deadline = clock_now(io_clock(c->client.loop)) + PAGE_MS * NS_PER_MS;
    return cli_node_admin(c->client.loop, call, text);
}

void at_risk_open(struct at_risk_client *c, const struct cluster *cluster, uint64_t timeout_ms)
{
    *c = (struct at_risk_client){.source = {.admin = call_node, .arg = c}};
    cli_client_open(&c->client, cluster, "at-risk");
    c->source.cluster = cli_waiter(&c->client, timeout_ms);
}

void at_risk_close(struct at_risk_client *c) { cli_client_close(&c->client); }

/* ---- ranges ---- */

static int parse_ranges(char *text, struct buf *ranges)
{
    for (; *text; text++) {
        struct node_range range = {.index = strtoull(text, &text, 10)};
        range.off = (uint32_t)strtoul(text, &text, 10);
        range.n = (uint32_t)strtoul(text, &text, 10);
        if (*text != '\n' || !range.n) return QE_FRAME;
        buf_append(ranges, &range, sizeof range);
    }
    return 0;
}

/* Replaces the page with the node's reply, as a string. */
static int ask_node(const struct at_risk_source *source, const struct node_facts *n, struct kv_admin_call call,
                    struct buf *page)
{
    memcpy(call.addr, n->member.addr, sizeof call.addr);
    buf_clear(page);
    int err = source->admin(source->arg, &call, page);
    put_u8(page, 0);
    return err;
}

int at_risk_ask_lost(const struct at_risk_source *source, const struct node_facts *n, struct buf *ranges)
{
    const size_t start = ranges->n;
    struct buf page = {0};
    int err;
    do {
        const uint64_t known = (ranges->n - start) / sizeof(struct node_range);
        err = ask_node(source, n, (struct kv_admin_call){.what = KV_ADMIN_LOST_RANGES, .id = known}, &page);
        if (!err) err = parse_ranges((char *)page.p, ranges);
    } while (!err && page.p[0]);
    buf_free(&page);
    return err;
}

/* A storage member has some of the data itself, and the one that has applied the most knows the newest bands. */
static const struct node_facts *choose_reader(const struct cluster_facts *f, uint64_t without)
{
    const struct node_facts *best = NULL;
    uint64_t best_rank = 0;
    for (const struct node_facts *n = f->nodes; n < f->nodes + f->n; n++) {
        if (!n->is_member || !n->answered || n->stranger || n->member.id == without) continue;
        if (diagnose_is_outdated(&n->status)) continue;
        const uint64_t rank = n - f->nodes == f->leader ? UINT64_MAX : status_or(n->status.applied, 0);
        const bool is_witness = copies_is_witness(f, n);
        if (best && (is_witness != copies_is_witness(f, best) ? is_witness : rank <= best_rank)) continue;
        best = n;
        best_rank = rank;
    }
    return best;
}

static int try_reading(const struct at_risk_source *source, const struct cluster_facts *f, uint64_t without,
                       struct buf *ranges)
{
    const struct node_facts *reader = choose_reader(f, without);
    struct kv_admin_call call = {.what = KV_ADMIN_TRIAL, .id = without};
    struct buf page = {0};
    int err = reader ? 0 : -EOPNOTSUPP;
    for (bool more = true; more && !err;) {
        err = ask_node(source, reader, call, &page);
        char *next = (char *)page.p, *end = strchr(next, '\n');
        if (!err) err = end ? parse_ranges(end + 1, ranges) : QE_FRAME;
        if (!err) snprintf(call.member_addr, sizeof call.member_addr, "%.*s", (int)(end - next), next);
        more = strtoull(next, NULL, 10) != 0;
    }
    buf_free(&page);
    return err;
}

/* ---- files ---- */

static int ask_pages(const struct at_risk_source *source, struct kv_op op, struct buf *records)
{
    struct buf position = {0};
    int err;
    do {
        op.name = buf_slice(&position);
        struct buf page = {0};
        err = kv_ask(source->cluster, &op, NULL, &page);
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

int at_risk_find_users(const struct at_risk_source *source, struct buf *ranges, struct at_risk *out)
{
    struct node_range *v = (struct node_range *)ranges->p;
    const size_t count = ranges->n / sizeof *v;
    struct buf data = {0};
    int err = 0;
    if (count) qsort(v, count, sizeof *v, compare_ranges);
    for (size_t at = 0; at < count && !err; buf_clear(&data)) {
        while (at < count && data.n / KV_RANGE_BYTES < RANGES_PER_SEARCH) at += put_union(v + at, count - at, &data);
        put_u8(&data, 0);
        err = ask_pages(source, (struct kv_op){.code = KV_AT_RISK, .data = buf_slice(&data)}, &out->records);
    }
    buf_free(&data);
    return err;
}

static int find_by_bands(const struct at_risk_source *source, const struct cluster_facts *f, uint64_t id,
                         struct at_risk *out)
{
    struct band_members remaining = {0};
    struct kv_copies_status status;
    copies_of_cluster(f, &status);
    for (uint32_t i = 0; i < status.nmembers; i++)
        if (status.members[i].id != id) band_add(&remaining, status.members[i].id);
    return ask_pages(source, kv_op_at_risk(&remaining, (struct slice){0}), &out->records);
}

int at_risk_find_without(const struct at_risk_source *source, const struct cluster_facts *f, uint64_t id,
                         struct at_risk *out, uint64_t *bytes)
{
    struct buf ranges = {0};
    const bool has_read = try_reading(source, f, id, &ranges) == 0;
    *bytes = has_read ? 0 : AT_RISK_UNKNOWN;
    for (size_t i = 0; has_read && i < ranges.n / sizeof(struct node_range); i++)
        *bytes += ((const struct node_range *)ranges.p)[i].n;
    int err = has_read ? at_risk_find_users(source, &ranges, out) : find_by_bands(source, f, id, out);
    buf_free(&ranges);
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

static void print_dependents(const struct cluster_facts *f, const struct kv_copies_status *status, uint64_t id,
                             const struct at_risk *files, uint64_t bytes)
{
    const bool is_known = bytes != AT_RISK_UNKNOWN;
    fprintf(stderr, "%s %s the only copy%s of %s of file data\n", member_label(f, id).text,
            is_known ? "has" : "may have", status->parity.coded_bytes ? ", or a column that cannot be rebuilt," : "",
            sized(is_known ? bytes : kv_copies_member(status, id)->last_copy_bytes).text);
    at_risk_print(stderr, files);
    if (!is_known)
        notice("note: some of these files may be intact. An exact list needs the role admin, and another member that "
               "answers");
    for (const struct kv_member_copies *m = status->members; is_known && m < status->members + status->nmembers; m++)
        if (m->id != id && !m->reachable && !m->witness)
            notice("note: %s does not answer either, and may have some of that data", member_label(f, m->id).text);
}

bool at_risk_list_last_copies(const struct cluster_facts *f, uint64_t id)
{
    enum { CALL_MS = 30000 };
    struct kv_copies_status status;
    copies_of_cluster(f, &status);
    const struct kv_member_copies *member = kv_copies_member(&status, id);
    if (!member || !member->last_copy_bytes || status.nmembers == 1) return false;
    struct at_risk_client client;
    struct at_risk files = {0};
    uint64_t bytes;
    at_risk_open(&client, &(struct cluster){.members[0] = f->nodes[f->leader].member, .n = 1}, CALL_MS);
    const int err = at_risk_find_without(&client.source, f, id, &files, &bytes);
    const bool may_lose = err || files.records.n || bytes == AT_RISK_UNKNOWN;
    at_risk_close(&client);
    if (err)
        notice("cannot list the files that would be lost: %s", err == -ETIMEDOUT ? NO_ANSWER_TEXT : err_text(err));
    else if (files.records.n)
        print_dependents(f, &status, id, &files, bytes);
    at_risk_free(&files);
    return may_lose;
}
