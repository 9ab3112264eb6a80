/* identify.c - see identify.h. */
#include "daemon/identify.h"

#include <inttypes.h>

#define TIMEOUT_MS 15000

/* The list has lines that begin with the id of a session and end with its name. */
static bool lists_session(struct slice list, uint64_t session, const char *name)
{
    char start[32];
    size_t start_length = (size_t)snprintf(start, sizeof start, "%" PRIx64 " mount ", session);
    size_t name_length = strnlen(name, UINT8_MAX);
    for (const uint8_t *line = list.p, *end; list.n && (end = memchr(line, '\n', list.n)); line = end + 1) {
        size_t length = (size_t)(end - line);
        list.n -= length + 1;
        if (length <= start_length + name_length || memcmp(line, start, start_length) != 0) continue;
        return end[-1 - (ptrdiff_t)name_length] == ' ' && memcmp(end - name_length, name, name_length) == 0;
    }
    return false;
}

/* A confined identity may not list sessions, but the nodes answer its poll only for a session of its own. */
static int find_session(struct cli_client *client, uint64_t session, const char *name)
{
    struct kv_reply reply;
    struct buf list = {0};
    int err = cli_call(client, &(struct kv_op){.code = KV_SESSIONS}, TIMEOUT_MS, &reply, &list);
    if (err >= 0) err = lists_session(buf_slice(&list), session, name) ? 0 : QE_SESSION;
    buf_free(&list);
    if (err != -EACCES) return err;
    kv_client_observe(client->kv, session);
    const struct kv_op poll = kv_op_lock_poll(session, 0, false);
    return cli_call(client, &poll, TIMEOUT_MS, &reply, NULL);
}

int identify_cluster(struct mount_ledger *ledger, const struct cluster *cluster, const char *point)
{
    char name[MOUNT_SESSION_NAME_BYTES];
    struct cli_client client;
    if (ledger->version >= MOUNT_LEDGER_PUBLISHED || !ledger->session) return EXIT_OK;
    mount_session_name(point, name);
    cli_client_open(&client, cluster, "mount");
    client.polling = true;
    int err = find_session(&client, ledger->session, name);
    uint64_t id = kv_client_observe(client.kv, 0);
    cli_client_close(&client);
    if (err == QE_SESSION)
        return fail(EXIT_FAILED, "the cluster has no mount %s, so it may be a new cluster; unmount and mount again",
                    name);
    if (err < 0) return fail(EXIT_FAILED, "no answer from the cluster: %s", err_text(err));
    ledger->client.cluster = id;
    return EXIT_OK;
}
