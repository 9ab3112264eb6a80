/* rollback_holds.c - see rollback_holds.h. */
#include "cli/backup/rollback_holds.h"

#include <stdlib.h>

#include "admin/hold/hold.h"
#include "base/affix.h"
#include "base/format.h"
#include "base/scoped.h"
#include "cli/backup/safeguard.h"
#include "kv/proto/unscheduled.h"
#include "util/text.h"

struct rollback_volume {
    uint64_t id;
    const char *path; /* the first of the rollback that touches it */
    bool is_whole, is_exclusive, was_unfinished;
    bool stays_unfinished; /* The snapshot has it so. */
};

static struct backup_cmd *cmd_of(const struct rollback_holds *h) { return h->rollback->resolver->cmd; }

static int call(const struct rollback_holds *h, struct kv_op op, struct buf *data)
{
    return cli_call(&h->rollback->volumes->client, &op, cmd_of(h)->timeout_ms, NULL, data);
}

static void put_subject(struct buf *out, const char *path)
{
    buf_printf(out, "a rollback of ");
    text_shell_inline(out, path);
}

char *rollback_holds_advice(const char *path, const char *remedy)
{
    struct buf text = {0};
    put_subject(&text, path);
    buf_printf(&text, " has begun; ");
    /* A command that is cut short could name another path. */
    buf_printf(&text, "%s",
               text.n + strlen(remedy) <= FS_VOLUME_ADVICE_MAX ? remedy : "repeat its command to finish it");
    return (char *)text.p;
}

/* ---- finding the volumes ---- */

static bool shows_unfinished(const struct rollback_holds *h, const struct choice *choice, struct slice key)
{
    SCOPED_BUF path = {0};
    struct fs_attr root;
    buf_printf(&path, "/%.*s", (int)key.n, (const char *)key.p);
    const bool found = backup_find(cmd_of(h), choice->snapshot, (const char *)path.p, &root, NULL) == 0;
    return found && backup_unfinished(cmd_of(h), choice->snapshot, &root);
}

static void add_volume(struct rollback_holds *h, const struct kv_volume *entry, const struct choice *choice,
                       bool is_whole)
{
    struct rollback_volume *v = h->all;
    while (v < h->all + h->count && v->id != entry->volume.id) v++;
    if (v == h->all + h->count)
        h->all[h->count++] =
            (struct rollback_volume){.id = entry->volume.id,
                                     .path = choice->target,
                                     .is_whole = is_whole,
                                     .is_exclusive = entry->volume.exclusive,
                                     .stays_unfinished = is_whole && shows_unfinished(h, choice, entry->key)};
}

/* The rollback leaves a volume alone if the snapshot omits its files. */
static int add_volumes(struct rollback_holds *h, const struct choice *choice, struct slice entries, uint64_t *within)
{
    const struct slice tree = slice_str(choice->target + 1);
    SCOPED_BUF omitted = {0};
    struct kv_volume entry;
    bool has_asked = false;
    int err = 0;
    for (struct reader in = reader_of(entries); !err && kv_volume_next(&in, &entry);) {
        const bool contains = kv_path_contains(entry.key, tree), is_whole = kv_path_contains(tree, entry.key);
        if (entry.volume.no_snapshots || (!contains && !is_whole)) continue;
        if (contains) {
            *within = entry.volume.id;
            snprintf(h->only_path, sizeof h->only_path, "/%.*s", (int)entry.key.n, (const char *)entry.key.p);
        }
        if (!contains && !has_asked)
            err = volumes_fetch_unscheduled(h->rollback->volumes, 0, fs_snapshot_tag(choice->snapshot->id), &omitted);
        has_asked |= !contains;
        if (!kv_unscheduled_has(buf_slice(&omitted), entry.volume.id)) add_volume(h, &entry, choice, is_whole);
    }
    return err;
}

static int find_volumes(struct rollback_holds *h)
{
    const struct rollback *r = h->rollback;
    SCOPED_BUF entries = {0};
    struct kv_volume entry;
    size_t total = 0;
    int err = volumes_fetch(r->volumes, &entries);
    for (struct reader in = reader_of(buf_slice(&entries)); kv_volume_next(&in, &entry);) total++;
    h->all = xcalloc(total + 1, sizeof *h->all);
    for (size_t i = 0; i < r->count && !err; i++) {
        uint64_t within = 0;
        err = add_volumes(h, &r->choices[i], buf_slice(&entries), &within);
        h->only = i == 0 || within == h->only ? within : 0;
    }
    return err ? catalog_failed(err, "list the volumes") : 0;
}

/* ---- holding ---- */

/* Returns whether the advice is that of a rollback whose path this one has or contains. */
static bool continues(const struct rollback *r, struct slice advice)
{
    bool found = false;
    for (size_t i = 0; i < r->count && !found; i++) {
        SCOPED_BUF subject = {0};
        put_subject(&subject, r->choices[i].target);
        found = advice.n > subject.n && slice_starts_with(advice, buf_slice(&subject)) &&
                (advice.p[subject.n] == ' ' || advice.p[subject.n] == '/');
    }
    return found;
}

static int read_use(const struct rollback_holds *h, uint64_t id, struct buf *reply, struct kv_volume_use *use)
{
    *use = (struct kv_volume_use){0};
    buf_clear(reply);
    const int err = call(h, (struct kv_op){.code = KV_VOLUME_USE, .ino = id}, reply);
    return err || kv_volume_use_decode(buf_slice(reply), use) ? err : QE_FRAME;
}

static int take_volume(const struct rollback_holds *h, struct rollback_volume *v)
{
    struct holds *holds = cmd_of(h)->holds;
    SCOPED_BUF reply = {0}, why = {0};
    struct kv_volume_use use;
    const bool needs_hold = v->is_whole || v->is_exclusive;
    int err = needs_hold ? 0 : read_use(h, v->id, &reply, &use);
    if (!err && (needs_hold || use.session)) {
        err = holds_take(holds, v->id);
        if (err && err != -ETIMEDOUT) buf_printf(&why, "%s", holds_why(holds));
        if (!err) err = read_use(h, v->id, &reply, &use);
    }
    v->was_unfinished = !err && use.is_unfinished;
    if (v->was_unfinished && !v->is_whole && !continues(h->rollback, use.advice)) {
        use.session = 0;
        hold_explain(&use, &why);
    }
    return why.n ? fail(EXIT_FAILED, "nothing has been changed, because %s", (const char *)why.p)
           : err ? catalog_failed(err, "hold the volume")
                 : 0;
}

/* After two volumes have traded places, a snapshot of the cluster has a state for the path and another for the volume.
 */
static bool has_two_states(const struct rollback_holds *h, const struct rollback_volume *v)
{
    const struct fs_snapshot *snapshot = h->rollback->choices->snapshot;
    struct fs_attr there;
    return backup_find(cmd_of(h), snapshot, v->path, &there, NULL) == 0 && fs_untagged(there.ino) != v->id &&
           backup_has_moved(cmd_of(h), snapshot, v->id, v->path);
}

static int check_volume(const struct rollback_holds *h, const struct rollback_volume *v)
{
    const struct rollback *r = h->rollback;
    const bool examines_source = r->of_volume && !cmd_of(h)->copy.despite_locks;
    if (examines_source && has_two_states(h, v))
        return fail(EXIT_FAILED, "nothing has been changed, because that snapshot has this volume under another path, "
                                 "and other files under this one; add --force to get those files");
    if (examines_source && v->stays_unfinished)
        return fail(EXIT_FAILED, "nothing has been changed, because the volume was unfinished in that snapshot, which "
                                 "may lack files; name another one, or add --force");
    return v->is_whole || v->is_exclusive ? safeguard_volume(&r->volumes->client, cmd_of(h)->timeout_ms, v->id) : 0;
}

int rollback_holds_take(struct rollback_holds *holds)
{
    int code = find_volumes(holds);
    for (size_t i = 0; i < holds->count && !code; i++) code = check_volume(holds, &holds->all[i]);
    for (size_t i = 0; i < holds->count && !code; i++) code = take_volume(holds, &holds->all[i]);
    return code;
}

/* ---- marks ---- */

static int mark(const struct rollback_holds *h, uint64_t id, struct slice advice)
{
    advice.n = min_u64(advice.n, FS_VOLUME_ADVICE_MAX);
    return call(h, (struct kv_op){.code = KV_VOLUME_MARK, .ino = id, .data = advice}, NULL);
}

int rollback_holds_begin(const struct rollback_holds *holds, const char *remedy)
{
    int err = 0;
    for (size_t i = 0; i < holds->count && !err; i++) {
        SCOPED_TEXT advice = rollback_holds_advice(holds->all[i].path, remedy);
        err = mark(holds, holds->all[i].id, slice_str(advice));
        if (!err && !holds->all[i].is_whole) err = backup_show_unfinished(cmd_of(holds), holds->all[i].id, true);
    }
    if (err == -EBUSY) return fail(EXIT_FAILED, "a mount has just taken the volume; see `quorumfs volume list`");
    return err ? catalog_failed(err, "mark the volume as unfinished") : 0;
}

static int keep_unfinished(const struct rollback_holds *h, const struct rollback_volume *v)
{
    notice("warning: a volume at %s stays unfinished: " BACKUP_UNFINISHED_SNAPSHOT, text_show(slice_str(v->path)).text);
    const int err = backup_show_unfinished(cmd_of(h), v->id, true);
    return err ? err : mark(h, v->id, slice_str(BACKUP_UNFINISHED_SNAPSHOT));
}

/* A withdrawal follows a failure of the command. */
static int unmark(const struct rollback_holds *h, const struct rollback_volume *v)
{
    struct backup_cmd cmd = *cmd_of(h);
    cmd.err = 0;
    const int err = v->is_whole ? 0 : backup_show_unfinished(&cmd, v->id, false);
    return err ? err : mark(h, v->id, (struct slice){0});
}

int rollback_holds_finish(const struct rollback_holds *holds, bool is_complete)
{
    int err = 0;
    for (size_t i = 0; i < holds->count && (!err || !is_complete); i++)
        if (is_complete && holds->all[i].stays_unfinished)
            err = keep_unfinished(holds, &holds->all[i]);
        else if (is_complete || !holds->all[i].was_unfinished)
            err = unmark(holds, &holds->all[i]);
    return err && is_complete ? catalog_failed(err, "mark the volume as finished") : 0;
}

void rollback_holds_free(struct rollback_holds *holds) { free(holds->all); }
