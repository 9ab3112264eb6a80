/* names.c - see names.h. */
#include "cli/names.h"

#include <pwd.h>

#include "util/text.h"

void name_print(struct slice name, int width)
{
    struct buf escaped = {0};
    text_escape(&escaped, name, "");
    put_u8(&escaped, '\0');
    printf("%-*s", width, (const char *)escaped.p);
    buf_free(&escaped);
}

struct words name_of_user(uid_t uid)
{
    const struct passwd *user = getpwuid(uid);
    struct words name;
    if (user)
        snprintf(name.text, sizeof name.text, "%s", user->pw_name);
    else
        snprintf(name.text, sizeof name.text, "%u", uid);
    return name;
}
