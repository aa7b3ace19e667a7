/*
 * atoll-terminal-screen vnc|spice WIDTH HEIGHT: shows a terminal as a screen. The worker of a console session
 * starts it with the VNC client or a listening socket for SPICE on descriptor 3, and the master side of the
 * terminal on descriptor 4.
 */
/*
 * Security of terminal-screen. User: nobody. Outside input: the output of a terminal; messages of a viewer.
 */
#include <errno.h>
#include <grp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "screen.h"

constexpr int NOBODY = 65534;
constexpr int SIZE_MIN_PIXELS = 16;
constexpr int SIZE_MAX_PIXELS = 4096;

/* Returns 0 for an invalid size. */
static int parse_size(const char *text)
{
    char *end = NULL;
    long size = strtol(text, &end, 10);
    return *end == '\0' && size >= SIZE_MIN_PIXELS && size <= SIZE_MAX_PIXELS ? (int)size : 0;
}

/* The libraries parse what the guest and the client send, so they must not run as root. */
static bool drop_privileges(void)
{
    return setgroups(0, NULL) == 0 && setgid(NOBODY) == 0 && setuid(NOBODY) == 0 &&
           prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0;
}

static int fail(const char *what)
{
    (void)fprintf(stderr, "%s: %s\n", what, strerror(errno));
    return 1;
}

int main(int argc, char **argv)
{
    static struct font font;
    static struct screen screen;
    bool is_vnc = argc == 4 && strcmp(argv[1], "vnc") == 0;
    if (argc != 4 || (!is_vnc && strcmp(argv[1], "spice") != 0) || parse_size(argv[2]) == 0 ||
        parse_size(argv[3]) == 0) {
        (void)fputs("usage: atoll-terminal-screen vnc|spice WIDTH HEIGHT\n", stderr);
        return 2;
    }
    (void)signal(SIGPIPE, SIG_IGN); /* cannot fail for SIGPIPE */
    if (!font_load(&font))
        return fail("cannot read " FONT_PATH " of the package unifont");
    if (!drop_privileges())
        return fail("cannot become the user nobody");
    screen_init(&screen, &font, parse_size(argv[2]), parse_size(argv[3]));
    bool has_served = is_vnc ? screen_serve_vnc(&screen) : screen_serve_spice(&screen);
    /* Exit handlers are skipped: LeakSanitizer cannot inspect a process that has changed its user. */
    _exit(has_served ? 0 : fail("cannot start the server"));
}
