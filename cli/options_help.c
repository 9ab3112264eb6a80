/* options_help.c - reads the names in an option table and prints it as --help. */
#include "cli/options.h"

#define LINE_WIDTH     100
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

/* The cursor is at column `indent`. */
static void print_wrapped(const char *text, int indent)
{
    for (int column = indent; *text; text += strspn(text, " ")) {
        int length = (int)strcspn(text, " ");
        if (column > indent && column + 1 + length > LINE_WIDTH) column = printf("\n%*s", indent, "") - 1;
        column += printf("%s%.*s", column > indent ? " " : "", length, text);
        text += length;
    }
    putchar('\n');
}

void options_help_rows(const struct option_row *rows)
{
    int width = 0;
    for (const struct option_row *row = rows; row->name; row++) {
        int length = (int)strlen(row->name);
        if (row->help && length > width && length <= NAME_WIDTH_MAX) width = length;
    }
    for (const struct option_row *row = rows; row->name; row++) {
        if (row->kind == OPTION_NOTE && !row->help) printf("%s%s\n", row == rows ? "" : "\n", row->name);
        if (!row->help) continue;
        if (printf("  %-*s", width, row->name) > width + 2) printf("\n%*s", width + 2, "");
        fputs("  ", stdout);
        print_wrapped(row->help, width + 4);
    }
}

void options_help(const struct command_line *line)
{
    printf("%s\n", line->usage);
    options_help_rows(line->options);
    if (line->notes) printf("\n%s", line->notes);
    if (line->more_help) line->more_help();
}
