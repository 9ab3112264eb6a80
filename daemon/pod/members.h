/* members.h - derives the members, their addresses and their settings from Kubernetes' Nodes. It does no I/O.
 *
 * `objects` is an array, in which other kinds than Node are ignored. A function that returns `char *` returns NULL, or
 * a problem that the caller frees. The founders are the first members, as a list for `node --cluster`. */
#ifndef QFS_DAEMON_POD_MEMBERS_H
#define QFS_DAEMON_POD_MEMBERS_H

#include "base/base.h"
#include "daemon/volume/objects.h"

/* Returns 0 unless the Node has a valid label. */
uint64_t members_id(const json_t *node);
unsigned members_count(const json_t *objects);
/* Append the lines of a hosts file, and a list of addresses for a client. */
void members_hosts(const json_t *objects, struct buf *out);
void members_addresses(const json_t *objects, struct buf *out);
void members_addresses_without(const json_t *objects, const json_t *except, struct buf *out);

/* Appends the founders. Without `wanted`, they are the first three ready Linux Nodes by name. */
char *members_choose(const json_t *objects, const char *wanted, struct buf *founders);
/* Appends the lines of node.conf that make the member on this Node form or join its cluster. `founders` is NULL
 * once the cluster has formed. Words for the setting OPTIONS go to `options`. */
char *members_settings(const json_t *objects, const char *node, const char *founders, bool has_data, struct buf *out,
                       struct buf *options);

#endif
