/* standby.c - a second cluster, which follows that of a run and codes its parity volumes.
 *
 * Its time passes only while the transfer waits for it. Its model knows no files of its own, and takes each published
 * tree from the model of the source. Each transfer runs as a new service, which is killed after a number of waits. */
#include "admin/standby/transfer/transfer.h"
#include "fs/inode.h"
#include "fs/snapshots/history.h"
#include "fs/snapshots/unsent.h"
#include "kv/store/standbys/site.h"
#include "sim/codec.h"
#include "tests/sim/laws/story.h"

enum { WAIT_MS = 15000, SESSION_MS = 20000, ATTEMPTS = 5 };

static const struct standby_settings SETTINGS = {.machine = {1}, .name = "vault", .max_lag_s = KV_STANDBY_MAX_LAG_S};

struct end {
    struct standby_site site;
    struct laws *w;
    uint64_t *waits_left;
};

static int wait_for(struct standby_site *site, const bool *done)
{
    struct end *end = container_of(site, struct end, site);
    if (!*end->waits_left) return -EINTR;
    laws_await_until(end->w, done, laws_now(end->w) + WAIT_MS);
    *end->waits_left = *done ? *end->waits_left - 1 : 0;
    return *done ? 0 : -EINTR;
}

static struct end open_end(struct laws *w, const char *title, uint64_t *waits_left)
{
    struct clock *clock = sim_clock(w->cluster->world, SIM_CLIENT_PROC);
    return (struct end){{title, laws_new_client(w, SESSION_MS), clock, .wait = wait_for}, w, waits_left};
}

void laws_add_standby(struct laws *w)
{
    const struct kv_parity parity = {.on = true, .volume_parities = 1};
    struct laws *s = w->standby = laws_new(prng_u64(&w->rng), prng_chance(&w->rng, 70) ? "000" : "0000");
    laws_each_machine(m, s) if (m->member) sim_disk_capacity(m->server->disk, 64 * LAWS_WRITTEN_MAX);
    sim_net_config(s->cluster->net)->bytes_per_s = 0;
    laws_sleep(s, 3000);
    story_set_copies(s, 3);
    REQUIRE(s, !laws_call(s, kv_op_parity_scope(parity)) && !laws_call(s, (struct kv_op){.code = KV_STANDBY_FOLLOW}));
    sim_report_cluster(w->cluster);
}

static void adopt_tree(struct laws_model *m, uint32_t id, const struct laws_model *source, uint32_t origin)
{
    const struct slice unsent = fs__unsent_list(source->store->map, origin);
    struct omap_iter it;
    struct slice contents;
    struct inode n;
    omap_free(m->trees[id]);
    omap_free(m->names[id]);
    m->trees[id] = omap_new();
    m->names[id] = omap_new();
    for (omap_seek(&it, source->names[origin], slice_of("", 1)); it.valid; omap_next(&it)) {
        const bool is_known = fs__saved_inode(source->store->map, load_u64(omap_iter_key(&it).p), origin, &n);
        if (is_known && fs__unsent_has(unsent, n.volume)) continue;
        check(omap_get(source->trees[origin], omap_iter_value(&it), &contents));
        omap_put(m->names[id], omap_iter_key(&it), omap_iter_value(&it));
        omap_put(m->trees[id], omap_iter_value(&it), contents);
    }
}

/* The source has taken the origin since its last recovery, or its model would not know it. */
static void check_copy(struct laws *w, const struct kv_site_state *state)
{
    const uint32_t origin = state->progress.origin.id;
    struct omap *seen = omap_new();
    laws_follow_files(w);
    laws_follow_files(w->standby);
    if (w->model->volume_of[origin]) laws_broken(w, LAW_CLAIMS, "the standby has copied a volume's snapshot");
    adopt_tree(w->standby->model, state->base.id, w->model, origin);
    laws_read_tree(w->standby, state->base.id, seen);
    laws_events[LAWS_STANDBY_COPIED] += w->model->volume_of[w->model->store->fs.last.id] != 0;
    omap_free(seen);
}

/* Returns the result of standby_update(). */
static int transfer(struct laws *w, uint64_t waits)
{
    const struct kv_op add = {.code = KV_STANDBY_ADD, .name = slice_of(SETTINGS.machine, IDENTITY_ID_BYTES)};
    struct end source = open_end(w, "the source", &waits), standby = open_end(w->standby, "the standby", &waits);
    struct standby_link link = {&source.site, &standby.site, SETTINGS, .random = {1}, .compress = sim_compress};
    struct kv_site_status status;
    int result = standby_ask(&source.site, &add, NULL, NULL);
    if (!result) result = standby_update(&link);
    sim_say(w->cluster, "laws: the standby's transfer gives %d %s", result, link.error);
    waits = UINT64_MAX;
    REQUIRE(w->standby, standby_site_status(&standby.site, &status, NULL) == 0);
    kv_client_free(source.site.client);
    kv_client_free(standby.site.client);
    if (result > 0 && !status.state.partial && !status.state.progress.skipped) check_copy(w, &status.state);
    return result;
}

void laws_feed_standby(struct laws *w)
{
    transfer(w, prng_chance(&w->rng, 30) ? prng_between(&w->rng, 1, 40) : UINT64_MAX);
    if (prng_chance(&w->rng, 15)) laws_restart_together(w->standby);
    laws_sleep(w->standby, prng_below(&w->rng, LAWS_NOTICE_MS));
}

/* Members keep whole what is still in their logs, so the standby is promoted, and writes push the copies out. */
void laws_check_standby(struct laws *w)
{
    struct laws *s = w->standby;
    int result = -EAGAIN;
    for (unsigned i = 0; i < ATTEMPTS && result < 0; i++) result = transfer(w, UINT64_MAX);
    if (result < 0 && !sim_has_lost_data(w->cluster))
        laws_stalled(w, LAW_FINISH, "all faults have ended, but the standby gets no copy: %s", err_text(result));
    if (result < 0) return;
    uint64_t waits = UINT64_MAX;
    struct end end = open_end(s, "the standby", &waits);
    sim_report_cluster(s->cluster);
    REQUIRE(s, standby_promote(&end.site, true) == 0);
    kv_client_free(end.site.client);
    laws_sleep(s, 2 * LAWS_NOTICE_MS);
    s->next_number = w->next_number;
    story_write(s, 8 * LAWS_SEGMENT);
    laws_sleep(s, LAWS_NOTICE_MS);
    laws_check_documents(s);
    laws_events[LAWS_STANDBY_CODED] += laws_has_coded_data(s);
    sim_report_cluster(w->cluster);
}
