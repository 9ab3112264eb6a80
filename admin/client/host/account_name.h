/* account_name.h - the names of users and groups, from the sources that nsswitch.conf(5) lists.
 *
 * A directory service can be slow or unreachable, so a thread asks it, and the process remembers the replies. A name
 * that has not arrived is shown as its number. */
#ifndef QFS_CLIENT_ACCOUNT_NAME_H
#define QFS_CLIENT_ACCOUNT_NAME_H

#include "fs/accounts/account.h"

/* Returns the name or number of a user or group, for the caller to free. It waits for the name unless the directory
 * service has been silent for some seconds. */
char *account_name(uint64_t account);
/* The same for a report of health, which must not be late: all calls together wait only for some seconds. */
char *account_name_soon(uint64_t account);
/* Returns a word by which `quota set` selects the account, after account_name_soon() has been called for it. That is
 * the same text if it is known to select no other account, and otherwise "+NUMBER". */
char *account_operand(uint64_t account);

/* Makes these functions return at once from now on, for a process that runs an event loop. */
void account_names_never_wait(void);
/* Returns how many different accounts have had to be looked up. */
uint64_t account_names_asked(void);
/* Returns true while a name that has been shown as a number may still arrive. */
bool account_names_pending(void);

#endif
