/* Reads any text as the metadata of an image without crashing. Every member has the same text. */
#include <string.h>

#include "core/ct/command.h"
#include "core/ct/image.h"

static const char *read_member(const char *name, void *user)
{
    const char *text = user;
    return text[0] == '[' && strcmp(name, "oci-layout") == 0 ? NULL : text;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size < 1 || size > 16384)
        return 0;
    ATL_ARENA_AT_EXIT struct atl_arena arena = {0};
    char *text = atl_arena_strndup(&arena, (const char *)data, strnlen((const char *)data, size));
    struct compute_ct_image image;
    struct compute_ct_doc doc;
    size_t count = 0;
    (void)compute_ct_command_split(text, &arena, &count);
    (void)compute_ct_image_find("amd64", read_member, text, &arena, &image, NULL);
    const char *settings = compute_ct_image_settings(text, "app:x:7:8::/:\n", text, &arena, NULL);
    compute_ct_doc_new(NULL, &arena, &doc);
    (void)compute_ct_image_apply(&doc, settings != NULL ? settings : text, NULL);
    return 0;
}
