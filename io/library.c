/* library.c - see library.h. */
#include "io/library.h"

#include <dlfcn.h>
#include <stdio.h>
#include <string.h>

static const char *describe_failure(struct io_library *library)
{
    const char *cause = dlerror();
    snprintf(library->error, sizeof library->error, "cannot load %s (%s); install %s", library->soname,
             cause ? cause : "a function is missing", library->product);
    return library->error;
}

const char *io_library_load(struct io_library *library)
{
    if (library->loaded) return NULL;
    void *handle = dlopen(library->soname, RTLD_NOW | RTLD_LOCAL);
    if (!handle) return describe_failure(library);
    for (size_t i = 0; i < library->count; i++) {
        void *address = dlsym(handle, library->imports[i].symbol);
        if (!address) return describe_failure(library);
        memcpy(library->imports[i].pointer, &address, sizeof address);
    }
    library->loaded = true;
    return NULL;
}
