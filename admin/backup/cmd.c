/* cmd.c - see cmd.h. */
#include "admin/backup/cmd.h"
#include "kv/proto/kept.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/stat.h>

static void replace_controls(char *text)
{
    for (char *p = text; *p; p++)
        if (iscntrl((unsigned char)*p)) *p = '?';
}

int backup_fail(struct backup_cmd *cmd, int err, const char *format, ...)
{
    va_list args;
    if (cmd->err) return cmd->err;
    va_start(args, format);
    vsnprintf(cmd->message, sizeof cmd->message, format, args);
    va_end(args);
    replace_controls(cmd->message);
    if (cmd->loop) io_loop_stop(cmd->loop);
    cmd->err = err;
    return err;
}

void backup__warn(struct backup_cmd *cmd, const char *format, ...)
{
    char text[BACKUP_MESSAGE_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    replace_controls(text);
    cmd->warn(cmd, text);
}

void backup__warn_of_omitted(struct backup_cmd *cmd, struct buf *path)
{
    cmd->omitted++;
    backup__warn(cmd,
                 "the volume " PATH_FORMAT " is empty in this backup, because scheduled snapshots or standbys omit it",
                 path->n ? backup__text(path) : ".");
}

void backup__warn_of_unfinished(struct backup_cmd *cmd, struct buf *path)
{
    cmd->unfinished++;
    backup__warn(cmd, "the volume " PATH_FORMAT " is unfinished in this backup, and may lack files",
                 path->n ? backup__text(path) : ".");
}

void backup__note_copied(struct backup_cmd *cmd, const struct fs_attr *attr, struct slice within)
{
    if (cmd->copy.copied && S_ISREG(attr->mode) && attr->size)
        omap_put(cmd->copy.copied, slice_of(&attr->ino, sizeof attr->ino), within);
}

/* ---- requests ---- */

bool backup__predates(const struct backup_cmd *cmd, enum format_level level)
{
    return cmd->offline && cmd->offline->level < level;
}

static void send_request(struct kv_request *request)
{
    struct backup_cmd *cmd = request->waiter.arg;
    request->reply.status = cmd->err;
    if (cmd->err)
        request->done = true;
    else if (cmd->offline)
        request->call.priv = cmd->offline->start(cmd->offline, &request->call.op, &request->data);
    else
        kv_call_patiently(cmd->kv, &request->call, cmd->timeout_ms);
}

static int await_reply(struct kv_request *request)
{
    struct backup_cmd *cmd = request->waiter.arg;
    if (cmd->offline && !request->done) {
        cmd->offline->finish(request->call.priv, &request->reply, &request->data);
        request->done = true;
        if (cmd->err) request->reply.status = -ECANCELED;
    }
    while (!request->done && !cmd->err) io_loop_run(cmd->loop);
    if (!request->done) kv_cancel(cmd->kv, &request->call);
    return request->done ? request->reply.status : cmd->err;
}

static void wake(void *cmd) { io_loop_stop(((struct backup_cmd *)cmd)->loop); }

struct kv_waiter backup__waiter(struct backup_cmd *cmd)
{
    return (struct kv_waiter){cmd->kv, .arg = cmd, .wait = await_reply, .wake = wake, .send = send_request};
}

int backup__ask(struct backup_cmd *cmd, const struct kv_op *op, struct kv_reply *reply, struct buf *data)
{
    buf_clear(data);
    return kv_ask(backup__waiter(cmd), op, reply, data);
}

int backup__call(struct backup_cmd *cmd, const struct kv_op *op, struct kv_reply *reply)
{
    return kv_ask(backup__waiter(cmd), op, reply, NULL);
}

int backup__get_xattr(struct backup_cmd *cmd, uint64_t ino, const char *name, struct buf *value)
{
    return backup__ask(cmd, &(struct kv_op){.code = KV_GETXATTR, .ino = ino, .name = slice_str(name)}, NULL, value);
}

int backup__statfs(struct backup_cmd *cmd, uint64_t dir, struct kv_statfs *out)
{
    SCOPED_BUF data = {0};
    const int err = backup__ask(cmd, &(struct kv_op){.code = KV_VOLUME_STATFS, .ino = dir}, NULL, &data);
    return err ? err : kv_statfs_decode(buf_slice(&data), out);
}

/* The scan explains a path that the identity may not read. */
int backup__list_kept_pages(struct backup_cmd *cmd, struct slice path, struct buf *out)
{
    int err = kv_kept_list(backup__waiter(cmd), path, out);
    if (err && err != -EACCES) backup_fail(cmd, err, "cannot list the files that have kept pages: %s", err_text(err));
    return cmd->err;
}

static void stop_loop(struct timer *timer) { io_loop_stop(timer->arg); }

void backup__run_for(struct backup_cmd *cmd, uint64_t ns)
{
    struct clock *clock = io_clock(cmd->loop);
    struct timer timer = {.fire = stop_loop, .arg = cmd->loop};
    clock_arm(clock, &timer, ns ? clock_now(clock) + ns : 0);
    io_loop_run(cmd->loop);
    clock_disarm(clock, &timer);
}

/* ---- paths ---- */

const char *backup__text(struct buf *text)
{
    put_u8(text, 0);
    text->n--;
    return (const char *)text->p;
}

struct buf backup__joined(struct slice dir, struct slice below)
{
    struct buf path = {0};
    put_bytes(&path, dir);
    if (dir.n && below.n) put_u8(&path, '/');
    put_bytes(&path, below);
    return path;
}

void backup__put_absolute(struct buf *out, struct slice dir, struct slice below)
{
    SCOPED_BUF path = backup__joined(dir, below);
    put_u8(out, '/');
    put_bytes(out, buf_slice(&path));
}

struct backup__path_key backup__key_of(struct slice path)
{
    if (!path.n) path = slice_str("");
    return (struct backup__path_key){{hash64(0, path.p, path.n), hash64(1, path.p, path.n)}};
}

void backup__paths_put(struct omap *map, struct slice path, struct slice value)
{
    const struct backup__path_key key = backup__key_of(path);
    omap_put(map, slice_of(&key, sizeof key), value);
}

bool backup__paths_get(const struct omap *map, struct slice path, struct slice *value)
{
    const struct backup__path_key key = backup__key_of(path);
    return omap_get(map, slice_of(&key, sizeof key), value);
}

void backup__paths_remove(struct omap *map, struct slice path)
{
    const struct backup__path_key key = backup__key_of(path);
    omap_del(map, slice_of(&key, sizeof key));
}

int backup__walk(struct backup_cmd *cmd, struct slice path, enum kv_path_mode mode, struct fs_attr *at)
{
    return kv_path_walk(backup__waiter(cmd), path, mode, at);
}

int backup__path_argument(struct backup_cmd *cmd, const char *dir, struct buf *out)
{
    if (kv_path_normalize(dir, out)) return cmd->err;
    return backup_fail(cmd, -EINVAL, PATH_FORMAT " contains '..'; give the path from the root of the cluster", dir);
}
