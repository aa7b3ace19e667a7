/* Joins the program's terminal to libvterm, and draws libvterm's cells. */
#include "screen.h"

#include <errno.h>
#include <rfb/keysym.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

constexpr int PIECE = 16384;
constexpr int UNSENT_MAX = 1 << 20;
constexpr int UNICODE_KEYSYM = 0x1000000;
constexpr int UNICODE_LAST = 0x10ffff;
constexpr int REPLACEMENT_CHARACTER = 0xfffd;

/* --- libvterm's callbacks --- */

static void mark_rows(struct screen *screen, int first, int end)
{
    bool is_clean = screen->first_dirty >= screen->end_dirty;
    if (is_clean || first < screen->first_dirty)
        screen->first_dirty = first;
    if (is_clean || end > screen->end_dirty)
        screen->end_dirty = end;
}

static int on_damage(VTermRect area, void *user)
{
    mark_rows(user, area.start_row, area.end_row);
    return 1;
}

static int on_cursor(VTermPos position, VTermPos, int, void *user)
{
    struct screen *screen = user;
    mark_rows(screen, screen->cursor.row, screen->cursor.row + 1);
    mark_rows(screen, position.row, position.row + 1);
    screen->cursor = position;
    return 1;
}

static int on_property(VTermProp property, VTermValue *value, void *user)
{
    struct screen *screen = user;
    if (property == VTERM_PROP_CURSORVISIBLE) {
        screen->shows_cursor = value->boolean != 0;
        mark_rows(screen, screen->cursor.row, screen->cursor.row + 1);
    }
    return 1;
}

/* Like a keyboard, it loses input if the program reads nothing for too long. */
static void on_input(const char *bytes, size_t size, void *user)
{
    struct screen *screen = user;
    if (screen->unsent.length < UNSENT_MAX)
        atl_buf_add(&screen->unsent, bytes, size);
}

void screen_init(struct screen *screen, const struct font *font, int width, int height)
{
    static const VTermScreenCallbacks callbacks = {
        .damage = on_damage, .movecursor = on_cursor, .settermprop = on_property};
    const struct winsize size = {.ws_col = (unsigned short)(width / FONT_WIDTH),
                                 .ws_row = (unsigned short)(height / FONT_HEIGHT)};
    (void)ioctl(SCREEN_TERMINAL_FD, TIOCSWINSZ, &size); /* otherwise the program keeps 80 x 24 */
    *screen = (struct screen){.font = font, .width = width, .height = height, .shows_cursor = true};
    screen->pixels = calloc((size_t)width * (size_t)height, sizeof *screen->pixels);
    screen->terminal = vterm_new(size.ws_row, size.ws_col);
    atl_assert(screen->pixels != NULL);
    vterm_set_utf8(screen->terminal, 1);
    vterm_output_set_callback(screen->terminal, on_input, screen);
    VTermScreen *cells = vterm_obtain_screen(screen->terminal);
    vterm_screen_set_callbacks(cells, &callbacks, screen);
    vterm_screen_enable_altscreen(cells, 1);
    vterm_screen_reset(cells, 1);
}

/* --- the program --- */

struct pollfd screen_poll_entry(const struct screen *screen)
{
    return (struct pollfd){.fd = SCREEN_TERMINAL_FD,
                           .events = screen->unsent.length > 0 ? POLLIN | POLLOUT : POLLIN};
}

bool screen_exchange(struct screen *screen)
{
    struct atl_buf *unsent = &screen->unsent;
    ssize_t count = unsent->length > 0 ? write(SCREEN_TERMINAL_FD, unsent->data, unsent->length) : 0;
    if (count > 0) {
        unsent->length -= (size_t)count;
        memmove(unsent->data, unsent->data + count, unsent->length);
    }
    char bytes[PIECE];
    count = read(SCREEN_TERMINAL_FD, bytes, sizeof bytes);
    if (count > 0)
        (void)vterm_input_write(screen->terminal, bytes, (size_t)count);
    return count > 0 || (count < 0 && (errno == EAGAIN || errno == EINTR));
}

/* --- drawing --- */

static uint32_t pixel_of(const VTermScreen *cells, VTermColor color)
{
    vterm_screen_convert_color_to_rgb(cells, &color);
    return (uint32_t)color.rgb.red << 16 | (uint32_t)color.rgb.green << 8 | color.rgb.blue;
}

/* Returns the number of columns that the character covers. */
static int draw_cell(struct screen *screen, VTermPos position)
{
    const VTermScreen *cells = vterm_obtain_screen(screen->terminal);
    VTermScreenCell cell = {0};
    (void)vterm_screen_get_cell(cells, position, &cell); /* the position is on the screen */
    int columns = cell.width == 2 && (position.col + 2) * FONT_WIDTH <= screen->width ? 2 : 1;
    bool has_cursor = screen->shows_cursor && vterm_pos_cmp(position, screen->cursor) == 0;
    bool is_reverse = (cell.attrs.reverse != 0) != has_cursor;
    uint32_t ink = pixel_of(cells, is_reverse ? cell.bg : cell.fg);
    uint32_t paper = pixel_of(cells, is_reverse ? cell.fg : cell.bg);
    uint32_t code = cell.chars[0] == 0 ? ' ' : cell.chars[0];
    const uint16_t *rows = screen->font->rows[code < FONT_GLYPHS ? code : REPLACEMENT_CHARACTER];
    for (int y = 0; y < FONT_HEIGHT; y++) {
        unsigned int bits = cell.attrs.underline != 0 && y == FONT_HEIGHT - 1 ? 0xffffU : rows[y];
        bits |= cell.attrs.bold != 0 ? bits >> 1 : 0;
        int start = (position.row * FONT_HEIGHT + y) * screen->width + position.col * FONT_WIDTH;
        for (int x = 0; x < columns * FONT_WIDTH; x++)
            screen->pixels[start + x] = (bits << x & 0x8000U) != 0 ? ink : paper;
    }
    return columns;
}

bool screen_draw(struct screen *screen, int *ret_top, int *ret_bottom)
{
    int rows = screen->height / FONT_HEIGHT;
    int first = screen->first_dirty > 0 ? screen->first_dirty : 0;
    int end = screen->end_dirty < rows ? screen->end_dirty : rows;
    for (int row = first; row < end; row++)
        for (int column = 0; column < screen->width / FONT_WIDTH;)
            column += draw_cell(screen, (VTermPos){.row = row, .col = column});
    screen->first_dirty = screen->end_dirty = 0;
    *ret_top = first * FONT_HEIGHT;
    *ret_bottom = end * FONT_HEIGHT;
    return first < end;
}

/* --- keys --- */

static VTermKey find_key(uint32_t keysym)
{
    static const struct {
        uint32_t keysym;
        VTermKey key;
    } keys[] = {
        {XK_Return, VTERM_KEY_ENTER},
        {XK_KP_Enter, VTERM_KEY_ENTER},
        {XK_Tab, VTERM_KEY_TAB},
        {XK_ISO_Left_Tab, VTERM_KEY_TAB},
        {XK_BackSpace, VTERM_KEY_BACKSPACE},
        {XK_Escape, VTERM_KEY_ESCAPE},
        {XK_Up, VTERM_KEY_UP},
        {XK_Down, VTERM_KEY_DOWN},
        {XK_Left, VTERM_KEY_LEFT},
        {XK_Right, VTERM_KEY_RIGHT},
        {XK_Insert, VTERM_KEY_INS},
        {XK_Delete, VTERM_KEY_DEL},
        {XK_Home, VTERM_KEY_HOME},
        {XK_End, VTERM_KEY_END},
        {XK_Page_Up, VTERM_KEY_PAGEUP},
        {XK_Page_Down, VTERM_KEY_PAGEDOWN},
    };
    for (size_t i = 0; i < ATL_COUNT(keys); i++)
        if (keys[i].keysym == keysym)
            return keys[i].key;
    if (keysym >= XK_F1 && keysym <= XK_F12)
        return (VTermKey)VTERM_KEY_FUNCTION(keysym - XK_F1 + 1);
    return VTERM_KEY_NONE;
}

/* Returns 0 if the keysym is not a character. */
static uint32_t find_character(uint32_t keysym)
{
    if (keysym >= XK_KP_Multiply && keysym <= XK_KP_9)
        return keysym - XK_KP_Space;
    if (keysym >= UNICODE_KEYSYM && keysym <= UNICODE_KEYSYM + UNICODE_LAST)
        return keysym - UNICODE_KEYSYM;
    return keysym <= 0xff ? keysym : 0;
}

void screen_press(struct screen *screen, uint32_t keysym, VTermModifier modifiers)
{
    VTermKey key = find_key(keysym);
    uint32_t character = find_character(keysym);
    if (key != VTERM_KEY_NONE) {
        /* With modifiers, libvterm sends sequences for these keys that shells do not know. */
        bool is_plain = key == VTERM_KEY_ENTER || key == VTERM_KEY_BACKSPACE || key == VTERM_KEY_ESCAPE;
        vterm_keyboard_key(screen->terminal, key, is_plain ? modifiers & VTERM_MOD_ALT : modifiers);
    } else if (character != 0) {
        if ((modifiers & VTERM_MOD_ALT) != 0)
            on_input("\033", 1, screen);
        if ((modifiers & VTERM_MOD_CTRL) != 0 && (character == ' ' || (character >= '@' && character <= 'z')))
            character &= 0x1fU;
        vterm_keyboard_unichar(screen->terminal, character, VTERM_MOD_NONE);
    }
}
