/* A terminal emulator that draws into pixels, and the protocols that show it to a client. */
#ifndef COMPUTE_TERMINAL_SCREEN_SCREEN_H
#define COMPUTE_TERMINAL_SCREEN_SCREEN_H

#include <poll.h>
#include <vterm.h>

#include "font.h"
#include "pure/base/buf.h"

constexpr int SCREEN_CLIENT_FD = 3;
constexpr int SCREEN_TERMINAL_FD = 4;

struct screen {
    const struct font *font;
    int width; /* in pixels */
    int height;
    uint32_t *pixels; /* 0x00RRGGBB */
    VTerm *terminal;
    VTermPos cursor;
    bool shows_cursor;
    int first_dirty; /* the rows of text to draw: first_dirty to end_dirty - 1 */
    int end_dirty;
    struct atl_buf unsent; /* input that the program has not taken yet */
};

/* Sets the size of the terminal on SCREEN_TERMINAL_FD. The screen lives until the process exits. */
void screen_init(struct screen *screen, const struct font *font, int width, int height);
/* Returns what to poll before screen_exchange(). */
struct pollfd screen_poll_entry(const struct screen *screen);
/* Sends input to the program and takes its output. Returns false if the terminal is gone. */
bool screen_exchange(struct screen *screen);
/* Draws what has changed, and returns the lines of pixels from top to bottom - 1. False: nothing changed. */
bool screen_draw(struct screen *screen, int *ret_top, int *ret_bottom);
/* Types the key with this X11 keysym. Ignores keys that a terminal does not have. */
void screen_press(struct screen *screen, uint32_t keysym, VTermModifier modifiers);

/* Serves the VNC client on SCREEN_CLIENT_FD until it leaves. Returns false if the server cannot start. */
bool screen_serve_vnc(struct screen *screen);
/* Accepts SPICE channels on SCREEN_CLIENT_FD, with the password from stdin. Returns false likewise. */
bool screen_serve_spice(struct screen *screen);

#endif
