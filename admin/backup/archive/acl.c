/* acl.c - translates between the attribute that holds a POSIX ACL and libarchive's form. See member.h. */
#include "admin/backup/archive/member.h"

#include <grp.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <pwd.h>
#include <stdlib.h>

static const struct kind {
    const char *xattr;
    int type;
} KINDS[] = {{FS_XATTR_ACL_ACCESS, ARCHIVE_ENTRY_ACL_TYPE_ACCESS},
             {FS_XATTR_ACL_DEFAULT, ARCHIVE_ENTRY_ACL_TYPE_DEFAULT}};

/* The attribute lists its entries in this order. */
static const struct tag {
    uint16_t kernel;
    int archive;
} TAGS[] = {{ACL_USER_OBJ, ARCHIVE_ENTRY_ACL_USER_OBJ},   {ACL_USER, ARCHIVE_ENTRY_ACL_USER},
            {ACL_GROUP_OBJ, ARCHIVE_ENTRY_ACL_GROUP_OBJ}, {ACL_GROUP, ARCHIVE_ENTRY_ACL_GROUP},
            {ACL_MASK, ARCHIVE_ENTRY_ACL_MASK},           {ACL_OTHER, ARCHIVE_ENTRY_ACL_OTHER}};

enum { KIND_COUNT = sizeof KINDS / sizeof *KINDS, TAG_COUNT = sizeof TAGS / sizeof *TAGS };

static void add_entries(struct archive_entry *entry, int type, struct slice value)
{
    struct reader in = reader_of(value);
    if (get_u32(&in) != POSIX_ACL_XATTR_VERSION) return;
    while (reader_left(&in) >= sizeof(struct posix_acl_xattr_entry)) {
        uint16_t tag = get_u16(&in), permissions = get_u16(&in);
        int id = (int)get_u32(&in);
        /* libarchive would write an id of 2^31 or more as 0. The attribute itself still has the entry. */
        if (id < 0 && (tag == ACL_USER || tag == ACL_GROUP)) continue;
        for (size_t i = 0; i < TAG_COUNT; i++)
            if (TAGS[i].kernel == tag)
                libarchive.entry_acl_add_entry(entry, type, permissions, TAGS[i].archive, id, NULL);
    }
}

void backup__acl_to_entry(struct slice name, struct slice value, struct archive_entry *entry)
{
    for (size_t i = 0; i < KIND_COUNT; i++)
        if (slice_eq(name, slice_str(KINDS[i].xattr))) add_entries(entry, KINDS[i].type, value);
}

/* GNU tar stores names without numbers. Returns -1 for an unknown name. */
static int id_of(uint16_t tag, const char *name)
{
    const struct passwd *user = name && tag == ACL_USER ? getpwnam(name) : NULL;
    const struct group *group = name && tag == ACL_GROUP ? getgrnam(name) : NULL;
    if (user) return (int)user->pw_uid;
    return group ? (int)group->gr_gid : -1;
}

static bool encode_tag(struct archive_entry *entry, int wanted_type, const struct tag *wanted, struct buf *value)
{
    bool named = wanted->kernel == ACL_USER || wanted->kernel == ACL_GROUP;
    int type, permissions, tag, id;
    const char *name;
    libarchive.entry_acl_reset(entry, wanted_type);
    while (libarchive.entry_acl_next(entry, wanted_type, &type, &permissions, &tag, &id, &name) == ARCHIVE_OK) {
        if (tag != wanted->archive) continue;
        if (named && id == -1) id = id_of(wanted->kernel, name);
        if (named && id == -1) return false;
        put_u16(value, wanted->kernel);
        put_u16(value, (uint16_t)permissions);
        put_u32(value, (uint32_t)(named ? id : ACL_UNDEFINED_ID));
    }
    return true;
}

/* Returns -1 unless the text is a number of 32 bits. */
static int parse_id(const char *text)
{
    if (!text || !text[0] || text[strspn(text, "0123456789")]) return -1;
    return (int)(uint32_t)min_u64(strtoull(text, NULL, 10), UINT32_MAX);
}

static int parse_tag(const char *text, bool named)
{
    if (text[0] == 'u') return named ? ARCHIVE_ENTRY_ACL_USER : ARCHIVE_ENTRY_ACL_USER_OBJ;
    if (text[0] == 'g') return named ? ARCHIVE_ENTRY_ACL_GROUP : ARCHIVE_ENTRY_ACL_GROUP_OBJ;
    if (text[0] == 'm') return ARCHIVE_ENTRY_ACL_MASK;
    return text[0] == 'o' ? ARCHIVE_ENTRY_ACL_OTHER : 0;
}

/* Adds "[default:]TAG:[NAME]:PERMISSIONS[:ID]", which may be followed by a comment. */
static bool add_text_entry(struct archive_entry *entry, int type, char *text)
{
    text += strspn(text, " \t");
    text[strcspn(text, "#\t")] = 0;
    if (!text[0]) return true;
    if (text[0] == 'd' && strsep(&text, ":")) type = ARCHIVE_ENTRY_ACL_TYPE_DEFAULT;
    const char *kind = strsep(&text, ":"), *name = strsep(&text, ":"), *letters = strsep(&text, ":");
    if (!name) return false;
    int tag = parse_tag(kind, name[0]), id = parse_id(text) == -1 ? parse_id(name) : parse_id(text);
    if (!letters && (tag == ARCHIVE_ENTRY_ACL_MASK || tag == ARCHIVE_ENTRY_ACL_OTHER)) letters = name;
    if (!tag || !letters || letters[strspn(letters, "rwx- ")]) return false;
    int permissions = (strchr(letters, 'r') ? ACL_READ : 0) | (strchr(letters, 'w') ? ACL_WRITE : 0) |
                      (strchr(letters, 'x') ? ACL_EXECUTE : 0);
    return libarchive.entry_acl_add_entry(entry, type, permissions, tag, id, name) == ARCHIVE_OK;
}

static bool add_text(struct archive_entry *entry, int type, struct buf *text)
{
    backup__text(text);
    for (char *rest = (char *)text->p; rest;)
        if (!add_text_entry(entry, type, strsep(&rest, ",\n"))) return false;
    return true;
}

const char *backup__acl_from_entry(struct backup__member *member, struct archive_entry *entry, struct backup__pax *pax)
{
    bool known = true;
    if (libarchive.entry_acl_types(entry) & ARCHIVE_ENTRY_ACL_TYPE_NFS4) return "NFSv4 ACLs are not supported";
    if (!add_text(entry, ARCHIVE_ENTRY_ACL_TYPE_ACCESS, &pax->access_acl) ||
        !add_text(entry, ARCHIVE_ENTRY_ACL_TYPE_DEFAULT, &pax->default_acl))
        return "its ACL is malformed";
    for (const struct kind *kind = KINDS; kind < KINDS + KIND_COUNT; kind++) {
        SCOPED_BUF value = {0};
        if (libarchive.entry_acl_count(entry, kind->type) == 0 || backup__member_has_xattr(member, kind->xattr))
            continue;
        put_u32(&value, POSIX_ACL_XATTR_VERSION);
        for (size_t i = 0; i < TAG_COUNT && known; i++) known = encode_tag(entry, kind->type, &TAGS[i], &value);
        backup__member_add_xattr(member, slice_str(kind->xattr), buf_slice(&value));
    }
    return known ? NULL : "its ACL names a user or group that this machine does not have";
}
