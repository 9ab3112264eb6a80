/* libmicrohttpd.c - see libmicrohttpd.h. */
#include "admin/monitor/libmicrohttpd.h"

#include "io/library.h"

_Static_assert(MHD_VERSION < 0x02000000, "check the soname of this version of libmicrohttpd");

struct microhttpd microhttpd;

#define IMPORT(name) {"MHD_" #name, &microhttpd.name},
static const struct io_import imports[] = {MICROHTTPD_FUNCTIONS(IMPORT)};

const char *microhttpd_load(void)
{
    return io_library_load("libmicrohttpd.so.12", "libmicrohttpd 0.9.71 or later", imports,
                           sizeof imports / sizeof *imports);
}
