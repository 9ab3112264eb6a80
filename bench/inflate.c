/* inflate.c - gives a stopped node the metadata of terabytes, for bench/run terabytes and parity.
 *
 * The directory gets a checkpoint with the state of a copy of itself, plus files of 1 GiB that were written in calls of
 * 1 MiB, one per log entry. Their segments are links to sparse files, so the added data must never be read.
 *
 * With a layout, the node is the first of five members, and each file is a band with three copies or 3+2 columns. */
#include "admin/client/cluster.h"
#include "kv/store/store.h"
#include "raft/log/log_priv.h"
#include "raft/stripe.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

enum {
    EXTENT_BYTES = MIB,
    COMMAND_HEAD = 80, /* the bytes of an entry before its data */
    SEGMENT_PAGES = 16 * MIB / PAGE_BYTES,
    EXTENTS_PER_FILE = 1024,
    LINKS_MAX = 60000, /* ext4 allows 65,000 */
    MEMBERS = 5,
    COPIES = 3,
    DATA_COLUMNS = MEMBERS - COPIES + 1,
};

enum layout { LAYOUT_ALL, LAYOUT_COPIES, LAYOUT_COLUMNS };

struct inflation {
    struct io_loop *loop;
    struct trace trace;
    struct kv__store *store;
    struct buf members; /* the first block of the checkpoint */
    struct log *log;
    int directory;
    enum layout layout;
    uint64_t segments;
    uint32_t slot, page; /* of the next piece */
    char linked[DISK_NAME_MAX];
    bool committed;
};

static void ignore_entries(void *arg, uint64_t index, uint64_t term) {}
static void ignore_hard_state(void *arg, const struct raft_hard *hard) {}
static void ignore_trim(void *arg, uint64_t first) {}
static void stop_loop(void *loop) { io_loop_stop(loop); }

static void require(int err, const char *what)
{
    if (!err) return;
    fprintf(stderr, "inflate: %s: %s\n", what, err_text(err));
    exit(EXIT_FAILURE);
}

static void on_failure(void *arg, int err, const char *what) { require(err, what); }

static struct log *open_log(struct inflation *in, const char *path)
{
    struct log_config config = {
        .trace = &in->trace,
        .cb = {.persisted = ignore_entries,
               .hard_persisted = ignore_hard_state,
               .failed = on_failure,
               .trimmed = ignore_trim},
    };
    struct disk *disk;
    struct log *log;
    struct log_recovered recovered;
    struct buf why = {0};
    require(io_disk_open(in->loop, path, &disk, &why), path);
    require(log_owner(disk, &config.node_id), path);
    require(log_open(disk, io_clock(in->loop), &config, &log, &recovered, &why), path);
    return log;
}

static int load_block(void *arg, struct slice block)
{
    struct inflation *in = arg;
    if (in->members.n) return kv__restore_block(in->store, block);
    buf_append(&in->members, block.p, block.n);
    return 0;
}

static struct seg *add_segment(struct inflation *in)
{
    char name[DISK_NAME_MAX];
    struct seg *segment = raft__seg_add(in->log, PAGE_LOG, in->log->next_no++, SEGMENT_PAGES);
    raft__seg_name(name, PAGE_LOG, segment->no);
    if (in->segments++ % LINKS_MAX) {
        require(linkat(in->directory, in->linked, in->directory, name, 0) ? -errno : 0, name);
        return segment;
    }
    int fd = openat(in->directory, name, O_CREAT | O_WRONLY | O_CLOEXEC, S_IRUSR | S_IWUSR);
    require(fd < 0 || ftruncate(fd, (off_t)SEGMENT_PAGES * PAGE_BYTES) || close(fd) ? -errno : 0, name);
    memcpy(in->linked, name, sizeof name);
    return segment;
}

static uint64_t add_file(struct inflation *in, const struct fs_ctx *ctx, uint64_t number)
{
    char name[DISK_NAME_MAX];
    struct fs_attr attr;
    bool created;
    snprintf(name, sizeof name, "absent-%" PRIu64, number);
    require(fs_create(&in->store->fs, ctx, FS_ROOT_INO, slice_str(name), S_IFREG | S_IRUSR, true, &attr, &created),
            name);
    return attr.ino;
}

static void add_piece(struct inflation *in, struct node_range range)
{
    const uint32_t pages = (range.n + BATCH_HEAD + RECORD_HEAD + PAGE_DATA - 1) / PAGE_DATA;
    if (!in->page || in->page + pages > SEGMENT_PAGES) {
        in->slot = add_segment(in)->slot;
        in->page = 1;
    }
    struct piece piece = {
        .off = range.off, .len = range.n, .seg = in->slot, .pos = in->page * PAGE_DATA + BATCH_HEAD + RECORD_HEAD};
    raft__place_put(in->log, &in->log->staged, range.index, &piece, 1, SEG_NONE);
    in->page += pages;
}

/* Assigns the band to `count` consecutive members, and lets them confirm it. */
static void settle(struct inflation *in, struct band *b, uint64_t from, unsigned count, unsigned k)
{
    struct band_members holders = {0};
    struct buf claim = {0};
    const uint64_t index = b->last + 1;
    for (unsigned i = 0; i < count; i++) band_add(&holders, 1 + (from + i) % MEMBERS);
    struct kv_op op = kv_op_band_code(b->first, b->last, &holders, k, index);
    kv__bands_exec(in->store, &op, index);
    band_claim_encode(&(struct band_claim){.last = b->last, .generation = index, .holding = BAND_COMPLETE}, &claim);
    for (unsigned i = 0; i < count; i++) {
        op = kv_op_band_confirm(holders.ids[i], buf_slice(&claim));
        kv__bands_exec(in->store, &op, index);
    }
    buf_free(&claim);
    check(kv__band_from(in->store->map, b->last, b) && band_settled(b) && b->kept_code.k == k);
}

static void add_share(struct inflation *in, uint64_t first, uint64_t last, uint64_t number)
{
    struct band b = {.first = kv__bands_open_first(in->store), .last = last};
    if (in->layout != LAYOUT_ALL) settle(in, &b, number, COPIES, 0);
    if (in->layout == LAYOUT_COLUMNS) {
        settle(in, &b, number, 1 + number % 2, 0); /* The keepers take the parity, so this varies the node's column. */
        settle(in, &b, number, MEMBERS, DATA_COLUMNS);
    }
    for (uint64_t index = first; index <= last; index++) {
        const struct stripe stripe = {{index, COMMAND_HEAD, EXTENT_BYTES}, b.kept_code.k};
        if (stripe.k)
            add_piece(in, stripe_column(stripe, (unsigned)band_kept_column(&b, 1)));
        else if (!b.keepers.n || band_has(&b.keepers, 1))
            add_piece(in, (struct node_range){index, 0, COMMAND_HEAD + EXTENT_BYTES});
    }
}

static void add_extents(struct inflation *in, uint64_t first_index, uint64_t count)
{
    static const uint8_t zeros[EXTENT_BYTES];
    struct fs_ctx ctx = {.now = in->store->wall};
    for (uint64_t done = 0; done < count; done += EXTENTS_PER_FILE) {
        const uint64_t number = done / EXTENTS_PER_FILE, ino = add_file(in, &ctx, number);
        const uint64_t first = first_index + done, extents = min_u64(count - done, EXTENTS_PER_FILE);
        for (uint64_t i = 0; i < extents; i++)
            require(fs_write(&in->store->fs, &ctx, ino, i * EXTENT_BYTES, false, slice_of(zeros, sizeof zeros),
                             (struct fs_loc){first + i, COMMAND_HEAD}, NULL, NULL),
                    "write");
        add_share(in, first, first + extents - 1, number);
    }
}

static void on_committed(void *arg, int err)
{
    struct inflation *in = arg;
    require(err, "the checkpoint");
    in->committed = true;
    io_loop_stop(in->loop);
}

static void write_block(struct inflation *in, struct log_ckpt *checkpoint, struct slice block)
{
    while (log_ckpt_write(checkpoint, block) == -EAGAIN) io_loop_run(in->loop);
}

static void write_checkpoint(struct inflation *in, struct log_ckpt *checkpoint)
{
    struct buf block = {0};
    void *snapshot = kv__snap_begin(in->store);
    log_ckpt_on_room(checkpoint, stop_loop, in->loop);
    write_block(in, checkpoint, buf_slice(&in->members));
    for (; kv__snap_next(snapshot, &block); buf_clear(&block)) write_block(in, checkpoint, buf_slice(&block));
    log_ckpt_commit(checkpoint, false, on_committed, in);
    while (!in->committed) io_loop_run(in->loop);
}

int main(int argc, char **argv)
{
    static struct inflation in;
    uint64_t extents, index, term;
    uint32_t blocks;
    if (argc == 5 && strcmp(argv[4], "copies") == 0) in.layout = LAYOUT_COPIES;
    if (argc == 5 && strcmp(argv[4], "columns") == 0) in.layout = LAYOUT_COLUMNS;
    if (argc != (in.layout == LAYOUT_ALL ? 4 : 5) || !parse_u64(argv[3], &extents) || extents == 0)
        return usage_error("inflate", "usage: inflate COPY DIRECTORY MIB [copies|columns]");
    in.loop = io_loop_new();
    in.store = kv__store_new(&(struct kv__store_cb){0});
    io_trace_fd(&in.trace, STDERR_FILENO, TRACE_ERROR);
    struct log *copy = open_log(&in, argv[1]);
    in.log = open_log(&in, argv[2]);
    in.directory = open(argv[2], O_RDONLY | O_CLOEXEC);
    require(log_ckpt_newest(copy, &index, &term, &blocks) ? 0 : -ENOENT, "the checkpoint");
    kv__restore_begin(in.store);
    require(log_ckpt_load(copy, load_block, &in), "the checkpoint");
    require(kv__restore_end(in.store, index), "the checkpoint");
    uint64_t first = log_last(copy) + 1;
    struct log_ckpt *checkpoint = log_ckpt_begin(in.log, first + extents, term, true);
    add_extents(&in, first, extents);
    write_checkpoint(&in, checkpoint);
    _exit(EXIT_OK); /* Freeing gigabytes would only take time. */
}
