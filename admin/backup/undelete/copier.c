/* copier.c - see copier.h. */
#include "admin/backup/undelete/copier.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "admin/backup/marks.h"
#include "admin/hold/hold.h"
#include "base/format.h"

#define OMITTED_ADVICE                                                                                                 \
    "it was undeleted from a snapshot that omits its files; get them with `quorumfs undelete --from` another "         \
    "snapshot, or with `quorumfs restore --replace`"

/* The copier waits for the pipeline when it has so many unfinished files with several names, or drafts. */
#define UNSETTLED_MAX ((size_t)8 * KV_WINDOW)

/* The survivor may be gone by now, or be in another volume than the directory. The member is then copied. */
struct attempt {
    struct backup__inode *link;
    struct backup__directory dir; /* with a reference of its own */
    struct backup__member member;
    struct buf shown;
};

struct backup__begun {
    struct fs_volume_settings settings;
    const char *flaw; /* why the volume stays unfinished, or NULL */
    char *path;
};

static void settle_links(struct backup__copier *c);

static bool is_in_place(const struct backup__copier *c) { return slice_eq(buf_slice(&c->from), buf_slice(&c->to)); }

/* Such a copy gets narrowed permissions, and may lend its drafts. */
static bool undeletes_in_place(const struct backup__copier *c) { return is_in_place(c) && !c->replaces; }

/* ---- marks ---- */

static void set_mark(struct backup__copier *c, struct backup__directory *dir, bool created)
{
    char text[sizeof "4294967295" MARK_CREATED];
    const char *suffix = dir->draft && dir->draft->is_lent ? MARK_LENT : MARK_CREATED;
    snprintf(text, sizeof text, "%" PRIu32 "%s", c->cmd->snapshot->id, created ? suffix : "");
    backup__inode_change(
        dir->inode, &(struct kv_op){.code = KV_SETXATTR, .name = slice_str(UNFINISHED_XATTR), .data = slice_str(text)});
    dir->marked = true;
}

void backup__copier_begin_change(struct backup__copier *c)
{
    if (!c->top || c->stack.n < c->top) return;
    struct backup__directory *top = (struct backup__directory *)(c->stack.p + c->top) - 1;
    if (top->awaits_mark) set_mark(c, top, false);
    top->awaits_mark = false;
}

/* ---- directories ---- */

struct backup__directory *backup__copier_current(struct backup__copier *c)
{
    check(c->stack.n > 0);
    return (struct backup__directory *)(c->stack.p + c->stack.n) - 1;
}

static struct backup__directory *push(struct backup__copier *c, struct backup__inode *inode,
                                      const struct backup__member *member)
{
    const struct backup__directory dir = {.inode = inode,
                                          .is_hidden =
                                              c->clones || (c->stack.n && backup__copier_current(c)->is_hidden),
                                          .path_length = member->path.n,
                                          .mtime = member->attr.mtime,
                                          .implicit = backup__member_has_xattr(member, KV_SNAPSHOT_IMPLICIT)};
    buf_append(&c->stack, &dir, sizeof dir);
    return backup__copier_current(c);
}

static void note_flags(struct backup__directory *dir, const struct fs_attr *found)
{
    dir->is_append_only = found->flags & FS_FLAG_APPEND;
}

static void conclude_time(const struct backup__directory *dir)
{
    const struct kv_op time = {
        .code = KV_SETATTR, .flags = FS_SET_MTIME | (dir->implicit ? FS_SET_IMPLICIT : 0), .mtime = dir->mtime};
    if (dir->sets_mtime) backup__inode_conclude(dir->inode, &time);
}

/* The directory still has its mark, so a repetition takes the volume from a run that is killed before the release. */
static void finish_volume(struct backup__copier *c, const struct backup__directory *dir)
{
    const uint64_t id = backup__inode_number(dir->inode);
    struct backup__begun *v = dir->volume;
    if (!backup__pipeline_drain(&c->pipeline) && !backup__copy_finish(c->cmd, id, &v->settings, v->flaw, v->path))
        holds_release(c->cmd->holds, id);
    free(v->path);
    free(v);
}

static void pop(struct backup__copier *c)
{
    struct backup__directory *dir = backup__copier_current(c);
    const struct kv_op unmark = {.code = KV_REMOVEXATTR, .name = slice_str(UNFINISHED_XATTR)};
    const bool awaits_drafts =
        c->pending->drafts && dir->sets_mtime && !dir->is_hidden; /* Their names change its time. */
    if (c->stack.n == c->top || dir->volume || awaits_drafts) {
        settle_links(c);
        if (!dir->is_hidden) backup__drafts_publish(c);
        backup__pipeline_drain(&c->pipeline);
    }
    if (dir->draft) backup__inode_restore(dir->inode, &dir->draft->member, false);
    conclude_time(dir);
    const bool keeps_mark = dir->volume && dir->volume->flaw;
    if (dir->volume) finish_volume(c, dir);
    if (dir->marked && !keeps_mark && dir->draft) dir->draft->loses_mark = true;
    if (dir->marked && !keeps_mark && !dir->draft) backup__inode_conclude(dir->inode, &unmark);
    if (dir->marked && dir->may_have_user_mark)
        backup__inode_conclude(dir->inode, &(struct kv_op){.code = KV_REMOVEXATTR, .name = slice_str(FS_USER_MARK)});
    if (dir->is_merged) backup__merge_leave(&c->merge);
    backup__inode_release(dir->inode);
    c->stack.n -= sizeof *dir;
}

/* `found` is NULL if the current directory gets the member's permissions. */
static void merge_directory(struct backup__copier *c, const struct backup__member *member, const struct fs_attr *found)
{
    const struct backup__guard past = backup__member_guard(member);
    backup__merge_enter(&c->merge, past, found ? backup__read_guard(c->cmd, found) : past);
    backup__copier_current(c)->is_merged = true;
}

/* A service would start on the empty volume. A shared one with --no-snapshots is a cache, which may be empty. */
static bool lacks_needed_files(const struct backup__member *member)
{
    struct fs_volume_settings settings;
    if (!backup__member_is_excluded(member) || !member->attr.size) return false;
    backup__member_settings(member, &settings);
    return backup__member_is_unscheduled(member) || settings.volume.exclusive;
}

static void begin_volume(struct backup__copier *c, struct backup__directory *dir, const struct backup__member *member)
{
    struct fs_volume_settings settings;
    struct slice path = slice_str(backup__text(&c->shown));
    const struct slice name = dir->draft ? slice_str(dir->draft->name.text) : kv_path_last(&path);
    if (backup__pipeline_drain(&c->pipeline) ||
        !backup__copy_volume(c->cmd, member, backup__inode_number(dir->inode), name, backup__text(&c->shown),
                             is_in_place(c), &settings))
        return;
    dir->volume = xmalloc(sizeof *dir->volume);
    *dir->volume = (struct backup__begun){settings, .path = str_printf("%s", backup__text(&c->shown))};
    if (backup__member_has_xattr(member, UNFINISHED_XATTR)) dir->volume->flaw = BACKUP_UNFINISHED_SNAPSHOT;
    if (lacks_needed_files(member)) dir->volume->flaw = OMITTED_ADVICE;
}

static void complete_directory(struct backup__copier *c, const struct backup__member *member)
{
    struct backup__directory *dir = backup__copier_current(c);
    const bool needs_mark = !dir->is_hidden || dir->draft || backup__member_is_volume(member);
    if (needs_mark && backup__has_room_for_mark(member)) set_mark(c, dir, true);
    if (!c->clones && !c->cmd->files_only && backup__member_is_volume(member)) begin_volume(c, dir, member);
    if (!dir->draft) backup__inode_restore(dir->inode, member, false);
    dir->sets_mtime = true;
    c->cmd->progress.entries++;
}

/* The run that has begun the volume may still hold it. */
static void hold_again(struct backup__copier *c, uint64_t ino)
{
    struct fs_volume_settings found;
    if (backup__settings_of(c->cmd, ino, &found) && found.volume.id == ino)
        backup__hold(c->cmd, ino, backup__text(&c->shown));
}

void backup__copier_enter(struct backup__copier *c, const struct backup__member *member, const struct fs_attr *dir)
{
    struct backup__mark mark = backup__read_mark(c->cmd, 0, dir);
    struct backup__inode *inode = backup__inode_existing(&c->pipeline, dir->ino, buf_slice(&c->shown));
    const bool completes = mark.created || c->clones || backup__looks_unfinished(&member->attr, dir);
    if (completes && backup__member_is_volume(member) && !c->clones) hold_again(c, dir->ino);
    if (completes) backup__copier_begin_change(c);
    push(c, inode, member)->marked = mark.snapshot != 0;
    note_flags(backup__copier_current(c), dir);
    merge_directory(c, member, completes || c->replaces ? NULL : dir);
    if (completes) backup__inode_reset(inode, S_IFDIR);
    if (completes) complete_directory(c, member);
    if (c->stack.n != c->top) return;
    c->resuming = mark.snapshot != 0;
    backup__copier_current(c)->may_have_user_mark = dir->has_xattr && !(dir->flags & FS_FLAGS_PROTECTING);
    backup__copier_current(c)->awaits_mark =
        !completes && !(dir->flags & FS_FLAGS_PROTECTING) && backup__has_room_for_mark(member);
}

/* ---- objects ---- */

int backup__copier_look_up(struct backup__copier *c, struct slice name, struct fs_attr *out)
{
    struct kv_reply reply;
    const struct backup__directory *dir = backup__copier_current(c);
    if (dir->is_new) return -ENOENT;
    backup__pipeline_gather(&c->pipeline);
    const struct kv_op op = {
        .code = name.n ? KV_LOOKUP : KV_GETATTR, .ino = backup__inode_number(dir->inode), .name = name};
    int err = backup__call(c->cmd, &op, &reply);
    if (err && err != -ENOENT) backup__restore_failed(c->cmd, err, backup__text(&c->shown));
    *out = reply.attr;
    return err;
}

/* Volumes do not nest, so only an old directory outside them has to be looked up. */
struct backup__link_key backup__copier_link_key(struct backup__copier *c, uint64_t ino)
{
    struct fs_volume_settings found;
    uint64_t side = 0;
    for (struct backup__directory *dir = (void *)c->stack.p; dir <= backup__copier_current(c); dir++) {
        if (!dir->knows_side && !side && !dir->is_new) {
            backup__pipeline_gather(&c->pipeline);
            if (backup__settings_of(c->cmd, backup__inode_number(dir->inode), &found)) side = found.volume.id;
        }
        if (!dir->knows_side) dir->side = side;
        dir->knows_side = true;
        side = dir->side;
    }
    return (struct backup__link_key){ino, side};
}

/* Where an object is created. `shown` ends in its name. */
struct place {
    struct backup__inode *dir;
    struct slice shown;
    struct backup__draft *draft; /* if the object is one */
    uint64_t side;               /* known only for an object with several names */
};

static struct place current_place(struct backup__copier *c)
{
    const struct backup__directory *dir = backup__copier_current(c);
    return (struct place){dir->inode, buf_slice(&c->shown), NULL, dir->side};
}

static struct slice name_at(struct place at) { return kv_path_last(&at.shown); }

static struct backup__inode *copy_file(struct backup__copier *c, const struct backup__member *member, struct place at,
                                       const struct backup__saved *replaces)
{
    const struct fs_attr *attr = &member->attr;
    const struct kv_op copy = {
        .code = KV_COPY_RANGE, .ino = attr->ino | fs_snapshot_tag(c->cmd->snapshot->id), .len = attr->size};
    struct backup__inode *file = backup__file_begin(at.dir, attr, name_at(at), at.shown, replaces);
    if (attr->size) backup__inode_change(file, &copy);
    backup__inode_restore(file, member, false);
    backup__file_end(file);
    c->cmd->progress.bytes += attr->size;
    return file;
}

static struct backup__inode *create(const struct backup__member *member, struct place at)
{
    struct kv_op op = backup__creation(member, at.draft ? slice_str(at.draft->name.text) : name_at(at));
    if (S_ISDIR(op.mode)) op.mode = S_IFDIR | FS_DRAFT_MODE;
    if (S_ISDIR(op.mode) && at.draft && !at.draft->is_lent) op.uid = 0;
    struct backup__inode *inode = backup__inode_create(at.dir, &op, at.shown);
    if (at.draft) at.draft->inode = backup__inode_hold(inode);
    return inode;
}

/* Returns the place for a new object, which is a draft unless it is regular, hidden already, below the top of a
 * rollback, or in an append-only directory. */
static struct place new_place(struct backup__copier *c, const struct backup__member *member)
{
    struct place at = current_place(c);
    const bool is_below_top = c->top && c->stack.n >= c->top;
    if (S_ISREG(member->attr.mode) || backup__copier_current(c)->is_hidden || (c->replaces && is_below_top)) return at;
    if (backup__copier_current(c)->is_append_only) return at;
    if (c->pending->draft_count >= UNSETTLED_MAX) {
        settle_links(c);
        backup__drafts_publish(c);
    }
    if (!backup__inode_number(at.dir)) backup__pipeline_drain(&c->pipeline); /* It is being created in place. */
    at.draft = backup__drafts_add(c, backup__inode_number(at.dir), name_at(at));
    return at;
}

void backup__copier_warn_of_omitted(struct backup__copier *c, const struct backup__member *member,
                                    const struct fs_attr *found)
{
    const bool is_unscheduled = backup__member_is_unscheduled(member), is_empty = !found || !found->size;
    c->cmd->omitted += is_unscheduled && (member->attr.size || (c->replaces && !is_empty));
    c->cmd->omitted += !is_unscheduled && !found && lacks_needed_files(member);
    backup__warn(c->cmd, PATH_FORMAT " %s, because %s", backup__text(&c->shown),
                 is_empty ? "is empty" : "stays as it is",
                 is_unscheduled ? "it is a volume that " BACKUP_OMITTED_ADVICE : "snapshots leave out this volume");
}

static void copy_directory(struct backup__copier *c, const struct backup__member *member)
{
    const struct place at = new_place(c, member);
    if (at.draft) at.draft->is_lent = undeletes_in_place(c) && backup__drafts_may_lend(c, member);
    struct backup__directory *dir = push(c, create(member, at), member);
    dir->is_new = true;
    dir->is_hidden |= at.draft != NULL;
    dir->draft = at.draft;
    if (at.draft) {
        at.draft->member.attr = member->attr;
        put_bytes(&at.draft->member.xattrs, buf_slice(&member->xattrs));
    }
    merge_directory(c, member, NULL);
    complete_directory(c, member);
    if (backup__member_is_excluded(member)) backup__copier_warn_of_omitted(c, member, NULL);
}

static bool is_admitted(struct backup__copier *c, const struct backup__member *member)
{
    return backup__merge_admits(&c->merge, backup__text(&c->shown), backup__member_guard(member));
}

/* ---- objects that may have several names ---- */

struct copying {
    struct backup__inode *inode;
    bool is_shared; /* It goes to cmd->copy.links too. A file with protecting flags takes no new name later. */
};

/* Returns a reference to the file that another name of the member has become, or NULL. */
static struct backup__inode *find_copy(struct backup__copier *c, struct backup__link_key link, bool replaces)
{
    struct copying copying;
    struct slice key = slice_of(&link, sizeof link), row;
    const struct backup__link_key tagged = {link.ino | fs_snapshot_tag(c->cmd->snapshot->id), link.side};
    if (omap_get(c->pending->copying, key, &row)) {
        memcpy(&copying, row.p, sizeof copying);
        return backup__inode_hold(copying.inode);
    }
    const bool found =
        omap_get(c->copies, key, &row) ||
        (replaces && c->cmd->copy.links && omap_get(c->cmd->copy.links, slice_of(&tagged, sizeof tagged), &row));
    return found ? backup__inode_existing(&c->pipeline, load_u64(row.p), buf_slice(&c->shown)) : NULL;
}

/* Returns false if the member has not been copied under another name. */
static bool link_to_copy(struct backup__copier *c, const struct backup__member *member, struct place at,
                         const struct backup__saved *replaces)
{
    struct backup__inode *copy = find_copy(c, (struct backup__link_key){member->attr.ino, at.side}, replaces != NULL);
    if (!copy) return false;
    if (replaces)
        backup__file_relink(at.dir, copy, name_at(at), at.shown, replaces);
    else
        backup__inode_release(backup__inode_link(at.dir, copy, name_at(at), at.shown, false));
    backup__inode_release(copy);
    return true;
}

static void copy_leaf(struct backup__copier *c, const struct backup__member *member, struct place at,
                      const struct backup__saved *replaces)
{
    const struct fs_attr *attr = &member->attr;
    const struct copying copying = {S_ISREG(attr->mode) ? copy_file(c, member, at, replaces) : create(member, at),
                                    c->cmd->copy.links && !(attr->flags & FS_FLAGS_PROTECTING)};
    if (!S_ISREG(attr->mode)) backup__inode_restore(copying.inode, member, false);
    const struct backup__link_key link = {attr->ino, at.side};
    if (attr->nlink > 1)
        omap_put(c->pending->copying, slice_of(&link, sizeof link), slice_of(&copying, sizeof copying));
    else
        backup__inode_release(copying.inode);
}

/* A copy under another path stays independent of the original. */
static bool link_to_survivor(struct backup__copier *c, const struct backup__member *member, struct place at)
{
    if (member->attr.nlink < 2 || !is_in_place(c)) return false;
    const uint64_t ino = backup__copier_survivor(c, member);
    if (!ino) return false;
    struct backup__inode *survivor = backup__inode_existing(&c->pipeline, ino, at.shown);
    struct attempt attempt = {.link = backup__inode_link(at.dir, survivor, name_at(at), at.shown, true),
                              .dir = *backup__copier_current(c),
                              .member.attr = member->attr};
    backup__inode_release(survivor);
    backup__inode_hold(attempt.dir.inode);
    put_bytes(&attempt.member.link, buf_slice(&member->link));
    put_bytes(&attempt.member.xattrs, buf_slice(&member->xattrs));
    put_bytes(&attempt.shown, at.shown);
    buf_append(&c->pending->attempts, &attempt, sizeof attempt);
    return true;
}

/* Appends the directory to `refilled` if it gets a copy. */
static void finish_attempt(struct backup__copier *c, struct attempt *attempt, struct buf *refilled)
{
    const struct place at = {attempt->dir.inode, buf_slice(&attempt->shown), NULL, attempt->dir.side};
    if (!backup__inode_number(attempt->link) && !c->cmd->err) {
        if (!link_to_copy(c, &attempt->member, at, NULL)) copy_leaf(c, &attempt->member, at, NULL);
        put_bytes(refilled, slice_of(&attempt->dir, sizeof attempt->dir));
    } else {
        backup__inode_release(attempt->dir.inode);
    }
    backup__inode_release(attempt->link);
    backup__member_free(&attempt->member);
    buf_free(&attempt->shown);
}

/* Copies the files whose survivors took no link, and then records the numbers of all copies. */
static void settle_links(struct backup__copier *c)
{
    struct omap_iter it;
    SCOPED_BUF refilled = {0};
    if (c->pending->attempts.n) backup__pipeline_drain(&c->pipeline);
    for (size_t at = 0; at < c->pending->attempts.n; at += sizeof(struct attempt))
        finish_attempt(c, (struct attempt *)(c->pending->attempts.p + at), &refilled);
    for (size_t at = 0; at < refilled.n; at += sizeof(struct backup__directory)) {
        const struct backup__directory *dir = (struct backup__directory *)(refilled.p + at);
        conclude_time(dir);
        backup__inode_release(dir->inode);
    }
    buf_free(&c->pending->attempts);
    if (omap_count(c->pending->copying)) backup__pipeline_drain(&c->pipeline);
    for (omap_seek(&it, c->pending->copying, slice_of("", 1)); it.valid; omap_next(&it)) {
        struct copying copying;
        memcpy(&copying, omap_iter_value(&it).p, sizeof copying);
        const uint64_t ino = backup__inode_number(copying.inode);
        struct backup__link_key tagged;
        memcpy(&tagged, omap_iter_key(&it).p, sizeof tagged);
        tagged.ino |= fs_snapshot_tag(c->cmd->snapshot->id);
        omap_put(c->copies, omap_iter_key(&it), slice_of(&ino, sizeof ino));
        if (copying.is_shared && !c->cmd->err)
            omap_put(c->cmd->copy.links, slice_of(&tagged, sizeof tagged), slice_of(&ino, sizeof ino));
        backup__inode_release(copying.inode);
    }
    omap_free(c->pending->copying);
    c->pending->copying = omap_new();
}

void backup__copier_copy(struct backup__copier *c, const struct backup__member *member,
                         const struct backup__saved *replaces)
{
    if (!is_admitted(c, member)) return backup__copier_skip(c, member);
    backup__copier_begin_change(c);
    if (S_ISDIR(member->attr.mode)) return copy_directory(c, member);
    if (member->attr.nlink > 1) backup__copier_link_key(c, member->attr.ino);
    const struct place at = current_place(c);
    c->cmd->progress.entries++;
    backup__note_copied(c->cmd, &member->attr, slice_of(member->path.p, member->picked));
    if (!link_to_copy(c, member, at, replaces) && (replaces || !link_to_survivor(c, member, at)))
        copy_leaf(c, member, new_place(c, member), replaces);
    if (omap_count(c->pending->copying) + c->pending->attempts.n / sizeof(struct attempt) >= UNSETTLED_MAX)
        settle_links(c);
}

void backup__copier_skip(struct backup__copier *c, const struct backup__member *member)
{
    buf_clear(&c->skipped);
    put_bytes(&c->skipped, buf_slice(&member->path));
}

/* ---- the walk ---- */

/* Recreates or completes one directory above the top with all its attributes. Its mode alone could grant more than its
 * ACL did. `found` is NULL if it is missing. Returns false if the snapshot has no such directory. */
static bool copy_parent(struct backup__copier *c, const struct fs_attr *found)
{
    struct backup__scan scan;
    struct backup__tree tree = c->tree;
    tree.optional = true;
    tree.picks = NULL;
    SCOPED_BUF key = {0};
    kv_path_normalize(backup__text(&c->shown), &key);
    backup__scan_open_narrowing(&scan, c->cmd, tree, &key, undeletes_in_place(c));
    bool exists = backup__scan_next(&scan) && S_ISDIR(scan.member.attr.mode);
    if (exists) backup__copier_narrow(c, &scan.member, found);
    if (exists && found) backup__copier_enter(c, &scan.member, found);
    if (exists && !found && is_admitted(c, &scan.member)) copy_directory(c, &scan.member);
    backup__scan_close(&scan);
    return exists;
}

static void open_parents(struct backup__copier *c)
{
    const struct backup__member plain = {0};
    struct slice path = buf_slice(&c->to);
    bool in_place = slice_eq(buf_slice(&c->from), path);
    kv_path_last(&path);
    push(c, backup__inode_existing(&c->pipeline, FS_ROOT_INO, slice_str("/")), &plain);
    struct fs_attr root;
    if (!path.n && !backup__copier_look_up(c, slice_str(""), &root)) note_flags(backup__copier_current(c), &root);
    while (path.n && !c->cmd->err && !c->merge.refused) {
        struct fs_attr attr = {0};
        struct slice name = kv_path_next(&path);
        put_u8(&c->shown, '/');
        put_bytes(&c->shown, name);
        backup__text(&c->shown); /* A later terminator must not move the name. */
        bool exists = backup__copier_look_up(c, name, &attr) == 0;
        bool may_be_ours = exists && in_place && S_ISDIR(attr.mode) && attr.btime > c->cmd->snapshot->time &&
                           (backup__looks_unfinished(&(struct fs_attr){.uid = attr.uid}, &attr) ||
                            backup__read_mark(c->cmd, 0, &attr).created);
        if (in_place && (!exists || may_be_ours) && copy_parent(c, exists ? &attr : NULL)) continue;
        if (exists)
            note_flags(push(c, backup__inode_existing(&c->pipeline, attr.ino, buf_slice(&c->shown)), &plain), &attr);
        else
            backup_fail(c->cmd, -ENOENT,
                        "the cluster has no directory " PATH_FORMAT
                        "; --to needs a path in an existing directory of a mount",
                        backup__text(&c->shown) + 1);
    }
}

static void visit_member(struct backup__copier *c, struct backup__member *member, backup__copier_fn *visit)
{
    struct slice parent = buf_slice(&member->path);
    if (c->skipped.n && kv_path_contains(buf_slice(&c->skipped), parent)) return;
    if (backup__is_draft(kv_path_last(&parent)) && !c->replaces) return backup__copier_skip(c, member);
    while (backup__copier_current(c)->path_length > parent.n) pop(c);
    buf_clear(&c->shown);
    backup__put_absolute(&c->shown, buf_slice(&c->to), buf_slice(&member->path));
    struct slice path = slice_str(backup__text(&c->shown)); /* A later terminator must not move the name. */
    if (backup__member_is_volume(member) && !is_in_place(c)) backup__copy_drop_labels(member);
    visit(c, member, kv_path_last(&path));
}

void backup__copier_run(struct backup__copier *c, backup__copier_fn *visit)
{
    struct backup__scan scan;
    open_parents(c);
    if (c->cmd->err || c->merge.refused) return;
    size_t parents = c->stack.n;
    c->top = parents + sizeof(struct backup__directory);
    c->tree.farthest = PICK_ANCESTOR;
    backup__scan_open_narrowing(&scan, c->cmd, c->tree, &c->from, undeletes_in_place(c));
    while (backup__scan_next(&scan)) {
        visit_member(c, &scan.member, visit);
        if (c->stack.n == parents) break; /* The top has not been entered. */
    }
    backup__scan_close(&scan);
}

int backup__copier_open(struct backup__copier *c, struct backup_cmd *cmd, const char *from, const char *to)
{
    *c = (struct backup__copier){
        .cmd = cmd, .copies = omap_new(), .pending = xcalloc(1, sizeof *c->pending), .merge.cmd = cmd};
    c->pending->run = io_random();
    c->pending->copying = omap_new();
    cmd->action = "restore";
    backup__pipeline_init(&c->pipeline, cmd, false);
    c->tree = backup__tree_followed(cmd, cmd->snapshot);
    backup__path_argument(cmd, from, &c->from);
    if (backup__path_argument(cmd, to, &c->to) == 0) backup__copier_enter_parents(c);
    return cmd->err;
}

int backup__copier_close(struct backup__copier *c)
{
    const struct backup__directory *open = (const struct backup__directory *)c->stack.p;
    const size_t up_to_top = min_u64(c->stack.n, c->top ? c->top : SIZE_MAX) / sizeof *open;
    const bool is_one_draft = up_to_top && open[up_to_top - 1].is_hidden && !c->clones;
    if (c->stack.n < c->top) settle_links(c); /* The top is no directory. */
    while (c->stack.n) pop(c);
    backup__drafts_publish(c);
    backup__pipeline_finish(&c->pipeline);
    if (is_one_draft && c->cmd->err) c->cmd->changed = false;
    backup__mention_narrowed(c->cmd, c->pending->narrowed);
    backup__merge_finish(&c->merge);
    backup__survivors_free(&c->survivors);
    omap_free(c->copies);
    omap_free(c->pending->copying);
    free(c->pending);
    buf_free(&c->from);
    buf_free(&c->to);
    buf_free(&c->stack);
    buf_free(&c->skipped);
    buf_free(&c->shown);
    return c->cmd->err;
}
