/* The glyphs of GNU Unifont, for the characters up to U+FFFF. */
#ifndef COMPUTE_TERMINAL_SCREEN_FONT_H
#define COMPUTE_TERMINAL_SCREEN_FONT_H

#include <stdint.h>

#define FONT_PATH "/usr/share/unifont/unifont.hex"

constexpr int FONT_WIDTH = 8;
constexpr int FONT_HEIGHT = 16;
constexpr int FONT_GLYPHS = 0x10000;

/* Each row has 16 pixels, and the highest bit is the left one. A narrow glyph uses the left half. */
struct font {
    uint16_t rows[FONT_GLYPHS][FONT_HEIGHT];
};

/* Fills a zeroed font from FONT_PATH. Returns false and sets errno if it cannot open the file. */
bool font_load(struct font *font);

#endif
