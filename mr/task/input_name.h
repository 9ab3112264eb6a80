/* input_name.h - the path that a user's mapper is given for its input file.
 *
 * A mapper may print that path, which must then be the same on every worker, or it may open it. Both work wherever the
 * coordinator's name for the file is valid. On a machine with another mount point, a command gets the name until it is
 * seen to open it. A shared object gets this machine's path, because its attempts to open a file cannot be seen. */
#ifndef QFS_MR_TASK_INPUT_NAME_H
#define QFS_MR_TASK_INPUT_NAME_H

#include "mr/job/programs/program.h"
#include "mr/plan/split.h"
#include "mr/shuffle/collect.h"

/* Sets the paths in `c` for the file `f`. `*opens_input` says whether a command is known to open its input by name, and
 * is set when the mapper shows that it does. */
void mr__input_name_choose(struct program_context *c, const struct program *mapper, const struct input_file *f,
                           bool *opens_input);

static inline bool mr__input_name_is_local(const struct program_context *c)
{
    return c->given_path && c->given_path != c->path;
}

/* Fails `out` if the text that such a mapper emits contains the directory that only this machine uses. */
void mr__input_name_check(const struct program_context *c, struct slice text, struct collect *out);

#endif
