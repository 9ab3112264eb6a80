/* speed.c - see speed.h. */
#include "io/disk/speed.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>
#include <uv.h>

#define FLUSHES        8u /* The fastest counts, because other work only ever delays one. */
#define MEASURE_MAX_NS (300 * NS_PER_MS)
#define SLOWER_FACTOR  3u
#define NOISE_NS       (10 * NS_PER_US)
#define ROTATION_NS    (4 * NS_PER_MS) /* at 15,000 rpm */
#define READ_BYTES_MAX (512u * KIB)    /* A larger read may take that long without a seek. */
#define SEEK_POINTS    3u              /* A fast read takes one away. */
#define SEEKS_PROVEN   48u

static enum io__rotation rotation_of(int dir)
{
    static const char *const queues[] = {"queue", "../queue"}; /* of a disk, and of a partition */
    struct stat st;
    char path[80], flag = 0;
    for (size_t i = 0; i < sizeof queues / sizeof *queues && !flag && fstat(dir, &st) == 0; i++) {
        snprintf(path, sizeof path, "/sys/dev/block/%u:%u/%s/rotational", major(st.st_dev), minor(st.st_dev),
                 queues[i]);
        int fd = open(path, O_RDONLY | O_CLOEXEC);
        if (fd < 0) continue;
        (void)!read(fd, &flag, 1);
        close(fd);
    }
    return flag == '1' ? IO_ROTATES : flag == '0' ? IO_SOLID : IO_ROTATION_UNKNOWN;
}

static void time_flush(int fd, struct io__disk_traits *disk)
{
    static const uint8_t block[DISK_BLOCK] = {1};
    uint64_t begun_ns = uv_hrtime();
    if (pwrite(fd, block, sizeof block, 0) != sizeof block || fdatasync(fd) < 0) return;
    uint64_t took_ns = max_u64(uv_hrtime() - begun_ns, 1);
    if (!disk->flush_ns || took_ns < disk->flush_ns) disk->flush_ns = took_ns;
}

static int open_nameless(int dir) { return openat(dir, ".", O_TMPFILE | O_WRONLY | O_CLOEXEC, 0600); }

void io__speed_measure(struct io__speed *speed, int store_dir, int data_dir)
{
    const uint64_t deadline = uv_hrtime() + MEASURE_MAX_NS;
    int store = open_nameless(store_dir), data = open_nameless(data_dir);
    speed->store = (struct io__disk_traits){.rotation = rotation_of(store_dir)};
    speed->data = (struct io__disk_traits){.rotation = rotation_of(data_dir)};
    atomic_store(&speed->seeks, 0);
    for (unsigned i = 0; i < FLUSHES && uv_hrtime() < deadline; i++) {
        time_flush(store, &speed->store);
        time_flush(data, &speed->data);
    }
    if (store >= 0) close(store);
    if (data >= 0) close(data);
}

void io__speed_note_read(struct io__speed *speed, uint32_t bytes, uint64_t took_ns)
{
    unsigned seeks = atomic_load(&speed->seeks);
    if (bytes > READ_BYTES_MAX || seeks >= SEEKS_PROVEN) return;
    atomic_store(&speed->seeks, took_ns >= ROTATION_NS ? seeks + SEEK_POINTS : seeks - (seeks > 0));
}

bool io__speed_is_slower(const struct io__speed *speed)
{
    const struct io__disk_traits *store = &speed->store, *data = &speed->data;
    if (data->flush_ns && store->flush_ns >= SLOWER_FACTOR * data->flush_ns + NOISE_NS) return true;
    if (data->rotation == IO_SOLID && store->rotation == IO_ROTATES) return true;
    bool data_is_solid = data->rotation == IO_SOLID || (data->flush_ns && data->flush_ns < ROTATION_NS);
    return data_is_solid && atomic_load(&speed->seeks) >= SEEKS_PROVEN;
}
