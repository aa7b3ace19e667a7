/* Reads /etc/resolv.conf. */
#include "pure/formats/resolver.h"

#include <string.h>

#include "pure/base/text.h"

void atl_resolver_from_text(const char *text, struct atl_arena *arena, struct atl_resolver *ret_resolver)
{
    struct atl_resolver resolver = {0};
    size_t count = 0;
    for (const char *line = text; *line != '\0'; line = atl_text_next_line(line)) {
        size_t word = strcspn(line, " \t\n");
        const char *value = line + word + strspn(line + word, " \t");
        size_t length = strcspn(value, " \t\r\n#");
        if (length == 0)
            continue;
        if (word == 10 && strncmp(line, "nameserver", word) == 0 && count < 3)
            resolver.servers[count++] = atl_arena_strndup(arena, value, length);
        if ((word == 6 && strncmp(line, "search", word) == 0) ||
            (word == 6 && strncmp(line, "domain", word) == 0))
            resolver.search = atl_arena_strndup(arena, value, length);
    }
    *ret_resolver = resolver;
}
