/* automaton.h - a C interface to RE2, which guarantees matching in linear time. */
#ifndef QFS_MR_CELLS_AUTOMATON_H
#define QFS_MR_CELLS_AUTOMATON_H

#include <stdbool.h>
#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif

struct automaton;

/* Compiles a UTF-8 pattern in RE2's syntax, where a dot also matches LF. Returns NULL if RE2 refuses it. */
struct automaton *automaton_new(const void *pattern, size_t n, bool ignore_case);
bool automaton_finds(const struct automaton *a, const void *text, size_t n);
void automaton_free(struct automaton *a);

#ifdef __cplusplus
}
#endif

#endif
