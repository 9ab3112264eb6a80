/* fuzz_enroll.c - the messages of enrollment, and scripts of changes to the machines and tokens of a store. A machine
 * stays revoked, and an identity whose origin is recorded for it stays revoked too. */
#include "kv/enroll.h"
#include "kv/store/identities/ownership.h"
#include "kv/store/identities/tokens.h"
#include "tests/fuzz/fuzz.h"

enum { REQUEST, REPLY, SCRIPT, KINDS };
enum { JOIN, SEE, REVOKE_MACHINE, CREATE_TOKEN, REVOKE_TOKEN, RAW, STEPS };

static void take_request(struct slice in)
{
    struct kv_enroll_request request;
    struct buf again = {0};
    if (kv_enroll_request_decode(in, &request)) return;
    kv_enroll_request_encode(&request, &again);
    check(slice_eq(in, buf_slice(&again)));
    buf_free(&again);
}

static void take_reply(struct slice in)
{
    struct kv_enroll_reply reply;
    struct kv_machine_info machine;
    struct kv_token_info token;
    if (kv_enroll_reply_decode(in, &reply)) return;
    for (struct reader r = reader_of(reply.data); kv_machine_info_decode(&r, &machine);) check(machine.machine.name[0]);
    for (struct reader r = reader_of(reply.data); kv_token_info_decode(&r, &token);) check(token.grant.role);
}

/* Few ids, names and serial numbers, so that the steps meet each other's rows. */
static void read_identity(struct reader *r, struct identity *id)
{
    uint8_t kind = get_u8(r);
    *id = (struct identity){.role = (enum role)(1 + kind % 4), .name = {(char)('a' + kind / 4 % 2)}};
    id->origin.issued_ms = get_u8(r);
    id->origin.machine[0] = get_u8(r) % 4;
    if (kind & 8)
        token_serial(id->origin.machine, id->role, id->serial);
    else
        snprintf(id->serial, sizeof id->serial, "%X", 1 + kind / 16);
    memcpy(id->origin.serial, id->serial, sizeof id->serial);
}

static void run_raw(struct kv__store *st, struct reader *r)
{
    static void (*const execs[])(struct kv__store *, const struct kv_op *) = {
        kv__join_exec, kv__identity_seen_exec, kv__machine_revoke_exec, kv__token_create_exec, kv__token_revoke_exec};
    struct kv_op op = {.ino = fuzz_number(r)};
    op.off = fuzz_number(r);
    op.name = fuzz_bytes(r);
    op.data = fuzz_bytes(r);
    execs[get_u8(r) % (sizeof execs / sizeof *execs)](st, &op);
}

static void run_step(struct kv__store *st, struct reader *r, struct buf *scratch)
{
    uint8_t step = get_u8(r) % STEPS, number = get_u8(r), now = get_u8(r);
    struct kv_token_info token = {.grant = {.id = {1 + number % 4}, .role = ROLE_NODE, .expires = now}};
    struct identity *id = &token.issuer;
    struct kv_machine machine = {.id = {token.grant.id[0]}, .node = number / 4 % 4, .joined_ms = now};
    struct kv_op op;
    read_identity(r, id);
    machine.role = id->role;
    machine.name[0] = id->name[0];
    buf_clear(scratch);
    if (step == JOIN) {
        op = kv__join_op(&machine, scratch);
        kv__join_exec(st, &op);
    } else if (step == SEE) {
        op = kv__identity_seen_op(id, machine.node, now, scratch);
        kv__identity_seen_exec(st, &op);
        check(!kv__identity_is_new(st, id, machine.node)); /* or the leader would propose it for ever */
    } else if (step == REVOKE_MACHINE && kv__identity_owner(st, id, &machine)) {
        bool recorded = kv__machine_of_origin(st, id->origin.serial, &(struct kv_machine){0});
        op = kv__machine_revoke_op(machine.id, 1 + now);
        kv__machine_revoke_exec(st, &op);
        check(!recorded || kv__identity_revoked(st, id));
        check(kv__token_verdict(st, machine.id) == -EKEYREVOKED);
    } else if (step == CREATE_TOKEN) {
        op = kv__token_create_op(&token, now / 2, scratch);
        kv__token_create_exec(st, &op);
    } else if (step == REVOKE_TOKEN) {
        op = kv__token_revoke_op(token.grant.id);
        kv__token_revoke_exec(st, &op);
    } else if (step == RAW) {
        run_raw(st, r);
    }
}

static void run_script(struct slice in)
{
    struct kv__store *st = kv__store_new(&(struct kv__store_cb){0});
    struct buf scratch = {0};
    kv__store_set_level(st, LEVEL_0_4);
    for (struct reader r = reader_of(in); fuzz_more(&r);) run_step(st, &r, &scratch);
    buf_free(&scratch);
    kv__store_free(st);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static void (*const takers[KINDS])(struct slice in) = {take_request, take_reply, run_script};
    if (size) takers[data[0] % KINDS](slice_of(data + 1, size - 1));
    return 0;
}

void fuzz_seeds(void (*emit)(struct slice seed))
{
    struct buf bytes = {0}, page = {0};
    for (enum kv_enroll_kind kind = KV_ENROLL_TOKEN; kind < KV_ENROLL_KINDS; kind++) {
        struct kv_enroll_request request = {
            .kind = kind, .role = ROLE_NODE, .name = "host", .member = {3, ":7100"}, .requests = {slice_str("der")}};
        kv_enroll_request_encode(&request, &bytes);
        fuzz_emit_buf(emit, REQUEST, &bytes);
    }
    kv_machine_info_encode(&(struct kv_machine_info){.machine = {.name = "a", .joined_ms = 1}, .nmembers = 1}, &page);
    kv_enroll_reply_encode(&(struct kv_enroll_reply){.nmembers = 1, .data = buf_slice(&page)}, &bytes);
    fuzz_emit_buf(emit, REPLY, &bytes);
    buf_clear(&page);
    kv_token_info_encode(&(struct kv_token_info){.grant.role = ROLE_NODE, .issuer.name = "a"}, &page);
    kv_enroll_reply_encode(&(struct kv_enroll_reply){.data = buf_slice(&page)}, &bytes);
    fuzz_emit_buf(emit, REPLY, &bytes);
    for (uint64_t seed = 0; seed < 32; seed++) {
        for (uint64_t i = 0; i < 40; i++) {
            uint64_t random = hash_mix(seed << 8 | i);
            put_u8(&bytes, (uint8_t)(random % RAW));
            put_u8(&bytes, (uint8_t)(random >> 8));
            put_u32(&bytes, (uint32_t)(random >> 16));
        }
        fuzz_emit_buf(emit, SCRIPT, &bytes);
    }
    buf_free(&bytes);
    buf_free(&page);
}
