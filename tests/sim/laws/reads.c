/* reads.c - compares what the client reads with the model. */
#include "tests/sim/laws/laws.h"

#include <sys/stat.h>

#include "kv/proto/wire.h"

/* A change that has timed out may take effect during the read, which is then repeated. */
static int read_part(struct laws *w, uint32_t tree, struct kv_op read)
{
    struct buf data = {0};
    struct slice all = {0};
    uint64_t digest;
    int err;
    read.code = KV_READ;
    do {
        digest = omap_digest(w->model->trees[tree]);
        buf_clear(&data);
        err = laws_ask(w, read, &data);
    } while (digest != omap_digest(w->model->trees[tree]));
    const struct laws_text path = laws_model_path(w->model, tree, fs_untagged(read.ino));
    bool exists = omap_get(w->model->trees[tree], slice_str(path.text), &all);
    size_t off = min_u64(read.off, all.n);
    if (err ? exists && err == -ENOENT
            : !exists || !slice_eq(buf_slice(&data), slice_sub(all, off, min_u64(read.len, all.n - off))))
        laws_broken(w, LAW_DAMAGE, "%s in tree %u differs from the model", path.text, tree);
    buf_free(&data);
    return err;
}

int laws_read(struct laws *w, const struct laws_file *f)
{
    return read_part(w, 0, (struct kv_op){.ino = f->ino, .off = f->off, .len = f->len});
}

/* An extent is skipped if another tree has shown the expected bytes at the same location. */
static void read_file(struct laws *w, uint32_t tree, struct slice name, const struct fs_attr *attr, struct omap *seen)
{
    struct slice all;
    if (!omap_get(w->model->trees[tree], name, &all) || all.n != attr->size)
        return laws_broken(w, LAW_DAMAGE, "the size of %.*s in tree %u differs from the model", (int)name.n, name.p,
                           tree);
    uint64_t ino = attr->ino | (tree ? fs_snapshot_tag(tree) : 0);
    struct buf extents = laws_model_extents(w->model, ino);
    for (size_t i = 0; i < extents.n / sizeof(struct fs_piece); i++) {
        const struct fs_piece *p = (const struct fs_piece *)extents.p + i;
        const struct node_range range = {p->loc.index, p->loc.off, fs_piece_stored(p).bytes};
        const struct slice key = slice_of(&range, sizeof range);
        if (p->kind == FS_PIECE_LOG && !p->pack.sizes && omap_get(seen, key, &(struct slice){0}) &&
            slice_eq(laws_contents(w, range), slice_sub(all, p->file_off, p->len)))
            continue;
        omap_put(seen, key, (struct slice){0});
        int err = read_part(w, tree, (struct kv_op){.ino = ino, .off = p->file_off, .len = p->len});
        if (err && !sim_is_lost(w->cluster, range))
            laws_broken(w, LAW_NO_HARM, "no fault has destroyed %.*s in tree %u (entry %" PRIu64 "), but: %s",
                        (int)name.n, name.p, tree, range.index, err_text(err));
    }
    buf_free(&extents);
}

static int list_directory(struct laws *w, uint64_t ino, const char *prefix, struct buf *out)
{
    struct buf list = {0}, path = {0};
    struct slice name;
    struct fs_attr attr;
    int err = laws_ask(w, (struct kv_op){.code = KV_READDIR, .ino = ino, .len = KV_DATA_MAX}, &list);
    if (err == -ENODATA && w->model->store->site == KV_SITE_STANDBY) err = 0; /* Its model lacks the files too. */
    for (struct reader in = reader_of(buf_slice(&list)); !err && kv_dirent_next(&in, &name, &attr); buf_clear(&path)) {
        buf_printf(&path, "%s%.*s", prefix, (int)name.n, name.p);
        if (S_ISDIR(attr.mode)) {
            buf_append(&path, "/", sizeof "/");
            err = list_directory(w, attr.ino | fs_tag_of(ino), (const char *)path.p, out);
            continue;
        }
        put_slice16(out, buf_slice(&path));
        kv__attr_encode(&attr, out);
    }
    buf_free(&list);
    buf_free(&path);
    return err;
}

int laws_list_tree(struct laws *w, uint32_t tree, struct buf *out)
{
    const uint64_t tag = tree ? fs_snapshot_tag(tree) : 0, volume = w->model->volume_of[tree];
    struct buf none = {0};
    struct laws_text prefix;
    if (!volume) return list_directory(w, FS_ROOT_INO | tag, "", out);
    if (list_directory(w, FS_ROOT_INO | tag, "", &none) != -EXDEV)
        laws_broken(w, LAW_CLAIMS, "snapshot %u is a volume's, but can be listed as a whole", tree);
    buf_free(&none);
    snprintf(prefix.text, sizeof prefix.text, "%.100s/", laws_model_volume(w->model, volume).text);
    return list_directory(w, volume | tag, prefix.text, out);
}

void laws_read_tree(struct laws *w, uint32_t tree, struct omap *seen)
{
    struct buf list = {0};
    struct slice name;
    struct fs_attr attr;
    uint64_t files = 0;
    int err = laws_list_tree(w, tree, &list);
    for (struct reader in = reader_of(buf_slice(&list)); kv_dirent_next(&in, &name, &attr); files++)
        read_file(w, tree, name, &attr, seen);
    if (err || files != omap_count(w->model->trees[tree]))
        laws_broken(w, LAW_NO_HARM, "tree %u lacks files of the model: %s", tree, err_text(err));
    buf_free(&list);
}

/* The new schedule deletes no snapshot meanwhile, and no earlier change can take effect after that one. */
void laws_read_everything(struct laws *w)
{
    struct omap *seen = omap_new();
    struct fs_snapshot snapshot = {0};
    uint64_t manual = 0;
    laws_begin_trial(w);
    int err = laws_set_schedule(w, (struct kv_schedule){.every_s = 86400, .keep = {[KV_SNAPSHOT_EVERY] = 100}});
    if (err) laws_broken(w, LAW_REPAIR, "all faults have ended, but a change fails: %s", err_text(err));
    laws_read_tree(w, 0, seen);
    while (laws_model_next_snapshot(w->model, &snapshot)) {
        manual += !snapshot.volume && omap_get(w->model->manual, snapshot.name, &(struct slice){0});
        if (snapshot.kind != KV_SNAPSHOT_HIDDEN) laws_read_tree(w, snapshot.id, seen);
    }
    if (manual != omap_count(w->model->manual)) laws_broken(w, LAW_NO_HARM, "a manual snapshot has vanished");
    omap_free(seen);
    w->in_trial = false;
}
