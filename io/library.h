/* library.h (public) - loads a shared library on first use.
 *
 * The dynamic linker loads every linked library, with its dependencies, before each command starts. A large library
 * that few commands use is therefore loaded through this interface instead. debian/control must name its package. */
#ifndef QFS_IO_LIBRARY_H
#define QFS_IO_LIBRARY_H

#include <stddef.h>

struct io_import {
    const char *symbol;
    void *pointer; /* the function pointer that receives the symbol's address */
};

/* Resolves all imports and returns NULL, or returns a static message that tells the user to install `product`. The
 * library is never unloaded. This function is not thread-safe, so call it before starting threads that use the library.
 */
const char *io_library_load(const char *soname, const char *product, const struct io_import *imports, size_t count);

#endif
