/* volume_options.c - see volume_options.h. */
#include "kv/proto/volume_options.h"

#include "base/format.h"

static const struct {
    size_t offset, size;
} members[] = {
#define X(id, member, ...)                                                                                             \
    {offsetof(struct fs_volume_settings, member), sizeof(((struct fs_volume_settings *)NULL)->member)},
    KV_VOLUME_OPTION_TABLE(X)
#undef X
};

struct kv_option_info kv_option_info(enum kv_volume_option option)
{
    const struct kv_option_info table[] = {
#define X(id, member, ...) {__VA_ARGS__},
        KV_VOLUME_OPTION_TABLE(X)
#undef X
    };
    check(option < KV_OPTION_NONE);
    return table[option];
}

uint32_t kv_options_fixed(void)
{
    uint32_t fixed = 0;
    for (enum kv_volume_option o = 0; o < KV_OPTION_NONE; o++) fixed |= (uint32_t)kv_option_info(o).is_fixed << o;
    return fixed;
}

/* account.given also has a bit for the limit on retained data, which merely follows that limit. */
static struct fs_volume_settings comparable(struct fs_volume_settings settings)
{
    settings.account.given &= FS_LIMIT_EXEMPT;
    return settings;
}

static uint32_t differences(const struct fs_volume_settings *a, const struct fs_volume_settings *b)
{
    const struct fs_volume_settings x = comparable(*a), y = comparable(*b);
    uint32_t found = 0;
    for (enum kv_volume_option o = 0; o < KV_OPTION_NONE; o++)
        if (memcmp((const char *)&x + members[o].offset, (const char *)&y + members[o].offset, members[o].size) != 0)
            found |= 1U << o;
    return found;
}

uint32_t kv_options_given(const struct fs_volume_settings *settings)
{
    return differences(settings, &(struct fs_volume_settings){0});
}

enum kv_volume_option kv_options_difference(const struct fs_volume_settings *a, const struct fs_volume_settings *b,
                                            uint32_t compared)
{
    return (enum kv_volume_option)__builtin_ctz((differences(a, b) & compared) | KV_OPTION(NONE));
}

void kv_options_copy(struct fs_volume_settings *to, const struct fs_volume_settings *from, uint32_t options)
{
    const uint32_t retained = (options & KV_OPTION(RETAINED) ? from : to)->account.given & FS_LIMIT_RETAINED;
    for (enum kv_volume_option o = 0; o < KV_OPTION_NONE; o++)
        if (options & 1U << o)
            memcpy((char *)to + members[o].offset, (const char *)from + members[o].offset, members[o].size);
    to->account.given = (to->account.given & FS_LIMIT_EXEMPT) | retained;
}

/* The labels have the opposite order of the table. */
void kv_options_put_labels(const struct fs_volume_settings *settings, struct buf *out)
{
    const uint32_t given = kv_options_given(settings);
    for (enum kv_volume_option o = KV_OPTION_NONE; o--;)
        if (given & 1U << o && kv_option_info(o).label) buf_printf(out, "  (%s)", kv_option_info(o).label);
}
