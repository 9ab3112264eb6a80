/* bounds_rows.c - the operations that test_kv_bounds.c counts. Each operation of KV_OPS needs a row in the table at the
 * end, and one more for each path through it that has a loop of its own. */
#include "bounds.h"

#include <sys/stat.h>

#include "fs/data/defrag.h"
#include "fs/data/move.h"
#include "kv/exclusive.h"
#include "kv/lock/table.h"
#include "kv/proto/entry_sessions.h"
#include "kv/proto/era.h"
#include "kv/proto/protection.h"
#include "kv/proto/quota.h"
#include "kv/proto/unscheduled.h"
#include "kv/proto/service.h"
#include "kv/store/cluster/eras.h"
#include "kv/store/identities/ownership.h"
#include "kv/store/identities/tokens.h"
#include "kv/store/space/copies.h"
#include "kv/store/standbys/standby_exec.h"

#define OP(name, ...) .op = {.code = KV_##name, __VA_ARGS__}
#define TEXT(text)    slice_str(text)
#define ID            TEXT("0123456789abcdef") /* of a machine, a token or a site */

/* ---- files and keys ---- */

static void make_orphan(struct scene *s, struct kv_op *op)
{
    scene_do(s, MOUNT, (struct kv_op){.code = KV_TMPFILE, .ino = s->work, .mode = S_IFREG});
    op->data = scene_number(s->reply.attr.ino);
}

static void describe_machine(struct scene *s, struct kv_op *op)
{
    struct buf *data = scene_buffer();
    kv_service_machine_encode(&(struct kv_service_machine){.id = 1, .host = TEXT("host")}, data);
    op->data = buf_slice(data);
}

static void add_service(struct scene *s, struct kv_op *op)
{
    struct kv_op report = {.code = KV_SERVICE_REPORT, .ino = s->volume, .name = TEXT("db")};
    describe_machine(s, &report);
    scene_do(s, TOOL, report);
}

static void choose_settings(struct scene *s, struct kv_op *op)
{
    struct buf *data = scene_buffer();
    fs_volume_settings_encode(&(struct fs_volume_settings){.volume.id = op->ino}, data);
    op->data = buf_slice(data);
}

static void begin_survey(struct scene *s, struct kv_op *op)
{
    struct buf *data = scene_buffer();
    fs_survey_encode(&(struct fs_survey){.root = s->work}, data);
    op->data = buf_slice(data);
}

static void name_file(struct scene *s, struct kv_op *op) { op->data = scene_number(s->file); }

static void expect_file(struct scene *s, struct kv_op *op)
{
    scene_do(s, TOOL, (struct kv_op){.code = KV_GETATTR, .ino = s->file});
    op->off2 = s->reply.attr.version;
}

static void expect_contents(struct scene *s, struct kv_op *op)
{
    op->off2 = fs_fingerprint(&s->store->fs, s->file, 0, FILE_BYTES);
}

static void note_address(void *loc, const struct fs_piece *piece) { *(struct fs_loc *)loc = piece->loc; }

static void plan_move(struct scene *s, struct kv_op *op)
{
    struct buf *rows = scene_buffer(), *plan = scene_buffer();
    struct move_part part = {.len = FILE_BYTES};
    fs_read(&s->store->fs, s->file, 0, FILE_BYTES, note_address, &part.loc);
    fs__move_row_encode(&(struct move_row){.ino = s->file, .contents = s->file}, rows);
    part.rows = buf_slice(rows);
    fs__move_part_encode(&part, plan);
    op->name2 = buf_slice(plan);
}

static void make_transaction(struct scene *s, struct kv_op *op)
{
    struct buf *data = scene_buffer();
    const struct kv_txn txn = {
        .nconds = 1,
        .conds = {{KV_IF_PRESENT, TEXT("work/file")}},
        .nsteps[KV_TXN_THEN] = 2,
        .steps[KV_TXN_THEN] = {{KV_GET, TEXT("work/file")}, {KV_PUT, TEXT("work/new"), scene_bytes()}}};
    assert_int_equal(kv_txn_encode(&txn, data), 0);
    op->data = buf_slice(data);
}

/* The row gives the verb in MODE, and the key in NAME. */
static void make_step(struct scene *s, struct kv_op *op)
{
    const struct kv_entry_step step = {.verb = op->mode, .key = op->name};
    assert_int_equal(kv_op_entries(TEXT("volume"), &step, 1, 0, scene_buffer(), op), 0);
}

/* The row gives the action in MODE. */
static void open_entry_session(struct scene *s, struct kv_op *op)
{
    const struct kv_entry_session session = {.id = {{1}}};
    const struct kv_entry_step lock = {.verb = KV_VERB_LOCK, .key = TEXT("tree/key"), .session = session.id};
    struct kv_op first;
    assert_int_equal(kv_op_entry_session(TEXT("volume"), KV_SESSIONS_CREATE, &session, scene_buffer(), &first), 0);
    scene_do(s, TOOL, first);
    assert_int_equal(kv_op_entries(TEXT("volume"), &lock, 1, 0, scene_buffer(), &first), 0);
    scene_do(s, TOOL, first);
    assert_int_equal(kv_op_entry_session(TEXT("volume"), op->mode, &session, scene_buffer(), op), 0);
}

/* ---- sessions, locks and leases ---- */

static void outlive_guest(struct scene *s, struct kv_op *op)
{
    scene_do(s, LEADER, (struct kv_op){.code = KV_SESSION_OPEN, .flags = KV_MOUNT, .len = 1, .off2 = UINT64_MAX});
    op->ino = s->sessions[GUEST] = s->reply.off;
    scene_do(s, GUEST, (struct kv_op){.code = KV_LOCK, .ino = s->file, .data = scene_lock(KV_LOCK_SHARED)});
    s->store->cluster += 10 * S;
}

static void request_lock(struct scene *s, struct kv_op *op) { op->data = scene_lock(KV_LOCK_EXCLUSIVE); }

static void delegate(struct scene *s, enum actor actor, uint64_t ino)
{
    scene_do(
        s, actor,
        (struct kv_op){.code = KV_LOCK, .ino = ino, .flags = LOCK_DELEGATE, .data = scene_lock(KV_LOCK_EXCLUSIVE)});
}

static void delegate_file(struct scene *s, struct kv_op *op) { delegate(s, MOUNT, s->file); }
static void delegate_own_file(struct scene *s, struct kv_op *op) { delegate(s, MOUNT, s->own_file); }

static void follow_feed(struct scene *s, struct kv_op *op)
{
    *op = kv_op_feed_poll(s->sessions[NEIGHBOR], FS_ROOT_INO, (struct kv_feed_cursor){s->store->local.applied + 1, 0});
    scene_do(s, GUEST, (struct kv_op){.code = KV_WRITE, .ino = s->file, .data = scene_bytes()});
}

static void request_lease(struct scene *s, struct kv_op *op) { op->data = scene_lease(s->file, KV_LEASE_EXCLUSIVE); }

static void stream_write_and_return(struct scene *s, struct kv_op *op)
{
    struct buf *data = scene_buffer();
    const struct kv_op write = {.code = KV_WRITE, .ino = s->own_file, .data = scene_bytes()};
    kv_lease_change_encode(&write, 0, s->store->wall + 1, data);
    kv_lease_return_encode(s->own_file, KV_LEASE_NONE, data);
    kv_lease_return_encode(s->own, KV_LEASE_NONE, data);
    op->data = buf_slice(data);
}

static void await_write(struct scene *s, struct kv_op *op)
{
    struct buf *data = scene_buffer();
    kv_op_encode(&(struct kv_op){.code = KV_WRITE, .ino = s->file}, data, NULL);
    op->data = buf_slice(data);
}

static void revoke(struct scene *s, enum actor actor)
{
    scene_do(s, LEADER,
             (struct kv_op){
                 .code = KV_LEASE_REVOKE, .ino = s->sessions[actor], .off = s->epochs[actor], .flags = KV_REVOKE_ALL});
    scene_settle(s);
}

static void interrupt_stream(struct scene *s, struct kv_op *op) { revoke(s, HOLDER); }

static void revoke_leases(struct scene *s, struct kv_op *op)
{
    revoke(s, HOLDER);
    revoke(s, NEIGHBOR);
}

static void mark_file(struct scene *s, struct kv_op *op)
{
    scene_do(s, MOUNT, (struct kv_op){.code = KV_KEPT_MARK, .ino = s->file});
}

static void limit_files(struct scene *s, struct kv_op *op)
{
    scene_do(s, GUEST, kv_op_quota_set(fs_user(1), 0, (struct fs_limits){.given = FS_LIMIT_FILES, .files = INT32_MAX}));
    name_file(s, op);
}

/* ---- snapshots and standbys ---- */

static void name_range(struct scene *s, struct kv_op *op)
{
    struct buf *data = scene_buffer();
    kv_file_range_encode(&(struct kv_file_range){s->file, 0, FILE_BYTES}, data);
    op->data = buf_slice(data);
    op->len = FILE_BYTES;
}

static void name_snapshot(struct scene *s, struct kv_op *op)
{
    op->data = slice_of(scene_number(1).p, sizeof(uint32_t));
}

static void make_schedule(struct scene *s, struct kv_op *op)
{
    struct buf *data = scene_buffer();
    kv_schedule_encode(&(struct kv_schedule){.keep[KV_SNAPSHOT_HOURLY] = 1}, data);
    op->data = buf_slice(data);
}

static void take_of_volume(struct scene *s, struct kv_op *op)
{
    revoke_leases(s, op);
    scene_do(s, GUEST, (struct kv_op){.code = KV_VSNAP_TAKE, .ino = s->volume, .name = slice_str("own")});
    if (op->code == KV_LOOKUP) op->ino |= fs_snapshot_tag((uint32_t)s->reply.off);
}

static void schedule_volume(struct scene *s, struct kv_op *op)
{
    struct kv_op set = {.code = KV_VSNAP_SCHEDULE, .ino = s->volume};
    make_schedule(s, &set);
    scene_do(s, GUEST, set);
    op->off = (uint64_t)s->store->wall / NS_PER_S;
}

static void set_schedule(struct scene *s, struct kv_op *op)
{
    struct kv_op set = {.code = KV_SNAPSHOT_SCHEDULE};
    make_schedule(s, &set);
    scene_do(s, GUEST, set);
}

static void start_delta(struct scene *s, struct kv_op *op)
{
    struct buf *data = scene_buffer();
    fs_position_encode(&(struct fs_position){0}, data);
    if (op->code == KV_DELTA) fs_position_encode(&FS_POSITION_END, data);
    op->data = buf_slice(data);
}

static void make_progress(struct kv_op *op)
{
    struct buf *data = scene_buffer();
    kv_standby_progress_encode(&(struct kv_standby_progress){.name = "standby"}, data);
    op->data = buf_slice(data);
}

static void add_standby(struct scene *s, struct kv_op *op)
{
    scene_do(s, GUEST, (struct kv_op){.code = KV_STANDBY_ADD, .name = ID});
    make_progress(op);
}

static void become_standby(struct scene *s, struct kv_op *op)
{
    revoke_leases(s, op);
    scene_do(s, GUEST, (struct kv_op){.code = KV_STANDBY_FOLLOW});
    scene_settle(s);
    if (op->code == KV_STANDBY_NOTE) make_progress(op);
}

static void begin_transfer(struct scene *s, struct kv_op *op)
{
    struct buf *target = scene_buffer();
    become_standby(s, op);
    kv_snapshot_ref_encode((struct kv_snapshot_ref){.id = 1}, target);
    op->data = buf_slice(target);
    op->off = kv__site_state(s->store).step;
}

static void import_last_page(struct scene *s, struct kv_op *op)
{
    struct buf *cursor = scene_buffer();
    struct kv_op begin = {.code = KV_STANDBY_STEP, .mode = KV_STEP_COPY};
    begin_transfer(s, &begin);
    scene_do(s, GUEST, begin);
    fs_position_encode(&FS_POSITION_END, cursor);
    op->name = buf_slice(cursor);
    op->off = kv__site_state(s->store).step;
}

static void promote(struct scene *s, struct kv_op *op)
{
    become_standby(s, op);
    scene_do(s, GUEST, (struct kv_op){.code = KV_STANDBY_PROMOTE, .flags = KV_STANDBY_FORCE});
}

/* ---- the cluster ---- */

static const struct band_members MEMBERS = {.n = 3, .ids = {1, 2, 3}};

/* The new band has one entry with data, and the one before it has all older data. */
static void cut_band(struct scene *s, struct kv_op *op)
{
    const uint64_t last = s->store->local.applied;
    scene_do(s, LEADER, kv_op_band_assign(kv__bands_open_first(s->store), last, &MEMBERS, last));
    scene_do(s, GUEST, (struct kv_op){.code = KV_WRITE, .ino = s->file, .data = scene_bytes()});
    *op = kv_op_band_assign(last + 1, s->store->local.applied, &MEMBERS, s->store->local.applied);
}

static void claim_band(struct scene *s, struct kv_op *op)
{
    struct buf *claims = scene_buffer();
    cut_band(s, op);
    scene_do(s, LEADER, *op);
    band_claim_encode(&(struct band_claim){op->off2, s->store->local.applied, BAND_COMPLETE}, claims);
    *op = kv_op_band_confirm(1, buf_slice(claims));
}

static void code_band(struct scene *s, struct kv_op *op)
{
    struct band band;
    claim_band(s, op);
    for (; op->ino <= MEMBERS.n; op->ino++) scene_do(s, LEADER, *op);
    assert_true(kv__band_from(s->store->map, kv__bands_open_first(s->store) - 1, &band) && band_settled(&band));
    *op = kv_op_band_code(band.first, band.last, &MEMBERS, 2, s->store->local.applied);
}

static void mix_band(struct scene *s, struct kv_op *op)
{
    code_band(s, op);
    op->code = KV_BAND_MIX;
}

static void empty_band(struct scene *s, struct kv_op *op)
{
    claim_band(s, op);
    scene_do(s, GUEST, (struct kv_op){.code = KV_WRITE, .ino = s->file, .data = scene_bytes()});
    *op = kv_op_band_delete(kv__bands_open_first(s->store) - 1);
}

static void make_fork(struct scene *s, struct kv_op *op)
{
    struct buf *data = scene_buffer();
    kv_fork_encode(
        &(struct kv_fork){.cluster = 1, .committed = 1, .last = 1, .next_term = 2, .nruns = 1, .runs = {{1, 1}}}, data);
    op->data = buf_slice(data);
}

static void check_era(struct scene *s, struct kv_op *op)
{
    *op = kv_op_era_check(kv__era_current(s->store).latest, s->sessions[TOOL], 1);
}

static void make_token(struct scene *s, struct kv_op *op)
{
    struct kv_token_info token = {.grant = {.role = ROLE_READ_WRITE, .expires = INT32_MAX}};
    memcpy(token.grant.id, ID.p, ID.n);
    *op = kv__token_create_op(&token, 1, scene_buffer());
}

static void make_machine(struct scene *s, struct kv_op *op)
{
    static struct kv_machine machine = {.role = ROLE_READ_WRITE, .name = "machine"}; /* The op borrows its id. */
    memcpy(machine.id, ID.p, ID.n);
    *op = kv__join_op(&machine, scene_buffer());
}

static void add_machine(struct scene *s, struct kv_op *op)
{
    struct kv_op join;
    make_machine(s, &join);
    scene_do(s, LEADER, join);
}

static void make_identity(struct scene *s, struct kv_op *op)
{
    const struct identity id = {.role = ROLE_READ_WRITE, .name = "machine", .serial = "AB", .origin.serial = "AB"};
    *op = kv__identity_seen_op(&id, 0, 1, scene_buffer());
}

static void import_schedule(struct scene *s, struct kv_op *op)
{
    become_standby(s, &(struct kv_op){0});
    make_schedule(s, op);
}

/* ---- the table ---- */

/* What bounds work that grows. docs/LIMITS.md and quorumfs-internals(7) have the limits. */
#define REPLY          "they fill its reply, which is one page"
#define SWEEP          "it removes a fixed number, and leaves the rest to later entries"
#define WATCHED_KEYS   "watches get events for at most 4,096 keys"
#define LINK_LIMIT     "a file has at most 65,000 links"
#define LOCK_LIMIT     "the mount itself has locks on at most 65,536 files"
#define SNAPSHOT_LIMIT "there are at most 2,000 snapshots of each kind"
#define HISTORY_LIMIT  "a volume has at most 256 snapshots"
#define VOLUME_LIMIT   "there are at most 4,096 volumes"
#define SESSION_LIMIT  "it concerns each of at most 65,536 sessions"
#define ALL_SESSIONS   "it ends all other sessions"
#define DELEGATIONS    "there are at most 16,384 delegations"
#define KEPT_LIMIT     "the mount itself keeps at most 256 MiB of pages for each owner"
#define BAND_PAGE      "one page examines at most 4,096 bands"
#define ALL_BANDS      "it resets every band, once for each rebuilding of the cluster"
#define ORPHAN_LIMIT   "it counts at most 100,000 unlinked files"

/* clang-format off */
/* NOLINTNEXTLINE(readability-function-size): it is one flat table. */
bool bounds_row(const struct scene *s, size_t number, struct row *out)
{
    const uint64_t file = s->file, work = s->work, old_file = file | fs_snapshot_tag(1);
    const struct slice bytes = scene_bytes();
    const struct row rows[] = {
        {OP(LOOKUP, .ino = work, .name = TEXT("file"))},
        {OP(LOOKUP, .ino = work | fs_snapshot_tag(1), .name = TEXT("file")), .variant = "in a snapshot"},
        {OP(GETATTR, .ino = file)},
        {OP(READLINK, .ino = s->symlink)},
        {OP(READDIR, .ino = work, .len = 200)},
        {OP(READDIR, .ino = work | fs_snapshot_tag(1), .len = 200), .variant = "in a snapshot"},
        {OP(READDIR, .ino = work | FS_TAG_LIST, .len = 200), .variant = "of the snapshots"},
        {OP(READ, .ino = file, .len = FILE_BYTES)},
        {OP(READ, .ino = old_file, .len = FILE_BYTES), .variant = "in a snapshot"},
        {OP(SEEK, .ino = file, .flags = FS_SEEK_HOLE)},
        {OP(GETXATTR, .ino = file, .name = TEXT("user.a"))},
        {OP(LISTXATTR, .ino = file)},
        {OP(EDITS, .ino = file)},
        {OP(PEEK, .ino = file)},
        {OP(WITHDRAWN, .ino = old_file, .ino2 = FS_ROOT_INO, .mode = S_IROTH)},
        {OP(STATFS)},
        {OP(OWED, .off = s->sessions[MOUNT]), .grows = {[ORPHANS] = REPLY}},
        {OP(READ_AT, .ino = file, .len = FILE_BYTES)},
        {OP(READ_PROBE, .ino = file, .len = FILE_BYTES)},
        {OP(SNAPSHOT_READ_AT, .off = s->sessions[TOOL]), .prepare = name_range},

        {OP(MKNOD, .ino = work, .name = TEXT("new"), .mode = S_IFDIR), MOUNT},
        {OP(CREATE, .ino = work, .name = TEXT("new"), .mode = S_IFREG), MOUNT},
        {OP(CREATE, .ino = s->own, .name = TEXT("new"), .mode = S_IFREG), HOLDER, "with leases"},
        {OP(CREATE, .ino = work, .name = TEXT("file"), .mode = S_IFREG), MOUNT, "of a locked file", delegate_file},
        {OP(LINK, .ino = file, .ino2 = work, .name = TEXT("new")), MOUNT},
        {OP(LINK, .ino = file, .ino2 = work, .name = TEXT("new")), MOUNT, "of a locked file", delegate_file},
        {OP(UNLINK, .ino = work, .name = TEXT("file")), MOUNT, .grows = {[MOUNTS] = SESSION_LIMIT}},
        {OP(RMDIR, .ino = work, .name = TEXT("empty")), MOUNT},
        {OP(RENAME, .ino = work, .name = TEXT("file"), .ino2 = work, .name2 = TEXT("new")), MOUNT,
         "of a locked file", delegate_file},
        {OP(RENAME, .ino = work, .name = TEXT("tree"), .ino2 = FS_ROOT_INO, .name2 = TEXT("new")), MOUNT,
         "of a directory"},
        {OP(RENAME, .ino = FS_ROOT_INO, .name = TEXT("crowd"), .ino2 = work, .name2 = TEXT("new")), MOUNT,
         "of the crowd",
         .grows = {[FILES] = WATCHED_KEYS, [LINKS] = WATCHED_KEYS, [LOCKS] = DELEGATIONS,
                   [MOUNTS] = WATCHED_KEYS, [MARKS] = WATCHED_KEYS, [BANDS] = WATCHED_KEYS}},
        {OP(SETATTR, .ino = file, .flags = FS_SET_SIZE, .len = 1), MOUNT, .grows = {[LINKS] = WATCHED_KEYS}},
        {OP(WRITE, .ino = file, .data = bytes), MOUNT, .grows = {[LINKS] = WATCHED_KEYS}},
        {OP(FALLOCATE, .ino = file, .len = MIB), GUEST, .grows = {[LINKS] = WATCHED_KEYS}},
        {OP(COPY_RANGE, .ino = old_file, .ino2 = file, .off2 = MIB, .len = FILE_BYTES), MOUNT,
         .grows = {[LINKS] = WATCHED_KEYS}},
        {OP(SETXATTR, .ino = file, .name = TEXT("user.b")), MOUNT},
        {OP(REMOVEXATTR, .ino = file, .name = TEXT("user.a")), MOUNT},
        {OP(RELEASE), MOUNT, .prepare = make_orphan},
        {OP(TMPFILE, .ino = work, .mode = S_IFREG), MOUNT},
        {OP(SETFLAGS, .ino = file, .flags = FS_FLAG_NODUMP, .mode = FS_FLAG_NODUMP), MOUNT},
        {OP(DISPLACE, .ino = work, .name = TEXT("file"), .off = file), .prepare = expect_file,
         .grows = {[MOUNTS] = SESSION_LIMIT}},
        {OP(REWRITE, .ino = file, .data = bytes), LEADER, .prepare = expect_contents},
        {OP(MOVE, .data = bytes), LEADER, .prepare = plan_move},
        {OP(COMPRESSION_SET, .mode = 1)},
        {OP(STORED_BYTES)},
        {OP(REPACK, .ino = file, .data = bytes), LEADER, .prepare = expect_contents},
        {OP(REPACK_STEP), .prepare = name_file},
        {OP(REPACK_STEP), .variant = "beside a quota", .prepare = limit_files},

        {OP(GET, .name = TEXT("work/file"))},
        {OP(LIST, .name = TEXT("work/"), .len = 2)},
        {OP(PUT, .name = TEXT("work/file"), .data = bytes), .grows = {[LINKS] = WATCHED_KEYS}},
        {OP(SET, .name = TEXT("work/file"), .data = bytes), .grows = {[MOUNTS] = SESSION_LIMIT, [LINKS] = WATCHED_KEYS}},
        {OP(REPLACE, .name = TEXT("work/file"), .data = bytes), .grows = {[MOUNTS] = SESSION_LIMIT}},
        {OP(APPEND, .name = TEXT("work/file"), .data = bytes), .grows = {[LINKS] = WATCHED_KEYS}},
        {OP(DELETE, .name = TEXT("work/tree/sub/leaf")), .grows = {[MOUNTS] = SESSION_LIMIT}},
        {OP(CAS, .name = TEXT("work/file"), .name2 = bytes, .data = bytes), .grows = {[LINKS] = WATCHED_KEYS}},
        {OP(TXN), .prepare = make_transaction},
        {OP(ENTRY_READ, .mode = KV_VERB_GET, .name = TEXT("tree/key")), .prepare = make_step},
        {OP(ENTRY_READ, .mode = KV_VERB_GET_TREE, .name = TEXT("tree/")), TOOL, "of a tree", make_step},
        {OP(ENTRY_CHANGE, .mode = KV_VERB_SET, .name = TEXT("tree/new")), .prepare = make_step},
        {OP(ENTRY_CHANGE, .mode = KV_VERB_DELETE_TREE, .name = TEXT("tree/")), TOOL, "of a tree", make_step,
         .grows = {[MOUNTS] = SESSION_LIMIT}},
        {OP(ENTRY_SESSION_READ, .mode = KV_SESSIONS_DUE), .prepare = open_entry_session},
        {OP(ENTRY_SESSION_READ, .mode = KV_SESSIONS_LOCKS), .variant = "of all locks"},
        {OP(ENTRY_SESSION_CHANGE, .mode = KV_SESSIONS_DESTROY), .prepare = open_entry_session},

        {OP(SESSION_OPEN, .flags = KV_MOUNT, .off2 = UINT64_MAX), LEADER},
        {OP(SESSION_KEEP), GUEST},
        {OP(SESSION_CLOSE), GUEST, .grows = {[SNAPSHOTS] = SNAPSHOT_LIMIT}},
        {OP(SESSION_EXPIRE), LEADER, .prepare = outlive_guest,
         .grows = {[SNAPSHOTS] = SNAPSHOT_LIMIT}},
        {OP(SESSION_EXPIRE), LEADER, "as a sweep"},
        {OP(SESSIONS), .grows = {[MOUNTS] = REPLY}},

        {OP(LOCK, .ino = file, .flags = LOCK_DELEGATE), MOUNT, .prepare = request_lock},
        {OP(LOCK_RETURN, .ino = s->own_file), MOUNT, .prepare = delegate_own_file},
        {OP(LOCK_RECLAIM), MOUNT, .grows = {[LOCKS] = LOCK_LIMIT}},
        {OP(LOCK_RECALL), .grows = {[LOCKS] = DELEGATIONS}},
        {OP(LOCK_EVICT, .ino = s->sessions[NEIGHBOR]), LEADER,
         .grows = {[LOCKS] = LOCK_LIMIT, [LEASES] = SWEEP, [SNAPSHOTS] = SNAPSHOT_LIMIT,
                   [MARKS] = KEPT_LIMIT, [ORPHANS] = SWEEP}},
        {OP(LOCK_POLL, .off = s->sessions[MOUNT]), MOUNT},
        {OP(LOCK_LIST), .prepare = delegate_file, .grows = {[LOCKS] = REPLY}},
        {OP(LOCK_QUERY, .ino = file, .off = s->sessions[MOUNT]), MOUNT, .prepare = request_lock},
        {OP(FEED_SUBSCRIBE), MOUNT},
        {OP(FEED_CLOSED), MOUNT, .prepare = name_file},
        {OP(FEED_POLL), MOUNT, .prepare = follow_feed},

        {OP(LEASE_OPEN, .flags = KV_LEASE_WRITEBACK), HOLDER},
        {OP(LEASE_ACQUIRE, .off = s->epochs[HOLDER]), HOLDER, .prepare = request_lease},
        {OP(LEASE_STREAM, .off = s->epochs[HOLDER]), HOLDER, .prepare = stream_write_and_return},
        {OP(LEASE_REVOKE, .ino = s->sessions[NEIGHBOR], .off = s->epochs[NEIGHBOR], .flags = KV_REVOKE_ALL), LEADER,
         .grows = {[LEASES] = SWEEP}},
        {OP(LEASE_POLL, .off = s->epochs[HOLDER], .flags = KV_LEASE_NO_WAIT), HOLDER},
        {OP(LEASE_PROGRAMS, .off = s->epochs[HOLDER]), HOLDER},
        {OP(PROGRAM_LIST)},
        {OP(LEASE_WAIT), HOLDER, .prepare = await_write},
        {OP(LEASE_PAGE, .ino = work, .len = 2), HOLDER},
        {OP(LEASE_POSITION, .off = s->epochs[HOLDER]), HOLDER, .prepare = interrupt_stream},
        {OP(LEASE_RESUME, .off = s->epochs[HOLDER]), HOLDER, .prepare = interrupt_stream},
        {OP(LEASE_RESCUED, .off = s->epochs[HOLDER]), HOLDER, .prepare = interrupt_stream},

        {OP(KEPT_MARK, .ino = file), MOUNT},
        {OP(KEPT_UNMARK, .ino = file), MOUNT, .prepare = mark_file},
        {OP(KEPT_STATE, .ino = file), MOUNT, .prepare = mark_file},
        {OP(KEPT_POLL), MOUNT, .prepare = mark_file},
        {OP(KEPT_LIST, .name = TEXT("own/")), .prepare = mark_file, .grows = {[LINKS] = LINK_LIMIT, [MARKS] = REPLY}},

        {OP(SNAPSHOT_PREPARE)},
        {OP(SNAPSHOT_OPEN), GUEST, .prepare = revoke_leases},
        {OP(SNAPSHOT_SCAN, .off = s->sessions[TOOL], .name = TEXT("work"), .len = 200)},
        {OP(SNAPSHOT_READ, .off = s->sessions[TOOL]), .prepare = name_range},
        {OP(VOLUME_PREPARE), GUEST},
        {OP(VOLUME_PIN), GUEST, .prepare = revoke_leases},
        {OP(SNAPSHOT_CREATE), GUEST, .prepare = revoke_leases,
         .grows = {[SNAPSHOTS] = SNAPSHOT_LIMIT, [ORPHANS] = ORPHAN_LIMIT}},
        {OP(SNAPSHOT_CREATE), GUEST, "that waits for leases", interrupt_stream,
         .grows = {[SNAPSHOTS] = SNAPSHOT_LIMIT,
                   [ORPHANS] = ORPHAN_LIMIT}},
        {OP(SNAPSHOT_DELETE, .name = TEXT("first"))},
        {OP(SNAPSHOT_LIST), .grows = {[SNAPSHOTS] = REPLY}},
        {OP(SNAPSHOT_SCHEDULE), .prepare = make_schedule, .grows = {[SNAPSHOTS] = SNAPSHOT_LIMIT}},
        {OP(SNAPSHOT_DUE, .off = INT32_MAX), LEADER, .prepare = set_schedule,
         .grows = {[SNAPSHOTS] = SNAPSHOT_LIMIT, [ORPHANS] = ORPHAN_LIMIT}},
        {OP(SNAPSHOT_HOLD, .off = 1)},
        {OP(SNAPSHOT_TAKE), GUEST, .prepare = revoke_leases,
         .grows = {[SNAPSHOTS] = SNAPSHOT_LIMIT, [ORPHANS] = ORPHAN_LIMIT}},
        {OP(SNAPSHOT_DIFF, .off = KV_SNAPSHOT_NAMED | 1, .off2 = KV_SNAPSHOT_NAMED | 2), .prepare = start_delta,
         .works_in_steps = true},
        {OP(WHEN_FULL_SET, .mode = KV_WHEN_FULL_KEEP)},
        {OP(WHEN_FULL_GET)},
        {OP(SNAPSHOT_GAPS), LEADER},
        {OP(SNAPSHOT_RETIRE), LEADER},

        {OP(VSNAP_PREPARE, .ino = s->volume)},
        {OP(VSNAP_TAKE, .ino = s->volume, .name = TEXT("new")), GUEST, .prepare = revoke_leases,
         .grows = {[HISTORY] = HISTORY_LIMIT}},
        {OP(VSNAP_DELETE, .ino = s->volume, .name = TEXT("own")), .prepare = take_of_volume},
        {OP(VSNAP_SCHEDULE, .ino = s->volume), .prepare = make_schedule, .grows = {[HISTORY] = HISTORY_LIMIT}},
        {OP(VSNAP_IMPORT, .ino = s->volume), GUEST, .prepare = import_schedule, .grows = {[HISTORY] = HISTORY_LIMIT}},
        {OP(VSNAP_DUE), LEADER, .prepare = schedule_volume, .grows = {[HISTORY] = HISTORY_LIMIT}},
        {OP(VSNAP_DUE, .off = INT32_MAX), LEADER, "for all volumes", .grows = {[VOLUMES] = SWEEP}},
        {OP(VSNAP_LIST, .name = TEXT("volume/tree/key")), .grows = {[HISTORY] = HISTORY_LIMIT}},
        {OP(VSNAP_VOLUMES), .grows = {[HISTORY] = HISTORY_LIMIT, [VOLUMES] = REPLY}},
        {OP(VSNAP_FIND, .name = TEXT("volume/tree/key"), .name2 = TEXT("own")), .prepare = take_of_volume},
        {OP(LOOKUP, .ino = s->volume, .name = TEXT("tree")), .variant = "in a volume's snapshot",
         .prepare = take_of_volume},

        {OP(DELTA, .off = 1, .off2 = 2), .prepare = start_delta, .works_in_steps = true},
        {OP(DELTA_HASH, .off2 = 1), .prepare = name_range, .status = -EOPNOTSUPP}, /* It reads, but cannot hash. */
        {OP(DELTA_READ, .off2 = 1), .prepare = name_range},
        {OP(INODE_PATH, .ino = file)},
        {OP(STANDBY_STATUS, .flags = KV_STANDBY_WITH_LIST), .prepare = add_standby},
        {OP(STANDBY_ADD, .name = ID), GUEST},
        {OP(STANDBY_REMOVE, .name = ID), GUEST, .prepare = add_standby},
        {OP(STANDBY_REPORT, .name = ID), GUEST, .prepare = add_standby},
        {OP(STANDBY_DEMOTE, .name = ID), GUEST, .prepare = revoke_leases,
         .grows = {[VOLUMES] = VOLUME_LIMIT, [ORPHANS] = ORPHAN_LIMIT}},
        {OP(STANDBY_FOLLOW), GUEST, .prepare = revoke_leases,
         .grows = {[LOCKS] = ALL_SESSIONS, [SNAPSHOTS] = ALL_SESSIONS, [MOUNTS] = ALL_SESSIONS,
                   [MARKS] = ALL_SESSIONS, [ORPHANS] = ALL_SESSIONS}},
        {OP(STANDBY_PROMOTE, .flags = KV_STANDBY_FORCE), GUEST, .prepare = become_standby,
         .grows = {[VOLUMES] = VOLUME_LIMIT}},
        {OP(STANDBY_IMPORT), GUEST, .prepare = import_last_page},
        {OP(STANDBY_STEP, .mode = KV_STEP_COPY), GUEST, .prepare = begin_transfer},
        {OP(STANDBY_NOTE), GUEST, .prepare = become_standby},
        {OP(STANDBY_STATE, .flags = KV_STANDBY_WITH_LIST), .prepare = add_standby},
        {OP(STANDBY_ORIGINS, .len = 2)},
        {OP(STANDBY_PAIR, .name = ID, .name2 = ID), GUEST, .prepare = add_standby},
        {OP(STANDBY_CLAIM, .name = ID, .name2 = ID), GUEST, .prepare = become_standby},
        {OP(STANDBY_GET)},
        {OP(STANDBY_SET, .data = bytes)},
        {OP(STANDBY_DAMAGE, .off2 = 1), .works_in_steps = true},
        {OP(STANDBY_LOSSES, .off2 = 1), .works_in_steps = true},
        {OP(STANDBY_SUPPLY, .off = 1, .data = bytes), GUEST, .prepare = become_standby},
        {OP(STANDBY_GAP)},
        {OP(STANDBY_RELEASE), GUEST, .prepare = promote, .grows = {[SNAPSHOTS] = SNAPSHOT_LIMIT}},

        {OP(VOLUME_CREATE, .ino = work, .name = TEXT("new"))},
        {OP(VOLUME_CREATE_WITH, .ino = work, .name = TEXT("new"), .flags = KV_VOLUME_NO_SNAPSHOTS)},
        {OP(VOLUME_SET, .ino = s->volume, .flags = KV_VOLUME_BYTES, .len = INT32_MAX)},
        {OP(VOLUME_WRITE_MODE, .ino = s->volume, .flags = FS_VOLUME_WRITES_BACK)},
        {OP(VOLUME_EXCLUSIVE, .ino = s->volume, .flags = FS_VOLUME_EXCLUSIVE)},
        {OP(VOLUME_MARK, .ino = s->volume, .data = bytes)},
        {OP(VOLUME_PROTECT, .ino = s->volume, .flags = FS_VOLUME_PARITY | FS_VOLUME_NO_STANDBY)},
        {OP(VOLUME_ADOPT, .ino = work), .prepare = choose_settings},
        {OP(VOLUME_SURVEY)},
        {OP(VOLUME_SURVEY), TOOL, "of a tree", begin_survey, .works_in_steps = true},
        {OP(VOLUME_USE, .ino = s->volume)},
        {OP(VOLUME_DELETE, .ino = FS_ROOT_INO, .name = TEXT("spare")), .grows = {[VOLUMES] = VOLUME_LIMIT}},
        {OP(VOLUME_LIST), .grows = {[VOLUMES] = REPLY}},
        {OP(VOLUME_LIST, .flags = KV_VOLUME_UNSCHEDULED)},
        {OP(VOLUME_LIST, .flags = KV_VOLUME_HOLDERS), .grows = {[VOLUMES] = VOLUME_LIMIT}},
        {OP(SERVICE_REPORT, .ino = s->volume, .name = TEXT("db")), .prepare = describe_machine,
         .grows = {[VOLUMES] = VOLUME_LIMIT}},
        {OP(SERVICE_ORDER, .ino = s->volume, .mode = KV_SERVICE_STOP), .prepare = add_service},
        {OP(SERVICE_DESCRIBE, .ino = s->volume, .name = TEXT("unit db.service\n")), .prepare = add_service},
        {OP(SERVICE_SHOW), .prepare = add_service, .grows = {[VOLUMES] = VOLUME_LIMIT}},
        {OP(SERVICE_LIST), .prepare = add_service, .grows = {[VOLUMES] = VOLUME_LIMIT}},
        {OP(SERVICE_LIST, .name = TEXT("/volume/tree")), TOOL, "of a path", add_service},
        {OP(VOLUME_STATFS, .ino = s->volume)},
        {OP(QUOTA_SET, .ino = fs_user(1), .flags = FS_LIMIT_BYTES, .len = INT32_MAX), .works_in_steps = true},
        {OP(QUOTA_IMPORT, .ino = fs_user(1), .flags = FS_LIMIT_BYTES, .len = INT32_MAX), GUEST,
         .prepare = become_standby, .works_in_steps = true},
        {OP(QUOTA_LIST, .flags = KV_QUOTA_SETTINGS), .grows = {[VOLUMES] = REPLY, [USERS] = REPLY}},
        {OP(QUOTA_GET, .ino = s->volume, .flags = KV_QUOTA_SETTINGS)},
        {OP(DU, .ino = s->own)},
        {OP(SNAPSHOT_DRY_RUN), .prepare = name_snapshot, .works_in_steps = true},
        {OP(RELEASE_ASK), .grows = {[ORPHANS] = ORPHAN_LIMIT}},

        {OP(COPIES_SET, .flags = KV_COPIES_SET_COPIES, .len = 2)},
        {OP(PARITY_SET)},
        {OP(PARITY_SCOPE)},
        {OP(COPIES_STATUS)},
        {OP(MEMBER_DRAIN, .ino = 2, .flags = 1), GUEST},
        {OP(MEMBER_ZONE, .ino = 2, .name = slice_str("attic")), GUEST},
        {.op = kv__op_member_mark(2, MEMBER_OUT, MEMBER_OUT), LEADER},
        {.op = kv__op_member_silent(2, 1), LEADER},
        {.op = kv__op_member_space(2, (struct member_space){1, 1}), LEADER},
        {.op = kv__op_copies_record(3), LEADER},
        {OP(BAND_ASSIGN), LEADER, .prepare = cut_band},
        {OP(BAND_CODE), LEADER, .prepare = code_band},
        {OP(BAND_MIX), LEADER, .prepare = mix_band},
        {OP(BAND_CONFIRM), LEADER, .prepare = claim_band},
        {OP(BAND_DELETE), LEADER, .prepare = empty_band},
        {OP(AT_RISK), .grows = {[BANDS] = BAND_PAGE}},
        {OP(FORK), LEADER, .prepare = make_fork, .grows = {[BANDS] = ALL_BANDS}},
        {OP(FORK_GET, .off = 1), .status = -ENOENT},
        {OP(ERA_CHECK), .prepare = check_era},
        {OP(WARNING_CLEAR, .off = 1)},

        {OP(CERT_REVOKE, .name = TEXT("AB"), .name2 = TEXT("machine")), GUEST},
        {OP(CERT_LIST), .grows = {[REVOKED] = REPLY}},
        {OP(JOIN), LEADER, .prepare = make_machine},
        {OP(TOKEN_CREATE), LEADER, .prepare = make_token},
        {OP(TOKEN_REVOKE, .name = ID), LEADER},
        {OP(IDENTITY_SEEN), LEADER, .prepare = make_identity},
        {OP(MACHINE_REVOKE, .name = ID, .off = 1), LEADER, .prepare = add_machine},
    };
    if (number < sizeof rows / sizeof *rows) *out = rows[number];
    return number < sizeof rows / sizeof *rows;
}
/* clang-format on */
