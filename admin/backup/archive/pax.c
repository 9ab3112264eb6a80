/* pax.c - see pax.h. A record has the form "LENGTH KEY=VALUE\n", and LENGTH counts all of it. */
#include "admin/backup/archive/pax.h"

#include <ctype.h>
#include <stdlib.h>

#include "admin/backup/archive/seal.h"
#include "base/affix.h"

#define XATTR_PREFIX        "SCHILY.xattr."
#define IGNORED_KEY         "comment="
#define LIBARCHIVE_SIZE_MAX (((uint64_t)1 << 60) - 1)

enum { ESCAPE_BYTES = 3 };

struct record {
    struct slice key, value;
    size_t length;
};

static size_t size_of(const struct ustar *header)
{
    char digits[sizeof header->size + 1] = "";
    memcpy(digits, header->size, sizeof header->size);
    return strtoull(digits, NULL, 8);
}

size_t backup__pax_length(const uint8_t *block)
{
    const struct ustar *header = (const struct ustar *)block;
    return header->type == 'x' && memcmp(header->magic, "ustar", strlen("ustar")) == 0 ? size_of(header) : 0;
}

size_t backup__decimal(struct slice text, uint64_t *value)
{
    size_t n = 0;
    for (*value = 0; n < text.n && isdigit(text.p[n]); n++)
        *value = *value > INT64_MAX / 10 ? INT64_MAX : *value * 10 + (uint64_t)(text.p[n] - '0');
    return n;
}

static bool parse_record(struct slice text, struct record *out)
{
    uint64_t length;
    size_t digits = backup__decimal(text, &length);
    if (length > text.n || length < digits + 2 || text.p[digits] != ' ' || text.p[length - 1] != '\n') return false;
    const uint8_t *key = text.p + digits + 1, *end = text.p + length - 1;
    const uint8_t *equals = memchr(key, '=', (size_t)(end - key));
    if (!equals) return false;
    *out = (struct record){slice_of(key, (size_t)(equals - key)), slice_of(equals + 1, (size_t)(end - equals - 1)),
                           length};
    return true;
}

/* Writers escape bytes of the name as %XX. */
static void take_xattr(struct backup__pax *pax, const struct record *record)
{
    SCOPED_BUF name = {0};
    for (size_t at = strlen(XATTR_PREFIX); at < record->key.n;) {
        const uint8_t *p = record->key.p + at;
        bool escaped = at + ESCAPE_BYTES <= record->key.n && p[0] == '%' && isxdigit(p[1]) && isxdigit(p[2]);
        put_u8(&name, escaped ? (uint8_t)strtol((char[]){(char)p[1], (char)p[2], 0}, NULL, 16) : p[0]);
        at += escaped ? ESCAPE_BYTES : 1;
    }
    put_slice32(&pax->xattrs, buf_slice(&name));
    put_slice32(&pax->xattrs, record->value);
}

bool backup__pax_lacks_entries(struct slice list, uint8_t *before)
{
    bool lacks = false;
    for (size_t i = 0; i < list.n; *before = list.p[i++]) lacks |= !*before && list.p[i] == 'N';
    return lacks;
}

static bool has_text(struct slice bytes, const char *text) { return memmem(bytes.p, bytes.n, text, strlen(text)); }

/* A label is "TEXT Volume N". */
static bool labels_later_part(struct slice label)
{
    static const char word[] = " Volume ";
    size_t digits = label.n;
    while (digits && isdigit(label.p[digits - 1])) digits--;
    uint64_t number;
    backup__decimal(slice_after(label, digits), &number);
    return number > 1 && digits >= strlen(word) && memcmp(label.p + digits - strlen(word), word, strlen(word)) == 0;
}

/* A label, a global header or a long name can precede the rest of the file that the previous part has begun. */
bool backup__pax_is_later_part(struct slice start)
{
    while (start.n >= TAR_BLOCK) {
        const struct ustar *header = (const struct ustar *)start.p;
        const struct slice data = slice_sub(start, TAR_BLOCK, min_u64(size_of(header), start.n - TAR_BLOCK));
        if (header->type == 'M' || (header->type == 'g' && has_text(data, " GNU.volume.offset="))) return true;
        if (header->type == 'V' &&
            labels_later_part(slice_of(header->name, strnlen(header->name, sizeof header->name))))
            return true;
        if (header->type != 'V' && header->type != 'g' && header->type != 'L') return false;
        start = slice_after(start, min_u64(start.n, TAR_BLOCK + (data.n + TAR_BLOCK - 1) / TAR_BLOCK * TAR_BLOCK));
    }
    return false;
}

/* Returns true if libarchive must not see the record. */
static bool take_record(struct backup__pax *pax, const struct record *record, bool has_xattrs)
{
    bool access = slice_eq(record->key, slice_str("SCHILY.acl.access"));
    if (slice_extends(record->key, XATTR_PREFIX)) {
        take_xattr(pax, record);
    } else if (access || slice_eq(record->key, slice_str("SCHILY.acl.default"))) {
        struct buf *text = access ? &pax->access_acl : &pax->default_acl;
        buf_clear(text);
        put_bytes(text, record->value);
    } else if (slice_eq(record->key, slice_str("SCHILY.devmajor"))) {
        backup__decimal(record->value, &pax->major);
    } else if (slice_eq(record->key, slice_str("SCHILY.devminor"))) {
        backup__decimal(record->value, &pax->minor);
    } else if (slice_eq(record->key, slice_str("GNU.dumpdir"))) {
        pax->lacks_entries = backup__pax_lacks_entries(record->value, &(uint8_t){0});
    } else {
        return has_xattrs && slice_extends(record->key, "LIBARCHIVE.xattr."); /* bsdtar writes each attribute twice. */
    }
    return true;
}

/* libarchive needs no correct size to read the data of a sparse file. */
static void take_size(struct backup__pax *pax, const struct record *record, uint8_t *value)
{
    uint64_t size;
    if (!slice_eq(record->key, slice_str("GNU.sparse.realsize")) &&
        !slice_eq(record->key, slice_str("GNU.sparse.size")))
        return;
    if (backup__decimal(record->value, &size) != record->value.n || size <= LIBARCHIVE_SIZE_MAX) return;
    pax->size = size;
    memset(value, '0', record->value.n - 1);
    value[record->value.n - 1] = '1';
}

static void hide_record(uint8_t *records, const struct record *record)
{
    uint8_t *key = records + (record->key.p - records);
    memset(key, ' ', record->key.n + 1 + record->value.n);
    memcpy(key, IGNORED_KEY, sizeof IGNORED_KEY - 1);
}

void backup__pax_hide_cut_name(uint8_t *records, size_t length)
{
    struct record record;
    bool binary = false, has_path = false;
    for (size_t at = 0; at < length && parse_record(slice_of(records + at, length - at), &record);
         at += record.length) {
        binary |= slice_eq(record.key, slice_str("hdrcharset"));
        has_path |= slice_eq(record.key, slice_str("path"));
        if (binary && has_path && slice_eq(record.key, slice_str("GNU.sparse.name"))) hide_record(records, &record);
    }
}

bool backup__pax_take(struct backup__pax *pax, uint8_t *records, size_t length)
{
    struct record record;
    bool has_xattrs = false;
    for (size_t at = 0; at < length; at += record.length) {
        if (!parse_record(slice_of(records + at, length - at), &record)) return false;
        has_xattrs |= slice_extends(record.key, XATTR_PREFIX);
    }
    for (size_t at = 0; at < length && parse_record(slice_of(records + at, length - at), &record);
         at += record.length) {
        uint8_t *key = records + (record.key.p - records);
        take_size(pax, &record, key + record.key.n + 1);
        if (take_record(pax, &record, has_xattrs)) hide_record(records, &record);
    }
    return true;
}

void backup__pax_clear(struct backup__pax *pax)
{
    buf_clear(&pax->xattrs);
    buf_clear(&pax->access_acl);
    buf_clear(&pax->default_acl);
    pax->size = pax->major = pax->minor = 0;
    pax->lacks_entries = false;
}

void backup__pax_free(struct backup__pax *pax)
{
    buf_free(&pax->xattrs);
    buf_free(&pax->access_acl);
    buf_free(&pax->default_acl);
}
