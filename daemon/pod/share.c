/* share.c - see share.h. */
#include "daemon/pod/share.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "admin/client/cluster.h"
#include "base/format.h"
#include "daemon/pod/pod.h"
#include "util/file.h"
#include "util/listing.h"
#include "util/number.h"

#define RECORD        "others" /* a file with the lowest use by other programs, in bytes */
#define LEAST_DIVISOR 10U      /* of the filesystem, for a crowded Node */
#define LOG_MARGIN    (128 * MIB)

uint64_t share_choose(struct share_facts f)
{
    const uint64_t withheld = min_u64(f.total, f.others + f.total / 100 * f.percent);
    const uint64_t share = max_u64(f.total - withheld, f.total / LEAST_DIVISOR + LOG_MARGIN);
    const bool is_well_below = f.own && f.own + f.own / 4 + LOG_MARGIN <= share;
    return f.is_planned || is_well_below ? share : 0;
}

static uint64_t own_bytes(const char *state)
{
    char *data = str_printf("%s/data", state);
    uint64_t bytes = 0;
    LISTING(files, data);
    while (listing_next(&files)) {
        struct stat st;
        if (fstatat(files.fd, files.name, &st, AT_SYMLINK_NOFOLLOW) == 0) bytes += (uint64_t)st.st_blocks * S_BLKSIZE;
    }
    free(data);
    return bytes;
}

int share_settle(const struct pod_config *config, bool is_new_cluster, uint64_t *share)
{
    struct statvfs fs;
    if (statvfs(config->state, &fs)) return -errno;
    char *path = str_printf("%s/" RECORD, config->state), *record = file_first_line(path);
    struct share_facts facts = {.total = (uint64_t)fs.f_blocks * fs.f_frsize,
                                .others = UINT64_MAX,
                                .own = own_bytes(config->state),
                                .percent = config->pods_percent};
    const uint64_t used = (uint64_t)(fs.f_blocks - fs.f_bavail) * fs.f_frsize;
    facts.is_planned = (record && parse_u64(record, &facts.others)) || is_new_cluster;
    const bool is_lowest = used - min_u64(used, facts.own) < facts.others;
    if (is_lowest) facts.others = used - min_u64(used, facts.own);
    *share = share_choose(facts);
    char *text = str_printf("%" PRIu64 "\n", facts.others);
    const int err = *share && is_lowest ? file_replace(path, slice_str(text), 0600) : 0;
    if (*share)
        notice("the member may take %s of the kubelet's filesystem", size_text(*share, (char[SIZE_TEXT_MAX]){""}));
    else
        notice("only keepFree limits the member, because its data may not fit beside keepForPods. Each start of "
               "this pod checks that again");
    free(text);
    free(record);
    free(path);
    return err;
}
