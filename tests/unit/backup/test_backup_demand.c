/* The space that a chain of archives needs when it is restored. */
#include "tests/unit/kv/rig.h"

#include <sys/mman.h>
#include <unistd.h>

#include "admin/backup/archive/writer.h"
#include "admin/backup/demand.h"
#include "admin/backup/increment.h"

enum { LARGE = 5000, SMALL = 300, ADDED = 4000 };

struct file {
    const char *path;
    struct slice data;
};

static struct slice zeros(size_t count)
{
    static const uint8_t bytes[LARGE];
    return slice_of(bytes, count);
}

static void write_file(struct backup__writer *writer, const struct file *file)
{
    struct backup__member member = {.attr = {.mode = S_IFREG | S_IRUSR, .size = file->data.n, .nlink = 1}};
    put_bytes(&member.path, slice_str(file->path));
    buf_append(&member.ranges, &(struct kv_file_range){.len = file->data.n}, sizeof(struct kv_file_range));
    assert_int_equal(backup__writer_begin(writer, &member), file->data.n);
    backup__writer_data(writer, file->data);
    backup__writer_end(writer, &member);
    backup__member_free(&member);
}

/* Each archive after the one with the id 1 is an increment. */
static void add_archive(struct backup__demand *demand, uint64_t id, struct file first, struct file second)
{
    struct io_loop *loop = io_loop_new();
    struct backup_cmd writing = {.loop = loop, .archive = {.index = id, .id = id, .base_id = id - 1}};
    struct backup_cmd reading = {.loop = loop};
    int fd = memfd_create("archive", MFD_CLOEXEC);
    assert_int_equal(backup__libarchive_load(&writing), 0);
    struct backup__writer *writer = backup__writer_open(&writing, fd, false);
    write_file(writer, &first);
    write_file(writer, &second);
    backup__writer_close(writer);
    assert_int_equal(writing.err, 0);
    assert_int_equal(lseek(fd, 0, SEEK_SET), 0);
    assert_int_equal(backup__demand_add(demand, &reading, fd), 0);
    close(fd);
    io_loop_free(loop);
}

static void removed_files_make_space_for_an_increment(void **state)
{
    static const char removes_large[] = "funknown\0flarge", keeps_small[] = "ksmall\0aother";
    struct backup__demand demand = {.has_increments = true};
    add_archive(&demand, 1, (struct file){"large", zeros(LARGE)}, (struct file){"small", zeros(SMALL)});
    assert_int_equal(demand.bytes, LARGE + SMALL);

    add_archive(&demand, 2, (struct file){INCREMENT_LIST_NAME, slice_of(removes_large, sizeof removes_large)},
                (struct file){"added", zeros(ADDED)});
    assert_int_equal(demand.bytes, SMALL + ADDED);
    assert_int_equal(demand.peak, LARGE + SMALL);

    add_archive(&demand, 3, (struct file){INCREMENT_LIST_NAME, slice_of(keeps_small, sizeof keeps_small)},
                (struct file){"large", zeros(LARGE)});
    assert_int_equal(demand.peak, SMALL + ADDED + LARGE);
    backup__demand_free(&demand);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(removed_files_make_space_for_an_increment)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
