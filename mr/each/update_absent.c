/* update_absent.c - see update_absent.h. */
#include "mr/each/update_absent.h"

#include <stdlib.h>
#include <time.h>

#include "mr/each/each.h"
#include "mr/job/name_map.h"
#include "mr/each/naming.h"
#include "mr/job/warning.h"
#include "mr/each/series.h"
#include "mr/each/update_files.h"
#include "mr/util.h"

#define SAMPLE_FILES 32U

/* The entries that share an origin. */
struct group {
    size_t entries_n, found_n, unchanged_n;
    struct mr_origin now;     /* of those that were found, and preferably unchanged */
    size_t sampled_n, same_n; /* of the found ones; their bytes were compared unless they are unchanged */
    const char *root;         /* NULL: not recorded */
    const char *successor;    /* the root that continues their series; may be NULL */
    bool is_superseded;       /* It holds a later version of the same files, so the old root no longer counts. */
};

struct inquiry {
    struct run *run;
    const struct omap *selected;
    struct mr_origins *origins;
    struct buf *records;
    char **roots;
    struct omap *by_origin; /* positions in `groups` */
    struct group *groups;
    size_t groups_n;
    struct buf absent;     /* their names, each with a NUL */
    struct slice adopted;  /* the results that remain of a plain job */
    bool has_adopted_file; /* The output still has one of them that is not a directory. */
    struct omap *gone;     /* the names of its inputs that have been deleted */
    struct omap *occupied; /* naming.h: the directories that hold a file of the input; NULL until it is needed */
};

/* ---- looking at the input ---- */

struct sighting {
    enum { PRESENT, ABSENT, UNREACHABLE } state;
    struct slice directory; /* of an absent name: its longest start that exists */
    struct stat st;         /* of the file, or else of that directory */
};

/* A file that cannot be reached, as below a dangling link, is not absent. */
static struct sighting look_up(const char *root, const char *name)
{
    char *path = str_printf("%s/%s", root, name), *start = path + strlen(root) + 1;
    struct sighting t = {.state = UNREACHABLE};
    int rc = lstat(path, &t.st) < 0 ? -errno : 0;
    if (rc == 0 && !S_ISDIR(t.st.st_mode)) t.state = PRESENT;
    bool climbs = t.state != PRESENT && (rc == 0 || rc == -ENOENT || rc == -ENOTDIR);
    while (climbs && *start) {
        t.directory = slice_of(name, mr__parent(start).n);
        start[t.directory.n ? t.directory.n - 1 : 0] = 0;
        rc = lstat(path, &t.st) < 0 ? -errno : 0;
        if (rc == 0 && S_ISLNK(t.st.st_mode) && stat(path, &t.st) < 0) break;
        if (rc == 0 && S_ISDIR(t.st.st_mode)) t.state = ABSENT;
        climbs = t.state != ABSENT && (rc == 0 || rc == -ENOENT || rc == -ENOTDIR);
    }
    free(path);
    return t;
}

static struct group *group_of(struct inquiry *q, struct slice origin)
{
    uint64_t at = q->groups_n;
    struct mr_origin then;
    bool is_known = mr__origin_get(origin, &then);
    if (is_known && then.left_in) origin.n -= sizeof(uint32_t) + strlen(then.left_in) + 1;
    if (mr__name_get(q->by_origin, origin, &at)) return &q->groups[at];
    if ((at & (at + 1)) == 0) q->groups = xrealloc(q->groups, 2 * (at + 1) * sizeof *q->groups);
    check(q->groups);
    q->groups[q->groups_n++] = (struct group){.root = is_known ? then.root : NULL};
    mr__name_put(q->by_origin, origin, at);
    return &q->groups[at];
}

static void move_entry(struct inquiry *q, struct mr_manifest_entry e, const struct mr_origin *now)
{
    SCOPED_BUF origin = {0};
    mr__origin_put(&origin, now);
    bool moved = !slice_eq(e.origin, buf_slice(&origin));
    e.origin = buf_slice(&origin);
    if (moved) mr__manifest_put(q->records, &e);
}

static void note_found(struct group *g, bool is_unchanged, struct mr_origin now)
{
    if (is_unchanged || !g->unchanged_n) g->now = now;
    g->found_n++;
    g->unchanged_n += is_unchanged;
}

/* An export gives all files a new mtime, and a camera reuses names, so only the bytes tell the two apart. */
static void sample(const struct inquiry *q, struct group *g, const struct mr_manifest_entry *e,
                   const struct input_file *file)
{
    if (g->sampled_n == SAMPLE_FILES || !g->root || mr__plan_has_root(&q->run->plan.roots, g->root)) return;
    SCOPED_TEXT earlier = str_printf("%s/%s", g->root, e->input);
    g->sampled_n++;
    g->same_n += mr__input_version(file) == e->version || (file->size && mr__have_same_bytes(earlier, file->path));
}

static void look_for(struct inquiry *q, const struct mr_manifest_entry *e)
{
    struct group *g = group_of(q, e->origin);
    uint64_t at;
    g->entries_n++;
    if (mr__name_get(q->selected, slice_str(e->input), &at)) {
        const struct input_file *file = &q->run->plan.files[at];
        note_found(g, mr__input_version(file) == e->version, mr__origins_of_input(q->origins, file));
        sample(q, g, e, file);
        return;
    }
    for (size_t i = 0; q->roots[i]; i++) {
        struct sighting t = look_up(q->roots[i], e->input);
        struct input_file file = {.size = (uint64_t)t.st.st_size, .mtime_ns = mr__mtime(&t.st)};
        if (t.state == PRESENT && mr__input_version(&file) == e->version) {
            note_found(g, true, mr__origins_find(q->origins, q->roots[i], mr__parent(e->input)));
            move_entry(q, *e, &g->now);
        }
        if (t.state != ABSENT) return;
    }
    struct mr_origin then;
    if (mr__origin_get(e->origin, &then) && then.left_in) g->entries_n--; /* The group's root never had it. */
    buf_append(&q->absent, e->input, strlen(e->input) + 1);
}

/* ---- results whose disk was not recorded ---- */

static bool is_occupied(struct inquiry *q, struct slice directory)
{
    if (!q->occupied) {
        const struct plan *p = &q->run->plan;
        char **passed = mr__string_vector(buf_slice(&p->passed));
        q->occupied = omap_new();
        for (size_t i = 0; i < p->files_n; i++)
            mr__naming_add_parents(q->occupied, mr__input_result_name(&p->files[i]));
        for (size_t i = 0; passed[i]; i++) mr__naming_add_parents(q->occupied, passed[i]);
        free(passed);
    }
    return mr__name_get(q->occupied, directory, NULL);
}

/* Returns the root that has most of the name's directories, or NULL if there is none in which it can be followed. */
static const char *nearest_root(const struct inquiry *q, const char *name, struct sighting *nearest)
{
    const char *root = NULL;
    for (size_t i = 0; q->roots[i]; i++) {
        struct sighting t = look_up(q->roots[i], name);
        if (t.state == UNREACHABLE) return NULL;
        if (t.state == PRESENT) t.directory = mr__parent(name);
        bool deeper = !root || t.directory.n > nearest->directory.n;
        if (!deeper && (t.directory.n < nearest->directory.n || t.st.st_ctime <= nearest->st.st_ctime)) continue;
        root = q->roots[i];
        *nearest = t;
    }
    return root;
}

/* A deletion changes its directory, but unmounting a disk does not. A time in the future tells nothing. */
static bool has_changed_since(const struct stat *directory, int64_t made_ns)
{
    int64_t changed_ns = directory->st_ctim.tv_sec * (int64_t)NS_PER_S + directory->st_ctim.tv_nsec;
    return changed_ns >= made_ns || made_ns / (int64_t)NS_PER_S > time(NULL);
}

/* Returns false if the directory may be the place of a disk that is not mounted. */
static bool is_in_use(struct inquiry *q, const struct sighting *t, int64_t made_ns)
{
    return is_occupied(q, t->directory) && has_changed_since(&t->st, made_ns);
}

static int64_t time_of_results(struct slice results)
{
    for (struct mr_made made; mr__made_next(&results, &made);)
        if (!made.is_directory) return made.mtime_ns;
    return 0;
}

/* ---- judging ---- */

struct verdict {
    enum { DELETED, UNMOUNTED, FOREIGN, LEFT_BEHIND, DOUBTFUL } kind;
    const char *root; /* of this run, if the input may have come from it */
    struct mr_origin then, now;
};

static const char *find_root(struct inquiry *q, const struct mr_origin *then)
{
    for (size_t i = 0; q->roots[i]; i++)
        if (strcmp(q->roots[i], then->root) == 0) return q->roots[i];
    for (size_t i = 0; then->root_id && q->roots[i]; i++)
        if (mr__origins_find(q->origins, q->roots[i], slice_str("")).root_id == then->root_id) return q->roots[i];
    return NULL;
}

/* The directory below a disk that is not mounted may hold an old copy of its files. */
static bool is_uncovered(const struct mr_origin *then, const struct mr_origin *now)
{
    return strcmp(then->root, now->root) == 0 && strlen(now->mount) < strlen(then->mount) &&
           mr__starts_with(slice_str(then->mount), slice_str(now->mount));
}

/* A folder of each day's new files has other names than the one before it. */
static void find_successor(const struct inquiry *q, struct group *g, struct buf *superseded)
{
    const struct plan *p = &q->run->plan;
    bool overlaps = 2 * g->found_n > min_u64(g->entries_n, p->files_n + p->excluded_n);
    if (!g->root || mr__plan_has_root(&p->roots, g->root)) return;
    for (size_t i = 0; q->roots[i] && !g->successor; i++) {
        enum mr_series series = mr__series_of(g->root, q->roots[i]);
        if (series != MR_SERIES_CERTAIN && !(series && overlaps && strcmp(g->now.root, q->roots[i]) == 0)) continue;
        g->successor = q->roots[i];
        bool are_same = 2 * g->unchanged_n > g->found_n || 2 * g->same_n > g->sampled_n;
        g->is_superseded = series == MR_SERIES_CERTAIN || (are_same && 2 * g->found_n > g->entries_n);
    }
    if (g->is_superseded) buf_append(superseded, g->root, strlen(g->root) + 1);
}

static struct verdict judge(struct inquiry *q, const struct mr_manifest_entry *e)
{
    struct verdict v = {.kind = FOREIGN};
    if (!mr__origin_get(e->origin, &v.then)) {
        if (!e->recipe || e->recipe == q->run->job.update.recipe) v.kind = DOUBTFUL;
        return v;
    }
    const struct group *g = group_of(q, e->origin);
    bool followed = 2 * g->unchanged_n > g->entries_n || (g->is_superseded && g->found_n);
    v.root = g->successor ? g->successor : find_root(q, &v.then);
    if (!v.root && followed) v.root = g->now.root;
    if (!v.root || (g->is_superseded && mr__series_is_live(v.root, e->input))) return v;
    struct sighting t = look_up(v.root, e->input);
    v.now = mr__origins_find(q->origins, v.root, t.directory);
    if ((!g->is_superseded || v.then.left_in) && mr__origin_has(&v.then, e->input)) {
        /* On another filesystem, the file could later vanish with its disk. */
        if (v.now.filesystem && v.now.filesystem == v.then.filesystem) v.kind = LEFT_BEHIND;
        v.now.left_in = v.then.left_in ? v.then.left_in : v.then.root;
        return v;
    }
    if (!v.then.filesystem) {
        v.kind = is_in_use(q, &t, time_of_results(e->results)) ? DELETED : DOUBTFUL;
        return v;
    }
    bool replaced = followed && v.now.filesystem == g->now.filesystem && !is_uncovered(&v.then, &v.now);
    bool same = replaced || v.now.filesystem == v.then.filesystem;
    v.kind = same && v.now.filesystem ? DELETED : UNMOUNTED;
    return v;
}

enum files { NO_FILES, FILES_LOST, FILES_PRESENT };

/* Tells whether the results include files, and whether the output still has any of them. */
static enum files find_files(const struct run *r, struct slice results)
{
    enum files found = NO_FILES;
    for (struct mr_made made; mr__made_next(&results, &made);) {
        if (made.is_directory) continue;
        if (mr__jobdir_inode(r->update->output, made.name) || errno != ENOENT) return FILES_PRESENT;
        found = FILES_LOST;
    }
    return found;
}

static void keep(struct inquiry *q, const struct mr_manifest_entry *e, const struct verdict *v)
{
    struct plan *p = &q->run->plan;
    if (find_files(q->run, e->results) == FILES_LOST || (e->recipe == MR_PLAIN_RECIPE && !q->has_adopted_file))
        mr__manifest_put(q->records, &(struct mr_manifest_entry){.input = e->input});
    else if (v->kind == FOREIGN || v->kind == LEFT_BEHIND)
        p->update.foreign_n++;
    else if (v->kind == UNMOUNTED)
        mr__warn(&p->warnings,
                 "%s does not have the filesystem that was mounted there, so the results of its files stay",
                 v->then.mount);
    else if (q->run->job.update.deletes)
        mr__warn(&p->warnings,
                 "%s is absent, but its results stay, because its disk or --input was not recorded; if it was "
                 "deleted, move them out of the output",
                 e->input);
}

/* ---- --delete ---- */

static void list_removal(struct plan *p, const char *name) { buf_append(&p->update.removals, name, strlen(name) + 1); }

/* Publishing keeps a file that has changed since the job made it. */
static bool is_removable(const struct run *r, const struct mr_made *made)
{
    SCOPED_TEXT path = str_printf("%s/%s", r->update->output, made->name);
    struct stat st;
    return !made->is_directory && lstat(path, &st) == 0 && mr__made_matches(made, &st);
}

/* The results of one input are removed together. */
static void note_deleted(struct run *r, const struct mr_manifest_entry *e)
{
    struct plan *p = &r->plan;
    struct slice rest = e->results;
    size_t listed = p->update.removals.n;
    uint64_t files = 0;
    for (struct mr_made made; r->job.update.deletes && mr__made_next(&rest, &made);) {
        if (!is_removable(r, &made)) continue;
        list_removal(p, made.name);
        files++;
    }
    if (mr__plan_may_delete(&p->update, files))
        buf_append(&p->deleted, e->input, strlen(e->input) + 1);
    else
        p->update.removals.n = listed;
}

/* An entry without an origin may have come from any root. */
static int check_input(struct run *r, const struct mr_manifest_entry *e, const struct verdict *v)
{
    const struct plan *p = &r->plan;
    if (!r->job.update.deletes || v->kind == FOREIGN || v->kind == LEFT_BEHIND || !p->empty_roots.n) return 0;
    const char *root = e->origin.n ? v->root : NULL;
    if (root && !mr__plan_has_root(&p->empty_roots, root)) return 0;
    mr__plan_explain_lack(p, root ? root : p->empty_input, r->update->output, &r->why);
    buf_printf(&r->why, ", or run without --delete");
    return -ENOENT;
}

static int judge_entries(struct inquiry *q)
{
    char **absent = mr__string_vector(buf_slice(&q->absent));
    int rc = 0;
    for (size_t i = 0; absent[i] && rc == 0; i++) {
        struct mr_manifest_entry e;
        mr__manifest_find(q->run->update->manifest, absent[i], &e);
        struct verdict v = judge(q, &e);
        rc = check_input(q->run, &e, &v);
        if (v.kind == DELETED) {
            move_entry(q, e, &v.now); /* The evidence then outlasts a run that does not delete. */
            if (e.recipe == MR_PLAIN_RECIPE && q->adopted.n)
                mr__name_put(q->gone, slice_str(e.input), 0); /* Its entry is needed until those results are gone. */
            else
                note_deleted(q->run, &e);
        } else {
            if (v.kind == LEFT_BEHIND) move_entry(q, e, &v.now); /* It follows the others from root to root. */
            keep(q, &e, &v);
        }
    }
    free(absent);
    return rc;
}

/* ---- the results of a plain job ---- */

/* The inputs that may have made them, as sets of naming.h. */
struct makers {
    struct omap *gone, *waiting; /* deleted, and neither deleted nor converted again */
    struct omap *converted;      /* by an update */
    struct omap *added;          /* new since then; their results may replace old ones */
    bool follows_naming;         /* An input that is not gone has a result that is named after it. */
};

static struct makers find_makers(const struct inquiry *q)
{
    const struct run *r = q->run;
    struct makers m = {.gone = omap_new(), .waiting = omap_new(), .converted = omap_new(), .added = omap_new()};
    struct mr_manifest_entry e;
    struct mr_made made;
    for (size_t cursor = 0; mr__manifest_next(r->update->manifest, &cursor, &e);) {
        if (!*e.input) continue;
        if (e.recipe <= MR_PLAIN_RECIPE)
            mr__naming_add_input(mr__name_get(q->gone, slice_str(e.input), NULL) ? m.gone : m.waiting, e.input);
        else
            mr__naming_add_input(m.converted, e.input);
        while (mr__made_next(&e.results, &made)) m.follows_naming |= mr__naming_is_after(made.name, e.input);
    }
    for (struct slice rest = q->adopted; mr__made_next(&rest, &made);)
        m.follows_naming |= !made.is_directory && mr__naming_covers(m.waiting, made.name);
    for (size_t i = 0; i < r->plan.files_n; i++) {
        const char *name = mr__input_result_name(&r->plan.files[i]);
        if (!mr__manifest_find(r->update->manifest, name, &e)) mr__naming_add_input(m.added, name);
    }
    return m;
}

static bool is_obsolete(const struct makers *m, const char *result)
{
    if (mr__naming_covers(m->waiting, result) || mr__naming_covers(m->added, result)) return false;
    return !omap_count(m->waiting) || (m->follows_naming && mr__naming_covers(m->gone, result));
}

/* Publishing removes exactly the results that are chosen here. */
static void judge_adopted(struct inquiry *q)
{
    struct plan *p = &q->run->plan;
    struct makers m = find_makers(q);
    struct slice rest = q->adopted;
    for (struct mr_made made; mr__made_next(&rest, &made);) {
        struct sighting t = {0};
        if (!is_obsolete(&m, made.name) || !is_removable(q->run, &made)) continue;
        bool superseded = mr__naming_covers(m.converted, made.name);
        if (!nearest_root(q, made.name, &t) || !is_in_use(q, &t, superseded ? 0 : made.mtime_ns)) continue;
        if (!mr__plan_may_delete(&p->update, 1)) continue;
        list_removal(p, made.name);
        buf_append(&p->update.inherited, made.name, strlen(made.name) + 1);
        put_bytes(&p->update.obsolete, made.encoded);
    }
    omap_free(m.gone);
    omap_free(m.waiting);
    omap_free(m.converted);
    omap_free(m.added);
}

int mr__update_judge_absent(struct run *r, const struct omap *selected, struct mr_origins *origins, struct buf *records,
                            struct buf *superseded)
{
    struct inquiry q = {.run = r,
                        .selected = selected,
                        .origins = origins,
                        .records = records,
                        .roots = mr__string_vector(buf_slice(&r->plan.roots)),
                        .by_origin = omap_new(),
                        .gone = omap_new()};
    struct mr_manifest_entry e, plain = {0};
    if (mr__manifest_find(r->update->manifest, "", &plain)) q.adopted = plain.results;
    q.has_adopted_file = find_files(r, q.adopted) == FILES_PRESENT;
    r->plan.update.deletions_left = r->settings->max_delete;
    for (size_t cursor = 0; mr__manifest_next(r->update->manifest, &cursor, &e);)
        if (*e.input) look_for(&q, &e);
    for (size_t i = 0; i < q.groups_n; i++) find_successor(&q, &q.groups[i], superseded);
    int rc = judge_entries(&q);
    if (rc == 0 && r->job.update.deletes && !r->plan.empty_roots.n && plain.origin.n) judge_adopted(&q);
    omap_free(q.occupied);
    omap_free(q.gone);
    omap_free(q.by_origin);
    buf_free(&q.absent);
    free(q.groups);
    free(q.roots);
    return rc;
}
