/* automaton.cc - see automaton.h.
 *
 * `grep` uses RE2 through the project's only C++ file. The C library's search is quadratic in the line length, and
 * TRE 0.8 is wrong for patterns such as `\w{2}`. */
#include "mr/cells/automaton.h"

#include <re2/re2.h>

struct automaton {
    RE2 regex;
};

automaton *automaton_new(const void *pattern, size_t n, bool ignore_case)
{
    constexpr int64_t memory_limit = 64 << 20; /* Repeated Unicode classes need more than the default. */
    RE2::Options options;
    options.set_case_sensitive(!ignore_case);
    options.set_dot_nl(true);
    options.set_never_capture(true);
    options.set_log_errors(false);
    options.set_max_mem(memory_limit);
    auto *a = new automaton{{re2::StringPiece(static_cast<const char *>(pattern), n), options}};
    if (a->regex.ok()) return a;
    delete a;
    return nullptr;
}

bool automaton_finds(const automaton *a, const void *text, size_t n)
{
    return a->regex.Match(re2::StringPiece(static_cast<const char *>(text), n), 0, n, RE2::UNANCHORED, nullptr, 0);
}

void automaton_free(automaton *a) { delete a; }
