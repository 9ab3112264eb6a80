/* seal.c - see seal.h. */
#include "admin/backup/archive/seal.h"

#include <inttypes.h>
#include <stdio.h>
#include <tar.h>

#define NAME              "quorumfs-backup"
#define PREFIX            "512 comment=" NAME " "
#define OMITTED           NAME "-omitted "
#define VERSION           "1"
#define VERSION_INCREMENT "2" /* Earlier releases would take an increment for a whole tree, so they must refuse it. */

enum { IDENTIFYING_BYTES = sizeof PREFIX VERSION " id=0123456789abcdef" - 1 };

void backup__seal_add(struct backup__seal *seal, struct slice bytes)
{
    seal->crc = crc32c(seal->crc, bytes.p, bytes.n);
    seal->offset += bytes.n;
}

void backup__seal_header(char block[TAR_BLOCK])
{
    struct ustar header = {.name = NAME,
                           .mode = "0000644",
                           .uid = "0000000",
                           .gid = "0000000",
                           .size = "00000001000",
                           .mtime = "00000000000",
                           .type = 'g',
                           .magic = TMAGIC,
                           .version = {'0', '0'}};
    uint16_t sum = 0;
    memset(header.checksum, ' ', sizeof header.checksum);
    for (size_t i = 0; i < sizeof header; i++) sum += ((const uint8_t *)&header)[i];
    snprintf(header.checksum, sizeof header.checksum, "%06o", sum);
    memcpy(block, &header, sizeof header);
}

void backup__seal_record(const struct backup__seal *seal, bool last, char block[TAR_BLOCK])
{
    char base[sizeof " since=0123456789abcdef"] = "";
    if (seal->base_id) snprintf(base, sizeof base, " since=%016" PRIx64, seal->base_id);
    int used =
        snprintf(block, TAR_BLOCK, PREFIX "%s id=%016" PRIx64 " index=%" PRIu64 "%s offset=%" PRIu64 " crc32c=%08x %s",
                 seal->base_id ? VERSION_INCREMENT : VERSION, seal->id, seal->index, base, seal->offset, seal->crc,
                 last ? "last" : "more");
    memset(block + used, ' ', (size_t)(TAR_BLOCK - used));
    block[TAR_BLOCK - 1] = '\n';
}

/* Either block identifies a backup, so damage to one of them cannot turn the checksums off. */
int backup__seal_first(struct slice start, struct backup__seal *out)
{
    char header[TAR_BLOCK], record[TAR_BLOCK + 1] = "", version[8];
    if (start.n < SEAL_BYTES) return 0;
    backup__seal_header(header);
    memcpy(record, start.p + TAR_BLOCK, TAR_BLOCK);
    int fields = sscanf(record, PREFIX "%7[0-9] id=%16" SCNx64 " index=%" SCNu64 " since=%16" SCNx64, version, &out->id,
                        &out->index, &out->base_id);
    if (fields < 1) return memcmp(header, start.p, TAR_BLOCK) == 0 ? QE_CORRUPT : 0;
    bool increment = strcmp(version, VERSION_INCREMENT) == 0;
    if (!increment && strcmp(version, VERSION) != 0) return QE_VERSION;
    return fields == 3 + increment && out->index ? 1 : QE_CORRUPT;
}

bool backup__seal_related(const char record[TAR_BLOCK], const uint8_t *block)
{
    return memcmp(record, block, IDENTIFYING_BYTES) == 0;
}

void backup__seal_put_omitted(const struct backup__seal *seal, uint64_t files, char block[TAR_BLOCK])
{
    memset(block, 0, TAR_BLOCK);
    snprintf(block, TAR_BLOCK, OMITTED "id=%016" PRIx64 " files=%" PRIu64 "\n", seal->id, files);
}

uint64_t backup__seal_get_omitted(const struct backup__seal *seal, const uint8_t block[TAR_BLOCK])
{
    uint64_t id, files;
    if (memcmp(block, OMITTED, strlen(OMITTED)) != 0 || block[TAR_BLOCK - 1]) return 0;
    int fields = sscanf((const char *)block, OMITTED "id=%16" SCNx64 " files=%19" SCNu64, &id, &files);
    return fields == 2 && id == seal->id ? files : 0;
}
