/* entry_name.c - see entry_name.h. */
#include "fs/entry_name.h"

#include "fs/fs.h"

enum { ASCII_DELETE = 0x7f, SURROGATE_FIRST = 0xd800, SURROGATE_LAST = 0xdfff, CODE_POINT_MAX = 0x10ffff };

/* Returns the length of the UTF-8 sequence of two or more bytes at the start of the text, or 0 if there is none.
 * Replicas must agree on this, so it cannot come from a library. */
static size_t sequence_length(struct slice text)
{
    static const uint32_t least[] = {0, 0, 0x80, 0x800, 0x10000};
    size_t length = 0;
    while (length < 8 && text.p[0] & 0x80U >> length) length++;
    if (length < 2 || length > 4 || length > text.n) return 0;
    uint32_t point = text.p[0] & 0x7fU >> length;
    for (size_t i = 1; i < length; i++) {
        if ((text.p[i] & 0xc0) != 0x80) return 0;
        point = point << 6 | (text.p[i] & 0x3fU);
    }
    bool is_surrogate = point >= SURROGATE_FIRST && point <= SURROGATE_LAST;
    return point < least[length] || point > CODE_POINT_MAX || is_surrogate ? 0 : length;
}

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
        length = name.p[at] < 0x80 ? 1 : sequence_length(slice_sub(name, at, name.n - at));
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
