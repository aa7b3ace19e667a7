/* Reads the number of the stored format. */
#include "pure/formats/stored_format.h"

#include "pure/base/arena.h"
#include "pure/base/number.h"
#include "pure/formats/lines.h"

uint32_t atl_stored_format_read(const void *bytes, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    uint64_t number = 0;
    if (bytes == NULL)
        return ATL_STORED_FORMAT_UNNUMBERED;
    char *rest = atl_arena_strndup(&arena, bytes, size);
    const char *word = atl_text_item(&rest, "\n");
    const bool is_valid = word != NULL && atl_uint_from_text(word, &number) &&
                          number > ATL_STORED_FORMAT_UNNUMBERED && number < UINT32_MAX;
    return is_valid ? (uint32_t)number : UINT32_MAX;
}
