/* permission_check.c - see permission_check.h. */
#include "mount/caller/permission_check.h"

#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "mount/caller/proc.h"
#include "util/proc_stat.h"

enum { TEXT_MAX = 1024, DECIMAL = 10 };
enum { ATTEMPTS = 8 }; /* A thread goes to sleep a few microseconds after it has sent its request. */

/* Returns the next line if this one is a frame of the function, or else NULL. A compiler can add a suffix to a name. */
static const char *after_frame(const char *line, const char *function)
{
    const char *name = strchr(line, ' '), *end = strchr(line, '\n');
    const size_t length = strlen(function);
    if (!name || !end || strncmp(name + 1, function, length) != 0) return NULL;
    return name[1 + length] == '+' || name[1 + length] == '.' ? end + 1 : NULL;
}

static const char *skip_frame(const char *line, const char *function)
{
    const char *next = after_frame(line, function);
    return next ? next : line;
}

/* The names differ between releases, and a compiler can inline any of these functions into the next. */
static bool is_frame_of_change(const char *line)
{
    static const char *const functions[] = {
        "may_create",   "may_create_dentry", "may_delete",        "may_delete_dentry", "vfs_create", "vfs_mknod",
        "vfs_mkdir",    "vfs_symlink",       "vfs_link",          "vfs_unlink",        "vfs_rmdir",  "vfs_rename",
        "may_o_create", "lookup_open",       "open_last_lookups", "xattr_permission",  "may_setattr"};
    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++)
        if (after_frame(line, functions[i])) return true;
    return false;
}

/* Only the innermost request counts, and fuse_perm_getattr() is usually inlined. */
enum getattr_purpose permission_check__purpose_in(const char *stack)
{
    const char *sender = strstr(stack, " fuse_do_getattr");
    const char *caller = sender ? after_frame(sender, "fuse_do_getattr") : NULL;
    const char *above = caller ? skip_frame(skip_frame(caller, "fuse_perm_getattr"), "fuse_permission") : NULL;
    if (above == caller) return GETATTR_FOR_STAT;
    above = skip_frame(above, "inode_permission");
    if (after_frame(above, "link_path_walk")) return GETATTR_FOR_WALK;
    return is_frame_of_change(above) ? GETATTR_FOR_CHANGE : GETATTR_FOR_CHECK;
}

/* The mount often preempts the thread that has woken it, which is then still runnable. */
bool permission_check__is_at_rest(const char *stat, int processor)
{
    const char *state = proc_stat_field(stat, PROC_STAT_STATE), *last = proc_stat_field(stat, PROC_STAT_PROCESSOR);
    return (state && (*state == 'S' || *state == 'D')) || (last && strtol(last, NULL, DECIMAL) == processor);
}

static bool read_text(pid_t thread, const char *file, char text[TEXT_MAX])
{
    const ssize_t size = proc_read(thread, file, text, TEXT_MAX - 1);
    text[size > 0 ? size : 0] = '\0';
    return size >= 0;
}

/* The answer holds for the whole process, and a security module may log each refusal. */
static bool can_read_stacks(void)
{
    static enum { UNKNOWN, READABLE, HIDDEN } stacks;
    char text[TEXT_MAX];
    if (stacks == UNKNOWN) stacks = proc_shows_threads() && read_text(getpid(), "stack", text) ? READABLE : HIDDEN;
    return stacks == READABLE;
}

/* The stack of a running thread is empty or, without the ORC unwinder, can show the frames of an earlier call. */
enum getattr_purpose permission_check__purpose(pid_t thread)
{
    char text[TEXT_MAX];
    if (!thread || !can_read_stacks()) return GETATTR_UNKNOWN;
    for (unsigned attempt = 0; attempt < ATTEMPTS; attempt++) {
        const int processor = sched_getcpu();
        if (!read_text(thread, "stat", text)) break;
        if (!permission_check__is_at_rest(text, processor) || processor != sched_getcpu()) continue;
        if (!read_text(thread, "stack", text)) break;
        if (*text) return permission_check__purpose_in(text);
    }
    return GETATTR_UNKNOWN;
}
