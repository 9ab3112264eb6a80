/* environment.c - see environment.h. */
#include "mr/job/programs/environment.h"

#include <ctype.h>
#include <unistd.h>

#include "mr/job/programs/script.h"
#include "mr/job/programs/shipped.h"
#include "mr/util.h"

#define SEARCHED_BYTES MIB /* Larger files are not searched for the names of variables. */

/* These lists hold prefixes of "NAME=VALUE", separated by spaces. */
static const char machine_variables[] =
    "HOME= USER= LOGNAME= SHELL= MAIL= HOST= HOSTNAME= PWD= OLDPWD= SHLVL= _= TMPDIR= TMP= TEMP= " /* the account */
    "DISPLAY= WAYLAND_DISPLAY= XAUTHORITY= SSH_ XDG_RUNTIME_DIR= XDG_SESSION_ DBUS_SESSION_ KRB5CCNAME= " /* the login
                                                                                                           */
    "INVOCATION_ID= JOURNAL_STREAM= NOTIFY_SOCKET= SYSTEMD_EXEC_PID= "
    "SLURM_ SLURMD_ SRUN_ PBS_ LSB_ SGE_ PMI_ PMIX_ OMPI_ " /* the scheduler */
    "CUDA_VISIBLE_DEVICES= ROCR_VISIBLE_DEVICES= GPU_DEVICE_ORDINAL= QUORUMFS_IDENTITY= QUORUMFS_CLUSTER= MR_WORKER_";
static const char locale_variables[] = "LANG= LANGUAGE= LC_ TZ=";

static bool is_listed(const char *entry, const char *list)
{
    while (*list) {
        size_t n = strcspn(list, " ");
        if (strncmp(entry, list, n) == 0) return true;
        list += n + (list[n] == ' ');
    }
    return false;
}

static bool is_job_variable(const char *entry) { return strchr(entry, '=') && !is_listed(entry, machine_variables); }

static void put_entry(struct buf *block, const char *entry) { put_bytes(block, slice_of(entry, strlen(entry) + 1)); }

void mr__environment_export(struct buf *block)
{
    for (char **entry = environ; entry && *entry; entry++)
        if (is_job_variable(*entry)) put_entry(block, *entry);
}

char **mr__environment_import(struct slice block)
{
    SCOPED_BUF all = {0};
    if (block.n && block.p[block.n - 1] != 0) return NULL;
    for (char **entry = environ; entry && *entry; entry++)
        if (is_listed(*entry, machine_variables)) put_entry(&all, *entry);
    for (size_t at = 0; at < block.n; at += strlen((const char *)block.p + at) + 1)
        if (is_job_variable((const char *)block.p + at)) put_entry(&all, (const char *)block.p + at);
    return mr__string_vector(buf_slice(&all));
}

static bool is_user_code(const char *program) { return program && !mr__program_is_built_in(program); }

bool mr__job_has_user_code(const struct job *j)
{
    return is_user_code(j->map) || is_user_code(j->combine) || is_user_code(j->reduce);
}

bool mr__is_command(const char *program) { return is_user_code(program) && !mr__program_is_shared_object(program); }

bool mr__job_runs_commands(const struct job *j)
{
    return mr__is_command(j->map) || mr__is_command(j->combine) || mr__is_command(j->reduce);
}

static void add_file(void *source, const char *word, const char *path)
{
    SCOPED_BUF content = {0};
    if (file_read(path, SEARCHED_BYTES, &content) == 0) put_bytes(source, buf_slice(&content));
    put_u8(source, '\n');
}

static int add_entry(void *source, const struct mr_tree_entry *e)
{
    if (!e->is_directory) add_file(source, e->path, e->path);
    return 0;
}

static void add_program(struct buf *source, const char *program, const struct job *j)
{
    if (!is_user_code(program)) return;
    buf_printf(source, "%s\n", program);
    mr__script_files(program, mr__shipped_search_root(j), add_file, source);
}

static bool is_name_byte(uint8_t byte) { return isalnum(byte) || byte == '_'; }

/* Other entries, such as the functions that bash exports, do not survive /bin/sh. */
static bool is_shell_name(struct slice name)
{
    for (size_t i = 0; i < name.n; i++)
        if (!is_name_byte(name.p[i])) return false;
    return true;
}

/* `source` begins and ends with a newline. */
static bool mentions(struct slice source, struct slice name)
{
    const uint8_t *at = source.p + 1, *end = source.p + source.n - 1;
    for (; name.n && at < end && (at = memmem(at, (size_t)(end - at), name.p, name.n)); at++)
        if (!is_name_byte(at[-1]) && !is_name_byte(at[name.n])) return true;
    return false;
}

/* --set replaces the variable in every task. */
static bool is_parameter(const struct job *j, struct slice name)
{
    SCOPED_TEXT text = mr__str(name);
    return mr__format_param(&j->format, text) != NULL;
}

struct environment_digest mr__environment_digest(const struct job *j)
{
    struct environment_digest digest = {0};
    SCOPED_BUF source = {0};
    uint64_t salt = hash64(1, j->id, strlen(j->id));

    put_u8(&source, '\n');
    add_program(&source, j->map, j);
    add_program(&source, j->combine, j);
    add_program(&source, j->reduce, j);
    for (uint32_t i = 0; i < j->files.count; i++) {
        SCOPED_TEXT path = mr__shipped_path(j, i);
        mr__tree_walk(path, add_entry, &source, NULL);
    }
    for (char **entry = environ; entry && *entry; entry++) {
        struct slice name = slice_of(*entry, strcspn(*entry, "="));
        if (!is_job_variable(*entry) || !is_shell_name(name) || is_parameter(j, name)) continue;
        uint32_t hash = (uint32_t)hash64(salt, *entry, strlen(*entry));
        digest.all ^= hash;
        if (is_listed(*entry, locale_variables) || mentions(buf_slice(&source), name)) digest.used ^= hash;
    }
    return digest;
}
