/* protection.c - the films begin in a plain directory, which becomes a volume, gets parity, and leaves the standby.
 *
 * The model counts them as films from the start, so that law 7 holds for all other files at every moment. */
#include "kv/proto/protection.h"
#include "base/scoped.h"
#include "tests/sim/laws/story.h"

struct laws_protections laws_protections;

/* Only the id is set for a plain directory. */
static struct fs_volume find_films(struct laws *w)
{
    laws_follow_files(w);
    struct fs_volume films = {.id = laws_model_find(w->model->volumes, LAWS_VOLUME)};
    fs_volume_get(&w->model->store->fs, films.id, &films);
    return films;
}

bool laws_films_have_parity(struct laws *w) { return find_films(w).parity; }

static int adopt(struct laws *w, struct fs_volume films)
{
    SCOPED_BUF settings = {0};
    films.parity = prng_chance(&w->rng, 30);
    films.no_standby = prng_chance(&w->rng, 30);
    fs_volume_settings_encode(&(struct fs_volume_settings){.volume = films}, &settings);
    return laws_call(w, (struct kv_op){.code = KV_VOLUME_ADOPT, .ino = films.id, .data = buf_slice(&settings)});
}

void laws_change_protection(struct laws *w)
{
    const struct fs_volume films = find_films(w);
    const struct fs *fs = &w->model->store->fs;
    struct fs_attr root = {0};
    fs_getattr(fs, films.id, &root);
    sim_say(w->cluster, "laws: changing the protection of %u films", (unsigned)root.size);
    if (!fs_volume_of(fs, films.id)) {
        if (!laws_take_snapshot(w) && w->standby) laws_feed_standby(w);
        laws_protections.adopted += !adopt(w, films) && root.size;
    } else if (!films.parity || prng_chance(&w->rng, 30)) {
        const int err = laws_call(w, kv_op_volume_protect(films.id, FS_VOLUME_PARITY, 0));
        laws_protections.converted += !err && !films.parity && root.size;
    } else {
        const uint32_t given = films.no_standby ? 0 : FS_VOLUME_NO_STANDBY;
        if (laws_call(w, kv_op_volume_protect(films.id, given, FS_VOLUME_NO_STANDBY & ~given))) return;
        *(given ? &laws_protections.omitted : &laws_protections.sent_again) += root.size > 0;
    }
    if (w->standby && prng_chance(&w->rng, 60) && !laws_take_snapshot(w)) laws_feed_standby(w);
}
