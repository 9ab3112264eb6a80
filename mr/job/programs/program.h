/* program.h - what runs as map, combine or reduce: a shipped application, one from a shared object, or a command. */
#ifndef QFS_MR_PROGRAM_H
#define QFS_MR_PROGRAM_H

#include "mr/job/counters.h"
#include "mr/job/format.h"
#include "mr/mr.h"
#include "mr/job/sorted.h"

enum program_role { PROGRAM_MAP, PROGRAM_COMBINE, PROGRAM_REDUCE, PROGRAM_EACH };
extern const char *const mr__role_names[4];

struct program {
    const struct mr_app *app;          /* NULL: a command, or only a fold */
    const char *command;               /* NULL: an application */
    enum mr_fold fold;                 /* of a combiner */
    void *shared;                      /* dlopen's */
};

bool mr__program_is_built_in(const char *text);
bool mr__program_is_shared_object(const char *text);

/* The name of a built-in program such as count or join may be that of a user's command. A job therefore
 * stores it with this prefix, so that every worker runs the same program whatever its PATH. */
#define MR_BUILT_IN "builtin:"
#define MR_JOIN_PROGRAM MR_BUILT_IN "join" /* It is neither an application nor a command; see join/task.h. */
#define MR_SUMMARY_PROGRAM MR_BUILT_IN "summary"
/* Returns the path of the program of this name among the --file options `files` or in PATH, or NULL. The caller frees
 * it. */
char *mr__program_find(const char *name, const char *const *files, size_t files_n);
bool mr__program_exists(const char *name, const char *const *files, size_t files_n);
/* Returns the prefixed name of the built-in program that `text` stands for. Returns `text` itself, which may be NULL,
 * if it is no such name, or if PATH or the --file options `files` have a program of that name. */
const char *mr__program_resolve(const char *text, const char *const *files, size_t files_n);
/* `text` may be NULL. */
enum mr_summary mr__program_summary(const char *text);

/* What stands for `text` wherever it is run: a shared object gets its absolute path. free() it. */
char *mr__program_absolute(const char *text);

/* Everything about the task that a program is told. */
struct program_context {
    const char *job, *cwd;
    const char *reducer;               /* of the job; may be NULL */
    const char *files;                 /* reduce: the directory of its named files; may be NULL */
    uint32_t task, attempt;
    const char *path;                  /* map: the name of the input file, and the split */
    const char *local_path;            /* where this machine has that file; NULL: at `path` */
    const char *given_path;            /* the one of these two that the program gets (input_name.h); NULL: `path` */
    bool *opens_input;                 /* to be set if a command tries to open `path`; NULL: it can */
    uint64_t off, len;
    uint32_t file;                     /* map: the position of that file in the task */
    uint32_t name_depth;               /* as in struct input_file */
    uint32_t maps, reduces;            /* tasks of the job */
    uint32_t epoch;                    /* of the coordinator that assigned the attempt */
    const struct format *format;
    struct counters *counters;
    struct skip *skip;                 /* map: records to leave out; NULL: none (skip.h) */
    void (*touch)(void *arg, uint64_t bytes);      /* there is progress */
    uint64_t limit_ns;                 /* a command without progress for so long is killed; 0: not here (stream.h) */
    void (*idle)(void *arg);           /* while a command is waited for; may be NULL */
    void *arg;
};

/* A pair does not record whether its line had a TAB before an empty value. The first function is called when the output
 * has gained such a TAB, and the second when a mapper meets one. */
void mr__warn_of_added_tab(const struct program_context *c);
void mr__warn_of_dropped_tab(const struct program_context *c);

struct split_reader;
struct collect;
/* Runs a map program over a split. 0 or a negative error and `why`. */
int mr__program_map(const struct program *p, const struct program_context *c, struct split_reader *in,
                    struct collect *out, struct buf *why);
/* Runs a combine or reduce program over sorted pairs. */
int mr__program_reduce(const struct program *p, enum program_role role, const struct program_context *c,
                       struct sorted *in, struct sink *out, struct buf *why);

#endif
