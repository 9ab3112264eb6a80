/* data_priv.h - the state that the files of raft/data share. */
#ifndef QFS_RAFT_DATA_DATA_PRIV_H
#define QFS_RAFT_DATA_DATA_PRIV_H

#include <stdlib.h>

#include "raft/data/coding.h"
#include "raft/data/damage.h"
#include "raft/data/data.h"
#include "raft/data/fallback.h"
#include "raft/data/fetch.h"
#include "raft/data/holding.h"
#include "raft/data/linger.h"
#include "raft/data/omitted.h"
#include "raft/data/payload.h"
#include "raft/data/reading.h"
#include "raft/data/receipts.h"
#include "raft/data/refill.h"
#include "raft/data/scrub.h"
#include "raft/data/share.h"
#include "raft/data/surplus.h"
#include "raft/log/damage/damage.h"

struct node_data {
    struct data_host host;
    struct log *log;
    struct clock *clock;
    struct raft *core; /* Only the host steps it. */
    const struct node_config *cfg;
    const struct node_sm *sm;
    const struct trace *trace;
    struct node_report *report;

    struct repair_queue *queue;
    struct fetcher fetcher;
    struct payload_reads reads;
    struct damage damage;
    struct refill refill;
    struct omitted omitted;
    struct fallback fallback;
    struct holding holding;
    struct data_reading *reading;
    struct surplus surplus;
    struct data_linger *linger; /* NULL while nothing lingers */
    struct data_coding *coding;
    struct scrub scrub;
    uint64_t repairs;
};

static inline struct data_view data__view(const struct node_data *nd) { return nd->host.view(nd->host.arg); }

/* ---- peers.c ---- */

struct data_peer data__peer(const struct node_data *nd, uint64_t id); /* It is zeroed for an unknown id. */
bool data__peer_is_heard(const struct node_data *nd, uint64_t id);    /* It is connected, and has reported lately. */
bool data__peer_is_prompt(const struct node_data *nd, uint64_t id);   /* Nor has it been late with a reply. */
/* Lists the members, except those that are being removed. */
uint32_t data__members(const struct node_data *nd, uint64_t ids[RAFT_PEERS_MAX]);
struct band_members data__member_set(const struct node_data *nd); /* the same members */

/* ---- lookup.c ---- */

/* Finds the first band that ends at or after the entry. */
bool data__band_from(const struct node_data *nd, uint64_t index, struct band *out);
/* Finds the band that contains the entry. */
bool data__band_at(const struct node_data *nd, uint64_t index, struct band *out);
bool data__omits(const struct node_data *nd, uint64_t index); /* see omitted.h */
/* Returns whether the cluster relies on this node for the entry's data. The same is true up to the entry `*until`. */
bool data__owes(const struct node_data *nd, uint64_t index, uint64_t *until);
/* Returns whether the node is a holder or a keeper of the entry's data, or has to keep it until it has settled. */
bool data__keeps(const struct node_data *nd, uint64_t index, uint64_t *until);

#endif
