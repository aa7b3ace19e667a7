/* Draws the tables of pvesh from any answer. No escape of a server reaches the terminal. */
#include <string.h>

#include "core/box.h"
#include "pure/formats/json_read.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_BUF_AT_EXIT struct atl_buf text = {0};
    ATL_BUF_AT_EXIT struct atl_buf out = {0};
    const struct cli_table_options options = {.has_no_border = size % 2 == 1};
    atl_buf_add(&text, data, size);
    ATL_JSON_AT_EXIT json_object *answer = json_tokener_parse(text.data ?: "");
    (void)cli_box_print(answer, NULL, &options, &out);
    (void)cli_box_print(answer, "a b:b | c:d d:p e:y", &options, &out);
    cli_box_permissions(answer, &options, &out);
    atl_assert(strchr(out.data, '\033') == NULL);
    return 0;
}
