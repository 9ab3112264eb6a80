/* err.h - one table of errors. Every function that can fail returns 0 (or a count) or a negative int: -errno where
 * POSIX has a name for it, else one of the codes below. */
#ifndef QFS_ERR_H
#define QFS_ERR_H

#include <errno.h>

/* identity_error() covers the range from QE_IDENTITY to QE_PEER_ROLE. */
#define QE_NET_MAP(X)                                                                                                  \
    X(QE_HOST, 2101, "unknown host: the name could not be resolved")                                                   \
    X(QE_TLS, 2102, "TLS failed: the peer does not use TLS 1.3 (0.1.0 does not) or sent bad data")                     \
    X(QE_IDENTITY, 2103, "the identity file cannot be used")                                                           \
    X(QE_CERT_MISSING, 2104, "a TLS certificate is required: pass --identity FILE or set QUORUMFS_IDENTITY")           \
    X(QE_CERT_EXPIRED, 2105, "this identity has expired, or is not valid yet by the peer's clock")                     \
    X(QE_CERT_FOREIGN, 2106, "this identity was issued by a CA that the peer does not trust")                          \
    X(QE_CERT_REVOKED, 2107, "this identity has been revoked; a new one must be issued")                               \
    X(QE_CERT_ROLE, 2108, "the role of this identity does not permit the connection")                                  \
    X(QE_PEER_MISSING, 2109, "the peer runs without a TLS identity; both sides need one, or neither")                  \
    X(QE_PEER_EXPIRED, 2110, "the peer's certificate has expired or is not valid yet")                                 \
    X(QE_PEER_FOREIGN, 2111, "the peer's certificate is from a different CA, which this identity does not trust")      \
    X(QE_PEER_REVOKED, 2112, "the peer's certificate has been revoked")                                                \
    X(QE_PEER_ROLE, 2113, "the peer's certificate does not have the role that this connection needs")

#define QE_MAP(X)                                                                                                      \
    QE_NET_MAP(X)                                                                                                      \
    X(QE_NOT_LEADER, 2001, "this node is not the leader")                                                              \
    X(QE_SESSION, 2002, "the session has expired or was fenced; its unanswered operations may or may not have run")    \
    X(QE_CORRUPT, 2003, "damaged data: a checksum does not match")                                                     \
    X(QE_FENCED, 2004, "this node is fenced: it lost part of its log and must catch up from its peers first")          \
    X(QE_FRAME, 2005, "invalid protocol frame")                                                                        \
    X(QE_VERSION, 2006, "unsupported format version")                                                                  \
    X(QE_CLUSTER, 2007, "it belongs to another cluster")                                                               \
    X(QE_BUSY, 2008, "too many operations are in progress")                                                            \
    X(QE_GONE, 2009, "that part of the log is no longer kept")                                                         \
    X(QE_STOPPED, 2010, "the process is stopping")                                                                     \
    X(QE_LEASED, 2030, "another mount holds a conflicting lease")                                                      \
    X(QE_STANDBY, 2040, "this cluster is a standby, so only its snapshots can be read")                                \
    X(QE_MISMATCH, 2011, "the current value is not the expected one")

enum {
#define X(name, num, text) name = -(num),
    QE_MAP(X)
#undef X
};

/* A sentence for any code of the table or any negative errno; never NULL, static storage. */
const char *err_text(int err);
/* The symbolic name ("QE_CORRUPT", "ENOENT"), for logs and JSON. */
const char *err_name(int err);

#endif
