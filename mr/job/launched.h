/* launched.h - how a coordinator and the workers that it starts through ssh or a scheduler talk before these connect.
 *
 * The coordinator runs `quorumfs mr launched` with the arguments below. Without arguments, that command prints
 * MR_RELEASE. It reports by writing lines of the form MR_REPORT_PREFIX HOST ": " TEXT to stderr. */
#ifndef QFS_MR_JOB_LAUNCHED_H
#define QFS_MR_JOB_LAUNCHED_H

#include "base/version.h"
#include "mr/job/msg.h"

#define MR_STRING_OF(x)  #x
#define MR_TEXT_OF(x)    MR_STRING_OF(x)
#define MR_RELEASE       QFS_VERSION "/" MR_TEXT_OF(MR_PROTOCOL)
#define MR_REPORT_PREFIX "quorumfs mr: on "
#define MR_REPORT_READY  "ready" /* the only text that is not a problem */

#define MR_LAUNCHED_KEY "key" /* The job has its own key, on stdin or else in its directory. */

/* An argument that does not apply is empty. */
enum launched_argument {
    LAUNCHED_JOB,   /* the directory of the job or chain, as the coordinator sees it */
    LAUNCHED_SLOTS, /* 0: one for each CPU */
    LAUNCHED_WORKDIR,
    LAUNCHED_IDENTITY, /* the coordinator's identity file, or MR_LAUNCHED_KEY; empty without TLS */
    LAUNCHED_INPUT,    /* an input file, which the machine must have */
    LAUNCHED_STDIN,    /* if set, stdin has the environment and the job's key as bytes32; its end stops the workers */
    LAUNCHED_ARGUMENTS,
};

#endif
