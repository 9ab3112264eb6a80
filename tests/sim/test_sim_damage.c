/* test_sim_damage.c - disks that have rotted in many places, so that no server, or no server at all, has a value as a
 * whole: what is good anywhere is found, what is good nowhere is lost and nothing more. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "kv/server/space/lost.h"
#include "kv/server/server.h"
#include "raft/core/core_priv.h"
#include "raft/data/data_priv.h"
#include "raft/node/node_priv.h"
#include "sim/check/remains.h"
#include "sim/scene.h"
#include "sim/swarm.h"

#define EVERY  24u /* blocks from one bad one to the next */

struct wanted {
    struct sim_server *s;
    const uint8_t *bytes;
    uint64_t ranges;
};

static void read_done(struct log_read *r, int err) { *(int *)r->arg = err; }

/* What came of it; 1: nothing within 30 s. */
static int read_payload(const struct wanted *w, uint64_t index, uint32_t off, uint32_t len, uint8_t *p)
{
    int err = 1;
    struct log_read r = {.index = index, .off = off, .n = len, .p = p, .done = read_done, .arg = &err};
    node_payload(w->s->node, &r);
    sim_wait(w->s->cluster, scene_answered, &err, 30000);
    return err;
}

static void read_range(void *ctx, uint64_t index, uint32_t off, uint32_t len)
{
    struct wanted *w = ctx;
    uint8_t *p = xmalloc(len);
    int err = read_payload(w, index, off, len, p);
    if (err) sim_fail(w->s->cluster, "server %u cannot read a value: %s", w->s->at + 1, err_text(err));
    if (memcmp(p, w->bytes, len) != 0) sim_fail(w->s->cluster, "server %u reads wrong bytes", w->s->at + 1);
    free(p);
    w->ranges++;
}

static void scatter(struct sim_server *s, bool unreadable)
{
    char name[DISK_NAME_MAX];
    s->suspect = true;
    for (uint64_t no = 1; no < 20; no++) {
        snprintf(name, sizeof name, "seg-%016llx", (unsigned long long)no);
        for (uint64_t block = 1 + s->at * (EVERY / 3); block < MIB / DISK_BLOCK; block += EVERY) {
            if (unreadable)
                sim_disk_unreadable(s->disk, name, block);
            else
                sim_disk_flip(s->disk, name, block * DISK_BLOCK + 99, 1);
        }
    }
}

static void read_all(struct sim_server *s, const uint8_t *bytes)
{
    struct wanted w = {.s = s, .bytes = bytes};
    struct fs fs = {.map = kv_server_map(s->kv)};
    fs_all_ranges(&fs, read_range, &w);
    if (w.ranges < SCENE_VALUES) sim_fail(s->cluster, "server %u has no values", s->at + 1);
}

/* Blocks of every disk are rotten, on each of them others, so no server has a whole value, but each byte is good on one
 * or two. Every server can read all of it, also while another is down, and one with an emptied disk gets all of it.
 * (Whole ranges were asked for only, and nobody had one.) */
static void scattered(uint64_t seed)
{
    static uint8_t bytes[300000];
    struct sim_options o = scene_options(seed, "scattered");
    o.node.log.segment_bytes = MIB;
    o.node.log.cache_bytes = 8 * KIB;
    o.node.checkpoint_bytes = 16 * MIB;
    struct sim_cluster *c = sim_cluster_new(&o);
    for (uint32_t i = 0; i < sizeof bytes; i++) bytes[i] = (uint8_t)prng_u64(&c->rng);
    sim_start_all(c);
    scene_put_values(c, bytes, sizeof bytes);
    sim_sleep(c, 2000);
    for (unsigned i = 0; i < 3; i++) scatter(&c->servers[i], seed % 2);
    unsigned other = ((unsigned)sim_leader(c) + 1) % 3;
    if (seed % 3 == 0) {
        for (unsigned i = 0; i < 3; i++) read_all(&c->servers[i], bytes);
    } else {
        sim_server_end(c, other, SIM_KILLED);
        if (seed % 3 == 1) {
            read_all(&c->servers[(other + 1) % 3], bytes);
        } else {
            sim_server_wipe(c, other);
            sim_server_start(c, other);
            if (!sim_wait(c, scene_installed, &c->servers[other], 30000)) sim_fail(c, "the emptied server gets no snapshot");
            read_all(&c->servers[other], bytes);
        }
    }
    sim_cluster_free(c);
}

/* ---- lost for good ---- */

/* Blocks of the first value, where every server has it. */
#define BAD_FROM 20u

#define BAD_TO   40u
#define CHUNK    4000u

/* What the servers can read: a bit for each chunk of the values. */
struct reading {
    struct sim_server *s;
    const uint8_t *bytes;
    uint32_t at, lost;
    uint8_t got[SCENE_VALUES * 200];
};

/* In the segment of the k-th value; a second time: they are good again. */
static void turn_bad(struct sim_server *s, unsigned k)
{
    char name[DISK_NAME_MAX];
    unsigned found = 0;
    s->suspect = true;
    for (uint64_t no = 1; no < 20 && found <= k; no++) {
        snprintf(name, sizeof name, "seg-%016llx", (unsigned long long)no);
        found += sim_disk_size(s->disk, name) > 0;
    }
    for (uint64_t block = BAD_FROM; block < BAD_TO; block++)
        if (!sim_disk_flip(s->disk, name, block * DISK_BLOCK + 99, 1)) sim_fail(s->cluster, "no such block");
}

/* Damages all of all segments. Compaction may have moved some values from the log to payload segments. */
static void all_bad(struct sim_server *s)
{
    static const char *const prefixes[] = {"seg", "pay"};
    char name[DISK_NAME_MAX];
    s->suspect = true;
    for (unsigned long long number = 1; number < 40; number++) {
        for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++) {
            snprintf(name, sizeof name, "%s-%016llx", prefixes[i], number);
            for (uint64_t block = 1; block < sim_disk_size(s->disk, name) / DISK_BLOCK; block++)
                sim_disk_flip(s->disk, name, block * DISK_BLOCK + 99, 1);
        }
    }
}

static void read_chunks(void *ctx, uint64_t index, uint32_t off, uint32_t len)
{
    struct reading *rd = ctx;
    uint8_t p[CHUNK];
    for (uint32_t at = 0; at < len; at += CHUNK) {
        int err = 1;
        struct log_read r = {.index = index, .off = off + at, .n = (uint32_t)min_u64(CHUNK, len - at), .p = p};
        r.done = read_done;
        r.arg = &err;
        node_payload(rd->s->node, &r);
        if (!sim_wait(rd->s->cluster, scene_answered, &err, 30000)) sim_fail(rd->s->cluster, "a read does not end");
        if (err && err != QE_GONE && err != QE_CORRUPT)
            sim_fail(rd->s->cluster, "server %u reads: %s", rd->s->at + 1, err_text(err));
        if (!err && memcmp(p, rd->bytes + at, r.n) != 0) sim_fail(rd->s->cluster, "server %u reads wrong bytes", rd->s->at + 1);
        rd->lost += err != 0;
        check(rd->at < sizeof rd->got);
        rd->got[rd->at++] = err == 0;
    }
}

/* Every server that runs has the same answer for each part of each value, and the same state. How many parts are lost. */
static uint32_t alike(struct sim_cluster *c, const uint8_t *bytes)
{
    static struct reading rd[2];
    struct node_status st[2];
    unsigned k = 0;
    for (unsigned i = 0; i < c->opt.n; i++) {
        if (!sim_server_up(c, i)) continue;
        rd[k] = (struct reading){.s = &c->servers[i], .bytes = bytes};
        struct fs fs = {.map = kv_server_map(c->servers[i].kv)};
        fs_all_ranges(&fs, read_chunks, &rd[k]);
        sim_status(c, i, &st[k]);
        if (rd[k].at < SCENE_VALUES) sim_fail(c, "server %u has no values", i + 1);
        if (rd[k].at != rd[0].at || memcmp(rd[k].got, rd[0].got, rd[0].at) != 0)
            sim_fail(c, "server %u lacks %u parts, another %u", i + 1, rd[k].lost, rd[0].lost);
        if (st[k].digest != st[0].digest || st[k].digest_index != st[0].digest_index)
            sim_fail(c, "server %u has another state", i + 1);
        k = 1;
    }
    return rd[0].lost;
}

static void note_range(void *ctx, uint64_t index, uint32_t off, uint32_t len)
{
    *(struct node_range *)ctx = (struct node_range){index, off, len};
}

static bool is_intact_on_disk(struct sim_server *s, struct node_range range)
{
    struct sim_remains remains;
    uint8_t *bytes = xmalloc(range.n);
    sim_remains_open(&remains, s);
    int err = sim_remains_read(&remains, range, bytes);
    sim_remains_close(&remains);
    free(bytes);
    return !err;
}

/* A node repairs thousands of corrupt ranges of a band before it confirms the band again. */
static void many_corrupt_ranges(uint64_t seed)
{
    static uint8_t bytes[300000];
    struct sim_options o = scene_options(seed, "many corrupt ranges");
    o.witness = 3;
    o.node.log.segment_bytes = MIB;
    o.node.log.cache_bytes = 8 * KIB;
    struct sim_cluster *c = sim_cluster_new(&o);
    struct sim_server *s = &c->servers[0];
    struct node_range value = {0};
    for (uint32_t i = 0; i < sizeof bytes; i++) bytes[i] = (uint8_t)prng_u64(&c->rng);
    sim_start_all(c);
    scene_put(c, "value", bytes, sizeof bytes);
    sim_sleep(c, 20000);
    fs_all_ranges(&s->kv->store->fs, note_range, &value);
    turn_bad(s, 0);
    assert_false(is_intact_on_disk(s, value));
    for (uint32_t i = 0; i < sizeof bytes / 50; i++)
        data__damage_corrupt(s->node->data, (struct node_range){value.index, value.off + i * 50, 50});
    sim_sleep(c, 30000);
    static uint8_t read[sizeof bytes];
    sim_server_end(c, 1, SIM_KILLED);
    sim_server_end(c, 2, SIM_KILLED);
    assert_int_equal(read_payload(&(struct wanted){.s = s}, value.index, value.off, value.n, read), 0);
    assert_memory_equal(read, bytes, sizeof bytes);
    sim_cluster_free(c);
}

static void change(struct sim_cluster *c, enum node_change_what what, const struct sim_server *s)
{
    struct node_change ch = {.what = what, .id = s->at + 1};
    struct buf why = {0};
    memcpy(ch.addr, s->addr, sizeof s->addr);
    if (node_change(c->servers[sim_leader(c)].node, &ch, &why) < 0)
        sim_fail(c, "change of server %u: %.*s", s->at + 1, (int)why.n, (const char *)why.p);
    buf_free(&why);
}

static bool waits(void *arg)
{
    struct node_status st;
    node_status(((struct sim_server *)arg)->node, &st);
    return st.nwaits;
}

/* Its status has these two, one after the other. */
static void must_say(struct sim_server *s, const char *first, const char *second)
{
    struct buf text = {0};
    kv_server_status(s->kv, &text);
    buf_append(&text, "", 1);
    const char *at = strstr((const char *)text.p, first);
    if (!at || !strstr(at, second)) sim_fail(s->cluster, "server %u says: %s", s->at + 1, (const char *)text.p);
    buf_free(&text);
}

/* It goes on waiting for that server, and for no other, however long. */
static void must_wait_for(struct sim_server *s, unsigned other)
{
    if (!sim_wait(s->cluster, waits, s, 10000)) sim_fail(s->cluster, "server %u does not wait", s->at + 1);
    if (sim_wait(s->cluster, scene_installed, s, 20000)) sim_fail(s->cluster, "server %u waits for nobody", s->at + 1);
    if (!sim_wait(s->cluster, waits, s, 10000)) sim_fail(s->cluster, "server %u does not wait any more", s->at + 1);
    char who[40];
    snprintf(who, sizeof who, "\nsnapshot_waits_for %u\n", other + 1);
    must_say(s, who, "");
}

/* The same bytes of a value are rotten on all disks, in the log behind the checkpoint or before it, and another server's disk
 * is replaced by an empty one, or a new server is added: it gets all the rest, and no server has these. (It began anew for
 * ever.) Then one of the disks can be read again: all have all. */
static void nowhere(uint64_t seed)
{
    static uint8_t bytes[300000];
    unsigned n = seed % 3 ? 3 : 4;
    struct sim_options o = scene_short_log(seed, "nowhere", n, 3);
    if (seed & 4) o.node.checkpoint_bytes = 16 * MIB;
    struct sim_cluster *c = scene_with_values(&o, bytes, sizeof bytes);
    for (unsigned i = 0; i < 3; i++) turn_bad(&c->servers[i], 0);
    unsigned l = (unsigned)sim_leader(c), other = (l + 1 + (unsigned)(seed % 2)) % 3;
    if (n == 4) change(c, NODE_CHANGE_ADD, &c->servers[3]);
    scene_must_install(n == 4 ? &c->servers[3] : scene_wipe(c, other));
    struct sim_server *s = n == 4 ? &c->servers[3] : &c->servers[other];
    must_say(s, "\nlost_parts 1\nlost.0 ", " a\n");
    if (!alike(c, bytes)) sim_fail(c, "nothing is lost");
    struct kv_op get = {.code = KV_GET, .name = slice_str("a")};
    if (scene_ask(c, &get) != -EIO) sim_fail(c, "a value of which bytes are lost is answered");
    must_say(&c->servers[sim_leader(c)], "\nlost_parts 1\nlost.0 0 300000 a\n", "");
    turn_bad(&c->servers[seed % 2 ? l : 3 - l - other], 0);
    sim_sleep(c, 90000);
    for (unsigned i = 0; i < n; i++) must_say(&c->servers[i], "\nlost_parts 0\n", "");
    if (scene_ask(c, &get)) sim_fail(c, "a value that is whole again is not answered");
    if (alike(c, bytes)) sim_fail(c, "a copy that can be read again is not found");
    sim_cluster_free(c);
}

#define MANY (KV_LOST_MAX + 6u)

static void many_lost(struct sim_cluster *c, const uint8_t *bytes)
{
    char key[16];
    struct kv_op op = {.code = KV_GET};
    for (unsigned i = 0; i < MANY; i++) {
        snprintf(key, sizeof key, "m%u", i);
        scene_put(c, key, bytes, 20000);
    }
    sim_sleep(c, 2000);
    for (unsigned i = 0; i < 3; i++) all_bad(&c->servers[i]);
    for (unsigned i = 0; i < 3 * MANY; i++) {
        snprintf(key, sizeof key, "m%u", i % MANY);
        op.name = slice_str(key);
        op.code = i < 2 * MANY ? KV_GET : KV_DELETE;
        if (scene_ask(c, &op) != (op.code == KV_GET ? -EIO : 0)) sim_fail(c, "%s is not lost, or not deleted", key);
        if (i + 1 == 2 * MANY) must_say(&c->servers[sim_leader(c)], "\nlost_parts 64\n", "\nlost_more 1\n");
    }
}

static void written_anew(struct sim_cluster *c, const uint8_t *bytes)
{
    struct kv_op get = {.code = KV_GET, .name = slice_str("a")};
    struct fs fs = {.map = kv_server_map(c->servers[sim_leader(c)].kv)};
    struct fs_attr a;
    for (unsigned i = 0; i < 3; i++) turn_bad(&c->servers[i], 0);
    if (scene_ask(c, &get) != -EIO) sim_fail(c, "nothing is lost");
    must_say(&c->servers[sim_leader(c)], "\nlost_parts 1\n", "");
    if (fs_lookup(&fs, FS_ROOT_INO, get.name, &a)) sim_fail(c, "no such file");
    struct kv_op write = {.code = KV_WRITE, .ino = a.ino, .off = 60000, .data = slice_of(bytes + 60000, 120000)};
    if (scene_ask(c, &write) < 0) sim_fail(c, "it cannot be written");
    if (scene_ask(c, &get)) sim_fail(c, "a value whose lost bytes were written anew cannot be read");
    sim_sleep(c, 70000);
}

/* What is lost is listed for people as long as it is so, and no longer. Of more values than are listed each has lost something,
 * and all are deleted; or of one the lost bytes alone are written anew. (The count of what had found no room stayed for ever,
 * and so did a part of which anything was left.) */
static void healed(uint64_t seed)
{
    static uint8_t bytes[300000];
    struct sim_options o = scene_short_log(seed, "healed", 3, 3);
    struct sim_cluster *c = scene_with_values(&o, bytes, sizeof bytes);
    if (seed % 2)
        many_lost(c, bytes);
    else
        written_anew(c, bytes);
    must_say(&c->servers[sim_leader(c)], "\nlost_parts 0\n", "\nlost_more 0\n");
    sim_cluster_free(c);
}

struct hoard {
    struct sim_server *s;
    size_t peak;
};

static bool installed_hoarding(void *arg)
{
    struct hoard *h = arg;
    const struct refill *r = &h->s->node->data->refill;
    h->peak = max_u64(h->peak, r->queue.cap + repair_load(h->s->node->data->queue, REPAIR_REFILL).requests + omap_count(h->s->node->data->damage.set.items));
    return scene_installed(h->s);
}

/* All of large values is lost everywhere, and found so in the smallest parts: that takes no memory in proportion. (It took a
 * quarter of what was lost.) */
static void all_lost(uint64_t seed)
{
    static uint8_t bytes[1000000];
    struct sim_options o = scene_short_log(seed, "all lost", 3, 3);
    o.node.log.segment_bytes = 2 * MIB;
    struct sim_cluster *c = scene_with_values(&o, bytes, sizeof bytes);
    for (unsigned i = 0; i < 3; i++) all_bad(&c->servers[i]);
    struct hoard h = {.s = scene_wipe(c, ((unsigned)sim_leader(c) + 1) % 3)};
    if (!sim_wait(c, installed_hoarding, &h, 60000)) sim_fail(c, "no snapshot");
    if (h.peak > 2048) sim_fail(c, "%zu ranges are kept", h.peak);
    must_say(h.s, "\nlost_parts 3\n", "");
    sim_cluster_free(c);
}

/* A server that is added gets from the others what the leader has lost. (It only asked the leader: the others are no members as
 * far as it knows.) */
static void newcomer(uint64_t seed)
{
    static uint8_t bytes[300000];
    struct sim_options o = scene_short_log(seed, "newcomer", 4, 3);
    struct sim_cluster *c = scene_with_values(&o, bytes, sizeof bytes);
    turn_bad(&c->servers[sim_leader(c)], 0);
    change(c, NODE_CHANGE_ADD, &c->servers[3]);
    scene_must_install(&c->servers[3]);
    read_all(&c->servers[3], bytes);
    sim_cluster_free(c);
}

/* The one that has the last good copy, for all that the others know, is down: what it may have is not given up until it has
 * been asked, or is no member any more. */
static void away(uint64_t seed)
{
    static uint8_t bytes[300000];
    bool has = seed % 3 == 0, removed = seed % 3 == 2;
    unsigned n = removed ? 4 : 3;
    struct sim_options o = scene_short_log(seed, "away", n, n);
    struct sim_cluster *c = scene_with_values(&o, bytes, sizeof bytes);
    unsigned l = (unsigned)sim_leader(c), wiped = (l + 1) % n, gone = (l + 2) % n;
    for (unsigned i = 0; i < n; i++)
        if (i != gone || !has) turn_bad(&c->servers[i], 0);
    sim_server_end(c, gone, SIM_KILLED);
    struct sim_server *s = scene_wipe(c, wiped);
    must_wait_for(s, gone);
    if (removed)
        change(c, NODE_CHANGE_REMOVE, &c->servers[gone]);
    else
        sim_server_start(c, gone);
    scene_must_install(s);
    sim_sleep(c, 3000);
    if (has)
        read_all(s, bytes);
    else if (!alike(c, bytes))
        sim_fail(c, "nothing is lost");
    sim_cluster_free(c);
}

/* Of five servers, two with emptied disks are installed side by side: neither waits for the other. */
static void two_at_once(uint64_t seed)
{
    static uint8_t bytes[300000];
    struct sim_options o = scene_short_log(seed, "two at once", 5, 5);
    struct sim_cluster *c = scene_with_values(&o, bytes, sizeof bytes);
    for (unsigned i = 0; i < 5; i++) turn_bad(&c->servers[i], 0);
    unsigned l = (unsigned)sim_leader(c);
    struct sim_server *a = scene_wipe(c, (l + 1) % 5), *b = scene_wipe(c, (l + 2) % 5);
    scene_must_install(a);
    scene_must_install(b);
    if (!alike(c, bytes)) sim_fail(c, "nothing is lost");
    sim_cluster_free(c);
}

struct nth {
    struct wanted w;
    unsigned k, n;
};

static void read_nth(void *ctx, uint64_t index, uint32_t off, uint32_t len)
{
    struct nth *x = ctx;
    if (x->n++ == x->k) read_range(&x->w, index, off, len);
}

/* What a server that waits has got so far is there for the others. */
static void half_way(uint64_t seed)
{
    static uint8_t bytes[300000];
    struct sim_options o = scene_short_log(seed, "half way", 3, 3);
    struct sim_cluster *c = scene_with_values(&o, bytes, sizeof bytes);
    unsigned l = (unsigned)sim_leader(c), gone = (l + 2) % 3;
    turn_bad(&c->servers[l], 0);
    sim_server_end(c, gone, SIM_KILLED);
    must_wait_for(scene_wipe(c, (l + 1) % 3), gone);
    turn_bad(&c->servers[l], 1);
    struct nth second = {.w = {.s = &c->servers[l], .bytes = bytes}, .k = 1};
    struct fs fs = {.map = kv_server_map(c->servers[l].kv)};
    fs_all_ranges(&fs, read_nth, &second);
    if (!second.w.ranges) sim_fail(c, "no second value");
    sim_cluster_free(c);
}

/* A server that was away has the last good copy of a value in its log, but needs a snapshot, for the others' logs begin
 * later by now: its copy stays, and is found by the others. */
static void returns(uint64_t seed)
{
    static uint8_t bytes[300000];
    struct sim_options o = scene_short_log(seed, "returns", 3, 3);
    o.node.checkpoint_bytes = MIB;
    struct sim_cluster *c = scene_with_values(&o, bytes, sizeof bytes);
    unsigned l = (unsigned)sim_leader(c), away = (l + 1 + (unsigned)(seed % 2)) % 3;
    sim_server_end(c, away, seed % 3 ? SIM_KILLED : SIM_POWER_CUT);
    static const char *const keys[] = {"d", "e", "f"};
    for (unsigned i = 0; i < 3; i++) scene_put(c, keys[i], bytes, sizeof bytes);
    sim_sleep(c, 2000);
    for (unsigned i = 0; i < 3; i++)
        if (i != away) turn_bad(&c->servers[i], 0);
    sim_server_start(c, away);
    scene_must_install(&c->servers[away]);
    sim_sleep(c, 3000);
    if (alike(c, bytes)) sim_fail(c, "the last good copy is gone");
    sim_cluster_free(c);
}

/* The leader's checkpoint has rotten, and nobody writes: a follower with an emptied disk gets its snapshot all the same. (A
 * fresh one was to replace it, but of an index that has a checkpoint none was made.) */
static void rotten_image(uint64_t seed)
{
    static uint8_t bytes[300000];
    struct sim_options o = scene_short_log(seed, "rotten image", 3, 3);
    struct sim_cluster *c = scene_with_values(&o, bytes, sizeof bytes);
    unsigned l = (unsigned)sim_leader(c);
    struct sim_server *s = &c->servers[l];
    struct node_status st;
    char name[DISK_NAME_MAX];
    sim_status(c, l, &st);
    if (st.checkpoint_index != st.raft.applied) sim_fail(c, "the checkpoint is not the newest state");
    snprintf(name, sizeof name, "ckpt-%016llx", (unsigned long long)st.checkpoint_index);
    s->suspect = true;
    for (uint64_t block = 0; block < sim_disk_size(s->disk, name) / DISK_BLOCK; block++)
        sim_disk_flip(s->disk, name, block * DISK_BLOCK + 99, 1);
    struct sim_server *w = scene_wipe(c, (l + 1) % 3);
    scene_must_install(w);
    read_all(w, bytes);
    sim_cluster_free(c);
}

/* ---- bytes that are nobody's ---- */

static bool another_leads(void *arg)
{
    const struct sim_server *s = arg;
    int l = sim_leader(s->cluster);
    return l >= 0 && l != (int)s->at;
}

/* A deposed leader has entries that were never committed, at indexes of others that were, and has not heard of these: its
 * way to the new leader is cut. Who has lost the true ones does not get its. (It did, and took them for repaired.) */
static void never_committed(uint64_t seed)
{
    static uint8_t bytes[300000];
    struct sim_options o = scene_short_log(seed, "never committed", 3, 3);
    o.node.inflight_bytes = 4 * MIB;
    struct sim_cluster *c = scene_with_values(&o, bytes, sizeof bytes);
    unsigned old = (unsigned)sim_leader(c);
    sim_isolate(c, old, true);
    for (unsigned i = 0; i < 8; i++) {
        struct blob *b = blob_new(sizeof bytes + KIB);
        memset(b->p, 0xee, b->n);
        if (node_propose(c->servers[old].node, b) < 0) sim_fail(c, "no leader");
    }
    if (!sim_wait(c, another_leads, &c->servers[old], 10000)) sim_fail(c, "no new leader");
    scene_put_values(c, bytes, sizeof bytes);
    sim_sleep(c, 2000);
    unsigned l = (unsigned)sim_leader(c), f = 3 - old - l;
    scatter(&c->servers[f], seed % 2);
    sim_cut(c->net, old, f, false);
    sim_cut(c->net, f, old, false);
    sim_sleep(c, 3000);
    read_all(&c->servers[f], bytes);
    sim_isolate(c, old, false);
    sim_sleep(c, 3000);
    read_all(&c->servers[old], bytes);
    sim_cluster_free(c);
}

static void read_nowhere(void *ctx, uint64_t index, uint32_t off, uint32_t len)
{
    struct wanted *w = ctx;
    uint8_t *p = xmalloc(len);
    int err = read_payload(w, index, off, len, p);
    if (err == QE_GONE || err == QE_CORRUPT) sim_fail(w->s->cluster, "it is taken for lost");
    w->ranges += err != 0;
    free(p);
}

/* The last good copy is in the log of a server that was killed before it heard that it is committed, has been started again
 * and is cut off from the leader: it is neither used nor taken for lost before it hears. */
static void not_yet_known(uint64_t seed)
{
    static uint8_t bytes[300000];
    struct sim_options o = scene_short_log(seed, "not yet known", 3, 3);
    o.node.checkpoint_bytes = 16 * MIB;
    struct sim_cluster *c = scene_with_values(&o, bytes, sizeof bytes);
    unsigned l = (unsigned)sim_leader(c), f = (l + 1 + (unsigned)(seed % 2)) % 3, has = 3 - l - f;
    sim_server_end(c, f, SIM_KILLED);
    scene_put(c, "d", bytes, sizeof bytes);
    sim_server_end(c, has, SIM_KILLED);
    sim_server_start(c, f);
    sim_cut(c->net, l, has, true);
    sim_cut(c->net, has, l, true);
    sim_server_start(c, has);
    sim_sleep(c, 2000);
    turn_bad(&c->servers[l], 3);
    turn_bad(&c->servers[f], 3);
    struct wanted w = {.s = &c->servers[f], .bytes = bytes};
    struct fs fs = {.map = kv_server_map(w.s->kv)};
    fs_all_ranges(&fs, read_nowhere, &w);
    if (w.ranges != 1) sim_fail(c, "%llu values cannot be read", (unsigned long long)w.ranges);
    sim_join(c);
    sim_sleep(c, 6000);
    read_all(&c->servers[f], bytes);
    sim_cluster_free(c);
}

/* ---- an emptied disk ---- */

/* The connections of an emptied server break again and again while it is refilled. Its disk has no space for data that is
 * fetched in vain. */
static void many_tries(uint64_t seed)
{
    static uint8_t bytes[300000];
    struct sim_options o = scene_short_log(seed, "many tries", 3, 3);
    struct sim_cluster *c = scene_with_values(&o, bytes, sizeof bytes);
    unsigned l = (unsigned)sim_leader(c);
    struct sim_server *s = &c->servers[(l + 1) % 3];
    sim_net_config(c->net)->bytes_per_s = 4 * MIB;
    sim_disk_capacity(s->disk, 6 * MIB);
    scene_wipe(c, s->at);
    if (!sim_wait(c, scene_refills, s, 10000)) sim_fail(c, "nothing comes in");
    for (unsigned i = 0; i < 30; i++) {
        sim_reset(c->net, l, s->at);
        sim_reset(c->net, s->at, l);
        sim_sleep(c, 20);
        if (seed % 2 == 0 || i != 1) continue;
        sim_server_end(c, s->at, SIM_KILLED);
        sim_server_start(c, s->at);
    }
    if (!sim_wait(c, scene_caught_up, s, 30000)) sim_fail(c, "it is not refilled");
    struct fs fs = {.map = kv_server_map(s->kv)};
    fs_all_ranges(&fs, scene_must_have, s);
    read_all(s, bytes);
    sim_cluster_free(c);
}

static void test_many_tries(void **state) { sim_seeds(1, 4, many_tries); }

/* ---- who sent a snapshot has lost its disk ---- */

static bool is_filled(void *arg) { return ((struct sim_server *)arg)->node->data->refill.filled; }

/* An emptied server that has begun to pull so many values, v0, v1 ..., over lines of that speed. */
static struct sim_server *pulling(const struct sim_options *o, unsigned n, uint64_t bytes_per_s, uint8_t *bytes, uint32_t nbytes)
{
    char key[16];
    struct sim_cluster *c = sim_cluster_new(o);
    for (uint32_t i = 0; i < nbytes; i++) bytes[i] = (uint8_t)prng_u64(&c->rng);
    sim_start_all(c);
    for (unsigned i = 0; i < n; i++) {
        snprintf(key, sizeof key, "v%u", i);
        scene_put(c, key, bytes, nbytes);
    }
    sim_sleep(c, 2000);
    sim_net_config(c->net)->bytes_per_s = bytes_per_s;
    struct sim_server *s = scene_wipe(c, ((unsigned)sim_leader(c) + 1) % 3);
    if (!sim_wait(c, scene_refills, s, 10000)) sim_fail(c, "nothing is pulled");
    return s;
}

/* The leader's machine dies without a word while an emptied server pulls the payload of its snapshot, and is back with an
 * empty disk before that server notices: its connection takes the old one's place. That nothing is there now says nothing
 * about what is dead. (All that was still to be pulled was taken for dead.) */
static void sender_wiped(uint64_t seed)
{
    static uint8_t bytes[1000000];
    struct sim_options o = scene_options(seed, "sender wiped");
    o.node.checkpoint_bytes = 4 * MIB;
    o.net.half_open = true;
    struct sim_server *s = pulling(&o, 16, 8 * MIB, bytes, sizeof bytes);
    struct sim_cluster *c = s->cluster;
    unsigned l = (unsigned)sim_leader(c);
    sim_server_end(c, l, SIM_POWER_CUT);
    sim_server_wipe(c, l);
    sim_sleep(c, 20);
    sim_server_start(c, l);
    if (!sim_wait(c, is_filled, s, 20000)) sim_fail(c, "the server is not refilled");
    struct fs fs = {.map = kv_server_map(s->kv)};
    fs_all_ranges(&fs, scene_must_have, s);
    sim_cluster_free(c);
}

static void test_sender_wiped(void **state) { sim_seeds(1, 6, sender_wiped); }

/* While an emptied server pulls the payload of its snapshot, half of each value is overwritten, and that is dead at the leader: it
 * gets the other halves all the same. (It took the whole range for dead.) */
static void parts_die(uint64_t seed)
{
    static uint8_t bytes[300000];
    char key[16];
    struct sim_options o = scene_options(seed, "parts die");
    o.node.checkpoint_bytes = 1 * MIB;
    o.node.log.cache_bytes = 8 * KIB;
    o.node.log.trail_bytes = 2 * MIB;
    o.node.log.compact_live_percent = 90;
    o.node.log.compact_slack_bytes = 1;
    o.node.log.segment_bytes = 1 * MIB;
    struct sim_server *s = pulling(&o, 24, 1 * MIB, bytes, sizeof bytes);
    struct sim_cluster *c = s->cluster;
    unsigned l = (unsigned)sim_leader(c);
    for (unsigned i = 20; i-- > 8;) {
        struct fs fs = {.map = kv_server_map(c->servers[l].kv)};
        struct fs_attr a;
        snprintf(key, sizeof key, "v%u", i);
        if (fs_lookup(&fs, FS_ROOT_INO, slice_str(key), &a)) sim_fail(c, "no such file");
        struct kv_op write = {.code = KV_WRITE, .ino = a.ino, .off = seed % 2 * 150000, .data = slice_of(bytes, 150000)};
        if (scene_ask(c, &write) < 0) sim_fail(c, "it cannot be written");
    }
    scene_must_install(s);
    sim_sleep(c, 5000);
    struct fs fs = {.map = kv_server_map(s->kv)};
    fs_all_ranges(&fs, scene_must_have, s);
    sim_cluster_free(c);
}

static void test_parts_die(void **state) { sim_seeds(1, 6, parts_die); }

static bool has_applied(void *arg)
{
    struct sim_server *s = arg;
    struct node_status st;
    if (!s->node) sim_fail(s->cluster, "server %u has ended: %s", s->at + 1, s->last_words);
    sim_status(s->cluster, s->at, &st);
    return st.raft.applied >= 40;
}

/* A server that has just started reads back what is committed, to apply it, and one of these reads fails: it reads again. (It
 * ended itself, and wanted its directory to be emptied.) */
static void read_back(uint64_t seed)
{
    static const uint8_t bytes[20000];
    struct sim_options o = scene_options(seed, "read back");
    o.n = seed % 2 ? 1 : 3;
    o.node.checkpoint_bytes = 16 * MIB;
    o.node.log.cache_bytes = 8 * KIB;
    struct sim_cluster *c = sim_cluster_new(&o);
    sim_start_all(c);
    for (unsigned i = 0; i < 40; i++) scene_put(c, "a", bytes, sizeof bytes);
    struct sim_server *s = &c->servers[sim_leader(c)];
    sim_server_end(c, s->at, SIM_KILLED);
    sim_server_start(c, s->at);
    sim_disk_fault(s->disk, SIM_DISK_ERROR, 1u << DISK_READ, 1 + seed / 2 % 2, -EIO);
    if (!sim_wait(c, has_applied, s, 10000)) sim_fail(c, "it does not apply what is committed");
    if (sim_disk_fault_due(s->disk)) sim_fail(c, "no read has failed");
    sim_cluster_free(c);
}

static void test_read_back(void **state) { sim_seeds(1, 8, read_back); }

static bool has_mended(void *arg) { return ((struct sim_server *)arg)->node->data->repairs > 0; }

static void read_rest(void *ctx, uint64_t index, uint32_t off, uint32_t len)
{
    struct wanted *w = ctx, rest = {.s = w->s, .bytes = w->bytes + (len == 130000 ? 170000 : 0)};
    read_range(&rest, index, off, len);
}

#define WHOLE 300000u

/* A follower that has damage in the first half of the value a, whose file is *ino. */
static struct sim_server *follower_with_damage(uint64_t seed, const char *title, uint8_t bytes[WHOLE], uint64_t *ino)
{
    struct sim_options o = scene_short_log(seed, title, 3, 3);
    struct sim_cluster *c = scene_with_values(&o, bytes, WHOLE);
    struct sim_server *s = &c->servers[((unsigned)sim_leader(c) + 1) % 3];
    struct fs fs = {.map = kv_server_map(s->kv)};
    struct fs_attr a;
    if (fs_lookup(&fs, FS_ROOT_INO, slice_str("a"), &a)) sim_fail(c, "no such file");
    turn_bad(s, 0);
    *ino = a.ino;
    return s;
}

/* It can read all values while nobody else is there. */
static void must_have_alone(struct sim_server *s, const uint8_t *bytes)
{
    struct wanted w = {.s = s, .bytes = bytes};
    struct fs fs = {.map = kv_server_map(s->kv)};
    for (unsigned i = 0; i < 3; i++)
        if (i != s->at) sim_server_end(s->cluster, i, SIM_KILLED);
    fs_all_ranges(&fs, read_rest, &w);
}

/* Compaction comes upon damage in a value that nobody reads: it is mended then, while the others still have it. (The segment was
 * left alone, and there was one copy less until somebody read it.) */
static void found_by_compaction(uint64_t seed)
{
    static uint8_t bytes[WHOLE];
    uint64_t ino;
    struct sim_server *s = follower_with_damage(seed, "found by compaction", bytes, &ino);
    struct sim_cluster *c = s->cluster;
    struct kv_op write = {.code = KV_WRITE, .ino = ino, .off = 170000, .data = slice_of(bytes + 170000, 130000)};
    if (scene_ask(c, &write) < 0) sim_fail(c, "it cannot be written");
    if (!sim_wait(c, has_mended, s, 30000)) sim_fail(c, "nothing is mended");
    sim_sleep(c, 2000);
    must_have_alone(s, bytes);
    sim_cluster_free(c);
}

static void test_found_by_compaction(void **state) { sim_seeds(1, 6, found_by_compaction); }

/* As above, but nobody can be asked just then: it is mended once somebody can. */
static void found_alone(uint64_t seed)
{
    static uint8_t bytes[WHOLE];
    uint64_t ino;
    struct sim_server *s = follower_with_damage(seed, "found alone", bytes, &ino);
    struct sim_cluster *c = s->cluster;
    sim_disk_hang(s->disk, true);
    struct kv_op write = {.code = KV_WRITE, .ino = ino, .off = 170000, .data = slice_of(bytes + 170000, 130000)};
    if (scene_ask(c, &write) < 0) sim_fail(c, "it cannot be written");
    sim_sleep(c, 200);
    sim_isolate(c, s->at, true);
    sim_disk_hang(s->disk, false);
    sim_sleep(c, 20000);
    if (has_mended(s)) sim_fail(c, "by whom?");
    sim_isolate(c, s->at, false);
    if (!sim_wait(c, has_mended, s, 3600000)) sim_fail(c, "nothing is mended");
    sim_cluster_free(c);
}

static void test_found_alone(void **state) { sim_seeds(1, 6, found_alone); }

/* As above, but there is no space for what a peer gives. */
static void found_full(uint64_t seed)
{
    static uint8_t bytes[WHOLE];
    uint64_t ino;
    struct sim_server *s = follower_with_damage(seed, "found full", bytes, &ino);
    struct sim_cluster *c = s->cluster;
    sim_disk_capacity(s->disk, sim_disk_used(s->disk));
    struct kv_op cut = {.code = KV_SETATTR, .ino = ino, .flags = FS_SET_SIZE, .len = 170000};
    if (scene_ask(c, &cut) < 0) sim_fail(c, "it cannot be cut");
    if (!sim_wait(c, has_mended, s, 30000)) sim_fail(c, "nothing is mended");
    sim_sleep(c, 10000);
    sim_disk_capacity(s->disk, 0);
    sim_sleep(c, 1200000);
    must_have_alone(s, bytes);
    sim_cluster_free(c);
}

static void test_found_full(void **state) { sim_seeds(1, 6, found_full); }

/* A server was installed without bytes that nobody could read at that time, and restarts: it looks for them by itself, and
 * takes them once they can be read; what is still lost its status says. (It forgot what it lacks, until somebody read it: seed
 * 5000538 of the swarm of that day.) */
static void forgotten(uint64_t seed)
{
    static uint8_t bytes[300000];
    struct sim_options o = scene_short_log(seed, "forgotten", 3, 3);
    struct sim_cluster *c = scene_with_values(&o, bytes, sizeof bytes);
    for (unsigned i = 0; i < 3; i++) turn_bad(&c->servers[i], 0);
    unsigned l = (unsigned)sim_leader(c);
    struct sim_server *s = scene_wipe(c, (l + 1) % 3);
    scene_must_install(s);
    sim_server_end(c, s->at, SIM_KILLED);
    if (seed % 2) turn_bad(&c->servers[l], 0);
    sim_server_start(c, s->at);
    sim_sleep(c, 15000);
    if (seed % 2 == 0) {
        must_say(s, "\nlost_parts 1\nlost.0 ", " a\n");
        turn_bad(&c->servers[l], 0);
        sim_sleep(c, 70000);
    }
    must_say(s, "\nlost_parts 0\n", "");
    struct fs fs = {.map = kv_server_map(s->kv)};
    fs_all_ranges(&fs, scene_must_have, s);
    sim_cluster_free(c);
}

/* What a server lacks is given to it when it has no space: it gets it once there is. */
static void given_in_vain(uint64_t seed)
{
    static uint8_t bytes[300000];
    struct sim_options o = scene_short_log(seed, "given in vain", 3, 3);
    struct sim_cluster *c = scene_with_values(&o, bytes, sizeof bytes);
    for (unsigned i = 0; i < 3; i++) turn_bad(&c->servers[i], 0);
    unsigned l = (unsigned)sim_leader(c);
    struct sim_server *s = scene_wipe(c, (l + 1) % 3);
    scene_must_install(s);
    sim_server_end(c, s->at, SIM_KILLED);
    turn_bad(&c->servers[l], 0);
    sim_disk_capacity(s->disk, sim_disk_used(s->disk));
    sim_server_start(c, s->at);
    sim_sleep(c, 15000);
    sim_disk_capacity(s->disk, 0);
    sim_sleep(c, 60000);
    struct fs fs = {.map = kv_server_map(s->kv)};
    fs_all_ranges(&fs, scene_must_have, s);
    sim_cluster_free(c);
}

static void test_given_in_vain(void **state) { sim_seeds(1, 6, given_in_vain); }
static void test_forgotten(void **state) { sim_seeds(1, 6, forgotten); }

static void nth_range(void *ctx, uint64_t index, uint32_t off, uint32_t len)
{
    struct nth *x = ctx;
    if (x->n++ == x->k) *(struct node_range *)x->w.bytes = (struct node_range){index, off, len};
}

static struct node_range range_of(struct sim_server *s, unsigned k)
{
    struct node_range r = {0};
    struct nth x = {.w = {.s = s, .bytes = (uint8_t *)&r}, .k = k};
    struct fs fs = {.map = kv_server_map(s->kv)};
    fs_all_ranges(&fs, nth_range, &x);
    return r;
}

/* A server that asks for bytes is killed before the answer is there, for the other's disk is slow, and asks for others of the same
 * length after its start: it does not take the old answer for them. (Requests were numbered from 1 in each life, and the other
 * took the new connection for the old one, where memory had given it the same place.) */
static void late_answer(uint64_t seed)
{
    static uint8_t bytes[2][300000], got[300000];
    struct sim_options o = scene_short_log(seed, "late answer", 3, 3);
    struct sim_cluster *c = sim_cluster_new(&o);
    memset(bytes[0], 0xaa, sizeof bytes[0]);
    memset(bytes[1], 0xbb, sizeof bytes[1]);
    sim_start_all(c);
    scene_put(c, "a", bytes[0], sizeof bytes[0]);
    scene_put(c, "b", bytes[1], sizeof bytes[1]);
    scene_put(c, "c", bytes[1], sizeof bytes[1]);
    sim_sleep(c, 2000);
    unsigned l = (unsigned)sim_leader(c);
    struct sim_server *s = &c->servers[(l + 1 + seed % 2) % 3];
    for (unsigned k = 0; k < 2; k++) turn_bad(s, k);
    for (unsigned i = 0; i < 3; i++)
        if (i != s->at) sim_disk_hang(c->servers[i].disk, true);
    struct node_range a = range_of(s, 0), b = range_of(s, 1);
    int err = 1;
    struct log_read r = {.index = a.index, .off = a.off, .n = a.n, .p = got, .done = read_done, .arg = &err};
    node_payload(s->node, &r);
    sim_sleep(c, 20);
    uint64_t asked = s->node->data->fetcher.last_id;
    sim_server_end(c, s->at, SIM_KILLED);
    sim_server_start(c, s->at);
    if (asked - s->node->data->fetcher.last_id < 1000) sim_fail(c, "it numbers its requests as its former life did");
    sim_sleep(c, 50);
    err = 1;
    r = (struct log_read){.index = b.index, .off = b.off, .n = b.n, .p = got, .done = read_done, .arg = &err};
    node_payload(s->node, &r);
    sim_sleep(c, 20);
    for (unsigned i = 0; i < 3; i++) sim_disk_hang(c->servers[i].disk, false);
    if (!sim_wait(c, scene_answered, &err, 30000) || err) sim_fail(c, "no answer");
    if (memcmp(got, bytes[1], b.n) != 0) sim_fail(c, "wrong bytes are taken for repaired");
    sim_cluster_free(c);
}

static void test_late_answer(void **state) { sim_seeds(1, 20, late_answer); }
/* A value is written and deleted while one server is away, and its bytes are freed. After a power cut the checkpoint on disk
 * still names it, and one of those who knew better does not come back: the other two go on. */
static void freed_and_cut(uint64_t seed)
{
    static uint8_t bytes[300000];
    struct sim_options o = scene_short_log(seed, "freed, and a power cut", 3, 3);
    struct sim_cluster *c = scene_with_values(&o, bytes, sizeof bytes);
    unsigned l = (unsigned)sim_leader(c), away = (l + 1 + (unsigned)(seed % 2)) % 3, gone = seed % 4 < 2 ? l : 3 - l - away;
    sim_server_end(c, away, SIM_KILLED);
    scene_put(c, "old", bytes, sizeof bytes);
    scene_put(c, "a", bytes, sizeof bytes);
    sim_sleep(c, 2000);
    struct kv_op delete = {.code = KV_DELETE, .name = slice_str("old")};
    if (scene_ask(c, &delete)) sim_fail(c, "it is not deleted");
    sim_sleep(c, 500 * (seed % 3));
    sim_end_all(c, SIM_POWER_CUT);
    for (unsigned i = 0; i < 3; i++)
        if (i != gone) sim_server_start(c, i);
    scene_put(c, "b", bytes, sizeof bytes);
    sim_server_start(c, gone);
    sim_sleep(c, 5000);
    if (alike(c, bytes)) sim_fail(c, "something else is lost");
    sim_cluster_free(c);
}

/* Of a value that one server has not got yet the other that comes back after a power cut has rotten blocks, and the third,
 * which may have them, does not come: the two go on, for without one another they commit nothing. The blocks are found
 * once the third is there. */
static void rotten_and_cut(uint64_t seed)
{
    static uint8_t bytes[300000];
    struct sim_options o = scene_short_log(seed, "rotten, and a power cut", 3, 3);
    struct sim_cluster *c = scene_with_values(&o, bytes, sizeof bytes);
    unsigned l = (unsigned)sim_leader(c), away = (l + 1 + (unsigned)(seed % 2)) % 3, gone = seed % 4 < 2 ? l : 3 - l - away;
    sim_server_end(c, away, SIM_KILLED);
    scene_put(c, "a", bytes, sizeof bytes);
    scene_put(c, "b", bytes, sizeof bytes);
    sim_sleep(c, 2000);
    turn_bad(&c->servers[3 - away - gone], 1);
    sim_end_all(c, SIM_POWER_CUT);
    for (unsigned i = 0; i < 3; i++)
        if (i != gone) sim_server_start(c, i);
    sim_sleep(c, 20000);
    scene_put(c, "c", bytes, sizeof bytes);
    sim_server_start(c, gone);
    sim_sleep(c, 5000);
    if (alike(c, bytes)) sim_fail(c, "something is lost");
    sim_cluster_free(c);
}

/* The same without a power cut: the third dies while the one that was away is being installed. */
static void rotten_and_killed(uint64_t seed)
{
    static uint8_t bytes[300000];
    struct sim_options o = scene_short_log(seed, "rotten, and the third dies", 3, 3);
    struct sim_cluster *c = scene_with_values(&o, bytes, sizeof bytes);
    unsigned l = (unsigned)sim_leader(c), away = (l + 1 + (unsigned)(seed % 2)) % 3, gone = 3 - l - away;
    sim_server_end(c, away, SIM_KILLED);
    scene_put(c, "a", bytes, sizeof bytes);
    scene_put(c, "b", bytes, sizeof bytes);
    sim_sleep(c, 2000);
    turn_bad(&c->servers[l], 1);
    sim_server_start(c, away);
    if (!sim_wait(c, scene_receives, &c->servers[away], 5000)) sim_fail(c, "no snapshot");
    sim_server_end(c, gone, SIM_KILLED);
    struct kv_op op = {.code = KV_PUT, .name = slice_str("c"), .data = slice_of(bytes, sizeof bytes)};
    if (scene_ask_within(c, &op, 30000) < 0) sim_fail(c, "it is not put");
    sim_server_start(c, gone);
    sim_sleep(c, 5000);
    if (alike(c, bytes)) sim_fail(c, "something is lost");
    sim_cluster_free(c);
}

static void test_rotten_and_killed(void **state) { sim_seeds(1, 6, rotten_and_killed); }
static void test_rotten_and_cut(void **state) { sim_seeds(1, 12, rotten_and_cut); }
static void test_freed_and_cut(void **state) { sim_seeds(1, 12, freed_and_cut); }

static bool leads(void *arg) { return sim_leader(((struct sim_server *)arg)->cluster) == (int)((struct sim_server *)arg)->at; }

static bool all_connected(void *arg)
{
    struct sim_cluster *c = arg;
    struct node_status st;
    for (unsigned i = 0; i < c->opt.n; i++) {
        sim_status(c, i, &st);
        if (st.peers_connected + 1 < c->opt.n) return false;
    }
    return true;
}

/* An emptied server loses its power right after it has installed a snapshot, and leads later: the cluster keeps its name. (The
 * name was written after the snapshot, and nothing told it again. So the leader gave the cluster another one, and who was away
 * then was refused for ever.) */
static void nameless(uint64_t seed)
{
    static uint8_t bytes[300000];
    struct sim_options o = scene_short_log(seed, "nameless", 3, 3);
    struct sim_cluster *c = scene_with_values(&o, bytes, sizeof bytes);
    unsigned l = (unsigned)sim_leader(c), away = (l + 2) % 3;
    uint64_t name = c->servers[l].node->cluster_id;
    struct sim_server *s = scene_wipe(c, (l + 1) % 3);
    if (!sim_wait(c, scene_has_installed, s, 10000)) sim_fail(c, "no snapshot");
    sim_server_end(c, s->at, seed % 2 ? SIM_KILLED : SIM_POWER_CUT);
    sim_server_start(c, s->at);
    sim_sleep(c, 3000);
    sim_server_end(c, away, SIM_KILLED);
    for (unsigned i = 0; i < 50 && !leads(s); i++) {
        if (sim_leader(c) >= 0) node_transfer(c->servers[sim_leader(c)].node, s->at + 1);
        sim_sleep(c, 100);
    }
    if (!leads(s)) sim_fail(c, "it does not become the leader");
    sim_sleep(c, 2000);
    sim_server_start(c, away);
    if (!sim_wait(c, all_connected, c, 10000)) sim_fail(c, "server %u is refused", away + 1);
    if (s->node->cluster_id != name) sim_fail(c, "the cluster has another name");
    sim_cluster_free(c);
}

static void test_nameless(void **state) { sim_seeds(1, 6, nameless); }

/* The leader cannot read back what a follower needs, and makes a checkpoint for it, the first there is. That fails, for its disk
 * is full just then: once there is space the follower
 * gets it. (It was not tried again before much had been written.) */
static void full_then_not(uint64_t seed)
{
    static uint8_t bytes[300000];
    struct sim_options o = scene_options(seed, "full then not");
    o.node.checkpoint_bytes = 64 * MIB;
    o.node.log.segment_bytes = MIB;
    o.node.log.cache_bytes = 8 * KIB;
    struct sim_cluster *c = scene_with_values(&o, bytes, sizeof bytes);
    unsigned l = (unsigned)sim_leader(c);
    struct sim_server *s = &c->servers[(l + 1) % 3];
    sim_server_end(c, s->at, SIM_KILLED);
    scene_put_values(c, bytes, sizeof bytes);
    sim_sleep(c, 1000);
    all_bad(&c->servers[l]);
    sim_disk_capacity(c->servers[l].disk, sim_disk_used(c->servers[l].disk));
    sim_disk_break(c->servers[l].disk, 1u << DISK_SYNC, -ENOSPC); /* It cannot even overwrite its reserved file. */
    sim_server_start(c, s->at);
    sim_sleep(c, 3000);
    if (scene_caught_up(s)) sim_fail(c, "there was no need for a snapshot");
    sim_disk_break(c->servers[l].disk, 0, 0);
    sim_disk_capacity(c->servers[l].disk, 0);
    if (!sim_wait(c, scene_caught_up, s, 120000)) sim_fail(c, "server %u stays behind", s->at + 1);
    sim_cluster_free(c);
}

static void test_full_then_not(void **state) { sim_seeds(1, 4, full_then_not); }
#define EDITIONS 12u

/* A file of many pieces is replaced by a new one again and again, faster than it can be read: who reads it gets one of them. */
static void replaced(uint64_t seed)
{
    static uint8_t bytes[100];
    static struct series w;
    struct sim_options o = scene_short_log(seed, "replaced", 3, 3);
    o.disk.wait_percent = 100;
    o.disk.op_ns_min = o.disk.op_ns_max = 8 * NS_PER_MS;
    struct sim_cluster *c = sim_cluster_new(&o);
    char name[16];
    series_begin(c, &w);
    w.key = name;
    for (unsigned i = 0; i < EDITIONS; i++) {
        snprintf(name, sizeof name, "edition%u", i);
        series_run(c, &w, KV_APPEND, slice_of(bytes, sizeof bytes), 10000, 64);
    }
    int status = 0;
    unsigned gets = 0;
    struct kv_call get = {.op = {.code = KV_GET, .name = slice_str("file")}, .done = scene_call_done, .arg = &status};
    for (unsigned i = 0; i < EDITIONS; i++) {
        snprintf(name, sizeof name, "edition%u", i);
        struct kv_op op = {.code = KV_RENAME, .ino = FS_ROOT_INO, .name = slice_str(name), .ino2 = FS_ROOT_INO, .name2 = slice_str("file")};
        if (scene_ask(c, &op)) sim_fail(c, "rename");
        if (status < 0) sim_fail(c, "get: %s", err_text(status));
        if (status == 0) {
            status = 1;
            gets++;
            kv_call(w.kv, &get);
        }
        sim_sleep(c, 20);
    }
    if (gets < 3) sim_fail(c, "it is read only when it is left alone");
    if (!sim_wait(c, scene_answered, &status, 10000) || status) sim_fail(c, "get: %s", err_text(status));
    series_end(c, &w);
    sim_cluster_free(c);
}

static void test_replaced(void **state) { sim_seeds(1, 2, replaced); }

/* ---- another history ---- */
static bool is_forsaken(void *arg) { return ((struct sim_server *)arg)->node->core->forsaken; }

static void put_some(struct sim_cluster *c, unsigned n, uint8_t fill)
{
    static uint8_t bytes[20000];
    char key[16];
    memset(bytes, fill, sizeof bytes);
    for (unsigned i = 0; i < n; i++) {
        snprintf(key, sizeof key, "k%u", i);
        scene_put(c, key, bytes, sizeof bytes);
    }
}

static void must_be_own(void *ctx, uint64_t index, uint32_t off, uint32_t len)
{
    const struct wanted *w = ctx;
    uint8_t *p = xmalloc(len);
    int err = read_payload(w, index, off, len, p);
    for (uint32_t i = 0; !err && i < len; i++)
        if (p[i] != w->bytes[0]) sim_fail(w->s->cluster, "server %u reads bytes of another history", w->s->at + 1);
    if (err && w->s->at) sim_fail(w->s->cluster, "server %u cannot read a value: %s", w->s->at + 1, err_text(err));
    free(p);
}

/* Reverts two of three servers to older directories. The first server has writes that they lack, and stays off. */
static struct sim_cluster *fork_history(uint64_t seed)
{
    struct sim_options o = scene_short_log(seed, "other history", 3, 3);
    struct sim_disk *old[3];
    o.unwatched = true;
    struct sim_cluster *c = sim_cluster_new(&o);
    sim_start_all(c);
    put_some(c, 1, 'a');
    sim_sleep(c, 1000);
    sim_end_all(c, SIM_KILLED);
    for (unsigned i = 1; i < 3; i++) old[i] = sim_disk_clone(c->servers[i].disk, sim_clock(c->world, i), seed + i);
    sim_start_all(c);
    put_some(c, 40, 'b');
    sim_sleep(c, 1000);
    sim_end_all(c, SIM_KILLED);
    for (unsigned i = 1; i < 3; i++) {
        sim_disk_free(c->servers[i].disk);
        c->servers[i].disk = old[i];
        c->servers[i].gate.disk = sim_disk_door(old[i]);
        sim_server_start(c, i);
    }
    return c;
}

/* The leader has trimmed the entries at which the histories differ, and has restarted since. */
static void forked_checkpoint(uint64_t seed)
{
    struct sim_cluster *c = fork_history(seed);
    struct sim_server *forked = &c->servers[0];
    for (unsigned round = 0; round < 5; round++) {
        put_some(c, round < 3 ? 1 : 60, 'c');
        for (unsigned i = 1; i < 3; i++) sim_server_end(c, i, SIM_KILLED);
        for (unsigned i = 1; i < 3; i++) sim_server_start(c, i);
    }
    put_some(c, 1, 'c');
    for (unsigned start = 0; start < 2; start++) {
        sim_server_start(c, 0);
        assert_true(log_first(c->servers[sim_leader(c)].node->log) > log_last(forked->node->log) + 1);
        if (!sim_wait(c, is_forsaken, forked, 10000)) sim_fail(c, "the fork is not reported");
        put_some(c, 30, 'd');
        sim_sleep(c, 10000);
        struct fs fs = {.map = kv_server_map(forked->kv)};
        fs_all_ranges(&fs, must_be_own, &(struct wanted){.s = forked, .bytes = (const uint8_t *)"b"});
        assert_int_equal(forked->node->snapshots_installed, 0);
        sim_server_end(c, 0, SIM_KILLED);
    }
    sim_cluster_free(c);
}

/* Two of three get older copies of their directories back and write other entries where the third has what they have lost. Damage
 * on their disks is not mended from the third, nor that on its disk from them: the same places have other bytes there. */
static void other_history(uint64_t seed)
{
    struct sim_cluster *c = fork_history(seed);
    struct sim_server *third = &c->servers[0];
    put_some(c, 30, 'c');
    sim_server_start(c, 0);
    if (!sim_wait(c, is_forsaken, third, 10000)) sim_fail(c, "the third follows those who have lost what it has");
    sim_sleep(c, 1000);
    struct sim_server *s = seed % 2 ? third : &c->servers[sim_leader(c)];
    all_bad(s);
    struct wanted w = {.s = s, .bytes = (const uint8_t *)(seed % 2 ? "b" : "c")};
    struct fs fs = {.map = kv_server_map(s->kv)};
    fs_all_ranges(&fs, must_be_own, &w);
    sim_cluster_free(c);
}

static bool is_fenced(void *arg)
{
    struct sim_server *s = arg;
    struct node_status st;
    sim_status(s->cluster, s->at, &st);
    return st.raft.standing == RAFT_FENCED;
}

static bool refilled(void *arg) { return !is_fenced(arg) && scene_caught_up(arg); }

/* The last write that a follower has acknowledged never happened, and it starts again from that disk, which the swarm would
 * empty (nemesis.h). A while later `meta` tells of the write. At once nothing does, but the leader remembers, and has it fenced. */
static void last_write_lost(uint64_t seed)
{
    static uint8_t bytes[20000];
    struct sim_options o = scene_options(seed, "last write lost");
    struct sim_cluster *c = sim_cluster_new(&o);
    struct node_status had, has;
    struct series calls;
    memset(bytes, 'a', sizeof bytes);
    struct slice value = slice_of(bytes, prng_between(&c->rng, 2000, sizeof bytes));
    series_begin(c, &calls);
    series_run(c, &calls, KV_PUT, value, 1, 1);
    sim_sleep(c, 1000);
    unsigned l = (unsigned)sim_leader(c);
    struct sim_server *s = &c->servers[(l + 1) % 3], *other = &c->servers[(l + 2) % 3];
    bool later = seed % 3 == 0;
    s->suspect = later;
    sim_disk_hang(other->disk, true); /* so the answer rests on the write that is lost */
    sim_disk_fault(s->disk, SIM_DISK_LOST, 1u << DISK_WRITE, 1, 0);
    sim_disk_fault_only(s->disk, "seg-");
    memset(bytes, 'b', sizeof bytes);
    series_run(c, &calls, KV_PUT, value, 1, 1);
    series_end(c, &calls);
    sim_disk_hang(other->disk, false);
    if (later) sim_sleep(c, 200);
    if (!sim_disk_lies(s->disk)) sim_fail(c, "no write was acknowledged and lost");
    sim_status(c, s->at, &had);
    sim_server_end(c, s->at, seed % 2 ? SIM_POWER_CUT : SIM_KILLED);
    sim_server_start(c, s->at);
    sim_status(c, s->at, &has);
    if (has.raft.last >= had.raft.last) sim_fail(c, "server %u lacks nothing", s->at + 1);
    if (is_fenced(s) != later) sim_fail(c, "server %u comes up as %s", s->at + 1, raft_standing_name(has.raft.standing));
    if (!sim_wait(c, is_fenced, s, 10000)) sim_fail(c, "the leader does not notice what server %u forgot", s->at + 1);
    if (!sim_wait(c, refilled, s, 10000)) sim_fail(c, "server %u is not refilled", s->at + 1);
    sim_sleep(c, 200);
    /* It is on its disk now, and it counts again. */
    sim_server_end(c, l, SIM_KILLED);
    sim_server_end(c, s->at, SIM_POWER_CUT);
    sim_server_start(c, s->at);
    sim_status(c, s->at, &has);
    if (has.raft.last < had.raft.last) sim_fail(c, "server %u lacks it again", s->at + 1);
    scene_put(c, "after", bytes, (uint32_t)value.n);
    sim_sleep(c, 1000);
    struct wanted w = {.s = s, .bytes = bytes};
    struct fs fs = {.map = kv_server_map(s->kv)};
    fs_all_ranges(&fs, scene_must_have, s);
    fs_all_ranges(&fs, must_be_own, &w);
    sim_cluster_free(c);
}

static void test_last_write_lost(void **state) { sim_seeds(1, 12, last_write_lost); }
static void test_forked_checkpoint(void **state) { sim_seeds(1, 6, forked_checkpoint); }
static void test_other_history(void **state) { sim_seeds(1, 6, other_history); }
static void test_scattered(void **state) { sim_seeds(1, 12, scattered); }
static void test_not_yet_known(void **state) { sim_seeds(1, 6, not_yet_known); }
static void test_many_corrupt_ranges(void **state) { sim_seeds(1, 2, many_corrupt_ranges); }
static void test_nowhere(void **state) { sim_seeds(1, 12, nowhere); }
static void test_healed(void **state) { sim_seeds(1, 4, healed); }
static void test_all_lost(void **state) { sim_seeds(1, 2, all_lost); }
static void test_newcomer(void **state) { sim_seeds(1, 6, newcomer); }
static void test_away(void **state) { sim_seeds(1, 12, away); }
static void test_two_at_once(void **state) { sim_seeds(1, 6, two_at_once); }
static void test_half_way(void **state) { sim_seeds(1, 6, half_way); }
static void test_returns(void **state) { sim_seeds(1, 6, returns); }
static void test_rotten_image(void **state) { sim_seeds(1, 6, rotten_image); }
static void test_never_committed(void **state) { sim_seeds(1, 8, never_committed); }

int main(void)
{
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_many_tries),
        cmocka_unit_test(test_sender_wiped),
        cmocka_unit_test(test_parts_die),
        cmocka_unit_test(test_read_back),
        cmocka_unit_test(test_found_alone),
        cmocka_unit_test(test_found_full),
        cmocka_unit_test(test_found_by_compaction),
        cmocka_unit_test(test_given_in_vain),
        cmocka_unit_test(test_forgotten),
        cmocka_unit_test(test_late_answer),
        cmocka_unit_test(test_rotten_and_killed),
        cmocka_unit_test(test_rotten_and_cut),
        cmocka_unit_test(test_freed_and_cut),
        cmocka_unit_test(test_nameless),
        cmocka_unit_test(test_full_then_not),
        cmocka_unit_test(test_replaced),
        cmocka_unit_test(test_other_history),
        cmocka_unit_test(test_forked_checkpoint),
        cmocka_unit_test(test_scattered),
        cmocka_unit_test(test_not_yet_known),
        cmocka_unit_test(test_many_corrupt_ranges),
        cmocka_unit_test(test_nowhere),
        cmocka_unit_test(test_healed),
        cmocka_unit_test(test_all_lost),
        cmocka_unit_test(test_newcomer),
        cmocka_unit_test(test_away),
        cmocka_unit_test(test_two_at_once),
        cmocka_unit_test(test_half_way),
        cmocka_unit_test(test_returns),
        cmocka_unit_test(test_rotten_image),
        cmocka_unit_test(test_never_committed),
        cmocka_unit_test(test_last_write_lost),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
