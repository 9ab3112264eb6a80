/* library.h - loads a shared library on first use.
 *
 * The dynamic linker loads every linked library, with its dependencies, before each command starts. A large library
 * that few commands use is therefore loaded through this interface instead. debian/control must name its package. */
#ifndef QFS_IO_LIBRARY_H
#define QFS_IO_LIBRARY_H

#include <stdbool.h>
#include <stddef.h>

#define IO_LIBRARY_ERROR_MAX 512

struct io_import {
    const char *symbol;
    void *pointer; /* the function pointer that receives the symbol's address */
};

struct io_library {
    const char *soname;
    const char *product; /* what the user must install, with its oldest supported version */
    const struct io_import *imports;
    size_t count;

    bool loaded;
    char error[IO_LIBRARY_ERROR_MAX];
};

/* Resolves all imports and returns NULL, or returns a message for the user. The library is never unloaded. This
 * function is not thread-safe, so call it before starting the threads that use the library. */
const char *io_library_load(struct io_library *library);

#endif
