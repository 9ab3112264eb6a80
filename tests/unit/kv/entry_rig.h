/* entry_rig.h - a cluster with the volume "v", and calls for its entries and sessions. */
#ifndef QFS_TESTS_KV_ENTRY_RIG_H
#define QFS_TESTS_KV_ENTRY_RIG_H

#include "kv/proto/entry_sessions.h"
#include "world.h"

#define VOLUME     slice_str("v")
#define NO_SESSION ((struct kv_uuid){0})

struct entry_rig {
    struct world *world;
    struct kv_client *client;
    uint64_t volume;
    struct sync sync;
    struct buf request;
    struct kv_entries_reply reply; /* of the last steps */
    uint8_t sessions;
};

static inline int rig_op(struct entry_rig *r, struct kv_op op) { return call(r->world, r->client, &r->sync, op); }
static inline struct kv__store *rig_store(const struct entry_rig *r) { return r->world->servers[1]->store; }

static inline void rig_open(struct entry_rig *r)
{
    *r = (struct entry_rig){.world = world_new(1)};
    r->client = client(r->world, 1, false);
    assert_int_equal(rig_op(r, kv_op_volume_create(FS_ROOT_INO, VOLUME, &(struct fs_volume){0}, 0, 0)), 0);
    r->volume = r->sync.reply.attr.ino;
}

static inline void rig_close(struct entry_rig *r)
{
    assert_int_equal(fs_check(&rig_store(r)->fs, NULL), 0);
    kv_client_free(r->client);
    buf_free(&r->sync.data);
    buf_free(&r->request);
    assert_replicas_equal(r->world);
    world_free(r->world);
}

/* Returns the status, and sets r->reply if that is 0. */
static inline int rig_steps(struct entry_rig *r, const struct kv_entry_step *steps, unsigned count, uint32_t flags)
{
    struct kv_op op;
    assert_int_equal(kv_op_entries(VOLUME, steps, count, flags, &r->request, &op), 0);
    int status = rig_op(r, op);
    if (status == 0) assert_int_equal(kv_entries_reply_decode(&r->sync.reply, &r->reply), 0);
    return status;
}

/* Returns the status, or else the number of sessions in the reply. */
static inline int rig_session(struct entry_rig *r, enum kv_sessions_action action, struct kv_entry_session session)
{
    struct kv_op op;
    assert_int_equal(kv_op_entry_session(VOLUME, action, &session, &r->request, &op), 0);
    int result = rig_op(r, op);
    struct reader in = reader_of(buf_slice(&r->sync.data));
    while (result >= 0 && kv_entry_session_next(&in, &session)) result++;
    assert_false(in.bad);
    return result;
}

static inline struct kv_uuid rig_create(struct entry_rig *r, struct kv_entry_session session)
{
    session.id.bytes[0] = ++r->sessions;
    assert_int_equal(rig_session(r, KV_SESSIONS_CREATE, session), 1);
    return session.id;
}

static inline int rig_act(struct entry_rig *r, enum kv_sessions_action action, struct kv_uuid id)
{
    return rig_session(r, action, (struct kv_entry_session){.id = id});
}

#endif
