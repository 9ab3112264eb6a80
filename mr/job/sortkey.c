/* sortkey.c - parses and stores the keys of sortkey.h. */
#include "mr/job/sortkey.h"

#include <stdlib.h>

#include "mr/util.h"

#define POSITION_MAX (1U << 30)
#define KINDS        (SORT_NUMBERS | SORT_MONTH | SORT_TIME)
#define TEXT_KINDS   (SORT_DICTIONARY | SORT_PRINTABLE | SORT_VERSION | SORT_RANDOM)

static bool take_number(const char **text, uint32_t least, uint32_t *out)
{
    char *end;
    if (**text < '0' || **text > '9') return false;
    unsigned long n = strtoul(*text, &end, 10);
    *text = end;
    *out = (uint32_t)n;
    return n >= least && n < POSITION_MAX;
}

static bool take_position(const char **text, bool end, struct sort_position *out, uint32_t *flags)
{
    static const char letters[] = "nghMrfdibbVRnt"; /* in the order of enum sort_flag */
    if (!take_number(text, 1, &out->field)) return false;
    if (**text == '.') {
        ++*text;
        if (!take_number(text, end ? 0 : 1, &out->character)) return false;
    }
    for (; **text && **text != ','; ++*text) {
        const char *letter = strchr(letters, **text);
        if (!letter) return false;
        *flags |= end && *letter == 'b' ? SORT_END_BLANKS : 1U << (letter - letters);
    }
    return true;
}

static const char *key_problem(const struct sort_key *key)
{
    int kinds = __builtin_popcount(key->flags & KINDS) + ((key->flags & TEXT_KINDS) != 0);
    if (key->from.field == 0 || key->flags >= 4 * SORT_TIME) return "a value is out of range";
    if (key->to.field && key->to.field < key->from.field) return "the key ends before it starts";
    return kinds > 1 ? "its options are incompatible" : NULL;
}

int mr__sort_key_parse(const char *text, struct sort_key *out, struct buf *why)
{
    const char *at = text;
    *out = (struct sort_key){0};
    bool ok = take_position(&at, false, &out->from, &out->flags);
    if (ok && *at == ',') {
        at++;
        ok = take_position(&at, true, &out->to, &out->flags);
    }
    const char *problem = ok && *at == 0
                              ? key_problem(out)
                              : "expected F[.C][OPTS][,F[.C][OPTS]] with positions from 1 and OPTS from " SORT_OPTIONS
                                ", such as 2,2nr";
    if (!problem) return 0;
    if (why) buf_printf(why, "invalid --sort-key '%s': %s", text, problem);
    return -EINVAL;
}

bool mr__sort_key_make(uint32_t from, uint32_t to, struct slice options, struct sort_key *out)
{
    SCOPED_TEXT text = str_printf("%u,%u%.*s", from, to, (int)options.n, options.p);
    return mr__sort_key_parse(text, out, NULL) == 0;
}

struct slice mr__sort_key_name(const char *text, struct slice *options)
{
    const char *colon = strrchr(text, ':');
    size_t length = colon ? (size_t)(colon - text) : strcspn(text, ",");
    bool is_twice = !colon && text[length] && strncmp(text, text + length + 1, length) == 0;
    const char *letters = colon ? colon + 1 : is_twice ? text + 2 * length + 1 : NULL;
    bool has_options = letters && !letters[strspn(letters, SORT_OPTIONS)];
    *options = slice_str(has_options ? letters : "");
    return has_options ? slice_of(text, length) : slice_str(text);
}

void mr__sort_key_code(struct codec c, struct sort_key *key)
{
    code_u32(c, key->from.field);
    code_u32(c, key->from.character);
    code_u32(c, key->to.field);
    code_u32(c, key->to.character);
    code_u32(c, key->flags);
    codec_expect(c, !key_problem(key));
}
