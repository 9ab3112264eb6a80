/* quotas.c - see quotas.h. */
#include "admin/backup/quotas.h"

#include <inttypes.h>

#include "admin/backup/volume_fit.h"
#include "base/format.h"
#include "kv/proto/unscheduled.h"
#include "kv/proto/volume_snapshots.h"

void backup__quotas_list(struct backup_cmd *cmd, struct buf *entries)
{
    int err = kv_quota_list(backup__waiter(cmd), 0, entries, NULL);
    if (err) backup_fail(cmd, err, "cannot read the quotas: %s", err_text(err));
}

bool backup__quotas_apply(struct backup_cmd *cmd, uint64_t dir)
{
    SCOPED_BUF entries = {0};
    struct kv_quota volume;
    backup__ask(cmd, &(struct kv_op){.code = KV_QUOTA_GET, .ino = dir, .flags = KV_QUOTA_SETTINGS}, NULL, &entries);
    struct reader in = reader_of(buf_slice(&entries));
    bool exempt = kv_quota_next(&in, &volume) && volume.account.limit.given & FS_LIMIT_EXEMPT;
    return !exempt;
}

/* A confined identity may ask only about its present volume. */
bool backup__quotas_unscheduled(struct backup_cmd *cmd, uint64_t volume, uint64_t tag)
{
    const struct kv_op op = kv_op_unscheduled(volume, tag);
    SCOPED_BUF ids = {0};
    int err = backup__predates(cmd, LEVEL_0_12) ? 0 : kv_ask(backup__waiter(cmd), &op, NULL, &ids);
    if (err && err != -EACCES && err != -ESTALE)
        backup_fail(cmd, err, "cannot read the options of a volume: %s", err_text(err));
    return kv_unscheduled_has(buf_slice(&ids), volume);
}

/* ---- attributes ---- */

static bool is_setting(struct slice name) { return backup__xattr_has_prefix(name, QUOTA_XATTR_PREFIX); }

static void add_setting(struct backup__member *member, uint64_t id, const struct fs_limits *limit)
{
    SCOPED_BUF name = {0}, value = {0};
    buf_printf(&name, QUOTA_XATTR_PREFIX "%" PRIu64, id);
    buf_printf(&value, "%u %" PRIu64 " %" PRIu64 " %" PRIu64, limit->given, limit->bytes, limit->files,
               limit->retained);
    backup__member_add_xattr(member, buf_slice(&name), buf_slice(&value));
}

static bool is_exclusion(struct slice name) { return slice_eq(name, slice_str(KV_SNAPSHOT_EXCLUDED_XATTR)); }

/* An earlier release would take the scan's mark of an omitted volume for --no-snapshots. */
static void describe_schedule(struct backup_cmd *cmd, struct backup__member *member, bool is_unscheduled)
{
    if (is_unscheduled) backup__member_add_xattr(member, slice_str(UNSCHEDULED_XATTR), slice_str("1"));
    if (!backup__member_is_unscheduled(member)) return;
    backup__member_remove_xattrs(member, is_exclusion);
    const struct kv_op find = {.code = KV_GETATTR,
                               .ino = member->attr.ino | (cmd->since ? fs_snapshot_tag(cmd->since->id) : 0)};
    const bool is_new = cmd->since && backup__call(cmd, &find, NULL) == -ENOENT;
    backup__member_add_xattr(member, slice_str(OMITTED_XATTR), slice_str(is_new ? OMITTED_NEW : "1"));
}

/* A volume that has been deleted since the snapshot has the settings that it had last. */
static bool describe_volume(struct backup_cmd *cmd, struct backup__member *member)
{
    const uint64_t tag = cmd->snapshot ? fs_snapshot_tag(cmd->snapshot->id) : 0;
    struct fs_volume_settings settings;
    SCOPED_BUF value = {0};
    if (!backup__settings_of(cmd, member->attr.ino | tag, &settings)) return false;
    if (settings.account.given) add_setting(member, 0, &settings.account);
    describe_schedule(cmd, member, settings.unscheduled);
    const struct kv_schedule schedule = backup__schedule_in(&settings);
    buf_printf(&value, "%" PRIu32, schedule.every_s);
    for (unsigned kind = KV_SNAPSHOT_MANUAL + 1; kind < KV_SNAPSHOT_KINDS; kind++)
        buf_printf(&value, " %" PRIu32, schedule.keep[kind]);
    if (kv_schedule_total(&schedule)) backup__member_add_xattr(member, slice_str(SCHEDULE_XATTR), buf_slice(&value));
    return true;
}

void backup__quotas_describe(struct backup_cmd *cmd, struct backup__member *member)
{
    const struct kv_op get = {.code = KV_QUOTA_GET, .ino = member->attr.ino, .flags = KV_QUOTA_SETTINGS};
    bool is_root = member->attr.ino == FS_ROOT_INO, is_volume = backup__member_is_volume(member);
    SCOPED_BUF entries = {0};
    struct kv_quota entry;
    if (member->path.n == 0 || is_volume) backup__member_remove_xattrs(member, is_setting);
    if ((!is_root && !is_volume) || backup__predates(cmd, LEVEL_0_7)) return;
    if (!is_root && describe_volume(cmd, member)) return;
    int err = is_root ? kv_quota_list(backup__waiter(cmd), KV_QUOTA_SETTINGS, &entries, NULL)
                      : backup__ask(cmd, &get, NULL, &entries);
    if (err && err != -ENOENT) backup_fail(cmd, err, "cannot read the quotas: %s", err_text(err));
    for (struct reader in = reader_of(buf_slice(&entries)); kv_quota_next(&in, &entry);)
        if (!is_root || entry.account.id >= FS_DEFAULT_ACCOUNT)
            add_setting(member, is_root ? entry.account.id : 0, &entry.account.limit);
    if (!is_root) describe_schedule(cmd, member, backup__quotas_unscheduled(cmd, member->attr.ino, 0));
}

static uint64_t take_number(struct reader *in, uint64_t max)
{
    uint64_t value = 0;
    size_t digits = backup__decimal(slice_of(in->p, reader_left(in)), &value);
    get_bytes(in, digits);
    if (digits == 0 || value > max || (reader_left(in) && get_u8(in) != ' ')) in->bad = true;
    return value;
}

static bool parse_setting(struct reader name, struct reader value, struct fs_account *out)
{
    get_bytes(&name, strlen(QUOTA_XATTR_PREFIX));
    out->id = take_number(&name, fs_group(UINT32_MAX));
    out->limit.given = (uint32_t)take_number(&value, FS_LIMITS_OF_OWNERS | FS_LIMITS_OF_VOLUMES);
    out->limit.bytes = take_number(&value, FS_SIZE_MAX);
    out->limit.files = take_number(&value, FS_SIZE_MAX);
    out->limit.retained = take_number(&value, FS_SIZE_MAX);
    return reader_done(&name) && reader_done(&value);
}

void backup__quotas_collect(const struct backup__member *member, struct buf *entries)
{
    for (struct reader in = reader_of(buf_slice(&member->xattrs)); reader_left(&in);) {
        struct slice name = get_slice32(&in), value = get_slice32(&in);
        struct kv_quota entry = {0};
        if (is_setting(name) && parse_setting(reader_of(name), reader_of(value), &entry.account))
            kv_quota_encode(&entry, entries);
    }
}

struct fs_limits backup__quotas_of_volume(const struct backup__member *member)
{
    static const char name[] = QUOTA_XATTR_PREFIX "0";
    struct fs_account account;
    struct slice value;
    bool found = backup__member_get_xattr(member, name, &value) &&
                 parse_setting(reader_of(slice_str(name)), reader_of(value), &account);
    struct fs_limits settings = found ? account.limit : (struct fs_limits){0};
    if (backup__member_has_xattr(member, UNSCHEDULED_XATTR)) settings.given |= KV_UNSCHEDULED;
    return settings;
}

struct kv_schedule backup__quotas_schedule(const struct backup__member *member)
{
    struct kv_schedule schedule = {0};
    struct slice value;
    if (!backup__member_get_xattr(member, SCHEDULE_XATTR, &value)) return schedule;
    struct reader in = reader_of(value);
    schedule.every_s = (uint32_t)take_number(&in, UINT32_MAX);
    for (unsigned kind = KV_SNAPSHOT_MANUAL + 1; kind < KV_SNAPSHOT_KINDS; kind++)
        schedule.keep[kind] = (uint32_t)take_number(&in, KV_SNAPSHOTS_PER_VOLUME);
    return reader_done(&in) ? schedule : (struct kv_schedule){0};
}

/* ---- users and groups ---- */

/* Fails with -EEXIST if the account has other settings, and with -EXDEV if it would need `to_root`. */
static int restore_account(struct backup_cmd *cmd, const struct fs_account *wanted, bool to_root)
{
    uint8_t id[sizeof wanted->id];
    SCOPED_BUF found = {0};
    struct kv_quota present;
    store_u64(id, wanted->id);
    const struct kv_op get = {.code = KV_QUOTA_GET, .flags = KV_QUOTA_SETTINGS, .data = slice_of(id, sizeof id)};
    const struct kv_op set = kv_op_quota_set(wanted->id, 0, wanted->limit);
    int err = kv_ask(backup__waiter(cmd), &get, NULL, &found);
    struct reader in = reader_of(buf_slice(&found));
    if (!err && kv_quota_next(&in, &present))
        err = kv_same_settings(&present.account.limit, &wanted->limit) ? 0 : -EEXIST;
    else if (!to_root)
        err = -EXDEV;
    else if (!err)
        err = backup__call(cmd, &set, NULL);
    return err;
}

void backup__quotas_restore(struct backup_cmd *cmd, struct slice entries, bool to_root)
{
    struct kv_quota entry;
    bool differs = false;
    int err = 0;
    for (struct reader in = reader_of(entries); !err && !cmd->err && kv_quota_next(&in, &entry);) {
        if (entry.account.id >= FS_DEFAULT_ACCOUNT) err = restore_account(cmd, &entry.account, to_root);
        differs |= err == -EEXIST;
        if (err == -EEXIST) err = 0;
    }
    if (differs) backup__warn(cmd, "users and groups that have quotas keep them; the backup has others");
    if (err == -EXDEV)
        backup__warn(cmd, "the quotas of users and groups are not restored: they apply to the whole cluster, and this "
                          "restore has --to; see `quorumfs quota set`");
    else if (err)
        backup_fail(cmd, err, "cannot restore the quotas of users and groups: %s", err_text(err));
}
