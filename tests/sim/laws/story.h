/* story.h - runs with a fixed layout and fixed faults, which do not depend on what a seed happens to draw.
 *
 * QFS_ONLY=NAME selects one story. Members are named by their ids, from 1. */
#ifndef QFS_TESTS_SIM_LAWS_STORY_H
#define QFS_TESTS_SIM_LAWS_STORY_H

#include "tests/sim/laws/laws.h"

#define FILE_BYTES            (32 * KIB)
#define REQUIRE(w, condition) ((condition) ? (void)0 : story_fail(w, __func__, __LINE__, #condition))

struct story {
    const char *name;
    void (*tell)(uint64_t seed);
};
#define STORY(function) .name = #function, .tell = function

/* Each table ends with a zeroed row. test_sim_laws.c lists them. */
extern const struct story remedy_stories[];
extern const struct story restart_stories[];
extern const struct story placement_stories[];
extern const struct story model_stories[];
extern const struct story log_stories[];
extern const struct story space_stories[];
extern const struct story history_stories[];
extern const struct story endurance_stories[];
extern const struct story recover_stories[];
extern const struct story holder_stories[];
extern const struct story limit_stories[];
extern const struct story claim_stories[];
extern const struct story command_stories[];
extern const struct story drop_stories[];
extern const struct story zone_stories[];
extern const struct story parity_stories[];
extern const struct story regain_stories[];
extern const struct story report_stories[];
extern const struct story volume_stories[];
extern const struct story clone_stories[];

static inline struct laws_machine *story_machine(struct laws *w, unsigned id) { return &w->machines[id - 1]; }

void story_fail(struct laws *w, const char *function, int line, const char *condition);
/* Starts a cluster as laws_new() does, writes so many bytes, and lets them settle. */
struct laws *story_begin(uint64_t seed, const char *layout, uint32_t copies, uint64_t bytes);
/* The same, with members that imitate an earlier release. */
void story_write(struct laws *w, uint64_t bytes);
void story_delete(struct laws *w, unsigned number);
void story_set_copies(struct laws *w, uint32_t copies);
/* Sets both the number of copies and their minimum to two. */
void story_require_two_copies(struct laws *w, uint32_t out_after_s);
void story_elect(struct laws *w, unsigned id);
void story_cut_link(struct laws *w, unsigned a, unsigned b);
/* Lets other files take all but so many bytes of the member's system disk, which include its cushion. */
void story_leave_free(struct laws *w, unsigned id, uint64_t bytes);
/* Makes the disk as small as if it had never had more free space, so no other program is involved. */
void story_shrink(struct laws *w, unsigned id, uint64_t free_bytes);
/* Returns the part of that much free space that is not in the spare segments of the member's cushion. */
uint64_t story_beyond_cushion(struct laws *w, unsigned id, uint64_t bytes);
/* Takes the member's cushion and the files for its next checkpoints, as if it were upgraded on a full disk. */
void story_remove_reserve(struct laws *w, unsigned id);
/* Until it restarts, the member sends file data even to full followers, as a leader of 0.7.0 does. */
void story_ignore_full_followers(struct laws *w, unsigned id);
/* Flips a bit in the middle of the member's copy, even if it is the last one. */
void story_corrupt(struct laws *w, struct laws_machine *m, const struct laws_file *f);
/* Injects a lasting fault, and waits until the cluster has noticed it. */
void story_strike(struct laws *w, unsigned id, enum laws_fault_code fault);
/* Checks the repair and all reads, and frees the run. */
void story_end(struct laws *w);

#endif
