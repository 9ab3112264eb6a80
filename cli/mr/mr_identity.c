/* mr_identity.c - see mr_identity.h. */
#include "cli/mr/mr_identity.h"

#include <libgen.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "base/address.h"
#include "base/format.h"
#include "base/scoped.h"
#include "cli/cli.h"
#include "admin/client/identities/identity.h"
#include "admin/client/host/machine.h"
#include "admin/client/host/mount_record.h"

#define IDENTITY_FIELD "\nidentity "

static char *identity_in_record(const char *path)
{
    struct stat st;
    SCOPED_TEXT record = stat(path, &st) == 0 ? mount_record_read(MOUNT_RECORDS_SYSTEM, st.st_dev) : NULL;
    const char *field = record ? strstr(record, IDENTITY_FIELD) : NULL;
    const char *value = field ? field + strlen(IDENTITY_FIELD) : "";
    return *value == '/' ? str_printf("%.*s", (int)strcspn(value, "\n"), value) : NULL;
}

static char *identity_in_directory(const char *dir)
{
    return machine_exists(dir) ? str_printf("%s", machine_identity(dir, ROLE_READ_WRITE).text) : NULL;
}

/* The file need not be readable. Returns NULL unless `init` or `join` has set this machine up for the cluster. */
static char *identity_of_machine(const char *path)
{
    struct cluster cluster, own;
    if (!cluster_of_path(path, &cluster)) return NULL;
    if (cluster.dir[0]) return identity_in_directory(cluster.dir);
    bool joined = cluster_load(MACHINE_SYSTEM_DIR, &own) == 0 && machine_shares_address(&cluster, &own);
    return joined ? identity_in_directory(MACHINE_SYSTEM_DIR) : NULL;
}

char *mr_identity_of_mount(const char *path)
{
    char *identity = identity_in_record(path);
    return identity ? identity : identity_of_machine(path);
}

/* Selects the identity in `path`, which may be NULL, if this user can use it in a job. Frees `path`. */
static int select_if_usable(char *path)
{
    struct identity id;
    SCOPED_BUF unused = {0};
    bool usable = path && io_identity_check(path, &id, &unused) == 0 && id.role != ROLE_READ_ONLY && !id.volume[0];
    int code = usable ? cli_identity_select(path) : EXIT_OK;
    free(path);
    return code;
}

static bool is_tcp(const char *address) { return address && !address_is_local(address); }

/* Only root can read the identity of another machine. */
static bool logs_in_as_user(const char *hosts)
{
    for (const char *host = hosts; host && *host; host += strcspn(host, ","), host += *host == ',')
        if (host[strcspn(host, "@,")] == '@' && strncmp(host, "root@", strlen("root@")) != 0) return true;
    return false;
}

int mr_identity_for_job(const char *job, const char *address, const char *hosts, struct mr_settings *settings)
{
    bool launches = hosts || settings->launcher;
    if (io_identity_path() || (!launches && !is_tcp(address))) return EXIT_OK;
    SCOPED_TEXT copy = str_printf("%s", job);
    const char *directory = dirname(copy);
    char *machines = getenv(IO_IDENTITY_ENV) ? NULL : identity_of_machine(directory);
    bool secured = machines != NULL;
    int code = launches ? select_if_usable(identity_in_record(directory)) : EXIT_OK;
    if (code == EXIT_OK && !io_identity_path() && !logs_in_as_user(hosts))
        code = select_if_usable(machines);
    else
        free(machines);
    settings->wants_key = !io_identity_path() && (hosts || (settings->launcher && secured));
    return code;
}

int mr_identity_for_worker(const char *job, const char *address)
{
    if (getenv(IO_IDENTITY_ENV) || (!job && !is_tcp(address))) return EXIT_OK;
    SCOPED_TEXT copy = str_printf("%s", job ? job : ".");
    char *identity = mr_identity_of_mount(dirname(copy));
    return select_if_usable(identity || job ? identity : identity_in_directory(MACHINE_SYSTEM_DIR));
}
