/* Fuzzes the reader for text that people write. */
#include <string.h>

#include "pure/codec/guest_file.h"
#include "pure/config/files.h"
#include "pure/formats/lines.h"
#include "pure/formats/ssh_keys.h"
#include "pure/formats/utf8.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_words(char *line, struct atl_warnings *warnings)
{
    char *key = NULL;
    char *value = NULL;
    uint64_t count = 0;
    int64_t seconds = 0;
    (void)atl_text_cut_comment(line);
    (void)atl_text_pair(line, &key, &value);
    value = atl_text_unquote(value);
    (void)atl_text_size(value, 1 << 20, &count);
    (void)atl_text_date(value, &seconds);
    atl_assert(atl_text_resembles(key, value) == atl_text_resembles(value, key));
    atl_warnings_add(warnings, 1, atl_text_lower(key), "%s", value);
    for (char *item; (item = atl_text_item(&value, ",;")) != NULL;)
        atl_assert(item[0] != '\0' && atl_utf8_valid(item, strlen(item)));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    struct atl_warnings warnings = {.arena = &arena, .file = "file"};
    struct atl_lines lines;
    (void)atl_guest_volumes_read(data, size, &arena);
    if (atl_lines_init(&lines, data, size, &arena, &warnings) != ATL_OK) {
        atl_assert(warnings.count == 1);
        return 0;
    }
    if (!atl_text_is_utf8(data, size, NULL)) /* only a comment has other bytes */
        return 0;
    const char *again = atl_text_decode(lines.rest, strlen(lines.rest), &arena, NULL);
    atl_assert(again != NULL && strcmp(again, lines.rest) == 0);
    for (char *line; (line = atl_lines_next(&lines)) != NULL;) {
        atl_assert(atl_utf8_valid(line, strlen(line)) && strpbrk(line, "\r\n") == NULL);
        read_words(line, &warnings);
    }
    static const char *const paths[] = {"nodes/a/qemu-server/100.conf",
                                        "nodes/a/lxc/100.conf",
                                        "datacenter.cfg",
                                        "storage.cfg",
                                        "ha/rules.cfg",
                                        "ha/resources.cfg",
                                        "ha/groups.cfg",
                                        "ha/fence.cfg"};
    for (size_t i = 0; i < ATL_COUNT(paths); i++) {
        ATL_FREE_AT_EXIT char *plain = atl_file_plain(paths[i], data, size);
        ATL_FREE_AT_EXIT char *checked = atl_file_read(paths[i], data, size, &warnings);
        atl_assert(atl_utf8_valid(plain, strlen(plain)) && strcmp(plain, checked) == 0);
    }
    (void)atl_ssh_keys_read(data, size, &warnings);
    for (size_t i = 0; i < warnings.count; i++)
        atl_assert(atl_utf8_valid(warnings.items[i].text, strlen(warnings.items[i].text)));
    return 0;
}
