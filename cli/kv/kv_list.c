/* kv_list.c - `quorumfs kv list`: page by page. Each page is one consistent view, and the next begins behind the last
 * key, so a listing of any length needs no more memory than a page. */
#include "cli/kv.h"
#include "admin/client/host/mount_table.h"

#include <stdio.h>
#include <stdlib.h>

#define PAGE_KEYS   1000u
#define FETCH_BYTES ((uint64_t)4 * MIB)

/* With values, a line has the words of a transaction script, so that spaces and line feeds stay unambiguous. */
static void print_field(const struct kv_args *a, struct slice text, char end)
{
    if (a->values && !a->zero) kv_print_word(text, false);
    else if (text.n) fwrite(text.p, 1, text.n, stdout);
    putchar(a->zero ? 0 : end);
}

static void print_key(const struct kv_args *a, struct slice key, const struct fs_attr *attr, struct slice value, uint64_t nth)
{
    if (a->json) {
        fputs(nth ? ",\n  " : "\n  ", stdout);
        kv_json_begin();
        kv_json_bytes("key", key);
        kv_json_u64("size", attr->size);
        kv_json_version(attr->ino, attr->version);
        if (a->values) kv_json_bytes("value", value);
        kv_json_end("");
        return;
    }
    if (a->sizes) printf("%12llu  ", (unsigned long long)attr->size);
    print_field(a, key, a->values ? ' ' : '\n');
    if (a->values) print_field(a, value, '\n');
}

/* Omits a key that has been deleted since it was listed. Returns 0 or an exit code. */
static int print_fetch(const struct kv_args *a, const struct kv_request *f, uint64_t *total)
{
    const struct slice key = kv_shown_key(a, f->call.op.name);
    if (f->reply.status >= 0) print_key(a, key, &f->reply.attr, f->reply.data, (*total)++);
    if (f->reply.status >= 0 || f->reply.status == -ENOENT || f->reply.status == -ENOTDIR || f->reply.status == -EISDIR) return 0;
    return kv_explain(key, f->reply.status, false);
}

/* All replies come first, because a request would time out while a slow reader blocks the output. */
static int print_fetched(struct kv_requests *fetches, const struct kv_args *a, uint64_t *total)
{
    int code = 0;
    kv_requests_wait(fetches);
    for (unsigned i = 0; i < fetches->n && !code; i++) code = print_fetch(a, &fetches->all[i], total);
    kv_requests_clear(fetches);
    return code;
}

/* The keys of a page; `from` becomes the smallest key behind them. Returns 0 or an exit code. */
static int print_page(struct cli_client *c, const struct kv_args *a, struct slice page, struct buf *from, uint64_t *total)
{
    struct reader r = reader_of(page);
    struct slice key;
    struct fs_attr attr;
    struct kv_requests fetches = {.waiter = cli_waiter(c, a->timeout_ms)};
    uint64_t bytes = 0; /* of the values in flight */
    int code = 0;
    while (!code && kv_dirent_next(&r, &key, &attr)) {
        buf_clear(from);
        buf_append(from, key.p, key.n);
        if (!attr.mode) continue;       /* no key, but the place to go on from */
        put_u8(from, 0);
        if (a->values) kv_requests_add(&fetches, &(struct kv_op){.code = KV_GET, .name = key}, NULL);
        else print_key(a, kv_shown_key(a, key), &attr, (struct slice){0}, (*total)++);
        bytes += attr.size;
        if (fetches.n < KV_REQUESTS_MAX && bytes < FETCH_BYTES) continue;
        code = print_fetched(&fetches, a, total);
        bytes = 0;
    }
    if (!code) code = print_fetched(&fetches, a, total);
    return code;
}

static void print_begin(const struct kv_args *a, uint64_t revision)
{
    if (!a->json) return;
    kv_json_begin();
    kv_json_u64("revision", revision);  /* of the first page */
    kv_json_array("keys");
}

/* A bound need not be a key, so one that begins with a slash is translated only if it leads into a mount. */
static int take_bound(const struct kv_args *a, const char *given, struct buf *out)
{
    struct mount_entry mount;
    char rest[PATH_MAX];
    if (!given || !given[0]) return 0;
    if (given[0] != '/' || mount_table_locate(given, &mount, rest)) return kv_full_key(a, slice_str(given), out);
    int code = kv_full_key(a, (struct slice){0}, out);
    put_bytes(out, slice_str(given));
    return code;
}

int kv_list(struct cli_client *c, const struct kv_args *a, int argc, char **argv)
{
    if (argc > 1) return usage_error("kv", "list takes one PREFIX at most");
    const char *prefix = argc ? argv[0] : "";
    struct buf full = {0}, from = {0}, to = {0}, page = {0};
    uint64_t total = 0;
    bool more = true, got = true, begun = false;
    int result = kv_full_key(a, slice_str(prefix), &full);
    if (!result) result = kv_check_prefix(buf_slice(&full), false);
    if (!result) result = take_bound(a, a->from, &from);
    if (!result) result = take_bound(a, a->to, &to);
    while (more && got && (total < a->limit || !begun) && !result) {
        struct kv_op op = {.code = KV_LIST,
                           .name = buf_slice(&full),
                           .name2 = buf_slice(&from),
                           .data = buf_slice(&to),
                           .len = min_u64(a->limit - total, PAGE_KEYS)};
        struct kv_reply reply;
        buf_clear(&page);
        if (op.len == 0) op.len = 1;    /* --limit 0: only the revision */
        int status = cli_call(c, &op, a->timeout_ms, &reply, &page);
        if (status < 0) {
            result = status == -EXDEV
                         ? fail(EXIT_FAILED, "%s is in a snapshot; list its files through a mount, as with `find`", prefix)
                         : kv_explain(slice_str(prefix), status, false);
            break;
        }
        if (!begun) print_begin(a, reply.index);
        begun = true;
        if (a->limit == 0) break;
        got = page.n > 0;
        result = print_page(c, a, buf_slice(&page), &from, &total);
        if (!result) result = kv_flush(); /* nobody may read it any more */
        more = reply.off != 1;
    }
    if (a->json && begun) {
        kv_json_array_end(total ? "\n" : "");
        if (!result) kv_json_raw("more", more && a->limit ? "true" : "false");
        kv_json_end("\n");
    }
    buf_free(&full);
    buf_free(&from);
    buf_free(&to);
    buf_free(&page);
    return result ? result : kv_flush();
}
