/* naming.h - relates the results of `mr each` to inputs by their names alone. A result is named after an input if it
 * begins with the input's name without its extension, and no letter or digit follows. The sets are those of
 * name_map.h. Nothing here does I/O. */
#ifndef QFS_MR_EACH_NAMING_H
#define QFS_MR_EACH_NAMING_H

#include "base/base.h"

/* Returns the path without the last extension of its last name. */
struct slice mr__naming_stem(const char *path);

bool mr__naming_is_after(const char *result, const char *input);

void mr__naming_add_input(struct omap *inputs, const char *input);
/* Returns true if the result is named after one of the inputs. */
bool mr__naming_covers(const struct omap *inputs, const char *result);

/* Adds each directory that leads to the name, with its final slash, and the empty name for the top. */
void mr__naming_add_parents(struct omap *directories, const char *name);

#endif
