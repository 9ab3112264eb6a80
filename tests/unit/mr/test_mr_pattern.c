/* On ASCII text, grep's patterns must mean what they mean to the C library. */
#include <regex.h>

#include "mr/cells/pattern.h"
#include "tests/unit/mr/test_mr.h"

#define PICK(r, list) (list)[prng_below(r, sizeof(list) / sizeof *(list))]
#define PATTERNS      600
#define LINES         40

static void make_pattern(struct prng *r, struct buf *out)
{
    static const char *const atoms[] = {"a",   "b",           "ab",           ".",      " ",         "\\.",
                                        ")",   "[]a]",        "[^a-]",        "[\\b]",  "[[.-.]-A]", "\\W",
                                        "\\s", "[[:upper:]]", "[^[:punct:]]", "(a|b*)", "(A(.b)?|)"};
    static const char *const quantifiers[] = {"", "", "", "", "*", "+", "?", "+?", "{2}", "{,2}", "{01,}", "{1,2}{2}"};
    /* \B is checked separately, because the C library gets it wrong after a repetition. */
    static const char *const others[] = {"^", "$", "|", "\\b", "\\<", "\\>"};
    buf_clear(out);
    for (uint64_t n = prng_between(r, 1, 4); n > 0; n--) {
        bool atom = prng_chance(r, 70);
        buf_printf(out, "%s", atom ? PICK(r, atoms) : PICK(r, others));
        if (atom) buf_printf(out, "%s", PICK(r, quantifiers));
    }
}

static void compare_on_lines(struct prng *r, const char *text, bool ignore_case)
{
    regex_t reference;
    struct buf why = {0};
    struct pattern *p = mr__pattern_get(text, ignore_case, false, &why);
    assert_true(p && mr__pattern_is_linear(p));
    assert_int_equal(regcomp(&reference, text, REG_EXTENDED | (ignore_case ? REG_ICASE : 0)), 0);
    for (int i = 0; i < LINES; i++) {
        char line[8] = "";
        for (size_t k = 0; k + 1 < sizeof line; k++) line[k] = PICK(r, "aabbA .-\\])");
        if (mr__pattern_matches(p, slice_str(line)) != (regexec(&reference, line, 0, NULL, 0) == 0))
            fail_msg("'%s' differs on '%s'", text, line);
    }
    regfree(&reference);
}

static void random_patterns(void **state)
{
    struct buf text = {0};
    struct prng r;
    prng_seed(&r, 1);
    for (int i = 0; i < PATTERNS; i++) {
        make_pattern(&r, &text);
        compare_on_lines(&r, (const char *)text.p, i % 4 == 0);
    }
    compare_on_lines(&r, "a\\B.| \\B", false);
    buf_free(&text);
}

static void unusual_patterns(void **state)
{
    static const char *const invalid[] = {"(",      "[", "[a-", "[[:x:]]", "[b-a]", "a{",
                                          "a{2,1}", "*", "\\",  "(?i)a",   "\\1"};
    struct buf why = {0};
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++)
        assert_null(mr__pattern_get(invalid[i], false, false, &why));
    struct pattern *p = mr__pattern_get("(.)\\1", false, false, &why);
    assert_false(mr__pattern_is_linear(p));
    assert_true(mr__pattern_matches(p, slice_str("xää")));
    assert_false(mr__pattern_matches(p, slice_str("xäö")));
    assert_true(mr__pattern_matches(mr__pattern_get("^x.y$", false, false, &why), slice_str("x\xffy")));
    assert_true(mr__pattern_matches(mr__pattern_get("^..$", false, true, &why), slice_str("ä")));
    buf_free(&why);
}

static void large_repetitions(void **state)
{
    static const struct {
        const char *pattern;
        size_t least, most;
    } cases[] = {{"^a{1500}$", 1500, 1500},
                 {"^.{1001,1200}\\b", 1001, 1200},
                 {"^(a{40}){40}b{0}c{,2}$", 1600, 1600},
                 {"^(a|b){1100,}", 1100, SIZE_MAX}};
    char line[1700];
    struct buf why = {0};
    memset(line, 'a', sizeof line);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct pattern *p = mr__pattern_get(cases[i].pattern, false, false, &why);
        assert_true(p && mr__pattern_is_linear(p));
        for (size_t n = 0; n < sizeof line; n++)
            assert_int_equal(mr__pattern_matches(p, slice_of(line, n)), n >= cases[i].least && n <= cases[i].most);
    }
    assert_null(mr__pattern_get("a{2000,1500}", false, false, &why));
    assert_null(mr__pattern_get("a{40000}", false, false, &why));
    buf_free(&why);
}

/* The C library alone would need hours for the long line. */
static void back_references(void **state)
{
    struct buf why = {0};
    struct buf line = {0};
    struct pattern *p = mr__pattern_get("\\<(\\w+) .*\\1!", false, false, &why);
    assert_true(mr__pattern_matches(p, slice_str("so far so!")));
    assert_false(mr__pattern_matches(p, slice_str("so far off!")));
    while (line.n < MIB) buf_printf(&line, "user ");
    assert_false(mr__pattern_matches(p, buf_slice(&line)));
    buf_free(&line);
}

static size_t candidate(const char *pattern, bool ignore_case, struct slice text)
{
    struct buf why = {0};
    return mr__pattern_candidate(mr__pattern_get(pattern, ignore_case, false, &why), text);
}

static void text_without_a_literal_is_skipped(void **state)
{
    static const char *const patterns[] = {"Quasimodo|Ishmael", "\\<(Ishmael|Ahab)s?", "x?Ishmael+.*[|]",
                                           "[]a]*Ishmael"};
    char text[200];
    struct slice name = slice_str("Ishmael");
    size_t length = name.n;
    for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++)
        for (size_t at = 0; at + length <= sizeof text; at++) {
            memset(text, 'm', sizeof text);
            memcpy(text + at, name.p, length);
            assert_int_equal(candidate(patterns[i], false, slice_of(text, sizeof text)), at);
            assert_int_equal(candidate(patterns[i], false, slice_of(text, at + length)), at);
            assert_int_equal(candidate(patterns[i], false, slice_of(text, at + length - 1)), at + length - 1);
        }
    assert_int_equal(candidate("ishmael", true, slice_str("me ISHMAEL")), 3);
    assert_int_equal(candidate("  ", true, slice_str("none ")), 5);
    assert_int_equal(candidate("Ishmael|.", false, slice_str("me Ishmael")), 0);
}

static void equivalent_characters_are_not_skipped(void **state)
{
    struct buf why = {0};
    assert_true(mr__pattern_matches(mr__pattern_get("300 K|x", false, false, &why), slice_str("300 \u212a")));
    assert_true(mr__pattern_matches(mr__pattern_get("best", true, false, &why), slice_str("be\u017ft")));
    assert_true(mr__pattern_matches(mr__pattern_get("cafe\u0301|x", false, false, &why), slice_str("caf\u00e9")));
    assert_true(mr__pattern_matches(mr__pattern_get("caf\u00e9|x", false, false, &why), slice_str("cafe\u0301")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(random_patterns),
                                       cmocka_unit_test(unusual_patterns),
                                       cmocka_unit_test(large_repetitions),
                                       cmocka_unit_test(back_references),
                                       cmocka_unit_test(text_without_a_literal_is_skipped),
                                       cmocka_unit_test(equivalent_characters_are_not_skipped)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
