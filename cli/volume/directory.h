/* directory.h - the operand that `quorumfs volume-plugin` and `quorumfs provisioner` share. */
#ifndef QFS_CLI_VOLUME_DIRECTORY_H
#define QFS_CLI_VOLUME_DIRECTORY_H

#include "cli/options.h"
#include "daemon/volume/driver.h"

/* Sets the driver's directory and checks the identity. Returns an exit code. */
int volume_directory_parse(const char *command, const struct parsed_line *parsed, struct driver *driver);

#endif
