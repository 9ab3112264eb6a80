/* cache_rig.c - see cache_rig.h. */
#include "tests/sim/cache_rig.h"
#include "sim/codec.h"

#include <stdlib.h>

unsigned rig_blocks, rig_block_allocations;
const struct sim_disk_config *rig_disks;

static void *block_alloc(size_t bytes)
{
    rig_blocks++;
    rig_block_allocations++;
    return xmalloc(bytes);
}

static void block_free(void *block, size_t bytes)
{
    rig_blocks--;
    free(block);
}

static const struct cache_allocator allocator = {block_alloc, block_free};

static bool on_invalidate(void *arg, uint64_t ino) { return !((struct party *)arg)->keeps_attributes; }
static struct loans_probe on_probe(void *arg, int32_t thread) { return (struct loans_probe){.idle = true}; }
static bool on_expire(void *arg, uint64_t dir, struct slice names, uint64_t ticket) { return false; }
static void on_lost(void *arg, uint64_t ino) { ((struct party *)arg)->lost_inodes++; }
static void on_shrunk(void *arg) { ((struct party *)arg)->shrinks++; }
static bool lacks_memory(void *arg) { return ((struct party *)arg)->lacks_memory; }

static uint64_t on_marked(void *arg, const struct cache_mark *mark)
{
    struct party *p = arg;
    buf_append(&p->marks, mark, sizeof *mark);
    return p->marks.n / sizeof *mark;
}

static void on_unmarked(void *arg, uint64_t id)
{
    struct cache_mark *mark = (struct cache_mark *)((struct party *)arg)->marks.p + id - 1;
    assert_int_not_equal(mark->ino, UINT64_MAX);
    mark->ino = UINT64_MAX;
}

void rig_pass_marks(const struct party *from, struct party *to)
{
    const struct cache_mark *marks = (const struct cache_mark *)from->marks.p;
    for (size_t i = 0; i < from->marks.n / sizeof *marks; i++)
        if (marks[i].ino != UINT64_MAX) cache_mark(to->cache, marks[i], 0);
}

static void join(struct party *p, struct sim_cluster *c, unsigned number, struct cache_config config, bool mount)
{
    const char *addrs[] = {c->servers[0].addr, c->servers[1].addr, c->servers[2].addr};
    struct kv_client_config client = {.addrs = addrs, .naddrs = 3, .mount = mount, .seed = number};
    client.compress = sim_compress;
    if (config.writeback) client.mount_mode = KV_MOUNT | KV_MOUNT_WRITEBACK;
    *p = (struct party){.cluster = c, .proc = SIM_CLIENT_PROC + number};
    config.hooks = (struct cache_hooks){.arg = p, .invalidate = on_invalidate, .lost = on_lost, .shrunk = on_shrunk};
    config.hooks.lacks_memory = lacks_memory;
    config.hooks.probe = on_probe;
    config.hooks.expire = on_expire;
    config.hooks.marked = on_marked;
    config.hooks.unmarked = on_unmarked;
    config.blocks = &allocator;
    p->client = kv_client_new(sim_net_door(c->net, p->proc), sim_clock(c->world, p->proc), &client);
    p->cache = cache_new(sim_clock(c->world, p->proc), p->client, &config);
    for (unsigned i = 0; i < 2; i++) assert_int_equal(rig_call(p, (struct kv_op){.code = KV_RELEASE}), 0);
}

static void start_cluster(struct rig *rig, enum format_level level)
{
    struct sim_options options;
    rig_block_allocations = 0;
    sim_options_default(&options, 1);
    options.node.level = level;
    options.node.log.segment_bytes = MIB;
    options.node.checkpoint_bytes = 4ULL * MIB;
    if (rig_disks) {
        options.disk = *rig_disks;
        options.node.log.segment_bytes = 16 * MIB;
        options.node.log.cache_bytes = 16ULL * MIB;
        options.node.checkpoint_bytes = 64ULL * MIB;
    }
    rig->cluster = sim_cluster_new(&options);
    sim_start_all(rig->cluster);
}

static void start(struct rig *rig, struct cache_config a, bool b_writes_back)
{
    start_cluster(rig, LEVEL_NEWEST);
    join(&rig->a, rig->cluster, 0, a, a.bytes > 0);
    join(&rig->b, rig->cluster, 1, (struct cache_config){.bytes = 64ULL * MIB, .writeback = b_writes_back}, true);
    join(&rig->kv, rig->cluster, 2, (struct cache_config){0}, false);
}

void rig_start_mounts(struct rig *rig, struct cache_config a, struct cache_config b, enum format_level level)
{
    start_cluster(rig, level);
    join(&rig->a, rig->cluster, 0, a, true);
    join(&rig->b, rig->cluster, 1, b, true);
    join(&rig->kv, rig->cluster, 2, (struct cache_config){0}, false);
}

void rig_start(struct rig *rig, bool writeback, uint64_t cache_bytes)
{
    start(rig, (struct cache_config){.bytes = cache_bytes, .writeback = writeback}, false);
}

void rig_start_writers(struct rig *rig)
{
    start(rig, (struct cache_config){.bytes = 64ULL * MIB, .writeback = true}, true);
}

static void leave(struct party *p)
{
    sim_kill(p->cluster->world, p->proc);
    cache_free(p->cache);
    kv_client_free(p->client);
    buf_free(&p->data);
    buf_free(&p->marks);
}

void rig_stop(struct rig *rig)
{
    leave(&rig->a);
    leave(&rig->b);
    leave(&rig->kv);
    sim_cluster_free(rig->cluster);
    assert_int_equal(rig_blocks, 0);
}

void rig_pause(struct party *p, bool paused) { sim_pause(p->cluster->world, p->proc, paused); }

void rig_leave_free(struct rig *rig, uint64_t bytes)
{
    for (unsigned i = 0; i < rig->cluster->opt.n; i++) {
        struct sim_disk *disk = rig->cluster->servers[i].disk;
        sim_disk_capacity(disk, sim_disk_used(disk) + bytes);
    }
}

static void on_done(struct kv_call *call, const struct kv_reply *reply)
{
    struct party *p = call->arg;
    p->busy = false;
    p->took_ns = sim_now(p->cluster->world) - p->started;
    p->reply = *reply;
    p->attributes_lent = p->keeps_attributes && cache_lend_attr(p->cache, &reply->attr);
    p->name_lent_ns = 0;
    if (p->borrows_names && call->op.code == KV_LOOKUP) {
        const struct loans_name at = {call->op.ino, call->op.name};
        p->name_lent_ns = cache_lend_name(p->cache, at, reply->status < 0 ? NULL : &reply->attr, 1);
    }
    buf_clear(&p->data);
    put_bytes(&p->data, reply->data);
    put_u8(&p->data, 0);
    p->reply.data.p = p->data.p;
}

void rig_begin(struct party *p, struct kv_op op)
{
    p->busy = true;
    p->started = sim_now(p->cluster->world);
    p->call = (struct kv_call){.op = op, .done = on_done, .arg = p};
    (op.code ? cache_call : cache_sync)(p->cache, &p->call);
}

static bool is_idle(void *arg) { return !((struct party *)arg)->busy; }

int rig_finish(struct party *p)
{
    assert_true(sim_wait(p->cluster, is_idle, p, 30000));
    return p->reply.status;
}

int rig_call(struct party *p, struct kv_op op)
{
    rig_begin(p, op);
    return rig_finish(p);
}

static const char *succeed(struct party *p, struct kv_op op)
{
    assert_int_equal(rig_call(p, op), 0);
    return (const char *)p->data.p;
}

uint64_t rig_make(struct party *p, uint64_t dir, const char *name, uint32_t type)
{
    succeed(p, (struct kv_op){.code = KV_MKNOD, .ino = dir, .name = slice_str(name), .mode = type});
    return p->reply.attr.ino;
}

void rig_append(struct party *p, uint64_t ino, const char *text)
{
    succeed(p, (struct kv_op){.code = KV_WRITE, .ino = ino, .flags = 1, .data = slice_str(text)});
}

const char *rig_read(struct party *p, uint64_t ino)
{
    return succeed(p, (struct kv_op){.code = KV_READ, .ino = ino, .len = KIB});
}

void rig_put(struct party *p, const char *key, const char *value)
{
    succeed(p, (struct kv_op){.code = KV_PUT, .name = slice_str(key), .data = slice_str(value)});
}

const char *rig_get(struct party *p, const char *key)
{
    return succeed(p, (struct kv_op){.code = KV_GET, .name = slice_str(key)});
}

uint64_t rig_warm(struct party *p, uint64_t dir, const char *name)
{
    for (unsigned i = 0; i < 3; i++) {
        sim_sleep(p->cluster, 20);
        succeed(p, (struct kv_op){.code = KV_LOOKUP, .ino = dir, .name = slice_str(name)});
    }
    assert_int_equal(p->took_ns, 0);
    return p->reply.attr.ino;
}
