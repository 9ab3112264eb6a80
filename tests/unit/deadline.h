/* deadline.h - the factor that all deadlines of the tests share. */
#ifndef QFS_TEST_DEADLINE_H
#define QFS_TEST_DEADLINE_H

#include <stdlib.h>

/* Multiplies a time, in any unit, by QFS_DEADLINE_FACTOR. The runner has validated that variable. */
static inline unsigned scaled_deadline(unsigned time)
{
    const char *factor = getenv("QFS_DEADLINE_FACTOR");
    return factor && *factor ? time * (unsigned)strtoul(factor, NULL, 10) : time;
}

#endif
