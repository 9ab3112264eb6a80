/* problem.h - a list of the problems that problems.def declares, and its forms as text and JSON.
 *
 * A problem is identified by its code and its subject. Its texts can change while it lasts. They are valid UTF-8
 * without control characters, and those that the HTTP server shows contain no file names. */
#ifndef QFS_MONITOR_PROBLEM_H
#define QFS_MONITOR_PROBLEM_H

#include <jansson.h>

#include "admin/client/cluster.h"

/* A warning changes neither the verdict nor an exit code. */
enum problem_severity { SEVERITY_WARNING, SEVERITY_DEGRADED, SEVERITY_UNAVAILABLE };

enum problem_code {
#define PROBLEM(name, ...) PROBLEM_##name,
#define REMEDY(...)
#include "admin/monitor/problems.def"
    PROBLEM_CODES
};

enum problem_remedy {
    REMEDY_USUAL,
#define PROBLEM(...)
#define REMEDY(name, ...) REMEDY_##name,
#include "admin/monitor/problems.def"
};

struct problem_members {
    uint64_t ids[RAFT_PEERS_MAX];
    unsigned n;
};

/* What a rule has found. Every field is optional, and the first four form the subject. */
struct problem_case {
    const struct node_facts *node, *peer;
    const char *kind, *name; /* such as "disk" and its path */
    const char *detail, *amount, *advice;
    enum problem_remedy remedy;
    uint64_t grade; /* A rise means that the problem has worsened enough for another message. */
    uint64_t event; /* Unless it is 0, the operator can clear the warning until this value changes. */

    struct problem_members fullest; /* the members that `detail` names as the cause of a full cluster */
};

struct problem_onset {
    int64_t time;  /* in seconds since 1970 */
    bool is_exact; /* Otherwise the problem may have begun earlier. */
};

struct problem {
    enum problem_code code;
    enum problem_severity severity;
    uint64_t node; /* the only member that it concerns, or 0 */
    uint64_t grade, event;
    struct problem_members fullest;
    enum problem_remedy remedy_kind;
    struct problem_onset onset; /* zero until outlook_date() sets it */
    char *subject;              /* It has no host names, so that it stays the same when they become known or change. */
    char *label;                /* the subject with the host names */
    char *text, *remedy;
};

/* The machine on which the remedies are read. */
struct problem_reader {
    const char *cluster_option; /* such as " -C DIR", if its commands need that to find the cluster; may be NULL */
    const char *start_command;  /* for its own nodes; may be NULL */
    uint64_t node;              /* its own node, or 0 if it runs all of them */
};

/* A zeroed struct is an empty list. */
struct problems {
    struct problem *v;
    size_t n;
    const struct cluster_facts *facts; /* If it is set, problems_add() finds the hosts there. */
    struct problem_reader reader;      /* borrowed while problems are added */
    bool by_hand;                      /* The cluster was not made by `init`, so `quorumfs disk` cannot change it. */
};

#define problems_each(p, list) for (const struct problem *(p) = (list)->v; (p) && (p) < (list)->v + (list)->n; (p)++)

/* Copies the texts. */
void problems_add(struct problems *list, enum problem_code code, const struct problem_case *found);
#define PROBLEM_ADD(list, name, ...) problems_add(list, PROBLEM_##name, &(struct problem_case){__VA_ARGS__})
/* Replaces a problem's remedy by a reference to the problem that explains it. */
void problems_refer(struct problems *list, size_t index, enum problem_code cause);
/* Adds a further remedy, which has no placeholder, to the problems with this code. */
void problems_extend(struct problems *list, enum problem_code code, enum problem_remedy further);
void problems_remove(struct problems *list, size_t index);
void problems_free(struct problems *list);

const char *problem_code_name(enum problem_code code);
const char *problem_severity_name(enum problem_severity severity);
/* Returns a hash of the code and the subject. The cluster stores it for a cleared warning. */
uint64_t problem_id(const struct problem *p);

/* Returns the first problem with this code, or NULL. A `node` of 0 matches any. */
const struct problem *problems_find(const struct problems *list, enum problem_code code, uint64_t node);
/* Returns the problem or warning that most needs attention, or NULL. */
const struct problem *problems_worst(const struct problems *list);
/* Returns "ok", "degraded" or "unavailable". */
const char *problems_verdict(const struct problems *list);

/* Returns a new array with the sentences of all but the warnings. A `node` of 0 matches any. */
json_t *problems_sentences(const struct problems *list, uint64_t node);
/* Sets the fields `health`, `problems`, `warnings` and `findings`. */
void problems_set_json(const struct problems *list, json_t *object);
/* Prints a line for each warning. */
void problems_print_warnings(FILE *to, const struct problems *list);
/* Prints a paragraph with the code, subject and remedy of each problem, if there is one. */
void problems_print_remedies(FILE *to, const struct problems *list);

#endif
