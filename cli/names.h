/* names.h - shows the names of files, hosts and users in tables. */
#ifndef QFS_CLI_NAMES_H
#define QFS_CLI_NAMES_H

#include <limits.h>
#include <stdio.h>

#include "admin/client/words.h"

/* Prints a name with its invisible characters escaped, and pads it to `width` columns. */
void name_print(struct slice name, int width);
void name_print_to(FILE *out, struct slice name, int width);
int name_width(struct slice name);
/* Returns the user's name on this machine, or else the number. */
struct user_name {
    char text[LOGIN_NAME_MAX];
};
struct user_name name_of_user(uid_t uid);
/* Replaces `out` by the name of a user or group on this machine, or by the path of the volume that has this key. */
struct slice name_of_account(uint64_t account, struct slice key, struct buf *out);

#endif
