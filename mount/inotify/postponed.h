/* postponed.h - the creations and renames whose new name was in use when their turn came. The code is pure.
 *
 * They are tried again at growing intervals. Other changes overtake them, except those of the same names. */
#ifndef QFS_MOUNT_INOTIFY_POSTPONED_H
#define QFS_MOUNT_INOTIFY_POSTPONED_H

#include "kv/kv.h"

#define POSTPONED_MAX 4096U

struct postponed;

/* The names of the change are valid until the next one is taken. */
struct postponed_change {
    struct kv_change change;
    uint64_t since; /* the time of its first turn */
};

struct postponed *postponed__new(void);
void postponed__free(struct postponed *p);
size_t postponed__count(const struct postponed *p);
/* Copies the names. Returns false if the list is full. */
bool postponed__add(struct postponed *p, struct postponed_change item, uint64_t now);
/* Takes a change that is due for another attempt. */
bool postponed__take_due(struct postponed *p, uint64_t now, struct postponed_change *out);
/* Takes a change that `next` must not overtake. */
bool postponed__take_before(struct postponed *p, const struct kv_change *next, struct postponed_change *out);
/* A local program has changed the name and the kernel has reported that, so no older event may follow for it. */
void postponed__supersede(struct postponed *p, struct kv_entry_name name);

#endif
