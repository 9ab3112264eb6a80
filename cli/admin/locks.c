/* locks.c - `quorumfs locks`: lists the holders of file locks and their waiters, and the locks on keys. */
#include "base/scoped.h"
#include "cli/kv.h"
#include "cli/lock_list.h"
#include "cli/options.h"
#include "kv/exclusive.h"
#include "kv/pid_lock.h"

#include <jansson.h>
#include <stdlib.h>

#define DEFAULT_TIMEOUT_MS 10000U

static const char usage[] =
    "usage: quorumfs locks [-C CLUSTER] [--json] [--timeout TIME]\n"
    "\n"
    "Lists the file locks of all mounts. The waiters for a file appear in queue order.\n"
    "The kind `mount` is the lock of an exclusive mount on its volume.\n"
    "The kind `pid` is the pid file of a running process, which no other mount can remove or change.\n"
    "The kind `exec` is a running program, which no other mount can overwrite.\n"
    "The kind `key` is a lock that a session holds through `kv serve`.\n"
    "The state `unknown` means that a mount manages the file's locks and has not reported them.\n";

struct locks_args {
    const char *spec;
    uint64_t timeout_ms;
    bool json;
};

#define FIELD(member) OPTION_FIELD(struct locks_args, member)

static const struct option_row options[] = {
    OPTION_CLIENT(FIELD(spec)),
    {"--json", OPTION_ON, FIELD(json), "print the list as JSON"},
    {"--timeout TIME", OPTION_TIME, FIELD(timeout_ms), "how long to wait for the cluster (default 10s)"},
    {0},
};

static const struct command_line command_line = {.name = "locks", .usage = usage, .options = options, .operands = 1};

/* ---- printing ---- */

static const char *state_of(const struct kv_lock *lock)
{
    if (lock_is_delegation(lock)) return "unknown";
    return lock->state == KV_LOCK_HELD ? "held" : "waiting";
}

static const char program_kind[] = "exec";

static const char *kind_of(const struct kv_lock_entry *entry)
{
    const struct kv_lock *lock = &entry->lock;
    if (kv_is_pid_lock(entry->ino)) return "pid";
    if (kv_is_volume_lock(lock)) return "mount";
    return lock->kind == KV_LOCK_FLOCK ? "flock" : "fcntl";
}

static const char *mode_of(const struct kv_lock *lock) { return lock->type == KV_LOCK_SHARED ? "read" : "write"; }

#define COLUMNS "%-7s  %-5s  %-5s  %10s  %10s  %7s  "

static void print_entry(const struct kv_lock_entry *entry, const char *kind)
{
    const struct kv_lock *lock = &entry->lock;
    char start[24], end[24] = "EOF", pid[24];
    snprintf(start, sizeof start, "%llu", (unsigned long long)lock->first);
    if (lock->last != KV_LOCK_EOF) snprintf(end, sizeof end, "%llu", (unsigned long long)lock->last);
    snprintf(pid, sizeof pid, "%u", lock->pid);
    if (lock_is_delegation(lock))
        printf(COLUMNS, state_of(lock), "-", "-", "-", "-", "-");
    else if (kv_is_volume_lock(lock) || kind == program_kind)
        printf(COLUMNS, state_of(lock), kind, mode_of(lock), "-", "-", "-");
    else
        printf(COLUMNS, state_of(lock), kind, mode_of(lock), start, end, pid);
    kv_print_word(entry->mount, false);
    fputs("  ", stdout);
    if (entry->path.n)
        kv_print_word(entry->path, false);
    else
        printf("(unlinked inode %llu)", (unsigned long long)kv_locked_file(entry->ino));
    putchar('\n');
}

static void set_text(json_t *object, const char *name, const char *base64_name, struct slice text)
{
    json_t *value = text.n ? json_stringn((const char *)text.p, text.n) : json_null();
    if (value) {
        json_object_set_new(object, name, value);
        return;
    }
    char *coded = base64_of(text);
    json_object_set_new(object, base64_name, json_string(coded));
    free(coded);
}

static json_t *entry_json(const struct kv_lock_entry *entry, const char *kind)
{
    const struct kv_lock *lock = &entry->lock;
    json_t *object = json_pack("{ss sI so}", "state", state_of(lock), "inode", (json_int_t)kv_locked_file(entry->ino),
                               "session", json_sprintf("%llx", (unsigned long long)lock->session));
    set_text(object, "path", "path_base64", entry->path);
    set_text(object, "mount", "mount_base64", entry->mount);
    if (lock_is_delegation(lock)) return object;
    json_t *end = lock->last == KV_LOCK_EOF ? json_null() : json_integer((json_int_t)lock->last);
    json_object_update_new(object, json_pack("{ss ss sI so sI}", "kind", kind, "mode", mode_of(lock), "start",
                                             (json_int_t)lock->first, "end", end, "pid", (json_int_t)lock->pid));
    return object;
}

static void print_key(const struct kv_entry_lock *lock)
{
    printf(COLUMNS, "held", "key", "write", "-", "-", "-");
    kv_print_word(lock->holder.node, false);
    fputs("  ", stdout);
    kv_print_word(lock->path, false);
    putchar('\n');
}

/* It has all fields of a file lock, so that a script need not distinguish the kinds. */
static json_t *key_json(const struct kv_entry_lock *lock)
{
    json_t *object = json_pack("{ss sI ss ss ss si sn si}", "state", "held", "inode", (json_int_t)lock->ino, "session",
                               kv_uuid_format(lock->holder.id, (char[KV_UUID_TEXT]){0}), "kind", "key", "mode", "write",
                               "start", 0, "end", "pid", 0);
    set_text(object, "path", "path_base64", lock->path);
    set_text(object, "mount", "mount_base64", lock->holder.node);
    set_text(object, "name", "name_base64", lock->holder.name);
    return object;
}

/* Without a JSON list, it prints the entries. */
static void add_entries(struct slice entries, bool are_programs, json_t *list)
{
    struct reader r = reader_of(entries);
    for (struct kv_lock_entry entry; kv_lock_entry_next(&r, &entry);) {
        const char *kind = are_programs ? program_kind : kind_of(&entry);
        if (entry.lock.state == KV_LOCK_GRANTED) continue;
        if (list)
            json_array_append_new(list, entry_json(&entry, kind));
        else
            print_entry(&entry, kind);
    }
}

static int print_entries(struct slice entries, struct slice programs, struct slice keys, bool json)
{
    struct reader r = reader_of(keys);
    json_t *list = json ? json_array() : NULL;
    if (!json) printf(COLUMNS "MOUNT  PATH\n", "STATE", "KIND", "MODE", "START", "END", "PID");
    add_entries(entries, false, list);
    add_entries(programs, true, list);
    for (struct kv_entry_lock lock; kv_entry_lock_next(&r, &lock);) {
        if (json)
            json_array_append_new(list, key_json(&lock));
        else
            print_key(&lock);
    }
    if (json) put_json(json_pack("{so}", "locks", list), JSON_INDENT(2));
    return kv_flush();
}

/* ---- the command ---- */

static int explain(int err)
{
    if (err == -ETIMEDOUT) return fail(EXIT_UNREACHABLE, NO_ANSWER_TEXT);
    return fail(EXIT_FAILED, "cannot list the locks: %s", err_text(err));
}

static int list_locks(const struct cluster *cluster, uint64_t timeout_ms, bool json)
{
    struct cli_client client;
    SCOPED_BUF entries = {0}, programs = {0}, keys = {0};
    cli_client_open(&client, cluster, "locks");
    int status = lock_list_fetch(&client, timeout_ms, &entries);
    if (status >= 0) status = lock_list_fetch_programs(&client, timeout_ms, &programs);
    if (status >= 0) status = lock_list_fetch_keys(&client, timeout_ms, &keys);
    cli_client_close(&client);
    if (status < 0) return explain(status);
    return print_entries(buf_slice(&entries), buf_slice(&programs), buf_slice(&keys), json);
}

int cmd_locks(int argc, char **argv)
{
    struct locks_args a = {.timeout_ms = DEFAULT_TIMEOUT_MS};
    struct parsed_line parsed;
    struct cluster cluster;
    int code = options_parse(&command_line, argc, argv, &a, &parsed);
    if (code) return code;
    if (parsed.count)
        return usage_error("locks", "unexpected argument '%s'; name the cluster with -C", parsed.operands[0]);
    code = cluster_parse("locks", a.spec, &cluster);
    return code ? code : list_locks(&cluster, a.timeout_ms, a.json);
}
