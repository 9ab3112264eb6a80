/* restorable.c - see restorable.h. */
#include "admin/recover/restorable.h"

#include <stdlib.h>

#include "admin/backup/choice.h"
#include "base/format.h"
#include "util/text.h"

enum { COMMAND_BYTES = 16 * KIB };

struct search {
    struct backup_job *job;
    const struct fs_snapshot *snapshots;
    size_t count;
    struct restorable *found;
    struct omap *remaining;            /* from the inode numbers of the files without a result to their paths */
    const struct fs_snapshot *current; /* the snapshot that is being searched */
    struct omap *moved;                /* those of `remaining` that have another path there */
};

static void add(struct restorable *list, struct slice path, const struct fs_snapshot *snapshot)
{
    uint8_t key[2 * ORDERED_MAX];
    uint64_t hash = hash64(0, path.p, path.n);
    size_t length = store_ordered(key, snapshot->id);
    length += store_ordered(key + length, list->count++);
    omap_put(list->by_path, slice_of(&hash, sizeof hash), snapshot->name);
    omap_put(list->by_snapshot, slice_of(key, length), path);
}

static void search_file(void *search, const struct kv_at_risk *record)
{
    struct search *s = search;
    struct backup_version version = {0};
    struct fs_attr now;
    if (record->is_snapshot || record->name.n > FS_KEY_MAX || s->job->err) return;
    char *path = str_printf("%.*s", (int)record->name.n, (const char *)record->name.p);
    struct backup_cluster_history h = backup_cluster_history(s->job, s->snapshots, s->count, path);
    bool is_found = backup_find_readable(&h.history, false, &(struct backup_check){0}, &version) == 0;
    bool exists = !s->job->err && backup_find(s->job, NULL, path, &now, NULL) == 0;
    const struct fs_snapshot *snapshot = is_found ? backup_snapshot_of(&h, version.age) : NULL;
    /* After a rotation of names, the path has another file in the snapshot. */
    if (is_found && !(exists && version.attr.ino != now.ino && backup_has_moved(s->job, snapshot, now.ino, path)))
        add(s->found, record->name, snapshot);
    else if (exists)
        omap_put(s->remaining, slice_of(&now.ino, sizeof now.ino), slice_of(path, strlen(path) + 1));
    free(path);
}

static void try_former_path(void *search, uint64_t ino, const char *former)
{
    struct search *s = search;
    struct backup_check check = {0};
    struct slice key = slice_of(&ino, sizeof ino), path;
    omap_del(s->moved, key);
    if (backup_find_unreadable(s->job, s->current, former, &check) || check.unreadable) return;
    if (!omap_get(s->remaining, key, &path)) return;
    path = slice_str((const char *)path.p);
    uint64_t hash = hash64(0, path.p, path.n);
    omap_put(s->found->former, slice_of(&hash, sizeof hash), slice_str(former));
    add(s->found, path, s->current);
    omap_del(s->remaining, key);
}

static void search_renamed(struct search *s, const struct fs_snapshot *snapshot)
{
    struct omap_iter it;
    s->current = snapshot;
    s->moved = omap_new();
    for (omap_seek(&it, s->remaining, slice_of("", 1)); it.valid && !s->job->err; omap_next(&it)) {
        uint64_t ino;
        memcpy(&ino, omap_iter_key(&it).p, sizeof ino);
        if (backup_has_moved(s->job, snapshot, ino, (const char *)omap_iter_value(&it).p))
            omap_put(s->moved, slice_of(&ino, sizeof ino), slice_str(""));
    }
    if (omap_count(s->moved)) backup_find_names(s->job, snapshot, s->moved, try_former_path, s);
    omap_free(s->moved);
}

void restorable_find(struct backup_job *job, const struct fs_snapshot *snapshots, size_t count,
                     const struct at_risk *damaged, struct restorable *out)
{
    *out = (struct restorable){.by_path = omap_new(), .by_snapshot = omap_new(), .former = omap_new()};
    struct search s = {job, snapshots, count, out, .remaining = omap_new()};
    if (count) at_risk_each(damaged, search_file, &s);
    for (size_t i = count; i-- > 0;) search_renamed(&s, &snapshots[i]);
    omap_free(s.remaining);
    out->incomplete = job->err != 0;
    if (job->err) fail(EXIT_FAILED, "not all snapshots were searched for intact versions: %s", job->message);
}

struct slice restorable_snapshot(const struct restorable *list, struct slice path)
{
    struct slice name;
    uint64_t hash = hash64(0, path.p, path.n);
    return list->count && omap_get(list->by_path, slice_of(&hash, sizeof hash), &name) ? name : slice_str("");
}

static bool was_renamed(const struct restorable *list, struct slice path, struct slice *former)
{
    uint64_t hash = hash64(0, path.p, path.n);
    return omap_get(list->former, slice_of(&hash, sizeof hash), former);
}

static void print_line(FILE *to, struct buf *line)
{
    if (line->n) fprintf(to, "  %.*s\n", (int)line->n, (const char *)line->p);
    buf_free(line);
}

void restorable_print(FILE *to, const struct restorable *list)
{
    struct omap_iter it;
    fputs("\nThe newest snapshots with an intact version of these files are:\n", to);
    for (omap_seek(&it, list->by_snapshot, slice_of("", 1)); it.valid; omap_next(&it)) {
        struct buf line = {0};
        put_u8(&line, '/');
        text_escape(&line, omap_iter_value(&it), "");
        buf_printf(&line, ": ");
        text_escape(&line, restorable_snapshot(list, omap_iter_value(&it)), "");
        struct slice former;
        if (was_renamed(list, omap_iter_value(&it), &former)) {
            buf_printf(&line, ", as /");
            text_escape(&line, former, "");
        }
        print_line(to, &line);
    }
}

static void put_word(struct buf *line, const char *prefix, struct slice text)
{
    char *word = str_printf("%s%.*s", prefix, (int)text.n, (const char *)text.p);
    put_u8(line, ' ');
    text_shell_inline(line, word);
    free(word);
}

/* --replace cannot take a version from another path. */
static void print_copy_command(FILE *to, struct slice snapshot, struct slice former, struct slice path)
{
    struct buf line = {0};
    buf_printf(&line, "quorumfs undelete --from");
    put_word(&line, "", snapshot);
    put_word(&line, "/", former);
    buf_printf(&line, " --to");
    put_word(&line, "/", path);
    buf_printf(&line, ".intact  # Then rename it over the damaged file.");
    print_line(to, &line);
}

void restorable_print_commands(FILE *to, const struct restorable *list)
{
    struct omap_iter it;
    struct buf line = {0};
    struct slice previous = slice_str("");
    for (omap_seek(&it, list->by_snapshot, slice_of("", 1)); it.valid; omap_next(&it)) {
        struct slice snapshot = restorable_snapshot(list, omap_iter_value(&it)), former;
        if (was_renamed(list, omap_iter_value(&it), &former)) {
            print_copy_command(to, snapshot, former, omap_iter_value(&it));
            continue;
        }
        if (!slice_eq(snapshot, previous) || line.n > COMMAND_BYTES) {
            print_line(to, &line);
            buf_printf(&line, "quorumfs undelete --replace --from");
            put_word(&line, "", previous = snapshot);
        }
        put_word(&line, "/", omap_iter_value(&it));
    }
    print_line(to, &line);
}

void restorable_free(struct restorable *list)
{
    omap_free(list->former);
    omap_free(list->by_path);
    omap_free(list->by_snapshot);
}
