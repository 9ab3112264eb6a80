/* names.c - see names.h. */
#include "cli/names.h"

#include <stdlib.h>

#include "admin/client/host/account_name.h"
#include "util/text.h"

void name_print(struct slice name, int width) { name_print_to(stdout, name, width); }

void name_print_to(FILE *out, struct slice name, int width)
{
    struct buf escaped = {0};
    text_escape(&escaped, name, "");
    for (int column = (int)text_columns(buf_slice(&escaped)); column < width; column++) put_u8(&escaped, ' ');
    put_u8(&escaped, '\0');
    fputs((const char *)escaped.p, out);
    buf_free(&escaped);
}

int name_width(struct slice name)
{
    struct buf escaped = {0};
    text_escape(&escaped, name, "");
    int width = (int)text_columns(buf_slice(&escaped));
    buf_free(&escaped);
    return width;
}

struct user_name name_of_user(uid_t uid)
{
    struct user_name name;
    char *whole = account_name(fs_user(uid));
    if (snprintf(name.text, sizeof name.text, "%s", whole) >= (int)sizeof name.text)
        snprintf(name.text, sizeof name.text, "%u", uid);
    free(whole);
    return name;
}

struct slice name_of_account(uint64_t account, struct slice key, struct buf *out)
{
    unsigned kind = fs_account_kind(account);
    buf_clear(out);
    if (kind == FS_ACCOUNT_VOLUME) {
        put_u8(out, '/');
        put_bytes(out, key);
    } else if (kind == FS_ACCOUNT_DEFAULT) {
        buf_printf(out, "default");
    } else {
        char *name = account_name(account);
        buf_printf(out, "%s", name);
        free(name);
    }
    return buf_slice(out);
}
