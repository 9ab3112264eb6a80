/* member_file.h - keeps a node's view of the members in a file, for a machine that has no mount to do that. */
#ifndef QFS_DAEMON_MEMBER_FILE_H
#define QFS_DAEMON_MEMBER_FILE_H

#include "admin/client/cluster.h"

struct member_file;
struct member_file *member_file_start(const char *path, struct node *node, struct clock *clock,
                                      const struct trace *trace);
/* Accepts NULL. */
void member_file_stop(struct member_file *file);

#endif
