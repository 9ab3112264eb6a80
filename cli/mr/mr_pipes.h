/* mr_pipes.h - --input - and --output -. A job reads and writes files, so both become names in a temporary directory.
 */
#ifndef QFS_CLI_MR_PIPES_H
#define QFS_CLI_MR_PIPES_H

#include <sys/types.h>

#include "mr/settings.h"

/* A zeroed one has no pipe. */
struct mr_pipes {
    char *directory, *input, *output;
    const char **inputs;
    int result;   /* the real stdout, while stderr takes its place; 0: it has not */
    int lifeline; /* The janitor removes the directory when this is closed. */
    pid_t janitor;
};

/* Records that the caller has closed a standard descriptor, for which /dev/null now stands in. */
void mr_pipes_note_closed(int fd);
/* Reads stdin to its end, and changes the options of the `n` jobs. `is_shared` says that other machines need the
 * files. Returns 0 or an exit code. */
int mr_pipes_open(struct mr_pipes *p, struct mr_options *o, struct mr_settings *s, size_t n, bool is_shared);
/* Prints the result if `code` is 0, removes the directory, and returns the exit code. */
int mr_pipes_close(struct mr_pipes *p, int code);

#endif
