/* restorable.c - see restorable.h. */
#include "admin/recover/restorable.h"

#include <stdlib.h>

#include "admin/backup/undelete/choice.h"
#include "admin/client/volume_snapshots.h"
#include "base/format.h"
#include "kv/path.h"
#include "util/text.h"

enum { COMMAND_BYTES = 16 * KIB };

struct restorable_file {
    char *path;
    char *former; /* its path in the snapshot, or NULL if that is the same */
    char *volume; /* whose snapshot it is, or NULL */
    uint64_t ino;
    size_t history;    /* a position in search.histories */
    uint32_t snapshot; /* 0: no intact version has been found */
};

/* ---- searching ---- */

/* The snapshots that can have the paths in one volume, or those in none. */
struct history {
    struct volume_snapshots own;
    struct buf all; /* struct fs_snapshot, oldest first */
};

struct search {
    struct backup_cmd *cmd;
    const struct fs_snapshot *snapshots, *current;
    size_t count;
    const struct history *history; /* of the files that are being searched for */
    struct restorable *list;
    struct buf files;
    struct buf histories;  /* pointers to struct history */
    struct omap *versions; /* from an inode number to a pointer to a snapshot and an intact version's path there */
    struct omap *moved;    /* the inodes without a version that have another path in `current` */
};

static struct slice key_of(const uint64_t *number) { return slice_of(number, sizeof *number); }

static struct history *history_at(const struct search *s, size_t position)
{
    return position < s->histories.n / sizeof(void *) ? ((struct history **)s->histories.p)[position] : NULL;
}

/* Returns whether only its path in .snapshots names the snapshot, because another one has the same name. */
static bool needs_path(const struct history *history, const struct fs_snapshot *snapshot)
{
    const struct fs_snapshot *all = (const struct fs_snapshot *)history->all.p;
    for (size_t i = 0; i < history->all.n / sizeof *all; i++)
        if (all[i].id != snapshot->id && slice_eq(all[i].name, snapshot->name))
            return !snapshot->volume || !kv_snapshots_are_twins(snapshot, &all[i]);
    return false;
}

static void set_snapshot(struct search *s, struct restorable_file *file, const struct fs_snapshot *snapshot)
{
    struct buf name = {0};
    const struct slice volume = history_at(s, file->history)->own.history.key;
    if (snapshot->volume) file->volume = str_printf("%.*s", (int)volume.n, (const char *)volume.p);
    file->snapshot = snapshot->id;
    if (needs_path(history_at(s, file->history), snapshot))
        buf_printf(&name, "%s%s/" KV_SNAPSHOTS_NAME "/", file->volume ? "/" : "", file->volume ? file->volume : "");
    put_bytes(&name, snapshot->name);
    omap_put(s->list->by_path, key_of(&(uint64_t){hash64(0, file->path, strlen(file->path))}), buf_slice(&name));
    buf_free(&name);
}

static void note_version(struct search *s, uint64_t ino, const struct fs_snapshot *snapshot, const char *path)
{
    struct buf row = {0};
    buf_append(&row, (const void *)&snapshot, sizeof(void *));
    buf_append(&row, path, strlen(path) + 1);
    if (row.n <= OMAP_VALUE_MAX) omap_put(s->versions, key_of(&ino), buf_slice(&row));
    buf_free(&row);
}

static int oldest_first(const void *left, const void *right)
{
    const struct fs_snapshot *a = left, *b = right;
    return (a->id > b->id) - (a->id < b->id);
}

static size_t history_of(struct search *s, struct slice key)
{
    struct volume_snapshots own = {0};
    size_t position = 0;
    if (!backup_list_volume_snapshots(s->cmd, key, &own.reply) && own.reply.n) volume_snapshots_decode(&own);
    if (own.history.count == 0) own.history = (struct kv_volume_history){0};
    while (history_at(s, position) && history_at(s, position)->own.history.volume != own.history.volume) position++;
    if (history_at(s, position)) {
        volume_snapshots_free(&own);
        return position;
    }
    struct history *history = xcalloc(1, sizeof *history);
    history->own = own;
    for (size_t i = 0; i < s->count; i++) buf_append(&history->all, &s->snapshots[i], sizeof *s->snapshots);
    for (size_t i = 0; i < own.history.count; i++) buf_append(&history->all, &own.all[i], sizeof *own.all);
    if (history->all.n) qsort(history->all.p, s->count + own.history.count, sizeof *own.all, oldest_first);
    buf_append(&s->histories, (const void *)&history, sizeof(void *));
    return position;
}

static void search_path(void *search, const struct kv_at_risk *record)
{
    struct search *s = search;
    struct backup_version version = {0};
    struct fs_attr now;
    if (record->is_snapshot || record->name.n > FS_KEY_MAX || s->cmd->err) return;
    char *path = str_printf("%.*s", (int)record->name.n, (const char *)record->name.p);
    backup_find(s->cmd, s->cmd->snapshot, path, &now, NULL);
    struct restorable_file file = {.path = path, .ino = now.ino, .history = history_of(s, record->name)};
    s->history = history_at(s, file.history);
    const struct buf *all = &s->history->all;
    struct backup_cluster_history h =
        backup_cluster_history(s->cmd, (const struct fs_snapshot *)all->p, all->n / sizeof(struct fs_snapshot), path);
    bool is_found = now.ino && backup_find_readable(&h.history, false, &(struct backup_check){0}, &version) == 0;
    const struct fs_snapshot *snapshot = is_found ? backup_snapshot_of(&h, version.age) : NULL;
    /* After a rotation of names, the path has another file in the snapshot. */
    if (snapshot && (version.attr.ino == now.ino || !backup_has_moved(s->cmd, snapshot, now.ino, path))) {
        set_snapshot(s, &file, snapshot);
        note_version(s, now.ino, snapshot, path);
    }
    buf_append(&s->files, &file, sizeof file);
}

static void try_former_path(void *search, uint64_t ino, const char *former)
{
    struct search *s = search;
    struct backup_check check = {0};
    omap_del(s->moved, key_of(&ino));
    if (!backup_find_unreadable(s->cmd, s->current, former, &check) && !check.unreadable)
        note_version(s, ino, s->current, former);
}

static void search_renamed(struct search *s, size_t history, const struct fs_snapshot *snapshot)
{
    s->history = history_at(s, history);
    const struct slice volume_key = snapshot->volume ? s->history->own.history.key : slice_str("");
    s->current = snapshot;
    s->moved = omap_new();
    for (size_t i = 0; i < s->list->count && !s->cmd->err; i++) {
        const struct restorable_file *file = &s->list->files[i];
        if (!file->ino || file->history != history || omap_get(s->versions, key_of(&file->ino), &(struct slice){0}))
            continue;
        if (backup_has_moved(s->cmd, snapshot, file->ino, file->path))
            omap_put(s->moved, key_of(&file->ino), slice_str(""));
    }
    if (omap_count(s->moved)) backup_find_names(s->cmd, snapshot, volume_key, s->moved, try_former_path, s);
    omap_free(s->moved);
}

/* The names of an inode that the snapshot has precede those that it lacks. */
static int by_snapshot(const void *left, const void *right)
{
    const struct restorable_file *a = left, *b = right;
    if (a->snapshot != b->snapshot) return a->snapshot < b->snapshot ? -1 : 1;
    if (a->ino != b->ino) return a->ino < b->ino ? -1 : 1;
    return !a->former != !b->former ? !b->former - !a->former : strcmp(a->path, b->path);
}

/* A name without a version gets that of its inode, or leaves the list. */
static void conclude(struct search *s)
{
    size_t kept = 0;
    for (size_t i = 0; i < s->list->count; i++) {
        struct slice row;
        struct restorable_file file = s->list->files[i];
        if (!file.snapshot && omap_get(s->versions, key_of(&file.ino), &row)) {
            const struct fs_snapshot *snapshot;
            memcpy((void *)&snapshot, row.p, sizeof(void *));
            set_snapshot(s, &file, snapshot);
            file.former = str_printf("%s", (const char *)row.p + sizeof(void *));
        }
        if (file.snapshot)
            s->list->files[kept++] = file;
        else
            free(file.path);
    }
    s->list->count = kept;
    if (kept) qsort(s->list->files, kept, sizeof *s->list->files, by_snapshot);
}

void restorable_find(struct backup_cmd *cmd, const struct fs_snapshot *snapshots, size_t count,
                     const struct at_risk *damaged, struct restorable *out)
{
    *out = (struct restorable){.by_path = omap_new()};
    struct search s = {.cmd = cmd, .snapshots = snapshots, .count = count, .list = out, .versions = omap_new()};
    at_risk_each(damaged, search_path, &s);
    out->files = (struct restorable_file *)s.files.p;
    out->count = s.files.n / sizeof *out->files;
    for (size_t h = 0; history_at(&s, h); h++) {
        const struct fs_snapshot *all = (const struct fs_snapshot *)history_at(&s, h)->all.p;
        for (size_t i = history_at(&s, h)->all.n / sizeof *all; i-- > 0;) search_renamed(&s, h, &all[i]);
    }
    conclude(&s);
    for (size_t h = 0; history_at(&s, h); h++) {
        volume_snapshots_free(&history_at(&s, h)->own);
        buf_free(&history_at(&s, h)->all);
        free(history_at(&s, h));
    }
    buf_free(&s.histories);
    omap_free(s.versions);
    out->incomplete = cmd->err != 0;
    if (cmd->err) fail(EXIT_FAILED, "not all snapshots were searched for intact versions: %s", cmd->message);
}

struct slice restorable_snapshot(const struct restorable *list, struct slice path)
{
    struct slice name;
    uint64_t hash = hash64(0, path.p, path.n);
    return list->count && omap_get(list->by_path, key_of(&hash), &name) ? name : slice_str("");
}

void restorable_free(struct restorable *list)
{
    for (size_t i = 0; i < list->count; i++) {
        free(list->files[i].path);
        free(list->files[i].former);
        free(list->files[i].volume);
    }
    free(list->files);
    omap_free(list->by_path);
}

/* ---- printing ---- */

void restorable_print(FILE *to, const struct restorable *list)
{
    fputs("\nThe newest snapshots with an intact version of these files are:\n", to);
    for (const struct restorable_file *file = list->files; file < list->files + list->count; file++) {
        struct buf line = {0};
        text_escape(&line, slice_str(file->path), "");
        buf_printf(&line, ": ");
        text_escape(&line, restorable_snapshot(list, slice_str(file->path)), "");
        if (file->volume) {
            buf_printf(&line, " of the volume /");
            text_escape(&line, slice_str(file->volume), "");
        }
        if (file->former) {
            buf_printf(&line, ", as /");
            text_escape(&line, slice_str(file->former), "");
        }
        fprintf(to, "  /%.*s\n", (int)line.n, (const char *)line.p);
        buf_free(&line);
    }
}

static void put_path(struct buf *out, const char *lead, const char *path)
{
    char *absolute = str_printf("/%s", path);
    put_bytes(out, slice_str(lead));
    text_shell_inline(out, absolute);
    free(absolute);
}

static void put_undelete(struct buf *out, const struct restorable *list, const struct restorable_file *file)
{
    struct slice snapshot = restorable_snapshot(list, slice_str(file->path));
    char *name = str_printf("%.*s", (int)snapshot.n, (const char *)snapshot.p);
    buf_printf(out, "\n  quorumfs undelete%s --from ", file->former ? "" : " --replace");
    text_shell_inline(out, name);
    free(name);
}

static void put_in_mount(struct buf *out, const char *command, const char *from, const char *to)
{
    if (!out->n) buf_printf(out, "\nSet MOUNT to a mount of the whole cluster, and give them their present names:");
    buf_printf(out, "\n  %s", command);
    put_path(out, " \"${MOUNT:?}\"", from);
    put_path(out, " \"$MOUNT\"", to);
}

/* --replace cannot take a version from another path. The file's own name may be too long for a suffix. */
static void put_copy(struct buf *copies, struct buf *names, const struct restorable *list,
                     const struct restorable_file *file)
{
    const char *slash = strrchr(file->path, '/');
    char *copy = str_printf("%.*sintact-%" PRIu64, slash ? (int)(slash + 1 - file->path) : 0, file->path, file->ino);
    put_undelete(copies, list, file);
    put_path(copies, " ", file->former);
    put_path(copies, " --to ", copy);
    put_in_mount(names, "mv", copy, file->path);
    free(copy);
}

/* Every line begins with its newline. */
static void print_lines(FILE *to, struct buf *lines)
{
    if (lines->n) fprintf(to, "%.*s\n", (int)lines->n - 1, (const char *)lines->p + 1);
    buf_free(lines);
}

/* Each --replace takes a snapshot, so it gets many files. It keeps hard links only among its own operands. */
void restorable_print_commands(FILE *to, const struct restorable *list)
{
    struct buf replace = {0}, copies = {0}, names = {0};
    for (const struct restorable_file *file = list->files; file < list->files + list->count; file++) {
        bool same_snapshot = file > list->files && file->snapshot == file[-1].snapshot;
        bool is_link = same_snapshot && file->ino == file[-1].ino;
        if (!same_snapshot || (!is_link && replace.n > COMMAND_BYTES)) print_lines(to, &replace);
        if (!file->former) {
            if (!replace.n) put_undelete(&replace, list, file);
            put_path(&replace, " ", file->path);
        } else if (is_link) {
            put_in_mount(&names, "ln -f", file[-1].path, file->path);
        } else {
            put_copy(&copies, &names, list, file);
        }
    }
    print_lines(to, &replace);
    print_lines(to, &copies);
    print_lines(to, &names);
}
