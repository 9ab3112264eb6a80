/* member_file.c - see member_file.h. */
#include "daemon/member_file.h"

#include <stdlib.h>

#include "admin/client/host/machine.h"
#include "util/file.h"

#define CHECK_NS NS_PER_S

struct member_file {
    const char *path;
    struct node *node;
    struct clock *clock;
    const struct trace *trace;
    struct timer timer;
    struct buf written;
    int err; /* of the last write */
};

static bool has_leader(struct node *node)
{
    struct node_status status;
    node_status(node, &status);
    return status.raft.leader != 0;
}

/* Without a leader, the node may have older addresses than those that `quorumfs address` has stored. */
static void update(struct member_file *f)
{
    struct raft_member members[RAFT_PEERS_MAX];
    struct buf text = {0};
    uint32_t n = node_members(f->node, members);
    machine_format_members(&text, members, n);
    if (n && !slice_eq(buf_slice(&text), buf_slice(&f->written)) && has_leader(f->node)) {
        int err = file_replace(f->path, buf_slice(&text), 0644);
        if (err && err != f->err) trace_warn(f->trace, "cannot store the members in %s: %s", f->path, err_text(err));
        f->err = err;
        buf_clear(&f->written);
        if (!err) put_bytes(&f->written, buf_slice(&text));
    }
    buf_free(&text);
}

static void on_timer(struct timer *t)
{
    struct member_file *f = t->arg;
    update(f);
    clock_arm(f->clock, t, clock_now(f->clock) + CHECK_NS);
}

struct member_file *member_file_start(const char *path, struct node *node, struct clock *clock,
                                      const struct trace *trace)
{
    struct member_file *f = xmalloc(sizeof *f);
    *f = (struct member_file){path, node, clock, trace, .timer = {.fire = on_timer, .arg = f}};
    on_timer(&f->timer);
    return f;
}

void member_file_stop(struct member_file *file)
{
    if (!file) return;
    clock_disarm(file->clock, &file->timer);
    buf_free(&file->written);
    free(file);
}
