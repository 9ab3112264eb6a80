/* words.h - numbers in sentences: printf("%s", counted(n, "node", "nodes").text). */
#ifndef QFS_CLUSTER_WORDS_H
#define QFS_CLUSTER_WORDS_H

#include <inttypes.h>

#include "admin/client/cluster.h"

struct words {
    char text[80];
};

static inline struct words counted(uint64_t n, const char *one, const char *several)
{
    struct words w;
    snprintf(w.text, sizeof w.text, "%" PRIu64 " %s", n, n == 1 ? one : several);
    return w;
}

/* Like size_text(), but a small size has a unit too. */
static inline struct words sized(uint64_t bytes)
{
    struct words w = counted(bytes, "byte", "bytes");
    if (bytes >= KIB) size_text(bytes, w.text);
    return w;
}

/* These three show a missing value of a node's status as "-". */
static inline struct words shown_number(struct status_number n)
{
    struct words w = {"-"};
    if (n.known) snprintf(w.text, sizeof w.text, "%" PRIu64, n.value);
    return w;
}

static inline struct words shown_count(struct status_number n, const char *one, const char *several)
{
    struct words w;
    snprintf(w.text, sizeof w.text, "%.20s %s", shown_number(n).text, status_equals(n, 1) ? one : several);
    return w;
}

static inline struct words shown_size(struct status_number n) { return n.known ? sized(n.value) : (struct words){"-"}; }

/* An estimate, such as "40 s", "12 min" or "5 h". */
static inline struct words timed(uint64_t seconds)
{
    const uint64_t minute = 60, hour = 60 * minute;
    uint64_t unit = seconds >= 3 * hour ? hour : seconds >= 2 * minute ? minute : 1;
    const char *name = unit == hour ? "h" : unit == minute ? "min" : "s";
    return counted((seconds + unit / 2) / unit, name, name);
}

#endif
