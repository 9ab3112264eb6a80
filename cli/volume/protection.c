/* protection.c - see protection.h. */
#include "cli/volume/protection.h"

#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "admin/client/reports/copies.h"
#include "admin/client/reports/preview.h"
#include "base/scoped.h"
#include "kv/proto/protection.h"
#include "kv/proto/volume_options.h"
#include "util/text.h"

enum { POLL_US = 10000, ATTEMPTS = 10 };

static int call(const struct protection_request *r, const struct kv_op *op, struct buf *reply)
{
    return cli_call(&r->volumes->client, op, r->volumes->timeout_ms, NULL, reply);
}

static int fetch_progress(struct volumes *v, struct kv_protection_progress *out)
{
    SCOPED_BUF reply = {0};
    const int err = cli_call(&v->client, &(struct kv_op){.code = KV_VOLUME_SURVEY}, v->timeout_ms, NULL, &reply);
    return err || kv_protection_progress_decode(buf_slice(&reply), out) ? err : QE_FRAME;
}

bool protection_is_adopting(struct volumes *v, uint64_t dir)
{
    struct kv_protection_progress progress;
    return fetch_progress(v, &progress) == 0 && progress.adopting == dir;
}

/* Returns once no directory is being adopted, and with `marks` once no data is being marked either. */
static int await_leader(const struct protection_request *r, bool marks, struct kv_protection_progress *out)
{
    for (;; usleep(POLL_US)) {
        const int err = fetch_progress(r->volumes, out);
        if (err || (!out->adopting && !(marks && out->is_marking))) return err;
    }
}

/* ---- judgments, which a dry run shares with the command ---- */

static int refuse_obstacle(const struct protection_request *r, const struct fs_survey *survey, struct slice key)
{
    if (survey->culprit == survey->root)
        return volumes_settings(r->volumes, survey->root, &(struct fs_volume_settings){0}) ? -EXDEV : -EEXIST;
    const struct text_shown shown = text_show(key.n ? key : slice_str("..."));
    if (survey->obstacle == FS_INNER_VOLUME)
        buf_printf(r->why, "it contains the volume /%s, and volumes do not nest; move that out of it first",
                   shown.text);
    else
        buf_printf(
            r->why,
            "the file /%s has hard links both inside and outside the directory, and no link can cross the border "
            "of a volume; `find MOUNTPOINT -inum %" PRIu64 "` lists them, so that you can replace some by copies",
            shown.text, survey->culprit);
    return -EPERM;
}

static int survey_once(const struct protection_request *r, struct fs_survey *survey)
{
    while (!survey->has_ended) {
        SCOPED_BUF request = {0};
        SCOPED_BUF reply = {0};
        fs_survey_encode(survey, &request);
        const int err = call(r, &(struct kv_op){.code = KV_VOLUME_SURVEY, .data = buf_slice(&request)}, &reply);
        struct reader in = reader_of(buf_slice(&reply));
        if (err || !fs_survey_decode(&in, survey)) return err ? err : QE_FRAME;
        if (survey->obstacle) return refuse_obstacle(r, survey, get_bytes(&in, reader_left(&in)));
    }
    return 0;
}

/* Programs may remove the directory in which a survey stands. */
static int survey_tree(const struct protection_request *r, struct fs_survey *survey)
{
    int err = -ESTALE;
    for (unsigned i = 0; i < ATTEMPTS && err == -ESTALE; i++) {
        *survey =
            (struct fs_survey){.root = survey->root, .is_volume = survey->is_volume, .counts_data = r->gives_parity};
        err = survey_once(r, survey);
    }
    return err;
}

/* Returns the error that a volume with these options would get in place of the directory, or in a new one below it. */
static int judge(const struct protection_request *r, uint64_t dir, const struct fs_volume *wants, uint64_t files)
{
    SCOPED_BUF trial = {0};
    kv_volume_trial_encode(&(struct kv_volume_trial){fs_volume_options(wants), files}, &trial);
    const int err = call(r, &(struct kv_op){.code = KV_VOLUME_ADOPT, .ino = dir, .data = buf_slice(&trial)}, NULL);
    if (err == -ENOMEM)
        buf_printf(r->why, "the nodes lack the memory to keep its files in the snapshots too; delete the snapshots or "
                           "add memory, and see `quorumfs status`");
    return err;
}

/* ---- previews ---- */

static void preview_parity(const struct protection_request *r, const struct fs_survey *survey)
{
    struct admin j;
    struct kv_copies_status status;
    struct kv_protection_progress progress = {0};
    admin_open(&j, r->cluster, r->volumes->timeout_ms);
    if (fetch_progress(r->volumes, &progress) == 0 && admin_find_leader(&j) == EXIT_OK &&
        copies_of_cluster(&j.f, &status)) {
        struct kv_parity *parity = &status.settings.parity;
        if (!parity->on && !progress.declines_parity)
            *parity = (struct kv_parity){.on = true, .volume_parities = preview_forecast(&j.f, NULL).volume_parities};
        const struct forecast_change change = {
            .settings = &status.settings, .ages = true, .marked_bytes = survey->markable_bytes};
        const struct forecast after = preview_forecast(&j.f, &change);
        preview_print(&j, &change);
        if (after.columns) preview_warn_of_parity(&after);
        if (after.columns && progress.lacks_reserve)
            puts("This cluster has not yet had the space to reserve for beginning parity. If it is full, coding begins "
                 "only after you have freed up to 48M plus 4 % of a disk on each machine, or 2G if that is less.");
        status.parity.columns = after.columns;
        if (r->dry_run && !after.columns) printf("With --parity, %s.\n", kv_parity_obstacle(&status));
    }
    admin_close(&j);
    if (r->dry_run && survey->left_bytes) printf(PREVIEW_UNMARKED "\n", sized(survey->left_bytes).text);
}

static int preview_standby(const struct protection_request *r, uint64_t bytes, bool omits)
{
    SCOPED_BUF reply = {0};
    SCOPED_BUF entries = {0};
    struct kv_statfs space;
    struct kv_volume entry;
    int err = call(r, &(struct kv_op){.code = KV_STATFS}, &reply);
    if (!err) err = kv_statfs_decode(buf_slice(&reply), &space);
    if (!err) err = volumes_fetch(r->volumes, &entries);
    if (err) return err;
    uint64_t sent = space.used.bytes;
    for (struct reader in = reader_of(buf_slice(&entries)); kv_volume_next(&in, &entry);)
        if (entry.volume.no_standby || entry.volume.no_snapshots) sent = plan_minus(sent, entry.volume.used.bytes);
    printf("files for standbys: %s before, and %s after the next snapshot\n", sized(sent).text,
           sized(omits ? plan_minus(sent, bytes) : sent + bytes).text);
    if (omits) puts("A standby's older snapshots keep the volume's files until they are deleted.");
    return 0;
}

static int preview(const struct protection_request *r, const struct fs_survey *survey, const struct fs_volume *has,
                   const struct fs_volume *wants)
{
    if (r->gives_parity) preview_parity(r, survey);
    if (has->no_standby == wants->no_standby) return 0;
    return preview_standby(r, has->no_snapshots ? 0 : has->used.bytes, wants->no_standby);
}

/* ---- parity ---- */

static int await_marks(const struct protection_request *r)
{
    struct kv_protection_progress progress;
    const int err = await_leader(r, true, &progress);
    if (!err && progress.left_bytes) notice("note: " PREVIEW_UNMARKED, sized(progress.left_bytes).text);
    return err;
}

int protection_set(const struct protection_request *r, const struct fs_volume_settings *has,
                   const struct fs_volume_settings *wants)
{
    SCOPED_BUF entry = {0};
    struct kv_volume found = {0};
    struct fs_survey survey = {.root = has->volume.id, .is_volume = true};
    const struct fs_volume gained = {.no_standby = wants->volume.no_standby && !has->volume.no_standby};
    int err = volumes_fetch_one(r->volumes, r->path, &entry, &found);
    if (!err && (r->dry_run || r->gives_parity || gained.no_standby)) err = judge(r, has->volume.id, &gained, 0);
    if (err == -EEXIST) err = 0;
    if (!err && r->gives_parity) err = survey_tree(r, &survey);
    if (!err) err = preview(r, &survey, &found.volume, &wants->volume);
    if (err || r->dry_run) return err;
    err = volumes_configure(r->volumes, has, wants);
    if (err || !r->gives_parity) return err;
    const struct kv_op op = kv_op_volume_protect(has->volume.id, FS_VOLUME_PARITY, 0);
    volumes_offer_parity(r->volumes);
    err = call(r, &op, NULL);
    return err ? err : await_marks(r);
}

/* ---- adoption ---- */

static int judge_adoption(const struct protection_request *r, const struct fs_volume *wants, struct fs_survey *survey)
{
    const struct fs_amount limit = wants->limit, *used = &survey->used;
    const int err = survey_tree(r, survey);
    if (err) return err;
    if (wants->no_snapshots) {
        buf_printf(r->why, "only a new or empty directory can get --no-snapshots; use --no-scheduled-snapshots and "
                           "--no-standby instead");
        return -ENOTEMPTY;
    }
    if ((!limit.bytes || used->bytes <= limit.bytes) && (!limit.files || used->files <= limit.files))
        return judge(r, wants->id, wants, used->files);
    buf_printf(r->why, "it has %s in %s, which exceeds the limit; give a higher --size or --files",
               sized(used->bytes).text, counted(used->files, "file or directory", "files and directories").text);
    return -EDQUOT;
}

/* Fails with -EAGAIN if another adoption came first, or if this one has met an obstacle that the survey did not see. */
static int try_adoption(const struct protection_request *r, const struct fs_volume_settings *wants)
{
    SCOPED_BUF settings = {0};
    struct fs_volume_settings has;
    struct kv_protection_progress progress;
    fs_volume_settings_encode(wants, &settings);
    if (wants->volume.parity) volumes_offer_parity(r->volumes);
    int err =
        call(r, &(struct kv_op){.code = KV_VOLUME_ADOPT, .ino = wants->volume.id, .data = buf_slice(&settings)}, NULL);
    if (!err || err == -EALREADY || err == -EBUSY) err = await_leader(r, false, &progress);
    if (!err) err = volumes_settings(r->volumes, wants->volume.id, &has);
    if (err) return err == -ENODEV ? -EAGAIN : err;
    return kv_options_difference(&has, wants, kv_options_given(wants)) == KV_OPTION_NONE ? 0 : -EEXIST;
}

static int adopt(const struct protection_request *r, const struct fs_volume_settings *wants)
{
    struct fs_survey survey = {.root = wants->volume.id};
    if (!r->dry_run && protection_is_adopting(r->volumes, survey.root)) return try_adoption(r, wants);
    int err = judge_adoption(r, &wants->volume, &survey);
    if (err) return err;
    const struct fs_volume plain = {.used = survey.used};
    printf("%s has %s in %s; nothing is copied, so no further space is needed\n", text_show(slice_str(r->path)).text,
           sized(plain.used.bytes).text, counted(plain.used.files, "file or directory", "files and directories").text);
    err = preview(r, &survey, &plain, &wants->volume);
    if (err || r->dry_run) return err;
    fflush(stdout);
    for (unsigned i = 0; i < ATTEMPTS && !err && (err = try_adoption(r, wants)) == -EAGAIN; i++)
        err = i + 1 < ATTEMPTS ? judge_adoption(r, &wants->volume, &survey) : err;
    return err;
}

/* `above` is the last directory of the path that exists. */
static int preview_new(const struct protection_request *r, uint64_t above, const struct fs_volume *wants)
{
    int err = judge(r, above, wants, 0);
    if (!err) err = volumes_check_parent(r->volumes, above);
    if (!err) printf("%s is new, and has no files\n", text_show(slice_str(r->path)).text);
    return err == -EEXIST ? -EXDEV : err;
}

int protection_create(const struct protection_request *r, const struct fs_volume_settings *wants)
{
    struct fs_volume_settings in_place = *wants;
    struct fs_attr found;
    int err = volumes_find(r->volumes, r->path, &found);
    if (err || !S_ISDIR(found.mode) || (!found.size && !r->dry_run)) {
        if (!r->dry_run) return volumes_create(r->volumes, r->path, wants);
        return err == -ENOENT ? preview_new(r, found.ino, &wants->volume) : err ? err : -ENOTDIR;
    }
    in_place.volume.id = found.ino;
    in_place.volume.no_snapshots &= found.size != 0;
    err = adopt(r, &in_place);
    return err || r->dry_run || !wants->volume.parity ? err : await_marks(r);
}
