/* undelete and its --replace are killed after each of their changes in turn. No file may then be incomplete, and a
 * second run must finish the job. Increments and rollbacks must get right what the changed paths alone do not show. */
#include "tests/unit/kv/world.h"

#include <inttypes.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "admin/backup/archive/sink.h"
#include "admin/backup/archive/writer.h"
#include "admin/backup/increment.h"
#include "admin/backup/marks.h"
#include "admin/backup/undelete/draft.h"
#include "admin/hold/hold.h"
#include "base/format.h"
#include "fs/snapshots/history.h"
#include "fs/snapshots/of_volume.h"
#include "fs/snapshots/omitted.h"
#include "kv/lock/table.h"
#include "kv/proto/quota.h"
#include "kv/proto/unscheduled.h"
#include "kv/store/snapshots/volume_schedule.h"

enum { FILE_BYTES = 1000, OWNER = 1234, SESSION_TTL_S = 60 };

static struct {
    struct world *world;
    struct kv_client *admin;
    struct sync last;
    uint64_t seed;
    struct backup_cmd *job;
    unsigned changes_left; /* until the job is killed; 0: no limit */
    const char *victim;    /* the name of a file that is written just before the request that would remove it */
    struct kv_call late_write;
    struct backup_cmd *rival; /* restores /above/t to /above/copy while another job waits, */
    unsigned waits_left;      /* after so many waits */
    unsigned calls;
    int archive; /* the one being written */
    char aside[sizeof "kept-volume-0123456789abcdef"];
} rig;

/* ---- the job's surroundings ---- */

/* NOLINTBEGIN(clang-diagnostic-reserved-identifier): the linker requires these names */
void __real_kv_call_patiently(struct kv_client *c, struct kv_call *call, uint64_t silence_ms);
void __wrap_kv_call_patiently(struct kv_client *c, struct kv_call *call, uint64_t silence_ms);
void __wrap_io_loop_run(struct io_loop *loop);
void __wrap_io_loop_stop(struct io_loop *loop);
struct clock *__wrap_io_clock(struct io_loop *loop);

struct backup__sink *__wrap_backup__sink_open(struct backup_cmd *job, int fd, bool compress);
void __wrap_backup__sink_write(struct backup__sink *sink, struct slice bytes);
void __wrap_backup__sink_flush(struct backup__sink *sink);
void __wrap_backup__sink_close(struct backup__sink *sink);

struct backup__sink *__wrap_backup__sink_open(struct backup_cmd *job, int fd, bool compress)
{
    rig.archive = fd;
    return NULL;
}

void __wrap_backup__sink_write(struct backup__sink *sink, struct slice bytes)
{
    assert_int_equal(write(rig.archive, bytes.p, bytes.n), bytes.n);
}

void __wrap_backup__sink_flush(struct backup__sink *sink) {}
void __wrap_backup__sink_close(struct backup__sink *sink) {}

void __wrap_io_loop_run(struct io_loop *loop)
{
    if (rig.waits_left && --rig.waits_left == 0)
        backup_undelete(rig.rival, "/above/t", "/above/copy");
    else
        assert_true(fake_step(&rig.world->f));
}

void __wrap_io_loop_stop(struct io_loop *loop) {}
struct clock *__wrap_io_clock(struct io_loop *loop) { return &rig.world->f.clock; }

void __wrap_kv_call_patiently(struct kv_client *c, struct kv_call *call, uint64_t silence_ms)
{
    const struct kv_op *op = &call->op;
    if (rig.victim && kv_is_change(op->code) && slice_eq(op->name, slice_str(rig.victim))) {
        rig.victim = NULL;
        kv_call(c, &rig.late_write);
    }
    rig.calls++;
    __real_kv_call_patiently(c, call, silence_ms);
    if (rig.job && kv_is_change(call->op.code) && rig.changes_left && --rig.changes_left == 0)
        backup_fail(rig.job, -EINTR, "killed");
}
/* NOLINTEND(clang-diagnostic-reserved-identifier) */

/* ---- building trees ---- */

static struct fs *store(void) { return &rig.world->servers[1]->store->fs; }

static uint64_t change(struct kv_op op)
{
    assert_int_equal(call(rig.world, rig.admin, &rig.last, op), 0);
    return rig.last.reply.attr.ino;
}

static uint64_t ino_of(const char *path)
{
    struct fs_attr attr;
    assert_int_equal(fs_walk(store(), slice_str(path), &attr), 0);
    return attr.ino;
}

static uint64_t make(uint64_t dir, const char *name, uint32_t mode)
{
    return change((struct kv_op){
        .code = KV_MKNOD, .ino = dir, .name = slice_str(name), .name2 = slice_str("to"), .mode = mode, .uid = OWNER});
}

static void fill(uint64_t ino, char byte)
{
    char data[FILE_BYTES];
    memset(data, byte, sizeof data);
    change((struct kv_op){.code = KV_WRITE, .ino = ino, .data = slice_of(data, sizeof data)});
}

static uint64_t make_file(uint64_t dir, const char *name)
{
    uint64_t ino = make(dir, name, S_IFREG | 0644);
    fill(ino, name[0]);
    return ino;
}

static void label(uint64_t ino, const char *name)
{
    change((struct kv_op){.code = KV_SETXATTR, .ino = ino, .name = slice_str(name), .data = slice_str("value")});
}

static void give_default_acl(uint64_t dir)
{
    static const uint16_t tags[] = {ACL_USER_OBJ, ACL_USER, ACL_GROUP_OBJ, ACL_MASK, ACL_OTHER};
    struct buf acl = {0};
    put_u32(&acl, POSIX_ACL_XATTR_VERSION);
    for (size_t i = 0; i < sizeof tags / sizeof *tags; i++) {
        put_u16(&acl, tags[i]);
        put_u16(&acl, ACL_READ | ACL_WRITE | ACL_EXECUTE);
        put_u32(&acl, tags[i] == ACL_USER ? OWNER : UINT32_MAX);
    }
    change((struct kv_op){
        .code = KV_SETXATTR, .ino = dir, .name = slice_str(FS_XATTR_ACL_DEFAULT), .data = buf_slice(&acl)});
    buf_free(&acl);
}

static void protect(uint64_t ino, uint8_t flags)
{
    change((struct kv_op){.code = KV_SETFLAGS, .ino = ino, .flags = flags, .mode = FS_FLAGS_ALL});
}

static void remove_entry(uint64_t dir, const char *name, enum kv_code code)
{
    change((struct kv_op){.code = code, .ino = dir, .name = slice_str(name)});
}

static struct fs_snapshot take_snapshot(void)
{
    struct fs_snapshot snapshot;
    change((struct kv_op){.code = KV_SNAPSHOT_PREPARE});
    change((struct kv_op){.code = KV_SNAPSHOT_CREATE});
    assert_true(fs_snapshot_get(store(), rig.last.reply.off, &snapshot));
    snapshot.name = (struct slice){0};
    return snapshot;
}

static void build_tree(uint64_t above)
{
    uint64_t top = make(above, "t", S_IFDIR | 0755);
    uint64_t sub = make(top, "sub", S_IFDIR | 02775), linked = make_file(top, "linked");
    label(sub, "user.directory");
    label(make_file(top, "a"), "user.file");
    make_file(sub, "b");
    make(sub, "empty", S_IFDIR | 0711);
    make(sub, "fifo", S_IFIFO | 0664);
    make(top, "symlink", S_IFLNK);
    give_default_acl(sub); /* Its entries have no ACL, so their copies must drop the inherited one. */
    change((struct kv_op){.code = KV_LINK, .ino = linked, .ino2 = sub, .name = slice_str("second")});
    protect(make_file(top, "protected"), FS_FLAG_IMMUTABLE);
}

/* ---- describing trees ---- */

struct listing {
    struct buf *out;
    const char *dir;
    bool files_only; /* and without what they get after their name */
};

static void add_data(void *out, const struct fs_piece *piece)
{
    buf_printf(out, " %" PRIu64 "+%u", piece->loc.index, piece->loc.off);
}

static bool add_entry(void *ctx, struct slice name, const struct fs_attr *a)
{
    const struct listing *l = ctx;
    struct slice key = {0}, value;
    char *path = str_printf("%s/%.*s", l->dir, (int)name.n, (const char *)name.p);
    if (!l->files_only || S_ISREG(a->mode)) {
        buf_printf(l->out, "%s %o %u %" PRIu64 " %" PRId64, path, a->mode, a->uid, a->size, a->mtime);
        if (!l->files_only) buf_printf(l->out, " links %u flags %u", a->nlink, a->flags);
        while (fs_next_xattr(store(), a->ino, key, &key, &value))
            buf_printf(l->out, " %.*s", (int)key.n, (const char *)key.p);
        if (S_ISREG(a->mode)) fs_read(store(), a->ino, 0, FILE_BYTES, add_data, l->out);
        buf_printf(l->out, "\n");
    }
    if (S_ISDIR(a->mode))
        fs_readdir(store(), a->ino, slice_str(""), add_entry, &(struct listing){l->out, path, l->files_only});
    free(path);
    return true;
}

/* The caller frees the text. */
static char *describe_as_above(const char *path, bool files_only)
{
    struct buf text = {0};
    struct fs_attr above;
    buf_printf(&text, "\n");
    if (fs_walk(store(), slice_str(path), &above) == 0)
        add_entry(&(struct listing){&text, "", files_only}, slice_str("above"), &above);
    return (char *)text.p;
}

static char *describe(bool files_only) { return describe_as_above("above", files_only); }

static void assert_files_are_among(const char *first, const char *second)
{
    char *files = describe(true);
    for (char *line = files; line[1]; line = strchr(line + 1, '\n')) {
        char *whole = strndup(line, strcspn(line + 1, "\n") + 2);
        if (!strstr(first, whole) && !strstr(second, whole)) fail_msg("this file is not whole: %s", whole);
        free(whole);
    }
    free(files);
}

/* ---- scenarios ---- */

static void move_away(void)
{
    change((struct kv_op){.code = KV_RENAME,
                          .ino = FS_ROOT_INO,
                          .name = slice_str("above"),
                          .ino2 = FS_ROOT_INO,
                          .name2 = slice_str("away")});
}

static void spoil(void)
{
    uint64_t top = ino_of("above/t"), sub = ino_of("above/t/sub");
    fill(ino_of("above/t/a"), 'x');
    remove_entry(sub, "second", KV_UNLINK);
    make_file(sub, "second");
    remove_entry(sub, "empty", KV_RMDIR);
    make_file(sub, "empty");
    remove_entry(top, "symlink", KV_UNLINK);
    make_file(make(top, "symlink", S_IFDIR | 0755), "inside");
    remove_entry(sub, "fifo", KV_UNLINK);
    label(sub, "user.surplus");
    protect(ino_of("above/t/protected"), 0);
}

/* Runs a job in a client that then dies without closing its session. */
static int run_job(const struct fs_snapshot *snapshot, bool replaces, unsigned changes)
{
    struct fs_snapshot present = take_snapshot();
    struct backup_cmd job = {.kv = client(rig.world, ++rig.seed, false), .snapshot = snapshot, .since = &present};
    rig.job = &job;
    rig.changes_left = changes;
    int err = replaces ? backup_replace(&job, "/above/t") : backup_undelete(&job, "/above/t", "/above/t");
    if (err && err != -EINTR) fail_msg("%s", job.message);
    rig.job = NULL;
    fake_run(&rig.world->f, 50 * MS);
    kv_client_free(job.kv);
    return err;
}

/* Returns a snapshot of the tree. */
static struct fs_snapshot start_world(uint64_t seed)
{
    rig.world = world_new(seed);
    rig.admin = client(rig.world, ++rig.seed, false);
    build_tree(make(FS_ROOT_INO, "above", S_IFDIR | 0750));
    return take_snapshot();
}

static void end_world(void)
{
    kv_client_free(rig.admin);
    buf_free(&rig.last.data);
    world_free(rig.world);
}

/* Returns whether the first run was killed. */
static bool try_killing(bool replaces, unsigned changes)
{
    struct fs_usage usage;
    const struct fs_snapshot snapshot = start_world(changes);
    char *wanted = describe(false), *good_files = describe(true);
    (replaces ? spoil : move_away)();
    char *bad_files = describe(true);
    bool killed = run_job(&snapshot, replaces, changes) == -EINTR;
    assert_files_are_among(good_files, bad_files);
    char *visible = describe(true);
    if (!replaces && visible[1]) assert_string_equal(visible, good_files); /* The tree is whole or absent. */
    free(visible);
    if (replaces) ino_of("above/t/sub/second"); /* It becomes a hard link in one step. */
    if (killed) assert_int_equal(run_job(&snapshot, replaces, 0), 0);
    char *result = describe(false);
    assert_string_equal(result, wanted);

    /* The unnamed files of the dead sessions are freed. The tree has six inodes that are not directories. */
    fake_run(&rig.world->f, (SESSION_TTL_S + 5) * S);
    fs_usage(store(), &usage);
    assert_int_equal(usage.files, replaces ? 6 : 12);
    assert_replicas_equal(rig.world);
    free(wanted);
    free(good_files);
    free(bad_files);
    free(result);
    end_world();
    return killed;
}

static void kill_at_each_change(bool replaces)
{
    unsigned changes = 1;
    while (try_killing(replaces, changes)) changes++;
    assert_true(changes > 20);
}

static void undelete_is_completed(void **state) { kill_at_each_change(false); }
static void replace_is_completed(void **state) { kill_at_each_change(true); }

/* No snapshot has what a program writes after the present state has been saved. */
static void write_during_replace(const char *dir, const char *name, bool recreates)
{
    struct fs_attr before, after;
    char *path = str_printf("%s/%s", dir, name);
    const struct fs_snapshot snapshot = start_world(1);
    char *wanted = describe(false);
    spoil();
    const struct fs_snapshot present = take_snapshot();
    if (recreates) remove_entry(ino_of(dir), name, KV_UNLINK);
    fill(recreates ? make(ino_of(dir), name, S_IFREG | 0644) : ino_of(path), 'y');
    assert_int_equal(fs_walk(store(), slice_str(path), &before), 0);

    struct backup_cmd job = {.kv = client(rig.world, ++rig.seed, false), .snapshot = &snapshot, .since = &present};
    rig.job = &job;
    rig.changes_left = 0;
    assert_int_equal(backup_replace(&job, "/above/t"), -EBUSY);
    rig.job = NULL;
    assert_non_null(strstr(job.message, path));
    fake_run(&rig.world->f, 50 * MS);
    kv_client_free(job.kv);
    assert_int_equal(fs_walk(store(), slice_str(path), &after), 0);
    assert_int_equal(after.ino, before.ino);
    assert_int_equal(after.version, before.version);

    assert_int_equal(run_job(&snapshot, true, 0), 0);
    char *result = describe(false);
    assert_string_equal(result, wanted);
    free(result);
    free(wanted);
    free(path);
    end_world();
}

static void replace_spares_what_it_has_not_saved(void **state)
{
    for (int recreates = 0; recreates <= 1; recreates++) {
        write_during_replace("above/t", "a", recreates);              /* to be replaced */
        write_during_replace("above/t/symlink", "inside", recreates); /* to be removed */
    }
}

static void ignore_reply(struct kv_call *call, const struct kv_reply *reply) {}

static void lock_file(struct kv_client *mount, uint64_t ino, bool delegated)
{
    struct buf data = {0};
    kv__lock_encode(&(struct kv_lock){.type = KV_LOCK_SHARED}, &data);
    const struct kv_op op = {.code = KV_LOCK, .ino = ino, .flags = delegated, .data = buf_slice(&data)};
    assert_int_equal(call(rig.world, mount, &rig.last, op), 0);
    buf_free(&data);
}

enum intrusion { LATE_WRITE, PLAIN_LOCK, DELEGATED_LOCK };

static void intrude(const char *path, enum intrusion how, bool forced)
{
    struct fs_attr after;
    const struct fs_snapshot snapshot = start_world(1);
    spoil();
    const struct fs_snapshot present = take_snapshot();
    struct kv_client *mount = client(rig.world, ++rig.seed, true);
    uint64_t ino = ino_of(path);
    if (how != LATE_WRITE) lock_file(mount, ino, how == DELEGATED_LOCK);
    rig.victim = how == LATE_WRITE ? strrchr(path, '/') + 1 : NULL;
    rig.late_write = (struct kv_call){.op = {.code = KV_WRITE, .ino = ino, .off = FILE_BYTES, .data = slice_str("!")},
                                      .done = ignore_reply};

    struct backup_cmd job = {.kv = client(rig.world, ++rig.seed, false),
                             .snapshot = &snapshot,
                             .since = &present,
                             .copy.despite_locks = forced};
    int expected = how == LATE_WRITE ? -EBUSY : forced ? 0 : -ETXTBSY;
    assert_int_equal(backup_replace(&job, "/above/t"), expected);
    fake_run(&rig.world->f, 50 * MS);
    assert_null(rig.victim);
    assert_int_equal(fs_walk(store(), slice_str(path), &after) == 0 && after.ino == ino, expected != 0);
    if (expected) assert_non_null(strstr(job.message, path));
    if (expected) assert_int_equal(after.size, FILE_BYTES + (how == LATE_WRITE));
    kv_client_free(job.kv);
    kv_client_free(mount);
    end_world();
}

static void replace_checks_a_file_as_it_removes_it(void **state)
{
    for (enum intrusion how = LATE_WRITE; how <= DELEGATED_LOCK; how++) {
        for (int forced = 0; forced <= 1; forced++) {
            intrude("above/t/a", how, forced);
            intrude("above/t/symlink/inside", how, forced);
            intrude("above/t/sub/second", how, forced); /* to become a hard link */
        }
    }
}

/* ---- the history, and omitted volumes ---- */

static void note_warning(struct backup_cmd *job, const char *text)
{
    const char *name = strstr(text, "kept-volume-");
    if (name) snprintf(rig.aside, sizeof rig.aside, "%.*s", (int)sizeof rig.aside - 1, name);
}

static struct backup_cmd job_for(const struct fs_snapshot *snapshot, const struct fs_snapshot *since)
{
    return (struct backup_cmd){.kv = rig.admin, .snapshot = snapshot, .since = since, .warn = note_warning};
}

static void rename_entry(uint64_t dir, const char *from, const char *to)
{
    change((struct kv_op){.code = KV_RENAME, .ino = dir, .name = slice_str(from), .ino2 = dir, .name2 = slice_str(to)});
}

static uint64_t make_volume(const char *name, uint32_t flags)
{
    struct kv_op op = kv_op_volume_create(ino_of("above/t"), slice_str(name), &(struct fs_volume){0}, 0, 0);
    op.code = KV_VOLUME_CREATE_WITH;
    op.flags = flags;
    return change(op);
}

static struct fs_snapshot take_scheduled(void)
{
    struct fs_snapshot snapshot;
    struct buf schedule = {0};
    const uint32_t last = fs_snapshot_totals(store()).last_id;
    kv_schedule_encode(&(struct kv_schedule){.keep[KV_SNAPSHOT_DAILY] = 1}, &schedule);
    change((struct kv_op){.code = KV_SNAPSHOT_SCHEDULE, .data = buf_slice(&schedule)});
    fake_run(&rig.world->f, 5 * S);
    assert_true(fs_snapshot_next(store(), last, &snapshot));
    snapshot.name = (struct slice){0};
    buf_free(&schedule);
    return snapshot;
}

/* Returns the archive, and stores its id. */
static int back_up(const struct fs_snapshot *snapshot, const struct fs_snapshot *since, uint64_t *id)
{
    struct backup_cmd job = job_for(snapshot, since);
    int fd = memfd_create("archive", MFD_CLOEXEC);
    if (backup_create(&job, "/above/t", fd, false)) fail_msg("%s", job.message);
    *id = job.archive.id;
    return fd;
}

/* Closes the archives, and returns the number of omitted volumes. */
static uint64_t restore_chain(int full, int increment)
{
    struct backup_cmd job = job_for(NULL, NULL);
    const struct backup_input inputs[] = {{full, "full"}, {increment, "increment"}};
    assert_int_equal(lseek(full, 0, SEEK_SET) + lseek(increment, 0, SEEK_SET), 0);
    if (backup_restore(&job, inputs, 2, "/copy")) fail_msg("%s", job.message);
    fake_run(&rig.world->f, 50 * MS);
    close(full);
    close(increment);
    return job.omitted;
}

static void an_increment_has_all_names_and_no_omitted_file(void **state)
{
    static char bytes[64 * KIB];
    uint64_t id;
    start_world(1);
    make_file(make_volume("db", KV_UNSCHEDULED), "table");
    const struct fs_snapshot base = take_snapshot();
    rename_entry(ino_of("above/t"), "sub", "moved");
    const struct fs_snapshot night = take_scheduled();
    const int full = back_up(&base, NULL, &id), increment = back_up(&night, &base, &id);
    const ssize_t length = pread(increment, bytes, sizeof bytes, 0);
    assert_in_range(length, 1, sizeof bytes - 1);
    assert_null(memmem(bytes, (size_t)length, "db/table", strlen("db/table")));
    assert_int_equal(restore_chain(full, increment), 1);
    assert_int_equal(ino_of("copy/linked"), ino_of("copy/moved/second"));
    ino_of("copy/db/table");
    end_world();
}

/* Returns an increment as 0.12.0 wrote it. */
static int increment_that_lists_omitted_files(uint64_t base_id)
{
    static const char list[] = "fdb/table";
    struct backup_cmd job = {.archive = {.index = 1, .id = 1, .base_id = base_id}};
    struct backup__member removals = {.attr = {.mode = S_IFREG, .size = sizeof list}}, volume = {.attr.mode = S_IFDIR};
    int fd = memfd_create("archive", MFD_CLOEXEC);
    struct backup__writer *writer = backup__writer_open(&job, fd, false);
    put_bytes(&removals.path, slice_str(INCREMENT_LIST_NAME));
    buf_append(&removals.ranges, &(struct kv_file_range){.len = sizeof list}, sizeof(struct kv_file_range));
    backup__writer_begin(writer, &removals);
    backup__writer_data(writer, slice_of(list, sizeof list));
    backup__writer_end(writer, &removals);
    put_bytes(&volume.path, slice_str("db"));
    backup__member_add_xattr(&volume, slice_str(KV_SNAPSHOT_VOLUME_XATTR), slice_str("0 0"));
    backup__member_add_xattr(&volume, slice_str(OMITTED_XATTR), slice_str("1"));
    backup__writer_begin(writer, &volume);
    backup__writer_end(writer, &volume);
    backup__writer_close(writer);
    backup__member_free(&removals);
    backup__member_free(&volume);
    return fd;
}

static void a_restore_keeps_the_files_of_an_omitted_volume(void **state)
{
    for (int renames = 0; renames <= 1; renames++) {
        uint64_t id;
        start_world(1);
        make_file(make_volume("db", KV_UNSCHEDULED), "table");
        const struct fs_snapshot base = take_snapshot();
        if (renames) rename_entry(ino_of("above/t"), "db", "moved");
        const struct fs_snapshot night = take_scheduled();
        const int full = back_up(&base, NULL, &id);
        rig.aside[0] = 0;
        assert_int_equal(
            restore_chain(full, renames ? back_up(&night, &base, &id) : increment_that_lists_omitted_files(id)), 1);
        char *path = str_printf("copy/%s/table", renames ? rig.aside : "db");
        ino_of(path);
        free(path);
        end_world();
    }
}

static void a_rollback_restores_the_time_of_a_directory(void **state)
{
    const struct fs_snapshot snapshot = start_world(1);
    char *wanted = describe(false);
    change((struct kv_op){.code = KV_SETATTR, .ino = ino_of("above/t/sub/empty"), .flags = FS_SET_MTIME, .mtime = 5});
    assert_int_equal(run_job(&snapshot, true, 0), 0);
    char *result = describe(false);
    assert_string_equal(result, wanted);
    free(result);
    free(wanted);
    end_world();
}

static void undelete_copies_a_file_whose_survivor_is_in_another_volume(void **state)
{
    start_world(1);
    const uint64_t volume = make_volume("v", 0), file = make_file(volume, "a");
    change((struct kv_op){.code = KV_LINK, .ino = file, .ino2 = volume, .name = slice_str("b")});
    const struct fs_snapshot snapshot = take_snapshot();
    struct backup_cmd job = job_for(&snapshot, NULL);
    assert_true(backup_any_linked(&job, slice_of(&file, sizeof file)));
    remove_entry(volume, "a", KV_UNLINK);
    assert_false(backup_any_linked(&job, slice_of(&file, sizeof file)));
    rename_entry(ino_of("above/t"), "v", "w");
    job.holds = holds_new(NULL, job.kv, 0);
    job.advice = "repeat it";
    assert_int_equal(backup_undelete(&job, "/above/t", "/above/t"), 0);
    holds_free(job.holds);
    fake_run(&rig.world->f, 50 * MS);
    assert_int_equal(ino_of("above/t/v/a"), ino_of("above/t/v/b"));
    assert_int_not_equal(ino_of("above/t/v/a"), file);
    end_world();
}

static void undelete_takes_no_other_file_for_its_copy(void **state)
{
    start_world(1);
    const uint64_t top = ino_of("above/t"), other = make_file(top, "other");
    change((struct kv_op){.code = KV_SETATTR, .ino = other, .flags = FS_SET_MTIME, .mtime = 5});
    change((struct kv_op){.code = KV_SETATTR, .ino = ino_of("above/t/linked"), .flags = FS_SET_MTIME, .mtime = 5});
    const struct fs_snapshot snapshot = take_snapshot();
    remove_entry(ino_of("above/t/sub"), "second", KV_UNLINK);
    rename_entry(top, "other", "linked");
    assert_int_equal(run_job(&snapshot, false, 0), 0);
    assert_int_not_equal(ino_of("above/t/sub/second"), other);
    end_world();
}

static void undelete_protects_no_other_file(void **state)
{
    start_world(1);
    const uint64_t top = ino_of("above/t"), first = make_file(top, "x"), other = make_file(top, "y");
    change((struct kv_op){.code = KV_SETATTR, .ino = first, .flags = FS_SET_MTIME, .mtime = 5});
    change((struct kv_op){.code = KV_SETATTR, .ino = other, .flags = FS_SET_MTIME, .mtime = 5});
    protect(first, FS_FLAG_IMMUTABLE);
    const struct fs_snapshot snapshot = take_snapshot();
    protect(first, 0);
    rename_entry(top, "y", "x");
    assert_int_equal(run_job(&snapshot, false, 0), 0);
    remove_entry(top, "x", KV_UNLINK);
    end_world();
}

static void undelete_counts_an_omitted_volume(void **state)
{
    start_world(1);
    const uint64_t volume = make_volume("db", KV_UNSCHEDULED);
    make_file(volume, "table");
    make_file(volume, "index");
    /* Only a larger tree is compared by its history. */
    for (char name[] = "c"; name[0] < 'm'; name[0]++) make(ino_of("above/t"), name, S_IFIFO);
    const struct fs_snapshot night = take_scheduled();
    remove_entry(volume, "table", KV_UNLINK);
    struct backup_cmd job = job_for(&night, NULL);
    assert_int_equal(backup_undelete(&job, "/above/t", "/above/t"), 0);
    assert_int_equal(job.omitted, 1);
    end_world();
}

/* ---- copies of volumes ---- */

#define DRAFT FS_CLONE_PREFIX "copy"

enum { LIMIT_BYTES = 1000 * 1000, LIMIT_FILES = 3, RETAINED = 12345 };
enum work { CLONE, DISCARD, UNDELETE, DELETE };

/* The volume "above" has every option, and more files than its limit. */
static uint64_t start_with_volume(uint64_t seed)
{
    const struct fs_limits account = {FS_LIMIT_EXEMPT | FS_LIMIT_RETAINED | KV_UNSCHEDULED, .retained = RETAINED};
    rig.world = world_new(seed);
    rig.admin = client(rig.world, ++rig.seed, false);
    const uint64_t id = change(kv_op_volume_create(FS_ROOT_INO, slice_str("above"),
                                                   &(struct fs_volume){.exclusive = true, .parity = true}, OWNER, 0));
    change(kv_op_quota_set(id, 0, account));
    build_tree(id);
    change((struct kv_op){.code = KV_SETATTR, .ino = id, .flags = FS_SET_MODE, .mode = 0710});
    change((struct kv_op){.code = KV_VOLUME_SET,
                          .ino = id,
                          .len = LIMIT_BYTES,
                          .off = LIMIT_FILES,
                          .flags = KV_VOLUME_BYTES | KV_VOLUME_FILES});
    return id;
}

static uint64_t volume_at(const char *path) { return fs_volume_at(store(), slice_str(path)); }

static bool is_unfinished(uint64_t id)
{
    struct fs_volume volume;
    return fs_volume_get(store(), id, &volume) && volume.unfinished;
}

static void assert_has_settings(const char *path)
{
    struct fs_volume volume;
    struct fs_account account;
    assert_true(fs_volume_get(store(), volume_at(path), &volume) && fs_account_get(store(), volume.id, &account));
    assert_int_equal(fs_volume_options(&volume), FS_VOLUME_EXCLUSIVE | FS_VOLUME_PARITY);
    assert_int_equal(volume.limit.bytes, LIMIT_BYTES);
    assert_int_equal(volume.limit.files, LIMIT_FILES);
    assert_int_equal(account.limit.retained, RETAINED);
    assert_true(account.limit.given & FS_LIMIT_EXEMPT && fs_volume_is_unscheduled(store(), volume.id));
}

static bool is_described_by(const char *path, const char *wanted)
{
    char *found = describe_as_above(path, false);
    const bool same = strcmp(found, wanted) == 0;
    free(found);
    return same;
}

/* The client dies without closing its session, so the next one has to take its volumes. */
static int work_on_volume(enum work work, const struct fs_snapshot *snapshot, const char *target, unsigned changes)
{
    struct backup_cmd job = job_for(snapshot, NULL);
    struct backup_clone clone = {.source = "/above", .target = target, .from = snapshot};
    job.kv = client(rig.world, ++rig.seed, false);
    job.holds = holds_new(NULL, job.kv, 0);
    job.advice = "repeat it";
    assert_int_equal(call(rig.world, job.kv, &rig.last, (struct kv_op){.code = KV_STATFS}), 0); /* for the level */
    rig.job = &job;
    rig.changes_left = changes;
    if (work == CLONE && backup_clone_check(&job, &clone) == 0) backup_clone(&job, &clone);
    if (work == DISCARD) backup_clone_discard(&job, target, &(bool){0});
    if (work == DELETE) backup_delete_volume(&job, volume_at(target + 1), target);
    if (work == UNDELETE) backup_undelete(&job, "/above", target);
    rig.job = NULL;
    if (job.err && job.err != -EINTR) print_message("%s\n", job.message);
    holds_free(job.holds);
    fake_run(&rig.world->f, 50 * MS);
    kv_client_free(job.kv);
    return job.err;
}

/* The source changes before the repetition, whose result must not mix the two moments. */
static bool try_killing_clone(unsigned changes)
{
    const uint64_t source = start_with_volume(changes);
    char *first = describe(false);
    label(source, FS_CLAIM_XATTR);
    const int err = work_on_volume(CLONE, NULL, "/copy", changes);
    assert_true(err == 0 || err == -EINTR);
    assert_true(!volume_at(DRAFT) || is_unfinished(volume_at(DRAFT)) || !fs_snapshot_totals(store()).count);
    remove_entry(source, FS_CLAIM_XATTR, KV_REMOVEXATTR);
    fill(ino_of("above/t/a"), 'x');
    fill(ino_of("above/t/sub/b"), 'x');
    char *second = describe(false);
    if (volume_at("copy")) { /* The record is removed last. */
        call(rig.world, rig.admin, &rig.last,
             (struct kv_op){.code = KV_REMOVEXATTR, .ino = volume_at("copy"), .name = slice_str(FS_CLONE_XATTR)});
        assert_true(is_described_by("copy", first));
    } else if (changes % 4 == 0) {
        work_on_volume(DISCARD, NULL, "/copy", changes / 4);
        assert_int_equal(work_on_volume(changes % 8 ? DISCARD : CLONE, NULL, "/copy", 0), 0);
        assert_true(changes % 8 ? !volume_at("copy")
                                : is_described_by("copy", second) || is_described_by("copy", first));
    } else {
        const bool has_moment =
            fs_snapshot_totals(store()).count && fs_child(store(), volume_at(DRAFT), slice_str("t"), NULL);
        assert_int_equal(work_on_volume(CLONE, NULL, "/copy", 0), 0);
        assert_true(is_described_by("copy", first) || (!has_moment && is_described_by("copy", second)));
    }
    if (volume_at("copy")) assert_has_settings("copy");
    assert_int_equal(volume_at(DRAFT), 0);
    assert_int_equal(fs_snapshot_totals(store()).count, 0);
    free(first);
    free(second);
    end_world();
    return err != 0;
}

static void a_clone_is_whole_or_absent(void **state)
{
    unsigned changes = 1;
    while (try_killing_clone(changes)) changes++;
    assert_true(changes > 40);
}

static void a_clone_discards_the_draft_of_another_snapshot(void **state)
{
    start_with_volume(1);
    const struct fs_snapshot older = take_snapshot();
    fill(ino_of("above/t/a"), 'x');
    char *wanted = describe(false);
    const struct fs_snapshot newer = take_snapshot();
    unsigned changes = 0;
    while (!fs_child(store(), fs_child(store(), volume_at(DRAFT), slice_str("t"), NULL), slice_str("a"), NULL))
        assert_int_equal(work_on_volume(CLONE, &older, "/copy", changes += 5), -EINTR);
    assert_int_equal(work_on_volume(CLONE, &newer, "/copy", 0), 0);
    assert_true(is_described_by("copy", wanted));
    free(wanted);
    end_world();
}

static void an_unfinished_volume_is_not_cloned(void **state)
{
    const uint64_t source = start_with_volume(1);
    change((struct kv_op){.code = KV_VOLUME_MARK, .ino = source, .data = slice_str("finish it")});
    change((struct kv_op){
        .code = KV_SETXATTR, .ino = source, .name = slice_str(UNFINISHED_XATTR), .data = slice_str("1")});
    const struct fs_snapshot during = take_snapshot();
    assert_int_equal(work_on_volume(CLONE, NULL, "/copy", 0), -EUCLEAN);
    assert_int_equal(work_on_volume(CLONE, &during, "/copy", 0), -EUCLEAN);
    assert_int_equal(volume_at("copy") + volume_at(DRAFT), 0);
    end_world();
}

static void delete_volume(void)
{
    static const char *const paths[] = {"t/a",         "t/linked",   "t/protected",  "t/symlink", "t/sub/b",
                                        "t/sub/empty", "t/sub/fifo", "t/sub/second", "t/sub",     "t"};
    protect(ino_of("above/t/protected"), 0);
    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        struct fs_attr attr;
        char *path = str_printf("above/%s", paths[i]), *slash = strrchr(path, '/');
        assert_int_equal(fs_walk(store(), slice_str(path), &attr), 0);
        *slash = '\0';
        remove_entry(ino_of(path), slash + 1, S_ISDIR(attr.mode) ? KV_RMDIR : KV_UNLINK);
        free(path);
    }
    remove_entry(FS_ROOT_INO, "above", KV_VOLUME_DELETE);
}

static uint64_t entries_of(uint64_t dir)
{
    struct fs_attr attr;
    assert_int_equal(fs_getattr(store(), dir, &attr), 0);
    return attr.size;
}

/* The volume appears only when it has all its files. */
static void a_deleted_volume_returns_with_its_settings(void **state)
{
    for (unsigned changes = 1, killed = true; killed; changes += changes < 8 ? 1 : 3) {
        start_with_volume(changes);
        char *wanted = describe(false), *files = describe(true);
        const struct fs_snapshot snapshot = take_snapshot();
        const char *target = changes % 2 ? "/above" : "/copy";
        delete_volume();
        killed = work_on_volume(UNDELETE, &snapshot, target, changes) == -EINTR;
        char *left = describe_as_above(target + 1, true);
        assert_true(!volume_at(target + 1) || strcmp(left, files) == 0);
        for (struct fs_volume v = {0}; fs_volume_next(store(), v.id, &v);)
            assert_true(v.unfinished || v.used.files == 9);
        assert_int_equal(work_on_volume(UNDELETE, &snapshot, target, 0), 0);
        assert_true(is_described_by(target + 1, wanted));
        assert_has_settings(target + 1);
        assert_int_equal(entries_of(FS_ROOT_INO), 1);
        free(left);
        free(files);
        free(wanted);
        end_world();
    }
}

static void the_settings_go_with_the_last_snapshot(void **state)
{
    struct saved_row row;
    struct key k;
    const struct slice key = fs__key_id(&k, ROW_VOLUME, start_with_volume(1));
    struct fs_snapshot snapshots[] = {take_snapshot(), take_snapshot()};
    delete_volume();
    take_snapshot();
    for (size_t i = 2; i-- > 0;) {
        assert_true(fs__saved_find(store()->map, key, 0, &row));
        assert_true(fs_snapshot_get(store(), snapshots[i].id, &snapshots[i]));
        char *name = str_printf("%.*s", (int)snapshots[i].name.n, (const char *)snapshots[i].name.p);
        change((struct kv_op){.code = KV_SNAPSHOT_DELETE, .name = slice_str(name)});
        free(name);
        fake_run(&rig.world->f, 5 * S);
    }
    assert_false(fs__saved_find(store()->map, key, 0, &row));
    assert_replicas_equal(rig.world);
    end_world();
}

/* ---- volumes that would be lost ---- */

enum { WEEKLY = 3 };

static uint64_t make_plain_volume(const char *name)
{
    return change(kv_op_volume_create(FS_ROOT_INO, slice_str(name), &(struct fs_volume){0}, 0, 0));
}

/* Makes the volume above/t/db, with one file, several settings and a schedule. */
static uint64_t start_with_database(void)
{
    struct buf schedule = {0};
    start_world(1);
    const uint64_t id = make_volume("db", FS_VOLUME_EXCLUSIVE | KV_UNSCHEDULED);
    make_file(id, "table");
    change((struct kv_op){.code = KV_VOLUME_SET, .ino = id, .len = LIMIT_BYTES, .flags = KV_VOLUME_BYTES});
    change(kv_op_quota_set(id, 0, (struct fs_limits){FS_LIMIT_RETAINED, .retained = RETAINED}));
    kv_schedule_encode(&(struct kv_schedule){.keep[KV_SNAPSHOT_WEEKLY] = WEEKLY}, &schedule);
    change((struct kv_op){.code = KV_VSNAP_SCHEDULE, .ino = id, .data = buf_slice(&schedule)});
    buf_free(&schedule);
    fake_run(&rig.world->f, 5 * S);
    return id;
}

static void delete_database(uint64_t id)
{
    struct fs_snapshot own;
    assert_true(fs_volume_snapshot_next(store(), id, 0, &own));
    char *name = str_printf("%.*s", (int)own.name.n, (const char *)own.name.p);
    remove_entry(id, name, KV_VSNAP_DELETE);
    free(name);
    remove_entry(id, "table", KV_UNLINK);
    remove_entry(ino_of("above/t"), "db", KV_VOLUME_DELETE);
}

static uint32_t weekly_of(const char *path)
{
    return kv__volume_schedule_load(store()->map, volume_at(path)).schedule.keep[KV_SNAPSHOT_WEEKLY];
}

static void assert_is_database(const char *path)
{
    struct fs_volume volume;
    struct fs_account account;
    assert_true(fs_volume_get(store(), volume_at(path), &volume) && fs_account_get(store(), volume.id, &account));
    assert_int_equal(fs_volume_options(&volume), FS_VOLUME_EXCLUSIVE);
    assert_int_equal(volume.limit.bytes, LIMIT_BYTES);
    assert_int_equal(account.limit.retained, RETAINED);
    assert_true(fs_volume_is_unscheduled(store(), volume.id));
    assert_int_equal(weekly_of(path), WEEKLY);
    assert_true(fs_child(store(), volume.id, slice_str("table"), NULL));
}

static int archive_of(const struct fs_snapshot *snapshot, const char *path)
{
    struct backup_cmd job = job_for(snapshot, NULL);
    const int fd = memfd_create("archive", MFD_CLOEXEC);
    if (backup_create(&job, path, fd, false)) fail_msg("%s", job.message);
    return fd;
}

/* `refusal` is a part of the expected message, or NULL for a success. */
static void assert_outcome(const struct backup_cmd *job, const char *refusal)
{
    fake_run(&rig.world->f, 50 * MS);
    if (refusal ? !job->err || !strstr(job->message, refusal) : job->err != 0)
        fail_msg("expected '%s', but got '%s'", refusal ? refusal : "", job->message);
    assert_true(!refusal || !job->changed);
}

static void restore_to(int fd, const char *path, bool files_only, const char *refusal)
{
    struct backup_cmd job = job_for(NULL, NULL);
    job.files_only = files_only;
    assert_int_equal(lseek(fd, 0, SEEK_SET), 0);
    backup_restore(&job, &(struct backup_input){fd, "archive"}, 1, path);
    assert_outcome(&job, refusal);
}

static void undelete_to(const struct fs_snapshot *snapshot, const char *from, const char *to, const char *refusal)
{
    struct backup_cmd job = job_for(snapshot, NULL);
    job.holds = holds_new(NULL, job.kv, 0);
    job.advice = "repeat it";
    backup_undelete(&job, from, to);
    holds_free(job.holds);
    assert_outcome(&job, refusal);
}

static bool exists(const char *path) { return fs_walk(store(), slice_str(path), &(struct fs_attr){0}) == 0; }

static void a_restore_loses_no_volume(void **state)
{
    start_with_database();
    const int tree = archive_of(NULL, "/above/t"), alone = archive_of(NULL, "/above/t/db");
    make_plain_volume("shared");
    change(kv_op_volume_create(FS_ROOT_INO, slice_str("cache"), &(struct fs_volume){.no_snapshots = true}, 0, 0));
    restore_to(tree, "/shared", false, "do not nest");
    restore_to(alone, "/shared/part", false, "lacks --exclusive");
    restore_to(alone, "/cache", false, "cannot get a schedule");
    restore_to(alone, "/shared", false, NULL);
    assert_is_database("shared");
    restore_to(alone, "/shared/part", false, NULL);
    restore_to(tree, "/cache", true, NULL);
    assert_true(exists("shared/part/table") && exists("cache/db/table"));
    close(tree);
    close(alone);
    end_world();
}

static void undelete_loses_no_volume(void **state)
{
    const uint64_t id = start_with_database(), top = ino_of("above/t");
    const struct fs_snapshot snapshot = take_snapshot();
    make_plain_volume("shared");
    undelete_to(&snapshot, "/above/t", "/shared/t", "do not nest");
    undelete_to(&snapshot, "/above/t/db", "/shared/db", "lacks --exclusive");
    undelete_to(&snapshot, "/above/t/db", "/shared", "the empty volume there lacks --exclusive");
    delete_database(id);
    remove_entry(top, "a", KV_UNLINK);
    make(top, "db", S_IFDIR | 0755);
    undelete_to(&snapshot, "/above/t", "/above/t", "a plain directory is in its place");
    struct backup_cmd job = job_for(&snapshot, NULL);
    backup_replace_check(&job, "/above/t", NULL, NULL);
    assert_outcome(&job, "a plain directory is in its place");
    assert_false(exists("above/t/a"));
    remove_entry(top, "db", KV_RMDIR);
    undelete_to(&snapshot, "/above/t", "/above/t", NULL);
    assert_is_database("above/t/db");
    end_world();
}

static void a_volume_whose_files_the_snapshot_omits_returns_unfinished(void **state)
{
    start_world(1);
    make_file(make_volume("db", KV_UNSCHEDULED), "table");
    make_volume("blank", KV_UNSCHEDULED);
    const struct fs_snapshot night = take_scheduled();
    undelete_to(&night, "/above/t", "/above/copy", NULL);
    assert_true(is_unfinished(volume_at("above/copy/db")));
    assert_false(is_unfinished(ino_of("above/copy/blank")));
    end_world();
}

static void a_deleted_volume_keeps_its_schedule(void **state)
{
    const uint64_t id = start_with_database();
    const struct fs_snapshot snapshot = take_snapshot();
    delete_database(id);
    const int fd = archive_of(&snapshot, "/above/t/db");
    restore_to(fd, "/restored", false, NULL);
    assert_is_database("restored");
    undelete_to(&snapshot, "/above/t/db/table", "/above/t/db/table", NULL);
    assert_is_database("above/t/db");
    fake_run(&rig.world->f, 15 * S);
    assert_true(fs_volume_snapshot_next(store(), volume_at("above/t/db"), 0, &(struct fs_snapshot){0}));
    close(fd);
    end_world();
}

static void a_restore_into_a_part_leaves_the_mark_of_another(void **state)
{
    static const char other[] = "\1a restore into /shared/other has not ended";
    start_world(1);
    const int fd = archive_of(NULL, "/above/t/sub");
    const uint64_t id = make_plain_volume("shared");
    change((struct kv_op){.code = KV_VOLUME_MARK, .ino = id, .data = slice_str("a rollback of /shared/x has begun")});
    restore_to(fd, "/shared/first", false, "is unfinished: a rollback");
    change((struct kv_op){.code = KV_VOLUME_MARK, .ino = id});
    restore_to(fd, "/shared/first", false, NULL);
    assert_false(is_unfinished(id));
    change((struct kv_op){.code = KV_VOLUME_MARK, .ino = id, .data = slice_str(other)});
    restore_to(fd, "/shared/second", false, NULL);
    assert_true(is_unfinished(id) && slice_eq(fs_volume_advice(store(), id), slice_str(other + 1)));
    close(fd);
    end_world();
}

static void count_difference(void *count, enum backup_difference kind, struct slice path, const struct fs_attr *attr)
{
    ++*(unsigned *)count;
}

static void a_diff_asks_nothing_about_each_new_volume(void **state)
{
    enum { VOLUMES = 20 };
    const struct fs_snapshot older = start_world(1);
    const uint64_t dir = make(FS_ROOT_INO, "new", S_IFDIR | 0755);
    unsigned added = 0;
    for (unsigned i = 0; i < VOLUMES; i++)
        change(kv_op_volume_create(dir, slice_of(&(char){(char)('a' + i)}, 1), &(struct fs_volume){0}, 0, 0));
    const struct fs_snapshot newer = take_snapshot();
    struct backup_cmd job = job_for(&newer, &older);
    rig.calls = 0;
    assert_int_equal(backup_diff(&job, "/", count_difference, &added), 0);
    assert_int_equal(added, VOLUMES + 1);
    assert_in_range(rig.calls, 1, VOLUMES / 2);
    end_world();
}

/* ---- drafts ---- */

static void undelete_discards_no_directory_that_only_has_the_name_of_a_draft(void **state)
{
    const struct backup__draft_name draft = backup__draft_name(slice_str("above"), 1);
    const struct fs_snapshot snapshot = start_world(1);
    rename_entry(FS_ROOT_INO, "above", draft.text);
    char *before = describe_as_above(draft.text, false);
    undelete_to(&snapshot, "/above", "/above", NULL);
    assert_true(is_described_by("above", before) && is_described_by(draft.text, before));
    free(before);
    end_world();
}

static void undelete_spares_a_draft_that_another_run_has_just_published(void **state)
{
    const struct backup__draft_name draft = backup__draft_name(slice_str("copy"), 1);
    const struct fs_snapshot snapshot = start_world(1);
    const uint64_t above = ino_of("above"), dir = make(above, draft.text, S_IFDIR | 0755);
    change((struct kv_op){
        .code = KV_SETXATTR, .ino = dir, .name = slice_str(UNFINISHED_XATTR), .data = slice_str("1 created")});
    make_file(dir, "file");
    const struct kv_op publish = {
        .code = KV_RENAME, .ino = above, .name = slice_str(draft.text), .ino2 = above, .name2 = slice_str("copy")};
    rig.victim = draft.text;
    rig.late_write = (struct kv_call){.op = publish, .done = ignore_reply};
    struct backup_cmd job = job_for(&snapshot, NULL);
    assert_int_not_equal(backup_undelete(&job, "/above/t", "/above/copy"), 0);
    assert_null(rig.victim);
    assert_true(exists("above/copy/file"));
    end_world();
}

static void discarding_a_draft_does_not_make_a_refused_undelete_incomplete(void **state)
{
    const struct backup__draft_name draft = backup__draft_name(slice_str("copy"), 1);
    const struct fs_snapshot snapshot = start_world(1);
    const uint64_t above = ino_of("above"), dir = make(above, draft.text, S_IFDIR | 0755), before = entries_of(above);
    change((struct kv_op){
        .code = KV_SETXATTR, .ino = dir, .name = slice_str(UNFINISHED_XATTR), .data = slice_str("1 created")});
    make_file(dir, "file");
    make_file(above, "copy");
    undelete_to(&snapshot, "/above/t", "/above/copy", "never overwrites");
    assert_int_equal(entries_of(above), before);
    end_world();
}

/* The owner can have moved anything into a draft that root has lent to her, although it has root's mark. */
static void discard_users_draft(bool is_lent)
{
    const struct backup__draft_name draft = backup__draft_name(slice_str("copy"), OWNER);
    const struct fs_snapshot snapshot = start_world(1);
    const uint64_t above = ino_of("above"), dir = make(above, draft.text, S_IFDIR | FS_DRAFT_MODE);
    const uint64_t own = make_file(make(dir, "own", S_IFDIR | 0500), "file"), foreign = make(dir, "d", S_IFDIR | 0777);
    const uint64_t kept = make_file(foreign, "file");
    change((struct kv_op){.code = KV_SETATTR, .ino = foreign, .flags = FS_SET_UID, .uid = OWNER + 1});
    if (is_lent)
        change((struct kv_op){
            .code = KV_SETXATTR, .ino = dir, .name = slice_str(UNFINISHED_XATTR), .data = slice_str("1" MARK_LENT)});
    undelete_to(&snapshot, "/above/t", "/above/copy", NULL);
    assert_int_equal(fs_getattr(store(), own, &(struct fs_attr){0}), -ENOENT);
    assert_int_equal(fs_child(store(), foreign, slice_str("file"), NULL), kept);
    end_world();
}

static void undelete_discards_a_users_draft_but_no_directory_of_another_in_it(void **state)
{
    discard_users_draft(false);
    discard_users_draft(true);
}

/* Returns how many of the two runs have lost, or -1 if the first has ended before the second was to begin. */
static int race_undeletes(unsigned waits)
{
    const struct fs_snapshot snapshot = start_world(1);
    const uint64_t before = entries_of(ino_of("above"));
    struct backup_cmd jobs[] = {job_for(&snapshot, NULL), job_for(&snapshot, NULL)};
    char *wanted = describe_as_above("above/t", false);
    int lost = 0;
    jobs[1].kv = client(rig.world, ++rig.seed, false);
    rig.rival = &jobs[1];
    rig.waits_left = waits;
    backup_undelete(&jobs[0], "/above/t", "/above/copy");
    for (size_t i = 0; i < 2; i++) {
        if (jobs[i].err) assert_outcome(&jobs[i], "another command");
        lost += jobs[i].err != 0;
    }
    assert_true(lost < 2 && is_described_by("above/copy", wanted));
    assert_int_equal(entries_of(ino_of("above")), before + 1);
    if (rig.waits_left) lost = -1;
    rig.waits_left = 0;
    free(wanted);
    kv_client_free(jobs[1].kv);
    end_world();
    return lost;
}

static void the_loser_of_two_undeletes_says_so_and_leaves_no_draft(void **state)
{
    int losers = 0;
    for (int waits = 1, lost; (lost = race_undeletes((unsigned)waits)) >= 0; waits += 3) losers += lost;
    assert_true(losers > 5);
}

static void undelete_takes_no_draft_from_a_snapshot(void **state)
{
    start_world(1);
    make(ino_of("above/t"), backup__draft_name(slice_str("x"), 1).text, S_IFDIR | 0700);
    const struct fs_snapshot snapshot = take_snapshot();
    undelete_to(&snapshot, "/above/t", "/above/copy", NULL);
    assert_int_equal(entries_of(ino_of("above/copy")), entries_of(ino_of("above/t")) - 1);
    end_world();
}

static void undelete_completes_the_directories_of_0_13(void **state)
{
    const struct fs_snapshot snapshot = start_world(1);
    char *wanted = describe(false), *mark = str_printf("%u created", snapshot.id);
    move_away();
    const uint64_t top = make(make(FS_ROOT_INO, "above", S_IFDIR | S_ISVTX | 0700), "t", S_IFDIR | 0755);
    change(
        (struct kv_op){.code = KV_SETXATTR, .ino = top, .name = slice_str(UNFINISHED_XATTR), .data = slice_str(mark)});
    make(top, "sub", S_IFDIR | S_ISVTX | 0700);
    undelete_to(&snapshot, "/above/t", "/above/t", NULL);
    assert_true(is_described_by("above", wanted));
    free(wanted);
    free(mark);
    end_world();
}

/* ---- replacing and deleting a volume ---- */

static struct fs_snapshot take_own_snapshot(uint64_t volume)
{
    struct fs_snapshot snapshot;
    change((struct kv_op){.code = KV_VSNAP_PREPARE, .ino = volume});
    change((struct kv_op){.code = KV_VSNAP_TAKE, .ino = volume});
    assert_true(fs_snapshot_get(store(), rig.last.reply.off, &snapshot));
    snapshot.name = (struct slice){0};
    return snapshot;
}

static void a_deletion_keeps_the_snapshots_until_the_files_are_gone(void **state)
{
    for (unsigned changes = 1, killed = true; killed; changes++) {
        const uint64_t id = start_with_volume(changes);
        char *files = describe(true);
        take_own_snapshot(id);
        killed = work_on_volume(DELETE, NULL, "/above", changes) == -EINTR;
        char *left = describe(true);
        if (volume_at("above")) {
            assert_true(is_unfinished(id) || strcmp(left, files) == 0);
            assert_true(fs_snapshot_totals(store()).count == 1 || entries_of(id) == 0);
            assert_int_equal(work_on_volume(DELETE, NULL, "/above", 0), 0);
        }
        assert_int_equal(entries_of(FS_ROOT_INO) + fs_snapshot_totals(store()).count, 0);
        assert_true(killed || changes > 15);
        free(files);
        free(left);
        end_world();
    }
}

static void advise(struct backup_cmd *job, uint64_t volume, bool was_unfinished) { job->advice = "repeat it"; }

/* Returns whether it was killed. */
static bool replace_from(int fd, unsigned changes)
{
    struct backup_cmd job = job_for(NULL, NULL);
    job.kv = client(rig.world, ++rig.seed, false);
    job.restore.before_replacing = advise;
    rig.job = &job;
    rig.changes_left = changes;
    assert_int_equal(lseek(fd, 0, SEEK_SET), 0);
    if (backup_restore(&job, &(struct backup_input){fd, "archive"}, 1, "/above") && job.err != -EINTR)
        fail_msg("%s", job.message);
    rig.job = NULL;
    fake_run(&rig.world->f, 50 * MS);
    kv_client_free(job.kv);
    return job.err;
}

static void a_replaced_volume_is_unfinished_until_it_is_whole(void **state)
{
    for (unsigned changes = 1, killed = true; killed; changes++) {
        const uint64_t id = start_with_volume(changes);
        change((struct kv_op){.code = KV_VOLUME_SET, .ino = id, .flags = KV_VOLUME_FILES});
        const int fd = archive_of(NULL, "/above");
        fill(ino_of("above/t/a"), 'x');
        make_file(id, "surplus");
        char *files = describe(true);
        killed = replace_from(fd, changes);
        char *left = describe(true);
        if (is_unfinished(id) || strcmp(left, files) == 0) assert_false(replace_from(fd, 0));
        assert_true(volume_at("above") == id && !is_unfinished(id) && !exists("above/surplus"));
        assert_int_equal(ino_of("above/t/sub/second"), ino_of("above/t/linked"));
        change((struct kv_op){.code = KV_READ, .ino = ino_of("above/t/a"), .len = 1});
        assert_true(slice_eq(rig.last.reply.data, slice_str("a")));
        assert_int_equal(entries_of(ino_of("above/t")) + entries_of(ino_of("above/t/sub")), 9);
        assert_true(killed || changes > 40);
        free(files);
        free(left);
        close(fd);
        end_world();
    }
}

static void an_archive_that_omits_a_volume_does_not_replace_it(void **state)
{
    start_world(1);
    make_file(make_volume("db", KV_UNSCHEDULED), "table");
    const struct fs_snapshot night = take_scheduled();
    const int fd = archive_of(&night, "/above/t/db");
    struct backup_cmd job = job_for(NULL, NULL);
    job.restore.before_replacing = advise;
    assert_int_equal(lseek(fd, 0, SEEK_SET), 0);
    backup_restore(&job, &(struct backup_input){fd, "archive"}, 1, "/above/t/db");
    assert_outcome(&job, "lacks the files");
    assert_true(exists("above/t/db/table"));
    close(fd);
    end_world();
}

/* ---- the border of parity ---- */

enum { HOLE_BYTES = 3 * MIB, PIECES = 10 }; /* There are more pieces than reads in flight. */

static void assert_filled(const char *path, uint64_t off, char byte)
{
    char wanted[FILE_BYTES];
    memset(wanted, byte, sizeof wanted);
    change((struct kv_op){.code = KV_READ, .ino = ino_of(path), .off = off, .len = FILE_BYTES});
    assert_true(slice_eq(rig.last.reply.data, slice_of(wanted, sizeof wanted)));
}

static void a_file_that_crosses_the_border_gets_its_bytes(void **state)
{
    char data[FILE_BYTES];
    struct fs_attr attr;
    change((struct kv_op){.code = KV_SETATTR, .ino = start_with_volume(1), .flags = FS_SET_MODE, .mode = 0755});
    change((struct kv_op){.code = KV_VOLUME_SET, .ino = ino_of("above"), .flags = KV_VOLUME_BYTES | KV_VOLUME_FILES});
    make_plain_volume("plain");
    const uint64_t file = make_file(make(FS_ROOT_INO, "directory", S_IFDIR | 0755), "file");
    memset(data, 'z', sizeof data);
    change((struct kv_op){.code = KV_WRITE, .ino = file, .off = HOLE_BYTES, .data = slice_of(data, sizeof data)});
    change((struct kv_op){.code = KV_SETATTR, .ino = file, .flags = FS_SET_SIZE, .len = 2 * (uint64_t)HOLE_BYTES});
    const uint64_t scattered = make_file(ino_of("directory"), "scattered");
    for (uint64_t i = 0; i < PIECES; i++) {
        memset(data, 'a' + (int)i, sizeof data);
        change((struct kv_op){.code = KV_WRITE, .ino = scattered, .off = i * MIB, .data = slice_of(data, sizeof data)});
    }
    const struct fs_snapshot snapshot = take_snapshot();
    undelete_to(&snapshot, "/above/t", "/t", NULL);
    assert_filled("t/sub/second", 0, 'l');
    assert_int_equal(ino_of("t/sub/second"), ino_of("t/linked"));
    undelete_to(&snapshot, "/above/t/a", "/plain/a", NULL);
    assert_filled("plain/a", 0, 'a');
    undelete_to(&snapshot, "/directory", "/above/d", NULL);
    assert_filled("above/d/file", 0, 'f');
    assert_filled("above/d/file", HOLE_BYTES, 'z');
    for (uint64_t i = 0; i < PIECES; i++) assert_filled("above/d/scattered", i * MIB, (char)('a' + i));
    assert_int_equal(fs_walk(store(), slice_str("above/d/file"), &attr), 0);
    assert_int_equal(attr.size, 2 * HOLE_BYTES);
    assert_in_range(attr.blocks, 1, 16);
    end_world();
}

/* The directory has become a parity volume since the snapshot, and the parity volume a plain one. */
static void a_rollback_passes_borders_below_its_top(void **state)
{
    const struct fs_volume coded = {.parity = true};
    rig.world = world_new(1);
    rig.admin = client(rig.world, ++rig.seed, false);
    make_file(make(FS_ROOT_INO, "films", S_IFDIR | 0755), "film");
    make_file(change(kv_op_volume_create(FS_ROOT_INO, slice_str("music"), &coded, 0, 0)), "song");
    const uint64_t document = make_file(FS_ROOT_INO, "text");
    const struct fs_snapshot snapshot = take_snapshot();
    rename_entry(FS_ROOT_INO, "films", "old-films");
    rename_entry(FS_ROOT_INO, "music", "old-music");
    remove_entry(ino_of("old-music"), "song", KV_UNLINK);
    remove_entry(FS_ROOT_INO, "old-music", KV_VOLUME_DELETE);
    fill(make_file(change(kv_op_volume_create(FS_ROOT_INO, slice_str("films"), &coded, 0, 0)), "film"), 'x');
    make_plain_volume("music");
    fill(document, 'x');
    const struct fs_snapshot present = take_snapshot();
    struct backup_cmd job = job_for(&snapshot, &present);
    backup_replace(&job, "/");
    assert_outcome(&job, NULL);
    assert_filled("films/film", 0, 'f');
    assert_filled("music/song", 0, 's');
    assert_filled("text", 0, 't');
    end_world();
}

/* ---- permissions ---- */

static void set_mode(const char *path, uint32_t mode)
{
    change((struct kv_op){.code = KV_SETATTR, .ino = ino_of(path), .flags = FS_SET_MODE, .mode = mode});
}

static void undelete_gives_a_closed_file_its_last_permissions(void **state)
{
    struct fs_attr attr;
    const struct fs_snapshot snapshot = start_world(1);
    set_mode("above/t/sub/b", 0600);
    remove_entry(ino_of("above/t/sub"), "b", KV_UNLINK);
    undelete_to(&snapshot, "/above/t", "/above/t", NULL);
    assert_int_equal(fs_walk(store(), slice_str("above/t/sub/b"), &attr), 0);
    assert_int_equal(attr.mode, S_IFREG | 0600);
    end_world();
}

static void undelete_shows_no_entry_to_more_users(void **state)
{
    const struct fs_snapshot snapshot = start_world(1);
    struct backup_cmd job = job_for(&snapshot, NULL);
    assert_int_equal(backup_undelete(&job, "/above/t/a", "/a"), -EPERM);
    assert_false(exists("a"));
    remove_entry(ino_of("above/t"), "a", KV_UNLINK);
    set_mode("above", 0755);
    job = job_for(&snapshot, NULL);
    assert_int_equal(backup_undelete(&job, "/above/t", "/above/t"), -EPERM);
    assert_false(exists("above/t/a"));
    set_mode("above", 0750);
    undelete_to(&snapshot, "/above/t", "/above/t", NULL);
    assert_true(exists("above/t/a"));
    end_world();
}

static void undelete_fills_no_directory_of_another_owner(void **state)
{
    const struct fs_snapshot snapshot = start_world(1);
    const uint64_t sub = ino_of("above/t/sub");
    remove_entry(sub, "b", KV_UNLINK);
    change((struct kv_op){.code = KV_SETATTR, .ino = sub, .flags = FS_SET_UID, .uid = OWNER + 1});
    undelete_to(&snapshot, "/above/t/sub/b", "/above/t/sub/b", "belongs to another user");
    assert_false(exists("above/t/sub/b"));
    end_world();
}

enum closing { FILE_MODE, GROUP_ONLY, INNER_DIRECTORY, TOP, NEW_OWNER, NAMESAKE, MOVE, CLOSINGS };

static void close_file(enum closing how)
{
    const uint64_t sub = ino_of("above/t/sub"), file = ino_of("above/t/sub/b");
    if (how == FILE_MODE || how == GROUP_ONLY) set_mode("above/t/sub/b", 0600);
    if (how == INNER_DIRECTORY || how == TOP) set_mode(how == TOP ? "above" : "above/t/sub", 0700);
    if (how == NEW_OWNER)
        change((struct kv_op){.code = KV_SETATTR, .ino = file, .flags = FS_SET_UID, .uid = OWNER + 1});
    if (how == NAMESAKE) {
        make(ino_of("above/t"), "new", S_IFREG | 0600);
        change((struct kv_op){.code = KV_RENAME,
                              .ino = ino_of("above/t"),
                              .name = slice_str("new"),
                              .ino2 = sub,
                              .name2 = slice_str("b")});
    }
    if (how == MOVE) {
        const uint64_t safe = make(ino_of("above"), "safe", S_IFDIR | 0700);
        change((struct kv_op){
            .code = KV_RENAME, .ino = sub, .name = slice_str("b"), .ino2 = safe, .name2 = slice_str("b")});
    }
}

static void a_copy_reopens_no_file(void **state)
{
    for (enum closing how = FILE_MODE; how < CLOSINGS; how++) {
        start_with_volume(1);
        set_mode("above", 0755);
        change(
            (struct kv_op){.code = KV_VOLUME_SET, .ino = ino_of("above"), .flags = KV_VOLUME_BYTES | KV_VOLUME_FILES});
        set_mode("above/t/sub/b", how == NEW_OWNER ? 0600 : how == GROUP_ONLY ? 0640 : 0644);
        const struct fs_snapshot snapshot = take_snapshot();
        fill(ino_of("above/t/a"), 'x');
        remove_entry(ino_of("above/t"), "linked", KV_UNLINK);
        undelete_to(&snapshot, "/above", "/harmless", NULL);
        close_file(how);
        undelete_to(&snapshot, "/above", "/copy", "has been closed");
        undelete_to(&snapshot, "/above/t/sub/b", "/harmless/b", "has been closed");
        assert_int_equal(work_on_volume(CLONE, &snapshot, "/copy", 0), -EPERM);
        assert_false(exists("copy") || exists(DRAFT) || exists("harmless/b"));
        change(
            (struct kv_op){.code = KV_MKNOD, .ino = FS_ROOT_INO, .name = slice_str("private"), .mode = S_IFDIR | 0700});
        assert_int_equal(work_on_volume(CLONE, &snapshot, "/private/copy", 0), 0);
        end_world();
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(undelete_is_completed),
        cmocka_unit_test(replace_is_completed),
        cmocka_unit_test(replace_checks_a_file_as_it_removes_it),
        cmocka_unit_test(replace_spares_what_it_has_not_saved),
        cmocka_unit_test(an_increment_has_all_names_and_no_omitted_file),
        cmocka_unit_test(a_restore_keeps_the_files_of_an_omitted_volume),
        cmocka_unit_test(a_rollback_restores_the_time_of_a_directory),
        cmocka_unit_test(undelete_copies_a_file_whose_survivor_is_in_another_volume),
        cmocka_unit_test(undelete_takes_no_other_file_for_its_copy),
        cmocka_unit_test(undelete_protects_no_other_file),
        cmocka_unit_test(undelete_counts_an_omitted_volume),
        cmocka_unit_test(a_clone_is_whole_or_absent),
        cmocka_unit_test(a_clone_discards_the_draft_of_another_snapshot),
        cmocka_unit_test(an_unfinished_volume_is_not_cloned),
        cmocka_unit_test(a_deleted_volume_returns_with_its_settings),
        cmocka_unit_test(the_settings_go_with_the_last_snapshot),
        cmocka_unit_test(a_file_that_crosses_the_border_gets_its_bytes),
        cmocka_unit_test(a_rollback_passes_borders_below_its_top),
        cmocka_unit_test(a_restore_loses_no_volume),
        cmocka_unit_test(undelete_loses_no_volume),
        cmocka_unit_test(a_volume_whose_files_the_snapshot_omits_returns_unfinished),
        cmocka_unit_test(a_deleted_volume_keeps_its_schedule),
        cmocka_unit_test(a_restore_into_a_part_leaves_the_mark_of_another),
        cmocka_unit_test(undelete_gives_a_closed_file_its_last_permissions),
        cmocka_unit_test(undelete_shows_no_entry_to_more_users),
        cmocka_unit_test(undelete_fills_no_directory_of_another_owner),
        cmocka_unit_test(a_copy_reopens_no_file),
        cmocka_unit_test(an_archive_that_omits_a_volume_does_not_replace_it),
        cmocka_unit_test(a_diff_asks_nothing_about_each_new_volume),
        cmocka_unit_test(undelete_discards_no_directory_that_only_has_the_name_of_a_draft),
        cmocka_unit_test(undelete_spares_a_draft_that_another_run_has_just_published),
        cmocka_unit_test(discarding_a_draft_does_not_make_a_refused_undelete_incomplete),
        cmocka_unit_test(undelete_discards_a_users_draft_but_no_directory_of_another_in_it),
        cmocka_unit_test(the_loser_of_two_undeletes_says_so_and_leaves_no_draft),
        cmocka_unit_test(undelete_takes_no_draft_from_a_snapshot),
        cmocka_unit_test(undelete_completes_the_directories_of_0_13),
        cmocka_unit_test(a_deletion_keeps_the_snapshots_until_the_files_are_gone),
        cmocka_unit_test(a_replaced_volume_is_unfinished_until_it_is_whole),
    };
    if (getenv("QFS_ONLY")) cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
