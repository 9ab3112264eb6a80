/* options.h - the option table of a command. It drives parsing, error messages and --help. Shell completion reads
 * --help, and tests/tidy/manual.py checks the man pages against it.
 *
 * To add an option, add a field to the command's arguments and a row to its table. cli/setup/down.c is an example. */
#ifndef QFS_CLI_OPTIONS_H
#define QFS_CLI_OPTIONS_H

#include "cli/cli.h"

#define OPTIONS_MAX  128
#define OPERANDS_ANY UINT32_MAX

/* How an option is stored. An integer field may have any width, and bool counts as an integer. */
enum option_kind {
    OPTION_ON,     /* integer: 1 */
    OPTION_OFF,    /* integer: 0 */
    OPTION_TEXT,   /* const char * */
    OPTION_PATH,   /* const char *, which must not be empty */
    OPTION_LIST,   /* struct option_list, with one item for each use of the option */
    OPTION_NUMBER, /* integer from min to max */
    OPTION_SIZE,   /* integer from min to max, in bytes */
    OPTION_TIME,   /* integer from min to max, in milliseconds */
    OPTION_CHOICE, /* integer: min plus the position of the value in `choices` */
    OPTION_CALL,   /* stored by `call` */
    OPTION_NOTE,   /* only shown by --help; a row without help is a heading */
};

struct option_field {
    size_t offset, size;
};
#define OPTION_FIELD(type, member) .field = {offsetof(type, member), sizeof(__typeof__(((type *)0)->member))}

struct option_row {
    const char *name; /* as --help shows it: "--json", "-l", "-C, --cluster CLUSTER" or "--trace[=LEVEL]" */
    enum option_kind kind;
    struct option_field field;
    const char *help;    /* one paragraph, which --help wraps; NULL hides the option */
    uint64_t min, max;   /* a max of 0 means the largest value of the field */
    const char *choices; /* separated by spaces; a number, size or time may have one, which stores 0 */
    /* Returns NULL, or what the option needs, such as "a host name". Without a field it gets all the arguments. */
    const char *(*call)(void *field, const char *value);
    const char *verbs; /* the subcommands that take the option, separated by spaces; NULL means all */
    bool once;         /* It takes no second, different value. See takes_one_value() for the rows that need no mark. */
    bool required;     /* by every subcommand that takes it */
    unsigned tag;      /* for the command's own use */
};

/* The caller frees `items`. */
struct option_list {
    const char **items;
    size_t count;
};
void option_list_add(struct option_list *list, const char *value);

/* Rows that many commands share. main() handles --identity. */
#define OPTION_CLUSTER_HELP                                                                                            \
    "HOST[:PORT],..., a mount point or a cluster's directory (default: $QUORUMFS_CLUSTER, the cluster that holds the " \
    "current directory, or the one that this machine has joined)"
/* clang-format off */
#define OPTION_IDENTITY \
    {"--identity FILE", OPTION_NOTE, .help = "connect with this TLS identity (default: $" IO_IDENTITY_ENV ")"}
/* The arguments are the field, and optionally the .verbs of both rows. */
#define OPTION_CLUSTER_ROWS(...) \
    {"-C, --cluster CLUSTER", OPTION_TEXT, .help = OPTION_CLUSTER_HELP, __VA_ARGS__}, \
    {"--dir DIR", OPTION_TEXT, .help = "the same as -C DIR", __VA_ARGS__}
/* The options of every command that connects to a cluster. */
#define OPTION_CLIENT(where) OPTION_CLUSTER_ROWS(where), OPTION_IDENTITY
#define OPTION_HEADING(text) {text, .kind = OPTION_NOTE}
/* clang-format on */

struct command_line {
    const char *name;                 /* such as "up" or "mr lab" */
    const char *usage, *notes;        /* the text of --help before and after the options; `notes` may be NULL */
    const struct option_row *options; /* ends with {0}; -h and --help are implied */
    const char *verbs;                /* if set, the first operand is one of these words, separated by spaces */
    unsigned operands;                /* the greatest number of further operands */
    /* The rest is optional. `observe` sees each stored option, and each operand before "--" with a NULL row. It returns
     * 0 or an exit code. `advise` returns a hint about an unknown option, or NULL. */
    int (*observe)(void *args, const struct option_row *row, const char *word);
    const char *(*advise)(void *args, const char *word);
    void (*more_help)(void);
    bool has_defaults; /* The first words come from a file, so any later value replaces an earlier one. */
};

struct parsed_line {
    const struct command_line *line;
    unsigned verb; /* the position of the subcommand in line->verbs */
    const char *verb_name;
    char **operands; /* points into argv; not terminated by NULL */
    int count;
    bool given[OPTIONS_MAX]; /* by row */
};

/* Stores the options of argv[1..] in `args`, and moves the operands to the front of argv[1..]. `out` may be NULL.
 * Returns 0, or prints the error and returns EXIT_USAGE. For -h and --help it prints the help and exits. */
int options_parse(const struct command_line *line, int argc, char **argv, void *args, struct parsed_line *out);
/* Returns true if the option with this spelling, such as "--limit", was given. The table must have it. */
bool options_given(const struct parsed_line *parsed, const char *spelling);
/* Refuses the options that do not apply to `verb` and demands those that it requires. options_parse() does this for a
 * command line that has `verbs`. */
int options_check_verb(const struct parsed_line *parsed, const char *verb);
/* Reports that operand as surplus, for a verb that takes fewer than the command line allows. Returns EXIT_USAGE. */
int options_refuse_operand(const struct parsed_line *parsed, unsigned position);
/* Stores one value, which is NULL if none was given. An error calls the option `spelling`. */
int options_store(const char *command, const char *spelling, const struct option_row *row, void *args,
                  const char *value);
/* Prints "SPELLING needs NEEDED, not 'VALUE'" and returns EXIT_USAGE. */
int options_bad_value(const char *command, const char *spelling, const char *needed, const char *value);

/* ---- options_help.c ---- */

struct option_name {
    char letter;       /* 0 if there is no short form */
    char spelling[40]; /* the long form if there is one, with its dashes */
    bool has_value, value_optional;
};
struct option_name option_name(const struct option_row *row);
void options_help(const struct command_line *line);
/* Shows only what concerns the subcommand `verb`, or everything if it is NULL. */
void options_help_verb(const struct command_line *line, const char *verb);
void options_help_rows(const struct option_row *rows);

/* ---- examples.c ---- */

/* Returns the words after "quorumfs" in an example of the command, or NULL. `verb` may be NULL. */
const char *options_example(const char *command, const char *verb);
/* Returns a suggestion as options_word_suggestion() does, from the subcommands that have an example. */
const char *options_verb_suggestion(const char *command, const char *word, char *out, size_t size);

/* ---- options_words.c ---- */

/* Formats such a list as "a, b or c". */
const char *options_word_choices(const char *list, char *out, size_t size);
/* Returns "; did you mean 'PREFIXWORD'?" if `word` resembles a word of the list, and otherwise "". */
const char *options_word_suggestion(const char *list, const char *prefix, struct slice word, char *out, size_t size);
/* Returns true if the row belongs to the subcommand. */
bool option_applies(const struct option_row *row, const char *verb);

#endif
