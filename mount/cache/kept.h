/* kept.h (public) - keeps the pages of mappings that the cluster has refused, until it accepts them.
 *
 * The kernel writes a mapping back when no program is waiting for the result, and marks the pages clean even if that
 * fails. The mount therefore passes its calls through this layer, which sits above the cache. Without kept pages, it
 * only forwards them.
 *
 * The layer marks a file with kept pages in the cluster, which keeps other clients away from its data
 * (kv/proto/kept.h). This mount's calls on the file run one at a time, and the pages are laid over its reads. They are
 * sent again at each sync, when another client wants the file, and by a timer. The timer also tells the leader about
 * them, and about the rescues that the cluster refuses.
 *
 * A file has no mark if its write has only timed out. The layer then drops the ranges that others
 * have replaced (KV_EDITS), and sends the rest on the condition that the version has not changed. If the cluster cannot
 * name the ranges, the layer compares the contents under the pages with a copy, and each byte that differs counts as
 * replaced.
 *
 * Like every loss of changes, a loss of pages is logged and reported to the cache's hook lost(). The code is pure. */
#ifndef QFS_CACHE_KEPT_H
#define QFS_CACHE_KEPT_H

#include "mount/cache/cache.h"

/* See kept_allows_fault(). */
#define KEPT_FILE_BYTES  ((uint64_t)64 * MIB)
#define KEPT_OWNER_BYTES ((uint64_t)256 * MIB)

struct kept;

struct kept *kept_new(struct cache *cache);
/* unlinked() runs whenever a file with kept pages is found to have no name. It must not call this layer. */
void kept_watch_unlinks(struct kept *k, void (*unlinked)(void *arg), void *arg);
/* changed() runs when this layer has given a file a new version by itself. It must not call this layer either. */
void kept_watch_changes(struct kept *k, void (*changed)(void *arg, const struct fs_attr *attr), void *arg);
/* Loses all pages, and passes the calls that wait for them to the cache. Later calls are still forwarded. */
void kept_stop(struct kept *k);
/* Call it before cache_free(). */
void kept_free(struct kept *k);

/* ---- refused pages ---- */

/* Whether a write that has failed with this status may succeed later. */
bool kept_is_temporary(int status);
/* Keeps the data of a KV_WRITE that has failed with such a status. No change of these bytes may be in progress. */
void kept_add(struct kept *k, const struct kv_op *write, uint32_t owner, int status);
/* Logs pages that have been neither written nor kept. */
void kept_log_loss(const struct kept *k, uint64_t ino, uint64_t bytes, const char *reason);
/* The kept bytes of one file, or with inode 0 of all. */
uint64_t kept_bytes(const struct kept *k, uint64_t ino);
/* Whether the file, or all files of its owner together, have reached their bound. Pages are still kept above it,
 * because programs have already stored to them. */
bool kept_is_full(const struct kept *k, uint64_t ino, uint32_t owner);
/* Whether a program that can store to [off, end) may load it. At the bound, only kept bytes may be loaded. */
bool kept_allows_fault(const struct kept *k, uint64_t ino, uint32_t owner, uint64_t off, uint64_t end);

/* ---- calls ---- */

/* These are like their counterparts in cache.h. A KV_COPY_RANGE from a file with kept pages fails with -EOPNOTSUPP,
 * which makes the kernel copy by reading, and KV_SEEK finds no holes in such a file. */
void kept_call(struct kept *k, struct kv_call *call);
void kept_write_through(struct kept *k, struct kv_call *call);
void kept_cancel(struct kept *k, struct kv_call *call);
bool kept_withdraw(struct kept *k, struct kv_call *call);

/* Completes once the mark of the file call->op.ino covers the pages that have been added, or cannot be set. */
void kept_await_mark(struct kept *k, struct kv_call *call);
/* Sends the pages of the file call->op.ino again. The call fails with the cluster's error if some remain. */
void kept_flush(struct kept *k, struct kv_call *call);
/* The same, followed by cache_sync() if none remain. */
void kept_sync(struct kept *k, struct kv_call *call);
/* Sends the pages of all files again, and then calls cache_sync(). With `last`, the pages that remain are lost, which
 * that sync reports. The call cannot be cancelled. */
void kept_sync_all(struct kept *k, struct kv_call *call, bool last);

/* ---- dirty pages ---- */

/* write_back() runs when the leader wants the kernel's dirty pages, and must lead to kept_written_back(). Setting it to
 * NULL ends that wait. */
void kept_watch_write_backs(struct kept *k, void (*write_back)(void *arg), void *arg);
void kept_written_back(struct kept *k);
/* Asks the leader for its requests, which otherwise happens only while pages are kept. */
void kept_poll(struct kept *k);

/* ---- losses ---- */

/* Loses all pages, and cancels their writes. */
void kept_discard(struct kept *k, const char *reason);
/* The same, but they are saved in lost+found. */
void kept_rescue(struct kept *k, const char *reason);
/* Drops the pages of a file whose contents no program will read again, which is no loss. */
void kept_forget(struct kept *k, uint64_t ino);
/* The contents that this mount has seen of the file may never be committed, so the pages that lie over them are lost. A
 * hook of the cache may call this. */
void kept_distrust(struct kept *k, uint64_t ino);
/* Logs each file after `prefix`, and returns their number. */
uint64_t kept_log(const struct kept *k, const char *prefix);
/* Logs that a predecessor has crashed while it had a CACHE_MARK_KEPT for the file. */
void kept_log_crash(struct kept *k, uint64_t ino);

/* ---- upgrades ---- */

/* While the layer is paused, it starts no calls by itself. */
void kept_pause(struct kept *k, bool paused);
bool kept_is_idle(const struct kept *k);
/* The layer must be idle. Loading sets in->bad if the input is malformed. */
void kept_save(const struct kept *k, struct buf *out);
void kept_load(struct kept *k, struct reader *in);

#endif
