/* node_advice.h - completes a `quorumfs node` command that a message advises. */
#ifndef QFS_ADMIN_CLIENT_NODE_ADVICE_H
#define QFS_ADMIN_CLIENT_NODE_ADVICE_H

#include "base/address.h"

/* Returns the option, after a space, without which that node would not start or could not reach its members. */
static inline const char *node_security_option(const char *listen, bool cluster_uses_tls)
{
    if (cluster_uses_tls) return " --identity FILE";
    return address_is_local(listen) ? "" : " --plaintext";
}

#endif
