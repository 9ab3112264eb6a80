/* channel.h - the connection on which a node sends its row of the link table, and its probes, to one member.
 *
 * It carries nothing else, so that neither waits after megabytes of log entries. */
#ifndef QFS_RAFT_LINKS_CHANNEL_H
#define QFS_RAFT_LINKS_CHANNEL_H

#include "raft/links/table.h"

#define LINK_CHANNEL_HELLO "+links" /* the address field of the HELLO that opens it */

struct link_channel;

struct link_channel_config {
    struct net *net;
    struct clock *clock;
    struct links *table;
    uint64_t peer;
    void (*greet)(void *arg, struct conn *c);
    void *arg;
};

struct link_channel *link_channel_new(const struct link_channel_config *config);
void link_channel_free(struct link_channel *ch);
/* Takes over the connection that the member has dialled. */
void link_channel_accept(struct link_channel *ch, struct conn *c);
/* Sends this node's row, after dialling `addr` if necessary. */
void link_channel_report(struct link_channel *ch, const char *addr);
void link_channel_disconnect(struct link_channel *ch);

/* Returns the outgoing connection if it is open and leads to another machine, and otherwise NULL. */
struct conn *link_channel_remote(const struct link_channel *ch);
/* The result goes to the table. */
void link_channel_probe(struct link_channel *ch);
/* Whether a probe is running and makes progress. */
bool link_channel_probing(const struct link_channel *ch);
void link_channel_send_sample(struct link_channel *ch);
/* Returns whether a packet has been lost since the last call, except during a probe. */
bool link_channel_take_loss(struct link_channel *ch);

/* Sends at least one full packet. On a path that drops those, the connection then fails like any broken one. */
void link_send_full_packet(struct conn *c);

#endif
