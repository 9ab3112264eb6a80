/* fingerprint.c - see fingerprint.h. The file holds two u64 hashes: of the mapper with the combiner, and of the
 * reducer. One byte follows them: the version of the rules for tasks. Paths are not hashed, because they depend
 * on the mount point. */
#include "mr/plan/state/fingerprint.h"

#include <fnmatch.h>
#include <stdlib.h>
#include <unistd.h>

#include "mr/job/programs/script.h"
#include "mr/job/programs/shipped.h"
#include "mr/plan/split.h"
#include "mr/util.h"

#define HASHED_BYTES ((size_t)16 * MIB) /* A larger file is identified by its size and modification time. */
#define HASHES_BYTES (2 * sizeof(uint64_t))
#define RECORD_BYTES (HASHES_BYTES + 1)
#define RULES        5 /* Release 0.14.0 wrote 4. */

struct fingerprints {
    uint64_t map, reduce;
};

static void add_file(void *arg, const char *word, const char *path)
{
    uint64_t *hash = arg;
    SCOPED_BUF bytes = {0};
    struct stat st;
    if (stat(path, &st) < 0) return;
    if ((size_t)st.st_size > HASHED_BYTES || file_read(path, HASHED_BYTES, &bytes) < 0) {
        put_i64(&bytes, st.st_size);
        put_i64(&bytes, mr__mtime(&st));
    }
    *hash = hash64(*hash, bytes.p, bytes.n);
}

static void add_program(uint64_t *hash, const char *program, const char *cwd)
{
    if (program && !mr__program_is_built_in(program)) mr__script_files(program, cwd, add_file, hash);
}

/* Any other shipped file may be a module or table that the mapper reads. */
static bool only_reducer_names(const struct job *j, const char *name)
{
    return strstr(j->reduce, name) && !strstr(j->map, name) && !(j->combine && strstr(j->combine, name));
}

/* Names count inside a directory. Python rewrites its caches whenever someone tries the package out. */
static int add_entry(void *arg, const struct mr_tree_entry *e)
{
    uint64_t *hash = arg;
    if (strstr(e->suffix, "/__pycache__")) return 0;
    *hash = hash64(*hash, e->suffix, strlen(e->suffix));
    if (!e->is_directory) add_file(hash, e->path, e->path);
    return 0;
}

static struct fingerprints fingerprints_of(const struct job *j)
{
    struct fingerprints f = {0};
    const char *cwd = mr__shipped_search_root(j);
    for (uint32_t i = 0; i < j->files.count; i++) {
        SCOPED_TEXT path = mr__shipped_path(j, i);
        struct stat st;
        if (stat(path, &st) == 0 && S_ISDIR(st.st_mode))
            mr__tree_walk(path, add_entry, &f.map, NULL);
        else
            add_file(only_reducer_names(j, mr__shipped_name(j, i)) ? &f.reduce : &f.map, path, path);
    }
    add_program(&f.map, j->map, cwd);
    add_program(&f.map, j->combine, cwd);
    add_program(&f.reduce, j->reduce, cwd);
    return f;
}

/* An epoch without a record has run no task. */
static void compare_epoch(const struct fingerprints *now, const char *path, uint32_t epoch, struct valid_epochs *valid)
{
    SCOPED_TEXT programs = str_printf("%s/epoch-%u/programs", path, epoch);
    SCOPED_BUF record = {0};
    if (file_read(programs, RECORD_BYTES, &record) == 0 && record.n >= HASHES_BYTES) {
        bool map = load_u64(record.p) != now->map;
        if (map) valid->map = epoch + 1;
        if (map || load_u64(record.p + sizeof(uint64_t)) != now->reduce) valid->reduce = epoch + 1;
        if (record.n < RECORD_BYTES || record.p[HASHES_BYTES] != RULES) valid->rules = epoch + 1;
    }
}

struct valid_epochs mr__fingerprint_compare(const struct job *j, const char *path, uint32_t epochs)
{
    struct fingerprints now = fingerprints_of(j);
    struct valid_epochs valid = {0};
    for (uint32_t epoch = 0; epoch < epochs; epoch++) compare_epoch(&now, path, epoch, &valid);
    return valid;
}

int mr__fingerprint_record(const struct job *j, const struct jobdir *d, struct buf *why)
{
    struct fingerprints now = fingerprints_of(j);
    uint8_t record[RECORD_BYTES] = {[HASHES_BYTES] = RULES};
    store_u64(record, now.map);
    store_u64(record + sizeof(uint64_t), now.reduce);
    int rc = mr__write_new(d->own, "programs", slice_of(record, sizeof record));
    if (rc < 0) buf_printf(why, "cannot write to the job's directory %s: %s", d->path, err_text(rc));
    return rc;
}

uint64_t mr__fingerprint_recipe(const struct job *j)
{
    uint64_t hash = mr__job_command_hash(j);
    for (uint32_t i = 0; i < j->files.count; i++) {
        SCOPED_TEXT path = mr__shipped_path(j, i);
        hash = hash64(hash, basename(path), strlen(basename(path)));
        mr__tree_walk(path, add_entry, &hash, NULL);
    }
    return hash | 1;
}

struct scripts {
    uint64_t found;
    const char *first_argument; /* It is the script of an interpreter. */
};

static void add_script(void *arg, const char *word, const char *path)
{
    struct scripts *s = arg;
    if (access(path, X_OK) == 0 || strcmp(word, s->first_argument) == 0 ||
        fnmatch("*.@(sh|py|pl|rb|js|lua|awk|sed|jq|R)", word, FNM_EXTMATCH) == 0)
        add_file(&s->found, word, path);
}

uint64_t mr__fingerprint_scripts(const struct job *j)
{
    char **words = mr__string_vector(buf_slice(&j->command));
    struct scripts s = {.first_argument = words[1] ? words[1] : ""};
    mr__script_files(j->map, mr__shipped_search_root(j), add_script, &s);
    free(words);
    return s.found;
}
