/* Entries and their sessions: the files behind them, time, limits, shortages and changes of the cluster's role. */
#include "entry_rig.h"

#include <stdio.h>
#include <sys/stat.h>

#include "fs/snapshots/delta.h"
#include "kv/store/entries/entries.h"
#include "kv/store/entries/entry_reserve.h"

#define TTL KV_ENTRY_TTL_MIN_NS

static struct entry_rig rig;
static const uint8_t BYTES[KV_DATA_MAX] = "long";

static int setup(void **state)
{
    rig_open(&rig);
    return 0;
}

static int teardown(void **state)
{
    rig_close(&rig);
    return 0;
}

static struct kv_entry_step step_of(enum kv_verb verb, const char *key)
{
    return (struct kv_entry_step){.verb = verb, .key = slice_str(key), .value = slice_str("value")};
}

/* Returns an error, the cause of the first failure, or 0. */
static int run_all(const struct kv_entry_step *steps, unsigned count)
{
    struct kv_entry_failure failure = {0};
    int status = rig_steps(&rig, steps, count, 0);
    if (!status && rig.reply.outcome == KV_ENTRIES_FAILED)
        assert_true(kv_entry_failure_next(&rig.reply.items, &failure));
    return status ? status : (int)failure.cause;
}

static int run(struct kv_entry_step step) { return run_all(&step, 1); }

static int with_session(enum kv_verb verb, const char *key, struct kv_uuid session, struct slice value)
{
    return run((struct kv_entry_step){.verb = verb, .key = slice_str(key), .value = value, .session = session});
}

static int lock(const char *key, struct kv_uuid id) { return with_session(KV_VERB_LOCK, key, id, slice_str("value")); }
static void set(const char *key) { assert_int_equal(run(step_of(KV_VERB_SET, key)), 0); }
static void succeed(struct kv_op op) { assert_int_equal(rig_op(&rig, op), 0); }
static void let_pass(uint64_t ns) { fake_run(&rig.world->f, ns); }

/* An absent key has only a modify index, which is that of the reply. */
static struct kv_entry get(const char *key)
{
    struct kv_entry entry = {0};
    int cause = run(step_of(KV_VERB_GET, key));
    assert_true(cause == KV_CAUSE_ABSENT || (cause == 0 && kv_entry_next(&rig.reply.items, &entry)));
    entry.modify_index = rig.reply.index;
    return entry;
}

static uint64_t inode_of(const char *path)
{
    struct fs_attr attr;
    assert_int_equal(fs_walk(&rig_store(&rig)->fs, slice_str(path), &attr), 0);
    return attr.ino;
}

static struct kv_op renaming(uint64_t dir, const char *from, const char *to)
{
    return (struct kv_op){.code = KV_RENAME, .ino = dir, .name = slice_str(from), .ino2 = dir, .name2 = slice_str(to)};
}

/* Counts the events of the last change that concern the key. */
static unsigned events_of(const char *key)
{
    const struct kv__history *history = &rig_store(&rig)->local.history;
    struct kv__cursor cursor;
    struct kv_event event;
    struct slice raw;
    struct buf changed = {0};
    unsigned count = 0;
    assert_int_equal(kv__history_seek(history, rig.sync.reply.index, 0, &cursor), 0);
    while (kv__history_next(history, &cursor, &event, &raw) > 0)
        count += kv_entry_of_event(VOLUME, &event, &changed) && slice_eq(buf_slice(&changed), slice_str(key));
    buf_free(&changed);
    return count;
}

/* The mark of the volume and a grace period of all keys do not count. */
static unsigned session_rows(void)
{
    const uint8_t kind = ROW_ENTRY_SESSIONS;
    struct omap_iter it;
    unsigned count = 0;
    for (omap_seek(&it, rig_store(&rig)->map, slice_of(&kind, 1)); it.valid; omap_next(&it))
        count += omap_iter_key(&it).p[0] == kind;
    struct kv__entry_service mark;
    const struct fs *fs = &rig_store(&rig)->fs;
    return count - kv__entry_grace_covers(fs, slice_str(""), 0) - kv__entry_service_load(fs, rig.volume, &mark);
}

/* Runs the step on the keys PREFIX0, PREFIX1 and so on. */
static void run_many(struct kv_entry_step step, const char *prefix, unsigned count)
{
    static char keys[KV_ENTRY_STEPS_MAX][32];
    struct kv_entry_step steps[KV_ENTRY_STEPS_MAX];
    for (unsigned done = 0, n; done < count; done += n) {
        for (n = 0; n < KV_ENTRY_STEPS_MAX && done + n < count; n++) {
            snprintf(keys[n], sizeof keys[n], "%s%u", prefix, done + n);
            steps[n] = step;
            steps[n].key = slice_str(keys[n]);
        }
        assert_int_equal(run_all(steps, n), 0);
    }
}

/* ---- names and bytes ---- */

static void bad_keys_and_requests_are_refused(void **state)
{
    static const char *const bad[] = {"",
                                      "/",
                                      "/a",
                                      "a//b",
                                      "a//",
                                      ".",
                                      "a/../b",
                                      "a\n",
                                      "\x7f",
                                      "\xc3",
                                      "\xc0\x80",
                                      "\xed\xa0\x80",
                                      ".quorumfs-value",
                                      "a/.quorumfs-x/b"};
    struct kv_op op;
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) assert_non_null(fs_entry_key_fault(slice_str(bad[i])));
    assert_null(fs_entry_key_fault(slice_str("\xc3\xbc/.../.quorumfs/")));

    const struct kv_entry_step steps[] = {step_of(KV_VERB_LIST, "a"), step_of(KV_VERB_SET, "a/b")};
    assert_int_equal(kv_op_entries(VOLUME, steps, 2, KV_ENTRIES_IN_PARTS, &rig.request, &op), 0);
    assert_int_equal(rig_op(&rig, op), -EINVAL);
    op.flags = 0;
    op.code = KV_ENTRY_READ;
    assert_int_equal(rig_op(&rig, op), -EINVAL);
    op.code = KV_ENTRY_CHANGE;
    op.data.n--;
    assert_int_equal(rig_op(&rig, op), -EINVAL);
    op.data.n++;
    op.name = slice_str("none");
    assert_int_equal(rig_op(&rig, op), -ENODEV);
    assert_int_equal(get("a/b").create_index, 0);
}

static void mangled_requests_and_replies_do_no_harm(void **state)
{
    struct kv_entry_step steps[KV_VERB_DELETE_TREE];
    struct prng rng;
    struct kv_op op;
    unsigned executed = 0;
    prng_seed(&rng, 1);
    for (enum kv_verb verb = 1; verb <= KV_VERB_DELETE_TREE; verb++) steps[verb - 1] = step_of(verb, "a/b");
    for (unsigned round = 0; round < 600; round++) {
        size_t first = prng_below(&rng, KV_VERB_DELETE_TREE - 1);
        assert_int_equal(kv_op_entries(VOLUME, steps + first, 2, 0, &rig.request, &op), 0);
        rig.request.p[prng_below(&rng, rig.request.n)] ^= (uint8_t)(1U << prng_below(&rng, 8));
        int status = rig_op(&rig, op);
        assert_true(status == 0 || status == -EINVAL);
        if (status) continue;
        executed++;
        rig.sync.data.p[prng_below(&rng, rig.sync.data.n)] = (uint8_t)prng_u64(&rng);
        if (kv_entries_reply_decode(&rig.sync.reply, &rig.reply)) continue;
        struct reader items = rig.reply.items;
        for (struct kv_entry entry; kv_entry_next(&items, &entry);) assert_true(entry.key.n < rig.sync.data.n);
    }
    assert_in_range(executed, 100, 500);
}

/* ---- files ---- */

static void a_key_that_becomes_a_directory_keeps_its_file_and_its_lock(void **state)
{
    struct kv_uuid id = rig_create(&rig, (struct kv_entry_session){.deletes = true});
    assert_int_equal(lock("state", id), 0);
    uint64_t ino = inode_of("v/state");
    const struct kv_entry before = get("state");
    set("state/.lock");
    const struct kv_entry after = get("state");
    assert_int_equal(inode_of("v/state/" FS_ENTRY_VALUE), ino);
    assert_true(after.create_index == before.create_index && after.modify_index == before.modify_index);
    assert_true(kv_uuid_eq(after.session, id));
    set("state/");
    assert_int_equal(events_of("state/"), 1);
    assert_true(inode_of("v/state/" FS_ENTRY_FOLDER));
    assert_int_equal(run(step_of(KV_VERB_DELETE_TREE, "state")), 0);
    assert_int_equal(events_of("state"), 1);
    assert_int_equal(fs_child(&rig_store(&rig)->fs, rig.volume, slice_str("state"), NULL), 0);
}

static void assert_noticed(const char *key, struct kv_op op)
{
    uint64_t index = get(key).modify_index;
    assert_int_equal(run(step_of(KV_VERB_LIST, "d/")), 0);
    uint64_t index_of_prefix = rig.reply.index;
    succeed(op);
    assert_true(events_of(key) > 0);
    assert_true(get(key).modify_index > index);
    assert_int_equal(run(step_of(KV_VERB_LIST, "d/")), 0);
    assert_true(rig.reply.index > index_of_prefix);
}

static void every_change_of_a_file_raises_the_index_and_has_an_event(void **state)
{
    const uint8_t label[17] = {42};
    const struct slice name = slice_str("k"), xattr = slice_str(FS_ENTRY_XATTR);
    set("old/k");
    set("d/k");
    uint64_t dir = inode_of("v/d"), ino = inode_of("v/d/k");
    assert_noticed("d/k", (struct kv_op){.code = KV_WRITE, .ino = ino, .data = slice_of(BYTES, 1000)});
    assert_noticed("d/k", (struct kv_op){.code = KV_SETATTR, .ino = ino, .flags = FS_SET_SIZE, .len = 2});
    assert_noticed("d/k", (struct kv_op){.code = KV_FALLOCATE, .ino = ino, .len = 10});
    assert_noticed("d/k", (struct kv_op){.code = KV_COPY_RANGE, .ino = inode_of("v/old/k"), .ino2 = ino, .len = 3});
    assert_noticed("d/k", op_put("v/d/k", "abc"));
    assert_noticed("d/k", op_put("v/d/k", "def"));
    assert_noticed("d/k",
                   (struct kv_op){.code = KV_SETXATTR, .ino = ino, .name = xattr, .data = {label, sizeof label}});
    assert_int_equal(get("d/k").flags, 42);
    assert_noticed("d/k", (struct kv_op){.code = KV_REMOVEXATTR, .ino = ino, .name = xattr});
    assert_noticed("d/k", renaming(dir, "k", "l"));
    assert_noticed("d/k", (struct kv_op){.code = KV_LINK, .ino = ino, .ino2 = dir, .name = name});
    assert_noticed("d/k", (struct kv_op){.code = KV_UNLINK, .ino = dir, .name = name});
    assert_noticed("d/k", (struct kv_op){.code = KV_CREATE, .ino = dir, .name = name});
    struct kv_op exchange = renaming(rig.volume, "d", "old");
    exchange.flags = FS_RENAME_EXCHANGE;
    assert_noticed("d/k", exchange);
    assert_noticed("d/k", renaming(rig.volume, "d", "gone"));
    assert_noticed("d/k", renaming(rig.volume, "old", "d"));
}

static void a_lock_ends_with_its_name_but_not_with_a_write_or_a_link(void **state)
{
    struct kv_uuid id = rig_create(&rig, (struct kv_entry_session){.lock_delay_ns = TTL});
    assert_int_equal(lock("d/k", id), 0);
    const struct kv_entry held = get("d/k");
    succeed((struct kv_op){.code = KV_LINK, .ino = inode_of("v/d/k"), .ino2 = rig.volume, .name = slice_str("copy")});
    assert_int_equal(get("d/k").modify_index, held.modify_index);
    assert_false(kv_uuid_is_set(get("copy").session));
    succeed((struct kv_op){.code = KV_REPLACE, .name = slice_str("v/d/k")});
    assert_true(kv_uuid_eq(get("d/k").session, id));
    succeed(renaming(rig.volume, "d", "e"));
    succeed(renaming(rig.volume, "e", "d"));
    assert_false(kv_uuid_is_set(get("d/k").session));
    assert_int_equal(rig_act(&rig, KV_SESSIONS_DESTROY, id), 0);
    let_pass(TTL);
    assert_int_equal(rig_act(&rig, KV_SESSIONS_RENEW_NODE, NO_SESSION), 0);
    assert_int_equal(session_rows(), 0);
}

static void flags_and_locks_leave_other_links_alone(void **state)
{
    struct kv_entry_step step = step_of(KV_VERB_SET, "k");
    step.session = rig_create(&rig, (struct kv_entry_session){.deletes = true});
    step.flags = 5;
    set("other");
    const struct kv_entry before = get("other");
    for (unsigned locks = 0; locks < 2; locks++) {
        assert_int_equal(run(step_of(KV_VERB_DELETE, "k")), 0);
        succeed((struct kv_op){.code = KV_LINK, .ino = inode_of("v/other"), .ino2 = rig.volume, .name = step.key});
        uint64_t index = get("k").modify_index;
        set("k");
        assert_int_equal(get("k").modify_index, index);
        step.verb = locks ? KV_VERB_LOCK : KV_VERB_SET;
        assert_int_equal(run(step), 0);
        assert_int_equal(get("k").flags, 5);
        const struct kv_entry after = get("other");
        assert_true(after.create_index == before.create_index && after.modify_index == before.modify_index);
        assert_true(after.flags == 0 && after.lock_index == 0);
    }
}

static void a_lock_moves_with_its_volume(void **state)
{
    struct kv_entry listed;
    struct kv_uuid id = rig_create(&rig, (struct kv_entry_session){.deletes = true});
    assert_int_equal(lock("d/kept", id), 0);
    assert_int_equal(lock("d/lost", id), 0);
    succeed(renaming(inode_of("v/d"), "lost", "moved"));
    succeed(renaming(inode_of("v/d"), "moved", "lost"));
    uint64_t index = get("d/kept").modify_index;
    succeed(renaming(FS_ROOT_INO, "v", "w"));
    succeed(renaming(FS_ROOT_INO, "w", "v"));
    const struct kv_entry kept = get("d/kept");
    assert_true(kv_uuid_eq(kept.session, id) && kept.modify_index > index);
    assert_int_equal(run(step_of(KV_VERB_GET_TREE, "d/")), 0);
    assert_true(kv_entry_next(&rig.reply.items, &listed) && kv_uuid_eq(listed.session, id));
    assert_true(listed.create_index == kept.create_index && listed.modify_index == kept.modify_index);
    assert_int_equal(reader_left(&rig.reply.items), 0);
}

static void a_volume_that_arrives_with_its_parent_has_new_indexes(void **state)
{
    struct kv_op op;
    succeed((struct kv_op){.code = KV_MKNOD, .ino = FS_ROOT_INO, .name = slice_str("new"), .mode = S_IFDIR});
    succeed(kv_op_volume_create(inode_of("new"), VOLUME, &(struct fs_volume){0}, 0, 0));
    succeed(op_put("new/v/k", "prepared"));
    set("k");
    uint64_t index = get("k").modify_index;
    succeed(renaming(FS_ROOT_INO, "new", "live"));
    for (enum kv_verb verb = KV_VERB_GET; verb <= KV_VERB_LIST; verb++) {
        const struct kv_entry_step step = step_of(verb, "k");
        assert_int_equal(kv_op_entries(slice_str("live/v"), &step, 1, 0, &rig.request, &op), 0);
        succeed(op);
        assert_int_equal(kv_entries_reply_decode(&rig.sync.reply, &rig.reply), 0);
        assert_true(rig.reply.outcome == KV_ENTRIES_DONE && rig.reply.index > index);
    }
}

static void a_restored_leader_key_is_absent(void **state)
{
    struct slice label;
    struct kv_uuid id = rig_create(&rig, (struct kv_entry_session){.deletes = true});
    assert_int_equal(lock("leader", id), 0);
    assert_int_equal(fs_getxattr(&rig_store(&rig)->fs, inode_of("v/leader"), slice_str(FS_ENTRY_XATTR), &label), 0);
    buf_clear(&rig.request);
    put_bytes(&rig.request, label);
    succeed(op_put("v/r/leader", "value"));
    succeed((struct kv_op){.code = KV_SETXATTR,
                           .ino = inode_of("v/r/leader"),
                           .name = slice_str(FS_ENTRY_XATTR),
                           .data = buf_slice(&rig.request)});
    const struct kv_entry absent = get("r/leader");
    assert_int_equal(absent.create_index, 0);
    assert_int_equal(run(step_of(KV_VERB_LIST, "r/")), 0);
    assert_int_equal(reader_left(&rig.reply.items), 0);
    assert_int_equal(run(step_of(KV_VERB_CAS, "r/leader")), 0);
    const struct kv_entry fresh = get("r/leader");
    assert_true(fresh.create_index > absent.modify_index && fresh.lock_index == 0);
}

static void a_key_that_cannot_be_deleted_still_ends_with_its_session(void **state)
{
    struct kv_uuid id = rig_create(&rig, (struct kv_entry_session){.deletes = true});
    assert_int_equal(lock("leader", id), 0);
    uint64_t index = get("leader").modify_index;
    succeed((struct kv_op){
        .code = KV_SETFLAGS, .ino = inode_of("v/leader"), .flags = FS_FLAG_IMMUTABLE, .mode = FS_FLAGS_ALL});
    assert_int_equal(rig_act(&rig, KV_SESSIONS_DESTROY, id), 0);
    assert_int_equal(events_of("leader"), 1);
    const struct kv_entry absent = get("leader");
    assert_true(absent.create_index == 0 && absent.modify_index > index);
    succeed((struct kv_op){.code = KV_SETFLAGS, .ino = inode_of("v/leader"), .mode = FS_FLAGS_ALL});
    assert_int_equal(run(step_of(KV_VERB_DELETE, "leader")), 0);
    assert_int_equal(session_rows(), 0);
}

static void files_that_are_no_entries_are_omitted_or_named(void **state)
{
    struct kv_entry_failure failure;
    succeed(op_put("v/\xff/k", "x"));
    succeed((struct kv_op){
        .code = KV_MKNOD, .ino = rig.volume, .name = slice_str("link"), .mode = S_IFLNK, .name2 = slice_str("..")});
    assert_int_equal(run(step_of(KV_VERB_GET_TREE, "")), 0);
    assert_int_equal(reader_left(&rig.reply.items), 0);
    assert_int_equal(run(step_of(KV_VERB_SET, "link/out")), KV_CAUSE_FILE_ERROR);
    set("huge");
    succeed(
        (struct kv_op){.code = KV_SETATTR, .ino = inode_of("v/huge"), .flags = FS_SET_SIZE, .len = KV_DATA_MAX + 1});
    assert_int_equal(rig_steps(&rig, &(struct kv_entry_step){.verb = KV_VERB_GET_TREE}, 1, 0), 0);
    assert_true(kv_entry_failure_next(&rig.reply.items, &failure));
    assert_true(failure.cause == KV_CAUSE_VALUE_TOO_BIG && slice_eq(failure.key, slice_str("huge")));
}

static void a_failed_request_reports_nothing_to_mounts_or_watches(void **state)
{
    const struct kv_entry_step steps[] = {step_of(KV_VERB_SET, "k"), step_of(KV_VERB_GET, "none")};
    struct kv__cursor cursor;
    struct kv_event event;
    struct slice raw;
    succeed((struct kv_op){.code = KV_FEED_SUBSCRIBE});
    const struct kv__history *feed = &rig_store(&rig)->local.feed.ring;
    for (unsigned count = 2; count > 0; count--) {
        assert_int_equal(run_all(steps, count), count == 2 ? KV_CAUSE_ABSENT : 0);
        assert_int_equal(events_of("k"), count == 1);
        assert_int_equal(kv__history_seek(feed, rig.sync.reply.index, 0, &cursor), 0);
        assert_int_equal(kv__history_next(feed, &cursor, &event, &raw), count == 1);
    }
}

static void a_change_returns_values_from_the_log(void **state)
{
    struct kv_entry_step steps[] = {step_of(KV_VERB_GET, "k"), step_of(KV_VERB_DELETE, "k")};
    struct kv_entry entry;
    assert_int_equal(with_session(KV_VERB_SET, "k", NO_SESSION, slice_of(BYTES, KV_ENTRY_RESULTS_MAX)), 0);
    assert_int_equal(run_all(steps, 2), KV_CAUSE_RESULTS_TOO_BIG);
    for (unsigned gone = 0; gone <= 100; gone += 100) {
        assert_int_equal(with_session(KV_VERB_SET, "k", NO_SESSION, slice_of(BYTES, 5000)), 0);
        rig.world->c->payload_late = 100;
        rig.world->c->payload_gone = gone;
        assert_int_equal(run_all(steps, 2), gone ? QE_GONE : 0);
        if (!gone) assert_true(kv_entry_next(&rig.reply.items, &entry) && slice_eq(entry.value, slice_of(BYTES, 5000)));
        assert_int_equal(get("k").create_index, 0);
    }
}

/* Each write leaves `bytes` of the one before it. Short writes would not stay in the log. */
static void scatter(const char *path, unsigned pieces, unsigned bytes)
{
    for (uint64_t i = 0; i < pieces; i++)
        succeed((struct kv_op){.code = KV_WRITE, .ino = inode_of(path), .off = i * bytes, .data = {BYTES, 500}});
    struct kv__result contents = {0};
    assert_int_equal(kv__query_contents(rig_store(&rig), inode_of(path), pieces * bytes, &contents), 0);
    assert_int_equal(contents.npieces, pieces);
    kv__result_free(&contents);
}

static void the_limit_of_results_counts_no_extents(void **state)
{
    const struct kv_entry_step steps[] = {step_of(KV_VERB_GET, "k"), step_of(KV_VERB_DELETE, "k")};
    struct kv_entry entry;
    set("k");
    scatter("v/k", 130, 500);
    assert_int_equal(run_all(steps, 2), 0);
    assert_true(kv_entry_next(&rig.reply.items, &entry));
    assert_int_equal(entry.value.n, 130 * 500);
    for (size_t at = 0; at < entry.value.n; at += 500) assert_memory_equal(entry.value.p + at, BYTES, 500);
}

static void a_change_names_a_value_with_too_many_extents(void **state)
{
    const struct kv_entry_step steps[] = {step_of(KV_VERB_GET, "k"), step_of(KV_VERB_SET, "other")};
    set("k");
    scatter("v/k", 3000, 21);
    assert_int_equal(run_all(steps, 2), 0);
    scatter("v/k", 3000 + 1, 21);
    assert_int_equal(run_all(steps, 2), KV_CAUSE_VALUE_TOO_BIG);
    const struct slice replacement = slice_of(BYTES, get("k").value.n);
    assert_int_equal(with_session(KV_VERB_SET, "k", NO_SESSION, replacement), 0);
    assert_int_equal(run_all(steps, 2), 0);
}

/* ---- time ---- */

static void a_session_ends_only_after_twice_its_ttl(void **state)
{
    struct kv_uuid id = rig_create(&rig, (struct kv_entry_session){.ttl_ns = TTL, .lock_delay_ns = 3 * S});
    struct kv_uuid next = rig_create(&rig, (struct kv_entry_session){.ttl_ns = 10 * TTL});
    assert_int_equal(lock("k", id), 0);
    let_pass(3 * TTL);
    assert_int_equal(rig_act(&rig, KV_SESSIONS_DUE, NO_SESSION), 1);
    assert_int_equal(rig_act(&rig, KV_SESSIONS_RENEW, id), 1);
    let_pass(2 * TTL - 100 * MS);
    assert_int_equal(rig_act(&rig, KV_SESSIONS_EXPIRE, id), 0);
    assert_int_equal(rig_act(&rig, KV_SESSIONS_DUE, NO_SESSION), 0);
    assert_int_equal(lock("k", next), KV_CAUSE_HELD);
    let_pass(100 * MS);
    assert_int_equal(rig_act(&rig, KV_SESSIONS_DUE, NO_SESSION), 1);
    assert_int_equal(rig_act(&rig, KV_SESSIONS_EXPIRE, id), 0);
    assert_int_equal(events_of("k"), 1);
    assert_int_equal(rig_act(&rig, KV_SESSIONS_RENEW, id), 0);
    let_pass(3 * S - 100 * MS);
    assert_int_equal(lock("k", next), KV_CAUSE_LOCK_DELAY);
    let_pass(100 * MS);
    assert_int_equal(lock("k", next), 0);
    assert_int_equal(rig_act(&rig, KV_SESSIONS_DESTROY, next), 0);
    assert_int_equal(session_rows(), 0);
}

/* The time of the renewal must not be that of the earlier change, which is still in flight. */
static void a_renewal_behind_a_slow_commit_counts_from_its_own_time(void **state)
{
    struct kv_uuid id = rig_create(&rig, (struct kv_entry_session){.ttl_ns = TTL});
    struct sync slow = {0};
    struct kv_op renewal;
    rig.world->c->commit_delay = 900 * MS;
    start(rig.client, &slow, op_put("other", "x"));
    let_pass(800 * MS);
    assert_int_equal(
        kv_op_entry_session(VOLUME, KV_SESSIONS_RENEW, &(struct kv_entry_session){.id = id}, &rig.request, &renewal),
        0);
    start(rig.client, &rig.sync, renewal);
    let_pass(2 * TTL - 200 * MS);
    assert_true(slow.done && rig.sync.done);
    assert_int_equal(rig_act(&rig, KV_SESSIONS_DUE, NO_SESSION), 0);
    let_pass(300 * MS);
    assert_int_equal(rig_act(&rig, KV_SESSIONS_DUE, NO_SESSION), 1);
    rig.world->c->commit_delay = MS;
    buf_free(&slow.data);
}

static void a_session_without_a_ttl_lives_while_its_machine_renews_it(void **state)
{
    const struct kv_entry_session here = {.node = slice_str("here")};
    struct kv_uuid id = rig_create(&rig, here);
    struct kv_uuid other = rig_create(&rig, (struct kv_entry_session){.node = slice_str("there")});
    assert_int_equal(rig_session(&rig, KV_SESSIONS_DUE, here), 0);
    assert_int_equal(rig.sync.reply.off, 0);
    let_pass(KV_UNTIMED_LIFE_NS - S);
    assert_int_equal(rig_session(&rig, KV_SESSIONS_DUE, here), 0);
    assert_int_equal(rig.sync.reply.off, 1);
    assert_int_equal(rig_session(&rig, KV_SESSIONS_RENEW_NODE, here), 0);
    let_pass(2 * S);
    assert_int_equal(rig_act(&rig, KV_SESSIONS_EXPIRE, id), 0);
    assert_int_equal(rig_act(&rig, KV_SESSIONS_EXPIRE, other), 0);
    assert_int_equal(rig_act(&rig, KV_SESSIONS_INFO, id), 1);
    assert_int_equal(rig_act(&rig, KV_SESSIONS_INFO, other), 0);
}

/* ---- locks that end without consent ---- */

static void assert_delayed(const char *key, uint64_t ns)
{
    struct kv_uuid next = rig_create(&rig, (struct kv_entry_session){0});
    assert_int_equal(lock(key, next), KV_CAUSE_LOCK_DELAY);
    let_pass(ns - S / 2);
    assert_int_equal(lock(key, next), KV_CAUSE_LOCK_DELAY);
    let_pass(S);
    assert_int_equal(lock(key, next), 0);
    assert_int_equal(rig_act(&rig, KV_SESSIONS_DESTROY, next), 0);
}

static void a_lock_that_loses_its_file_has_a_delay(void **state)
{
    enum { NOTHING, PUT, DELETION, DESTRUCTION, MAINTENANCE };
    for (unsigned first = NOTHING; first <= MAINTENANCE; first++) {
        struct kv_uuid id = rig_create(&rig, (struct kv_entry_session){.lock_delay_ns = 3 * S});
        assert_int_equal(lock("k", id), 0);
        succeed(op_put("v/edited", "x"));
        succeed(renaming(rig.volume, "edited", "k"));
        if (first == PUT) set("k");
        if (first == DELETION) assert_int_equal(run(step_of(KV_VERB_DELETE_TREE, "")), 0);
        if (first == DESTRUCTION) assert_int_equal(rig_act(&rig, KV_SESSIONS_DESTROY, id), 0);
        if (first == MAINTENANCE) assert_int_equal(rig_act(&rig, KV_SESSIONS_RENEW_NODE, NO_SESSION), 0);
        let_pass(S);
        assert_delayed("k", first == NOTHING ? 3 * S : 2 * S);
    }
}

static void a_new_volume_respects_the_locks_of_a_deleted_one(void **state)
{
    assert_int_equal(lock("k", rig_create(&rig, (struct kv_entry_session){.lock_delay_ns = 3 * S})), 0);
    succeed((struct kv_op){.code = KV_DELETE, .name = slice_str("v/k")});
    succeed((struct kv_op){.code = KV_VOLUME_DELETE, .ino = FS_ROOT_INO, .name = VOLUME});
    succeed(kv_op_volume_create(FS_ROOT_INO, VOLUME, &(struct fs_volume){0}, 0, 0));
    assert_delayed("k", 3 * S);
}

static void a_new_volume_respects_the_locks_of_a_renamed_one(void **state)
{
    assert_int_equal(lock("k", rig_create(&rig, (struct kv_entry_session){.lock_delay_ns = 3 * S})), 0);
    succeed(renaming(FS_ROOT_INO, "v", "old"));
    succeed(kv_op_volume_create(FS_ROOT_INO, VOLUME, &(struct fs_volume){0}, 0, 0));
    assert_delayed("k", 3 * S);
}

static void swap_volumes(void)
{
    struct kv_op op = renaming(FS_ROOT_INO, "v", "other");
    op.flags = FS_RENAME_EXCHANGE;
    succeed(op);
}

static void swapped_volumes_respect_the_locks_of_each_other(void **state)
{
    succeed(kv_op_volume_create(FS_ROOT_INO, slice_str("other"), &(struct fs_volume){0}, 0, 0));
    rig_create(&rig, (struct kv_entry_session){0});
    swap_volumes();
    for (unsigned is_in_delay = 0; is_in_delay < 2; is_in_delay++) {
        const char *key = is_in_delay ? "ended" : "held";
        struct kv_uuid id = rig_create(&rig, (struct kv_entry_session){.lock_delay_ns = 3 * S});
        assert_int_equal(lock(key, id), 0);
        if (is_in_delay) assert_int_equal(rig_act(&rig, KV_SESSIONS_DESTROY, id), 0);
        swap_volumes();
        assert_delayed(key, 3 * S);
    }
}

/* Returns the seconds that the holders may need to stop, rounded up. */
static uint64_t suspend(struct kv_client *owner, const char *tree)
{
    const struct kv_op op = {.code = KV_ENTRY_SESSION_CHANGE, .mode = KV_SESSIONS_SUSPEND, .data = slice_str(tree)};
    assert_int_equal(call(rig.world, owner, &rig.sync, op), 0);
    return (load_u64(rig.sync.data.p) + S - 1) / S;
}

static void a_suspension_lasts_as_long_as_its_client(void **state)
{
    struct kv_client *rollback = client(rig.world, 2, false);
    struct kv_uuid ended = rig_create(&rig, (struct kv_entry_session){.lock_delay_ns = 9 * S, .deletes = true});
    struct kv_uuid id = rig_create(&rig, (struct kv_entry_session){.lock_delay_ns = 3 * S});
    assert_true(lock("ended/k", ended) == 0 && lock("held/k", id) == 0 && lock("void/k", id) == 0);
    assert_int_equal(rig_act(&rig, KV_SESSIONS_DESTROY, ended), 0);
    succeed((struct kv_op){.code = KV_DELETE, .name = slice_str("v/void/k")});
    let_pass(2 * S + S / 2);
    assert_int_equal(suspend(rollback, "v/ended"), 7);
    assert_int_equal(suspend(rollback, "v/held"), 3);
    assert_int_equal(suspend(rollback, "v/void/k"), 3);
    assert_int_equal(suspend(rollback, "v/end"), 0);
    let_pass(200 * S);
    assert_int_equal(lock("ended/k", id), KV_CAUSE_LOCK_DELAY);
    assert_true(lock("held/k", id) == 0 && lock("held2", id) == 0);
    kv_client_free(rollback);
    let_pass(70 * S);
    assert_int_equal(lock("ended/k", id), 0);
}

static void a_restored_lock_has_a_grace_period(void **state)
{
    succeed(op_put("v/k", "restored"));
    succeed((struct kv_op){.code = KV_SETATTR, .ino = inode_of("v/k"), .flags = FS_SET_MTIME, .mtime = 1});
    succeed(op_put("v/plain", "written on a mount"));
    assert_int_equal(lock("plain", rig_create(&rig, (struct kv_entry_session){0})), 0);
    assert_delayed("k", KV_LOCK_DELAY_MAX_NS);
}

/* ---- limits ---- */

static void sessions_and_their_holds_are_limited(void **state)
{
    struct kv_entry_step step = step_of(KV_VERB_LOCK, "");
    step.session = rig_create(&rig, (struct kv_entry_session){.deletes = true});
    run_many(step, "k", KV_ENTRY_HOLDS_MAX);
    assert_int_equal(lock("one-more", step.session), KV_CAUSE_TOO_MANY_HOLDS);
    assert_int_equal(lock("k7", step.session), 0);
    succeed((struct kv_op){.code = KV_DELETE, .name = slice_str("v/k7")});
    assert_int_equal(lock("one-more", step.session), 0);
    rig.world->c->disk_full = true;
    assert_int_equal(rig_session(&rig, KV_SESSIONS_CREATE, (struct kv_entry_session){.id = {{9, 9, 9}}}), -ENOSPC);
    assert_int_equal(rig_act(&rig, KV_SESSIONS_DESTROY, step.session), 0);
    assert_int_equal(run(step_of(KV_VERB_LIST, "")), 0);
    assert_int_equal(reader_left(&rig.reply.items), 0);
    rig.world->c->disk_full = false;

    /* Each creation counts all sessions, so these go directly into the maps. */
    for (uint16_t n = 2; n <= KV_ENTRY_SESSIONS_MAX; n++) {
        struct kv__entry_session session = {0};
        store_u16(session.is.id.bytes + 1, n);
        for (unsigned id = 1; id <= 3; id++)
            kv__entry_session_save(&(struct kv__entries){&rig.world->servers[id]->store->fs, rig.volume, VOLUME},
                                   &session);
    }
    struct kv_uuid last = rig_create(&rig, (struct kv_entry_session){0});
    assert_int_equal(rig_session(&rig, KV_SESSIONS_CREATE, (struct kv_entry_session){.id = last}), -EEXIST);
    assert_int_equal(rig_session(&rig, KV_SESSIONS_CREATE, (struct kv_entry_session){.id = {{9, 9, 9, 9}}}), -EMLINK);
    succeed((struct kv_op){.code = KV_VOLUME_DELETE, .ino = FS_ROOT_INO, .name = VOLUME});
    assert_int_equal(session_rows(), 0);
}

static void a_large_tree_is_deleted_only_in_parts(void **state)
{
    const struct kv_entry_step steps[] = {step_of(KV_VERB_DELETE_TREE, "t/"), step_of(KV_VERB_SET, "k")};
    run_many(step_of(KV_VERB_SET, ""), "t/", KV_ENTRY_DELETE_MAX + 1);
    assert_int_equal(run_all(steps, 1), KV_CAUSE_TOO_MANY_KEYS);
    assert_int_equal(run_all(steps, 2), KV_CAUSE_TOO_MANY_KEYS);
    assert_int_equal(rig_steps(&rig, steps, 1, KV_ENTRIES_IN_PARTS), 0);
    assert_int_equal(rig.reply.outcome, KV_ENTRIES_MORE);
    assert_true(get("t/999").create_index && !get("t/998").create_index);
    assert_int_equal(rig_steps(&rig, steps, 1, KV_ENTRIES_IN_PARTS), 0);
    assert_int_equal(rig.reply.outcome, KV_ENTRIES_DONE);
    assert_int_equal(fs_child(&rig_store(&rig)->fs, rig.volume, slice_str("t"), NULL), 0);
}

/* Each value fills a page, so a page ends at every kind of key. */
static void a_deletion_in_parts_passes_many_empty_directories(void **state)
{
    struct kv_entry_step step = step_of(KV_VERB_DELETE_TREE, "");
    struct buf cursor = {0};
    struct fs_attr attr;
    char name[16];
    let_pass(S);
    /* They go directly into the maps, to save time. A directory takes two looks. */
    for (unsigned n = 0; n <= KV__TREE_BUDGET.looks / 2; n++) {
        snprintf(name, sizeof name, "d%u", n);
        for (unsigned id = 1; id <= 3; id++)
            assert_int_equal(fs_mknod(&rig.world->servers[id]->store->fs, &(struct fs_ctx){0}, rig.volume,
                                      slice_str(name), S_IFDIR, 0, (struct slice){0}, &attr),
                             0);
    }
    set("last");
    assert_int_equal(run(step), KV_CAUSE_TOO_MANY_KEYS);
    assert_int_equal(rig_steps(&rig, &step, 1, KV_ENTRIES_IN_PARTS), 0);
    assert_int_equal(rig.reply.outcome, KV_ENTRIES_MORE);
    put_bytes(&cursor, rig.reply.cursor);
    step.cursor = buf_slice(&cursor);
    assert_int_equal(rig_steps(&rig, &step, 1, KV_ENTRIES_IN_PARTS), 0);
    assert_int_equal(rig.reply.outcome, KV_ENTRIES_DONE);
    assert_int_equal(get("last").create_index, 0);
    buf_free(&cursor);
}

static void a_listing_continues_at_every_key(void **state)
{
    static const char *const keys[] = {"a", "a-b", "a/", "a/b", "a/b/c", "a0"};
    struct kv_entry_step step = step_of(KV_VERB_GET_TREE, "a");
    struct buf cursor = {0};
    struct kv_entry entry;
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) set(keys[i]);
    for (const char *const *path = (const char *const[]){"v/a/" FS_ENTRY_VALUE, "v/a-b", "v/a/" FS_ENTRY_FOLDER,
                                                         "v/a/b/" FS_ENTRY_VALUE, "v/a/b/c", "v/a0", NULL};
         *path; path++)
        succeed((struct kv_op){.code = KV_SETATTR, .ino = inode_of(*path), .flags = FS_SET_SIZE, .len = KV_DATA_MAX});
    assert_int_equal(run(step), KV_CAUSE_RESULTS_TOO_BIG);
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        assert_int_equal(rig_steps(&rig, &step, 1, KV_ENTRIES_IN_PARTS), 0);
        assert_true(kv_entry_next(&rig.reply.items, &entry) && slice_eq(entry.key, slice_str(keys[i])));
        assert_true(entry.value.n == KV_DATA_MAX && reader_done(&rig.reply.items));
        assert_int_equal(rig.reply.outcome, i + 1 < sizeof keys / sizeof *keys ? KV_ENTRIES_MORE : KV_ENTRIES_DONE);
        buf_clear(&cursor);
        put_bytes(&cursor, rig.reply.cursor);
        step.cursor = buf_slice(&cursor);
    }
    buf_free(&cursor);
}

/* Such a cursor follows a page that has visited too many files. */
static void a_name_is_not_repeated_on_the_next_page(void **state)
{
    const struct kv_entry_step step = {
        .verb = KV_VERB_LIST, .separator = slice_str("/"), .cursor = slice_of("\3\0d/2d/", 7)};
    struct kv_entry entry;
    run_many(step_of(KV_VERB_SET, ""), "d/", 4);
    set("c");
    set("e");
    assert_int_equal(rig_steps(&rig, &step, 1, KV_ENTRIES_IN_PARTS), 0);
    assert_true(kv_entry_next(&rig.reply.items, &entry) && slice_eq(entry.key, slice_str("e")));
    assert_true(reader_done(&rig.reply.items));
}

static void a_long_listing_shows_one_moment(void **state)
{
    struct kv__result first = {0}, *result;
    struct buf request = {0};
    struct kv_entry entry;
    struct kv_op op;
    unsigned slices = 0, keys = 0;
    run_many(step_of(KV_VERB_SET, ""), "k", 4000);
    assert_int_equal(kv_op_entries(VOLUME, &(struct kv_entry_step){.verb = KV_VERB_GET_TREE}, 1, 0, &request, &op), 0);
    struct kv__reading *reading = kv__reading_start(rig_store(&rig), &op, &first);
    assert_non_null(reading);
    assert_int_equal(run(step_of(KV_VERB_DELETE_TREE, "k")), 0);
    while (!(result = kv__reading_continue(reading))) slices++;
    assert_int_equal(kv_entries_reply_decode(&result->reply, &rig.reply), 0);
    while (kv_entry_next(&rig.reply.items, &entry)) keys += slice_eq(entry.value, slice_str("value"));
    assert_true(keys == 4000 && slices >= 2);
    kv__reading_free(reading);
    buf_free(&request);
}

/* ---- long components ---- */

/* Stems end around the end of a file name, and the other pieces sort around the slash. */
static void draw_long_key(struct prng *rng, struct buf *key)
{
    static const char *const pieces[] = {"-", ".", "/", "0", "x", "\xc3\xbc", FS_ENTRY_MORE, FS_ENTRY_VALUE};
    const size_t stems[] = {FS_NAME_MAX - 1, FS_NAME_MAX, FS_NAME_MAX, 2 * (size_t)FS_NAME_MAX - strlen(FS_ENTRY_MORE)};
    do {
        buf_clear(key);
        for (uint64_t parts = 1 + prng_below(rng, 2); parts--;) {
            size_t length = stems[prng_below(rng, 4)];
            memset(buf_extend(key, length), 'x', length);
            for (uint64_t n = prng_below(rng, 4); n--;) put_bytes(key, slice_str(pieces[prng_below(rng, 8)]));
        }
    } while (fs_entry_key_fault(buf_slice(key)));
}

static int by_bytes(const void *a, const void *b) { return slice_cmp(buf_slice(a), buf_slice(b)); }

/* The keys are sorted, and may repeat. */
static void assert_lists(const struct buf *keys, size_t count, struct slice prefix, struct slice from)
{
    struct buf cursor = {0};
    struct kv_entry entry = {0};
    put_slice16(&cursor, from);
    assert_int_equal(run((struct kv_entry_step){.verb = KV_VERB_LIST, .key = prefix, .cursor = buf_slice(&cursor)}), 0);
    for (size_t i = 0; i < count; i++) {
        const struct slice key = buf_slice(&keys[i]), start = slice_of(key.p, min_u64(key.n, prefix.n));
        if (!slice_eq(start, prefix) || slice_cmp(key, from) < 0 || slice_eq(key, entry.key)) continue;
        assert_true(kv_entry_next(&rig.reply.items, &entry) && slice_eq(entry.key, key));
    }
    assert_true(reader_done(&rig.reply.items));
    buf_free(&cursor);
}

static void long_components_are_listed_in_order(void **state)
{
    enum { ROUNDS = 250 };
    struct buf keys[ROUNDS] = {0}, key = {0};
    struct prng rng;
    struct fs_attr root;
    prng_seed(&rng, 1);
    for (unsigned round = 0; round < ROUNDS; round++) {
        draw_long_key(&rng, &key);
        const struct slice value = slice_of(&round, sizeof round);
        put_bytes(&keys[round], buf_slice(&key));
        qsort(keys, round + 1, sizeof *keys, by_bytes);
        put_u8(&key, 0);
        const char *text = (const char *)key.p;
        assert_int_equal(with_session(KV_VERB_SET, text, NO_SESSION, value), 0);
        assert_int_equal(events_of(text), 1);
        assert_true(slice_eq(get(text).value, value));
        draw_long_key(&rng, &key);
        assert_lists(keys, round + 1, slice_of(key.p, key.n - prng_below(&rng, 2)), slice_str(""));
        assert_lists(keys, round + 1, slice_str(""), buf_slice(&key));
    }
    assert_int_equal(run(step_of(KV_VERB_DELETE_TREE, "x")), 0);
    assert_true(fs_getattr(&rig_store(&rig)->fs, rig.volume, &root) == 0 && root.size == 0);
    for (unsigned i = 0; i < ROUNDS; i++) buf_free(&keys[i]);
    buf_free(&key);
}

/* ---- shortages ---- */

static void assert_only_large_puts_fail(void (*exhaust)(void), int error)
{
    const struct slice large = slice_of(BYTES, 5000);
    struct kv_uuid id = rig_create(&rig, (struct kv_entry_session){.ttl_ns = TTL});
    assert_int_equal(with_session(KV_VERB_LOCK, "same", id, large), 0);
    assert_int_equal(lock("empty", id), 0);
    assert_int_equal(lock("kept", id), 0);
    set("tree/k");
    exhaust();
    assert_int_equal(with_session(KV_VERB_SET, "new", id, large), error);
    assert_int_equal(with_session(KV_VERB_LOCK, "new", id, large), error);
    assert_int_equal(with_session(KV_VERB_UNLOCK, "empty", id, large), error);
    assert_int_equal(rig_act(&rig, KV_SESSIONS_RENEW, id), 1);
    assert_int_equal(lock("kept", id), 0);
    assert_int_equal(with_session(KV_VERB_UNLOCK, "same", id, large), 0);
    assert_int_equal(with_session(KV_VERB_UNLOCK, "empty", id, slice_str("")), 0);
    assert_int_equal(rig_act(&rig, KV_SESSIONS_DESTROY, id), 0);
    assert_int_equal(lock("kept", rig_create(&rig, (struct kv_entry_session){0})), 0);
    assert_int_equal(run(step_of(KV_VERB_DELETE, "empty")), 0);
    assert_int_equal(run(step_of(KV_VERB_DELETE_TREE, "tree")), 0);
    assert_true(slice_eq(get("same").value, large));
}

static void fill_disks(void) { rig.world->c->disk_full = true; }

static void lower_quota(void)
{
    succeed((struct kv_op){
        .code = KV_VOLUME_SET, .ino = rig.volume, .flags = KV_VOLUME_BYTES | KV_VOLUME_FILES, .len = 1, .off = 1});
}

static void full_disks_refuse_only_large_puts(void **state)
{
    assert_only_large_puts_fail(fill_disks, -ENOSPC);
    assert_int_equal(lock("leader", rig_create(&rig, (struct kv_entry_session){.deletes = true})), 0);
}

static void a_full_volume_refuses_only_large_puts(void **state)
{
    assert_only_large_puts_fail(lower_quota, -EDQUOT);
    struct kv_uuid id = rig_create(&rig, (struct kv_entry_session){.deletes = true});
    assert_int_equal(lock("db/leader", id), 0);
    assert_int_equal(with_session(KV_VERB_LOCK, "db/leader", id, slice_of(BYTES, 1024)), 0);
    assert_int_equal(with_session(KV_VERB_LOCK, "db/leader", id, slice_of(BYTES, 5000)), -EDQUOT);
    assert_int_equal(lock("1/2/3/4/5/6/7/eighth", id), 0);
    assert_int_equal(lock("a/b/c/d/e/f/g/h/ninth", id), -EDQUOT);
}

/* A release keeps the file, so locks could otherwise fill a cluster without limit. */
static void assert_locks_add_few_files(void (*exhaust)(void), int error)
{
    struct kv_uuid leader = rig_create(&rig, (struct kv_entry_session){.deletes = true});
    struct kv_entry_step step = step_of(KV_VERB_LOCK, "");
    step.session = rig_create(&rig, (struct kv_entry_session){.deletes = true});
    assert_int_equal(lock("leader", leader), 0);
    exhaust();
    for (unsigned round = 0; round < 4; round++) {
        step.verb = round % 2 ? KV_VERB_UNLOCK : KV_VERB_LOCK;
        run_many(step, round < 2 ? "job" : "task", KV_RESERVE_LOCK / 2);
    }
    assert_int_equal(lock("more", step.session), error);
    assert_int_equal(rig_act(&rig, KV_SESSIONS_DESTROY, leader), 0);
    assert_int_equal(lock("leader", step.session), 0);
    assert_int_equal(lock("more", step.session), error);
}

static void locks_add_few_files_to_full_disks(void **state) { assert_locks_add_few_files(fill_disks, -ENOSPC); }
static void locks_add_few_files_to_a_full_volume(void **state) { assert_locks_add_few_files(lower_quota, -EDQUOT); }

static int set_as_holder(const char *key, struct kv_uuid id)
{
    const struct kv_entry_step steps[] = {{.verb = KV_VERB_CHECK_SESSION, .key = slice_str("lock"), .session = id},
                                          {.verb = KV_VERB_SET, .key = slice_str(key), .value = {BYTES, 1500}}};
    return run_all(steps, 2);
}

static void assert_reserve_outlasts_busy_programs(void (*exhaust)(void), int error)
{
    struct kv_uuid active = rig_create(&rig, (struct kv_entry_session){0});
    assert_int_equal(lock("lock", active), 0);
    set("old");
    let_pass(KV_RESERVE_TAKEOVER_NS + S);
    exhaust();
    for (size_t n = 0; n <= KV_RESERVE_PUT; n++)
        assert_int_equal(with_session(KV_VERB_SET, "k0", NO_SESSION, slice_of(BYTES, KV_RESERVE_VALUE_MAX - n)), 0);
    run_many(step_of(KV_VERB_SET, ""), "k", KV_RESERVE_PUT);
    assert_int_equal(run(step_of(KV_VERB_SET, "more")), error);
    assert_int_equal(set_as_holder("old", active), error);
    assert_int_equal(run(step_of(KV_VERB_DELETE, "k1")), 0);
    assert_int_equal(rig_op(&rig, op_put("v/file", "x")), error);
    set("more");
    assert_int_equal(run(step_of(KV_VERB_SET, "k1")), error);

    assert_int_equal(rig_act(&rig, KV_SESSIONS_DESTROY, active), 0);
    active = rig_create(&rig, (struct kv_entry_session){0});
    assert_int_equal(lock("lock", active), 0);
    assert_int_equal(set_as_holder("leader/address", active), 0);

    rig.world->c->disk_full = false;
    succeed((struct kv_op){.code = KV_VOLUME_SET, .ino = rig.volume, .flags = KV_VOLUME_BYTES | KV_VOLUME_FILES});
    let_pass(2 * S);
    set("between");
    exhaust();
    run_many(step_of(KV_VERB_SET, ""), "again", KV_RESERVE_PUT);
}

static void full_disks_have_a_reserve(void **state) { assert_reserve_outlasts_busy_programs(fill_disks, -ENOSPC); }
static void a_full_volume_has_a_reserve(void **state) { assert_reserve_outlasts_busy_programs(lower_quota, -EDQUOT); }

static void a_refused_put_moves_no_file(void **state)
{
    set("k");
    uint64_t ino = inode_of("v/k");
    succeed((struct kv_op){.code = KV_VOLUME_SET, .ino = rig.volume, .flags = KV_VOLUME_FILES, .off = 2});
    assert_int_equal(with_session(KV_VERB_SET, "k/inner", NO_SESSION, slice_of(BYTES, 5000)), -EDQUOT);
    assert_int_equal(events_of("k"), 0);
    assert_int_equal(inode_of("v/k"), ino);
}

/* ---- other sites and earlier releases ---- */

static void a_demotion_ends_all_locks(void **state)
{
    const uint8_t pusher[IDENTITY_ID_BYTES] = {0};
    struct kv_uuid id = rig_create(&rig, (struct kv_entry_session){.deletes = true});
    assert_int_equal(lock("leader", id), 0);
    assert_int_equal(lock("lock", rig_create(&rig, (struct kv_entry_session){0})), 0);
    uint64_t index = get("lock").modify_index;
    succeed((struct kv_op){.code = KV_STANDBY_DEMOTE, .name = slice_of(pusher, sizeof pusher)});
    assert_int_equal(session_rows(), 0);
    assert_int_equal(run(step_of(KV_VERB_GET, "lock")), QE_STANDBY);
    assert_int_equal(run(step_of(KV_VERB_SET, "lock")), QE_STANDBY);
    assert_int_equal(rig_act(&rig, KV_SESSIONS_RENEW, id), QE_STANDBY);
    assert_int_equal(rig_act(&rig, KV_SESSIONS_LIST, id), QE_STANDBY);
    succeed((struct kv_op){.code = KV_STANDBY_PROMOTE, .flags = KV_STANDBY_FORCE});
    assert_int_equal(get("leader").create_index, 0);
    const struct kv_entry freed = get("lock");
    assert_true(freed.create_index && !kv_uuid_is_set(freed.session) && freed.modify_index > index);
    assert_delayed("leader", KV_LOCK_DELAY_MAX_NS);
}

static struct fs_entry file_in(const struct fs *fs, const char *key)
{
    struct buf path = {0};
    struct fs_entry file;
    assert_int_equal(fs_entry_find(fs, VOLUME, slice_str(key), &path, &file), 0);
    assert_true(file.exists);
    buf_free(&path);
    return file;
}

static void describe(const struct fs *fs, struct buf *delta, struct buf *images)
{
    struct fs_delta all = {.from = FS_DELTA_EMPTY, .to = FS_DELTA_LIVE, .until = FS_POSITION_END};
    assert_int_equal(fs_delta_page(fs, &all, delta), 0);
    fs_export_entries(fs, rig.volume, slice_str(""), UINT64_MAX, images);
    fs_export_entry(fs, rig.volume, slice_str("d"), images);
}

static void stamps_stay_in_their_cluster(void **state)
{
    const struct fs *source = &rig_store(&rig)->fs;
    struct fs copies[2];
    struct buf deltas[3] = {0}, images[3] = {0};
    assert_int_equal(run((struct kv_entry_step){.verb = KV_VERB_SET, .key = slice_str("d/k"), .flags = 7}), 0);
    describe(source, &deltas[2], &images[2]);
    for (unsigned i = 0; i < 2; i++) {
        copies[i] = (struct fs){.map = omap_new(), .level = LEVEL_0_8, .extended = true, .stamp = i * UINT64_C(99999)};
        fs_format(&copies[i], 0);
        assert_int_equal(
            fs_import_page(&copies[i], &(struct fs_import){.records = buf_slice(&deltas[2]), .loc.index = 1}), 0);
        const struct fs_entry file = file_in(&copies[i], "d/k");
        assert_true(file.created == (i ? 99999 : 1) && file.modified == file.created && file.label.flags == 7);
        describe(&copies[i], &deltas[i], &images[i]);
        assert_true(slice_eq(buf_slice(&deltas[i]), buf_slice(&deltas[2])));
        assert_true(slice_eq(buf_slice(&images[i]), buf_slice(&images[2])));
    }
    for (unsigned i = 0; i < 2; i++) fs_export_inode(&copies[i], inode_of("v/d/k"), &images[i]);
    assert_true(slice_eq(buf_slice(&images[0]), buf_slice(&images[1])));
    for (unsigned i = 0; i < 2; i++) omap_free(copies[i].map);
    for (unsigned i = 0; i < 3; i++) buf_free(&deltas[i]), buf_free(&images[i]);
}

static void apply_at(struct kv__store *st, enum format_level level, uint64_t index, struct kv_op op)
{
    struct kv__batch batch = {0};
    struct buf bytes = {0};
    kv_op_encode(&op, &bytes, NULL);
    kv__batch_add(&batch, &(struct kv__record){.session = 1 << 10, .seq = index, .floor = 1, .op = buf_slice(&bytes)});
    kv__batch_stamp(&batch, 1, 0);
    kv__batch_set_version(&batch, level);
    assert_int_equal(kv__store_apply(st, index, blob_slice(batch.blob)), 0);
    kv__batch_free(&batch);
    buf_free(&bytes);
}

static void files_of_earlier_levels_have_the_index_1(void **state)
{
    struct kv__store *st = kv__store_new(&(struct kv__store_cb){0});
    apply_at(st, LEVEL_0_7, 1, (struct kv_op){.code = KV_SESSION_OPEN});
    apply_at(st, LEVEL_0_7, 2, kv_op_volume_create(FS_ROOT_INO, VOLUME, &(struct fs_volume){0}, 0, 0));
    apply_at(st, LEVEL_0_7, 3, op_put("v/d/k", "old"));
    assert_int_equal(file_in(&st->fs, "d/k").modified, 1);
    apply_at(st, LEVEL_0_8, 4, (struct kv_op){.code = KV_REPLACE, .name = slice_str("v/d/k")});
    assert_int_equal(file_in(&st->fs, "d/k").created, 1);
    assert_int_equal(file_in(&st->fs, "d/k").modified, kv_stamp_of(4, 0));
    kv__store_free(st);
}

static void a_long_component_needs_its_level(void **state)
{
    char key[FS_NAME_MAX + 1];
    const struct kv_entry_step step = {.verb = KV_VERB_SET, .key = slice_of(memset(key, 'x', sizeof key), sizeof key)};
    struct kv__store *st = kv__store_new(&(struct kv__store_cb){0});
    struct buf request = {0};
    struct fs_attr root;
    struct kv_op op;
    assert_int_equal(kv_op_entries(VOLUME, &step, 1, 0, &request, &op), 0);
    apply_at(st, LEVEL_0_8, 1, (struct kv_op){.code = KV_SESSION_OPEN});
    apply_at(st, LEVEL_0_8, 2, kv_op_volume_create(FS_ROOT_INO, VOLUME, &(struct fs_volume){0}, 0, 0));
    for (unsigned is_new = 0; is_new < 2; is_new++) {
        apply_at(st, is_new ? LEVEL_0_9 : LEVEL_0_8, 3 + is_new, op);
        assert_true(fs_walk(&st->fs, VOLUME, &root) == 0 && root.size == is_new);
    }
    buf_free(&request);
    kv__store_free(st);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(bad_keys_and_requests_are_refused),
        TEST(mangled_requests_and_replies_do_no_harm),
        TEST(a_key_that_becomes_a_directory_keeps_its_file_and_its_lock),
        TEST(every_change_of_a_file_raises_the_index_and_has_an_event),
        TEST(a_lock_ends_with_its_name_but_not_with_a_write_or_a_link),
        TEST(flags_and_locks_leave_other_links_alone),
        TEST(a_lock_moves_with_its_volume),
        TEST(a_volume_that_arrives_with_its_parent_has_new_indexes),
        TEST(a_restored_leader_key_is_absent),
        TEST(a_key_that_cannot_be_deleted_still_ends_with_its_session),
        TEST(files_that_are_no_entries_are_omitted_or_named),
        TEST(a_failed_request_reports_nothing_to_mounts_or_watches),
        TEST(a_change_returns_values_from_the_log),
        TEST(the_limit_of_results_counts_no_extents),
        TEST(a_change_names_a_value_with_too_many_extents),
        TEST(a_session_ends_only_after_twice_its_ttl),
        TEST(a_renewal_behind_a_slow_commit_counts_from_its_own_time),
        TEST(a_session_without_a_ttl_lives_while_its_machine_renews_it),
        TEST(sessions_and_their_holds_are_limited),
        TEST(a_large_tree_is_deleted_only_in_parts),
        TEST(a_deletion_in_parts_passes_many_empty_directories),
        TEST(a_listing_continues_at_every_key),
        TEST(a_name_is_not_repeated_on_the_next_page),
        TEST(full_disks_refuse_only_large_puts),
        TEST(a_full_volume_refuses_only_large_puts),
        TEST(locks_add_few_files_to_full_disks),
        TEST(locks_add_few_files_to_a_full_volume),
        TEST(full_disks_have_a_reserve),
        TEST(a_full_volume_has_a_reserve),
        TEST(a_lock_that_loses_its_file_has_a_delay),
        TEST(a_new_volume_respects_the_locks_of_a_deleted_one),
        TEST(a_new_volume_respects_the_locks_of_a_renamed_one),
        TEST(swapped_volumes_respect_the_locks_of_each_other),
        TEST(a_suspension_lasts_as_long_as_its_client),
        TEST(a_restored_lock_has_a_grace_period),
        TEST(a_long_listing_shows_one_moment),
        TEST(long_components_are_listed_in_order),
        TEST(a_refused_put_moves_no_file),
        TEST(a_demotion_ends_all_locks),
        TEST(stamps_stay_in_their_cluster),
        cmocka_unit_test(files_of_earlier_levels_have_the_index_1),
        cmocka_unit_test(a_long_component_needs_its_level),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
