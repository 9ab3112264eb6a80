/* The syntax of node.conf, and the arguments that it gives the node. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "admin/setup/node_conf.h"

static void values_are_those_of_the_shell(void **state)
{
    static const char *const cases[][2] = {
        {"", "/var/lib/quorumfs"},
        {"#DATA=/a\nCA='DATA=/c'", "/var/lib/quorumfs"},
        {"DATA=/a\n\t DATA=/b # why\n", "/b"},
        {"DATA=/a\nDATA=\nID=1", ""},
        {"DATA=/a#b", "/a#b"},
        {"DATA='/my \"$disk'\n", "/my \"$disk"},
        {"\357\273\277DATA=/a\r\n\r\n", "/a"},
        {"DATA='/a b'\r\n", "/a b"},
        {"ID=2\nDATA=\"$DATA/n $ID\"", "/var/lib/quorumfs/n 2"},
        {"ID=2\nDATA=/n${ID}x", "/n2x"},
        {"DATA=\"/$(echo a b)/\\$ID\"", "/a b/$ID"},
        {"CA='$(echo text)'\nDATA=${CA}", "$(echo text)"},
        {"ID=2;DATA=/x", "/x"},
        {"DATA=/x;# it's here", "/x"},
        {"DATA=\"/a\"#c", "/a#c"},
        {"DATA=\"/a\"#a comment", "/a"},
        {"ID=\"2\"#c\nDATA=/n$ID", "/n2"},
        {"CLUSTER='1=a:7100'#c\nDATA=$CLUSTER", "1=a:7100"},
        {"JOIN='unix:/s,b:7100'#c/d\nDATA=$JOIN", "unix:/s,b:7100"},
        {"JOIN='b:7100,unix:/s'#c\nDATA=$JOIN", "b:7100,unix:/s#c"},
        {"OPTIONS=\"--store /a --no-defrag\"#c\nDATA=${OPTIONS}", "--store /a --no-defrag"},
        {"OPTIONS='--store /a,b'#c\nDATA=$OPTIONS", "--store /a,b#c"},
        {"STORES=''#none\nDATA=$STORES", ""},
        {"IDENTITY=''#none\nDATA=$IDENTITY", ""},
        {"DATA='/a b'#c", "/a b#c"},
        {"ID=${X:=4}\nDATA=/n$X", "/n4"},
        {"CA=/c${ID:=4}\nDATA=/n$ID", "/n4"},
        {"ID=1;BASE=/srv\nNOTIFY=\"$(exit 1)\"\nDATA=$BASE/d", "/srv/d"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct node_conf conf = node_conf_parse(slice_str(cases[i][0]));
        assert_null(conf.fault);
        assert_string_equal(node_conf_get(&conf, CONF_DATA), cases[i][1]);
        node_conf_free(&conf);
    }
}

static void the_notify_command_stays_text(void **state)
{
    static const char *const cases[][2] = {
        {"NOTIFY=\"logger $QUORUMFS_HEALTH\"", "logger $QUORUMFS_HEALTH"},
        {"NOTIFY=\"logger $(date)\"", "logger $(date)"},
        {"NOTIFY='logger \"$ID\"'", "logger \"$ID\""},
        {"NOTIFY=~/page", "~/page"},
        {"NOTIFY=''", ""},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct node_conf conf = node_conf_parse(slice_str(cases[i][0]));
        assert_null(conf.fault);
        assert_string_equal(node_conf_get(&conf, CONF_NOTIFY), cases[i][1]);
        node_conf_free(&conf);
    }
}

static void assert_refused(struct slice text, const char *reason)
{
    struct buf words = {0};
    struct node_conf conf = node_conf_parse(text);
    const char *fault = node_conf_arguments(&conf, &words);
    if (!fault || !strstr(fault, reason)) fail_msg("expected '%s', but got '%s'", reason, fault ? fault : "");
    node_conf_free(&conf);
    buf_free(&words);
}

static void mistakes_start_no_node(void **state)
{
    static const char *const cases[][2] = {
        {"", "ID is not set"},
        {"ID=1\nIDENTTY=/a\nX", "line 2 is not NAME=VALUE with a known name: IDENTTY=/a"},
        {"ID", "known name"},
        {"ID = 1", "known name"},
        {"ID=1\nDATA=/a b", "quotes"},
        {"ID=1\nDATA='", "closing quote"},
        {"ID=1\nIDENTITY=$QFS_NOT_SET", "cannot expand"},
        {"ID=1\nIDENTITY=$(false)", "cannot expand"},
        {"ID=${X:=1}\n\nCA=$(\nDATA=/a", "line 3 has a value"},
        {"ID=1;exit", "line 1 has a value"},
        {"ID=1\nWITNESS=true", "yes or no"},
        {"ID=1\nSTORES=/a:b", "absolute paths"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) assert_refused(slice_str(cases[i][0]), cases[i][1]);
    assert_refused(slice_of("\377\376I\0D\0", 6), "UTF-8");
}

static void settings_become_arguments(void **state)
{
    static const char expected[] =
        "--id\0003\0--listen\0*:7100\0--data\0/d\0--trace\0--new\0--store\0/a 1\0--store\0/b\0--witness";
    struct buf words = {0};
    struct node_conf conf = node_conf_parse(slice_str(
        "OPTIONS=--trace\nID=3\nJOIN=''\nDATA=/d\nSTORES='/a 1::/b:'\nWITNESS=yes\nOPTIONS=\"$OPTIONS  --new\""));
    assert_null(node_conf_arguments(&conf, &words));
    assert_int_equal(words.n, sizeof expected);
    assert_memory_equal(words.p, expected, sizeof expected);
    node_conf_free(&conf);
    buf_free(&words);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(values_are_those_of_the_shell),
        cmocka_unit_test(the_notify_command_stays_text),
        cmocka_unit_test(mistakes_start_no_node),
        cmocka_unit_test(settings_become_arguments),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
