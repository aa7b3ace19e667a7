/* Any storage.cfg is parsed without crashing and keeps its meaning when written back. */
#include <string.h>

#include "core/config.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct atl_arena arena = {0};
    struct storage_config config;
    if (storage_config_read((const char *)data, size, &arena, &config, NULL) == ATL_OK && config.count > 0) {
        struct atl_buf text = {0};
        struct atl_error err = {0};
        struct atl_errors errors = {0};
        struct storage_change change = {.ret_text = &text, .errors = &errors, .err = &err};
        struct atl_warnings warnings = {.arena = &arena};
        storage_config_check(&config, &warnings);
        const char *first = config.storages[0].id;
        if (storage_config_remove(&config, first, &change) == ATL_OK) {
            struct storage_config left;
            enum atl_code code = storage_config_read(text.data, text.length, &arena, &left, NULL);
            atl_assert(code == ATL_OK);
            atl_assert(left.count + 1 == config.count);
        }
        for (size_t i = 0; i < config.count; i++)
            (void)storage_api_entry(&config.storages[i], config.file.digest, &arena);
        atl_buf_done(&text);
    }
    atl_arena_done(&arena);
    return 0;
}
