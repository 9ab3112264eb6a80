/* dir.h - a directory stream: its current page of entries, and which page an offset needs. Pure; private to mount/.
 *
 * An offset stands for the name after which the listing continues (offsets.h), whatever has been deleted or created
 * since. The stream looks for it in its page, then in the mount's table, and then by listing the directory from the
 * start. If the name is gone as well, the listing starts over, so that it repeats names rather than omitting any. */
#ifndef QFS_MOUNT_DIR_H
#define QFS_MOUNT_DIR_H

#include "mount/ops/offsets.h"

struct dir_entry {
    uint64_t ino;
    uint32_t offset;          /* resumes after this entry */
    uint32_t name_at;         /* in names */
    uint32_t mode;
};

/* The caller sets the first two fields and zeroes the rest. */
struct dir_stream {
    struct dir_offsets *offsets;
    uint64_t dir;

    bool has_page;
    bool ended;               /* no entry follows the page */
    uint32_t start;           /* the offset that resumes at the first entry of the page */
    struct dir_entry *entries;
    size_t count, capacity;
    struct buf names;         /* NUL-terminated */
    size_t replied_first, replied_end;

    struct offset_claims claims;
    size_t listed, most_listed; /* entries since the last rewind, and between any two */

    struct buf after;         /* the page to fetch follows this name; empty for the first page */
    uint32_t after_offset;
    uint32_t sought;          /* the offset for which the directory is being searched, or 0 */
};

void dir__close(struct dir_stream *s);
void dir__rewind(struct dir_stream *s);
/* Returns true if the listing continues at entries[*first]; *first is `count` at the end of the directory. Otherwise the
 * caller must fetch the page that follows s->after and try again. */
bool dir__seek(struct dir_stream *s, uint64_t offset, size_t *first);
/* These store the fetched page. It must have an entry unless it is the last one. */
void dir__begin_page(struct dir_stream *s, bool last);
void dir__add(struct dir_stream *s, struct slice name, uint64_t ino, uint32_t mode);
/* `begun`: dir__begin_page() has replaced the previous page. */
void dir__fetch_failed(struct dir_stream *s, bool begun);
/* The kernel has been given the entries from `first` up to `end`. */
void dir__replied(struct dir_stream *s, size_t first, size_t end);
/* The name is followed by a NUL. */
struct slice dir__name(const struct dir_stream *s, const struct dir_entry *e);

#endif
