/* update_publish.c - brings the results of an update into its output (update.h).
 *
 * 1. Each finished input is accepted, unless one of its results would destroy a file that the job cannot make again.
 * 2. The manifest records both the old and the new results of those inputs, without a recipe.
 * 3. Obsolete results are removed, and the new ones are linked into the output.
 * 4. The manifest records the new results with their recipe.
 *
 * After a crash, the next run therefore knows every file that the job may have made, and repeats these inputs. Their
 * attempts are still whole, so it need not run the command again (leftovers.h). An input whose files cannot be
 * changed in step 3 is left out of step 4 in the same way.
 *
 * `mr each --update` cannot exchange a directory, because new links would change the ctime of every result. It
 * replaces single files instead. */
#include "mr/each/update.h"

#include <stdlib.h>

#include "mr/coordinator/publication.h"
#include "mr/each/update_files.h"
#include "mr/plan/state/access.h"
#include "mr/each/each.h"
#include "mr/job/name_map.h"
#include "mr/each/naming.h"
#include "mr/plan/omitted.h"
#include "mr/plan/origin.h"
#include "mr/plan/results.h"
#include "mr/util.h"

#define CONFLICTS_SHOWN 10U

/* What becomes of the results of one input. */
struct change {
    struct mr_manifest_entry old;
    enum { STAYS, ORPHANED, DELETED, REMADE, INHERITED, FAILED } fate;
    uint32_t task;       /* if it is remade */
    struct slice origin; /* afterwards */
    struct buf fresh;    /* its results afterwards, unless they stay */
};

struct publication {
    struct run *run;
    struct mr_editor *editor;
    struct change *changes;
    size_t changes_n;
    struct omap *by_input;
    struct omap *files, *directories; /* the names that the output will have, and the change that owns each */
    struct omap *disposable;          /* encoded results that may be replaced */
    size_t conflicts_n;
    bool has_errors; /* some of the conflicts are errors */
    struct buf conflicts;
    struct buf *why;
};

static bool stays(const struct change *c) { return c->fate == STAYS || c->fate == ORPHANED || c->fate == FAILED; }

static void report(struct publication *p, const struct change *c, struct slice problem)
{
    if (p->conflicts_n++ >= CONFLICTS_SHOWN) return;
    buf_printf(&p->conflicts, "\n  %s: %.*s", *c->old.input ? c->old.input : "an earlier job", (int)problem.n,
               problem.p);
}

/* Lets an error cost only this input. Returns 0, or an error if the job itself cannot go on. */
static int confine_error(struct publication *p, struct change *c, int rc)
{
    if (rc == 0) return 0;
    int state = mr__jobdir_mine(&p->run->place);
    if (state < 0) return state;
    report(p, c, p->why->n ? buf_slice(p->why) : slice_str(err_text(rc)));
    buf_clear(p->why);
    c->fate = FAILED;
    p->has_errors = true;
    return 0;
}

/* ---- deciding ---- */

static struct change *change_of(struct publication *p, const char *input)
{
    uint64_t at = p->changes_n;
    if (mr__name_get(p->by_input, slice_str(input), &at)) return &p->changes[at];
    if ((at & (at + 1)) == 0) p->changes = xrealloc(p->changes, 2 * (at + 1) * sizeof *p->changes);
    p->changes[p->changes_n++] = (struct change){.fate = *input ? STAYS : INHERITED};
    mr__manifest_find(p->run->update->manifest, input, &p->changes[at].old);
    p->changes[at].origin = p->changes[at].old.origin;
    mr__name_put(p->by_input, slice_str(input), at);
    return &p->changes[at];
}

static int list_result(void *list, const struct mr_result *result)
{
    mr__made_put(list, result->name, result->st);
    return 0;
}

/* An input may have returned since the job was planned. */
static void collect_entries(struct publication *p)
{
    const struct run *r = p->run;
    struct mr_manifest_entry e;
    struct mr_origin origin;
    for (size_t cursor = 0; mr__manifest_next(r->update->manifest, &cursor, &e);) change_of(p, e.input);
    for (size_t at = 0; at < r->plan.deleted.n; at += strlen((char *)r->plan.deleted.p + at) + 1) {
        struct change *c = change_of(p, (char *)r->plan.deleted.p + at);
        if (mr__origin_get(c->origin, &origin) && mr__origin_has(&origin, c->old.input)) continue;
        c->fate = r->job.update.deletes ? DELETED : ORPHANED;
    }
}

static int collect(struct publication *p)
{
    const struct run *r = p->run;
    struct reader origins = reader_of(buf_slice(&r->plan.update.origins));
    struct mr_publication_walk walk = {.visit = list_result};
    int rc = 0;
    collect_entries(p);
    for (uint32_t task = 0; task < r->plan.files_n && rc == 0; task++) {
        struct slice origin = get_slice32(&origins);
        if (r->of_maps[task].built_in[MR_SKIPPED]) continue;
        struct change *c = change_of(p, mr__input_result_name(&r->plan.files[task]));
        c->fate = REMADE;
        c->task = task;
        c->origin = origin;
        walk.arg = &c->fresh;
        rc = confine_error(p, c, mr__publication_walk(r, task, &walk, p->why));
    }
    if (walk.has_other_owners) mr__access_warn_of_owners(r->place.output);
    return rc;
}

static struct omap *names_like(const struct publication *p, const struct mr_made *made)
{
    return made->is_directory ? p->directories : p->files;
}

static bool is_claimed(const struct publication *p, const struct mr_made *made)
{
    return mr__name_get(names_like(p, made), slice_str(made->name), NULL);
}

static void claim(struct publication *p, const struct change *c, struct slice results)
{
    for (struct mr_made made; mr__made_next(&results, &made);)
        mr__name_put(names_like(p, &made), slice_str(made.name), (uint64_t)(c - p->changes));
}

static void mark_disposable(struct publication *p, struct slice results)
{
    SCOPED_BUF restored = {0};
    for (struct mr_made made; mr__made_next(&results, &made); buf_clear(&restored)) {
        mr__made_put_restored(&restored, &made);
        mr__name_put(p->disposable, made.encoded, 0);
        mr__name_put(p->disposable, buf_slice(&restored), 0);
    }
}

static bool is_disposable(const struct publication *p, const char *name, const struct stat *st)
{
    SCOPED_BUF encoded = {0};
    mr__made_put(&encoded, name, st);
    return mr__name_get(p->disposable, buf_slice(&encoded), NULL);
}

static int check_disposable(void *arg, const struct mr_result *file)
{
    const struct publication *p = arg;
    return is_disposable(p, file->path + strlen(p->run->update->output) + 1, file->st) ? 0 : -ENOTEMPTY;
}

static bool has_only_disposable(struct publication *p, const char *name)
{
    SCOPED_TEXT path = str_printf("%s/%s", p->run->update->output, name);
    return mr__results_walk(path, check_disposable, p, NULL) == 0;
}

/* Returns why the result cannot be published, or NULL. The caller frees it. */
static char *find_conflict(struct publication *p, const char *attempt, const struct mr_made *made)
{
    struct slice name = slice_str(made->name);
    struct stat st;
    uint64_t at;
    if (mr__is_output_record(made->name)) return str_printf("is a file of the job itself; --exclude the input");
    bool claimed =
        mr__name_get(p->files, name, &at) || (!made->is_directory && mr__name_get(p->directories, name, &at));
    const struct change *owner = claimed ? &p->changes[at] : NULL;
    if (owner && owner->fate != ORPHANED)
        return str_printf("is also a result of %s; rename one of them", owner->old.input);
    int rc = mr__editor_look(p->editor, made->name, &st);
    if (rc < 0) return rc == -ENOENT ? NULL : str_printf("cannot be examined: %s", err_text(rc));
    if (S_ISDIR(st.st_mode) && made->is_directory) return NULL;
    if (is_disposable(p, made->name, &st) && (!S_ISDIR(st.st_mode) || has_only_disposable(p, made->name))) return NULL;
    bool both_files = !S_ISDIR(st.st_mode) && !made->is_directory;
    if (both_files && (p->run->job.force || mr__editor_has_same(p->editor, attempt, made->name))) return NULL;
    if (owner) return str_printf("is a result of the deleted input %s; move it away to keep it", owner->old.input);
    return str_printf("was made or changed by something else; move it away%s",
                      both_files ? " (--force would overwrite it)" : "");
}

static void accept_or_refuse(struct publication *p, struct change *c)
{
    SCOPED_TEXT attempt = mr__publication_directory(p->run, c->task), conflict = NULL;
    struct slice rest = buf_slice(&c->fresh);
    struct mr_made made;
    while (!conflict && mr__made_next(&rest, &made)) conflict = find_conflict(p, attempt, &made);
    if (conflict) {
        SCOPED_TEXT problem = str_printf("%s/%s %s", p->run->update->output, made.name, conflict);
        report(p, c, slice_str(problem));
        c->fate = FAILED;
    }
    claim(p, c, conflict ? c->old.results : buf_slice(&c->fresh));
}

/* Returns the inherited files that the plan removes, and their directories, each with a final slash. */
static struct omap *find_removable(const struct plan *plan)
{
    struct omap *removable = omap_new();
    char **names = mr__string_vector(buf_slice(&plan->update.inherited));
    for (size_t i = 0; names[i]; i++) {
        mr__name_put(removable, slice_str(names[i]), 0);
        mr__naming_add_parents(removable, names[i]);
    }
    free(names);
    return removable;
}

static bool is_replaced(const struct publication *p, const struct mr_made *made)
{
    struct slice name = slice_str(made->name);
    return mr__name_get(p->files, name, NULL) || mr__name_get(p->directories, name, NULL);
}

/* Adds the inherited files that stay to `kept`, and also their directories, each with a final slash. */
static void choose_inherited(struct publication *p, struct slice rest, const struct omap *removable, struct omap *kept)
{
    struct run *r = p->run;
    const char *example = NULL;
    size_t doubtful = 0;
    for (struct mr_made made; mr__made_next(&rest, &made);) {
        if (made.is_directory || is_replaced(p, &made) || !mr__jobdir_inode(r->update->output, made.name)) continue;
        if (mr__name_get(removable, slice_str(made.name), NULL)) continue;
        if (!doubtful++) example = made.name;
        mr__name_put(kept, slice_str(made.name), 0);
        mr__naming_add_parents(kept, made.name);
    }
    if (doubtful && r->job.update.deletes && !r->plan.update.spared_n)
        mr__say("warning: %zu result%s from before the first update, such as %s, cannot be traced to a deleted "
                "input, and will stay",
                doubtful, doubtful == 1 ? "" : "s", text_show(slice_str(example)).text);
}

static void settle_inherited(struct publication *p, struct change *c)
{
    struct slice rest = c->old.results;
    struct omap *removable = find_removable(&p->run->plan), *kept = omap_new();
    choose_inherited(p, rest, removable, kept);
    for (struct mr_made made; mr__made_next(&rest, &made);) {
        SCOPED_TEXT key = str_printf("%s%s", made.name, made.is_directory ? "/" : "");
        bool is_needed = made.is_directory && !mr__name_get(removable, slice_str(key), NULL);
        if (!is_replaced(p, &made) && (is_needed || mr__name_get(kept, slice_str(key), NULL)))
            put_bytes(&c->fresh, made.encoded);
    }
    if (c->fresh.n == c->old.results.n) c->fate = STAYS;
    claim(p, c, buf_slice(&c->fresh));
    omap_free(removable);
    omap_free(kept);
}

static void decide(struct publication *p)
{
    for (size_t i = 0; i < p->changes_n; i++) {
        const struct change *c = &p->changes[i];
        struct slice rest = c->old.results;
        if (c->fate == ORPHANED) claim(p, c, rest);
        if (!stays(c)) mark_disposable(p, rest);
    }
    for (size_t i = 0; i < p->changes_n; i++)
        if (p->changes[i].fate == STAYS || p->changes[i].fate == FAILED)
            claim(p, &p->changes[i], p->changes[i].old.results);
    for (size_t i = 0; i < p->changes_n; i++)
        if (p->changes[i].fate == REMADE) accept_or_refuse(p, &p->changes[i]);
    settle_inherited(p, change_of(p, ""));
}

/* ---- changing the output ---- */

/* An input that cannot be published may offer the same results every night. */
static bool is_recorded(const struct change *c)
{
    struct slice old = c->old.results;
    return old.n >= c->fresh.n && slice_eq(slice_after(old, old.n - c->fresh.n), buf_slice(&c->fresh));
}

static int record(struct publication *p, bool final)
{
    const struct run *r = p->run;
    SCOPED_BUF records = {0}, results = {0};
    int rc = mr__jobdir_mine(&r->place);
    if (rc < 0) return rc;
    for (size_t i = 0; i < p->changes_n; i++) {
        const struct change *c = &p->changes[i];
        if (stays(c)) continue;
        buf_clear(&results);
        if (!final) put_bytes(&results, c->old.results);
        if (final || (c->fate == REMADE && !is_recorded(c))) put_bytes(&results, buf_slice(&c->fresh));
        struct mr_manifest_entry e = {.input = c->old.input, .results = buf_slice(&results), .origin = c->origin};
        if (final && c->fate == REMADE) {
            e.stamp = r->plan.files[c->task].stamp;
            e.version = mr__input_version(&r->plan.files[c->task]);
            e.digest = r->digests[c->task];
            e.recipe = r->job.update.recipe;
            e.scripts = r->job.update.scripts;
        }
        mr__manifest_put(&records, &e);
    }
    return mr__update_append(r->update, &records, p->why);
}

static int remove_obsolete(struct publication *p, const struct mr_made *made)
{
    struct stat st;
    int rc = is_claimed(p, made) ? -ENOENT : mr__editor_look(p->editor, made->name, &st);
    if (rc == -ENOENT || (rc == 0 && S_ISDIR(st.st_mode) != made->is_directory)) return 0;
    if (rc == 0 && is_disposable(p, made->name, &st))
        rc = mr__editor_remove(p->editor, made);
    else if (rc == 0)
        mr__say("warning: %s/%s is obsolete, but is kept because it has changed since the job made it",
                p->run->update->output, made->name);
    if (rc < 0 && p->why->n == 0)
        buf_printf(p->why, "cannot remove %s/%s: %s", p->run->update->output, made->name, err_text(rc));
    return rc;
}

/* The reverse order empties a directory before its turn. Returns the first error. */
static int remove_old(struct publication *p, const struct change *c)
{
    struct slice rest = c->old.results;
    SCOPED_BUF stack = {0};
    struct mr_made made;
    int rc = 0;
    while (mr__made_next(&rest, &made)) buf_append(&stack, &made, sizeof made);
    for (; stack.n; stack.n -= sizeof made) {
        memcpy(&made, stack.p + stack.n - sizeof made, sizeof made);
        int removed = remove_obsolete(p, &made);
        if (rc == 0) rc = removed;
    }
    return rc;
}

static int install_fresh(struct publication *p, const struct change *c, struct mr_ticker *ticker)
{
    SCOPED_TEXT attempt = mr__publication_directory(p->run, c->task);
    struct slice rest = buf_slice(&c->fresh);
    int rc = 0;
    for (struct mr_made made; rc == 0 && mr__made_next(&rest, &made);) {
        check(is_claimed(p, &made));
        rc = mr__editor_install(p->editor, attempt, &made, p->why);
    }
    mr__ticker_count(ticker);
    return rc;
}

/* Makes the counters of the output describe all of it. Returns false if no result has changed. */
static bool count_output(const struct publication *p, struct counters *all)
{
    struct mr_tally tally = {0};
    bool changed = false;
    for (uint64_t i = 0, owner; i < p->changes_n; i++) {
        const struct change *c = &p->changes[i];
        struct slice rest = stays(c) ? c->old.results : buf_slice(&c->fresh);
        changed |= !stays(c);
        for (struct mr_made made; mr__made_next(&rest, &made);) {
            if (!mr__name_get(p->files, slice_str(made.name), &owner) || owner != i) continue;
            tally.files++;
            tally.bytes += made.size;
            tally.checksum += mr__results_hash(made.name, made.size);
        }
    }
    all->built_in[MR_OUTPUT_LINES] = tally.files;
    all->built_in[MR_OUTPUT_BYTES] = tally.bytes;
    mr__results_seal(all, tally.checksum);
    return changed || !mr__results_have_seal(p->run->update->output, tally.checksum);
}

static int write_summary(struct publication *p, struct counters *all)
{
    SCOPED_BUF text = {0};
    uint64_t skipped;
    bool changed = count_output(p, all) || !mr__results_counter(p->run->update->output, "skipped_records", &skipped) ||
                   skipped != all->built_in[MR_SKIPPED];
    mr__counters_json(&text, all);
    int rc = changed ? mr__editor_write(p->editor, "_counters", buf_slice(&text), p->why) : 0;
    if (rc == 0)
        rc = all->skipped.n ? mr__editor_write(p->editor, "_skipped", buf_slice(&all->skipped), p->why)
                            : mr__editor_remove(p->editor, &(struct mr_made){.name = "_skipped"});
    return rc < 0 || p->conflicts_n ? rc : mr__editor_write(p->editor, "_SUCCESS", slice_str(""), p->why);
}

static int apply(struct publication *p, struct counters *all, struct mr_ticker *ticker)
{
    int rc = record(p, false);
    for (struct change *c = p->changes; c < p->changes + p->changes_n && rc == 0; c++)
        if (!stays(c)) rc = confine_error(p, c, remove_old(p, c));
    for (struct change *c = p->changes; c < p->changes + p->changes_n && rc == 0; c++)
        if (c->fate == REMADE) rc = confine_error(p, c, install_fresh(p, c, ticker));
    if (p->has_errors) change_of(p, "")->fate = FAILED; /* Some of its results may not have been replaced. */
    if (rc == 0) rc = write_summary(p, all);
    if (rc == 0) rc = mr__editor_sync(p->editor);
    if (rc == 0) rc = record(p, true);
    if (rc == 0 && mr__manifest_is_bloated(p->run->update->manifest))
        (void)!mr__update_compact(p->run->update); /* The longer log serves as well. */
    return rc;
}

static int explain(const struct publication *p, int rc)
{
    if (rc < 0 && mr__jobdir_mine(&p->run->place) == -ESTALE) {
        buf_clear(p->why);
        return -ESTALE;
    }
    if (rc < 0 && p->why->n == 0) buf_printf(p->why, "cannot update %s: %s", p->run->update->output, err_text(rc));
    if (rc < 0 || p->conflicts_n == 0) return rc;
    buf_printf(p->why, "the output was updated, except for %zu input%s:%.*s", p->conflicts_n,
               p->conflicts_n == 1 ? "" : "s", (int)p->conflicts.n, p->conflicts.p);
    return -EEXIST;
}

static struct publication begin_publication(struct run *r, const struct jobdir *place, struct buf *why)
{
    return (struct publication){.run = r,
                                .editor = mr__editor_new(place),
                                .by_input = omap_new(),
                                .files = omap_new(),
                                .directories = omap_new(),
                                .disposable = omap_new(),
                                .why = why};
}

static void end_publication(struct publication *p)
{
    for (size_t i = 0; i < p->changes_n; i++) buf_free(&p->changes[i].fresh);
    free(p->changes);
    omap_free(p->by_input);
    omap_free(p->files);
    omap_free(p->directories);
    omap_free(p->disposable);
    buf_free(&p->conflicts);
    mr__editor_free(p->editor);
}

static void remove_inherited(struct publication *p)
{
    struct slice rest = buf_slice(&p->run->plan.update.obsolete);
    mark_disposable(p, rest);
    for (struct mr_made made; mr__made_next(&rest, &made);) remove_obsolete(p, &made);
}

/* The manifest keeps the entries, because it may lack the space for a record. Publishing removes them, and reports the
 * errors that are ignored here. */
void mr__update_remove_deleted(struct run *r)
{
    struct jobdir place = {.output = r->update->output, .own = r->update->directory, .journal = r->update->lock};
    SCOPED_BUF unused = {0};
    struct publication p = begin_publication(r, &place, &unused);
    collect_entries(&p);
    for (size_t i = 0; i < p.changes_n; i++) {
        const struct change *c = &p.changes[i];
        if (c->fate == DELETED)
            mark_disposable(&p, c->old.results);
        else if (c->fate != INHERITED)
            claim(&p, c, c->old.results);
    }
    remove_inherited(&p);
    const struct change *inherited = change_of(&p, "");
    claim(&p, inherited, inherited->old.results);
    for (size_t i = 0; i < p.changes_n; i++)
        if (p.changes[i].fate == DELETED) remove_old(&p, &p.changes[i]);
    mr__editor_sync(p.editor);
    end_publication(&p);
}

int mr__update_publish(struct run *r, struct counters *all, struct mr_ticker *ticker, struct buf *why)
{
    if (mr__each_check_empty(r, all, why) < 0) return -ECANCELED;
    struct publication p = begin_publication(r, &r->place, why);
    int rc = collect(&p);
    if (rc == 0) {
        decide(&p);
        rc = apply(&p, all, ticker);
    }
    rc = explain(&p, rc);
    end_publication(&p);
    return rc;
}
