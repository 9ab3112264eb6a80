/* libarchive.c - see libarchive.h. */
#include "admin/backup/archive/libarchive.h"

#include "io/library.h"

_Static_assert(ARCHIVE_VERSION_NUMBER < 4000000, "check the soname of this version of libarchive");

struct libarchive libarchive;

#define IMPORT(name) {"archive_" #name, &libarchive.name},
static const struct io_import imports[] = {LIBARCHIVE_FUNCTIONS(IMPORT)};

int backup__libarchive_load(struct backup_cmd *cmd)
{
    const char *error =
        io_library_load("libarchive.so.13", "libarchive 3.6 or later", imports, sizeof imports / sizeof *imports);
    return error ? backup_fail(cmd, -ELIBACC, "%s", error) : cmd->err;
}
