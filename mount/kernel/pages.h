/* pages.h - tracks what the kernel has cached of one regular file: its pages and its size. Pure; private to mount/.
 *
 * Mappings, exec and sendfile use kernel pages, and so does read(2) before Linux 6.6. The kernel drops pages when a
 * reply brings a new mtime or size, but that is not reliable: programs can set the mtime back, and the kernel ignores a
 * reply that crosses any other update of the inode. The mount therefore compares content versions and refreshes the
 * kernel's state with notifications.
 *
 * The last page of a file is padded with zeros. When a reply brings a larger size, the kernel sets the size first and
 * drops the page afterwards, so a reader in between gets the padding. While a file has readers, only a notification may
 * therefore raise its size, after another one has dropped the pages. */
#ifndef QFS_MOUNT_PAGES_H
#define QFS_MOUNT_PAGES_H

#include <stdatomic.h>

#include "fs/fs.h"

struct pages {
    uint64_t fills;            /* requests that have put data into the page cache */
    uint64_t dropped;          /* how many of those were followed by a complete drop */
    uint64_t version;          /* no cached page is older than this content version */
    uint64_t size;             /* the kernel's file size, if it has ignored no reply */
    uint64_t size_min;         /* the kernel's file size is at least this */
    _Atomic uint64_t shrinks;  /* times that the size was reduced; notifier threads read it */
    uint64_t shrinks_adopted;  /* how many of those the kernel is known to have followed */
    _Atomic unsigned lowering; /* threads that are reducing the size (short_reads.h) */
    _Atomic int32_t raiser;    /* the thread that is sending a larger size */
    bool oversize;             /* the kernel may have ignored a reply that reduced the size */
    bool known;                /* attributes have been reported */
    bool elf;                  /* a read has found an ELF header */
};

/* Notifications to send before a GETATTR reply. They make the kernel ignore that reply for its own inode. */
struct refresh {
    bool drop;   /* drop all pages */
    bool raise;  /* raise the kernel's file size */
    bool reload; /* make the kernel ask for the size until it accepts a reply (inspector.h) */
};

static inline bool pages__cached(const struct pages *p) { return p->fills != p->dropped; }

static inline bool pages__stale(const struct pages *p, const struct fs_attr *attr)
{
    return pages__cached(p) && p->version != attr->version;
}

/* Whether a file without blocks may have data in dirty pages. Dropped pages count, because `attr` may be older. */
static inline bool pages__may_hide_blocks(const struct pages *p, const struct fs_attr *attr)
{
    return p->fills && attr->size && attr->blocks == 0;
}

/* Whether a reply with these attributes could show padding to a reader. */
static inline bool pages__would_grow(const struct pages *p, const struct fs_attr *attr)
{
    return p->known && attr->size > p->size_min;
}

/* For a reply that the kernel has to accept: the largest size that shows no padding. */
static inline uint64_t pages__safe_size(const struct pages *p, const struct fs_attr *attr, uint64_t kernel_size)
{
    return min_u64(attr->size, max_u64(kernel_size, p->size_min));
}

/* Like pages__plan(), for a file that programs may be reading through its pages. */
struct refresh pages__plan_for_readers(const struct pages *p, const struct fs_attr *attr, bool needs_size);
/* For the new holder of a lock, whose mapping may reach beyond the size that the kernel knows. */
struct refresh pages__plan_for_lock(const struct pages *p, const struct fs_attr *attr);
/* Call it before pages__reported(). `needs_size`: the caller will use the kernel's size, as lseek(SEEK_END) does. */
struct refresh pages__plan(const struct pages *p, const struct fs_attr *attr, bool needs_size);
/* A reply carries these attributes to the kernel. */
void pages__reported(struct pages *p, const struct fs_attr *attr);
/* All pages were dropped. `fills` and `version` are the values from before the notification. */
void pages__dropped(struct pages *p, uint64_t fills, uint64_t version);
/* A write through this mount produced `version`, and no stale page remains in the written range. */
void pages__written(struct pages *p, uint64_t version);
/* The kernel has extended the file to at least `end`. */
void pages__grown(struct pages *p, uint64_t end);
/* The kernel has truncated the file to at most `end`. */
void pages__cut(struct pages *p, uint64_t end);
/* A page read found the end of the file at `end`. The kernel may or may not adopt that size. */
void pages__short_read(struct pages *p, uint64_t end);

#endif
