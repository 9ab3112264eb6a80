/* exclusive.c - see exclusive.h. */
#include "kv/store/locks/exclusive.h"

#include "base/affix.h"
#include "fs/accounts/volume_settings.h"
#include "kv/exclusive.h"
#include "kv/lock/rows.h"
#include "kv/store/watches/moved_volumes.h"

#define OWN_XATTRS "trusted.quorumfs."

uint64_t kv__exclusive_holder(const struct kv__store *st, uint64_t volume)
{
    struct lock_table table = {0};
    uint64_t session = 0;
    if (!volume || st->level < LEVEL_0_12) return 0;
    kv__lock_load(st->map, volume, &table);
    if (table.n && table.v[0].state == KV_LOCK_HELD && kv_is_volume_lock(&table.v[0])) session = table.v[0].session;
    kv__lock_table_free(&table);
    return session;
}

bool kv__exclusive_bars(const struct kv__store *st, uint64_t volume)
{
    const uint64_t holder = st->level >= LEVEL_0_13 ? kv__exclusive_holder(st, volume) : 0;
    return holder && holder != st->cur.id;
}

static bool requests_volume(const struct kv_op *op)
{
    struct reader in = reader_of(op->data);
    struct kv_lock lock;
    return op->code == KV_LOCK && kv__lock_decode(&in, &lock) && kv_is_volume_lock(&lock);
}

bool kv__exclusive_is_hold(const struct kv__store *st, const struct kv_op *op)
{
    return st->level >= LEVEL_0_13 && requests_volume(op) && op->mode == LOCK_SET && !(op->flags & LOCK_DELEGATE_ANY);
}

/* ---- the rule of LEVEL_0_12 ---- */

/* Returns the directory whose names it changes, or 0. A restore or rollback does so for every file that it adds. */
static uint64_t changed_directory(const struct kv_op *op)
{
    const struct kv_op_info *info = kv__op_info(op->code);
    if (info->kind != KV_KIND_FILE_CHANGE || info->footprint < KV_FOOTPRINT_LINKS) return 0;
    return info->footprint == KV_FOOTPRINT_LINKS ? op->ino2 : op->ino;
}

static int first_refusal(const struct kv__store *st, const struct kv_op *op)
{
    if (st->cur.mount) return st->site != KV_SITE_PRIMARY && requests_volume(op) ? -EROFS : 0;
    const uint64_t directory = changed_directory(op);
    return directory && kv__exclusive_holder(st, fs_volume_of(&st->fs, directory)) ? -EBUSY : 0;
}

/* ---- one writer ---- */

struct intrusion {
    const struct kv__store *st;
    const struct kv_op *op;
    bool found;
};

/* Before LEVEL_0_14, a mount may rename a held volume as a whole. The provisioner labels it. */
static bool spares_files(const struct intrusion *i, enum kv_access on_root)
{
    const struct kv_op *op = i->op;
    if (i->st->cur.mount) return op->code == KV_RENAME && on_root == KV_ACCESS_MOVE;
    return (op->code == KV_SETXATTR || op->code == KV_REMOVEXATTR) &&
           slice_starts_with(op->name, slice_str(OWN_XATTRS));
}

static void check_inode(void *intrusion, uint64_t ino, enum kv_access access)
{
    struct intrusion *i = intrusion;
    if (i->found || (access < KV_ACCESS_WRITE && i->op->code != KV_TMPFILE)) return;
    const uint64_t volume = fs_volume_of(&i->st->fs, ino);
    i->found = !(ino == volume && spares_files(i, access)) && kv__exclusive_bars(i->st, volume);
}

static void check_moved_volume(void *intrusion, uint64_t volume)
{
    struct intrusion *i = intrusion;
    i->found |= kv__exclusive_bars(i->st, volume);
}

/* A service names its volume by a path. If that led to another volume, a second machine would start it there. */
static bool moves_held_volume(const struct kv__store *st, const struct kv_op *op)
{
    struct intrusion intrusion = {st, op, false};
    if (st->level < LEVEL_0_14 || op->code != KV_RENAME) return false;
    kv__volumes_below(&st->fs, op->ino, op->name, check_moved_volume, &intrusion);
    if (op->flags & FS_RENAME_EXCHANGE) kv__volumes_below(&st->fs, op->ino2, op->name2, check_moved_volume, &intrusion);
    return intrusion.found;
}

/* A standby would import other files under the holder. */
static int request_refusal(const struct kv__store *st, const struct kv_op *op)
{
    struct fs_volume volume;
    if (st->site != KV_SITE_PRIMARY) return -EROFS;
    if (!fs_volume_get(&st->fs, op->ino, &volume)) return kv__exclusive_holder(st, op->ino) ? 0 : -ENODEV;
    return volume.unfinished && st->cur.mount ? -EUCLEAN : 0;
}

int kv__exclusive_refusal(const struct kv__store *st, const struct kv_op *op)
{
    struct intrusion intrusion = {st, op, false};
    if (st->level < LEVEL_0_13) return st->level < LEVEL_0_12 ? 0 : first_refusal(st, op);
    if (requests_volume(op)) return request_refusal(st, op);
    if (!fs_volume_next(&st->fs, 0, &(struct fs_volume){0})) return 0;
    if (moves_held_volume(st, op)) return -EBUSY;
    kv_footprint(&st->fs, op, check_inode, &intrusion);
    if (!intrusion.found) return 0;
    if (op->code == KV_LEASE_RESUME) return QE_MISMATCH; /* The mount rescues its changes. */
    return st->cur.mount ? -EROFS : -EBUSY;
}

/* ---- options ---- */

static void add_sentence(struct buf *advice, struct slice sentence)
{
    if (advice->n) put_bytes(advice, slice_str("; "));
    put_bytes(advice, sentence);
}

/* Appends the advice that the DATA of a VOLUME_MARK makes of the old one. */
static void revise_advice(struct buf *out, struct slice old, struct slice data)
{
    if (!data.n || (data.p[0] != KV_MARK_ADDS && data.p[0] != KV_MARK_REMOVES)) return put_bytes(out, data);
    const struct slice own = slice_after(data, 1);
    while (old.n) {
        const uint8_t *end = memchr(old.p, ';', old.n);
        const struct slice sentence = slice_of(old.p, end ? (size_t)(end - old.p) : old.n);
        if (!slice_eq(sentence, own)) add_sentence(out, sentence);
        old = slice_after(old, min_u64(old.n, sentence.n + strlen("; ")));
    }
    if (data.p[0] == KV_MARK_ADDS) add_sentence(out, own);
}

int kv__exclusive_mark(struct kv__store *st, const struct kv_op *op)
{
    struct buf advice = {0};
    if (st->cur.mount || op->data.n > FS_VOLUME_ADVICE_MAX) return -EINVAL;
    if (!fs_volume_get(&st->fs, op->ino, &(struct fs_volume){0})) return -ENODEV;
    if (kv__exclusive_bars(st, op->ino)) return -EBUSY;
    revise_advice(&advice, fs_volume_advice(&st->fs, op->ino), op->data);
    const bool fits = advice.n <= FS_VOLUME_ADVICE_MAX;
    if (fits) fs_volume_switch(&st->fs, op->ino, FS_VOLUME_UNFINISHED, advice.n);
    if (fits) fs_volume_advise(&st->fs, op->ino, buf_slice(&advice));
    buf_free(&advice);
    return fits ? 0 : -E2BIG;
}

int kv__exclusive_set(struct kv__store *st, const struct kv_op *op)
{
    struct fs_volume volume;
    if (op->flags & ~(uint32_t)FS_VOLUME_EXCLUSIVE) return -EINVAL;
    if (!fs_volume_get(&st->fs, op->ino, &volume)) return -ENODEV;
    if (volume.exclusive == (op->flags != 0)) return 0;
    if (kv__exclusive_bars(st, volume.id)) return -EBUSY;
    fs_volume_switch(&st->fs, volume.id, FS_VOLUME_EXCLUSIVE, op->flags);
    return 0;
}

/* The attribute itself stays, because a mount may have a copy of it under a lease. */
void kv__exclusive_adopt(struct fs *fs, uint64_t volume)
{
    if (fs->level >= LEVEL_0_13 && fs_volume_get(fs, volume, &(struct fs_volume){0}) &&
        fs_getxattr(fs, volume, slice_str(KV_EXCLUSIVE_XATTR), &(struct slice){0}) == 0)
        fs_volume_switch(fs, volume, FS_VOLUME_EXCLUSIVE, true);
}

/* A service that already runs on such files must stay able to move. A standby gets the option from its source. */
static void adopt_unfinished(struct kv__store *st, uint64_t volume)
{
    if (st->site != KV_SITE_PRIMARY || kv__exclusive_holder(st, volume) ||
        fs_getxattr(&st->fs, volume, slice_str(FS_TRUSTED_MARK), &(struct slice){0}) != 0)
        return;
    fs_volume_switch(&st->fs, volume, FS_VOLUME_UNFINISHED, true);
    fs_volume_advise(
        &st->fs, volume,
        slice_str("a rollback or undelete from before the upgrade has not ended; roll the volume back to a "
                  "snapshot with `quorumfs volume rollback`"));
}

void kv__exclusive_upgrade(struct kv__store *st)
{
    for (struct fs_volume v = {0}; fs_volume_next(&st->fs, v.id, &v);) {
        kv__exclusive_adopt(&st->fs, v.id);
        adopt_unfinished(st, v.id);
    }
}

bool kv__exclusive_stands_for(const struct fs *fs, const struct kv_op *op)
{
    struct fs_volume volume;
    return slice_eq(op->name, slice_str(KV_EXCLUSIVE_XATTR)) && fs_volume_get(fs, op->ino, &volume) && volume.exclusive;
}

/* ---- reports ---- */

bool kv__exclusive_is_silent(const struct kv__store *st, const struct kv__session *session)
{
    return session->dormant || (st->cb.is_silent && st->cb.is_silent(st->cb.arg, session->id));
}

static int report_settings(const struct fs *fs, uint64_t ino, struct kv__result *res)
{
    struct fs_volume_settings settings;
    if (!fs_volume_settings_of(fs, ino, &settings)) return -ENODEV;
    fs_volume_settings_encode(&settings, &res->data);
    res->reply.data = buf_slice(&res->data);
    return 0;
}

int kv__exclusive_use(const struct kv__store *st, const struct kv_op *op, struct kv__result *res)
{
    struct fs_volume volume;
    struct kv__session session;
    struct buf key = {0};
    if (op->flags & KV_USE_SETTINGS) return report_settings(&st->fs, op->ino, res);
    if (!fs_volume_get(&st->fs, fs_volume_of(&st->fs, op->ino), &volume)) return -ENODEV;
    fs_volume_label(&st->fs, volume.id, &key);
    struct kv_volume_use use = {.volume = volume.id,
                                .session = kv__exclusive_holder(st, volume.id),
                                .is_unfinished = volume.unfinished,
                                .key = buf_slice(&key),
                                .advice = fs_volume_advice(&st->fs, volume.id)};
    if (use.session && kv__session_load(st->map, use.session, &session)) {
        use.holder = slice_of(session.name, session.name_n);
        use.is_silent = kv__exclusive_is_silent(st, &session);
    }
    kv_volume_use_encode(&use, &res->data);
    res->reply.data = buf_slice(&res->data);
    buf_free(&key);
    return 0;
}

int kv__exclusive_list(const struct kv__store *st, const struct kv_op *op, struct kv__result *res)
{
    struct fs_volume volume = {.id = op->ino};
    struct kv__session session;
    struct buf key = {0};
    while (res->data.n < KV_PAGE_MAX / 32 && fs_volume_next(&st->fs, volume.id, &volume)) {
        const uint64_t holder = kv__exclusive_holder(st, volume.id);
        if (holder && kv__session_load(st->map, holder, &session)) {
            buf_clear(&key);
            fs_volume_label(&st->fs, volume.id, &key);
            const struct kv_volume_holder entry = {volume.id, buf_slice(&key), slice_of(session.name, session.name_n),
                                                   kv__exclusive_is_silent(st, &session)};
            kv_volume_holder_encode(&entry, &res->data);
        }
        if (op->flags & KV_VOLUME_ONLY_ONE) break;
    }
    buf_free(&key);
    res->reply.data = buf_slice(&res->data);
    return 0;
}
