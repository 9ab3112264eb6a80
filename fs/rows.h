/* rows.h - every kind of row in the replicated map.
 *
 * The first byte of a key is its kind. The file beside each kind describes the rest of the key and the value. A kind
 * that a release has stored keeps its byte for ever. */
#ifndef QFS_FS_ROWS_H
#define QFS_FS_ROWS_H

#include <stdint.h>

/* clang-format off */
#define ROW_KINDS(X) \
    X(HIDDEN, 'A') /* fs/hidden.h */ \
    X(SNAPSHOT_HOLD, 'B') /* kv/store/holds.h */ \
    X(SILENT_WRITER, 'C') /* kv/store/silent.h */ \
    X(REVOKED, 'D') /* kv/store/revoked.c */ \
    X(BAND, 'E') /* kv/store/bands.h */ \
    X(INTERRUPTED, 'F') /* kv/store/interrupted.c */ \
    X(LEASE, 'G') /* kv/store/lease_table.c */ \
    X(LEASE_BY_EPOCH, 'H') /* kv/store/lease_table.c */ \
    X(LEASE_HOLDER, 'I') /* kv/store/lease_table.c */ \
    X(LEASE_PENDING, 'J') /* kv/store/lease_table.c */ \
    X(LOCK_TABLE, 'K') /* kv/lock/rows.h */ \
    X(LOCK_FILE, 'L') /* kv/lock/rows.h */ \
    X(LOCK_WANTED, 'M') /* kv/lock/rows.h */ \
    X(LOCK_NOTICE, 'N') /* kv/lock/rows.h */ \
    X(LOCK_WAITING, 'O') /* kv/lock/rows.h */ \
    X(COPIES, 'P') /* kv/store/copies.h */ \
    X(VOLUME, 'Q') /* fs/volume_row.c */ \
    X(CONFINEMENT, 'R') /* kv/store/confine.c */ \
    X(PREPARING, 'S') /* kv/store/pins.c */ \
    X(SNAPSHOT, 'T') /* fs/snapshot.c */ \
    X(SAVED, 'U') /* fs/history.h */ \
    X(SNAPSHOT_NAME, 'V') /* fs/key.c */ \
    X(DISCARD, 'W') /* fs/discard.h */ \
    X(SCHEDULE, 'X') /* kv/store/named.c */ \
    X(MEMBER_FLAGS, 'Y') /* kv/store/copies.h */ \
    X(MACHINE, 'Z') /* kv/store/machines.h */ \
    X(KEPT, ']') /* kv/store/kept_rows.h */ \
    X(ACCOUNT, '^') /* fs/account_row.c */ \
    X(FURTHER_NAMES, '`') /* fs/account_row.c */ \
    X(XATTR, 'a') /* fs/key.c */ \
    X(NAME, 'b') /* fs/key.c */ \
    X(TOKEN, 'c') /* kv/store/tokens.h */ \
    X(MACHINE_ORIGIN, 'd') /* kv/store/machines.h */ \
    X(ENTRY, 'e') /* fs/key.c */ \
    X(MACHINE_NODE, 'f') /* kv/store/machines.h */ \
    X(COUNTERS, 'g') /* fs/key.c */ \
    X(PINNED, 'h') /* fs/pinned.h */ \
    X(INODE, 'i') /* fs/inode.c */ \
    X(ERA, 'j') /* kv/store/eras.h */ \
    X(STATE, 'k') /* kv/store/store.c */ \
    X(TARGET, 'l') /* fs/key.c */ \
    X(MOUNT, 'm') /* fs/key.c */ \
    X(SESSION_NONCE, 'n') /* kv/store/session.c */ \
    X(OWED, 'o') /* fs/key.c */ \
    X(PAYLOAD, 'p') /* fs/key.c */ \
    X(OWING, 'q') /* fs/key.c */ \
    X(REPLY, 'r') /* kv/store/session.c */ \
    X(SESSION, 's') /* kv/store/session.c */ \
    X(VOLUME_ALIAS, 'v') /* kv/store/alias.h */ \
    X(FEED_READER, 't') /* kv/store/feed.h */ \
    X(FEED_WRITER, 'u') /* kv/store/feed.h */ \
    X(STANDBY, 'w') /* kv/store/standby.h */ \
    X(SITE, '{') /* kv/store/site.h */ \
    X(ENTRY_SESSIONS, '|') /* kv/store/entry_rows.h */ \
    X(PACKING, '}') /* fs/packing.h */ \
    X(EXTENT, 'x') /* fs/key.c */ \
    X(FORK, 'y') /* kv/store/forks.h */ \
    X(CLEARED, 'z') /* kv/store/cleared.h */
/* clang-format on */

enum row_kind {
#define X(name, byte) ROW_##name = (byte),
    ROW_KINDS(X)
#undef X
};

/* Each kind is a byte from 'A' to '~', so one bit of a 64-bit number can stand for it. The sum of these bits equals
 * their union only if no two kinds have the same byte. */
#define ROW_BIT(byte)         (UINT64_C(1) << ((byte) - 'A'))
#define ROW_SUM(name, byte)   +ROW_BIT(byte) /* NOLINT(bugprone-macro-parentheses) */
#define ROW_UNION(name, byte) | ROW_BIT(byte)
_Static_assert((0 ROW_KINDS(ROW_SUM)) == (0 ROW_KINDS(ROW_UNION)), "two kinds of rows have the same byte");
#undef ROW_BIT
#undef ROW_SUM
#undef ROW_UNION

#endif
