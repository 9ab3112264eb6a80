/* cmocka.h - wraps the header of cmocka 2, so that the tests can keep the interface of version 1. */
#ifndef QFS_TESTS_CMOCKA2_CMOCKA_H
#define QFS_TESTS_CMOCKA2_CMOCKA_H

#define CMOCKA_DISABLE_DEPRECATION_WARNINGS

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include_next <cmocka.h>

#undef stop /* Several tests have a function of this name. */

#endif
