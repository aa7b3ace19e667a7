/* The owner and the mode of a copied file. */
#include "core/owner.h"

#include <stdlib.h>
#include <string.h>

#include "pure/base/text.h"

enum atl_code cli_mode_from_text(const char *text, uint32_t *ret_mode, struct atl_error *err)
{
    const bool is_hex = atl_text_begins(text, "0x");
    const char *digits = text + (is_hex ? 2 : 0);
    const size_t count = strspn(digits, is_hex ? "0123456789abcdefABCDEF" : "01234567");
    const unsigned long mode = strtoul(digits, NULL, is_hex ? 16 : 8);
    if (count == 0 || digits[count] != '\0' || mode > 07777)
        return atl_fail(err, ATL_E_INVALID, "perms", "--perms needs a mode such as 0644, got '%s'", text);
    *ret_mode = (uint32_t)mode;
    return ATL_OK;
}

/* The highest id means "unchanged" to the kernel. */
static bool read_id(const char *text, char end, uint32_t *ret_id)
{
    const size_t count = strspn(text, "0123456789");
    const unsigned long long id = strtoull(text, NULL, 10);
    if (count == 0 || text[count] != end || id >= UINT32_MAX)
        return false;
    *ret_id = (uint32_t)id;
    return true;
}

bool cli_id_from_text(const char *text, const char *accounts, uint32_t *ret_id)
{
    if (read_id(text, '\0', ret_id))
        return true;
    const size_t length = strlen(text);
    for (const char *line = accounts; line != NULL && length > 0; line = strchr(line, '\n')) {
        line += line[0] == '\n';
        if (strcspn(line, ":\n") != length || strncmp(line, text, length) != 0 || line[length] != ':')
            continue;
        const char *id = line + length + 1 + strcspn(line + length + 1, ":\n");
        return id[0] == ':' && read_id(id + 1, ':', ret_id);
    }
    return false;
}
