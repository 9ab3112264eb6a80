/* host_system.c - runs a machine's node as quorumfs.service, and its mount from /etc/fstab. Other lines of node.conf
 * and fstab are kept. */
#include <fcntl.h>
#include <inttypes.h>
#include <mntent.h>
#include <pwd.h>
#include <stdlib.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "admin/client/host/mount_record.h"
#include "admin/client/files.h"
#include "admin/client/host/kept_pages.h"
#include "admin/setup/fstab.h"
#include "admin/setup/host.h"
#include "admin/setup/up.h"
#include "mount/mount.h"
#include "base/format.h"
#include "admin/setup/config_block.h"
#include "admin/setup/data.h"
#include "admin/setup/node_conf.h"
#include "admin/setup/setup.h"
#include "admin/setup/systemd.h"
#include "util/bare_point.h"
#include "util/path.h"

#define USER      "quorumfs"
#define NODE_CONF MACHINE_SYSTEM_DIR "/node.conf"
#define FSTAB     "/etc/fstab"
#define HELPER    "/sbin/mount.quorumfs"
#define SUSPENDED MACHINE_SYSTEM_DIR "/suspended" /* holds the block of FSTAB while the machine is suspended */

int system_check(const char *command)
{
    if (geteuid() != 0) return fail(EXIT_FAILED, "%s needs root; use sudo, or keep everything in --dir DIR", command);
    if (access("/run/systemd/system", F_OK) != 0)
        return fail(EXIT_FAILED, "this machine does not run systemd; use `quorumfs %s --dir DIR`", command);
    if (systemd_unit_is("LoadState", "|not-found|"))
        return fail(EXIT_FAILED, SYSTEMD_UNIT
                    " is not installed; run the archive's ./install, install the Debian package, run `meson "
                    "install`, or use --dir DIR");
    if (getpwnam(USER)) return EXIT_OK;
    return fail(EXIT_FAILED, "the user " USER " does not exist; run `systemd-sysusers`, or use --dir DIR");
}

/* ---- the configuration files ---- */

/* NULL only removes the block. */
static int write_block(const char *path, const char *lines)
{
    char *text = NULL;
    int code = files_read(path, &text);
    char *changed = config_block_replace(text, lines);
    if (!code && strcmp(text, changed) != 0) code = files_write(path, slice_str(changed), 0644);
    free(changed);
    free(text);
    return code;
}

/* Reads a file without its block. The caller frees the text, also after a failure. */
static int read_outside_block(const char *path, char **text)
{
    char *whole = NULL;
    int code = files_read(path, &whole);
    *text = config_block_replace(whole, NULL);
    free(whole);
    return code;
}

/* `read` is files_read or read_outside_block. The caller frees `conf`, also after a failure. The node itself reports
 * invalid lines. */
static int read_conf(int (*read)(const char *path, char **text), struct node_conf *conf)
{
    char *text = NULL;
    int code = read(NODE_CONF, &text);
    *conf = node_conf_parse(slice_str(text));
    free(text);
    return code;
}

/* Leaves `out` as it is unless the file assigns the setting. */
static void take_setting(const struct node_conf *conf, enum node_setting setting, char *out, size_t size)
{
    if (conf->values[setting]) snprintf(out, size, "%s", conf->values[setting]);
}

static bool has_id(const struct node_conf *conf) { return node_conf_get(conf, CONF_ID)[0]; }

/* ---- the node ---- */

static int load(struct machine *m)
{
    struct node_conf conf;
    int code = read_conf(files_read, &conf);
    if (m->node.id && m->stage >= STAGE_MEMBER && m->stage <= STAGE_DONE && has_id(&conf)) {
        take_setting(&conf, CONF_DATA, m->data, sizeof m->data);
        take_setting(&conf, CONF_LISTEN, m->listen, sizeof m->listen);
        take_setting(&conf, CONF_HTTP, m->http, sizeof m->http);
        /* A setting that seems to be missing may be on an invalid line. */
        if (conf.values[CONF_WITNESS] || !conf.fault)
            m->witness = strcmp(node_conf_get(&conf, CONF_WITNESS), "yes") == 0;
        if ((conf.values[CONF_STORES] || !conf.fault) &&
            !machine_stores_parse(node_conf_get(&conf, CONF_STORES), &m->stores))
            code = fail(EXIT_FAILED, "STORES in " NODE_CONF " has more than %u paths, or one that is too long",
                        LOG_STORES_MAX);
    }
    node_conf_free(&conf);
    return code;
}

static int check_unused(const struct machine *m)
{
    struct node_conf conf;
    int code = read_conf(read_outside_block, &conf);
    if (!code && m->role == ROLE_NODE && conf.fault) code = fail(EXIT_FAILED, NODE_CONF ": %s", conf.fault);
    if (!code && m->role == ROLE_NODE && has_id(&conf))
        code = fail(EXIT_FAILED, NODE_CONF " already configures node %s of a cluster, which was left unchanged",
                    node_conf_get(&conf, CONF_ID));
    node_conf_free(&conf);
    return code;
}

static int defaults(char data[PATH_MAX], char http[ADDR_MAX])
{
    struct node_conf conf, presets = {0};
    int code = read_conf(read_outside_block, &conf);
    const char *path = node_conf_get(&conf, CONF_DATA);
    snprintf(data, PATH_MAX, "%s", path[0] ? path : node_conf_get(&presets, CONF_DATA));
    snprintf(http, ADDR_MAX, "%s", node_conf_get(&conf, CONF_HTTP));
    node_conf_free(&conf);
    return code;
}

/* In a private /tmp the node would even start, and lose its data whenever it stops. */
static int check_data(const char *path)
{
    static const struct {
        const char *dir, *property;
    } closed[] = {{"/home", "ProtectHome"}, {"/root", "ProtectHome"},   {"/run/user", "ProtectHome"},
                  {"/tmp", "PrivateTmp"},   {"/var/tmp", "PrivateTmp"}, {"/dev", "PrivateDevices"}};
    for (size_t i = 0; i < sizeof closed / sizeof *closed; i++)
        if (path_is_within(path, closed[i].dir) && systemd_unit_is(closed[i].property, "|yes|read-only|tmpfs|"))
            return fail(EXIT_FAILED,
                        SYSTEMD_UNIT " cannot use the data directory %s, because it has %s set; choose one "
                                     "outside %s, such as /srv/quorumfs",
                        path, closed[i].property, closed[i].dir);
    return EXIT_OK;
}

static int give_to_user(const char *path)
{
    const struct passwd *user = getpwnam(USER);
    if (user && lchown(path, user->pw_uid, user->pw_gid) == 0) return EXIT_OK;
    return fail(EXIT_FAILED, "cannot give %s to the user " USER ": %s", path, err_text(-errno));
}

static int give(const struct machine *m, const char *path)
{
    int code = give_to_user(machine_path(path, ".").text);
    return code ? code : data_give_store(path, path);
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

/* Without --http, a setting outside the block stays in force. */
static int configure_node(const struct machine *m)
{
    char members[HOST_MEMBERS_BYTES], data[PATH_MAX], http[ADDR_MAX], stores[MACHINE_STORES_TEXT];
    struct buf lines = {0};
    bool joins = host_members(m, members);
    int code = defaults(data, http);
    buf_printf(&lines,
               "ID=%" PRIu64 "\nCLUSTER='%s'\nJOIN='%s'\nLISTEN='%s'\nDATA='%s'\nIDENTITY=%s\nCA=%s/" MACHINE_TLS "\n",
               m->node.id, joins ? "" : members, joins ? members : "", m->listen, m->data,
               machine_identity(m->dir, ROLE_NODE).text, m->dir);
    if (m->http_given || strcmp(m->http, http) != 0) buf_printf(&lines, "HTTP='%s'\n", m->http);
    if (m->stores.n) buf_printf(&lines, "STORES='%s'\n", machine_stores_format(&m->stores, stores));
    if (m->witness) buf_printf(&lines, "WITNESS=yes\n");
    if (m->no_mount) buf_printf(&lines, "OPTIONS=\"$OPTIONS --member-file %s/" MACHINE_NODE_LIST "\"\n", m->dir);
    if (m->has_moved) buf_printf(&lines, "OPTIONS=\"$OPTIONS --advertise %s\"\n", m->node.addr);
    if (m->founder && m->stage == STAGE_ENROLLED) buf_printf(&lines, "OPTIONS=\"$OPTIONS --new\"\n");
    if (!code) code = write_block(NODE_CONF, (char *)lines.p);
    buf_free(&lines);
    return code;
}

static int save_stores(const struct machine *m)
{
    struct node_conf conf = {0};
    char stores[MACHINE_STORES_TEXT];
    int code = configure_node(m);
    if (!code) code = read_conf(files_read, &conf);
    if (!code && strcmp(node_conf_get(&conf, CONF_STORES), machine_stores_format(&m->stores, stores)) != 0)
        code = fail(EXIT_FAILED, "another line of " NODE_CONF " sets STORES; change it to '%s', and repeat the command",
                    stores);
    node_conf_free(&conf);
    return code ? code : systemd_control("daemon-reload", NULL);
}

static int poll_node(struct io_loop *loop, void *started)
{
    if (!systemd_unit_is("SubState", "|auto-restart|failed|dead|")) return EXIT_OK;
    fail(EXIT_FAILED,
         "the node exited during start-up; correct the cause and repeat the command. Its journal ends with:");
    systemd_print_log(*(time_t *)started);
    return EXIT_FAILED;
}

/* The settings of a finished machine belong to its administrator, unless they are gone, as after a purge.
 *
 * A reload of systemd, which `enable` implies, examines every mount point, and without -o quickstat takes minutes while
 * the cluster is unavailable. It is therefore done only for a new DATA or STORES, which the generator reads. */
static int start_node(const struct machine *m, bool restart)
{
    struct node_conf before;
    char stores[MACHINE_STORES_TEXT];
    time_t started = time(NULL);
    int code = read_conf(files_read, &before);
    if (!code && (restart || m->stage != STAGE_DONE || !has_id(&before))) code = configure_node(m);
    bool other_disks = strcmp(node_conf_get(&before, CONF_DATA), m->data) != 0 ||
                       strcmp(node_conf_get(&before, CONF_STORES), machine_stores_format(&m->stores, stores)) != 0;
    node_conf_free(&before);
    if (!code && !systemd_unit_is("UnitFileState", "|enabled|"))
        code = systemd_control("enable", SYSTEMD_UNIT);
    else if (!code && other_disks)
        code = systemd_control("daemon-reload", NULL);
    restart |= systemd_unit_is("SubState", "|auto-restart|");
    if (!code) code = systemd_control(restart ? "restart" : "start", SYSTEMD_UNIT);
    return code ? code
                : host_await_node(m, &(struct node_wait){poll_node, &started, .log = "`journalctl -u quorumfs`"});
}

static int stop_node(const struct machine *m) { return systemd_control("stop", SYSTEMD_UNIT); }

/* ---- the mount ---- */

/* Returns true if the table has an entry for the mount point or, if that is NULL, for any quorumfs mount. */
static bool has_entry(char *text, const char *point)
{
    bool found = false;
    FILE *table = text[0] ? fmemopen(text, strlen(text), "r") : NULL;
    for (const struct mntent *e; !found && table && (e = getmntent(table));)
        found = point ? fstab_is_point(e->mnt_dir, point) : strstr(e->mnt_type, "quorumfs") != NULL;
    if (table) fclose(table);
    return found;
}

static int check_mount(const struct machine *m)
{
    char *text = NULL;
    int code = read_outside_block(FSTAB, &text);
    if (!code && has_entry(text, m->mount))
        code = fail(EXIT_FAILED, FSTAB " already has an entry for %s; choose another --mount", m->mount);
    free(text);
    const int err = code ? 0 : bare_point_try_guard(m->mount);
    if (!err) return code;
    return fail(EXIT_FAILED,
                "cannot make %s immutable (%s), so programs could write to the local disk while it is not mounted; "
                "choose a --mount that accepts `chattr +i` or is inside a read-only mount, or use --no-mount",
                m->mount, err_text(err));
}

/* check_mount() has tried the seal, except on a machine that an earlier release has set up. Refusing to mount there
 * would leave the directory bare. */
static int protect(const char *point)
{
    const int code = files_make_directory(point, 0755);
    if (code) return code;
    char *real = mount_point(point);
    const int err = real ? bare_point_guard(real, BARE_LASTING) : -errno;
    free(real);
    if (!err) return EXIT_OK;
    chmod(point, 0555);
    return fail(EXIT_OK, "warning: cannot make %s immutable (%s), so root can write to it while it is not mounted",
                point, err_text(err));
}

/* The entry needs no `nofail`, because mounting does not wait for the cluster. */
static int configure_mount(const struct machine *m)
{
    char *saved = NULL;
    struct buf line = {0};
    int code = files_read(SUSPENDED, &saved);
    buf_printf(&line, MACHINE_SYSTEM_DIR " ");
    for (const char *c = m->mount; *c; c++) buf_printf(&line, strchr(" \t\\", *c) ? "\\%03o" : "%c", *c);
    buf_printf(&line, " quorumfs _netdev,nowait,quickstat%s%s%s 0 0\n", m->writeback ? ",writeback" : "",
               m->mount_options[0] ? "," : "", m->mount_options);
    if (!code) code = write_block(FSTAB, saved[0] && m->stage == STAGE_DONE ? saved : (char *)line.p);
    buf_free(&line);
    free(saved);
    return code ? code : systemd_control("daemon-reload", NULL);
}

static int start_mount(const struct machine *m)
{
    char *text = NULL;
    int code = files_read(FSTAB, &text);
    if (!code && !mount_is_at(m->mount)) code = protect(m->mount);
    if (!code && (m->stage != STAGE_DONE || !has_entry(text, m->mount))) code = configure_mount(m);
    free(text);
    if (!code) code = files_remove(SUSPENDED);
    if (code || systemd_control("start", m->mount) == EXIT_OK) return code;
    if (access(HELPER, X_OK) == 0) return EXIT_FAILED;
    return fail(EXIT_FAILED, HELPER " is missing; install quorumfs again while /sbin is writable");
}

/* The running mount changes before the reload, which would otherwise wait for an absent cluster. */
static int add_quickstat(const struct machine *m)
{
    char *text = NULL;
    bool wanted = false;
    int code = files_read(FSTAB, &text);
    char *changed = fstab_add_quickstat(text, m->mount, &wanted);
    bool differs = strcmp(text, changed) != 0;
    if (!code && differs) code = files_write(FSTAB, slice_str(changed), 0644);
    if (!code && wanted && host_apply_quickstat(m) && differs) code = systemd_control("daemon-reload", NULL);
    free(changed);
    free(text);
    return code;
}

static int unmount(const struct machine *m, bool force)
{
    char record[PATH_MAX];
    if (!m->no_mount && mount_is_at(m->mount) && force) umount2(m->mount, MNT_FORCE | MNT_DETACH | UMOUNT_NOFOLLOW);
    if (!m->no_mount && mount_is_at(m->mount) && umount2(m->mount, UMOUNT_NOFOLLOW) != 0)
        return fail(EXIT_FAILED, "cannot unmount %s: %s; stop the programs that use it, or use --force", m->mount,
                    err_text(-errno));
    int code = EXIT_OK;
    while (!code && mount_record_find_unmounted(MOUNT_RECORDS_SYSTEM, record))
        code = up_stop_mount(record, UP_WAIT_MS, force, HOST_UNSENT_REMEDY);
    return code;
}

/* The mount point keeps its seal, because programs and container engines remember paths below it. */
static int remove_mount(const struct machine *m)
{
    int code = write_block(FSTAB, NULL);
    return code ? code : systemd_control("daemon-reload", NULL);
}

/* Leaves nothing that starts at boot, or that fails without the package. */
static int deactivate(const struct machine *m)
{
    int code = remove_mount(m);
    if (!code && m->node.id) code = systemd_control("disable", SYSTEMD_UNIT);
    return code || !m->node.id ? code : stop_node(m);
}

static int remove_all(const struct machine *m)
{
    int code = deactivate(m);
    if (!code) code = write_block(NODE_CONF, NULL);
    if (!code) code = files_remove(SUSPENDED);
    return code ? code : systemd_control("daemon-reload", NULL);
}

const struct host system_host = {.load = load,
                                 .check_unused = check_unused,
                                 .defaults = defaults,
                                 .check_data = check_data,
                                 .check_mount = check_mount,
                                 .place_data = place_data,
                                 .give = give,
                                 .save_stores = save_stores,
                                 .start_node = start_node,
                                 .stop_node = stop_node,
                                 .mount = start_mount,
                                 .add_quickstat = add_quickstat,
                                 .unmount = unmount,
                                 .remove_mount = remove_mount,
                                 .remove = remove_all};

/* ---- suspending, for the removal of the package ---- */

static bool is_set_up(const struct machine *m) { return m->stage >= STAGE_ENROLLED && m->stage < STAGE_LEFT; }

static int save_block(void)
{
    char *text = NULL;
    int code = files_read(FSTAB, &text);
    char *lines = config_block_lines(text);
    if (!code && (lines || access(SUSPENDED, F_OK) != 0))
        code = files_write(SUSPENDED, slice_str(lines ? lines : ""), 0644);
    free(lines);
    free(text);
    return code;
}

static void warn_of_own_entries(void)
{
    char *text = NULL;
    if (read_outside_block(FSTAB, &text) == EXIT_OK && has_entry(text, NULL))
        notice("warning: " FSTAB " has quorumfs entries that were added by hand, and that fail without the package");
    free(text);
}

/* Saving the machine keeps the edits of node.conf that a purge would lose. A mount point without a seal is removed, so
 * that no program writes to the local disk in its place. */
static int suspend(struct machine *m, bool force)
{
    if (kept_pages_check_machine(m->dir, force)) return EXIT_FAILED;
    if (m->node.id)
        notice("warning: this machine is still a member of its cluster, as node %" PRIu64
               ", and the cluster survives fewer "
               "failures while that node is stopped. Its data stays in %s. To return, install the package again or run "
               "`quorumfs service resume`. Otherwise run `quorumfs member remove %" PRIu64
               " --revoke` on another member",
               m->node.id, m->data, m->node.id);
    int code = machine_save(m, m->stage);
    if (!code) code = save_block();
    if (!code && !m->no_mount) code = unmount(m, force);
    if (!code) code = deactivate(m);
    if (!code && !m->no_mount) rmdir(m->mount);
    return code;
}

int setup_suspend(bool force)
{
    struct machine m;
    int lock = -1, code = host_open("service", NULL, &m, &lock);
    if (code) return code;
    warn_of_own_entries();
    if (is_set_up(&m)) code = suspend(&m, force);
    if (lock >= 0) close(lock);
    return code;
}

/* The mount does not need this machine's node, so it is started even if the node fails. */
static int resume(const struct machine *m)
{
    if (m->stage != STAGE_DONE)
        return fail(EXIT_FAILED, "`quorumfs %s` was interrupted; repeat it",
                    m->stage == STAGE_LEAVING ? "leave"
                    : m->founder              ? "init"
                                              : "join");
    int code = host_select_identity(m);
    if (!code && m->node.id) code = start_node(m, false);
    if (!code && m->node.id) printf("node %" PRIu64 " is running at %s\n", m->node.id, m->node.addr);
    if (m->no_mount) return code ? code : files_remove(SUSPENDED);
    if (start_mount(m) != EXIT_OK) return EXIT_FAILED;
    printf("mounted at %s\n", m->mount);
    return code;
}

int setup_resume(void)
{
    struct machine m;
    int lock = -1, code = host_open("service", NULL, &m, &lock);
    if (code) return code;
    if (is_set_up(&m)) code = resume(&m);
    if (lock >= 0) close(lock);
    return code;
}
