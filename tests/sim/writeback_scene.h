/* writeback_scene.h - a write-back mount with one committed file, for the tests that interrupt it. */
#ifndef QFS_TESTS_SIM_WRITEBACK_SCENE_H
#define QFS_TESTS_SIM_WRITEBACK_SCENE_H

#include "tests/sim/cache_rig.h"

#include <sys/stat.h>

#include "kv/store/leases/interrupted.h"

#define ROOMY (64ULL * MIB)
#define SYNC  ((struct kv_op){0})

/* Mount A has committed "synced" to d/f. */
struct scene {
    struct rig r;
    uint64_t dir, file;
};

static inline struct kv_op named(enum kv_code code, uint64_t dir, const char *name)
{
    return (struct kv_op){.code = code, .ino = dir, .name = slice_str(name), .len = MIB};
}

static inline void locally(struct party *p, struct kv_op op)
{
    assert_int_equal(rig_call(p, op), 0);
    assert_int_equal(p->took_ns, 0);
}

static inline void append_locally(struct party *p, uint64_t ino, const char *text)
{
    locally(p, (struct kv_op){.code = KV_WRITE, .ino = ino, .flags = 1, .data = slice_str(text)});
}

static inline uint64_t create_locally(struct scene *s, const char *name, uint32_t uid, const char *text)
{
    struct kv_op op = named(KV_CREATE, s->dir, name);
    op.uid = uid;
    op.mode = ACCESSPERMS;
    locally(&s->r.a, op);
    uint64_t ino = s->r.a.reply.attr.ino;
    append_locally(&s->r.a, ino, text);
    return ino;
}

static inline void start(struct scene *s)
{
    rig_start(&s->r, true, ROOMY);
    s->dir = rig_make(&s->r.a, FS_ROOT_INO, "d", S_IFDIR);
    s->file = rig_make(&s->r.a, s->dir, "f", S_IFREG);
    rig_append(&s->r.a, s->file, "synced");
    assert_int_equal(rig_call(&s->r.a, SYNC), 0);
}

static inline struct omap *leader_map(const struct rig *r)
{
    return kv_server_map(r->cluster->servers[sim_leader(r->cluster)].kv);
}

static inline void cut(struct party *p, bool outgoing, bool incoming)
{
    for (unsigned i = 0; i < p->cluster->opt.n; i++) {
        sim_cut(p->cluster->net, p->proc, i, outgoing);
        sim_cut(p->cluster->net, i, p->proc, incoming);
    }
}

static inline void assert_counts(struct scene *s, uint64_t late, uint64_t rescued_files)
{
    struct cache_stats stats = cache_stats(s->r.a.cache);
    struct kv__writeback_totals totals = kv__writeback_totals(leader_map(&s->r));
    assert_int_equal(stats.late_changes, late);
    assert_int_equal(totals.late_changes, late);
    assert_int_equal(stats.rescued_files, rescued_files);
    assert_int_equal(totals.rescued_files, rescued_files);
    assert_int_equal(totals.rescued_changes, stats.rescued_changes);
    assert_int_equal(stats.uncommitted_bytes, 0);
}

#endif
