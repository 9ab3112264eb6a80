/* test_daemon_csi.c - the kubelet's calls, from the bytes of HTTP/2 to the request for a mount, and their refusals. */
#include <dlfcn.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mount.h>

#include <cmocka.h>

#include "base/format.h"
#include "base/version.h"
#include "daemon/csi/libraries.h"
#include "daemon/csi/node_service.h"
#include "tests/unit/daemon/csi_wire.h"

static struct csi_request seen;
static unsigned calls;
static const char *failure;
static char explanation[4096];
static struct buf message;

static enum grpc_status record(void *arg, const struct csi_request *request, struct buf *why)
{
    seen = *request;
    calls++;
    if (request->identity.n) assert_true(slice_eq(request->identity, slice_str("PEM")));
    return failure ? grpc_fail(why, GRPC_FAILED_PRECONDITION, "%s", failure) : GRPC_OK;
}

static enum grpc_status measure(void *arg, const struct csi_request *request, struct statvfs *out, struct buf *why)
{
    *out = (struct statvfs){.f_frsize = 2, .f_blocks = 50, .f_bfree = 20, .f_bavail = 10, .f_files = 9, .f_ffree = 7};
    return record(arg, request, why);
}

static struct csi_service service = {"n1", WIRE_PODS, record, record, measure, NULL};

/* ---- a client ---- */

#define FUNCTION(name) ((__typeof__(name) *)dlsym(dlopen("libnghttp2.so.14", RTLD_NOW), #name))

static void read_headers(nghttp2_hd_inflater *inflater, struct slice block, int *status)
{
    for (int flags = 0; !(flags & NGHTTP2_HD_INFLATE_FINAL);) {
        nghttp2_nv nv;
        const ssize_t n = FUNCTION(nghttp2_hd_inflate_hd2)(inflater, &nv, &flags, block.p, block.n, true);
        assert_true(n >= 0);
        block = slice_after(block, (size_t)n);
        if (!(flags & NGHTTP2_HD_INFLATE_EMIT)) continue;
        if (strcmp((char *)nv.name, "grpc-status") == 0) *status = (int)strtol((char *)nv.value, NULL, 10);
        if (strcmp((char *)nv.name, "grpc-message") == 0) snprintf(explanation, sizeof explanation, "%s", nv.value);
    }
    FUNCTION(nghttp2_hd_inflate_end_headers)(inflater);
}

/* Returns the status, or -1 without one. It sets `message` and `explanation`. */
static int read_reply(struct slice bytes)
{
    nghttp2_hd_inflater *inflater = NULL;
    int status = -1;
    assert_int_equal(FUNCTION(nghttp2_hd_inflate_new)(&inflater), 0);
    buf_clear(&message);
    explanation[0] = '\0';
    for (struct reader in = reader_of(bytes); reader_left(&in);) {
        const uint8_t *head = get_bytes(&in, 9).p;
        const struct slice payload = get_bytes(&in, (size_t)head[1] << 8 | head[2]);
        if (head[3] == WIRE_DATA) put_bytes(&message, payload);
        if (head[3] == WIRE_HEADERS) read_headers(inflater, payload, &status);
    }
    FUNCTION(nghttp2_hd_inflate_del)(inflater);
    return status;
}

static void send_frames(struct grpc_connection *connection, struct buf *frames, struct buf *reply)
{
    assert_true(grpc_exchange(connection, buf_slice(frames), reply));
    buf_clear(frames);
}

static int post(const char *method, const char *type, struct slice body)
{
    struct grpc_connection *connection = grpc_open(csi_handle, &service);
    struct buf frames = {0}, reply = {0};
    wire_preface(&frames);
    wire_headers(&frames, 1, method, type);
    for (; body.n > WIRE_DATA_MAX; body = slice_after(body, WIRE_DATA_MAX)) {
        wire_frame(&frames, WIRE_DATA, 0, 1, slice_sub(body, 0, WIRE_DATA_MAX));
        send_frames(connection, &frames, &reply);
    }
    wire_frame(&frames, WIRE_DATA, WIRE_END_STREAM, 1, body);
    send_frames(connection, &frames, &reply);
    grpc_close(connection);
    const int status = read_reply(buf_slice(&reply));
    buf_free(&frames);
    buf_free(&reply);
    return status;
}

static int call(const char *method, struct slice request)
{
    struct buf body = {0};
    wire_message(&body, request);
    const int status = post(method, WIRE_TYPE, buf_slice(&body));
    buf_free(&body);
    return status;
}

static int publish(struct wire_publish p)
{
    struct buf request = {0};
    wire_put_publish(&request, &p);
    const int status = call(WIRE_PUBLISH, buf_slice(&request));
    buf_free(&request);
    return status;
}

#define BYTES(literal) slice_of(literal, sizeof(literal) - 1)

static void expect_reply(const char *method, struct slice request, struct slice expected)
{
    struct buf framed = {0};
    wire_message(&framed, expected);
    assert_int_equal(call(method, request), GRPC_OK);
    assert_int_equal(message.n, framed.n);
    assert_memory_equal(message.p, framed.p, framed.n);
    buf_free(&framed);
}

static void expect_status(struct wire_publish p, int status, const char *cause)
{
    const unsigned before = calls;
    assert_int_equal(publish(p), status);
    assert_non_null(strstr(explanation, cause));
    assert_int_equal(calls, before);
}

static void expect_refusal(struct wire_publish p, const char *cause) { expect_status(p, GRPC_INVALID_ARGUMENT, cause); }

/* ---- the tests ---- */

static void test_replies(void **state)
{
    const struct slice none = {0}, published = BYTES("\012\001v\022\025" WIRE_TARGET);
    expect_reply("/pluginregistration.Registration/GetInfo", none,
                 BYTES("\012\011CSIPlugin\022\010quorumfs\042\0051.0.0"));
    expect_reply("/pluginregistration.Registration/NotifyRegistrationStatus", BYTES("\010\001"), none);
    expect_reply("/csi.v1.Node/NodeGetInfo", none, BYTES("\012\002n1"));
    expect_reply("/csi.v1.Node/NodeGetCapabilities", none, BYTES("\012\004\012\002\010\002\012\004\012\002\010\005"));
    expect_reply("/csi.v1.Node/NodeUnpublishVolume", published, none);
    assert_string_equal(seen.volume, "v");
    expect_reply(WIRE_STATS, published,
                 BYTES("\012\010\010\024\020\144\030\074\040\001\012\010\010\007\020\011\030\002\040\002"));
    assert_int_equal(call("/csi.v1.Controller/CreateVolume", none), GRPC_UNIMPLEMENTED);
}

static void test_the_identity_service(void **state)
{
    const struct slice none = {0};
    struct buf info = {0};
    wire_field(&info, 1, slice_str("quorumfs"));
    wire_field(&info, 2, slice_str(QFS_VERSION));
    expect_reply("/csi.v1.Identity/GetPluginInfo", none, buf_slice(&info));
    expect_reply("/csi.v1.Identity/GetPluginCapabilities", none, none);
    expect_reply("/csi.v1.Identity/Probe", none, none);
    buf_free(&info);
}

static void test_the_use_of_an_unknown_volume(void **state)
{
    assert_int_equal(call(WIRE_STATS, BYTES("\012\001v\022\003a/b")), GRPC_NOT_FOUND);
    assert_int_equal(call(WIRE_STATS, BYTES("\012\001v")), GRPC_INVALID_ARGUMENT);
    assert_int_equal(call(WIRE_STATS, BYTES("\022\025" WIRE_TARGET)), GRPC_INVALID_ARGUMENT);
}

static void test_only_one_writing_node_is_exclusive(void **state)
{
    struct wire_publish p = wire_valid_publish();
    for (p.mode = 0; p.mode < 9; p.mode++) {
        if (p.mode == 0 || p.mode == 4 || p.mode > 7) {
            expect_status(p, p.mode ? GRPC_FAILED_PRECONDITION : GRPC_INVALID_ARGUMENT, "access mode");
            continue;
        }
        assert_int_equal(publish(p), GRPC_OK);
        assert_int_equal(seen.exclusive, p.mode == 1 || p.mode >= 6);
        assert_int_equal(seen.is_sole_pod, p.mode == 6);
        assert_int_equal(seen.flags, p.mode == 2 || p.mode == 3 ? MS_RDONLY : 0);
        assert_string_equal(seen.target, WIRE_TARGET);
    }
}

static void test_options(void **state)
{
    struct wire_publish p = wire_valid_publish();
    p.read_only = true;
    p.flag = "noexec";
    assert_int_equal(publish(p), GRPC_OK);
    assert_int_equal(seen.flags, MS_RDONLY | MS_NOEXEC);
    assert_true(seen.exclusive && !seen.writeback);
    p.flag = "writeback";
    assert_int_equal(publish(p), GRPC_OK);
    assert_true(seen.writeback);
    const char *const harmless[] = {"noatime", "nodiratime", "relatime", "defaults", "rw", "_netdev", "nodev"};
    for (size_t i = 0; i < sizeof harmless / sizeof *harmless; i++) {
        p.flag = harmless[i];
        assert_int_equal(publish(p), GRPC_OK);
        assert_int_equal(seen.flags, MS_RDONLY);
    }
    p.secret = "other";
    expect_refusal(p, "nodePublishSecretRef");
    p.flag = "noatime nodev";
    expect_refusal(p, "not 'noatime nodev'");
    p.flag = "suid";
    expect_refusal(p, "not 'suid'");
    p.is_block = true;
    expect_status(p, GRPC_FAILED_PRECONDITION, "no block devices");
}

static void test_bad_names(void **state)
{
    static char too_long[PATH_MAX + 1] = WIRE_PODS "/";
    memset(too_long + strlen(too_long), 'x', PATH_MAX - strlen(too_long));
    const struct slice volumes[] = {BYTES(""),    BYTES(".."),   BYTES("a/b"),
                                    BYTES("a,b"), BYTES("a\0b"), slice_of(too_long + 20, DRIVER_NAME_MAX + 1)};
    const struct slice targets[] = {BYTES(""),
                                    BYTES("/etc"),
                                    BYTES(WIRE_PODS),
                                    BYTES(WIRE_PODS "/"),
                                    BYTES(WIRE_PODS "x/a"),
                                    BYTES(WIRE_PODS "/../a"),
                                    BYTES(WIRE_PODS "/a/.."),
                                    BYTES(WIRE_PODS "/a\0b"),
                                    slice_str(too_long)};
    struct wire_publish p = wire_valid_publish();
    for (size_t i = 0; i < sizeof targets / sizeof *targets; i++) {
        p.target = targets[i];
        expect_refusal(p, "kubeletDirectory");
    }
    for (size_t i = 0; i < sizeof volumes / sizeof *volumes; i++) {
        p.volume = volumes[i];
        expect_refusal(p, "volumeHandle");
    }
}

static void test_malformed_requests(void **state)
{
    const char *method = "/csi.v1.Node/NodeGetInfo";
    assert_int_equal(post(method, WIRE_TYPE, BYTES("\0\0\0\0\0")), GRPC_OK);
    assert_int_equal(post(method, "text/plain", BYTES("\0\0\0\0\0")), GRPC_INVALID_ARGUMENT);
    assert_int_equal(post(method, WIRE_TYPE, BYTES("\0\0\0")), GRPC_INVALID_ARGUMENT);
    assert_int_equal(post(method, WIRE_TYPE, BYTES("\0\377\377\377\377")), GRPC_INVALID_ARGUMENT);
    assert_int_equal(post(method, WIRE_TYPE, BYTES("\0\0\0\0\0\0\0\0\0\0")), GRPC_INVALID_ARGUMENT);
    assert_int_equal(post(method, WIRE_TYPE, BYTES("\1\0\0\0\0")), GRPC_UNIMPLEMENTED);
    assert_int_equal(call(WIRE_PUBLISH, BYTES("\012\177v")), GRPC_INVALID_ARGUMENT);
    assert_non_null(strstr(explanation, "malformed"));

    struct grpc_connection *connection = grpc_open(csi_handle, &service);
    assert_false(grpc_exchange(connection, BYTES("GET / HTTP/1.1\r\nHost: localhost\r\n\r\n"), &message));
    grpc_close(connection);
}

static void test_the_limit_of_a_message(void **state)
{
    static const uint8_t zeros[GRPC_MESSAGE_MAX];
    for (size_t excess = 0; excess < 2; excess++) {
        struct buf request = {0};
        wire_field(&request, 1, slice_of(zeros, GRPC_MESSAGE_MAX - 4 + excess));
        assert_int_equal(request.n, GRPC_MESSAGE_MAX + excess);
        assert_int_equal(call("/csi.v1.Node/NodeGetInfo", buf_slice(&request)),
                         excess ? GRPC_RESOURCE_EXHAUSTED : GRPC_OK);
        buf_free(&request);
    }
}

static void test_the_limit_of_calls(void **state)
{
    struct grpc_connection *connection = grpc_open(csi_handle, &service);
    struct buf frames = {0}, body = {0};
    const unsigned before = calls;
    wire_message(&body, BYTES("\012\001v\022\025" WIRE_TARGET));
    wire_preface(&frames);
    for (uint32_t i = 0; i <= GRPC_CALLS_MAX; i++) wire_headers(&frames, 2 * i + 1, WIRE_STATS, WIRE_TYPE);
    for (uint32_t i = 0; i <= GRPC_CALLS_MAX; i++)
        wire_frame(&frames, WIRE_DATA, WIRE_END_STREAM, 2 * i + 1, buf_slice(&body));
    send_frames(connection, &frames, &message);
    assert_int_equal(calls - before, GRPC_CALLS_MAX);
    grpc_close(connection);
    buf_free(&frames);
    buf_free(&body);
}

static void test_an_explanation_stays_text(void **state)
{
    failure = " 5%\r\nx: \xc3\xa9 ";
    assert_int_equal(publish(wire_valid_publish()), GRPC_FAILED_PRECONDITION);
    assert_string_equal(explanation, "%205%25%0D%0Ax: %C3%A9%20");
    failure = NULL;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_replies),
        cmocka_unit_test(test_the_identity_service),
        cmocka_unit_test(test_the_use_of_an_unknown_volume),
        cmocka_unit_test(test_only_one_writing_node_is_exclusive),
        cmocka_unit_test(test_options),
        cmocka_unit_test(test_bad_names),
        cmocka_unit_test(test_malformed_requests),
        cmocka_unit_test(test_the_limit_of_a_message),
        cmocka_unit_test(test_the_limit_of_calls),
        cmocka_unit_test(test_an_explanation_stays_text),
    };
    check(!csi_libraries_load());
    const int failed = cmocka_run_group_tests(tests, NULL, NULL);
    buf_free(&message);
    return failed;
}
