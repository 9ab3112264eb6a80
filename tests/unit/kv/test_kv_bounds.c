/* test_kv_bounds.c - the rows that an operation visits depend only on its request, its reply and documented limits.
 *
 * For each crowd of bounds.h, every row of bounds_rows.c runs against a state with few of that crowd and one with many.
 * The count must be the same in both, unless the row says what bounds it. Each state is built once, and each operation
 * runs in a forked copy. QFS_FIGURES=1 prints all counts, and QFS_ONLY=LOCK selects the rows of one operation. */
#include "bounds.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

enum { FEW = 100, MANY = 300, ROWS_MAX = 512 };
enum { NOISE = 20 }; /* A tenth of a visit for each further member of the crowd. */

static const char *const CROWD_NAMES[CROWDS] = {"files",   "links",    "locks",   "leases", "snapshots",
                                                "history", "volumes",  "mounts",  "marks",  "orphans",
                                                "users",   "machines", "revoked", "tokens", "bands"};

struct result {
    uint64_t visits;
    int status;
    bool is_done;
};

static bool is_selected(const struct row *row)
{
    const char *only = getenv("QFS_ONLY");
    return !only || strcmp(only, kv_code_name(row->op.code)) == 0;
}

/* Returns true in the child. The parent returns when the child has ended, which must not return from its caller. */
static bool enter_copy(void)
{
    fflush(NULL);
    const pid_t child = fork();
    check(child >= 0);
    if (child)
        check(waitpid(child, NULL, 0) == child);
    else
        setenv("CMOCKA_TEST_ABORT", "1", true);
    return child == 0;
}

static struct result measure(struct scene *s, struct row *row)
{
    if (row->prepare) row->prepare(s, &row->op);
    s->visits = 0;
    const int status = scene_run(s, row->actor, row->op);
    return (struct result){.visits = s->visits, .status = status, .is_done = true};
}

static struct result *measure_all(enum crowd crowd, unsigned count)
{
    struct row row;
    struct result *results =
        mmap(NULL, ROWS_MAX * sizeof *results, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    assert_true(results != MAP_FAILED);
    if (!enter_copy()) return results;
    struct scene *s = scene_new(crowd, count);
    for (size_t i = 0; bounds_row(s, i, &row); i++) {
        check(i < ROWS_MAX);
        if (!is_selected(&row) || !enter_copy()) continue;
        results[i] = measure(s, &row);
        _exit(0);
    }
    _exit(0);
}

/* Returns what is wrong, or NULL. */
static const char *judge(const struct row *row, enum crowd crowd, struct result few, struct result many)
{
    if (!few.is_done || !many.is_done) return "its preparation has failed, or it has crashed";
    if (few.status == -EINVAL && !row->status)
        return "it fails with EINVAL; dispatch it in kv/store/exec.c or query.c, or correct its row";
    if (few.status != row->status || many.status != row->status) return "it has another status than its row expects";
    if (row->works_in_steps) return NULL;
    const bool grows = many.visits > few.visits + NOISE;
    if (grows && !row->grows[crowd]) return "its work grows; bound it, or let its row name the limit";
    if (!grows && row->grows[crowd]) return "its work does not grow; remove that from its row";
    return NULL;
}

static void work_is_bounded(void **state)
{
    const enum crowd crowd = (enum crowd)((const char *const *)*state - CROWD_NAMES);
    const struct result *few = measure_all(crowd, FEW), *many = measure_all(crowd, MANY);
    struct row row;
    unsigned faults = 0;
    for (size_t i = 0; bounds_row(&(struct scene){0}, i, &row); i++) {
        if (!is_selected(&row)) continue;
        const char *fault = judge(&row, crowd, few[i], many[i]);
        const char *remark = fault ? fault : row.grows[crowd];
        faults += fault != NULL;
        if (fault || getenv("QFS_FIGURES"))
            print_error("%s%s%s: status %d, %" PRIu64 " rows with %d %s and %" PRIu64 " with %d: %s\n",
                        kv_code_name(row.op.code), row.variant ? " " : "", row.variant ? row.variant : "",
                        many[i].status, few[i].visits, FEW, CROWD_NAMES[crowd], many[i].visits, MANY,
                        remark ? remark : "constant");
    }
    assert_int_equal(faults, 0);
}

static void every_operation_has_a_row(void **state)
{
    bool has_row[KV_CODES] = {0};
    struct row row;
    unsigned missing = 0;
    for (size_t i = 0; bounds_row(&(struct scene){0}, i, &row); i++) has_row[row.op.code] = true;
    for (unsigned code = 0; code < KV_CODES; code++) {
        if (has_row[code] || !kv__op_info(code)) continue;
        print_error("%s needs a row in tests/unit/kv/bounds_rows.c\n", kv_code_name(code));
        missing++;
    }
    assert_int_equal(missing, 0);
}

int main(void)
{
    struct CMUnitTest tests[1 + CROWDS] = {cmocka_unit_test(every_operation_has_a_row)};
    for (unsigned i = 0; i < CROWDS; i++)
        tests[1 + i] = (struct CMUnitTest){
            .name = CROWD_NAMES[i], .test_func = work_is_bounded, .initial_state = (void *)&CROWD_NAMES[i]};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
