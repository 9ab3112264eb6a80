/* locality.h (public) - how a program asks a mount which members keep a part of a file, and announces where its reading
 * ends.
 *
 * The question is a read of the extended attribute that locality_name() gives. The mount passes it to the leader as an
 * ordinary GETXATTR, so a node that does not know the question replies that the attribute is absent. The reply is only
 * a hint: data may move at any time, and every mount can read all of it. */
#ifndef QFS_BASE_LOCALITY_H
#define QFS_BASE_LOCALITY_H

#include <linux/ioctl.h>

#include "base/base.h"

#define LOCALITY_XATTR       "system.quorumfs.locality." /* followed by OFFSET.LENGTH */
#define LOCALITY_NAME_BYTES  80U
#define LOCALITY_KEEPERS_MAX 16U
#define LOCALITY_REPLY_BYTES 512U /* leaves space for fields that later releases append */

/* Takes a u64 offset, beyond which the mount then reads nothing ahead for this descriptor. 0 lifts the limit. */
#define LOCALITY_IOC_READ_END _IOW('q', 0xb0, uint64_t)

/* The shares are in percent. Bytes of which no member has a whole copy, such as coded ones, count for none of them. */
struct locality {
    uint64_t cluster;
    uint64_t reader;    /* the member on the mount's machine that serves its reads, or 0 */
    uint8_t everywhere; /* the share that every storage member has */
    uint8_t count;
    struct locality_keeper {
        uint64_t member;
        uint8_t share; /* in addition to `everywhere` */
    } keepers[LOCALITY_KEEPERS_MAX];
};

void locality_name(char name[LOCALITY_NAME_BYTES], uint64_t off, uint64_t len);
/* Returns false if `name` is not such a name. */
bool locality_parse_name(struct slice name, uint64_t *off, uint64_t *len);
bool locality_is_name(struct slice name);

/* Returns the entry of a member, which it adds if necessary, or NULL if there is no space for it. */
struct locality_keeper *locality_keeper(struct locality *l, uint64_t member);

void locality_encode(const struct locality *l, struct buf *out);
/* Returns false if the input is malformed. */
bool locality_decode(struct slice in, struct locality *out);

#endif
