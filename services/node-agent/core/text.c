/* Small checks and conversions. */
#include "core/text.h"

#include <string.h>

#include "pure/formats/base64.h"

char *node_decode_text(const char *base64, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    if (!atl_base64_decode(base64, &text) || (text.length > 0 && strlen(text.data) != text.length))
        return NULL;
    return atl_arena_strdup(arena, text.length > 0 ? text.data : "");
}

char *node_mask_secrets(const char *text, const struct atl_list *secrets, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    while (*text != '\0') {
        size_t longest = 0;
        for (size_t i = 0; i < secrets->count; i++) {
            size_t length = strlen(secrets->items[i]);
            if (length > longest && strncmp(text, secrets->items[i], length) == 0)
                longest = length;
        }
        if (longest > 0)
            atl_buf_text(&out, "***");
        else
            atl_buf_char(&out, *text);
        text += longest > 0 ? longest : 1;
    }
    return atl_arena_strdup(arena, out.length > 0 ? out.data : "");
}

bool node_is_internal_address(const uint8_t *address, size_t size)
{
    static const uint8_t zeros[12];
    if (size == 16) {
        bool holds_ipv4 = memcmp(address, zeros, 10) == 0 && address[10] == address[11] &&
                          (address[10] == 0 || address[10] == 0xff);
        if (!holds_ipv4)
            return address[0] == 0xfe && (address[1] & 0xc0) == 0x80;
        address += sizeof zeros;
    }
    return address[0] == 0 || address[0] == 127 || (address[0] == 169 && address[1] == 254);
}
