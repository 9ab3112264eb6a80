/* systemd.h - runs systemctl and journalctl for the package's node. */
#ifndef QFS_SETUP_SYSTEMD_H
#define QFS_SETUP_SYSTEMD_H

#include <stdbool.h>
#include <time.h>

#define SYSTEMD_UNIT "quorumfs.service"

/* `object` may be NULL. Prints its error and returns an exit code. */
int systemd_control(const char *verb, const char *object);
/* Returns true if a property of the unit has one of the values in a list such as "|dead|failed|". */
bool systemd_unit_is(const char *property, const char *values);
/* Copies the node's last messages since a given time to stderr. */
void systemd_print_log(time_t since);

#endif
