/* scan.c - see scan.h. */
#include "admin/backup/scan.h"

#include <stdlib.h>

#include "admin/backup/archive/seal.h"
#include "admin/backup/quotas.h"
#include "kv/proto/changes.h"

#define PAGE_BYTES ((uint64_t)256 * 1024)

enum { PICKS_AHEAD = 64 };

int backup__read_failed(struct backup_cmd *cmd, int err, struct buf *path)
{
    const char *cause = err_text(err);
    if (err == -EUSERS) cause = "too many backups are running; wait for one to finish";
    if (err == -ENOENT) cause = "no such directory; give the path from the root of the cluster, not of this machine";
    if (err == -ENOENT && cmd->snapshot && !cmd->offline)
        cause = "the snapshot has no such directory; see `quorumfs undelete --list PATH`";
    if (err == -EIO)
        cause = "no node can read this file or one shortly after it; `quorumfs scrub --list-damaged` names it, and "
                "`quorumfs backup --skip-damaged` saves the rest";
    if (err == -ESTALE || err == QE_SESSION)
        cause = cmd->snapshot ? "the snapshot has been deleted; choose one from `quorumfs snapshot list`"
                              : "the snapshot has expired or was lost when the nodes restarted; start the backup again";
    return backup_fail(cmd, err, "cannot %s " PATH_FORMAT ": %s", cmd->action, path->n ? backup__text(path) : "/",
                       cause);
}

int backup__tree_open(struct backup_cmd *cmd, const struct fs_snapshot *snapshot, struct backup__tree *out)
{
    struct kv_reply reply;
    if (snapshot) {
        *out = (struct backup__tree){.handle = KV_SNAPSHOT_NAMED | snapshot->id, .index = snapshot->index};
        return 0;
    }
    if (cmd->offline) {
        *out = (struct backup__tree){.index = cmd->offline->index};
        return 0;
    }
    int err = backup__call(cmd, &(struct kv_op){.code = KV_SNAPSHOT_PREPARE}, &reply);
    if (!err) err = backup__call(cmd, &(struct kv_op){.code = KV_SNAPSHOT_OPEN}, &reply);
    *out = (struct backup__tree){.handle = kv_client_session(cmd->kv), .index = reply.index};
    /* Followers learn of a commit with the next entry, so this empty change makes them pin the snapshot at once. */
    return err ? err : backup__call(cmd, &(struct kv_op){.code = KV_RELEASE}, &reply);
}

void backup__tree_follow(const struct backup_cmd *cmd, struct backup__tree *tree)
{
    if (tree->handle & KV_SNAPSHOT_NAMED && !backup__predates(cmd, LEVEL_0_4)) tree->handle |= KV_SCAN_FOLLOW;
}

struct backup__tree backup__tree_followed(struct backup_cmd *cmd, const struct fs_snapshot *snapshot)
{
    struct backup__tree tree;
    check(snapshot);
    backup__tree_open(cmd, snapshot, &tree);
    backup__tree_follow(cmd, &tree);
    return tree;
}

/* ---- picks ---- */

static struct backup__pick *pick_at(const struct buf *picks, size_t i) { return (struct backup__pick *)picks->p + i; }
static size_t count_of(const struct buf *picks) { return picks->n / sizeof(struct backup__pick); }

void backup__picks_add(struct buf *picks, struct slice path, struct backup__pick pick)
{
    pick.path = (struct buf){0};
    put_bytes(&pick.path, path);
    buf_append(picks, &pick, sizeof pick);
}

static int by_path_and_role(const void *first, const void *second)
{
    const struct backup__pick *a = first, *b = second;
    const int order = backup__compare_paths(&a->path, &b->path);
    return order ? order : (int)a->role - (int)b->role;
}

void backup__picks_sort(struct buf *picks)
{
    size_t kept = 0;
    if (picks->n) qsort(picks->p, count_of(picks), sizeof(struct backup__pick), by_path_and_role);
    for (size_t i = 0; i < count_of(picks); i++) {
        if (kept && backup__compare_paths(&pick_at(picks, kept - 1)->path, &pick_at(picks, i)->path) == 0)
            buf_free(&pick_at(picks, i)->path);
        else
            *pick_at(picks, kept++) = *pick_at(picks, i);
    }
    picks->n = kept * sizeof(struct backup__pick);
}

void backup__picks_free(struct buf *picks)
{
    for (size_t i = 0; i < count_of(picks); i++) buf_free(&pick_at(picks, i)->path);
    buf_free(picks);
}

/* Returns NULL at the end. */
static const struct backup__pick *next_pick(const struct backup__tree *tree, size_t *position)
{
    while (tree->picks && *position < count_of(tree->picks)) {
        const struct backup__pick *pick = pick_at(tree->picks, (*position)++);
        if (pick->in[tree->side] && pick->role <= tree->farthest) return pick;
    }
    return NULL;
}

/* ---- one tree ---- */

/* `pick` is NULL in a whole scan. */
static void request_page(struct backup__scan *s, struct kv_request *request, const struct backup__pick *pick,
                         struct slice cursor)
{
    SCOPED_BUF path = backup__joined(buf_slice(s->path), pick ? buf_slice(&pick->path) : slice_str(""));
    struct kv_op op = {
        .code = KV_SNAPSHOT_SCAN, .off = s->tree.handle, .len = PAGE_BYTES, .name = buf_slice(&path), .data = cursor};
    if (!pick) op.name = buf_slice(s->path); /* The reader of stopped nodes borrows it. */
    if (pick) op.len |= (pick->below ? 0 : KV_SCAN_ALONE) | (pick->path.n ? KV_SCAN_INNER : 0);
    if (s->narrows) op.len |= KV_SCAN_NARROWED;
    kv_request_start(request, backup__waiter(s->cmd), &op);
}

/* The next page is requested before this one is used. Small picks together count as one page. */
static void take_page(struct backup__scan *s, struct kv_request *request)
{
    struct kv_scan_record record = {0};
    int err = kv_request_finish(request);
    buf_clear(&s->page);
    if (!err) put_bytes(&s->page, request->reply.data);
    s->bytes += s->page.n;
    s->pages = s->pick ? 1 + s->bytes / PAGE_BYTES : s->pages + 1;
    struct reader in = s->unread = reader_of(buf_slice(&s->page));
    while (record.kind != KV_SCAN_CURSOR && kv_scan_record_next(&in, &record)) continue;
    s->requested = false;
    if ((err == -ENOENT || err == -ENOTDIR) && s->tree.optional && s->pages == 1 && !s->pick) return;
    if (err || !reader_done(&in)) return (void)backup__read_failed(s->cmd, err ? err : QE_FRAME, s->path);
    s->requested = record.kind == KV_SCAN_CURSOR;
    if (s->requested) request_page(s, &s->request, s->pick, record.value);
}

/* Returns false if there is no further pick. */
static bool take_pick(struct backup__scan *s)
{
    for (const struct backup__pick *pick;
         s->asked - s->taken < PICKS_AHEAD && (pick = next_pick(&s->tree, &s->next_asked));)
        request_page(s, &s->ahead[s->asked++ % PICKS_AHEAD], pick, (struct slice){0});
    if (s->taken == s->asked) return false;
    s->pick = next_pick(&s->tree, &s->next_taken);
    take_page(s, &s->ahead[s->taken++ % PICKS_AHEAD]);
    return true;
}

/* GNU tar extracts a sparse file correctly only if its ranges consist of whole blocks. */
static void add_range(struct backup__member *member, uint64_t off, uint64_t len)
{
    struct buf *ranges = &member->ranges;
    struct kv_file_range *last = ranges->n ? (struct kv_file_range *)(ranges->p + ranges->n) - 1 : NULL;
    uint64_t start = off - off % TAR_BLOCK;
    uint64_t end = min_u64((off + len + TAR_BLOCK - 1) / TAR_BLOCK * TAR_BLOCK, member->attr.size);
    if (last && last->off + last->len >= start)
        last->len = end - last->off;
    else
        buf_append(ranges, &(struct kv_file_range){member->attr.ino, start, end - start}, sizeof *last);
}

static void take_record(struct backup__member *member, const struct backup__pick *pick,
                        const struct kv_scan_record *record)
{
    if (record->kind == KV_SCAN_OBJECT) {
        member->path.n = member->link.n = member->xattrs.n = member->ranges.n = 0;
        member->hard_link = false;
        member->attr = record->attr;
        const struct slice picked = pick ? buf_slice(&pick->path) : slice_str("");
        member->picked = picked.n;
        member->role = pick ? pick->role : PICK_CHANGE;
        put_bytes(&member->path, picked);
        if (picked.n && record->name.n) put_u8(&member->path, '/');
        put_bytes(&member->path, record->name);
        put_bytes(&member->link, record->value);
    }
    if (record->kind == KV_SCAN_XATTR) backup__member_add_xattr(member, record->name, record->value);
    if (record->kind == KV_SCAN_RANGE) add_range(member, record->off, record->len);
}

void backup__scan_open(struct backup__scan *s, struct backup_cmd *cmd, struct backup__tree tree, struct buf *path)
{
    backup__scan_open_narrowing(s, cmd, tree, path, false);
}

void backup__scan_open_narrowing(struct backup__scan *s, struct backup_cmd *cmd, struct backup__tree tree,
                                 struct buf *path, bool narrows)
{
    *s = (struct backup__scan){.cmd = cmd, .tree = tree, .path = path, .narrows = narrows};
    s->requested = !tree.picks;
    if (tree.picks)
        s->ahead = xcalloc(PICKS_AHEAD, sizeof *s->ahead);
    else
        request_page(s, &s->request, NULL, (struct slice){0});
}

bool backup__scan_next(struct backup__scan *s)
{
    for (struct kv_scan_record record; !s->cmd->err;) {
        if (kv_scan_record_next(&s->unread, &record)) {
            if (record.kind == KV_SCAN_END) return true;
            take_record(&s->member, s->pick, &record);
        } else if (s->requested) {
            take_page(s, &s->request);
        } else if (!take_pick(s)) {
            break;
        }
    }
    return false;
}

void backup__scan_close(struct backup__scan *s)
{
    kv_request_finish(&s->request);
    for (size_t i = 0; s->ahead && i < PICKS_AHEAD; i++) {
        kv_request_finish(&s->ahead[i]);
        buf_free(&s->ahead[i].data);
    }
    free(s->ahead);
    backup__member_free(&s->member);
    buf_free(&s->request.data);
    buf_free(&s->page);
}

int backup__scan_top(struct backup_cmd *cmd, struct backup__tree tree, struct slice path, struct backup__member *out)
{
    SCOPED_BUF page = {0};
    *out = (struct backup__member){0};
    const int err =
        backup__ask(cmd, &(struct kv_op){.code = KV_SNAPSHOT_SCAN, .off = tree.handle, .name = path}, NULL, &page);
    struct reader in = reader_of(buf_slice(&page));
    for (struct kv_scan_record record; !err && kv_scan_record_next(&in, &record);) take_record(out, NULL, &record);
    return err || out->attr.mode ? err : QE_FRAME;
}

/* ---- two trees ---- */

/* A slash sorts before every byte of a name. */
int backup__compare_paths(const struct buf *a, const struct buf *b)
{
    for (size_t i = 0; i < a->n && i < b->n; i++)
        if (a->p[i] != b->p[i]) return a->p[i] == '/' ? -1 : b->p[i] == '/' ? 1 : a->p[i] - b->p[i];
    return (a->n > b->n) - (a->n < b->n);
}

bool backup__tree_omits(struct backup_cmd *cmd, struct backup__tree tree, const struct backup__member *member)
{
    return tree.handle & KV_SNAPSHOT_NAMED && backup__member_is_volume(member) &&
           backup__quotas_unscheduled(cmd, member->attr.ino, fs_snapshot_tag((uint32_t)tree.handle));
}

/* `there` is what the tree has at the member's path. If that is the same volume, it saves a query. */
static bool omits(const struct backup__scan *s, const struct backup__member *member, const struct backup__member *there)
{
    if (member && there && there->attr.ino == member->attr.ino) return backup__member_is_unscheduled(there);
    return member && backup__tree_omits(s->cmd, s->tree, member);
}

bool backup__scan_beyond(struct backup__scan *s, bool skips_entries)
{
    SCOPED_BUF dir = skips_entries ? backup__joined(buf_slice(&s->member.path), slice_str("")) : (struct buf){0};
    bool found = backup__scan_next(s);
    while (found && skips_entries && kv_path_contains(buf_slice(&dir), buf_slice(&s->member.path)))
        found = backup__scan_next(s);
    return found;
}

int backup__scan_both(struct backup_cmd *cmd, const struct backup__tree trees[2], enum backup__spared spared,
                      struct buf *path, backup__pair_fn *visit, void *ctx)
{
    struct backup__scan older, newer;
    backup__scan_open(&older, cmd, trees[0], path);
    backup__scan_open(&newer, cmd, trees[1], path);
    bool has_older = backup__scan_next(&older), has_newer = backup__scan_next(&newer);
    if (!has_older && !has_newer && !trees[0].picks && !trees[1].picks)
        backup_fail(cmd, -ENOENT, "neither tree has " PATH_FORMAT "; give the path from the root of the cluster",
                    backup__text(path));
    while ((has_older || has_newer) && !cmd->err) {
        int order = !has_older ? 1 : !has_newer ? -1 : backup__compare_paths(&older.member.path, &newer.member.path);
        struct backup__pair pair = {.older = order <= 0 ? &older.member : NULL,
                                    .newer = order >= 0 ? &newer.member : NULL};
        pair.skips_older = spared == SPARES_OLDER && omits(&newer, pair.older, pair.newer);
        pair.skips_newer = spared == SPARES_NEWER && omits(&older, pair.newer, pair.older);
        visit(ctx, &pair);
        check((pair.older || !pair.skips_older) && (pair.newer || !pair.skips_newer));
        if (order <= 0) has_older = backup__scan_beyond(&older, pair.skips_older);
        if (order >= 0) has_newer = backup__scan_beyond(&newer, pair.skips_newer);
    }
    backup__scan_close(&older);
    backup__scan_close(&newer);
    return cmd->err;
}

bool backup__unchanged(const struct fs_attr *older, const struct fs_attr *newer)
{
    return older->ino == newer->ino && older->version == newer->version && older->ctime == newer->ctime;
}
