/* job.h - a job as everybody who works on it has to know it, and as it is sent to them. */
#ifndef QFS_MR_JOB_H
#define QFS_MR_JOB_H

#include "base/format.h"
#include "mr/job/format.h"
#include "mr/job/programs/program.h"
#include "mr/settings.h"

#define MR_REDUCERS_MAX 65536u

/* The files of --file (shipped.h). */
struct shipped {
    char **paths;                      /* absolute, of the originals */
    uint32_t count;
    uint32_t copy;                     /* 1 + the epoch whose copy tasks use; 0: they use the originals */
};

struct job {
    char *id;                          /* of lower-case letters and digits */
    char *map, *combine, *reduce;      /* programs; combine may be NULL */
    struct buf command;                /* of `mr each`: its words, each with its NUL */
    struct {
        uint64_t recipe, scripts;      /* see fingerprint.h; the recipe is 0 without --update */
        bool deletes;
    } update;
    char *cwd;                         /* where commands run */
    char *attempts;                    /* directory for the outputs of reduce attempts, shared by all */
    uint32_t reducers;                 /* of a map-only job: the tasks that copy the map outputs into parts */
    uint32_t maps;                     /* map tasks, once the job is planned */
    bool force;                        /* see struct mr_extras */
    struct mr_planning planning;
    bool has_umask;                    /* It is the current coordinator's, and is not stored. */
    uint16_t umask;
    uint64_t memory;
    uint64_t task_timeout_ns, beat_ns; /* see worker.c */
    struct format format;
    struct shipped files;
    char *lab;                         /* in the lab's mode (lab.h): the job's name, and */
    uint32_t lab_maps;                 /* how many map tasks it has */
};

/* Applies the memory limit and the timeouts that `o` sets. Returns 0, or -EINVAL and `why`. */
int mr__job_set_limits(struct job *j, const struct mr_options *o, struct buf *why);
char *mr__job_id(void);                                            /* a new one, by chance. free() it */
void mr__job_free(struct job *j);
void mr__job_encode(struct buf *b, const struct job *j);
int mr__job_decode(struct slice in, struct job *out);              /* -EBADMSG */
void mr__job_code(struct codec c, struct job *j);                  /* the same, behind a u32 length */

/* Returns the format in which the job reads --input. It borrows from the job. */
struct format mr__job_input_format(const struct job *j);

/* Returns a hash of the words of `command` and of --set. */
uint64_t mr__job_command_hash(const struct job *j);

/* Returns true if each input file has one map task, whose results are published as they are. Such a job has no reduce
 * task, and its workers keep nothing. */
static inline bool mr__maps_are_final(const struct job *j) { return j->command.n > 0; }

/* The job's directory, as it was called where the job began. free() it. */
static inline char *mr__job_home(const struct job *j)
{
    return str_printf("%.*s", (int)(strlen(j->attempts) - strlen("/attempts")), j->attempts);
}

/* In a map-only job, each part takes a range of consecutive map tasks. */
static inline uint32_t mr__job_part_of_task(const struct job *j, uint32_t no)
{
    return no < j->maps ? (uint32_t)((uint64_t)no * j->reducers / j->maps) : 0;
}

/* Returns the built-in program, other than sum, that gets the mapper's values. */
enum mr_summary mr__job_summary(const struct job *j);
/* Codes the settings beyond those of struct mr_options, after all other fields. Reading fails if one is invalid. */
void mr__extras_code(struct codec c, struct job *j);

#endif
