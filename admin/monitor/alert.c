/* alert.c - see alert.h. */
#include "admin/monitor/alert.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/format.h"
#include "util/text.h"

/* These clauses come and go while a problem lasts. */
static const char *const estimates[] = {", about ", " (fullest: "};

static void put_without_figures(struct buf *out, char *line)
{
    bool in_path = false, names_node = false;
    for (size_t i = 0; i < sizeof estimates / sizeof *estimates; i++) {
        char *clause = strstr(line, estimates[i]);
        if (clause) *clause = '\0';
    }
    for (const char *word; (word = strsep(&line, " ,;"));) {
        bool is_number = isdigit((unsigned char)*word);
        bool is_figure = is_number ? !names_node : !*word || text_word_position("byte bytes ms s min h", word) >= 0;
        in_path |= *word == '/';
        if (in_path || !is_figure) buf_printf(out, "%s ", word);
        if (*word && !is_number && strcmp(word, "and") != 0) names_node = text_word_position("node nodes", word) >= 0;
    }
    put_u8(out, '\n');
}

static struct buf without_figures(const char *report)
{
    struct buf out = {0};
    char *copy = str_printf("%s", report);
    for (char *rest = copy; rest;) put_without_figures(&out, strsep(&rest, "\n"));
    free(copy);
    return out;
}

bool alert_differs(const char *earlier, const char *current)
{
    struct buf a = without_figures(earlier), b = without_figures(current);
    bool differs = !slice_eq(buf_slice(&a), buf_slice(&b));
    buf_free(&a);
    buf_free(&b);
    return differs;
}
