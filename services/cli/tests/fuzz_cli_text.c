/* Fuzzes the readers of text, password, token and SSH key files. */
#include <string.h>

#include "core/text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A result is one line, and a refusal has a reason. */
static void check(const char *result, struct atl_warnings *warnings)
{
    atl_assert(result != NULL ? strpbrk(result, "\r\n") == NULL : warnings->count > 0);
    warnings->count = 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_warnings warnings = {.arena = &arena};
    check(cli_text_password(data, size, &warnings), &warnings);
    check(cli_text_token(data, size, &warnings), &warnings);
    check(cli_text_keys(data, size, true, &warnings), &warnings);
    check(cli_text_variables(data, size, &warnings), &warnings);
    const char *text = cli_text_value(data, size, &warnings);
    atl_assert(text != NULL || warnings.count > 0);
    return 0;
}
