/* quota_print.c - see quota_print.h. */
#include "cli/volume/quota_print.h"

#include <jansson.h>
#include <stdlib.h>

#include "cli/kv.h"
#include "cli/names.h"

#define COLUMNS "%8s  %8s  %10s  %10s  %8s  %12s  %s"

static bool has_use(uint64_t account, uint64_t state)
{
    return account < FS_DEFAULT_ACCOUNT || (account > FS_DEFAULT_ACCOUNT && state & KV_QUOTA_ENABLED);
}

/* ---- text ---- */

static struct words size_cell(uint64_t bytes, bool known)
{
    struct words cell = {"-"};
    if (known) size_text(bytes, cell.text);
    return cell;
}

static struct words number_cell(uint64_t value, bool known)
{
    return shown_number((struct status_number){.known = known, .value = value});
}

static void print_row(const struct kv_quota *entry, uint64_t state)
{
    const struct fs_account *a = &entry->account;
    bool known = has_use(a->id, state), is_default = a->id == FS_DEFAULT_ACCOUNT;
    struct buf name = {0};
    printf(COLUMNS " ", size_cell(a->used.bytes, known).text, size_cell(a->limit.bytes, a->limit.bytes).text,
           number_cell(a->used.files, known).text, number_cell(a->limit.files, a->limit.files).text,
           size_cell(entry->retained, !is_default).text, size_cell(a->limit.retained, a->limit.retained).text,
           fs_account_kind_name(a->id));
    name_print(is_default ? slice_str("for users") : name_of_account(a->id, entry->key, &name), 0);
    if (a->limit.given & FS_LIMIT_EXEMPT) fputs("  (no user quotas)", stdout);
    puts(entry->refused ? "  (cannot write: snapshots retain too much)" : "");
    buf_free(&name);
}

void quota_print_table(struct slice entries, uint64_t state)
{
    struct kv_quota entry;
    printf(COLUMNS "\n", "USED", "SIZE", "FILES", "MAX-FILES", "RETAINED", "MAX-RETAINED", "ACCOUNT");
    for (struct reader in = reader_of(entries); kv_quota_next(&in, &entry);) print_row(&entry, state);
    if (state & KV_QUOTA_CONFINED)
        puts("This mount is confined to a volume, so it cannot show users and groups.");
    else if (!(state & KV_QUOTA_ENABLED))
        puts("No user or group has a quota. Their use is counted from the first `quorumfs quota set`.");
    else if (state & KV_QUOTA_COUNTING)
        puts("The existing files are still being counted, so the use may be higher.");
    if (state & KV_QUOTA_SURVEYING) puts("The snapshots are still being examined, so RETAINED may be out of date.");
}

/* ---- JSON ---- */

static json_t *number_json(uint64_t value, bool known) { return known ? json_integer((json_int_t)value) : json_null(); }

static json_t *row_json(const struct kv_quota *entry, uint64_t state)
{
    const struct fs_account *a = &entry->account;
    bool known = has_use(a->id, state), is_default = a->id == FS_DEFAULT_ACCOUNT;
    struct buf name = {0};
    name_of_account(a->id, entry->key, &name);
    json_t *text = json_stringn((const char *)name.p, name.n);
    char *coded = text ? NULL : base64_of(buf_slice(&name));
    json_t *row = json_pack("{ss so}", "kind", fs_account_kind_name(a->id), text ? "name" : "name_base64",
                            text ? text : json_string(coded));
    json_object_set_new(row, "id", number_json(fs_account_number(a->id), !is_default));
    json_object_set_new(row, "bytes", number_json(a->used.bytes, known));
    json_object_set_new(row, "max_bytes", number_json(a->limit.bytes, a->limit.bytes));
    json_object_set_new(row, "files", number_json(a->used.files, known));
    json_object_set_new(row, "max_files", number_json(a->limit.files, a->limit.files));
    json_object_set_new(row, "unlinked_bytes", number_json(a->unlinked.bytes, known));
    json_object_set_new(row, "retained_bytes", number_json(entry->retained, !is_default));
    json_object_set_new(row, "max_retained_bytes", number_json(a->limit.retained, a->limit.retained));
    json_object_set_new(row, "writes_refused", json_boolean(entry->refused));
    if (fs_account_kind(a->id) == FS_ACCOUNT_VOLUME)
        json_object_set_new(row, "user_quotas", json_boolean(!(a->limit.given & FS_LIMIT_EXEMPT)));
    else
        json_object_set_new(row, "own_limits", json_boolean(a->limit.given));
    free(coded);
    buf_free(&name);
    return row;
}

void quota_print_json(struct slice entries, uint64_t state)
{
    struct kv_quota entry;
    json_t *rows = json_array();
    for (struct reader in = reader_of(entries); kv_quota_next(&in, &entry);)
        json_array_append_new(rows, row_json(&entry, state));
    put_json(json_pack("{sb sb so}", "enabled", (state & KV_QUOTA_ENABLED) != 0, "complete",
                       !(state & (KV_QUOTA_COUNTING | KV_QUOTA_SURVEYING)), "accounts", rows),
             JSON_INDENT(2));
}
