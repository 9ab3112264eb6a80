/* split.h - from the user's input arguments to the splits that map tasks read, and reading one. */
#ifndef QFS_MR_SPLIT_H
#define QFS_MR_SPLIT_H

#include <sys/stat.h>

#include "base/base.h"
#include "mr/job/format.h"
#include "mr/settings.h"

#define MR_RECORD_MAX (256u * MIB)     /* the longest line, and the largest file where files are taken whole */

struct input_file {
    char *path;                        /* absolute */
    uint64_t size;
    int64_t mtime_ns;
    uint32_t name_depth;               /* directories that belong to its document name; see mr__name_documents() */
    char *name;                        /* its path where the job began; NULL: the same as `path` */
    uint64_t stamp;                    /* mr__input_stamp() when the job was planned; 0: not known */
    uint64_t stream_bytes;             /* lengths.h: the estimated length of a file that is not seekable; 0: none */
    uint64_t unpack_ns;                /* lengths.h: the estimated time to read that stream; not stored */
    uint64_t mark, unfinished_bytes;   /* growing.h; the mark is 0 without --growing, and `size` excludes those bytes */
    bool is_uncut;                     /* It is larger than a split, but is one task. This is not stored. */
};

static inline bool mr__input_may_grow(const struct format *f) { return f->input != MR_IN_FILES && f->input != MR_IN_PAIRS; }

static inline const char *mr__input_name(const struct input_file *f) { return f->name ? f->name : f->path; }

/* Returns true if the error of reading an input concerns only that file. -EINVAL stands for a special file. */
static inline bool mr__is_fault_of_input(int err)
{
    return err == -ENOENT || err == -ELOOP || err == -ENOTDIR || err == -EACCES || err == -EINVAL;
}

/* A line belongs to the split in which its first byte lies; so the splits of a file are any cut of its bytes. Records of
 * a fixed size are cut between them. Compressed files, files taken whole and files of pairs are one split.
 *
 * --split-size auto also divides pairs, and files with `stream_bytes`. The splits of the latter still cut the file's
 * bytes, but each stands for the same share of `stream_bytes`, and the last one reaches to the real end of the stream. */
struct split {
    uint32_t file;
    uint64_t off, len;
    uint32_t more;                     /* the task also reads this many of the following files, each whole */
};

#define MR_TASK_FILES_MAX 1024u

struct mr_earlier;

/* What an update has found out about its input and its output. */
struct plan_update {
    struct buf origins;                /* origin.h: a slice32 for each file */
    struct buf inherited;              /* the results of an earlier plain job that --delete removes, each with a NUL */
    uint64_t deletions_left;           /* of --max-delete */
    uint64_t spared_n;                 /* results that stay because of it */
    uint64_t foreign_n;                /* absent inputs that came from another --input */
    struct buf removals;               /* the results that --delete will remove, each with a NUL; not stored */
    struct buf obsolete;               /* manifest.h: the same files as `inherited`; not stored */
};

/* Counts these results against --max-delete. Returns false if they must stay. */
static inline bool mr__plan_may_delete(struct plan_update *u, uint64_t files)
{
    bool may = files <= u->deletions_left;
    if (may)
        u->deletions_left -= files;
    else
        u->spared_n += files;
    return may;
}

struct plan {
    struct input_file *files;
    size_t files_n;
    struct split *splits;
    size_t splits_n;
    uint64_t bytes;
    struct buf warnings;               /* warning.h */
    uint64_t excluded_n;               /* files that the selection left out */
    struct buf excluded;               /* their extensions, as text */
    uint64_t unreadable_n;             /* files that `mr run --skip-bad` left out, each as one bad record */
    struct buf unreadable;             /* their lines of _skipped */
    uint64_t unchanged_n;              /* files for which an update needs no task */
    struct buf deleted;                /* the names of its deleted inputs, each with a NUL */
    char *empty_input;                 /* an input that gave no file, as if its disk were not mounted; may be NULL */
    struct buf roots;                  /* the directories to which names are relative, each with a NUL; not stored */
    struct buf empty_roots;            /* likewise, those of the inputs that gave no file */
    struct buf passed;                 /* likewise, the relative names of what `mr each` has not selected */
    bool has_empty_list;               /* --files-from names no file; not stored */
    struct plan_update update;
};

/* Files as they are, globs in byte order, directories with all below them in byte order (both without names that begin
 * with "." or "_"); a file that is reached twice, by whatever path, counts once. A job's records (_SUCCESS ...) are
 * left out where something else of their directory is named with them: a shell's pattern did it. Empty files have a
 * split only where files are taken whole. 0, or a negative error and `why`. */
int mr__plan(const char *const *inputs, size_t n, uint64_t split_bytes, const struct format *f, struct plan *out,
             struct buf *why);
/* Makes the splits smaller than the given size, so that each worker gets the same number of them. */
struct plan_fit {
    uint32_t workers;                  /* 0: the size is used as it is */
    uint32_t rounds;                   /* the least number of tasks for each worker */
    uint64_t least;                    /* the smallest split size */
    uint32_t stream_tasks;             /* the most tasks for a file that is not seekable; 0: it is not even measured */
    uint32_t large_stream_tasks;       /* a lower limit unless that file is small; 0: none */
};
struct plan_options {
    struct plan_fit fit;
    bool growing;
    const char *output;                /* directories and patterns leave out this directory; may be NULL */
    void (*progress)(void *arg, size_t files, uint64_t scanned_bytes);     /* called often; may be NULL */
    void *arg;
    struct mr_selection selection;
    bool grows_splits; /* Large splits fold more rows of each key, so they may exceed the given size. */
    bool names_results; /* Each file gives a result of its own, which has its name. */
    bool is_update;
    bool has_own_mapper; /* The user's program may read the header and the quotes of a .csv file itself. */
    uint64_t *guessed_step; /* If it is set, CSV files may be cut by guess.h, and it then receives the split size. */
    void (*find_earlier)(const void *job, const char *directory, struct mr_earlier *e); /* earlier.h; may be NULL */
    const void *job;
    bool is_other_table; /* The files are those of --with, so no option can leave one out. */
};
int mr__plan_with(const char *const *inputs, size_t n, uint64_t split_bytes, const struct format *f,
                  const struct plan_options *o, struct plan *out, struct buf *why);
/* Explains that the results in `output` stay, because `input` gave no file. It is NULL if all inputs are meant. */
void mr__plan_explain_lack(const struct plan *p, const char *input, const char *output, struct buf *why);
/* Returns true if `root` is in such a list of a plan. */
bool mr__plan_has_root(const struct buf *roots, const char *root);
void mr__plan_free(struct plan *p);
int64_t mr__mtime(const struct stat *st);      /* nanoseconds */

/* Reads a split as chunks of whole records (the last line of a file may lack its LF). */
struct split_reader;
/* A file that has changed since the job was planned is an error. `f` is borrowed. */
int mr__split_open(const struct input_file *file, uint64_t off, uint64_t len,
                   const struct format *f, struct split_reader **out, struct buf *why);
/* A file that stays open behind a split, for another one of it: in a mount, opening costs more than a short split. */
struct split_file {
    char *path;
    int fd;                      /* -1: none */
    struct split_reader *stream; /* in place of both: the reader of a share, which can go on to a later one */
};
/* The same over kept->fd, if it is that file and unchanged; its file is kept when it is closed. */
int mr__split_reopen(struct split_file *kept, const struct input_file *file, uint64_t off,
                     uint64_t len, const struct format *f, struct split_reader **out, struct buf *why);
void mr__split_forget(struct split_file *kept); /* closes what is kept */
/* 1 with a chunk that lives until the next call, and where in the file (or in what comes out of a compressed one) it
 * begins; 0 at the end; or an error, also there if the file has changed meanwhile. */
int mr__split_next(struct split_reader *r, struct slice *chunk, uint64_t *off, struct buf *why);
/* Fails with -EBADMSG if a CSV record that has been read reaches into the next split, which was then cut wrongly. */
int mr__split_check_end(const struct split_reader *r, struct buf *why);
/* Reads past what precedes the split in a file that is not seekable, and calls `touch` meanwhile unless it is NULL.
 * mr__split_next() does this if the caller has not. Returns 0, or an error and `why`. */
int mr__split_reach(struct split_reader *r, void (*touch)(void *arg, uint64_t bytes), void *arg, struct buf *why);
/* Reads an uncompressed file to its end. Returns where an incomplete last record starts, or else the file's size. */
uint64_t mr__split_complete_bytes(struct split_reader *r);
/* Moves forward to `offset`, where a record starts or the last one ends. Returns 0, or an error and `why`. */
int mr__split_advance(struct split_reader *r, uint64_t offset, struct buf *why);
/* Gives no more, once so many bytes were given: for a sample. Whole files stay whole. */
void mr__split_limit(struct split_reader *r, uint64_t bytes);
/* Bytes of the file that the last chunk stands for; of a compressed file: that were read for it. After the
 * end of the split, it returns those that no chunk has stood for. */
uint64_t mr__split_taken(const struct split_reader *r);
/* Returns true if the file can be read from any offset, and so can have several splits. */
bool mr__split_seekable(const struct split_reader *r);
bool mr__split_is_compressed(const struct split_reader *r);
/* Returns true if chunks are text, which needs mr__format_clean() before a program sees its line ends. */
bool mr__split_is_text(const struct split_reader *r);
/* Returns the job's format with the separator of this file (job/layout.h). It lives as long as the reader. */
const struct format *mr__split_format(const struct split_reader *r);
/* Returns false if each line of the last chunk is known to be one row. */
bool mr__split_may_quote_lines(const struct split_reader *r);
/* Returns true if only white space follows the last chunk in the file. */
bool mr__split_ends_file(const struct split_reader *r);
/* Returns false if mr__has_broken_quote() is false for every record of the last chunk. */
bool mr__split_may_have_broken_quote(const struct split_reader *r);
/* Returns how the file's header was found. It is zeroed if the job names no columns. */
const struct layout *mr__split_layout(const struct split_reader *r);
/* Returns the file. Its path lives as long as the reader. */
struct input_file mr__split_file(const struct split_reader *r);
/* With --header, returns the header of the file. Neither it nor the lines above it are part of a chunk. */
struct slice mr__split_header(const struct split_reader *r);
/* The same without its line end. Returns false if there is none. */
bool mr__split_header_text(const struct split_reader *r, struct slice *text);
/* In the first split of a file, returns where the header starts. */
uint64_t mr__split_header_offset(const struct split_reader *r);
/* Describes the position of a record for a message: "PATH, line N", or "PATH, byte N" if that is cheaper by far. */
void mr__split_locate(const struct split_reader *r, const char *name, uint64_t offset, struct buf *out);
/* The same for a file that is not open. If it finds the line, it appends the start of its text to `row`. */
void mr__input_locate(const struct input_file *file, const struct format *f, uint64_t offset, struct buf *out,
                      struct buf *row);
/* Returns the warnings (warning.h) about what has been read so far. */
struct slice mr__split_warnings(const struct split_reader *r);
void mr__split_close(struct split_reader *r);

#endif
