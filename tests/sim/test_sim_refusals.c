/* test_sim_refusals.c - refusals without a log entry leave gaps in a session's numbers. The changes that wait behind a
 * lease must pass those gaps, also after the leader that knew them has lost the connection. */
#include <stdlib.h>

#include "kv/client/client.h"
#include "tests/sim/cache_rig.h"

enum { PENDING = 1 };
enum interruption { NONE, RECONNECTION, NEW_LEADER };

struct change {
    struct kv_call call;
    int status;
};

static void note_status(struct kv_call *call, const struct kv_reply *reply) { *(int *)call->arg = reply->status; }

static void begin(struct rig *rig, struct change *change, enum kv_code code, const char *key)
{
    const struct kv_op op = {.code = code, .name = slice_str(key), .data = slice_str(code == KV_PUT ? key : "")};
    *change = (struct change){.call = {.op = op, .done = note_status, .arg = &change->status}, .status = PENDING};
    kv_call(rig->kv.client, &change->call);
}

static void refuse_a_put(struct rig *rig)
{
    struct change put;
    const uint64_t last = node_last_index(rig->cluster->servers[sim_leader(rig->cluster)].node);
    begin(rig, &put, KV_PUT, "refused");
    sim_sleep(rig->cluster, 20);
    assert_int_equal(put.status, -ENOSPC);
    assert_int_equal(node_last_index(rig->cluster->servers[sim_leader(rig->cluster)].node), last);
}

static void fill_disks(struct rig *rig)
{
    static const uint8_t zeros[32 * KIB];
    struct kv_op write = {.code = KV_WRITE, .data = {zeros, sizeof zeros}};
    write.ino = rig_make(&rig->kv, FS_ROOT_INO, "filler", 0100000);
    rig_leave_free(rig, 0);
    while (rig_call(&rig->kv, write) == 0) write.off += sizeof zeros;
    sim_sleep(rig->cluster, 2000);
}

static void interrupt(struct rig *rig, enum interruption how, int leader)
{
    if (how == NEW_LEADER) sim_server_end(rig->cluster, (unsigned)leader, SIM_KILLED);
    if (how != RECONNECTION) return;
    kv__link_close(rig->kv.client);
    assert_null(rig->kv.client->conn);
}

/* A refusal follows each deletion, and the last deletion follows the interruption. The leader can commit none of them
 * until then, so they all reach the log before the first one is found to wait for a frozen mount. */
static void delete_between_refusals(enum interruption how)
{
    static const char *const keys[] = {"leased", "second", "third", "last"};
    enum { KEYS = sizeof keys / sizeof *keys };
    struct change deletions[KEYS];
    struct rig rig;
    rig_start(&rig, false, 4ULL * MIB);
    for (unsigned i = 0; i < KEYS; i++) rig_put(&rig.kv, keys[i], "value");
    fill_disks(&rig);
    rig_warm(&rig.b, FS_ROOT_INO, keys[0]);
    rig_pause(&rig.b, true);
    const int leader = sim_leader(rig.cluster);
    uint8_t sides[SIM_SERVERS_MAX] = {0};
    sides[leader] = 1;
    sim_split(rig.cluster, sides);
    for (unsigned i = 0; i < KEYS - 1; i++) {
        begin(&rig, &deletions[i], KV_DELETE, keys[i]);
        sim_sleep(rig.cluster, 20);
        refuse_a_put(&rig);
    }
    interrupt(&rig, how, leader);
    begin(&rig, &deletions[KEYS - 1], KV_DELETE, keys[KEYS - 1]);
    sim_sleep(rig.cluster, 50);
    if (how != NEW_LEADER) sim_join(rig.cluster);
    sim_sleep(rig.cluster, 1500);
    assert_int_equal(sim_leader(rig.cluster) != leader, how == NEW_LEADER);
    for (unsigned i = 0; i < KEYS; i++) assert_int_equal(deletions[i].status, PENDING);

    rig_pause(&rig.b, false);
    for (unsigned ms = 0; ms < 15000 && deletions[0].status == PENDING; ms += 10) sim_sleep(rig.cluster, 10);
    sim_sleep(rig.cluster, 500);
    for (unsigned i = 0; i < KEYS; i++) assert_int_equal(deletions[i].status, 0);
    assert_int_equal(rig_call(&rig.kv, (struct kv_op){.code = KV_GET, .name = slice_str("refused")}), -ENOENT);
    rig_stop(&rig);
}

static void changes_pass_refusals(void **state) { delete_between_refusals(NONE); }
static void changes_pass_the_refusals_of_an_earlier_connection(void **state) { delete_between_refusals(RECONNECTION); }
static void changes_pass_the_refusals_of_an_earlier_leader(void **state) { delete_between_refusals(NEW_LEADER); }

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(changes_pass_refusals),
        cmocka_unit_test(changes_pass_the_refusals_of_an_earlier_connection),
        cmocka_unit_test(changes_pass_the_refusals_of_an_earlier_leader),
    };
    cmocka_set_test_filter(getenv("QFS_ONLY"));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
