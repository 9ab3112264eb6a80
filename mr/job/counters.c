/* counters.c - see counters.h. Sums wrap; names are validated where they come in, so that they print anywhere. */
#include "mr/job/counters.h"

#include <stdlib.h>

#include "mr/job/warning.h"
#include "mr/job/account.h"
#include "mr/util.h"

void mr__counters_free(struct counters *c)
{
    for (size_t i = 0; i < c->user_n; i++) free(c->user[i].name);
    free(c->user);
    free(c->heavy);
    buf_free(&c->skipped);
    buf_free(&c->warnings);
    mr__account_free(c->account);
    buf_free(&c->earlier_accounts);
    *c = (struct counters){0};
}

static bool good_name(struct slice name)
{
    return name.n && name.n <= MR_COUNTER_NAME_MAX && mr__find(name, 0) == name.n && text_valid_prefix(name) == name.n;
}

/* Where it is, or belongs, at `from` or behind. */
static size_t place_of(const struct counters *c, size_t from, struct slice name)
{
    while (from < c->user_n && slice_cmp(slice_str(c->user[from].name), name) < 0) from++;
    return from;
}

static bool add_at(struct counters *c, size_t at, struct slice name, int64_t n)
{
    if (at == c->user_n || !slice_eq(slice_str(c->user[at].name), name)) {
        if (c->user_n == MR_COUNTERS_MAX) return false;
        c->user = xrealloc(c->user, (c->user_n + 1) * sizeof *c->user);
        memmove(c->user + at + 1, c->user + at, (c->user_n - at) * sizeof *c->user);
        c->user[at].name = mr__str(name);
        c->user[at].n = 0;
        c->user_n++;
    }
    c->user[at].n = (int64_t)((uint64_t)c->user[at].n + (uint64_t)n);
    return true;
}

bool mr__counters_add(struct counters *c, struct slice name, int64_t n)
{
    return good_name(name) && add_at(c, place_of(c, 0, name), name, n);
}

bool mr__counters_merge(struct counters *into, const struct counters *from)
{
    size_t at = 0;
    bool complete = true;
    for (int i = 0; i < MR_COUNTERS_BUILT_IN; i++) into->built_in[i] += from->built_in[i];
    for (size_t i = 0; i < from->user_n; i++) {
        struct slice name = slice_str(from->user[i].name);
        at = place_of(into, at, name);
        if (!add_at(into, at, name, from->user[i].n)) complete = false;
    }
    if (from->heavy && !into->heavy) into->heavy = xcalloc(1, sizeof *into->heavy);
    for (uint32_t i = 0; from->heavy && i < from->heavy->n; i++) mr__heavy_offer(into->heavy, &from->heavy->top[i]);
    put_bytes(&into->skipped, buf_slice(&from->skipped));
    put_bytes(&into->earlier_accounts, buf_slice(&from->earlier_accounts));
    return complete;
}

void mr__counters_encode(struct buf *b, const struct counters *c)
{
    for (int i = 0; i < MR_COUNTERS_BUILT_IN; i++) put_u64(b, c->built_in[i]);
    mr__heavy_encode(b, c->heavy);
    put_slice32(b, buf_slice(&c->skipped));
    for (size_t i = 0; i < c->user_n; i++) {
        put_slice16(b, slice_str(c->user[i].name));
        put_i64(b, c->user[i].n);
    }
    if (c->warnings.n == 0 && !c->account) return;
    put_u16(b, 0); /* An empty name introduces the warnings. */
    put_slice32(b, buf_slice(&c->warnings));
    if (c->account) mr__account_encode(b, c->account);
}

bool mr__counters_decode(struct slice in, struct counters *c)
{
    struct reader r = reader_of(in);
    bool ok = true;

    for (int i = 0; i < MR_COUNTERS_BUILT_IN; i++) c->built_in[i] = get_u64(&r);
    ok = mr__heavy_decode(&r, &c->heavy);
    put_bytes(&c->skipped, get_slice32(&r));
    while (ok && !r.bad && reader_left(&r)) {
        struct slice name = get_slice16(&r);
        if (name.n == 0) {
            mr__warnings_merge(&c->warnings, get_slice32(&r));
            if (!r.bad && reader_left(&r)) c->account = mr__account_decode(&r);
            break;
        }
        int64_t n = get_i64(&r);
        ok = !r.bad && mr__counters_add(c, name, n);
    }
    if (ok && reader_done(&r)) return true;
    mr__counters_free(c);
    return false;
}

static void put_member(struct buf *b, const char *name, int64_t n)
{
    buf_printf(b, ",\n  ");
    mr__json_str(b, slice_str(name));
    buf_printf(b, ": %lld", (long long)n);
}

void mr__counters_json(struct buf *b, const struct counters *c)
{
    static const char *const names[] = {
#define X(name, text) text,
        MR_COUNTERS(X)
#undef X
    };
    for (int i = 0; i < MR_COUNTERS_BUILT_IN; i++)
        buf_printf(b, "%s\"%s\": %llu", i ? ",\n  " : "{\n  ", names[i], (unsigned long long)c->built_in[i]);
    put_bytes(b, buf_slice(&c->earlier_accounts));
    if (c->account) mr__account_json(b, c->account, ",\n  ");
    for (size_t i = 0; i < c->user_n; i++) put_member(b, c->user[i].name, c->user[i].n);
    buf_printf(b, "\n}\n");
}
