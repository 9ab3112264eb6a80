/* rewrite.c - see rewrite.h. */
#include "cli/admin/rewrite.h"

#include <sys/stat.h>
#include <unistd.h>

#include "admin/client/admin.h"
#include "admin/client/scan.h"
#include "admin/client/words.h"
#include "cli/kv.h"
#include "kv/proto/repack.h"
#include "util/now.h"

enum {
    PAGE_BYTES = 32 * KIB,
    BATCH_FILES = 256,
    ATTEMPTS = 4, /* of a step in whose range programs write */
    POLL_MS = 250,
    REPORT_WAIT_MS = 3 * 1000, /* A new leader has heard from the members by then. */
    REUSE_WAIT_MS = 20 * 1000, /* The logs have reused freed space by then. */
    TERMINAL_MS = 250,
    LINE_MS = 10 * 1000,
    STOPPED = 1, /* beside 0 and the negative errors */
    SETTING_CHANGED,
};

static const struct {
    const char *name, *cause, *remedy;
} obstacles[KV_REPACK_OBSTACLES] = {
    [KV_REPACK_SPACE] = {"space", "the remaining space is needed for other writes",
                         "Delete some files or snapshots, or add space"},
    [KV_REPACK_SNAPSHOTS] =
        {"snapshots", "snapshots keep the old data, and too little space is left for the new data",
         "Add space, delete the snapshots that you can spare with `quorumfs snapshot delete`, or wait "
         "until those with rewritten data have expired"},
    [KV_REPACK_MEMORY] = {"memory", "the nodes are short of memory",
                          "Delete files or snapshots, or give the nodes more memory"},
    [KV_REPACK_BACKUP] = {"backup", "a running backup would keep the old data", "Wait until it has ended"},
    [KV_REPACK_MEMBER] = {"member", "is unreachable or full, so the data could lose a copy",
                          "Follow the advice of `quorumfs status`"},
    [KV_REPACK_STANDBY] = {"standby", "this cluster is a standby or demoted", "Change to the primary cluster"},
};

static const char *const count_names[KV_REPACK_COUNTS] = {
    [KV_REPACK_REWRITTEN] = "rewritten_bytes", [KV_REPACK_BEFORE] = "stored_before_bytes",
    [KV_REPACK_AFTER] = "stored_after_bytes",  [KV_REPACK_NEEDED] = "needed_bytes",
    [KV_REPACK_EXAMINED] = "examined_bytes",   [KV_REPACK_SHARED] = "shared_bytes",
    [KV_REPACK_CHANGED] = "changed_bytes",     [KV_REPACK_UNREADABLE] = "unreadable_bytes",
};

struct rewrite {
    struct cli_tree *tree;
    bool dry_run, terminal, knows_setting;
    struct buf directories, files; /* the u64 inode numbers that wait */
    struct omap *linked;           /* the visited files that have several names */
    uint64_t total_bytes, shown_ms;
    struct kv_repack_result sum;
};

/* ---- steps ---- */

static void show_progress(struct rewrite *r)
{
    const uint64_t now = now_ns(CLOCK_MONOTONIC) / NS_PER_MS, done = r->sum.counts[KV_REPACK_EXAMINED];
    if (now < r->shown_ms + (r->terminal ? TERMINAL_MS : LINE_MS)) return;
    r->shown_ms = now;
    fprintf(stderr, "%sexamined %s of %s%s", r->terminal ? "\r\033[K" : "", sized(done).text,
            sized(max_u64(done, r->total_bytes)).text, r->terminal ? "" : "\n");
}

static int request(struct rewrite *r, const struct kv_op *op, struct kv_repack_result *result)
{
    struct buf data = {0};
    int err = cli_call(&r->tree->client, op, r->tree->timeout_ms, NULL, &data);
    if (!err && (!kv_repack_decode(buf_slice(&data), result) || result->files > op->data.n / sizeof(uint64_t)))
        err = -EPROTO;
    buf_free(&data);
    return err;
}

/* Repeats the step while that may help. */
static int run_step(struct rewrite *r, const struct kv_op *op, struct kv_repack_result *result)
{
    for (unsigned attempts = 0, waited_ms = 0;;) {
        int err = request(r, op, result);
        if (err) return err;
        if (r->knows_setting && result->packs != r->sum.packs) return SETTING_CHANGED;
        r->knows_setting = true;
        r->sum.packs = result->packs;
        for (unsigned i = 0; i < KV_REPACK_EXAMINED; i++) r->sum.counts[i] += result->counts[i];
        show_progress(r);
        if (r->dry_run) return 0;
        if (result->obstacle) {
            if (result->counts[KV_REPACK_REWRITTEN]) waited_ms = 0;
            if (waited_ms >= (result->obstacle == KV_REPACK_SPACE ? REUSE_WAIT_MS : REPORT_WAIT_MS)) return 0;
            pause_ms(POLL_MS);
            waited_ms += POLL_MS;
        } else if (!result->counts[KV_REPACK_CHANGED] || ++attempts == ATTEMPTS) {
            return 0;
        }
    }
}

static int rewrite_files(struct rewrite *r)
{
    struct kv_op op = {
        .code = KV_REPACK_STEP, .flags = r->dry_run ? KV_REPACK_DRY_RUN : 0, .data = buf_slice(&r->files)};
    do {
        struct kv_repack_result result;
        int err = run_step(r, &op, &result);
        if (err) return err;
        r->sum.allowance = result.allowance;
        if (result.obstacle) {
            r->sum.obstacle = result.obstacle;
            r->sum.member = result.member;
            if (!r->dry_run || result.obstacle == KV_REPACK_STANDBY) return STOPPED;
        }
        for (unsigned i = KV_REPACK_EXAMINED; i < KV_REPACK_COUNTS; i++) r->sum.counts[i] += result.counts[i];
        const size_t done = result.files * sizeof(uint64_t);
        if (done) op.data = slice_sub(op.data, done, op.data.n - done);
        op.off = result.off;
    } while (op.data.n);
    buf_clear(&r->files);
    return 0;
}

/* ---- the walk ---- */

static void add_inode(struct rewrite *r, const struct fs_attr *attr)
{
    struct slice key = slice_of(&attr->ino, sizeof attr->ino), seen;
    if (S_ISDIR(attr->mode) || attr->ino == FS_ROOT_INO) put_u64(&r->directories, attr->ino);
    if (!S_ISREG(attr->mode) || omap_get(r->linked, key, &seen)) return;
    if (attr->nlink > 1) omap_put(r->linked, key, (struct slice){0});
    put_u64(&r->files, attr->ino);
}

/* Adds the entries of a page, and stores its last name. */
static int take_page(struct rewrite *r, struct slice page, struct buf *last)
{
    struct slice name;
    struct fs_attr attr;
    struct reader in = reader_of(page);
    while (kv_dirent_next(&in, &name, &attr)) {
        add_inode(r, &attr);
        buf_clear(last);
        put_bytes(last, name);
    }
    if (in.bad) return -EPROTO;
    return r->files.n >= BATCH_FILES * sizeof attr.ino ? rewrite_files(r) : 0;
}

/* The directory may have been removed since it was listed. */
static int visit_directory(struct rewrite *r, const struct kv_request *first)
{
    struct buf page = {0}, last = {0};
    struct kv_reply reply = {.off = first->reply.off};
    int err = first->reply.status ? first->reply.status : take_page(r, first->reply.data, &last);
    while (!err && !reply.off) {
        const struct kv_op op = {
            .code = KV_READDIR, .ino = first->call.op.ino, .name = buf_slice(&last), .len = PAGE_BYTES};
        buf_clear(&page);
        err = cli_call(&r->tree->client, &op, r->tree->timeout_ms, &reply, &page);
        if (!err) err = take_page(r, buf_slice(&page), &last);
    }
    buf_free(&page);
    buf_free(&last);
    return err == -ENOENT || err == -ESTALE ? 0 : err;
}

/* Most directories are small, so their first pages are fetched together. */
static int visit_directories(struct rewrite *r)
{
    enum { FIRST_PAGE_BYTES = 16 * KIB };
    struct kv_requests pages = {.waiter = cli_waiter(&r->tree->client, r->tree->timeout_ms)};
    int err = 0;
    while (r->directories.n && pages.n < KV_REQUESTS_MAX) {
        r->directories.n -= sizeof(uint64_t);
        const uint64_t ino = load_u64(r->directories.p + r->directories.n);
        kv_requests_add(&pages, &(struct kv_op){.code = KV_READDIR, .ino = ino, .len = FIRST_PAGE_BYTES}, NULL);
    }
    kv_requests_wait(&pages);
    for (unsigned i = 0; i < pages.n && !err; i++) err = visit_directory(r, &pages.all[i]);
    kv_requests_clear(&pages);
    return err;
}

static int walk(struct rewrite *r)
{
    int err = rewrite_files(r); /* A step without files shows whether this cluster can rewrite any. */
    r->linked = omap_new();
    add_inode(r, &r->tree->top);
    while (!err && r->directories.n) err = visit_directories(r);
    if (!err) err = rewrite_files(r);
    omap_free(r->linked);
    buf_free(&r->directories);
    buf_free(&r->files);
    return err;
}

static int measure(struct rewrite *r)
{
    const struct kv_op op = {.code = KV_DU, .ino = r->tree->top.ino};
    struct buf items = {0};
    struct fs_du_item item;
    int code = scan_run(&r->tree->client, op, r->tree->timeout_ms, "add up the space", &items);
    for (struct reader in = reader_of(buf_slice(&items)); kv_scan_item_next(&in, &item);)
        if (item.kind == FS_DU_PATH) r->total_bytes = item.amount.bytes;
    buf_free(&items);
    return code;
}

/* ---- the result ---- */

static void print_text(const struct rewrite *r)
{
    const uint64_t *counts = r->sum.counts, before = counts[KV_REPACK_BEFORE], after = counts[KV_REPACK_AFTER];
    printf("%s %s of %s; compression is %s\n", r->dry_run ? "would rewrite" : "rewrote",
           sized(counts[KV_REPACK_REWRITTEN]).text, sized(max_u64(r->total_bytes, counts[KV_REPACK_EXAMINED])).text,
           r->sum.packs ? "on" : "off");
    if (before)
        printf("that data %s %s instead of %s\n", r->dry_run ? "would take about" : "now takes", sized(after).text,
               sized(before).text);
    if (r->dry_run && counts[KV_REPACK_NEEDED])
        printf("the rewrite needs about %s of free space%s, and may use %s\n", sized(counts[KV_REPACK_NEEDED]).text,
               r->sum.packs ? " until the present snapshots are gone" : "", sized(r->sum.allowance).text);
    else if (r->dry_run && before)
        puts("the rewrite needs no extra space, because it frees the old data as it goes");
    else if (counts[KV_REPACK_NEEDED] && r->sum.packs)
        puts("snapshots keep old data, whose space returns when they are gone");
    if (counts[KV_REPACK_SHARED])
        printf("skipped %s that files share with their copies\n", sized(counts[KV_REPACK_SHARED]).text);
    if (counts[KV_REPACK_CHANGED])
        printf("skipped %s that programs kept changing; repeat the command later\n",
               sized(counts[KV_REPACK_CHANGED]).text);
}

static void print_json(const struct rewrite *r)
{
    kv_json_begin();
    kv_json_raw("enabled", r->sum.packs ? "true" : "false");
    for (unsigned i = 0; i < KV_REPACK_COUNTS; i++) kv_json_u64(count_names[i], r->sum.counts[i]);
    kv_json_u64("available_bytes", r->sum.allowance);
    if (r->sum.obstacle) kv_json_text("obstacle", obstacles[r->sum.obstacle].name);
    kv_json_end("\n");
}

static int report_error(int err)
{
    if (err == -ETIMEDOUT) return fail(EXIT_UNREACHABLE, NO_ANSWER_TEXT "; repeat the command to continue");
    if (err == -EACCES) return fail(EXIT_FAILED, "a rewrite needs an identity that may write in the whole cluster");
    return fail(EXIT_FAILED, "cannot rewrite the files: %s", err_text(err));
}

static int report_unfinished(const struct rewrite *r)
{
    const struct kv_repack_result *sum = &r->sum;
    struct words subject = {""};
    int code = EXIT_OK;
    if (sum->member) snprintf(subject.text, sizeof subject.text, "node %" PRIu64 " ", sum->member);
    if (sum->obstacle)
        code =
            fail(r->dry_run ? EXIT_OK : EXIT_FAILED, "the rewrite %s: %s%s. %s. Then repeat the command to continue.",
                 r->dry_run ? "would stop early" : "has stopped", subject.text, obstacles[sum->obstacle].cause,
                 obstacles[sum->obstacle].remedy);
    if (sum->counts[KV_REPACK_UNREADABLE])
        code = fail(EXIT_FAILED,
                    "skipped %s with unreadable parts; see `quorumfs status` and `quorumfs scrub --list-damaged`",
                    sized(sum->counts[KV_REPACK_UNREADABLE]).text);
    return code;
}

int rewrite_tree(struct cli_tree *tree, bool dry_run, bool json)
{
    struct rewrite r = {.tree = tree,
                        .dry_run = dry_run,
                        .terminal = isatty(STDERR_FILENO),
                        .shown_ms = now_ns(CLOCK_MONOTONIC) / NS_PER_MS};
    if (fs_tag_of(tree->top.ino))
        return fail(EXIT_FAILED, "a snapshot cannot be rewritten; give a path among the current files");
    int code = measure(&r);
    if (code) return code;
    int err = walk(&r);
    if (r.terminal) fputs("\r\033[K", stderr);
    if (err < 0) return report_error(err);
    if (err == SETTING_CHANGED)
        return fail(EXIT_FAILED,
                    "the rewrite has stopped, because compression was turned %s meanwhile; repeat the command to "
                    "bring the files to that setting",
                    r.sum.packs ? "off" : "on");
    if (dry_run && !r.sum.obstacle && r.sum.counts[KV_REPACK_NEEDED] > r.sum.allowance)
        r.sum.obstacle = r.sum.packs ? KV_REPACK_SNAPSHOTS : KV_REPACK_SPACE;
    (json ? print_json : print_text)(&r);
    code = kv_flush();
    return code ? code : report_unfinished(&r);
}
