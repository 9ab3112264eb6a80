/* space_stories.c - stories about members that run short of bytes, inodes or memory. */
#include "tests/sim/laws/story.h"

#include "kv/client/client.h"
#include "kv/promise.h"
#include "kv/server/space/available.h"
#include "kv/server/space/space.h"
#include "kv/space/place.h"
#include "raft/log/stores/store_change.h"

static struct sim_disk *disk_of(struct laws *w, unsigned id) { return story_machine(w, id)->server->disk; }

static struct log *log_of(struct laws *w, unsigned id) { return node_log(story_machine(w, id)->server->node); }

/* Small entries use up the spare segments of a full member. */
static void use_up_log(struct laws *w, unsigned id)
{
    for (unsigned i = 0; !log_blocked(log_of(w, id)); i++, laws_sleep(w, 50))
        REQUIRE(w, i < 400 && laws_write(w, 512) == 0);
}

static void delete_every_other_file(struct laws *w)
{
    for (unsigned i = w->nfiles; i-- > 0;)
        if (i % 2) laws_delete(w, &w->files[i]);
}

/* ---- law 10 ---- */

static void every_shortage_refuses_and_ends(uint64_t seed)
{
    static const char *const layouts[] = {"0", "000", "00w", "111", "11w"};
    for (enum laws_shortage which = 0; which < LAWS_SHORTAGES; which++) {
        struct laws *w = story_begin(seed, layouts[seed % 5], KV_COPIES_AUTO, MIB);
        laws_schedule_snapshots(w);
        laws_sleep(w, 11000);
        delete_every_other_file(w);
        REQUIRE(w, laws_try_shortage(w, which, seed % 2));
        story_end(w);
    }
}

static struct laws *begin_with_full_disks(uint64_t seed)
{
    static const char *const layouts[] = {"0", "000", "00w", "111", "11w"};
    struct laws *w = story_begin(seed, layouts[seed % 5], KV_COPIES_AUTO, MIB);
    laws_each_machine(m, w) REQUIRE(w, !m->member || laws_inject_lasting(w, m, FAULT_NO_SPACE));
    laws_sleep(w, LAWS_NOTICE_MS);
    for (unsigned n = 0; laws_write(w, FILE_BYTES) != -ENOSPC; n++) REQUIRE(w, n < 6);
    return w;
}

static void end_with_free_disks(struct laws *w)
{
    laws_end_faults(w, UINT64_MAX);
    laws_check_recovery(w);
    story_end(w);
}

static int keep_session(struct laws *w) { return laws_call(w, (struct kv_op){.code = KV_SESSION_KEEP}); }

/* A checkpoint frees a segment, which the other program takes only at its next tick. */
static bool has_free_bytes(struct laws *w)
{
    uint64_t total, avail;
    laws_each_machine(m, w)
    {
        if (m->member && disk_space(sim_disk_door(m->server->disk), &total, &avail) == 0 && avail) return true;
    }
    return false;
}

/* The retries outlast the client's session, which only its refused changes keep alive. */
static void retries_do_not_use_up_full_logs(uint64_t seed)
{
    struct laws *w = begin_with_full_disks(seed);
    unsigned refusals = 0;
    for (unsigned n = 0; n < 330; n++, laws_sleep(w, 2000)) {
        const int err = laws_write(w, FILE_BYTES);
        REQUIRE(w, err == -ENOSPC || (err == 0 && has_free_bytes(w)));
        refusals += err != 0;
    }
    REQUIRE(w, refusals >= 325);
    REQUIRE(w, laws_read(w, w->files) == 0 && keep_session(w) == 0);
    end_with_free_disks(w);
}

/* Member 3 has filled its spares with data that it got while it was not needed. Then member 2 fails. */
static void used_up_logs_still_refuse_and_read(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", KV_COPIES_ALL, MIB);
    story_elect(w, 1);
    story_ignore_full_followers(w, 1);
    story_strike(w, 3, FAULT_NO_SPACE);
    use_up_log(w, 3);
    story_strike(w, 2, FAULT_SWITCHED_OFF);
    REQUIRE(w, log_blocked(log_of(w, 3)));
    for (unsigned n = 0; n < 30; n++, laws_sleep(w, 2000)) REQUIRE(w, laws_write(w, FILE_BYTES) == -ENOSPC);
    REQUIRE(w, laws_read(w, w->files) == 0);
    end_with_free_disks(w);
}

/* The promise of a lock rests on that time, and a refusal without an entry renews no session. */
static void refusal_promises_no_session(uint64_t seed)
{
    struct laws *w = begin_with_full_disks(seed);
    uint64_t safe_until = kv_client_session_safe_until(w->client);
    laws_sleep(w, 1000);
    REQUIRE(w, safe_until && laws_write(w, FILE_BYTES) == -ENOSPC);
    REQUIRE(w, kv_client_session_safe_until(w->client) == safe_until);
    end_with_free_disks(w);
}

static void note_status(struct kv_call *call, const struct kv_reply *reply) { *(int *)call->arg = reply->status; }

/* The client misses the refusal of a creation, and repeats it when there is space. By then it has deleted that key. */
static void lost_refusal_keeps_the_order_of_changes(uint64_t seed)
{
    struct laws *w = story_begin(seed, "0", KV_COPIES_AUTO, MIB);
    const struct kv_op get = {.code = KV_GET, .name = slice_str("key")};
    int put_status = 1, delete_status = 1;
    struct kv_call put = {
        .op = {.code = KV_PUT, .name = get.name, .data = get.name}, .done = note_status, .arg = &put_status};
    struct kv_call delete = {.op = {.code = KV_DELETE, .name = get.name}, .done = note_status, .arg = &delete_status};
    story_strike(w, 1, FAULT_NO_SPACE);
    REQUIRE(w, laws_write(w, FILE_BYTES) == -ENOSPC);
    kv_call(w->client, &put);
    kv_call(w->client, &delete);
    w->client->conn->arg = NULL; /* The client ignores this connection's replies. */
    laws_sleep(w, 500);
    REQUIRE(w, put_status == 1 && delete_status == 1);
    laws_end_faults(w, UINT64_MAX);
    kv__link_close(w->client);
    laws_sleep(w, LAWS_RESUME_MS);
    REQUIRE(w, laws_call(w, get) == -ENOENT);
    laws_sleep(w, 1000);
    REQUIRE(w, put_status == -ENOSPC && delete_status == -ENOENT && laws_call(w, get) == -ENOENT);
    story_end(w);
}

/* Snapshots retain far more than the writes need, so deleting them would seem to help. */
static void one_short_member_costs_no_snapshot(uint64_t seed)
{
    static const struct {
        enum laws_fault_code fault;
        const char *words, *remedy;
    } rows[] = {{FAULT_NO_SPACE, "other programs", "Free space"},
                {FAULT_NO_INODES, "inodes", "df -i"},
                {FAULT_QUOTA, "refuses writes", "quota"}};
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct laws *w = story_begin(seed, seed % 2 ? "000" : "00w", KV_COPIES_AUTO, 2 * MIB);
        laws_schedule_snapshots(w);
        laws_sleep(w, 11000);
        while (w->nfiles > 1) laws_delete(w, w->files);
        story_strike(w, 2, rows[i].fault);
        /* Under a quota, compaction regains the unwritten half of each segment first. */
        for (unsigned n = 0; n < (i == 2 ? 100 : 30); n++, laws_sleep(w, 500)) story_write(w, FILE_BYTES);
        REQUIRE(w, laws_copy_on(&w->files[w->nfiles - 1], story_machine(w, 2))->state != COPY_INTACT);
        REQUIRE(w, !laws_expired_snapshots(w) && !laws_reports(w, PROBLEM_CLUSTER_FULL, 0, ""));
        REQUIRE(w, laws_reports(w, PROBLEM_DISK_FULL, 2, rows[i].words));
        REQUIRE(w, laws_reports(w, PROBLEM_DISK_FULL, 2, rows[i].remedy));
        laws_end_faults(w, UINT64_MAX);
        laws_sleep(w, LAWS_RESUME_MS);
        REQUIRE(w, !laws_reports(w, PROBLEM_DISK_FULL, 2, "") && !laws_reports(w, PROBLEM_LOG_FULL, 2, ""));
        story_end(w);
    }
}

static void store_without_inodes_is_named(uint64_t seed)
{
    struct laws *w = story_begin(seed, "10w", 2, MIB);
    struct sim_disk *store = story_machine(w, 1)->server->stores->disks[0];
    sim_disk_limit_files(store, sim_disk_files(store));
    story_machine(w, 1)->small = true;
    for (unsigned n = 0; n < 80; n++, laws_sleep(w, 300)) story_write(w, FILE_BYTES);
    REQUIRE(w, laws_reports(w, PROBLEM_DISK_FULL, 1, "inodes on the disk /mnt/a"));
    sim_disk_limit_files(store, 0);
    story_machine(w, 1)->small = false;
    story_end(w);
}

/* The shortage begins after the member's last complete recovery, and takes effect before the checker's next tick. */
static void sudden_shortage_is_admitted_at_once(uint64_t seed)
{
    struct laws *w = story_begin(seed, "002", 3, MIB);
    struct laws_machine *m = story_machine(w, 3);
    story_elect(w, 1);
    REQUIRE(w, laws_inject_lasting(w, m, FAULT_NO_INODES));
    while (!m->was_incomplete) {
        REQUIRE(w, w->written < LAWS_WRITTEN_MAX - MIB && laws_write(w, FILE_BYTES / 2) == 0);
        laws_try_full_member(w);
    }
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

/* df keeps some segments back, so it reaches zero while writes still succeed. */
static void writes_fail_only_when_health_says_so(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00w", 2, MIB);
    bool wrote_beyond_df = false;
    for (unsigned id = 1; id <= 2; id++) story_shrink(w, id, 28 * LAWS_SEGMENT);
    laws_sleep(w, LAWS_NOTICE_MS);
    for (bool warned = false; laws_write(w, FILE_BYTES) == 0; laws_sleep(w, 3000)) {
        wrote_beyond_df |= warned;
        warned = !laws_reports(w, PROBLEM_CLUSTER_FULL, 0, "") && !laws_copies(w)->avail_bytes;
    }
    REQUIRE(w, wrote_beyond_df && laws_reports(w, PROBLEM_CLUSTER_FULL, 0, ""));
    if (seed % 2) laws_restart_together(w);
    laws_sleep(w, LAWS_NOTICE_MS);
    for (unsigned i = 0; i < 16; i++) laws_delete(w, w->files);
    laws_check_recovery(w);
    story_end(w);
}

/* No checkpoint is due, and the disks are not tight, but the dead entries take much of the free space. */
static void idle_log_returns_the_space_of_deleted_files(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", KV_COPIES_ALL, 0);
    w->cluster->opt.node.checkpoint_bytes = 64 * LAWS_SEGMENT;
    laws_restart_together(w);
    for (unsigned id = 1; id <= 3; id++) story_shrink(w, id, 50 * LAWS_SEGMENT);
    laws_sleep(w, LAWS_NOTICE_MS);
    uint64_t empty = laws_copies(w)->avail_bytes;
    story_write(w, 16 * LAWS_SEGMENT);
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, laws_copies(w)->avail_bytes < empty - 14 * LAWS_SEGMENT);
    while (w->nfiles) laws_delete(w, w->files);
    laws_sleep(w, LAWS_RESUME_MS);
    REQUIRE(w, laws_copies(w)->avail_bytes >= empty - 4 * LAWS_SEGMENT);
    story_end(w);
}

/* The other two have space for both copies, but each write also passes through the logs of three voters. */
static void df_shows_no_space_while_full_voters_refuse_writes(uint64_t seed)
{
    struct laws *w = story_begin(seed, "0000", 2, MIB);
    story_elect(w, 1);
    for (unsigned id = 3; id <= 4; id++) {
        story_leave_free(w, id, 0);
        story_machine(w, id)->small = true;
    }
    laws_sleep(w, 30000);
    int err = 0;
    for (unsigned round = 0; round < 10 && !err; round++) { /* The members free what has moved away. */
        for (unsigned id = 3; id <= 4; id++) story_leave_free(w, id, 0);
        laws_sleep(w, LAWS_NOTICE_MS);
        err = laws_write(w, FILE_BYTES);
    }
    REQUIRE(w, err == -ENOSPC);
    REQUIRE(w, laws_copies(w)->avail_bytes == 0);
    for (unsigned id = 3; id <= 4; id++) {
        sim_disk_occupy(disk_of(w, id), 0);
        story_machine(w, id)->small = false;
    }
    laws_check_recovery(w);
    laws_survey(w);
    REQUIRE(w, laws_copies(w)->avail_bytes > MIB);
    story_end(w);
}

/* Members 3 and 4 lose their space step by step, so their logs refuse a large write before they are full. */
static void health_reports_each_refusal_by_the_logs(uint64_t seed)
{
    struct laws *w = story_begin(seed, "0000", 2, MIB);
    unsigned refusals = 0;
    story_elect(w, 1);
    story_machine(w, 3)->small = story_machine(w, 4)->small = true;
    for (uint64_t left = MIB; left; left -= FILE_BYTES) {
        for (unsigned id = 3; id <= 4; id++) story_leave_free(w, id, left);
        laws_sleep(w, LAWS_NOTICE_MS);
        if (laws_write(w, FILE_BYTES) != -ENOSPC) continue;
        refusals++;
        REQUIRE(w, laws_reports(w, PROBLEM_CLUSTER_FULL, 0, "voters"));
    }
    REQUIRE(w, refusals);
    for (unsigned id = 3; id <= 4; id++) {
        sim_disk_occupy(disk_of(w, id), 0);
        story_machine(w, id)->small = false;
    }
    laws_check_recovery(w);
    story_end(w);
}

/* The only holder gets its space back at any moment between two of its reports. A log measures its disk at most
 * every 100 ms. */
static void no_write_fails_for_a_shortage_that_health_sees_ended(uint64_t seed)
{
    struct laws *w = story_begin(seed, "0w", 1, MIB);
    for (uint64_t delay_ms = 110; delay_ms < 1500; delay_ms += 50) {
        story_machine(w, 1)->small = true;
        for (unsigned round = 0; round < 3; round++) { /* The log first frees what it can. */
            story_leave_free(w, 1, 0);
            laws_sleep(w, LAWS_NOTICE_MS);
        }
        REQUIRE(w, laws_write(w, FILE_BYTES) == -ENOSPC);
        sim_disk_occupy(disk_of(w, 1), 0);
        laws_sleep(w, delay_ms);
        REQUIRE(w, laws_write(w, FILE_BYTES) == 0 || laws_reports(w, PROBLEM_CLUSTER_FULL, 0, ""));
        story_machine(w, 1)->small = false;
        laws_check_recovery(w);
    }
    story_end(w);
}

/* Member 2 has no space for the checkpoint that the leader keeps offering to it. */
static void stalled_transfer_keeps_no_deleted_files(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", KV_COPIES_ALL, 0);
    const struct sim_server *leader = story_machine(w, 1)->server;
    struct node_status status;
    story_write(w, 2 * MIB);
    w->cluster->opt.node.checkpoint_bytes = 64 * LAWS_SEGMENT;
    laws_restart_together(w);
    laws_sleep(w, LAWS_NOTICE_MS);
    story_elect(w, 1);
    story_shrink(w, 1, 100 * LAWS_SEGMENT);
    story_strike(w, 2, FAULT_SMALLER_DISK);
    laws_sleep(w, 70000);
    unsigned kept = w->nfiles;
    story_write(w, 16 * LAWS_SEGMENT);
    uint64_t used = sim_disk_used(leader->disk);
    while (w->nfiles > kept) laws_delete(w, &w->files[w->nfiles - 1]);
    laws_sleep(w, LAWS_RESUME_MS);
    node_status(story_machine(w, 2)->server->node, &status);
    REQUIRE(w, status.lacks_bytes && !status.snapshots_installed);
    REQUIRE(w, sim_disk_used(leader->disk) <= used - 10 * LAWS_SEGMENT);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

/* Member 2 cannot store the leader's checkpoint, and has come to try only once a minute. Then commits need it. */
static void freed_member_catches_up_at_once(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", KV_COPIES_ALL, MIB);
    story_elect(w, 1);
    story_strike(w, 2, FAULT_SWITCHED_OFF);
    story_write(w, 2 * MIB);
    story_leave_free(w, 2, LAWS_SEGMENT);
    story_machine(w, 2)->small = true;
    laws_end_faults(w, UINT64_MAX);
    laws_sleep(w, 150000 + seed % 10 * 6000);
    REQUIRE(w, laws_reports(w, PROBLEM_DISK_FULL, 2, ""));
    laws_switch_off(w, story_machine(w, 3));
    sim_disk_occupy(disk_of(w, 2), 0);
    story_machine(w, 2)->small = false;
    laws_check_recovery(w);
    laws_switch_on(w, story_machine(w, 3));
    story_end(w);
}

/* The data fits on the store of member 1, but its log is full, and no data is on its way out of that log. */
static void write_does_not_wait_for_a_log_that_cannot_empty(uint64_t seed)
{
    struct laws *w = story_begin(seed, "10w", 2, 3 * MIB);
    delete_every_other_file(w);
    story_strike(w, 2, FAULT_SWITCHED_OFF);
    story_strike(w, 3, FAULT_NO_SPACE);
    uint64_t begun_at = laws_now(w);
    REQUIRE(w, sim_disk_room(disk_of(w, 1)) > MIB / 2 && laws_write(w, FILE_BYTES) == -ENOSPC);
    REQUIRE(w, laws_now(w) - begun_at < 5000);
    laws_end_faults(w, UINT64_MAX);
    laws_check_recovery(w);
    story_end(w);
}

static void full_witness_costs_no_snapshot(uint64_t seed)
{
    struct laws *w = story_begin(seed, "0w", 1, 2 * MIB);
    laws_schedule_snapshots(w);
    laws_sleep(w, 11000);
    delete_every_other_file(w);
    story_strike(w, 2, FAULT_NO_SPACE);
    for (unsigned i = 0; i < 6; i++) REQUIRE(w, laws_write(w, FILE_BYTES) == -ENOSPC);
    REQUIRE(w, !laws_expired_snapshots(w) && status_at_least(w->view.leader->snapshot_bytes, MIB / 2));
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

/* The minimum cannot exceed the number of storage members, so it is not what stops the writes. */
static void full_sole_member_does_not_blame_the_minimum(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00", 2, MIB);
    story_require_two_copies(w, 600);
    laws_recover_from(w, (struct band_members){.n = 1, .ids = {1}});
    REQUIRE(w, laws_try_shortage(w, LAWS_SHORT_OF_BYTES, false));
    story_end(w);
}

static void member_without_memory_is_not_a_reserve(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", KV_COPIES_ALL, MIB);
    struct sim_server *s = story_machine(w, 3)->server;
    REQUIRE(w, health_survives(&w->facts) == 1);
    laws_each_machine(m, w) m->server->memory_limit = 64 * MIB;
    s->memory_overhead = s->memory_limit - s->memory_limit / 6 + MIB;
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, laws_write(w, FILE_BYTES) == 0 && health_survives(&w->facts) == 0);
    story_strike(w, 1, FAULT_SWITCHED_OFF);
    REQUIRE(w, laws_write(w, FILE_BYTES) == -ENOSPC);
    laws_end_faults(w, UINT64_MAX);
    laws_check_recovery(w);
    story_end(w);
}

/* ---- what health says about a full member ---- */

/* Only the full member 2 connects the other two. The leader steps down before it would report a stall. */
static void cut_link_and_full_voter_are_an_outage(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", KV_COPIES_ALL, MIB);
    story_elect(w, 1);
    story_ignore_full_followers(w, 1);
    story_strike(w, 2, FAULT_NO_SPACE);
    use_up_log(w, 2);
    story_cut_link(w, 1, 3);
    REQUIRE(w, laws_write(w, FILE_BYTES) == -ETIMEDOUT);
    for (unsigned i = 0; i < 60; i++, laws_sleep(w, 500))
        REQUIRE(w, laws_reports(w, PROBLEM_COMMITS_STALLED, 0, "") || laws_reports(w, PROBLEM_NO_QUORUM, 0, ""));
    sim_heal(w->cluster->net);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

/* Member 3 has less than a segment beyond its reserve, and is full for a moment, as while it compacts after a start. */
static void passing_shortage_does_not_fill_a_tiny_disk(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", KV_COPIES_ALL, 0);
    story_shrink(w, 3, 4 * LAWS_SEGMENT + 2 * DISK_BLOCK);
    laws_restart_together(w);
    laws_sleep(w, 40000);
    REQUIRE(w, !laws_reports(w, PROBLEM_DISK_FULL, 3, ""));
    uint64_t others = 0;
    for (; !log_disk_full(log_of(w, 3)); laws_sleep(w, 1000)) {
        REQUIRE(w, others < MIB);
        sim_disk_occupy(disk_of(w, 3), others += DISK_BLOCK);
    }
    REQUIRE(w, others && laws_reports(w, PROBLEM_DISK_FULL, 3, ""));
    sim_disk_occupy(disk_of(w, 3), others - min_u64(others, LAWS_SEGMENT / 2));
    laws_sleep(w, LAWS_RESUME_MS);
    REQUIRE(w, !log_disk_full(log_of(w, 3)));
    sim_disk_occupy(disk_of(w, 3), 0);
    laws_sleep(w, LAWS_RESUME_MS);
    REQUIRE(w, !laws_reports(w, PROBLEM_DISK_FULL, 3, ""));
    story_end(w);
}

static void small_leader_does_not_make_the_cluster_fill(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", KV_COPIES_ALL, 0);
    story_leave_free(w, 3, 10 * LAWS_SEGMENT);
    story_elect(w, 3);
    REQUIRE(w, !laws_reports(w, PROBLEM_CLUSTER_FILLING, 0, ""));
    story_leave_free(w, 3, 5 * LAWS_SEGMENT);
    story_machine(w, 3)->small = true;
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, !laws_reports(w, PROBLEM_CLUSTER_FULL, 0, "") && laws_write(w, FILE_BYTES) == 0);
    story_end(w);
}

static void df_does_not_depend_on_the_leader(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", KV_COPIES_ALL, 0);
    struct kv_statfs df[3];
    for (unsigned id = 1; id <= 3; id++) story_shrink(w, id, (20 + 20 * id) * LAWS_SEGMENT);
    for (unsigned id = 1; id <= 3; id++) {
        story_elect(w, id);
        laws_sleep(w, LAWS_NOTICE_MS);
        df[id - 1] = kv__space_statfs(story_machine(w, id)->server->kv);
    }
    for (unsigned i = 0; i < 3; i++) {
        REQUIRE(w, df[i].total == df[1].total);
        REQUIRE(w, df[i].avail > 44 * LAWS_SEGMENT && df[i].avail < 56 * LAWS_SEGMENT);
    }
    story_end(w);
}

/* Member 3 is too small for all data but far from full. Member 4 is off, so a repair also lacks a member. */
static void stuck_repair_names_the_lack_of_space(uint64_t seed)
{
    struct laws *w = story_begin(seed, "0000", 2, 0);
    story_elect(w, 1);
    story_shrink(w, 3, (30 + seed % 9) * LAWS_SEGMENT);
    laws_sleep(w, LAWS_NOTICE_MS);
    for (; w->written < 3 * MIB; laws_sleep(w, 100)) story_write(w, FILE_BYTES);
    REQUIRE(w, sim_disk_used(disk_of(w, 3)) + sim_disk_room(disk_of(w, 3)) < w->written);
    laws_sleep(w, LAWS_NOTICE_MS);
    story_strike(w, 4, FAULT_SWITCHED_OFF);
    story_set_copies(w, KV_COPIES_ALL);
    laws_sleep(w, 90000);
    REQUIRE(w, laws_reports(w, PROBLEM_REPAIR_STUCK, 0, "too little free space (fullest: node 3 (server3))"));
    REQUIRE(w, laws_reports(w, PROBLEM_NODE_DOWN, 4, ""));
    story_end(w);
}

/* Member 2 has lost its store, and its system disk is too full to stand in for it. */
static void member_without_a_store_lacks_space_and_has_not_stalled(uint64_t seed)
{
    struct laws *w = story_begin(seed, "01w", 2, 3 * MIB);
    story_elect(w, 1);
    story_leave_free(w, 2, MIB);
    laws_switch_off(w, story_machine(w, 2));
    story_write(w, MIB + 3 * FILE_BYTES);
    laws_switch_on(w, story_machine(w, 2)); /* It fetches even the newest files into its store. */
    laws_sleep(w, 500);
    REQUIRE(w, laws_inject_lasting(w, story_machine(w, 2), FAULT_STORE_DEAD));
    story_write(w, FILE_BYTES);
    for (unsigned i = 0; i < 90; i++, laws_sleep(w, 1000)) REQUIRE(w, !laws_reports(w, PROBLEM_FETCH_STALLED, 2, ""));
    REQUIRE(w, laws_reports(w, PROBLEM_REPAIR_STUCK, 0, "too little free space (fullest: node 2 (server2))"));
    sim_disk_occupy(disk_of(w, 2), 0);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

/* Member 3 lacks the new files, and cannot write a checkpoint either. Nothing on its disk is damaged. */
static void scrub_needs_no_checkpoint_for_absent_data(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", KV_COPIES_ALL, MIB);
    story_elect(w, 1);
    story_remove_reserve(w, 3);
    story_strike(w, 3, FAULT_NO_SPACE);
    story_write(w, 4 * FILE_BYTES);
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, laws_copy_on(&w->files[w->nfiles - 1], story_machine(w, 3))->state == COPY_ABSENT);
    laws_scrub(w);
    laws_sleep(w, 30000);
    REQUIRE(w, log_scrub_record(log_of(w, 3))->passes && !laws_reports(w, PROBLEM_SCRUB_UNREPAIRED, 3, ""));
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

/* Member 3 applies the move of its bands without storing it, so its stored state still refers to their data. */
static void full_member_admits_that_it_has_dropped_bands(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000w", 3, 9 * FILE_BYTES);
    story_elect(w, 1);
    story_remove_reserve(w, 3);
    story_ignore_full_followers(w, 1);
    story_strike(w, 3, FAULT_NO_SPACE);
    sim_disk_break(disk_of(w, 3), 1u << DISK_WRITE, -ENOSPC); /* It cannot reuse the segments that it frees. */
    use_up_log(w, 3);
    story_set_copies(w, 2);
    laws_sleep(w, 20000);
    REQUIRE(w, laws_copy_on(w->files, story_machine(w, 3))->state == COPY_ABSENT);
    REQUIRE(w, !laws_is_counted(w, w->files, story_machine(w, 3))); /* Nobody is told that it has all data. */
    REQUIRE(w, laws_write(w, 512) == 0);                            /* Law 7 judges the member again. */
    laws_sleep(w, 2000);
    REQUIRE(w, story_machine(w, 3)->was_incomplete);
    sim_disk_break(disk_of(w, 3), 0, 0);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

static bool has_one_seat(void *node)
{
    struct node_seat seats[RAFT_PEERS_MAX];
    return node_seats(node, seats) == 1;
}

static void remove_at_once(struct laws *w, struct node *leader, uint64_t id)
{
    const struct node_change removal = {.what = NODE_CHANGE_REMOVE, .id = id};
    struct buf why = {0};
    for (unsigned i = 0; node_change(leader, &removal, &why) < 0; i++, sim_sleep(w->cluster, 1)) REQUIRE(w, i < 800);
    buf_free(&why);
}

/* Member 3 has returned, but is still marked as out when the leader removes itself and leaves only that member. */
static void leaving_leader_refuses_nothing_for_lack_of_reports(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", 2, 0);
    const struct sim_server *leader = story_machine(w, 1)->server;
    story_elect(w, 1);
    story_strike(w, 3, FAULT_SWITCHED_OFF);
    laws_sleep(w, 70000);
    REQUIRE(w, kv_copies_member(laws_copies(w), 3)->state == KV_MEMBER_OUT);
    laws_end_faults(w, UINT64_MAX);
    remove_at_once(w, leader->node, 2);
    remove_at_once(w, leader->node, 1);
    REQUIRE(w, sim_wait(w->cluster, has_one_seat, leader->node, 100) && !node_member_report(leader->node, 3));
    kv__place_status(leader->kv->place, &(struct kv_copies_status){0});
    REQUIRE(w, kv__space_available(leader->kv) > MIB);
    laws_free(w);
}

/* ---- dropping copies ---- */

static struct laws_machine *machine_with(struct laws *w, struct laws_file *f, bool counted)
{
    laws_each_machine(m, w)
    {
        if (m->member && laws_id(m) != 1 && laws_is_counted(w, f, m) == counted) return m;
    }
    return NULL;
}

/* A member keeps its surplus copy while a holder is down. It runs short of space just after the minimum has risen. */
static void higher_minimum_applies_at_once(uint64_t seed)
{
    struct laws *w = story_begin(seed, "00000", 2, 0);
    story_elect(w, 1);
    story_write(w, 2 * FILE_BYTES);
    laws_sleep(w, LAWS_NOTICE_MS);
    struct laws_machine *holder = machine_with(w, w->files, true), *other = machine_with(w, w->files, false);
    story_strike(w, laws_id(holder), FAULT_SWITCHED_OFF);
    story_write(w, 12 * LAWS_SEGMENT);
    laws_sleep(w, 5050 - laws_now(w) % 1000); /* The nodes' ticks have just passed. */
    REQUIRE(w, log_first(log_of(w, laws_id(other))) > w->files->range.index);
    REQUIRE(w, laws_copy_on(w->files, other)->state == COPY_INTACT);
    story_require_two_copies(w, 600);
    laws_sleep(w, 200);
    story_leave_free(w, laws_id(other), 4 * LAWS_SEGMENT);
    laws_sleep(w, 3000);
    REQUIRE(w, laws_copy_on(w->files, other)->state == COPY_INTACT);
    sim_disk_occupy(other->server->disk, 0);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

/* The witness stands in for member 3 until that is removed. The operator cannot reach the leader just then, and so has
 * last seen a target of three copies. Two storage members cannot have more than two, and both have them. */
static void witness_drops_its_copy_after_a_removal(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000ww", 3, 0);
    struct laws_machine *leader = story_machine(w, 1), *witness = story_machine(w, 4);
    story_elect(w, 1);
    sim_disk_capacity(witness->server->disk, 3 * LAWS_WRITTEN_MAX);
    story_strike(w, 3, FAULT_SWITCHED_OFF);
    story_write(w, MIB);
    laws_sleep(w, 5000 - laws_now(w) % 1000);
    REQUIRE(w, laws_copy_on(w->files, witness)->state == COPY_INTACT);
    laws_begin_command(w, (struct change_intent){CHANGE_REMOVE, .leaves = 3});
    while (node_seats(leader->server->node, (struct node_seat[RAFT_PEERS_MAX]){0}) == 5) laws_sleep(w, 10);
    leader->unreachable++;
    laws_sleep(w, 5000);
    leader->unreachable--;
    REQUIRE(w, laws_copy_on(w->files, witness)->state == COPY_ABSENT);
    laws_each_file(f, w) REQUIRE(w, laws_intact_copies(w, f) >= 2);
    story_end(w);
}

/* The store has ample free space, but takes no data once the scrub has met its bad sectors. */
static void member_with_a_worn_store_is_full(uint64_t seed)
{
    struct laws *w = story_begin(seed, "100w", 3, LAWS_WRITTEN_MAX - MIB);
    struct laws_machine *m = story_machine(w, 1);
    struct sim_disk *store = m->server->stores->disks[0];
    for (unsigned i = 0; m->bad_sectors < 24 && i < 100; i++) laws_inject_lasting(w, m, FAULT_BAD_SECTORS);
    story_leave_free(w, 1, 3 * LAWS_SEGMENT);
    m->small = w->may_be_full = true;
    uint64_t used = sim_disk_used(store);
    node_scrub(m->server->node, 0);
    laws_sleep(w, 30000);
    unsigned dropped = 0;
    laws_each_file(f, w)
    {
        dropped += laws_copy_on(f, m)->dropped;
        REQUIRE(w, laws_intact_copies(w, f) >= 2);
    }
    REQUIRE(w, dropped && sim_disk_room(m->server->disk) < w->written);
    REQUIRE(w, sim_disk_room(store) > w->written && sim_disk_used(store) >= used);
    story_end(w);
}

/* Only the full member 2 reaches both others, and each of those has the only copy of some files. */
static void full_member_leads_if_it_connects_the_others(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", 1, 3 * MIB);
    story_elect(w, 3);
    story_strike(w, 2, FAULT_NO_SPACE);
    story_cut_link(w, 1, 3);
    laws_sleep(w, 30000);
    unsigned remote = 0;
    laws_each_file(f, w)
    {
        remote += laws_intact_copies(w, f) == 1 && laws_copy_on(f, story_machine(w, 1))->state == COPY_INTACT;
        REQUIRE(w, laws_read(w, f) == 0);
    }
    REQUIRE(w, remote && laws_reports(w, PROBLEM_DISK_FULL, 2, ""));
    for (unsigned i = 0; i < 60; i++, laws_sleep(w, 1000)) REQUIRE(w, w->view.leader->id.value == 2);
    story_leave_free(w, 2, 0);
    laws_sleep(w, LAWS_NOTICE_MS);
    REQUIRE(w, laws_reports(w, PROBLEM_CLUSTER_FULL, 0, "voters") && laws_write(w, FILE_BYTES) != 0);
    sim_heal(w->cluster->net);
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

/* The system disk that stands in for the store moves between low and full, which must not change the problems. */
static void full_member_without_its_store_is_catching_up(uint64_t seed)
{
    struct laws *w = story_begin(seed, "01w", 2, 3 * MIB);
    story_elect(w, 1);
    story_require_two_copies(w, 600);
    story_strike(w, 2, FAULT_STORE_UNMOUNTED);
    REQUIRE(w, laws_reports(w, PROBLEM_NODE_CATCHING_UP, 2, "lacks"));
    story_strike(w, 2, FAULT_NO_SPACE);
    REQUIRE(w, shortage_is_full(safety_member(&w->view, 2)->status));
    REQUIRE(w, laws_reports(w, PROBLEM_NODE_CATCHING_UP, 2, "lacks"));
    laws_end_faults(w, UINT64_MAX);
    story_end(w);
}

static void expect_figure_of_df(struct laws *w, struct kv_server *leader)
{
    const uint64_t offered = kv__available(leader).df.avail;
    REQUIRE(w, offered < MIB / 2 || !laws_reports(w, PROBLEM_CLUSTER_FILLING, 0, "with 0 bytes"));
}

static struct laws_file *oldest_file(struct laws *w)
{
    struct laws_file *oldest = w->files;
    for (struct laws_file *f = w->files; f < w->files + w->nfiles; f++)
        if (f->number < oldest->number) oldest = f;
    return oldest;
}

/* Each new file replaces an old one that snapshots retain, so the disks stay full and no write fails. */
static void writes_that_displace_snapshots_do_not_count_as_failing(uint64_t seed)
{
    static const struct {
        const char *layout;
        uint32_t copies;
    } rows[] = {{"000", KV_COPIES_AUTO}, {"000", KV_COPIES_ALL}, {"00w", 2}, {"0", KV_COPIES_AUTO}};
    for (unsigned i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct laws *w = story_begin(seed, rows[i].layout, rows[i].copies, MIB);
        for (unsigned id = 1; id <= strspn(rows[i].layout, "0"); id++) story_shrink(w, id, 16 * LAWS_SEGMENT);
        story_elect(w, 1);
        laws_schedule_snapshots(w);
        laws_sleep(w, LAWS_NOTICE_MS);
        for (; laws_expired_snapshots(w) < 2; laws_sleep(w, 1200)) {
            REQUIRE(w, w->written < LAWS_WRITTEN_MAX - FILE_BYTES);
            REQUIRE(w, !laws_reports(w, PROBLEM_CLUSTER_FULL, 0, ""));
            expect_figure_of_df(w, story_machine(w, 1)->server->kv);
            REQUIRE(w, laws_write(w, FILE_BYTES) == 0);
            laws_delete(w, oldest_file(w));
        }
        story_end(w);
    }
}

const struct story space_stories[] = {
    {STORY(every_shortage_refuses_and_ends)},
    {STORY(retries_do_not_use_up_full_logs)},
    {STORY(used_up_logs_still_refuse_and_read)},
    {STORY(refusal_promises_no_session)},
    {STORY(lost_refusal_keeps_the_order_of_changes)},
    {STORY(one_short_member_costs_no_snapshot)},
    {STORY(store_without_inodes_is_named)},
    {STORY(sudden_shortage_is_admitted_at_once)},
    {STORY(writes_fail_only_when_health_says_so)},
    {STORY(writes_that_displace_snapshots_do_not_count_as_failing)},
    {STORY(idle_log_returns_the_space_of_deleted_files)},
    {STORY(freed_member_catches_up_at_once)},
    {STORY(write_does_not_wait_for_a_log_that_cannot_empty)},
    {STORY(full_witness_costs_no_snapshot)},
    {STORY(full_sole_member_does_not_blame_the_minimum)},
    {STORY(member_without_memory_is_not_a_reserve)},
    {STORY(cut_link_and_full_voter_are_an_outage)},
    {STORY(passing_shortage_does_not_fill_a_tiny_disk)},
    {STORY(small_leader_does_not_make_the_cluster_fill)},
    {STORY(df_does_not_depend_on_the_leader)},
    {STORY(stuck_repair_names_the_lack_of_space)},
    {STORY(full_member_admits_that_it_has_dropped_bands)},
    {STORY(leaving_leader_refuses_nothing_for_lack_of_reports)},
    {STORY(higher_minimum_applies_at_once)},
    {STORY(witness_drops_its_copy_after_a_removal)},
    {STORY(member_with_a_worn_store_is_full)},
    {STORY(full_member_leads_if_it_connects_the_others)},
    {STORY(stalled_transfer_keeps_no_deleted_files)},
    {STORY(df_shows_no_space_while_full_voters_refuse_writes)},
    {STORY(health_reports_each_refusal_by_the_logs)},
    {STORY(no_write_fails_for_a_shortage_that_health_sees_ended)},
    {STORY(member_without_a_store_lacks_space_and_has_not_stalled)},
    {STORY(scrub_needs_no_checkpoint_for_absent_data)},
    {STORY(full_member_without_its_store_is_catching_up)},
    {0},
};
