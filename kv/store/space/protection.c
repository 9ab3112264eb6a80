/* protection.c - see protection.h. */
#include "kv/store/space/protection.h"

#include "fs/data/parity_mark.h"
#include "kv/proto/protection.h"
#include "kv/store/identities/alias.h"
#include "kv/store/locks/exclusive.h"
#include "kv/store/snapshots/pins.h"
#include "kv/store/space/copies.h"
#include "kv/store/standbys/site.h"

/* ---- options ---- */

/* A standby that has never reported stops at the option if it does not know it. */
int kv__protection_refusal(const struct kv__store *st, uint32_t options)
{
    if (!(options & FS_VOLUME_NO_STANDBY)) return 0;
    if (st->level < LEVEL_0_15) return -EINVAL;
    for (struct kv_standby standby = {0}; kv__standby_next(st, &standby);)
        if (standby.progress.name[0] && !standby.omits_volumes && !standby.promoted_at) return KV_STANDBY_IS_OLDER;
    return 0;
}

int kv__protect(struct kv__store *st, const struct kv_op *op)
{
    if (op->flags & ~(uint32_t)(FS_VOLUME_PARITY | FS_VOLUME_NO_STANDBY) ||
        op->mode & ~(uint32_t)FS_VOLUME_NO_STANDBY || op->flags & op->mode)
        return -EINVAL;
    if (!fs_volume_get(&st->fs, op->ino, &(struct fs_volume){0})) return -ENODEV;
    const int err = kv__protection_refusal(st, op->flags);
    if (err) return err;
    if ((op->flags | op->mode) & FS_VOLUME_NO_STANDBY)
        fs_volume_switch(&st->fs, op->ino, FS_VOLUME_NO_STANDBY, op->flags & FS_VOLUME_NO_STANDBY);
    return op->flags & FS_VOLUME_PARITY ? fs_volume_give_parity(&st->fs, op->ino) : 0;
}

/* ---- adoptions ---- */

int kv__adopt(struct kv__store *st, const struct kv_op *op)
{
    struct fs_volume_settings settings;
    struct kv_volume_trial trial;
    if (kv_volume_trial_decode(op->data, &trial)) {
        const int refusal = kv__protection_refusal(st, trial.options);
        return refusal ? refusal : fs_adoption_refusal(&st->fs, op->ino);
    }
    if (!fs_volume_settings_decode(op->data, &settings) || settings.volume.id != op->ino) return -EINVAL;
    int err = kv__protection_refusal(st, fs_volume_options(&settings.volume));
    if (!err) err = fs_adoption_begin(&st->fs, &settings);
    st->leases.present |= !err;
    return err;
}

struct intruder {
    const struct fs *fs;
    enum kv_access least;
    bool found;
};

static void check_inode(void *intruder, uint64_t ino, enum kv_access access)
{
    struct intruder *i = intruder;
    i->found = i->found || (access >= i->least && fs_adoption_covers(i->fs, ino));
}

bool kv__adoption_delays(const struct kv__store *st, const struct kv_op *op)
{
    const uint64_t root = kv_is_change(op->code) ? fs_adoption_root(&st->fs) : 0;
    if (!root) return false;
    const enum kv_footprint footprint = kv__op_info(op->code)->footprint;
    if (footprint == KV_FOOTPRINT_TREE) return true;
    if (footprint == KV_FOOTPRINT_VOLUME) return op->ino == root;
    if (footprint >= KV_FOOTPRINT_WRITES && footprint < KV_FOOTPRINT_LINKS) return false; /* It changes no name. */
    struct intruder intruder = {&st->fs, footprint == KV_FOOTPRINT_UNNAMED ? KV_ACCESS_ATTR : KV_ACCESS_WRITE, false};
    kv_footprint(&st->fs, op, check_inode, &intruder);
    return intruder.found;
}

struct recaller {
    const struct omap *map;
    kv__conflict_fn *report;
    void *ctx;
};

/* A passage and the lease of a running program may stay, because their holders fetch the inode before they use it. */
static bool is_leased(void *recaller, uint64_t ino)
{
    const struct recaller *r = recaller;
    return kv__leased_above(r->map, ino, 0, KV_LEASE_NAME, r->report, r->ctx);
}

bool kv__adoption_conflicts(const struct kv__store *st, kv__conflict_fn *report, void *ctx)
{
    return fs_adoption_waits(&st->fs, is_leased, &(struct recaller){st->map, report, ctx});
}

void kv__adoption_step(struct kv__store *st)
{
    if (!fs_adoption_root(&st->fs)) return;
    const uint64_t volume = fs_adoption_step(&st->fs, st->wall, is_leased, &(struct recaller){.map = st->map});
    st->local.lease_releases++; /* The leader looks at the waiting changes, and at the next leases. */
    if (!volume) return;
    kv__alias_add(&st->fs, volume);
    kv__exclusive_adopt(&st->fs, volume);
    kv__history_place(&st->local.history, volume);
}

/* ---- queries ---- */

static int survey_page(const struct fs *fs, struct slice request, struct buf *out)
{
    struct fs_survey survey;
    struct reader in = reader_of(request);
    if (!fs_survey_decode(&in, &survey) || !reader_done(&in)) return -EINVAL;
    const int err = fs_survey_page(fs, &survey);
    if (err) return err;
    fs_survey_encode(&survey, out);
    const size_t length = out->n;
    if (survey.obstacle && fs_volume_key(fs, survey.culprit, out)) out->n = length;
    return 0;
}

int kv__protection_query(const struct kv__store *st, const struct kv_op *op, struct kv__result *res)
{
    const struct fs *fs = &st->fs;
    if (st->level < LEVEL_0_15) return -EOPNOTSUPP;
    const struct kv_protection_progress progress = {fs_adoption_root(fs), fs_is_marking(fs), fs_marks_left_bytes(fs),
                                                    kv__parity_choice(st->map).is_declined,
                                                    kv__reserve_is_waived(st->map)};
    const int err = op->data.n ? survey_page(fs, op->data, &res->data) : 0;
    if (!op->data.n) kv_protection_progress_encode(&progress, &res->data);
    res->reply.data = buf_slice(&res->data);
    return err;
}
