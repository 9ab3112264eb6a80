/* recover_host.h - lets `recover` use the directories of this machine. */
#ifndef QFS_RECOVER_RECOVER_HOST_H
#define QFS_RECOVER_RECOVER_HOST_H

#include "admin/recover/recover_survivor.h"

void recover_host_open(struct survivors *all);
void recover_host_close(struct survivors *all); /* also closes the directories */

#endif
