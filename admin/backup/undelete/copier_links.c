/* copier_links.c - links a file again that still has another name. See survivors.h. */
#include "admin/backup/contents.h"
#include "admin/backup/undelete/copier.h"

struct walk {
    struct backup__copier *copier;
    struct buf top;      /* of this walk */
    struct buf dir_path; /* the directory of the previous lookup, */
    struct fs_attr dir;  /* which is zero if it does not exist now */
};

bool backup__survives_as(struct backup_cmd *cmd, const struct backup__member *member, const struct fs_attr *found)
{
    const struct fs_attr *wanted = &member->attr;
    if (!found->nlink ||
        !backup__may_survive(wanted, backup__member_guard(member), found, backup__read_guard(cmd, found)))
        return false;
    if (!S_ISREG(wanted->mode) || (found->ino == wanted->ino && found->version == wanted->version)) return true;
    const struct backup__member present = {.attr = *found, .ranges = member->ranges};
    return found->blocks == wanted->blocks &&
           backup__same_contents(cmd, member, &present, (uint64_t[]){fs_snapshot_tag(cmd->snapshot->id), 0});
}

/* Finds what is now at the path of a member. */
static bool look_up(struct walk *w, const struct backup__member *member, struct fs_attr *out)
{
    struct backup_cmd *cmd = w->copier->cmd;
    SCOPED_BUF path = backup__joined(buf_slice(&w->top), buf_slice(&member->path));
    struct slice parent = buf_slice(&path), name = kv_path_last(&parent);
    if (!slice_eq(parent, buf_slice(&w->dir_path))) {
        buf_clear(&w->dir_path);
        put_bytes(&w->dir_path, parent);
        w->dir = (struct fs_attr){.ino = FS_ROOT_INO};
        if (backup__walk(cmd, parent, KV_PATH_FIND, &w->dir)) w->dir.ino = 0;
    }
    struct kv_reply reply = {0};
    const struct kv_op op = {.code = KV_LOOKUP, .ino = w->dir.ino, .name = name};
    bool found = w->dir.ino && backup__call(cmd, &op, &reply) == 0;
    *out = reply.attr;
    return found;
}

static void try_file(struct backup__copier *c, const struct backup__member *member, const struct fs_attr *found)
{
    if (backup__survives_as(c->cmd, member, found))
        backup__survivors_add(&c->survivors, member->attr.ino, slice_of(&found->ino, sizeof found->ino));
}

/* A scan cannot leave out a part. No link leads out of a volume, and a confined identity may not look there. */
static bool walk(struct backup__survivors *s, unsigned up)
{
    struct backup__copier *c = container_of(s, struct backup__copier, survivors);
    struct walk w = {.copier = c, .dir.ino = FS_ROOT_INO};
    struct backup__scan scan;
    struct backup__tree tree = c->tree;
    struct slice top = buf_slice(&c->from), covered = slice_str("");
    for (unsigned i = 0; i < up; i++) covered = kv_path_last(&top);
    bool is_last = top.n == 0;
    put_bytes(&w.top, top);
    tree.optional = true;
    tree.farthest = PICK_ANCESTOR;
    if (up) {
        tree.picks = NULL;
        backup__tree_follow(c->cmd, &tree);
    }
    backup__scan_open(&scan, c->cmd, tree, &w.top);
    while (backup__survivors_go_on(s) && backup__scan_next(&scan)) {
        const struct backup__member *member = &scan.member;
        is_last |= member->path.n == 0 && backup__member_is_volume(member);
        if (up && kv_path_contains(covered, buf_slice(&member->path))) continue;
        struct fs_attr found;
        uint64_t names = S_ISDIR(member->attr.mode) ? 1 : member->attr.nlink;
        if (backup__survivors_visit(s, member->attr.ino, names) && look_up(&w, member, &found))
            try_file(c, member, &found);
    }
    backup__scan_close(&scan);
    buf_free(&w.top);
    buf_free(&w.dir_path);
    return !is_last && !c->cmd->err;
}

/* The file itself is found by its number, which usually saves the search outside the top. */
static bool find_survivor(struct backup__copier *c, const struct backup__member *member, struct slice *out)
{
    struct backup__survivors *s = &c->survivors;
    struct kv_reply itself;
    const uint64_t ino = member->attr.ino;
    s->walk = walk;
    backup__survivors_search(s, true);
    if (backup__survivor_of(s, ino, out)) return true;
    if (backup__call(c->cmd, &(struct kv_op){.code = KV_GETATTR, .ino = ino}, &itself) == 0 &&
        itself.attr.btime == member->attr.btime && backup__survivors_accept_renamed(s, ino, itself.attr.nlink))
        try_file(c, member, &itself.attr);
    if (!backup__survivor_of(s, ino, out)) backup__survivors_search(s, false);
    return backup__survivor_of(s, ino, out);
}

uint64_t backup__copier_survivor(struct backup__copier *c, const struct backup__member *member)
{
    struct slice survivor;
    backup__pipeline_gather(&c->pipeline);
    return find_survivor(c, member, &survivor) ? load_u64(survivor.p) : 0;
}
