/* Names of archives and retention rules: any text is parsed or refused. */
#include <string.h>

#include "pure/storage/archive_name.h"
#include "pure/storage/retention.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    const char *text = atl_arena_strndup(&arena, (const char *)data, size);
    struct atl_archive_name name;
    struct atl_retention retention;
    if (atl_archive_name_parse(text, &name) && name.standard)
        atl_assert(strncmp(atl_archive_name_build(name.kind, name.vmid, &name.time, NULL, &arena), text,
                           name.stem_length) == 0);
    if (atl_retention_parse(text, &retention, NULL) == ATL_OK) {
        struct atl_retained backups[] = {{.local_time = 1800000000}, {.local_time = 1700000000}};
        atl_retention_apply(&retention, backups, ATL_COUNT(backups));
        atl_assert(backups[0].keep);
    }
    return 0;
}
