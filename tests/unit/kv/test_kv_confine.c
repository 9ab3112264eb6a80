/* An identity that is confined to the volume teams/own reaches nothing in teams/other, whatever it sends. */
#include "world.h"

#include <sys/stat.h>

#include "kv/client/client.h"
#include "kv/lock/table.h"
#include "kv/store/identities/confine.h"
#include "kv/store/leases/interrupted.h"

#define CODES KV_CODES

struct tenant {
    const char *root, *key, *prefix;
    struct kv_client *client;
    struct identity identity;
    uint64_t volume, file, stream;
};

static struct world *w;
static struct sync result;
static struct identity next_peer;
static struct kv_client *admin;
static struct tenant own, other;
static uint64_t teams;
static struct buf data;

static void accept_as_next_peer(void *server, struct conn *conn)
{
    conn->identity = next_peer;
    kv__serve_accept(server, conn);
}

/* All identities have the same name, so that only the volume tells them apart. */
static struct kv_client *connect_as(enum role role, const char *volume, uint64_t seed)
{
    next_peer = (struct identity){.role = role, .name = "host"};
    assert_true(!volume || identity_confine(&next_peer, volume));
    struct kv_client *c = client(w, seed, true);
    fake_run(&w->f, S);
    assert_true(kv_client_session(c));
    return c;
}

static int run(struct kv_client *c, struct kv_op op) { return call(w, c, &result, op); }
static struct kv__store *store(void) { return w->servers[1]->store; }

static struct kv_op named(enum kv_code code, uint64_t dir, const char *name)
{
    return (struct kv_op){.code = code, .ino = dir, .name = slice_str(name)};
}

static void add_tenant(struct tenant *t, const char *path, uint64_t seed)
{
    assert_int_equal(run(admin, named(KV_VOLUME_CREATE, teams, strrchr(path, '/') + 1)), 0);
    t->root = path + 1;
    t->volume = result.reply.attr.ino;
    t->client = connect_as(ROLE_READ_WRITE, path, seed);
    t->identity = next_peer;
    assert_int_equal(run(t->client, op_put(t->key, "secret")), 0);
    t->file = result.reply.attr.ino;
    t->stream = t->volume;
    for (unsigned id = 1; id <= 3; id++)
        kv__interrupted_add(w->servers[id]->store->map, &(struct kv__holder){.epoch = t->stream}, t->volume, 1);
}

static int setup(void **state)
{
    w = world_new(1);
    for (unsigned id = 1; id <= 3; id++) fake_listener(&w->f, ADDR[id])->accept = accept_as_next_peer;
    admin = connect_as(ROLE_ADMIN, NULL, 1);
    assert_int_equal(run(admin, op_put("teams/plain", "secret")), 0);
    teams = fs_child(&store()->fs, FS_ROOT_INO, slice_str("teams"), NULL);
    own = (struct tenant){.key = "teams/own/f", .prefix = "teams/own/"};
    other = (struct tenant){.key = "teams/owner/f", .prefix = "teams/owner/"};
    add_tenant(&own, "/teams/own", 2);
    add_tenant(&other, "/teams/owner", 3);
    assert_int_equal(run(admin, (struct kv_op){.code = KV_SNAPSHOT_PREPARE}), 0);
    assert_int_equal(run(admin, named(KV_SNAPSHOT_CREATE, 0, "s")), 0);
    return 0;
}

static int teardown(void **state)
{
    assert_int_equal(fs_check(&store()->fs, NULL), 0);
    kv_client_free(admin);
    kv_client_free(own.client);
    kv_client_free(other.client);
    buf_free(&result.data);
    buf_free(&data);
    assert_replicas_equal(w);
    world_free(w);
    return 0;
}

/* ---- every operation ---- */

enum aim {
    NEVER, /* It is denied also for the caller's own volume. A new code starts here. */
    LEADER_ONLY,
    NO_OBJECT, /* It names nothing that could be another's, or has a test of its own below. */
    AT_FILE,
    AT_DIR,
    AT_KEY,
    AT_SESSION,
    AT_STREAM,
    AT_BACKUP,
    AT_VOLUME,
    AT_ENTRIES,
};

/* clang-format off */
static const enum aim aims[CODES] = {
    [KV_REWRITE] = LEADER_ONLY, [KV_LOCK_EVICT] = LEADER_ONLY, [KV_LEASE_REVOKE] = LEADER_ONLY,
    [KV_SNAPSHOT_DUE] = LEADER_ONLY, [KV_SESSION_EXPIRE] = LEADER_ONLY, [KV_JOIN] = LEADER_ONLY,
    [KV_TOKEN_CREATE] = LEADER_ONLY, [KV_TOKEN_REVOKE] = LEADER_ONLY,
    [KV_IDENTITY_SEEN] = LEADER_ONLY, [KV_MACHINE_REVOKE] = LEADER_ONLY,
    [KV_COPIES_RECORD] = LEADER_ONLY,
    [KV_MEMBER_MARK] = LEADER_ONLY,
    [KV_MEMBER_SILENT] = LEADER_ONLY,
    [KV_MEMBER_SPACE] = LEADER_ONLY, [KV_BAND_CODE] = LEADER_ONLY, [KV_BAND_MIX] = LEADER_ONLY,
    [KV_BAND_ASSIGN] = LEADER_ONLY, [KV_BAND_CONFIRM] = LEADER_ONLY, [KV_BAND_DELETE] = LEADER_ONLY,
    [KV_FORK] = LEADER_ONLY, [KV_REPACK] = LEADER_ONLY, [KV_MOVE] = LEADER_ONLY,
    [KV_SNAPSHOT_RETIRE] = LEADER_ONLY, [KV_SNAPSHOT_GAPS] = LEADER_ONLY,
    [KV_SESSION_OPEN] = NO_OBJECT, [KV_SESSION_KEEP] = NO_OBJECT, [KV_SESSION_CLOSE] = NO_OBJECT,
    [KV_RELEASE] = NO_OBJECT, [KV_STATFS] = NO_OBJECT, [KV_LEASE_OPEN] = NO_OBJECT, [KV_LEASE_POLL] = NO_OBJECT,
    [KV_LEASE_ACQUIRE] = NO_OBJECT, [KV_LEASE_STREAM] = NO_OBJECT, [KV_SNAPSHOT_PREPARE] = NO_OBJECT,
    [KV_SNAPSHOT_OPEN] = NO_OBJECT, [KV_SNAPSHOT_LIST] = NO_OBJECT, [KV_VOLUME_PREPARE] = NO_OBJECT,
    [KV_VOLUME_PIN] = NO_OBJECT, [KV_SNAPSHOT_HOLD] = NO_OBJECT, [KV_LOCK_RECLAIM] = NO_OBJECT,
    [KV_FEED_SUBSCRIBE] = NO_OBJECT, [KV_FEED_CLOSED] = NO_OBJECT, [KV_FEED_POLL] = AT_DIR,
    [KV_GETATTR] = AT_FILE, [KV_READLINK] = AT_FILE, [KV_READ] = AT_FILE, [KV_READ_AT] = AT_FILE,
    [KV_READ_PROBE] = AT_FILE, [KV_SEEK] = AT_FILE, [KV_EDITS] = AT_FILE, [KV_PEEK] = AT_FILE,
    [KV_WITHDRAWN] = AT_FILE,
    [KV_GETXATTR] = AT_FILE, [KV_LISTXATTR] = AT_FILE,
    [KV_SETATTR] = AT_FILE, [KV_WRITE] = AT_FILE, [KV_FALLOCATE] = AT_FILE, [KV_COPY_RANGE] = AT_FILE,
    [KV_SETXATTR] = AT_FILE, [KV_REMOVEXATTR] = AT_FILE, [KV_SETFLAGS] = AT_FILE, [KV_LINK] = AT_FILE,
    [KV_LOCK] = AT_FILE, [KV_LOCK_RETURN] = AT_FILE, [KV_LEASE_WAIT] = AT_FILE, [KV_VOLUME_STATFS] = AT_FILE,
    [KV_LOOKUP] = AT_DIR, [KV_READDIR] = AT_DIR, [KV_MKNOD] = AT_DIR, [KV_CREATE] = AT_DIR, [KV_UNLINK] = AT_DIR,
    [KV_RMDIR] = AT_DIR, [KV_RENAME] = AT_DIR, [KV_TMPFILE] = AT_DIR,
    [KV_GET] = AT_KEY, [KV_LIST] = AT_KEY, [KV_PUT] = AT_KEY, [KV_APPEND] = AT_KEY, [KV_DELETE] = AT_KEY,
    [KV_REPLACE] = AT_KEY, [KV_SET] = AT_KEY,
    [KV_CAS] = AT_KEY, [KV_TXN] = AT_KEY,
    [KV_OWED] = AT_SESSION, [KV_LOCK_POLL] = AT_SESSION,
    [KV_LEASE_PAGE] = AT_DIR, [KV_LOCK_QUERY] = AT_FILE,
    [KV_DU] = AT_DIR,
    [KV_ERA_CHECK] = NO_OBJECT, [KV_LEASE_PROGRAMS] = NO_OBJECT,
    [KV_LEASE_POSITION] = AT_STREAM, [KV_LEASE_RESUME] = AT_STREAM, [KV_LEASE_RESCUED] = AT_STREAM,
    [KV_SNAPSHOT_SCAN] = AT_BACKUP, [KV_SNAPSHOT_READ] = AT_BACKUP, [KV_SNAPSHOT_READ_AT] = AT_BACKUP,
    [KV_SNAPSHOT_DIFF] = AT_BACKUP, [KV_WHEN_FULL_GET] = NO_OBJECT,
    [KV_VOLUME_LIST] = AT_VOLUME, [KV_QUOTA_GET] = AT_FILE,
    [KV_ENTRY_READ] = AT_ENTRIES, [KV_ENTRY_CHANGE] = AT_ENTRIES, [KV_ENTRY_SESSION_READ] = AT_ENTRIES,
    [KV_ENTRY_SESSION_CHANGE] = AT_ENTRIES,
    [KV_KEPT_MARK] = AT_FILE, [KV_KEPT_STATE] = AT_FILE, [KV_KEPT_UNMARK] = NO_OBJECT, [KV_KEPT_POLL] = NO_OBJECT,
    [KV_KEPT_LIST] = AT_KEY, [KV_VOLUME_MARK] = AT_FILE, [KV_VOLUME_USE] = AT_FILE,
    [KV_VSNAP_DUE] = LEADER_ONLY, [KV_VSNAP_LIST] = AT_ENTRIES, [KV_VSNAP_FIND] = AT_KEY,
};
/* clang-format on */

static struct slice data_for(enum kv_code code, const struct tenant *t)
{
    struct kv_txn txn = {.nsteps = {1, 0}};
    txn.steps[KV_TXN_OTHERWISE][0] = (struct kv_step){.code = KV_GET, .key = slice_str(t->key)};
    buf_clear(&data);
    if (code == KV_TXN) kv_txn_encode(&txn, &data);
    if (code == KV_LOCK || code == KV_LOCK_RETURN || code == KV_LOCK_QUERY)
        kv__lock_encode(&(struct kv_lock){.type = KV_LOCK_SHARED}, &data);
    if (code == KV_LEASE_WAIT) kv_op_encode(&(struct kv_op){.code = KV_WRITE, .ino = t->file}, &data, NULL);
    if (code == KV_SNAPSHOT_READ || code == KV_SNAPSHOT_READ_AT)
        kv_file_range_encode(&(struct kv_file_range){.ino = t->file, .len = 1}, &data);
    return buf_slice(&data);
}

/* The operation with every field aimed at the tenant. `tag` selects a snapshot. */
static struct kv_op aimed(enum kv_code code, const struct tenant *t, uint64_t tag)
{
    enum aim aim = aims[code];
    struct kv_op op = named(code, (aim == AT_FILE ? t->file : t->volume) | tag, "name");
    op.ino2 = code == KV_COPY_RANGE ? t->file : t->volume;
    op.len = 1;
    op.data = data_for(code, t);
    if (code == KV_RENAME) op.name2 = op.name;
    if (aim == AT_KEY) op.name = slice_str(code == KV_LIST || code == KV_DELETE ? t->prefix : t->key);
    if (aim == AT_SESSION) op.off = kv_client_session(t->client);
    if (aim == AT_STREAM) op.off = t->stream;
    if (aim == AT_BACKUP) op.off = KV_SNAPSHOT_NAMED | store()->fs.newest.id;
    if (code == KV_SNAPSHOT_DIFF) op.off2 = op.off;
    if (aim == AT_BACKUP || aim == AT_ENTRIES) op.name = slice_str(t->root);
    if (aim == AT_VOLUME) op.ino--;
    if (aim == AT_VOLUME) op.flags = KV_VOLUME_ONLY_ONE;
    return op;
}

static int denial_of(enum kv_code code)
{
    return kv__any_node_op(code) ? -EAGAIN : code == KV_LOCK_POLL ? QE_SESSION : -EACCES;
}

static void assert_denied(struct kv_op op)
{
    int status = run(own.client, op);
    if (status != denial_of(op.code)) fail_msg("%s was not denied: %d", kv_code_name(op.code), status);
}

static void every_operation_stays_in_the_volume(void **state)
{
    for (enum kv_code code = 1; code < CODES; code++) {
        if (!kv_code_name(code)) continue;
        if (kv__confinable(code) != (aims[code] >= NO_OBJECT))
            fail_msg("%s needs an aim in this test that agrees with its rule in KV_OPS", kv_code_name(code));
        if (aims[code] == LEADER_ONLY || aims[code] == NO_OBJECT) continue;
        assert_denied(aimed(code, &other, 0));
        if (aims[code] == AT_FILE || aims[code] == AT_DIR) {
            const struct kv_op inside = aimed(code, &own, 0);
            struct kv_op mixed = aimed(code, &other, fs_snapshot_tag(store()->fs.newest.id));
            assert_denied(mixed);
            mixed.ino = inside.ino;
            if (code == KV_LINK || code == KV_RENAME || code == KV_COPY_RANGE) assert_denied(mixed);
            mixed = aimed(code, &other, 0);
            mixed.ino2 = inside.ino2;
            assert_denied(mixed);
        }
        int status = run(own.client, aimed(code, &own, 0));
        if ((status == denial_of(code)) != (aims[code] == NEVER))
            fail_msg("%s in the own volume: %d", kv_code_name(code), status);
    }
    assert_int_equal(run(other.client, op_get(other.key)), 0);
    assert_true(slice_eq(buf_slice(&result.data), slice_str("secret")));
}

/* ---- the ways around it ---- */

static void only_the_path_to_the_volume_is_visible(void **state)
{
    assert_int_equal(run(own.client, named(KV_LOOKUP, FS_ROOT_INO, "teams")), 0);
    assert_int_equal(run(own.client, named(KV_LOOKUP, teams, "own")), 0);
    assert_denied(named(KV_LOOKUP, teams, "owner"));
    assert_denied(named(KV_LOOKUP, teams, "missing"));
    assert_denied(named(KV_READDIR, teams, ""));
    assert_denied(named(KV_READDIR, teams | FS_TAG_LIST, ""));
    assert_denied(named(KV_RMDIR, teams, "own"));
    assert_denied(named(KV_CREATE, own.volume, ".."));
    assert_denied(op_get("teams/plain"));
    assert_denied(op_put("teams/own/../owner/f", "x"));
    assert_denied(named(KV_LIST, 0, "teams/own"));
    assert_denied(named(KV_LIST, 0, ""));
    assert_int_equal(run(own.client, named(KV_GETATTR, own.file | fs_snapshot_tag(store()->fs.newest.id), "")), 0);
}

static void a_snapshot_from_before_the_volume_is_hidden_only_from_its_tenant(void **state)
{
    const struct kv_op former = op_get("teams/late/.snapshots/early/f");
    assert_int_equal(run(admin, op_put("teams/late/f", "secret")), 0);
    assert_int_equal(run(admin, named(KV_SNAPSHOT_CREATE, 0, "early")), 0);
    assert_int_equal(run(admin, named(KV_UNLINK, fs_child(&store()->fs, teams, slice_str("late"), NULL), "f")), 0);
    assert_int_equal(run(admin, named(KV_VOLUME_CREATE, teams, "late")), 0);
    assert_int_equal(run(admin, former), 0);
    struct kv_client *late = connect_as(ROLE_READ_WRITE, "/teams/late", 4);
    assert_int_equal(run(late, former), -ENOENT);
    kv_client_free(late);
    assert_int_equal(run(own.client, op_get("teams/own/.snapshots/early/f")), 0);
}

static struct kv_op scan_from(uint64_t ino, uint64_t parent, const char *path)
{
    struct kv_op op = aimed(KV_SNAPSHOT_SCAN, &own, 0);
    put_u64(&data, ino);
    put_u8(&data, KV_SCAN_RANGE);
    put_u64(&data, parent);
    put_u64(&data, 0);
    put_slice32(&data, slice_str(path));
    put_slice16(&data, slice_str(""));
    op.data = buf_slice(&data);
    return op;
}

static void a_backup_cannot_climb_out(void **state)
{
    assert_int_equal(run(own.client, scan_from(own.file, own.volume, "f")), 0);
    assert_denied(scan_from(own.file, own.volume, "own/f"));
    assert_denied(scan_from(own.file, other.volume, "a"));
    assert_int_equal(run(own.client, (struct kv_op){.code = KV_SNAPSHOT_PREPARE}), 0);
    assert_int_equal(run(own.client, (struct kv_op){.code = KV_SNAPSHOT_OPEN}), 0);
    struct kv_op scan = {.code = KV_SNAPSHOT_SCAN, .off = kv_client_session(own.client), .len = KIB};
    assert_denied(scan);
    scan.name = slice_str(own.root);
    assert_int_equal(run(own.client, scan), 0);
}

static void a_cursor_cannot_misplace_a_directory(void **state)
{
    assert_int_equal(run(own.client, scan_from(own.volume, 0, "")), 0);
    struct kv_op scan = scan_from(own.volume, own.volume, "own");
    scan.len = 4 * KIB;
    int status = run(own.client, scan);
    assert_false(status == 0 && memmem(result.data.p, result.data.n, "owner/f", strlen("owner/f")));
    assert_int_equal(status, -EACCES);
}

static void a_backup_continues_in_a_subdirectory(void **state)
{
    assert_int_equal(run(own.client, op_put("teams/own/d/f", "x")), 0);
    assert_int_equal(run(admin, (struct kv_op){.code = KV_SNAPSHOT_PREPARE}), 0);
    assert_int_equal(run(admin, named(KV_SNAPSHOT_CREATE, 0, "t")), 0);
    uint64_t dir = fs_child(&store()->fs, own.volume, slice_str("d"), NULL);
    assert_int_equal(run(own.client, scan_from(dir, own.volume, "d")), 0);
    assert_denied(scan_from(dir, dir, "d/d"));
}

static enum kv_lease acquire(struct kv_client *c, uint64_t ino, uint32_t flags, uint64_t *epoch)
{
    struct kv__holder holder;
    assert_int_equal(run(c, (struct kv_op){.code = KV_LEASE_OPEN, .flags = KV_LEASE_WRITEBACK}), 0);
    *epoch = result.reply.off;
    buf_clear(&data);
    kv_lease_request_encode(&(struct kv_lease_request){.ino = ino, .level = KV_LEASE_EXCLUSIVE}, &data);
    const struct kv_op op = {.code = KV_LEASE_ACQUIRE, .off = *epoch, .flags = flags, .data = buf_slice(&data)};
    assert_int_equal(run(c, op), 0);
    assert_true(kv__holder_load(store()->map, kv_client_session(c), &holder));
    return kv__lease_get(store()->map, &holder, ino);
}

static int stream_write(uint64_t epoch, uint64_t position, uint64_t ino, size_t bytes)
{
    static const uint8_t zeros[MIB];
    buf_clear(&data);
    kv_lease_change_encode(&(struct kv_op){.code = KV_WRITE, .ino = ino, .flags = 1, .data = slice_of(zeros, bytes)}, 0,
                           1, &data);
    return run(own.client,
               (struct kv_op){.code = KV_LEASE_STREAM, .off = epoch, .off2 = position, .data = buf_slice(&data)});
}

static void leases_stay_in_the_volume(void **state)
{
    uint64_t epoch;
    assert_int_equal(acquire(own.client, teams, KV_LEASE_VOLUMES, &epoch), KV_LEASE_NONE);
    assert_int_equal(acquire(own.client, other.file, KV_LEASE_VOLUMES, &epoch), KV_LEASE_NONE);
    assert_int_equal(stream_write(epoch, 0, other.file, 1), -ENOLCK);
    assert_int_equal(acquire(own.client, own.file, KV_LEASE_VOLUMES, &epoch), KV_LEASE_EXCLUSIVE);
    assert_int_equal(stream_write(epoch, 0, own.file, 1), 0);
    buf_clear(&data);
    kv_lease_condition_encode(&(struct kv_lease_condition){.ino = other.file}, &data);
    assert_denied((struct kv_op){.code = KV_LEASE_RESUME, .off = own.stream, .data = buf_slice(&data)});
}

static void an_interrupted_stream_belongs_to_its_volume(void **state)
{
    uint64_t epoch;
    assert_int_equal(acquire(own.client, own.file, KV_LEASE_VOLUMES, &epoch), KV_LEASE_EXCLUSIVE);
    kv__propose_own(w->servers[1], &(struct kv_op){.code = KV_LOCK_EVICT, .ino = kv_client_session(own.client)});
    fake_run(&w->f, S);
    next_peer = own.identity;
    run(own.client, (struct kv_op){.code = KV_RELEASE}); /* notices the end of the session */
    assert_int_equal(run(other.client, (struct kv_op){.code = KV_LEASE_RESCUED, .off = epoch}), -EACCES);
    assert_int_equal(run(own.client, (struct kv_op){.code = KV_LEASE_POSITION, .off = epoch}), 0);
    assert_int_equal(run(own.client, (struct kv_op){.code = KV_LEASE_RESUME, .off = epoch}), 0);
}

/* The number may be given to a file of another volume later. */
static void a_resumed_stream_gets_no_lease_on_a_missing_inode(void **state)
{
    const uint64_t missing = other.file + 1;
    struct kv__holder holder;
    buf_clear(&data);
    kv_lease_condition_encode(&(struct kv_lease_condition){.ino = missing, .unlinked = true}, &data);
    const struct kv_op resume = {.code = KV_LEASE_RESUME, .off = own.stream, .data = buf_slice(&data)};
    assert_int_equal(run(own.client, resume), 0);
    assert_true(kv__holder_load(store()->map, kv_client_session(own.client), &holder));
    assert_int_equal(kv__lease_get(store()->map, &holder, missing), KV_LEASE_NONE);
    assert_int_equal(stream_write(holder.epoch, 0, missing, 1), 0);
}

static void a_wait_recalls_no_lease_of_another_volume(void **state)
{
    struct kv_op rename = named(KV_RENAME, other.file + 1, "f");
    rename.ino2 = other.volume;
    rename.name2 = rename.name;
    buf_clear(&data);
    kv_op_encode(&rename, &data, NULL);
    assert_denied((struct kv_op){.code = KV_LEASE_WAIT, .data = buf_slice(&data)});
    buf_clear(&data);
    kv_op_encode(&(struct kv_op){.code = KV_SNAPSHOT_OPEN}, &data, NULL);
    assert_denied((struct kv_op){.code = KV_LEASE_WAIT, .data = buf_slice(&data)});
}

static void a_holder_that_ignores_the_recall_is_stopped(void **state)
{
    const struct kv_op limit = {
        .code = KV_VOLUME_SET, .ino = own.volume, .len = KV_LEASE_CREDIT + MIB, .flags = KV_VOLUME_BYTES};
    uint64_t epoch, chunks = 0;
    assert_int_equal(run(admin, limit), 0);
    assert_int_equal(acquire(own.client, own.file, KV_LEASE_VOLUMES, &epoch), KV_LEASE_EXCLUSIVE);
    while (chunks < 3 * KV_LEASE_CREDIT / MIB && stream_write(epoch, chunks, own.file, MIB) == 0) chunks++;
    assert_int_equal(result.reply.status, -EDQUOT);
    assert_true(chunks > KV_LEASE_CREDIT / MIB);
}

static void an_older_mount_gets_no_write_back_in_a_volume(void **state)
{
    uint64_t epoch;
    assert_int_equal(acquire(admin, own.file, 0, &epoch), KV_LEASE_SHARED);
    assert_int_equal(acquire(admin, teams, 0, &epoch), KV_LEASE_EXCLUSIVE);
}

static void a_backup_recalls_write_back_only_in_its_volume(void **state)
{
    struct sync opening = {0};
    uint64_t epoch;
    assert_int_equal(acquire(admin, own.file, KV_LEASE_VOLUMES, &epoch), KV_LEASE_EXCLUSIVE);
    assert_int_equal(run(own.client, (struct kv_op){.code = KV_SNAPSHOT_PREPARE}), 0);
    assert_int_equal(acquire(other.client, other.file, KV_LEASE_VOLUMES, &epoch), KV_LEASE_EXCLUSIVE);
    start(own.client, &opening, (struct kv_op){.code = KV_SNAPSHOT_OPEN});
    assert_false(fake_until(&w->f, sync_is_done, &opening, S));
    /* The new epoch ends the lease, and the pin follows although the other volume's lease stays. */
    assert_int_equal(run(admin, (struct kv_op){.code = KV_LEASE_OPEN}), 0);
    assert_true(fake_until(&w->f, sync_is_done, &opening, S));
    assert_int_equal(opening.reply.status, 0);
    assert_int_equal(store()->leases.writers, 1);
    assert_int_equal(acquire(admin, own.volume, KV_LEASE_VOLUMES, &epoch), KV_LEASE_EXCLUSIVE);
    assert_int_equal(run(own.client, (struct kv_op){.code = KV_SNAPSHOT_PREPARE}), 0);
    assert_int_equal(acquire(admin, own.file, KV_LEASE_VOLUMES, &epoch), KV_LEASE_SHARED);
    buf_free(&opening.data);
}

static void sessions_and_unlinked_files_are_separate(void **state)
{
    uint64_t ino;
    assert_int_equal(run(admin, named(KV_UNLINK, other.volume, "f")), 0);
    assert_int_equal(fs_owed(&store()->fs, kv_client_session(other.client), 0, &ino, 1), 1);
    assert_int_equal(fs_owed(&store()->fs, kv_client_session(own.client), 0, &ino, 1), 0);
    assert_denied(aimed(KV_READ, &other, 0));
    own.client->session = kv_client_session(other.client);
    assert_int_equal(run(own.client, op_put(other.key, "x")), QE_SESSION);
}

static void on_event(struct kv_watch *watch, const struct kv_event *event) { *(int *)watch->arg = 1; }
static void on_ended(struct kv_watch *watch, int err, uint64_t from, struct slice why) { *(int *)watch->arg = err; }

static int watch_outcome(const char *prefix, const char *changed)
{
    int outcome = 0;
    struct kv_watch watch = {
        .key = slice_str(prefix), .prefix = true, .event = on_event, .ended = on_ended, .arg = &outcome};
    kv_watch(own.client, &watch);
    fake_run(&w->f, S);
    assert_int_equal(run(admin, op_put(changed, "new")), 0);
    fake_run(&w->f, S);
    if (outcome >= 0) kv_watch_cancel(own.client, &watch);
    return outcome;
}

static void watches_stay_in_the_volume(void **state)
{
    assert_int_equal(watch_outcome(own.prefix, own.key), 1);
    assert_int_equal(watch_outcome(own.root, other.key), -EACCES);
    assert_int_equal(watch_outcome("", other.key), -EACCES);
}

struct watcher {
    struct kv_watch watch;
    unsigned events;
    int err;
};

static void count_event(struct kv_watch *watch, const struct kv_event *event)
{
    container_of(watch, struct watcher, watch)->events++;
}

static void note_end(struct kv_watch *watch, int err, uint64_t from, struct slice why)
{
    container_of(watch, struct watcher, watch)->err = err;
    watch->revision = from;
}

static void watch_from(struct watcher *watcher, uint64_t revision)
{
    *watcher = (struct watcher){.watch = {.key = slice_str(own.prefix), .prefix = true, .revision = revision}};
    watcher->watch.event = count_event;
    watcher->watch.ended = note_end;
    kv_watch(own.client, &watcher->watch);
    fake_run(&w->f, S);
}

static void move(uint64_t dir, const char *from, const char *to, uint32_t flags)
{
    struct kv_op op = named(KV_RENAME, dir, from);
    op.ino2 = dir;
    op.name2 = slice_str(to);
    op.flags = flags;
    assert_int_equal(run(admin, op), 0);
}

static void assert_ended_without_events(struct watcher *watcher)
{
    assert_int_equal(run(admin, op_put("teams/own/foreign", "x")), 0);
    fake_run(&w->f, S);
    assert_int_equal(watcher->events, 0);
    assert_int_equal(watcher->err, -EACCES);
}

static void a_watch_ends_when_its_volume_leaves_the_path(void **state)
{
    static struct watcher watcher;
    watch_from(&watcher, 0);
    move(teams, "owner", "other", 0);
    assert_int_equal(watcher.err, 0);
    move(teams, "other", "own", FS_RENAME_EXCHANGE);
    assert_ended_without_events(&watcher);
    watch_from(&watcher, 0);
    assert_int_equal(watcher.err, 0);
    move(FS_ROOT_INO, "teams", "former", 0);
    assert_ended_without_events(&watcher);
}

static void a_watch_ends_when_its_volume_is_deleted(void **state)
{
    static struct watcher watcher;
    assert_int_equal(run(admin, named(KV_UNLINK, own.volume, "f")), 0);
    watch_from(&watcher, 0);
    assert_int_equal(run(admin, named(KV_VOLUME_DELETE, teams, "own")), 0);
    assert_ended_without_events(&watcher);
}

static void a_watch_cannot_start_before_its_volume_had_the_path(void **state)
{
    static struct watcher watcher;
    move(teams, "own", "former", 0);
    assert_int_equal(run(admin, op_put("teams/own/foreign", "x")), 0);
    uint64_t revision = result.reply.index;
    assert_int_equal(run(admin, named(KV_DELETE, 0, "teams/own/foreign")), 0);
    assert_int_equal(run(admin, named(KV_VOLUME_CREATE, teams, "own")), 0);
    assert_int_equal(run(admin, op_put(own.key, "x")), 0);
    watch_from(&watcher, revision);
    assert_int_equal(watcher.events, 0);
    assert_int_equal(watcher.err, QE_GONE);
    watch_from(&watcher, watcher.watch.revision);
    assert_int_equal(watcher.events, 1);
    kv_watch_cancel(own.client, &watcher.watch);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(every_operation_stays_in_the_volume),
        TEST(only_the_path_to_the_volume_is_visible),
        TEST(a_snapshot_from_before_the_volume_is_hidden_only_from_its_tenant),
        TEST(a_backup_cannot_climb_out),
        TEST(a_cursor_cannot_misplace_a_directory),
        TEST(a_backup_continues_in_a_subdirectory),
        TEST(leases_stay_in_the_volume),
        TEST(a_resumed_stream_gets_no_lease_on_a_missing_inode),
        TEST(a_wait_recalls_no_lease_of_another_volume),
        TEST(an_interrupted_stream_belongs_to_its_volume),
        TEST(a_holder_that_ignores_the_recall_is_stopped),
        TEST(an_older_mount_gets_no_write_back_in_a_volume),
        TEST(a_backup_recalls_write_back_only_in_its_volume),
        TEST(sessions_and_unlinked_files_are_separate),
        TEST(watches_stay_in_the_volume),
        TEST(a_watch_ends_when_its_volume_leaves_the_path),
        TEST(a_watch_ends_when_its_volume_is_deleted),
        TEST(a_watch_cannot_start_before_its_volume_had_the_path),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
