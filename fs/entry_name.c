/* entry_name.c - see entry_name.h. */
#include "fs/entry_name.h"

#include "base/utf8.h"
#include "fs/fs.h"

enum { ASCII_DELETE = 0x7f };

static const char *name_fault(struct slice name)
{
    const size_t reserved = strlen(FS_ENTRY_RESERVED);
    if (name.n == 0) return "the key has an empty component";
    if (name.n > FS_NAME_MAX) return "the key has a component of more than 255 bytes";
    if (slice_eq(name, slice_str(".")) || slice_eq(name, slice_str(".."))) return "the key has a component . or ..";
    if (name.n >= reserved && memcmp(name.p, FS_ENTRY_RESERVED, reserved) == 0)
        return "the key has a component that starts with " FS_ENTRY_RESERVED;
    for (size_t at = 0, length; at < name.n; at += length) {
        if (name.p[at] < ' ' || name.p[at] == ASCII_DELETE) return "the key has a control character";
        length = name.p[at] < 0x80 ? 1 : utf8_length(slice_sub(name, at, name.n - at));
        if (length == 0) return "the key is not valid UTF-8";
    }
    return NULL;
}

bool fs_entry_name_valid(struct slice name) { return !name_fault(name); }

const char *fs_entry_key_fault(struct slice key)
{
    if (key.n == 0) return "the key is empty";
    if (key.n > FS_ENTRY_KEY_MAX) return "the key has more than 3072 bytes";
    for (size_t start = 0, end; start < key.n; start = end + 1) {
        const uint8_t *slash = memchr(key.p + start, '/', key.n - start);
        end = slash ? (size_t)(slash - key.p) : key.n;
        const char *fault = name_fault(slice_sub(key, start, end - start));
        if (fault) return fault;
    }
    return NULL;
}

static bool ends_with(struct slice text, const char *end)
{
    size_t length = strlen(end);
    return text.n >= length && memcmp(text.p + text.n - length, end, length) == 0;
}

bool fs_entry_key_of(struct slice path, struct slice *key)
{
    *key = path;
    if (ends_with(path, "/" FS_ENTRY_VALUE)) key->n -= strlen("/" FS_ENTRY_VALUE);
    if (ends_with(path, "/" FS_ENTRY_FOLDER)) key->n -= strlen(FS_ENTRY_FOLDER);
    return !fs_entry_key_fault(*key);
}
