/* at_risk.c - see at_risk.h. */
#include "cluster/at_risk.h"

#include <jansson.h>

#include "cluster/words.h"
#include "util/text.h"

/* ---- asking ---- */

static int ask_remaining(struct cli_client *client, const uint64_t *removed, unsigned count, uint64_t timeout_ms,
                         struct band_members *out)
{
    const struct kv_op op = kv_op_copies_status();
    struct kv_copies_status status;
    struct kv_reply reply;
    struct buf data = {0};
    int err = cli_call(client, &op, timeout_ms, &reply, &data);
    if (!err) err = kv_copies_status_decode(buf_slice(&data), &status);
    buf_free(&data);
    for (uint32_t i = 0; !err && i < status.nmembers; i++) band_add(out, status.members[i].id);
    for (unsigned i = 0; i < count; i++) band_remove(out, removed[i]);
    return err;
}

static int ask_pages(struct cli_client *client, const struct band_members *remaining, uint64_t timeout_ms,
                     struct buf *records)
{
    struct buf position = {0};
    int err;
    do {
        const struct kv_op op = kv_op_at_risk(remaining, buf_slice(&position));
        struct kv_reply reply;
        struct buf page = {0};
        err = cli_call(client, &op, timeout_ms, &reply, &page);
        struct reader in = reader_of(buf_slice(&page));
        buf_clear(&position);
        put_bytes(&position, get_slice16(&in));
        if (!err && in.bad) err = QE_FRAME;
        if (!err) put_bytes(records, get_bytes(&in, reader_left(&in)));
        buf_free(&page);
    } while (!err && position.n);
    buf_free(&position);
    return err;
}

int at_risk_find(const struct cluster *cluster, const uint64_t *removed, unsigned count, uint64_t timeout_ms,
                 struct at_risk *out)
{
    struct cli_client client;
    struct band_members remaining = {0};
    *out = (struct at_risk){0};
    cli_client_open(&client, cluster, "at-risk");
    int err = ask_remaining(&client, removed, count, timeout_ms, &remaining);
    if (!err) err = ask_pages(&client, &remaining, timeout_ms, &out->records);
    cli_client_close(&client);
    if (err == 0 || err == -EOPNOTSUPP) return EXIT_OK; /* Before 0.4.0, every member has everything. */
    return fail(err == -ETIMEDOUT ? EXIT_UNREACHABLE : EXIT_FAILED, "cannot list the files that would be lost: %s",
                err == -ETIMEDOUT ? NO_ANSWER_TEXT : err_text(err));
}

/* ---- showing ---- */

bool at_risk_any(const struct at_risk *list) { return list->records.n > 0; }

static void add_record(json_t *files, json_t *snapshots, const struct kv_at_risk *record, bool repeats)
{
    struct buf name = {0};
    text_escape(&name, record->name, "");
    put_u8(&name, 0);
    if (record->is_snapshot) {
        json_object_set_new(snapshots, (const char *)name.p, json_null());
    } else if (repeats) {
        json_t *bytes = json_object_get(json_array_get(files, json_array_size(files) - 1), "bytes");
        json_integer_set(bytes, json_integer_value(bytes) + (json_int_t)record->bytes);
    } else {
        json_array_append_new(files, json_pack("{sssI}", "path", (char *)name.p, "bytes", (json_int_t)record->bytes));
    }
    buf_free(&name);
}

json_t *at_risk_json(const struct at_risk *list)
{
    json_t *files = json_array(), *snapshots = json_array(), *names = json_object();
    struct kv_at_risk record;
    uint64_t previous = 0;
    for (struct reader in = reader_of(buf_slice(&list->records)); kv_at_risk_next(&in, &record); previous = record.id)
        add_record(files, names, &record, record.id == previous);
    for (void *at = json_object_iter(names); at; at = json_object_iter_next(names, at))
        json_array_append_new(snapshots, json_string(json_object_iter_key(at)));
    json_decref(names);
    return json_pack("{soso}", "files", files, "snapshots", snapshots);
}

void at_risk_print(FILE *to, const struct at_risk *list)
{
    json_t *all = at_risk_json(list), *files = json_object_get(all, "files");
    json_t *snapshots = json_object_get(all, "snapshots");
    for (size_t i = 0; i < json_array_size(files); i++) {
        const json_t *file = json_array_get(files, i);
        uint64_t bytes = (uint64_t)json_integer_value(json_object_get(file, "bytes"));
        fprintf(to, "  %s (%s)\n", json_string_value(json_object_get(file, "path")), sized(bytes).text);
    }
    for (size_t i = 0; i < json_array_size(snapshots); i++)
        fprintf(to, "  snapshot %s\n", json_string_value(json_array_get(snapshots, i)));
    json_decref(all);
}

void at_risk_free(struct at_risk *list) { buf_free(&list->records); }
