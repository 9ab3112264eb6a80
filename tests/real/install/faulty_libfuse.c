/* A preloaded library that makes a mount fail in the way that $FAULT names. Like a default build of libfuse 3.18.3, it
 * always refuses custom I/O. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <dlfcn.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

static int is_fault(const char *name)
{
    const char *fault = getenv("FAULT");
    return fault && strcmp(fault, name) == 0;
}

static int dispatched;

int fuse_session_custom_io(void) { return -ENOTSUP; }
int fuse_session_custom_io_30(void) { return -ENOTSUP; }
int fuse_session_custom_io_317(void) { return -ENOTSUP; }

void fuse_session_process_buf(void *session, const void *request)
{
    void (*real)(void *, const void *) = dlsym(RTLD_NEXT, __func__);
    dispatched = 1;
    if (is_fault("crash")) abort();
    if (!is_fault("silent")) real(session, request);
}

int eventfd(unsigned value, int flags)
{
    int (*real)(unsigned, int) = dlsym(RTLD_NEXT, __func__);
    errno = EMFILE;
    return dispatched && is_fault("eventfd") ? -1 : real(value, flags);
}
