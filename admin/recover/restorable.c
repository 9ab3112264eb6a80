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
    if (record->is_snapshot || record->name.n > FS_KEY_MAX || s->job->err) return;
    char *path = str_printf("%.*s", (int)record->name.n, (const char *)record->name.p);
    struct backup_cluster_history h = backup_cluster_history(s->job, s->snapshots, s->count, path);
    if (backup_find_readable(&h.history, false, &(struct backup_check){0}, &version) == 0)
        add(s->found, record->name, backup_snapshot_of(&h, version.age));
    free(path);
}

void restorable_find(struct backup_job *job, const struct fs_snapshot *snapshots, size_t count,
                     const struct at_risk *damaged, struct restorable *out)
{
    *out = (struct restorable){.by_path = omap_new(), .by_snapshot = omap_new()};
    at_risk_each(damaged, search_file, &(struct search){job, snapshots, count, out});
    out->incomplete = job->err != 0;
    if (job->err) fail(EXIT_FAILED, "not all snapshots were searched for intact versions: %s", job->message);
}

struct slice restorable_snapshot(const struct restorable *list, struct slice path)
{
    struct slice name;
    uint64_t hash = hash64(0, path.p, path.n);
    return list->count && omap_get(list->by_path, slice_of(&hash, sizeof hash), &name) ? name : slice_str("");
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

void restorable_print_commands(FILE *to, const struct restorable *list)
{
    struct omap_iter it;
    struct buf line = {0};
    struct slice previous = slice_str("");
    for (omap_seek(&it, list->by_snapshot, slice_of("", 1)); it.valid; omap_next(&it)) {
        struct slice snapshot = restorable_snapshot(list, omap_iter_value(&it));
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
    omap_free(list->by_path);
    omap_free(list->by_snapshot);
}
