/* settings.h (public) - the options of jobs that mr.h does not have. The structures of mr.h have a fixed layout, while
 * this header is not installed and may change in any release. */
#ifndef QFS_MR_SETTINGS_H
#define QFS_MR_SETTINGS_H

#include "mr/mr.h"

#define MR_SLOTS_MAX 1000U

#define MR_HOST_NAMES_MAX 6U

struct mr_host {
    char *names[MR_HOST_NAMES_MAX]; /* as ssh takes them; the next is tried if a login fails, until one is NULL */
    uint32_t slots;                 /* 0: one for each CPU */
};

/* Returns true if `name` is localhost, this machine's name or one of its IPv4 addresses. */
bool mr_names_this_machine(const char *name);

/* A range of TCP ports, including both ends. A zeroed one selects the default. */
struct mr_ports {
    uint16_t first, last;
};

/* Parses FIRST-LAST. Returns false if the text is not such a range. */
bool mr_ports_parse(const char *text, struct mr_ports *out);

/* Chooses among the input files. A zeroed one takes them all. */
struct mr_selection {
    const char *const *includes, *const *excludes;
    size_t includes_n, excludes_n;
    const char *files_from; /* "-" is stdin */
};

static inline bool mr_selects(const struct mr_selection *s) { return s->includes_n || s->excludes_n || s->files_from; }

enum mr_join_kind { MR_JOIN_NONE, MR_JOIN_INNER, MR_JOIN_LEFT, MR_JOIN_ANTI };

/* The options of --app join. */
struct mr_join_settings {
    const char *const *with, *const *on;
    size_t with_n, on_n;
    uint32_t kind; /* enum mr_join_kind; 0: inner */
};

/* How a job reads the cells of a table, and what it asks of them (job/query.h). */
struct mr_query_settings {
    char *by, *compute, *missing; /* lists with commas */
    const char **where;
    size_t where_n;
    struct mr_types_text {
        char *p; /* each --type with a NUL */
        size_t n;
    } types;
    bool inherits_types; /* An earlier job of its chain may add to them. */
    bool fills_rows;
    char comment, csv_escape;
    uint64_t limit;
    char decimal_mark;
    bool blanks; /* --field-separator blanks; the separator of the options is then a space */
};

/* How the input is divided among the tasks. */
struct mr_planning {
    bool fits_splits, fits_reducers; /* --split-size auto and --reducers auto */
    bool growing;
    bool selects;          /* The plan depends on a struct mr_selection, which is not stored. */
    uint32_t workers;      /* for which the job is planned; 0 until they are counted */
    uint64_t guessed_step; /* the split size if cuts in CSV files are guesses (plan/guess.h), or 0 */
};

/* The input or the output is a temporary name for a pipe, so the job cannot be resumed, and leaves nothing if it fails.
 * The parts of such an output are printed as one text. */
enum mr_pipe_end { MR_READS_PIPE = 1, MR_WRITES_PIPE = 2 };

/* Zero and NULL select the default. The strings are borrowed. */
struct mr_settings {
    struct mr_extras extras;
    const char *columns;       /* names or numbers, separated by commas */
    const char *output_header; /* the first line of each part; empty: the header of the input */
    uint32_t record_lines, task_records;
    uint32_t grace_ms;               /* for the processes that outlive a command */
    uint8_t pipes;                   /* enum mr_pipe_end */
    bool csv_output, keeps_formulas; /* The options then have the output format MR_OUT_LINES. */
    bool stateful;                   /* the mapper may need any earlier record to accept a later one */
    bool pipefail;                   /* a command fails if any stage of a pipeline does */
    bool backup_attempts;            /* also for a map-only job that runs a command */
    const char *const *files;        /* for the directory of each task */
    size_t files_n;
    char *const *command; /* of `mr each`, ending in NULL; it has no words with --resume */
    bool update, deletes; /* --update and --delete */
    uint64_t max_delete;  /* UINT64_MAX: no limit */
    const struct mr_planning *planning;
    struct mr_selection selection;
    struct mr_join_settings join;
    const struct mr_query_settings *query;

    /* Where workers are started. A chain uses those of its first job. */
    struct mr_host *hosts;
    size_t hosts_n;
    const char *launcher; /* a shell command that runs its arguments on other machines */
    struct mr_ports ports;
    bool wants_key; /* the launched workers use a key that is made for this job, because it has no identity */
};

/* Runs one job or a chain of `n` jobs, like mr_chain_with(). */
int mr_run_jobs(const struct mr_options *options, const struct mr_settings *settings, size_t n);

/* Records that a new run wants this output, which may be NULL, so that --resume no longer confirms an earlier one. */
void mr_note_new_run(const char *output);

/* Returns the mapper for the options of `mr each` with this command. The caller frees it. */
char *mr_each_mapper(char *const *command);

/* Runs one task alone, like mr_task_with(). */
int mr_run_task(const struct mr_options *options, const struct mr_settings *settings);

struct mr_worker_settings {
    uint32_t slots;        /* tasks at a time */
    bool wait;             /* the job need not have started yet */
    bool single_job;       /* do not follow a chain, because each of its jobs starts its own local workers */
    bool key_on_stdin;     /* stdin is a file that holds the job's key */
    bool found_identity;   /* the user gave no identity, so the worker may also join a job that has no TLS */
    struct mr_ports ports; /* zeroed: those of the job, if its directory is known */
};

/* Like mr_worker(). */
int mr_run_workers(const struct mr_worker_options *options, const struct mr_worker_settings *settings);

/* Returns the TLS identity file of the mount that holds `path`, or NULL. The caller frees it. */
typedef char *mr_identity_fn(const char *path);

/* Runs `quorumfs mr launched`, the command that --hosts and --launcher start on other machines. */
int mr_launched(int count, char *const *arguments, mr_identity_fn *identity_of_mount);

#endif
