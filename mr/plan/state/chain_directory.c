/* chain_directory.c - see chain.h. */
#include "mr/plan/state/chain.h"

#include <fcntl.h>
#include <unistd.h>

#include "mr/plan/state/jobdir.h"
#include "mr/plan/state/jobfile.h"
#include "mr/util.h"

char *mr__chain_output(const char *path, size_t index) { return str_printf("%s/stage-%zu", path, index + 1); }

uint32_t mr__chain_done(const char *path, uint32_t jobs)
{
    for (; jobs > 0; jobs--) {
        SCOPED_TEXT output = mr__chain_output(path, jobs - 1);
        if (access(output, F_OK) == 0) break;
    }
    return jobs;
}

char *mr__chain_live_job(const char *output)
{
    SCOPED_BUF why = {0};
    SCOPED_TEXT path = mr__jobdir_find(output, &why);
    return path && mr__jobdir_state(path) == JOB_LIVE ? str_printf("%s", path) : NULL;
}

bool mr__chain_read(const char *path, struct chainfile *out)
{
    SCOPED_BUF b = {0};
    return mr__description_read(path, &b) == 0 && mr__chainfile_decode(buf_slice(&b), out) == 0;
}

bool mr__chain_is(const char *path)
{
    SCOPED_TEXT name = str_printf("%s/job", path);
    uint8_t start[16];
    int fd = open(name, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    int64_t n = fd < 0 ? 0 : file_read_at(fd, start, sizeof start, 0);
    if (fd >= 0) close(fd);
    return n > 0 && mr__chainfile_is(slice_of(start, (size_t)n));
}

char *mr__chain_job(const char *path)
{
    struct chainfile f = {0};
    char *job = NULL;
    if (mr__chain_read(path, &f)) {
        SCOPED_TEXT output = mr__chain_output(path, mr__chain_done(path, f.n));
        job = mr__chain_live_job(output);
    }
    mr__chainfile_free(&f);
    return job;
}
