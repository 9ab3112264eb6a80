/* screen.h - a table that is refreshed on a terminal. */
#ifndef QFS_CLI_SCREEN_H
#define QFS_CLI_SCREEN_H

#include <stdbool.h>
#include <stdio.h>

struct screen_frame {
    size_t lines, columns; /* of the terminal, or SIZE_MAX */
    FILE *terminal;
    char *text;
    size_t length;
};

/* What is printed to stdout between these calls replaces the screen. It is cut to the terminal's width and height,
 * so that the first rows stay in view. */
void screen_begin(struct screen_frame *frame);
void screen_end(struct screen_frame *frame);
/* Waits for a second. Returns false as soon as the user presses q. */
bool screen_pause(void);

#endif
