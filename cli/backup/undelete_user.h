/* undelete_user.h - `quorumfs undelete` for an ordinary user, who works through a mount instead of an identity. */
#ifndef QFS_CLI_BACKUP_UNDELETE_USER_H
#define QFS_CLI_BACKUP_UNDELETE_USER_H

#include <stdbool.h>

struct undelete_request {
    const char *from, *to; /* may be NULL */
    bool list, verifies;
    char **paths;
    int count;
};

/* Returns whether the caller has to use the mount that contains `path`. `spec` is the option -C, or NULL. */
bool undelete_needs_mount(const char *spec, const char *path, bool replaces);
/* Returns an exit code. */
int undelete_through_mount(const struct undelete_request *request);

#endif
