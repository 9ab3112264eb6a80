/* units.h - the systemd units of one service on this machine.
 *
 * The functions run systemctl and wait for it, so they work with any manager that it reaches, and need no library. Only
 * freezing bypasses systemd, because it must work while systemd hangs on a mount. */
#ifndef QFS_ADMIN_SERVICE_UNITS_H
#define QFS_ADMIN_SERVICE_UNITS_H

#include "base/base.h"

/* A zeroed struct is an empty list. It has no name twice. */
struct unit_list {
    char **v;
    size_t n;
};
void unit_list_add(struct unit_list *list, const char *name);
bool unit_list_has(const struct unit_list *list, const char *name);
/* Adds the words of a property such as Wants, which systemctl may have quoted. */
void unit_list_parse(struct unit_list *list, const char *words);
void unit_list_free(struct unit_list *list);

/* Both return quorumfs-volume@NAME with their suffix. */
struct unit_name {
    char text[512];
};
struct unit_name units_contender(const char *name);
struct unit_name units_target(const char *name);

/* Returns an id that differs between machines, and between the services of one machine. */
uint64_t service_machine_id(const char *name);

/* Runs `systemctl WORDS -- UNIT...`, and returns whether it has succeeded. The words are separated by spaces. `units`
 * may be NULL. The first function hides the messages of systemctl. */
bool units_try(const char *words, const struct unit_list *units);
bool units_control(const char *words, const struct unit_list *units);
bool unit_control(const char *words, const char *unit);

/* Returns some properties, such as "Id,Wants", of all units for units_value(), or NULL. The caller frees it. */
char *units_show(const struct unit_list *units, const char *properties);
struct unit_value {
    char text[16384];
};
/* The value is empty if it is missing, or if `shown` is NULL. */
struct unit_value units_value(const char *shown, size_t unit, const char *property);
struct unit_value unit_value(const char *unit, const char *property);

/* Adds the units that the target of a service wants. Returns false if systemd does not reply. */
bool units_add_tied(struct unit_list *units, const char *name);
/* Adds all units that are part of those in the list, also indirectly. Returns false if systemd does not reply. */
bool units_add_parts(struct unit_list *units);

/* Gives each unit that lacks one a drop-in below `directory`, with which it can run only while the target does. Returns
 * how many it has written, or a negative errno. */
int units_bind(const struct unit_list *units, const char *name, const char *directory);
/* Returns the path of that drop-in, for the caller to free. */
char *units_binding(const char *unit, const char *name, const char *directory);

/* Returns the control group of the manager that runs this process, for the caller to free. It is NULL if the kernel
 * cannot freeze groups there. */
char *units_find_groups(void);
/* Freezes or thaws the processes of the units. A waiting call on a mount continues afterwards. */
void units_freeze(const char *groups, const struct unit_list *units, bool frozen);

#endif
