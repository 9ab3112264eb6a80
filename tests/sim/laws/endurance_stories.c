/* endurance_stories.c - stories in which other programs keep every disk full, and take each byte that a node frees. */
#include "kv/server/server.h"
#include "kv/space/place.h"
#include "raft/log/log_priv.h"
#include "tests/sim/laws/story.h"

#define ROUNDS 150u /* Each logs several pages, so together they fill the spare segments many times. */

static const char *const layouts[] = {"0", "000", "00w", "111", "11w"};
static const enum laws_fault_code faults[] = {FAULT_NO_SPACE, FAULT_NO_INODES, FAULT_QUOTA};

static void exhaust(struct laws *w, enum laws_fault_code fault)
{
    laws_each_machine(m, w) REQUIRE(w, !m->member || laws_inject_lasting(w, m, fault));
    laws_sleep(w, LAWS_NOTICE_MS);
    for (unsigned n = 0; laws_write(w, FILE_BYTES) != -ENOSPC; n++) REQUIRE(w, n < 40);
}

/* The write of a new client also opens its session. */
static void visit(struct laws *w)
{
    uint64_t begun_at = laws_now(w);
    int err = laws_write(w, FILE_BYTES);
    bool may_fit = w->machines[0].first_quota_refusal || w->machines[0].server->stores; /* Nobody takes that space. */
    REQUIRE(w, err == -ENOSPC || (!err && may_fit));
    REQUIRE(w, laws_call(w, (struct kv_op){.code = KV_SESSION_KEEP}) == 0);
    REQUIRE(w, !err || laws_now(w) - begun_at < LAWS_RESUME_MS);
}

static void delete_a_file(struct laws *w)
{
    struct laws_file deleted = w->files[0];
    REQUIRE(w, laws_read(w, &deleted) == 0);
    laws_delete(w, w->files);
    REQUIRE(w, laws_read(w, &deleted) == -ENOENT);
}

/* The deletions come last, because they give the logs more segments. */
static void endure(struct laws *w)
{
    for (unsigned n = 1; n <= ROUNDS; n++, laws_sleep(w, 100)) {
        visit(w);
        if (n % 50) continue;
        laws_restart_together(w);
        laws_sleep(w, LAWS_NOTICE_MS);
        laws_disconnect(w);
        sim_start(w->cluster->world, SIM_CLIENT_PROC);
        laws_connect(w);
    }
    delete_a_file(w);
    laws_end_faults(w, UINT64_MAX);
    laws_check_recovery(w);
    story_end(w);
}

static void full_disks_serve_without_end(uint64_t seed)
{
    struct laws *w = story_begin(seed, layouts[seed % 5], KV_COPIES_AUTO, MIB);
    exhaust(w, faults[seed % 3]);
    endure(w);
}

enum { SMALL_FILES = 300 };

static void put_small_files(struct laws *w, size_t bytes)
{
    static const uint8_t value[250];
    for (unsigned i = 0; i < SMALL_FILES; i++) {
        char key[16];
        snprintf(key, sizeof key, "small%u", i);
        const struct kv_op put = {.code = KV_PUT, .name = slice_str(key), .data = slice_of(value, bytes)};
        REQUIRE(w, laws_call(w, put) == 0);
    }
}

/* The newest checkpoint is absent or far too small, so its file cannot take a later one. */
static void full_disks_serve_a_map_that_has_outgrown_its_checkpoint(uint64_t seed)
{
    struct laws *w = story_begin(seed, seed % 2 ? "0" : "000", KV_COPIES_AUTO, seed % 4 < 2 ? MIB : FILE_BYTES);
    w->cluster->opt.node.checkpoint_bytes = 1024 * LAWS_SEGMENT;
    laws_restart_together(w);
    laws_sleep(w, LAWS_NOTICE_MS);
    put_small_files(w, 250);
    exhaust(w, faults[0]);
    endure(w);
}

static int rename_small_file(struct laws *w, unsigned number, const char *to)
{
    char from[16];
    snprintf(from, sizeof from, "small%u", number);
    const struct kv_op op = {
        .code = KV_RENAME, .ino = FS_ROOT_INO, .name = slice_str(from), .ino2 = FS_ROOT_INO, .name2 = slice_str(to)};
    return laws_call(w, op);
}

/* A full disk accepts renames, but longer names for all files would not fit into the files of the checkpoints. */
static void full_disks_refuse_to_outgrow_their_checkpoints(uint64_t seed)
{
    struct laws *w = story_begin(seed, layouts[seed % 5], KV_COPIES_AUTO, MIB);
    unsigned renamed = 0;
    char name[256];
    put_small_files(w, 1);
    exhaust(w, faults[0]);
    for (unsigned i = 1; i < SMALL_FILES; i++) {
        snprintf(name, sizeof name, "%0250u", i);
        int err = rename_small_file(w, i, name);
        REQUIRE(w, !err || err == -ENOSPC);
        renamed += !err;
    }
    REQUIRE(w, renamed > 0 && renamed < SMALL_FILES - 1);
    REQUIRE(w, rename_small_file(w, 0, "short") == 0);
    endure(w);
}

/* The burst begins as the disks fill, before any periodic report can tell the leader. */
static void burst_does_not_outgrow_the_checkpoints(uint64_t seed)
{
    struct laws *w = story_begin(seed, layouts[seed % 5], KV_COPIES_AUTO, MIB);
    char name[256];
    int err = 0;
    put_small_files(w, 1);
    laws_each_machine(m, w) REQUIRE(w, !m->member || laws_inject_lasting(w, m, faults[0]));
    for (unsigned i = 0; i < SMALL_FILES && !err; i++) {
        snprintf(name, sizeof name, "%0250u", i);
        const struct kv_op put = {.code = KV_PUT, .name = slice_str(name)};
        err = seed % 2 ? rename_small_file(w, i, name) : laws_call(w, put);
    }
    REQUIRE(w, !err || err == -ENOSPC); /* A node may get the space that it frees before the other program does. */
    laws_sleep(w, LAWS_NOTICE_MS);
    endure(w);
}

static void note_reply(struct kv_call *call, const struct kv_reply *reply) { *(int *)call->arg += 1; }

/* The leader admits these writes before it knows of the shortage, so their data stays in spare segments. */
static void writes_in_flight_leave_spares_for_the_log(uint64_t seed)
{
    static const uint8_t value[FILE_BYTES];
    static const char *const keys[] = {"a", "b"};
    struct laws *w = story_begin(seed, seed % 2 ? "0" : "000", KV_COPIES_AUTO, MIB);
    struct kv_call calls[2];
    int replies = 0;
    laws_each_machine(m, w) REQUIRE(w, !m->member || laws_inject_lasting(w, m, faults[2]));
    for (unsigned i = 0; i < 2; i++) {
        const struct kv_op put = {.code = KV_PUT, .name = slice_str(keys[i]), .data = slice_of(value, sizeof value)};
        calls[i] = (struct kv_call){.op = put, .done = note_reply, .arg = &replies};
        kv_call(w->client, &calls[i]);
    }
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, replies == 2);
    REQUIRE(w, laws_call(w, (struct kv_op){.code = KV_GET, .name = slice_str(keys[0])}) == 0);
    endure(w);
}

/* Member 3 is full, while the others take far more data than its spares could hold, in large and small entries. */
static struct laws *begin_with_full_follower(uint64_t seed, enum laws_fault_code fault, bool is_off)
{
    struct laws *w = story_begin(seed, seed % 4 < 2 ? "000" : "00w", KV_COPIES_AUTO, MIB / 2);
    struct laws_machine *full = story_machine(w, 3);
    story_elect(w, 1);
    story_strike(w, 3, fault);
    if (is_off) laws_switch_off(w, full);
    story_write(w, MIB);
    for (unsigned i = 0; i < 20; i++) REQUIRE(w, laws_write(w, 512) == 0);
    if (is_off) laws_switch_on(w, full);
    return w;
}

/* Only an allocation reveals a quota. A witness may never meet it, and another may have used its cushion by then. */
static void rely_on_full_follower(struct laws *w, unsigned failing, bool has_quota)
{
    struct laws_machine *full = story_machine(w, 3);
    REQUIRE(w, laws_inject_lasting(w, story_machine(w, failing), FAULT_SWITCHED_OFF));
    if (!has_quota) laws_write(w, FILE_BYTES); /* The leader may admit it before it notices the failure. */
    laws_sleep(w, LAWS_NOTICE_MS);
    for (unsigned n = 1; n <= ROUNDS / 2; n++, laws_sleep(w, 100)) {
        uint64_t begun_at = laws_now(w);
        int err = laws_write(w, FILE_BYTES);
        REQUIRE(w, err ? err == -ENOSPC && laws_now(w) - begun_at < LAWS_RESUME_MS : has_quota);
        REQUIRE(w, laws_call(w, (struct kv_op){.code = KV_SESSION_KEEP}) == 0);
        if (n % 30) continue;
        laws_switch_off(w, full);
        laws_switch_on(w, full);
        laws_sleep(w, LAWS_NOTICE_MS);
        laws_each_file(f, w) REQUIRE(w, laws_read(w, f) == 0);
    }
    REQUIRE(w, has_quota || laws_reports(w, PROBLEM_DISK_FULL, 3, ""));
    REQUIRE(w, has_quota || laws_reports(w, PROBLEM_CLUSTER_FULL, 0, "in the filesystems") ||
                   laws_reports(w, PROBLEM_CLUSTER_FULL, 0, "df -i"));
    REQUIRE(w, !laws_reports(w, PROBLEM_CLUSTER_FULL, 0, "Delete files"));
    delete_a_file(w);
    laws_end_faults(w, UINT64_MAX);
    laws_check_recovery(w);
    story_end(w);
}

static void full_follower_stands_in(uint64_t seed)
{
    rely_on_full_follower(begin_with_full_follower(seed, faults[seed % 3], false), 1 + seed % 2, seed % 3 == 2);
}

static void full_follower_stands_in_after_an_absence(uint64_t seed)
{
    rely_on_full_follower(begin_with_full_follower(seed, faults[seed / 4 % 2], true), 1 + seed % 2, false);
}

/* The next write can arrive before the log has failed to replace that spare. */
static void quota_is_reported_at_the_first_spare(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", KV_COPIES_AUTO, MIB / 2);
    struct log *log = node_log(story_machine(w, 3)->server->node);
    story_elect(w, 1);
    story_strike(w, 3, faults[2]);
    REQUIRE(w, raft__cushion_bytes(log) == 2 * LAWS_SEGMENT);
    sim_net_config(w->cluster->net)->bytes_per_s = 0;
    laws_switch_off(w, story_machine(w, 2)); /* A write now returns right after member 3 has acknowledged it. */
    while (raft__spares_ready(log) >= log->cfg.spare_segments + log->cfg.cushion_segments && !log->denied)
        REQUIRE(w, laws_write(w, FILE_BYTES) == 0);
    REQUIRE(w, laws_has_met_quota(story_machine(w, 3)) && node_member_room(story_machine(w, 1)->server->node, 3) == 0);
    laws_switch_on(w, story_machine(w, 2));
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

/* The others commit further writes while a slow member is still storing the one that has met its quota. */
static void quota_is_reported_before_the_entry_is_stored(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", KV_COPIES_AUTO, MIB / 2);
    struct sim_server *slow = story_machine(w, 3)->server;
    struct log *log = node_log(slow->node);
    story_elect(w, 1);
    story_strike(w, 3, faults[2]);
    sim_net_config(w->cluster->net)->bytes_per_s = 0;
    sim_disk_slow(slow->disk, 50);
    story_write(w, FILE_BYTES);
    for (unsigned ms = 0; !log->denied; ms++, laws_sleep(w, 1)) REQUIRE(w, ms < 1000);
    sim_disk_hang(slow->disk, true);
    laws_sleep(w, 2);
    REQUIRE(w, log_durable(log) < log_last(log) && node_member_room(story_machine(w, 1)->server->node, 3) == 0);
    sim_disk_hang(slow->disk, false);
    sim_disk_slow(slow->disk, 1);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

/* Returns whether the leader would make a write wait for space in a log. */
static bool paces(struct laws *w)
{
    const struct kv_server *leader = w->machines[sim_leader(w->cluster)].server->kv;
    return kv__place_pace(leader->place, FILE_BYTES) == -EAGAIN;
}

static void await_full_log(struct laws *w, unsigned id)
{
    const struct node *leader = w->machines[sim_leader(w->cluster)].server->node;
    for (unsigned n = 0; node_member_room(leader, id) > 0; n++, laws_sleep(w, 1))
        REQUIRE(w, n < 3000 && laws_call(w, (struct kv_op){.code = KV_SESSION_KEEP}) == 0);
}

/* A write waits a while for a full log that its commit does not need. Leaders whose own disks are full at times can
 * follow each other sooner than that, and the write would never end if each began to wait anew. */
static void new_leader_does_not_wait_for_a_full_minority(uint64_t seed)
{
    struct laws *w = story_begin(seed, "0000", 2, MIB);
    story_elect(w, 1);
    laws_sleep(w, LAWS_RESUME_MS);
    REQUIRE(w, laws_inject_lasting(w, &w->machines[3], faults[0]));
    await_full_log(w, 4);
    REQUIRE(w, paces(w));
    node_transfer(w->machines[0].server->node, 2);
    laws_sleep(w, 100);
    REQUIRE(w, sim_leader(w->cluster) == 1);
    await_full_log(w, 4);
    REQUIRE(w, !paces(w));
    REQUIRE(w, laws_write(w, FILE_BYTES) == 0);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

const struct story endurance_stories[] = {
    {STORY(full_disks_serve_without_end)},
    {STORY(full_disks_serve_a_map_that_has_outgrown_its_checkpoint)},
    {STORY(full_disks_refuse_to_outgrow_their_checkpoints)},
    {STORY(burst_does_not_outgrow_the_checkpoints)},
    {STORY(writes_in_flight_leave_spares_for_the_log)},
    {STORY(new_leader_does_not_wait_for_a_full_minority)},
    {STORY(full_follower_stands_in)},
    {STORY(full_follower_stands_in_after_an_absence)},
    {STORY(quota_is_reported_at_the_first_spare)},
    {STORY(quota_is_reported_before_the_entry_is_stored)},
    {0},
};
