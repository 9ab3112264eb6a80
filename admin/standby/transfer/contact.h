/* contact.h - keeps each cluster's record of the link up to date. transfer.h declares the public functions. */
#ifndef QFS_STANDBY_CONTACT_H
#define QFS_STANDBY_CONTACT_H

#include "admin/standby/transfer/call.h"

/* Follows standby_check(). `current` says that there is nothing to copy. */
int standby__keep_contact(struct standby_link *link, bool current);

#endif
