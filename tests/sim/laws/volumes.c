/* volumes.c - snapshots of volumes, clones, renames, rollbacks and undelete.
 *
 * New files go to the two first volumes, so only their clones are renamed, limited and rolled back. A clone's name
 * begins as its source's does, which tells the model its kind. The model follows each change that a job makes, and the
 * actions here compare the result with the source. The reads at the end of a run compare the model with the cluster. */
#include "admin/hold/hold.h"
#include "fs/data/remnant.h"
#include "fs/snapshots/of_volume.h"
#include "tests/sim/laws/jobs.h"
#include "tests/sim/laws/story.h"

enum { VOLUMES_MAX = 4, SLACK_BYTES = 8 * KIB };

unsigned laws_events[LAWS_EVENTS];
const char *const laws_event_names[LAWS_EVENTS] = {
    [LAWS_FILMS_CLONED] = "clones of films",
    [LAWS_DOCUMENTS_CLONED] = "clones of documents",
    [LAWS_CLONE_RESUMED] = "resumed clones",
    [LAWS_SNAPSHOT_MOVED] = "renamed volumes",
    [LAWS_FILE_RENAMED] = "renamed files",
    [LAWS_ROLLED_BACK_AT_LIMIT] = "rollbacks at a volume's limit",
    [LAWS_FILE_UNDELETED] = "undeleted files",
    [LAWS_VOLUME_UNDELETED] = "undeleted volumes",
    [LAWS_UNDELETE_CROSSED] = "files undeleted into the other kind",
    [LAWS_STANDBY_COPIED] = "copies on a standby",
    [LAWS_STANDBY_CODED] = "standbys with coded films",
    [LAWS_OUTLASTED_RECOVERY] = "recoveries with snapshots of volumes",
    [LAWS_OUTLASTED_SHORTAGE] = "refused writes with snapshots of volumes",
};

/* ---- drawing ---- */

static bool is_film(const char *path) { return strstr(path, LAWS_VOLUME) != NULL; }

static struct laws_text new_name(struct laws *w, bool of_films)
{
    struct laws_text name;
    snprintf(name.text, sizeof name.text, "%s%u", of_films ? LAWS_VOLUME : LAWS_DOCUMENTS, w->next_number++);
    return name;
}

static struct laws_text absolute(const char *path)
{
    struct laws_text out;
    snprintf(out.text, sizeof out.text, "/%.200s", path);
    return out;
}

/* Returns a file or volume at or below `top`, which may be NULL, or else 0. It is not in an unfinished clone. */
static uint64_t draw_inode(struct laws *w, const struct omap *names, const char *top)
{
    uint64_t chosen = 0, seen = 0;
    struct omap_iter it;
    for (omap_seek(&it, names, slice_of("", 1)); it.valid; omap_next(&it)) {
        const struct slice path = omap_iter_value(&it);
        if (path.p[0] != '.' && (!top || laws_model_is_within(path, top)) && prng_below(&w->rng, ++seen) == 0)
            chosen = load_u64(omap_iter_key(&it).p);
    }
    return chosen;
}

/* Draws one that shows the volume, unless that is 0. Its id is 0 if there is none. A schedule could delete its own. */
static struct fs_snapshot draw_snapshot(struct laws *w, uint64_t volume)
{
    struct fs_snapshot chosen = {0};
    uint64_t seen = 0;
    for (struct fs_snapshot s = {0}; laws_model_next_snapshot(w->model, &s);)
        if ((volume ? s.volume == volume : s.volume || s.kind == KV_SNAPSHOT_MANUAL) &&
            prng_below(&w->rng, ++seen) == 0)
            chosen = s;
    chosen.name = slice_str("drawn");
    return chosen;
}

/* Its id is 0 after a failure. */
static struct fs_snapshot take_snapshot(struct laws *w, uint64_t volume)
{
    const struct laws_text name = laws_name_of(w->next_number++);
    struct fs_snapshot made = {0};
    if (!laws_call(w, (struct kv_op){.code = KV_VSNAP_PREPARE, .ino = volume}) &&
        !laws_call(w, (struct kv_op){.code = KV_VSNAP_TAKE, .ino = volume, .name = slice_str(name.text)}))
        REQUIRE(w, fs_volume_snapshot_named(&w->model->store->fs, volume, slice_str(name.text), &made));
    made.name = slice_str("new");
    return made;
}

/* ---- comparing ---- */

/* Only these can give a file's data another location. */
static uint64_t count_rewrites(const struct laws *w)
{
    return w->model->store->local.rewritten_bytes + fs_remnants(&w->model->store->fs).moved_index;
}

static uint64_t hash_locations(const struct laws *w, uint64_t ino)
{
    struct buf extents = laws_model_extents(w->model, ino);
    uint64_t hash = 0;
    for (size_t i = 0; i < extents.n / sizeof(struct fs_piece); i++) {
        const struct fs_piece *p = (const struct fs_piece *)extents.p + i;
        if (p->kind == FS_PIECE_LOG) hash += p->len * hash_mix(p->loc.index);
    }
    buf_free(&extents);
    return hash;
}

static unsigned count_files(const struct laws *w, uint32_t tree, const char *top)
{
    unsigned count = 0;
    struct omap_iter it;
    for (omap_seek(&it, w->model->names[tree], slice_of("", 1)); it.valid; omap_next(&it))
        count += laws_model_is_within(omap_iter_value(&it), top);
    return count;
}

/* The present file or volume `to` must equal `from` in that tree. Returns the number of files. */
static unsigned require_copy(struct laws *w, uint32_t tree, const char *from, const char *to, bool shares)
{
    const struct laws_model *m = w->model;
    struct omap_iter it;
    for (omap_seek(&it, m->names[tree], slice_of("", 1)); it.valid; omap_next(&it)) {
        const struct slice path = omap_iter_value(&it);
        const uint64_t ino = load_u64(omap_iter_key(&it).p) | (tree ? fs_snapshot_tag(tree) : 0);
        struct slice wanted, found;
        if (!laws_model_is_within(path, from)) continue;
        const struct laws_text copy = laws_model_moved(path, from, to);
        check(omap_get(m->trees[tree], path, &wanted));
        if (!omap_get(m->trees[0], slice_str(copy.text), &found) || !slice_eq(found, wanted))
            laws_broken(w, LAW_FINISH, "%s differs from its source in tree %u", copy.text, tree);
        if (shares && hash_locations(w, ino) != hash_locations(w, laws_model_find(m->names[0], copy.text)))
            laws_broken(w, LAW_FINISH, "%s does not share the data of its source in tree %u", copy.text, tree);
    }
    REQUIRE(w, count_files(w, 0, to) == count_files(w, tree, from));
    struct fs_volume volume;
    if (fs_volume_get(&m->store->fs, laws_model_find(m->volumes, to), &volume))
        REQUIRE(w, volume.parity == is_film(to));
    return count_files(w, 0, to);
}

/* ---- the actions ---- */

static int rename_entry(struct laws *w, uint64_t dir, const char *from, const char *to)
{
    return laws_call(
        w, (struct kv_op){.code = KV_RENAME, .ino = dir, .name = slice_str(from), .ino2 = dir, .name2 = slice_str(to)});
}

/* It overwrites two extents without growing, renames a file and deletes one. */
static int change_volume(struct laws *w, uint64_t volume)
{
    const struct laws_text name = laws_model_volume(w->model, volume);
    int err = 0;
    for (unsigned step = 0; step < 4 && !err; step++) {
        const uint64_t ino = draw_inode(w, w->model->names[0], name.text);
        const struct laws_text path = laws_model_path(w->model, 0, ino);
        if (!ino) break;
        struct buf extents = laws_model_extents(w->model, ino);
        const struct fs_piece *first = (const struct fs_piece *)extents.p;
        if (step < 2 && extents.n && first->kind == FS_PIECE_LOG && w->written < LAWS_WRITTEN_MAX)
            err = laws_overwrite(w, ino, 0, (uint32_t)first->len / 8 * 8);
        if (step == 2) err = rename_entry(w, volume, strchr(path.text, '/') + 1, laws_name_of(w->next_number++).text);
        if (step == 3) err = laws_call(w, (struct kv_op){.code = KV_DELETE, .name = slice_str(path.text)});
        laws_events[LAWS_FILE_RENAMED] += step == 2 && !err;
        buf_free(&extents);
    }
    return err;
}

/* A killed clone is repeated. */
static uint64_t clone_volume(struct laws *w, uint64_t volume, const struct fs_snapshot *from, uint64_t waits)
{
    const struct laws_text name = laws_model_volume(w->model, volume), copy = new_name(w, is_film(name.text));
    const struct laws_text source = absolute(name.text), target = absolute(copy.text);
    const uint64_t rewrites = count_rewrites(w);
    struct backup_clone clone;
    struct laws_job j;
    int err = -EINTR;
    sim_say(w->cluster, "laws: cloning %s from tree %u as %s", name.text, from ? from->id : 0, copy.text);
    for (; err == -EINTR && !laws_model_find(w->model->volumes, copy.text); waits = 0) {
        clone = (struct backup_clone){.source = source.text, .target = target.text, .from = from};
        laws_begin_job(w, &j, NULL);
        j.waits_left = waits;
        if (!j.job.err && backup_clone_check(&j.job, &clone) == 0) backup_clone(&j.job, &clone);
        err = laws_end_job(&j, 0);
    }
    const uint64_t made = laws_model_find(w->model->volumes, copy.text);
    REQUIRE(w, made || err);
    if (made && require_copy(w, from ? from->id : 0, name.text, copy.text, count_rewrites(w) == rewrites)) {
        laws_events[is_film(name.text) ? LAWS_FILMS_CLONED : LAWS_DOCUMENTS_CLONED]++;
        laws_events[LAWS_CLONE_RESUMED] += clone.is_continued;
    }
    return made;
}

static int roll_back(struct laws *w, uint64_t volume, const struct fs_snapshot *snapshot, int refusal)
{
    const struct laws_text name = laws_model_volume(w->model, volume);
    const struct fs_snapshot undo = take_snapshot(w, volume);
    struct laws_job j;
    if (!undo.id) return -EAGAIN;
    sim_say(w->cluster, "laws: rolling %s back to tree %u", name.text, snapshot->id);
    laws_begin_job(w, &j, snapshot);
    j.job.since = &undo;
    int err = j.job.err ? j.job.err : holds_take(j.job.holds, volume);
    if (err) backup_fail(&j.job, err, "%s", holds_why(j.job.holds));
    if (!err) backup_replace(&j.job, absolute(name.text).text);
    err = laws_end_job(&j, refusal);
    if (!err) require_copy(w, snapshot->id, name.text, name.text, false);
    return err;
}

/* What a snapshot retains does not count toward the volume's size, and so the rollback fits. */
static void try_limit(struct laws *w, uint64_t volume)
{
    const struct fs_snapshot before = take_snapshot(w, volume);
    const uint64_t ino = draw_inode(w, w->model->names[0], laws_model_volume(w->model, volume).text);
    struct fs_volume found;
    struct fs_attr attr;
    if (!before.id || !ino) return;
    check(fs_volume_get(&w->model->store->fs, volume, &found) && fs_getattr(&w->model->store->fs, ino, &attr) == 0);
    struct kv_op limit = {.code = KV_VOLUME_SET, .ino = volume, .flags = KV_VOLUME_BYTES};
    limit.len = found.used.bytes + SLACK_BYTES;
    if (laws_call(w, limit)) return;
    const int grows = laws_overwrite(w, ino, attr.size, 4 * SLACK_BYTES), changes = change_volume(w, volume);
    if (!grows || changes == -EDQUOT)
        laws_broken(w, LAW_SHORTAGE, "a volume's limit %s", grows ? "counts its snapshot" : "is exceeded");
    laws_events[LAWS_ROLLED_BACK_AT_LIMIT] += roll_back(w, volume, &before, 0) == 0 && grows == -EDQUOT && !changes;
}

static void rename_volume(struct laws *w, uint64_t volume)
{
    const struct laws_text name = laws_model_volume(w->model, volume);
    if (take_snapshot(w, volume).id && !rename_entry(w, FS_ROOT_INO, name.text, new_name(w, is_film(name.text)).text))
        laws_events[LAWS_SNAPSHOT_MOVED]++;
}

/* Copies a file to one of the first volumes. That is refused unless both have the same kind. */
static void undelete_file(struct laws *w, const struct fs_snapshot *snapshot, bool as_film)
{
    const uint64_t ino = draw_inode(w, w->model->names[snapshot->id], NULL), rewrites = count_rewrites(w);
    const struct laws_text from = laws_model_path(w->model, snapshot->id, ino);
    const bool crosses = is_film(from.text) != as_film;
    struct laws_text to;
    struct laws_job j;
    if (!snapshot->id || !ino) return;
    snprintf(to.text, sizeof to.text, "/%s/f%u", as_film ? LAWS_VOLUME : LAWS_DOCUMENTS, w->next_number++);
    sim_say(w->cluster, "laws: undeleting %s from tree %u as %s", from.text, snapshot->id, to.text);
    laws_begin_job(w, &j, snapshot);
    if (!j.job.err) backup_undelete(&j.job, absolute(from.text).text, to.text);
    const bool is_unreadable = crosses && j.job.err == -EIO &&
                               (sim_has_lost_data(w->cluster) || laws_reports(w, PROBLEM_DATA_UNREACHABLE, 0, ""));
    const int err = laws_end_job(&j, is_unreadable ? -EIO : 0);
    const bool shares = !crosses && count_rewrites(w) == rewrites && (snapshot->volume || !w->protects_late);
    if (!err) require_copy(w, snapshot->id, from.text, to.text + 1, shares);
    laws_events[LAWS_FILE_UNDELETED] += !err;
    laws_events[LAWS_UNDELETE_CROSSED] += !err && crosses;
}

/* The result has to be a volume of the same kind. */
static void undelete_volume(struct laws *w, uint64_t volume, const struct fs_snapshot *snapshot)
{
    const struct laws_text name = laws_model_volume(w->model, volume), copy = new_name(w, is_film(name.text));
    const uint64_t rewrites = count_rewrites(w);
    struct laws_job j;
    sim_say(w->cluster, "laws: undeleting %s from tree %u as %s", name.text, snapshot->id, copy.text);
    laws_begin_job(w, &j, snapshot);
    if (!j.job.err) backup_undelete(&j.job, absolute(name.text).text, absolute(copy.text).text);
    if (laws_end_job(&j, 0)) return;
    REQUIRE(w, laws_model_find(w->model->volumes, copy.text));
    require_copy(w, snapshot->id, name.text, copy.text, count_rewrites(w) == rewrites);
    laws_events[LAWS_VOLUME_UNDELETED]++;
}

/* ---- runs ---- */

static uint64_t first_volume(const struct laws *w, bool of_films)
{
    return laws_model_find(w->model->volumes, of_films ? LAWS_VOLUME : LAWS_DOCUMENTS);
}

static void schedule_volume(struct laws *w, uint64_t volume)
{
    struct buf schedule = {0};
    kv_schedule_encode(&(struct kv_schedule){.every_s = 60, .keep[KV_SNAPSHOT_EVERY] = 200}, &schedule);
    REQUIRE(w, !laws_call(w, (struct kv_op){.code = KV_VSNAP_SCHEDULE, .ino = volume, .data = buf_slice(&schedule)}));
    buf_free(&schedule);
}

void laws_begin_volumes(struct laws *w)
{
    const struct kv_op create =
        kv_op_volume_create(FS_ROOT_INO, slice_str(LAWS_DOCUMENTS), &(struct fs_volume){0}, 0, 0);
    w->uses_volumes = true;
    REQUIRE(w, laws_call(w, create) == 0);
    schedule_volume(w, first_volume(w, prng_chance(&w->rng, 50) && !w->protects_late));
    if (!w->is_random || prng_chance(&w->rng, w->protects_late ? 70 : 40)) laws_add_standby(w);
}

static void delete_snapshot(struct laws *w, const struct fs_snapshot *drawn)
{
    struct fs_snapshot s;
    struct laws_text name;
    if (!fs_snapshot_get(&w->model->store->fs, drawn->id, &s)) return;
    snprintf(name.text, sizeof name.text, "%.*s", (int)s.name.n, s.name.p);
    laws_call(w, (struct kv_op){.code = KV_VSNAP_DELETE, .ino = s.volume, .name = slice_str(name.text)});
}

/* Once a change has succeeded, none of those that have timed out can take effect. */
void laws_use_volumes(struct laws *w)
{
    if (laws_call(w, (struct kv_op){.code = KV_SNAPSHOT_HOLD, .flags = KV_HOLD_END})) return;
    if (w->protects_late && (!laws_films_have_parity(w) || prng_chance(&w->rng, 25))) return laws_change_protection(w);
    const uint64_t volume = draw_inode(w, w->model->volumes, NULL), what = prng_below(&w->rng, 100);
    const bool is_clone = volume != first_volume(w, true) && volume != first_volume(w, false);
    const struct fs_snapshot own = draw_snapshot(w, volume), any = draw_snapshot(w, 0);
    if (what < 45 && is_clone) {
        if (what < 15) return rename_volume(w, volume);
        if (what < 35 || !own.id) return try_limit(w, volume);
        roll_back(w, volume, &own, -EDQUOT);
    } else if (what < 45 && omap_count(w->model->volumes) < VOLUMES_MAX) {
        if (own.id && what < 8) return undelete_volume(w, volume, &own);
        clone_volume(w, volume, own.id && what % 2 ? &own : NULL, what % 3 ? 0 : 1 + prng_below(&w->rng, 40));
    } else if (what < 60) {
        if (take_snapshot(w, volume).id) change_volume(w, volume);
    } else if (what < 75) {
        undelete_file(w, &any, what % 2);
    } else if (what < 82) {
        delete_snapshot(w, &own);
    } else if (w->standby && !laws_take_snapshot(w) && take_snapshot(w, volume).id) {
        laws_feed_standby(w);
    }
}

void laws_finish_volumes(struct laws *w)
{
    for (unsigned i = 0; i < 20 && w->protects_late && !laws_films_have_parity(w); i++) laws_change_protection(w);
    if (w->standby && !laws_take_snapshot(w) && take_snapshot(w, first_volume(w, true)).id) laws_check_standby(w);
}

/* ---- stories ---- */

/* Without faults, each action has to succeed. */
static void copies_of_volumes_keep_their_kind(uint64_t seed)
{
    const struct kv_parity parity = {.on = true, .columns = 2, .volume_parities = 1};
    struct laws *w = story_begin(seed, "000", 3, 0);
    memset(laws_events, 0, sizeof laws_events);
    REQUIRE(w, laws_create_volume(w, 60) == 0 && laws_call(w, kv_op_parity_scope(parity)) == 0);
    laws_begin_volumes(w);
    story_write(w, 32 * FILE_BYTES);
    for (unsigned of_films = 0; of_films < 2; of_films++) {
        const uint64_t volume = first_volume(w, of_films);
        const struct fs_snapshot before = take_snapshot(w, volume);
        REQUIRE(w, change_volume(w, volume) == 0);
        const uint64_t clone = clone_volume(w, volume, of_films ? &before : NULL, 24);
        rename_volume(w, clone);
        try_limit(w, clone);
        undelete_file(w, &before, true);
        undelete_file(w, &before, false);
        undelete_volume(w, volume, &before);
        REQUIRE(w, laws_take_snapshot(w) == 0);
        laws_feed_standby(w);
    }
    laws_finish_volumes(w);
    laws_check_documents(w);
    laws_read_everything(w);
    REQUIRE(w, laws_has_coded_data(w));
    for (unsigned i = 0; i < LAWS_SOUND_EVENTS; i++)
        if (!laws_events[i]) sim_fail(w->cluster, "the story has no %s", laws_event_names[i]);
    laws_free(w);
}

/* Scheduled snapshots of the cluster retain the deleted files, and those of the volume retain its half of them. */
static void scheduled_snapshots_of_a_volume_outlast_full_disks(uint64_t seed)
{
    struct laws *w = story_begin(seed, "000", 3, 0);
    laws_each_machine(m, w)
    {
        if (!m->member) continue;
        sim_disk_occupy(m->server->disk, 0);
        sim_disk_capacity(m->server->disk, 80 * LAWS_SEGMENT);
        m->small = w->may_be_full = true;
    }
    REQUIRE(w, laws_create_volume(w, 50) == 0);
    story_write(w, 32 * FILE_BYTES);
    schedule_volume(w, first_volume(w, true));
    laws_schedule_snapshots(w);
    laws_sleep(w, 12000);
    REQUIRE(w, w->model->volume_snapshots > 0);
    while (w->nfiles) REQUIRE(w, laws_delete(w, w->files) == 0);
    for (unsigned refusals = 0; refusals < 3;) {
        const int err = laws_write(w, FILE_BYTES);
        REQUIRE(w, !err || err == -ENOSPC);
        refusals = err ? refusals + 1 : 0;
        laws_sleep(w, err ? LAWS_NOTICE_MS : 50);
    }
    REQUIRE(w, laws_expired_snapshots(w) > 0);
    laws_read_everything(w);
    laws_free(w);
}

static void undelete_of_films_reports_a_full_cluster(uint64_t seed)
{
    const struct kv_op probe = {.code = KV_VOLUME_CREATE, .ino = FS_ROOT_INO};
    struct laws *w = story_begin(seed, "000", 3, 0);
    struct laws_job j;
    REQUIRE(w, laws_create_volume(w, 100) == 0);
    story_write(w, FILE_BYTES);
    const struct fs_snapshot before = take_snapshot(w, first_volume(w, true));
    w->may_be_full = true;
    for (unsigned id = 1; id <= 3; id++) story_leave_free(w, id, 0);
    for (unsigned writes = 0; laws_call(w, probe) != -ENOSPC; writes++) {
        REQUIRE(w, writes < 500);
        laws_write(w, 2 * KIB);
    }
    laws_begin_job(w, &j, &before);
    if (!j.job.err) backup_undelete(&j.job, "/" LAWS_VOLUME, "/" LAWS_VOLUME "2");
    REQUIRE(w, laws_end_job(&j, -ENOSPC) == -ENOSPC);
    laws_free(w);
}

const struct story clone_stories[] = {
    {STORY(copies_of_volumes_keep_their_kind)},
    {STORY(scheduled_snapshots_of_a_volume_outlast_full_disks)},
    {STORY(undelete_of_films_reports_a_full_cluster)},
    {0},
};
