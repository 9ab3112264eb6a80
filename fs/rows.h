/* rows.h - every kind of row in the replicated map.
 *
 * The first byte of a key is its kind. The file beside each kind describes the rest of the key and the value. A kind
 * that a release has stored keeps its byte for ever. */
#ifndef QFS_FS_ROWS_H
#define QFS_FS_ROWS_H

#include <stdint.h>

/* clang-format off */
#define ROW_KINDS(X) \
    X(HIDDEN, 'A') /* fs/snapshots/hidden.h */ \
    X(SNAPSHOT_HOLD, 'B') /* kv/store/snapshots/holds.h */ \
    X(SILENT_WRITER, 'C') /* kv/store/leases/silent.h */ \
    X(REVOKED, 'D') /* kv/store/identities/revoked.c */ \
    X(BAND, 'E') /* kv/store/space/bands.h */ \
    X(INTERRUPTED, 'F') /* kv/store/leases/interrupted.c */ \
    X(LEASE, 'G') /* kv/store/leases/lease_table.c */ \
    X(LEASE_BY_EPOCH, 'H') /* kv/store/leases/lease_table.c */ \
    X(LEASE_HOLDER, 'I') /* kv/store/leases/lease_table.c */ \
    X(LEASE_PENDING, 'J') /* kv/store/leases/lease_table.c */ \
    X(LOCK_TABLE, 'K') /* kv/lock/rows.h */ \
    X(LOCK_FILE, 'L') /* kv/lock/rows.h */ \
    X(LOCK_WANTED, 'M') /* kv/lock/rows.h */ \
    X(LOCK_NOTICE, 'N') /* kv/lock/rows.h */ \
    X(LOCK_WAITING, 'O') /* kv/lock/rows.h */ \
    X(COPIES, 'P') /* kv/store/space/copies.h */ \
    X(VOLUME, 'Q') /* fs/accounts/volume_row.c */ \
    X(CONFINEMENT, 'R') /* kv/store/identities/confine.c */ \
    X(PREPARING, 'S') /* kv/store/snapshots/pins.c */ \
    X(SNAPSHOT, 'T') /* fs/snapshots/snapshot.c */ \
    X(SAVED, 'U') /* fs/snapshots/history.h */ \
    X(SNAPSHOT_NAME, 'V') /* fs/key.c */ \
    X(DISCARD, 'W') /* fs/data/discard.h */ \
    X(SCHEDULE, 'X') /* kv/store/snapshots/named.c */ \
    X(MEMBER_FLAGS, 'Y') /* kv/store/space/copies.h */ \
    X(MACHINE, 'Z') /* kv/store/identities/machines.h */ \
    X(OMITTED, '[') /* fs/snapshots/omitted.h */ \
    X(KEPT, ']') /* kv/store/leases/kept_rows.h */ \
    X(ACCOUNT, '^') /* fs/accounts/account_row.c */ \
    X(VOLUME_SNAPSHOT, '_') /* fs/snapshots/of_volume.h */ \
    X(FURTHER_NAMES, '`') /* fs/accounts/account_row.c */ \
    X(XATTR, 'a') /* fs/key.c */ \
    X(NAME, 'b') /* fs/key.c */ \
    X(TOKEN, 'c') /* kv/store/identities/tokens.h */ \
    X(MACHINE_ORIGIN, 'd') /* kv/store/identities/machines.h */ \
    X(ENTRY, 'e') /* fs/key.c */ \
    X(MACHINE_NODE, 'f') /* kv/store/identities/machines.h */ \
    X(COUNTERS, 'g') /* fs/key.c */ \
    X(PINNED, 'h') /* fs/snapshots/pinned.h */ \
    X(INODE, 'i') /* fs/inode.c */ \
    X(ERA, 'j') /* kv/store/cluster/eras.h */ \
    X(STATE, 'k') /* kv/store/store.c */ \
    X(TARGET, 'l') /* fs/key.c */ \
    X(MOUNT, 'm') /* fs/key.c */ \
    X(SESSION_NONCE, 'n') /* kv/store/session.c */ \
    X(OWED, 'o') /* fs/key.c */ \
    X(PAYLOAD, 'p') /* fs/key.c */ \
    X(OWING, 'q') /* fs/key.c */ \
    X(REPLY, 'r') /* kv/store/session.c */ \
    X(SESSION, 's') /* kv/store/session.c */ \
    X(VOLUME_ALIAS, 'v') /* kv/store/identities/alias.h */ \
    X(FEED_READER, 't') /* kv/store/watches/feed.h */ \
    X(FEED_WRITER, 'u') /* kv/store/watches/feed.h */ \
    X(STANDBY, 'w') /* kv/store/standbys/standby_exec.h */ \
    X(SITE, '{') /* kv/store/standbys/site.h */ \
    X(ENTRY_SESSIONS, '|') /* kv/store/entries/entry_rows.h */ \
    X(PACKING, '}') /* fs/data/packing.h */ \
    X(REMNANTS, '~') /* fs/data/remnant.h */ \
    X(EXTENT, 'x') /* fs/key.c */ \
    X(FORK, 'y') /* kv/store/cluster/forks.h */ \
    X(CLEARED, 'z') /* kv/store/cluster/cleared.h */ \
    X(SERVICE, 0x7f) /* kv/store/locks/services.h */
/* clang-format on */

enum row_kind {
#define X(name, byte) ROW_##name = (byte),
    ROW_KINDS(X)
#undef X
};

/* Each kind is a byte from 'A' to 0x7f, so one bit of a 64-bit number can stand for it. The sum of these bits equals
 * their union only if no two kinds have the same byte. */
#define ROW_BIT(byte)         (UINT64_C(1) << ((byte) - 'A'))
#define ROW_SUM(name, byte)   +ROW_BIT(byte) /* NOLINT(bugprone-macro-parentheses) */
#define ROW_UNION(name, byte) | ROW_BIT(byte)
_Static_assert((0 ROW_KINDS(ROW_SUM)) == (0 ROW_KINDS(ROW_UNION)), "two kinds of rows have the same byte");
#undef ROW_BIT
#undef ROW_SUM
#undef ROW_UNION

#endif
