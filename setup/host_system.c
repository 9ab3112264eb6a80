/* host_system.c - runs a machine's node as quorumfs.service, and its mount from /etc/fstab. Other lines of node.conf
 * and fstab are kept. */
#include <fcntl.h>
#include <inttypes.h>
#include <linux/fs.h>
#include <mntent.h>
#include <pwd.h>
#include <spawn.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "cluster/mount_record.h"
#include "cluster/files.h"
#include "setup/host.h"
#include "setup/up.h"
#include "mount/mount.h"

#define USER         "quorumfs"
#define UNIT         "quorumfs.service"
#define NODE_CONF    MACHINE_SYSTEM_DIR "/node.conf"
#define FSTAB        "/etc/fstab"
#define DEFAULT_DATA "/var/lib/quorumfs"
#define BLOCK_BEGIN  "# BEGIN quorumfs init or join; `quorumfs leave` removes these lines.\n"
#define BLOCK_END    "# END quorumfs init or join\n"
#define POLL_MS      100

/* `object` may be NULL. systemctl prints its own reason. */
static int systemctl(const char *verb, const char *object)
{
    const char *argv[] = {"systemctl", "--quiet", verb, object, NULL};
    pid_t pid = 0;
    int status = 0;
    int err = posix_spawnp(&pid, argv[0], NULL, NULL, (char *const *)argv, environ);
    if (err) return fail(EXIT_FAILED, "cannot run systemctl: %s", err_text(-err));
    if (waitpid(pid, &status, 0) == pid && status == 0) return EXIT_OK;
    return fail(EXIT_FAILED, "`systemctl %s%s%s` failed; correct the cause and repeat the command", verb,
                object ? " " : "", object ? object : "");
}

int system_check(const char *command)
{
    if (geteuid() != 0) return fail(EXIT_FAILED, "%s needs root; use sudo, or keep everything in --dir DIR", command);
    if (access("/run/systemd/system", F_OK) != 0)
        return fail(EXIT_FAILED, "this machine does not run systemd; use `quorumfs %s --dir DIR`", command);
    if (getpwnam(USER) && access("/usr/libexec/quorumfs/run-node", X_OK) == 0) return EXIT_OK;
    return fail(EXIT_FAILED, UNIT " is not installed; install the Debian package, or use --dir DIR");
}

/* ---- the block in a configuration file ---- */

static void remove_block(char *text)
{
    char *begin = strstr(text, BLOCK_BEGIN), *end = begin ? strstr(begin, BLOCK_END) : NULL;
    if (end) memmove(begin, end + strlen(BLOCK_END), strlen(end + strlen(BLOCK_END)) + 1);
}

/* Replaces the block, which always comes last. NULL only removes it. */
static int write_block(const char *path, const char *lines)
{
    char *text = NULL, *whole = NULL;
    int code = files_read(path, &text);
    if (!code && (lines || strstr(text, BLOCK_BEGIN))) {
        remove_block(text);
        const char *newline = text[0] && text[strlen(text) - 1] != '\n' ? "\n" : "";
        check(!lines || asprintf(&whole, "%s%s" BLOCK_BEGIN "%s" BLOCK_END, text, newline, lines) > 0);
        code = files_write(path, slice_str(whole ? whole : text), 0644);
    }
    free(whole);
    free(text);
    return code;
}

/* Leaves `value` as it is unless the administrator has assigned the setting. */
static int read_setting(const char *name, char value[PATH_MAX])
{
    char *text = NULL, *save = NULL;
    int code = files_read(NODE_CONF, &text);
    remove_block(text);
    for (char *line = strtok_r(text, "\n", &save); line; line = strtok_r(NULL, "\n", &save)) {
        line += strspn(line, " \t");
        if (strncmp(line, name, strlen(name)) != 0 || line[strlen(name)] != '=') continue;
        line += strlen(name) + 1;
        bool quoted = *line == '"' || *line == '\'';
        snprintf(value, PATH_MAX, "%.*s", (int)strcspn(line + quoted, quoted ? "\"'" : " \t"), line + quoted);
    }
    free(text);
    return code;
}

/* ---- the node ---- */

static bool holds_data(const char *dir) { return access(machine_path(dir, "meta").text, F_OK) == 0; }

/* The data that `leave` has kept stays where it is, and the new node gets a subdirectory. */
static int check_unused(struct machine *m)
{
    char id[PATH_MAX] = "", base[PATH_MAX] = DEFAULT_DATA;
    if (m->role != ROLE_NODE) return EXIT_OK;
    int code = read_setting("ID", id);
    if (!code) code = read_setting("DATA", base);
    if (code) return code;
    if (id[0])
        return fail(EXIT_FAILED, NODE_CONF " already configures node %s of a cluster, which was left unchanged", id);
    if (holds_data(base) && !m->has_left)
        return fail(EXIT_FAILED, "%s already holds the data of a cluster, which was left unchanged; move it away first",
                    base);
    snprintf(m->data, sizeof m->data, "%s", base);
    for (unsigned n = 2; holds_data(m->data); n++) snprintf(m->data, sizeof m->data, "%.4000s/data%u", base, n);
    return EXIT_OK;
}

static int give_to_user(const char *path)
{
    const struct passwd *user = getpwnam(USER);
    if (user && lchown(path, user->pw_uid, user->pw_gid) == 0) return EXIT_OK;
    return fail(EXIT_FAILED, "cannot give %s to the user " USER ": %s", path, err_text(-errno));
}

/* The node reads the CA, and replaces the identities when it renews them. */
static int place_data(struct machine *m)
{
    static const char *const names[] = {"ca.key", "ca.crt", "node.pem", "admin.pem", "mount.pem", "."};
    struct machine_path tls = machine_path(m->dir, MACHINE_TLS);
    int code = files_make_directory(m->data, 0700);
    if (!code) code = give_to_user(machine_path(m->data, ".").text);
    for (size_t i = 0; !code && i < sizeof names / sizeof *names; i++)
        code = give_to_user(machine_path(tls.text, names[i]).text);
    return code;
}

static int configure_node(const struct machine *m)
{
    char members[HOST_PEERS_BYTES], *lines = NULL;
    bool joins = !m->founder && host_peers(m, members);
    if (!joins) snprintf(members, sizeof members, "%" PRIu64 "=%s", m->node.id, m->node.addr);
    check(asprintf(&lines,
                   "ID=%" PRIu64 "\nCLUSTER='%s'\nJOIN='%s'\nLISTEN='%s'\nDATA='%s'\nIDENTITY=%s\nCA=%s/" MACHINE_TLS
                   "\n%s",
                   m->node.id, joins ? "" : members, joins ? members : "", m->listen, m->data,
                   machine_identity(m->dir, ROLE_NODE).text, m->dir,
                   m->founder && m->stage == STAGE_ENROLLED ? "OPTIONS=\"$OPTIONS --new\"\n" : "") > 0);
    int code = write_block(NODE_CONF, lines);
    free(lines);
    return code;
}

/* The settings of a finished machine belong to its administrator. */
static int start_node(const struct machine *m, bool restart)
{
    int code = m->stage == STAGE_DONE ? EXIT_OK : configure_node(m);
    if (!code) code = systemctl("enable", UNIT);
    if (!code) code = systemctl(restart ? "restart" : "start", UNIT);
    struct io_loop *loop = io_loop_new();
    for (time_t end = time(NULL) + HOST_START_MS / 1000; !code; pause_ms(POLL_MS)) {
        int err = host_ask_node(loop, m);
        if (!err) break;
        if (time(NULL) > end) code = host_node_silent(m, err, "`journalctl -u quorumfs`");
    }
    io_loop_free(loop);
    return code;
}

/* ---- the mount ---- */

static int check_mount(const struct machine *m)
{
    char *text = NULL;
    int code = files_read(FSTAB, &text);
    remove_block(text);
    FILE *table = text[0] ? fmemopen(text, strlen(text), "r") : NULL;
    for (const struct mntent *entry; !code && table && (entry = getmntent(table));)
        if (strcmp(entry->mnt_dir, m->mount) == 0)
            code = fail(EXIT_FAILED, FSTAB " already has an entry for %s; choose another --mount", m->mount);
    if (table) fclose(table);
    free(text);
    return code;
}

/* While nothing is mounted, an immutable mount point keeps even root from writing to the local disk. */
static int set_immutable(const char *point, bool on)
{
    int flags = 0, fd = open(point, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool done = fd >= 0 && ioctl(fd, FS_IOC_GETFLAGS, &flags) == 0;
    flags = on ? flags | FS_IMMUTABLE_FL : flags & ~FS_IMMUTABLE_FL;
    int err = done && ioctl(fd, FS_IOC_SETFLAGS, &flags) == 0 ? 0 : -errno;
    if (fd >= 0) close(fd);
    return err;
}

static int protect(const char *point)
{
    int code = files_make_directory(point, 0755);
    int err = code ? 0 : set_immutable(point, true);
    if (!err) return code;
    chmod(point, 0555);
    return fail(EXIT_OK, "warning: cannot make %s immutable (%s), so root can write to it while it is not mounted",
                point, err_text(err));
}

/* The entry needs no `nofail`, because mounting does not wait for the cluster. */
static int configure_mount(const struct machine *m)
{
    char *line = NULL;
    size_t length = 0;
    FILE *to = open_memstream(&line, &length);
    check(to);
    fputs(MACHINE_SYSTEM_DIR " ", to);
    for (const char *c = m->mount; *c; c++) fprintf(to, strchr(" \t\\", *c) ? "\\%03o" : "%c", *c);
    fprintf(to, " quorumfs _netdev,nowait%s 0 0\n", m->writeback ? ",writeback" : "");
    check(fclose(to) == 0);
    int code = write_block(FSTAB, line);
    free(line);
    return code ? code : systemctl("daemon-reload", NULL);
}

static int start_mount(const struct machine *m)
{
    int code = mount_is_at(m->mount) ? EXIT_OK : protect(m->mount);
    if (!code && m->stage != STAGE_DONE) code = configure_mount(m);
    return code ? code : systemctl("start", m->mount);
}

static int unmount(const struct machine *m, bool force)
{
    char record[PATH_MAX];
    if (mount_is_at(m->mount) && force) umount2(m->mount, MNT_FORCE | MNT_DETACH | UMOUNT_NOFOLLOW);
    if (mount_is_at(m->mount) && umount2(m->mount, UMOUNT_NOFOLLOW) != 0)
        return fail(EXIT_FAILED, "cannot unmount %s: %s; stop the programs that use it, or use --force", m->mount,
                    err_text(-errno));
    int code = EXIT_OK;
    while (!code && mount_record_find_unmounted(MOUNT_RECORDS_SYSTEM, record))
        code = up_stop_mount(record, UP_WAIT_MS, force);
    return code;
}

static int remove_all(const struct machine *m)
{
    bool ran_node = m->node.id != 0;
    int code = write_block(FSTAB, NULL);
    if (!code && ran_node) code = systemctl("disable", UNIT);
    if (!code && ran_node) code = systemctl("stop", UNIT);
    if (!code) code = write_block(NODE_CONF, NULL);
    if (!code) code = systemctl("daemon-reload", NULL);
    if (!code) set_immutable(m->mount, false);
    return code;
}

const struct host system_host = {check_unused, check_mount, place_data, start_node, start_mount, unmount, remove_all};
