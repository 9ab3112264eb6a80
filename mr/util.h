/* util.h - what several files of mr/ need of strings, files and directories. */
#ifndef QFS_MR_UTIL_H
#define QFS_MR_UTIL_H

#include <sys/types.h>

#include "base/codec.h"
#include "base/base.h"
#include "base/format.h"
#include "base/scoped.h"
#include "mr/text.h"
#include "util/file.h"

char *mr__str(struct slice s);                                   /* a copy with a NUL behind it; free() it */
__attribute__((format(printf, 1, 2))) void mr__say(const char *format, ...);   /* "quorumfs mr: ...\n" to stderr */
/* Appends a message to `why`, and yields -EINVAL. */
#define mr__refuse(why, ...) (buf_printf(why, __VA_ARGS__), -EINVAL)

/* Makes a vector that ends in NULL from strings that each end in a NUL. One free() releases it. */
char **mr__string_vector(struct slice strings);

/* A u32 length and a string without NUL bytes. Reading yields NULL if it is empty or invalid. The caller frees it. */
void mr__code_text(struct codec c, char **text);
void mr__code_path(struct codec c, char **path); /* the same, but reading fails if it is empty */
/* Returns the offset of the first `byte`, or s.n if there is none. */
static inline size_t mr__find(struct slice s, uint8_t byte)
{
    const uint8_t *at = s.n ? memchr(s.p, byte, s.n) : NULL;
    return at ? (size_t)(at - s.p) : s.n;
}
/* Returns n * times / over, without an overflow in the product. */
static inline uint64_t mr__scale(uint64_t n, uint64_t times, uint64_t over)
{
    return (uint64_t)((unsigned __int128)n * times / over);
}
/* Returns it absolute and without a slash at its end. The caller frees it. */
char *mr__output_path(const char *output);

/* Returns how often `byte` occurs. */
size_t mr__count(struct slice s, uint8_t byte);
static inline bool mr__starts_with(struct slice s, struct slice prefix)
{
    return s.n >= prefix.n && slice_eq(slice_of(s.p, prefix.n), prefix);
}
/* Returns the path up to and including its last slash. */
static inline struct slice mr__parent(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slice_of(path, slash ? (size_t)(slash + 1 - path) : 0);
}
void mr__json_str(struct buf *b, struct slice s);     /* with the quotes; bytes that are no UTF-8 become "?" */
/* Appends a member to an open object. A value that is not UTF-8 also appears, exactly, in a member NAME_base64. */
void mr__json_name(struct buf *b, const char *name, const char *value);
void mr__json_base64(struct buf *b, struct slice s); /* with the quotes */
static inline bool mr__is_utf8(struct slice s) { return text_valid_prefix(s) == s.n; }
bool mr__number(struct slice s, int64_t *out);                   /* the whole of s is a decimal number that fits */
#define MR_DECIMAL_MAX 20u                                       /* "-9223372036854775808" */
struct slice mr__decimal(char space[MR_DECIMAL_MAX], int64_t n); /* what mr__number() reads; it lies in `space` */

/* Like file_remove_tree(), but a tree that has a volume or mount point (boundary.h) is left whole, with a warning. */
int mr__rmtree(const char *path);
void mr__remove_in(const char *dir, const char *name);           /* a file or a whole directory */
/* dir/name with these bytes: the whole old file or the whole new one, whenever somebody looks. */
int mr__write_file(const char *dir, const char *name, struct slice text);
/* The same where nobody looks yet, in fewer steps; it stays after a power cut. */
int mr__write_new(const char *dir, const char *name, struct slice text);
/* The same for several files. It writes all before it syncs the first, so that one commit serves them all. */
struct mr_new_file {
    const char *name; /* NULL: it is left out */
    struct slice text;
};
int mr__write_all_new(const char *dir, const struct mr_new_file *files, size_t count);
uint64_t mr__now(void);                                          /* monotonic nanoseconds */

#endif
