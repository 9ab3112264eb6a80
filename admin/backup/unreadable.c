/* unreadable.c - see unreadable.h. */
#include "admin/backup/unreadable.h"

#include "admin/backup/fetch.h"

struct search {
    struct backup_cmd *cmd;
    struct backup__tree tree;
    struct backup_check *check;
    struct buf *members;
    struct omap *damaged;
};

static struct slice inode_of(const struct backup__member *member)
{
    return slice_of(&member->attr.ino, sizeof member->attr.ino);
}

bool backup__has_inode(const struct omap *set, const struct backup__member *member)
{
    return omap_get(set, inode_of(member), &(struct slice){0});
}

static int read_through(struct backup__fetch *fetch, const struct backup__member *member, struct backup_check *check)
{
    const struct kv_file_range *ranges = (const struct kv_file_range *)member->ranges.p;
    struct slice bytes;
    for (size_t i = 0; i < member->ranges.n / sizeof *ranges; i++)
        for (uint64_t left = ranges[i].len; left; left -= bytes.n) {
            int err = backup__fetch_next(fetch, left, &bytes);
            if (err) return err;
            if (check->progress) check->progress(check, bytes.n);
        }
    return 0;
}

/* Returns how many members were read before a request failed. That request may also cover later members. */
static size_t count_readable(const struct search *s, struct backup__member *members, size_t count)
{
    struct backup__fetch fetch = {.cmd = s->cmd, .session = s->tree.handle & ~KV_SCAN_FOLLOW};
    size_t done = 0;
    int err = 0;
    for (size_t i = 0; i < count; i++) backup__fetch_add(&fetch, buf_slice(&members[i].ranges));
    while (done < count && (err = read_through(&fetch, &members[done], s->check)) == 0) done++;
    if (err && err != -EIO) backup__read_failed(s->cmd, err, &members[done].path);
    backup__fetch_free(&fetch);
    return done;
}

static void find_damaged(const struct search *s)
{
    struct backup__member *members = (struct backup__member *)s->members->p;
    size_t count = s->members->n / sizeof *members;
    for (size_t at = 0, batch = count; at < count && !s->cmd->err;) {
        size_t tried = min_u64(batch, count - at), readable = count_readable(s, members + at, tried);
        at += readable;
        if (tried == 1 && !readable) omap_put(s->damaged, inode_of(&members[at++]), slice_str(""));
        batch = readable == tried ? 2 * tried : 1;
    }
}

void backup__find_damaged(struct backup_cmd *cmd, struct backup__tree tree, struct buf *members, struct omap *damaged)
{
    find_damaged(&(struct search){cmd, tree, &(struct backup_check){0}, members, damaged});
}

static void report_page(const struct search *s)
{
    struct backup__member *members = (struct backup__member *)s->members->p;
    find_damaged(s);
    for (size_t i = 0; i < s->members->n / sizeof *members; i++) {
        bool is_lost = !s->cmd->err && backup__has_inode(s->damaged, &members[i]);
        s->check->unreadable += is_lost;
        if (is_lost && s->check->report) s->check->report(s->check, buf_slice(&members[i].path));
        backup__member_free(&members[i]);
    }
    buf_clear(s->members);
}

/* Returns false if the files may be anywhere in the tree. */
static bool pick_files(const struct omap *files, struct buf *picks)
{
    struct omap_iter it;
    struct omap *seen = omap_new();
    for (omap_seek(&it, files, slice_of("", 1)); it.valid && omap_iter_value(&it).n; omap_next(&it)) {
        if (backup__paths_have(seen, omap_iter_value(&it))) continue;
        backup__paths_add(seen, omap_iter_value(&it));
        backup__picks_add(picks, omap_iter_value(&it), (struct backup__pick){.in = {true}, .below = true});
    }
    backup__picks_sort(picks);
    omap_free(seen);
    return !it.valid;
}

static void search_tree(struct search *s, struct buf *path)
{
    struct backup__scan scan;
    struct buf picks = {0};
    if (s->check->only && pick_files(s->check->only, &picks))
        s->tree.picks = &picks;
    else
        backup__tree_follow(s->cmd, &s->tree);
    backup__scan_open(&scan, s->cmd, s->tree, path);
    for (uint64_t page = 1; backup__scan_next(&scan); page = scan.pages) {
        if (scan.pages != page) report_page(s);
        if (!scan.member.ranges.n || (s->check->only && !backup__has_inode(s->check->only, &scan.member))) continue;
        buf_append(s->members, &scan.member, sizeof scan.member);
        scan.member = (struct backup__member){0};
    }
    report_page(s);
    backup__scan_close(&scan);
    backup__picks_free(&picks);
}

int backup_find_unreadable(struct backup_cmd *cmd, const struct fs_snapshot *snapshot, const char *path,
                           struct backup_check *check)
{
    SCOPED_BUF key = {0}, members = {0};
    struct search s = {.cmd = cmd, .check = check, .members = &members, .damaged = omap_new()};
    cmd->action = "verify";
    int err = backup__path_argument(cmd, path, &key);
    if (!err) err = backup__tree_open(cmd, snapshot, &s.tree);
    if (err)
        backup__read_failed(cmd, err, &key);
    else
        search_tree(&s, &key);
    omap_free(s.damaged);
    return cmd->err;
}
