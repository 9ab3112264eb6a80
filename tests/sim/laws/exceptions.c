/* exceptions.c - see exceptions.h. */
#include "tests/sim/laws/laws.h"

static const char *const texts[] = {
#define X(name, text) text,
    LAWS_EXCEPTIONS(X)
#undef X
};

static unsigned runs_with[LAWS_EXCEPTION_COUNT];

bool laws_excuse(struct laws *w, enum laws_exception which, bool applies)
{
    if (!applies || w->excused[which]) return applies;
    sim_say(w->cluster, "laws: exception to %s", texts[which]);
    w->excused[which] = true;
    runs_with[which]++;
    return true;
}

void laws_print_exceptions(void)
{
    for (unsigned i = 0; i < LAWS_EXCEPTION_COUNT; i++)
        if (runs_with[i]) printf("%4u runs used the exception to %s\n", runs_with[i], texts[i]);
    memset(runs_with, 0, sizeof runs_with);
}
