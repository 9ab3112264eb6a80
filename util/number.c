/* number.c - see number.h. */
#include "util/number.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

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

/* Returns the bytes of a unit such as "", "B", "G", "GB", "Gi" or "GiB", or 0 for any other text. */
static uint64_t unit_bytes(const char *unit)
{
    static const char prefixes[] = "KMGTP";
    const char *prefix = unit[0] ? strchr(prefixes, toupper((unsigned char)unit[0])) : NULL;
    if (prefix) unit += tolower((unsigned char)unit[1]) == 'i' ? 2 : 1;
    if (unit[0] && strcasecmp(unit, "B") != 0) return 0;
    return prefix ? UINT64_C(1) << (10 * (prefix - prefixes + 1)) : 1;
}

bool parse_bytes(const char *s, uint64_t *out)
{
    char *end;
    if (!isdigit((unsigned char)*s)) return false;
    errno = 0;
    uint64_t whole = strtoull(s, &end, 10), part = 0;
    size_t decimals = *end == '.' ? strspn(end + 1, "0123456789") : 0;
    const char *suffix = decimals ? end + 1 + decimals : end;
    uint64_t unit = unit_bytes(suffix[0] == ' ' && suffix[1] ? suffix + 1 : suffix);
    if (errno || !unit || (decimals && unit == 1)) return false;
    /* The fraction is rounded up, because 0 often means "no limit". */
    for (size_t i = decimals; i > 0; i--) part = (part + (uint64_t)(end[i] - '0') * unit + 9) / 10;
    return !__builtin_mul_overflow(whole, unit, out) && !__builtin_add_overflow(*out, part, out);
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
