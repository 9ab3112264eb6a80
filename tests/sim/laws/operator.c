/* operator.c - draws the operator's commands. None is forced. */
#include "tests/sim/laws/laws.h"

#define NEW_STORE_BYTES (3 * LAWS_WRITTEN_MAX)

/* ---- members ---- */

static bool draw_join(struct laws *w, struct change_intent *out)
{
    struct laws_machine *m = laws_unused_machine(w);
    if (!m) return false;
    laws_provision(w, m, prng_chance(&w->rng, 30));
    *out = (struct change_intent){prng_chance(&w->rng, 70) ? CHANGE_JOIN : CHANGE_ADD, .node = laws_id(m)};
    return true;
}

static bool draw_removal(struct laws *w, struct change_intent *out)
{
    const struct laws_machine *m = laws_any_member(w);
    bool leaves = laws_serves(m) && prng_chance(&w->rng, 50);
    *out = (struct change_intent){leaves ? CHANGE_LEAVE : CHANGE_REMOVE, .leaves = laws_id(m)};
    return w->view.nmembers > 2;
}

static bool draw_replacement(struct laws *w, struct change_intent *out)
{
    struct laws_machine *m = laws_unused_machine(w), *old = laws_any_member(w);
    if (!m) return false;
    laws_provision(w, m, old->server->witness);
    *out = (struct change_intent){prng_chance(&w->rng, 70) ? CHANGE_JOIN : CHANGE_REPLACE, laws_id(m),
                                  .leaves = laws_id(old)};
    return true;
}

/* ---- disks ---- */

struct change_intent laws_disk_command(struct laws_machine *m, const char *removed, bool adds)
{
    struct change_intent intent = {CHANGE_DISKS, laws_id(m), .disks = {.removed = removed, .added = ""}};
    if (adds) {
        sim_server_add_store(m->server, NEW_STORE_BYTES);
        unsigned last = m->server->stores->n - 1;
        m->server->stores->unlisted[last] = true;
        intent.disks.added = sim_store_path(last);
        intent.disks.added_bytes = NEW_STORE_BYTES;
    }
    sim_say(m->server->cluster, "laws: server %u is to add '%s' and remove '%s'", laws_id(m), intent.disks.added,
            removed);
    return intent;
}

static bool draw_disk_change(struct laws *w, struct change_intent *out)
{
    struct laws_machine *m = laws_any_member(w);
    const struct sim_stores *stores = m->server->stores;
    unsigned old = (unsigned)prng_below(&w->rng, SIM_STORES_MAX);
    bool removes = stores && old < stores->n && !stores->unlisted[old];
    bool adds = !removes || laws_working_stores(m) < 2 || prng_chance(&w->rng, 50);
    if (m->server->witness || (adds && stores && stores->n == SIM_STORES_MAX)) return false;
    *out = laws_disk_command(m, removes ? sim_store_path(old) : "", adds);
    return true;
}

/* ---- running them ---- */

bool laws_draw_command(struct laws *w, struct change_intent *out)
{
    static bool (*const draws[])(struct laws *, struct change_intent *) = {
        draw_join, draw_removal, draw_replacement, draw_replacement, draw_disk_change, draw_disk_change};
    return draws[prng_below(&w->rng, sizeof draws / sizeof *draws)](w, out);
}

/* A quarter of the commands are killed, and never repeated. */
static void begin_command(struct laws *w)
{
    enum { EARLY_STEPS = 4, LATE_STEPS = 16 };
    struct change_intent intent;
    if (w->command.change || !laws_draw_command(w, &intent)) return;
    laws_begin_command(w, intent);
    if (prng_chance(&w->rng, 25))
        w->command.steps_left = (unsigned)prng_between(&w->rng, 1, intent.node ? LATE_STEPS : EARLY_STEPS);
}

static void cancel_removal(struct laws *w)
{
    laws_each_machine(m, w)
    {
        if (!m->member || !m->draining) continue;
        laws_kill_command(w);
        laws_begin_command(w, (struct change_intent){CHANGE_CANCEL_REMOVAL, .leaves = laws_id(m)});
        return;
    }
}

/* ---- settings ---- */

int laws_set_schedule(struct laws *w, struct kv_schedule schedule)
{
    struct buf data = {0};
    kv_schedule_encode(&schedule, &data);
    int err = laws_call(w, (struct kv_op){.code = KV_SNAPSHOT_SCHEDULE, .data = buf_slice(&data)});
    buf_free(&data);
    return err;
}

/* A day of history would hide a needless deletion, so a third of the random runs do without it too. */
void laws_schedule_snapshots(struct laws *w)
{
    if (!w->is_random || w->cluster->opt.seed % 3 == 2)
        check(laws_call(w, (struct kv_op){.code = KV_WHEN_FULL_SET, .mode = KV_WHEN_FULL_DELETE}) == 0);
    check(laws_set_schedule(w, (struct kv_schedule){.every_s = 10, .keep = {[KV_SNAPSHOT_EVERY] = 20}}) == 0);
}

void laws_set_copies(struct laws *w)
{
    static const uint32_t choices[] = {KV_COPIES_AUTO, KV_COPIES_AUTO, KV_COPIES_ALL, 1, 2, 2, 2, 3};
    struct kv_copies settings = {.copies = choices[prng_below(&w->rng, sizeof choices / sizeof *choices)]};
    if (laws_draws_parity(w) && prng_chance(&w->rng, 60))
        settings.copies = w->view.nmembers > 4 || w->film_percent ? 3 : 2;
    settings.min = settings.copies != 1 && prng_chance(&w->rng, 15) ? 2 : 1;
    settings.out_after_s = (uint32_t)prng_between(&w->rng, 10, 40);
    sim_say(w->cluster, "laws: copies %u, min %u, repair after %u s", settings.copies, settings.min,
            settings.out_after_s);
    int err = laws_call(w, kv_op_copies_set(&settings, KV_COPIES_SET_ALL));
    /* An accepted lower number applies even if no status can be fetched afterwards. */
    if (!err && settings.copies != KV_COPIES_AUTO && settings.copies < w->last_target)
        w->target_seen_until[settings.copies] = laws_now(w) + LAWS_NOTICE_MS;
    laws_survey(w);
}

void laws_set_parity(struct laws *w)
{
    struct kv_parity parity = {.on = !w->has_coded || prng_chance(&w->rng, 70)};
    if (parity.on && prng_chance(&w->rng, 70)) parity.columns = (uint32_t)prng_between(&w->rng, BAND_K_MIN, BAND_K_MAX);
    if (parity.on && prng_chance(&w->rng, 30)) parity.after_s = (uint32_t)prng_between(&w->rng, 1, 40);
    /* The members may have changed since P was chosen, so any value can occur. */
    if (parity.on && w->film_percent && prng_chance(&w->rng, 85))
        parity.volume_parities = w->view.nmembers > 3 && prng_chance(&w->rng, 40) ? 2 : 1;
    sim_say(w->cluster, "laws: parity %s, %u columns, after %u s, %u parity columns for volumes",
            parity.on ? "on" : "off", parity.columns, parity.after_s, parity.volume_parities);
    laws_call(w, w->film_percent ? kv_op_parity_scope(parity) : kv_op_parity_set(parity));
}

void laws_scrub(struct laws *w)
{
    sim_say(w->cluster, "laws: scrub");
    laws_sleep(w, 1);
    laws_each_machine(m, w)
    {
        if (!laws_serves(m)) continue;
        laws_each_file(f, w) laws_copy_on(f, m)->counted = laws_is_counted(w, f, m);
        m->scrub_begun_at = laws_now(w);
        m->scrub_pass = node_scrub(m->server->node, 0);
    }
}

void laws_operate(struct laws *w)
{
    static void (*const others[])(struct laws *) = {cancel_removal, laws_set_copies, laws_set_copies, laws_scrub};
    laws_damage_before_change(w);
    if (laws_draws_parity(w) && prng_chance(&w->rng, 30)) laws_set_parity(w);
    if (prng_chance(&w->rng, 60))
        begin_command(w);
    else
        others[prng_below(&w->rng, sizeof others / sizeof *others)](w);
    w->disturbed_at = laws_now(w);
}
