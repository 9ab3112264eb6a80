/* quota_print.h - shows accounts as a table or as JSON. */
#ifndef QFS_CLI_QUOTA_PRINT_H
#define QFS_CLI_QUOTA_PRINT_H

#include "admin/client/quotas.h"

/* `entries` and `state` are the DATA and OFF of kv/proto/quota.h. */
void quota_print_table(struct slice entries, uint64_t state);
void quota_print_json(struct slice entries, uint64_t state);

#endif
