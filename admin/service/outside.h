/* outside.h - finds data of a service that would not move with it.
 *
 * A path is *settled* if it is in a mount point of the service, in a directory of --local, on a shared or scratch
 * filesystem, or where each machine has its own programs, settings, logs, caches, backups and temporary files. Any
 * other file that the service writes counts as its data, and so does any other directory that it names or works in. */
#ifndef QFS_ADMIN_SERVICE_OUTSIDE_H
#define QFS_ADMIN_SERVICE_OUTSIDE_H

#include "admin/service/plan.h"

/* The contender lists the files that the service has written in this file of its runtime directory. */
#define OUTSIDE_RECORD "outside"

/* ---- files ---- */

/* Returns the settled directories. */
struct unit_list outside_settled(const struct service_settings *settings);
bool outside_is_within(const char *path, const struct unit_list *directories);
/* Returns the path of the file or directory to which a link in /proc leads, or NULL if that is settled or has no name
 * here. The caller frees it. */
char *outside_follow(const struct unit_list *settled, int directory, const char *link);
/* Adds a file to `found`, unless that has one of the same directory or is full. */
void outside_note(struct unit_list *found, const char *file);
/* Notes the unsettled files that processes of the units have open for writing. A standard error is a log, and
 * becomes settled. */
void outside_note_open(struct unit_list *found, struct unit_list *settled, const struct unit_list *units);
/* Notes the files of a record that still exist and are unsettled. */
void outside_note_recorded(struct unit_list *found, const struct unit_list *settled, const char *record);

/* ---- `service add` ---- */

/* Returns an unsettled directory, or NULL. The caller frees it. */
enum outside_evidence {
    OUTSIDE_RECORDED, /* The contender has seen a write. */
    OUTSIDE_USED,     /* That, or a process works there or has a file open for writing. */
    OUTSIDE_NAMED,    /* That, or the settings of a unit name it. */
};
char *outside_find(const struct service_plan *p, enum outside_evidence evidence);

/* Both print what would settle the matter, and return an exit code. */
int outside_refuse(const struct service_plan *p, const char *directory);
/* Refuses a symbolic link from a mount point to an unsettled path, such as PostgreSQL's log on a second disk. */
int outside_refuse_links(const struct service_plan *p);

/* Returns whether all programs share this directory, so that it cannot be a mount point. */
bool outside_is_of_system(const char *directory);
/* Returns the path, or where systemd really keeps that directory of a unit with DynamicUser=. The caller frees it. */
char *outside_real_path(const struct service_units *u, const char *path);

#endif
