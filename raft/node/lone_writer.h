/* lone_writer.h - decides when the leadership moves to the member whose machine makes nearly all changes.
 *
 * A client on the leader's machine needs no network and no encryption.
 *
 * Gain: on three hosts, a lone commit takes 0.94 of the processor time (medians of nine rounds of
 * `bench/run shell --rows 'lone-*' --leader other,pinned`), and tar takes 0.87 of the time (`bench/run untuned`).
 *
 * The leader counts the changes from each member's machine. All other changes, including those from its own machine,
 * count for member 0, to which it never moves. A member that has been the lone writer for two seconds gets a *trial*
 * of one second, in which the leader times its entries. It passes if it stores most of them within
 * LONE_PROMPT_NS. A distant member or one with a slow disk thus never passes: a move to it would save a small share of
 * a commit, and its election would stop all clients for several round trips and flushes.
 *
 * Three rules keep the leadership from moving back and forth:
 *
 *   - It stays for LONE_CALM_NS after any other machine was busy.
 *   - It stays equally long after any change of the leader. That also protects the choice of every other rule.
 *   - A node that has tried to give it away waits before it does so again, twice as long each time.
 *
 * Nothing here is stored. A pin ends when another member leads, and with the process. */
#ifndef QFS_RAFT_NODE_LONE_WRITER_H
#define QFS_RAFT_NODE_LONE_WRITER_H

#include "base/backoff.h"
#include "raft/core/core.h"

#define LONE_BUSY_CHANGES 32u /* in one second */
#define LONE_PROMPT_NS    (2 * NS_PER_MS)
#define LONE_CALM_NS      (300 * NS_PER_S)

/* A zeroed struct has seen nothing. */
struct lone_writer {
    uint64_t leader; /* the last one that this node knew */
    bool pinned;     /* An administrator has chosen that leader. */
    struct {
        uint64_t member, changes;
    } counts[RAFT_PEERS_MAX + 1];  /* of this second; the first is for member 0 */
    uint64_t writer, writer_until; /* the last member that was busy, and until when it keeps others from leading */
    unsigned seconds;              /* for which it has been the lone writer */
    uint64_t calm_until;
    uint64_t heir;  /* the member that is on trial, or 0 */
    unsigned score; /* of its samples */
    struct backoff trials, moves;
};

/* Reports the current leader, or 0 if none is known. */
void lone_writer_set_leader(struct lone_writer *w, uint64_t leader, uint64_t now);
void lone_writer_count(struct lone_writer *w, uint64_t member);
/* Ends a second and any trial. Returns the member that is due for a trial, or 0. */
uint64_t lone_writer_tick(struct lone_writer *w, uint64_t now);

void lone_writer_begin_trial(struct lone_writer *w, uint64_t member, uint64_t now);
void lone_writer_sample(struct lone_writer *w, bool is_prompt);
bool lone_writer_passed(const struct lone_writer *w);
/* Ends a trial that was passed, and returns the member that is to lead. */
uint64_t lone_writer_move(struct lone_writer *w, uint64_t now);

/* Both pinning and unpinning end all waiting times. */
void lone_writer_pin(struct lone_writer *w, uint64_t leader, bool pinned);

#endif
