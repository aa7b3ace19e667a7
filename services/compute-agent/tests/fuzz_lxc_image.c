/* Reads any text as the metadata of an image, as variables and as a log, without crashing. Every member has
 * the same text. */
#include <string.h>

#include "core/ct/env.h"
#include "core/ct/image.h"
#include "core/guest/log_text.h"
#include "pure/formats/command.h"
#include "pure/formats/utf8.h"

static const char *read_member(const char *name, void *user)
{
    const char *text = user;
    return text[0] == '[' && strcmp(name, "oci-layout") == 0 ? NULL : text;
}

static const char *keep_path(const char *path, struct atl_arena *)
{
    return path;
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
    (void)atl_command_split(text, &arena, &count);
    (void)compute_ct_image_find("amd64", read_member, text, &arena, &image, NULL);
    image = (struct compute_ct_image){.config = text};
    const char *settings =
        compute_ct_image_settings(&image, "app:x:7:8::/:\n", text, keep_path, &arena, NULL) ?: text;
    compute_ct_doc_new(NULL, &arena, &doc);
    if (compute_ct_image_apply(doc.now->config, settings, "local:vztmpl/a.tar", &arena, NULL) == ATL_OK)
        (void)compute_ct_image_add_volumes(doc.now->config, NULL, settings, "local:1", &arena, NULL);
    (void)compute_ct_env_remove(compute_ct_env_merge(doc.now->config->oci_env, text, &arena), "A,B", &arena);
    const char *plain = compute_log_plain((const char *)data, size, &arena);
    atl_assert(atl_utf8_valid(plain, strlen(plain)) && strpbrk(plain, "\033\r\a") == NULL);
    return 0;
}
