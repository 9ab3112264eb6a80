/* keepers.c - see keepers.h. */
#include "kv/store/space/keepers.h"

#include "base/locality.h"
#include "fs/data/parity_mark.h"
#include "kv/store/space/bands.h"

enum { SAMPLES = 50, SAMPLE_PERCENT = 100 / SAMPLES };

struct sampling {
    const struct fs *present; /* It has the bands and parity marks, also for a file in a snapshot. */
    struct band band;         /* the one that was looked up last */
    struct locality locality;
};

/* Returns false if every storage member keeps the entry's data. */
static bool find_placed_band(struct sampling *s, uint64_t index)
{
    bool known = s->band.first <= index && index <= s->band.last;
    return (known || kv__band_from(s->present->map, index, &s->band)) && s->band.first <= index && s->band.keepers.n;
}

/* Returns the members that can serve a read of the band from their own disks. A member that has only a part of each
 * range must not be among them. */
static struct band_members local_readers(const struct band *b, bool marked)
{
    return band_k_for(&b->kept_code, marked) ? (struct band_members){0} : band_copies(b);
}

static void count_sample(void *sampling, const struct fs_piece *piece)
{
    struct sampling *s = sampling;
    if (piece->kind != FS_PIECE_LOG || !find_placed_band(s, piece->loc.index)) {
        s->locality.everywhere += SAMPLE_PERCENT;
        return;
    }
    const struct band_members readers = local_readers(&s->band, fs_is_marked(s->present, piece->loc));
    for (uint32_t i = 0; i < readers.n; i++) {
        struct locality_keeper *keeper = locality_keeper(&s->locality, readers.ids[i]);
        if (keeper) keeper->share += SAMPLE_PERCENT;
    }
}

int kv__keepers_query(const struct kv__store *st, const struct kv_op *op, struct kv__result *res)
{
    struct sampling s = {.present = &(struct fs){.map = st->map}};
    struct fs_attr attr;
    uint64_t off, len;
    check(locality_parse_name(op->name, &off, &len));
    int err = fs_getattr(&st->fs, op->ino, &attr);
    if (err) return err;
    len = min_u64(len, attr.size - min_u64(attr.size, off));
    for (uint64_t i = 0; len && i < SAMPLES; i++) {
        uint64_t middle = (uint64_t)((unsigned __int128)len * (2 * i + 1) / SAMPLES / 2);
        if (fs_read(&st->fs, op->ino, off + middle, 1, count_sample, &s) < 0) return -ENODATA;
    }
    locality_encode(&s.locality, &res->data);
    res->reply.data = buf_slice(&res->data);
    return 0;
}
