/* fuzz_jsonl.c - a list of paths, and lines of JSON. Each row must agree with the tree of Jansson. */
#include <jansson.h>

#include "mr/cells/json_row.h"
#include "mr/util.h"
#include "tests/fuzz/fuzz.h"

static json_t *load(struct slice text, json_error_t *error)
{
    return json_loadb((const char *)text.p, text.n, JSON_DECODE_ANY | JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, error);
}

/* Returns in how many ways the path leads to a value, and sets `found` to one of them. */
static size_t follow(const json_t *object, struct slice path, const json_t **found)
{
    size_t ways = 0;
    if (!json_is_object(object)) return 0;
    for (size_t at = 0; (at += mr__find(slice_after(path, at), '.')) < path.n; at++)
        ways += follow(json_object_getn(object, (const char *)path.p, at), slice_after(path, at + 1), found);
    const json_t *member = json_object_getn(object, (const char *)path.p, path.n);
    if (member) *found = member;
    return ways + (member != NULL);
}

static void check_cell(const json_t *object, const struct mr_json_cell *cell)
{
    const json_t *value = json_null();
    check(follow(object, cell->path, &value) == cell->is_present);
    if (json_is_string(value) || json_is_null(value)) {
        check(slice_eq(cell->text, slice_of(json_string_value(value), json_string_length(value))));
        return;
    }
    json_t *again = load(cell->text, NULL);
    check(json_equal(again, value));
    json_decref(again);
}

static bool contains(struct slice text, const char *word) { return memmem(text.p, text.n, word, strlen(word)); }

/* Jansson is stricter about encodings, NaN and large numbers, and overlooks a NUL after a number. */
static void check_line(struct mr_json_row *row, struct slice line)
{
    struct buf out = {0}, space = {0};
    json_error_t error;
    json_t *tree = load(line, &error);
    enum mr_json_fault fault = mr__json_row_read(row, line, &out);
    if (tree && mr__find(line, 0) == line.n) check(json_is_object(tree) == (fault != MR_JSON_INVALID));
    if (tree && fault == MR_JSON_REPEATED) check(follow(tree, row->repeated->path, &(const json_t *){NULL}) > 1);
    if (!tree && !fault && !contains(line, "NaN") && !contains(line, "Infinity"))
        check(json_error_code(&error) != json_error_invalid_syntax || strstr(error.text, "invalid Unicode"));
    for (uint32_t i = 0; !fault && i < row->count; i++) {
        check(slice_eq(mr__fields_at(MR_QUOTED_TABS, buf_slice(&out), i + 1, &space), row->cells[i].text));
        if (tree) check_cell(tree, &row->cells[i]);
    }
    json_decref(tree);
    buf_free(&out);
    buf_free(&space);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice input = slice_of(data, size), list = slice_of(data, mr__find(input, '\n'));
    struct buf header = {0};
    struct mr_json_row row;
    int count = list.n < size ? mr__json_header(list, &header) : -EINVAL;
    if (count >= 0) {
        mr__json_row_open(&row, buf_slice(&header));
        check(row.count == (size_t)count);
        for (size_t at = list.n + 1, length; at <= size; at += length + 1) {
            length = mr__find(slice_after(input, at), '\n');
            check_line(&row, slice_sub(input, at, length));
        }
        mr__json_row_free(&row);
    }
    buf_free(&header);
    return 0;
}

/* Each text is also cut at every byte, and has every byte replaced. */
void fuzz_seeds(void (*emit)(struct slice seed))
{
    static const char *const texts[] = {
        "a,a.b,a-,c.d.e,\"x,y\"\n{\"a\":{\"b\":-1.5e+3}, \"c.d\":{\"e\":[true,{},null]},\"x,y\":null}",
        "s,t\n{\"\\u0073\":\"\\\"a long text! \\t\\n\\ud83d\\ude00 K\xc3\xb6ln\",\"u\":[[\"\\\\\"]],\"t\":false}",
        "a.b\n{\"a.b\":0,\"a\":{\"b\":\"\"}}", "n\n{\"n\":NaN,\"i\":-Infinity}",
        "a.b\n{\"a\":0,\"c\":{\"e\":1}}\n{\"a\":{\"b\":2},\"c\":{\"e\":1}}\n{\"a\":[],\"c\":{\"e\":\"y\"}}"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        char *text = mr__str(slice_str(texts[i]));
        for (size_t at = 0; text[at]; at++) {
            emit(slice_of(text, at + 1));
            for (const char *other = "\"\\\x1f .,}0"; *other; other++) {
                text[at] = *other;
                emit(slice_str(text));
            }
            text[at] = texts[i][at];
        }
        free(text);
    }
}
