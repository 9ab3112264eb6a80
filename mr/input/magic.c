/* magic.c - see magic.h. Each signature is long enough, or binary enough, that ordinary text does not match it. */
#include "mr/input/magic.h"

#include <fnmatch.h>
#include <strings.h>

#include "mr/util.h"

#define BYTES(text)    text, sizeof(text) - 1
#define TAR_MAGIC_AT   257U
#define BZIP2_BLOCK_AT 4U
#define SIGNED_BYTES   16U /* binary data follows a signature of letters within this many bytes */

static const struct signature {
    size_t offset;
    const char *bytes;
    size_t length;
    struct file_type type;
} signatures[] = {
    {0, BYTES("\x1f\x8b"), {"gzip data", PACKING_GZIP}},
    {0, BYTES("\x28\xb5\x2f\xfd"), {"zstd data", PACKING_ZSTD}},
    {1, BYTES("\x2a\x4d\x18"), {"zstd data", PACKING_ZSTD}}, /* a skippable frame, as pzstd writes */
    {0, BYTES("\3757zXZ\0"), {"xz data", PACKING_XZ}},
    {BZIP2_BLOCK_AT, BYTES("1AY&SY"), {"bzip2 data", PACKING_BZIP2}},
    {BZIP2_BLOCK_AT, BYTES("\x17\x72\x45\x38\x50\x90"), {"bzip2 data", PACKING_BZIP2}}, /* an empty stream */
    {TAR_MAGIC_AT, BYTES("ustar\0"), {"a tar archive", PACKING_NONE}},
    {TAR_MAGIC_AT, BYTES("ustar  \0"), {"a tar archive", PACKING_NONE}},
    {0, BYTES("PK\3\4"), {"a zip archive (or an xlsx, docx or ods document)", PACKING_NONE}},
    {0, BYTES("PK\5\6"), {"a zip archive", PACKING_NONE}},
    {0, BYTES("PK\7\10"), {"a zip archive", PACKING_NONE}},
    {0, BYTES("7z\xbc\xaf\x27\x1c"), {"a 7z archive", PACKING_NONE}},
    {0, BYTES("Rar!\x1a\x07"), {"a rar archive", PACKING_NONE}},
    {0, BYTES("!<arch>\n"), {"an ar archive", PACKING_NONE}},
    {0, BYTES("MSCF\0\0\0\0"), {"a cab archive", PACKING_NONE}},
    {0, BYTES("\x04\x22\x4d\x18"), {"lz4 data", PACKING_NONE}},
    {0, BYTES("\x02\x21\x4c\x18"), {"lz4 data", PACKING_NONE}},
    {0, BYTES("LZIP\1"), {"lzip data", PACKING_NONE}},
    {0, BYTES("\x89LZO\0"), {"lzop data", PACKING_NONE}},
    {0, BYTES("\x5d\0\0"), {"lzma data", PACKING_NONE}},
    {0, BYTES("\x1f\x9d"), {"compress (.Z) data", PACKING_NONE}},
    {0, BYTES("\xff\6\0\0sNaPpY"), {"snappy data", PACKING_NONE}},
    {0, BYTES("PAR1\x15"), {"a Parquet file", PACKING_NONE}},
    {0, BYTES("SEQ\6"), {"a Hadoop sequence file", PACKING_NONE}},
    {0, BYTES("\xd0\xcf\x11\xe0\xa1\xb1"), {"an xls or doc document", PACKING_NONE}},
};

struct file_type mr__file_type(struct slice head)
{
    for (size_t i = 0; i < sizeof signatures / sizeof *signatures; i++) {
        const struct signature *s = &signatures[i];
        if (head.n < s->offset || !mr__starts_with(slice_after(head, s->offset), slice_of(s->bytes, s->length)))
            continue;
        if (s->type.packing != PACKING_BZIP2 || mr__starts_with(head, slice_str("BZh"))) return s->type;
    }
    /* A cpio header is all digits; only the NUL after the first member's name tells it from text. */
    bool cpio = mr__starts_with(head, slice_str("07070")) && mr__find(head, 0) < mr__find(head, '\n');
    return (struct file_type){cpio ? "a cpio archive" : NULL, PACKING_NONE};
}

static bool has_suffix(const char *path, const char *suffix)
{
    const char *dot = strrchr(path, '.');
    return dot && strcasecmp(dot, suffix) == 0;
}

bool mr__is_named_deflate(const char *path) { return has_suffix(path, ".deflate"); }

static bool has_control_bytes(struct slice head)
{
    for (size_t i = 0; i < head.n; i++)
        if (head.p[i] < ' ' && (head.p[i] == 0 || !strchr("\t\n\v\f\r\033", head.p[i]))) return true;
    return false;
}

/* The two bytes of a zlib header also occur in text, so the rest must decompress. */
static bool inflates(struct slice head)
{
    if (head.n < 2 || head.p[0] != 'x' || (head.p[0] << 8 | head.p[1]) % 31) return false;
    struct unpack *codec = unpack_new(PACKING_ZLIB, 0);
    SCOPED_BUF out = {0}, why = {0};
    bool whole = head.n < MR_MAGIC_BYTES, binary = has_control_bytes(head);
    bool valid = unpack_next(codec, &head, &out, MIB, &why) == 0 && (whole ? unpack_end(codec, &why) == 0 : binary);
    unpack_free(codec);
    return valid;
}

struct file_type mr__hadoop_type(const char *path, struct slice head)
{
    static const struct {
        const char *suffix, *start, *name;
    } refused[] = {{".snappy", "\x82SNAPPY", "snappy data"}, {".lz4", "LZ4Block", "lz4 data"},
                   {".orc", "ORC", "an ORC file"},           {".avro", "Obj\1", "an Avro file"},
                   {".lzo_deflate", "\x89LZO", "lzo data"},  {".parquet", "PAR1", "a Parquet file"}};
    bool binary = has_control_bytes(head) && !mr__starts_with(head, slice_str("\xff\xfe")) &&
                  !mr__starts_with(head, slice_str("\xfe\xff"));
    if (inflates(head) || (binary && mr__is_named_deflate(path))) return (struct file_type){"zlib data", PACKING_ZLIB};
    for (size_t i = 0; binary && i < sizeof refused / sizeof *refused; i++) {
        struct slice start = slice_str(refused[i].start);
        bool signed_as =
            mr__starts_with(head, start) && has_control_bytes(slice_of(head.p, min_u64(head.n, SIGNED_BYTES)));
        if (signed_as || has_suffix(path, refused[i].suffix)) return (struct file_type){refused[i].name, PACKING_NONE};
    }
    return (struct file_type){NULL, PACKING_NONE};
}

bool mr__is_named_csv(const char *path)
{
    return fnmatch("*.csv?(.gz|.zst|.bz2|.xz)", path, FNM_CASEFOLD | FNM_EXTMATCH) == 0;
}
