/* laws.h - checks what an operator relies on, under random layouts, commands and overlapping faults.
 *
 *   1. Claims are true.                       4. Half broken is no worse than off.
 *   2. The cluster makes nothing worse.       5. Damage does not spread.
 *   3. Redundancy returns.                    6. Safe commands finish.
 *   7. A full member suffices.               10. A shortage refuses, and loses nothing.
 *  12. Reports of loss are exact.
 *
 * The evidence is what the simulated disks hold (census.c) and what a client gets (reads.c). The claims come from the
 * code behind `quorumfs status`. All sizes are 1/256 of the shipped ones, and all rules and times are the shipped ones.
 * Which files are films (model.h) follows from their names, never from the parity marks. To add a fault, add a row to
 * the table in faults.c. */
#ifndef QFS_TESTS_SIM_LAWS_H
#define QFS_TESTS_SIM_LAWS_H

#include <limits.h>

#include "admin/change/change.h"
#include "admin/monitor/health.h"
#include "sim/check/losses.h"
#include "sim/stores.h"
#include "tests/sim/laws/model.h"

#define LAWS_SEGMENT      (UINT64_C(64) * KIB)
#define LAWS_WRITTEN_MAX  (UINT64_C(4) * MIB) /* in a whole run; a normal storage member has three times that space */
#define LAWS_FILES_MAX    1024u
#define LAWS_FAULTS_MAX   48u
#define LAWS_TICK_MS      250u
#define LAWS_REVIEW_TICKS 60u                 /* between the checks that read whole disks */
#define LAWS_NOTICE_MS    8000u               /* how long the cluster may take to notice a fault */
#define LAWS_RESUME_MS    10000u              /* for writes, once a resource has been freed */
#define LAWS_PATIENCE_MS  100000u             /* for a command that the operator awaits */
#define LAWS_SYSTEM_BYTES (24 * LAWS_SEGMENT) /* of the smallest system disk */
#define LAWS_KILLED       137                 /* the exit code of a killed command */
#define LAWS_WORN_SECTORS 16u                 /* A store with so many bad sectors counts as failed. */

enum law {
    LAW_CLAIMS = 1,
    LAW_NO_HARM,
    LAW_REPAIR,
    LAW_HALF_BROKEN,
    LAW_DAMAGE,
    LAW_FINISH,
    LAW_FULL_MEMBER,
    LAW_SHORTAGE = 10,
    LAW_REPORTS = 12
};

enum copy_state {
    COPY_ABSENT,
    COPY_DAMAGED,
    COPY_HIDDEN, /* on a store that is unmounted or does not work */
    COPY_INTACT,
};

/* A set of the forms in which a machine can have a range: whole, or as a column of some code. */
typedef uint32_t laws_shares;
#define LAWS_WHOLE 1u

/* One machine's copy or column of a file. Times are those of sim_ms(). */
struct laws_copy {
    enum copy_state state;  /* of `part` */
    struct node_range part; /* its column if the band asks for one, and otherwise what it has */
    laws_shares located, intact, damaged, hidden;
    laws_shares excused;    /* what `excused_until` applies to */
    bool has_surplus;       /* It has more than its column. */
    uint64_t location;      /* a hash of where it was when it was last read */
    uint64_t excused_until; /* The cluster may count it until then, because it cannot know better. */
    uint64_t damaged_at;
    uint64_t needed_at;   /* when it was last assigned or out of reach; the others must be read later, before it goes */
    bool committed;       /* Its node knows that. Otherwise a checkpoint from the leader may replace the entry. */
    bool counted;         /* by the leader, when the last scrub began */
    bool dropped;         /* It was intact until its node dropped it, and is still absent. */
    bool on_failed_store; /* and its node knew that, at the last census */
    bool surplus;         /* Its band had settled on other members when the removal of its machine began. */
};

/* One extent of a present file, which is all of the file until it is changed. Clones share one record. */
struct laws_file {
    struct node_range range;
    struct node_range stripe; /* the live range that contains it, once its band has been coded */
    unsigned codes;           /* a bit for each K that its band has had */
    unsigned k;               /* of its keepers */
    uint64_t ino, off, len;   /* the bytes of a file that depend on it */
    unsigned number;
    bool is_film; /* No document shows these bytes. */
    uint64_t written_at;
    bool survives; /* A survivor had an intact copy before the last recovery. */
    struct laws_copy copies[SIM_SERVERS_MAX];
};

struct laws_machine {
    struct sim_server *server;
    unsigned bad_sectors;
    unsigned bad_sectors_in[SIM_STORES_MAX]; /* those of them that are in each store */
    bool used, member, voter;
    bool had_disk_fault;
    bool was_rebuilding;      /* after the loss of its disk, when it last had a seat */
    bool was_hindered;        /* It has been off, badly connected or full since its disks last had everything. */
    bool owes_snapshot;       /* It keeps all data, and had a whole scheduled snapshot during its present shortage. */
    bool was_incomplete;      /* Law 7 has found unreadable data on its disks. */
    bool draining;            /* as of the last survey */
    bool small;               /* It may lack the space for a copy of everything. */
    unsigned off;             /* the number of reasons for which it is switched off */
    unsigned unreachable;     /* the number of faults that keep the others from using it while it runs */
    unsigned half_broken;     /* the number of faults that law 4 is about */
    uint64_t full_until;      /* It has been short of space, and may give up stand-in copies until then. */
    uint64_t hang_noticed_at; /* Until then, it may take a hanging store for a slow one. */
    uint64_t first_quota_refusal; /* its number among the refusals of the system disk; 0 without a quota */
    uint64_t scrubbed_at;         /* the start of its last complete scrub */
    uint64_t scrub_begun_at, scrub_pass;
    uint64_t judged_at;      /* Law 7 need not judge this applied index again. */
    uint64_t expired_before; /* snapshots, when it last had a whole one */
    uint64_t removal_begun_at;
    uint64_t seated_at;     /* when a leader last had it as a member that was not leaving */
    bool absent_in_removal; /* so the command could not wait for its data */
};

struct laws;

/* A fault that has been injected. */
struct laws_fault {
    const struct laws_fault_kind *kind; /* NULL once it has ended */
    struct laws_machine *machine;
    unsigned part; /* for the kind's own use, such as the number of a store */
    uint64_t ends_at;
};

/* The order decides which fault a seed draws. */
enum laws_fault_code {
    FAULT_SWITCHED_OFF,
    FAULT_CUT_OFF,
    FAULT_SLOW_LINK,
    FAULT_PACKET_LOSS,
    FAULT_LARGE_PACKET_LOSS,
    FAULT_ONE_LINK_CUT,
    FAULT_EMPTY_DISK,
    FAULT_SMALLER_DISK,
    FAULT_LITTLE_SPACE,
    FAULT_NO_SPACE,
    FAULT_NO_INODES,
    FAULT_QUOTA,
    FAULT_STORE_UNMOUNTED,
    FAULT_STORE_DEAD,
    FAULT_STORE_HANGING,
    FAULT_STORE_READ_ONLY,
    FAULT_BAD_SECTORS,
    FAULT_CORRUPT_BLOCKS,
    FAULT_CODES
};

struct laws_fault_kind {
    const char *name; /* for messages */
    unsigned weight;
    bool (*begin)(struct laws *w, struct laws_fault *f); /* returns false if it does not apply */
    void (*end)(struct laws *w, struct laws_fault *f);   /* NULL: the cluster has to repair it */
    void (*tick)(struct laws *w, struct laws_fault *f);  /* optional */
    bool half_broken, unreachable;                       /* see struct laws_machine */
    bool destroys;                                       /* file data; see sim/check/losses.h */
    bool failing_disk;                                   /* It is drawn only with laws.failing_disks. */
};

/* A command, which runs in the background as if in another terminal. */
struct laws_command {
    struct change *change; /* NULL once it has ended */
    struct change_intent intent;
    unsigned steps_left; /* until it is killed */
    bool is_awaited;     /* It also runs during a trial. */
    bool busy;           /* with a request */
    struct kv_admin_call admin;
    struct kv_call call;
    int code;
    struct laws_text problem; /* the last error or warning */
};

struct laws {
    struct sim_cluster *cluster;
    struct laws_model *model;
    struct prng rng;
    struct laws_machine machines[SIM_SERVERS_MAX];
    struct laws_file files[LAWS_FILES_MAX];
    unsigned nfiles, next_number;
    uint64_t written, repacked;
    struct kv_client *client;
    struct laws_fault faults[LAWS_FAULTS_MAX];
    unsigned nfaults;
    struct laws_command command;
    uint64_t ticks, next_tick_at;
    uint64_t members_index;
    struct raft_members committed; /* the newest configuration that a leader has applied */
    uint64_t disturbed_at;         /* the time of the last fault or command */
    uint64_t fault_at;             /* when the last fault began */
    bool is_random, failing_disks;
    bool protects_late;      /* The films begin in a plain directory; see protection.c. */
    bool uses_volumes;       /* See volumes.c. */
    bool has_failed_job;     /* so some volume may be held or unfinished */
    struct laws *standby;    /* or NULL */
    unsigned film_percent;   /* of new files; 0 while there is no parity volume */
    struct ranges documents; /* all data that documents have shown */
    bool has_coded;          /* Some file has been stored only as columns. */
    bool has_mixed;          /* Some document has been whole in a band whose films had columns. */
    bool recovered_all;      /* Law 7 has read back all files of a full member. */
    bool in_trial;           /* Faults neither begin nor end, and the operator waits. */
    bool may_be_full;        /* Some storage member has been small. */

    /* What the operator saw last. */
    struct cluster_facts facts;
    struct safety_view view;
    unsigned last_target;
    uint64_t min_one_until;                         /* A node takes up to a second to adopt a higher minimum. */
    uint64_t target_seen_until[RAFT_PEERS_MAX + 1]; /* by number of copies */
    uint64_t parities_until[RAFT_PEERS_MAX];        /* Members may still take this for the P of `--volumes`. */
    unsigned false_claims;                          /* in consecutive surveys */
};

#define laws_each_machine(m, w)                                                                                        \
    for (struct laws_machine * (m) = (w)->machines; (m) < (w)->machines + SIM_SERVERS_MAX; (m)++)
#define laws_each_file(f, w) for (struct laws_file * (f) = (w)->files; (f) < (w)->files + (w)->nfiles; (f)++)

static inline uint64_t laws_now(const struct laws *w) { return sim_ms(w->cluster); }
static inline unsigned laws_id(const struct laws_machine *m) { return m->server->at + 1; }
static inline bool laws_serves(const struct laws_machine *m) { return m->member && m->server->node && !m->unreachable; }
static inline bool laws_draws_parity(const struct laws *w)
{
    return w->is_random && (w->film_percent || sim_codes(w->cluster->opt.seed));
}
static inline struct laws_copy *laws_copy_on(struct laws_file *f, const struct laws_machine *m)
{
    return &f->copies[m->server->at];
}

/* ---- world.c ---- */

/* Starts a cluster. `layout` has the number of stores of each member, or w for a witness. NULL draws one. */
struct laws *laws_new(uint64_t seed, const char *layout);
/* Draws a layout with enough storage members for parity, and creates a volume of each kind. */
struct laws *laws_new_mixed(uint64_t seed, bool protects_late);
void laws_free(struct laws *w);
void laws_provision(struct laws *w, struct laws_machine *m, bool witness); /* draws its disks and starts it */
void laws_switch_off(struct laws *w, struct laws_machine *m);
void laws_switch_on(struct laws *w, struct laws_machine *m);
void laws_restart_together(struct laws *w);
void laws_restart_in_turn(struct laws *w);
struct laws_machine *laws_any_member(struct laws *w);
struct laws_machine *laws_unused_machine(struct laws *w); /* or NULL */
bool laws_store_retires(const struct laws_machine *m, unsigned store);
/* Returns whether the store is listed, and its removal has not begun. */
bool laws_store_stays(const struct laws_machine *m, unsigned store);
unsigned laws_working_stores(const struct laws_machine *m); /* those that stay */
int laws_status_of(void *laws, const char *addr, struct buf *text);
/* These three let time pass, while the checks, the faults and the operator continue. */
void laws_sleep(struct laws *w, uint64_t ms);
void laws_await(struct laws *w, bool *done);
void laws_await_until(struct laws *w, const bool *done, uint64_t end);
void laws_survey(struct laws *w);                                 /* updates `facts` and `view` */
const struct kv_copies_status *laws_copies(const struct laws *w); /* NULL without a quorum */

/* ---- client.c: a call returns 0 or a negative error, which is -ETIMEDOUT after 15 seconds ---- */

struct kv_client *laws_new_client(struct laws *w, uint32_t ttl_ms); /* in the process of the first one */
void laws_connect(struct laws *w);
void laws_disconnect(struct laws *w);
int laws_call(struct laws *w, struct kv_op op);
int laws_ask(struct laws *w, struct kv_op op, struct buf *reply);
int laws_create_volume(struct laws *w, unsigned film_percent);
int laws_write(struct laws *w, uint32_t bytes);
int laws_write_both(struct laws *w, uint32_t bytes); /* a film and a document at once, mostly in one entry */
int laws_delete(struct laws *w, struct laws_file *f);
int laws_overwrite(struct laws *w, uint64_t ino, uint64_t off, uint32_t bytes);
int laws_clone(struct laws *w, uint64_t ino); /* as a film or document, so it may fail with -EXDEV */
int laws_repack(struct laws *w, uint64_t ino);
int laws_take_snapshot(struct laws *w);
struct laws_text laws_name_of(unsigned number);
struct slice laws_contents(const struct laws *w, struct node_range range);

/* ---- volumes.c ---- */

enum laws_event {
    LAWS_FILMS_CLONED,
    LAWS_DOCUMENTS_CLONED,
    LAWS_CLONE_RESUMED,
    LAWS_SNAPSHOT_MOVED, /* with its renamed volume */
    LAWS_FILE_RENAMED,
    LAWS_ROLLED_BACK_AT_LIMIT,
    LAWS_FILE_UNDELETED,
    LAWS_VOLUME_UNDELETED,
    LAWS_UNDELETE_CROSSED, /* between the two kinds */
    LAWS_STANDBY_COPIED,   /* although the newest snapshot was a volume's */
    LAWS_STANDBY_CODED,
    LAWS_SOUND_EVENTS, /* The others need faults. */
    LAWS_OUTLASTED_RECOVERY = LAWS_SOUND_EVENTS,
    LAWS_OUTLASTED_SHORTAGE, /* A write was refused for lack of space while a volume had snapshots. */
    LAWS_EVENTS
};
extern unsigned laws_events[LAWS_EVENTS]; /* in all runs */
extern const char *const laws_event_names[LAWS_EVENTS];

void laws_begin_volumes(struct laws *w); /* It creates the volume of documents. */
void laws_use_volumes(struct laws *w);   /* draws one action */
void laws_finish_volumes(struct laws *w);

/* ---- protection.c ---- */

struct laws_protections {
    unsigned adopted, converted, omitted, sent_again; /* of films that existed, in all runs */
};
extern struct laws_protections laws_protections;

bool laws_films_have_parity(struct laws *w);
void laws_change_protection(struct laws *w); /* draws one command, and does not wait for the leader's work */

/* ---- standby.c ---- */

void laws_add_standby(struct laws *w);
void laws_feed_standby(struct laws *w);  /* for a while */
void laws_check_standby(struct laws *w); /* once the faults have ended */

/* ---- reads.c ---- */

/* Appends the entries of all files of the present tree or a snapshot, for kv_dirent_next(), with their full names. */
int laws_list_tree(struct laws *w, uint32_t tree, struct buf *out);
int laws_read(struct laws *w, const struct laws_file *f);
void laws_read_tree(struct laws *w, uint32_t tree, struct omap *seen); /* `seen` starts as an empty map. */
void laws_read_everything(struct laws *w); /* all files and snapshots, once the faults have ended */

/* ---- census.c ---- */

struct laws_block {
    struct sim_disk *disk;
    char name[DISK_NAME_MAX];
    uint64_t number;
    bool replayed; /* It is in a log segment that a restart reads. */
};

void laws_follow_files(struct laws *w); /* brings the model and `files` up to date */
void laws_census(struct laws *w);       /* passes each copy that has vanished to laws_check_drop() */
void laws_note_space(struct laws *w);
bool laws_lacks_next_segment(const struct laws_machine *m); /* Entries wait for one, and the disk has no space. */
void laws_census_after_fault(struct laws *w, struct laws_machine *m);
/* Finds the block that holds byte `off` of a running machine's copy, or the corresponding byte of its column. */
bool laws_locate(const struct laws_machine *m, const struct laws_file *f, uint32_t off, struct laws_block *out);
/* Returns the number of copies that survive as many losses as these shares of the machines do. */
unsigned laws_equivalent(const laws_shares shares[SIM_SERVERS_MAX]);
unsigned laws_copies_without(struct laws *w, struct laws_file *f, const struct laws_machine *omitted); /* intact ones */
unsigned laws_intact_copies(struct laws *w, struct laws_file *f);  /* on members that serve */
unsigned laws_excused_copies(struct laws *w, struct laws_file *f); /* and those whose loss may be unnoticed */
/* Returns whether some tree has data that no fault has destroyed, but that the members which serve do not have. */
bool laws_snapshot_is_out_of_reach(struct laws *w);
/* Finds data of a document, in the present tree or a snapshot, that is whole on fewer of the members that serve. */
bool laws_find_weak_document(struct laws *w, unsigned copies, struct laws_file *out);
bool laws_has_coded_data(struct laws *w); /* which is whole on no member; they all have to serve */

/* ---- faults.c ---- */

void laws_inject(struct laws *w);
void laws_damage_before_change(struct laws *w); /* sometimes corrupts blocks of one member */
bool laws_inject_lasting(struct laws *w, struct laws_machine *m, enum laws_fault_code code);
/* Returns whether only two members serve, and the link between them is cut. */
bool laws_is_split_pair(struct laws *w);
bool laws_has_link_fault(const struct laws *w, const struct laws_machine *m); /* at either end */
bool laws_has_met_quota(const struct laws_machine *m); /* Until then, nothing shows that it has one. */
bool laws_faults_overlap(struct laws *w);
void laws_continue_faults(struct laws *w);
void laws_end_faults(struct laws *w, uint64_t due);
const char *laws_unused_fault(bool failing_disk); /* one that no run has injected, or NULL */

/* ---- operator.c ---- */

void laws_operate(struct laws *w);
bool laws_draw_command(struct laws *w, struct change_intent *out); /* and prepares its machine or disk */
/* Returns the command that removes a store, unless `removed` is "". With `adds`, it mounts a new disk for it to add. */
struct change_intent laws_disk_command(struct laws_machine *m, const char *removed, bool adds);
int laws_set_schedule(struct laws *w, struct kv_schedule schedule);
void laws_schedule_snapshots(struct laws *w); /* Stories then let a shortage delete them all. */
void laws_set_copies(struct laws *w);
void laws_set_parity(struct laws *w);
void laws_scrub(struct laws *w);

/* ---- commands.c: one command runs at a time ---- */

void laws_begin_command(struct laws *w, struct change_intent intent);
void laws_continue_command(struct laws *w);
void laws_kill_command(struct laws *w);
int laws_run_command(struct laws *w, struct change_intent intent); /* returns its exit code */

/* ---- finish.c ---- */

bool laws_is_safe(struct laws *w, const struct change_intent *intent);
void laws_require_success(struct laws *w, struct change_intent intent);
void laws_try_command(struct laws *w);
unsigned laws_safe_commands(void); /* that laws_try_command() has run, in all runs */
void laws_require_problem(struct laws *w, enum law law, enum problem_code code, const struct laws_machine *m);
void laws_check_unfinished(struct laws *w);

/* ---- readable.c: a trial needs a sound cluster, and returns whether its situation arose ---- */

bool laws_notice_failed_disk(struct laws *w, const struct laws_machine *m); /* It writes until health reports one. */
/* The member's only store becomes read-only, and its system disk full. */
bool laws_try_failed_disk(struct laws *w, struct laws_machine *m);
/* The member is off and has the only good copy of a file, when an unforced command is to remove it. */
bool laws_try_silent_removal(struct laws *w, struct laws_machine *silent);

/* ---- reinstall.c ---- */

/* Deletes the files whose last copy is on the machine's system disk. */
void laws_delete_doomed_files(struct laws *w, const struct laws_machine *m);
struct laws_machine *laws_reinstall(struct laws *w, struct laws_machine *old); /* The new machine has yet to join. */
/* Replaces a member, and follows the advice if the command refuses to give up data that is already lost. */
void laws_replace_after_loss(struct laws *w, struct change_intent join);
void laws_try_reinstall(struct laws *w);

/* ---- recover.c ---- */

/* Runs only the first command, on stopped machines. Returns the one that it has chosen, or NULL if it fails. */
struct laws_machine *laws_run_recover(struct laws *w, const struct band_members *here,
                                      const struct band_members *elsewhere);
void laws_recover_with_losses(struct laws *w, struct band_members survivors); /* All other machines are lost. */
void laws_recover_from(struct laws *w, struct band_members survivors);        /* It also deletes the lost files. */
void laws_recover(struct laws *w);                                            /* draws the survivors */
void laws_check_full_members(struct laws *w);                                 /* those that are catching up */
void laws_try_full_member(struct laws *w); /* the one that has stored the fewest entries */

/* ---- reports.c: each check returns the number of files that cannot be read ---- */

/* Scrubs the members as `scrub --list-damaged` does. It checks nothing unless they all serve. */
unsigned laws_check_scrub_list(struct laws *w);
/* Compares the list of `member remove` with what can be read while the member is off. A majority has to remain. */
unsigned laws_check_removal_list(struct laws *w, struct laws_machine *m);

/* ---- shortages.c ---- */

enum laws_shortage {
    LAWS_SHORT_OF_BYTES,
    LAWS_SHORT_OF_INODES,
    LAWS_SHORT_OF_QUOTA,
    LAWS_SHORT_OF_MEMORY,
    LAWS_SHORTAGES
};

/* Exhausts the resource on all members of a sound cluster, and frees it again. Returns whether writes were refused. */
bool laws_try_shortage(struct laws *w, enum laws_shortage which, bool restarts);
unsigned laws_refusing_trials(enum laws_shortage which);
void laws_check_recovery(struct laws *w); /* Call it when a resource has just been freed. */

/* ---- checks.c ---- */

/* Returns whether health now has such a problem, whose text or remedy contains the words. A node of 0 means any. */
bool laws_reports(struct laws *w, enum problem_code code, uint64_t node, const char *words);
uint64_t laws_expired_snapshots(struct laws *w); /* those that were deleted for space */
__attribute__((format(printf, 3, 4))) void laws_broken(struct laws *w, enum law law, const char *format, ...);
/* The same for a lack of progress or a wrong diagnosis, which a random run only counts while faults overlap. */
#define laws_stalled(w, law, ...) (laws_count_judgment(w, law) ? (void)0 : laws_broken(w, law, __VA_ARGS__))
bool laws_count_judgment(struct laws *w, enum law law);
struct band laws_band_of(const struct laws *w, const struct laws_file *f); /* on the leader of the last survey */
struct laws_text laws_describe(struct laws *w, struct laws_file *f);
void laws_say_health(struct laws *w); /* and the budget */
void laws_check_status(struct laws *w);
bool laws_is_counted(struct laws *w, const struct laws_file *f, const struct laws_machine *m);
void laws_check_clean_scrub(struct laws *w, const struct laws_machine *m);
void laws_check_drop(struct laws *w, struct laws_file *f, const struct laws_machine *m);
void laws_note_surplus(struct laws *w, const struct laws_machine *leaver);
void laws_check_removal(struct laws *w, const struct laws_machine *m);
unsigned laws_recent_target(const struct laws *w); /* the lowest that the operator has recently been shown */
/* Returns the equivalent copies that the file should have, if whole data should have `copies`. */
unsigned laws_target_of(const struct laws *w, const struct laws_file *f, unsigned copies);

/* ---- repair.c ---- */

bool laws_has_only_former_stores(const struct laws_machine *m);
void laws_check_repair(struct laws *w);
void laws_check_documents(struct laws *w); /* Unless parity is on for all data, they end up whole. */
void laws_check_healed(struct laws *w);    /* Rebuilds end and writes succeed, unless a disk awaits its replacement. */

/* ---- trials.c ---- */

void laws_begin_trial(
    struct laws *w); /* It waits until the cluster has noticed all faults. The caller resets in_trial. */
void laws_try_claim(struct laws *w);
void laws_try_without_faulty(struct laws *w, uint32_t bytes); /* after a write of that size has failed */
void laws_try_reads(struct laws *w);

#endif
