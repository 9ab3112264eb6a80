/* reducers.c - the reducers count, min, max and mean, and the combiners min and max for other reducers.
 *
 * A map task turns each value for count into 1, and sums these like any other numbers. For mean it emits
 * SUM/COUNT. No mapper can emit that form, because the map task refuses values that are not numbers. An empty value
 * is left out of a minimum, maximum or mean, but its key stays. */
#include "mr/rows/apps/apps.h"
#include "mr/decimal.h"
#include "mr/rows/context.h"
#include "mr/job/types.h"
#include "mr/util.h"

static struct slice text_of(struct mr_bytes bytes) { return slice_of(bytes.p, bytes.n); }

static enum mr_summary summary_of(struct mr_ctx *c) { return mr__context_task(c)->format->table.summary; }

static int refuse(struct mr_ctx *c, enum mr_summary summary, struct mr_bytes key, struct mr_bytes value)
{
    SCOPED_BUF text = {0};
    mr__decimal_complain(&text, mr__summary_verb(summary), text_of(key), text_of(value));
    c->fail(c, "%.*s", (int)text.n, text.p);
    return 1;
}

/* A pair with neither a key nor a value is a blank line. */
static void emit_result(struct mr_ctx *c, struct mr_bytes key, struct slice result)
{
    if (result.n || text_trim(text_of(key)).n) c->emit(c, key, mr__bytes(result.n ? result : slice_str("")));
}

/* ---- count ---- */

static int count_reduce(struct mr_ctx *c, struct mr_bytes key, struct mr_values *values)
{
    bool are_counts = summary_of(c) == MR_SUMMARY_COUNT;
    int64_t total = 0;
    for (struct mr_bytes value; values->next(values, &value);) {
        int64_t count = 1;
        if (are_counts && !mr__number(text_of(value), &count)) return refuse(c, MR_SUMMARY_COUNT, key, value);
        total += count;
    }
    c->emit_number(c, key, total);
    return 0;
}

/* ---- min and max ---- */

/* Copies the text of the winner to `text`, which stays empty if all values are. */
static int find_extreme(struct mr_ctx *c, enum mr_summary summary, struct mr_bytes key, struct mr_values *values,
                        struct buf *text)
{
    struct decimal best = {0};
    struct decimal number;
    for (struct mr_bytes value; values->next(values, &value);) {
        if (text_trim(text_of(value)).n == 0) continue;
        if (mr__is_ranked(text_of(value)) && mr__rules(mr__context_task(c)->format)->types.n) {
            mr__ranked_offer(text, text_of(value), summary == MR_SUMMARY_MIN);
            continue;
        }
        if (!mr__decimal_parse(text_of(value), &number)) return refuse(c, summary, key, value);
        if (text->n && !mr__decimal_beats(&number, &best, summary == MR_SUMMARY_MIN)) continue;
        buf_clear(text);
        put_bytes(text, text_of(value));
        check(mr__decimal_parse(buf_slice(text), &best));
    }
    return 0;
}

/* A reducer writes the result as sum would write it: without a plus, leading zeros or an exponent. */
static int emit_extreme(struct mr_ctx *c, enum mr_summary summary, bool is_final, struct mr_bytes key,
                        struct mr_values *values)
{
    SCOPED_BUF text = {0}, plain = {0};
    struct decimal best;
    int result = find_extreme(c, summary, key, values, &text);
    if (result == 0 && is_final && mr__decimal_parse(buf_slice(&text), &best)) mr__decimal_print(&best, &plain);
    struct slice printed = buf_slice(plain.n ? &plain : &text);
    if (result == 0 && is_final && !mr__ranked_is_certain(printed))
        c->fail(c, "the result for the key '%s' " MR_CONTESTED_TEXT, text_show(text_of(key)).text);
    else if (result == 0)
        emit_result(c, key, is_final && mr__is_ranked(printed) ? mr__ranked_text(printed) : printed);
    return result;
}

static int min_combine(struct mr_ctx *c, struct mr_bytes key, struct mr_values *values)
{
    return emit_extreme(c, MR_SUMMARY_MIN, false, key, values);
}

static int max_combine(struct mr_ctx *c, struct mr_bytes key, struct mr_values *values)
{
    return emit_extreme(c, MR_SUMMARY_MAX, false, key, values);
}

static int min_reduce(struct mr_ctx *c, struct mr_bytes key, struct mr_values *values)
{
    return emit_extreme(c, MR_SUMMARY_MIN, true, key, values);
}

static int max_reduce(struct mr_ctx *c, struct mr_bytes key, struct mr_values *values)
{
    return emit_extreme(c, MR_SUMMARY_MAX, true, key, values);
}

/* ---- mean ---- */

/* Returns how many values this one stands for, and leaves their sum in `value`. */
static int64_t take_count(struct mr_ctx *c, struct slice *value)
{
    size_t slash = mr__find(*value, '/');
    int64_t count = 0;
    if (slash == value->n || summary_of(c) != MR_SUMMARY_MEAN) return text_trim(*value).n > 0;
    if (!mr__number(slice_after(*value, slash + 1), &count) || count < 1) return 1; /* The caller refuses it. */
    value->n = slash;
    return count;
}

static int mean_reduce(struct mr_ctx *c, struct mr_bytes key, struct mr_values *values)
{
    struct decimal_sum sum;
    SCOPED_BUF text = {0};
    uint64_t total = 0;
    int result = 0;
    mr__sum_init(&sum);
    for (struct mr_bytes value; result == 0 && values->next(values, &value);) {
        struct slice term = text_of(value);
        struct decimal number;
        int64_t count = take_count(c, &term);
        total += (uint64_t)count;
        if (mr__decimal_parse(term, &number))
            mr__sum_add(&sum, &number);
        else if (count)
            result = refuse(c, MR_SUMMARY_MEAN, key, value);
    }
    if (result == 0 && total) {
        mr__sum_divide(&sum, total);
        mr__sum_print(&sum, &text);
    }
    if (result == 0) emit_result(c, key, buf_slice(&text));
    mr__sum_free(&sum);
    return result;
}

const struct mr_app mr__app_count = {.abi = MR_ABI, .fold = MR_FOLD_SUM, .reduce = count_reduce};
const struct mr_app mr__app_min = {.abi = MR_ABI, .combine = min_combine, .reduce = min_reduce};
const struct mr_app mr__app_max = {.abi = MR_ABI, .combine = max_combine, .reduce = max_reduce};
const struct mr_app mr__app_mean = {.abi = MR_ABI, .fold = MR_FOLD_SUM, .reduce = mean_reduce};
