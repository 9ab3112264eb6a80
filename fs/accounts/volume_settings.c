/* volume_settings.c - see volume_settings.h. */
#include "fs/accounts/volume_settings.h"

#include "base/codec.h"
#include "fs/inode.h"
#include "fs/snapshots/history.h"
#include "fs/snapshots/of_volume.h"
#include "fs/snapshots/omitted.h"

static void code_settings(struct codec c, struct fs_volume_settings *s)
{
    uint32_t options = fs_volume_options(&s->volume);
    code_u64(c, s->volume.id);
    code_u64(c, s->volume.limit.bytes);
    code_u64(c, s->volume.limit.files);
    code_u32(c, options);
    code_u32(c, s->account.given);
    code_u64(c, s->account.retained);
    code_flags(c, &s->unscheduled);
    code_array(c, s->schedule);
    if (c.reads) fs_volume_take_options(&s->volume, options);
}

void fs_volume_settings_encode(const struct fs_volume_settings *settings, struct buf *out)
{
    ENCODE(code_settings, settings, out);
}

bool fs_volume_settings_decode(struct slice bytes, struct fs_volume_settings *out)
{
    return DECODE_ALL(code_settings, out, bytes);
}

static bool get_present(const struct fs *fs, uint64_t id, struct fs_volume_settings *out)
{
    struct fs_account account;
    struct slice row;
    if (!fs_volume_get(fs, id, &out->volume)) return false;
    check(fs_account_get(fs, id, &account));
    out->account =
        (struct fs_limits){.given = account.limit.given & FS_LIMITS_OF_VOLUMES, .retained = account.limit.retained};
    out->unscheduled = fs_volume_is_unscheduled(fs, id);
    memset(out->schedule, 0, sizeof out->schedule);
    /* The first part of the store has the schedules, and each of its rows starts with one. */
    if (omap_get(fs->map, ROW_KEY(ROW_VOLUME_SNAPSHOT, FS_PART_OF_STORE, id), &row) && row.n >= sizeof out->schedule)
        memcpy(out->schedule, row.p, sizeof out->schedule);
    return true;
}

bool fs_volume_settings_of(const struct fs *fs, uint64_t ino, struct fs_volume_settings *out)
{
    struct fs_snapshot snapshot;
    struct saved_row saved;
    struct inode n;
    struct key k;
    if (!fs_tag_of(ino)) return get_present(fs, fs_volume_of(fs, ino), out);
    if (!fs_snapshot_tagged(fs, ino, &snapshot) || !fs__saved_inode(fs->map, fs_untagged(ino), snapshot.id, &n))
        return false;
    return get_present(fs, n.volume, out) ||
           (fs__saved_find(fs->map, fs__key_id(&k, ROW_VOLUME, n.volume), snapshot.id, &saved) &&
            fs_volume_settings_decode(saved.value, out));
}

void fs__volume_settings_save(struct fs *fs, uint64_t id)
{
    struct fs_volume_settings settings;
    struct buf value = {0};
    struct key k;
    const struct fs_snapshot *newest = fs->level >= LEVEL_0_15 ? &fs->last : &fs->newest; /* It may be the volume's. */
    if (fs->level < LEVEL_0_13 || !newest->id || id >= newest->next_ino || !get_present(fs, id, &settings)) return;
    fs_volume_settings_encode(&settings, &value);
    fs__saved_add(fs->map, fs__key_id(&k, ROW_VOLUME, id), newest->id, buf_slice(&value));
    buf_free(&value);
}
