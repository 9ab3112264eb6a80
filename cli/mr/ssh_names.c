/* ssh_names.c - see ssh_names.h. ssh cannot list its aliases, so the Host and HostName lines are read here. A wrong
 * guess costs one failed login, after which the next name is tried. */
#include "cli/mr/ssh_names.h"

#include <glob.h>
#include <netdb.h>
#include <pwd.h>
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "base/format.h"
#include "base/scoped.h"
#include "util/file.h"

#define INCLUDE_DEPTH 4
#define BLANKS        " \t\r=\""

static void add_name(struct mr_host *host, const char *name)
{
    if (!*name || *name == '-' || name[strspn(name, SSH_NAME_BYTES ":")]) return;
    unsigned i = 0;
    while (i < MR_HOST_NAMES_MAX && host->names[i] && strcasecmp(host->names[i], name) != 0) i++;
    if (i < MR_HOST_NAMES_MAX && !host->names[i]) host->names[i] = str_printf("%s", name);
}

/* Adds a name in full and without its domain. A loopback name would start workers on the wrong machine. */
static void add_host_name(struct mr_host *host, const char *name)
{
    if (strncasecmp(name, "localhost", strlen("localhost")) == 0) return;
    SCOPED_TEXT label = str_printf("%.*s", (int)strcspn(name, "."), name);
    add_name(host, name);
    if (label[strspn(label, "0123456789")]) add_name(host, label);
}

static void add_reverse_name(struct mr_host *host, const char *machine)
{
    struct addrinfo *found;
    char name[NI_MAXHOST];
    if (getaddrinfo(machine, NULL, &(struct addrinfo){.ai_flags = AI_NUMERICHOST}, &found) != 0) return;
    if (getnameinfo(found->ai_addr, found->ai_addrlen, name, sizeof name, NULL, 0, NI_NAMEREQD) == 0)
        add_host_name(host, name);
    freeaddrinfo(found);
}

struct alias_search {
    const struct mr_host *known; /* the names of the machine itself */
    const char *directory;       /* against which an Include is resolved */
    char *alias;                 /* the first one found */
};

static bool is_known(const struct mr_host *known, const char *name)
{
    for (unsigned i = 0; i < MR_HOST_NAMES_MAX && known->names[i]; i++)
        if (strcasecmp(known->names[i], name) == 0) return true;
    return false;
}

static void search_files(struct alias_search *s, const char *pattern, unsigned depth);

static void search_text(struct alias_search *s, char *text, unsigned depth)
{
    const char *section = NULL;
    char *lines, *words;
    for (char *line = strtok_r(text, "\n", &lines); line && !s->alias; line = strtok_r(NULL, "\n", &lines)) {
        const char *keyword = strtok_r(line, BLANKS, &words), *value = keyword ? strtok_r(NULL, BLANKS, &words) : NULL;
        if (!value) continue;
        if (strcasecmp(keyword, "Match") == 0) section = NULL;
        if (strcasecmp(keyword, "Host") == 0) section = value[strspn(value, SSH_NAME_BYTES)] ? NULL : value;
        bool names_machine = strcasecmp(keyword, "HostName") == 0 && is_known(s->known, value);
        if (section && names_machine) s->alias = str_printf("%s", section);
        for (; value && strcasecmp(keyword, "Include") == 0; value = strtok_r(NULL, BLANKS, &words))
            search_files(s, value, depth + 1);
    }
}

static void search_files(struct alias_search *s, const char *pattern, unsigned depth)
{
    glob_t files = {0};
    SCOPED_TEXT full = strchr("/~", *pattern) ? str_printf("%s", pattern) : str_printf("%s/%s", s->directory, pattern);
    if (depth <= INCLUDE_DEPTH) glob(full, GLOB_TILDE, NULL, &files);
    for (size_t i = 0; i < files.gl_pathc; i++) {
        SCOPED_TEXT text = file_read_text(files.gl_pathv[i]);
        if (text) search_text(s, text, depth);
    }
    globfree(&files);
}

/* ssh takes the home directory from the user database, not from HOME. */
static char *find_alias(const struct mr_host *known)
{
    const struct passwd *user = getpwuid(getuid());
    SCOPED_TEXT own = str_printf("%s/.ssh", user ? user->pw_dir : "");
    struct alias_search s = {.known = known, .directory = own};
    search_files(&s, "config", 0);
    s.directory = "/etc/ssh";
    search_files(&s, "ssh_config", 0);
    return s.alias;
}

void ssh_names_find(const char *machine, const char *host_name, struct mr_host *host)
{
    struct mr_host known = {.names = {str_printf("%s", machine)}};
    bool local = mr_names_this_machine(machine);
    if (!local) add_reverse_name(&known, machine);
    if (!local && host_name && !mr_names_this_machine(host_name)) add_host_name(&known, host_name);
    SCOPED_TEXT alias = local ? NULL : find_alias(&known);
    if (alias) add_name(host, alias);
    for (unsigned i = 0; i < MR_HOST_NAMES_MAX && known.names[i]; i++) {
        add_name(host, known.names[i]);
        free(known.names[i]);
    }
    if (!host->names[0]) host->names[0] = str_printf("%s", machine);
}
