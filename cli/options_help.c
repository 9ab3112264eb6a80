/* options_help.c - reads the names in an option table and prints it as --help. */
#include "base/format.h"
#include "cli/help_text.h"
#include "cli/options.h"

#define NAME_WIDTH_MAX 22

struct option_name option_name(const struct option_row *row)
{
    struct option_name name = {0};
    const char *text = row->name;
    check(text[0] == '-');
    if (text[1] != '-') name.letter = text[1];
    if (name.letter && text[2] == ',') text += strlen("-C, ");
    size_t length = strcspn(text, " [");
    check(length < sizeof name.spelling);
    memcpy(name.spelling, text, length);
    name.has_value = text[length] != '\0';
    name.value_optional = text[length] == '[';
    return name;
}

static bool is_shown(const struct option_row *row, const char *verb)
{
    return row->help && (!verb || option_applies(row, verb));
}

static void put_rows(struct buf *out, const struct option_row *rows, const char *verb)
{
    size_t width = 0;
    const char *heading = NULL;
    bool first = true;
    for (const struct option_row *row = rows; row->name; row++)
        if (is_shown(row, verb) && strlen(row->name) <= NAME_WIDTH_MAX) width = max_u64(width, strlen(row->name));
    for (const struct option_row *row = rows; row->name; row++) {
        if (row->kind == OPTION_NOTE && !row->help && (!verb || option_applies(row, verb))) heading = row->name;
        if (!is_shown(row, verb)) continue;
        if (heading && !first) put_u8(out, '\n');
        if (heading) help_wrap(out, slice_str(heading), 0);
        heading = NULL;
        first = false;
        buf_printf(out, "  %-*s", (int)width, row->name);
        if (strlen(row->name) > width) buf_printf(out, "\n%*s", (int)width + 2, "");
        buf_printf(out, "  ");
        help_wrap(out, slice_str(row->help), width + 4);
    }
}

static void print_and_free(struct buf *text)
{
    if (text->n) fwrite(text->p, 1, text->n, stdout);
    buf_free(text);
}

void options_help_rows(const struct option_row *rows)
{
    struct buf text = {0};
    put_rows(&text, rows, NULL);
    print_and_free(&text);
}

/* The commands of a group are easily confused. */
static const struct {
    const char *name, *group, *purpose;
} similar[] = {
    {"lock", "locks", "runs a command under a lock"},
    {"locks", "locks", "lists the locks that are held"},
    {"status", "reports", "shows the health of the cluster"},
    {"stats", "reports", "shows the counters of one mount"},
    {"top", "reports", "shows who causes the load"},
    {"undelete", "rescue", "brings files back from a snapshot"},
    {"restore", "rescue", "loads a backup archive"},
    {"recover", "rescue", "rebuilds a cluster that has lost most of its members"},
    {"quota", "space", "limits a user or group"},
    {"volume", "space", "limits a directory"},
    {"du", "space", "shows what takes the space"},
};
#define SIMILAR_COUNT (sizeof similar / sizeof *similar)

static void print_similar(const char *name)
{
    size_t own = 0;
    while (own < SIMILAR_COUNT && strcmp(similar[own].name, name) != 0) own++;
    if (own == SIMILAR_COUNT) return;
    puts("\nSee also:");
    for (size_t i = 0; i < SIMILAR_COUNT; i++)
        if (i != own && strcmp(similar[i].group, similar[own].group) == 0)
            printf("  `quorumfs %s` %s.\n", similar[i].name, similar[i].purpose);
}

void options_help_verb(const struct command_line *line, const char *verb)
{
    struct buf text = {0}, selected = {0};
    help_select(&selected, line->usage, verb);
    help_layout(&text, line->name, (const char *)selected.p, verb);
    put_u8(&text, '\n');
    put_rows(&text, line->options, verb);
    if (line->notes) {
        put_u8(&text, '\n');
        buf_clear(&selected);
        help_select(&selected, line->notes, verb);
        help_layout(&text, line->name, (const char *)selected.p, NULL);
    }
    buf_free(&selected);
    print_and_free(&text);
    if (line->more_help) line->more_help();
    print_similar(line->name);
    const char *example = options_example(line->name, verb);
    if (example) printf("\nExample:\n  $ quorumfs %s\n", example);
}

void options_help(const struct command_line *line) { options_help_verb(line, NULL); }
