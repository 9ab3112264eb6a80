/* reading.h - decides whether and when a holder reads its copy of a band before it confirms it (holding.h).
 *
 * A holder reads its copy if the band's settling lets another member drop one. One exception is new data on its
 * way to its first holders, because reading back every write would double the work of the disks. Data is new for at
 * most a minute, and only until the node restarts or loses contact with a member, a drain begins, or the members or
 * the number of copies change. The other is data that a repair has just fetched, because it replaces no copy that can
 * be read. */
#ifndef QFS_RAFT_DATA_READING_H
#define QFS_RAFT_DATA_READING_H

#include "raft/band.h"

enum reading_need {
    READING_NONE,
    READING_AFTER_REPAIRS, /* Only absent members can drop a copy, so the reading frees no space for now. */
    READING_NOW,
};

struct data_reading {
    uint64_t old_until;             /* Later entries are new. */
    uint64_t ages_until, ages_at;   /* its next value, and when that applies */
    uint64_t fetched, fetch_end_at; /* the sum of the members' fetched_bytes, and when it counts as constant */
    uint64_t awaited_until;         /* see node_has_unread_surplus() */
    struct data_audits *audits;
    struct data_receipts *receipts;
    struct data_trial *trial;
};

struct node_data;

void data__reading_tick(struct node_data *nd); /* once a second */
enum reading_need data__reading_need(const struct node_data *nd, const struct band *b);
/* Returns whether the node's new copy replaces one that is reachable and whole. */
bool data__reading_follows_fetch(const struct node_data *nd, const struct band *b);
void data__reading_expect_repair(struct node_data *nd);
bool data__reading_sees_repair(const struct node_data *nd);

#endif
