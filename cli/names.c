/* names.c - see names.h. */
#include "cli/names.h"

#include <grp.h>
#include <pwd.h>
#include <utf8proc.h>

#include "fs/account.h"
#include "util/text.h"

static int columns_of(struct slice text)
{
    int columns = 0;
    while (text.n) {
        int32_t ch;
        ssize_t n = utf8proc_iterate(text.p, (ssize_t)text.n, &ch);
        check(n > 0);
        columns += utf8proc_charwidth(ch);
        text = slice_after(text, (size_t)n);
    }
    return columns;
}

void name_print(struct slice name, int width)
{
    struct buf escaped = {0};
    text_escape(&escaped, name, "");
    for (int column = columns_of(buf_slice(&escaped)); column < width; column++) put_u8(&escaped, ' ');
    put_u8(&escaped, '\0');
    fputs((const char *)escaped.p, stdout);
    buf_free(&escaped);
}

int name_width(struct slice name)
{
    struct buf escaped = {0};
    text_escape(&escaped, name, "");
    int width = columns_of(buf_slice(&escaped));
    buf_free(&escaped);
    return width;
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

struct slice name_of_account(uint64_t account, struct slice key, struct buf *out)
{
    unsigned kind = fs_account_kind(account);
    const struct group *group = kind == FS_ACCOUNT_GROUP ? getgrgid((gid_t)account) : NULL;
    buf_clear(out);
    if (kind == FS_ACCOUNT_VOLUME) {
        put_u8(out, '/');
        put_bytes(out, key);
    } else if (kind == FS_ACCOUNT_DEFAULT) {
        buf_printf(out, "default");
    } else if (kind == FS_ACCOUNT_USER) {
        buf_printf(out, "%s", name_of_user((uid_t)account).text);
    } else if (group) {
        buf_printf(out, "%s", group->gr_name);
    } else {
        buf_printf(out, "%" PRIu64, fs_account_number(account));
    }
    return buf_slice(out);
}
