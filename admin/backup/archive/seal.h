/* seal.h - the checksums of a backup. See "Backups" in docs/dev/FORMATS.md.
 *
 * A seal is a pax global header with one comment, which other tar programs ignore. It holds the checksum of all bytes
 * before it. libarchive neither writes nor reports such headers, so seals are handled in the byte stream below it. */
#ifndef QFS_BACKUP_SEAL_H
#define QFS_BACKUP_SEAL_H

#include "admin/backup/cmd.h"

enum { TAR_BLOCK = 512, SEAL_BYTES = 2 * TAR_BLOCK };

struct ustar {
    char name[100], mode[8], uid[8], gid[8], size[12], mtime[12], checksum[8], type, link[100], magic[6], version[2];
    char unused[247];
};
_Static_assert(sizeof(struct ustar) == TAR_BLOCK, "a header is one block");

struct backup__seal {
    uint64_t id;      /* unpredictable; distinguishes the seals of another backup that is stored in this one */
    uint64_t base_id; /* the id of the backup that an increment continues; otherwise 0 */
    uint64_t index;   /* of the snapshot */
    uint64_t offset;  /* bytes so far */
    uint32_t crc;     /* of those bytes */
};

void backup__seal_add(struct backup__seal *seal, struct slice bytes);
/* The two blocks of a seal. The header must be added before the record is made. */
void backup__seal_header(char block[TAR_BLOCK]);
void backup__seal_record(const struct backup__seal *seal, bool last, char block[TAR_BLOCK]);
/* Reads the ids and the index from the start of an archive. Returns 1, 0 for another kind of file, QE_CORRUPT or
 * QE_VERSION. */
int backup__seal_first(struct slice start, struct backup__seal *out);
/* Whether a block begins like `record` and so belongs to a seal of the same archive. */
bool backup__seal_related(const char record[TAR_BLOCK], const uint8_t *block);

/* The block that says how many damaged files a backup has left out. The second function returns 0 for other blocks. */
void backup__seal_put_omitted(const struct backup__seal *seal, uint64_t files, char block[TAR_BLOCK]);
uint64_t backup__seal_get_omitted(const struct backup__seal *seal, const uint8_t block[TAR_BLOCK]);

#endif
