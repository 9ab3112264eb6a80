/* step.h - what the steps of a change share. It is private to this folder.
 *
 * A command is a list of steps (procedures.c). The current step is called with each new status until it is done. */
#ifndef QFS_CHANGE_STEP_H
#define QFS_CHANGE_STEP_H

#include <stdlib.h>

#include "admin/change/change.h"
#include "admin/client/member_name.h"
#include "admin/client/reports/copies.h"
#include "admin/client/reports/preview.h"

#define CHANGE_REPORTS_MS 3000u /* until a node has measured its disks, and the leader has heard of it */
#define CHANGE_STUCK_MS   5000u /* A new leader needs the members' reports before it can move anything. */

enum step_result {
    STEP_DONE,
    STEP_PENDING, /* It waits, or has requested an action. */
    STEP_FAILED,  /* The steps that undo the change follow. */
    STEP_LAST,    /* The change ends here. */
};
typedef enum step_result change_step_fn(struct change *c);
/* Takes the outcome of an action, and must not use the status. */
typedef enum step_result change_reply_fn(struct change *c, int outcome, const char *text);

/* Both lists end with NULL. */
struct change_procedure {
    change_step_fn *const *steps;
    change_step_fn *const *undo;
};
struct change_procedure change__procedure(const struct change_intent *intent);

/* It starts anew with each step. All times are in milliseconds. */
struct change_watch {
    uint64_t begun_at, shown_at;
    uint64_t position, moved_at; /* see change__track() */
    uint64_t unhindered_at;      /* when the step last saw no obstacle */
    uint64_t contact_at;
    uint64_t goal;
    bool seen; /* The state whose end the step awaits has been seen. */
};

struct change_removal {
    uint64_t id;         /* 0 makes the steps of a removal do nothing. */
    uint64_t since;      /* see removal_judge() */
    uint64_t trusted_at; /* when the verdict was last beyond doubt */
    uint64_t bytes;      /* that had to move when the drain began */
    bool makes_way;      /* for a successor that cannot join before */
    bool announced, started_drain, was_member;
    bool abandons;     /* the data that has not moved */
    char warning[192]; /* follows the removal, unless it is empty */
};

struct change {
    struct change_intent intent;
    struct change_output output;
    change_step_fn *const *step; /* NULL once the change has ended */
    struct change_watch watch;
    int code;

    const struct change_input *in; /* only during change_step() */
    uint64_t now, deadline, leaderless_at, patient_until;
    struct change_action action;
    change_reply_fn *on_reply;
    struct change_label *labels; /* of the nodes when that action was requested; the id 0 ends the list */

    struct forecast_change proposal;
    struct change_removal removal;
    struct change_scrubs *scrubs;
    uint64_t newcomer;  /* the learner that is awaited and promoted next, or 0 */
    bool is_new;        /* The node was no member when this command looked at it. */
    bool added;         /* This command has added the node or the disk, and nothing relies on it yet. */
    bool brings_stores; /* The node may have the data of the member that it replaces. */
    bool resets_copies, began_emptying;
};

/* ---- step.c ---- */

#define CHANGE_FORMAT(at) __attribute__((format(printf, at, (at) + 1)))
CHANGE_FORMAT(3) enum step_result change__fail(struct change *c, int code, const char *format, ...);
enum step_result change__fail_silently(struct change *c, int code);
CHANGE_FORMAT(2) void change__warn(struct change *c, const char *format, ...);
CHANGE_FORMAT(2) void change__progress(struct change *c, const char *format, ...);
void change__result(struct change *c, uint64_t node, const char *text);
bool change__progress_is_due(struct change *c);
void change__show_forecast(struct change *c, const struct forecast_change *proposal);
/* `part` names the disk or the member that was to be removed. */
enum step_result change__refuse_for_reservations(struct change *c, const char *part, uint64_t bytes);

/* Notes a figure that changes with progress, and returns for how long it has not changed. */
uint64_t change__track(struct change *c, uint64_t position);
void change__extend_deadline(struct change *c);
static inline uint64_t change__waited(const struct change *c) { return c->now - c->watch.begun_at; }
static inline bool change__is_late(const struct change *c) { return c->now >= c->deadline; }

enum step_result change__request(struct change *c, struct change_action action, change_reply_fn *on_reply);
/* Requests an action on this machine. The step is done when that succeeds. */
enum step_result change__run_locally(struct change *c, enum change_verb verb, const char *path);
enum step_result change__ask_leader(struct change *c, enum kv_admin_what what, uint64_t id, change_reply_fn *on_reply);
/* Prints the outcome of that request, or has the step repeated if the leader has changed or is not ready. */
enum step_result change__conclude(struct change *c, int err, const char *text, const char *verb, const char *done);
enum step_result change__await_leader(struct change *c);

#define change__each_node(n, c)                                                                                        \
    for (const struct node_facts *(n) = (c)->in->facts->nodes; (n) < (c)->in->facts->nodes + (c)->in->facts->n; (n)++)
const struct node_facts *change__leader(const struct change *c);
const struct node_facts *change__member(const struct change *c, uint64_t id); /* NULL if it is none */
const struct node_facts *change__find_member(const struct cluster_facts *f, uint64_t id);
/* Names a node with its host. Unlike the functions above, it also works in a change_reply_fn. */
struct member_words change__label(const struct change *c, uint64_t id);
void change__remember_labels(struct change *c); /* for the reply to the requested action */
bool change__is_voter(const struct change *c, uint64_t id);
const struct node_facts *change__other_learner(const struct change *c, uint64_t own); /* that follows the leader */

/* ---- the steps ---- */

/* add.c */
change_step_fn change__check_candidate, change__measure_candidate, change__keep_space, change__await_copies_record,
    change__check_size, change__check_capacity, change__check_successor, change__add_learner, change__choose_own,
    change__await_data, change__promote, change__undo_add;
/* join.c */
change_step_fn change__choose_obstacle, change__plan_votes, change__show_entry, change__catch_up,
    change__check_still_member, change__choose_other_learner, change__revoke;
/* replace.c */
change_step_fn change__check_replaceable, change__plan_replacement, change__check_replacement,
    change__announce_replacement, change__inherit_zone, change__choose_predecessor, change__await_repair;
/* leave.c */
change_step_fn change__check_exit, change__unmount, change__choose_heir;
/* remove.c */
change_step_fn change__plan_removal, change__begin_drain, change__await_drain, change__remove, change__cancel_drain,
    change__undo_drain;
/* Refuses a removal that cannot succeed. A dry run prints the forecast, and ends here. */
enum step_result change__check_removal(struct change *c, const struct forecast_change *proposal);
/* Warns if the removal lowers the number of copies. */
void change__announce_removal(struct change *c, const struct forecast_change *proposal);
/* scrub.c */
/* Is done once the running storage members other than `id` have each been scrubbed, or at once with --force. */
enum step_result change__scrub_others(struct change *c, uint64_t id);
bool change__scrubs_left_damage(const struct change *c);
/* disks.c */
change_step_fn change__await_node, change__check_paths, change__check_disk_space, change__release_exchanged,
    change__add_store, change__await_use, change__empty_old, change__verify_others, change__release_old,
    change__forget_old, change__await_own_copies, change__undo_emptying, change__undo_new_store;

#endif
