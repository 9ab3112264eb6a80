/* library.c - see library.h. */
#include "io/library.h"

#include <dlfcn.h>
#include <stdio.h>
#include <string.h>

#define MESSAGE_MAX 512

static const char *describe_failure(const char *soname, const char *product)
{
    static char message[MESSAGE_MAX];
    const char *cause = dlerror();
    snprintf(message, sizeof message, "cannot load %s (%s); install %s", soname,
             cause ? cause : "a function is missing", product);
    return message;
}

const char *io_library_load(const char *soname, const char *product, const struct io_import *imports, size_t count)
{
    void *handle = dlopen(soname, RTLD_NOW | RTLD_LOCAL);
    if (!handle) return describe_failure(soname, product);
    for (size_t i = 0; i < count; i++) {
        void *address = dlsym(handle, imports[i].symbol);
        if (!address) return describe_failure(soname, product);
        memcpy(imports[i].pointer, &address, sizeof address);
    }
    return NULL;
}
