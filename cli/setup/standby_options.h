/* standby_options.h - the options that `quorumfs standby` and `quorumfs init --standby` share. */
#ifndef QFS_CLI_SETUP_STANDBY_OPTIONS_H
#define QFS_CLI_SETUP_STANDBY_OPTIONS_H

#include "admin/standby/commands.h"
#include "cli/options.h"

/* `type` has the member `struct pairing_request pairing`. */
/* clang-format off */
#define OPTION_PAIRING(type, for_verbs) \
    {"--via HOST:PORT", OPTION_CALL, OPTION_FIELD(type, pairing.options.via), \
     "reach the other cluster only at this address, such as a forwarded port; `off` undoes that", \
     .call = standby_take_via, .verbs = (for_verbs)}, \
    {"--rate SIZE", OPTION_SIZE, OPTION_FIELD(type, pairing.options.rate), \
     "transfer at most this many bytes per second to the standby (default 0: no limit)", \
     .max = INT64_MAX, .verbs = (for_verbs)}, \
    {"--max-lag TIME", OPTION_TIME, OPTION_FIELD(type, pairing.options.max_lag_ms), \
     "both clusters are degraded if the standby is further behind (default 1h)", \
     .min = 1000, .max = INT64_MAX, .verbs = (for_verbs)}, \
    {"--skip-damaged", OPTION_ON, OPTION_FIELD(type, pairing.options.skip_damaged), \
     "leave holes in the standby where the source cannot read a file, instead of stopping", .verbs = (for_verbs)}
/* clang-format on */

const char *standby_take_via(void *field, const char *value);
/* Parses the token, or a line of stdin if `argument` is NULL or "-". Returns an exit code. The argument is overwritten,
 * because every user can read it in the process list. */
int standby_take_token(const char *command, char *argument, struct pairing_request *out);

#endif
