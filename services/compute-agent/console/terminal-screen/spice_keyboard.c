/* SPICE sends the scan codes of a PC keyboard (set 1). This file applies the US layout to them. */
#include <rfb/keysym.h>

#include "spice_parts.h"

constexpr int RELEASED = 0x80;
constexpr int EXTENDED = 0xe0;
constexpr int CONTROL = 0x1d;
constexpr int LEFT_SHIFT = 0x2a;
constexpr int RIGHT_SHIFT = 0x36;
constexpr int ALT = 0x38;
constexpr int CAPS_LOCK = 0x3a;
constexpr int F1 = 0x3b;
constexpr int F10 = 0x44;
constexpr int KEYPAD_FIRST = 0x47;
constexpr int KEYPAD_LAST = 0x53;

static struct {
    SpiceKbdInstance instance;
    struct screen *screen;
    unsigned int modifiers;
    bool is_extended; /* the last byte was EXTENDED */
    bool has_caps_lock;
} keyboard;

static uint32_t keysym_of(unsigned int code, bool is_extended)
{
    /* A tilde in `plain` marks a key that is not a character. */
    static const char plain[] = "~~1234567890-=~~qwertyuiop[]~~asdfghjkl;'`~\\zxcvbnm,./~*~ ";
    static const char shifted[] = "~~!@#$%^&*()_+~~QWERTYUIOP{}~~ASDFGHJKL:\"~~|ZXCVBNM<>?~*~ ";
    static const char keypad[] = "789-456+1230.";
    static const uint16_t others[RELEASED] = {
        [0x01] = XK_Escape, [0x0e] = XK_BackSpace, [0x0f] = XK_Tab,     [0x1c] = XK_Return,
        [0x47] = XK_Home,   [0x48] = XK_Up,        [0x49] = XK_Page_Up, [0x4b] = XK_Left,
        [0x4d] = XK_Right,  [0x4f] = XK_End,       [0x50] = XK_Down,    [0x51] = XK_Page_Down,
        [0x52] = XK_Insert, [0x53] = XK_Delete,    [0x57] = XK_F11,     [0x58] = XK_F12};
    if (code >= F1 && code <= F10)
        return XK_F1 + code - F1;
    if (code >= KEYPAD_FIRST && code <= KEYPAD_LAST && !is_extended)
        return (uint8_t)keypad[code - KEYPAD_FIRST];
    if (code >= sizeof plain - 1 || plain[code] == '~')
        return others[code];
    if (is_extended)
        return plain[code] == '/' ? '/' : 0; /* the others are media keys */
    bool is_inverted = keyboard.has_caps_lock && plain[code] >= 'a' && plain[code] <= 'z';
    bool is_shifted = (keyboard.modifiers & VTERM_MOD_SHIFT) != 0;
    return (uint8_t)(is_shifted != is_inverted ? shifted[code] : plain[code]);
}

static unsigned int modifier_of(unsigned int code, bool is_extended)
{
    if ((code == LEFT_SHIFT || code == RIGHT_SHIFT) && !is_extended)
        return VTERM_MOD_SHIFT;
    if (code == CONTROL)
        return VTERM_MOD_CTRL;
    return code == ALT ? VTERM_MOD_ALT : VTERM_MOD_NONE;
}

static void on_scan_code(SpiceKbdInstance *, uint8_t byte)
{
    bool is_extended = keyboard.is_extended;
    unsigned int code = byte % RELEASED;
    keyboard.is_extended = byte == EXTENDED;
    if (byte >= RELEASED) {
        keyboard.modifiers &= ~modifier_of(code, is_extended);
    } else if (code == CAPS_LOCK) {
        keyboard.has_caps_lock = !keyboard.has_caps_lock;
    } else {
        keyboard.modifiers |= modifier_of(code, is_extended);
        screen_press(keyboard.screen, keysym_of(code, is_extended), (VTermModifier)keyboard.modifiers);
    }
}

static uint8_t get_lights(SpiceKbdInstance *)
{
    return keyboard.has_caps_lock ? SPICE_KEYBOARD_MODIFIER_FLAGS_CAPS_LOCK : 0;
}

bool screen_spice_add_keyboard(SpiceServer *server, struct screen *screen)
{
    static const SpiceKbdInterface interface = {.base = {SPICE_INTERFACE_KEYBOARD, "keyboard",
                                                         SPICE_INTERFACE_KEYBOARD_MAJOR,
                                                         SPICE_INTERFACE_KEYBOARD_MINOR},
                                                .push_scan_freg = on_scan_code,
                                                .get_leds = get_lights};
    keyboard.screen = screen;
    keyboard.instance.base.sif = &interface.base;
    return spice_server_add_interface(server, &keyboard.instance.base) == 0;
}
