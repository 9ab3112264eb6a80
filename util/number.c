/* number.c - see number.h. */
#include "util/number.h"

#include <stdio.h>
#include <stdlib.h>

bool parse_u64(const char *s, uint64_t *out)
{
    if (*s < '0' || *s > '9') return false;
    char *end;
    errno = 0;
    *out = strtoull(s, &end, 10);
    return errno == 0 && *end == 0;
}

static bool parse_scaled(const char *s, const char *const *units, const uint64_t *factors, uint64_t *out)
{
    char *end;
    if (*s < '0' || *s > '9') return false;
    errno = 0;
    uint64_t v = strtoull(s, &end, 10);
    if (errno) return false;
    for (; *units; units++, factors++) {
        if (strcmp(end, *units) != 0) continue;
        return !__builtin_mul_overflow(v, *factors, out);
    }
    return false;
}

bool parse_bytes(const char *s, uint64_t *out)
{
    static const char *const units[] = {"", "k", "K", "M", "G", "T", NULL};
    static const uint64_t factors[] = {1, 1024, 1024, 1024 * 1024, 1024 * 1024 * 1024, 1ull << 40};
    return parse_scaled(s, units, factors, out);
}

bool parse_ms(const char *s, uint64_t *out)
{
    static const char *const units[] = {"", "ms", "s", "m", "h", "d", NULL};
    static const uint64_t factors[] = {1000, 1, 1000, 60 * 1000, 3600 * 1000, 24 * 3600 * 1000};
    return parse_scaled(s, units, factors, out);
}

const char *size_text(uint64_t bytes, char out[SIZE_TEXT_MAX])
{
    static const char units[] = " KMGTP";
    double d = (double)bytes;
    int u = 0;
    while (d >= 1024 && u < 5) {
        d /= 1024;
        u++;
    }
    if (u == 0)
        snprintf(out, SIZE_TEXT_MAX, "%llu", (unsigned long long)bytes);
    else
        snprintf(out, SIZE_TEXT_MAX, "%.1f%c", d, units[u]);
    return out;
}
