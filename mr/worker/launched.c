/* launched.c - `quorumfs mr launched`: checks that this machine can work on a job, and runs its workers
 * (mr/job/launched.h).
 *
 * It reports a problem and still exits with status 0, because a scheduler may end all tasks when one fails. */
#include "mr/job/launched.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "io/io.h"
#include "mr/job/programs/environment.h"
#include "mr/job/state/jobdir.h"
#include "mr/job/state/jobfile.h"
#include "mr/key.h"
#include "mr/util.h"
#include "mr/worker/locate.h"
#include "mr/worker/session.h"
#include "util/processors.h"

#define ENVIRONMENT_MAX (16U * MIB)

static bool is_live(const char *directory)
{
    struct job_look look;
    if (mr__jobdir_look(directory, &look) < 0) return false;
    bool live = look.state == JOB_LIVE;
    mr__look_free(&look);
    return live;
}

static bool may_write(const char *directory)
{
    if (access(directory, W_OK) == 0) return true;
    mr__worker_report("cannot write to the job's directory %s: %s; check the user and the mount options there",
                      directory, err_text(-errno));
    return false;
}

static bool has_input(char *const *arguments, const char *directory)
{
    if (!*arguments[LAUNCHED_INPUT]) return true;
    struct moved moved = mr__moved(arguments[LAUNCHED_JOB], directory);
    char *path = mr__repath(arguments[LAUNCHED_INPUT], &moved);
    int err = access(path, R_OK) < 0 ? -errno : 0;
    if (err && is_live(directory))
        mr__worker_report("cannot read the input %s: %s; is the filesystem mounted there?", path, err_text(err));
    free(path);
    return err == 0;
}

static bool use_identity(const char *path)
{
    struct identity identity;
    struct buf unused = {0};
    bool usable = path && io_identity_check(path, &identity, &unused) == 0 && identity.role != ROLE_READ_ONLY;
    buf_free(&unused);
    return usable && setenv(IO_IDENTITY_ENV, path, 1) == 0;
}

/* The private key of an identity never travels, so a machine uses one of its own. */
static bool choose_identity(const char *coordinators, const char *directory, mr_identity_fn *identity_of_mount)
{
    if (!*coordinators) return unsetenv(IO_IDENTITY_ENV) == 0;
    char *mounts = identity_of_mount(directory);
    bool found = use_identity(io_identity_path()) || use_identity(coordinators) || use_identity(mounts);
    if (!found)
        mr__worker_report("the job uses TLS, and this user has no identity there that may write; install one as %s",
                          coordinators);
    free(mounts);
    return found;
}

/* Returns false if stdin ends first, which means that the job is over. */
static bool receive_block(struct buf *block)
{
    uint8_t length[sizeof(uint32_t)];
    if (file_read_all(0, length, sizeof length) < 0 || load_u32(length) > ENVIRONMENT_MAX) return false;
    return file_read_all(0, buf_extend(block, load_u32(length)), load_u32(length)) == 0;
}

static bool receive_secrets(bool needs_key)
{
    struct buf block = {0}, key = {0};
    char **entries = receive_block(&block) && receive_block(&key) ? mr__environment_import(buf_slice(&block)) : NULL;
    if (entries) environ = entries;
    int rc = entries && needs_key ? mr__job_key_use(buf_slice(&key)) : 0;
    if (rc < 0) mr__worker_report("cannot keep the job's key: %s", err_text(rc));
    buf_free(&block);
    buf_free(&key);
    return entries && rc == 0;
}

static bool find_key(const char *directory)
{
    if (mr__job_key_find(directory)) return true;
    if (is_live(directory))
        mr__worker_report("cannot read the job's key in %s; run the workers as the job's user, or use --identity",
                          directory);
    return false;
}

int mr_launched(int count, char *const *arguments, mr_identity_fn *identity_of_mount)
{
    int64_t slots;
    if (count == 0) return puts(MR_RELEASE) < 0 ? MR_EXIT_FAILED : MR_EXIT_OK;
    if (count != LAUNCHED_ARGUMENTS || !mr__number(slice_str(arguments[LAUNCHED_SLOTS]), &slots) || slots < 0 ||
        slots > MR_SLOTS_MAX) {
        mr__say("only a coordinator runs 'mr launched'; use mr worker");
        return MR_EXIT_USAGE;
    }
    struct worker_setup setup = {
        .options.workdir = *arguments[LAUNCHED_WORKDIR] ? arguments[LAUNCHED_WORKDIR] : NULL,
        .settings.slots = slots ? (uint32_t)slots : processors_usable(),
        .launched = true,
        .watches_stdin = *arguments[LAUNCHED_STDIN] != 0,
    };
    bool keyed = strcmp(arguments[LAUNCHED_IDENTITY], MR_LAUNCHED_KEY) == 0;
    char *directory = mr__locate_job(arguments[LAUNCHED_JOB]);
    if (directory && may_write(directory) && has_input(arguments, directory) &&
        (keyed ? setup.watches_stdin || find_key(directory)
               : choose_identity(arguments[LAUNCHED_IDENTITY], directory, identity_of_mount))) {
        mr__worker_report(MR_REPORT_READY);
        setup.options.job = directory;
        if (!setup.watches_stdin || receive_secrets(keyed)) mr__worker_supervise(&setup);
    }
    free(directory);
    return MR_EXIT_OK;
}
