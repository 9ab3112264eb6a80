/* test_daemon_claims.c - sizes, and a race that the real case `provisioner` cannot arrange. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "daemon/volume/claims.h"
#include "daemon/volume/quantity.h"

static void test_sizes(void **state)
{
    static const struct {
        const char *text;
        uint64_t bytes;
    } sizes[] = {{"1", 1},
                 {"10Gi", 10737418240},
                 {"1.5G", 1500000000},
                 {"+.5Ki", 512},
                 {"12e6", 12000000},
                 {"1E3", 1000},
                 {"1E", 1000000000000000000},
                 {"1288490188800m", 1288490189},
                 {"1n", 1},
                 {"4Ei", UINT64_C(1) << 62}};
    static const char *const invalid[] = {"",
                                          "0",
                                          "-1",
                                          "Gi",
                                          "1K",
                                          "1GB",
                                          "1.2.3",
                                          "1e",
                                          "5Ei",
                                          "1e99",
                                          "1e99999999999",
                                          "18446744073709551617",
                                          "340282366920938463463374607431768211457"};
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++)
        assert_int_equal(quantity_bytes(sizes[i].text), sizes[i].bytes);
    for (size_t i = 0; i < sizeof invalid / sizeof *invalid; i++) assert_int_equal(quantity_bytes(invalid[i]), 0);
}

static void count_deletion(void *count, const struct claims_step *step)
{
    assert_int_equal(step->action, CLAIMS_DELETE_VOLUME);
    ++*(unsigned *)count;
}

/* Another provisioner may have created it for a claim that is newer than this one's list. */
static void test_a_new_volume_without_a_claim_is_kept(void **state)
{
    json_t *objects = json_pack("[o]", object_new_class());
    json_t *volumes = json_pack("{s{ss sb}}", "pvc-1", "Label", "pending", "Empty", true);
    struct claims_state seen = {.objects = objects, .volumes = volumes, .directory = "/claims"};
    unsigned deletions = 0;
    claims_plan(&seen, count_deletion, &deletions);
    assert_int_equal(deletions, 0);
    seen.earlier_volumes = volumes;
    claims_plan(&seen, count_deletion, &deletions);
    assert_int_equal(deletions, 1);
    json_decref(objects);
    json_decref(volumes);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_sizes),
        cmocka_unit_test(test_a_new_volume_without_a_claim_is_kept),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
