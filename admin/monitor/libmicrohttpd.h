/* libmicrohttpd.h - the functions of libmicrohttpd, which is loaded on first use. See io/library.h. */
#ifndef QFS_MONITOR_LIBMICROHTTPD_H
#define QFS_MONITOR_LIBMICROHTTPD_H

#include <microhttpd.h>

#define MICROHTTPD_FUNCTIONS(X)                                                                                        \
    X(add_response_header)                                                                                             \
    X(create_response_from_buffer)                                                                                     \
    X(destroy_response)                                                                                                \
    X(get_connection_info)                                                                                             \
    X(get_daemon_info)                                                                                                 \
    X(get_reason_phrase_for)                                                                                           \
    X(get_timeout)                                                                                                     \
    X(lookup_connection_value)                                                                                         \
    X(queue_response)                                                                                                  \
    X(resume_connection)                                                                                               \
    X(run)                                                                                                             \
    X(set_connection_option)                                                                                           \
    X(start_daemon)                                                                                                    \
    X(stop_daemon)                                                                                                     \
    X(suspend_connection)

/* microhttpd.NAME is MHD_NAME once microhttpd_load() has succeeded. */
#define MICROHTTPD_POINTER(name) __typeof__(MHD_##name) *(name);
extern struct microhttpd {
    MICROHTTPD_FUNCTIONS(MICROHTTPD_POINTER)
} microhttpd;

/* Returns NULL, or a message for the user. */
const char *microhttpd_load(void);

#endif
