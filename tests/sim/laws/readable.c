/* readable.c - law 2: the cluster gives up no data that can still be read, on a failed disk or a silent member. */
#include "tests/sim/laws/story.h"

enum { NOTICE_WRITES = 24, SHORTAGE_MS = 20000 };

static bool is_sound(struct laws *w)
{
    bool sound = laws_copies(w) && !w->command.change && !sim_has_lost_data(w->cluster);
    laws_each_machine(m, w) sound &= !m->member || !m->off;
    return sound && laws_is_safe(w, &(struct change_intent){.kind = CHANGE_JOIN});
}

static void heal(struct laws *w)
{
    laws_end_faults(w, UINT64_MAX);
    w->in_trial = false;
    laws_sleep(w, LAWS_NOTICE_MS);
    laws_scrub(w);
    laws_check_repair(w);
}

/* ---- a failed disk ---- */

bool laws_notice_failed_disk(struct laws *w, const struct laws_machine *m)
{
    for (unsigned i = 0; i < NOTICE_WRITES && !laws_reports(w, PROBLEM_DISK_FAULTY, laws_id(m), ""); i++) {
        laws_write(w, FILE_BYTES);
        laws_sleep(w, 500);
    }
    return laws_reports(w, PROBLEM_DISK_FAULTY, laws_id(m), "");
}

static bool keeps_released_data(struct laws *w, const struct laws_machine *m)
{
    laws_each_file(f, w)
    {
        const struct band b = laws_band_of(w, f);
        if (laws_copy_on(f, m)->on_failed_store && band_surplus_on(&b, laws_id(m))) return true;
    }
    return false;
}

/* The census judges each drop. */
bool laws_try_failed_disk(struct laws *w, struct laws_machine *m)
{
    bool has_kept = false;
    laws_begin_trial(w);
    if (is_sound(w) && laws_working_stores(m) == 1 && w->nfaults + 2 <= LAWS_FAULTS_MAX &&
        laws_inject_lasting(w, m, FAULT_STORE_READ_ONLY)) {
        laws_notice_failed_disk(w, m);
        laws_inject_lasting(w, m, FAULT_NO_SPACE);
        laws_sleep(w, SHORTAGE_MS);
        has_kept = keeps_released_data(w, m);
        laws_try_reads(w);
        heal(w);
    }
    w->in_trial = false;
    return has_kept;
}

/* ---- a silent member ---- */

/* The block has to lie within the file, and outside the segments that a restart replays. */
static bool can_be_damaged(struct laws *w, struct laws_file *f)
{
    struct laws_block b;
    laws_each_machine(m, w)
    {
        const struct laws_copy *copy = laws_copy_on(f, m);
        if (!m->member || copy->state == COPY_ABSENT) continue;
        if (copy->state != COPY_INTACT || copy->has_surplus || copy->part.n < 3 * DISK_BLOCK) return false;
        if (!laws_locate(m, f, f->range.n / 2, &b) || b.replayed) return false;
    }
    return laws_intact_copies(w, f) >= 2;
}

static struct laws_file *find_victim(struct laws *w, const struct laws_machine *m)
{
    laws_census(w);
    laws_each_file(f, w) if (laws_copy_on(f, m)->state == COPY_INTACT && can_be_damaged(w, f)) return f;
    return NULL;
}

static bool is_readable(struct laws *w, struct node_range range)
{
    laws_census(w);
    laws_each_file(f, w) if (f->range.index == range.index && !laws_intact_copies(w, f)) return false;
    return true;
}

bool laws_try_silent_removal(struct laws *w, struct laws_machine *silent)
{
    const struct change_intent removal = {CHANGE_REMOVE, .leaves = laws_id(silent)};
    laws_begin_trial(w);
    const bool applies = is_sound(w) && health_survives(&w->facts) && laws_is_safe(w, &removal);
    struct laws_file *f = applies ? find_victim(w, silent) : NULL;
    if (f) {
        const struct node_range range = f->range;
        sim_say(w->cluster, "laws: fault: server %u is off, and has the only good copy of a file", laws_id(silent));
        laws_switch_off(w, silent);
        laws_each_machine(m, w)
        {
            if (laws_serves(m) && laws_copy_on(f, m)->state == COPY_INTACT && laws_intact_copies(w, f))
                story_corrupt(w, m, f);
        }
        laws_sleep(w, LAWS_NOTICE_MS);
        laws_run_command(w, removal);
        laws_sleep(w, 2000);
        if (!silent->member && !is_readable(w, range))
            laws_broken(w, LAW_NO_HARM, "the removal of the silent server %u has cost a file", laws_id(silent));
        if (silent->member) laws_switch_on(w, silent);
        heal(w);
    }
    w->in_trial = false;
    return f && silent->member;
}
