/* parity_pass.c - marks the data that a volume had before it got parity. See parity_mark.h.
 *
 *   key             value
 *   Q | 0 | "m"     the fields of struct pass */
#include "base/codec.h"
#include "base/scoped.h"
#include "fs/accounts/quota.h"
#include "fs/data/extent.h"
#include "fs/data/parity_mark.h"
#include "fs/data/payload.h"

enum { STEP_ROWS = 1024 };

struct pass {
    uint64_t ino, off; /* the next extent; the inode is 0 after the end */
    bool is_paused;
    uint64_t left_bytes;
    uint32_t changed_through; /* It has marked data that the snapshots up to this id have. */
};

static void code_pass(struct codec c, struct pass *p)
{
    code_u64(c, p->ino);
    code_u64(c, p->off);
    code_u8(c, p->is_paused);
    code_u64(c, p->left_bytes);
    code_u32(c, p->changed_through);
}

static struct slice key_of(struct key *k) { return fs__key_name(k, ROW_VOLUME, 0, slice_str("m")); }

static struct pass load(const struct fs *fs)
{
    struct key k;
    struct slice row;
    struct pass p;
    const bool found = fs->level >= LEVEL_0_15 && omap_get(fs->map, key_of(&k), &row);
    return found && DECODE_ALL(code_pass, &p, row) ? p : (struct pass){0};
}

static void save(struct fs *fs, const struct pass *p)
{
    struct key k;
    SCOPED_BUF row = {0};
    ENCODE(code_pass, p, &row);
    omap_put(fs->map, key_of(&k), buf_slice(&row));
}

void fs__marks_begin(struct fs *fs)
{
    if (fs->level >= LEVEL_0_15)
        save(fs, &(struct pass){.ino = FS_ROOT_INO, .changed_through = load(fs).changed_through});
}

int fs_volume_give_parity(struct fs *fs, uint64_t id)
{
    struct fs_volume volume;
    if (!fs_volume_get(fs, id, &volume)) return -ENODEV;
    volume.parity = true;
    fs__volume_put(fs->map, &volume);
    fs__marks_begin(fs);
    return 0;
}

bool fs_is_marking(const struct fs *fs)
{
    const struct pass p = load(fs);
    return p.ino && !p.is_paused;
}

void fs_marks_pause(struct fs *fs, bool pauses)
{
    struct pass p = load(fs);
    if (!p.ino || p.is_paused == pauses) return;
    p.is_paused = pauses;
    save(fs, &p);
}

uint64_t fs_marks_left_bytes(const struct fs *fs) { return load(fs).left_bytes; }

bool fs_marks_postdate(const struct fs *fs, uint32_t snapshot) { return snapshot <= load(fs).changed_through; }

static void mark(struct fs *fs, struct pass *p, const struct extent *e)
{
    if (!fs__extent_in_log(e) || fs_is_marked(fs, e->loc)) return;
    if (fs__payload_mark(fs, e->loc, fs__extent_stored(e)))
        p->changed_through = (uint32_t)max_u64(p->changed_through, fs->last.id);
    else
        p->left_bytes += e->len;
}

/* Returns false if the file has no further extent to visit. */
static bool visit_extent(struct fs *fs, struct pass *p)
{
    struct inode n;
    struct extent_iter it;
    struct extent e;
    if (fs__regular_get(fs->map, p->ino, &n) || !n.a.nlink || !fs_volume_has_parity(fs, n.volume)) return false;
    if (fs__extent_first(&it, fs->map, n.contents, p->off, &e) <= 0) return false;
    p->off = fs__extent_end(&e);
    mark(fs, p, &e);
    return true;
}

void fs__marks_sweep(struct fs *fs)
{
    struct pass p = load(fs);
    if (!p.ino || p.is_paused) return;
    for (unsigned rows = 0; p.ino && rows < STEP_ROWS; rows++) {
        if (visit_extent(fs, &p)) continue;
        p.ino = fs_next_inode(fs, p.ino + 1);
        p.off = 0;
    }
    save(fs, &p);
}
