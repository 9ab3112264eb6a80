/* zone_risk.h (public) - decides what a cluster would suffer if several members failed together. The function is
 * pure. */
#ifndef QFS_KV_SPACE_ZONE_RISK_H
#define QFS_KV_SPACE_ZONE_RISK_H

#include "kv/space/forecast.h"

/* The first two follow from the seats and the settings. The others follow from the members' present state, such as a
 * fault elsewhere or data that has yet to move. */
enum zone_risk {
    ZONE_HOLDS_VOTES = 1,  /* The other voters are no majority. */
    ZONE_HOLDS_COPIES = 2, /* Placement may put all copies of some data there, or more columns than parity replaces. */
    ZONE_STOPS_WRITES = 4,
    ZONE_LOSES_DATA = 8,
};

/* Returns the risks of losing the members in `ids` after the change, which may be NULL. Unused ids are 0. */
unsigned zone_risk_of(const struct forecast_input *in, const struct forecast_change *change,
                      const uint64_t ids[RAFT_PEERS_MAX]);

#endif
