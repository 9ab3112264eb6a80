/* quotas.h - copies the limits of accounts, which are not part of any snapshot. */
#ifndef QFS_STANDBY_QUOTAS_H
#define QFS_STANDBY_QUOTAS_H

#include "admin/standby/transfer/transfer.h"

/* Makes the standby's settings equal to the source's current ones. Call it after the files have arrived,
 * because a volume's settings need the volume. */
int standby__copy_quotas(struct standby_link *link);

#endif
