/* losses.c - see losses.h. */
#include "mr/coordinator/losses.h"

#include <stdlib.h>

#include "mr/coordinator/output.h"
#include "mr/plan/document.h"
#include "mr/job/name_map.h"
#include "mr/plan/omitted.h"
#include "mr/plan/results.h"
#include "mr/coordinator/kind.h"
#include "mr/util.h"
#include "util/listing.h"

enum fate { CONVERTED, UNREAD, SKIPPED, EDITED, FRUITLESS };

struct originals {
    struct omap *fates;       /* by entry_key() */
    struct omap *directories; /* their inodes, by path */
    struct buf key;
    bool in_place;
    size_t lost;
    char *example;
    enum fate fate; /* of the example */
};

/* Two mounts of one cluster have different devices, so the ctime stands in for the device. */
static bool lies_in(struct slice directory, const struct stat *output)
{
    SCOPED_TEXT given = mr__str(directory), path = realpath(given, NULL);
    bool inside = false;
    for (struct stat st; path && !inside && stat(path, &st) == 0; *strrchr(path, '/') = 0)
        inside = st.st_ino == output->st_ino &&
                 (st.st_dev == output->st_dev || mr__input_stamp(&st) == mr__input_stamp(output));
    return inside;
}

static const char *first_input_in(const struct plan *plan, const char *output)
{
    struct slice previous = {0};
    struct stat st;
    if (stat(output, &st) < 0) return NULL;
    for (size_t i = 0; i < plan->files_n; i++) {
        const char *path = plan->files[i].path;
        if (!slice_eq(mr__parent(path), previous) && lies_in(mr__parent(path), &st)) return path;
        previous = mr__parent(path);
    }
    return NULL;
}

int mr__losses_check_apart(const struct plan *plan, const char *output, struct buf *why)
{
    const char *input = first_input_in(plan, output);
    if (input) buf_printf(why, "cannot update %s: it holds the input %s; choose another --output", output, input);
    return input ? -EINVAL : 0;
}

/* Identifies a directory entry through any path and any mount, but distinguishes the hard links of a file. */
static struct slice entry_key(struct originals *o, const char *path, const struct stat *st)
{
    struct slice parent = mr__parent(path);
    uint64_t inode;
    if (!mr__name_get(o->directories, parent, &inode)) {
        SCOPED_TEXT directory = mr__str(parent);
        inode = mr__jobdir_inode(directory, ".");
        mr__name_put(o->directories, parent, inode);
    }
    buf_clear(&o->key);
    put_u64(&o->key, inode);
    put_u64(&o->key, st->st_ino);
    put_bytes(&o->key, slice_str(basename(path)));
    return buf_slice(&o->key);
}

static void note_input(struct originals *o, const struct input_file *file, enum fate fate)
{
    struct stat st;
    SCOPED_TEXT target = NULL;
    if (lstat(file->path, &st) < 0) return;
    if (S_ISLNK(st.st_mode)) {
        mr__name_put(o->fates, entry_key(o, file->path, &st), fate);
        if (stat(file->path, &st) < 0 || !(target = realpath(file->path, NULL))) return;
    }
    if ((uint64_t)st.st_size != file->size || mr__mtime(&st) != file->mtime_ns)
        fate = file->mtime_ns ? EDITED : SKIPPED;
    mr__name_put(o->fates, entry_key(o, target ? target : file->path, &st), fate);
}

static void note_failures(struct originals *o, const struct run *r)
{
    bool mute = mr__kind(r)->writes_elsewhere && mr__kind(r)->writes_elsewhere(r);
    for (size_t i = 0; i < r->plan.splits_n; i++) {
        const struct split *s = &r->plan.splits[i];
        const uint64_t *counted = r->of_maps[i].built_in;
        bool fruitless = mr__maps_are_final(&r->job) && (mute || !counted[MR_OUTPUT_LINES]);
        for (uint32_t k = 0; k <= s->more && (counted[MR_SKIPPED] || fruitless); k++)
            note_input(o, &r->plan.files[s->file + k], counted[MR_SKIPPED] ? SKIPPED : FRUITLESS);
    }
}

static int check_original(void *arg, const struct mr_result *file)
{
    struct originals *o = arg;
    uint64_t fate = UNREAD;
    if (S_ISDIR(file->st->st_mode) || mr__belongs_to_a_job(file->name)) return 0;
    o->in_place |= mr__name_get(o->fates, entry_key(o, file->path, file->st), &fate);
    if (fate == CONVERTED || o->lost++) return 0;
    o->example = str_printf("%s", file->path);
    o->fate = (enum fate)fate;
    return 0;
}

static int refuse(const struct originals *o, const char *output, struct buf *why)
{
    static const char *const reasons[] = {[UNREAD] = "the job does not read",
                                          [SKIPPED] = "the job skips in whole or in part",
                                          [EDITED] = "has changed since the job began",
                                          [FRUITLESS] = "gave no result"};
    buf_printf(why, "will not replace %s: it holds the input, and that would delete %s, which %s", output, o->example,
               reasons[o->fate]);
    if (o->lost > 1) buf_printf(why, ", and %zu more", o->lost - 1);
    buf_printf(why, "; move such files elsewhere, or choose another --output");
    return -ENOTEMPTY;
}

int mr__losses_check_originals(const struct run *r, const char *output, bool finished, struct buf *why)
{
    struct mr_tally tally;
    int rc = mr__results_walk(output, NULL, NULL, &tally);
    if ((rc == 0 || rc == -ENOENT) && tally.files == 0) return 0;
    struct originals o = {.fates = omap_new(), .directories = omap_new()};
    for (size_t i = 0; i < r->plan.files_n; i++) note_input(&o, &r->plan.files[i], CONVERTED);
    if (finished) note_failures(&o, r);
    rc = mr__results_walk(output, check_original, &o, NULL);
    if (rc < 0 && !o.in_place && !first_input_in(&r->plan, output)) rc = 0;
    if (rc < 0)
        buf_printf(why, "cannot search the output %s for originals: %s", output, err_text(rc));
    else if (o.in_place && o.lost)
        rc = refuse(&o, output, why);
    omap_free(o.fates);
    omap_free(o.directories);
    buf_free(&o.key);
    free(o.example);
    return rc;
}

struct succession {
    const char *fresh;
    bool each;
};

static int check_result(void *arg, const struct mr_result *old)
{
    const struct succession *s = arg;
    if (S_ISDIR(old->st->st_mode) || mr__belongs_to_a_job(old->name) || (!s->each && old->st->st_size == 0)) return 0;
    return s->fresh && mr__jobdir_inode(s->fresh, old->name) ? 0 : -ENOTEMPTY;
}

int mr__losses_check_results(const struct run *r, const char *output, const char *fresh, struct buf *why)
{
    struct mr_tally tally;
    uint64_t read;
    /* Even without input, a part may have a header or the frame of its compression. */
    if (!mr__maps_are_final(&r->job) && mr__results_counter(output, "input_bytes", &read) && read == 0) return 0;
    int rc = mr__results_walk(output, check_result, &(struct succession){fresh, mr__maps_are_final(&r->job)}, &tally);
    if (rc == 0 || (rc == -ENOENT && tally.files == 0)) return 0;
    mr__plan_explain_lack(&r->plan, r->plan.empty_input, output, why);
    buf_printf(why, ", or choose another --output");
    return rc;
}

static bool has_no_entry(const char *directory)
{
    LISTING(entries, directory);
    return !listing_next(&entries) && entries.err == 0;
}

int mr__losses_check_mounts(const struct run *r, const char *output, struct buf *why)
{
    SCOPED_BUF unused = {0};
    char **roots = mr__string_vector(buf_slice(&r->plan.empty_roots)), **root = roots;
    while (*root && !has_no_entry(*root)) root++;
    int rc = *root && !mr__maps_are_final(&r->job) ? mr__losses_check_results(r, output, NULL, &unused) : 0;
    if (rc < 0)
        buf_printf(why,
                   "will not replace %s: the input %s is empty, so the result may lack its share; check that it is "
                   "mounted, or leave it out of --input",
                   output, *root);
    free(roots);
    return rc;
}

struct keeping {
    const char *fresh;
    char **skipped; /* the names of those inputs */
    char *directory;
    bool any;
};

/* A plain output does not record its inputs. A result lies below the input's directory, and usually has its stem. */
static bool may_come_from(const char *result, const char *input)
{
    const char *base = basename(input);
    size_t parent = (size_t)(base - input);
    return strncmp(result, input, parent) == 0 &&
           memmem(result + parent, strlen(result + parent), base, strcspn(base, "."));
}

static int keep_if_skipped(void *arg, const struct mr_result *old)
{
    struct keeping *k = arg;
    char **input = k->skipped;
    if (S_ISDIR(old->st->st_mode) || mr__belongs_to_a_job(old->name) || mr__jobdir_inode(k->fresh, old->name)) return 0;
    while (*input && !may_come_from(old->name, *input)) input++;
    if (!*input) return 0;
    SCOPED_TEXT path = str_printf("%s/%s", k->directory, old->name), parent = mr__str(mr__parent(path));
    int rc = file_make_directories(parent, S_IRWXU, S_IRWXU); /* The output may be private. */
    if (rc == 0) rc = mr__output_link(old->path, path);
    if (rc == 0 || rc == -EEXIST) rc = file_sync_directory(parent);
    k->any = true;
    return rc;
}

int mr__losses_keep_skipped(const struct run *r, const char *fresh, struct buf *why)
{
    SCOPED_BUF names = {0};
    if (!mr__jobdir_inode(r->place.output, "_counters")) return 0;
    for (size_t i = 0; i < r->plan.files_n; i++) {
        const char *name = mr__input_result_name(&r->plan.files[i]);
        if (r->of_maps[i].built_in[MR_SKIPPED]) buf_append(&names, name, strlen(name) + 1);
    }
    struct slice parent = mr__parent(r->place.output);
    struct keeping k = {.fresh = fresh,
                        .skipped = mr__string_vector(buf_slice(&names)),
                        .directory = str_printf("%.*s/replaced-%s", (int)parent.n, parent.p, r->job.id)};
    int rc = mr__results_walk(r->place.output, keep_if_skipped, &k, NULL);
    if (rc < 0)
        buf_printf(why, "cannot keep the earlier results of skipped files in %s: %s", k.directory, err_text(rc));
    else if (k.any)
        mr__say("warning: the earlier results of skipped files are kept in %s; --update would leave them in the output",
                k.directory);
    free(k.directory);
    free(k.skipped);
    return rc;
}
