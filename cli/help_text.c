/* help_text.c - see help_text.h. */
#include "cli/help_text.h"

#include "base/format.h"

#define USAGE           "usage: "
#define SYNOPSIS_INDENT (sizeof USAGE - 1)
#define HANGING         4
#define WORD_MAX        64

static size_t span(struct slice text, bool spaces)
{
    size_t n = 0;
    while (n < text.n && (text.p[n] == ' ' || text.p[n] == '\n') == spaces) n++;
    return n;
}

static struct slice trimmed(struct slice text) { return slice_after(text, span(text, true)); }
static struct slice first_word(struct slice text) { return slice_sub(text, 0, span(text, false)); }
static struct slice after_word(struct slice text) { return trimmed(slice_after(text, span(text, false))); }

/* A short group in brackets, such as "[--size SIZE]", stays on one line. */
static size_t unit_length(struct slice text)
{
    const uint8_t *end = text.p[0] == '[' ? memchr(text.p, ']', min_u64(text.n, HELP_WIDTH / 2)) : NULL;
    size_t inside = end && !memchr(text.p, '\n', (size_t)(end - text.p)) ? (size_t)(end - text.p) : 0;
    return inside + span(slice_after(text, inside), false);
}

static void wrap_from(struct buf *out, struct slice text, size_t column, size_t indent)
{
    bool first = true;
    for (text = trimmed(text); text.n; first = false) {
        size_t length = unit_length(text);
        if (!first && column + 1 + length > HELP_WIDTH) {
            buf_printf(out, "\n%*s", (int)indent, "");
            column = indent;
        } else if (!first) {
            put_u8(out, ' ');
            column++;
        }
        put_bytes(out, slice_sub(text, 0, length));
        column += length;
        text = trimmed(slice_after(text, length));
    }
    put_u8(out, '\n');
}

void help_wrap(struct buf *out, struct slice text, size_t indent) { wrap_from(out, text, indent, indent); }

/* ---- usage texts ---- */

static struct slice take_line(struct slice *text)
{
    const uint8_t *end = memchr(text->p, '\n', text->n);
    struct slice line = slice_sub(*text, 0, end ? (size_t)(end - text->p) : text->n);
    *text = slice_after(*text, line.n + (end != NULL));
    return line;
}

/* Returns the position of the description that follows two spaces, or the length of the line. */
static size_t description_at(struct slice line)
{
    struct slice rest = trimmed(line);
    const uint8_t *gap = memmem(rest.p, rest.n, "  ", 2);
    return gap ? line.n - trimmed(slice_after(line, (size_t)(gap - line.p))).n : line.n;
}

/* Returns the word after "quorumfs COMMAND", or an empty slice if the line does not start in that way. */
static struct slice verb_of(const char *command, struct slice synopsis)
{
    struct slice rest = trimmed(synopsis);
    if (!slice_eq(first_word(rest), slice_str("quorumfs"))) return slice_str("");
    rest = after_word(rest);
    for (struct slice name = slice_str(command); name.n; name = after_word(name)) rest = after_word(rest);
    return first_word(rest);
}

static bool has_synopses(struct slice text)
{
    return text.n >= SYNOPSIS_INDENT && memcmp(text.p, USAGE, SYNOPSIS_INDENT) == 0;
}

bool help_describes(const char *command, const char *usage, const char *verb)
{
    if (verb[0] < 'a' || verb[0] > 'z') return false;
    for (struct slice text = slice_str(usage); text.n;) {
        struct slice line = take_line(&text);
        if (has_synopses(line)) line = slice_after(line, SYNOPSIS_INDENT);
        if (slice_eq(verb_of(command, line), slice_str(verb))) return true;
        if (span(line, true) == 2 && slice_eq(first_word(trimmed(line)), slice_str(verb))) return true;
    }
    return false;
}

static bool is_other_verb(struct slice word, const char *verb)
{
    return verb && word.n && word.p[0] >= 'a' && word.p[0] <= 'z' && !slice_eq(word, slice_str(verb));
}

/* A line that is indented further continues the synopsis before it. A description gets a line of its own. */
static void put_synopses(struct buf *out, const char *command, struct slice *text, const char *verb)
{
    bool first = true, shown = true;
    while (text->n && text->p[0] != '\n') {
        struct slice line = take_line(text);
        check(line.n > SYNOPSIS_INDENT);
        line = slice_after(line, SYNOPSIS_INDENT);
        bool continues = line.p[0] == ' ';
        if (!continues) shown = !is_other_verb(verb_of(command, line), verb);
        if (!shown) continue;
        size_t column = SYNOPSIS_INDENT + (continues ? HANGING : 0), at = description_at(line);
        buf_printf(out, "%-*s", (int)column, first ? USAGE : "");
        wrap_from(out, slice_sub(line, 0, at), column, SYNOPSIS_INDENT + HANGING);
        first = false;
        if (at == line.n) continue;
        buf_printf(out, "%*s", (int)SYNOPSIS_INDENT + 2 * HANGING, "");
        help_wrap(out, slice_after(line, at), SYNOPSIS_INDENT + 2 * HANGING);
    }
}

static void put_indented(struct buf *out, struct slice line)
{
    size_t at = description_at(line);
    if (at == line.n) at = span(line, true);
    put_bytes(out, slice_sub(line, 0, at));
    wrap_from(out, slice_after(line, at), at, at == span(line, true) ? at + HANGING : at);
}

static struct slice take_paragraph(struct slice *text)
{
    struct slice start = *text;
    while (text->n && span(*text, true) == 0) take_line(text);
    return slice_sub(start, 0, start.n - text->n);
}

void help_layout(struct buf *out, const char *command, const char *usage, const char *verb)
{
    struct slice text = slice_str(usage);
    if (has_synopses(text)) put_synopses(out, command, &text, verb);
    while (text.n) {
        if (span(text, true) == 0) {
            help_wrap(out, take_paragraph(&text), 0);
            continue;
        }
        struct slice line = take_line(&text);
        if (!is_other_verb(first_word(trimmed(line)), verb)) put_indented(out, line);
    }
}

void help_select(struct buf *out, const char *text, const char *verb)
{
    for (bool first = true; *text; text += strspn(text, "\n")) {
        const char *gap = strstr(text, "\n\n");
        struct slice paragraph = slice_of(text, gap ? (size_t)(gap - text) + 1 : strlen(text));
        bool tagged = text[0] == '@', shown = !tagged || !verb;
        text += paragraph.n;
        for (struct slice tag = tagged ? slice_after(take_line(&paragraph), 1) : slice_str(""); !shown && tag.n;
             tag = after_word(tag))
            shown = slice_eq(first_word(tag), slice_str(verb));
        if (!shown) continue;
        if (!first) put_u8(out, '\n');
        put_bytes(out, paragraph);
        first = false;
    }
    put_u8(out, '\0');
}

/* ---- misspellings ---- */

/* Counts the insertions, deletions, replacements and swaps of adjacent bytes that turn one word into the other. */
static size_t edit_distance(struct slice a, struct slice b)
{
    uint8_t cost[WORD_MAX + 1][WORD_MAX + 1];
    if (a.n > WORD_MAX || b.n > WORD_MAX) return WORD_MAX;
    for (size_t i = 0; i <= a.n; i++) {
        for (size_t j = 0; j <= b.n; j++) {
            uint64_t best = i + j;
            if (i && j) {
                best = min_u64(cost[i - 1][j], cost[i][j - 1]) + 1;
                best = min_u64(best, cost[i - 1][j - 1] + (uint64_t)(a.p[i - 1] != b.p[j - 1]));
            }
            if (i > 1 && j > 1 && a.p[i - 1] == b.p[j - 2] && a.p[i - 2] == b.p[j - 1])
                best = min_u64(best, cost[i - 2][j - 2] + 1U);
            cost[i][j] = (uint8_t)best;
        }
    }
    return cost[a.n][b.n];
}

/* Returns whether other tools use `word` for what is called `candidate` here. */
static bool is_synonym(struct slice word, struct slice candidate)
{
    static const char *const pairs[][2] = {{"set", "put"},   {"ls", "list"},       {"rm", "delete"},
                                           {"rm", "remove"}, {"remove", "delete"}, {"delete", "remove"}};
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++)
        if (slice_eq(word, slice_str(pairs[i][0])) && slice_eq(candidate, slice_str(pairs[i][1]))) return true;
    return false;
}

struct slice help_nearest(const char *list, struct slice word)
{
    struct slice nearest = slice_str("");
    size_t least = word.n < 2 ? 1 : word.n < 6 ? 2 : 3; /* the smallest distance that is too large */
    for (struct slice rest = trimmed(slice_str(list)); rest.n; rest = after_word(rest)) {
        struct slice candidate = first_word(rest);
        if (is_synonym(word, candidate)) return candidate;
        bool abbreviates = word.n >= 3 && word.n < candidate.n && memcmp(candidate.p, word.p, word.n) == 0;
        size_t distance = abbreviates ? 1 : edit_distance(candidate, word);
        bool too_short = word.n < 3 && candidate.n < 3; /* Such words resemble too many others. */
        if (distance >= least || too_short) continue;
        nearest = candidate;
        least = distance;
    }
    return nearest;
}
