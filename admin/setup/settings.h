/* settings.h - turns the options of `init` and `join` into a machine's settings. Private to setup.c. Functions that
 * return an exit code have printed the error. */
#ifndef QFS_SETUP_SETTINGS_H
#define QFS_SETUP_SETTINGS_H

#include "admin/client/host/machine.h"
#include "admin/setup/setup.h"

/* One run of `init` or `join`. */
struct setup {
    struct setup_request request;
    struct machine machine;
    bool restart;       /* the node may be running with other settings */
    bool guessed;       /* this run has chosen the node's address itself */
    bool refused;       /* the command has failed before it could use the directories */
    struct buf created; /* the NUL-terminated paths of the directories that this run has made, parents first */
};

int settings_check_syntax(const struct setup_request *request);
/* Chooses and checks the addresses, the data directory and the mount point of a new machine. */
int settings_choose(struct setup *s);
/* Applies the settings of a repeated command that differ from those in force, or refuses them all. */
int settings_correct(struct setup *s);

/* Creates a directory and its parents. */
int settings_make_directory(struct setup *s, const char *path, mode_t mode);
/* Removes those directories again if the command was refused, and frees what `s` holds. */
void settings_finish(struct setup *s);

#endif
