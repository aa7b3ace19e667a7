/* Reads Unifont's format: one line "CODE:ROWS" in hexadecimal digits for each glyph. */
#include "font.h"

#include <stdio.h>
#include <string.h>

constexpr int CODE_DIGITS = 4;

static uint16_t read_number(const char *text, size_t digits)
{
    unsigned int number = 0;
    for (size_t i = 0; i < digits; i++)
        number = number << 4 | ((unsigned int)(text[i] <= '9' ? text[i] - '0' : text[i] - 'A' + 10) & 0xfU);
    return (uint16_t)number;
}

bool font_load(struct font *font)
{
    FILE *file = fopen(FONT_PATH, "re");
    if (file == NULL)
        return false;
    char line[128];
    while (fgets(line, sizeof line, file) != NULL) {
        if (strcspn(line, ":") != CODE_DIGITS || line[CODE_DIGITS] != ':')
            continue;
        const char *bitmap = line + CODE_DIGITS + 1;
        size_t digits = strlen(bitmap) / FONT_HEIGHT;
        uint16_t *rows = font->rows[read_number(line, CODE_DIGITS)];
        for (size_t y = 0; y < FONT_HEIGHT; y++)
            rows[y] = (uint16_t)(read_number(bitmap + y * digits, digits) << (digits == 2 ? FONT_WIDTH : 0));
    }
    (void)fclose(file);
    return true;
}
