/* names.h - shows the names of files, hosts and users in tables. */
#ifndef QFS_CLI_NAMES_H
#define QFS_CLI_NAMES_H

#include "admin/client/words.h"

/* Prints a name with its invisible characters escaped, and pads it to `width` bytes. */
void name_print(struct slice name, int width);
/* Returns the user's name on this machine, or else the number. */
struct words name_of_user(uid_t uid);

#endif
