/* heirs.c - see heirs.h. */
#include "fs/snapshots/heirs.h"

#include "base/scoped.h"
#include "fs/inode.h"
#include "fs/snapshots/history.h"

enum { HEIGHT_MAX = 32 }; /* Only the union of two lines makes a tree higher. */

#define LINE slice_str("+")

struct member {
    uint64_t ino, parent;
    uint64_t oldest;       /* as in struct fs_last_rights */
    struct fs_heirs heirs; /* of a root */
    bool has_row, has_children;
};

/* An inode without a row is a line of its own. */
static struct member load(const struct fs *fs, uint64_t ino)
{
    struct fs_last_rights own, earlier;
    struct reader in = fs__last_rights_at(fs, ino, LINE);
    if (!fs__last_rights_next(&in, &own) || own.attr.mode) return (struct member){.ino = ino, .oldest = ino};
    const struct fs_heirs heirs = {own.attr.ino, fs__last_rights_next(&in, &earlier) ? earlier.attr.ino : 0};
    return (struct member){ino, own.dir, own.oldest, own.dir ? (struct fs_heirs){0} : heirs, true, own.attr.uid};
}

static void save(struct fs *fs, const struct member *m)
{
    SCOPED_BUF value = {0};
    struct fs_last_rights record = {.snapshot = fs->last.id,
                                    .oldest = m->oldest,
                                    .dir = m->parent,
                                    .attr = {.ino = m->heirs.newest, .uid = m->has_children}};
    check(fs->level >= LEVEL_0_15 && m->parent != m->ino && !(m->parent && m->heirs.newest));
    if (fs__last_rights_apply(fs, &record)) fs__last_rights_encode(&record, &value);
    record.attr.ino = m->heirs.earlier;
    if (value.n && record.attr.ino) fs__last_rights_encode(&record, &value);
    fs__last_rights_put(fs, m->ino, LINE, buf_slice(&value));
}

static struct member root_of(const struct fs *fs, uint64_t ino)
{
    struct member m = load(fs, ino);
    for (unsigned height = 0; m.parent && height < HEIGHT_MAX; height++) m = load(fs, m.parent);
    m.parent = 0; /* A higher tree is cut here. */
    return m;
}

/* The row must last as long as a snapshot has the inode `oldest`. */
static void attach(struct fs *fs, struct member m, const struct member *root, uint64_t oldest)
{
    if (m.ino == root->ino) return;
    m.parent = root->ino;
    m.oldest = m.has_children ? min_u64(m.oldest, oldest) : oldest;
    m.heirs = (struct fs_heirs){0};
    save(fs, &m);
}

/* Joins the lines of two inodes. `heir` is one of their members, or 0 if the heir stays. */
static void unite(struct fs *fs, uint64_t a, uint64_t b, uint64_t heir)
{
    const struct member roots[] = {root_of(fs, a), root_of(fs, b)};
    const bool swaps = !roots[0].has_row && roots[1].has_row;
    struct member root = roots[swaps];
    const struct member other = roots[!swaps];
    const uint64_t former = root.heirs.newest;
    attach(fs, other, &root, other.ino);
    root.has_children = true;
    root.oldest = min_u64(root.oldest, other.oldest);
    root.heirs.newest = heir ? heir : former ? former : other.heirs.newest;
    if (former && former != root.heirs.newest) {
        attach(fs, load(fs, former), &root, former);
        if (former < fs->last.next_ino) root.heirs.earlier = former;
    }
    if (root.heirs.newest) attach(fs, load(fs, root.heirs.newest), &root, root.oldest);
    save(fs, &root);
}

void fs__heirs_pass(struct fs *fs, uint64_t replaced, uint64_t heir)
{
    if (fs->level < LEVEL_0_15 || !fs__last_rights_are_kept(fs, replaced)) return;
    if (replaced < fs->last.next_ino || load(fs, replaced).has_row) unite(fs, replaced, heir, heir);
}

struct fs_heirs fs__heirs_of(const struct fs *fs, uint64_t ino) { return root_of(fs, ino).heirs; }

uint64_t fs__heirs_oldest(const struct fs *fs, const struct fs_attr *inode)
{
    if (fs->level < LEVEL_0_15 || !S_ISREG(inode->mode)) return UINT64_MAX;
    const struct member root = root_of(fs, inode->ino);
    return root.heirs.newest == inode->ino ? root.oldest : UINT64_MAX;
}

/* ---- standbys ---- */

bool fs__heirs_have_record(struct slice name, const struct fs_last_rights *record)
{
    return !record->attr.mode && slice_eq(name, LINE);
}

/* The present heir may be newer than the snapshot. */
bool fs__heirs_export(const struct fs *fs, uint64_t ino, uint32_t target, struct fs_last_rights *record)
{
    struct fs_snapshot snapshot;
    struct inode then;
    if (!record->dir || !fs_snapshot_get(fs, target, &snapshot) || ino >= snapshot.next_ino) return false;
    const struct member root = root_of(fs, ino);
    const bool is_heir = root.heirs.newest == ino || (fs__saved_inode(fs->map, ino, target, &then) && then.a.nlink);
    *record = (struct fs_last_rights){.snapshot = record->snapshot, .dir = root.ino, .attr.ino = is_heir ? ino : 0};
    return true;
}

void fs__heirs_import(struct fs *fs, uint64_t ino, const struct fs_last_rights *record)
{
    if (record->dir && fs->last.id) unite(fs, record->dir, ino, record->attr.ino ? ino : 0);
}
