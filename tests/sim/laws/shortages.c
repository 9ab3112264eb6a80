/* shortages.c - law 10: a shortage refuses new work promptly, loses nothing, and ends when the resource is freed. */
#include "tests/sim/laws/laws.h"

#define PROBE_BYTES (32 * KIB)
#define PROBES      48u
#define REFUSALS    2u
#define MEMORY      (UINT64_C(64) * MIB)

struct kind {
    enum laws_fault_code fault; /* unused for memory, of which the other laws assume that it suffices */
    enum problem_code code;
    const char *words; /* in the text of the problem */
};

static const struct kind kinds[LAWS_SHORTAGES] = {
    [LAWS_SHORT_OF_BYTES] = {FAULT_NO_SPACE, PROBLEM_DISK_FULL, "disk space"},
    [LAWS_SHORT_OF_INODES] = {FAULT_NO_INODES, PROBLEM_DISK_FULL, "inodes"},
    [LAWS_SHORT_OF_QUOTA] = {FAULT_QUOTA, PROBLEM_DISK_FULL, "refuses writes"},
    [LAWS_SHORT_OF_MEMORY] = {.code = PROBLEM_MEMORY_FULL, .words = "memory"},
};

static unsigned refusing_trials[LAWS_SHORTAGES];

unsigned laws_refusing_trials(enum laws_shortage which) { return refusing_trials[which]; }

/* The rest of the process leaves no memory for the map. */
static void take_memory(struct sim_server *s)
{
    s->memory_limit = MEMORY;
    s->memory_overhead = MEMORY - MEMORY / 6 + MIB;
}

static void exhaust(struct laws *w, const struct kind *kind)
{
    laws_each_machine(m, w)
    {
        if (!m->member) continue;
        if (kind != &kinds[LAWS_SHORT_OF_MEMORY])
            check(laws_inject_lasting(w, m, kind->fault));
        else
            take_memory(m->server);
    }
}

static void release(struct laws *w)
{
    laws_end_faults(w, UINT64_MAX);
    laws_each_machine(m, w) m->server->memory_limit = m->server->memory_overhead = 0;
}

static bool says_writes_fail(struct laws *w)
{
    return laws_reports(w, PROBLEM_CLUSTER_FULL, 0, "") || laws_reports(w, PROBLEM_MEMORY_FULL, 0, "") ||
           laws_reports(w, PROBLEM_COMMITS_STALLED, 0, "");
}

/* Returns whether the cluster has come to refuse writes. Under a quota, it first reuses all space that it can free. */
static bool probe(struct laws *w)
{
    unsigned refusals = 0;
    for (unsigned i = 0; i < PROBES && refusals < REFUSALS; i++) {
        int err = laws_write(w, PROBE_BYTES);
        refusals = err ? refusals + 1 : 0;
        if (err && err != -ENOSPC) laws_broken(w, LAW_SHORTAGE, "a write is not refused, but fails: %s", err_text(err));
    }
    return refusals == REFUSALS;
}

static bool names_shortage(struct laws *w, const struct kind *kind)
{
    bool named = says_writes_fail(w), everywhere = true, somewhere = false;
    if (kind == &kinds[LAWS_SHORT_OF_MEMORY]) return named && laws_reports(w, kind->code, 0, kind->words);
    laws_each_machine(m, w)
    {
        if (!m->member || (m->first_quota_refusal && !laws_has_met_quota(m))) continue;
        bool found = laws_reports(w, kind->code, laws_id(m), kind->words);
        everywhere &= found;
        somewhere |= found;
    }
    return named && (kind == &kinds[LAWS_SHORT_OF_QUOTA] ? somewhere : everywhere);
}

static void check_refusal(struct laws *w, const struct kind *kind)
{
    for (uint64_t end = laws_now(w) + LAWS_NOTICE_MS; !names_shortage(w, kind); laws_sleep(w, 1000)) {
        if (laws_now(w) < end) continue;
        if (probe(w) && !names_shortage(w, kind))
            laws_broken(w, LAW_SHORTAGE, "writes fail, but health does not name the lack of %s", kind->words);
        return;
    }
}

void laws_check_recovery(struct laws *w)
{
    uint64_t end = laws_now(w) + LAWS_RESUME_MS;
    int err;
    while ((err = laws_write(w, PROBE_BYTES)) && laws_now(w) < end) laws_sleep(w, 1000);
    if (err || laws_now(w) > end)
        laws_broken(w, LAW_SHORTAGE, "writes do not resume in time: %s", err ? err_text(err) : "one was delayed");
    laws_sleep(w, 2000); /* The members report once a second. */
    if (says_writes_fail(w) && !laws_write(w, PROBE_BYTES) && says_writes_fail(w))
        laws_broken(w, LAW_SHORTAGE, "health says that writes fail, although they have resumed");
}

/* The trial needs a cluster in which the shortage is the only fault. */
static bool is_sound(struct laws *w)
{
    bool sound = laws_copies(w) && !w->command.change && !laws_copies(w)->short_bytes;
    laws_each_machine(m, w) sound &= !m->member || (laws_serves(m) && !m->small && !m->server->lost && !m->draining);
    return sound && w->nfaults + SIM_SERVERS_MAX <= LAWS_FAULTS_MAX && laws_write(w, PROBE_BYTES) == 0;
}

bool laws_try_shortage(struct laws *w, enum laws_shortage which, bool restarts)
{
    const struct kind *kind = &kinds[which];
    bool refused = false;
    laws_begin_trial(w);
    if (is_sound(w)) {
        uint64_t expired = laws_expired_snapshots(w);
        sim_say(w->cluster, "laws: trying a lack of %s", kind->words);
        exhaust(w, kind);
        laws_sleep(w, 2000);
        if (restarts) laws_restart_together(w);
        laws_sleep(w, LAWS_NOTICE_MS);
        refused = probe(w);
        if (refused) check_refusal(w, kind);
        laws_try_reads(w);
        w->in_trial = true;
        release(w);
        laws_check_recovery(w);
        if (laws_expired_snapshots(w) > expired) laws_broken(w, LAW_SHORTAGE, "the shortage has cost a snapshot");
    }
    refusing_trials[which] += refused;
    w->in_trial = false;
    return refused;
}
