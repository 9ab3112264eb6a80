/* remedy.h - selects the remedies of problems.def that depend on the state of the whole cluster. */
#ifndef QFS_MONITOR_REMEDY_H
#define QFS_MONITOR_REMEDY_H

#include "admin/monitor/problem.h"
#include "kv/space/shortage.h"

/* Returns true if so many voters have lost their data that the others can never form a quorum. */
bool remedy_needs_recovery(const struct cluster_facts *f);
/* Returns true if a member does not answer. */
bool remedy_lacks_member(const struct cluster_facts *f);
/* Returns true if a voter cannot store entries for lack of space. */
bool remedy_has_full_voter(const struct cluster_facts *f);

/* These set the remedy and the advice of a case. The last two need its node. */
void remedy_for_quorum(const struct cluster_facts *f, struct problem_case *c);
void remedy_for_lost_parts(const struct cluster_facts *f, struct problem_case *c);
void remedy_for_silence(const struct cluster_facts *f, const struct problem_reader *reader, struct problem_case *c);
void remedy_for_catching_up(const struct cluster_facts *f, struct problem_case *c);

/* For data that no running member can read. The usual remedy must be to start the missing members. */
enum problem_remedy remedy_for_loss(const struct cluster_facts *f);
/* For data that lacks a copy or cannot move. */
enum problem_remedy remedy_for_copies(const struct cluster_facts *f, enum kv_stuck stuck);
/* For a member that is short of space. */
enum problem_remedy remedy_for_shortage(struct shortage s, enum problem_remedy for_bytes);
/* The holders of the data can have space, but each write also passes through the logs of a majority. */
struct remedy_full_voters {
    bool are_needed;            /* Every running majority has a full voter. */
    enum problem_remedy remedy; /* if other programs have filled those, and some voter has space; else REMEDY_USUAL */
};
struct remedy_full_voters remedy_for_full_voters(const struct cluster_facts *f);
/* For a cluster that has a leader and little free space. */
enum problem_remedy remedy_for_space(const struct cluster_facts *f);
enum problem_remedy remedy_for_certificate(const struct cluster_facts *f);

#endif
