/* quantity.h - parses the sizes of Kubernetes, such as "10Gi", "1.5G", "1e9" and "1288490188800m". */
#ifndef QFS_DAEMON_VOLUME_QUANTITY_H
#define QFS_DAEMON_VOLUME_QUANTITY_H

#include <stdint.h>

/* Rounds up to whole bytes. Returns 0 if the text is malformed or the size exceeds FS_SIZE_MAX. */
uint64_t quantity_bytes(const char *text);

#endif
