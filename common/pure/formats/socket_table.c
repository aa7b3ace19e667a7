/* Reads the kernel's tables of TCP sockets; see socket_table.h. */
#include "pure/formats/socket_table.h"

#include <stdlib.h>
#include <string.h>

#include "pure/base/text.h"

constexpr int SOCKET_LINE_MAX = 256;

/* A line is "NUMBER: ADDRESS:PORT REMOTE:PORT STATE", in hexadecimal, with little-endian addresses. */
static bool is_listener(char *line, uint32_t port)
{
    char *rest = NULL;
    const char *words[6] = {0};
    for (size_t i = 0; i < ATL_COUNT(words); i++)
        words[i] = strtok_r(i == 0 ? line : NULL, " :", &rest) ?: "";
    const bool is_local = (strlen(words[1]) == 8 && strcmp(words[1] + 6, "7F") == 0) ||
                          strcmp(words[1], "00000000000000000000000001000000") == 0 ||
                          strcmp(words[1], "0000000000000000FFFF00000100007F") == 0;
    return !is_local && strtoul(words[2], NULL, 16) == port && strcmp(words[5], "0A") == 0;
}

bool atl_sockets_listen(const char *tables, uint32_t port)
{
    for (const char *line = tables; *line != '\0'; line = atl_text_next_line(line)) {
        char copy[SOCKET_LINE_MAX] = "";
        const size_t length = strcspn(line, "\n");
        memcpy(copy, line, length < sizeof copy ? length : sizeof copy - 1);
        if (is_listener(copy, port))
            return true;
    }
    return false;
}
