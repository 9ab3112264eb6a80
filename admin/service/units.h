/* units.h - the systemd units of one service on this machine.
 *
 * The functions run systemctl and wait for it, so they work with any manager that it reaches, and need no library. */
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
void unit_list_join(struct unit_list *list, const struct unit_list *more);
void unit_list_free(struct unit_list *list);
#define SCOPED_UNITS __attribute__((cleanup(unit_list_free))) struct unit_list

/* Tests for a suffix such as ".timer". */
bool unit_is(const char *unit, const char *type);

/* Both return quorumfs-volume@NAME with their suffix. */
struct unit_name {
    char text[512];
};
struct unit_name units_contender(const char *name);
struct unit_name units_target(const char *name);
/* Returns the unit that serves a connection of a socket with Accept=yes, or its template if `instance` is empty. */
struct unit_name units_connection(const char *socket, const char *instance);

/* Returns an id that differs between machines, and between the services of one machine. */
uint64_t service_machine_id(const char *name);

/* Runs `systemctl WORDS -- UNIT...`, and returns whether it has succeeded. The words are separated by spaces. `units`
 * may be NULL. The first function hides the messages of systemctl. */
bool units_try(const char *words, const struct unit_list *units);
bool units_control(const char *words, const struct unit_list *units);
bool unit_control(const char *words, const char *unit);
/* Asks for the stop of a unit, and waits at most a second for the reply. */
void unit_request_stop(const char *unit);

/* Returns some properties, such as "Id,Wants", of all units for units_value(), or NULL. The caller frees it. */
char *units_show(const struct unit_list *units, const char *properties);
struct unit_value {
    char text[16384];
};
/* The value is empty if it is missing, or if `shown` is NULL. */
struct unit_value units_value(const char *shown, size_t unit, const char *property);
struct unit_value unit_value(const char *unit, const char *property);
bool units_have(const char *shown, size_t unit, const char *property, const char *value);
/* Returns the words of some properties, whose names are separated by spaces. */
struct unit_list units_words(const char *shown, size_t unit, const char *properties);

/* Waits until the manager with that runtime directory announces something, or at most `ms`. `*fd` starts as -1. */
enum units_news { UNITS_QUIET, UNITS_CHANGED, UNITS_RELOADED };
enum units_news units_await(int *fd, const char *runtime, int ms);

/* Removes a file, and its directory if that is empty then. */
void units_remove_file(const char *path);

#endif
