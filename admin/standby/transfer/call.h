/* call.h - the errors, the pace and the pages of a transfer. */
#ifndef QFS_STANDBY_CALL_H
#define QFS_STANDBY_CALL_H

#include "admin/standby/transfer/transfer.h"

/* Both return `err`. The first failure of a function sets link->error. */
__attribute__((format(printf, 3, 4))) int standby__fail(struct standby_link *link, int err, const char *format, ...);
/* Accepts 0. */
int standby__site_failed(struct standby_link *link, const struct standby_site *site, int err);
/* These two refresh link->of_source and link->of_standby. */
int standby__load_source(struct standby_link *link);
int standby__load_standby(struct standby_link *link);
/* Appends the current path of an inode, or else its number. */
void standby__path(struct standby_link *link, uint64_t ino, struct buf *out);
/* Waits as long as the rate limit requires before so many bytes are transferred. */
int standby__pace(struct standby_link *link, uint64_t bytes);
/* Takes back bytes that compression has saved. */
void standby__pace_refund(struct standby_link *link, uint64_t bytes);
/* Sends the progress in link->of_standby to the source. `has` may be NULL. */
int standby__report(struct standby_link *link, uint64_t *has);

/* ---- the pages of a delta ---- */

/* The next page is requested as soon as one arrives. */
struct standby_pages {
    struct standby_site *site;
    uint64_t from, to;
    enum kv_delta_mode mode;
    struct slice others;          /* as in struct fs_delta */
    struct fs_position at, until; /* `at` is the end of the current page */
    struct reader contents;
    uint64_t data_bytes;
    struct buf page;
    struct kv_request next;
};

/* Both return 1, 0 at the end, or an error. A record is valid until the next call. */
int standby__next_page(struct standby_pages *pages);
int standby__next_record(struct standby_pages *pages, struct fs_record *out);
void standby__pages_free(struct standby_pages *pages);
/* Fetches only the page at pages->at. */
int standby__one_page(struct standby_pages *pages);

#endif
