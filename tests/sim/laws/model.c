/* model.c - see model.h. */
#include "tests/sim/laws/model.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/format.h"
#include "kv/store/snapshots/last_whole.h"
#include "kv/store/snapshots/named.h"
#include "kv/store/standbys/site.h"
#include "sim/check/check_log.h"
#include "sim/codec.h"

/* ---- names ---- */

static struct slice last_component(struct slice name)
{
    const uint8_t *slash = name.n ? memchr(name.p, '/', name.n) : NULL;
    return slash ? slice_after(name, (size_t)(slash + 1 - name.p)) : name;
}

bool laws_model_covers(struct slice name)
{
    const struct slice last = last_component(name);
    return last.n > 1 && last.p[0] == 'f' && isdigit(last.p[1]);
}

unsigned laws_model_number(struct slice name)
{
    const struct slice last = last_component(name);
    unsigned number = 0;
    for (size_t i = 1; i < last.n; i++) number = 10 * number + last.p[i] - '0';
    return memmem(name.p, name.n, LAWS_VOLUME, strlen(LAWS_VOLUME)) ? number | LAWS_FILM : number;
}

static struct slice key_of(const uint64_t *ino) { return slice_of(ino, sizeof *ino); }

static struct laws_text text_of(struct slice name)
{
    struct laws_text out;
    snprintf(out.text, sizeof out.text, "%.*s", (int)name.n, name.p);
    return out;
}

static struct laws_text name_in(const struct omap *names, uint64_t ino)
{
    struct slice name;
    return text_of(omap_get(names, key_of(&ino), &name) ? name : slice_str("?"));
}

struct laws_text laws_model_path(const struct laws_model *m, uint32_t tree, uint64_t ino)
{
    return name_in(m->names[tree], ino);
}

struct laws_text laws_model_volume(const struct laws_model *m, uint64_t ino) { return name_in(m->volumes, ino); }

uint64_t laws_model_find(const struct omap *names, const char *name)
{
    struct omap_iter it;
    for (omap_seek(&it, names, slice_of("", 1)); it.valid; omap_next(&it))
        if (slice_eq(omap_iter_value(&it), slice_str(name))) return load_u64(omap_iter_key(&it).p);
    return 0;
}

bool laws_model_is_within(struct slice path, const char *top)
{
    const size_t n = strlen(top);
    return path.n >= n && memcmp(path.p, top, n) == 0 && (path.n == n || path.p[n] == '/');
}

struct laws_text laws_model_moved(struct slice path, const char *from, const char *to)
{
    struct laws_text moved;
    snprintf(moved.text, sizeof moved.text, "%.100s%.100s", to, text_of(slice_after(path, strlen(from))).text);
    return moved;
}

static struct laws_text entry_of(const struct laws_model *m, uint64_t dir, struct slice name)
{
    struct laws_text path;
    if (dir == FS_ROOT_INO) return text_of(name);
    snprintf(path.text, sizeof path.text, "%.100s/%.*s", name_in(m->volumes, dir).text, (int)name.n, name.p);
    return path;
}

/* ---- changes ---- */

static uint64_t hash_of(const struct kv_op *op)
{
    const uint64_t fields[] = {op->code, op->ino, op->ino2, op->off, op->len};
    return hash64(hash64(hash64(0, fields, sizeof fields), op->name.p, op->name.n), op->data.p, op->data.n);
}

bool laws_model_has_applied(const struct laws_model *m, const struct kv_op *op)
{
    return omap_get(m->changes, slice_of(&(uint64_t){hash_of(op)}, sizeof(uint64_t)), &(struct slice){0});
}

static bool find(const struct laws_model *m, uint64_t tagged, struct slice *contents)
{
    const uint32_t tree = (uint32_t)(tagged >> FS_TAG_SHIFT);
    return omap_get(m->unnamed, key_of(&tagged), contents) ||
           omap_get(m->trees[tree], slice_str(laws_model_path(m, tree, fs_untagged(tagged)).text), contents);
}

/* Writes the data at the offset. With `truncates`, the file then ends there. */
static void edit(struct laws_model *m, uint64_t ino, uint64_t off, struct slice data, bool truncates)
{
    struct slice old, path;
    if (!find(m, ino, &old)) return;
    size_t size = max_u64(off + data.n, truncates ? 0 : old.n);
    uint8_t *bytes = xcalloc(size + 1, 1);
    if (old.n) memcpy(bytes, old.p, min_u64(old.n, size));
    if (data.n) memcpy(bytes + off, data.p, data.n);
    if (omap_get(m->names[0], key_of(&ino), &path))
        omap_put(m->trees[0], path, slice_of(bytes, size));
    else
        omap_put(m->unnamed, key_of(&ino), slice_of(bytes, size));
    free(bytes);
}

static void remove_file(struct laws_model *m, const char *path)
{
    omap_del(m->names[0], key_of(&(uint64_t){laws_model_find(m->names[0], path)}));
    omap_del(m->trees[0], slice_str(path));
}

static void add_file(struct laws_model *m, uint32_t tree, uint64_t ino, const char *path, struct slice contents)
{
    omap_put(m->names[tree], key_of(&ino), slice_str(path));
    omap_put(m->trees[tree], slice_str(path), contents);
}

static void give_name(struct laws_model *m, uint64_t ino, const char *path)
{
    struct slice contents;
    check(omap_get(m->unnamed, key_of(&ino), &contents));
    add_file(m, 0, ino, path, contents);
    omap_del(m->unnamed, key_of(&ino));
}

/* Moves a file or the files of a volume. If `to` is NULL, they stay, and all others go. A snapshot's maps are frozen,
 * so it makes new ones. */
static void move(struct laws_model *m, uint32_t tree, const char *from, const char *to)
{
    struct omap *names = m->names[tree], *files = m->trees[tree];
    struct omap_iter it;
    struct slice contents;
    m->names[tree] = omap_new();
    m->trees[tree] = omap_new();
    for (omap_seek(&it, names, slice_of("", 1)); it.valid; omap_next(&it)) {
        const struct slice path = omap_iter_value(&it);
        const bool is_within = laws_model_is_within(path, from);
        if (!to && !is_within) continue;
        check(omap_get(files, path, &contents));
        const struct laws_text moved = to && is_within ? laws_model_moved(path, from, to) : text_of(path);
        add_file(m, tree, load_u64(omap_iter_key(&it).p), moved.text, contents);
    }
    omap_free(names);
    omap_free(files);
}

static void rename_entry(struct laws_model *m, const char *from, const char *to)
{
    const uint64_t volume = laws_model_find(m->volumes, from);
    remove_file(m, to);
    move(m, 0, from, to);
    if (!volume) return;
    omap_put(m->volumes, key_of(&volume), slice_str(to));
    for (uint32_t id = 1; id < LAWS_SNAPSHOTS_MAX; id++)
        if (m->volume_of[id] == volume) move(m, id, from, to);
}

static void change_names(struct laws_model *m, const struct kv_op *op, const struct fs_attr *made)
{
    const struct laws_text entry = entry_of(m, op->code == KV_LINK ? op->ino2 : op->ino, op->name);
    if (op->code == KV_PUT && laws_model_covers(op->name)) add_file(m, 0, made->ino, text_of(op->name).text, op->data);
    if (op->code == KV_DELETE) remove_file(m, text_of(op->name).text);
    if (op->code == KV_TMPFILE) omap_put(m->unnamed, key_of(&made->ino), (struct slice){0});
    if (op->code == KV_UNLINK || op->code == KV_DISPLACE) remove_file(m, entry.text);
    if (op->code == KV_LINK) give_name(m, op->ino, entry.text);
    if (op->code == KV_DISPLACE && op->ino2) give_name(m, op->ino2, entry.text);
    if (op->code == KV_RENAME) rename_entry(m, entry.text, entry_of(m, op->ino2, op->name2).text);
    const bool awaits_adoption = op->code == KV_MKNOD && slice_eq(op->name, slice_str(LAWS_VOLUME));
    if (op->code == KV_VOLUME_CREATE || op->code == KV_VOLUME_CREATE_WITH || awaits_adoption)
        omap_put(m->volumes, key_of(&made->ino), op->name);
    if (op->code == KV_VOLUME_DELETE)
        omap_del(m->volumes, key_of(&(uint64_t){laws_model_find(m->volumes, entry.text)}));
}

static void apply(struct laws_model *m, const struct kv_op *op, const struct kv_reply *reply)
{
    struct slice source, none = {0};
    omap_put(m->changes, key_of(&(uint64_t){hash_of(op)}), none);
    change_names(m, op, &reply->attr);
    if (op->code == KV_WRITE) edit(m, op->ino, op->off, op->data, false);
    if (op->code == KV_SETATTR && op->flags & FS_SET_SIZE) edit(m, op->ino, op->len, none, true);
    if (op->code == KV_COPY_RANGE && find(m, op->ino, &source) && op->off < source.n)
        edit(m, op->ino2, op->off2, slice_sub(source, op->off, min_u64(op->len, source.n - op->off)), false);
    if (op->code == KV_SNAPSHOT_CREATE && op->name.n) omap_put(m->manual, op->name, none);
    if (op->code == KV_SNAPSHOT_DELETE) omap_del(m->manual, op->name);
    if (op->code == KV_WHEN_FULL_SET) m->keeps_no_history = op->mode == KV_WHEN_FULL_DELETE;
    m->volume_snapshots -= op->code == KV_VSNAP_DELETE;
}

/* ---- snapshots ---- */

/* A standby runs the schedules of volumes when it publishes a copy. The model lacks the files of those snapshots. */
static void add_snapshots(struct laws_model *m, const struct kv_op *op)
{
    const bool is_standby = m->store->site == KV_SITE_STANDBY;
    check(m->store->fs.last.id < LAWS_SNAPSHOTS_MAX);
    for (uint32_t id = m->store->fs.last.id; !m->trees[id]; id--) {
        struct fs_snapshot due = {0};
        if (op->code == KV_VSNAP_DUE) check(fs_snapshot_get(&m->store->fs, id, &due));
        if (is_standby) fs_snapshot_get(&m->store->fs, id, &due);
        m->trees[id] = omap_snapshot(m->trees[0]);
        m->names[id] = omap_snapshot(m->names[0]);
        m->volume_of[id] = op->code == KV_VSNAP_TAKE ? op->ino : due.volume;
        if (op->code == KV_SNAPSHOT_DUE && fs_snapshot_get(&m->store->fs, id, &due) && due.kind < KV_SNAPSHOT_KINDS)
            m->scheduled_at[id] = due.time;
        if (!m->volume_of[id]) continue;
        if (!is_standby) move(m, id, laws_model_volume(m, m->volume_of[id]).text, NULL);
        m->volume_snapshots++;
    }
}

static bool is_a_day_old(const struct laws_model *m, uint32_t id)
{
    return m->store->wall - m->scheduled_at[id] >= (int64_t)(NS_PER_S * 23 * 3600);
}

/* A snapshot that is a day old may go for space if a newer one is that old too, and a younger one if any other one
 * stays. An absent standby must not fill its source, so its snapshot is exempt. */
static void check_history(struct laws_model *m, const struct kv_op *op)
{
    const uint64_t before = m->expired;
    const uint32_t id = (uint32_t)op->off2;
    if (op->code != KV_SNAPSHOT_DUE || (m->expired = kv__named_summary(m->store).expired) == before || !id) return;
    if (m->keeps_no_history || !m->scheduled_at[id] || kv__standby_needs(m->store, id)) return;
    for (struct fs_snapshot s = {0}; fs_snapshot_next(&m->store->fs, s.id, &s);)
        if (m->scheduled_at[s.id] && (!is_a_day_old(m, id) || (s.id > id && is_a_day_old(m, s.id)))) return;
    sim_fail(m->cluster, "law 2: snapshot %u kept a day of history, but was deleted for space", id);
}

/* The schedules of volumes keep more snapshots than a run can take. */
static void check_snapshots(const struct laws_model *m)
{
    const struct fs *fs = &m->store->fs;
    if (fs->volume_snapshots != m->volume_snapshots)
        sim_fail(m->cluster, "volumes have %u snapshots, but the model has %u", fs->volume_snapshots,
                 m->volume_snapshots);
    bool is_mistaken = m->volume_of[fs->newest.id];
    for (struct kv__last_whole row = {0}; kv__last_whole_next(m->store->map, &row);)
        is_mistaken |= m->volume_of[row.snapshot] != 0;
    if (is_mistaken) sim_fail(m->cluster, "a volume's snapshot is taken for one of the cluster");
}

bool laws_model_next_snapshot(const struct laws_model *m, struct fs_snapshot *snapshot)
{
    for (uint32_t id = snapshot->id + 1; id <= m->store->fs.last.id; id++)
        if (fs_snapshot_get(&m->store->fs, id, snapshot)) return true;
    return false;
}

/* ---- the log ---- */

/* A change that a client has sent again takes effect only once. */
static void on_outcome(void *model, uint32_t pos, enum kv__outcome what, enum kv_code code,
                       const struct kv_reply *reply)
{
    struct laws_model *m = model;
    const struct kv__record *record = m->store->record;
    struct kv_op op;
    struct slice last;
    if (kv_op_decode(record->op, &op)) return;
    add_snapshots(m, &op);
    check_history(m, &op);
    m->has_moved |= kv_is_rewrite(op.code) || kv_kind_of(op.code) == KV_KIND_FILE_CHANGE || laws_model_covers(op.name);
    m->has_moved |= op.code == KV_MOVE;
    if (what != KV__ANSWER || reply->status < 0 || !record->session) return;
    if (omap_get(m->sessions, key_of(&record->session), &last) && record->seq <= load_u64(last.p)) return;
    omap_put(m->sessions, key_of(&record->session), key_of(&record->seq));
    struct buf plain = {0};
    op = sim_unpacked(&op, &plain);
    apply(m, &op, reply);
    buf_free(&plain);
}

void laws_model_follow(struct laws_model *m)
{
    while (m->index < sim_applied_last(m->cluster->checks)) {
        const struct blob *command = sim_applied_at(m->cluster->checks, ++m->index)->data;
        if (command) check(kv__store_apply(m->store, m->index, blob_slice(command)) == 0);
        check_snapshots(m);
    }
}

static void add_extent(void *extents, const struct fs_piece *piece) { buf_append(extents, piece, sizeof *piece); }

struct buf laws_model_extents(const struct laws_model *m, uint64_t ino)
{
    struct buf extents = {0};
    struct fs_snapshot snapshot;
    struct fs_view view = {.map = m->store->map};
    bool is_past = fs_snapshot_tagged(&m->store->fs, ino, &snapshot);
    if (is_past) fs_view_open(&view, &m->store->fs, &snapshot, NULL);
    fs_read(&(struct fs){.map = view.map, .view = is_past}, fs_untagged(ino), 0, KV_DATA_MAX, add_extent, &extents);
    if (is_past) fs_view_close(&view);
    return extents;
}

struct laws_model *laws_model_new(struct sim_cluster *c)
{
    struct laws_model *m = xmalloc(sizeof *m);
    *m = (struct laws_model){c,          {omap_new()}, {omap_new()},     {0}, {0}, omap_new(), omap_new(), omap_new(),
                             omap_new(), omap_new(),   .has_moved = true};
    m->store = kv__store_new(&(struct kv__store_cb){.arg = m, .outcome = on_outcome});
    return m;
}

void laws_model_free(struct laws_model *m)
{
    for (unsigned id = 0; id < LAWS_SNAPSHOTS_MAX; id++) omap_free(m->trees[id]);
    for (unsigned id = 0; id < LAWS_SNAPSHOTS_MAX; id++) omap_free(m->names[id]);
    omap_free(m->volumes);
    omap_free(m->unnamed);
    omap_free(m->manual);
    omap_free(m->sessions);
    omap_free(m->changes);
    kv__store_free(m->store);
    free(m);
}
