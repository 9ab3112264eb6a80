/* trial.h - the node's side of raft/trial.h. */
#ifndef QFS_RAFT_DATA_TRIAL_H
#define QFS_RAFT_DATA_TRIAL_H

struct node_data;

struct data_trial *data__trial_new(struct node_data *nd);
void data__trial_free(struct data_trial *t); /* after the fetches and the rebuilds */

#endif
