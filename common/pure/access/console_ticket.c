/* The format of console tickets. */
#include "pure/access/console_ticket.h"

#include <ctype.h>
#include <string.h>

#include "pure/base/buf.h"
#include "pure/base/number.h"

char *atl_console_ticket_create(const char *prefix, const uint8_t random[ATL_CONSOLE_TICKET_RANDOM],
                                const char *node, struct atl_arena *arena)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    atl_buf_text(&text, prefix);
    for (size_t i = 0; i < ATL_CONSOLE_TICKET_RANDOM; i++)
        atl_buf_printf(&text, "%02x", random[i]);
    atl_buf_char(&text, '.');
    for (const char *at = node; *at != '\0'; at++)
        atl_buf_printf(&text, "%02x", (unsigned char)*at);
    return atl_arena_strdup(arena, text.data);
}

bool atl_console_ticket_node(const char *ticket, char ret_node[ATL_CONSOLE_NODE_MAX])
{
    const char *dot = strrchr(ticket, '.');
    size_t length = 0;
    if (dot == NULL)
        return false;
    for (const char *at = dot + 1; *at != '\0'; at += 2) {
        int high = atl_hex_value(at[0]);
        int low = atl_hex_value(at[1]);
        if (high < 0 || high > 7 || low < 0 || length + 1 == ATL_CONSOLE_NODE_MAX)
            return false;
        int value = high * 16 + low;
        if (!isalnum(value) && value != '-')
            return false;
        ret_node[length++] = (char)value;
    }
    ret_node[length] = '\0';
    return length > 0;
}
