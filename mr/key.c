/* key.c - see key.h. */
#include "mr/key.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/io.h"
#include "mr/util.h"

#define LIFETIME_S (INT64_C(10) * 365 * 24 * 3600)
#define KEY_BYTES  ((size_t)64 * KIB)

static int key_fd = -1;

int mr__job_key_make(const char *scratch, struct buf *pem, struct buf *why)
{
    SCOPED_TEXT ca = str_printf("%s/ca", scratch), path = str_printf("%s/job.pem", ca);
    struct io_cert_request request = {
        .ca = ca, .name = "job", .out = path, .role = ROLE_READ_WRITE, .lifetime = LIFETIME_S};
    struct identity identity;
    SCOPED_BUF problem = {0};
    int rc = io_ca_init(ca, LIFETIME_S, &problem);
    if (rc == 0) rc = io_ca_issue(&request, &identity, &problem);
    if (rc == 0) rc = file_read(path, KEY_BYTES, pem);
    if (rc < 0) buf_printf(why, "cannot make a key for the job: %s", problem.n ? (char *)problem.p : err_text(rc));
    file_remove_tree(ca);
    return rc;
}

void mr__job_key_forget(void)
{
    if (key_fd >= 0) close(key_fd);
    key_fd = -1;
}

int mr__job_key_use(struct slice pem)
{
    mr__job_key_forget();
    key_fd = memfd_create("job key", MFD_CLOEXEC);
    return key_fd < 0 ? -errno : file_write_all(key_fd, pem.p, pem.n);
}

int mr__job_key_fd(void) { return key_fd; }

char *mr__job_key_store(const char *epoch_directory, struct slice pem)
{
    struct stat st = {0};
    char *path = str_printf("%s/key", epoch_directory);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, S_IRUSR | S_IWUSR);
    int rc = fd < 0 || fstat(fd, &st) < 0 ? -errno : 0;
    if (rc == 0 && (st.st_mode & (S_IRWXG | S_IRWXO))) rc = -EOPNOTSUPP; /* The filesystem has no permissions. */
    if (rc == 0) rc = file_write_all(fd, pem.p, pem.n);
    if (fd >= 0 && close(fd) < 0 && rc == 0) rc = -errno;
    if (rc == 0) return path;
    if (fd >= 0) unlink(path);
    free(path);
    errno = -rc;
    return NULL;
}

bool mr__job_key_find(const char *directory)
{
    SCOPED_BUF pem = {0};
    SCOPED_TEXT path = str_printf("%s/now/key", directory);
    return file_read(path, KEY_BYTES, &pem) == 0 && mr__job_key_use(buf_slice(&pem)) == 0;
}
