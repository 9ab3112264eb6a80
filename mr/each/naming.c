/* naming.c - see naming.h. */
#include "mr/each/naming.h"

#include <ctype.h>

#include "mr/job/name_map.h"
#include "mr/util.h"

struct slice mr__naming_stem(const char *path)
{
    const char *name = basename(path), *dot = strrchr(name + strspn(name, "."), '.');
    return dot ? slice_of(path, (size_t)(dot - path)) : slice_str(path);
}

static bool ends_word(char c) { return isascii(c) && !isalnum(c); }

bool mr__naming_is_after(const char *result, const char *input)
{
    struct slice stem = mr__naming_stem(input);
    return mr__starts_with(slice_str(result), stem) && ends_word(result[stem.n]);
}

void mr__naming_add_input(struct omap *inputs, const char *input) { mr__name_put(inputs, mr__naming_stem(input), 0); }

bool mr__naming_covers(const struct omap *inputs, const char *result)
{
    for (size_t length = strlen(result); length; length--)
        if (ends_word(result[length]) && mr__name_get(inputs, slice_of(result, length), NULL)) return true;
    return false;
}

void mr__naming_add_parents(struct omap *directories, const char *name)
{
    mr__name_put(directories, slice_of(name, 0), 0);
    for (const char *slash = name; (slash = strchr(slash, '/'));)
        mr__name_put(directories, slice_of(name, (size_t)(++slash - name)), 0);
}
