/* sink.c - see sink.h. */
#include "admin/backup/archive/sink.h"

#include <fcntl.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#include <zstd.h>

#define BUFFER_BYTES     ((size_t)MIB)
#define PIPE_WRITE_BYTES ((size_t)64 * 1024) /* Smaller writes show that a slow reader is still reading. */
#define STALL_CHECK_NS   (100 * NS_PER_MS)

struct backup__sink {
    struct backup_cmd *cmd;
    struct buf filling;
    bool busy;
    _Atomic uint64_t written;
    /* The thread owns the remaining fields while `busy` is set. */
    int fd, err;
    bool regular, last;
    ZSTD_CCtx *zstd;
    struct buf writing, compressed;
};

/* ---- the thread ---- */

static int write_all(struct backup__sink *s, struct slice bytes)
{
    while (bytes.n) {
        ssize_t n = write(s->fd, bytes.p, s->regular ? bytes.n : min_u64(bytes.n, PIPE_WRITE_BYTES));
        if (n < 0 && errno != EAGAIN && errno != EINTR) return -errno;
        if (n < 0) {
            poll(&(struct pollfd){.fd = s->fd, .events = POLLOUT}, 1, -1);
            continue;
        }
        bytes = slice_sub(bytes, (size_t)n, bytes.n - (size_t)n);
        s->written += (uint64_t)n;
    }
    return 0;
}

static int write_compressed(struct backup__sink *s)
{
    ZSTD_inBuffer in = {.src = s->writing.p, .size = s->writing.n};
    buf_reserve(&s->compressed, BUFFER_BYTES);
    for (;;) {
        ZSTD_outBuffer out = {.dst = s->compressed.p, .size = s->compressed.cap};
        size_t unflushed = ZSTD_compressStream2(s->zstd, &out, &in, s->last ? ZSTD_e_end : ZSTD_e_continue);
        int err = ZSTD_isError(unflushed) ? -ENOMEM : write_all(s, slice_of(out.dst, out.pos));
        if (err || (s->last ? unflushed == 0 : in.pos == in.size)) return err;
    }
}

static void write_buffer(void *sink)
{
    struct backup__sink *s = sink;
    s->err = s->zstd ? write_compressed(s) : write_all(s, buf_slice(&s->writing));
    /* Starting the writeback now shortens the final fsync, which also reports any error. */
    if (s->regular) sync_file_range(s->fd, 0, 0, SYNC_FILE_RANGE_WRITE);
}

/* ---- the loop ---- */

static void buffer_written(void *sink)
{
    struct backup__sink *s = sink;
    s->busy = false;
    if (s->err) backup_fail(s->cmd, s->err, "cannot write the archive: %s", err_text(s->err));
    io_loop_stop(s->cmd->loop);
}

static int await_thread(struct backup__sink *s)
{
    struct backup_cmd *cmd = s->cmd;
    uint64_t seen = s->written, since = clock_now(io_clock(cmd->loop));
    while (s->busy && !cmd->err) {
        uint64_t now = clock_now(io_clock(cmd->loop)), written = s->written;
        if (written != seen) since = now;
        seen = written;
        if (cmd->archive.stall_ms && (now - since) / NS_PER_MS >= cmd->archive.stall_ms)
            return backup_fail(cmd, -ETIME, "the output has stalled; check its reader, or raise --stall-timeout");
        backup__run_for(cmd, STALL_CHECK_NS);
    }
    return cmd->err;
}

static void hand_over(struct backup__sink *s, bool last)
{
    if (await_thread(s)) return;
    struct buf spare = s->writing;
    s->writing = s->filling;
    s->filling = spare;
    buf_clear(&s->filling);
    s->last = last;
    s->busy = true;
    io_work(s->cmd->loop, write_buffer, buffer_written, s);
}

struct backup__sink *backup__sink_open(struct backup_cmd *cmd, int fd, bool compress)
{
    struct stat st;
    struct backup__sink *s = xcalloc(1, sizeof *s);
    s->cmd = cmd;
    s->fd = fd;
    s->regular = fstat(fd, &st) == 0 && S_ISREG(st.st_mode);
    if (compress) {
        s->zstd = ZSTD_createCCtx();
        check(s->zstd);
        ZSTD_CCtx_setParameter(s->zstd, ZSTD_c_checksumFlag, 1);
    }
    return s;
}

void backup__sink_flush(struct backup__sink *s) { hand_over(s, false); }

void backup__sink_write(struct backup__sink *s, struct slice bytes)
{
    while (bytes.n && !s->cmd->err) {
        size_t n = min_u64(bytes.n, BUFFER_BYTES - s->filling.n);
        buf_append(&s->filling, bytes.p, n);
        bytes = slice_sub(bytes, n, bytes.n - n);
        if (s->filling.n == BUFFER_BYTES) hand_over(s, false);
    }
}

void backup__sink_close(struct backup__sink *s)
{
    hand_over(s, true);
    await_thread(s);
    s->cmd->archive.stuck = s->busy;
    if (s->busy) return;
    ZSTD_freeCCtx(s->zstd);
    buf_free(&s->filling);
    buf_free(&s->writing);
    buf_free(&s->compressed);
    free(s);
}
