/* pax.h - reads the records of a pax extended header that libarchive would drop, alter or refuse.
 *
 * Newer versions of libarchive skip attributes with long names, refuse files of 1 EiB or more, and lose a device's
 * major number if only its minor one has a record. No version reads an ACL id above 2^31 - 2 reliably. These records
 * are therefore taken out of the header before libarchive sees it. */
#ifndef QFS_BACKUP_PAX_H
#define QFS_BACKUP_PAX_H

#include "admin/backup/cmd.h"

#define PAX_BYTES_MAX ((size_t)MIB) /* libarchive accepts no larger header */

/* The records taken from the headers of one member. */
struct backup__pax {
    struct buf xattrs; /* as in struct backup__member */
    struct buf access_acl, default_acl;
    uint64_t major, minor; /* 0: libarchive has the number */
    uint64_t size;         /* 0: libarchive has the size */
    bool lacks_entries;    /* See backup__pax_lacks_entries(). */
};

/* Returns the number of digits at the start of `text`. Their value saturates. */
size_t backup__decimal(struct slice text, uint64_t *value);
/* Returns the length of the records that follow `block`, or 0 if it does not start an extended header. */
size_t backup__pax_length(const uint8_t *block);
/* Moves records into `pax`, and leaves harmless ones of the same length. Returns false if a record is malformed. */
bool backup__pax_take(struct backup__pax *pax, uint8_t *records, size_t length);
/* In a header with binary names, libarchive cuts the name of a sparse file, and readers prefer that record to the whole
 * path. This turns it into a comment. Bytes that are not records stay as they are. */
void backup__pax_hide_cut_name(uint8_t *records, size_t length);
/* `tar --listed-incremental` gives each directory a list of its entries, in a record or as its data. Returns whether
 * this part of one has an entry that the archive lacks. *before is the byte before the part, or 0 at the start. */
bool backup__pax_lacks_entries(struct slice list, uint8_t *before);
/* Returns whether these first bytes are those of a later part of `tar --multi-volume`. */
bool backup__pax_is_later_part(struct slice start);
void backup__pax_clear(struct backup__pax *pax);
void backup__pax_free(struct backup__pax *pax);

#endif
