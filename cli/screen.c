/* screen.c - see screen.h. */
#include "cli/screen.h"

#include <signal.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/select.h>
#include <sys/signalfd.h>
#include <termios.h>
#include <unistd.h>

#include "base/format.h"
#include "util/fatal.h"
#include "util/text.h"

#define CLEAR_SCREEN "\033[H\033[J"

void screen_begin(struct screen_frame *frame)
{
    struct winsize window = {0};
    ioctl(STDOUT_FILENO, TIOCGWINSZ, &window);
    *frame = (struct screen_frame){.lines = window.ws_row ? window.ws_row : SIZE_MAX,
                                   .columns = window.ws_col ? window.ws_col : SIZE_MAX,
                                   .terminal = stdout};
    stdout = open_memstream(&frame->text, &frame->length);
    fatal_unless(stdout, "allocate memory");
}

static void put_line(struct buf *shown, struct slice line, size_t columns)
{
    bool fits = text_fitting_prefix(line, columns) == line.n;
    put_bytes(shown, fits ? line : slice_of(line.p, text_fitting_prefix(line, columns - 1)));
    put_bytes(shown, slice_str(fits ? "\n" : "+\n"));
}

void screen_end(struct screen_frame *frame)
{
    struct buf shown = {0};
    fclose(stdout);
    stdout = frame->terminal;
    put_bytes(&shown, slice_str(CLEAR_SCREEN));
    size_t count = 0, available = max_u64(frame->lines, 3) - 1; /* The cursor takes the last line. */
    for (size_t i = 0; i < frame->length; i++) count += frame->text[i] == '\n';
    size_t kept = count <= available ? count : available - 1;
    char *rest = frame->text;
    for (size_t i = 0; i < kept && rest; i++) put_line(&shown, slice_str(strsep(&rest, "\n")), frame->columns);
    if (kept < count) {
        char *note = str_printf("(and %zu more lines, which --once shows)", count - kept);
        put_line(&shown, slice_str(note), frame->columns);
        free(note);
    }
    fwrite(shown.p, 1, shown.n, stdout);
    buf_free(&shown);
    free(frame->text);
}

/* Linux leaves the remaining time in the timeout of select(). */
static bool quits_before_signal(int signals)
{
    struct timeval left = {.tv_sec = 1};
    for (char key = 0; key != 'q' && key != 'Q';) {
        fd_set ready;
        FD_ZERO(&ready);
        FD_SET(STDIN_FILENO, &ready);
        FD_SET(signals, &ready);
        if (select(signals + 1, &ready, NULL, NULL, &left) <= 0 || FD_ISSET(signals, &ready)) return false;
        if (read(STDIN_FILENO, &key, 1) != 1) break;
    }
    return true;
}

/* A signal takes effect only after the terminal's settings have been restored. */
bool screen_pause(void)
{
    struct termios usual;
    sigset_t all, former;
    if (tcgetpgrp(STDIN_FILENO) != getpgrp() || tcgetattr(STDIN_FILENO, &usual)) {
        sleep(1);
        return true;
    }
    struct termios by_key = usual;
    by_key.c_lflag &= ~(tcflag_t)(ICANON | ECHO);
    by_key.c_cc[VMIN] = 1;
    sigfillset(&all);
    int signals = signalfd(-1, &all, SFD_CLOEXEC);
    fatal_unless(signals >= 0 && signals < FD_SETSIZE, "receive signals");
    sigprocmask(SIG_BLOCK, &all, &former);
    tcsetattr(STDIN_FILENO, TCSANOW, &by_key);
    bool quits = quits_before_signal(signals);
    tcsetattr(STDIN_FILENO, TCSANOW, &usual);
    sigprocmask(SIG_SETMASK, &former, NULL);
    close(signals);
    return !quits;
}
