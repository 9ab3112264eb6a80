/* at_risk.c - see at_risk.h. */
#include "admin/client/at_risk.h"

#include "admin/client/words.h"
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

/* Returns the bytes of the file's further records, and skips them. */
static uint64_t rest_of_file(struct reader *in, uint64_t ino)
{
    struct kv_at_risk next;
    uint64_t bytes = 0;
    for (struct reader ahead = *in; kv_at_risk_next(&ahead, &next) && !next.is_snapshot && next.id == ino; *in = ahead)
        bytes += next.bytes;
    return bytes;
}

void at_risk_print(FILE *to, const struct at_risk *list)
{
    struct omap *snapshots = omap_new(); /* the ids of those that have been printed */
    struct buf name = {0};
    struct kv_at_risk record;
    for (struct reader in = reader_of(buf_slice(&list->records)); kv_at_risk_next(&in, &record); buf_clear(&name)) {
        struct slice id = slice_of(&record.id, sizeof record.id), unused;
        text_escape(&name, record.name, "");
        put_u8(&name, 0);
        if (!record.is_snapshot) {
            fprintf(to, "  %s (%s)\n", (char *)name.p, sized(record.bytes + rest_of_file(&in, record.id)).text);
        } else if (!omap_get(snapshots, id, &unused)) {
            fprintf(to, "  snapshot %s\n", (char *)name.p);
            omap_put(snapshots, id, id);
        }
    }
    buf_free(&name);
    omap_free(snapshots);
}

void at_risk_free(struct at_risk *list) { buf_free(&list->records); }
