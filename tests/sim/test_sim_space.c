/* test_sim_space.c - disks that are full or too small, of one server, two or all, and lines that are slow or break: what does
 * not fit is refused, deletions go on, and who lags catches up. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "kv/server/server.h"
#include "raft/core/core_priv.h"
#include "raft/data/data_priv.h"
#include "raft/node/node_priv.h"
#include "sim/scene.h"
#include "sim/swarm.h"

/* A follower's disk is smaller than those of the others, and full. When enough has been deleted it is a replica again. (Its own
 * checkpoint waited for entries that waited for space, and kept it from taking a snapshot.) */
static void small_disk(uint64_t seed)
{
    static uint8_t bytes[300000];
    char key[16];
    struct sim_options o = scene_short_log(seed, "small disk", 3, 3);
    struct sim_cluster *c = scene_with_values(&o, bytes, sizeof bytes);
    unsigned l = (unsigned)sim_leader(c);
    struct sim_server *s = &c->servers[(l + 1 + seed % 2) % 3];
    sim_disk_capacity(s->disk, 8 * MIB);
    for (unsigned i = 0; i < 60; i++) {
        snprintf(key, sizeof key, "m%u", i);
        scene_put(c, key, bytes, sizeof bytes);
        sim_sleep(c, 20);
    }
    sim_sleep(c, 40000);
    if (scene_caught_up(s)) sim_fail(c, "its disk is not full");
    for (unsigned i = 0; i < 60; i++) {
        snprintf(key, sizeof key, "m%u", i);
        struct kv_op op = {.code = KV_DELETE, .name = slice_str(key)};
        if (scene_ask(c, &op)) sim_fail(c, "delete");
    }
    if (!sim_wait(c, scene_caught_up, s, 60000)) sim_fail(c, "server %u stays behind", s->at + 1);
    sim_cluster_free(c);
}

static void test_small_disk(void **state) { sim_seeds(1, 6, small_disk); }

static uint64_t written(const struct sim_server *s)
{
    struct log_stats st;
    log_stats(s->node->log, &st);
    return st.bytes_written;
}

static bool says_that_it_lacks_space(const struct sim_server *s)
{
    struct buf text = {0};
    kv_server_status(s->kv, &text);
    buf_append(&text, "", 1);
    const char *at = strstr((const char *)text.p, "\nsnapshot_lacks_bytes ");
    bool lacks = at && at[strlen("\nsnapshot_lacks_bytes ")] != '0';
    buf_free(&text);
    return lacks;
}

/* A follower has got a new disk, which is too small for what there is. It does not pull what fits over and over, and is a replica
 * once enough has been deleted, though that makes so little log that the leader needs no new checkpoint. (It filled its disk
 * ten times a minute.) */
static void too_small(uint64_t seed)
{
    static uint8_t bytes[300000];
    char key[16];
    struct sim_options o = scene_short_log(seed, "too small", 3, 3);
    o.node.checkpoint_bytes = 4 * MIB;
    struct sim_cluster *c = scene_with_values(&o, bytes, sizeof bytes);
    struct sim_server *s = &c->servers[((unsigned)sim_leader(c) + 1 + seed % 2) % 3];
    for (unsigned i = 0; i < 60; i++) {
        snprintf(key, sizeof key, "m%u", i);
        scene_put(c, key, bytes, sizeof bytes);
    }
    sim_server_end(c, s->at, SIM_KILLED);
    sim_server_wipe(c, s->at);
    sim_disk_capacity(s->disk, 8 * MIB);
    sim_server_start(c, s->at);
    sim_sleep(c, 600000);
    uint64_t kib = written(s) / KIB;
    if (kib > 16 * 1024) sim_fail(c, "%llu KiB are written in vain", (unsigned long long)kib);
    if (!says_that_it_lacks_space(s)) sim_fail(c, "its status does not say what it lacks");
    for (unsigned i = 0; i < 50; i++) {
        snprintf(key, sizeof key, "m%u", i);
        struct kv_op op = {.code = KV_DELETE, .name = slice_str(key)};
        if (scene_ask(c, &op)) sim_fail(c, "delete");
    }
    if (!sim_wait(c, scene_caught_up, s, 150000)) sim_fail(c, "server %u stays behind", s->at + 1);
    if (says_that_it_lacks_space(s)) sim_fail(c, "its status says that it still lacks space");
    sim_cluster_free(c);
}

static void test_too_small(void **state) { sim_seeds(1, 6, too_small); }

static int put_or_not(struct sim_cluster *c, const char *key, const uint8_t *bytes, uint32_t n)
{
    struct kv_op op = {.code = KV_PUT, .name = slice_str(key), .data = slice_of(bytes, n)};
    return scene_ask(c, &op);
}

/* Both followers have smaller disks than the leader. When these are full, writes are refused, and deleting makes room. (The
 * leader knew of its own disk only, so all that came waited, deletions, too.) */
static void small_disks(uint64_t seed)
{
    static uint8_t bytes[300000];
    char key[16];
    struct sim_options o = scene_short_log(seed, "small disks", 3, 3);
    struct sim_cluster *c = scene_with_values(&o, bytes, sizeof bytes);
    unsigned l = (unsigned)sim_leader(c), n = 0;
    int status = 0;
    for (unsigned i = 0; i < 3; i++)
        if (i != l) sim_disk_capacity(c->servers[i].disk, (8 + i) * MIB);
    for (; n < 100 && !status; n++) {
        snprintf(key, sizeof key, "m%u", n);
        status = put_or_not(c, key, bytes, sizeof bytes);
    }
    if (status != -ENOSPC) sim_fail(c, "value %u: %s", n, err_text(status));
    for (unsigned i = 0; i + 1 < n; i++) {
        snprintf(key, sizeof key, "m%u", i);
        struct kv_op op = {.code = KV_DELETE, .name = slice_str(key)};
        if (scene_ask(c, &op)) sim_fail(c, "delete");
    }
    for (unsigned i = 0; i < 60 && status == -ENOSPC; i++) {
        sim_sleep(c, 1000);
        status = put_or_not(c, "m", bytes, sizeof bytes);
    }
    if (status) sim_fail(c, "there is room again, but: %s", err_text(status));
    sim_cluster_free(c);
}

static void test_small_disks(void **state) { sim_seeds(1, 6, small_disks); }

static bool reports(const struct sim_server *s, const char *line)
{
    struct buf text = {0};
    kv_server_status(s->kv, &text);
    put_u8(&text, 0);
    bool found = strstr((const char *)text.p, line);
    buf_free(&text);
    return found;
}

/* The leader's disk fills while a client writes, or while the cluster is idle. It hands over, so no write is refused. When the
 * next leader's disk fills too, no majority has space, and the leadership stays where it is. */
static void full_leader(uint64_t seed)
{
    static uint8_t bytes[300000];
    char key[16];
    struct sim_options o = scene_short_log(seed, "full leader", 3, 3);
    struct sim_cluster *c = scene_with_values(&o, bytes, sizeof bytes);
    struct sim_server *first = &c->servers[sim_leader(c)];
    bool idle = seed % 2;
    sim_disk_capacity(first->disk, idle ? sim_disk_used(first->disk) : 8 * MIB);
    sim_sleep(c, 3000);
    if (idle && (&c->servers[sim_leader(c)] == first || !reports(first, "\ndisk_full 1"))) sim_fail(c, "the full node still leads");
    for (unsigned i = 0; i < 60; i++) {
        snprintf(key, sizeof key, "m%u", i);
        int status = put_or_not(c, key, bytes, sizeof bytes);
        if (status) sim_fail(c, "value %u: %s", i, err_text(status));
    }
    struct sim_server *second = &c->servers[sim_leader(c)];
    uint64_t term = second->node->term;
    if (second == first) sim_fail(c, "the leader's disk did not fill");
    for (unsigned i = 0; i < 30; i++, sim_sleep(c, 1000)) /* It also loses what compaction frees. */
        sim_disk_capacity(second->disk, sim_disk_used(second->disk));
    if (put_or_not(c, "more", bytes, 1000) != -ENOSPC) sim_fail(c, "a write was not refused");
    if (second->node->term != term) sim_fail(c, "the leadership moved although no majority has space");
    sim_cluster_free(c);
}

static void test_full_leader(void **state) { sim_seeds(1, 8, full_leader); }

/* One voter is too full to store entries and another one stops. Both remaining nodes and a client report why nothing commits. */
static void full_and_down(uint64_t seed)
{
    static uint8_t bytes[300000];
    char key[16];
    struct sim_options o = scene_short_log(seed, "full and down", 3, 3);
    static struct series s;
    char why[KV_EXPLANATION_MAX];
    struct sim_cluster *c = sim_cluster_new(&o);
    series_begin(c, &s);
    series_run(c, &s, KV_PUT, slice_of(bytes, 100), 3, 1);
    unsigned l = (unsigned)sim_leader(c);
    struct sim_server *full = &c->servers[(l + 1) % 3], *sound = &c->servers[(l + 2) % 3];
    c->servers[l].node->core->config.room_step = UINT64_MAX - 1; /* Like 0.7.0, it sends file data to a full follower. */
    sim_disk_capacity(full->disk, 8 * MIB);
    for (unsigned i = 0; i < 60; i++) {
        snprintf(key, sizeof key, "m%u", i);
        scene_put(c, key, bytes, sizeof bytes);
    }
    sim_sleep(c, 10000);
    if (!reports(full, "\nlog_blocked 1") && !says_that_it_lacks_space(full)) sim_fail(c, "the full node does not say so");
    if (reports(&c->servers[l], "\ncommit_stalled 1") || reports(sound, "\nlog_blocked 1")) sim_fail(c, "a sound node complains");
    sim_server_end(c, l, SIM_KILLED);
    sim_sleep(c, 10000);
    const struct sim_server *next = reports(full, "\nrole leader") ? full : sound;
    if (!reports(next, "\ncommit_stalled 1")) sim_fail(c, "the new leader does not say that it cannot commit");
    int status = 1;
    struct kv_call call = {.op = {.code = KV_PUT, .name = slice_str("waits")}, .done = scene_call_done, .arg = &status};
    kv_call(s.kv, &call);
    sim_sleep(c, 20000);
    const char *reason = kv_client_waiting(s.kv, why);
    if (!reason || !strstr(reason, "the leader does not complete")) sim_fail(c, "the client says: %s", reason ? reason : "nothing");
    if (status != (next == full ? -ENOSPC : 1)) sim_fail(c, "the write has ended with %d", status);
    sim_server_start(c, l);
    if (next == full) { /* It has refused the write at once, and must hand over now. */
        sim_sleep(c, 5000);
        status = 1;
        kv_call(s.kv, &call);
    }
    if (!sim_wait(c, scene_answered, &status, 60000) || status) sim_fail(c, "the write did not complete");
    if (kv_client_waiting(s.kv, why)) sim_fail(c, "the client still says: %s", why);
    if (reports(next, "\ncommit_stalled 1")) sim_fail(c, "it still says so");
    series_end(c, &s);
    sim_cluster_free(c);
}

static void test_full_and_down(void **state) { sim_seeds(1, 4, full_and_down); }

/* There is so much room left on each, and values are put until they are refused. */
static void fill_disks(struct sim_cluster *c, uint64_t room, struct slice value)
{
    int status = 0;
    for (unsigned i = 0; i < c->opt.n; i++) sim_disk_capacity(c->servers[i].disk, sim_disk_used(c->servers[i].disk) + room);
    for (unsigned i = 0; i < 400 && !status; i++) {
        char key[16];
        snprintf(key, sizeof key, "m%u", i);
        status = put_or_not(c, key, value.p, (uint32_t)value.n);
    }
    if (status != -ENOSPC) sim_fail(c, "put: %s", err_text(status));
}

/* On a full disk a lone client goes on writing, and is refused, or deletes: each entry takes a page, and the checkpoint that
 * lets them go needs space for a large state. (It came 30 s later, when nothing was left for it, and nothing could be done
 * any more.) */
static void refused_for_long(uint64_t seed)
{
    static uint8_t bytes[300000];
    static struct series s;
    struct sim_options o = scene_options(seed, "refused for long");
    o.n = seed % 2 ? 1 : 3;
    struct sim_cluster *c = sim_cluster_new(&o);
    series_begin(c, &s);
    series_run(c, &s, KV_PUT, slice_of(bytes, 100), 6000, 64);
    fill_disks(c, 8 * MIB, slice_of(bytes, sizeof bytes));
    series_run(c, &s, KV_PUT, slice_of(bytes, sizeof bytes), 4000, 1);
    if (s.refused < 2000) sim_fail(c, "only %u are refused", s.refused);
    series_run(c, &s, KV_DELETE, (struct slice){0}, 6000, 1);
    if (s.refused) sim_fail(c, "%u deletions are refused", s.refused);
    series_end(c, &s);
    sim_cluster_free(c);
}

static void test_refused_for_long(void **state) { sim_seeds(1, 4, refused_for_long); }

/* The same while an emptied server is refilled, which takes long: it has blocks of large values to pull over a thin line. */
static void refused_while_refilling(uint64_t seed)
{
    static uint8_t bytes[300000];
    static struct series s;
    struct sim_options o = scene_options(seed, "refused while refilling");
    struct sim_cluster *c = sim_cluster_new(&o);
    series_begin(c, &s);
    series_run(c, &s, KV_PUT, slice_of(bytes, 100), 6000, 64);
    fill_disks(c, 60 * MIB, slice_of(bytes, sizeof bytes));
    unsigned l = (unsigned)sim_leader(c);
    sim_net_config(c->net)->bytes_per_s = 256 * KIB;
    scene_wipe(c, (l + 1) % 3);
    sim_sleep(c, 10000);
    /* A put that only lacks the space of the value that it replaces can wait for the next checkpoint. */
    for (unsigned puts = 0; puts < 6000 && sim_ms(c) < 120000; puts += 100) series_run(c, &s, KV_PUT, slice_of(bytes, 100), 100, 1);
    series_run(c, &s, KV_DELETE, (struct slice){0}, 6000, 1);
    if (s.refused) sim_fail(c, "%u deletions are refused", s.refused);
    series_end(c, &s);
    sim_cluster_free(c);
}

/* Many small values fill the disks, so the state is much larger than at the last checkpoint, and clients that are refused go on
 * trying while the next one is written: deleting works all the same. (What was kept for that checkpoint was too little, and
 * the log took it, too. Nothing could be done any more.) */
static void filled_by_small(uint64_t seed)
{
    static uint8_t bytes[250];
    static struct series s;
    struct sim_options o = scene_options(seed, "filled by small values");
    o.n = seed % 2 ? 1 : 3;
    o.node.checkpoint_bytes = 4 * MIB;
    o.node.log.trail_bytes = o.node.log.segment_bytes = MIB;
    struct sim_cluster *c = sim_cluster_new(&o);
    series_begin(c, &s);
    for (unsigned i = 0; i < o.n; i++) sim_disk_capacity(c->servers[i].disk, 24 * MIB);
    series_run(c, &s, KV_PUT, slice_of(bytes, sizeof bytes), 100000, 64);
    if (s.refused < 20000) sim_fail(c, "only %u are refused", s.refused);
    series_run(c, &s, KV_DELETE, (struct slice){0}, 10000, 1);
    if (s.refused) sim_fail(c, "%u deletions are refused", s.refused);
    series_run(c, &s, KV_DELETE, (struct slice){0}, 100000, 64);
    if (s.refused) sim_fail(c, "%u of many deletions are refused", s.refused);
    sim_sleep(c, 60000);
    series_run(c, &s, KV_PUT, slice_of(bytes, sizeof bytes), 5000, 64);
    if (s.refused) sim_fail(c, "%u puts on an empty disk are refused", s.refused);
    series_end(c, &s);
    sim_cluster_free(c);
}

static void test_filled_by_small(void **state) { sim_seeds(1, 2, filled_by_small); }

/* Values of two lengths fill disks that are small or slow, and clients that are refused go on trying for long: deleting works all the
 * same, and what was deleted makes room. (Blocks that were on their way to the disk counted as written, and the log took their
 * space; compaction took the next checkpoint's, as did new spare segments and the log between two of them. Nothing could be
 * done any more.) */
static void full_for_long(uint64_t seed)
{
    static const struct full_case {
        unsigned n, segment, checkpoint, disk, width, first, second; /* in KiB; the values' lengths in bytes */
    } all[] = {{1, 256, 512, 12288, 4, 1000, 100000},
               {1, 256, 768, 8192, 64, 800, 800},
               {1, 256, 1280, 8192, 64, 4000, 0},
               {3, 256, 768, 8192, 64, 1000, 1000}};
    const struct full_case *x = &all[seed % 4];
    static uint8_t bytes[100000];
    static struct series s;
    struct sim_options o = scene_options(seed, "full for long");
    o.n = x->n;
    o.disk.mib_ns = (seed % 4 == 1 || seed % 4 == 2 ? 10 : 20) * NS_PER_MS;
    o.node.log.segment_bytes = x->segment * KIB;
    o.node.log.spare_segments = 2;
    o.node.log.trail_bytes = o.node.checkpoint_bytes = x->checkpoint * KIB;
    struct sim_cluster *c = sim_cluster_new(&o);
    series_begin(c, &s);
    for (unsigned i = 0; i < o.n; i++) sim_disk_capacity(c->servers[i].disk, x->disk * KIB);
    series_run(c, &s, KV_PUT, slice_of(bytes, x->first), 25000, x->width);
    series_run(c, &s, KV_PUT, slice_of(bytes, x->second), 10000, x->width);
    if (s.refused < 1000) sim_fail(c, "only %u are refused", s.refused);
    series_run(c, &s, KV_DELETE, (struct slice){0}, 25000, x->width);
    if (s.refused) sim_fail(c, "%u deletions are refused", s.refused);
    sim_sleep(c, 60000);
    series_run(c, &s, KV_PUT, slice_of(bytes, 1000), x->disk / 10, x->width);
    if (s.refused) sim_fail(c, "%u puts on an empty disk are refused", s.refused);
    series_end(c, &s);
    sim_cluster_free(c);
}

static void test_full_for_long(void **state) { sim_seeds(1, 16, full_for_long); }
static void test_refused_while_refilling(void **state) { sim_seeds(1, 2, refused_while_refilling); }

static bool has_installed_all(void *arg)
{
    struct sim_server *s = arg;
    return scene_installed(s) && scene_caught_up(s);
}

/* The leader's disk is tight, so it makes checkpoints often; a server with an emptied disk needs a snapshot that takes longer
 * than that to send. (Each time it was installed the next entry was gone, and the next snapshot began. With more writes each
 * checkpoint began it anew, though there was space for both.) */
static void tight_leader(uint64_t seed)
{
    static uint8_t bytes[20000];
    static struct series s;
    struct sim_options o = scene_options(seed, "tight leader");
    o.node.checkpoint_bytes = o.node.log.trail_bytes = 4 * MIB;
    o.node.log.segment_bytes = MIB;
    struct sim_cluster *c = sim_cluster_new(&o);
    series_begin(c, &s);
    series_run(c, &s, KV_PUT, slice_of(bytes, 250), 20000, 64);
    sim_sleep(c, 5000);
    unsigned l = (unsigned)sim_leader(c), i = 0;
    sim_disk_capacity(c->servers[l].disk, sim_disk_used(c->servers[l].disk) + (18 + 4 * seed) * MIB);
    sim_net_config(c->net)->bytes_per_s = 192 * KIB;
    struct sim_server *w = scene_wipe(c, (l + 1) % 3);
    for (; i < 200 && !has_installed_all(w); i++) {
        scene_put(c, "trickle", bytes, seed % 2 ? sizeof bytes : 100);
        sim_wait(c, has_installed_all, w, seed % 2 ? 500 : 1000);
    }
    if (i == 200) sim_fail(c, "an emptied server never catches up");
    series_end(c, &s);
    sim_cluster_free(c);
}

static void test_tight_leader(void **state) { sim_seeds(1, 4, tight_leader); }

/* A disk is too small for the files, and their names alone take half a minute to send: that does not go on all the time. */
static void too_small_for_many(uint64_t seed)
{
    static uint8_t bytes[300000];
    static struct series s;
    struct sim_options o = scene_options(seed, "too small for many");
    o.node.checkpoint_bytes = o.node.log.trail_bytes = 4 * MIB;
    o.node.log.segment_bytes = MIB;
    struct sim_cluster *c = sim_cluster_new(&o);
    series_begin(c, &s);
    series_run(c, &s, KV_PUT, slice_of(bytes, 250), 20000, 64);
    series_run(c, &s, KV_APPEND, slice_of(bytes, sizeof bytes), 100, 16);
    unsigned busy = 0, i = ((unsigned)sim_leader(c) + 1) % 3;
    sim_server_end(c, i, SIM_KILLED);
    sim_server_wipe(c, i);
    sim_disk_capacity(c->servers[i].disk, 20 * MIB);
    sim_server_start(c, i);
    sim_net_config(c->net)->bytes_per_s = 192 * KIB;
    for (unsigned k = 0; k < 1800; k++) {
        sim_sleep(c, 1000);
        busy += scene_receives(&c->servers[i]);
    }
    if (busy == 0 || busy > 300) sim_fail(c, "%u of 1800 s are spent on it", busy);
    series_end(c, &s);
    sim_cluster_free(c);
}

static void test_too_small_for_many(void **state) { sim_seeds(1, 2, too_small_for_many); }

static void checkpoint_soon(struct node *n)
{
    node__ckpt_want(n);
}

/* While a server is away most values are deleted and others written. Its old ones and the new ones do not fit on its disk
 * together: it catches up all the same, also if it dies on the way. (The old ones were freed after the switch only.) */
static void away_full(uint64_t seed)
{
    static const struct away_case {
        unsigned disk, n, bytes, keep, then, then_bytes; /* one of `keep` is not deleted */
    } all[] = {{16, 36, 300000, 0, 36, 300000},
               {16, 1000, 10000, 4, 1000, 10000},
               {16, 36, 300000, 0, 20000, 250},
               {16, 8000, 1000, 4, 8000, 1000},
               {64, 220, 100000, 3, 480, 100000}};
    const struct away_case *x = &all[seed % 5];
    static uint8_t bytes[300000];
    static struct series s;
    struct sim_options o = scene_short_log(seed, "away, and its disk is full", 3, 3);
    if (x->disk > 16) o.node.checkpoint_bytes = 16 * MIB;
    struct sim_cluster *c = sim_cluster_new(&o);
    series_begin(c, &s);
    for (unsigned i = 0; i < 3; i++) sim_disk_capacity(c->servers[i].disk, x->disk * MIB);
    series_run(c, &s, KV_PUT, slice_of(bytes, x->bytes), x->n, 16);
    sim_sleep(c, 3000);
    struct sim_server *w = &c->servers[((unsigned)sim_leader(c) + 1) % 3];
    sim_server_end(c, w->at, SIM_KILLED);
    s.but = x->keep;
    series_run(c, &s, KV_DELETE, (struct slice){0}, x->n, 16);
    sim_sleep(c, 20000);
    s.refused = 1;
    for (unsigned i = 0; i < 3 && s.refused; i++) {
        series_run(c, &s, KV_PUT, slice_of(bytes, x->then_bytes), x->then, 16);
        sim_sleep(c, 10000);
    }
    checkpoint_soon(c->servers[sim_leader(c)].node);
    sim_sleep(c, 3000);
    sim_server_start(c, w->at);
    for (unsigned i = 0; seed > 5 && i < 20 && !scene_has_installed(w); i++) {
        sim_sleep(c, prng_u64(&c->rng) % 2000);
        sim_server_end(c, w->at, i % 2 ? SIM_KILLED : SIM_POWER_CUT);
        sim_server_start(c, w->at);
    }
    if (!sim_wait(c, scene_caught_up, w, 120000)) sim_fail(c, "server %u never catches up", w->at + 1);
    struct fs fs = {.map = kv_server_map(w->kv)};
    fs_all_ranges(&fs, scene_must_have, w);
    series_end(c, &s);
    sim_cluster_free(c);
}

static void test_away_full(void **state) { sim_seeds(1, 10, away_full); }

/* The same where much log lies behind the follower's own checkpoint, and the next takes longer than the leader waits before it
 * sends its snapshot again. (Each time that ended the checkpoint, so the log stayed, and there never was room.) */
static void away_slow(uint64_t seed)
{
    static uint8_t bytes[100000];
    static struct series s;
    struct sim_options o = scene_options(seed, "away, and its disk is full and slow");
    o.node.checkpoint_bytes = o.node.log.trail_bytes = 4 * MIB;
    o.node.log.segment_bytes = MIB;
    struct sim_cluster *c = sim_cluster_new(&o);
    series_begin(c, &s);
    for (unsigned i = 0; i < 3; i++) sim_disk_capacity(c->servers[i].disk, 90 * MIB);
    series_run(c, &s, KV_PUT, slice_of(bytes, 250), 20000, 64);
    sim_sleep(c, 5000);
    struct sim_server *w = &c->servers[((unsigned)sim_leader(c) + 1) % 3];
    checkpoint_soon(w->node);
    sim_sleep(c, 5000);
    while (log_logged(w->node->log) - w->node->ckpt.covered.logged < 17 * MIB / 2)
        series_run(c, &s, KV_PUT, slice_of(bytes, 251), 500, 16);
    sim_server_end(c, w->at, SIM_KILLED);
    for (unsigned i = 0, refused = 0; refused < 4; i++) {
        char key[16];
        snprintf(key, sizeof key, "m%u", i);
        if (put_or_not(c, key, bytes, sizeof bytes) == 0) continue;
        refused++;
        sim_sleep(c, 10000);
    }
    checkpoint_soon(c->servers[sim_leader(c)].node);
    sim_sleep(c, 3000);
    sim_disk_slow(w->disk, 800);
    sim_server_start(c, w->at);
    if (!sim_wait(c, scene_caught_up, w, 400000)) sim_fail(c, "server %u never catches up", w->at + 1);
    uint64_t mib = written(w) / MIB;
    if (mib > 130) sim_fail(c, "%llu MiB are written, of which 60 had to be", (unsigned long long)mib);
    series_end(c, &s);
    sim_cluster_free(c);
}

static void test_away_slow(void **state) { sim_seeds(1, 1, away_slow); }

/* A server that was away catches up, and much is committed, hence applied, that is yet to be written there. When its disk is full
 * that does not take the room of the checkpoint which would let go of it. (It did, and nothing could be done about that disk any
 * more.) */
static void behind_and_full(uint64_t seed)
{
    static uint8_t bytes[100000];
    static struct series s;
    struct sim_options o = scene_options(seed, "behind, and its disk is full");
    o.disk.mib_ns = seed % 3 * 10 * NS_PER_MS;
    o.node.log.segment_bytes = 256 * KIB;
    o.node.log.trail_bytes = o.node.checkpoint_bytes = MIB;
    struct sim_cluster *c = sim_cluster_new(&o);
    series_begin(c, &s);
    for (unsigned i = 0; i < 3; i++) sim_disk_capacity(c->servers[i].disk, 12 * MIB);
    series_run(c, &s, KV_PUT, slice_of(bytes, 10), 100, 64);
    struct sim_server *w = &c->servers[((unsigned)sim_leader(c) + 1) % 3];
    series_run(c, &s, KV_PUT, slice_of(bytes, 100), 8000, 64);
    series_run(c, &s, KV_PUT, slice_of(bytes, sizeof bytes), 192, 1);
    sim_server_end(c, w->at, SIM_KILLED);
    series_run(c, &s, KV_PUT, slice_of(bytes, 20000), 951, 64);
    sim_server_start(c, w->at);
    series_run(c, &s, KV_PUT, slice_of(bytes, 257), 8000, 6);
    if (!sim_wait(c, scene_caught_up, w, 120000)) sim_fail(c, "server %u never catches up", w->at + 1);
    series_end(c, &s);
    sim_cluster_free(c);
}

static void test_behind_and_full(void **state) { sim_seeds(1, 6, behind_and_full); }

/* A disk has room for two and a half checkpoints with their twins: overwriting is not refused, and checkpoints are made no more often than
 * is needed. (Space that the next checkpoint already took was kept for it once more.) */
static void room_for_checkpoint(uint64_t seed)
{
    static uint8_t bytes[4000];
    static struct series s;
    struct sim_options o = scene_options(seed, "room for a checkpoint");
    o.n = 1;
    o.disk.mib_ns = 20 * NS_PER_MS;
    o.node.checkpoint_bytes = 4 * MIB;
    o.node.log.trail_bytes = o.node.log.segment_bytes = MIB;
    struct sim_cluster *c = sim_cluster_new(&o);
    series_begin(c, &s);
    series_run(c, &s, KV_PUT, slice_of(bytes, 250), 40000, 64);
    sim_sleep(c, 5000);
    struct node *n = c->servers[0].node;
    checkpoint_soon(n);
    sim_sleep(c, 20000);
    sim_disk_capacity(c->servers[0].disk, sim_disk_used(c->servers[0].disk) + log_ckpt_file_bytes(n->log) * 26 / 10 + 3 * MIB);
    uint64_t last = n->ckpt.index;
    unsigned made = 0;
    for (unsigned i = 0; i < 300; i++) {
        series_run(c, &s, KV_PUT, slice_of(bytes, sizeof bytes), 64, 1);
        if (s.refused) sim_fail(c, "%u of 64 are refused", s.refused);
        sim_sleep(c, 100);
        made += n->ckpt.index != last;
        last = n->ckpt.index;
    }
    if (made > 30) sim_fail(c, "%u checkpoints", made);
    series_end(c, &s);
    sim_cluster_free(c);
}

static void test_room_for_checkpoint(void **state) { sim_seeds(1, 1, room_for_checkpoint); }
#define CROWD 8u

struct crowd {
    struct kv_client *kv[CROWD];
    struct kv_call calls[CROWD][4];
    int status[CROWD][4];
};

static bool all_answered(void *arg)
{
    const struct crowd *w = arg;
    for (unsigned i = 0; i < CROWD; i++)
        for (unsigned k = 0; k < 4; k++)
            if (w->status[i][k] == 1) return false;
    return true;
}

static void come_at_once(struct sim_cluster *c, struct crowd *w, struct slice value)
{
    const char *addrs[3] = {c->servers[0].addr, c->servers[1].addr, c->servers[2].addr};
    for (unsigned i = 0; i < CROWD; i++) {
        unsigned proc = SIM_CLIENT_PROC + 1 + i;
        struct kv_client_config cfg = {.addrs = addrs, .naddrs = 3, .name = "crowd", .seed = prng_u64(&c->rng)};
        if (!sim_alive(c->world, proc)) sim_start(c->world, proc);
        w->kv[i] = kv_client_new(sim_net_door(c->net, proc), sim_clock(c->world, proc), &cfg);
        for (unsigned k = 0; k < 4; k++) {
            char key[16];
            snprintf(key, sizeof key, "%u-%u", i, k);
            struct kv_op op = {.code = KV_PUT, .name = slice_str(key), .data = value};
            w->status[i][k] = 1;
            w->calls[i][k] = (struct kv_call){.op = op, .done = scene_call_done, .arg = &w->status[i][k]};
            kv_call(w->kv[i], &w->calls[i][k]);
        }
    }
}

/* Many write large values at once, to slow disks (all, or the followers') that have room for a few of them: the others are
 * refused, and deleting goes on. (All were taken, for there still was room, and used up what is kept for deletions.) */
static void burst(uint64_t seed)
{
    static uint8_t bytes[4000000];
    static struct crowd w;
    unsigned refused = 0;
    struct sim_options o = scene_short_log(seed, "burst", 3, 3);
    o.node.log.segment_bytes = MIB;
    struct sim_cluster *c = scene_with_values(&o, bytes, 1000);
    for (unsigned i = 0; i < 3; i++) {
        struct sim_disk *d = c->servers[i].disk;
        sim_disk_slow(d, 20);
        if (seed % 2 && (int)i == sim_leader(c)) continue;
        sim_disk_capacity(d, sim_disk_used(d) + (16 + 8 * (seed % 6)) * MIB);
    }
    sim_sleep(c, 500); /* they tell the leader of it */
    come_at_once(c, &w, slice_of(bytes, sizeof bytes));
    sim_sleep(c, 1000);
    struct kv_op op = {.code = KV_DELETE, .name = slice_str("a")};
    if (scene_ask(c, &op)) sim_fail(c, "delete");
    if (!sim_wait(c, all_answered, &w, 60000)) sim_fail(c, "some wait for ever");
    for (unsigned i = 0; i < CROWD; i++) {
        for (unsigned k = 0; k < 4; k++) {
            refused += w.status[i][k] == -ENOSPC;
            if (w.status[i][k] && w.status[i][k] != -ENOSPC) sim_fail(c, "put: %s", err_text(w.status[i][k]));
        }
        sim_kill(c->world, SIM_CLIENT_PROC + 1 + i);
        kv_client_free(w.kv[i]);
    }
    if (refused == 0 || refused == CROWD * 4) sim_fail(c, "%u of %u are refused", refused, CROWD * 4);
    sim_cluster_free(c);
}

static void test_burst(void **state) { sim_seeds(1, 6, burst); }

/* A server with an emptied disk is behind a thin line: it gets all of a large value. (That took longer than two
 * seconds, so each answer came too late, and people were told to remove the leader.) */
static void thin_line(uint64_t seed)
{
    static uint8_t bytes[4000000];
    struct sim_options o = scene_options(seed, "thin line");
    o.node.checkpoint_bytes = 4 * MIB;
    struct sim_cluster *c = scene_with_values(&o, bytes, sizeof bytes);
    unsigned l = (unsigned)sim_leader(c);
    sim_net_config(c->net)->bytes_per_s = MIB;
    struct sim_server *s = scene_wipe(c, (l + 1) % 3);
    if (!sim_wait(c, scene_installed, s, 120000)) sim_fail(c, "no snapshot within two minutes");
    sim_cluster_free(c);
}

static void test_thin_line(void **state) { sim_seeds(1, 2, thin_line); }

/* The line is so thin that one block of a snapshot takes longer than the leader waits for an answer: it goes on, block by block.
 * (Each second the leader sent the same blocks once more, behind those that were still on their way. Their answers never came,
 * and 64 MiB waited.) How long it is says when the next checkpoint is due. (It was taken for as long as the one before.) */
static void thinner_line(uint64_t seed)
{
    static uint8_t bytes[250];
    static struct series s;
    struct sim_options o = scene_options(seed, "thinner line");
    o.node.checkpoint_bytes = 2 * MIB;
    struct sim_cluster *c = sim_cluster_new(&o);
    series_begin(c, &s);
    series_run(c, &s, KV_PUT, slice_of(bytes, sizeof bytes), 10000, 64);
    sim_sleep(c, 2000);
    unsigned l = (unsigned)sim_leader(c);
    uint64_t rate = (16 + 16 * (seed % 4)) * KIB, size = c->servers[l].node->ckpt.size;
    sim_net_config(c->net)->bytes_per_s = rate;
    struct sim_server *w = scene_wipe(c, (l + 1) % 3);
    if (!sim_wait(c, scene_has_installed, w, 15000 + size * 1200 / rate)) sim_fail(c, "no snapshot");
    if (w->node->ckpt.size != size) sim_fail(c, "it is taken for %llu bytes long", (unsigned long long)w->node->ckpt.size);
    series_end(c, &s);
    sim_cluster_free(c);
}

static void test_thinner_line(void **state) { sim_seeds(1, 4, thinner_line); }

static bool fetches(void *server)
{
    const struct node *n = ((struct sim_server *)server)->node;
    return n && data__refilling(n->data) && repair_load(n->data->queue, REPAIR_REFILL).requests;
}

/* While a server is refilled its connection to the leader breaks, the leader's to it does not: it goes on with the snapshot that
 * it has. (The leader began to send it anew, had no last block to ask by, and sent none, for which it was hung up on.) */
static void breaks_one_way(uint64_t seed)
{
    static uint8_t bytes[4000000];
    static struct series s;
    struct sim_options o = scene_options(seed, "breaks one way");
    o.node.checkpoint_bytes = 4 * MIB;
    struct sim_cluster *c = sim_cluster_new(&o);
    series_begin(c, &s);
    series_run(c, &s, KV_PUT, slice_of(bytes, 100), 6000, 64);
    scene_put_values(c, bytes, sizeof bytes);
    sim_sleep(c, 2000);
    unsigned l = (unsigned)sim_leader(c);
    sim_net_config(c->net)->bytes_per_s = MIB;
    struct sim_server *w = scene_wipe(c, (l + 1) % 3);
    if (!sim_wait(c, fetches, w, 30000)) sim_fail(c, "no snapshot");
    struct peer *p = node__peer(c->servers[l].node, w->at + 1);
    uint64_t up_at = p->up_at;
    conn_close(p->in);
    if (!sim_wait(c, scene_installed, w, 120000)) sim_fail(c, "no snapshot within two minutes");
    if (p->up_at != up_at) sim_fail(c, "the leader was hung up on");
    series_end(c, &s);
    sim_cluster_free(c);
}

static void test_breaks_one_way(void **state) { sim_seeds(1, 2, breaks_one_way); }

/* Two of three reach only the third, which was away for long and has to get a snapshot: it takes longer than a leader is stuck
 * before it makes way for the other one, which hears none. */
static void hub_behind(uint64_t seed)
{
    static uint8_t bytes[4000000];
    struct sim_options o = scene_options(seed, "hub behind");
    o.node.checkpoint_bytes = 4 * MIB;
    o.node.log.trail_bytes = 4 * KIB;
    struct sim_cluster *c = scene_with_values(&o, bytes, sizeof bytes);
    unsigned l = (unsigned)sim_leader(c), other = (l + 2) % 3;
    struct sim_server *s = &c->servers[(l + 1) % 3];
    sim_server_end(c, s->at, SIM_KILLED);
    for (unsigned i = 0; i < 2; i++) scene_put_values(c, bytes, sizeof bytes);
    sim_sleep(c, 3000);
    sim_net_config(c->net)->bytes_per_s = MIB;
    sim_cut(c->net, l, other, true);
    sim_cut(c->net, other, l, true);
    sim_sleep(c, 1000);
    sim_server_start(c, s->at);
    if (!sim_wait(c, scene_has_installed, s, 60000)) sim_fail(c, "server %u gets no snapshot within a minute", s->at + 1);
    scene_put(c, "d", bytes, 1000);
    sim_cluster_free(c);
}

static void test_hub_behind(void **state) { sim_seeds(1, 4, hub_behind); }

/* A large value takes longer than an election timeout on each link, and heartbeats wait behind it: the leader stays. */
static void slow_links(uint64_t seed)
{
    static uint8_t bytes[4000000];
    struct sim_options o = scene_options(seed, "slow links");
    o.node.checkpoint_bytes = 64 * MIB;
    struct sim_cluster *c = scene_with_values(&o, bytes, 1000);
    struct node_status before, after;
    sim_net_config(c->net)->bytes_per_s = (2 + seed) * MIB;
    sim_status(c, (unsigned)sim_leader(c), &before);
    for (unsigned i = 0; i < 5; i++) scene_put(c, "large", bytes, sizeof bytes);
    sim_status(c, (unsigned)sim_leader(c), &after);
    if (after.raft.term != before.raft.term)
        sim_fail(c, "%llu terms for 5 large values", (unsigned long long)(after.raft.term - before.raft.term));
    sim_cluster_free(c);
}

static void test_slow_links(void **state) { sim_seeds(1, 6, slow_links); }

int main(void)
{
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_small_disk),
        cmocka_unit_test(test_too_small),
        cmocka_unit_test(test_small_disks),
        cmocka_unit_test(test_full_leader),
        cmocka_unit_test(test_full_and_down),
        cmocka_unit_test(test_refused_for_long),
        cmocka_unit_test(test_filled_by_small),
        cmocka_unit_test(test_full_for_long),
        cmocka_unit_test(test_refused_while_refilling),
        cmocka_unit_test(test_tight_leader),
        cmocka_unit_test(test_too_small_for_many),
        cmocka_unit_test(test_away_full),
        cmocka_unit_test(test_away_slow),
        cmocka_unit_test(test_behind_and_full),
        cmocka_unit_test(test_room_for_checkpoint),
        cmocka_unit_test(test_burst),
        cmocka_unit_test(test_thin_line),
        cmocka_unit_test(test_thinner_line),
        cmocka_unit_test(test_breaks_one_way),
        cmocka_unit_test(test_hub_behind),
        cmocka_unit_test(test_slow_links),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
