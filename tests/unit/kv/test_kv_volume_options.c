/* The table of a volume's options, and the comparison of two volumes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/scoped.h"
#include "kv/proto/volume_options.h"

static const struct fs_volume_settings none = {0};

static struct fs_volume_settings with_every_option(void)
{
    struct fs_volume_settings all = {.volume.limit = {MIB, 100},
                                     .account = {.given = FS_LIMIT_RETAINED | FS_LIMIT_EXEMPT, .retained = MIB},
                                     .unscheduled = true,
                                     .schedule = {[FS_SCHEDULE_BYTES - 1] = 1}};
    fs_volume_take_options(&all.volume, FS_VOLUME_OPTIONS & ~(uint32_t)FS_VOLUME_UNFINISHED);
    return all;
}

/* A new member of the settings that lacks its row fails here. */
static void the_table_has_every_setting(void **state)
{
    const struct fs_volume_settings all = with_every_option();
    struct fs_volume_settings copy = {0};
    SCOPED_BUF original = {0};
    SCOPED_BUF copied = {0};
    assert_int_equal(kv_options_given(&all), KV_OPTIONS_ALL);
    kv_options_copy(&copy, &all, KV_OPTIONS_ALL);
    fs_volume_settings_encode(&all, &original);
    fs_volume_settings_encode(&copy, &copied);
    assert_true(slice_eq(buf_slice(&original), buf_slice(&copied)));
}

static void each_option_is_compared_and_copied_alone(void **state)
{
    const struct fs_volume_settings all = with_every_option();
    for (enum kv_volume_option o = 0; o < KV_OPTION_NONE; o++) {
        struct fs_volume_settings one = {0};
        kv_options_copy(&one, &all, 1U << o);
        assert_int_equal(kv_options_given(&one), 1U << o);
        assert_int_equal(!!(one.account.given & FS_LIMIT_RETAINED), o == KV_OPTION_RETAINED);
        assert_int_equal(kv_options_difference(&one, &none, KV_OPTIONS_ALL), o);
        assert_int_equal(kv_options_difference(&one, &none, ~(1U << o)), KV_OPTION_NONE);
    }
    assert_int_equal(kv_options_difference(&all, &none, KV_OPTIONS_ALL), KV_OPTION_EXCLUSIVE);
}

static void the_state_of_a_volume_is_no_option(void **state)
{
    const struct fs_volume_settings used = {.volume = {.id = 7, .used = {1, 1}, .unfinished = true, .predecessor = 5}};
    assert_int_equal(kv_options_given(&used), 0);
}

static void labels_keep_their_order(void **state)
{
    const struct fs_volume_settings some = {.volume = {.exclusive = true, .parity = true}, .unscheduled = true};
    SCOPED_BUF labels = {0};
    kv_options_put_labels(&some, &labels);
    assert_string_equal(labels.p, "  (no scheduled snapshots)  (parity)  (exclusive)");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_table_has_every_setting),
        cmocka_unit_test(each_option_is_compared_and_copied_alone),
        cmocka_unit_test(the_state_of_a_volume_is_no_option),
        cmocka_unit_test(labels_keep_their_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
