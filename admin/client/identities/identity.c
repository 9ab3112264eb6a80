/* identity.c - see identity.h. */
#include "admin/client/identities/identity.h"

#include <limits.h>
#include <locale.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "admin/client/address.h"
#include "admin/client/identities/reissue.h"

#define OPTION           "--identity"
#define EXPIRY_WARNING_S (INT64_C(30) * 24 * 3600)

static struct identity current;
static bool named;

/* Symbolic links are not resolved, so that a reload follows a link that was changed. */
static int export_path(const char *path)
{
    char cwd[PATH_MAX] = "", absolute[2 * PATH_MAX];
    if (path[0] != '/' && !getcwd(cwd, sizeof cwd))
        return fail(EXIT_FAILED, "cannot locate the identity %s: %s", path, err_text(-errno));
    snprintf(absolute, sizeof absolute, "%s%s%s", cwd, cwd[0] ? "/" : "", path);
    check(setenv(IO_IDENTITY_ENV, absolute, 1) == 0);
    return EXIT_OK;
}

static int adopt(const char *path)
{
    struct buf why = {0};
    reissue_machine_file(path);
    int code = io_identity_check(path, &current, &why)
                   ? fail(EXIT_FAILED, "cannot use the identity %s: %s", path, (char *)why.p)
                   : export_path(path);
    if (!code && why.n) notice("warning: the identity %s cannot connect yet: %s", path, (char *)why.p);
    buf_free(&why);
    return code;
}

int cli_identity_select(const char *path)
{
    named = true;
    return adopt(path);
}

bool cli_identity_is_named(void) { return named; }

int cli_identity_unused(void)
{
    if (!named) return EXIT_OK;
    return fail(EXIT_USAGE, "an identity needs a TCP address; unix sockets are protected by their file permissions");
}

int cli_identity(struct identity *out)
{
    const char *path = io_identity_path();
    int code = path && current.role == ROLE_UNRESTRICTED ? adopt(path) : EXIT_OK;
    *out = current;
    return code;
}

const char *cli_identity_volume(void) { return current.volume; }

static bool is_utf8(const char *text)
{
    locale_t utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", NULL), previous = uselocale(utf8);
    bool valid = mbstowcs(NULL, text, 0) != (size_t)-1;
    uselocale(previous);
    if (utf8) freelocale(utf8);
    return valid;
}

int cli_identity_confine(const char *command, struct identity *id, const char *volume)
{
    char path[PATH_MAX];
    if (id->role != ROLE_READ_ONLY && id->role != ROLE_READ_WRITE)
        return usage_error(command, "--volume needs the role read-only or read-write");
    if (cluster_path_normalize(volume, path) && is_utf8(path) && identity_confine(id, path)) return EXIT_OK;
    return usage_error(command,
                       "--volume needs a volume's path in the cluster, such as /teams/web, of at most %d bytes",
                       IDENTITY_VOLUME_MAX);
}

static bool never_connects(const char *command)
{
    static const char *const commands[] = {"down", "init", "join", "lock", "recover", "sim", "verify"};
    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++)
        if (strcmp(command, commands[i]) == 0) return true;
    return false;
}

int cli_identity_option(int *argc, char **argv)
{
    const char *path = NULL;
    int kept = 1, i = 1;
    for (; i < *argc && strcmp(argv[i], "--") != 0; i++) {
        if (strcmp(argv[i], OPTION) == 0)
            path = i + 1 < *argc ? argv[++i] : "";
        else if (strncmp(argv[i], OPTION "=", strlen(OPTION "=")) == 0)
            path = argv[i] + strlen(OPTION "=");
        else
            argv[kept++] = argv[i];
    }
    while (i < *argc) argv[kept++] = argv[i++];
    argv[kept] = NULL;
    *argc = kept;
    if (!path) return EXIT_OK;
    if (kept > 1 && never_connects(argv[1])) return usage_error(argv[1], OPTION " does not apply to this command");
    if (!path[0]) return fail(EXIT_USAGE, OPTION " needs the name of an identity file");
    named = true;
    /* A node checks the file later, because its CA may have to reissue it first. */
    return kept > 1 && strcmp(argv[1], "node") == 0 ? export_path(path) : adopt(path);
}

bool cli_expires_soon(int64_t expires) { return expires && expires < time(NULL) + EXPIRY_WARNING_S; }
