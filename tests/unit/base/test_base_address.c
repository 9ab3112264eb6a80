/* The syntax of network addresses. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/address.h"

static void test_valid(void **state)
{
    static const char *const cases[][3] = {{"host:1", "host", "1"},
                                           {"10.0.0.1:65535", "10.0.0.1", "65535"},
                                           {"[fe80::1%eth0]:7100", "fe80::1%eth0", "7100"},
                                           {"*:0", "", "0"},
                                           {":7100", "", "7100"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct address a;
        char text[64];
        assert_true(address_parse(cases[i][0], &a));
        assert_string_equal(a.host, cases[i][1]);
        assert_string_equal(a.port, cases[i][2]);
        assert_int_equal(address_is_wildcard(cases[i][0]), !a.host[0]);
        assert_true(address_format(a.host, a.port, text, sizeof text));
        if (a.host[0]) assert_string_equal(text, cases[i][0]);
        assert_false(address_format(a.host, a.port, text, strlen(text)));
    }
}

static void test_invalid(void **state)
{
    static const char *const cases[] = {"",    "host",   "host:", "host:65536", "host:000001", "host:1x",
                                        "::1", "::1:80", "[:1",   "[::1:80",    "[::1]",       "unix:1"};
    struct address a;
    char longest[ADDRESS_HOST_MAX + sizeof ":1"];
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) assert_false(address_parse(cases[i], &a));
    memset(longest, 'a', ADDRESS_HOST_MAX);
    memcpy(longest + ADDRESS_HOST_MAX, ":1", sizeof ":1");
    assert_false(address_parse(longest, &a));
    assert_true(address_parse(longest + 1, &a));
}

static void test_kinds(void **state)
{
    assert_string_equal(address_unix_path("unix:/a:b"), "/a:b");
    assert_null(address_unix_path("unix1:7100"));
    assert_true(address_is_wildcard("[::]:1") && address_is_wildcard("0.0.0.0:1") && !address_is_wildcard("[::1]:1"));
    assert_true(address_is_loopback("[::1]:1") && address_is_loopback("127.0.0.2:1") && !address_is_loopback("a:1"));
    assert_true(slice_eq(address_host_part("[::1]:80"), slice_str("[::1]")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_valid), cmocka_unit_test(test_invalid),
                                       cmocka_unit_test(test_kinds)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
