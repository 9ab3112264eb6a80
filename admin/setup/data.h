/* data.h - checks and prepares the data directory of a machine's node. Nothing here deletes data. Functions that
 * return an exit code have printed the error. */
#ifndef QFS_SETUP_DATA_H
#define QFS_SETUP_DATA_H

#include "admin/client/host/machine.h"

#define DATA_MARKER "meta" /* the file that every data directory has */

bool data_exists(const char *dir);
bool data_is_store(const char *dir);
/* The lost+found directory of a new filesystem does not count. */
bool data_is_empty(const char *dir);
/* Makes a path absolute, resolves the part of it that exists, and refuses characters that the settings cannot hold. */
int data_resolve(const char *command, const char *given, char out[PATH_MAX]);

/* Refuses m->data for a node that is to start empty. */
int data_check_new(const struct machine *m);
/* Refuses m->data unless it holds the data of a stopped node. Applies data_descend() to it. */
int data_check_adopted(struct machine *m);
/* Refuses a new store that holds other files, or the data of a store unless that is `reusable`. */
int data_check_store(const char *path, bool reusable);
/* Refuses to switch a member from m->data to `path` unless its data was moved there, or is lost and can be rebuilt.
 * read_only.h has the rule for data that cannot be moved. */
int data_check_move(const struct machine *m, const char *path);
/* Moves the data of an earlier membership, also in a store, to DIR.oldN, and leaves an empty directory. A mount point
 * cannot be renamed, so it gets the subdirectories data.oldN and data, and `dir` is changed to the latter. */
int data_make_empty(char dir[PATH_MAX]);
/* Renames `path` to the first unused PATH.oldN, without its SSD cache, and says so. Returns 0 or a negative errno. */
int data_rename_aside(const char *path);

/* Gives a store's directory and files to the owner of `model`. */
int data_give_store(const char *path, const char *model);
/* Appends the inner directory to a path that data_make_empty() has divided. */
void data_descend(char dir[PATH_MAX]);

#endif
