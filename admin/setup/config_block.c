/* config_block.c - see config_block.h. */
#include "admin/setup/config_block.h"

#include "base/format.h"

#define BLOCK_BEGIN "# BEGIN quorumfs init or join; `quorumfs leave` removes these lines."
#define BLOCK_END   "# END quorumfs init or join"

/* An editor may have changed the line ending to CRLF. */
static const char *next_line(const char *line)
{
    line += strcspn(line, "\n");
    return line + (*line == '\n');
}

/* Returns the start of the block's first marker, and sets `end` to that of the second. */
static const char *find(const char *text, const char **end)
{
    const char *begin = strstr(text, BLOCK_BEGIN);
    *end = begin ? strstr(next_line(begin), BLOCK_END) : NULL;
    if (!*end) return NULL;
    /* The lines after a marker that has lost its end may be the administrator's. */
    for (const char *next; (next = strstr(begin + 1, BLOCK_BEGIN)) && next < *end;) begin = next;
    return begin;
}

char *config_block_lines(const char *text)
{
    const char *end = NULL, *begin = find(text, &end);
    if (!begin) return NULL;
    begin = next_line(begin);
    return str_printf("%.*s", (int)(end - begin), begin);
}

char *config_block_replace(const char *text, const char *lines)
{
    struct buf out = {0};
    const char *end = NULL, *begin = find(text, &end);
    if (begin)
        buf_printf(&out, "%.*s%s", (int)(begin - text), text, next_line(end));
    else
        buf_printf(&out, "%s", text);
    if (lines)
        buf_printf(&out, "%s" BLOCK_BEGIN "\n%s" BLOCK_END "\n", out.n && out.p[out.n - 1] != '\n' ? "\n" : "", lines);
    return (char *)out.p;
}
