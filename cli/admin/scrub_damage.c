/* scrub_damage.c - see scrub_damage.h. */
#include "cli/admin/scrub_damage.h"

#include <stdlib.h>

#include "admin/monitor/report.h"
#include "admin/monitor/standby_lag.h"
#include "cli/backup/catalog.h"
#include "kv/path.h"
#include "util/json.h"
#include "util/text.h"

void scrub_damage_search(const struct cluster *cluster, uint64_t timeout_ms, const struct at_risk *list,
                         struct restorable *out)
{
    struct cli_client client;
    struct catalog catalog;
    cli_client_open(&client, cluster, "scrub");
    struct backup_cmd job = {.loop = client.loop, .kv = client.kv, .timeout_ms = timeout_ms};
    *out = (struct restorable){.incomplete = catalog_load(&catalog, &client, timeout_ms, 0) != EXIT_OK};
    if (!out->incomplete) restorable_find(&job, catalog.snapshots, catalog.count, list, out);
    catalog_free(&catalog);
    cli_client_close(&client);
}

static void put_quoted(struct buf *out, struct slice word)
{
    struct buf text = {0};
    put_bytes(&text, word);
    put_u8(&text, 0);
    text_shell_quote(out, (const char *)text.p);
    buf_free(&text);
}

/* The record names the snapshot of a volume as /VOLUME/.snapshots/NAME. */
static void print_deletion(void *count, const struct kv_at_risk *record)
{
    const size_t infix = strlen("/" KV_SNAPSHOTS_NAME "/");
    struct buf words = {0};
    size_t start = record->name.n;
    if (!record->is_snapshot) return;
    ++*(unsigned *)count;
    while (start && record->name.p[start - 1] != '/') start--;
    put_quoted(&words, slice_after(record->name, start));
    if (start > infix) {
        put_bytes(&words, slice_str(" --volume "));
        put_quoted(&words, slice_sub(record->name, 0, start - infix));
    }
    printf("  quorumfs snapshot delete %.*s\n", (int)words.n, (const char *)words.p);
    buf_free(&words);
}

static void find_unlinked(void *found, const struct kv_at_risk *record)
{
    char name[sizeof "(inode 18446744073709551615)"];
    snprintf(name, sizeof name, "(inode %llu)", (unsigned long long)record->id);
    *(bool *)found |= !record->is_snapshot && slice_eq(record->name, slice_str(name));
}

/* No deletion is printed while a snapshot may have the last intact version of a damaged file. */
static void print_steps(const struct at_risk *list, const struct restorable *intact)
{
    unsigned snapshots = 0;
    if (intact->count) restorable_print(stdout, intact);
    printf("\nIf a disk is absent, mount it. If an old disk or data directory still exists, copy the data back with\n"
           "`quorumfs recover --copy-to`. ");
    if (intact->count) {
        printf("Otherwise restore those versions, and delete no snapshot until then:\n");
        restorable_print_commands(stdout, intact);
    } else if (intact->incomplete) {
        printf("Delete no snapshot, because it may have intact versions. Search again:\n");
    } else {
        printf("Otherwise delete these files or replace them from a backup, and then run:\n");
        at_risk_each(list, print_deletion, &snapshots);
    }
    printf("  quorumfs scrub --list-damaged\n");
    if (snapshots)
        printf("A snapshot is deleted with its intact files, so first undelete any deleted ones that you "
               "need.\n");
    printf("Until then, `quorumfs backup --skip-damaged` saves everything else.\n");
}

void scrub_damage_print(const struct at_risk *list, const struct restorable *intact, const struct cluster_facts *f)
{
    bool unlinked = false;
    at_risk_each(list, find_unlinked, &unlinked);
    printf("\nNo member can read some data of:\n");
    at_risk_print(stdout, list);
    if (standby_is_site(f)) {
        printf("\nDelete no snapshots: their other files are intact. This standby fetches the data again from any "
               "snapshot\n"
               "that its source has too. If the source no longer has the data, the damage ends with the last of these\n"
               "snapshots. If `latest` stays damaged, run `quorumfs standby verify --repair`.\n");
        return;
    }
    if (standby_with_copy(f))
        printf("\nThe standby %s may have good copies. First copy the files back from `latest`, or from an older "
               "snapshot,\n"
               "in its mount.\n",
               text_show(slice_str(standby_with_copy(f))).text);
    if (unlinked)
        printf("\nAn inode without a name is a deleted file. It is freed when all programs have closed it, and every\n"
               "disconnected mount has returned or expired.\n");
    print_steps(list, intact);
}

struct listing {
    json_t *array;
    const struct restorable *intact;
};

static void set_name(json_t *object, const char *key, struct slice name)
{
    struct buf text = {0};
    put_bytes(&text, name);
    put_u8(&text, 0);
    json_object_set_new(object, key, report_string((const char *)text.p));
    buf_free(&text);
}

static void add_record(void *listing, const struct kv_at_risk *record)
{
    const struct listing *l = listing;
    json_t *object = json_pack("{ss}", "type", record->is_snapshot ? "snapshot" : "file");
    struct slice snapshot = restorable_snapshot(l->intact, record->name);
    set_name(object, "name", record->name);
    if (!record->is_snapshot) json_set_number(object, "lost_bytes", record->bytes);
    if (!record->is_snapshot && snapshot.n) set_name(object, "intact_snapshot", snapshot);
    json_array_append_new(l->array, object);
}

json_t *scrub_damage_json(const struct at_risk *list, const struct restorable *intact)
{
    struct listing l = {json_array(), intact};
    at_risk_each(list, add_record, &l);
    return l.array;
}
