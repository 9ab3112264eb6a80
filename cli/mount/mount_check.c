/* mount_check.c - checks the mount options that `init` and `join` store for later. */
#include "cli/cli.h"
#include "cli/mount/mount_options.h"
#include "admin/client/host/machine.h"

int mount_check_options(const char *command, const char *options, bool writeback)
{
    char list[MACHINE_OPTIONS_MAX];
    struct mount_config config;
    if (!options) return EXIT_OK;
    if (snprintf(list, sizeof list, "%s", options) >= (int)sizeof list || strpbrk(list, " \t\r\n\\#"))
        return usage_error(command, "--mount-options must have fewer than %zu bytes, and no space, backslash or #",
                           sizeof list);
    mount_config_init(&config);
    int code = writeback ? mount_config_parse(&config, (char[]){"writeback"}, false) : EXIT_OK;
    if (!code) code = mount_config_parse(&config, list, false);
    return code ? code : mount_config_finish(&config);
}
