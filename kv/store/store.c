/* store.c - applies a batch of changes to the map.
 *
 * For each record: find its session (unknown: QE_SESSION), raise the session's floor, drop what lies below it, answer
 * what has been answered before with the stored answer, refuse what lies beyond the window, execute the rest
 * (kv/exec.c) and store the answer. All of it depends on the map and the entry alone, so every replica does the same;
 * time is the batch's, forced to rise here, too, where leaders' clocks differ (fs_time_after).
 *
 * Sessions begin with SESSION_OPEN (repeated with the same nonce it finds the session it made) and end with
 * SESSION_CLOSE or with SESSION_EXPIRE, which the leader proposes and which is checked again here against the batch's
 * cluster time. */
#include "fs/data/edits.h"
#include "fs/data/repack.h"
#include "kv/store/leases/kept.h"
#include "kv/store/snapshots/volume_snapshots.h"
#include "kv/store/store.h"
#include "kv/store/identities/confine.h"
#include "kv/store/space/copies.h"
#include "kv/store/locks/dormant.h"
#include "kv/store/entries/entry_locks.h"
#include "kv/store/cluster/eras.h"
#include "kv/store/cluster/forks.h"
#include "kv/store/leases/lease_conflict.h"
#include "kv/store/locks/exclusive.h"
#include "kv/store/locks/services.h"
#include "kv/store/locks/locks.h"
#include "kv/store/locks/pid_files.h"
#include "kv/store/locks/namesakes.h"
#include "kv/store/snapshots/named.h"
#include "kv/store/identities/ownership.h"
#include "kv/store/standbys/standby_exec.h"
#include "kv/store/identities/tokens.h"
#include "kv/store/data/wrote.h"
#include "kv/store/space/protection.h"
#include "fs/data/remnant.h"

#include <stdlib.h>

void kv__store_tell_live(struct kv__store *st)
{
    if (st->local.live_delta && st->cb.live) st->cb.live(st->cb.arg, st->local.live_index, st->local.live_delta);
    st->local.live_delta = 0;
}

static void note_live(struct kv__store *st, uint64_t index, int64_t delta, bool marked)
{
    kv__bands_live(st, index, delta, marked);
    if (index != st->local.live_index) kv__store_tell_live(st);
    st->local.live_index = index;
    st->local.live_delta += delta;
}

static void on_live(void *arg, struct fs_loc loc, uint32_t len, int sign, bool marked)
{
    struct kv__store *st = arg;
    int64_t delta = sign < 0 ? -(int64_t)len : (int64_t)len;
    if (st->holding) {
        put_u64(&st->held, loc.index);
        put_i64(&st->held, delta);
        put_u8(&st->held, marked);
    } else {
        note_live(st, loc.index, delta, marked);
    }
}

void kv__store_hold(struct kv__store *st)
{
    check(!st->holding);
    st->holding = true;
    buf_clear(&st->held);
}

void kv__store_release(struct kv__store *st, bool keep)
{
    struct reader r = reader_of(buf_slice(&st->held));
    st->holding = false;
    while (keep && reader_left(&r)) {
        uint64_t index = get_u64(&r);
        int64_t delta = get_i64(&r);
        note_live(st, index, delta, get_u8(&r));
    }
}

struct fs kv__store_fs_of(struct omap *map) { return (struct fs){.map = map}; }

struct kv__store *kv__store_new(const struct kv__store_cb *cb)
{
    struct kv__store *st = xcalloc(1, sizeof *st);
    st->cb = *cb;
    st->map = omap_new();
    st->fs = (struct fs){.map = st->map, .on_live = on_live, .on_live_arg = st, .is_striped = kv__band_is_striped};
    st->level = LEVEL_0_1;
    st->fs.local.gaps = omap_new();
    st->fs.local.edits = fs_edits_new();
    st->local.donors = fs_donors_new();
    fs_format(&st->fs, 0);
    kv__history_init(&st->local.history);
    kv__history_init(&st->local.feed.ring);
    return st;
}

void kv__store_free(struct kv__store *st)
{
    if (!st) return;
    kv__restore_cancel(st);
    kv__pins_clear(st);
    omap_free(st->fs.local.gaps);
    fs_edits_free(st->fs.local.edits);
    fs_donors_free(st->local.donors);
    omap_free(st->map);
    buf_free(&st->scratch);
    buf_free(&st->draft);
    buf_free(&st->local.feed.record);
    buf_free(&st->held);
    buf_free(&st->band_sizes.bands);
    buf_free(&st->leases.touched);
    kv__history_free(&st->local.history);
    kv__history_free(&st->local.feed.ring);
    free(st);
}

uint64_t kv__store_digest(const struct kv__store *st) { return omap_digest(st->map); }

/* ---- the store's own row ---- */

#define STATE_BYTES 32u /* above LEVEL_0_1, one more byte holds the level */

void kv__store_set_level(struct kv__store *st, enum format_level level)
{
    st->level = st->fs.level = level;
    st->fs.extended = level >= LEVEL_0_2;
}

/* The indexes of LEVEL_0_12 are built in one step, which visits every lock table, machine and mark. */
static void raise_level(struct kv__store *st, enum format_level level)
{
    const bool gains_indexes = st->level < LEVEL_0_12 && level >= LEVEL_0_12;
    const bool gains_options = st->level < LEVEL_0_13 && level >= LEVEL_0_13;
    const bool gains_last_rights = st->level < LEVEL_0_14 && level >= LEVEL_0_14;
    struct fs_usage used;
    fs_usage(&st->fs, &used);
    if (st->level < LEVEL_0_15 && level >= LEVEL_0_15 && (used.files || st->fs.last.id)) kv__reserve_waive(st->map, true);
    kv__store_set_level(st, level);
    if (gains_last_rights) fs_snapshots_upgrade(&st->fs);
    if (gains_options) kv__exclusive_upgrade(st);
    if (!gains_indexes) return;
    kv__namesakes_upgrade(st);
    kv__machines_upgrade(st);
    for (struct kv__mark mark = {0}; kv__mark_next(st->map, &mark);) kv__mark_index(st->map, mark);
}

static void save_state(struct kv__store *st)
{
    uint8_t row[STATE_BYTES + 1];
    store_u64(row, (uint64_t)st->wall);
    store_u64(row + 8, st->cluster);
    store_u64(row + 16, st->sessions);
    store_u64(row + 24, st->mounts);
    row[STATE_BYTES] = (uint8_t)st->level;
    omap_put(st->map, KV_ROW_STATE, slice_of(row, STATE_BYTES + st->fs.extended));
}

/* The row of an interrupted write-back stream stores `previous`. From LEVEL_0_8, that is the index of the entry before the
 * batch. Before, it is the index of the last batch, which an image has in its era from LEVEL_0_6 on.
 *
 * Releases before 0.8.0 take the index of the image instead, and so must this one without an era. That is another number
 * if the image ends with an entry that is no batch, such as a change of members. Later leaders of those levels let only an
 * empty batch follow such an entry. */
static uint64_t last_batch_in_image(const struct kv__store *st, uint64_t index)
{
    const struct kv_moment latest = kv__era_current(st).latest;
    return latest.era ? latest.index : index;
}

void kv__store_load_state(struct kv__store *st, uint64_t index)
{
    struct slice row;
    st->born = omap_get(st->map, KV_ROW_STATE, &row) && row.n >= STATE_BYTES;
    kv__store_set_level(st, st->born && row.n > STATE_BYTES ? row.p[STATE_BYTES] : LEVEL_0_1);
    st->wall = st->born ? (int64_t)load_u64(row.p) : 0;
    st->cluster = st->born ? load_u64(row.p + 8) : 0;
    st->sessions = st->born ? load_u64(row.p + 16) : 0;
    st->mounts = st->born ? load_u64(row.p + 24) : 0;
    fs_edits_clear(st->fs.local.edits);
    st->previous = last_batch_in_image(st, index);
    fs_snapshots_load(&st->fs);
    st->site = kv__site_state(st).role;
    kv__lease_recount(st);
    kv__feed_load(st);
    st->cur.id = 0;
}

/* The first batch gives the root directory its date: until then the map holds what kv__store_new made, the same
 * everywhere. */
static void be_born(struct kv__store *st)
{
    omap_free(st->map);
    st->map = omap_new();
    st->fs.map = st->map;
    fs_format(&st->fs, st->wall);
    st->born = true;
}

/* ---- sessions ---- */

/* Pipelined changes of one client stand next to each other, so one session is held out of its row at a time. */
static bool select_session(struct kv__store *st, uint64_t id)
{
    if (st->cur.id == id) return id != 0;
    if (st->cur.id) kv__session_save(st->map, &st->cur);
    st->cur.id = 0;
    return id != 0 && kv__session_load(st->map, id, &st->cur);
}

/* Releases all that a dormant session does not keep. */
static void session_releases(struct kv__store *st)
{
    const struct kv__session *s = &st->cur;
    kv__lease_session_ends(st, s->id);
    kv__pins_session_ends(st, s->id);
    kv__feed_session_ends(st, s->id);
    kv__named_session_ends(st, s->id);
    kv__entry_locks_resume(st, s->id);
    if (s->mount) kv__marks_end_session(&st->fs, s->id);
    st->sessions--;
    st->mounts -= s->mount;
    if (s->mount || st->level >= LEVEL_0_4) fs_session_del(&st->fs, s->id);
}

static void session_ends(struct kv__store *st)
{
    struct kv__session *s = &st->cur;
    kv__session_drop(st->map, s);
    if (s->dormant) kv__dormant_forget(st, s->id);
    else session_releases(st);
    kv__confinement_delete(st, s->id);
    if (s->mount || st->level >= LEVEL_0_13) kv__locks_end_session(st, s->id);
    s->id = 0;
}

static void session_is_evicted(struct kv__store *st)
{
    kv__services_holder_is_silent(st);
    session_ends(st);
}

static void session_expires(struct kv__store *st)
{
    kv__services_holder_is_silent(st);
    if (kv__dormant_begin(st)) session_releases(st);
    else session_ends(st);
}

static bool select_active_session(struct kv__store *st, uint64_t id)
{
    if (!select_session(st, id)) return false;
    if (st->cur.dormant && !kv__dormant_wake(st)) session_ends(st);
    return st->cur.id != 0;
}

static void end_dormant_obstacles(struct kv__store *st, const struct kv_op *op)
{
    uint64_t own = st->cur.id;
    for (uint64_t id; (id = kv__dormant_obstacle(st, op)) && select_session(st, id);) session_ends(st);
    check(select_session(st, own));
    for (uint64_t id; (id = kv__pid_file_sleeper(st, op)); check(select_session(st, own))) {
        check(select_session(st, id));
        session_ends(st);
    }
}

/* The tree of a new standby is about to be replaced, so nothing may hold its files, locks or leases. */
static void end_other_sessions(struct kv__store *st, uint64_t own)
{
    for (struct kv__session s = {0}; kv__session_next(st->map, s.id, &s);)
        if (s.id != own && select_session(st, s.id)) session_ends(st);
}

/* A standby is about to be promoted in place of this cluster, and the services will run there. */
static void end_exclusive_mounts(struct kv__store *st)
{
    for (struct fs_volume volume = {0}; fs_volume_next(&st->fs, volume.id, &volume);)
        if (select_session(st, kv__exclusive_holder(st, volume.id))) session_ends(st);
}

static int32_t session_open(struct kv__store *st, const struct kv_op *op, uint64_t index, uint32_t pos, uint64_t *id)
{
    select_session(st, 0);
    *id = kv__session_by_nonce(st->map, op->off2);
    if (select_session(st, *id)) {
        st->cur.seen = st->cluster;     /* the client counts from here on, too */
        return 0;
    }
    if (st->sessions >= KV_SESSIONS_MAX) return QE_BUSY;
    struct kv__session s = {.id = index << 10 | (pos & 1023), .seen = st->cluster, .floor = 1, .nonce = op->off2};
    if (kv__session_load(st->map, s.id, &s)) return QE_BUSY;
    uint64_t ttl = op->len ? op->len : KV_TTL_MS_DEFAULT;
    s.ttl_ms = (uint32_t)max_u64(KV_TTL_MS_MIN, min_u64(ttl, KV_TTL_MS_MAX));
    s.mount = (op->flags & 1) != 0;
    struct reader name = reader_of(op->name);
    bool confined = op->flags & KV_SESSION_CONFINED && st->level >= LEVEL_0_3;
    struct slice volume = confined ? get_slice16(&name) : (struct slice){0};
    if (name.bad || volume.n > FS_KEY_MAX) return -EINVAL;
    s.name_n = (uint8_t)min_u64(reader_left(&name), KV_SESSION_NAME_MAX);
    if (s.name_n) memcpy(s.name, name.p, s.name_n);
    kv__session_add(st->map, &s);
    st->local.due = min_u64(st->local.due, kv__session_due(&s));
    st->sessions++;
    if (s.mount) {
        st->mounts++;
        fs_session_add(&st->fs, s.id);
    }
    if (confined) kv__confinement_add(st, s.id, s.mount, volume);
    *id = s.id;
    return 0;
}

/* ---- one record ---- */

static void answer(struct kv__store *st, uint32_t pos, enum kv_code code, const struct kv_reply *reply)
{
    if (st->cb.outcome) st->cb.outcome(st->cb.arg, pos, KV__ANSWER, code, reply);
}

static void no_answer(struct kv__store *st, uint32_t pos, enum kv__outcome what)
{
    static const struct kv_reply none;
    if (st->cb.outcome) st->cb.outcome(st->cb.arg, pos, what, 0, &none);
}

/* The answer was stored under the code of the operation that ran, be it executed or refused; the number names one
 * operation, so a repetition carries the same code. A refused one's stored answer has no fields beside the status. */
static void answer_again(struct kv__store *st, uint32_t pos, enum kv_code code, struct slice stored)
{
    struct kv_reply reply;
    if (stored.n < 1 || kv_reply_decode((enum kv_code)stored.p[0], slice_sub(stored, 1, stored.n - 1), &reply))
        reply = (struct kv_reply){.status = -EUCLEAN, .index = st->previous};
    if (reply.status >= 0 && stored.p[0] != code && code != 0)
        reply = (struct kv_reply){.status = -EPROTO, .index = reply.index};
    answer(st, pos, reply.status >= 0 ? (enum kv_code)stored.p[0] : code, &reply);
}

static void remember(struct kv__store *st, uint64_t seq, enum kv_code code, const struct kv_reply *reply)
{
    buf_clear(&st->scratch);
    put_u8(&st->scratch, (uint8_t)code);
    kv_reply_encode(code, reply, &st->scratch);
    kv__answer_put(st->map, &st->cur, seq, buf_slice(&st->scratch));
    if (seq > st->cur.high) st->cur.high = seq;
}

/* A change of a session. op NULL: refused with `refusal`. */
static void apply_numbered(struct kv__store *st, const struct kv__record *rec, const struct kv_op *op, int refusal,
                           uint64_t index, uint32_t pos, const uint8_t *entry)
{
    enum kv_code code = op ? op->code : 0;
    struct kv_reply reply = {.index = index};
    if (!select_active_session(st, rec->session)) {
        reply.status = QE_SESSION;
        answer(st, pos, code, &reply);
        return;
    }
    struct kv__session *s = &st->cur;
    s->seen = st->cluster;
    kv__session_raise(st->map, s, min_u64(rec->floor, rec->seq));
    if (rec->seq == 0 && op && op->code == KV_SESSION_KEEP) { /* harmless to repeat, so it needs no number */
        kv__exec(st, op, index, entry, &reply);
        answer(st, pos, code, &reply);
        return;
    }
    if (rec->seq < s->floor) {
        no_answer(st, pos, KV__SILENT);
        return;
    }
    struct slice stored;
    if (rec->seq <= s->high && kv__answer_get(st->map, s, rec->seq, &stored)) {
        answer_again(st, pos, code, stored);
        return;
    }
    if (rec->seq - s->floor >= KV_WINDOW) {
        reply.status = QE_BUSY;
        answer(st, pos, code, &reply);
        return;
    }
    struct kv__confinement confinement;
    if (op && kv__confinement_load(st, s->id, &confinement) && (refusal = kv__confine(st, &confinement, op))) op = NULL;
    if (op && (refusal = kv__site_refusal(st, op))) op = NULL;
    if (op && (refusal = kv__exclusive_refusal(st, op))) op = NULL;
    if (op && (refusal = kv__pid_file_refusal(st, op))) op = NULL;
    if (op && kv__lease_blocks(st, rec->seq, op)) {
        no_answer(st, pos, KV__BLOCKED);
        return;
    }
    if (op && (refusal = kv__kept_refusal(st, s->id, op, NULL, NULL))) op = NULL;
    if (op && op->code == KV_SESSION_CLOSE) {
        session_ends(st);
        answer(st, pos, code, &reply);
        return;
    }
    if (op) end_dormant_obstacles(st, op);
    if (!op) reply.status = refusal;
    else if (!kv__lease_exec(st, op, index, pos, entry, &reply)) {
        no_answer(st, pos, KV__UNDECIDED);
        return;
    }
    remember(st, rec->seq, op ? code : KV_UNLINK, &reply);
    answer(st, pos, code, &reply);
    st->leases.op = NULL;
}

/* It bypasses leases and watches, because it changes nothing that a client can see. */
static void rewrite(struct kv__store *st, const struct kv_op *op, uint64_t index, const uint8_t *entry)
{
    struct fs_loc loc = {.index = index, .off = op->data.n ? (uint32_t)(op->data.p - entry) : 0};
    if (st->site != KV_SITE_PRIMARY) return;
    const struct fs_pack pack = kv_op_pack(op);
    const struct fs_piece copy = {.file_off = op->off, .len = (uint32_t)kv_op_plain_bytes(op), .loc = loc, .pack = pack};
    int err;
    if (op->code == KV_REPACK) err = fs_repack(&st->fs, op->ino, &copy, op->off2);
    else if (pack.sizes) err = fs_rewrite_packed(&st->fs, op->ino, op->off, &pack, op->off2, loc);
    else err = fs_rewrite(&st->fs, op->ino, op->off, copy.len, op->off2, loc);
    if (!err) st->local.rewritten_bytes += kv_op_plain_bytes(op);
    else if (st->fs.on_fragment) st->fs.on_fragment(st->fs.on_fragment_arg, op->ino);
    struct fs_attr attr;
    if (err || fs_getattr(&st->fs, op->ino, &attr)) return;
    kv__store_wrote(st, &(struct log_file_write){loc.index, loc.off, (uint32_t)op->data.n, {op->ino, op->off, copy.len}, attr.size, .rewrites = true});
}

static void change_machines(struct kv__store *st, const struct kv_op *op)
{
    if (op->code == KV_JOIN) kv__join_exec(st, op);
    else if (st->level < LEVEL_0_4) return;
    else if (op->code == KV_TOKEN_CREATE) kv__token_create_exec(st, op);
    else if (op->code == KV_TOKEN_REVOKE) kv__token_revoke_exec(st, op);
    else if (op->code == KV_IDENTITY_SEEN) kv__identity_seen_exec(st, op);
    else kv__machine_revoke_exec(st, op);
}

static int apply_record(struct kv__store *st, const struct kv__record *rec, uint64_t index, uint32_t pos,
                        const uint8_t *entry)
{
    int refusal = 0;
    struct kv_op op;
    if (kv__refusal(rec->op, &refusal)) {
        apply_numbered(st, rec, NULL, refusal, index, pos, entry);
        return 0;
    }
    if (kv_op_decode(rec->op, &op) || !kv_is_change(op.code)) return QE_FRAME;
    struct kv_reply reply = {.index = index};
    switch (op.code) {
    case KV_LEASE_REVOKE:
        kv__lease_revoke(st, &op);
        no_answer(st, pos, KV__SILENT);
        return 0;
    case KV_REWRITE:
    case KV_REPACK:
        rewrite(st, &op, index, entry);
        no_answer(st, pos, KV__SILENT);
        return 0;
    case KV_MOVE:
        if (op.data.n) fs_move(&st->fs, op.name2, (struct fs_loc){index, (uint32_t)(op.data.p - entry)}, (uint32_t)op.data.n);
        no_answer(st, pos, KV__SILENT);
        return 0;
    case KV_SNAPSHOT_DUE:
        kv__named_exec(st, &op, index, &reply);
        no_answer(st, pos, KV__SILENT);
        return 0;
    case KV_VSNAP_DUE:
        kv__volume_snapshots_exec(st, &op, index, &reply);
        no_answer(st, pos, KV__SILENT);
        return 0;
    case KV_SNAPSHOT_GAPS:
        fs_copy_gaps_add(&st->fs, op.data);
        no_answer(st, pos, KV__SILENT);
        return 0;
    case KV_SNAPSHOT_RETIRE:
        fs_snapshots_retire(&st->fs);
        no_answer(st, pos, KV__SILENT);
        return 0;
    case KV_BAND_ASSIGN:
    case KV_BAND_CODE:
    case KV_BAND_MIX:
    case KV_BAND_CONFIRM:
    case KV_BAND_DELETE:
        kv__bands_exec(st, &op, index);
        no_answer(st, pos, KV__SILENT);
        return 0;
    case KV_FORK:
        kv__fork_exec(st, &op, index);
        no_answer(st, pos, KV__SILENT);
        return 0;
    case KV_JOIN:
    case KV_TOKEN_CREATE:
    case KV_TOKEN_REVOKE:
    case KV_IDENTITY_SEEN:
    case KV_MACHINE_REVOKE:
        change_machines(st, &op);
        no_answer(st, pos, KV__SILENT);
        return 0;
    case KV_COPIES_RECORD:
        if (st->level >= kv__op_info(op.code)->level) kv__parity_exec(st->map, &op, st->level);
        no_answer(st, pos, KV__SILENT);
        return 0;
    case KV_MEMBER_MARK:
    case KV_MEMBER_SILENT:
    case KV_MEMBER_SPACE:
        if (st->level >= kv__op_info(op.code)->level) kv__copies_exec(st->map, &op);
        no_answer(st, pos, KV__SILENT);
        return 0;
    case KV_LOCK_EVICT:
        if (select_session(st, op.ino)) session_is_evicted(st);
        no_answer(st, pos, KV__SILENT);
        return 0;
    case KV_SESSION_OPEN:
        reply.status = session_open(st, &op, index, pos, &reply.off);
        answer(st, pos, op.code, &reply);
        return 0;
    case KV_SESSION_EXPIRE:
        if (op.ino == 0) kv__adoption_step(st);
        if (op.ino == 0) fs_sweep(&st->fs);
        else if (select_session(st, op.ino) && kv__session_expired(&st->cur, st->cluster)) session_expires(st);
        no_answer(st, pos, KV__SILENT);
        return 0;
    default:
        apply_numbered(st, rec, &op, 0, index, pos, entry);
        return 0;
    }
}

int kv__store_apply(struct kv__store *st, uint64_t index, struct slice entry)
{
    struct reader r;
    int64_t wall;
    uint64_t cluster;
    uint32_t n;
    int err = kv__batch_open(entry, &wall, &cluster, &n, &r);
    if (err) return err;
    check(index > st->local.applied && index < (uint64_t)1 << 46 && !st->fs.local.open_unlinked);
    st->cur = (struct kv__session){0};
    bool first = entry.p[0] == 1; /* version */
    st->wall = first && wall <= st->wall ? st->wall + 1 : fs_time_after(st->wall, wall);
    st->fs.first_rules = first;
    if (entry.p[0] > st->level) raise_level(st, entry.p[0]);
    if (st->level >= LEVEL_0_8) st->previous = index - 1;
    st->cluster = max_u64(cluster, st->cluster);
    if (!st->born) be_born(st);
    kv__eras_batch_begins(st, index);
    kv__history_open(&st->local.history, index);
    kv__history_open(&st->local.feed.ring, index);
    st->fs.freed = 0;
    for (uint32_t pos = 0; pos < n && !err; pos++) {
        struct kv__record rec;
        err = kv__batch_next(&r, &rec);
        st->record = &rec;
        st->fs.stamp = st->level >= LEVEL_0_8 ? kv_stamp_of(index, pos) : 0;
        bool was_primary = st->site == KV_SITE_PRIMARY, was_standby = st->site == KV_SITE_STANDBY;
        if (!err) err = apply_record(st, &rec, index, pos, entry.p);
        if (was_primary != (st->site == KV_SITE_PRIMARY)) kv__entry_sessions_drop(st);
        if (was_primary && st->site == KV_SITE_DEMOTED) end_exclusive_mounts(st);
        if (!was_standby && st->site == KV_SITE_STANDBY) end_other_sessions(st, rec.session);
        st->record = NULL;
    }
    st->fs.stamp = 0;
    if (!err && !reader_done(&r)) err = QE_FRAME;
    select_session(st, 0);
    kv__lease_batch_ends(st);
    save_state(st);
    kv__pins_batch_ends(&st->local.pins, st->map);
    kv__store_tell_live(st);
    st->previous = index;
    st->local.applied = st->local.as_of = index;
    kv__history_close(&st->local.history);
    kv__history_close(&st->local.feed.ring);
    return err;
}
