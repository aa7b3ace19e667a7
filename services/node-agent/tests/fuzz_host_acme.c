/* Any text can be the answer of an ACME server, the data of a plugin, or the description in a script. */
#include <string.h>

#include "core/acme.h"
#include "core/dns_api.h"
#include "core/text.h"
#include "pure/formats/base64.h"
#include "pure/formats/json_read.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    if (size == 0 || size > 8192)
        return 0;
    const char *text = atl_arena_strndup(&arena, (const char *)data, size);
    const struct node_authorization found = node_parse_authorization(text, &arena);
    struct atl_list variables;
    char *update = NULL;
    atl_assert(found.http.url == NULL || strpbrk(found.http.token, "/. \n") == NULL);
    (void)node_describe_problem(text, &arena);
    const char *script = atl_arena_format(&arena, "\ndns_a_info='%s", text);
    const char *schema = node_describe_dns_api("a", script, &arena).schema;
    ATL_JSON_AT_EXIT json_object *parsed = atl_json_parse(schema, strlen(schema));
    atl_assert(parsed != NULL);
    if (node_parse_variables(atl_base64_encode(text, strlen(text), &arena), &arena, &variables, NULL) !=
        ATL_OK)
        return 0;
    for (size_t i = 0; i < variables.count; i++)
        atl_assert(strchr(variables.items[i], '\n') == NULL);
    (void)node_mask_secrets(text, &variables, &arena);
    (void)node_write_update(&variables, true, "a", "b", &arena, &update, NULL);
    return 0;
}
