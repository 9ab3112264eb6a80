/* child.h - runs other programs for the pods. Each function returns NULL, or a problem that the caller frees. */
#ifndef QFS_DAEMON_POD_CHILD_H
#define QFS_DAEMON_POD_CHILD_H

#include <jansson.h>

#include "util/subprocess.h"

/* Calls subprocess_run(). If the program fails, the problem is its output, on one line. */
char *child_problem(const char *const *argv, struct subprocess_options options);
/* Runs kubectl, and appends the items of the list that it prints. */
char *child_list(const char *const *words, json_t *objects);

/* Logs a problem and frees it, unless it is NULL. The same problem is repeated only after ten minutes. */
void child_report(const char *subject, char *problem);

#endif
