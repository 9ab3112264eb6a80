/* number.h - parses and formats numbers, sizes and durations. */
#ifndef QFS_UTIL_NUMBER_H
#define QFS_UTIL_NUMBER_H

#include "base/base.h"

/* "10", "10k", "1.5T", "10GB" to bytes, where all units are binary; "500ms", "10s", "2m" to ms. False if it is neither.
 */
bool parse_bytes(const char *s, uint64_t *out);
bool parse_ms(const char *s, uint64_t *out);
bool parse_u64(const char *s, uint64_t *out);
/* Formats a number of bytes as "512" or "1.5G". */
#define SIZE_TEXT_MAX 32
const char *size_text(uint64_t bytes, char out[SIZE_TEXT_MAX]);

#endif
